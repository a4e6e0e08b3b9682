//! Checks that another member's scanner gateway takes over when a drill takes away the machine that runs it.

use std::time::Duration;

use portcullis_proto::Call;
use portcullis_proto::v1::list_scanners_response::Scanner;
use portcullis_proto::v1::{self, ScannerState};
use tokio::time::{Instant, sleep, timeout};

use super::members::Members;
use super::report::{Check, format_seconds};
use super::to_millis;

const POLL_INTERVAL: Duration = Duration::from_millis(500);

/// The member that runs the scanner gateway before the fault.
pub(super) struct GatewayHost {
    pub(super) node: u64,
    /// The names of the scanners whose gateway reports.
    scanners: Vec<String>,
}

impl GatewayHost {
    /// Finds the host, or returns the reason why its loss cannot be rehearsed.
    pub(super) async fn find(members: &Members) -> Result<Self, &'static str> {
        let lease = scanner_lease(members, None).await.unwrap_or_default();
        let node = lease
            .holder
            .ok_or("no member holds the scanner gateway's lease (see `scanner run --member`)")?;
        let most_folders = |is_holder: bool| {
            let claimants = lease.claimants.iter();
            let matching = claimants.filter(|claimant| (claimant.member == node) == is_holder);
            matching.map(|claimant| claimant.reachable_folders).max().unwrap_or(0)
        };
        if most_folders(false) < most_folders(true).max(1) {
            return Err("no other member's gateway sees scans in all of the scanners' folders");
        }
        let scanners = reporting_scanners(members, None, Duration::MAX).await;
        match scanners.is_empty() {
            true => Err("the scanner gateway has not reported yet"),
            false => Ok(Self { node, scanners }),
        }
    }

    /// Waits up to `limit` for another member to hold the lease, and then to report on every scanner.
    pub(super) async fn check_takeover(&self, members: &Members, limit: Duration) -> Check {
        let (started, lost) = (Instant::now(), Some(self.node));
        let seconds = |time: Duration| format_seconds(to_millis(time));
        let takeover = async {
            let successor = loop {
                let holder = scanner_lease(members, lost).await.and_then(|lease| lease.holder);
                match holder.filter(|holder| *holder != self.node) {
                    Some(successor) => break successor,
                    None => sleep(POLL_INTERVAL).await,
                }
            };
            let taken_over_at = Instant::now();
            loop {
                let reporting = reporting_scanners(members, lost, taken_over_at.elapsed()).await;
                if self.scanners.iter().all(|name| reporting.contains(name)) {
                    break format!(
                        "node-{successor} had the lease after {}, and its report was recorded after {}",
                        seconds(taken_over_at - started),
                        seconds(started.elapsed())
                    );
                }
                sleep(POLL_INTERVAL).await;
            }
        };
        let found = timeout(limit, takeover).await;
        Check::new(
            "Another member's scanner gateway took over",
            found.is_ok(),
            found.unwrap_or_else(|_| format!("none reported within {}", seconds(limit))),
        )
    }
}

/// Returns the first response of a member other than `excluded`.
async fn read<R: Call>(members: &Members, excluded: Option<u64>, request: &R) -> Option<R::Answer> {
    for member in members.0.iter().filter(|member| Some(member.id) != excluded) {
        if let Ok(response) = member.call(request).await {
            return Some(response);
        }
    }
    None
}

async fn scanner_lease(members: &Members, excluded: Option<u64>) -> Option<v1::ServiceLease> {
    let leases = read(members, excluded, &v1::ListLeasesRequest {}).await?.leases;
    leases
        .into_iter()
        .find(|lease| lease.service() == v1::LeasedService::ScannerGateway)
}

/// Returns the scanners whose gateway has reported a readable folder within `max_age`.
async fn reporting_scanners(members: &Members, excluded: Option<u64>, max_age: Duration) -> Vec<String> {
    let request = v1::ListScannersRequest {
        consistency: v1::Consistency::Quorum.into(),
    };
    let is_reporting = |scanner: &Scanner| {
        matches!(scanner.state(), ScannerState::Ok | ScannerState::Quiet)
            && scanner.heartbeat_age_ms.is_some_and(|age| age < to_millis(max_age))
    };
    let listed = read(members, excluded, &request).await.unwrap_or_default();
    let reporting = listed.scanners.into_iter().filter(is_reporting);
    reporting.filter_map(|scanner| Some(scanner.definition?.name)).collect()
}
