//! `portcullis inspection show`: renders an inspection in full, including the score breakdown behind its conclusion.

mod checks;
mod explanation;
mod gate;
pub(crate) mod image_reviews;
mod reports;
pub(crate) mod scans;
mod selection;
pub(crate) mod summary;
mod visit;

use portcullis_domain::explanation::format_decibans;
use portcullis_proto::v1;

use crate::cli::common::words;
use crate::cli::json::to_json;
use crate::layout::{Column, Layout, or_dash, short_digest};

/// Event details in the timeline are truncated to this length.
const MAX_DETAIL_CHARS: usize = 90;
const GATE_ONLY_OBSERVES: &str = "will not stop it, because its lane is observe-only; use the port's usual procedure";

/// Renders the whole case as text.
pub(crate) fn render(response: &v1::GetInspectionResponse, parties: &[v1::NamedParty], layout: Layout) -> String {
    let inspection = response.inspection.clone().unwrap_or_default();
    let announced = inspection.announced_at_ms;
    let header = render_header(&inspection, &response.trace_id, layout);
    // The header shows the announcement date, so later times on that day can omit it.
    let layout = layout.with_implied_date(announced);
    let evidence_findings_title = "Findings about the evidence";
    [
        header,
        super::air::render_section(&inspection, layout),
        layout.section("Checks", |layout| checks::table(&inspection.checks, layout)),
        layout.section("Why", |layout| explanation::render(&inspection, layout)),
        layout.section("Selection", |layout| selection::render(&inspection, layout)),
        layout.section("Visit", |layout| visit::render(&inspection, layout)),
        layout.section("Documents and reports", |layout| {
            reports::render(&inspection.reports, layout)
        }),
        layout.section("Scans", |layout| scans::render(&inspection, &[], layout)),
        layout.section("Image review", |layout| {
            image_reviews::render(&inspection.image_reviews, layout)
        }),
        layout.section("Rescan", |layout| render_rescan(&inspection, layout)),
        layout.section("Goods", |layout| goods_table(&inspection, layout)),
        layout.section("Parties", |layout| selection::parties_table(parties, layout)),
        layout.section("Findings about container, document and handling", |layout| {
            findings_table(&inspection.findings, layout)
        }),
        layout.section("Timeline", |layout| {
            match response.timeline_truncated && response.timeline.is_empty() {
                true => layout.paragraph("Not available until this node has built its index.") + "\n",
                false => timeline_table(&response.timeline, layout),
            }
        }),
        layout.section("Evidence", |layout| evidence_table(&inspection.evidence, layout)),
        layout.section(evidence_findings_title, |layout| {
            evidence_findings_table(&inspection.evidence, layout)
        }),
        layout.section("Scores in points: the sum of what each source adds", |layout| {
            score_table(&inspection, layout)
        }),
        layout.section("Recommendation", |layout| render_conclusion(&inspection, layout)),
        layout.section("Decisions by officers", |layout| {
            adjudications_table(&inspection.adjudications, layout)
        }),
    ]
    .concat()
}

/// Renders the reasons and findings behind a verdict, without the timeline.
pub(crate) fn render_rationale(inspection: &v1::Inspection, layout: Layout) -> String {
    let reasons = inspection.conclusion.iter().flat_map(|concluded| &concluded.reasons);
    [
        layout.section("Checks", |layout| checks::table(&inspection.checks, layout)),
        layout.section("Why", |layout| explanation::render(inspection, layout)),
        layout.section("Reasons", |layout| {
            layout.bullets(
                &reasons
                    .map(|reason| describe_case_reason(inspection, reason))
                    .collect::<Vec<_>>(),
            )
        }),
        layout.section("Goods", |layout| goods_table(inspection, layout)),
        layout.section("Findings about the declaration", |layout| {
            findings_table(&inspection.findings, layout)
        }),
        layout.section("Findings about the evidence", |layout| {
            evidence_findings_table(&inspection.evidence, layout)
        }),
    ]
    .concat()
}

