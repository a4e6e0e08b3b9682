//! Invariant P22 (nothing is discarded), for scans: an acknowledged scan is in the log exactly once for each container,
//! with the alarms that the scanner vendor's software raised. A scan whose files were lost may be recorded again. The
//! `release_gate` module (invariant P19) checks how a scan affects the container's release.

use std::collections::BTreeMap;

use portcullis_domain::event::{Actor, Event};
use portcullis_domain::finding::{Finding, FindingCode};
use portcullis_domain::placement::ActorKey;
use portcullis_domain::policy::Tier;
use portcullis_proto::v1 as pb;
use prost::Message as _;

use super::{DecodedLog, Evidence, Violations};
use crate::history::Request;
use crate::write::CallOutcome;

struct ScanEntry {
    tier: Tier,
    files_lost: bool,
}

/// Appends a log entry for one scan and container. Replaces the previous entry if that entry's files were lost.
fn add_entry(entries: &mut Vec<ScanEntry>, tier: Tier, findings: &[Finding]) {
    let files_lost = findings
        .iter()
        .any(|finding| finding.code == FindingCode::ScanUnreadable && finding.field == "files");
    if entries.last().is_some_and(|last| last.files_lost) {
        entries.pop();
    }
    entries.push(ScanEntry { tier, files_lost });
}

pub(super) fn check(evidence: &Evidence, log: &DecodedLog) -> Violations {
    let mut violations = Violations::new("P22");
    let mut recorded: BTreeMap<(&[u8], &str), Vec<ScanEntry>> = BTreeMap::new();
    for (_, leaf) in &log.leaves {
        if let (
            Actor::External { .. }
            | Actor::Placed {
                key: ActorKey::Lane(_), ..
            },
            Event::ScanRecorded { scan, result, .. },
        ) = (&leaf.actor, &leaf.event)
        {
            let container_number = scan.named.as_str();
            let entries = recorded.entry((&scan.id.0, container_number)).or_default();
            add_entry(entries, result.verdict.tier, &scan.findings);
        }
    }
    for operation in &evidence.history.operations {
        let outcome = &operation.told;
        let (Request::SubmitScan(request), CallOutcome::Applied(bytes)) = (&*operation.request, outcome) else {
            continue;
        };
        let (sent, response) = (
            request.record.clone().unwrap_or_default(),
            pb::SubmitScanResponse::decode(&**bytes).unwrap_or_default(),
        );
        for container in &sent.containers {
            let description = format!("scan {} of {container} was acknowledged", sent.record_id);
            match recorded
                .get(&(&response.scan[..], container.as_str()))
                .map_or(&[][..], Vec::as_slice)
            {
                [only] if only.tier == Tier::Release && !sent.alarms.is_empty() => {
                    violations.add(format!("{description}, and its alarm was ignored"))
                }
                [_] => {}
                all => violations.add(format!("{description}, and is in the log {} times", all.len())),
            }
        }
    }
    violations
}

#[cfg(test)]
mod tests {
    use super::super::fixture;
    use super::*;

    #[test]
    fn only_a_scan_that_lost_its_files_may_be_recorded_again() {
        let mut entries = Vec::new();
        add_entry(
            &mut entries,
            Tier::Release,
            &[Finding::new(FindingCode::ScanUnreadable, "files", "lost")],
        );
        for count in [1, 2] {
            add_entry(&mut entries, Tier::Review, &[]);
            assert_eq!((entries.len(), entries[0].tier), (count, Tier::Review));
        }
    }

    #[test]
    fn detects_acknowledged_scan_missing_from_the_log() {
        let mut evidence = fixture::clean_run();
        let mut operation = evidence.history.operations[0].clone();
        let record = pb::ScanRecord {
            record_id: "7".to_owned(),
            containers: vec!["MSKU1234565".to_owned()],
            ..Default::default()
        };
        let request = pb::SubmitScanRequest {
            record: Some(record),
            ..Default::default()
        };
        (operation.request, operation.told) = (Request::SubmitScan(request).into(), CallOutcome::Applied(Vec::new()));
        evidence.history.operations.push(operation);
        let violations = fixture::messages(check(&evidence, &DecodedLog::from_evidence(&evidence)));
        assert_eq!(
            violations,
            ["scan 7 of MSKU1234565 was acknowledged, and is in the log 0 times"]
        );
    }
}
