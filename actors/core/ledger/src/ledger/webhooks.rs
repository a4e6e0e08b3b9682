//! Manages webhook subscriptions and their delivery cursors. A cursor never advances past an undelivered entry.

use portcullis_domain::access::NameKind;
use portcullis_domain::alarm::AlarmKey;
use portcullis_domain::command::WebhookCommand;
use portcullis_domain::detail::Detail;
use portcullis_domain::event::Event;
use portcullis_domain::id::{ClusterId, EntryNo, Timestamp, WebhookName};
use portcullis_domain::outcome::{Answer, Refusal, RefusalReason};
use portcullis_domain::transitions::LogPosition;
use portcullis_domain::webhook::{
    OVERLAP_MAX_MS, Progress, Restore, Suspension, Target, URL_MAX, WEBHOOKS_MAX, Webhook, WebhookChange, Webhooks,
};

use super::{Decision, Ledger};

fn invalid<T>(field: &str, detail: Detail) -> Result<T, Refusal> {
    Err(Refusal::typed(RefusalReason::InvalidArgument, field, detail))
}

impl Ledger {
    /// Returns all webhooks.
    pub fn webhooks(&self) -> &Webhooks {
        &self.webhooks
    }

    /// Returns the webhook with this name.
    ///
    /// # Errors
    /// Fails if there is no such webhook.
    pub fn require_webhook(&self, name: &WebhookName) -> Result<&Webhook, Refusal> {
        self.webhooks.get(name).ok_or_else(|| {
            let detail = detail!("webhook-unknown", name);
            Refusal::typed(RefusalReason::UnknownWebhook, "name", detail)
        })
    }

    /// Whether a logged event is a release that no longer applies, because the container was blocked again or its visit
    /// has ended.
    pub fn is_superseded_release(&self, event: &Event) -> bool {
        let is_still_released = |no| self.inspection(no).is_some_and(|case| self.may_leave(case));
        event.clearance_change() == Some(true) && !event.subjects().inspections.into_iter().any(is_still_released)
    }

    pub(super) fn decide_webhook(&self, name: WebhookName, command: WebhookCommand) -> Result<Decision, Refusal> {
        let change = match command {
            WebhookCommand::Add { target, secret, from } => {
                self.check_new_webhook(&name, &target)?;
                WebhookChange::Added { target, secret, from }
            }
            WebhookCommand::Remove => {
                self.require_webhook(&name)?;
                WebhookChange::Removed
            }
            WebhookCommand::Replay { from } => {
                let webhook = self.require_webhook(&name)?;
                let from = from.map_or(webhook.cursor, |from| from.min(webhook.cursor));
                // The receiver could not deduplicate events from before the subscription, and would act on them out of
                // order.
                if from < webhook.first {
                    let detail = detail!("webhook-before-start", name, entry = webhook.first);
                    return invalid("from_entry", detail);
                }
                WebhookChange::Replayed { from }
            }
            WebhookCommand::RotateSecret { secret, overlap_ms } => {
                self.require_webhook(&name)?;
                if overlap_ms > OVERLAP_MAX_MS {
                    return invalid("overlap_ms", detail!("webhook-overlap-too-long"));
                }
                let until = Timestamp(self.now.0.saturating_add(overlap_ms));
                WebhookChange::SecretRotated { secret, until }
            }
        };
        Decision::event(Event::WebhookChanged { name, change })
    }

    fn check_new_webhook(&self, name: &WebhookName, target: &Target) -> Result<(), Refusal> {
        let is_allowed = |byte: u8| byte.is_ascii_alphanumeric() || b"-_.".contains(&byte);
        if !name.as_str().bytes().all(is_allowed) {
            return invalid("name", detail!("webhook-name-invalid"));
        }
        if self.webhooks.get(name).is_some() {
            return invalid("name", detail!("webhook-exists", name));
        }
        if target.url.len() > URL_MAX {
            return invalid("target.url", detail!("text-too-long", max_bytes = URL_MAX));
        }
        // Two webhooks with the same URL would interleave their deliveries.
        if let Some((other, _)) = self
            .webhooks
            .iter()
            .find(|(_, webhook)| webhook.target.url == target.url)
        {
            return invalid("target.url", detail!("webhook-url-taken", other));
        }
        let kind = target.subscriber.as_ref().map(|name| name.kind);
        if matches!(kind, Some(NameKind::Node | NameKind::Device)) {
            return invalid("target.subscriber", detail!("webhook-owner-invalid"));
        }
        if self.webhooks.by_name.len() >= WEBHOOKS_MAX {
            let detail = detail!("webhooks-limit", max = WEBHOOKS_MAX);
            return Err(Refusal::typed(RefusalReason::TooMany, "name", detail));
        }
        Ok(())
    }

