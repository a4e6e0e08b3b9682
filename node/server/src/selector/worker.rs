//! Follows the ledger, gathers the inputs of many inspections at once, and proposes their selections in batches.
//!
//! Reading the store, gathering, proving the random draws and committing form a pipeline, whose stages run in parallel.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use futures::future::BoxFuture;
use futures::stream::FuturesUnordered;
use futures::{FutureExt as _, StreamExt as _};
use portcullis_actors::block_in_place;
use portcullis_domain::command::ClusterCommand;
use portcullis_domain::event::Event;
use portcullis_domain::id::{CommandNo, Digest, InspectionNo, RuleNo};
use portcullis_domain::inspection::{Inspection, Stage};
use portcullis_domain::selection::ListHit;
use portcullis_domain::targeting::ListVersion;
use portcullis_ledger::Ledger;
use tokio::sync::watch;
use tokio::time::{Instant, MissedTickBehavior};

use super::draw_key::LoadedKey;
use super::indicators::ranking_policy;
use super::inputs::{GatheredInputs, StoredInputs};
use super::jobs::{Job, Needs, read_together};
use super::queue::{Class, Queue};
use super::screenings::Screenings;
use super::{ListState, Selector, held_bills};
use crate::tasks;

/// The base retry interval, and the ledger polling interval while selection is inactive.
const TICK_INTERVAL: Duration = Duration::from_millis(250);
/// Maximum number of inspections per read of the store, and per proposal.
const MAX_BATCH_SIZE: usize = 64;
/// Batches of at least this size are evaluated in `block_in_place`.
const BLOCKING_BATCH_THRESHOLD: usize = 8;
/// Grace period after the first failure for a container awaiting selection. If an attempt started after this period
/// also fails, the container goes to review.
const AWAITING_GRACE: Duration = Duration::from_secs(5);
/// Grace period for a reselection. Longer, because a short outage would otherwise send the whole yard to review.
const RECHECK_GRACE: Duration = Duration::from_secs(30);
/// Retry interval for a reselection after its grace period has expired.
const OVERDUE_RETRY_INTERVAL: Duration = Duration::from_secs(60);
/// Period after a list's import during which containers may be selected for checks, but not released, without waiting
/// for the list's index.
const NEW_LIST_GRACE_MS: u64 = 5 * 60 * 1000;
/// Period after a list's import by which all open inspections are assumed to have been screened against it.
pub(super) const RESCREENING_MAX_MS: u64 = 60 * 60 * 1000;

/// The selection inputs shared by all inspections. Any change triggers a recheck of every open inspection.
#[derive(Default, PartialEq)]
struct Criteria {
    policy: Option<Digest>,
    rules: Vec<RuleNo>,
    lists: Vec<ListVersion>,
}

struct Worker<'a> {
    selector: &'a Selector,
    /// The key pair of the random draw.
    key: watch::Receiver<LoadedKey>,
    /// The last ledger command processed. `None` until the ledger is first read.
    cursor: Option<CommandNo>,
    /// Whether anything can select containers: the policy, a targeting rule, a watch list or a partner agency.
    selective: bool,
    criteria: Criteria,
    /// The watch lists in use. Excludes lists that are still being indexed and have no previous version.
    lists: Arc<[(ListVersion, ListState)]>,
    /// Incremented when the criteria, a list's state or the key changes. Inputs from an earlier generation are
    /// discarded.
    generation: u64,
    queue: Queue,
    screenings: &'a Screenings,
    /// The time at which each inspection's inputs first became unreadable.
    failing_since: BTreeMap<InspectionNo, Instant>,
    /// Inspections whose last attempt was delayed by a slow store. Used to raise an alarm.
    delayed: watch::Sender<BTreeSet<InspectionNo>>,
    reading: FuturesUnordered<BoxFuture<'a, Vec<(Job, StoredInputs)>>>,
    gathering: FuturesUnordered<BoxFuture<'a, Job>>,
    ready: Vec<Job>,
    /// At most one batch, so that the next batch fills meanwhile.
    proving: FuturesUnordered<BoxFuture<'a, Vec<Job>>>,
    proposing: FuturesUnordered<BoxFuture<'a, Vec<(Job, bool)>>>,
}

