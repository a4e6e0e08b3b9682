//! Delivers the events of one webhook in order.
//!
//! An event is sent only after the receiver has acknowledged all earlier events, and none is skipped. If a request
//! arrives out of order, even from a former leader, it is therefore a duplicate whose id the receiver has already seen.

use std::sync::Arc;
use std::time::Duration;

use portcullis_consensus::{Consistency, View};
use portcullis_domain::backoff::Backoff;
use portcullis_domain::codec;
use portcullis_domain::event::Disclosure;
use portcullis_domain::event::{Event, Leaf};
use portcullis_domain::id::{EntryNo, InspectionNo, WebhookName};
use portcullis_domain::instruction::Instruction;
use portcullis_domain::webhook::Webhook;
use portcullis_wire::audience::{Audience, WITHHELD};
use portcullis_wire::instruction::encode_instruction;
use portcullis_wire::reader::Reader;
use portcullis_wire::recovery::mask_frozen_event;
use portcullis_wire::watch::WatchFilter;
use portcullis_wire::webhook::delivers_instructions;
use tokio::time::{Instant, sleep};

use super::instructions::InstructionSource;
use super::message::Message;
use super::sender::{Failure, Sender};
use super::{DeliveryRun, Webhooks};
use crate::closed;
use crate::custody::CustodyTracker;
use crate::log_throttle::LogThrottle;

const RETRY_BACKOFF: Backoff = Backoff::new(Duration::from_millis(250), Duration::from_secs(30));
/// Delay after reaching the end of the log, so that a worker does not wake for every commit.
const IDLE_DELAY: Duration = Duration::from_millis(20);
const MAX_BATCH_ENTRIES: usize = 256;
const HTTP_GONE: u16 = 410;

/// Delivers a webhook's events for one run, which lasts until the webhook is removed, replayed or suspended.
pub(super) struct Worker {
    webhooks: Webhooks,
    name: WebhookName,
    run_id: EntryNo,
    filter: WatchFilter,
    /// Used only by a webhook of the kind `instruction_changed`.
    instructions: Option<InstructionSource>,
    /// Tracks which terminal has each container, because that determines which events the subscriber may see.
    custody: CustodyTracker,
    sender: Sender,
    next_entry: u64,
    /// Start time of the latest attempt.
    attempt_started: Instant,
    backoff: Backoff,
    warning_throttle: LogThrottle,
}

/// The reason that a worker cannot advance past an entry.
enum DeliveryError {
    Failed(Failure),
    /// The webhook was removed, replayed or suspended.
    RunEnded,
}

impl From<String> for DeliveryError {
    fn from(reason: String) -> Self {
        Self::Failed(reason.into())
    }
}

impl Worker {
    pub(super) fn new(webhooks: &Webhooks, name: &WebhookName, webhook: &Webhook) -> Self {
        Self {
            webhooks: webhooks.clone(),
            name: name.clone(),
            run_id: webhook.run,
            filter: WatchFilter::for_kinds(&webhook.target.kinds),
            instructions: delivers_instructions(&webhook.target).then(InstructionSource::default),
            custody: CustodyTracker::new(&webhooks.0.consensus),
            sender: Sender::new(webhooks.clone()),
            next_entry: webhook.cursor.0,
            attempt_started: Instant::now(),
            backoff: RETRY_BACKOFF,
            warning_throttle: LogThrottle::every(Duration::from_secs(60)),
        }
    }

    /// Delivers events until the run ends or the receiver responds with 410 Gone.
    pub(super) async fn deliver_events(mut self) {
        let mut instructions = self.instructions.take();
        loop {
            let result = match &mut instructions {
                Some(source) => Box::pin(self.deliver_instructions(source)).await,
                None => self.deliver_batch().await,
            };

            match result {
                Ok(()) => {}
                Err(DeliveryError::RunEnded) => return,
                Err(DeliveryError::Failed(failure)) => {
                    let gone = failure.status == Some(HTTP_GONE);
                    // `more` is the number of warnings that were suppressed since the last one.
                    if let Some(more) = self.warning_throttle.try_acquire() {
                        tracing::warn!(webhook = %self.name, entry = self.next_entry, why = failure.reason, more, "a webhook delivery failed");
                    }
                    self.update_run(|run| {
                        let since = run.failing.take().map_or(self.attempt_started, |(since, _)| since);
                        (run.failing, run.receiver_gone) = (Some((since, failure.reason)), gone);
                        run.failures += 1;
                    });
                    if gone {
                        return;
                    }
                    let jittered = self.backoff.next_delay().mul_f64(rand::random_range(0.8..1.0));
                    sleep(jittered.max(failure.retry_after.unwrap_or_default())).await;
                }
            }
        }
    }

