//! Webhook delivery. On the leader, one worker for each webhook sends events in order; a supervisor commits their cursors and
//! raises their alarms. `docs/adr/webhooks.md` explains the design.

mod instructions;
mod message;
mod sender;
mod supervisor;
mod worker;

use std::collections::BTreeMap;
use std::sync::atomic::AtomicU64;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use portcullis_config::{NodeConfig, WebhooksSection};
use portcullis_consensus::Consensus;
use portcullis_domain::access::Name;
use portcullis_domain::id::{ClusterId, EntryNo, WebhookName};
use portcullis_domain::webhook::Webhook;
use portcullis_ledger::Ledger;
use portcullis_proto::v1 as pb;
use portcullis_wire::audience::Audience;
use portcullis_wire::reader::Reader;
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;

use self::message::Message;
use self::sender::Sender;
use crate::access::granted_read_permissions;
use crate::access::methods::{self, Callers};
use crate::clock::PortTime;
use crate::instruction_feed::InstructionFeed;
use crate::personal::PersonalData;
use crate::tasks::{Tasks, supervise, while_leader};
use crate::telemetry::metric::MetricFamily;

/// A handle to this node's webhook delivery. Clones share state.
#[derive(Clone)]
pub(crate) struct Webhooks(Arc<Shared>);

struct Shared {
    cluster: ClusterId,
    settings: WebhooksSection,
    /// True if the node has a TLS certificate.
    enforces_roles: bool,
    consensus: Consensus,
    personal: PersonalData,
    port_time: PortTime,
    feed: InstructionFeed,
    /// Numbers the deliveries of instructions, across runs. Starts from the clock, because a restarted leader can keep
    /// its term.
    instruction_attempts: AtomicU64,
    /// Empty unless this node is the leader.
    runs: Mutex<BTreeMap<WebhookName, DeliveryRun>>,
}

/// The delivery progress of one webhook's worker on the leader.
#[derive(Debug, Clone)]
pub(crate) struct DeliveryRun {
    /// The value of `Webhook::run` when the worker started. A replay changes that value, which ends this run.
    pub(crate) id: EntryNo,
    /// The first entry that is neither delivered nor filtered out.
    pub(crate) next: u64,
    /// While the event at `next` is failing: the time of the first attempt, and the latest error.
    pub(crate) failing: Option<(Instant, String)>,
    /// The entry after the last event that was delivered.
    delivered_until: u64,
    /// Set once the worker has delivered an event or reached the end of the log, so an alarm raised by an earlier
    /// leader can be cleared.
    recovered: bool,
    /// The receiver responded with 410 Gone.
    receiver_gone: bool,
    successes: u64,
    failures: u64,
}

impl Webhooks {
    /// Spawns the task that delivers events while this node is the leader.
    pub(crate) fn start(
        cluster: ClusterId,
        config: &NodeConfig,
        (consensus, feed): (&Consensus, &InstructionFeed),
        personal: &PersonalData,
        port_time: &PortTime,
        tasks: &Tasks,
        stop: &CancellationToken,
    ) -> Self {
        let webhooks = Self(Arc::new(Shared {
            cluster,
            settings: config.webhooks.clone(),
            enforces_roles: config.tls.is_some(),
            consensus: consensus.clone(),
            personal: personal.clone(),
            port_time: port_time.clone(),
            feed: feed.clone(),
            instruction_attempts: AtomicU64::new(port_time.unix_ms().saturating_mul(1000)),
            runs: Mutex::default(),
        }));
        supervise!(tasks, "webhooks", stop, [webhooks], async move {
            let (webhooks, consensus) = (&webhooks, &webhooks.0.consensus);
            while_leader(
                consensus.node(),
                consensus.leadership(),
                &stop,
                |term_ended| async move {
                    term_ended
                        .run_until_cancelled(Box::pin(supervisor::run_term(webhooks)))
                        .await;
                    webhooks.runs().clear();
                },
            )
            .await;
        });
        webhooks
    }

