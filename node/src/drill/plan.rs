//! Assesses a drill's impact and checks the preconditions for starting it.

use portcullis_config::{DrillFile, FaultAction, FaultTarget, PlannedFault};
use portcullis_proto::v1;
use portcullis_wire::context::Context;

use super::failover::GatewayHost;
use super::lane_targets::{PortLanes, no_replacement};
use super::members::Members;
use crate::exercise::{TERMINAL, is_used_by_exercise};
use crate::failure::{Exit, Failure};

/// With this much added latency on the leader or a quorum, the cluster commits almost nothing.
const DISRUPTIVE_DELAY_MS: u32 = 1_000;
/// A drill that tolerates a longer outage counts as interrupting the port.
const MAX_TOLERABLE_OUTAGE_S: u32 = 30;

pub(crate) fn cannot_start_error(drill: &DrillFile, reasons: &[String]) -> Failure {
    let message = format!("The drill {} cannot start now: {}", drill.name, reasons.join("; "));
    Failure::new(Exit::DrillRefused, message)
        .with_hint("resolve this and run it again; `portcullis drill plan` checks without starting it")
}

/// What a drill would do to the port now.
pub(crate) struct Assessment {
    /// The reasons why it cannot start.
    pub(crate) blockers: Vec<String>,
    /// How it interrupts the port, if it does.
    pub(crate) interruption: Option<String>,
    /// The lane that each fault would hit, if it is aimed at one.
    pub(crate) lanes: Vec<Option<u32>>,
}

impl Assessment {
    /// Assesses a run by the principal in `context`.
    pub(crate) async fn new(
        members: &Members,
        status: &v1::GetStatusResponse,
        drill: &DrillFile,
        context: &Context,
    ) -> Self {
        let mut assessment = Self {
            blockers: blockers(members, status, drill, context).await,
            interruption: interrupts_port(drill).then(|| "decisions may stop for a while".to_owned()),
            lanes: vec![None; drill.faults.len()],
        };
        if drill.faults.iter().any(|fault| fault.on.is_lane()) {
            match PortLanes::read(members).await {
                Ok(lanes) => assessment.add_lanes(&lanes, drill),
                Err(reason) => assessment.blockers.push(reason),
            }
        }
        assessment
    }

    fn add_lanes(&mut self, lanes: &PortLanes, drill: &DrillFile) {
        for (index, fault) in drill.faults.iter().enumerate().filter(|(_, fault)| fault.on.is_lane()) {
            self.lanes[index] = lanes.lane(fault).ok().map(|lane| lane.number);
            let checked = match fault.does {
                FaultAction::FailingDevice => lanes.device(fault).and_then(|target| {
                    let is_alone = !lanes.has_replacement(&target.lane, &lanes_failing_with(fault, drill));
                    match is_alone.then(|| no_replacement(target.lane.number)) {
                        Some(reason) if drill.holds.work_moves => return Err(reason),
                        reason => self.interruption = self.interruption.take().or(reason),
                    }
                    Ok(())
                }),
                _ => lanes.lane(fault).map(drop),
            };
            let new_reason = checked.err().filter(|reason| !self.blockers.contains(reason));
            self.blockers.extend(new_reason);
        }
    }
}

/// Returns the named lanes that may lack a device while `fault` lasts.
fn lanes_failing_with(fault: &PlannedFault, drill: &DrillFile) -> Vec<u32> {
    let ends_before = |a: &PlannedFault, b: &PlannedFault| a.during.is_none() && a.after + a.lasts < b.after;
    let device_faults = drill.faults.iter().filter(|other| other.device.is_some());
    let overlapping = device_faults.filter(|other| !ends_before(other, fault) && !ends_before(fault, other));
    let lanes = overlapping.filter_map(|other| match other.on {
        FaultTarget::Lane(lane) => Some(lane),
        _ => None,
    });
    lanes.collect()
}

/// Returns whether the drill may halt the port for longer than a leader election.
fn interrupts_port(drill: &DrillFile) -> bool {
    let halts_port = |fault: &PlannedFault| match fault.does {
        FaultAction::SlowLink(delay_ms) | FaultAction::SlowDisk(delay_ms) => {
            delay_ms >= DISRUPTIVE_DELAY_MS && fault.on != FaultTarget::Follower
        }
        kind => kind.makes_unavailable() && fault.on == FaultTarget::EveryNode,
    };
    let allowed_outage_s = drill.holds.silent_at_most_ms / 1000;
    let grace_period_s = drill.guards.patience_s;
    drill.faults.iter().any(halts_port) || allowed_outage_s + grace_period_s > MAX_TOLERABLE_OUTAGE_S
}

