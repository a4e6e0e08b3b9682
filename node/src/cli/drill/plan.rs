//! `portcullis drill plan`: prints the faults of a drill and whether it can start.

use portcullis_config::{DrillFile, Moment, On, SimulatedLanes, Wrong};
use portcullis_wire::context::Context;
use serde_json::json;

use crate::client::Cluster;
use crate::drill::{Members, hindrances, interrupts, words};
use crate::failure::{Exit, Failure};
use crate::layout::Column;
use crate::output::Output;

/// Describes the traffic and detector faults on a drill's simulated lanes.
fn coming(lanes: &SimulatedLanes) -> String {
    let wrong = lanes.wrong.map(|(detector, wrong)| {
        let does = match wrong {
            Wrong::Silent => "sends no readings",
            Wrong::Forging => "sends readings with a forged signature",
            Wrong::Replaying => "replays earlier readings",
            Wrong::Flooding => "floods the lane with duplicate readings",
        };
        format!(" Their detector ({detector}) {does}.")
    });
    format!(
        "Simulated containers are sent to separate lanes, {} in total.{}{}",
        lanes.containers,
        wrong.unwrap_or_default(),
        if lanes.officer {
            " A simulated officer decides each case."
        } else {
            ""
        }
    )
}

pub(super) async fn plan(
    cluster: &Cluster,
    output: &mut Output,
    drill: &DrillFile,
    context: &Context,
) -> Result<Exit, Failure> {
    const COLUMNS: [Column<'_>; 4] = [
        Column::key("AFTER").number(),
        Column::key("ON"),
        Column::main("WHAT").prose(),
        Column::main("FOR").number(),
    ];
    let (members, status) = Members::of(cluster).await?;
    let why = hindrances(&members, &status, drill, context).await;
    let on = |on: On| match on {
        On::Leader => format!("the leader, now node-{}", status.leader.unwrap_or_default()),
        On::Follower => "a follower".to_owned(),
        On::EveryNode => "every node at once".to_owned(),
        On::LaneHost => "the node that runs a simulated lane".to_owned(),
        On::Node(node) => format!("node-{node}"),
        On::EachNode => "each node in turn".to_owned(),
    };
    let faults = || {
        drill.faults.iter().map(|fault| {
            vec![
                format!("{} s", fault.after.as_secs()),
                on(fault.on),
                words(fault.does)
                    + match fault.during {
                        None => "",
                        Some(Moment::Scan) => " in the middle of a scan",
                        Some(Moment::Ruling) => " as an officer sends a decision",
                    },
                match fault.lasts.as_secs() {
                    0 => String::new(),
                    lasts => format!("{lasts} s"),
                },
            ]
        })
    };
    output.document(
        || {
            let faults = faults().map(|row| json!({ "after": row[0], "on": row[1], "what": row[2], "for": row[3] }));
            json!({
                "drill": drill.name, "about": drill.about, "faults": faults.collect::<Vec<_>>(),
                "interrupts": interrupts(drill), "not_now": why, "lanes": drill.lanes.as_ref().map(coming),
            })
        },
        |layout| {
            let may = match (why.is_empty(), interrupts(drill)) {
                (false, _) => format!("The drill cannot start now: {}.", why.join("; ")),
                (true, true) => {
                    "The drill can start now. It interrupts port operations: decisions may stop for a while.".to_owned()
                }
                (true, false) => "The drill can start now.".to_owned(),
            };
            let faults = (!drill.faults.is_empty()).then(|| layout.table(&COLUMNS, faults().collect()));
            let lanes = drill.lanes.as_ref().map(|lanes| layout.paragraph(&coming(lanes)));
            let about = Some(layout.paragraph(&drill.about));
            let parts = [about, faults, lanes, Some(layout.paragraph(&may))];
            parts.into_iter().flatten().collect::<Vec<_>>().join("\n\n")
        },
    )?;
    Ok(if why.is_empty() { Exit::Ok } else { Exit::DrillRefused })
}
