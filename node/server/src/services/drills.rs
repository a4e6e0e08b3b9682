//! The drill service: records drills in the decision log and injects their faults into this node.

use std::sync::Arc;
use std::time::Duration;

use portcullis_config::drill_from_toml;
use portcullis_domain::command::ExternalCommand;
use portcullis_domain::drill::Drill;
use portcullis_domain::id::{EntryNo, NodeId, Principal};
use portcullis_domain::outcome::{Refusal, RefusalReason};
use portcullis_proto::v1 as pb;
use portcullis_proto::v1::drill_service_server::DrillService;
use portcullis_wire::InvalidField;
use portcullis_wire::drill::{
    decode_approve_drill, decode_begin_drill, decode_end_drill, decode_mark_drill, decode_set_drill_rules,
    encode_approval, encode_drill,
};
use portcullis_wire::status::{invalid, refused};
use portcullis_wire::write::encode_applied;
use tokio::time::Instant;
use tonic::{Request, Response, Status};

use super::{Asked, Core, Gateway};
use crate::access::Caller;
use crate::platform::faults::Faults;
use crate::platform::faults::{Fault, Harm, LASTS_MAX, STALL_MAX, is_supervised};

/// Maximum injected link or disk latency.
const SLOW_MAX_MS: u32 = 10_000;
/// Maximum injected clock skew.
const CLOCK_OFF_MAX_MS: u64 = 3_600_000;

/// Fault injection on this node.
pub(super) struct Drills {
    pub(super) core: Arc<Core>,
    pub(super) faults: Faults,
    pub(super) certified: bool,
}

impl Drills {
    /// Returns the running drill according to the local replica. Uses log time, because the drill may have skewed this
    /// node's clock.
    fn drill_now(&self) -> Option<Drill> {
        self.core.consensus.peek(|ledger| ledger.drill(ledger.now()).cloned())
    }

    /// Decodes a drill request and commits it to the log.
    async fn record<R>(
        &self,
        request: Request<R>,
        decode: fn(R) -> Result<ExternalCommand, InvalidField>,
    ) -> Result<Option<pb::Applied>, Status> {
        let asked = Asked::of(&self.core, &request);
        let command = decode(request.into_inner()).map_err(|error| invalid(&error))?;
        Ok(Some(encode_applied(&self.core.write(command, &asked).await?)))
    }
}

#[tonic::async_trait]
impl DrillService for Gateway {
    async fn begin_drill(
        &self,
        request: Request<pb::BeginDrillRequest>,
    ) -> Result<Response<pb::BeginDrillResponse>, Status> {
        check_plan(&request.get_ref().name, &request.get_ref().plan).map_err(|error| invalid(&error))?;
        let applied = self.drills.record(request, decode_begin_drill).await?;
        Ok(Response::new(pb::BeginDrillResponse { applied }))
    }

    async fn approve_drill(
        &self,
        request: Request<pb::ApproveDrillRequest>,
    ) -> Result<Response<pb::ApproveDrillResponse>, Status> {
        check_plan(&request.get_ref().name, &request.get_ref().plan).map_err(|error| invalid(&error))?;
        let applied = self.drills.record(request, decode_approve_drill).await?;
        Ok(Response::new(pb::ApproveDrillResponse { applied }))
    }

    async fn set_drill_rules(
        &self,
        request: Request<pb::SetDrillRulesRequest>,
    ) -> Result<Response<pb::SetDrillRulesResponse>, Status> {
        let applied = self.drills.record(request, decode_set_drill_rules).await?;
        Ok(Response::new(pb::SetDrillRulesResponse { applied }))
    }

    async fn mark_drill(
        &self,
        request: Request<pb::MarkDrillRequest>,
    ) -> Result<Response<pb::MarkDrillResponse>, Status> {
        let applied = self.drills.record(request, decode_mark_drill).await?;
        Ok(Response::new(pb::MarkDrillResponse { applied }))
    }

    async fn end_drill(&self, request: Request<pb::EndDrillRequest>) -> Result<Response<pb::EndDrillResponse>, Status> {
        let applied = self.drills.record(request, decode_end_drill).await?;
        Ok(Response::new(pb::EndDrillResponse { applied }))
    }

