//! `portcullis lane ls`.

use portcullis_proto::v1;

use super::port_time::PortZone;
use crate::cli::common::words;
use crate::cli::integrators::scanner::{duty_label, fault_label};
use crate::cli::json::to_json;
use crate::client::Cluster;
use crate::failure::{Exit, Failure};
use crate::layout::{Column, Layout, or_dash};
use crate::output::Output;

pub(super) async fn ls(cluster: &Cluster, output: &mut Output, terminal: Option<String>) -> Result<Exit, Failure> {
    let lanes = list_lanes(cluster, terminal.unwrap_or_default()).await?;
    let zone = match lanes.lanes.iter().any(|lane| lane.calendar.is_some()) && !output.is_json() {
        true => PortZone::fetch(cluster).await?,
        false => PortZone::named("UTC")?,
    };
    output.print_document(
        || to_json("ListLanesResponse", &lanes),
        |layout| render(&lanes.lanes, &zone, layout),
    )?;
    Ok(Exit::Ok)
}

/// Fetches the lanes of `terminal`, or all lanes if it is empty.
pub(crate) async fn list_lanes(cluster: &Cluster, terminal: String) -> Result<v1::ListLanesResponse, Failure> {
    let request = |consistency| v1::ListLanesRequest {
        terminal: terminal.clone(),
        consistency,
    };
    cluster.read_latest(request).await
}

const COLUMNS: [Column<'_>; 10] = [
    Column::key("LANE"),
    Column::key("STATE"),
    Column::main("SCANNING"),
    Column::main("NEXT"),
    Column::main("QUEUED").numeric(),
    Column::main("NODE"),
    Column::extra("TERMINAL"),
    Column::extra("TAKES"),
    Column::extra("EPOCH").numeric(),
    Column::extra("DEVICES"),
];

fn render(lanes: &[v1::Lane], zone: &PortZone, layout: Layout) -> String {
    if lanes.is_empty() && !layout.is_csv() {
        return "No lanes found.".to_owned();
    }
    let inspection_label = |number: Option<u64>| or_dash(number.map(|number| format!("insp-{number}")));
    let rows = lanes.iter().map(|lane| {
        let definition = lane.definition.clone().unwrap_or_default();
        let state = match (lane.open, lane.observe_only) {
            (true, false) => "open",
            (true, true) => "open, observe-only",
            (false, false) => "closed",
            (false, true) => "closed, observe-only",
        };
        let drifting_devices = &lane.adrift;
        let devices = definition.devices.iter().map(|item| device_label(item, lane, layout));
        let devices = devices.chain(lane.scanners.iter().map(|item| scanner_label(item, layout)));
        vec![
            format!("lane-{}", definition.lane),
            match drifting_devices.is_empty() && lane.scanners.iter().all(|item| !item.drifting) {
                true => state.to_owned(),
                false => format!("{state}, {}", words::drift_label(layout)),
            },
            inspection_label(lane.current_inspection),
            inspection_label(lane.next_inspection),
            lane.queued.to_string(),
            or_dash(lane.node.map(|node| format!("node-{node}"))),
            definition.terminal.clone(),
            if definition.scheduled { "scheduled" } else { "any" }.to_owned(),
            lane.epoch.to_string(),
            devices.collect::<Vec<_>>().join(", "),
        ]
    });
    let table = layout.table(&COLUMNS, rows.collect());
    let duties = lanes.iter().flat_map(|lane| &lane.duties);
    let mut notes = Vec::from_iter(lanes.iter().flat_map(|lane| work_notes(lane, zone)));
    notes.extend(duties.filter_map(|duty| duty_note(duty, layout)));
    match layout.is_csv() || notes.is_empty() {
        true => table,
        false => format!("{}\n\n{}", table.trim_end(), layout.bullets(&notes)),
    }
}

