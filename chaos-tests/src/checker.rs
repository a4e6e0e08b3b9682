//! Checks the clients' history against the log. After each fault it reads the new entries, retries requests, and reports the
//! violated invariants.

use std::time::Duration;

use futures::StreamExt as _;
use portcullis_proto::v1 as pb;
use rand::RngExt as _;
use rand_chacha::ChaCha8Rng;

use crate::cluster::Cluster;
use crate::load::LoadGenerator;
use crate::oracle::{Oracle, Violation};
use crate::write::CallOutcome;

const CONCURRENT_RETRIES: usize = 32;
/// Number of older writes to retry after each fault.
const OLD_WRITES_TO_RETRY: usize = 16;

/// The writing clients, and the oracle that checks their responses.
pub struct Checker {
    load: LoadGenerator,
    oracle: Oracle,
    timeout: Duration,
}

impl Checker {
    /// Creates a checker. `timeout` applies to each request and to waiting for the nodes to converge.
    pub fn new(load: LoadGenerator, timeout: Duration) -> Self {
        Self {
            load,
            oracle: Oracle::default(),
            timeout,
        }
    }

    /// Returns the load generator.
    pub fn load(&self) -> &LoadGenerator {
        &self.load
    }

    /// The number of log entries read.
    pub fn log_size(&self) -> u64 {
        self.oracle.size()
    }

    /// Reads one node's new entries up to `head`, or its whole log if `reread` is set, and compares them with the
    /// clients' history.
    ///
    /// # Errors
    /// Fails if the chosen node does not respond.
    pub async fn check_log(
        &mut self,
        cluster: &Cluster,
        head: &pb::GetHeadResponse,
        reread: bool,
        rng: &mut ChaCha8Rng,
    ) -> anyhow::Result<Vec<Violation>> {
        let node = cluster.random_node(rng).channel.clone();
        self.oracle.read_up_to(&node, head).await?;
        if reread {
            self.oracle.read_again(&node).await?;
        }
        Ok(self.oracle.check(&self.load.journal()))
    }

    /// Retries writes to check idempotency, and returns the violations found so far.
    ///
    /// From serial number `first_serial` on, retries every acknowledged write and half of the writes with an unknown
    /// outcome. Also retries a random sample of older acknowledged writes.
    ///
    /// # Errors
    /// Fails if the history cannot be written.
    pub async fn check_retries(&mut self, first_serial: u64, rng: &mut ChaCha8Rng) -> anyhow::Result<Vec<Violation>> {
        let writes_to_retry: Vec<(u64, CallOutcome)> = {
            let journal = self.load.journal();
            let old = (0..OLD_WRITES_TO_RETRY).filter_map(|_| {
                let serial = (first_serial > 0).then(|| rng.random_range(0..first_serial))?;
                journal.outcomes().get_key_value(&serial)
            });
            let old: Vec<_> = old
                .filter(|(_, outcome)| matches!(outcome, CallOutcome::Applied(_)))
                .collect();
            let new = journal
                .outcomes()
                .range(first_serial..)
                .filter(|(serial, outcome)| match outcome {
                    CallOutcome::Applied(_) => true,
                    // Writes with an odd serial number stay unknown for ever, as with a client that never retries.
                    CallOutcome::Unknown => *serial % 2 == 0,
                    CallOutcome::Refused(_) => false,
                });
            let all = old.into_iter().chain(new);
            all.map(|(serial, outcome)| (*serial, outcome.clone())).collect()
        };
        self.retry(writes_to_retry).await?;
        Ok(self.oracle.violations().to_vec())
    }

    /// Reads every node's whole log, and retries every acknowledged write.
    ///
    /// # Errors
    /// Fails if the nodes do not agree in time, a node does not respond, or the history cannot be written.
    pub async fn final_check(&mut self, cluster: &mut Cluster) -> anyhow::Result<Vec<Violation>> {
        let applied: Vec<(u64, CallOutcome)> = self
            .load
            .journal()
            .outcomes()
            .iter()
            .filter(|(_, outcome)| matches!(outcome, CallOutcome::Applied(_)))
            .map(|(serial, outcome)| (*serial, outcome.clone()))
            .collect();
        self.retry(applied).await?;
        let head = cluster.wait_for_convergence(self.timeout).await?;
        for (index, node) in cluster.nodes.values().enumerate() {
            match index {
                0 => self.oracle.read_up_to(&node.channel, &head).await?,
                _ => self.oracle.read_again(&node.channel).await?,
            }
        }
        Ok(self.oracle.check(&self.load.journal()))
    }

    async fn retry(&mut self, writes: Vec<(u64, CallOutcome)>) -> anyhow::Result<()> {
        let load = &self.load;
        let timeout = self.timeout;
        let mut responses = futures::stream::iter(writes)
            .map(|(serial, outcome)| async move { (serial, outcome, load.retry(serial, timeout).await) })
            .buffer_unordered(CONCURRENT_RETRIES);
        while let Some((serial, original, retried)) = responses.next().await {
            if original == CallOutcome::Unknown && matches!(retried, CallOutcome::Applied(_)) {
                load.journal().record(serial, retried)?;
            } else {
                self.oracle.check_retry(serial, &original, &retried);
            }
        }
        Ok(())
    }
}
