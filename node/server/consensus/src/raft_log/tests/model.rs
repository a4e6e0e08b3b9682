//! A model-based test of the Raft log across clean restarts and crashes.
//!
//! The model lists every state since the last acknowledged write. After a crash, the log must be in one of those
//! states. It must therefore hold a prefix of the requested changes that includes all acknowledged ones.

use openraft::storage::RaftLogStorage;
use proptest::prelude::*;

use super::{LogContents, PendingAppend, append, entry, open, read_contents};
use crate::raft_log::LogStore;
use crate::raft_log::record::Record;
use crate::raft_log::types::{Vote, log_id};
use crate::simulated_storage::{DiskCall, SimulatedDisk};

#[derive(Debug, Clone)]
enum Step {
    Append {
        count: u64,
        bytes: usize,
        wait: bool,
    },
    /// The argument selects an entry, as a fraction `n / 256` of the current log.
    Truncate(u8),
    Purge(u8),
    PurgePastEnd,
    Vote,
    Committed(u8),
    Yield,
    Reopen,
    Crash {
        seed: u64,
        /// The kind of disk call that fails before the crash, and how many such calls succeed first.
        fail: Option<(DiskCall, u64)>,
        count: u64,
        bytes: usize,
    },
}

fn step() -> impl Strategy<Value = Step> {
    let bytes = prop_oneof![4 => 0_usize..300, 1 => 300_usize..6000];
    let call = prop_oneof![Just(DiskCall::Write), Just(DiskCall::Sync), Just(DiskCall::SyncDir)];
    prop_oneof![
        8 => (1_u64..12, bytes.clone(), any::<bool>()).prop_map(|(count, bytes, wait)| Step::Append { count, bytes, wait }),
        2 => any::<u8>().prop_map(Step::Truncate),
        3 => any::<u8>().prop_map(Step::Purge),
        1 => Just(Step::PurgePastEnd),
        2 => Just(Step::Vote),
        2 => any::<u8>().prop_map(Step::Committed),
        1 => Just(Step::Yield),
        1 => Just(Step::Reopen),
        3 => (any::<u64>(), prop::option::of((call, 0_u64..6)), 1_u64..30, bytes)
            .prop_map(|(seed, fail, count, bytes)| Step::Crash { seed, fail, count, bytes }),
    ]
}

struct Harness {
    disk: SimulatedDisk,
    log: LogStore,
    /// The states allowed after a crash, oldest first.
    states: Vec<LogContents>,
    /// Number of states dropped from `states` because a later state was acknowledged.
    dropped_states: usize,
    /// Appends that have not been awaited yet. Each is paired with the sequence number of the state that it produces,
    /// counting the dropped states.
    pending: Vec<(usize, PendingAppend)>,
    term: u64,
    committed: Option<u64>,
}

impl Harness {
    fn current(&self) -> &LogContents {
        self.states.last().unwrap()
    }

    fn change(&mut self, change: impl FnOnce(&mut LogContents)) {
        let mut next = self.current().clone();
        change(&mut next);
        self.states.push(next);
    }

    /// Marks state `number` as durable, which rules out all earlier states.
    fn acknowledge(&mut self, number: usize) {
        if number > self.dropped_states {
            self.states.drain(..number - self.dropped_states);
            self.dropped_states = number;
        }
    }

    fn current_state_number(&self) -> usize {
        self.dropped_states + self.states.len() - 1
    }

    /// Returns the index of the entry at `fraction / 256` of the log, or `None` if the log is empty.
    fn index_at(&self, fraction: u8) -> Option<u64> {
        let entries = &self.current().entries;
        let at = entries.len() * usize::from(fraction) / 256;
        entries.get(at).map(|(id, _)| id.index)
    }

    async fn append(&mut self, count: u64, bytes: usize) -> Option<PendingAppend> {
        let next = self.current().last.map_or(0, |id| id.index + 1);
        let entries: Vec<_> = (next..next + count)
            .map(|index| entry(self.term, index, bytes))
            .collect();
        let appended = append(&mut self.log, entries.clone()).await;
        for entry in entries {
            self.change(|contents| {
                contents.last = Some(entry.log_id);
                contents
                    .entries
                    .push((entry.log_id, Record::from_payload(&entry.payload)));
            });
        }
        appended.ok()
    }

    fn poll_pending(&mut self) {
        let mut acknowledged = 0;
        self.pending
            .retain_mut(|(number, appended)| match appended.try_result() {
                None => true,
                Some(result) => {
                    if result.is_ok() {
                        acknowledged = acknowledged.max(*number);
                    }
                    false
                }
            });
        self.acknowledge(acknowledged);
    }

