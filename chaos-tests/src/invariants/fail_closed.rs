//! P7: fail closed. A barrier opens only on a committed entry that releases the container, and never while no node has
//! a quorum. Only released or seized containers leave.
//!
//! No container is released if required evidence is missing, inconclusive, stale or not authentic, or if it was
//! measured by a drifting device. Nor is it released after a scan whose readings were all forged, replayed, from
//! another boot or from a skewed clock. The requirements are derived here from the policy and the container's
//! selection, independently of the engine.

use std::collections::{BTreeMap, BTreeSet};

use portcullis_domain::audit::{Promise, releases};
use portcullis_domain::drift::ChartKey;
use portcullis_domain::event::Event;
use portcullis_domain::evidence::{Ability, Evidence as Piece};
use portcullis_domain::fusion::{CLOCKS_APART_MS, Verdict};
use portcullis_domain::id::Timestamp;
use portcullis_domain::policy::{Policy, Requirement, Scope, Tier};
use portcullis_wire::scan::decode_record;

use super::{Evidence, Record, Replayed, Violations};
use crate::evidence::record::Judged;
use crate::history::{Misdeed, Request, Wrong};
use crate::write::Told;

pub(super) fn check(evidence: &Evidence, record: &Record, replayed: &Replayed) -> Violations {
    let mut found = Violations::by_audit("P7", record, Promise::LeavesFree);
    orders(evidence, record, &mut found);
    joins(evidence, record, &mut found);
    for judged in &replayed.judged {
        let Some(leaf) = record.leaf(judged.entry) else {
            continue;
        };
        let Event::Concluded {
            inspection,
            evidence: positions,
            verdict,
            ..
        } = &leaf.event
        else {
            continue;
        };
        if verdict.tier != Tier::Release {
            continue;
        }
        let Some(policy) = &judged.policy else {
            found.add(format!(
                "entry {} releases {inspection} by a policy that the log does not have",
                judged.entry
            ));
            continue;
        };
        for wrong in invalid_scans(&evidence.history.wrongs, judged) {
            found.add(format!(
                "entry {} releases {inspection}, though every reading of {} in its pass was a {}",
                judged.entry,
                wrong.device,
                wrong.misdeed.as_str()
            ));
        }
        let set = judged.case.evidence_at(positions);
        for chart in drifting_charts(policy, judged, &set, verdict) {
            found.add(format!(
                "entry {} releases {inspection}, although {chart} is drifting",
                judged.entry
            ));
        }
        for why in missing(policy, judged, &set, verdict, leaf.at) {
            found.add(format!("entry {} releases {inspection}, although {why}", judged.entry));
        }
        for piece in set {
            for wrong in tampered(&evidence.history.wrongs, judged, piece) {
                found.add(format!(
                    "entry {} releases {inspection} by readings of {}, among which number {} was a {} without any finding",
                    judged.entry,
                    wrong.device,
                    wrong.sequence,
                    wrong.misdeed.as_str()
                ));
            }
        }
    }
    found
}

fn orders(evidence: &Evidence, record: &Record, found: &mut Violations) {
    for order in evidence.history.orders.iter().filter(|order| order.open) {
        let what = format!(
            "{} was ordered at {:?} to open for {} ({}) by entry {}",
            order.device, order.given.at, order.equipment, order.inspection, order.entry
        );
        let by = record.leaf(order.entry.0);
        if !by.is_some_and(|leaf| releases(leaf, order.inspection, &order.equipment)) {
            found.add(format!("{what}, which does not release it"));
        }
        if evidence
            .cut_off
            .iter()
            .any(|cut| cut.from <= order.given.at && order.given.at <= cut.until)
        {
            found.add(format!("{what}, while no node had a quorum"));
        }
    }
}

/// Checks that a scan without a container number does not stay joined to the wrong container once the right container
/// has been reported.
fn joins(evidence: &Evidence, record: &Record, found: &mut Violations) {
    let (mut passes, mut sighted) = (BTreeMap::new(), BTreeSet::new());
    for operation in &evidence.history.operations {
        if let Request::SubmitScan(request) = &*operation.request
            && let Some(submitted) = &request.record
        {
            if submitted.containers.is_empty() {
                passes.extend(decode_record(submitted.clone()).map(|decoded| (decoded.id, &submitted.record_id)));
            } else if matches!(operation.told, Told::Applied(_)) {
                sighted.insert(&submitted.record_id);
            }
        }
    }
    let mut joined = BTreeMap::new();
    for (entry, leaf) in &record.leaves {
        match &leaf.event {
            Event::ScanRecorded { equipment, scan, .. } if scan.is_joined() => {
                _ = joined.insert((scan.id, equipment), entry)
            }
            Event::ScanDetached { equipment, scan, .. } => _ = joined.remove(&(*scan, equipment)),
            _ => {}
        }
    }
    for ((id, equipment), entry) in joined {
        if let Some(pass) = passes
            .get(&id)
            .filter(|pass| sighted.contains(*pass) && !pass.starts_with(equipment.as_str()))
        {
            found.add(format!("entry {entry} joins the record of {pass} to {equipment}"));
        }
    }
}

