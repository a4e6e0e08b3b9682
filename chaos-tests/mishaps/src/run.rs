//! Plays a story on a virtual clock, and records what a terminal and an officer see.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Display;

use anyhow::{Result, anyhow, bail};
use portcullis_domain::checks::CheckState;
use portcullis_domain::equipment::EquipmentId;
use portcullis_domain::id::{Digest, LaneId, Timestamp};
use portcullis_domain::inspection::{Inspection, Stage};
use portcullis_domain::instruction::{Instruction, WayOut};
use portcullis_domain::policy::Policy;
use portcullis_domain::version::Version;
use portcullis_gateway::scanner::SteppedFolder;
use portcullis_ledger::Ledger;
use portcullis_scans::originals;
use portcullis_wire::scan::{Submission, decode_record};

use crate::files::{configure_gateway, render};
use crate::images::Images;
use crate::mishap::{DeviceFault, Source};
use crate::node::{Installation, Node, one_officer_can_release, setup_policy};
use crate::oracle::{Observation, Timelines};
use crate::story::{Feature, Story, container_number};
use crate::traffic::{EXPORT_INTERVAL_MS, Traffic};

/// The clock advances by the gateway's heartbeat interval for `BUSY_MS` after a delivery, and otherwise by `IDLE_TICK_MS`.
const TICK_MS: u64 = 5_000;
const BUSY_MS: u64 = 45_000;
const IDLE_TICK_MS: u64 = 30_000;
/// A run lasts this long after its last delivery, which exceeds the wait for a required record.
const RUN_OUT_MS: u64 = 420_000;
/// Arrivals are reported after the punctual documents, and before the first truck.
const ARRIVALS_MS: u64 = 20_000;
/// A live pass ends when the last device has measured the truck.
const LIVE_PASS_MS: u64 = 11_000;
/// Actors that need more steps at one instant are in a loop.
const STEPS_MAX: usize = 200;

/// Plays stories, and keeps what they can share.
pub(crate) struct Runner {
    pub(crate) installation: Installation,
    /// Serves the stories under the policy of `node run`, whose models give other results.
    initial_installation: Installation,
    /// Never lengthens the clock's tick, so that waits can be measured.
    pub(crate) measures_waits: bool,
    pub(crate) images: Images,
    /// Whether a file looks truncated, by its digest.
    incomplete_files: BTreeMap<Digest, bool>,
}

pub(crate) struct Run {
    pub(crate) traffic: Traffic,
    pub(crate) timelines: Timelines,
    pub(crate) ledger: Ledger,
    /// What the live devices measured, by the id of the truck.
    pub(crate) live_passes: BTreeMap<usize, Vec<Submission>>,
}

fn gateway_error(failure: impl Display) -> anyhow::Error {
    anyhow!("the gateway failed: {failure}")
}

fn observe(ledger: &Ledger, case: &Inspection, now: Timestamp) -> Observation {
    let instruction = ledger.instruction(case, now);
    // Terminals are told that an observed container without an instruction is not stopped.
    let may_leave = ledger.may_leave(case)
        || instruction == Some(Instruction::Leave)
        || (case.stage == Stage::Observed && instruction.is_none());
    let one_officer_can_release = !may_leave && !case.is_waiting() && one_officer_can_release(ledger, case);
    let mut checks = if may_leave { ledger.checks(case) } else { Vec::new() };
    checks.retain(|check| matches!(check.state, CheckState::NotMade(_)));
    Observation {
        may_leave,
        only_by_sea: ledger.way_out(case) == WayOut::Sea,
        one_officer_can_release,
        must_scan_again: matches!(instruction, Some(Instruction::ScanAgain(_))),
        advised_lane: match instruction {
            Some(Instruction::GoToLane(lane) | Instruction::ScanAgain(lane)) => lane.map(|lane| lane.0),
            _ => None,
        },
        checks_not_made: checks.iter().map(|check| check.kind.name().to_owned()).collect(),
    }
}

/// Runs the actors until they are idle, and observes the containers after each step.
fn settle(
    node: &mut Node<'_>,
    story: &Story,
    watched: &[(usize, EquipmentId)],
    timelines: &mut Timelines,
) -> Result<()> {
    for _ in 0..STEPS_MAX {
        let (before, now) = (node.driver.ledger.last_command_no(), node.driver.now);
        let (has_worked, ledger) = (node.step(story.lanes())?, &node.driver.ledger);
        for (id, number) in watched {
            if let Some(case) = ledger
                .open_inspection(number)
                .filter(|case| !has_worked || case.version > before)
            {
                timelines
                    .entry(*id)
                    .or_default()
                    .push((now.0, observe(ledger, case, now)));
            }
        }
        if !has_worked {
            return node.run_timers();
        }
    }
    bail!("the actors never become idle")
}

