//! Calls this node's model servers, with routing, metrics, a circuit breaker and an availability alarm.

mod health;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use anyhow::Context;
use futures::future::{BoxFuture, join_all};
use portcullis_actors::AlgorithmClient;
use portcullis_config::ModelServerSection;
use portcullis_consensus::Consensus;
use portcullis_detectors::algorithm::{self, Cause, Failure, Input, Model, Output};
use portcullis_domain::alarm::AlarmKey;
use portcullis_domain::command::{ClusterCommand, CommandBody};
use portcullis_domain::detail;
use portcullis_domain::id::NodeId;
use portcullis_inference::{Client, Settings};
use portcullis_ledger::Ledger;
use tokio::sync::Semaphore;
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;

use self::health::Health;
use crate::actor_ports::command_without_timestamp;
use crate::log_throttle::LogThrottle;
use crate::telemetry::metric::{MetricFamily, MetricKind};

const PROBE_INTERVAL: Duration = Duration::from_secs(2);
const WARN_INTERVAL: Duration = Duration::from_secs(60);

/// A handle to this node's model servers. Clones share state.
#[derive(Debug, Clone)]
pub struct Inference {
    shared: Arc<Shared>,
    background: bool,
}

#[derive(Debug)]
struct Shared {
    /// Each server's model names and two clients: one for lanes, one for background work, with separate concurrency
    /// limits.
    servers: Vec<(Vec<String>, [Client; 2])>,
    health: Mutex<BTreeMap<Model, Health>>,
    background_slot: Semaphore,
    warn_throttle: LogThrottle,
}

/// The client settings of a configured server.
pub fn settings(section: &ModelServerSection) -> Settings {
    Settings {
        url: section.url.clone(),
        authorities: section.authorities.clone(),
        token_file: section.token_file.clone(),
        timeout: section.timeout,
        concurrency: section.concurrency,
    }
}

impl Inference {
    /// Creates the clients without connecting, so a node can start while its model servers are down.
    ///
    /// # Errors
    /// Fails if a URL, a CA file or a token file is unusable.
    pub fn new(sections: &[ModelServerSection]) -> anyhow::Result<Self> {
        let servers = sections.iter().enumerate().map(|(index, section)| {
            let client = || Client::new(settings(section)).with_context(|| format!("model_servers[{index}]"));
            Ok((section.models.clone(), [client()?, client()?]))
        });
        let shared = Shared {
            servers: servers.collect::<anyhow::Result<_>>()?,
            health: Mutex::default(),
            background_slot: Semaphore::new(1),
            warn_throttle: LogThrottle::every(WARN_INTERVAL),
        };
        Ok(Self {
            shared: Arc::new(shared),
            background: false,
        })
    }

    /// Returns a handle for background work, which sends one request at a time.
    #[must_use]
    pub fn background(&self) -> Self {
        Self {
            background: true,
            ..self.clone()
        }
    }

    fn client(&self, model: &Model) -> Result<&Client, Failure> {
        let servers = || self.shared.servers.iter();
        let listed = servers().find(|(models, _)| models.contains(&model.name));
        // A server that lists no models is the default for all others.
        let server = listed.or_else(|| servers().find(|(models, _)| models.is_empty()));
        server
            .map(|(_, clients)| &clients[usize::from(self.background)])
            .ok_or_else(|| {
                Cause::NotConfigured.with_detail("the node has no entry for this model in [[model_servers]]")
            })
    }

