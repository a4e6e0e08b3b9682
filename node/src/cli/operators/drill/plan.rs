//! `portcullis drill plan`: prints the faults of a drill and whether it can start.

use portcullis_config::{DetectorFault, DrillFile, FaultTarget, FaultTrigger, SimulatedLanes};
use portcullis_wire::context::Context;
use serde_json::json;

use crate::client::Cluster;
use crate::drill::{Assessment, Members, describe_action, real_duration};
use crate::failure::{Exit, Failure};
use crate::layout::Column;
use crate::output::Output;

/// Describes the traffic and detector faults on a drill's simulated lanes.
fn describe_lanes(lanes: &SimulatedLanes) -> String {
    let faulty_detector = lanes.wrong;
    let fault = faulty_detector.map(|(detector, fault)| {
        let behaviour = match fault {
            DetectorFault::Silent => "sends no readings",
            DetectorFault::Forging => "sends readings with a forged signature",
            DetectorFault::Replaying => "replays earlier readings",
            DetectorFault::Flooding => "floods the lane with duplicate readings",
        };
        format!(" Their detector ({detector}) {behaviour}.")
    });
    format!(
        "Simulated containers are sent to separate lanes, {} in total.{}{}",
        lanes.containers,
        fault.unwrap_or_default(),
        if lanes.officer {
            " A simulated officer decides each case."
        } else {
            ""
        }
    )
}

pub(super) async fn print_plan(
    cluster: &Cluster,
    output: &mut Output,
    drill: &DrillFile,
    context: &Context,
) -> Result<Exit, Failure> {
    const COLUMNS: [Column<'_>; 4] = [
        Column::key("AFTER").numeric(),
        Column::key("ON"),
        Column::main("WHAT").wrapping(),
        Column::main("FOR").numeric(),
    ];
    let (members, status) = Members::discover(cluster).await?;
    let Assessment {
        blockers,
        interruption,
        lanes,
    } = Assessment::new(&members, &status, drill, context).await;
    let describe_target = |target: FaultTarget, lane: Option<u32>| match target {
        FaultTarget::Lane(lane) => format!("lane-{lane}"),
        FaultTarget::BusiestLane => {
            "the busiest lane".to_owned() + &lane.map_or_else(String::new, |lane| format!(", now lane-{lane}"))
        }
        FaultTarget::Leader => format!("the leader, now node-{}", status.leader.unwrap_or_default()),
        FaultTarget::Follower => "a follower".to_owned(),
        FaultTarget::EveryNode => "every node at once".to_owned(),
        FaultTarget::LaneHost => "the node that runs a simulated lane".to_owned(),
        FaultTarget::GatewayHost => "the member that runs the scanner gateway, with its services".to_owned(),
        FaultTarget::Node(node) => format!("node-{node}"),
        FaultTarget::EachNode => "each node in turn".to_owned(),
    };
    let fault_rows = || {
        drill.faults.iter().zip(&lanes).map(|(fault, lane)| {
            let action = match &fault.device {
                Some(device) => format!("loses its device ({device})"),
                None if fault.on.is_lane() => format!("its node {}", describe_action(fault.does)),
                None => describe_action(fault.does),
            };
            vec![
                format!("{} s", fault.after.as_secs()),
                describe_target(fault.on, *lane),
                action
                    + match fault.during {
                        None => "",
                        Some(FaultTrigger::Scan) => " in the middle of a scan",
                        Some(FaultTrigger::Ruling) => " as an officer sends a decision",
                        Some(FaultTrigger::Peak) => " once containers queue",
                    },
                match real_duration(fault, &status).as_secs() {
                    0 => String::new(),
                    secs => format!("{secs} s"),
                },
            ]
        })
    };
    output.print_document(
        || {
            let faults =
                fault_rows().map(|row| json!({ "after": row[0], "on": row[1], "what": row[2], "for": row[3] }));
            json!({
                "drill": drill.name, "about": drill.about, "faults": faults.collect::<Vec<_>>(),
                "interrupts": interruption.is_some(), "not_now": blockers, "lanes": drill.lanes.as_ref().map(describe_lanes),
            })
        },
        |layout| {
            let readiness = match (blockers.is_empty(), &interruption) {
                (false, _) => format!("The drill cannot start now: {}.", blockers.join("; ")),
                (true, Some(how)) => format!("The drill can start now. It interrupts port operations: {how}."),
                (true, None) => "The drill can start now.".to_owned(),
            };
            let faults = (!drill.faults.is_empty()).then(|| layout.table(&COLUMNS, fault_rows().collect()));
            let lanes = drill.lanes.as_ref().map(|lanes| layout.paragraph(&describe_lanes(lanes)));
            let description = Some(layout.paragraph(&drill.about));
            let parts = [description, faults, lanes, Some(layout.paragraph(&readiness))];
            parts.into_iter().flatten().collect::<Vec<_>>().join("\n\n")
        },
    )?;
    Ok(if blockers.is_empty() {
        Exit::Ok
    } else {
        Exit::DrillRefused
    })
}