impl Runner {
    pub(crate) fn new(version: Version) -> Result<Self> {
        Ok(Self {
            installation: Installation::new(version, setup_policy()?)?,
            initial_installation: Installation::new(version, Policy::initial())?,
            measures_waits: false,
            images: Images::default(),
            incomplete_files: BTreeMap::new(),
        })
    }

    /// Plays a story, and records the timelines of the containers with the ids in `watched`.
    pub(crate) fn play(&mut self, story: &Story, watched: &[usize]) -> Result<Run> {
        let watched = watched
            .iter()
            .map(|id| Ok((*id, container_number(*id).parse()?)))
            .collect::<Result<Vec<_>>>()?;
        let traffic = Traffic::of(story);
        let mut writes = render(story, &traffic, &mut self.images)?.into_iter().peekable();
        // The gateway syncs its journal, which is slow on a disk.
        let root = tempfile::tempdir_in("/dev/shm").or_else(|_| tempfile::tempdir())?;
        let mut folders = SteppedFolder::open_all(&configure_gateway(story, &Source::DEVICES, root.path())?)
            .map_err(gateway_error)?;
        let installation = match story.has(Feature::InitialPolicy) {
            true => &mut self.initial_installation,
            false => &mut self.installation,
        };
        let mut node = Node::new(installation, story)?;
        let has_exports = traffic
            .records
            .iter()
            .any(|record| record.device_is(DeviceFault::ExportsInBatches));
        let run_out_ms = RUN_OUT_MS + u64::from(has_exports) * EXPORT_INTERVAL_MS;
        let mut arrivals_ms = story
            .has(Feature::ArrivalsReported)
            .then_some(story.start_ms + ARRIVALS_MS);
        let (mut timelines, mut changed) = (BTreeMap::new(), BTreeSet::new());
        let (mut now_ms, mut active_ms) = (story.start_ms, story.start_ms);
        let mut is_incomplete = |kind, bytes: &[u8]| {
            *self
                .incomplete_files
                .entry(Digest::of(bytes))
                .or_insert_with(|| originals::is_incomplete(kind, bytes))
        };
        let (mut on_live_lane, mut streamed) = (story.trucks.iter().peekable(), Vec::new());
        let mut live_passes = BTreeMap::new();
        while writes.peek().is_some() || !changed.is_empty() || now_ms < active_ms + run_out_ms {
            node.driver.now = Timestamp(now_ms);
            while let Some(write) = writes.next_if(|write| write.at_ms <= now_ms) {
                node.suspicious_files
                    .extend(write.shows_object.then(|| Digest::of(&write.bytes)));
                match &write.scanner {
                    Some(scanner) => write.apply(&root.path().join(scanner))?,
                    None => node.submit_document(write.with_header())?,
                }
                changed.extend(write.scanner);
                active_ms = now_ms;
            }
            if arrivals_ms.take_if(|at_ms| *at_ms <= now_ms).is_some() {
                for truck in &story.trucks {
                    node.report_arrival(container_number(truck.id).parse()?)?;
                }
            }
            for (name, folder) in &mut folders {
                let is_live = story.live_devices.iter().any(|device| device.scanner(1) == *name);
                let backlog = traffic
                    .backlogs
                    .iter()
                    .find(|item| item.scanner == *name && item.period_ms.contains(&now_ms));
                if backlog.is_none() && (changed.remove(name) || folder.oldest_pending_ms().is_some()) {
                    for record in folder.poll(now_ms, &mut is_incomplete).map_err(gateway_error)? {
                        match decode_record(record)? {
                            measurement if is_live => streamed.push(measurement),
                            submission => node.submit_record(submission)?,
                        }
                        active_ms = now_ms;
                    }
                }
                let oldest_ms = backlog
                    .map(|backlog| backlog.period_ms.start)
                    .or(folder.oldest_pending_ms());
                if !is_live {
                    node.heartbeat(name, Timestamp(oldest_ms.unwrap_or(now_ms) - 1))?;
                }
            }
            if let Some(truck) =
                on_live_lane.next_if(|truck| story.start_ms + truck.arrives_s * 1000 + LIVE_PASS_MS <= now_ms)
                && !streamed.is_empty()
            {
                node.record_live_pass(LaneId(1), container_number(truck.id).parse()?, &streamed)?;
                live_passes.insert(truck.id, std::mem::take(&mut streamed));
            }
            settle(&mut node, story, &watched, &mut timelines)?;
            let is_busy = self.measures_waits || now_ms < active_ms + BUSY_MS;
            let tick_ms = now_ms + if is_busy { TICK_MS } else { IDLE_TICK_MS };
            let backlog_ends = traffic.backlogs.iter().map(|backlog| backlog.period_ms.end);
            now_ms = backlog_ends
                .filter(|end_ms| *end_ms > now_ms)
                .chain(writes.peek().map(|next| next.at_ms))
                .fold(tick_ms, u64::min);
        }
        Ok(Run {
            traffic,
            timelines,
            ledger: node.driver.ledger,
            live_passes,
        })
    }
}
