//! Assesses a drill's impact and checks the preconditions for starting it.

use portcullis_config::{Does, DrillFile, On, PlannedFault};
use portcullis_domain::version::Version;
use portcullis_proto::v1;
use portcullis_wire::context::Context;
use tonic::Code;

use super::members::Members;
use crate::exercise::{TERMINAL, serves_exercise};
use crate::failure::{Exit, Failure};

/// With this much added latency on the leader or a quorum, the cluster commits almost nothing.
const CRAWLS_MS: u32 = 1_000;
/// A drill that tolerates a longer outage counts as interrupting the port.
const BEARABLE_S: u32 = 30;

pub(crate) fn refused(drill: &DrillFile, why: &[String]) -> Failure {
    let what = format!("The drill {} cannot start now: {}", drill.name, why.join("; "));
    Failure::new(Exit::DrillRefused, what)
        .next("resolve this and run it again; `portcullis drill plan` checks without starting it")
}

/// Returns whether the drill may halt the port for longer than a leader election.
pub(crate) fn interrupts(drill: &DrillFile) -> bool {
    let stops = |fault: &PlannedFault| match fault.does {
        Does::SlowLink(by) | Does::SlowDisk(by) => by >= CRAWLS_MS && fault.on != On::Follower,
        does => does.takes_away() && fault.on == On::EveryNode,
    };
    drill.faults.iter().any(stops) || drill.holds.silent_at_most_ms / 1000 + drill.guards.patience_s > BEARABLE_S
}

/// Returns the reasons why the principal in `context` cannot start the drill now.
pub(crate) async fn hindrances(
    members: &Members,
    status: &v1::GetStatusResponse,
    drill: &DrillFile,
    context: &Context,
) -> Vec<String> {
    let mut why = Vec::new();
    let mut add = |one: String| {
        if !one.is_empty() && !why.contains(&one) {
            why.push(one);
        }
    };
    if !status.has_quorum {
        add("the cluster has no quorum".to_owned());
    }
    if drill.gateway && status.cluster_version < Version::V6.number() {
        add("gateway drills need cluster version 6 (see `portcullis cluster upgrade`)".to_owned());
    }
    for fault in &drill.faults {
        if let On::Node(node) = fault.on
            && members.0.iter().all(|member| member.id != node)
        {
            add(format!("the cluster has no node-{node}"));
        }
    }
    let has = |such: fn(Does) -> bool| drill.faults.iter().any(|fault| such(fault.does));
    let request = v1::GetDrillRequest {
        plan: drill.text.clone(),
        principal: context.principal.to_string(),
    };
    let mut unsupervised = Vec::new();
    for (member, known) in members.0.iter().zip(members.drills(&request).await) {
        let node = format!("node-{}", member.id);
        match known {
            Err(status) if status.code() == Code::Unimplemented => {
                add(format!("{node} runs an older version that does not support drills"))
            }
            Err(_) => add(format!("{node} at {} does not respond", member.address)),
            Ok(known) => {
                add(known.not_now);
                if !known.certified && has(|does| does == Does::CertificateOver) {
                    add("the nodes have no certificates (those of `demo --tls` do)".to_owned());
                }
                if !known.supervised && has(Does::ends_process) {
                    unsupervised.push(node);
                }
            }
        }
    }
    if !unsupervised.is_empty() {
        add(format!(
            "no supervisor is known to restart {} (if there is one, set PORTCULLIS_SUPERVISED=1 in the nodes' environment)",
            unsupervised.join(", ")
        ));
    }
    if let Some(member) = members.0.first().filter(|_| drill.lanes.is_some())
        && let Ok(list) = member.ask(&v1::ListLanesRequest::default()).await
    {
        if list.lanes.iter().any(serves_exercise) {
            add("the simulated lanes are in use by an exercise".to_owned());
        }
        if drill.lanes.as_ref().is_some_and(|lanes| lanes.wrong.is_some()) && has_only_file_sensors(&list.lanes) {
            add("it tests live detectors, and all sensors of this port write files (use `portcullis drill run gateway-faults`)".to_owned());
        }
    }
    why.extend(missing_roles(members, drill).await);
    why
}

/// Whether the port has installed scanners and no live sensor.
fn has_only_file_sensors(lanes: &[v1::Lane]) -> bool {
    let definitions = lanes.iter().filter_map(|lane| lane.definition.as_ref());
    let mut devices = definitions
        .filter(|one| one.terminal != TERMINAL)
        .flat_map(|one| &one.devices);
    lanes.iter().any(|lane| !lane.scanners.is_empty())
        && devices.all(|device| matches!(device.kind, Some(v1::device::Kind::Controller(_))))
}

/// Checks that the caller has every role that the drill will need. If not, returns a message that lists the missing
/// grants.
async fn missing_roles(members: &Members, drill: &DrillFile) -> Option<String> {
    let me = members.0.first()?.ask(&v1::GetLoginRequest {}).await.ok()?;
    let lanes = drill.lanes.as_ref();
    let needs = [
        (true, "DrillService/BeginDrill", "operator"),
        (drill.gateway, "ScanService/SubmitScan", "operator"),
        (lanes.is_some(), "InspectionService/Announce", "operator"),
        (lanes.is_some(), "LaneService/Attach", "device --terminal exercise"),
        (
            lanes.is_some_and(|lanes| lanes.officer),
            "InspectionService/Adjudicate",
            "officer --terminal exercise",
        ),
    ];
    let missing = needs
        .iter()
        .filter(|(needed, method, _)| *needed && me.methods.iter().all(|may| may != method));
    let mut grants: Vec<_> = missing
        .map(|(.., role)| format!("`access grant {} {role}`", me.name))
        .collect();
    grants.dedup();
    (!grants.is_empty()).then(|| {
        format!(
            "you lack a required role; an administrator can grant it with {}",
            grants.join(" and ")
        )
    })
}

#[cfg(test)]
mod tests {
    use portcullis_config::{SHIPPED_DRILLS, drill_from_toml};

    use super::*;

    #[test]
    fn only_the_total_restart_interrupts_and_what_crawls_or_is_hardly_guarded() {
        for text in SHIPPED_DRILLS {
            let drill = drill_from_toml(text).unwrap();
            assert_eq!(interrupts(&drill), drill.name == "total-restart", "{}", drill.name);
        }
        let mut crawls = drill_from_toml(SHIPPED_DRILLS[0]).unwrap();
        let mut unguarded = crawls.clone();
        crawls.faults[0].does = Does::SlowDisk(10_000);
        unguarded.guards.patience_s = 600;
        assert!(interrupts(&crawls) && interrupts(&unguarded));
    }
}