pub(super) async fn run(
    selector: &Selector,
    screenings: &Screenings,
    key: watch::Receiver<LoadedKey>,
    delayed: watch::Sender<BTreeSet<InspectionNo>>,
) {
    let (mut log, mut lists, mut keys) = (
        selector.consensus.watch_log_size(),
        selector.lists.changes(),
        key.clone(),
    );
    let mut tick = tokio::time::interval(TICK_INTERVAL);
    tick.set_missed_tick_behavior(MissedTickBehavior::Delay);
    let mut worker = Worker {
        selector,
        key,
        cursor: None,
        selective: false,
        criteria: Criteria::default(),
        lists: Arc::default(),
        generation: 0,
        queue: Queue::default(),
        screenings,
        failing_since: BTreeMap::new(),
        delayed,
        reading: FuturesUnordered::new(),
        gathering: FuturesUnordered::new(),
        ready: Vec::new(),
        proving: FuturesUnordered::new(),
        proposing: FuturesUnordered::new(),
    };
    loop {
        let busy = (!worker.ready.is_empty() && worker.proving.is_empty()) || worker.queue.is_ready();
        let (mut inputs_changed, mut proved) = (false, Vec::new());
        tokio::select! {
            biased;
            Ok(()) = lists.changed() => inputs_changed = true,
            Ok(()) = keys.changed() => inputs_changed = true,
            Some(results) = worker.proposing.next() => worker.handle_proposal_results(results),
            Some(jobs) = worker.proving.next() => proved = jobs,
            Some(job) = worker.gathering.next() => worker.ready.push(job),
            Some(batch) = worker.reading.next() => worker.gather(batch),
            () = std::future::ready(()), if busy => {}
            Ok(()) = log.changed(), if worker.selective => {}
            _ = tick.tick() => {}
        }
        worker.collect_gathered();
        log.mark_unchanged();
        let ledger = Arc::clone(&selector.consensus.view().ledger);
        worker.queue_changes(&ledger, inputs_changed);
        worker.dispatch(&ledger);
        worker.propose(&ledger, proved);
        worker.prove_or_propose(&ledger);
        tokio::task::yield_now().await;
    }
}

