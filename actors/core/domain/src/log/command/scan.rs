//! Commands about installed scanners and their scans.

use super::table::external_commands;
use std::sync::Arc;

use crate::base::id::{DeviceId, Digest, InspectionNo, LaneId};
use crate::freight::equipment::EquipmentId;
use crate::sensing::evidence::Modality;
use crate::sensing::scan::{Analysis, Scan, ScannerSpec};

/// The handlers of `SubmitScan` and `IdentifyScan` check the caller's role at the terminal themselves. Sent in any
/// other way, their commands need a device's authority.
const DEVICES: &str = "LaneService/Attach";

external_commands! {
    /// A command about a scanner or a scan. Repeating an identical command has no effect.
    ScanCommand {
        /// Registers a scanner, or changes it.
        1 => Define since V5 via "ScanService/DefineScanner" (spec: ScannerSpec),
        /// Removes a scanner but retains its scans.
        2 => Remove since V5 via "ScanService/RemoveScanner" (scanner: DeviceId),
        /// Opens a visit for a scanned container, unless a visit is already open.
        3 => OpenVisit since V5 via DEVICES {
            /// The scanner.
            scanner: DeviceId,
            /// The container number, or a placeholder if it is unknown.
            equipment: EquipmentId,
        },
        /// Records an already interpreted scan for one container. Used for scans that an officer assigns, and for all
        /// scans before cluster version 6.
        4 => Record since { if scan.needs_version_6() { V6 } else { V5 } } via DEVICES {
            /// The visit, open or ended.
            inspection: InspectionNo,
            /// Its container.
            equipment: EquipmentId,
            /// The scan record.
            scan: Arc<Scan>,
            /// The evidence derived from the scan's files.
            analysis: Analysis,
        },
        /// Detaches a scan from the wrong visit after it has been recorded for the correct visit.
        5 => Detach since V5 via DEVICES {
            /// The visit, open or ended.
            inspection: InspectionNo,
            /// Its container.
            equipment: EquipmentId,
            /// The id of the scan.
            scan: Digest,
        },
        /// Like [`Self::Define`], and also sets the scanner's lane, sensors or timing.
        6 => Install since V6 via "ScanService/DefineScanner" {
            /// The scanner.
            spec: ScannerSpec,
            /// The scanner's lane, created if missing. With `None`, an existing scanner stays on its lane and a new
            /// scanner gets a new lane.
            lane: Option<LaneId>,
            /// The scanner's sensors. An empty list leaves them unchanged.
            sensors: Vec<Modality>,
            /// The new [`offset_ms`](crate::scan::PassTiming::offset_ms). None keeps the current one.
            offset_ms: Option<i64>,
            /// The new [`window_ms`](crate::scan::PassTiming::window_ms). None keeps the current one.
            window_ms: Option<u64>,
        },
        /// Adds a new or revised scan record to its lane's inbox, for one of the record's containers.
        7 => Receive since V6 via DEVICES {
            /// The visit, open or ended.
            inspection: InspectionNo,
            /// Its container.
            equipment: EquipmentId,
            /// The record, with the visit's own copies of the files.
            scan: Arc<Scan>,
            /// All container numbers of the record, in order.
            numbers: Vec<EquipmentId>,
            /// The ids of nearby records on the lane that share a licence plate with this record.
            same_plate: Vec<Digest>,
        },
    }
}
