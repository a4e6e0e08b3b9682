//! A load generator whose clients write during faults and record each outcome in the write journal.

use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use rand::seq::IndexedRandom as _;
use tokio::sync::watch;
use tokio::task::JoinSet;
use tonic::transport::Channel;

use crate::write::{self, Told};
use crate::write_journal::Account;

const CLIENTS: usize = 2;
/// Concurrent writes per client while the cluster is healthy.
const BURST: usize = 6;
/// Limits the write rate, so that a long campaign does not fill the ledger.
const PAUSE: Duration = Duration::from_millis(150);
/// Delay between attempts during an outage. Determines the resolution of measured recovery times.
const PROBE: Duration = Duration::from_millis(10);

/// A set of writing clients, which stop when it is dropped.
pub struct Load {
    shared: Arc<Shared>,
    _clients: JoinSet<()>,
}

struct Shared {
    nodes: Vec<Channel>,
    account: Mutex<Account>,
    runs: watch::Sender<bool>,
    busy: watch::Sender<usize>,
    /// How many writes were sent.
    sent: watch::Sender<u64>,
    /// The latest send time of any applied write.
    applied: watch::Sender<Option<Instant>>,
    failed: Mutex<Option<String>>,
    turn: AtomicUsize,
}

impl Load {
    /// Spawns the default number of clients, initially paused.
    pub fn new(nodes: Vec<Channel>, account: Account) -> Self {
        Self::of(CLIENTS, nodes, account)
    }

    /// Spawns `clients` concurrent clients, initially paused.
    pub fn of(clients: usize, nodes: Vec<Channel>, account: Account) -> Self {
        let shared = Arc::new(Shared {
            nodes,
            account: Mutex::new(account),
            runs: watch::Sender::new(false),
            busy: watch::Sender::new(0),
            sent: watch::Sender::new(0),
            applied: watch::Sender::new(None),
            failed: Mutex::new(None),
            turn: AtomicUsize::new(0),
        });
        let mut tasks = JoinSet::new();
        for _ in 0..clients {
            tasks.spawn(client(shared.clone()));
        }
        Self {
            shared,
            _clients: tasks,
        }
    }

    /// Locks and returns the journal of write outcomes.
    pub fn account(&self) -> MutexGuard<'_, Account> {
        self.shared.account()
    }

    /// Starts or resumes writing.
    pub fn go(&self) {
        self.shared.runs.send_replace(true);
    }

    /// Pauses the clients and waits until every write in flight has an outcome, which may be unknown.
    ///
    /// # Errors
    /// Fails if a client could not write to the journal.
    pub async fn pause(&self) -> anyhow::Result<()> {
        self.shared.runs.send_replace(false);
        // Cannot fail, because `shared` owns the sender.
        let _ = self.shared.busy.subscribe().wait_for(|busy| *busy == 0).await;
        match self
            .shared
            .failed
            .lock()
            .unwrap_or_else(PoisonError::into_inner)
            .as_ref()
        {
            None => Ok(()),
            Some(why) => anyhow::bail!("cannot update the write journal: {why}"),
        }
    }

    /// Waits until the next write is sent.
    pub async fn next_send(&self) {
        let mut sent = self.shared.sent.subscribe();
        sent.mark_unchanged();
        let _ = sent.changed().await;
    }

    /// Waits until a write sent after `moment` is applied.
    ///
    /// # Errors
    /// Fails if no such write is applied within `timeout`.
    pub async fn applied_after(&self, moment: Instant, within: Duration) -> anyhow::Result<()> {
        let mut applied = self.shared.applied.subscribe();
        let wait = applied.wait_for(|sent| sent.is_some_and(|sent| sent > moment));
        tokio::time::timeout(within, wait)
            .await
            .map_err(|_| anyhow::anyhow!("no write is applied within {within:?}: the cluster has not recovered"))?
            .map_err(anyhow::Error::new)?;
        Ok(())
    }

    /// Resends a write until it is applied or `timeout` expires, and returns the last outcome.
    pub async fn again(&self, serial: u64, within: Duration) -> Told {
        let end = Instant::now() + within;
        loop {
            let told = write::send(self.shared.node(), serial).await;
            if matches!(told, Told::Applied(_)) || Instant::now() > end {
                return told;
            }
            tokio::time::sleep(PROBE).await;
        }
    }
}

impl Shared {
    fn account(&self) -> MutexGuard<'_, Account> {
        self.account.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Picks nodes in round-robin order.
    fn node(&self) -> Channel {
        let turn = self.turn.fetch_add(1, Ordering::Relaxed);
        self.nodes[turn % self.nodes.len()].clone()
    }

    async fn write(&self, node: Channel) -> anyhow::Result<bool> {
        let serial = self.account().reserve()?;
        let sent = Instant::now();
        self.sent.send_modify(|count| *count += 1);
        let told = write::send(node, serial).await;
        let applied = matches!(told, Told::Applied(_));
        self.account().record(serial, told)?;
        if applied {
            self.applied.send_modify(|newest| *newest = (*newest).max(Some(sent)));
        }
        Ok(applied)
    }
}

async fn client(shared: Arc<Shared>) {
    let mut runs = shared.runs.subscribe();
    let mut well = true;
    loop {
        if runs.wait_for(|runs| *runs).await.is_err() {
            return;
        }
        shared.busy.send_modify(|busy| *busy += 1);
        // Check again, because a concurrent `pause` may have missed the increment above.
        if *runs.borrow() {
            let node = shared
                .nodes
                .choose(&mut rand::rng())
                .expect("a cluster has nodes")
                .clone();
            let burst = if well { BURST } else { 1 };
            let writes = (0..burst).map(|_| shared.write(node.clone()));
            match futures::future::try_join_all(writes).await {
                Ok(applied) => well = applied.contains(&true),
                Err(error) => {
                    *shared.failed.lock().unwrap_or_else(PoisonError::into_inner) = Some(format!("{error:#}"));
                    shared.busy.send_modify(|busy| *busy -= 1);
                    return;
                }
            }
        }
        shared.busy.send_modify(|busy| *busy -= 1);
        tokio::time::sleep(if well { PAUSE } else { PROBE }).await;
    }
}