    async fn get_drill(&self, request: Request<pb::GetDrillRequest>) -> Result<Response<pb::GetDrillResponse>, Status> {
        let caller = Caller::of(&request);
        let pb::GetDrillRequest { plan, principal } = request.into_inner();
        let said = (!plan.is_empty()).then(|| Principal::new(principal)).transpose();
        let said = said.map_err(|error| invalid(&InvalidField::new("principal", error.to_string())))?;
        let leader = said.map(|said| caller.principal(said));
        let faults = self.drills.faults.list();
        Ok(Response::new(self.core.consensus.peek(|ledger| {
            let now = self.core.now(ledger);
            let unapproved = || ledger.approver(leader.as_ref()?, &plan, now).err();
            pb::GetDrillResponse {
                drill: ledger.drill(now).map(encode_drill),
                not_now: ledger.keeps_from_drills(now).or_else(unapproved).unwrap_or_default(),
                faults: faults.iter().map(encode_fault).collect(),
                supervised: is_supervised(),
                node: self.core.config.node.id.0,
                stopped: ledger
                    .drill(now)
                    .is_some_and(|drill| self.drills.faults.is_stopped(drill.entry)),
                certified: self.drills.certified,
                second_person: ledger.drills().second_person,
                approvals: ledger.drills().approvals(now).map(encode_approval).collect(),
            }
        })))
    }

    async fn set_fault(&self, request: Request<pb::SetFaultRequest>) -> Result<Response<pb::SetFaultResponse>, Status> {
        let within = Asked::of(&self.core, &request).within / 2;
        let request = request.into_inner();
        let harm = decode_harm(request.fault).map_err(|error| invalid(&error))?;
        let lasts = Duration::from_millis(request.lasts_ms.into());
        let longest = if harm == Harm::Stall { STALL_MAX } else { LASTS_MAX };
        if lasts.is_zero() || lasts > longest {
            let why = format!("1 to {} ms are allowed", longest.as_millis());
            return Err(invalid(&InvalidField::new("lasts_ms", why)));
        }
        let not_now = |why: &str| refused(&Refusal::new(RefusalReason::DrillNotNow, "", why.to_owned()));
        if matches!(harm, Harm::End | Harm::Stop | Harm::FailingDisk | Harm::LoseStore) && !is_supervised() {
            return Err(not_now(
                "this node has no known supervisor to restart it; if it has one, set PORTCULLIS_SUPERVISED=1 in \
                 its environment",
            ));
        }
        let drill = EntryNo(request.drill);
        if self.drills.faults.is_stopped(drill) {
            return Err(not_now("this drill was stopped"));
        }
        let Some(known) = self.drills.drill_now().filter(|known| known.entry == drill) else {
            return Err(not_now(
                "this node knows of no running drill that started at that entry",
            ));
        };
        let planned = drill_from_toml(&known.plan).map(|plan| plan.faults).unwrap_or_default();
        if !planned.iter().any(|fault| harm.is_part_of(fault.does)) {
            return Err(not_now("the plan of this drill has no such fault"));
        }
        let (faults, personal) = (self.drills.faults.clone(), self.core.personal.clone());
        let inject = async move {
            if harm == Harm::LoseStore && request.number == 0 {
                personal.wipe(within).await?;
            }
            Ok::<_, String>(faults.set(request.number, drill, harm, lasts))
        };
        // Spawned so that cancellation cannot interrupt it: a node that has deleted its store must exit even if the
        // caller disconnects.
        let number = tokio::spawn(inject)
            .await
            .unwrap_or_else(|error| Err(error.to_string()));
        let number = number.map_err(|why| not_now(&why))?;
        let number = number.ok_or_else(|| not_now("the fault with that number has ended"))?;
        Ok(Response::new(pb::SetFaultResponse { number }))
    }