/// Returns the reasons why the principal in `context` cannot start the drill now.
async fn blockers(
    members: &Members,
    status: &v1::GetStatusResponse,
    drill: &DrillFile,
    context: &Context,
) -> Vec<String> {
    let mut reasons = Vec::new();
    let mut add_reason = |reason: String| {
        if !reason.is_empty() && !reasons.contains(&reason) {
            reasons.push(reason);
        }
    };
    if !status.has_quorum {
        add_reason("the cluster has no quorum".to_owned());
    }
    for fault in &drill.faults {
        if fault.on == FaultTarget::GatewayHost {
            if let Err(reason) = Box::pin(GatewayHost::find(members)).await {
                add_reason(reason.to_owned());
            }
        } else if let FaultTarget::Node(node) = fault.on
            && members.0.iter().all(|member| member.id != node)
        {
            add_reason(format!("the cluster has no node-{node}"));
        }
    }
    let has_fault = |predicate: fn(FaultAction) -> bool| drill.faults.iter().any(|fault| predicate(fault.does));
    let request = v1::GetDrillRequest {
        plan: drill.text.clone(),
        principal: context.principal.to_string(),
    };
    let mut unsupervised = Vec::new();
    for (member, state) in members.0.iter().zip(members.drill_states(&request).await) {
        let node = format!("node-{}", member.id);
        match state {
            Err(_) => add_reason(format!("{node} at {} does not respond", member.address)),
            Ok(state) => {
                // The node's own reason why no drill can start, or empty if it has none.
                add_reason(state.not_now);
                // Simulating an expired certificate requires the node to have a certificate.
                if !state.certified && has_fault(|kind| kind == FaultAction::CertificateOver) {
                    add_reason("the nodes have no certificates (those of `demo --tls` do)".to_owned());
                }
                if !state.supervised && has_fault(FaultAction::ends_process) {
                    unsupervised.push(node);
                }
            }
        }
    }
    if !unsupervised.is_empty() {
        add_reason(format!(
            "no supervisor is known to restart {} (if there is one, set PORTCULLIS_SUPERVISED=1 in the nodes' environment)",
            unsupervised.join(", ")
        ));
    }
    if let Some(member) = members.0.first().filter(|_| drill.lanes.is_some())
        && let Ok(list) = member.call(&v1::ListLanesRequest::default()).await
    {
        if list.lanes.iter().any(is_used_by_exercise) {
            add_reason("the simulated lanes are in use by an exercise".to_owned());
        }
        let has_detector_fault = drill.lanes.as_ref().is_some_and(|lanes| lanes.wrong.is_some());
        if has_detector_fault && has_only_file_sensors(&list.lanes) {
            add_reason("it tests live detectors, and all sensors of this port write files (use `portcullis drill run gateway-faults`)".to_owned());
        }
    }
    reasons.extend(missing_roles(members, drill).await);
    reasons
}

/// Returns whether the port has scanners that write files, and no sensor that streams its readings to a lane.
fn has_only_file_sensors(lanes: &[v1::Lane]) -> bool {
    let definitions = lanes.iter().filter_map(|lane| lane.definition.as_ref());
    let mut devices = definitions
        .filter(|definition| definition.terminal != TERMINAL)
        .flat_map(|definition| &definition.devices);
    lanes.iter().any(|lane| !lane.scanners.is_empty())
        && devices.all(|device| matches!(device.kind, Some(v1::device::Kind::Controller(_))))
}

/// Checks that the caller has every role that the drill will need. If not, returns a message that lists the missing
/// grants.
async fn missing_roles(members: &Members, drill: &DrillFile) -> Option<String> {
    let login = members.0.first()?.call(&v1::GetLoginRequest {}).await.ok()?;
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
        .filter(|(needed, method, _)| *needed && login.methods.iter().all(|allowed| allowed != method));
    let mut grants: Vec<_> = missing
        .map(|(.., role)| format!("`access grant {} {role}`", login.name))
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

    use super::super::lane_targets::tests::{fault, lane};
    use super::*;

    #[test]
    fn leaving_no_lane_for_the_work_interrupts_the_port_and_is_refused_if_the_work_must_move() {
        let lanes = PortLanes::new([1, 2].map(|number| lane(number, &[v1::Modality::Radiography])).into());
        let assess = |drill: &DrillFile| {
            let mut assessment = Assessment {
                blockers: Vec::new(),
                interruption: None,
                lanes: vec![None; 2],
            };
            assessment.add_lanes(&lanes, drill);
            (assessment.interruption, assessment.blockers)
        };
        let mut drill = drill_from_toml(SHIPPED_DRILLS[0]).unwrap();
        drill.faults = vec![fault("lane-1", "radiography"), fault("lane-2", "controller")];
        assert_eq!(assess(&drill), (Some(no_replacement(1)), vec![]));
        drill.holds.work_moves = true;
        assert_eq!(assess(&drill), (None, vec![no_replacement(1), no_replacement(2)]));
        drill.faults[1].after = drill.faults[0].lasts * 2;
        assert_eq!(assess(&drill), (None, vec![]), "they fail in turn");
    }

    #[test]
    fn only_total_restart_long_delays_and_lax_guards_interrupt_the_port() {
        for text in SHIPPED_DRILLS {
            let drill = drill_from_toml(text).unwrap();
            assert_eq!(interrupts_port(&drill), drill.name == "total-restart", "{}", drill.name);
        }
        let mut slow_disk = drill_from_toml(SHIPPED_DRILLS[0]).unwrap();
        let mut unguarded = slow_disk.clone();
        slow_disk.faults[0].does = FaultAction::SlowDisk(10_000);
        unguarded.guards.patience_s = 600;
        assert!(interrupts_port(&slow_disk) && interrupts_port(&unguarded));
    }
}
