//! Delivers the instruction feed to a webhook of the kind `instruction_changed`.
//!
//! Every run starts with a snapshot, so nothing depends on what an earlier leader delivered. Each attempt has current
//! values and a higher sequence than all before it, which lets the receiver drop a request that arrives late.

use std::collections::{BTreeSet, HashMap, VecDeque};
use std::sync::atomic::Ordering;
use std::time::Duration;

use portcullis_domain::id::{EntryNo, TerminalId};
use portcullis_proto::v1 as pb;
use tokio::time::timeout;

use super::Shared;
use super::message::Message;
use crate::instruction_feed::{Subscription, Update};

/// Keeps a body below the 100 kB that some web frameworks accept by default.
const INSTRUCTIONS_PER_DELIVERY: usize = 400;
/// After this many changes without a delivery, a new snapshot replaces the backlog.
const UNDELIVERED_CHANGES_MAX: usize = 100_000;
/// The feed has a heartbeat every second while there is a quorum.
const FEED_TIMEOUT: Duration = Duration::from_secs(5);

/// A webhook's position in the feed.
#[derive(Default)]
pub(super) struct InstructionSource {
    subscription: Option<Subscription>,
    terminals: Option<BTreeSet<TerminalId>>,
    backlog: Backlog,
}

/// The latest instruction of each container whose change the receiver has not acknowledged.
#[derive(Default)]
struct Backlog {
    reset: bool,
    latest: HashMap<String, pb::ContainerInstruction>,
    /// The keys of `latest`, longest waiting first.
    order: VecDeque<String>,
    log_size: u64,
    changes_since_delivery: usize,
}

impl InstructionSource {
    /// Waits for a change or heartbeat, unless there is something to deliver.
    pub(super) async fn wait(&mut self) -> Result<(), String> {
        match self.backlog.is_empty() {
            true => self.receive().await,
            false => Ok(()),
        }
    }

    /// Follows the feed for `terminals` until it reflects `log_size` entries.
    pub(super) async fn catch_up(
        &mut self,
        shared: &Shared,
        terminals: Option<&BTreeSet<TerminalId>>,
        log_size: u64,
    ) -> Result<(), String> {
        if self.subscription.is_none()
            || self.terminals.as_ref() != terminals
            || self.backlog.changes_since_delivery > UNDELIVERED_CHANGES_MAX
        {
            let subscription = Box::pin(shared.feed.subscribe(terminals.cloned(), None)).await;
            self.subscription = Some(subscription.map_err(unreadable)?);
            self.terminals = terminals.cloned();
            self.receive().await?;
        }
        while self.backlog.log_size < log_size {
            self.receive().await?;
        }
        Ok(())
    }

    async fn receive(&mut self) -> Result<(), String> {
        if let Some(subscription) = &mut self.subscription {
            let update = timeout(FEED_TIMEOUT, Box::pin(subscription.next())).await;
            match update.map_err(unreadable).and_then(|update| update.map_err(unreadable)) {
                Ok(update) => self.backlog.add(update),
                Err(error) => {
                    self.subscription = None;
                    return Err(error);
                }
            }
        }
        Ok(())
    }

    /// Builds the next attempt, if anything is undelivered. `log_size` must come from a linearizable read.
    pub(super) fn message(&self, shared: &Shared, log_size: u64) -> Result<Option<Message>, String> {
        if self.backlog.is_empty() {
            return Ok(None);
        }
        // A follower can read linearizably too, but must not number an attempt with its successor's term.
        let leadership = *shared.consensus.leadership().borrow();
        if leadership.leader != Some(shared.consensus.node()) {
            return Err("this node is no longer the leader".to_owned());
        }
        let entry = EntryNo(log_size.saturating_sub(1));
        let origin = shared
            .consensus
            .with_ledger(|ledger| ledger.webhooks().origin(entry, shared.cluster));
        let attempt = (
            leadership.term,
            shared.instruction_attempts.fetch_add(1, Ordering::Relaxed),
        );
        let data = portcullis_connect::to_json("portcullis.v1.WatchInstructionsResponse", &self.backlog.front());
        let data = data.map_err(|error| format!("the instructions cannot be encoded: {error}"))?;
        Ok(Some(Message::instructions(
            origin,
            entry,
            attempt,
            shared.port_time.now(),
            data,
        )))
    }

