//! Tests optional devices, and the waivers of broken ones.

use portcullis_domain::command::{ClusterCommand, ExternalBody, ScanCommand, TargetingCommand};
use portcullis_domain::device_duty::DutyChange::{
    self, ConfirmWaiver, EndWaiver, MakeDue, MakeOptional, ProposeWaiver,
};
use portcullis_domain::evidence::Modality;
use portcullis_domain::id::{ClusterId, DeviceId, EntryNo};
use portcullis_domain::lane::DeviceKind;
use portcullis_domain::outcome::RefusalReason::{InvalidArgument, OwnRuling, VersionNotActive, WrongStage};
use portcullis_domain::scan::{ScannerSpec, sensor_device};
use portcullis_domain::version::Version;
use portcullis_driver::build;
use portcullis_ledger::Scope;

use crate::selection::port::{CommandResult, PASSIVE_LANE, Port, SCANNING_LANE};

const HOUR_MS: u64 = 3_600_000;

fn port() -> Port {
    Port::without_budget(Version::NEWEST)
}

fn portal() -> DeviceId {
    build::device_id(PASSIVE_LANE, DeviceKind::Sensor(Modality::Radiation))
}

fn command(device: &DeviceId, change: DutyChange) -> ExternalBody {
    let (device, reason) = (device.clone(), "broken".to_owned());
    ExternalBody::Targeting(TargetingCommand::ChangeDeviceDuty { device, change, reason })
}

fn change_portal(port: &mut Port, by: &str, change: DutyChange) -> CommandResult {
    port.external(by, command(&portal(), change))
}

fn propose(port: &mut Port, hours: u32) -> EntryNo {
    change_portal(port, "ana", ProposeWaiver { hours }).unwrap();
    let duty = port.ledger.device_duty(&portal(), port.ledger.now());
    duty.proposal.unwrap().id
}

fn waive(port: &mut Port, hours: u32) {
    let id = propose(port, hours);
    change_portal(port, "ben", ConfirmWaiver(id)).unwrap();
}

fn is_due(port: &Port) -> bool {
    port.ledger.is_device_due(&portal())
}

#[test]
fn one_person_makes_one_device_optional_and_due_again() {
    let mut port = port();
    assert!(is_due(&port));
    change_portal(&mut port, "ada", MakeOptional).unwrap();
    let other_portal = build::device_id(SCANNING_LANE, DeviceKind::Sensor(Modality::Radiation));
    assert!(!is_due(&port) && port.ledger.is_device_due(&other_portal));
    assert!(port.ledger.policy_requires_sensor(Modality::Radiation));
    port.assert_consistent();

    let entries = port.leaves.len();
    change_portal(&mut port, "ada", MakeOptional).unwrap();
    assert_eq!(port.leaves.len(), entries);
    change_portal(&mut port, "ada", MakeDue).unwrap();
    assert!(is_due(&port));
}

#[test]
fn a_waiver_takes_two_different_officers() {
    let mut port = port();
    let id = propose(&mut port, 8);
    assert_eq!(change_portal(&mut port, "ana", ConfirmWaiver(id)), Err(OwnRuling));
    assert!(is_due(&port));
    port.assert_consistent();
    change_portal(&mut port, "ben", ConfirmWaiver(id)).unwrap();
    assert!(!is_due(&port));
    port.assert_consistent();
}

#[test]
fn a_replaced_rejected_or_lapsed_proposal_cannot_be_confirmed() {
    let mut port = port();
    let replaced = propose(&mut port, 1);
    let rejected = propose(&mut port, 72);
    assert_eq!(
        change_portal(&mut port, "ben", ConfirmWaiver(replaced)),
        Err(WrongStage)
    );
    change_portal(&mut port, "ben", EndWaiver).unwrap();
    assert_eq!(
        change_portal(&mut port, "ben", ConfirmWaiver(rejected)),
        Err(WrongStage)
    );
    let lapsed = propose(&mut port, 1);
    port.wait(HOUR_MS);
    assert_eq!(change_portal(&mut port, "ben", ConfirmWaiver(lapsed)), Err(WrongStage));
    assert!(is_due(&port));
}

#[test]
fn a_waiver_ends_by_itself_although_one_officer_proposed_to_renew_it() {
    let mut port = port();
    waive(&mut port, 2);
    propose(&mut port, 72);
    port.wait(2 * HOUR_MS - 1_000);
    assert!(!is_due(&port));
    port.wait(1_000);
    assert!(is_due(&port));
    port.assert_consistent();
}

