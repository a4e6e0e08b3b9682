//! `portcullis selection show`: explains a container's selection and verifies its random draw.

use portcullis_domain::equipment::EquipmentId;
use portcullis_domain::id::InspectionNo;
use portcullis_domain::selection::{Draw, draw};
use portcullis_proto::v1;
use serde_json::json;

use super::{channel_label, format_ppm_as_percent, format_sensors};
use crate::cli::common::words;
use crate::cli::json::to_json;
use crate::client::Cluster;
use crate::failure::{Exit, Failure};
use crate::layout::{Layout, short_digest};
use crate::output::Output;

pub(super) async fn run(cluster: &Cluster, output: &mut Output, inspection: u64) -> Result<Exit, Failure> {
    let request = v1::GetSelectionRequest {
        inspection,
        consistency: v1::Consistency::Quorum.into(),
    };
    let response = cluster.call(&request).await?;
    let draw = response
        .selection
        .as_ref()
        .and_then(|selection| selection.draw.as_ref());
    let verified = draw.map(|draw| verify_draw(&response.equipment_id, draw));
    output.print_document(
        || {
            let mut json = to_json("GetSelectionResponse", &response);
            if let Some(verified) = verified {
                json["selection"]["draw"]["verified"] = json!(verified);
            }
            json
        },
        |layout| render_selection(&response, verified == Some(true), layout),
    )?;
    if verified == Some(false) {
        let failure = Failure::new(
            Exit::VerificationFailed,
            format!("the draw of insp-{inspection} does not verify"),
        );
        return Err(failure.with_hint("compare with another node's response (--endpoint), and notify an auditor"));
    }
    Ok(Exit::Ok)
}

/// Returns whether the proof is valid for this container and matches the input and numbers reported by the node.
fn verify_draw(container: &str, reported: &v1::DrawProof) -> bool {
    let (Ok(container), Ok(key), Ok(proof)) = (
        EquipmentId::new(container),
        reported.public_key[..].try_into(),
        reported.proof[..].try_into(),
    ) else {
        return false;
    };
    let visit = InspectionNo(reported.inspection);
    // `lot` is the random number used for sampling, and `tie` breaks ties between equal risks.
    draw::input(&container, visit) == reported.input.as_bytes()
        && Draw::from_proof(key, &container, visit, proof)
            .is_some_and(|draw| (draw.lot, draw.tie) == (reported.number, reported.tie_break))
}

fn render_selection(response: &v1::GetSelectionResponse, verified: bool, layout: Layout) -> String {
    let mut facts = vec![
        (
            "Container",
            format!("{} (insp-{})", response.equipment_id, response.inspection),
        ),
        ("Stage", words::stage(response.stage)),
    ];
    match (&response.selection, response.pending) {
        (None, true) => facts.push(("Channel", "not selected yet".to_owned())),
        (None, false) => facts.push((
            "Channel",
            "none was recorded: the policy scanned every container".to_owned(),
        )),
        (Some(selection), pending) => {
            facts.extend(selection_facts(selection));
            facts.extend(pending.then(|| ("Pending", "a reselection after an amendment".to_owned())));
        }
    }
    let mut text = layout.key_values(&facts) + "\n";
    if let Some(selection) = &response.selection {
        text += &layout.section("Grounds", |layout| layout.bullets(&selection_reasons(selection)));
        text += &render_indicators(&selection.indicators, layout);
    }
    if let Some(hold) = &response.hold {
        let placed = format!(
            "{} by {} (log entry {})",
            layout.format_time(hold.placed_at_ms),
            hold.placed_by,
            hold.entry
        );
        text += &layout.section("Hold", |layout| {
            layout.key_values(&[("Placed", placed), ("Reason", hold.reason.clone())])
        });
    }
    if !response.approvals.is_empty() {
        text += &layout.section("Waiting for a second officer", |layout| {
            crate::cli::officers::approvals::render_requests(&response.approvals, layout)
        });
    }
    if let Some(draw) = response
        .selection
        .as_ref()
        .and_then(|selection| selection.draw.as_ref())
    {
        text += &layout.section("Random draw (RFC 9381)", |layout| {
            render_random_draw(draw, response.inspection, verified, layout)
        });
    }
    text
}

/// Renders the section on indicators, which is empty if there are none.
pub(crate) fn render_indicators(indicators: &[v1::RiskIndicator], layout: Layout) -> String {
    const NOTE: &str =
        "Indicators only rank containers for a scan. Their weights are assumptions: no outcomes have trained them.";
    if indicators.is_empty() {
        return String::new();
    }
    let lines = Vec::from_iter(indicators.iter().map(|indicator| {
        let points = f64::from(indicator.weight_milli_decibans) / 1000.0;
        format!(
            "{} {points:+.1} points. Source: {}.",
            indicator.reason, indicator.source
        )
    }));
    layout.section("Risk indicators", |layout| {
        format!("{}\n{}", layout.bullets(&lines), layout.paragraph(NOTE))
    })
}

