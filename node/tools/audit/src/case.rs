//! Verifies the audit pack of one case: checks each entry's inclusion proof, and rederives the decisions from those
//! entries alone.

use std::sync::Arc;

use portcullis_domain::event::{Event, LEAF_MAX, Leaf};
use portcullis_domain::id::{EntryNo, InspectionNo};
use portcullis_domain::inspection::Inspection;
use portcullis_domain::merkle::leaf_hash;
use portcullis_domain::policy::Policy;
use portcullis_domain::rebuilding::rebuild;
use portcullis_ledger::CaseReplay;
use portcullis_ledger::audit::Audit;
use portcullis_tlog::proof::verify_inclusion;
use portcullis_tlog::{Checkpoint, Receipt};

use crate::attachment::AttachmentKind;
use crate::checker::{EntryChecker, decode_and_verify_leaf, event_label};
use crate::disclosure::belongs_to_case;
use crate::layout::{leaf_file, receipt_file};
use crate::pack::Pack;
use crate::report::{Problem, Report};

/// The maximum total size of a case's log entries, in bytes.
const MAX_TOTAL_ENTRY_BYTES: usize = 64 << 20;

/// A case reconstructed from its verified log entries.
#[derive(Debug, Clone)]
pub struct Case {
    /// The inspection state after the last entry.
    pub inspection: Inspection,
    /// The policy used for the conclusion or, if there is no conclusion, for the selection.
    pub policy: Option<Arc<Policy>>,
    /// The log entries about this case, in order.
    pub course: Vec<(EntryNo, Leaf)>,
    /// The configuration entries that the case depends on.
    pub configuration: Vec<(EntryNo, Leaf)>,
}

pub(crate) fn verify(
    pack: &Pack,
    (inspection_no, entries): (InspectionNo, &[u64]),
    checkpoint: &Checkpoint,
    report: &mut Report,
) -> Result<Case, Problem> {
    let mut checker = EntryChecker::new(pack, Audit::for_case(inspection_no));
    let case = replay_entries(pack, (inspection_no, entries), checkpoint, &mut checker);
    for kind in AttachmentKind::ALL.into_iter().filter(|_| case.is_ok()) {
        let mut files = pack.list_files(kind.directory());
        files.retain(|file| !checker.is_referenced(kind, file));
        if let Some(first) = files.iter().min() {
            report.not_checked.push(format!(
                "Unreferenced files, which are not evidence: {}, such as {}/{first}.",
                files.len(),
                kind.directory()
            ));
        }
    }
    checker.finish(report);
    let case = case?;
    let draw = case
        .inspection
        .targeting
        .selection
        .as_ref()
        .and_then(|selected| selected.draw.as_ref());
    if let Some(draw) = draw.filter(|draw| draw.visit != inspection_no) {
        report.not_checked.push(format!(
            "The key and the visit of the random draw, which the case claims to inherit from the withdrawn {}. A period pack \
             shows these.",
            draw.visit
        ));
    }
    let selection = case.inspection.targeting.selection.iter();
    for rule in selection.flat_map(|selection| selection.rules()) {
        let adds_rule =
            |(_, leaf): &(_, Leaf)| matches!(leaf.event, Event::RuleAdded { rule: added, .. } if added == rule);
        if !case.configuration.iter().any(adds_rule) {
            let message = format!("Whether {rule} matches. Export withholds a rule that names other containers.");
            report.not_checked.push(message);
        }
    }
    Ok(case)
}

fn replay_entries(
    pack: &Pack,
    (inspection_no, entries): (InspectionNo, &[u64]),
    checkpoint: &Checkpoint,
    checker: &mut EntryChecker<'_>,
) -> Result<Case, Problem> {
    if let Some(pair) = entries.windows(2).find(|pair| pair[0] >= pair[1]) {
        return Err(Problem::at(pair[1], "pack.json lists it out of order"));
    }
    let (mut replay, mut total_bytes) = (CaseReplay::default(), 0);
    let (mut case_entries, mut configuration) = (Vec::new(), Vec::new());
    for &entry in entries {
        let problem = |message: String| Problem::at(entry, message);
        let bytes = pack.read_file(&leaf_file(entry), LEAF_MAX as u64).map_err(problem)?;
        total_bytes += bytes.len();
        if total_bytes > MAX_TOTAL_ENTRY_BYTES {
            return Err(problem(format!(
                "the entries exceed the limit of {MAX_TOTAL_ENTRY_BYTES} bytes"
            )));
        }
        let receipt: Receipt = pack.parse_file(&receipt_file(entry)).map_err(problem)?;
        verify_inclusion(leaf_hash(&bytes), entry, &receipt.proof, checkpoint)
            .map_err(|error| problem(format!("it was changed or moved: {error}")))?;
        let verified_leaf = decode_and_verify_leaf(&bytes).map_err(problem)?;
        let leaf = verified_leaf.leaf().clone();
        let problem = |message: String| Problem::at(entry, format!("({}) {message}", event_label(&leaf.event)));
        let is_case_entry = belongs_to_case(&leaf.event, inspection_no);
        if !is_case_entry && Event::is_configuration(&bytes) != Ok(true) {
            return Err(problem(format!(
                "it is neither about {inspection_no} nor about its configuration"
            )));
        }
        if is_case_entry && case_entries.is_empty() && !matches!(leaf.event, Event::Announced { .. }) {
            return Err(problem(format!(
                "the announcement of {inspection_no} is missing before it"
            )));
        }
        let rederive = |replay: &mut CaseReplay, verified_leaf| replay.verify_and_apply(EntryNo(entry), verified_leaf);
        checker
            .check_entry(
                (entry, is_case_entry),
                verified_leaf,
                &mut replay,
                CaseReplay::ledger,
                rederive,
            )
            .map_err(problem)?;
        let list = if is_case_entry {
            &mut case_entries
        } else {
            &mut configuration
        };
        list.push((EntryNo(entry), leaf));
    }
    let inspection = rebuild(case_entries.iter().cloned()).map_err(|error| error.to_string())?;
    let conclusion_policy = inspection.conclusion.as_ref().map(|decision| decision.policy);
    let digest = conclusion_policy.or(inspection.targeting.selection.as_ref().map(|decision| decision.policy));
    Ok(Case {
        policy: digest.and_then(|digest| replay.ledger().policy_by_digest(&digest).cloned()),
        inspection,
        course: case_entries,
        configuration,
    })
}