    /// Records that the receiver has accepted the last message.
    pub(super) fn acknowledge(&mut self) {
        self.backlog.pop_front();
    }
}

impl Backlog {
    fn is_empty(&self) -> bool {
        !self.reset && self.order.is_empty()
    }

    fn add(&mut self, update: Update) {
        match update.reset {
            true => {
                *self = Self {
                    reset: true,
                    ..Self::default()
                }
            }
            false => self.changes_since_delivery += update.instructions.len(),
        }
        self.log_size = update.log_size;
        for instruction in update.instructions {
            let container = instruction.equipment_id.clone();
            if self.latest.insert(container.clone(), instruction).is_none() {
                self.order.push_back(container);
            }
        }
    }

    fn front(&self) -> pb::WatchInstructionsResponse {
        let containers = self.order.iter().take(INSTRUCTIONS_PER_DELIVERY);
        let complete = self.order.len() <= INSTRUCTIONS_PER_DELIVERY;
        pb::WatchInstructionsResponse {
            reset: self.reset,
            instructions: containers.map(|container| self.latest[container].clone()).collect(),
            complete,
            log_size: if complete { self.log_size } else { 0 },
            ..Default::default()
        }
    }

    fn pop_front(&mut self) {
        (self.reset, self.changes_since_delivery) = (false, 0);
        for container in self.order.drain(..self.order.len().min(INSTRUCTIONS_PER_DELIVERY)) {
            self.latest.remove(&container);
        }
    }
}

fn unreadable(error: impl std::fmt::Display) -> String {
    format!("the instructions cannot be read: {error}")
}

#[cfg(test)]
mod tests {
    use pb::container_instruction::Action;

    use super::*;

    fn update(reset: bool, containers: std::ops::Range<usize>, action: Action) -> Update {
        let instruction = |number: usize| pb::ContainerInstruction {
            equipment_id: number.to_string(),
            action: action.into(),
            ..Default::default()
        };
        Update {
            reset,
            instructions: containers.map(instruction).collect(),
            log_size: 9,
            heartbeat_at_ms: None,
        }
    }

    #[test]
    fn a_long_snapshot_resets_once_and_its_later_parts_have_later_holds() {
        let (mut backlog, last) = (Backlog::default(), INSTRUCTIONS_PER_DELIVERY);
        backlog.add(update(true, 0..last + 1, Action::Leave));
        let first = backlog.front();
        assert_eq!(
            (first.reset, first.complete, first.instructions.len()),
            (true, false, last)
        );
        backlog.pop_front();
        backlog.add(update(false, 0..1, Action::Wait));
        backlog.add(update(false, last..last + 1, Action::Wait));
        let second = backlog.front();
        assert_eq!((second.reset, second.complete, second.log_size), (false, true, 9));
        let sent = second
            .instructions
            .iter()
            .map(|sent| (sent.equipment_id.parse::<usize>().unwrap(), sent.action()));
        assert_eq!(Vec::from_iter(sent), [(last, Action::Wait), (0, Action::Wait)]);
        backlog.pop_front();
        assert!(backlog.is_empty());
    }

    #[test]
    fn an_empty_snapshot_replaces_the_backlog_and_is_delivered() {
        let mut backlog = Backlog::default();
        backlog.add(update(false, 0..3, Action::Leave));
        backlog.add(update(true, 0..0, Action::Wait));
        assert!(!backlog.is_empty() && backlog.front().reset && backlog.front().instructions.is_empty());
    }
}