    /// Makes at most one attempt to deliver instructions.
    async fn deliver_instructions(&mut self, source: &mut InstructionSource) -> Result<(), DeliveryError> {
        let shared = Arc::clone(&self.webhooks.0);
        // The only event that passes the filter is `restored`, which must precede the new cluster's instructions.
        while shared
            .consensus
            .with_ledger(|ledger| ledger.webhooks().has_restore_from(EntryNo(self.next_entry)))
        {
            self.deliver_batch().await?;
        }
        self.attempt_started = Instant::now();
        source.wait().await?;
        let (view, webhook, reader) = self.authorize().await?;
        let log_size = view.log_size;
        drop(view);
        source.catch_up(&shared, reader.terminals(), log_size).await?;
        if let Some(message) = source.message(&shared, log_size)? {
            let sent = self.sender.send(&webhook, &message, shared.settings.timeout).await;
            sent.map_err(DeliveryError::Failed)?;
            source.acknowledge();
            self.update_run(|run| run.successes += 1);
        }
        self.next_entry = log_size;
        self.backoff.reset();
        self.update_run(|run| (run.next, run.failing, run.recovered) = (log_size, None, true));
        Ok(())
    }

    /// Returns the current ledger, the webhook and its subscriber's permissions.
    async fn authorize(&self) -> Result<(Arc<View>, Webhook, Reader), DeliveryError> {
        // Read linearizably, so that a deposed leader does not deliver based on stale grants or a stale clearance.
        let view = self.webhooks.0.consensus.read(Consistency::Lease).await;
        let view = view.map_err(|error| format!("the ledger cannot be read: {error}"))?;
        let is_current = |webhook: &&Webhook| webhook.run == self.run_id && webhook.suspended.is_none();
        let webhook = view.ledger.webhooks().get(&self.name).filter(is_current);
        let webhook = webhook.ok_or(DeliveryError::RunEnded)?.clone();
        let reader = self
            .webhooks
            .authorize_subscriber(&view.ledger, webhook.target.subscriber.as_ref())?;
        Ok((view, webhook, reader))
    }

    async fn deliver_batch(&mut self) -> Result<(), DeliveryError> {
        let (consensus, next) = (self.webhooks.0.consensus.clone(), self.next_entry);
        let mut log_size = consensus.watch_log_size();
        if *log_size.borrow() <= next {
            self.update_run(|run| run.recovered = true);
            sleep(IDLE_DELAY).await;
            log_size
                .wait_for(|size| *size > next)
                .await
                .map(drop)
                .map_err(|_| DeliveryError::RunEnded)?;
        }
        self.attempt_started = Instant::now();
        let batch = consensus.entries(next, MAX_BATCH_ENTRIES).await;
        for (entry, bytes) in batch.map_err(|error| format!("entry {next} cannot be read: {error}"))? {
            let leaf: Leaf =
                codec::from_bytes(&bytes).map_err(|error| format!("entry {entry} cannot be decoded: {error}"))?;
            self.custody.advance(EntryNo(entry), &leaf.event);
            // Pre-filter as customs, the audience with the widest access.
            let delivered = passes_prefilter(&self.filter, &leaf.event, Audience::Customs)
                && self.attempt(EntryNo(entry), &leaf).await?;
            self.next_entry = entry + 1;
            self.backoff.reset();
            self.update_run(|run| {
                (run.next, run.failing) = (entry + 1, None);
                if delivered {
                    (run.delivered_until, run.recovered) = (run.next, true);
                    run.successes += 1;
                }
            });
            tokio::task::coop::consume_budget().await;
        }
        Ok(())
    }