/// Renders the reason for a rescan, its status, and the tier that the first scan alone would have produced.
fn render_rescan(inspection: &v1::Inspection, layout: Layout) -> String {
    let Some(rescan) = &inspection.second_look else {
        return String::new();
    };
    let rescan_modality = rescan.with;
    let rescanned = inspection.evidence.iter().any(|item| item.modality == rescan_modality);
    let state = match (rescanned, inspection.conclusion.is_some()) {
        (true, _) => "done".to_owned(),
        (false, true) => "not performed, so the first scan's result applies".to_owned(),
        (false, false) => format!("pending until {} at the latest", layout.format_time(rescan.ends_at_ms)),
    };
    let reasons: Vec<String> = rescan.reasons.iter().map(describe_reason).collect();
    let fields = layout.key_values(&[
        ("first scan alone", words::tier(rescan.tier)),
        ("reasons", reasons.join("; ")),
        (
            "granted",
            format!(
                "{} by log entry {}",
                layout.format_time(rescan.granted_at_ms),
                rescan.entry
            ),
        ),
        ("state", state),
    ]);
    format!("{}\n{fields}", layout.paragraph(&rescan.sentence))
}

fn render_header(inspection: &v1::Inspection, trace_id: &str, layout: Layout) -> String {
    let manifest = inspection.manifest.clone().unwrap_or_default();
    let document = manifest.document.map(|document| {
        let reference = document.reference.map(|reference| format!(", reference {reference}"));
        let digest = hex::encode(&document.sha256);
        format!("{}{}, sha256 {digest}", document.format, reference.unwrap_or_default())
    });
    let lane = inspection.lane.map(|lane| format!(" at lane-{lane}"));
    let others = match inspection.other_sources.as_slice() {
        [] => String::new(),
        others => format!(", also by {}", others.join(", ")),
    };
    let passes = match (inspection.passes, inspection.pass_complete) {
        (0, _) => String::new(),
        (passes, true) => format!("{passes}, the last one complete"),
        (passes, false) => passes.to_string(),
    };
    let announced = layout.format_time(inspection.announced_at_ms);
    let same_day_layout = layout.with_implied_date(inspection.announced_at_ms);
    let time = |moment: Option<u64>| {
        moment
            .map(|moment| same_day_layout.format_time(moment))
            .unwrap_or_default()
    };
    let ready = (inspection.ready_at_ms / 1000 != inspection.announced_at_ms / 1000).then_some(inspection.ready_at_ms);
    let (from, until) = (inspection.call_up_from_ms, inspection.call_up_until_ms);
    let call_up = from.map(|_| format!("expected between {} and {}", time(from), time(until)));
    let missed = (inspection.missed_call_ups > 0).then(|| inspection.missed_call_ups.to_string());
    let priority = (inspection.priority > 0).then(|| inspection.priority.to_string());
    let fields = layout.key_values(&[
        (
            "stage",
            format!("{}{}", words::inspection_status(inspection), lane.unwrap_or_default()),
        ),
        (
            "instruction",
            inspection
                .instruction
                .map(portcullis_wire::instruction::instruction_text)
                .unwrap_or_default(),
        ),
        (
            "gate",
            if inspection.observe_only {
                GATE_ONLY_OBSERVES
            } else {
                ""
            }
            .to_owned(),
        ),
        ("terminal", inspection.terminal.clone()),
        ("announced", format!("{announced} by {}{others}", inspection.source)),
        ("ready", time(ready)),
        ("due", time(inspection.due_at_ms)),
        ("call-up", call_up.unwrap_or_default()),
        ("missed call-ups", missed.unwrap_or_default()),
        ("scanned", scan_time(inspection, same_day_layout)),
        ("departed", time(inspection.departed_at_ms)),
        ("priority", priority.unwrap_or_default()),
        ("passes", passes),
        ("document", document.unwrap_or_default()),
        ("officers", officer_status(inspection)),
        ("trace", trace_id.to_owned()),
        (
            "size and type",
            portcullis_console::size_label(&manifest.size_type).to_owned(),
        ),
        (
            "declared mass",
            manifest.gross_mass_g.map(format_kilograms).unwrap_or_default(),
        ),
        ("declared empty", if manifest.empty { "yes" } else { "" }.to_owned()),
        ("sent from", manifest.dispatch_country),
        ("seals", manifest.seals.join(", ")),
    ]);
    let release_conditions = layout.section("Open before release", |layout| {
        gate::render(&inspection.release_gate, layout)
    });
    let gap = if release_conditions.is_empty() { "" } else { "\n" };
    format!(
        "{} (insp-{})\n{release_conditions}{gap}{fields}\n",
        crate::failure::sanitize_text(&inspection.equipment_id),
        inspection.number
    )
}