    async fn end_faults(
        &self,
        request: Request<pb::EndFaultsRequest>,
    ) -> Result<Response<pb::EndFaultsResponse>, Status> {
        let under_way = self.drills.drill_now().map(|drill| drill.entry);
        let ended = match request.into_inner().drill.map(EntryNo) {
            // A newer drill has started in the meantime.
            Some(meant) if under_way > Some(meant) => self.drills.faults.end(under_way),
            _ => self.drills.faults.stop(under_way),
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

fn decode_harm(fault: Option<pb::Fault>) -> Result<Harm, InvalidField> {
    use pb::fault::Kind;
    let slow = |field: &str, ms: u32| match ms {
        1..=SLOW_MAX_MS => Ok(Duration::from_millis(ms.into())),
        _ => Err(InvalidField::new(
            field,
            format!("{ms} is not within 1 to {SLOW_MAX_MS}"),
        )),
    };
    let Some(kind) = fault.and_then(|fault| fault.kind) else {
        return Err(InvalidField::new("fault", "none is given"));
    };
    Ok(match kind {
        Kind::CutOff(cut) => Harm::CutOff(cut.from.into_iter().map(NodeId).collect()),
        Kind::SlowLinkMs(ms) => Harm::SlowLink(slow("fault.slow_link_ms", ms)?),
        Kind::SlowDiskMs(ms) => Harm::SlowDisk(slow("fault.slow_disk_ms", ms)?),
        Kind::FullDisk(_) => Harm::FullDisk,
        Kind::ClockOffMs(off) if off != 0 && off.unsigned_abs() <= CLOCK_OFF_MAX_MS => Harm::ClockOff(off),
        Kind::ClockOffMs(off) => {
            let why = format!("{off} is not within 1 to {CLOCK_OFF_MAX_MS}, ahead or behind");
            return Err(InvalidField::new("fault.clock_off_ms", why));
        }
        Kind::Stall(_) => Harm::Stall,
        Kind::End(_) => Harm::End,
        Kind::Stop(_) => Harm::Stop,
        Kind::FailingDisk(_) => Harm::FailingDisk,
        Kind::LoseStore(_) => Harm::LoseStore,
        Kind::CertificateOver(of) => Harm::CertificateOver(of.from.into_iter().map(NodeId).collect()),
    })
}

fn encode_fault(fault: &Fault) -> pb::NodeFault {
    use pb::fault::Kind;
    let ms = |time: &Duration| u32::try_from(time.as_millis()).unwrap_or(u32::MAX);
    let nodes = |nodes: &[NodeId]| pb::CutOff {
        from: nodes.iter().map(|node| node.0).collect(),
    };
    let kind = match &fault.harm {
        Harm::CutOff(from) => Kind::CutOff(nodes(from)),
        Harm::CertificateOver(of) => Kind::CertificateOver(nodes(of)),
        Harm::SlowLink(by) => Kind::SlowLinkMs(ms(by)),
        Harm::SlowDisk(by) => Kind::SlowDiskMs(ms(by)),
        Harm::FullDisk => Kind::FullDisk(true),
        Harm::ClockOff(off) => Kind::ClockOffMs(*off),
        Harm::Stall => Kind::Stall(true),
        Harm::End => Kind::End(true),
        Harm::Stop => Kind::Stop(true),
        Harm::FailingDisk => Kind::FailingDisk(true),
        Harm::LoseStore => Kind::LoseStore(true),
    };
    pb::NodeFault {
        number: fault.number,
        drill: fault.drill.0,
        fault: Some(pb::Fault { kind: Some(kind) }),
        left_ms: ms(&fault.ends.saturating_duration_since(Instant::now())),
        touched: fault.touched,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_harm_reads_back_and_what_cannot_be_names_its_field() {
        let harms = [
            Harm::CutOff(vec![NodeId(2)]),
            Harm::SlowLink(Duration::from_millis(5)),
            Harm::SlowDisk(Duration::from_millis(5)),
            Harm::FullDisk,
            Harm::ClockOff(-5),
            Harm::Stall,
            Harm::End,
            Harm::Stop,
            Harm::FailingDisk,
            Harm::LoseStore,
            Harm::CertificateOver(vec![NodeId(3)]),
        ];
        for harm in harms {
            let fault = Fault {
                number: 1,
                drill: EntryNo(2),
                harm: harm.clone(),
                ends: Instant::now(),
                touched: 3,
            };
            assert_eq!(decode_harm(encode_fault(&fault).fault).unwrap(), harm);
        }
        let field = |kind| decode_harm(Some(pb::Fault { kind })).unwrap_err().field;
        assert_eq!(field(None), "fault");
        assert_eq!(field(Some(pb::fault::Kind::SlowDiskMs(0))), "fault.slow_disk_ms");
        assert_eq!(field(Some(pb::fault::Kind::ClockOffMs(i64::MIN))), "fault.clock_off_ms");
    }
}