    fn runs(&self) -> MutexGuard<'_, BTreeMap<WebhookName, DeliveryRun>> {
        self.0.runs.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Returns a webhook's current run, if its worker is on this node.
    pub(crate) fn current_run(&self, name: &WebhookName, webhook: &Webhook) -> Option<DeliveryRun> {
        self.runs().get(name).filter(|run| run.id == webhook.run).cloned()
    }

    /// Returns the subscriber's read permissions, exactly as for a `Watch` call, or the reason that access is denied.
    pub(crate) fn authorize_subscriber(&self, ledger: &Ledger, subscriber: Option<&Name>) -> Result<Reader, String> {
        let Some(name) = subscriber else {
            let reason =
                "a cluster with TLS needs a subscriber, whose roles decide what is delivered, such as system/tos-1";
            return (!self.0.enforces_roles)
                .then(|| Audience::Logistics.into())
                .ok_or_else(|| reason.to_owned());
        };
        let allowed_roles = match methods::allowed_callers("/portcullis.v1.InspectionService/Watch") {
            Some(Callers::Roles(roles)) => roles,
            _ => &[],
        };
        if ledger.grant_for(name, allowed_roles, None).is_none() {
            return Err(format!(
                "{name} has no role that may follow events; grant one, such as `system`, with `portcullis access grant`"
            ));
        }
        let reader = granted_read_permissions(ledger, name);
        Ok(match self.0.enforces_roles {
            true => reader,
            false => reader.audience().into(),
        })
    }

    /// Sends one test event from this node.
    pub(crate) async fn send_test(
        &self,
        ledger: &Ledger,
        name: &WebhookName,
        webhook: &Webhook,
        max_timeout: Duration,
    ) -> pb::TestWebhookResponse {
        let shared = &*self.0;
        let message = Message::test_event(shared.cluster, name, shared.port_time.now(), rand::random());
        let timeout = max_timeout.min(shared.settings.timeout);
        let sent = Sender::new(self.clone()).send(webhook, &message, timeout).await;
        let (http_status, problem) = match sent {
            Ok(status) => {
                let role_error = self
                    .authorize_subscriber(ledger, webhook.target.subscriber.as_ref())
                    .err();
                (
                    Some(status),
                    webhook
                        .suspended
                        .map(|suspension| suspension.explain(name))
                        .or(role_error),
                )
            }
            Err(failure) => (failure.status, Some(failure.reason)),
        };
        pb::TestWebhookResponse {
            ok: problem.is_none(),
            http_status: http_status.map(u32::from),
            problem: problem.unwrap_or_default(),
            node: shared.consensus.node(),
            id: message.id,
        }
    }

    /// Returns the webhook metrics, which have values only on the leader.
    pub(crate) fn metrics(&self) -> [MetricFamily; 3] {
        let log_size = *self.0.consensus.watch_log_size().borrow();
        let help = "Log entries that a webhook has yet to deliver or filter out.";
        let mut lag = MetricFamily::gauge("portcullis_webhook_lag_entries", help);
        let help = "Time for which the next delivery of a webhook has been failing.";
        let mut failing = MetricFamily::gauge("portcullis_webhook_failing_seconds", help).with_unit("seconds");
        let mut attempts = MetricFamily::counter(
            "portcullis_webhook_attempts",
            "Delivery attempts of a webhook, by outcome.",
        );
        for (name, run) in self.runs().iter() {
            let labels = || vec![("webhook", name.to_string())];
            lag = lag.with_point(labels(), log_size.saturating_sub(run.next) as f64);
            let seconds = run.failing.as_ref().map(|(since, _)| since.elapsed().as_secs_f64());
            failing = failing.with_point(labels(), seconds.unwrap_or(0.0));
            for (outcome, count) in [("ok", run.successes), ("failed", run.failures)] {
                attempts =
                    attempts.with_point([labels(), vec![("outcome", outcome.to_owned())]].concat(), count as f64);
            }
        }
        [lag, failing, attempts]
    }
}
