//! Commands about installed scanners and their scans.

use std::sync::Arc;

use crate::base::codec::canonical;
use crate::base::id::{DeviceId, Digest, InspectionNo, LaneId};
use crate::freight::equipment::EquipmentId;
use crate::sensing::evidence::Modality;
use crate::sensing::scan::{Analysis, Scan, ScannerSpec};

/// A command about a scanner or a scan. All need at least cluster version 5, and all are idempotent by their content.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ScanCommand {
    /// Registers a scanner, or changes it.
    Define(ScannerSpec),
    /// Removes a scanner. Its scans stay.
    Remove(DeviceId),
    /// Opens a visit for a container that a scanner has seen, unless it has one.
    OpenVisit {
        /// The scanner.
        scanner: DeviceId,
        /// The container, or a placeholder.
        equipment: EquipmentId,
    },
    /// Records one container's part in a scan that the caller has interpreted: one that an officer assigns, or any before cluster
    /// version 6.
    Record {
        /// The visit, open or ended.
        inspection: InspectionNo,
        /// Its container.
        equipment: EquipmentId,
        /// The record.
        scan: Arc<Scan>,
        /// What the interpreters make of it.
        analysis: Analysis,
    },
    /// Takes a scan from a visit, once it is recorded with the right one.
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
        /// Its lane, which is created if it does not exist. None keeps the current one, or gives a new scanner its own.
        lane: Option<LaneId>,
        /// Its sensors. Empty keeps the current ones.
        sensors: Vec<Modality>,
        /// The new [`offset_ms`](crate::scan::PassTiming::offset_ms). None keeps the current one.
        offset_ms: Option<i64>,
        /// The new [`window_ms`](crate::scan::PassTiming::window_ms). None keeps the current one.
        window_ms: Option<u64>,
    },
    /// Puts one container's part in a record, or in a new revision of it, into the inbox of its lane. Needs cluster version 6.
    Receive {
        /// The visit, open or ended.
        inspection: InspectionNo,
        /// Its container.
        equipment: EquipmentId,
        /// The record, with the visit's own copies of the files.
        scan: Arc<Scan>,
        /// All container numbers of the record, in order.
        numbers: Vec<EquipmentId>,
        /// The ids of the lane's nearby records that have one of its licence plates.
        same_plate: Vec<Digest>,
    },
}

canonical!(enum ScanCommand {
    1 => Define(spec), 2 => Remove(scanner), 3 => OpenVisit { scanner, equipment },
    4 => Record { inspection, equipment, scan, analysis }, 5 => Detach { inspection, equipment, scan },
    6 => Install { spec, lane, sensors, offset_ms, window_ms },
    7 => Receive { inspection, equipment, scan, numbers, same_plate }
});
