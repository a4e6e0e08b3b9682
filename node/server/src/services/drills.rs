//! The drill service: records drills in the decision log and injects their faults into this node.

use std::sync::Arc;
use std::time::Duration;

use portcullis_config::{FaultTarget, drill_from_toml};
use portcullis_domain::detail;
use portcullis_domain::drill::Drill;
use portcullis_domain::evidence::Modality;
use portcullis_domain::id::{DeviceId, EntryNo, NodeId, Principal};
use portcullis_domain::outcome::{Refusal, RefusalReason};
use portcullis_ledger::Ledger;
use portcullis_proto::v1 as pb;
use portcullis_proto::v1::drill_service_server::DrillService;
use portcullis_wire::InvalidField;
use portcullis_wire::drill::{
    decode_approve_drill, decode_begin_drill, decode_end_drill, decode_mark_drill, decode_set_drill_rules,
    encode_approval, encode_drill,
};
use portcullis_wire::status::{invalid, refused};
use tokio::time::Instant;
use tonic::{Request, Response, Status};

use super::{Core, GrpcServices, RpcContext};
use crate::access::Caller;
use crate::platform::faults::Faults;
use crate::platform::faults::{Fault, FaultEffect, MAX_FAULT_DURATION, STALL_MAX, is_supervised};

/// Maximum injected link or disk latency.
const MAX_LATENCY_MS: u32 = 10_000;
/// Maximum injected clock skew.
const MAX_CLOCK_SKEW_MS: u64 = 3_600_000;

/// Fault injection on this node.
pub(super) struct Drills {
    pub(super) core: Arc<Core>,
    pub(super) faults: Faults,
    pub(super) has_certificate: bool,
}

impl Drills {
    /// Returns the running drill according to the local replica. Uses log time, because the drill may have skewed this
    /// node's clock.
    fn running_drill(&self) -> Option<Drill> {
        self.core
            .consensus
            .with_ledger(|ledger| ledger.drill(ledger.now()).cloned())
    }

    /// Returns whether a drill that rehearses the loss of a gateway's machine has cut `node` off.
    pub(super) fn has_taken_machine(&self, node: NodeId) -> bool {
        let cuts_off = |fault: &Fault| {
            fault.ends > Instant::now() && matches!(&fault.harm, FaultEffect::CutOff(nodes) if nodes.contains(&node))
        };
        self.faults.list().iter().any(cuts_off)
            && self
                .running_drill()
                .and_then(|drill| drill_from_toml(&drill.plan).ok())
                .is_some_and(|plan| plan.faults.iter().any(|fault| fault.on == FaultTarget::GatewayHost))
    }
}

#[portcullis_macros::grpc_service]
impl DrillService for GrpcServices {
    writes! {
        SetDrillRules: decode_set_drill_rules,
        MarkDrill: decode_mark_drill,
        EndDrill: decode_end_drill,
    }

    async fn begin_drill(
        &self,
        request: Request<pb::BeginDrillRequest>,
    ) -> Result<Response<pb::BeginDrillResponse>, Status> {
        check_plan(&request.get_ref().name, &request.get_ref().plan).map_err(|error| invalid(&error))?;
        let (_, applied) = self.core.write_request(request, decode_begin_drill).await?;
        Ok(Response::new(pb::BeginDrillResponse { applied: Some(applied) }))
    }

    async fn approve_drill(
        &self,
        request: Request<pb::ApproveDrillRequest>,
    ) -> Result<Response<pb::ApproveDrillResponse>, Status> {
        check_plan(&request.get_ref().name, &request.get_ref().plan).map_err(|error| invalid(&error))?;
        let (_, applied) = self.core.write_request(request, decode_approve_drill).await?;
        Ok(Response::new(pb::ApproveDrillResponse { applied: Some(applied) }))
    }