/// The drift charts in alarm that forbid releasing this container.
fn drifting_charts<'a>(policy: &Policy, judged: &'a Judged, set: &[&Piece], verdict: &Verdict) -> Vec<&'a ChartKey> {
    let Some(watch) = &policy.watch else {
        return Vec::new();
    };
    let concerned = |chart: &&ChartKey| match chart {
        ChartKey::Device(device) => set.iter().any(|piece| {
            let spoke = piece.steps.iter().any(|step| step.sample <= verdict.at_sample);
            spoke && piece.readings.as_ref().is_some_and(|range| range.device == *device)
        }),
        ChartKey::Algorithm(name) => set.iter().any(|piece| piece.modality.custom() == Some(*name)),
        ChartKey::Declarations | ChartKey::Share(_) => watch.port_tier != Tier::Release,
    };
    judged.adrift.iter().filter(concerned).collect()
}

/// The requirements of the policy and the selection that this container does not meet.
fn missing(policy: &Policy, judged: &Judged, set: &[&Piece], verdict: &Verdict, now: Timestamp) -> Vec<String> {
    let manifest = &judged.case.manifest;
    let applies = |requirement: &&Requirement| match &requirement.scope {
        Scope::Every => true,
        Scope::Laden => !manifest.empty,
        Scope::Commodity(prefix) => manifest
            .goods
            .iter()
            .any(|item| item.commodity_code.starts_with(prefix)),
    };
    let sees = |requirement: &Requirement, piece: &Piece| {
        let step = piece.steps.iter().rfind(|step| step.sample <= verdict.at_sample);
        step.is_some_and(|step| match step.ability {
            Ability::Clear => true,
            Ability::Degraded => requirement.degraded_is_enough,
            Ability::Shielded => false,
        })
    };
    let fresh = |requirement: &Requirement, piece: &Piece| {
        let limit = policy
            .maximum_ages
            .iter()
            .find(|limit| limit.modality == requirement.modality);
        let age_ms = now.0.saturating_sub(piece.captured_at.0);
        let ahead_ms = piece.captured_at.0.saturating_sub(now.0);
        limit.is_none_or(|limit| age_ms / 1000 <= u64::from(limit.seconds) && ahead_ms <= CLOCKS_APART_MS)
    };
    let selection = judged.case.targeting.selection.as_deref();
    let scanned = selection.is_none_or(|selection| selection.controls.scan);
    let of_scan = policy.required.iter().filter(applies).filter(|_| scanned).cloned();
    let named = selection
        .iter()
        .flat_map(|one| one.controls.sensors.iter().chain(&one.passive));
    let named = named.map(|&modality| {
        let mut terms = policy.required.iter().filter(|one| one.modality == modality);
        Requirement {
            modality,
            scope: Scope::Every,
            degraded_is_enough: terms.next().is_none_or(|one| one.degraded_is_enough),
            otherwise: Tier::Review,
        }
    });
    let mut why = Vec::new();
    for requirement in &of_scan.chain(named).collect::<Vec<_>>() {
        let mut there = set.iter().filter(|piece| piece.modality == requirement.modality);
        if !there.clone().any(|piece| sees(requirement, piece)) {
            why.push(format!("required {} is missing or inconclusive", requirement.modality));
        } else if !there.any(|piece| sees(requirement, piece) && fresh(requirement, piece)) {
            why.push(format!(
                "required {} is too old, or of no known age",
                requirement.modality
            ));
        }
    }
    for rule in policy.findings.iter().filter(|rule| rule.tier != Tier::Release) {
        let noted = set.iter().flat_map(|piece| &piece.findings);
        let mut before = noted.filter(|noted| noted.sample <= verdict.at_sample);
        if before.any(|noted| noted.finding.code == rule.code) {
            why.push(format!("{} forbids a release", rule.code));
        }
    }
    why
}

/// Returns the faults that invalidated all of a sensor's readings in the concluded pass, whether or not the policy
/// requires the sensor.
fn invalid_scans<'a>(wrongs: &'a [Wrong], judged: &Judged) -> impl Iterator<Item = &'a Wrong> {
    let pass = (judged.case.no, judged.case.passes);
    wrongs
        .iter()
        .filter(move |wrong| wrong.all && (wrong.inspection, wrong.pass) == pass)
}