/// Returns the capture time of the latest image. Empty if the response has neither that time nor checks.
fn scan_time(inspection: &v1::Inspection, layout: Layout) -> String {
    match inspection.scanned_at_ms {
        Some(at) => layout.format_time(at),
        None if inspection.checks.is_empty() => String::new(),
        None => "not scanned".to_owned(),
    }
}

/// Describes the pending second decision, or names the officer who reserved the case.
fn officer_status(inspection: &v1::Inspection) -> String {
    match (&inspection.awaited, &inspection.reservation) {
        (Some(pending_ruling), _) => format!(
            "{} decided; waiting for another officer",
            pending_ruling.by.join(" and ")
        ),
        (None, Some(reserved)) => format!("{} is working on it", reserved.by),
        (None, None) => String::new(),
    }
}

fn goods_table(inspection: &v1::Inspection, layout: Layout) -> String {
    const COLUMNS: [Column<'_>; 8] = [
        Column::key("#").numeric(),
        Column::key("DESCRIPTION").wrapping(),
        Column::main("CODE"),
        Column::main("GROSS").numeric(),
        Column::main("DANGEROUS"),
        Column::extra("ORIGIN"),
        Column::extra("PACKAGES").numeric(),
        Column::extra("NET").numeric(),
    ];
    let items = inspection.manifest.iter().flat_map(|manifest| &manifest.goods);
    let rows = items.map(|item| {
        vec![
            item.sequence.to_string(),
            item.description.clone(),
            item.commodity_code.clone(),
            or_dash(item.gross_mass_g.map(format_kilograms)),
            or_dash(item.dangerous_goods.map(|number| format!("UN {number:04}"))),
            item.origin.clone(),
            or_dash(item.packages),
            or_dash(item.net_mass_g.map(format_kilograms)),
        ]
    });
    table_or_empty(&COLUMNS, rows.collect(), layout)
}

fn findings_table(findings: &[v1::Finding], layout: Layout) -> String {
    const COLUMNS: [Column<'_>; 4] = [
        Column::key("FINDING"),
        Column::key("MEANING").wrapping(),
        Column::main("DETAIL").wrapping(),
        Column::extra("FIELD"),
    ];
    let rows = findings.iter().map(|finding| {
        vec![
            finding.code.clone(),
            finding.meaning.clone(),
            in_points(&finding.detail),
            finding.field.clone(),
        ]
    });
    table_or_empty(&COLUMNS, rows.collect(), layout)
}

fn timeline_table(events: &[v1::Event], layout: Layout) -> String {
    const COLUMNS: [Column<'_>; 5] = [
        Column::key("TIME"),
        Column::key("EVENT"),
        Column::main("DETAIL").wrapping(),
        Column::extra("BY"),
        Column::extra("ENTRY").numeric(),
    ];
    let rows = events.iter().map(|event| {
        let actor = event.actor.as_ref().map(|actor| actor.text.clone());
        vec![
            layout.format_time(event.at_ms),
            event.kind.clone(),
            event_details(event),
            actor.unwrap_or_default(),
            event.entry.to_string(),
        ]
    });
    table_or_empty(&COLUMNS, rows.collect(), layout)
}

/// Names a finding's scores in points, as the rest of the case does. The API keeps its released unit.
fn in_points(detail: &str) -> String {
    detail.replace(" dB", " points")
}