    async fn apply_step(&mut self, step: Step) {
        match step {
            Step::Append { count, bytes, wait } => {
                let appended = self.append(count, bytes).await.unwrap();
                let number = self.current_state_number();
                if wait {
                    appended.durable().await.unwrap();
                    self.acknowledge(number);
                } else {
                    self.pending.push((number, appended));
                }
            }
            Step::Truncate(fraction) => {
                if let Some(index) = self.index_at(fraction) {
                    let first = self.current().entries[0].0.index;
                    let after = match index == first {
                        true => self.current().purged,
                        false => Some(self.current().entries[(index - first - 1) as usize].0),
                    };
                    self.log.truncate_after(after).await.unwrap();
                    self.change(|contents| {
                        contents.entries.truncate((index - first) as usize);
                        contents.last = after;
                    });
                    self.term += 1;
                }
            }
            Step::Purge(fraction) => {
                if let Some(index) = self.index_at(fraction) {
                    let first = self.current().entries[0].0.index;
                    let upto = self.current().entries[(index - first) as usize].0;
                    self.log.purge(upto).await.unwrap();
                    self.change(|contents| {
                        contents.entries.drain(..=(index - first) as usize);
                        contents.purged = Some(upto);
                    });
                }
            }
            Step::PurgePastEnd => {
                let upto = log_id(self.term, 1, self.current().last.map_or(3, |id| id.index + 3));
                self.log.purge(upto).await.unwrap();
                self.change(|contents| {
                    contents.entries.clear();
                    (contents.purged, contents.last) = (Some(upto), Some(upto));
                });
            }
            Step::Vote => {
                self.term += 1;
                let vote = Vote::new(self.term, 1);
                self.change(|contents| contents.vote = Some(vote));
                self.log.save_vote(&vote).await.unwrap();
                self.acknowledge(self.current_state_number());
            }
            Step::Committed(fraction) => {
                if let Some(index) = self.index_at(fraction) {
                    let first = self.current().entries[0].0.index;
                    let id = self.current().entries[(index - first) as usize].0;
                    self.log.save_committed(Some(id)).await.unwrap();
                    self.committed = self.committed.max(Some(index));
                }
            }
            Step::Yield => tokio::task::yield_now().await,
            Step::Reopen => {
                self.log.close().await;
                self.acknowledge(self.current_state_number());
                self.pending.clear();
                self.log = open(&self.disk).unwrap();
            }
            Step::Crash {
                seed,
                fail,
                count,
                bytes,
            } => {
                match fail {
                    Some((call, after)) => {
                        self.disk.fail(call, after, 5);
                        let number = self.current_state_number() + count as usize;
                        if let Some(appended) = self.append(count, bytes).await
                            && appended.durable().await.is_ok()
                        {
                            self.acknowledge(number);
                        }
                    }
                    // Crash while the append is queued but not yet written.
                    None => drop(self.append(count, bytes).await),
                }
                self.poll_pending();
                self.pending.clear();
                self.disk.crash(seed);
                self.log = open(&self.disk).unwrap();
                let found = read_contents(&mut self.log).await;
                let matching_state = self.states.iter().position(|state| *state == found);
                assert!(
                    matching_state.is_some(),
                    "found {found:#?}\nwhich is none of {:#?}",
                    self.states
                );
                self.states = vec![found];
                self.dropped_states = 0;
                self.term += 1;
            }
        }
        self.poll_pending();
        let found = read_contents(&mut self.log).await;
        assert_eq!(&found, self.current());
        let committed = self.log.read_committed().await.unwrap().map(|id| id.index);
        assert!(committed <= self.committed);
    }
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 150, failure_persistence: None, ..ProptestConfig::default() })]
    #[test]
    fn log_matches_model_across_restarts_and_crashes(
        steps in prop::collection::vec(step(), 1..60)
    ) {
        let runtime = tokio::runtime::Builder::new_current_thread().enable_time().build().unwrap();
        runtime.block_on(async {
            let disk = SimulatedDisk::default();
            let mut harness = Harness {
                log: open(&disk).unwrap(),
                disk,
                states: vec![LogContents::default()],
                dropped_states: 0,
                pending: Vec::new(),
                term: 1,
                committed: None,
            };
            for step in steps {
                harness.apply_step(step).await;
            }
        });
    }
}