impl Worker<'_> {
    /// Queues the changed inspections, or all inspections if the criteria changed or `inputs_changed` is set. That flag
    /// means that the state of a list, a partner or the key has changed.
    fn queue_changes(&mut self, ledger: &Ledger, inputs_changed: bool) {
        if !inputs_changed && self.cursor == Some(ledger.last_command_no()) {
            return;
        }
        let active = ledger
            .selecting_rules()
            .filter(|(_, rule)| rule.is_active(ledger.now()));
        let criteria = Criteria {
            policy: ledger.policy().map(|(digest, _)| digest),
            rules: active.map(|(no, _)| no).collect(),
            lists: ledger.watch_lists().map(|record| record.list.clone()).collect(),
        };
        self.selective = ledger.is_selective();
        match self.cursor.replace(ledger.last_command_no()) {
            Some(cursor) if !inputs_changed && criteria == self.criteria => {
                ledger
                    .changed_since(cursor)
                    .for_each(|case| self.queue_if_needed(ledger, case));
            }
            _ => {
                let lists = criteria
                    .lists
                    .iter()
                    .map(|list| self.selector.lists.version_in_use(list));
                let lists: Arc<[_]> = lists
                    .filter(|(_, state)| !matches!(state, ListState::Building))
                    .collect();
                self.screenings
                    .set_lists(lists.iter().map(|(list, _)| list.clone()).collect());
                self.lists = lists;
                (self.criteria, self.generation) = (criteria, self.generation + 1);
                ledger
                    .inspections_from(InspectionNo(0))
                    .for_each(|case| self.queue_if_needed(ledger, case));
            }
        }
        self.screenings.evict_closed(ledger);
    }

    fn queue_if_needed(&mut self, ledger: &Ledger, case: &Inspection) {
        if matches!(case.stage, Stage::Announced | Stage::Seized) || ledger.defers_selection(case) {
            return;
        }
        if ledger.awaits_selection(case) {
            self.queue.push(case.no, Class::Awaiting);
        } else if self.selective || case.targeting.hold.is_some() {
            self.queue.push(case.no, Class::Recheck);
        }
    }

    /// Starts gathering inputs for queued inspections, up to the concurrency limit.
    fn dispatch(&mut self, ledger: &Ledger) {
        let started = Instant::now();
        let (log_size, mut to_read) = (ledger.log().size(), Vec::new());
        let loading = self.lists.iter().any(|(_, state)| matches!(state, ListState::Loading));
        let local_key = self.key.borrow().as_ref().map(|(public, _)| *public);
        let has_key = local_key.is_some() && local_key == ledger.draw_key().map(|key| key.public);
        let has_held_bills = held_bills::has_held_bills(ledger);
        while let Some(no) = self.queue.take(started) {
            let Some(case) = ledger.inspection(no) else {
                self.set_delayed(no, false);
                self.failing_since.remove(&no);
                self.queue.done(no);
                continue;
            };
            // Every inspection is queued again once the list or the key has loaded.
            if loading || (!has_key && ledger.draw_input(case).is_some()) {
                self.queue.done(no);
                continue;
            }
            let awaiting = ledger.awaits_selection(case);
            let ranking_policy = ranking_policy(ledger).filter(|_| awaiting);
            // A freeze releases nothing, so waiting for the profiles delays no release.
            if ranking_policy.is_some() && ledger.is_frozen() && !self.selector.indicators.is_loaded() {
                self.queue.retry(no, started + 4 * TICK_INTERVAL);
                self.queue.done(no);
                continue;
            }
            let needs = Needs {
                lists: match self.screenings.renew(case, log_size) {
                    true => Arc::default(),
                    false => Arc::clone(&self.lists),
                },
                ranking_policy,
                bill_search: has_held_bills && awaiting,
                // Partners must always be checked: an empty list of unchecked partners means that all of them responded.
                partners: ledger.has_partners(),
                awaits_selection: awaiting,
            };
            let job = Job {
                case: Arc::clone(case),
                log_size,
                generation: self.generation,
                started,
                needs,
                gathered: GatheredInputs::default(),
            };
            if !job.needs.parties() {
                self.gather(vec![(job, StoredInputs::default())]);
            } else if self.failing_since.contains_key(&no) {
                // Read alone, so that one damaged row cannot send the rest of its batch to review.
                self.reading.push(Box::pin(read_together(self.selector, vec![job])));
            } else {
                to_read.push(job);
            }
        }
        // A history may have to wait for the store to catch up, which must not delay a recheck.
        let (ranked, others): (Vec<Job>, Vec<Job>) =
            to_read.into_iter().partition(|job| job.needs.ranking_policy.is_some());
        for mut jobs in [ranked, others] {
            while !jobs.is_empty() {
                let batch = jobs.drain(..jobs.len().min(MAX_BATCH_SIZE)).collect();
                self.reading.push(Box::pin(read_together(self.selector, batch)));
            }
        }
    }

    /// Starts the rest of each job's gathering. Most jobs wait for nothing, and are ready on return.
    fn gather(&mut self, batch: Vec<(Job, StoredInputs)>) {
        let is_large = batch.len() >= BLOCKING_BATCH_THRESHOLD;
        for (job, stored) in batch {
            self.gathering.push(Box::pin(job.gather(self.selector, stored)));
        }
        match is_large {
            true => block_in_place(|| self.collect_gathered()),
            false => self.collect_gathered(),
        }
    }

    fn collect_gathered(&mut self) {
        while let Some(Some(job)) = self.gathering.next().now_or_never() {
            self.ready.push(job);
        }
    }

    /// Takes the next batch of gathered inputs. Starts proving its draws, or proposes it if it has none.
    fn prove_or_propose(&mut self, ledger: &Ledger) {
        if !self.proving.is_empty() {
            return;
        }
        let batch = self.ready.drain(..self.ready.len().min(MAX_BATCH_SIZE));
        // A job with incomplete inputs is usually retried, which would waste its proof.
        let (mut to_prove, mut others): (Vec<Job>, Vec<Job>) = batch.partition(|job| {
            !job.gathered.problems.any() && !job.gathered.lacks_history && ledger.draw_input(&job.case).is_some()
        });
        let key = self.key.borrow().clone();
        let Some((_, secret)) = key.filter(|_| !to_prove.is_empty()) else {
            others.append(&mut to_prove);
            return self.propose(ledger, others);
        };
        self.propose(ledger, others);
        let visits = Vec::from_iter(to_prove.iter().map(|job| (job.case.equipment.clone(), job.case.no)));
        let proofs = self.selector.consensus.prove_draws(secret, visits);
        self.proving.push(Box::pin(async move {
            let proofs = proofs.await;
            for (job, proof) in to_prove.iter_mut().zip(proofs) {
                job.gathered.inputs.proof = Some(proof);
            }
            to_prove
        }));
    }

    /// Proposes a batch, leaving out the inputs that are outdated or would change nothing.
    fn propose(&mut self, ledger: &Ledger, batch: Vec<Job>) {
        let is_large = batch.len() >= BLOCKING_BATCH_THRESHOLD;
        let decide = || -> (Vec<Job>, Vec<ClusterCommand>) {
            batch
                .into_iter()
                .filter_map(|job| self.build_command(ledger, job))
                .unzip()
        };
        let (jobs, commands) = if is_large { block_in_place(decide) } else { decide() };
        if !commands.is_empty() {
            let selector = self.selector;
            self.proposing.push(Box::pin(async move {
                let applied = selector.propose(commands).await;
                let applied = applied.into_iter().chain(std::iter::repeat(false));
                jobs.into_iter().zip(applied).collect()
            }));
        }
    }

    /// Builds the command for a job, or completes the job and returns `None` if there is nothing to propose.
    fn build_command(&mut self, ledger: &Ledger, job: Job) -> Option<(Job, ClusterCommand)> {
        let (case, no) = (&job.case, job.case.no);
        // The change that made the job stale has already requeued the inspection.
        if job.generation != self.generation
            || ledger.inspection(no).map(|current| current.version) != Some(case.version)
        {
            self.queue.done(no);
            return None;
        }
        let (mut inputs, awaiting) = (job.gathered.inputs.clone(), ledger.awaits_selection(case));
        let GatheredInputs {
            problems,
            lacks_history,
            has_erased_name,
            ..
        } = job.gathered;
        self.set_delayed(no, problems.slow);
        let grace_expired = if problems.failed || lacks_history && !problems.slow {
            // Measured from the end of the first failed attempt to the start of this one, so a single stall cannot use
            // up the grace period.
            let since = *self.failing_since.entry(no).or_insert_with(Instant::now);
            has_erased_name || job.started >= since + if awaiting { AWAITING_GRACE } else { RECHECK_GRACE }
        } else {
            self.failing_since.remove(&no);
            false
        };
        if problems.any() || lacks_history {
            let pause = if grace_expired && !awaiting {
                OVERDUE_RETRY_INTERVAL
            } else {
                4 * TICK_INTERVAL
            };
            self.queue.retry(no, Instant::now() + pause);
            if awaiting && !grace_expired {
                self.queue.done(no);
                return None;
            }
        }
        if problems.slow {
            inputs.hits.retain(|hit| !can_defer_hit(ledger, case, hit));
        }
        inputs.unscreened = problems.failed && grace_expired;
        if inputs.proof.is_none()
            && let Some(input) = ledger.draw_input(case)
        {
            inputs.proof = self.key.borrow().as_ref().map(|(_, secret)| secret.prove(&input));
        }
        // A container may be released on its documents alone only once the current version of every list is indexed. All
        // inspections are requeued at that point.
        let is_release = |event| {
            matches!(
                event,
                Ok(Some(Event::Selected {
                    stage: Stage::Released,
                    ..
                }))
            )
        };
        // If the unindexed list is not new, for example after a restart, every selection must wait.
        let lacks_old_list = || {
            let mut old = ledger
                .watch_lists()
                .filter(|record| ledger.now().millis_since(record.at) > NEW_LIST_GRACE_MS);
            old.any(|record| self.lists.iter().all(|(list, _)| list.name != record.list.name))
        };
        let lacks_list = awaiting && !self.lists.iter().map(|(list, _)| list).eq(&self.criteria.lists);
        if lacks_list && (lacks_old_list() || is_release(ledger.selection_for(case, &inputs))) {
            self.queue.done(no);
            return None;
        }
        if !ledger.would_select(case, &inputs) {
            self.finish(&job);
            return None;
        }
        let command = ClusterCommand::Select {
            inspection: no,
            expect: case.version,
            inputs,
        };
        Some((job, command))
    }

    fn set_delayed(&self, no: InspectionNo, is_delayed: bool) {
        self.delayed
            .send_if_modified(|all| if is_delayed { all.insert(no) } else { all.remove(&no) });
    }

    fn handle_proposal_results(&mut self, results: Vec<(Job, bool)>) {
        tasks::record_attempt(results.iter().any(|(_, applied)| *applied));
        for (job, applied) in results {
            if applied {
                self.finish(&job);
            } else {
                self.queue.retry(job.case.no, Instant::now() + TICK_INTERVAL);
                self.queue.done(job.case.no);
            }
        }
    }

    /// Completes a job whose results are all in the log.
    fn finish(&mut self, job: &Job) {
        if job.generation == self.generation && !job.needs.lists.is_empty() && !job.gathered.problems.any() {
            self.screenings.record(&job.case, job.log_size, job.gathered.has_match);
        }
        self.queue.done(job.case.no);
    }
}