/// Summarizes an event's details on one line. Omits digests and fields that other columns show. Lists other than
/// `sensors` are shown as their length.
pub(crate) fn event_details(event: &v1::Event) -> String {
    shorten_details(all_event_details(event))
}

/// Like [`event_details`], at any length.
pub(crate) fn all_event_details(event: &v1::Event) -> String {
    let serde_json::Value::Object(fields) = to_json("Event", event)["detail"].take() else {
        return String::new();
    };
    let mut parts: Vec<String> = event.lane.map(|lane| format!("lane-{lane}")).into_iter().collect();
    parts.extend(reports::event_subject(event));
    for (name, value) in &fields {
        let value = match value {
            serde_json::Value::String(text) if text.is_empty() && event.kind == "selected" => continue,
            serde_json::Value::String(text) => text.clone(),
            serde_json::Value::Number(number) => number.to_string(),
            serde_json::Value::Bool(value) => value.to_string(),
            serde_json::Value::Array(items) if name == "sensors" && !items.is_empty() => {
                let sensors: Vec<&str> = items.iter().filter_map(serde_json::Value::as_str).collect();
                sensors.join(",")
            }
            serde_json::Value::Array(items) if !items.is_empty() => items.len().to_string(),
            serde_json::Value::Null | serde_json::Value::Array(_) | serde_json::Value::Object(_) => continue,
        };
        let shown_elsewhere = matches!(name.as_str(), "inspection" | "lane" | "equipment_id");
        if !shown_elsewhere && !name.ends_with("_sha256") {
            parts.push(format!("{name}={value}"));
        }
    }
    parts.join(" ")
}

pub(crate) fn shorten_details(text: String) -> String {
    match text.char_indices().nth(MAX_DETAIL_CHARS) {
        Some((end, _)) => format!("{}...", &text[..end]),
        None => text,
    }
}

fn evidence_table(evidence: &[v1::Evidence], layout: Layout) -> String {
    const COLUMNS: [Column<'_>; 12] = [
        Column::key("#").numeric(),
        Column::key("SOURCE"),
        Column::key("VIEW"),
        Column::main("MODALITY"),
        Column::main("FINDINGS").numeric(),
        Column::main("CAPTURED"),
        Column::extra("INTERPRETER"),
        Column::extra("DIGEST"),
        Column::extra("ENTRY").numeric(),
        Column::extra("PASS").numeric(),
        Column::extra("READINGS"),
        Column::extra("LAST CHANGE AT").numeric(),
    ];
    let rows = evidence.iter().enumerate().map(|(index, item)| {
        let cumulative_evidence = item.total.unwrap_or_default();
        let readings = item.readings.as_ref();
        vec![
            index.to_string(),
            readings.map_or_else(|| words::modality(item.modality), |range| range.device.clone()),
            // How well the source could see the load.
            words::ability(cumulative_evidence.ability),
            words::modality_or_custom(item.modality, &item.sensor_kind),
            item.findings.len().to_string(),
            layout.format_time(item.captured_at_ms),
            item.interpreter.clone(),
            short_digest(&item.digest),
            item.entry.to_string(),
            item.pass.to_string(),
            or_dash(readings.map(|range| format!("{} to {}", range.first, range.last))),
            format!("sample {}", cumulative_evidence.sample),
        ]
    });
    table_or_empty(&COLUMNS, rows.collect(), layout)
}

