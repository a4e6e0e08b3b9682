//! Commands about installed scanners and their scans.

use std::sync::Arc;

use crate::base::codec::canonical;
use crate::base::id::{DeviceId, Digest, InspectionNo, LaneId};
use crate::freight::equipment::EquipmentId;
use crate::sensing::evidence::Modality;
use crate::sensing::scan::{Analysis, Scan, ScannerSpec};

/// A command about a scanner or a scan. All need at least cluster version 5. Repeating an identical command has no
/// effect.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ScanCommand {
    /// Registers a scanner, or changes it.
    Define(ScannerSpec),
    /// Removes a scanner but retains its scans.
    Remove(DeviceId),
    /// Opens a visit for a scanned container, unless a visit is already open.
    OpenVisit {
        /// The scanner.
        scanner: DeviceId,
        /// The container number, or a placeholder if it is unknown.
        equipment: EquipmentId,
    },
    /// Records an already interpreted scan for one container. Used for scans that an officer assigns, and for all scans
    /// before cluster version 6.
    Record {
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
    Detach {
        /// The visit, open or ended.
        inspection: InspectionNo,
        /// Its container.
        equipment: EquipmentId,
        /// The id of the scan.
        scan: Digest,
    },
    /// Like [`Self::Define`], and also sets the scanner's lane, sensors or timing. Needs cluster version 6.
    Install {
        /// The scanner.
        spec: ScannerSpec,
        /// The scanner's lane, created if missing. With `None`, an existing scanner stays on its lane and a new scanner
        /// gets a new lane.
        lane: Option<LaneId>,
        /// The scanner's sensors. An empty list leaves them unchanged.
        sensors: Vec<Modality>,
        /// The new [`offset_ms`](crate::scan::PassTiming::offset_ms). None keeps the current one.
        offset_ms: Option<i64>,
        /// The new [`window_ms`](crate::scan::PassTiming::window_ms). None keeps the current one.
        window_ms: Option<u64>,
    },
    /// Adds a new or revised scan record to its lane's inbox, for one of the record's containers. Needs cluster
    /// version 6.
    Receive {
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

canonical!(enum ScanCommand {
    1 => Define(spec), 2 => Remove(scanner), 3 => OpenVisit { scanner, equipment },
    4 => Record { inspection, equipment, scan, analysis }, 5 => Detach { inspection, equipment, scan },
    6 => Install { spec, lane, sensors, offset_ms, window_ms },
    7 => Receive { inspection, equipment, scan, numbers, same_plate }
});
