//! Determines whether a document belongs to a container's open visit or to its next visit.
//!
//! A *visit* is one stay of a container in the port. A *call* is one stay of a vessel.

use portcullis_domain::declarations::declares_goods;
use portcullis_domain::detail::Detail;
use portcullis_domain::document::{DocumentKind, MessageReference};
use portcullis_domain::event::Event;
use portcullis_domain::finding::{Finding, FindingCode, is_exercise};
use portcullis_domain::inspection::{Inspection, Stage};
use portcullis_domain::manifest::Announcement;
use portcullis_domain::manifest::packed::PackedManifest;
use portcullis_domain::routing::{ArrivalMode, Direction, Routing, VesselCall, search_key};

use crate::ledger::Ledger;
use crate::ledger::announcements::document_reference;
use crate::ledger::documents::{is_for_another_voyage, is_revision_of, rolled_manifest_index};

/// A container that was due more than 7 days ago is presumed to have been in the port.
const PRESUMED_STAY_MS: u64 = 7 * 24 * 3600 * 1000;
/// Once a released container has been idle for 14 days, a new document that may belong to a different visit sends the
/// release back for review.
pub(in crate::ledger) const RELEASE_TRUSTED_MS: u64 = 2 * PRESUMED_STAY_MS;
/// Until 1 day after the vessel was due, a change of vessel counts as a rollover (the same cargo, rebooked on another
/// vessel) rather than a new visit.
const ROLLOVER_WINDOW_MS: u64 = 24 * 3600 * 1000;

/// How a document relates to the open visit of its container.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(in crate::ledger) enum VisitMatch {
    /// The document belongs to the open visit. The declaration rules decide whether it contradicts earlier documents.
    Same,
    /// The same cargo was rolled over to another vessel.
    Rolled,
    /// The container left without a report and is returning for a new visit.
    Later,
}

impl Ledger {
    /// Classifies an announcement relative to the open visit. Returns `Later` only if that visit could have ended, so
    /// that no document can exempt a container from its controls.
    pub(in crate::ledger) fn match_announcement_to_visit_ungated(
        &self,
        open: &Inspection,
        announcement: &Announcement,
    ) -> VisitMatch {
        let (manifest, new_routing) = (&announcement.manifest, announcement.manifest.routing());
        let involves_exercise = open.is_exercise() || is_exercise(&announcement.findings);
        // A visit with bills goes to review instead, because holds on them would miss a new visit.
        let is_next_load = || {
            self.may_be_next_load(open, manifest)
                && open.routing().bills.is_empty()
                && announcement.terminal == open.terminal
        };
        if !involves_exercise
            && (self.follows_early_exit(open, announcement) || is_next_load())
            && self.may_be_superseded(open)
        {
            VisitMatch::Later
        } else if involves_exercise || new_routing.is_empty() {
            VisitMatch::Same
        } else if self.may_be_superseded(open) && self.is_return_visit(open, announcement, &new_routing) {
            VisitMatch::Later
        } else if rolled_manifest_index(open, manifest).is_some() {
            VisitMatch::Rolled
        } else {
            VisitMatch::Same
        }
    }

    /// Whether a document declares the next load of a container that left without a release: the seals differ, and
    /// nothing links the document to the open visit.
    fn follows_early_exit(&self, open: &Inspection, announcement: &Announcement) -> bool {
        if self.early_exit_at(open.no).is_none() || announcement.terminal != open.terminal {
            return false;
        }
        let (new_manifest, known_routing) = (&announcement.manifest, open.routing());
        let seals = Vec::from_iter(
            open.individual_declarations()
                .iter()
                .flat_map(|declaration| &declaration.seals)
                .map(|seal| search_key(seal)),
        );
        let is_resealed = !seals.is_empty()
            && !new_manifest.seals.is_empty()
            && new_manifest.seals.iter().all(|seal| !seals.contains(&search_key(seal)));
        is_resealed
            && declares_goods(new_manifest)
            && !known_routing.shares_bill(&new_manifest.routing)
            && known_routing.same_call(&new_manifest.routing) != Some(true)
    }