#[test]
fn one_officer_ends_a_waiver_early() {
    let mut port = port();
    waive(&mut port, 8);
    change_portal(&mut port, "ana", EndWaiver).unwrap();
    assert!(is_due(&port));
    port.assert_consistent();
}

#[test]
fn a_restore_ends_waivers_and_proposals_but_keeps_optional_devices() {
    let mut port = port();
    let xray = build::device_id(SCANNING_LANE, DeviceKind::Sensor(Modality::Radiography));
    port.external("ada", command(&xray, MakeOptional)).unwrap();
    waive(&mut port, 8);
    let renewal = propose(&mut port, 72);
    let (cluster, until) = (ClusterId([2; 16]), port.ledger.now());
    port.ledger = port.ledger.clone_for_restore();
    port.cluster(ClusterCommand::RestoreFrozen { cluster, until }).unwrap();
    assert!(is_due(&port) && !port.ledger.is_device_due(&xray));
    assert_eq!(change_portal(&mut port, "ben", ConfirmWaiver(renewal)), Err(WrongStage));
}

#[test]
fn a_scanners_setting_covers_its_sensors_and_is_forgotten_with_it() {
    let (mut port, id) = (port(), DeviceId::new("north").unwrap());
    let install = ExternalBody::Scan(ScanCommand::Install {
        spec: ScannerSpec {
            id: id.clone(),
            terminal: "north".parse().unwrap(),
            public_key: None,
            quiet_ms: 0,
        },
        lane: Some(PASSIVE_LANE),
        sensors: vec![Modality::Weighbridge],
        offset_ms: None,
        window_ms: None,
    });
    port.external("ada", install.clone()).unwrap();
    port.external("ada", command(&id, MakeOptional)).unwrap();
    assert!(!port.ledger.is_device_due(&id) && !port.ledger.is_device_due(&sensor_device(&id, Modality::Weighbridge)));
    port.external("ada", ExternalBody::Scan(ScanCommand::Remove(id.clone())))
        .unwrap();
    port.external("ada", install).unwrap();
    assert!(port.ledger.is_device_due(&id));
}

#[test]
fn a_sensors_setting_survives_a_change_to_its_lane_but_not_its_removal() {
    let mut port = port();
    let define = |port: &mut Port, sensors: &[Modality]| {
        let spec = build::lane(PASSIVE_LANE, "north", sensors);
        port.external("ada", ExternalBody::DefineLane(spec)).unwrap();
    };
    change_portal(&mut port, "ada", MakeOptional).unwrap();
    define(&mut port, &[Modality::Radiation, Modality::Weighbridge]);
    assert!(!is_due(&port));
    define(&mut port, &[Modality::Weighbridge]);
    define(&mut port, &[Modality::Radiation]);
    assert!(is_due(&port));
}

#[test]
fn a_change_needs_a_measuring_device_a_valid_period_and_a_role_at_the_terminal() {
    let mut port = port();
    let controller = build::device_id(PASSIVE_LANE, DeviceKind::Controller);
    for device in [controller, DeviceId::new("nothing").unwrap()] {
        assert_eq!(
            port.external("ada", command(&device, MakeOptional)),
            Err(InvalidArgument)
        );
    }
    for hours in [0, 73] {
        assert_eq!(
            change_portal(&mut port, "ana", ProposeWaiver { hours }),
            Err(InvalidArgument)
        );
    }
    let scopes = port.ledger.scopes_of(&command(&portal(), EndWaiver));
    assert_eq!(scopes, [Scope::Terminal("north".parse().unwrap())]);
}

#[test]
fn before_version_8_no_device_is_due_and_changes_are_refused() {
    let mut port = Port::without_budget(Version::V7);
    assert!(!is_due(&port));
    assert_eq!(change_portal(&mut port, "ada", MakeOptional), Err(VersionNotActive));
}

#[test]
fn the_encodings_are_stable() {
    let mut port = Port::without_budget(Version::V8);
    let proposal = EntryNo(port.ledger.log().size());
    let (mut commands, mut leaves) = (Vec::new(), Vec::new());
    for (by, change) in [
        ("ana", ProposeWaiver { hours: 8 }),
        ("ben", ConfirmWaiver(proposal)),
        ("ben", EndWaiver),
        ("ada", MakeOptional),
        ("ada", MakeDue),
    ] {
        change_portal(&mut port, by, change).unwrap();
        commands.push((change.as_str().to_owned(), port.commands.last().unwrap().clone()));
        leaves.push((change.as_str().to_owned(), port.leaves.last().unwrap().clone()));
    }
    port.compare_golden(Version::V8, "device-duty-commands.hex", &commands);
    port.compare_golden(Version::V8, "device-duty-leaves.hex", &leaves);
}
