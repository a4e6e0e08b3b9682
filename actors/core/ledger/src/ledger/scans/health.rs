//! Derives the health of installed scanners from gateway heartbeats and their latest records.
//!
//! Heartbeats are replicated, so every node has them, including a new leader. They are not in the decision log, so no
//! decision may depend on them. Only their consequences are logged: alarms, and a gateway catching up after a restore.

use portcullis_domain::codec::canonical;
use portcullis_domain::finding::{Finding, FindingCode};
use portcullis_domain::id::{DeviceId, Timestamp};
use portcullis_domain::scan::Scan;

use super::Scanner;
use crate::ledger::Ledger;

/// Even if its content is unchanged, a heartbeat is replicated this many times per validity period (`valid_ms`), so
/// that one lost write raises no alarm.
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
    /// The lane is closed. Scans are still recorded, but faults raise no alarm.
    Closed,
    /// The gateway has stopped sending heartbeats.
    GatewaySilent,
    /// The gateway cannot read the scanner's directory.
    FolderUnreadable,
    /// The scanner has delivered no scan for longer than its configured limit.
    Quiet,
}

impl Scanner {
    /// Returns the fault or clock error in the scanner's latest record. The scanner still delivers records, so this
    /// does not affect its [`ScannerState`]. Unlike heartbeats, it is derived from the decision log.
    pub fn fault(&self) -> Option<&Finding> {
        self.installation.as_ref()?.fault.as_ref()
    }

    pub(super) fn update_fault(&mut self, scan: &Scan) {
        // A few equal weighings can be chance, and a short pass is the driver's doing. They deserve no alarm.
        let is_certain = |finding: &&Finding| {
            finding
                .facts
                .as_ref()
                .is_none_or(|facts| !matches!(facts.id(), "weighbridge-repeats" | "portal-pass-short"))
        };
        let find = |code| {
            scan.findings
                .iter()
                .filter(is_certain)
                .find(|finding| finding.code == code)
        };
        if let Some(installation) = &mut self.installation {
            installation.fault = find(FindingCode::DeviceFault).or(find(FindingCode::ClockOff)).cloned();
        }
    }

    fn heartbeat(&self) -> Option<Heartbeat> {
        self.installation.as_ref()?.heartbeat
    }

    /// Returns the time of the latest heartbeat, and the time up to which it reported all records as delivered.
    pub fn heartbeat_times(&self) -> Option<(Timestamp, Option<Timestamp>)> {
        self.heartbeat().map(|last| (last.at, last.delivered_until))
    }

    /// Returns the time up to which the gateway has delivered all records, or `None` if it has never reported that
    /// time. A positive scanner offset is subtracted, to align the time with the lane's other devices.
    pub(super) fn delivered_until(&self) -> Option<Timestamp> {
        let until = self.heartbeat()?.delivered_until?;
        Some(self.timing().lane_time(until).min(until))
    }

    /// Returns the gateway's heartbeat timeout in milliseconds, or `None` if it has sent no heartbeat.
    pub(super) fn heartbeat_validity_ms(&self) -> Option<u64> {
        Some(self.heartbeat()?.valid_ms)
    }

    /// Whether a heartbeat arriving at `now` should be replicated. Always `false` until the scanner has a lane.
    pub fn should_replicate_heartbeat(&self, now: Timestamp, folder_readable: bool) -> bool {
        let is_outdated = |last: Heartbeat| {
            last.folder_readable != folder_readable
                || now.0.abs_diff(last.at.0) >= last.valid_ms / RENEWALS_PER_VALIDITY
        };
        self.lane().is_some() && self.heartbeat().is_none_or(is_outdated)
    }
}

impl Ledger {
    /// Returns a scanner's state at `now`. If its gateway has never sent a heartbeat (gateways of release 0.5.0 send
    /// none), only the time since the scanner's last scan is considered.
    pub fn scanner_state(&self, scanner: &Scanner, now: Timestamp) -> ScannerState {
        if scanner
            .lane()
            .and_then(|id| self.lane(id))
            .is_some_and(|lane| !lane.open)
        {
            return ScannerState::Closed;
        }
        match scanner.heartbeat() {
            Some(last) if self.is_heartbeat_expired(last, now) => ScannerState::GatewaySilent,
            Some(last) if !last.folder_readable => ScannerState::FolderUnreadable,
            _ if scanner.is_inactive(now) => ScannerState::Quiet,
            _ => ScannerState::Ok,
        }
    }

    /// Whether a heartbeat has expired. After a restart or restore of the whole cluster, gateways get a full validity
    /// period to reconnect.
    fn is_heartbeat_expired(&self, heartbeat: Heartbeat, now: Timestamp) -> bool {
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
                // A restarted gateway reports no `delivered_until` until it has listed the directory.
                delivered_until: delivered_until.or(installation.heartbeat.and_then(|last| last.delivered_until)),
            });
        }
    }
}