    async fn get_drill(&self, request: Request<pb::GetDrillRequest>) -> Result<Response<pb::GetDrillResponse>, Status> {
        let caller = Caller::from_request(&request);
        let pb::GetDrillRequest { plan, principal } = request.into_inner();
        let claimed = (!plan.is_empty()).then(|| Principal::new(principal)).transpose();
        let claimed = claimed.map_err(|error| invalid(&InvalidField::new("principal", error.to_string())))?;
        let drill_leader = claimed.map(|claimed| caller.principal(claimed));
        let faults = self.drills.faults.list();
        Ok(Response::new(self.core.consensus.with_ledger(|ledger| {
            let now = self.core.now(ledger);
            let approval_error = || ledger.drill_approver(drill_leader.as_ref()?, &plan, now).err();
            pb::GetDrillResponse {
                drill: ledger.drill(now).map(encode_drill),
                // The reason why a drill cannot start now, or empty if it can.
                not_now: ledger.drill_blocker(now).or_else(approval_error).unwrap_or_default(),
                faults: faults.iter().map(encode_fault).collect(),
                supervised: is_supervised(),
                node: self.core.config.node.id.0,
                stopped: ledger
                    .drill(now)
                    .is_some_and(|drill| self.drills.faults.is_stopped(drill.entry)),
                certified: self.drills.has_certificate,
                // Whether drills need a second person's approval.
                second_person: ledger.drills().second_person,
                approvals: ledger.drills().unexpired_approvals(now).map(encode_approval).collect(),
            }
        })))
    }

    async fn set_fault(&self, request: Request<pb::SetFaultRequest>) -> Result<Response<pb::SetFaultResponse>, Status> {
        let wipe_timeout = RpcContext::from_request(&self.core, &request).timeout / 2;
        let request = request.into_inner();
        let fault_kind = decode_fault(request.fault).map_err(|error| invalid(&error))?;
        let duration = Duration::from_millis(request.lasts_ms.into());
        let max_duration = if fault_kind == FaultEffect::Stall {
            STALL_MAX
        } else {
            MAX_FAULT_DURATION
        };
        if duration.is_zero() || duration > max_duration {
            let detail = format!("1 to {} ms are allowed", max_duration.as_millis());
            return Err(invalid(&InvalidField::new("lasts_ms", detail)));
        }
        let refuse = |detail| refused(&Refusal::typed(RefusalReason::DrillNotNow, "", detail));
        // These faults make the process exit. `End` kills it, and `Stop` shuts it down gracefully.
        if matches!(
            fault_kind,
            FaultEffect::End | FaultEffect::Stop | FaultEffect::FailingDisk | FaultEffect::LoseStore
        ) && !is_supervised()
        {
            return Err(refuse(detail!("fault-needs-supervisor")));
        }
        let drill = EntryNo(request.drill);
        if self.drills.faults.is_stopped(drill) {
            return Err(refuse(detail!("fault-drill-stopped")));
        }
        let Some(running) = self.drills.running_drill().filter(|running| running.entry == drill) else {
            return Err(refuse(detail!("fault-drill-unknown")));
        };
        let planned = drill_from_toml(&running.plan)
            .map(|plan| plan.faults)
            .unwrap_or_default();
        if !planned
            .iter()
            .map(|fault| fault.does)
            .any(|action| fault_kind.is_part_of(action))
        {
            return Err(refuse(detail!("fault-not-planned")));
        }
        // Checked at every renewal too, so that the fault ends if the device is waived meanwhile.
        if let FaultEffect::FailedDevice(device) = &fault_kind
            && self
                .core
                .consensus
                .with_ledger(|ledger| releases_without(ledger, device))
        {
            let cause = format!("containers can be released without {device}, so a drill must not make it fail");
            return Err(refuse(detail!("fault-injection-failed", cause)));
        }
        let (faults, personal) = (self.drills.faults.clone(), self.core.personal.clone());
        let inject = async move {
            // Number 0 requests a new fault. Any other number renews an existing fault.
            if fault_kind == FaultEffect::LoseStore && request.number == 0 {
                personal.wipe(wipe_timeout).await?;
            }
            Ok::<_, String>(faults.inject_or_renew(request.number, drill, fault_kind, duration))
        };
        // Spawned so that cancellation cannot interrupt it: a node that has deleted its store must exit even if the
        // caller disconnects.
        let number = tokio::spawn(inject)
            .await
            .unwrap_or_else(|error| Err(error.to_string()));
        let number = number.map_err(|cause| refuse(detail!("fault-injection-failed", cause)))?;
        let number = number.ok_or_else(|| refuse(detail!("fault-ended")))?;
        Ok(Response::new(pb::SetFaultResponse { number }))
    }

