//! Tests that a release names its way out.

use portcullis_domain::instruction::WayOut;
use portcullis_domain::policy::{Difference, Response};
use portcullis_domain::report::ReportKind;

use super::reports::{alarm_kinds, move_report, port, set_difference_response, submit_move};
use super::*;

fn port_with_released(direction: Direction) -> Port {
    let (mut port, mut document) = (port(Version::NEWEST), manifest("1"));
    document.routing.direction = Some(direction);
    assert_eq!(send(&mut port, CONTAINER, document), Stage::Released);
    port
}

fn way_out(port: &Port) -> WayOut {
    port.ledger.way_out(&port.case(CONTAINER))
}

#[test]
fn a_transhipment_may_be_loaded_but_its_exit_by_road_raises_an_alarm() {
    for (direction, gate, expected, alarms) in [
        (Direction::Import, "road", WayOut::Any, &[][..]),
        (Direction::Transhipment, "Road 2", WayOut::Sea, &["exit"]),
        (Direction::Transhipment, "berth 4", WayOut::Sea, &[]),
    ] {
        let mut port = port_with_released(direction);
        assert_eq!(way_out(&port), expected);
        let exit = VisitCommand::RecordExit {
            equipment: id(CONTAINER),
            gate: gate.to_owned(),
            collector: Collector::default(),
        };
        visit_command(&mut port, "gate", exit).unwrap();
        assert_eq!(alarm_kinds(&port), alarms, "{gate}");
        port.assert_consistent();
    }
}

#[test]
fn a_port_may_let_transhipments_leave_by_land() {
    let mut port = port_with_released(Direction::Transhipment);
    set_difference_response(&mut port, Difference::Diversion, Response::Note);
    assert_eq!(way_out(&port), WayOut::Any);
    record_exit(&mut port, Collector::default()).unwrap();
    assert!(alarms(&port).is_empty());
}

#[test]
fn a_shortlanded_container_cannot_leave_by_land_until_it_is_discharged() {
    let mut port = port_with_released(Direction::Import);
    submit_move(&mut port, ReportKind::Shortlanded, inbound("1", move_report()));
    assert_eq!(way_out(&port), WayOut::Sea);
    send(&mut port, CONTAINER, discharge("1"));
    assert_eq!(way_out(&port), WayOut::Any);
    port.assert_consistent();
}