/// Says why an open lane cannot take work, and when the lane next opens or closes.
fn work_notes(lane: &v1::Lane, zone: &PortZone) -> impl Iterator<Item = String> {
    let id = lane.definition.as_ref().map_or(0, |definition| definition.lane);
    let obstacle = (!lane.obstacle.is_empty()).then(|| lane.obstacle.clone());
    let next_change = lane.calendar.as_ref().and_then(|calendar| {
        let at = calendar.next_change_at_ms?;
        let is_closure = |period: &&v1::LanePeriod| !period.open && [period.from_ms, period.until_ms].contains(&at);
        let closure = calendar
            .periods
            .iter()
            .find(is_closure)
            .filter(|period| !period.reason.is_empty());
        let reason = closure
            .map(|period| format!(" ({})", period.reason))
            .unwrap_or_default();
        Some(match lane.open {
            true => format!("lane-{id} closes {}{reason}", zone.long(at)),
            false => format!("lane-{id} is closed{reason}, and opens {}", zone.long(at)),
        })
    });
    obstacle.into_iter().chain(next_change)
}

/// Describes a device that is optional or waived, or whose waiver awaits a second officer.
fn duty_note(duty: &v1::DeviceDuty, layout: Layout) -> Option<String> {
    let state = format!("{} is {}", duty.device, duty_label(duty, layout));
    match &duty.proposal {
        Some(proposal) => Some(format!(
            "{state}; {} proposes waiver {} until {}: {}",
            proposal.proposed_by,
            proposal.waiver,
            layout.format_time(proposal.until_ms),
            proposal.reason
        )),
        None => (duty.optional || duty.waived_until_ms.is_some()).then_some(state),
    }
}

/// Returns the device's kind, flagged if the device is absent or drifting.
fn device_label(device: &v1::Device, lane: &v1::Lane, layout: Layout) -> String {
    let label = match &device.kind {
        Some(v1::device::Kind::Sensor(modality)) => words::modality(*modality),
        Some(v1::device::Kind::SensorKind(name)) => name.clone(),
        Some(v1::device::Kind::Controller(_)) => "controller".to_owned(),
        None => device.id.clone(),
    };
    match (lane.absent.contains(&device.id), lane.adrift.contains(&device.id)) {
        (true, _) => format!("{label} ABSENT"),
        (_, true) => format!("{label} {}", words::drift_label(layout)),
        _ => label,
    }
}

/// Returns an installed scanner's name, its sensors, and any fault.
fn scanner_label(scanner: &v1::LaneScanner, layout: Layout) -> String {
    let sensors = Vec::from_iter(scanner.sensors.iter().map(|sensor| words::modality(*sensor)));
    let sensors = (!sensors.is_empty()).then(|| format!("({})", sensors.join(" and ")));
    let fault = fault_label(scanner.state()).or(scanner.drifting.then_some(words::drift_label(layout)));
    let parts = [Some(scanner.name.clone()), sensors, fault.map(str::to_uppercase)];
    Vec::from_iter(parts.into_iter().flatten()).join(" ")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn table_shows_lane_state_node_and_devices() {
        let lanes = [
            v1::Lane {
                definition: Some(v1::LaneDefinition {
                    lane: 1,
                    terminal: "T1".to_owned(),
                    devices: vec![
                        v1::Device {
                            kind: Some(v1::device::Kind::Controller(true)),
                            ..Default::default()
                        },
                        v1::Device {
                            id: "l1-radiation".to_owned(),
                            kind: Some(v1::device::Kind::Sensor(v1::Modality::Radiation as i32)),
                            ..Default::default()
                        },
                    ],
                    scheduled: true,
                    ..Default::default()
                }),
                open: true,
                current_inspection: Some(41),
                node: Some(2),
                epoch: 17,
                queued: 3,
                adrift: vec!["l1-radiation".to_owned()],
                ..Default::default()
            },
            v1::Lane {
                definition: Some(v1::LaneDefinition {
                    lane: 9,
                    terminal: "T1".to_owned(),
                    ..Default::default()
                }),
                scanners: vec![v1::LaneScanner {
                    name: "north".to_owned(),
                    sensors: vec![v1::Modality::Radiation.into()],
                    state: v1::ScannerState::GatewaySilent.into(),
                    drifting: false,
                }],
                ..Default::default()
            },
        ];
        let expected = "\
LANE    STATE           SCANNING  NEXT  QUEUED  NODE    TERMINAL  TAKES      EPOCH  DEVICES
lane-1  open, DRIFTING  insp-41   -          3  node-2  T1        scheduled     17  controller, radiation DRIFTING
lane-9  closed          -         -          0  -       T1        any            0  north (radiation) NO GATEWAY";
        assert_eq!(
            render(&lanes, &PortZone::named("UTC").unwrap(), Layout::unbounded()),
            expected
        );
    }
}
