//! The scheduler actor, one per terminal. Tracks queued containers and lane load, and proposes the planner's
//! assignments.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use portcullis_domain::command::ActorBody;
use portcullis_domain::id::{CommandNo, InspectionNo, LaneId, TerminalId, Timestamp};
use portcullis_domain::inspection::{Inspection, Stage};
use portcullis_domain::lane::Lane;
use portcullis_domain::message::LaneLoad;
use portcullis_domain::outcome::Refusal;
use portcullis_domain::placement::ActorKey;
use portcullis_domain::schedule::CandidateLane;
use portcullis_ledger::Ledger;
use tokio::time::Instant;
use tracing::debug;

use crate::block_in_place::block_in_place_if;
use crate::command_stream::IN_FLIGHT_MAX;
use crate::handovers::Handovers;
use crate::placement::lanes_to_move;
use crate::runner::{ActorBehaviour, ActorContext, ExitReason};

/// Lanes with an older load report receive no assignments.
const LOAD_REPORT_TTL: Duration = Duration::from_secs(5);
/// After the ledger refuses an assignment, the lane gets no new assignment for this long, so that the local replica can
/// apply the change that caused the refusal.
const ASSIGN_RETRY_DELAY: Duration = Duration::from_millis(100);
/// Fallback in case a change notification is missed.
const LEDGER_POLL_INTERVAL: Duration = Duration::from_secs(1);
/// Above this queue length, planning takes milliseconds and needs `block_in_place`.
const BLOCKING_PLAN_THRESHOLD: usize = 1000;

#[derive(Debug)]
pub(crate) enum SchedulerMessage {
    /// A lane's report of its attached sensors and of when it will be free.
    Load(LaneLoad),
}

/// The purpose of a pending scheduler command.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum SchedulerCommandTag {
    Enqueue(InspectionNo),
    Assign(InspectionNo, LaneId),
    /// Gives or withdraws lane advice, which directs a container to a lane that does not summon containers itself.
    Advise,
}

/// Enqueues one terminal's containers when they are ready, and assigns them to lanes.
///
/// Lives until the ledger reassigns the actor under a new epoch. Its indexes are rebuilt from the ledger on start, and
/// lanes resend their load every second.
pub(crate) struct SchedulerActor {
    context: ActorContext<Self>,
    terminal: TerminalId,
    /// Containers waiting for a lane, including ordered rescans.
    queued: BTreeSet<InspectionNo>,
    /// Containers that are not queued yet, ordered by the time at which they are ready.
    upcoming: BTreeSet<(Timestamp, InspectionNo)>,
    /// Each container's key in `upcoming`. The ledger postpones the ready time when a container misses its call-up.
    ready_times: BTreeMap<InspectionNo, Timestamp>,
    /// Containers awaiting selection, the decision whether they need a scan. A vessel brings thousands, so they are
    /// rechecked on each poll rather than on every change.
    awaiting_selection: BTreeSet<InspectionNo>,
    /// The last command covered by the fallback poll.
    polled_through: CommandNo,
    polled_at: Instant,
    /// The latest report from each lane and when it was received.
    loads: BTreeMap<LaneId, (LaneLoad, Instant)>,
    /// The earliest time for the next assignment to each lane that had one refused.
    retry_at: BTreeMap<LaneId, Instant>,
    /// The earliest time to plan again after an `Advise` command was refused.
    advise_retry_at: Instant,
    handovers: Handovers,
}

impl ActorBehaviour for SchedulerActor {
    type Message = SchedulerMessage;
    type CommandTag = SchedulerCommandTag;
    type Args = TerminalId;

    fn start(context: ActorContext<Self>, terminal: TerminalId) -> Self {
        let ledger = context.ledger();
        let mut scheduler = Self {
            context,
            terminal,
            queued: BTreeSet::new(),
            upcoming: BTreeSet::new(),
            ready_times: BTreeMap::new(),
            awaiting_selection: BTreeSet::new(),
            polled_through: ledger.last_command_no(),
            polled_at: Instant::now(),
            loads: BTreeMap::new(),
            retry_at: BTreeMap::new(),
            advise_retry_at: Instant::now(),
            handovers: Handovers::default(),
        };
        for case in ledger.inspections_from(InspectionNo(0)) {
            scheduler.track(&ledger, case);
        }
        scheduler
    }

