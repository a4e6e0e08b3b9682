//! The outlook, changes tried on it, the lanes' calendars and the terminals' service standards.

use std::sync::Arc;

use jiff::tz::TimeZone;
use portcullis_actors::block_in_place;
use portcullis_config::{SavedPort, utc_offsets};
use portcullis_domain::id::Timestamp;
use portcullis_ledger::{Ledger, OUTLOOK_MS, Workload};
use portcullis_planning::outlook::{Baseline, Change, Depth, apply_changes};
use portcullis_proto::v1 as pb;
use portcullis_proto::v1::planning_service_server::PlanningService;
use portcullis_wire::calendar::{decode_change_lane_calendar, decode_set_service_standard};
use portcullis_wire::invalid::InvalidField;
use portcullis_wire::outlook::encode_outlook;
use portcullis_wire::what_if::{decode_changes, encode_figures};
use tonic::{Request, Response, Status};

use super::{GrpcServices, LedgerRead, RpcContext};
use crate::planning::AbsentDevices;

const CONTAINERS_MAX: u32 = 10_000;
const FILE_NAME_BYTES_MAX: usize = 255;
const WHAT_IF_STEP_MS: u64 = 30 * 60_000;
/// The terminal of the lanes that `portcullis exercise` uses.
const EXERCISE_TERMINAL: &str = "exercise";

/// The workloads of the requested terminals that the caller may see.
struct WorkloadRead {
    ledger: Arc<Ledger>,
    read_point: pb::ReadPoint,
    now: Timestamp,
    workloads: Vec<Workload>,
}

impl GrpcServices {
    /// An empty `terminal` means all.
    async fn read_workloads(&self, rpc: &RpcContext, consistency: i32, terminal: &str) -> Result<WorkloadRead, Status> {
        let LedgerRead { view, read_point } = self.core.read_ledger(consistency, rpc).await?;
        let (ledger, reader) = (Arc::clone(&view.ledger), self.core.reader(&rpc.caller));
        let now = self.core.now(&ledger);
        let absent = AbsentDevices::reported(&ledger, &self.core.heartbeats);
        let mut workloads = block_in_place(|| absent.workloads(&ledger, now));
        // An empty replica proves nothing until the node has caught up.
        if workloads.is_empty()
            && let Err(reason) = self.core.heartbeats.readiness()
        {
            let message = format!("this node is not ready, so it may not know the lanes yet: {reason}");
            return Err(portcullis_wire::status::unavailable(
                "NODE_NOT_READY",
                &message,
                super::READ_RETRY_DELAY,
            ));
        }
        workloads.retain(|workload| {
            let is_requested = terminal.is_empty() || workload.terminal.as_str() == terminal;
            is_requested && reader.covers_terminal(&workload.terminal)
        });
        Ok(WorkloadRead {
            ledger,
            read_point,
            now,
            workloads,
        })
    }

    fn port_zone(&self) -> TimeZone {
        TimeZone::get(&self.core.config.time_zone).unwrap_or(TimeZone::UTC)
    }
}

impl WorkloadRead {
    /// Takes the workloads of the terminals that have lanes for real cargo. Fails if there is none.
    fn take_baselines(&mut self) -> Result<Vec<Baseline>, Status> {
        let mut workloads = std::mem::take(&mut self.workloads);
        workloads.retain(|workload| !workload.lanes.is_empty() && workload.terminal.as_str() != EXERCISE_TERMINAL);
        if workloads.is_empty() {
            return Err(refuse(
                "terminal",
                "no such terminal has a lane, or no policy is active yet",
            ));
        }
        let baselines = workloads
            .into_iter()
            .map(|workload| Baseline::new(&self.ledger, workload));
        Ok(block_in_place(|| baselines.collect()))
    }
}

fn refuse(field: &str, reason: &str) -> Status {
    portcullis_wire::status::invalid(&InvalidField::new(field, reason))
}

/// Returns whether a terminal belongs in the response. `workload` has the added lanes.
fn is_concerned(workload: &Workload, changes: &[Change]) -> bool {
    let concerns = |change: &Change| match change {
        Change::AddLane(id) | Change::Hours(id, _) | Change::Period(id, _) => {
            workload.lanes.iter().any(|lane| lane.lane == *id)
        }
        Change::Scanned(_) => true,
    };
    changes.is_empty() || changes.iter().any(concerns)
}

#[portcullis_macros::grpc_service]
impl PlanningService for GrpcServices {
    writes! {
        ChangeLaneCalendar: decode_change_lane_calendar,
        SetServiceStandard: decode_set_service_standard,
    }

