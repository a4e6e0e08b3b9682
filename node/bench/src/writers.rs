//! Clients that keep writing during faults. Each sends one write at a time and retries it on the next node, with the
//! same request ID, until it is acknowledged. Acknowledged writes are recorded for verification at the end.

use std::cell::{Cell, RefCell};
use std::rc::Rc;
use std::time::Duration;

use bytes::Bytes;
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep, timeout};
use tonic::client::Grpc;
use tonic::transport::Channel;

use super::body::Series;
use super::commit::Write;
use super::grpc::{connect, unary};
use super::load::Operation as _;
use super::system::System;

/// Delay before retrying on the next node.
const BETWEEN_TRIES: Duration = Duration::from_millis(2);

#[derive(Debug, Clone, Copy)]
pub(super) struct Manner {
    pub(super) writers: u32,
    /// Delay after each acknowledged write.
    pub(super) pause: Duration,
    pub(super) try_within: Duration,
}

#[derive(Debug, Clone, Copy)]
pub(super) struct Acknowledged {
    /// The request number, which determines the request ID.
    pub(super) number: u64,
    /// When the successful attempt started.
    pub(super) tried: Instant,
    pub(super) at: Instant,
}

/// The outcome of all writes in a run.
pub(super) struct Written {
    /// The series that the requests belong to.
    pub(super) series: Series,
    /// In order of acknowledgement.
    pub(super) acknowledged: Vec<Acknowledged>,
    /// Writes that were never acknowledged.
    pub(super) given_up: u64,
}

/// A handle to the running writer tasks.
pub(super) struct Writers {
    shared: Rc<Shared>,
    tasks: JoinSet<()>,
}

struct Shared {
    write: Write,
    acknowledged: RefCell<Vec<Acknowledged>>,
    failed_tries: Cell<u64>,
    first_failure: RefCell<Option<String>>,
    stop: Cell<bool>,
    manner: Manner,
}

impl Writers {
    /// Spawns the writers, spread across the nodes.
    pub(super) fn start(system: &System, manner: Manner) -> anyhow::Result<Self> {
        let shared = Rc::new(Shared {
            write: Write::new(system.kind),
            acknowledged: RefCell::default(),
            failed_tries: Cell::new(0),
            first_failure: RefCell::default(),
            stop: Cell::new(false),
            manner,
        });
        let mut tasks = JoinSet::new();
        for index in 0..manner.writers as usize {
            let nodes: Vec<Grpc<Channel>> = system
                .addresses
                .values()
                .map(|address| connect(address).map(Grpc::new))
                .collect::<anyhow::Result<_>>()?;
            tasks.spawn_local(writer(shared.clone(), nodes, index));
        }
        Ok(Self { shared, tasks })
    }

    /// Returns the number of acknowledged writes.
    pub(super) fn count(&self) -> usize {
        self.shared.acknowledged.borrow().len()
    }

    /// Polls `check` with the acknowledged writes from index `from` onwards, until it returns `Some`.
    ///
    /// # Errors
    /// Fails after `max_wait`.
    pub(super) async fn wait<T>(
        &self,
        from: usize,
        within: Duration,
        mut wanted: impl FnMut(&[Acknowledged]) -> Option<T>,
    ) -> anyhow::Result<T> {
        let deadline = Instant::now() + within;
        loop {
            if let Some(found) = wanted(&self.shared.acknowledged.borrow()[from..]) {
                return Ok(found);
            }
            if Instant::now() > deadline {
                anyhow::bail!(
                    "no write was acknowledged within {} s; the first failure was: {}",
                    within.as_secs(),
                    self.shared.first_failure.borrow().as_deref().unwrap_or("none")
                );
            }
            sleep(Duration::from_millis(1)).await;
        }
    }

    /// Returns the number of failed attempts and the first error.
    pub(super) fn failed_tries(&self) -> (u64, Option<String>) {
        (
            self.shared.failed_tries.get(),
            self.shared.first_failure.borrow().clone(),
        )
    }

    /// Stops the writers, waiting up to `max_wait` for in-flight writes.
    pub(super) async fn stop(mut self, within: Duration) -> Written {
        self.shared.stop.set(true);
        let _ = timeout(within, async { while self.tasks.join_next().await.is_some() {} }).await;
        let given_up = self.tasks.len() as u64;
        self.tasks.shutdown().await;
        Written {
            series: self.shared.write.series,
            acknowledged: self.shared.acknowledged.take(),
            given_up,
        }
    }
}

async fn writer(shared: Rc<Shared>, mut nodes: Vec<Grpc<Channel>>, mut turn: usize) {
    let manner = shared.manner;
    while !shared.stop.get() {
        let (number, body) = shared.write.numbered();
        let acknowledged = loop {
            let at = turn % nodes.len();
            let tried = Instant::now();
            match one_try(&shared, &mut nodes[at], body.clone()).await {
                Ok(()) => {
                    break Acknowledged {
                        number,
                        tried,
                        at: Instant::now(),
                    };
                }
                Err(why) => {
                    shared.failed_tries.set(shared.failed_tries.get() + 1);
                    shared.first_failure.borrow_mut().get_or_insert(why);
                    turn += 1;
                    sleep(BETWEEN_TRIES).await;
                }
            }
        };
        shared.acknowledged.borrow_mut().push(acknowledged);
        sleep(manner.pause).await;
    }
}

async fn one_try(shared: &Shared, node: &mut Grpc<Channel>, body: Bytes) -> Result<(), String> {
    match timeout(shared.manner.try_within, unary(node, shared.write.path(), body)).await {
        Ok(Ok(answer)) => shared.write.check(answer),
        Ok(Err(status)) => Err(status.to_string()),
        Err(_) => Err(format!(
            "no response within {} ms",
            shared.manner.try_within.as_millis()
        )),
    }
}
