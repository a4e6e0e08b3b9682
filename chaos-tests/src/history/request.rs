//! An enum of all RPCs that the port's clients make, so that they can be stored in a history and sent by one function.

use std::time::Duration;

use portcullis_proto::v1 as pb;
use portcullis_proto::v1::cluster_service_client::ClusterServiceClient;
use portcullis_proto::v1::examination_service_client::ExaminationServiceClient;
use portcullis_proto::v1::inspection_service_client::InspectionServiceClient;
use portcullis_proto::v1::lane_service_client::LaneServiceClient;
use portcullis_proto::v1::log_service_client::LogServiceClient;
use portcullis_proto::v1::policy_service_client::PolicyServiceClient;
use portcullis_proto::v1::reading_room_service_client::ReadingRoomServiceClient;
use portcullis_proto::v1::reading_service_client::ReadingServiceClient;
use portcullis_proto::v1::rollout_service_client::RolloutServiceClient;
use portcullis_proto::v1::scan_service_client::ScanServiceClient;
use portcullis_proto::v1::targeting_service_client::TargetingServiceClient;
use portcullis_proto::v1::visit_service_client::VisitServiceClient;
use portcullis_proto::v1::watchlist_service_client::WatchlistServiceClient;
use portcullis_wire::status::WriteFailure;
use prost::Message as _;
use tonic::transport::Channel;
use tonic::{Response, Status};
use tonic_types::StatusExt as _;

use crate::cluster::request_with_timeout;
use crate::write::CallOutcome;

/// Large enough for a full page of inspections.
const MAX_RESPONSE_BYTES: usize = 16 << 20;
/// How long a client waits past its deadline, because the node's response is more informative than a local timeout.
pub const DEADLINE_GRACE: Duration = Duration::from_millis(250);

macro_rules! requests {
    ($($variant:ident($message:ty) $client:ident . $call:ident $kind:literal $doc:literal),* $(,)?) => {
        /// A call to a node.
        #[derive(Debug, Clone, PartialEq)]
        pub enum Request {
            $(#[doc = $doc] $variant($message),)*
        }

        impl Request {
            /// Returns the key used in call counts.
            pub fn kind(&self) -> &'static str {
                match self { $(Self::$variant(_) => $kind,)* }
            }

            /// Returns the encoded message, for comparing request bodies.
            pub fn bytes(&self) -> Vec<u8> {
                match self { $(Self::$variant(message) => message.encode_to_vec(),)* }
            }

            /// Sends the request once, and waits at most `timeout` plus `DEADLINE_GRACE`.
            pub async fn send(&self, channel: Channel, timeout: Duration) -> CallOutcome {
                match self {
                    $(Self::$variant(message) => {
                        let mut client = $client::new(channel).max_decoding_message_size(MAX_RESPONSE_BYTES);
                        let response = client.$call(request_with_timeout(message.clone(), timeout));
                        self.outcome_of(tokio::time::timeout(timeout + DEADLINE_GRACE, response).await)
                    })*
                }
            }
        }
    };
}

