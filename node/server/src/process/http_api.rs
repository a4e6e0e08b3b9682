//! Configures the JSON-over-HTTP API with the same timeout, size limits and encryption check as gRPC.

use std::time::Duration;

use portcullis_config::NodeConfig;
use portcullis_connect::{ConnectLayer, Node};
use tonic::codegen::http::request::Parts;

use crate::access::Guard;
use crate::heartbeat::Heartbeats;

/// The largest request that a public service decodes, in bytes. `configured` is `limits.message_bytes`.
pub(super) fn request_limit(service: &str, configured: usize) -> usize {
    match service.trim_start_matches("portcullis.v1.") {
        "AlarmService" | "ClusterService" | "DrillService" | "InspectionService" | "LaneService" | "LogService"
        | "PolicyService" | "RecoveryService" | "RolloutService" => configured,
        "DocumentService" | "TerminalService" => portcullis_wire::document::BYTES_MAX + (1 << 20),
        "ExaminationService" => portcullis_wire::photo::PHOTO_BYTES_MAX + (1 << 20),
        "InstallationService" => portcullis_wire::installation::CONTENT_BYTES_MAX + (1 << 20),
        "JobService" => portcullis_wire::job::REPORT_BYTES_MAX + (1 << 20),
        "ScanService" | "UploadService" => portcullis_wire::scan::REQUEST_BYTES_MAX,
        "WatchlistService" => portcullis_personal::CONTENT_MAX,
        _ => 64 << 10,
    }
}

pub(super) fn layer(config: &NodeConfig, guard: Guard, heartbeats: Heartbeats) -> ConnectLayer {
    ConnectLayer::new(Settings {
        guard,
        heartbeats,
        call_timeout: config.limits.call,
        message_bytes: config.limits.message_bytes,
    })
}

struct Settings {
    guard: Guard,
    heartbeats: Heartbeats,
    call_timeout: Duration,
    message_bytes: usize,
}

impl Node for Settings {
    fn call_timeout(&self) -> Duration {
        self.call_timeout
    }

    fn request_limit(&self, service: &str) -> usize {
        request_limit(service, self.message_bytes)
    }

    fn is_ready(&self) -> bool {
        self.heartbeats.readiness().is_ok()
    }

    fn is_encrypted(&self, request: &Parts) -> bool {
        self.guard.is_encrypted(request)
    }
}
