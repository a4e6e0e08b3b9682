//! The health of installed scanners, from their gateways' heartbeats and the time since their last scan.
//!
//! Heartbeats are replicated, so that every node and a new leader know them. They are not in the decision log, so no decision may depend
//! on them. Only what follows from them is logged: alarms, and that a gateway has caught up after a restore.

use super::Scanner;
use crate::base::codec::canonical;
use crate::base::id::{DeviceId, Timestamp};
use crate::ledger::Ledger;

/// An unchanged heartbeat is replicated this many times within its validity, so that one lost write raises no alarm.
const RENEWALS_PER_VALIDITY: u64 = 3;

/// The latest heartbeat of a scanner's gateway.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Heartbeat {
    at: Timestamp,
    valid_ms: u64,
    folder_readable: bool,
    delivered_until: Option<Timestamp>,
}

canonical!(struct Heartbeat { at, valid_ms, folder_readable, delivered_until });

/// Whether an installed scanner can be expected to deliver scans.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ScannerState {
    /// No fault is known.
    Ok,
    /// Its lane is closed. Its scans are still recorded, but its faults raise no alarm.
    Closed,
    /// Its gateway has stopped sending heartbeats.
    GatewaySilent,
    /// Its gateway reports that it cannot read the folder.
    FolderUnreadable,
    /// It has delivered no scan for longer than its limit.
    Quiet,
}

impl Scanner {
    fn heartbeat(&self) -> Option<Heartbeat> {
        self.installation.as_ref()?.heartbeat
    }

    /// The lane time up to which its gateway has delivered; none if it has never reported that.
    pub(super) fn delivered_until(&self) -> Option<Timestamp> {
        let until = self.heartbeat()?.delivered_until?;
        Some(self.timing().lane_time(until).min(until))
    }

    /// How long its gateway may stay silent, in milliseconds; none if it has sent no heartbeat.
    pub(super) fn heartbeat_validity_ms(&self) -> Option<u64> {
        Some(self.heartbeat()?.valid_ms)
    }

    /// Whether a heartbeat that arrives at `now` is worth replicating. Never before the scanner has a lane.
    pub fn needs_heartbeat(&self, now: Timestamp, folder_readable: bool) -> bool {
        let is_outdated = |last: Heartbeat| {
            last.folder_readable != folder_readable
                || now.0.abs_diff(last.at.0) >= last.valid_ms / RENEWALS_PER_VALIDITY
        };
        self.lane().is_some() && self.heartbeat().is_none_or(is_outdated)
    }
}

impl Ledger {
    /// The state of a scanner at `now`. A gateway that has never sent a heartbeat, such as one of 0.5.0, is judged by its scans alone.
    pub fn scanner_state(&self, scanner: &Scanner, now: Timestamp) -> ScannerState {
        if scanner
            .lane()
            .and_then(|id| self.lane(id))
            .is_some_and(|lane| !lane.open)
        {
            return ScannerState::Closed;
        }
        match scanner.heartbeat() {
            Some(last) if self.has_expired(last, now) => ScannerState::GatewaySilent,
            Some(last) if !last.folder_readable => ScannerState::FolderUnreadable,
            _ if scanner.is_quiet(now) => ScannerState::Quiet,
            _ => ScannerState::Ok,
        }
    }

    /// After a restart or restore of the whole cluster, gateways get a full period to reconnect.
    fn has_expired(&self, heartbeat: Heartbeat, now: Timestamp) -> bool {
        let running_since = self
            .nodes()
            .filter(|(_, node)| node.up)
            .map(|(_, node)| node.since)
            .min();
        let since = running_since.map_or(heartbeat.at, |started| started.max(heartbeat.at));
        now.millis_since(since) > heartbeat.valid_ms
    }

    pub(in crate::ledger) fn record_heartbeat(
        &mut self,
        scanner: &DeviceId,
        valid_ms: u64,
        folder_readable: bool,
        delivered_until: Option<Timestamp>,
    ) {
        if let Some(installation) = self.scans.installation_mut(scanner) {
            installation.heartbeat = Some(Heartbeat {
                at: self.now,
                valid_ms,
                folder_readable,
                // A restarted gateway cannot tell until it has listed the folder.
                delivered_until: delivered_until.or(installation.heartbeat.and_then(|last| last.delivered_until)),
            });
        }
    }
}