    async fn end_faults(
        &self,
        request: Request<pb::EndFaultsRequest>,
    ) -> Result<Response<pb::EndFaultsResponse>, Status> {
        let running = self.drills.running_drill().map(|drill| drill.entry);
        let ended = match request.into_inner().drill.map(EntryNo) {
            // A newer drill has started in the meantime.
            Some(requested) if running > Some(requested) => self.drills.faults.end_all_except(running),
            _ => self.drills.faults.stop_drill(running),
        };
        Ok(Response::new(pb::EndFaultsResponse { ended }))
    }
}

/// Checks that `plan` is a valid drill plan with the given name before it is logged.
fn check_plan(name: &str, plan: &str) -> Result<(), InvalidField> {
    let plan = drill_from_toml(plan).map_err(|error| InvalidField::new("plan", error.to_string()))?;
    match plan.name == name {
        true => Ok(()),
        false => Err(InvalidField::new("name", format!("the plan belongs to {}", plan.name))),
    }
}

/// Returns whether `device` is a sensor or an installed scanner that need not have measured a container before its
/// release. A pass may end before its slow sensors have measured, and nothing waits for a failed scanner's record.
fn releases_without(ledger: &Ledger, device: &DeviceId) -> bool {
    let mut devices = ledger.lanes().flat_map(|(lane, _)| ledger.measuring_devices(lane));
    let may_be_skipped = |sensor: &Modality| {
        matches!(sensor, Modality::Nqr | Modality::Trace) && !ledger.policy_requires_sensor(*sensor)
    };
    let found = devices.find(|candidate| candidate.id == *device);
    found.is_some_and(|found| !ledger.is_device_due(device) || found.sensors.iter().any(may_be_skipped))
}

fn decode_fault(fault: Option<pb::Fault>) -> Result<FaultEffect, InvalidField> {
    use pb::fault::Kind;
    let latency = |field: &str, ms: u32| match ms {
        1..=MAX_LATENCY_MS => Ok(Duration::from_millis(ms.into())),
        _ => Err(InvalidField::new(
            field,
            format!("{ms} is not within 1 to {MAX_LATENCY_MS}"),
        )),
    };
    let Some(kind) = fault.and_then(|fault| fault.kind) else {
        return Err(InvalidField::new("fault", "none is given"));
    };
    Ok(match kind {
        Kind::CutOff(cut) => FaultEffect::CutOff(cut.from.into_iter().map(NodeId).collect()),
        Kind::SlowLinkMs(ms) => FaultEffect::SlowLink(latency("fault.slow_link_ms", ms)?),
        Kind::SlowDiskMs(ms) => FaultEffect::SlowDisk(latency("fault.slow_disk_ms", ms)?),
        Kind::FullDisk(_) => FaultEffect::FullDisk,
        Kind::ClockOffMs(skew) if skew != 0 && skew.unsigned_abs() <= MAX_CLOCK_SKEW_MS => FaultEffect::ClockOff(skew),
        Kind::ClockOffMs(skew) => {
            let detail = format!("{skew} is not within 1 to {MAX_CLOCK_SKEW_MS}, ahead or behind");
            return Err(InvalidField::new("fault.clock_off_ms", detail));
        }
        Kind::Stall(_) => FaultEffect::Stall,
        Kind::End(_) => FaultEffect::End,
        Kind::Stop(_) => FaultEffect::Stop,
        Kind::FailingDisk(_) => FaultEffect::FailingDisk,
        Kind::LoseStore(_) => FaultEffect::LoseStore,
        Kind::FailedDevice(name) => FaultEffect::FailedDevice(
            DeviceId::new(name).map_err(|error| InvalidField::new("fault.failed_device", error.to_string()))?,
        ),
        // Treats the peers' certificates as expired.
        Kind::CertificateOver(peers) => FaultEffect::CertificateOver(peers.from.into_iter().map(NodeId).collect()),
    })
}

