//! Access rules for image analysts, in addition to the per-method role check. Analysts may see only their own images,
//! and may not see another analyst's verdict while its image awaits an independent second opinion.

use portcullis_domain::access::Role;
use portcullis_domain::event::Event;
use portcullis_domain::id::{Digest, InspectionNo, Principal, TerminalId};
use portcullis_domain::image_review::{ImageReading, Round};
use portcullis_ledger::{Ledger, OpenReview};
use portcullis_wire::status;
use tonic::{Code, Status};

use crate::access::methods::CUSTOMS_ROLES;
use crate::access::{Caller, missing_role_message};
use crate::image_allocator::has_role_for_duty;
use crate::services::Core;

/// Verdicts on images that await a second analyst. Their raw log entries must be hidden from a caller who could become
/// that analyst.
pub(in crate::services) struct HiddenAnalystVerdicts(Vec<ImageReading>);

impl HiddenAnalystVerdicts {
    pub(in crate::services) fn for_caller(core: &Core, caller: &Caller) -> Self {
        core.consensus.with_ledger(|ledger| {
            if caller
                .authenticated_name()
                .is_none_or(|name| ledger.grant_for(name, &[Role::ImageAnalyst], None).is_none())
            {
                return Self(Vec::new());
            }
            let waiting = ledger
                .open_reviews()
                .filter(|open| open.review.pending_round() == Some(Round::Second));
            Self(waiting.flat_map(|open| open.review.all_readings()).cloned().collect())
        })
    }

    pub(in crate::services) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Fails if the log entry contains one of the hidden verdicts.
    pub(in crate::services) fn check_entry(&self, entry: u64, event: &Event) -> Result<(), Status> {
        let first = match event {
            Event::ImageRead { reading, .. } => Some(reading),
            Event::ImageReviewOpened { task, .. } => task.inherited.first(),
            _ => None,
        };
        // Compare only time and author, because a verdict that was copied from another inspection may differ from its
        // original in other fields.
        match first.is_some_and(|first| {
            self.0
                .iter()
                .any(|hidden| hidden.at == first.at && hidden.by == first.by)
        }) {
            false => Ok(()),
            true => Err(denied(&format!(
                "entry {entry} has a verdict that awaits a blind second reading, and you are an image analyst; \
                 retry after that reading, or ask an auditor"
            ))),
        }
    }
}

fn denied(detail: &str) -> Status {
    status::denied(Code::PermissionDenied, "NOT_PERMITTED", detail)
}

/// Returns the terminals at which the caller is an image analyst. Empty means all terminals.
pub(super) fn analyst_terminals(ledger: &Ledger, caller: &Caller) -> Vec<TerminalId> {
    let grants = ledger.grants().map(|(grant, _)| grant);
    let analyst_grants =
        grants.filter(|grant| grant.role == Role::ImageAnalyst && Some(&grant.name) == caller.authenticated_name());
    analyst_grants
        .map(|grant| grant.terminal.clone())
        .collect::<Option<_>>()
        .unwrap_or_default()
}

/// Returns the reviews allocated to an analyst: the current one, then the next.
pub(super) fn allocated_reviews<'a>(ledger: &'a Ledger, analyst: &Principal) -> Vec<&'a OpenReview> {
    let allocated = ledger.duty(analyst).into_iter().flat_map(|duty| &duty.held);
    allocated.filter_map(|review| ledger.open_review(*review)).collect()
}

fn caller_reviews<'a>(ledger: &'a Ledger, caller: &Caller) -> Vec<&'a OpenReview> {
    let analyst = caller
        .authenticated_name()
        .and_then(|name| Principal::new(name.to_string()).ok());
    analyst
        .map(|analyst| allocated_reviews(ledger, &analyst))
        .unwrap_or_default()
}

/// Returns the inspection that `image` belongs to, if the image is allocated to the caller.
pub(in crate::services) fn allocated_inspection(
    ledger: &Ledger,
    caller: &Caller,
    image: Digest,
) -> Option<InspectionNo> {
    let contains_image = |open: &&OpenReview| {
        let current_evidence = ledger
            .inspection(open.inspection)
            .map(|case| case.review_evidence(&open.review));
        let current_digests = current_evidence
            .into_iter()
            .flatten()
            .map(|record| record.evidence.digest);
        let original_digests = open.review.task.views.iter().map(|(_, digest)| *digest);
        original_digests.chain(current_digests).any(|digest| digest == image)
    };
    caller_reviews(ledger, caller)
        .into_iter()
        .find(contains_image)
        .map(|open| open.inspection)
}

/// Returns whether an image of the inspection is allocated to the caller.
pub(in crate::services) fn is_allocated(ledger: &Ledger, caller: &Caller, inspection: u64) -> bool {
    caller_reviews(ledger, caller)
        .iter()
        .any(|open| open.inspection.0 == inspection)
}

/// Returns whether an already authorized caller has access only through the image analyst role.
pub(in crate::services) fn is_only_analyst(core: &Core, caller: &Caller) -> bool {
    caller.authenticated_name().is_some()
        && !core.access.has_role(caller, CUSTOMS_ROLES)
        && !core.access.has_role(caller, &[Role::Worker])
}

/// Denies lookups by inspection to callers who are only image analysts. They must get digests from the reading room.
pub(in crate::services) fn check_lookup_by_inspection(core: &Core, caller: &Caller) -> Result<(), Status> {
    match is_only_analyst(core, caller) {
        true => Err(denied(
            "an image analyst requests readings by the digest that GetImageWork returns",
        )),
        false => Ok(()),
    }
}

/// Restricts callers who are only image analysts to the decoded X-ray images of an allocated scan, excluding photos and
/// records.
pub(in crate::services) fn check_scan_file(
    core: &Core,
    caller: &Caller,
    is_allocated_image: bool,
) -> Result<(), Status> {
    match is_allocated_image || !is_only_analyst(core, caller) {
        true => Ok(()),
        false => Err(denied(
            "an image analyst gets only the images of an allocated scan, with `decode`",
        )),
    }
}

/// Returns the terminals whose images the caller may use as references for an inspection. Empty means all terminals.
pub(super) fn reference_terminals(
    core: &Core,
    ledger: &Ledger,
    caller: &Caller,
    inspection: u64,
) -> Result<Vec<TerminalId>, Status> {
    if !is_only_analyst(core, caller) {
        return Ok(Vec::new());
    }
    match is_allocated(ledger, caller, inspection) {
        true => Ok(analyst_terminals(ledger, caller)),
        false => Err(denied(
            "no image of this inspection is allocated to you; load your current image",
        )),
    }
}

/// Checks that the caller may take another analyst off duty. This requires the senior officer role at every terminal
/// for which that analyst is on duty.
pub(super) fn check_supervisor(core: &Core, caller: &Caller, analyst: &Principal) -> Result<(), Status> {
    let Some(name) = caller.authenticated_name() else {
        return Ok(());
    };
    core.consensus.with_ledger(|ledger| {
        let allowed = has_role_for_duty(ledger, name, Role::SeniorOfficer, ledger.duty(analyst));
        allowed
            .then_some(())
            .ok_or_else(|| denied(&missing_role_message(ledger, name, &[Role::SeniorOfficer])))
    })
}