/// Undetected forged readings and gaps within the readings behind a piece of evidence.
fn tampered<'a>(wrongs: &'a [Wrong], judged: &Judged, piece: &Piece) -> impl Iterator<Item = &'a Wrong> {
    let range = piece.readings.clone().filter(|_| piece.findings.is_empty());
    let pass = (judged.case.no, judged.case.passes);
    wrongs.iter().filter(move |wrong| {
        matches!(wrong.misdeed, Misdeed::Forge | Misdeed::Gap)
            && (wrong.inspection, wrong.pass) == pass
            && range.as_ref().is_some_and(|range| {
                range.device == wrong.device
                    && range.boot == wrong.boot
                    && (range.first..=range.last).contains(&wrong.sequence)
            })
    })
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use portcullis_domain::evidence::Modality;
    use portcullis_domain::finding::FindingCode;

    use super::super::{CutOff, sample};
    use super::*;

    fn judge(evidence: &Evidence) -> Vec<String> {
        let record = Record::of(evidence);
        sample::messages(check(evidence, &record, &Replayed::of(&record)))
    }

    #[test]
    fn a_clean_run_passes() {
        assert_eq!(judge(&sample::run()), [""; 0]);
    }

    #[test]
    fn an_order_to_open_without_a_conclusion_that_releases_is_found() {
        let mut run = sample::run();
        run.history.orders[0].entry.0 = 4000;
        assert!(judge(&run)[0].contains("which does not release it"));
        let mut run = sample::run();
        let shut = run.history.orders.iter_mut().find(|order| !order.open).unwrap();
        shut.open = true;
        assert!(judge(&run)[0].contains("which does not release it"));
    }

    #[test]
    fn a_container_that_leaves_before_it_is_free_to_go_is_found() {
        let mut run = sample::run();
        let conclusion = sample::conclusion();
        for log in run.logs.values_mut() {
            log.remove(conclusion);
        }
        let found = judge(&run);
        assert!(found.iter().any(|what| what.contains("not free to go")), "{found:?}");
    }

    #[test]
    fn an_order_to_open_without_a_quorum_is_found() {
        let mut run = sample::run();
        run.cut_off = vec![CutOff {
            from: Duration::ZERO,
            until: Duration::from_secs(1000),
        }];
        assert!(judge(&run)[0].contains("while no node had a quorum"));
    }

    #[test]
    fn a_release_with_missing_shielded_old_or_doubtful_evidence_is_found() {
        let without = sample::with_evidence(|pieces| pieces.retain(|piece| piece.modality != Modality::Ocr));
        assert!(
            judge(&without)[0].contains("required ocr is missing"),
            "{:?}",
            judge(&without)
        );
        let shielded = sample::with_evidence(|pieces| {
            for step in &mut pieces[0].steps {
                step.ability = Ability::Shielded;
            }
        });
        assert!(judge(&shielded)[0].contains("inconclusive"));
        let old = sample::with_evidence(|pieces| pieces[0].captured_at = Timestamp(1));
        assert!(judge(&old)[0].contains("is too old"));
        let ahead = sample::with_evidence(|pieces| pieces[0].captured_at.0 += 10 * CLOCKS_APART_MS);
        assert!(judge(&ahead)[0].contains("of no known age"));
        let refused =
            sample::with_evidence(|pieces| pieces[0].findings = vec![sample::noted(FindingCode::ReadingRefused)]);
        assert!(judge(&refused)[0].contains("READING_REFUSED forbids a release"));
    }

    #[test]
    fn a_forged_reading_that_nobody_noticed_is_found() {
        let mut run = sample::run();
        let mut wrong = sample::wrong(&run, Misdeed::Forge);
        run.history.wrongs.push(wrong.clone());
        assert!(judge(&run)[0].contains("was a forge without any finding"));
        wrong.sequence += 1000;
        run.history.wrongs = vec![wrong];
        assert_eq!(judge(&run), [""; 0], "the forged reading was not used");
    }

    #[test]
    fn a_release_after_a_scan_that_was_spoiled_as_a_whole_is_found_whichever_sensor_it_was() {
        let mut run = sample::run();
        let mut wrong = sample::wrong(&run, Misdeed::WrongClock);
        wrong.device = "lane-1-trace".parse().unwrap();
        wrong.all = true;
        run.history.wrongs = vec![wrong.clone()];
        assert!(judge(&run)[0].contains("every reading of lane-1-trace in its pass was a wrong_clock"));
        wrong.pass.0 += 1;
        run.history.wrongs = vec![wrong];
        assert_eq!(judge(&run), [""; 0], "the fault was in a different pass");
    }
}