requests! {
    Announce(pb::AnnounceRequest) InspectionServiceClient.announce "announce" "Announces a container.",
    Adjudicate(pb::AdjudicateRequest) InspectionServiceClient.adjudicate "adjudicate" "Records an officer's ruling.",
    ReportDeparture(pb::ReportDepartureRequest) InspectionServiceClient.report_departure "depart" "Reports a departure.",
    Amend(pb::AmendAnnouncementRequest) InspectionServiceClient.amend_announcement "amend" "Replaces a declaration.",
    Withdraw(pb::WithdrawAnnouncementRequest) InspectionServiceClient.withdraw_announcement "withdraw" "Withdraws an announcement.",
    RecordExit(pb::RecordExitRequest) InspectionServiceClient.record_exit "exit" "Records an exit at a gate.",
    RecordArrival(pb::RecordArrivalRequest) VisitServiceClient.record_arrival "arrive" "Records an arrival at a terminal.",
    PermitMove(pb::PermitMoveRequest) VisitServiceClient.permit_move "permit" "Permits a move without a release.",
    CloseVisit(pb::CloseVisitRequest) VisitServiceClient.close_visit "close_visit" "Closes a visit.",
    ImportList(pb::ImportWatchlistRequest) WatchlistServiceClient.import_watchlist "import_list" "Imports a watch list.",
    AddRule(pb::AddRuleRequest) TargetingServiceClient.add_rule "add_rule" "Adds a targeting rule.",
    RetireRule(pb::RetireRuleRequest) TargetingServiceClient.retire_rule "retire_rule" "Retires a targeting rule.",
    PlaceHold(pb::PlaceHoldRequest) TargetingServiceClient.place_hold "place_hold" "Puts a container on hold.",
    LiftHold(pb::LiftHoldRequest) TargetingServiceClient.lift_hold "lift_hold" "Requests or approves lifting a hold.",
    Waive(pb::WaiveSelectionRequest) TargetingServiceClient.waive_selection "waive" "Requests or approves waiving a selection.",
    Refer(pb::ReferInspectionRequest) ExaminationServiceClient.refer_inspection "refer" "Orders a scan or an examination.",
    ReportNqr(pb::ReportNqrRequest) ExaminationServiceClient.report_nqr "report_nqr" "Reports an NQR check's order or result.",
    Examine(pb::RecordExaminationRequest) ExaminationServiceClient.record_examination "examine" "Records an examination.",
    ReverseSeizure(pb::ReverseSeizureRequest) ExaminationServiceClient.reverse_seizure "reverse_seizure" "Requests or approves reversing a seizure.",
    DefineScanner(pb::DefineScannerRequest) ScanServiceClient.define_scanner "define_scanner" "Registers a scanner.",
    SubmitScan(pb::SubmitScanRequest) ScanServiceClient.submit_scan "submit_scan" "Submits a scan from an installed scanner.",
    DefineLane(pb::DefineLaneRequest) LaneServiceClient.define_lane "define_lane" "Configures a lane.",
    OpenLane(pb::OpenLaneRequest) LaneServiceClient.open_lane "open_lane" "Opens a lane.",
    CloseLane(pb::CloseLaneRequest) LaneServiceClient.close_lane "close_lane" "Closes a lane.",
    SetRetention(pb::SetRetentionRequest) ReadingServiceClient.set_retention "set_retention" "Sets the retention of raw readings.",
    DrainNode(pb::DrainNodeRequest) ClusterServiceClient.drain_node "drain_node" "Takes a node out of service.",
    UndrainNode(pb::UndrainNodeRequest) ClusterServiceClient.undrain_node "undrain_node" "Returns a node to service.",
    TransferLeader(pb::TransferLeaderRequest) ClusterServiceClient.transfer_leader "transfer_leader" "Transfers leadership.",
    ActivatePolicy(pb::ActivatePolicyRequest) PolicyServiceClient.activate_policy "activate_policy" "Activates a policy.",
    ProposePolicy(pb::ProposePolicyRequest) RolloutServiceClient.propose_policy "propose_policy" "Proposes a candidate policy.",
    StartRollout(pb::StartRolloutRequest) RolloutServiceClient.start_rollout "start_rollout" "Starts a shadow or canary rollout.",
    StopRollout(pb::StopRolloutRequest) RolloutServiceClient.stop_rollout "stop_rollout" "Stops a rollout.",
    GetPolicy(pb::GetPolicyRequest) PolicyServiceClient.get_policy "get_policy" "Reads a policy.",
    GetInspection(pb::GetInspectionRequest) InspectionServiceClient.get_inspection "get_inspection" "Reads an inspection.",
    ListInspections(pb::ListInspectionsRequest) InspectionServiceClient.list_inspections "list_inspections" "Lists inspections.",
    ListLanes(pb::ListLanesRequest) LaneServiceClient.list_lanes "list_lanes" "Lists lanes.",
    GetHead(pb::GetHeadRequest) LogServiceClient.get_head "get_head" "Reads the log head.",
    GetStatus(pb::GetStatusRequest) ClusterServiceClient.get_status "get_status" "Reads the cluster status.",
    GetNodeStatus(pb::GetNodeStatusRequest) ClusterServiceClient.get_node_status "get_node_status" "Reads a node's status.",
    StartDuty(pb::StartDutyRequest) ReadingRoomServiceClient.start_duty "start_duty" "Starts an image analyst's duty.",
    EndDuty(pb::EndDutyRequest) ReadingRoomServiceClient.end_duty "end_duty" "Ends an image analyst's duty.",
    ReadImage(pb::SubmitImageVerdictRequest) ReadingRoomServiceClient.submit_image_verdict "submit_image_verdict" "Submits an image verdict.",
    Arbitrate(pb::ArbitrateImageRequest) ReadingRoomServiceClient.arbitrate_image "arbitrate_image" "Resolves conflicting verdicts.",
    GetImageWork(pb::GetImageWorkRequest) ReadingRoomServiceClient.get_image_work "get_image_work" "Lists an analyst's images.",
    GetReadingRoom(pb::GetReadingRoomRequest) ReadingRoomServiceClient.get_reading_room "get_reading_room" "Lists conflicting verdicts.",
}