    /// Makes one delivery attempt. Returns `false` if the event is filtered out for this subscriber.
    async fn attempt(&mut self, entry: EntryNo, leaf: &Leaf) -> Result<bool, DeliveryError> {
        let shared = &*self.webhooks.0;
        self.attempt_started = Instant::now();
        let (view, webhook, reader) = self.authorize().await?;
        let ledger = &view.ledger;
        if !passes_prefilter(&self.filter, &leaf.event, reader.audience()) {
            return Ok(false);
        }
        let origin = ledger.webhooks().origin(entry, shared.cluster);
        // From a terminal's point of view, a release also ends when the container moves to another terminal.
        let still_released = !ledger.is_superseded_release(&leaf.event)
            && leaf.event.subjects().inspections.into_iter().any(|no| {
                let case = ledger.inspection(no);
                case.is_some_and(|case| ledger.may_leave(case) && reader.covers_terminal(&case.terminal))
            });
        let is_permit_void = match &leaf.event {
            Event::MovePermitted { inspection, .. } => {
                let permit = ledger
                    .inspection(*inspection)
                    .and_then(|case| case.visit.valid_permit(ledger.now()));
                permit.is_none_or(|permit| permit.at > leaf.at)
            }
            _ => false,
        };
        let visible_case = match leaf.event.subjects().inspections[..] {
            [no] => ledger
                .inspection(no)
                .filter(|case| reader.covers_terminal(&case.terminal)),
            _ => None,
        };
        let instruction = visible_case.and_then(|case| ledger.instruction(case, ledger.now()));
        drop(view);
        let event = self.custody.encode(&reader, entry, leaf).await;
        let mut event = event.map_err(|error| format!("the terminal of entry {entry} cannot be read: {error}"))?;
        shared
            .consensus
            .with_ledger(|ledger| mask_frozen_event(ledger, &leaf.event, &mut event));
        let matches = event.kind != WITHHELD && self.filter.matches_encoded(&event, |_| None);
        if !matches && !matches!(leaf.event, Event::Restored { .. }) {
            return Ok(false);
        }
        // An event about a container's move can also say that the container may leave. Omit that if the receiver has
        // not subscribed to the events that would report a later hold.
        event.may_leave = event
            .may_leave
            .filter(|released| !released || self.filter.includes_clearance_changes());
        let superseded =
            (event.may_leave == Some(true) && !still_released) || (is_permit_void && event.details.is_some());
        // Only a release event may carry the `Leave` instruction.
        let is_release = event.may_leave == Some(true) && !superseded;
        event.instruction = instruction
            .filter(|action| is_release || *action != Instruction::Leave)
            .map(encode_instruction);
        // Evidence after the conclusion can withdraw a release, but its event lacks the container number, so look it
        // up.
        if let (Some(_), "", Some(no)) = (event.may_leave, event.equipment_id.as_str(), event.inspections.first()) {
            let found = Box::pin(closed::load_inspection(&shared.consensus, InspectionNo(*no))).await;
            let found = found.map_err(|error| format!("the container of entry {entry} cannot be read: {error}"))?;
            event.equipment_id = found.map(|(case, _)| case.equipment.to_string()).unwrap_or_default();
        }
        let event = Box::pin(shared.personal.reveal_event_reasons(event)).await;
        let message = Message::from_event(origin, event, superseded);
        let message = message.map_err(|error| format!("entry {entry} cannot be encoded: {error}"))?;
        let sent = self.sender.send(&webhook, &message, shared.settings.timeout).await;
        sent.map(|_| true).map_err(DeliveryError::Failed)
    }

    fn update_run(&self, change: impl FnOnce(&mut DeliveryRun)) {
        if let Some(run) = self
            .webhooks
            .runs()
            .get_mut(&self.name)
            .filter(|run| run.id == self.run_id)
        {
            change(run);
        }
    }
}

/// Returns `false` for events that are never delivered, regardless of the subscriber's terminals.
fn passes_prefilter(filter: &WatchFilter, event: &Event, audience: Audience) -> bool {
    match event {
        // Delivering this event would advance the cursor and produce another such event.
        Event::WebhooksAdvanced { .. } => false,
        // The receiver may have acted on events that the backup lacks.
        Event::Restored { .. } => true,
        _ if filter.may_match_at_terminal(event) => true,
        _ => audience.disclosure(event) != Disclosure::Withheld && filter.matches(event, audience, |_| None),
    }
}

#[cfg(test)]
mod tests {
    use portcullis_domain::id::{ClusterId, Digest};

    use super::*;

    #[test]
    fn cursors_and_withheld_events_are_never_delivered_and_a_restore_always_is() {
        let (all, departures) = (WatchFilter::default(), WatchFilter::for_kinds(&["departed".to_owned()]));
        let cursors = Event::WebhooksAdvanced { cursors: Vec::new() };
        assert!(!passes_prefilter(&all, &cursors, Audience::Customs));
        let key = Event::DrawKeySet {
            public: [1; 32],
            secret: Digest([2; 32]),
        };
        assert!(passes_prefilter(&all, &key, Audience::Customs) && !passes_prefilter(&all, &key, Audience::Logistics));
        assert!(!passes_prefilter(&departures, &key, Audience::Customs));
        let restored = Event::Restored {
            cluster: ClusterId([1; 16]),
            former: ClusterId([2; 16]),
            size: 3,
            root: Digest([4; 32]),
        };
        assert!(passes_prefilter(&departures, &restored, Audience::Logistics));
    }
}