fn encode_fault(fault: &Fault) -> pb::NodeFault {
    use pb::fault::Kind;
    let ms = |time: &Duration| u32::try_from(time.as_millis()).unwrap_or(u32::MAX);
    let nodes = |nodes: &[NodeId]| pb::CutOff {
        from: nodes.iter().map(|node| node.0).collect(),
    };
    let effect = &fault.harm;
    let kind = match effect {
        FaultEffect::CutOff(from) => Kind::CutOff(nodes(from)),
        FaultEffect::CertificateOver(peers) => Kind::CertificateOver(nodes(peers)),
        FaultEffect::SlowLink(latency) => Kind::SlowLinkMs(ms(latency)),
        FaultEffect::SlowDisk(latency) => Kind::SlowDiskMs(ms(latency)),
        FaultEffect::FullDisk => Kind::FullDisk(true),
        FaultEffect::ClockOff(skew) => Kind::ClockOffMs(*skew),
        FaultEffect::Stall => Kind::Stall(true),
        FaultEffect::End => Kind::End(true),
        FaultEffect::Stop => Kind::Stop(true),
        FaultEffect::FailingDisk => Kind::FailingDisk(true),
        FaultEffect::LoseStore => Kind::LoseStore(true),
        FaultEffect::FailedDevice(device) => Kind::FailedDevice(device.to_string()),
    };
    pb::NodeFault {
        number: fault.number,
        drill: fault.drill.0,
        fault: Some(pb::Fault { kind: Some(kind) }),
        left_ms: ms(&fault.ends.saturating_duration_since(Instant::now())),
        // The number of operations that the fault has affected.
        touched: fault.touched,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn faults_round_trip_and_errors_name_the_field() {
        let fault_kinds = [
            FaultEffect::CutOff(vec![NodeId(2)]),
            FaultEffect::SlowLink(Duration::from_millis(5)),
            FaultEffect::SlowDisk(Duration::from_millis(5)),
            FaultEffect::FullDisk,
            FaultEffect::ClockOff(-5),
            FaultEffect::Stall,
            FaultEffect::End,
            FaultEffect::Stop,
            FaultEffect::FailingDisk,
            FaultEffect::LoseStore,
            FaultEffect::FailedDevice(DeviceId::new("x-ray").unwrap()),
            FaultEffect::CertificateOver(vec![NodeId(3)]),
        ];
        for fault_kind in fault_kinds {
            let fault = Fault {
                number: 1,
                drill: EntryNo(2),
                harm: fault_kind.clone(),
                ends: Instant::now(),
                touched: 3,
            };
            assert_eq!(decode_fault(encode_fault(&fault).fault).unwrap(), fault_kind);
        }
        let field = |kind| decode_fault(Some(pb::Fault { kind })).unwrap_err().field;
        assert_eq!(field(None), "fault");
        assert_eq!(field(Some(pb::fault::Kind::SlowDiskMs(0))), "fault.slow_disk_ms");
        assert_eq!(field(Some(pb::fault::Kind::ClockOffMs(i64::MIN))), "fault.clock_off_ms");
    }
}