    async fn get_outlook(
        &self,
        request: Request<pb::GetOutlookRequest>,
    ) -> Result<Response<pb::GetOutlookResponse>, Status> {
        let rpc = RpcContext::from_request(&self.core, &request);
        let request = request.into_inner();
        if request.containers_max > CONTAINERS_MAX {
            return Err(refuse("containers_max", &format!("must be at most {CONTAINERS_MAX}")));
        }
        let read = self
            .read_workloads(&rpc, request.consistency, &request.terminal)
            .await?;
        let (ledger, now, read_point) = (&read.ledger, read.now, read.read_point);
        let depth = if request.brief { Depth::Brief } else { Depth::Full };
        let (mut terminals, listed) = (Vec::new(), request.containers_max as usize);
        for workload in read.workloads {
            let history = self.outlooks.history(&workload.terminal);
            let played = self.outlooks.play(ledger, workload, depth).await;
            let encode = || encode_outlook(&played.ledger, &played.workload, &played.outlook, &history, listed);
            terminals.push(block_in_place(encode));
        }
        Ok(Response::new(pb::GetOutlookResponse {
            terminals,
            read_point: Some(read_point),
            now_ms: now.0,
        }))
    }

    async fn get_what_if(
        &self,
        request: Request<pb::GetWhatIfRequest>,
    ) -> Result<Response<pb::GetWhatIfResponse>, Status> {
        let rpc = RpcContext::from_request(&self.core, &request);
        let request = request.into_inner();
        let changes = decode_changes(request.changes).map_err(|invalid| portcullis_wire::status::invalid(&invalid))?;
        let _admitted = self.outlooks.admit().ok_or_else(too_many_comparisons)?;
        let mut read = self
            .read_workloads(&rpc, request.consistency, &request.terminal)
            .await?;
        let baselines = read.take_baselines()?;
        let offsets = utc_offsets(&self.port_zone(), &(read.now..read.now.plus_millis(OUTLOOK_MS)));
        let port_lanes = read.ledger.lanes().map(|(id, _)| id).collect();
        let changed = block_in_place(|| apply_changes(&baselines, &changes, port_lanes, &offsets))
            .map_err(|(position, reason)| refuse(&format!("changes[{position}]"), &reason.to_string()))?;
        let mut terminals = Vec::new();
        for (baseline, changed) in baselines.iter().zip(&changed) {
            if !is_concerned(changed, &changes) {
                continue;
            }
            let (announced, selected) = baseline.announced_and_selected();
            let unchanged = self.outlooks.rehearse(&baseline.workload, WHAT_IF_STEP_MS).await;
            terminals.push(pb::TerminalWhatIf {
                terminal: changed.terminal.to_string(),
                service_standard_ms: changed.service_standard_ms,
                announced: announced as u32,
                selected: selected as u32,
                unchanged: Some(encode_figures(&unchanged)),
                changed: match changes.is_empty() {
                    true => None,
                    false => Some(encode_figures(&self.outlooks.rehearse(changed, WHAT_IF_STEP_MS).await)),
                },
            });
        }
        Ok(Response::new(pb::GetWhatIfResponse {
            terminals,
            read_point: Some(read.read_point),
            now_ms: read.now.0,
            step_ms: WHAT_IF_STEP_MS,
        }))
    }

    async fn get_port_file(
        &self,
        request: Request<pb::GetPortFileRequest>,
    ) -> Result<Response<pb::GetPortFileResponse>, Status> {
        let rpc = RpcContext::from_request(&self.core, &request);
        let request = request.into_inner();
        if !(1..=FILE_NAME_BYTES_MAX).contains(&request.arrivals_file.len()) {
            return Err(refuse(
                "arrivals_file",
                &format!("must have 1 to {FILE_NAME_BYTES_MAX} bytes"),
            ));
        }
        let _admitted = self.outlooks.admit().ok_or_else(too_many_comparisons)?;
        let mut read = self
            .read_workloads(&rpc, request.consistency, &request.terminal)
            .await?;
        let baselines = read.take_baselines()?;
        let terminals = Vec::from_iter(baselines.iter().map(|one| (&one.workload, &one.unselected[..])));
        let saved =
            block_in_place(|| SavedPort::new(&terminals, &self.port_zone(), &request.arrivals_file)).map_err(|_| {
                refuse(
                    "terminal",
                    "more than 50,000 containers are expected; save one terminal at a time",
                )
            })?;
        Ok(Response::new(pb::GetPortFileResponse {
            port_toml: saved.toml,
            arrivals_csv: saved.csv,
            read_point: Some(read.read_point),
        }))
    }
}

fn too_many_comparisons() -> Status {
    let message = "this node is already trying several changes; try again in a few seconds";
    portcullis_wire::status::not_applied("OVERLOADED", message, std::time::Duration::from_secs(2))
}
