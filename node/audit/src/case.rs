//! Verifies the audit pack of one case: checks each entry's inclusion proof, and rederives the decisions from those
//! entries alone.

use std::sync::Arc;

use portcullis_domain::audit::Audit;
use portcullis_domain::event::{Event, LEAF_MAX, Leaf};
use portcullis_domain::id::{EntryNo, InspectionNo};
use portcullis_domain::inspection::Inspection;
use portcullis_domain::ledger::Excerpt;
use portcullis_domain::merkle::leaf_hash;
use portcullis_domain::policy::Policy;
use portcullis_domain::rebuilding::rebuild;
use portcullis_tlog::proof::verify_inclusion;
use portcullis_tlog::{Checkpoint, Receipt};

use crate::attachment::Kind;
use crate::checker::{Checker, label, read_leaf};
use crate::disclosure::is_of_case;
use crate::layout::{leaf_file, receipt_file};
use crate::pack::Pack;
use crate::report::{Problem, Report};

/// The maximum total size of a case's log entries, in bytes.
const ENTRY_BYTES_MAX: usize = 64 << 20;
/// The maximum number of files per directory that are checked for a referencing entry.
const LISTED_MAX: usize = 100_000;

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
    (no, entries): (InspectionNo, &[u64]),
    checkpoint: &Checkpoint,
    report: &mut Report,
) -> Result<Case, Problem> {
    let mut checker = Checker::new(pack, Audit::of_case(no));
    let case = follow(pack, (no, entries), checkpoint, &mut checker);
    for kind in Kind::ALL.into_iter().filter(|_| case.is_ok()) {
        let mut files = pack.list(kind.directory(), LISTED_MAX);
        files.retain(|file| !checker.names(kind, file));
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
        .and_then(|one| one.draw.as_ref());
    if let Some(draw) = draw.filter(|draw| draw.visit != no) {
        report.not_checked.push(format!(
            "The key and the visit of the random draw, which the case claims to inherit from the withdrawn {}. A period pack \
             shows these.",
            draw.visit
        ));
    }
    let selection = case.inspection.targeting.selection.iter();
    for rule in selection.flat_map(|selection| selection.rules()) {
        let adds = |(_, leaf): &(_, Leaf)| matches!(leaf.event, Event::RuleAdded { rule: added, .. } if added == rule);
        if !case.configuration.iter().any(adds) {
            let what = format!("Whether {rule} matches. Export withholds a rule that names other containers.");
            report.not_checked.push(what);
        }
    }
    Ok(case)
}

fn follow(
    pack: &Pack,
    (no, entries): (InspectionNo, &[u64]),
    checkpoint: &Checkpoint,
    checker: &mut Checker<'_>,
) -> Result<Case, Problem> {
    if let Some(pair) = entries.windows(2).find(|pair| pair[0] >= pair[1]) {
        return Err(Problem::at(pair[1], "pack.json lists it out of order"));
    }
    let (mut excerpt, mut total) = (Excerpt::default(), 0);
    let (mut course, mut configuration) = (Vec::new(), Vec::new());
    for &entry in entries {
        let wrong = |what: String| Problem::at(entry, what);
        let bytes = pack.bytes(&leaf_file(entry), LEAF_MAX as u64).map_err(wrong)?;
        total += bytes.len();
        if total > ENTRY_BYTES_MAX {
            return Err(wrong(format!(
                "the entries exceed the limit of {ENTRY_BYTES_MAX} bytes"
            )));
        }
        let receipt: Receipt = pack.parse(&receipt_file(entry)).map_err(wrong)?;
        verify_inclusion(leaf_hash(&bytes), entry, &receipt.proof, checkpoint)
            .map_err(|error| wrong(format!("it was changed or moved: {error}")))?;
        let proved = read_leaf(&bytes).map_err(wrong)?;
        let leaf = proved.leaf().clone();
        let wrong = |what: String| Problem::at(entry, format!("({}) {what}", label(&leaf.event)));
        let own = is_of_case(&leaf.event, no);
        if !own && Event::is_configuration(&bytes) != Ok(true) {
            return Err(wrong(format!("it is neither about {no} nor about its configuration")));
        }
        if own && course.is_empty() && !matches!(leaf.event, Event::Announced { .. }) {
            return Err(wrong(format!("the announcement of {no} is missing before it")));
        }
        let rederive = |excerpt: &mut Excerpt, proved| excerpt.follow(EntryNo(entry), proved);
        checker
            .follow((entry, own), proved, &mut excerpt, Excerpt::ledger, rederive)
            .map_err(wrong)?;
        let list = if own { &mut course } else { &mut configuration };
        list.push((EntryNo(entry), leaf));
    }
    let inspection = rebuild(course.iter().cloned()).map_err(|error| error.to_string())?;
    let concluded = inspection.conclusion.as_ref().map(|one| one.policy);
    let digest = concluded.or(inspection.targeting.selection.as_ref().map(|one| one.policy));
    Ok(Case {
        policy: digest.and_then(|digest| excerpt.ledger().policy_of(&digest).cloned()),
        inspection,
        course,
        configuration,
    })
}
