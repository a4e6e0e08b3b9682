//! Conversions for installed scanners and their scans.

mod intake;
mod observations;
mod salts;
mod signed;
mod submission;

use portcullis_domain::command::{ExternalBody, ExternalCommand, ScanCommand};
use portcullis_domain::drift::ChartKey;
use portcullis_domain::equipment::EquipmentId;
use portcullis_domain::evidence::Modality;
use portcullis_domain::id::{DeviceId, InspectionNo, LaneId, Timestamp};
use portcullis_domain::scan::{FileKind, ImageSetup, Order, PassTiming, Scan, ScanFile, ScannerSpec};
use portcullis_ledger::{Ledger, Scanner, ScannerState};
use portcullis_proto::v1 as pb;
use portcullis_proto::v1::scan_file::Kind;

pub use self::observations::Observations;
pub use self::salts::ScanSalts;
pub use self::signed::{SignedFields, SignedRecord};
pub use self::submission::{
    FILE_BYTES_MAX, INTERPRETED_FILES_MAX, NAME_BYTES_MAX, REMARKS_MAX, REQUEST_BYTES_MAX, Submission, SubmittedFile,
    decode_record,
};
use crate::announcement::encode_digest;
use crate::context::decode_context;
use crate::invalid::{self, InvalidField};
use crate::vocabulary::{decode_modality, encode_finding, encode_modality};

/// Shorter than the limit for device ids, because a scanner's radiation portal readings use its name plus a suffix as
/// their device id.
const SCANNER_NAME_MAX: usize = 56;
const DAY_MS: u64 = 24 * 3600 * 1000;

const KINDS: [(FileKind, Kind); 9] = [
    (FileKind::Image, Kind::Image),
    (FileKind::LowEnergyImage, Kind::LowEnergyImage),
    (FileKind::Portal, Kind::Portal),
    (FileKind::Background, Kind::Background),
    (FileKind::Raw, Kind::Raw),
    (FileKind::Photo, Kind::Photo),
    (FileKind::Record, Kind::Record),
    (FileKind::Weighing, Kind::Weighing),
    (FileKind::Recognition, Kind::Recognition),
];

/// Encodes the kind of a scan file.
pub fn encode_file_kind(kind: FileKind) -> Kind {
    let found = KINDS.into_iter().find(|(candidate, _)| *candidate == kind);
    found.map_or(Kind::Unspecified, |(_, encoded)| encoded)
}

/// Encodes the scanner settings needed to interpret its images.
pub fn encode_setup(setup: ImageSetup) -> pb::ScanSetup {
    let order = match setup.order {
        Order::Unknown => pb::scan_setup::Order::Unspecified,
        Order::LeftToRight => pb::scan_setup::Order::LeftToRight,
        Order::RightToLeft => pb::scan_setup::Order::RightToLeft,
    };
    pb::ScanSetup {
        order: order.into(),
        column_um: setup.column_um,
        row_um: setup.row_um,
        endpoint_kev: setup.endpoint_kev,
        low_endpoint_kev: setup.low_endpoint_kev,
    }
}

/// Decodes the name of a scanner.
///
/// # Errors
/// Fails if the name is too long or is not a valid label.
pub fn decode_scanner_name(field: &str, name: &str) -> Result<DeviceId, InvalidField> {
    invalid::parse(
        field,
        &invalid::bounded_text::<String>(field, name.to_owned(), SCANNER_NAME_MAX)?,
    )
}

/// Decodes `DefineScanner`.
///
/// # Errors
/// Fails if a field is missing or invalid.
pub fn decode_define_scanner(request: pb::DefineScannerRequest) -> Result<ExternalCommand, InvalidField> {
    let context = decode_context(request.context)?;
    let definition = invalid::required("definition", request.definition)?;
    let key = Some(&definition.public_key).filter(|key| !key.is_empty());
    let spec = ScannerSpec {
        id: decode_scanner_name("definition.name", &definition.name)?,
        terminal: invalid::parse("definition.terminal", &definition.terminal)?,
        public_key: key
            .map(|key| invalid::array("definition.public_key", key))
            .transpose()?,
        // An alarm is raised after this long without a scan.
        quiet_ms: definition.quiet_ms,
    };
    let lane = definition.lane.map(LaneId);
    let sensors = invalid::bounded_list(
        "definition.sensors",
        definition.sensors,
        Modality::ALL.len(),
        |sensor| decode_modality("", sensor),
    )?;
    let command = ScanCommand::Install {
        spec,
        lane,
        sensors,
        offset_ms: definition.offset_ms,
        window_ms: definition.window_ms,
    };
    Ok(context.command(ExternalBody::Scan(command)))
}

/// Decodes `RemoveScanner`.
///
/// # Errors
/// Fails if a field is missing or invalid.
pub fn decode_remove_scanner(request: pb::RemoveScannerRequest) -> Result<ExternalCommand, InvalidField> {
    let context = decode_context(request.context)?;
    let name = decode_scanner_name("name", &request.name)?;
    Ok(context.command(ExternalBody::Scan(ScanCommand::Remove(name))))
}

fn encode_sensors(sensors: &[Modality]) -> Vec<i32> {
    sensors.iter().map(|sensor| encode_modality(*sensor).into()).collect()
}

