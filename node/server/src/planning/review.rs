//! On the leader: plays each terminal's outlook every few seconds, and acts on it.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use portcullis_actors::block_in_place;
use portcullis_consensus::Consensus;
use portcullis_domain::alarm::AlarmKey;
use portcullis_domain::command::ClusterCommand;
use portcullis_domain::detail::Detail;
use portcullis_domain::health_alarms::debounced_changes;
use portcullis_domain::id::{LaneId, TerminalId};
use portcullis_domain::ledger::{Ledger, Workload};
use portcullis_domain::version::Rule;
use portcullis_planning::duties::{alarm_causes, is_planning_alarm, window_changes};
use portcullis_planning::outlook::{Depth, Outlook};
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;

use super::{AbsentDevices, Outlooks};
use crate::clock::PortTime;
use crate::heartbeat::Heartbeats;

const INTERVAL: Duration = Duration::from_secs(2);
/// After an election, devices need this long to attach to their lanes again.
const ELECTION_GRACE: Duration = Duration::from_secs(6);
/// The pause after a review is at least this multiple of its duration, which bounds its share of a processor.
const PAUSE_FACTOR: u32 = 10;
/// A vessel's windows are spread over several rounds, so that they do not delay the lanes' commands.
const WINDOWS_PER_ROUND_MAX: usize = 1_000;

/// What the previous round saw. Only conditions that last two rounds are acted on.
#[derive(Default)]
struct Seen {
    causes: Option<BTreeMap<AlarmKey, Detail>>,
    /// The lanes of each terminal that had an obstacle.
    unable: BTreeMap<TerminalId, Vec<LaneId>>,
    /// The number of deadlines that each terminal will miss.
    endangered: BTreeMap<TerminalId, u64>,
}

pub(super) async fn watch(
    outlooks: &Outlooks,
    consensus: &Consensus,
    heartbeats: &Heartbeats,
    port_time: &PortTime,
    stop: CancellationToken,
) {
    let (mut pause, mut seen) = (ELECTION_GRACE, Seen::default());
    // Forget the figures of an earlier term.
    outlooks.set_endangered(BTreeMap::new());
    while tokio::time::timeout(pause, stop.cancelled()).await.is_err() {
        let (ledger, began) = (Arc::clone(&consensus.view().ledger), Instant::now());
        let commands = match ledger.is_rule_active(Rule::LanesArePlanned) {
            true => {
                let absent = AbsentDevices::reported(&ledger, heartbeats);
                block_in_place(|| seen.review(&ledger, &absent.workloads(&ledger, port_time.now())))
            }
            false => Vec::new(),
        };
        outlooks.set_endangered(std::mem::take(&mut seen.endangered));
        pause = INTERVAL.max(began.elapsed() * PAUSE_FACTOR);
        super::propose(consensus, commands, &stop).await;
    }
}

impl Seen {
    /// Returns the changes to alarms and windows.
    fn review(&mut self, ledger: &Ledger, workloads: &[Workload]) -> Vec<ClusterCommand> {
        let (mut causes, mut windows) = (BTreeMap::new(), Vec::new());
        for workload in workloads {
            let outlook = Outlook::play(workload, Depth::Brief);
            self.endangered.insert(workload.terminal.clone(), outlook.missed.likely);
            causes.extend(alarm_causes(workload, &outlook));
            let unable = workload.lanes.iter().filter(|lane| lane.obstacle.is_some());
            let unable = Vec::from_iter(unable.map(|lane| lane.lane));
            if self.unable.insert(workload.terminal.clone(), unable.clone()) == Some(unable) {
                let changes = window_changes(ledger, workload, &outlook).into_iter();
                windows.extend(changes.take(WINDOWS_PER_ROUND_MAX).map(ClusterCommand::Planning));
            }
        }
        let previous = self.causes.replace(causes.clone());
        let alarms = previous.map(|previous| debounced_changes(ledger, &previous, &causes, is_planning_alarm));
        alarms.into_iter().flatten().chain(windows).collect()
    }
}