    fn context(&mut self) -> &mut ActorContext<Self> {
        &mut self.context
    }

    fn on_wake(&mut self, changed: BTreeSet<InspectionNo>) -> Result<(), ExitReason> {
        let ledger = self.context.ledger();
        for inspection_no in changed {
            match ledger.inspection(inspection_no) {
                Some(case) => self.track(&ledger, case),
                None => self.untrack(inspection_no),
            }
        }
        let is_poll = self.polled_at.elapsed() >= LEDGER_POLL_INTERVAL;
        if is_poll {
            // Catch up on missed changes, such as one made while this actor was starting.
            for case in ledger.changed_since(self.polled_through) {
                self.track(&ledger, case);
            }
            // The wait for selection can end for all containers at once, for example when the last targeting rule is
            // retired.
            for inspection_no in std::mem::take(&mut self.awaiting_selection) {
                if let Some(case) = ledger.inspection(inspection_no) {
                    self.track(&ledger, case);
                }
            }
            // `changed_since` does not return closed inspections.
            let tracked = self.queued.iter().chain(self.ready_times.keys());
            let closed: Vec<InspectionNo> = tracked
                .copied()
                .filter(|inspection_no| ledger.inspection(*inspection_no).is_none())
                .collect();
            for inspection_no in closed {
                self.untrack(inspection_no);
            }
            self.polled_through = ledger.last_command_no();
            self.polled_at = Instant::now();
            let is_busy = |lane| ledger.lane(lane).is_some_and(Lane::is_busy);
            self.handovers.update(&lanes_to_move(&ledger), is_busy, self.polled_at);
        }
        self.enqueue(&ledger);
        self.assign(&ledger, is_poll);
        Ok(())
    }

    fn on_message(&mut self, message: SchedulerMessage) -> Result<(), ExitReason> {
        let SchedulerMessage::Load(load) = message;
        self.loads.insert(load.lane, (load, Instant::now()));
        let ledger = self.context.ledger();
        self.assign(&ledger, false);
        Ok(())
    }

    fn on_refusal(&mut self, tag: SchedulerCommandTag, _: Refusal) -> Result<(), ExitReason> {
        if let SchedulerCommandTag::Assign(_, lane) = tag {
            self.retry_at.insert(lane, Instant::now() + ASSIGN_RETRY_DELAY);
        } else if tag == SchedulerCommandTag::Advise {
            self.advise_retry_at = Instant::now() + ASSIGN_RETRY_DELAY;
        }
        Ok(())
    }
}

impl SchedulerActor {
    /// Puts an inspection into the index for its stage. `Profiled` means that its manifest has been scored.
    fn track(&mut self, ledger: &Ledger, case: &Inspection) {
        // Untrack first: the container may have been reannounced for another terminal.
        self.untrack(case.no);
        if case.terminal != self.terminal {
            return;
        }
        match case.stage {
            Stage::Profiled if ledger.awaits_selection(case) => {
                self.awaiting_selection.insert(case.no);
            }
            Stage::Profiled => {
                self.upcoming.insert((case.ready_at, case.no));
                self.ready_times.insert(case.no, case.ready_at);
            }
            stage if stage == Stage::Queued || case.awaits_rescan() => {
                self.queued.insert(case.no);
            }
            _ => {}
        }
    }

    fn untrack(&mut self, inspection_no: InspectionNo) {
        self.queued.remove(&inspection_no);
        self.awaiting_selection.remove(&inspection_no);
        if let Some(ready_at) = self.ready_times.remove(&inspection_no) {
            self.upcoming.remove(&(ready_at, inspection_no));
        }
    }

    /// Proposes `Enqueue` for each container whose ready time has passed.
    fn enqueue(&mut self, ledger: &Ledger) {
        let now = self.context.now();
        let pending: Vec<SchedulerCommandTag> = self.context.commands.pending().copied().collect();
        let due: Vec<InspectionNo> = self
            .upcoming
            .iter()
            .take_while(|(ready_at, _)| *ready_at <= now)
            .map(|(_, inspection_no)| *inspection_no)
            .filter(|inspection_no| {
                ledger
                    .inspection(*inspection_no)
                    .is_some_and(|case| case.terminal == self.terminal && !ledger.awaits_selection(case))
            })
            .filter(|inspection_no| !pending.contains(&SchedulerCommandTag::Enqueue(*inspection_no)))
            // A whole vessel can be due at once, and each applied command wakes this actor.
            .take(IN_FLIGHT_MAX.saturating_sub(pending.len()))
            .collect();
        for inspection in due {
            if !self.context.submit(
                ActorBody::Enqueue { inspection },
                SchedulerCommandTag::Enqueue(inspection),
            ) {
                break;
            }
        }
    }