/// Encodes the health of a scanner.
pub(crate) fn encode_scanner_state(state: ScannerState) -> pb::ScannerState {
    match state {
        ScannerState::Ok => pb::ScannerState::Ok,
        ScannerState::Closed => pb::ScannerState::Closed,
        ScannerState::GatewaySilent => pb::ScannerState::GatewaySilent,
        ScannerState::FolderUnreadable => pb::ScannerState::FolderUnreadable,
        ScannerState::Quiet => pb::ScannerState::Quiet,
    }
}

/// Encodes a scanner's state as of `now`, including any fault in its latest record.
pub fn encode_scanner_health(ledger: &Ledger, scanner: &Scanner, now: Timestamp) -> pb::ScannerState {
    match ledger.scanner_state(scanner, now) {
        ScannerState::Ok if scanner.fault().is_some() => pb::ScannerState::Faulty,
        state => encode_scanner_state(state),
    }
}

/// Encodes the status of a lane's installed scanners as of `now`.
pub fn encode_lane_scanners(ledger: &Ledger, lane: LaneId, now: Timestamp) -> Vec<pb::LaneScanner> {
    let is_drifting = |device| ledger.drift_charts().active_alarm(&ChartKey::Device(device)).is_some();
    let encode = |scanner: &Scanner| pb::LaneScanner {
        name: scanner.spec.id.to_string(),
        sensors: encode_sensors(&scanner.sensors()),
        state: encode_scanner_health(ledger, scanner, now).into(),
        drifting: scanner.devices().into_iter().any(is_drifting),
    };
    ledger.scanners_of(lane).map(encode).collect()
}

pub(crate) fn encode_definition(
    spec: &ScannerSpec,
    installed: Option<(LaneId, &[Modality], PassTiming)>,
) -> pb::ScannerDefinition {
    pb::ScannerDefinition {
        name: spec.id.to_string(),
        terminal: spec.terminal.to_string(),
        public_key: spec.public_key.map(Vec::from).unwrap_or_default().into(),
        quiet_ms: spec.quiet_ms,
        lane: installed.map(|(lane, ..)| lane.0),
        sensors: installed
            .map(|(_, sensors, _)| encode_sensors(sensors))
            .unwrap_or_default(),
        offset_ms: installed.map(|(.., timing)| timing.offset_ms),
        window_ms: installed.map(|(.., timing)| timing.window_ms),
    }
}

/// Encodes a scanner as of `now`. Leaves `state` and `duty` unset, because computing them requires the ledger.
pub fn encode_scanner(scanner: &Scanner, now: Timestamp) -> pb::list_scanners_response::Scanner {
    let installed = scanner
        .lane()
        .map(|lane| (lane, scanner.declared_sensors(), scanner.timing()));
    let heartbeat = scanner.heartbeat_times();
    pb::list_scanners_response::Scanner {
        heartbeat_age_ms: heartbeat.map(|(at, _)| now.0.saturating_sub(at.0)),
        delivery_lag_ms: heartbeat.and_then(|(_, until)| now.0.checked_sub(until?.0)),
        definition: Some(encode_definition(&scanner.spec, installed)),
        last_scan_at_ms: scanner.last_recorded.map(|at| at.0),
        restored_until_ms: scanner.restored_until.map(|at| at.0),
        quiet: scanner.is_inactive(now),
        scans_last_day: scanner.scan_count(Timestamp(now.0.saturating_sub(DAY_MS)), now.plus_millis(1)),
        state: pb::ScannerState::Unspecified.into(),
        duty: None,
        sensors: encode_sensors(&scanner.sensors()),
    }
}

/// Encodes one part of a submitted record: a container, and the inspection that its scan was assigned to. `known` is
/// true if that part of the record was already stored before this request.
pub fn encode_record_part(no: InspectionNo, equipment: &EquipmentId, known: bool) -> pb::submit_scan_response::Part {
    pb::submit_scan_response::Part {
        equipment_id: equipment.to_string(),
        inspection: no.0,
        known,
    }
}

/// Encodes a file without its name and content.
pub fn encode_file(file: &ScanFile) -> pb::ScanFile {
    pb::ScanFile {
        kind: encode_file_kind(file.kind).into(),
        size: file.size,
        stored: file.stored.is_some(),
        ..pb::ScanFile::default()
    }
}

/// Encodes the scan record without the fields that come from its inspection, such as the verdict.
pub(crate) fn encode_scan(scan: &Scan) -> pb::Scan {
    let (lane, is_installed) = (scan.origin.lane().map(|lane| lane.0), scan.origin.scanner().is_some());
    pb::Scan {
        id: encode_digest(&scan.id),
        scanner: scan.origin.scanner().map(ToString::to_string).unwrap_or_default(),
        lane: lane.filter(|_| !is_installed),
        // Whether the scan had no container number and was matched to the container by time and order.
        joined: scan.is_joined(),
        scanner_lane: lane.filter(|_| is_installed),
        signed_by_gateway: scan.origin.is_signed_by_gateway(),
        uploaded_by: scan.uploader().unwrap_or_default().to_owned(),
        captured_at_ms: scan.captured_at.0,
        // The container number as the scanner read it, or a placeholder.
        named: scan.named.to_string(),
        containers: scan.containers.into(),
        files: scan.files.iter().map(encode_file).collect(),
        findings: scan.findings.iter().map(encode_finding).collect(),
        ..pb::Scan::default()
    }
}