    /// Whether a new document declares a released load once more, after the usual stay, and no voyage, bill, seal or
    /// reference links it to the visit. A document of another kind, such as the declaration after a manifest, is
    /// routine. Once the release is no longer trusted, [`Self::dispute_late_announcement`] applies instead.
    pub(in crate::ledger) fn may_be_next_load_ungated(&self, open: &Inspection, new: &PackedManifest) -> bool {
        if !(open.stage == Stage::Released || open.awaits_only_input_or_rescan())
            || !(PRESUMED_STAY_MS..=self.release_trusted_ms(open, new)).contains(&self.idle_ms(open))
        {
            return false;
        }
        let is_linked = |old: &PackedManifest| {
            (new.has_document() && old.document == new.document)
                || document_reference(new).is_some_and(|reference| document_reference(old) == Some(reference))
                || is_revision_of(old, new)
                || old
                    .seals
                    .iter()
                    .any(|seal| new.seals.iter().any(|other| search_key(seal) == search_key(other)))
        };
        let is_repeated = |old: &PackedManifest| {
            declares_goods(old)
                && DocumentKind::of(old) == DocumentKind::of(new)
                && self.is_harmless_correction(new, old)
        };
        let routing = new.routing();
        declares_goods(new)
            && routing.call().is_none()
            && routing.arrived.is_none()
            && routing.bills.is_empty()
            && open.visit.valid_permit(self.now).is_none()
            && !open.accepted_documents().any(is_linked)
            && open.individual_declarations().iter().any(is_repeated)
    }

    /// Returns how long a visit may be idle before `new` sends its release back for review.
    fn release_trusted_ms(&self, open: &Inspection, new: &PackedManifest) -> u64 {
        // Declarations and yard lists routinely follow an arrival, but an announcement without a document does not, so
        // it casts doubt on the release sooner.
        let is_repeat = !new.has_document() && open.visit.arrival.is_some();
        self.legacy_release_trusted_ms().unwrap_or(if is_repeat {
            ROLLOVER_WINDOW_MS
        } else {
            RELEASE_TRUSTED_MS
        })
    }

    /// Returns the event that revokes the release of a container that arrives a second time. No new visit is opened,
    /// because a bare arrival has no document.
    pub(super) fn dispute_second_arrival(&self, open: &Inspection, mode: ArrivalMode) -> Option<Event> {
        let is_second_arrival = match open.visit.arrival {
            Some(first) => {
                (first.mode, mode) == (ArrivalMode::Discharge, ArrivalMode::GateIn)
                    || self.idle_ms(open) > PRESUMED_STAY_MS
            }
            None => open.was_physically_present() && self.idle_ms(open) > PRESUMED_STAY_MS,
        };
        self.dispute_release(open, detail!("visit-arrived-again"))
            .filter(|_| is_second_arrival)
    }

    /// Returns the event that revokes an old release if nothing links a new document to this visit. Documents with an
    /// inbound call are handled by [`Self::match_announcement_to_visit`].
    pub(super) fn dispute_late_announcement(
        &self,
        open: &Inspection,
        new: &Routing,
        manifest: &PackedManifest,
    ) -> Option<Event> {
        let is_trusted =
            || self.idle_ms(open) <= self.release_trusted_ms(open, manifest) && !self.may_be_next_load(open, manifest);
        if new.inbound.is_some() || !self.is_revocable(open) || is_trusted() {
            return None;
        }
        let known = open.routing();
        let continues_journey = (new.outbound.is_some() && known.inbound.is_some())
            || (new.arrived.is_some() && !open.was_physically_present());
        let belongs_to_visit = known.shares_bill(new) || known.same_call(new).unwrap_or(continues_journey);
        self.dispute_release(open, detail!("visit-announced-late"))
            .filter(|_| !belongs_to_visit)
    }

    /// Returns the time since the latest activity of a visit: its announcement, due time, arrival, conclusion or last
    /// ruling.
    fn idle_ms(&self, open: &Inspection) -> u64 {
        let times = [
            open.routing()
                .call()
                .and_then(|call| call.arrives_at.or(call.departs_at)),
            open.visit.arrival.map(|record| record.at),
            open.conclusion.as_ref().map(|record| record.at),
            open.adjudications.last().map(|record| record.at),
        ];
        let latest = times
            .into_iter()
            .flatten()
            .fold(open.ready_at.max(open.announced_at), Ord::max);
        self.now.millis_since(latest)
    }

    fn dispute_release(&self, open: &Inspection, reason: Detail) -> Option<Event> {
        let can_dispute = self.is_revocable(open) && !open.is_exercise() && open.visit.valid_permit(self.now).is_none();
        let detail = detail!("visit-may-have-left", reason);
        can_dispute.then(|| Event::Disputed {
            inspection: open.no,
            equipment: open.equipment.clone(),
            findings: vec![Finding::typed(FindingCode::PlanDiffers, "visit", detail)],
        })
    }