fn evidence_findings_table(evidence: &[v1::Evidence], layout: Layout) -> String {
    const COLUMNS: [Column<'_>; 6] = [
        Column::key("#").numeric(),
        Column::key("FINDING"),
        Column::key("MEANING").wrapping(),
        Column::main("DETAIL").wrapping(),
        Column::extra("FIELD"),
        Column::extra("FROM SAMPLE").numeric(),
    ];
    let finding_rows = |(index, item): (usize, &v1::Evidence)| -> Vec<Vec<String>> {
        let is_displayed =
            |noted: &&v1::NotedFinding| noted.finding.as_ref().is_none_or(|item| item.code != "LOAD_SIGNATURE");
        let rows = item.findings.iter().filter(is_displayed).map(|noted| {
            let finding = noted.finding.clone().unwrap_or_default();
            vec![
                index.to_string(),
                finding.code,
                finding.meaning,
                in_points(&finding.detail),
                finding.field,
                noted.sample.to_string(),
            ]
        });
        rows.collect()
    };
    table_or_empty(
        &COLUMNS,
        evidence.iter().enumerate().flat_map(finding_rows).collect(),
        layout,
    )
}

/// Renders the score breakdown: one column per threat family (most significant first) and one row per source. A source
/// that contributes twice to a score gets two rows.
fn score_table(inspection: &v1::Inspection, layout: Layout) -> String {
    let Some(explanation) = &inspection.explanation else {
        return String::new();
    };
    let families = &explanation.families;
    let names: Vec<String> = families
        .iter()
        .map(|family| words::family_or_custom(family.family, &family.custom_family))
        .collect();
    let mut columns = vec![Column::key("")];
    columns.extend(names.iter().enumerate().map(|(index, name)| match index {
        0 => Column::key(name).numeric(),
        _ => Column::main(name).numeric(),
    }));
    let mut sources: Vec<(String, usize)> = Vec::new();
    for source in families
        .iter()
        .flat_map(|family| keyed_contributions(&family.contributions))
    {
        if !sources.contains(&source.0) {
            sources.push(source.0);
        }
    }
    let row = |name: String, value: &dyn Fn(&v1::FamilyExplanation) -> String| -> Vec<String> {
        std::iter::once(name).chain(families.iter().map(value)).collect()
    };
    let decibans = |milli: i32| format_decibans(i64::from(milli));
    let mut rows = vec![row("prior".to_owned(), &|family| decibans(family.prior_milli_decibans))];
    for source in &sources {
        let name = match source {
            (name, 0) => name.clone(),
            (name, occurrence) => format!("{name} ({})", occurrence + 1),
        };
        rows.push(row(name, &|family| {
            let contribution = keyed_contributions(&family.contributions).find(|(key, _)| key == source);
            or_dash(contribution.map(|(_, contribution)| signed_decibans(contribution)))
        }));
    }
    rows.extend([
        row("= score".to_owned(), &|family| decibans(family.score_milli_decibans)),
        row("review threshold".to_owned(), &|family| {
            decibans(family.review_milli_decibans)
        }),
        row("exam threshold".to_owned(), &|family| {
            decibans(family.exam_milli_decibans)
        }),
        row("probability".to_owned(), &|family| {
            format_percent(family.probability_ppm)
        }),
    ]);
    if !families.iter().all(score_adds_up) {
        rows.push(row("WRONG SUM".to_owned(), &|family| match score_adds_up(family) {
            true => String::new(),
            false => "DOES NOT ADD UP".to_owned(),
        }));
    }
    table_or_empty(&columns, rows, layout)
}

/// Returns the device name, with the sensor kind added for custom sensors. An external algorithm reports under the
/// scanner's device name, so the name alone would be ambiguous.
fn source_label(contribution: &v1::Contribution) -> String {
    match contribution.sensor_kind.as_str() {
        "" => contribution.source.clone(),
        kind => format!("{kind} on {}", contribution.source),
    }
}

/// Yields each contribution in milli-decibans, keyed by its source and the number of earlier contributions from that
/// source.
fn keyed_contributions(contributions: &[v1::Contribution]) -> impl Iterator<Item = ((String, usize), i32)> {
    contributions.iter().enumerate().map(|(index, contribution)| {
        let occurrence = contributions
            .iter()
            .take(index)
            .filter(|other| source_label(other) == source_label(contribution))
            .count();
        (
            (source_label(contribution), occurrence),
            contribution.adds_milli_decibans,
        )
    })
}

