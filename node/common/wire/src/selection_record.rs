//! Encodes how a container was selected for checks, including the reasons (grounds) and the random draw. Also encodes
//! how much of the scan budget is used.

use portcullis_domain::id::{RuleNo, Timestamp};
use portcullis_domain::inspection::Inspection;
use portcullis_domain::selection::{CERTAIN_PPM, Channel, DailyCounts, Draw, Ground, Selection, draw};
use portcullis_ledger::Ledger;
use portcullis_proto::v1 as pb;
use prost::bytes::Bytes;

use crate::selection::{encode_channel, encode_indicator, encode_sensor_list};

/// Encodes a selection, with its grounds in order. The caller fills in each ground's `rule`, because a rule's note has
/// to be read from the personal data store.
pub fn encode_selection(ledger: &Ledger, case: &Inspection, selection: &Selection) -> pb::SelectionRecord {
    let (controls, targeting) = (&selection.controls, &case.targeting);
    let scan_due = controls.scan && case.conclusion.is_none() && case.waived_scan().is_none();
    pb::SelectionRecord {
        channel: encode_channel(selection.channel()).into(),
        controls: encode_controls([controls.review, controls.scan, controls.examine]),
        sensors: encode_sensor_list(&controls.sensors),
        // The sensors that every container passes, whether or not it is selected.
        passive: encode_sensor_list(&selection.passive),
        grounds: selection
            .grounds
            .iter()
            .map(|ground| encode_ground(ledger, case, ground))
            .collect(),
        risk_mdb: selection.risk,
        indicators: selection.indicators.iter().map(encode_indicator).collect(),
        trader_visits: selection.history.visits,
        trader_examined: selection.history.examined,
        trader_found: selection.history.found,
        scan_ppm: selection.scan_ppm,
        examination_ppm: selection.examine_ppm,
        draw: selection.draw.as_ref().map(|draw| encode_draw(ledger, case, draw)),
        policy: Bytes::copy_from_slice(&selection.policy.0),
        waived: targeting.waived,
        outstanding: encode_controls([targeting.review_due, scan_due, targeting.examination_due]),
    }
}

/// Encodes the selection settings and budget usage. The caller adds `read_point`.
pub fn encode_selection_status(ledger: &Ledger, now: Timestamp) -> pb::GetSelectionStatusResponse {
    let policy = ledger.policy().map(|(_, policy)| policy);
    let section = policy.and_then(|policy| policy.selection.as_ref());
    let [today, yesterday] = today_and_yesterday(ledger.daily_selection_stats(), now);
    let key = ledger.draw_key();
    pb::GetSelectionStatusResponse {
        selective: section.is_some(),
        policy_name: policy.map(|policy| policy.name.clone()).unwrap_or_default(),
        budget_ppm: section.map_or(0, |section| section.budget_ppm),
        random_scan_ppm: section.map_or(0, |section| section.random_scan_ppm),
        random_examination_ppm: section.map_or(0, |section| section.random_examination_ppm),
        passive: section
            .map(|section| encode_sensor_list(&section.passive))
            .unwrap_or_default(),
        today: Some(encode_day(today)),
        yesterday: Some(encode_day(yesterday)),
        public_key: key.map(|key| Bytes::copy_from_slice(&key.public)).unwrap_or_default(),
        key_entry: key.map(|key| key.entry.0),
        read_point: None,
    }
}

/// Converts the flags `[document check, scan, examination]` to a list of the enabled channels.
fn encode_controls(enabled: [bool; 3]) -> Vec<i32> {
    let controls = [pb::Channel::DocumentCheck, pb::Channel::Scan, pb::Channel::Examination]
        .into_iter()
        .zip(enabled);
    controls
        .filter_map(|(control, enabled)| enabled.then_some(control.into()))
        .collect()
}

fn encode_ground(ledger: &Ledger, case: &Inspection, ground: &Ground) -> pb::SelectionGround {
    let (kind, text) = describe(ledger, case, ground);
    pb::SelectionGround {
        kind: kind.to_owned(),
        text,
        list: match ground {
            Ground::List(hit) => hit.list.to_string(),
            Ground::NotChecked(partner) => partner.to_string(),
            _ => String::new(),
        },
        dismissed: matches!(ground, Ground::List(hit) if case.targeting.dismissed.contains(&hit.record)),
        ..Default::default()
    }
}

