//! Verifies a pack: first the checkpoint, then its consistency with the auditor's saved checkpoints, then the entries.

use std::collections::BTreeMap;

use portcullis_domain::id::{Digest, InspectionNo};
use portcullis_tlog::proof::verify_consistency;
use portcullis_tlog::{Checkpoint, ConsistencyProof, KeyChain, SignedCheckpoint, TrustedKeys};

use crate::attachment::OmissionReason;
use crate::case::{self, Case};
use crate::layout::{CHECKPOINT_FILE, KEY_CHAIN_FILE, Scope, consistency_file};
use crate::pack::Pack;
use crate::period;
use crate::report::{Problem, Report};

/// Verifies a pack against trusted keys and saved checkpoints that the auditor obtained independently. For a case pack
/// with valid entries, also returns the reconstructed case.
pub fn verify(pack: &Pack, trust: Option<&TrustedKeys>, saved_checkpoints: &[Checkpoint]) -> (Report, Option<Case>) {
    let mut report = Report::default();
    let case = run_checks(pack, trust, saved_checkpoints, &mut report).unwrap_or_else(|problem| {
        report.problems.insert(0, problem);
        None
    });
    report.verified = report.problems.is_empty();
    report.trusted &= report.verified;
    report.first_wrong_entry = report.problems.iter().filter_map(|problem| problem.entry).min();
    if report.verified {
        let caveats = list_caveats(pack, saved_checkpoints, &report);
        report.not_checked.splice(0..0, caveats);
    } else {
        report.not_checked = vec!["Everything after the first problem.".to_owned()];
    }
    (report, case)
}

fn run_checks(
    pack: &Pack,
    trust: Option<&TrustedKeys>,
    saved_checkpoints: &[Checkpoint],
    report: &mut Report,
) -> Result<Option<Case>, Problem> {
    let signed: SignedCheckpoint = pack.parse_file(CHECKPOINT_FILE)?;
    let checkpoint = signed.checkpoint();
    report.origin.clone_from(&checkpoint.origin);
    (report.size, report.root) = (checkpoint.size, checkpoint.root.to_string());
    if let Some(trust) = trust {
        let chain: KeyChain = pack.parse_file(KEY_CHAIN_FILE)?;
        let verified = trust.verify(&signed, &chain).map_err(|error| error.to_string())?;
        (report.trusted, report.signed_by) = (true, Some(verified.key.label()));
        report.cosigned_by = verified.cosignatures.iter().map(|(key, _)| key.label()).collect();
    }
    pack.records()?;
    match pack.manifest().scope {
        Scope::Case {
            inspection,
            ref entries,
        } => {
            report.inspection = Some(inspection);
            check_saved_checkpoints(pack, checkpoint, saved_checkpoints, &BTreeMap::new(), report);
            case::verify(pack, (InspectionNo(inspection), entries), checkpoint, report).map(Some)
        }
        Scope::Period { first_entry, entries } => {
            if first_entry >= entries || entries > checkpoint.size {
                return Err("pack.json names no entries, or more than the checkpoint has"
                    .to_owned()
                    .into());
            }
            let sizes = saved_checkpoints
                .iter()
                .map(|old| old.size)
                .filter(|size| *size <= entries);
            let roots = period::compute_roots(pack, entries, &sizes.chain([entries]).collect::<Vec<_>>())?;
            let computed = Checkpoint {
                size: entries,
                root: roots[&entries],
                ..checkpoint.clone()
            };
            if let Err(reason) = check_extends(pack, &computed, checkpoint) {
                let message = format!("the entries are not those that the checkpoint signs: {reason}");
                report.problems.push(message.into());
            }
            check_saved_checkpoints(pack, checkpoint, saved_checkpoints, &roots, report);
            period::replay(pack, first_entry, entries, report).map(|()| None)
        }
    }
}

