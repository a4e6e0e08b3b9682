//! What image analysts may see beyond the table of methods: their own images, and no verdict that awaits a second reading.

use portcullis_domain::access::Role;
use portcullis_domain::event::Event;
use portcullis_domain::id::{Digest, InspectionNo, Principal, TerminalId};
use portcullis_domain::image_review::{ImageReading, Round};
use portcullis_domain::ledger::{Ledger, OpenReview};
use portcullis_wire::status;
use tonic::{Code, Status};

use crate::access::methods::CUSTOMS;
use crate::access::{Caller, missing};
use crate::allocator::covers;
use crate::services::Core;

/// The first readings whose log entries a caller must not get as bytes, because the second reading may go to that caller.
pub(in crate::services) struct BlindReadings(Vec<ImageReading>);

impl BlindReadings {
    pub(in crate::services) fn of(core: &Core, caller: &Caller) -> Self {
        core.consensus.peek(|ledger| {
            if caller
                .proved()
                .is_none_or(|name| ledger.grant_for(name, &[Role::ImageAnalyst], None).is_none())
            {
                return Self(Vec::new());
            }
            let waiting = ledger
                .open_reviews()
                .filter(|open| open.review.awaits() == Some(Round::Second));
            Self(waiting.flat_map(|open| open.review.all_readings()).cloned().collect())
        })
    }

    pub(in crate::services) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Refuses an entry that holds one of them.
    pub(in crate::services) fn check(&self, entry: u64, event: &Event) -> Result<(), Status> {
        let first = match event {
            Event::ImageRead { reading, .. } => Some(reading),
            Event::ImageReviewOpened { task, .. } => task.inherited.first(),
            _ => None,
        };
        // An inherited reading need not equal its original in every field.
        match first.is_some_and(|first| self.0.iter().any(|one| one.at == first.at && one.by == first.by)) {
            false => Ok(()),
            true => Err(denied(&format!(
                "entry {entry} has a verdict that awaits a blind second reading, and you are an image analyst; \
                 retry after that reading, or ask an auditor"
            ))),
        }
    }
}

fn denied(why: &str) -> Status {
    status::denied(Code::PermissionDenied, "NOT_PERMITTED", why)
}

/// The terminals at which the caller is an image analyst; empty for all.
pub(super) fn terminals(ledger: &Ledger, caller: &Caller) -> Vec<TerminalId> {
    let grants = ledger.grants().map(|(grant, _)| grant);
    let own = grants.filter(|grant| grant.role == Role::ImageAnalyst && Some(&grant.name) == caller.proved());
    own.map(|grant| grant.terminal.clone())
        .collect::<Option<_>>()
        .unwrap_or_default()
}

/// The current review of an analyst, then the next one.
pub(super) fn held_by<'a>(ledger: &'a Ledger, analyst: &Principal) -> Vec<&'a OpenReview> {
    let held = ledger.duty(analyst).into_iter().flat_map(|duty| &duty.held);
    held.filter_map(|review| ledger.open_review(*review)).collect()
}

fn held_by_caller<'a>(ledger: &'a Ledger, caller: &Caller) -> Vec<&'a OpenReview> {
    let analyst = caller.proved().and_then(|name| Principal::new(name.to_string()).ok());
    analyst.map(|analyst| held_by(ledger, &analyst)).unwrap_or_default()
}

/// The inspection of an image, if it is allocated to the caller.
pub(in crate::services) fn allocated(ledger: &Ledger, caller: &Caller, image: Digest) -> Option<InspectionNo> {
    let has_it = |open: &&OpenReview| {
        let current = ledger
            .inspection(open.inspection)
            .map(|case| case.review_evidence(&open.review));
        let current = current.into_iter().flatten().map(|one| one.evidence.digest);
        let first = open.review.task.views.iter().map(|(_, digest)| *digest);
        first.chain(current).any(|digest| digest == image)
    };
    held_by_caller(ledger, caller)
        .into_iter()
        .find(has_it)
        .map(|open| open.inspection)
}

/// Whether an image of an inspection is allocated to the caller.
pub(in crate::services) fn holds(ledger: &Ledger, caller: &Caller, inspection: u64) -> bool {
    held_by_caller(ledger, caller)
        .iter()
        .any(|open| open.inspection.0 == inspection)
}

/// Whether the guard has admitted the caller only as an image analyst.
pub(in crate::services) fn is_only_analyst(core: &Core, caller: &Caller) -> bool {
    caller.proved().is_some()
        && !core.access.has_role(caller, CUSTOMS)
        && !core.access.has_role(caller, &[Role::Worker])
}

/// Refuses to look up readings by inspection for a mere image analyst, who learns digests only from the reading room.
pub(in crate::services) fn check_lookup(core: &Core, caller: &Caller) -> Result<(), Status> {
    match is_only_analyst(core, caller) {
        true => Err(denied(
            "an image analyst requests readings by the digest that GetImageWork returns",
        )),
        false => Ok(()),
    }
}

/// A mere image analyst gets the decoded X-ray images of an allocated scan, and no photo or record.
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

/// The terminals whose images the caller may compare with those of an inspection; empty for all.
pub(super) fn reference_terminals(
    core: &Core,
    ledger: &Ledger,
    caller: &Caller,
    inspection: u64,
) -> Result<Vec<TerminalId>, Status> {
    if !is_only_analyst(core, caller) {
        return Ok(Vec::new());
    }
    match holds(ledger, caller, inspection) {
        true => Ok(terminals(ledger, caller)),
        false => Err(denied(
            "no image of this inspection is allocated to you; load your current image",
        )),
    }
}

/// Ending another's duty needs a senior officer of all the terminals of that duty.
pub(super) fn check_supervisor(core: &Core, caller: &Caller, analyst: &Principal) -> Result<(), Status> {
    let Some(name) = caller.proved() else { return Ok(()) };
    core.consensus.peek(|ledger| {
        let allowed = covers(ledger, name, Role::SeniorOfficer, ledger.duty(analyst));
        allowed
            .then_some(())
            .ok_or_else(|| denied(&missing(ledger, name, &[Role::SeniorOfficer])))
    })
}