    /// Plans assignments of queued containers to lanes with a free slot, and proposes them. If `is_poll` is set, plans
    /// even without a free slot, so that advice pointing to a removed lane is withdrawn.
    fn assign(&mut self, ledger: &Ledger, is_poll: bool) {
        let pending: Vec<SchedulerCommandTag> = self.context.commands.pending().copied().collect();
        let candidates = self.candidate_lanes(ledger, &pending);
        let has_advisory_lane = ledger
            .lanes()
            .any(|(_, lane)| lane.spec.terminal == self.terminal && ledger.uses_lane_advice(lane));
        // Lane advice changes the queue lengths used by the planner, so wait until the local replica has applied it.
        let awaits_advice = pending.contains(&SchedulerCommandTag::Advise) || Instant::now() < self.advise_retry_at;
        let has_work = is_poll || has_advisory_lane || candidates.iter().any(|lane| lane.slot_free);
        if self.queued.is_empty() || awaits_advice || !has_work {
            return;
        }
        let now = self.context.now();
        let cases = self
            .queued
            .iter()
            .filter_map(|inspection_no| ledger.inspection(*inspection_no))
            // When a container changes terminal only the new scheduler is woken, so `queued` may be stale.
            .filter(|case| case.terminal == self.terminal)
            .filter(|case| {
                !pending.iter().any(
                    |tag| matches!(tag, SchedulerCommandTag::Assign(inspection_no, _) if *inspection_no == case.no),
                )
            });
        let commands = block_in_place_if(self.queued.len() > BLOCKING_PLAN_THRESHOLD, || {
            ledger.plan_lanes(
                &self.terminal,
                &Vec::from_iter(cases.map(AsRef::as_ref)),
                candidates,
                now,
            )
        });
        for command in commands {
            let tag = match command {
                ActorBody::Assign { inspection, lane, .. } => {
                    debug!(%inspection, %lane, "assigning");
                    SchedulerCommandTag::Assign(inspection, lane)
                }
                _ => SchedulerCommandTag::Advise,
            };
            if !self.context.submit(command, tag) {
                break;
            }
        }
    }

    /// Returns the terminal's open, scheduled lanes that have a current load report and a device to operate the
    /// barrier.
    fn candidate_lanes(&self, ledger: &Ledger, pending: &[SchedulerCommandTag]) -> Vec<CandidateLane> {
        ledger
            .lanes()
            .filter(|(_, lane)| lane.spec.terminal == self.terminal && lane.open && lane.spec.scheduled)
            .filter_map(|(id, lane)| {
                let placement = ledger
                    .placement(&ActorKey::Lane(id))
                    .filter(|placement| placement.live)?;
                let (load, received_at) = self.loads.get(&id)?;
                let is_usable =
                    load.epoch == placement.epoch && received_at.elapsed() < LOAD_REPORT_TTL && load.controller;
                let assignment_pending = pending
                    .iter()
                    .any(|tag| matches!(tag, SchedulerCommandTag::Assign(_, lane) if *lane == id));
                // Only idle lanes are moved, so stop assigning containers to let this lane become idle.
                let draining =
                    ledger.should_hand_over_actors(placement.node) || self.handovers.is_paused(id, Instant::now());
                let backing_off = self.retry_at.get(&id).is_some_and(|until| Instant::now() < *until);
                let available_modalities = &load.live;
                is_usable.then(|| CandidateLane {
                    lane: id,
                    epoch: placement.epoch,
                    can: available_modalities.clone(),
                    free_at: load.free_at,
                    pass_s: load.pass_s,
                    // `mutant!(name, bug, normal)` evaluates to `normal`. Only mutation tests run the deliberate `bug`.
                    slot_free: portcullis_domain::mutant!(
                        LaneTakenTwice,
                        true,
                        lane.next.is_none() && !assignment_pending && !backing_off && !draining
                    ),
                    closures: Vec::new(),
                })
            })
            .collect()
    }
}