/// Checks that `checkpoint` extends each saved checkpoint. `roots` holds the roots computed from the pack's own
/// entries, by tree size. The checkpoints' origins (the names of their logs) need not match, because a restored cluster
/// continues the same tree.
fn check_saved_checkpoints(
    pack: &Pack,
    checkpoint: &Checkpoint,
    saved_checkpoints: &[Checkpoint],
    roots: &BTreeMap<u64, Digest>,
    report: &mut Report,
) {
    let mut saved_checkpoints: Vec<_> = saved_checkpoints.iter().collect();
    saved_checkpoints.sort_by_key(|earlier| earlier.size);
    for old in saved_checkpoints {
        let size = old.size;
        let reason = match roots.get(&size) {
            Some(root) if *root == old.root => None,
            Some(_) => Some(format!(
                "the log was rewritten or forked: it differs at an entry from {} to {}",
                report.consistent_with.last().copied().unwrap_or(0),
                size.saturating_sub(1)
            )),
            None if size > checkpoint.size => Some(format!(
                "the pack's log has only {} entries; it was cut back, or the pack is older than that checkpoint",
                checkpoint.size
            )),
            None if size < checkpoint.size && !pack.has_file(&consistency_file(size)) => {
                Some("the pack has no proof for it; ask for an export with that file as --checkpoint".to_owned())
            }
            None => check_extends(pack, old, checkpoint)
                .err()
                .map(|reason| format!("the log was rewritten or forked: {reason}")),
        };
        let Some(reason) = reason else {
            report.consistent_with.push(size);
            continue;
        };
        let origin_hint = match old.origin == checkpoint.origin {
            true => "",
            false => " (it is from another cluster, or from before a restore that lost entries)",
        };
        let message = format!("not consistent with the kept checkpoint of {size} entries{origin_hint}: {reason}");
        report.problems.push(message.into());
    }
}

fn check_extends(pack: &Pack, old: &Checkpoint, new: &Checkpoint) -> Result<(), String> {
    if old.size == new.size {
        return (old.root == new.root)
            .then_some(())
            .ok_or_else(|| "the roots differ".to_owned());
    }
    let proof: ConsistencyProof = pack.parse_file(&consistency_file(old.size))?;
    verify_consistency(old, new, &proof.proof).map_err(|error| error.to_string())
}

/// Lists the properties that a successful verification does not prove.
fn list_caveats(pack: &Pack, saved_checkpoints: &[Checkpoint], report: &Report) -> Vec<String> {
    let mut caveats = Vec::new();
    if !report.trusted {
        caveats.push("Who wrote this log: no trusted key was given.".to_owned());
    }
    if saved_checkpoints.is_empty() {
        caveats.push("Whether the key holder rewrote the log: no earlier checkpoint was given.".to_owned());
    }
    match pack.manifest().scope {
        Scope::Period { first_entry, entries } => {
            if entries < report.size {
                caveats.push(format!("Entries {entries} to {}, which follow the period.", report.size - 1));
            }
            if first_entry > 0 {
                caveats.push(format!("The files of entries before {first_entry}, which precede the period."));
            }
        }
        Scope::Case { .. } => caveats.push(
            "Whether these are all entries of the case, whether its policy and cluster version were the ones in effect, and what \
             depends on other containers: the scan budget, drift alarms, the share of a canary, and rules that the selection \
             does not name. A period pack shows these."
                .to_owned(),
        ),
    }
    for files in &report.files {
        if let Some(omission) = files.omitted {
            let attribution = if omission == OmissionReason::LeftOut {
                ""
            } else {
                ", according to the exporter"
            };
            let (kind, count) = (files.kind.describe(), files.count);
            caveats.push(format!("{count} of the {kind}: {}{attribution}.", omission.describe()));
        }
    }
    caveats.push(
        "The inputs of decisions, which are taken as logged: the reading of documents, the weights that detectors and models \
         gave, watch-list hits, trader histories, times, and the names and roles of people."
            .to_owned(),
    );
    caveats
}
