//! Lane traffic and notices in cluster version 6, which told vehicles apart by their container numbers.

use portcullis_domain::equipment::EquipmentId;
use portcullis_domain::fusion::Verdict;
use portcullis_domain::id::{Digest, InspectionNo, LaneId, Timestamp};
use portcullis_domain::inspection::{Inspection, Stage};
use portcullis_domain::policy::Tier;
use portcullis_domain::scan::{Scan, is_container_number};
use portcullis_domain::transitions::LogPosition;
use portcullis_domain::version::Rule;

use crate::ledger::Ledger;
use crate::ledger::scans::legacy::matching::{Sighting, Vehicle, group_into_vehicles};

impl Ledger {
    /// A record joined the vehicle in its window, whatever came before it.
    pub(in crate::ledger) fn legacy_may_replace_unusable_record(&self) -> Option<bool> {
        self.before(Rule::PassesFollowVehicles)?;
        Some(false)
    }

    /// Records were instants, a misread one was never joined, and an alarm stopped the containers in its window.
    pub(in crate::ledger) fn legacy_track_scan(
        &mut self,
        position: LogPosition,
        place: (LaneId, Timestamp),
        visit: (InspectionNo, &EquipmentId),
        scan: &Scan,
    ) -> Option<()> {
        self.before(Rule::PassesFollowVehicles)?;
        self.add_record(position, place, visit, scan);
        self.match_new_alarm(position, place, visit.0, scan);
        Some(())
    }

    pub(in crate::ledger) fn legacy_form_vehicles<'a>(
        &self,
        sightings: &[Sighting<'a>],
        window_ms: u64,
    ) -> Option<Vec<Vehicle<'a>>> {
        self.before(Rule::PassesFollowVehicles)?;
        Some(group_into_vehicles(sightings.to_vec(), window_ms))
    }

    /// Any two records of one scanner were of different vehicles.
    pub(in crate::ledger) fn legacy_may_have_lost_files(&self) -> Option<bool> {
        self.before(Rule::PassesFollowVehicles).map(|()| false)
    }

    /// A clean scan stopped nobody, although it had been compared with no documents.
    pub(in crate::ledger) fn legacy_awaits_comparison(&self) -> Option<bool> {
        self.before(Rule::PassesFollowVehicles).map(|()| false)
    }

    /// The check digit did not matter.
    pub(in crate::ledger) fn legacy_names_container(&self, number: &EquipmentId) -> Option<bool> {
        self.before(Rule::PassesFollowVehicles)
            .map(|()| is_container_number(number))
    }

    /// All numbers of a vehicle counted as the containers of one trailer, and its first sighting gave its order.
    pub(in crate::ledger) fn legacy_has_conflict(&self) -> Option<bool> {
        self.before(Rule::PassesFollowVehicles).map(|()| false)
    }

    /// Only a policy's rule stopped a container for a camera's read of another number.
    pub(in crate::ledger) fn legacy_compares_number(&self) -> Option<bool> {
        self.before(Rule::PassesFollowVehicles).map(|()| false)
    }

    /// A candidate inherited nothing but the need for a review.
    pub(in crate::ledger) fn legacy_severity<T: Default>(&self) -> Option<T> {
        self.before(Rule::PassesFollowVehicles).map(|()| T::default())
    }

    /// A notice could hold a container.
    pub(in crate::ledger) fn legacy_notice_suspicion(&self, case: &Inspection, verdict: &Verdict) -> Option<Tier> {
        self.before(Rule::PassesFollowVehicles)?;
        Some(if case.is_released_after_examination() {
            case.suspicion_beyond_examination(&[], verdict)
        } else {
            verdict.tier
        })
    }

    /// Removing a notice could only release a container.
    pub(in crate::ledger) fn legacy_stage_without_notice(&self, case: &Inspection) -> Option<Stage> {
        self.before(Rule::PassesFollowVehicles)?;
        Some(if self.is_releasable_without_officer(case) {
            Stage::Released
        } else {
            case.stage
        })
    }

    /// A visit with several scans stayed open after all of them had moved.
    pub(in crate::ledger) fn legacy_is_emptied(&self, case: &Inspection, id: Digest) -> Option<bool> {
        self.before(Rule::PassesFollowVehicles)?;
        Some(
            case.scans.len() == 1
                && case.scan(id).is_some_and(|scan| self.leaves_no_suspicion(case, scan))
                && self.are_reviews_inherited(case),
        )
    }
}
