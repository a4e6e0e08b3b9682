//! The demo's installed scanner: a watched folder that the user can copy scans into.

use std::cell::RefCell;
use std::path::{Path, PathBuf};
use std::time::Duration;

use portcullis_domain::id::LaneId;
use portcullis_gateway::scanner::watch;
use portcullis_proto::v1 as pb;

use crate::client::Cluster;
use crate::failure::{Failure, sanitize_text};
use crate::simulated_port::{Nodes, TERMINAL, demo_context};

pub(super) const NAME: &str = "demo-scanner";
const USUAL_PASS_S: u32 = 60;
const TIMEOUT: Duration = Duration::from_secs(10);

pub(super) fn folder(demo_dir: &Path) -> PathBuf {
    demo_dir.join("scanner")
}

/// Registers the scanner on a lane of its own, to which the scheduler sends nothing.
pub(super) async fn register(nodes: &Nodes, lane: LaneId) -> Result<(), tonic::Status> {
    let lane_request = pb::DefineLaneRequest {
        context: Some(demo_context("scanner-lane")),
        definition: Some(pb::LaneDefinition {
            lane: lane.0,
            terminal: TERMINAL.to_owned(),
            usual_pass_s: USUAL_PASS_S,
            scheduled: false,
            ..pb::LaneDefinition::default()
        }),
    };
    nodes.write(&lane_request).await?;
    let request = pb::DefineScannerRequest {
        context: Some(demo_context("scanner")),
        definition: Some(pb::ScannerDefinition {
            name: NAME.to_owned(),
            terminal: TERMINAL.to_owned(),
            lane: Some(lane.0),
            ..pb::ScannerDefinition::default()
        }),
    };
    nodes.write(&request).await
}

/// Watches the folder and appends a message to `lines` for each scanned container.
pub(super) async fn run(
    addresses: Vec<String>,
    demo_dir: PathBuf,
    lines: &RefCell<Vec<String>>,
) -> Result<(), Failure> {
    let first_address = addresses.first().cloned().unwrap_or_default();
    let on_submitted = |file: &str, response: &pb::SubmitScanResponse| {
        for part in &response.parts {
            let (number, case) = (&part.equipment_id, part.inspection);
            lines.borrow_mut().push(sanitize_text(&format!(
                "scan       {file} is {number}: http://{first_address}/case/{case}"
            )));
        }
    };
    let (cluster, state) = (Cluster::new(&addresses, TIMEOUT)?, demo_dir.join("scanner-state"));
    watch(cluster, (NAME, &folder(&demo_dir)), &state, &on_submitted).await
}
