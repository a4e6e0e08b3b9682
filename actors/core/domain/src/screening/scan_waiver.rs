//! Scan waivers: two officers let containers leave unscanned while a scanner is down. Needs cluster version 7.

use crate::base::codec::canonical;
use crate::base::id::{EntryNo, InspectionNo, Principal, TerminalId, Timestamp};
use crate::freight::equipment::EquipmentId;
use crate::screening::inspection::Inspection;
use crate::sensing::evidence::Modality;

/// The longest duration of a waiver.
pub const HOURS_MAX: u32 = 72;
/// The maximum number of containers on a waiver's list.
pub const CONTAINERS_MAX: usize = 1000;

/// The terms that both officers sign.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct WaiverTerms {
    /// The terminal.
    pub terminal: TerminalId,
    /// `None` covers all containers that have arrived at the terminal.
    pub containers: Option<Vec<EquipmentId>>,
    /// The duration, counted from the confirmation.
    pub hours: u32,
}

canonical!(struct WaiverTerms { terminal, containers, hours });

/// An officer's action on a waiver. A waiver is identified by the log entry that proposed it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum WaiverChange {
    /// The first signature.
    Propose(WaiverTerms),
    /// The second signature, which starts the waiver.
    Confirm(EntryNo),
    /// Rejects a proposal, or ends a waiver early. Its releases stand.
    End(EntryNo),
    /// Ends a waiver, and revokes the releases of the containers that have not left.
    Revoke(EntryNo),
}

canonical!(enum WaiverChange { 1 => Propose(terms), 2 => Confirm(id), 3 => End(id), 4 => Revoke(id) });

/// A proposed, active or ended waiver.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ScanWaiver {
    /// The terms.
    pub terms: WaiverTerms,
    /// The first officer.
    pub proposed_by: Principal,
    /// The first officer's reason.
    pub reason: String,
    /// The second officer.
    pub confirmed_by: Option<Principal>,
    /// When the proposal lapses or, once it is confirmed, the waiver ends.
    pub ends: Timestamp,
    /// Set by an early end, which must outlast a correction of the clock.
    pub ended: bool,
    /// Whether the waiver was revoked.
    pub revoked: bool,
    /// The visits that the listed containers had at the proposal, except those referred for a scan since.
    pub visits: Vec<InspectionNo>,
}

canonical!(struct ScanWaiver { terms, proposed_by, reason, confirmed_by, ends, ended, revoked, visits });

/// A waiver as applied to one visit. It is self-contained, because the ledger forgets ended waivers.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct WaivedScan {
    /// The waiver.
    pub waiver: EntryNo,
    /// The first officer.
    pub proposed_by: Principal,
    /// The second officer.
    pub confirmed_by: Principal,
    /// The first officer's reason.
    pub reason: String,
    /// The sensors whose checks were not made: the X-ray, and the optional ones that the container bypassed.
    pub sensors: Vec<Modality>,
}

canonical!(struct WaivedScan { waiver, proposed_by, confirmed_by, reason, sensors });

impl ScanWaiver {
    /// Returns whether the waiver has lapsed, expired or been ended.
    pub fn has_ended(&self, now: Timestamp) -> bool {
        self.ended || self.ends <= now
    }

    /// Ends the waiver at `now`, unless it has ended before.
    pub fn end(&mut self, now: Timestamp) {
        (self.ended, self.ends) = (true, self.ends.min(now));
    }
}

impl Inspection {
    /// Returns the waiver that replaced this visit's scan. It is dropped when the container has to queue again.
    pub fn waived_scan(&self) -> Option<&WaivedScan> {
        self.visit.lane_work.waived_scan.as_deref()
    }
}