fn score_adds_up(family: &v1::FamilyExplanation) -> bool {
    let total: i64 = family
        .contributions
        .iter()
        .map(|contribution| i64::from(contribution.adds_milli_decibans))
        .sum();
    i64::from(family.prior_milli_decibans) + total == i64::from(family.score_milli_decibans)
}

/// Returns a message for each family whose contributions do not add up to its score, or whose score differs from the
/// recorded verdict.
pub(crate) fn score_inconsistencies(inspection: &v1::Inspection) -> Vec<String> {
    let Some(explanation) = &inspection.explanation else {
        return Vec::new();
    };
    // If a scan is marked as `leading`, the explanation describes that scan instead of the case's own conclusion.
    let scan = inspection.scans.iter().find(|scan| scan.leading);
    let explained_verdict = scan.map_or(&inspection.conclusion, |scan| &scan.verdict);
    let scores = explained_verdict.as_ref().and_then(|verdict| verdict.scores);
    let mut problems = Vec::new();
    for family in &explanation.families {
        let name = words::family_or_custom(family.family, &family.custom_family);
        if !score_adds_up(family) {
            problems.push(format!("the sum of {name} does not add up"));
        }
        let recorded_score = scores.and_then(|scores| score_of(&scores, family.family()));
        if recorded_score.is_some_and(|score| score != family.score_milli_decibans) {
            problems.push(format!(
                "the score of {name} is not the one that the recommendation is based on"
            ));
        }
    }
    problems
}

/// Returns `None` for custom families: a conclusion records scores for built-in families only.
fn score_of(scores: &v1::MilliDecibans, family: v1::ThreatFamily) -> Option<i32> {
    Some(match family {
        v1::ThreatFamily::Narcotics => scores.narcotics,
        v1::ThreatFamily::Explosives => scores.explosives,
        v1::ThreatFamily::Nuclear => scores.nuclear,
        v1::ThreatFamily::Weapons => scores.weapons,
        v1::ThreatFamily::People => scores.people,
        v1::ThreatFamily::Undeclared => scores.undeclared,
        v1::ThreatFamily::Custom | v1::ThreatFamily::Unspecified => return None,
    })
}

/// Renders the conclusion, or the inspection's current stage if there is no conclusion.
pub(crate) fn render_conclusion(inspection: &v1::Inspection, layout: Layout) -> String {
    let Some(conclusion) = &inspection.conclusion else {
        use v1::Stage::{Closed, Departed, Held, Released, Seized, UnderReview};
        let stage = words::stage(inspection.stage);
        return match inspection.stage() {
            _ if !inspection.scans.is_empty() => format!("none ({stage}); each scan has its own result"),
            Released | UnderReview | Held | Seized | Departed | Closed => format!("none: it was not scanned ({stage})"),
            _ => format!("none yet ({stage})"),
        };
    };
    let basis = match (conclusion.at_sample, conclusion.stopped) {
        (0, _) => "no sample".to_owned(),
        (sample, true) => {
            format!("readings up to sample {sample}; the scan stopped there because the evidence was sufficient")
        }
        (sample, false) => format!("readings up to sample {sample}; later ones changed nothing"),
    };
    let evidence: Vec<String> = conclusion.evidence.iter().map(ToString::to_string).collect();
    let reasons: Vec<String> = conclusion
        .reasons
        .iter()
        .map(|reason| describe_case_reason(inspection, reason))
        .collect();
    let leading_scan = inspection.scans.iter().position(|scan| scan.leading);
    let leading_scan_note = leading_scan
        .map(|index| format!(", but see scan {}", index + 1))
        .unwrap_or_default();
    let is_blocked =
        |item: &v1::Reason| matches!(&item.reason, Some(v1::reason::Reason::Found(code)) if code == "RELEASE_BLOCKED");
    let held_only_for_image_review = inspection.proposed_tier() == v1::Tier::Release
        && matches!(&conclusion.reasons[..], [only] if is_blocked(only));
    let (tier, reasons) = match held_only_for_image_review {
        true => (
            inspection.proposed_tier,
            format!(
                "{}; the policy sends the image to an analyst",
                checks::clean_result(inspection)
            ),
        ),
        false => (conclusion.tier, reasons.join("; ")),
    };
    layout.key_values(&[
        ("result", words::tier(tier) + &leading_scan_note),
        ("reasons", reasons),
        ("based on", basis),
        ("evidence", format!("# {}", evidence.join(", "))),
        (
            "time",
            format!(
                "{}, log entry {}",
                layout.format_time(conclusion.concluded_at_ms),
                conclusion.entry
            ),
        ),
        ("policy", hex::encode(&conclusion.policy_sha256)),
    ])
}