fn selection_facts(selection: &v1::SelectionRecord) -> Vec<(&'static str, String)> {
    let format_controls = |controls: &[i32]| Vec::from_iter(controls.iter().copied().map(channel_label)).join(", ");
    let waived = if selection.waived {
        ", after a waiver by two officers"
    } else {
        ""
    };
    let mut facts = vec![("Channel", format!("{}{waived}", channel_label(selection.channel)))];
    facts.extend((selection.controls.len() > 1).then(|| ("Controls", format_controls(&selection.controls))));
    facts.extend([
        ("Outstanding", format_controls(&selection.outstanding)),
        ("Extra sensors", format_sensors(&selection.sensors)),
        ("Passive checks", format_sensors(&selection.passive)),
    ]);
    // Only policies with a `[selection]` section compute a risk score.
    if selection.draw.is_some() {
        let history = match selection.trader_visits {
            0 => "no earlier visits".to_owned(),
            visits => format!(
                "visits {visits}, examined {}, finds {}",
                selection.trader_examined, selection.trader_found
            ),
        };
        let risk = format!(
            "{:+.1} points against the base rate",
            f64::from(selection.risk_mdb) / 1000.0
        );
        facts.extend([("Risk", risk), ("Trader history", history)]);
    }
    let (scan, examination) = (
        format_ppm_as_percent(selection.scan_ppm),
        format_ppm_as_percent(selection.examination_ppm),
    );
    facts.extend([
        ("Probability", format!("scan {scan}, examination {examination}")),
        ("Policy", short_digest(&selection.policy)),
    ]);
    facts
}

fn selection_reasons(selection: &v1::SelectionRecord) -> Vec<String> {
    let lines = selection.grounds.iter().map(|ground| {
        let mut line = ground.text.clone();
        if let Some(rule) = ground.rule.as_ref().and_then(|rule| rule.definition.as_ref()) {
            line += &format!(" Reason: \"{}\".", rule.reason);
            if !rule.instructions.is_empty() {
                line += &format!(" Instructions: \"{}\".", rule.instructions);
            }
        }
        line
    });
    match selection.grounds.is_empty() {
        true => vec!["None: no rule or watch list matches, and neither the draw nor the budget picked it.".to_owned()],
        false => lines.collect(),
    }
}

fn render_random_draw(draw: &v1::DrawProof, inspection: u64, verified: bool, layout: Layout) -> String {
    let key_status = draw
        .key_entry
        .map_or_else(|| "since replaced".to_owned(), |entry| format!("log entry {entry}"));
    let inherited_from = match draw.inspection == inspection {
        true => String::new(),
        false => format!("insp-{}, which was withdrawn", draw.inspection),
    };
    layout.key_values(&[
        ("Number", format!("{} of 1000000; the lowest are drawn", draw.number)),
        ("Kept from", inherited_from),
        ("Input", draw.input.clone()),
        ("Key", format!("{} ({key_status})", hex::encode(&draw.public_key))),
        ("Proof", hex::encode(&draw.proof)),
        (
            "Verified",
            if verified { "yes, on this machine" } else { "NO" }.to_owned(),
        ),
    ])
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn verify_draw_rejects_other_containers_and_altered_fields() {
        let (secret, container, visit) = (
            draw::SecretKey([7; 32]),
            EquipmentId::new("MSKU1234565").unwrap(),
            InspectionNo(9),
        );
        let input = draw::input(&container, visit);
        let draw = Draw::from_proof(secret.public(), &container, visit, secret.prove(&input)).unwrap();
        let reported = v1::DrawProof {
            public_key: draw.key.to_vec().into(),
            key_entry: None,
            inspection: visit.0,
            input: String::from_utf8(input).unwrap(),
            proof: draw.proof.to_vec().into(),
            number: draw.lot,
            tie_break: draw.tie,
        };
        assert!(verify_draw("MSKU1234565", &reported));
        assert!(!verify_draw("TEMU3412100", &reported));
        let tamperings: [fn(&mut v1::DrawProof); 5] = [
            |draw| draw.number += 1,
            |draw| draw.tie_break += 1,
            |draw| draw.input.push('0'),
            |draw| draw.proof.truncate(79),
            |draw| draw.public_key = draw::SecretKey([8; 32]).public().to_vec().into(),
        ];
        for tamper in tamperings {
            let mut tampered = reported.clone();
            tamper(&mut tampered);
            assert!(!verify_draw("MSKU1234565", &tampered), "{tampered:?}");
        }
    }
}