    fn health(&self) -> MutexGuard<'_, BTreeMap<Model, Health>> {
        self.shared.health.lock().unwrap_or_else(PoisonError::into_inner)
    }

    async fn request(&self, model: &Model, input: &Input) -> Result<Output, Failure> {
        if self.health().get(model).is_some_and(Health::is_stalled) {
            return Err(Cause::Timeout.with_detail("not sent, because the server's health checks time out"));
        }
        self.client(model)?.infer(model, input).await
    }

    /// Probes the models that policies use and raises or clears this node's alarm, until `stop` is cancelled.
    pub async fn watch(self, node: NodeId, consensus: Consensus, stop: CancellationToken) {
        let probe_loop = async {
            loop {
                tokio::time::sleep(PROBE_INTERVAL).await;
                let models = consensus.with_ledger(|ledger| models_for(ledger, node));
                let problems = self.probe(&models).await;
                if let Some(command) = consensus.with_ledger(|ledger| alarm_change(ledger, node, &problems)) {
                    // A failed proposal is retried in the next iteration.
                    let command = command_without_timestamp(CommandBody::Cluster(command), String::new());
                    consensus.propose(vec![command]).await;
                }
            }
        };
        stop.run_until_cancelled(probe_loop).await;
    }

    /// Probes `models` and returns the unhealthy ones with their failures.
    async fn probe(&self, models: &BTreeSet<Model>) -> Vec<(Model, Failure)> {
        let probes = models
            .iter()
            .map(|model| async move { self.client(model)?.check_model_ready(model).await });
        let results = join_all(probes).await;
        let mut health = self.health();
        for (model, model_health) in health.iter_mut() {
            if !models.contains(model) {
                model_health.retire();
            }
        }
        let problems = models.iter().zip(results).filter_map(|(model, result)| {
            let health = health.entry(model.clone()).or_default();
            health.record_probe(result.err());
            Some((model.clone(), health.problem()?.clone()))
        });
        problems.collect()
    }

    /// Returns metrics for every model used since the process started.
    pub fn metrics(&self) -> [MetricFamily; 3] {
        let mut up = MetricFamily::gauge(
            "portcullis_algorithm_up",
            "1 if this node can use an external algorithm.",
        );
        let help = "Requests to an external algorithm, by outcome.";
        let mut requests = MetricFamily::counter("portcullis_algorithm_requests", help);
        let help = "Latency of successful requests to an external algorithm.";
        let mut latency = MetricFamily::new("portcullis_algorithm_duration_seconds", MetricKind::Histogram, help)
            .with_unit("seconds");
        for (model, health) in self.health().iter() {
            let labels = || vec![("model", model.name.clone()), ("version", model.version.clone())];
            if health.in_use {
                up = up.with_point(labels(), f64::from(u8::from(health.problem().is_none())));
            }
            for (outcome, count) in &health.outcomes {
                let labels = [labels(), vec![("outcome", (*outcome).to_owned())]].concat();
                requests = requests.with_point(labels, *count as f64);
            }
            latency = latency.with_histogram(labels(), health.latency.clone());
        }
        [up, requests, latency]
    }
}

impl AlgorithmClient for Inference {
    fn score<'a>(&'a self, model: &'a Model, input: &'a Input) -> BoxFuture<'a, Result<Output, Failure>> {
        Box::pin(async move {
            let _slot = match self.background {
                true => self.shared.background_slot.acquire().await.ok(),
                false => None,
            };
            let started = Instant::now();
            let result = self.request(model, input).await;
            if let Err(failure) = &result
                && let Some(suppressed) = self.shared.warn_throttle.try_acquire()
            {
                tracing::warn!(%model, %failure, more = suppressed, "an external algorithm gave no result");
            }
            let outcome = result.as_ref().map(|_| started.elapsed());
            self.health().entry(model.clone()).or_default().record_request(outcome);
            result
        })
    }
}

/// Returns the models that `node` may need. A standby needs none. Any other node needs the models of the candidate
/// policy that is being trialled, and those of the active policy if it runs lanes. Even a node with zero capacity,
/// which runs no lanes, evaluates the candidate if it is the leader.
fn models_for(ledger: &Ledger, node: NodeId) -> BTreeSet<Model> {
    if ledger.is_standby(node) {
        return BTreeSet::new();
    }
    let runs_lanes = ledger.nodes().any(|(id, record)| id == node && record.capacity > 0);
    let active = ledger.policy().map(|(_, policy)| policy).filter(|_| runs_lanes);
    let candidate = ledger
        .rollout()
        .running()
        .and_then(|run| ledger.policy_by_digest(&run.policy));
    let algorithms = active
        .into_iter()
        .chain(candidate)
        .flat_map(|policy| algorithm::configured_in(policy));
    algorithms.map(|algorithm| algorithm.model).collect()
}

fn alarm_change(ledger: &Ledger, node: NodeId, problems: &[(Model, Failure)]) -> Option<ClusterCommand> {
    let alarm = AlarmKey::Algorithm(node);
    let Some((model, failure)) = problems.first() else {
        return ledger
            .alarms()
            .is_raised(&alarm)
            .then_some(ClusterCommand::ClearAlarm { alarm });
    };
    // Another model is a new cause, but another error of the same model is not.
    let subject = detail!("model-server-unusable", node, model);
    let is_new = ledger.is_new_alarm_cause(&alarm, &subject) && !ledger.alarms().is_full();
    is_new.then(|| ClusterCommand::raise_alarm(alarm, detail!("model-server-failure", subject, cause = failure)))
}