    /// Advances the delivery cursors. Ignores progress that is not ahead of the cursor, or that is from an earlier
    /// delivery run. A new run starts whenever a webhook is added or replayed.
    pub(super) fn advance_webhooks(&self, progress: &[Progress]) -> Result<Decision, Refusal> {
        let new_cursor = |(name, webhook): (&WebhookName, &Webhook)| {
            let updates = progress
                .iter()
                .filter(|update| update.name == *name && update.run == webhook.run);
            let next = updates.map(|update| update.next).max()?;
            (webhook.cursor < next).then(|| (name.clone(), next))
        };
        let cursors = Vec::from_iter(self.webhooks.iter().filter_map(new_cursor));
        match cursors.is_empty() {
            true => Decision::no_change(Answer::Done),
            false => Decision::event(Event::WebhooksAdvanced { cursors }),
        }
    }

    pub(super) fn suspend_webhook(&self, name: &WebhookName, delivery_run: EntryNo) -> Result<Decision, Refusal> {
        match self.webhooks.get(name) {
            Some(webhook) if webhook.run == delivery_run && webhook.suspended.is_none() => {
                Decision::event(Event::WebhookChanged {
                    name: name.clone(),
                    change: WebhookChange::Suspended,
                })
            }
            _ => Decision::no_change(Answer::Done),
        }
    }

    pub(super) fn evolve_webhook(&mut self, position: LogPosition, name: WebhookName, change: WebhookChange) {
        let webhooks = &mut self.webhooks.by_name;
        match change {
            WebhookChange::Added { target, secret, from } => {
                let first = from.unwrap_or(EntryNo(position.entry.0 + 1));
                let webhook = Webhook {
                    target,
                    secret,
                    previous: None,
                    first,
                    cursor: first,
                    run: position.entry,
                    suspended: None,
                };
                webhooks.insert(name, webhook);
            }
            WebhookChange::Removed => {
                webhooks.remove(&name);
                self.alarms.remove(&AlarmKey::Webhook(name));
            }
            WebhookChange::Replayed { from } => {
                if let Some(webhook) = webhooks.get_mut(&name) {
                    (webhook.cursor, webhook.run) = (from, position.entry);
                    // A replay resolves the suspension alarm.
                    if webhook.suspended.take().is_some() {
                        self.alarms.remove(&AlarmKey::Webhook(name));
                    }
                }
            }
            WebhookChange::SecretRotated { secret, until } => {
                if let Some(webhook) = webhooks.get_mut(&name) {
                    let replaced = std::mem::replace(&mut webhook.secret, secret);
                    webhook.previous = (position.at < until).then_some((replaced, until));
                }
            }
            WebhookChange::Suspended => self.apply_webhook_suspension(position, name, Suspension::Gone),
        }
    }

    pub(super) fn evolve_webhook_cursors(&mut self, cursors: Vec<(WebhookName, EntryNo)>) {
        for (name, next) in cursors {
            if let Some(webhook) = self.webhooks.by_name.get_mut(&name) {
                webhook.cursor = next;
            }
        }
    }

    /// Records a restore from a backup of cluster `former`, and suspends all webhooks.
    pub(super) fn suspend_webhooks_after_restore(&mut self, position: LogPosition, former: ClusterId) {
        let (entry, at) = (position.entry, position.at);
        self.webhooks.restores.push_back(Restore { entry, at, former });
        for name in Vec::from_iter(self.webhooks.by_name.keys().cloned()) {
            self.apply_webhook_suspension(position, name, Suspension::Restored);
        }
    }

    fn apply_webhook_suspension(&mut self, position: LogPosition, name: WebhookName, cause: Suspension) {
        if let Some(webhook) = self.webhooks.by_name.get_mut(&name) {
            webhook.suspended = Some(cause);
            let (detail, alarm) = (cause.detail(&name), AlarmKey::Webhook(name));
            // Remove any existing alarm first. It may be an acknowledged alarm about stalled deliveries, which would
            // hide that deliveries are now no longer retried.
            self.alarms.remove(&alarm);
            self.raise_or_renew_alarm(alarm, position.entry, position.at, detail);
        }
    }
}
