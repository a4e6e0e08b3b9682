//! Checks the clients' history against the log. After each fault it reads the new entries, retries requests, and reports the
//! violated invariants.

use std::time::Duration;

use futures::StreamExt as _;
use portcullis_proto::v1 as pb;
use rand::RngExt as _;
use rand_chacha::ChaCha8Rng;

use crate::cluster::Cluster;
use crate::load::Load;
use crate::oracle::{Oracle, Violation};
use crate::write::Told;

const CONCURRENT_RETRIES: usize = 32;
/// Number of older writes to retry after each fault.
const OLD_WRITES: usize = 16;

/// The writing clients, and the oracle that checks their responses.
pub struct Checker {
    load: Load,
    oracle: Oracle,
    within: Duration,
}

impl Checker {
    /// Creates a checker. `timeout` applies to each request and to waiting for the nodes to converge.
    pub fn new(load: Load, within: Duration) -> Self {
        Self {
            load,
            oracle: Oracle::default(),
            within,
        }
    }

    /// Returns the load generator.
    pub fn load(&self) -> &Load {
        &self.load
    }

    /// The number of log entries read.
    pub fn size(&self) -> u64 {
        self.oracle.size()
    }

    /// Reads one node's new entries up to `head`, or its whole log if `reread` is set, and compares them with the
    /// clients' history.
    ///
    /// # Errors
    /// Fails if the chosen node does not respond.
    pub async fn judge(
        &mut self,
        cluster: &Cluster,
        head: &pb::GetHeadResponse,
        again: bool,
        rng: &mut ChaCha8Rng,
    ) -> anyhow::Result<Vec<Violation>> {
        let node = cluster.any(rng).channel.clone();
        self.oracle.follow(&node, head).await?;
        if again {
            self.oracle.read_again(&node).await?;
        }
        Ok(self.oracle.judge(&self.load.account()))
    }

    /// Retries the acknowledged writes from `first_serial` on, half of those with an unknown outcome, and some older
    /// writes. Returns the violations found so far.
    ///
    /// # Errors
    /// Fails if the history cannot be written.
    pub async fn repeat(&mut self, before: u64, rng: &mut ChaCha8Rng) -> anyhow::Result<Vec<Violation>> {
        let chosen: Vec<(u64, Told)> = {
            let account = self.load.account();
            let old = (0..OLD_WRITES).filter_map(|_| {
                let serial = (before > 0).then(|| rng.random_range(0..before))?;
                account.told().get_key_value(&serial)
            });
            let old: Vec<_> = old.filter(|(_, told)| matches!(told, Told::Applied(_))).collect();
            let new = account.told().range(before..).filter(|(serial, told)| match told {
                Told::Applied(_) => true,
                // The other half stays unknown for ever, as with a client that never retries.
                Told::Unknown => *serial % 2 == 0,
                Told::Refused(_) => false,
            });
            let all = old.into_iter().chain(new);
            all.map(|(serial, told)| (*serial, told.clone())).collect()
        };
        self.retry(chosen).await?;
        Ok(self.oracle.met().to_vec())
    }

    /// Reads every node's whole log, and retries every acknowledged write.
    ///
    /// # Errors
    /// Fails if the nodes do not agree in time, a node does not respond, or the history cannot be written.
    pub async fn whole(&mut self, cluster: &mut Cluster) -> anyhow::Result<Vec<Violation>> {
        let applied: Vec<(u64, Told)> = self
            .load
            .account()
            .told()
            .iter()
            .filter(|(_, told)| matches!(told, Told::Applied(_)))
            .map(|(serial, told)| (*serial, told.clone()))
            .collect();
        self.retry(applied).await?;
        let head = cluster.agree(self.within).await?;
        for (at, node) in cluster.nodes.values().enumerate() {
            match at {
                0 => self.oracle.follow(&node.channel, &head).await?,
                _ => self.oracle.read_again(&node.channel).await?,
            }
        }
        Ok(self.oracle.judge(&self.load.account()))
    }

    async fn retry(&mut self, writes: Vec<(u64, Told)>) -> anyhow::Result<()> {
        let load = &self.load;
        let within = self.within;
        let mut answers = futures::stream::iter(writes)
            .map(|(serial, told)| async move { (serial, told, load.again(serial, within).await) })
            .buffer_unordered(CONCURRENT_RETRIES);
        while let Some((serial, before, now)) = answers.next().await {
            if before == Told::Unknown && matches!(now, Told::Applied(_)) {
                load.account().record(serial, now)?;
            } else {
                self.oracle.repeated(serial, &before, &now);
            }
        }
        Ok(())
    }
}