fn describe_case_reason(inspection: &v1::Inspection, reason: &v1::Reason) -> String {
    match reason.reason {
        Some(v1::reason::Reason::NothingAgainst(_)) => {
            format!("{}: {}", words::tier(reason.tier), checks::clean_result(inspection))
        }
        _ => describe_reason(reason),
    }
}

fn describe_reason(reason: &v1::Reason) -> String {
    use v1::reason::Reason as Kind;
    let tier = words::tier(reason.tier);
    let source = |modality| words::modality_or_custom(modality, &reason.sensor_kind);
    let description = match &reason.reason {
        Some(Kind::ScoreReached(score)) => format!(
            "{} reached {} points (threshold {} points)",
            words::family_or_custom(score.family, &reason.custom_family),
            format_decibans(i64::from(score.score_milli_decibans)),
            format_decibans(i64::from(score.threshold_milli_decibans))
        ),
        Some(Kind::Missing(modality)) => format!("required {} evidence is missing", source(*modality)),
        Some(Kind::NotSeen(unseen)) => format!(
            "required {} evidence is {}",
            source(unseen.modality),
            words::ability(unseen.ability)
        ),
        Some(Kind::Stale(stale)) => {
            format!("{} evidence is too old ({} s)", source(stale.modality), stale.age_s)
        }
        Some(Kind::Found(code)) => format!("finding {code}"),
        Some(Kind::PassesExhausted(passes)) => format!("{passes} passes were aborted"),
        Some(Kind::NothingAgainst(_)) => "no risk indicators".to_owned(),
        Some(Kind::Drifting(chart)) => format!("{chart} has drifted"),
        None => "a reason that this version does not recognise".to_owned(),
    };
    format!("{tier}: {description}")
}

fn adjudications_table(adjudications: &[v1::Adjudication], layout: Layout) -> String {
    const COLUMNS: [Column<'_>; 4] = [
        Column::key("TIME"),
        Column::key("DECISION"),
        Column::main("BY"),
        Column::main("REASON").wrapping(),
    ];
    let rows = adjudications.iter().map(|adjudication| {
        vec![
            layout.format_time(adjudication.adjudicated_at_ms),
            words::ruling(adjudication.ruling),
            adjudication.by.clone(),
            adjudication.reason.clone(),
        ]
    });
    table_or_empty(&COLUMNS, rows.collect(), layout)
}

/// Renders a table, or returns an empty string if there are no rows.
fn table_or_empty(columns: &[Column<'_>], rows: Vec<Vec<String>>, layout: Layout) -> String {
    match rows.is_empty() {
        true => String::new(),
        false => layout.table(columns, rows),
    }
}

/// Formats grams as kilograms without rounding.
fn format_kilograms(grams: u64) -> String {
    let text = format!("{}.{:03}", grams / 1000, grams % 1000);
    format!("{} kg", text.trim_end_matches('0').trim_end_matches('.'))
}

/// Formats milli-decibans as decibans with an explicit sign.
fn signed_decibans(milli: i32) -> String {
    let sign = if milli > 0 { "+" } else { "" };
    format!("{sign}{}", format_decibans(i64::from(milli)))
}

/// Formats parts per million as a percentage without rounding.
fn format_percent(ppm: u32) -> String {
    format!("{}.{:04} %", ppm / 10_000, ppm % 10_000)
}

#[cfg(test)]
mod tests;