    fn is_return_visit(&self, open: &Inspection, announcement: &Announcement, new: &Routing) -> bool {
        let manifest = &announcement.manifest;
        let (known, arrival) = (open.routing(), open.visit.arrival);
        let expected_at = known.call().and_then(|call| call.arrives_at.or(call.departs_at));
        let known_date = arrival.map(|arrival| arrival.at).or(expected_at);
        let presumed_arrival_at = known_date.unwrap_or(open.ready_at).max(open.announced_at);
        let was_due_long_ago = self.now.millis_since(presumed_arrival_at) > PRESUMED_STAY_MS;
        let discharged = arrival.is_some_and(|arrival| arrival.mode == ArrivalMode::Discharge);
        if open.has_moved_since(manifest) {
            return false;
        }
        match (new.arrived, &new.inbound) {
            (Some(ArrivalMode::GateIn), _) => {
                // A mistyped number at another terminal's gate must not end a visit.
                let was_here = (discharged && announcement.terminal == open.terminal)
                    || (was_due_long_ago && (arrival.is_some() || known.inbound.is_some()));
                was_here && open.visit.valid_permit(self.now).is_none()
            }
            // A terminal that reports discharges would also have reported the discharge of an earlier visit. So this is
            // the same visit, unless the container was seen or was due long ago.
            (Some(ArrivalMode::Discharge), _)
                if !(open.was_physically_present() || was_due_long_ago && known_date.is_some()) =>
            {
                false
            }
            (_, Some(call)) => {
                let overdue = was_due_long_ago && (known_date.is_some() || open.was_physically_present());
                let arrives_again =
                    arrival.is_some_and(|first| new.arrived.is_some() || call.arrives_at > Some(first.at));
                let first_vessel_due_at = known.inbound.as_ref().and_then(|first| first.arrives_at);
                // If no arrival time is known for the first vessel, nothing shows that it is still to come. The
                // container's ready time is then used instead.
                let first_vessel_due_at = first_vessel_due_at.or(self.presumed_call_time(open, manifest));
                let first_vessel_has_called = first_vessel_due_at
                    .is_some_and(|at| self.now.millis_since(at.max(open.announced_at)) > ROLLOVER_WINDOW_MS);
                (open.was_physically_present() || was_due_long_ago || first_vessel_has_called)
                    && is_other_call(open, &known, manifest, call, overdue || arrives_again)
            }
            (Some(ArrivalMode::Discharge), None) => arrival.is_some() && was_due_long_ago,
            (_, None) => {
                let import_became_export =
                    (known.direction, new.direction) == (Some(Direction::Import), Some(Direction::Export));
                // The same goods under another bill are the second leg of a transhipment.
                let mut loads = open.individual_declarations().iter().chain([&open.manifest]);
                let is_same_cargo = manifest.same_cargo(&open.manifest)
                    || loads.any(|old| declares_goods(old) && self.is_harmless_correction(manifest, old));
                import_became_export && (was_due_long_ago || discharged) && declares_goods(manifest) && !is_same_cargo
            }
        }
    }
}

/// Whether `call` differs from all known vessel calls. Carriers that share a vessel number its voyage differently, so
/// voyage numbers are compared only for the same sender, or if `known_call_ended`.
fn is_other_call(
    open: &Inspection,
    known: &Routing,
    manifest: &PackedManifest,
    call: &VesselCall,
    known_call_ended: bool,
) -> bool {
    let declarations = open.individual_declarations().iter();
    let declared = Vec::from_iter(declarations.filter_map(|document| Some((document, document.routing().inbound?))));
    let reported = known.inbound.iter().chain(&known.outbound);
    let calls = Vec::from_iter(declared.iter().map(|(_, known_call)| known_call).chain(reported));
    if calls.is_empty() {
        // Manifests from before cluster version 4 state their voyage only in their document reference.
        return is_for_another_voyage(open, manifest)
            || (known_call_ended && declares_goods(manifest) && !manifest.same_cargo(&open.manifest));
    }
    let same_sender = declared
        .iter()
        .any(|(document, _)| have_same_sender(document, manifest));
    let other_vessel = calls
        .iter()
        .all(|known_call| known_call.same_vessel(call) == Some(false));
    calls.iter().all(|known_call| !known_call.is_compatible_with(call))
        && (same_sender || other_vessel || known_call_ended)
}

/// Whether two documents have the same sender. Lists and plain announcements always come from the terminal, whereas
/// declarations come from many traders.
fn have_same_sender(left: &PackedManifest, right: &PackedManifest) -> bool {
    let kind = DocumentKind::of(left);
    let messages = [left, right].map(|manifest| document_reference(manifest).and_then(MessageReference::parse));
    kind == DocumentKind::of(right)
        && match messages {
            [Some(left), Some(right)] => left.same_sender(right),
            _ => kind != DocumentKind::Declaration || (left.document.is_none() && right.document.is_none()),
        }
}