impl Request {
    /// Returns the caller and request id, if this is a ledger write.
    pub fn context(&self) -> Option<&pb::RequestContext> {
        match self {
            Self::Announce(request) => request.context.as_ref(),
            Self::Adjudicate(request) => request.context.as_ref(),
            Self::ReportDeparture(request) => request.context.as_ref(),
            Self::Amend(request) => request.context.as_ref(),
            Self::Withdraw(request) => request.context.as_ref(),
            Self::RecordExit(request) => request.context.as_ref(),
            Self::RecordArrival(request) => request.context.as_ref(),
            Self::PermitMove(request) => request.context.as_ref(),
            Self::CloseVisit(request) => request.context.as_ref(),
            Self::ImportList(request) => request.context.as_ref(),
            Self::AddRule(request) => request.context.as_ref(),
            Self::RetireRule(request) => request.context.as_ref(),
            Self::PlaceHold(request) => request.context.as_ref(),
            Self::LiftHold(request) => request.context.as_ref(),
            Self::Waive(request) => request.context.as_ref(),
            Self::Refer(request) => request.context.as_ref(),
            Self::ReportNqr(request) => request.context.as_ref(),
            Self::Examine(request) => request.context.as_ref(),
            Self::ReverseSeizure(request) => request.context.as_ref(),
            Self::StartDuty(request) => request.context.as_ref(),
            Self::EndDuty(request) => request.context.as_ref(),
            Self::ReadImage(request) => request.context.as_ref(),
            Self::Arbitrate(request) => request.context.as_ref(),
            Self::DefineLane(request) => request.context.as_ref(),
            Self::OpenLane(request) => request.context.as_ref(),
            Self::CloseLane(request) => request.context.as_ref(),
            Self::SetRetention(request) => request.context.as_ref(),
            Self::DrainNode(request) => request.context.as_ref(),
            Self::UndrainNode(request) => request.context.as_ref(),
            Self::ActivatePolicy(request) => request.context.as_ref(),
            Self::ProposePolicy(request) => request.context.as_ref(),
            Self::StartRollout(request) => request.context.as_ref(),
            Self::StopRollout(request) => request.context.as_ref(),
            _ => None,
        }
    }

    /// Returns whether the request changes state when it succeeds.
    pub fn is_write(&self) -> bool {
        self.context().is_some()
            || matches!(
                self,
                Self::TransferLeader(_) | Self::DefineScanner(_) | Self::SubmitScan(_)
            )
    }