/// Whether a hit can wait for a store that is being rebuilt, and so may lack its dismissal. That holds during a freeze,
/// if the container was screened against the list before the restore. Any other hit may be new.
fn can_defer_hit(ledger: &Ledger, case: &Inspection, hit: &ListHit) -> bool {
    let recovery = ledger.recovery().filter(|_| ledger.is_frozen());
    let import = ledger.watch_lists().find(|record| record.list.name == hit.list);
    let (Some(recovery), Some(import), Some(selection)) = (recovery, import, &case.targeting.selection) else {
        return false;
    };
    let is_same_version = |logged: &ListHit| (&logged.list, logged.version) == (&hit.list, hit.version);
    selection.hits().any(is_same_version) || recovery.restored_until.millis_since(import.at) > RESCREENING_MAX_MS
}

#[cfg(test)]
mod tests {
    use portcullis_domain::command::{ExternalBody, TargetingCommand};
    use portcullis_domain::evidence::Weights;
    use portcullis_domain::id::ClusterId;
    use portcullis_domain::manifest::{GoodsItem, Manifest};
    use portcullis_domain::policy::{Policy, SelectionPolicy};
    use portcullis_domain::selection::SelectionInputs;
    use portcullis_domain::selection::draw::SecretKey;
    use portcullis_domain::version::Version;
    use portcullis_driver::{LedgerDriver, build};