/// Returns a ground's API kind and a one-sentence description.
fn describe(ledger: &Ledger, case: &Inspection, ground: &Ground) -> (&'static str, String) {
    let rule_name = |no: &RuleNo| {
        ledger
            .rule(*no)
            .map_or_else(|| no.to_string(), |rule| format!("{} ({no})", rule.spec.name))
    };
    let control = |channel: &Channel| match channel {
        Channel::Release => "release",
        Channel::DocumentCheck => "a document check",
        Channel::Scan => "a scan",
        Channel::Examination => "an examination",
    };
    match ground {
        Ground::Everything => ("everything", "The policy scans every container.".to_owned()),
        Ground::Rule(no) => ("rule", format!("Rule {} matches.", rule_name(no))),
        Ground::RuleUnknown(no) => {
            let text = format!(
                "Rule {} has no result, for instance because a field is not declared.",
                rule_name(no)
            );
            ("rule_unknown", text)
        }
        Ground::List(hit) => {
            let summary = match hit.exact {
                true => format!("An identifier is on the watch list {}", hit.list),
                false => format!(
                    "A name is {} % similar to one on the watch list {}",
                    hit.score / 10,
                    hit.list
                ),
            };
            match case.targeting.dismissed.contains(&hit.record) {
                true => ("list", format!("{summary}; the hit was dismissed.")),
                false => ("list", format!("{summary}; see `watchlist hits`.")),
            }
        }
        Ground::Unscreened => (
            "unscreened",
            "A name or a watch list could not be read, so the lists were not checked.".to_owned(),
        ),
        Ground::NotChecked(partner) => (
            "not_checked",
            format!("Not checked against the list of partner {partner}; see `sharing ls`."),
        ),
        Ground::Hold => ("hold", "An officer put the container on hold.".to_owned()),
        Ground::Random(channel) => ("random", format!("The random draw picked it for {}.", control(channel))),
        Ground::Risk(channel) => (
            "risk",
            format!("Its risk reaches the policy's threshold for {}.", control(channel)),
        ),
        Ground::Budget => (
            "budget",
            "Its risk is among the highest, which get the scan budget.".to_owned(),
        ),
        Ground::Tie => (
            "tie",
            "It was drawn among containers of equal risk, to fill the scan budget.".to_owned(),
        ),
        Ground::Manifest => (
            "manifest",
            "The policy would not release it on its documents alone.".to_owned(),
        ),
        Ground::Referral(channel) => ("referral", format!("An officer referred it for {}.", control(channel))),
        Ground::Order(entry) => ("order", format!("The list in log entry {} ordered a scan.", entry.0)),
        Ground::Carried(no) | Ground::CarriedSuspicion(no) => {
            ("carried", format!("It inherits the open controls of {no}."))
        }
    }
}

fn encode_draw(ledger: &Ledger, case: &Inspection, draw: &Draw) -> pb::DrawProof {
    pb::DrawProof {
        public_key: Bytes::copy_from_slice(&draw.key),
        key_entry: ledger
            .draw_key()
            .filter(|key| key.public == draw.key)
            .map(|key| key.entry.0),
        inspection: draw.visit.0,
        input: String::from_utf8_lossy(&draw::input(&case.equipment, draw.visit)).into_owned(),
        proof: Bytes::copy_from_slice(&draw.proof),
        // The random value that decides whether the container is sampled.
        number: draw.lot,
        tie_break: draw.tie,
    }
}

/// Returns the counts for today and yesterday. `recent_days` holds the two most recent days on which containers were
/// selected. Those days may be earlier than yesterday, and are then ignored.
fn today_and_yesterday(recent_days: [DailyCounts; 2], now: Timestamp) -> [DailyCounts; 2] {
    let today = DailyCounts::for_day(now);
    let yesterday = DailyCounts::for_day(Timestamp(today.start.0.saturating_sub(1)));
    [today, yesterday].map(|empty| {
        recent_days
            .into_iter()
            .find(|day| day.start == empty.start)
            .unwrap_or(empty)
    })
}

fn encode_day(day: DailyCounts) -> pb::BudgetDay {
    pb::BudgetDay {
        start_ms: day.start.0,
        containers: day.containers,
        budget: day.budget_ppm as f64 / f64::from(CERTAIN_PPM),
        random: day.random,
        risk: day.risk,
        tied: day.tied,
        mandatory: day.mandatory,
        exceeded: day.is_over_budget(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn counts_of_earlier_days_are_not_shown_as_todays() {
        let noon = |day: u64| Timestamp((day * 24 + 12) * 3_600_000);
        let recent_days = [(10, 70), (8, 50)].map(|(day, containers)| DailyCounts {
            containers,
            ..DailyCounts::for_day(noon(day))
        });
        let containers = |day| today_and_yesterday(recent_days, noon(day)).map(|day| day.containers);
        assert_eq!([10, 11, 12].map(containers), [[70, 0], [0, 70], [0, 0]]);
    }
}