    /// Extracts the command and entry numbers from the response to this write. Returns `None` for reads and undecodable
    /// responses.
    pub fn decode_applied(&self, response: &[u8]) -> Option<pb::Applied> {
        match self {
            Self::Announce(_) => pb::AnnounceResponse::decode(response).ok()?.applied,
            Self::Adjudicate(_) => pb::AdjudicateResponse::decode(response).ok()?.applied,
            Self::ReportDeparture(_) => pb::ReportDepartureResponse::decode(response).ok()?.applied,
            Self::Amend(_) => pb::AmendAnnouncementResponse::decode(response).ok()?.applied,
            Self::Withdraw(_) => pb::WithdrawAnnouncementResponse::decode(response).ok()?.applied,
            Self::RecordExit(_) => pb::RecordExitResponse::decode(response).ok()?.applied,
            Self::RecordArrival(_) => pb::RecordArrivalResponse::decode(response).ok()?.applied,
            Self::PermitMove(_) => pb::PermitMoveResponse::decode(response).ok()?.applied,
            Self::CloseVisit(_) => pb::CloseVisitResponse::decode(response).ok()?.applied,
            Self::ImportList(_) => pb::ImportWatchlistResponse::decode(response).ok()?.applied,
            Self::AddRule(_) => pb::AddRuleResponse::decode(response).ok()?.applied,
            Self::RetireRule(_) => pb::RetireRuleResponse::decode(response).ok()?.applied,
            Self::PlaceHold(_) => pb::PlaceHoldResponse::decode(response).ok()?.applied,
            Self::LiftHold(_) => pb::LiftHoldResponse::decode(response).ok()?.applied,
            Self::Waive(_) => pb::WaiveSelectionResponse::decode(response).ok()?.applied,
            Self::Refer(_) => pb::ReferInspectionResponse::decode(response).ok()?.applied,
            Self::ReportNqr(_) => pb::ReportNqrResponse::decode(response).ok()?.applied,
            Self::Examine(_) => pb::RecordExaminationResponse::decode(response).ok()?.applied,
            Self::ReverseSeizure(_) => pb::ReverseSeizureResponse::decode(response).ok()?.applied,
            Self::StartDuty(_) => pb::StartDutyResponse::decode(response).ok()?.applied,
            Self::EndDuty(_) => pb::EndDutyResponse::decode(response).ok()?.applied,
            Self::ReadImage(_) => pb::SubmitImageVerdictResponse::decode(response).ok()?.applied,
            Self::Arbitrate(_) => pb::ArbitrateImageResponse::decode(response).ok()?.applied,
            Self::DefineLane(_) => pb::DefineLaneResponse::decode(response).ok()?.applied,
            Self::OpenLane(_) => pb::OpenLaneResponse::decode(response).ok()?.applied,
            Self::CloseLane(_) => pb::CloseLaneResponse::decode(response).ok()?.applied,
            Self::SetRetention(_) => pb::SetRetentionResponse::decode(response).ok()?.applied,
            Self::DrainNode(_) => pb::DrainNodeResponse::decode(response).ok()?.applied,
            Self::UndrainNode(_) => pb::UndrainNodeResponse::decode(response).ok()?.applied,
            Self::ActivatePolicy(_) => pb::ActivatePolicyResponse::decode(response).ok()?.applied,
            Self::ProposePolicy(_) => pb::ProposePolicyResponse::decode(response).ok()?.applied,
            Self::StartRollout(_) => pb::StartRolloutResponse::decode(response).ok()?.applied,
            Self::StopRollout(_) => pb::StopRolloutResponse::decode(response).ok()?.applied,
            _ => None,
        }
    }

    /// Extracts the log position at which this read was served. Returns `None` for writes, and for reads that do not
    /// report a position.
    pub fn read_point(&self, response: &[u8]) -> Option<pb::ReadPoint> {
        match self {
            Self::GetInspection(_) => pb::GetInspectionResponse::decode(response).ok()?.read_point,
            Self::ListInspections(_) => pb::ListInspectionsResponse::decode(response).ok()?.read_point,
            Self::ListLanes(_) => pb::ListLanesResponse::decode(response).ok()?.read_point,
            Self::GetHead(_) => pb::GetHeadResponse::decode(response).ok()?.read_point,
            Self::GetStatus(_) => pb::GetStatusResponse::decode(response).ok()?.read_point,
            Self::GetPolicy(_) => pb::GetPolicyResponse::decode(response).ok()?.read_point,
            _ => None,
        }
    }

    /// Classifies an error status as a refusal or an unknown outcome.
    pub(super) fn outcome_of_error(&self, status: &Status) -> CallOutcome {
        match WriteFailure::from_status(status) {
            WriteFailure::Refused { reason, .. } => CallOutcome::Refused(reason),
            // The status of a failed read carries no write outcome, so it is parsed as `Unknown`. If its `ErrorInfo`
            // gives a reason, treat the read as refused.
            WriteFailure::Unknown { .. } if !self.is_write() => status
                .get_error_details()
                .error_info()
                .map_or(CallOutcome::Unknown, |info| CallOutcome::Refused(info.reason.clone())),
            WriteFailure::Unknown { .. } => CallOutcome::Unknown,
        }
    }

    fn outcome_of<T: prost::Message>(
        &self,
        result: Result<Result<Response<T>, Status>, tokio::time::error::Elapsed>,
    ) -> CallOutcome {
        match result {
            Ok(Ok(response)) => CallOutcome::Applied(response.into_inner().encode_to_vec()),
            Ok(Err(status)) => self.outcome_of_error(&status),
            Err(_) => CallOutcome::Unknown,
        }
    }
}