    use super::*;

    const HOUR_MS: u64 = 3_600_000;
    const DRAW_KEY: SecretKey = SecretKey([9; 32]);

    #[test]
    fn unlogged_hit_is_deferred_only_in_a_freeze_and_if_its_list_predates_the_backup_by_over_an_hour() {
        for (list_age_ms, is_deferred) in [(HOUR_MS, false), (HOUR_MS + 1, true)] {
            let mut driver = LedgerDriver::at_version(Version::NEWEST);
            driver.install_lanes(Vec::new()).unwrap();
            let policy = Policy {
                selection: Some(SelectionPolicy::with_budget(0)),
                ..Policy::initial()
            };
            driver.activate_policy(policy).unwrap();
            driver.set_draw_key(&DRAW_KEY, Digest([6; 32])).unwrap();
            let coffee = GoodsItem {
                description: "green coffee".into(),
                ..GoodsItem::default()
            };
            let manifest = Manifest {
                goods: vec![coffee],
                ..Manifest::default()
            };
            let announcement = build::announcement("MSKU1234565".parse().unwrap(), "T1", manifest);
            let no = driver.announce(announcement).unwrap();
            driver.record_manifest_weights(no, Weights::ZERO).unwrap();
            driver.select(no, &DRAW_KEY, SelectionInputs::default()).unwrap();
            let list = ListVersion {
                name: "un".parse().unwrap(),
                version: Digest([1; 32]),
                record: Digest([2; 32]),
                entries: 1,
                max_age_days: 7,
            };
            let hit = ListHit {
                list: list.name.clone(),
                version: list.version,
                record: Digest([3; 32]),
                score: 930,
                matcher: 1,
                exact: false,
            };
            let import = ExternalBody::Targeting(TargetingCommand::ImportList(list));
            driver.send_external("analyst", import).unwrap();
            let until = driver.ledger.now().plus_millis(list_age_ms);
            assert!(!can_defer_hit(&driver.ledger, &driver.inspection(no), &hit));

            (driver.ledger, driver.now) = (driver.ledger.clone_for_restore(), until);
            let cluster = ClusterId([0xee; 16]);
            driver
                .send_as_leader(ClusterCommand::RestoreFrozen { cluster, until })
                .unwrap();
            assert_eq!(can_defer_hit(&driver.ledger, &driver.inspection(no), &hit), is_deferred);
        }
    }
}
