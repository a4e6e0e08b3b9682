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

use super::body::IdNamespace;
use super::commit::{Write, WriteWorkload};
use super::grpc::{connect, unary};
use super::load::UnaryWorkload as _;
use super::system::System;

/// Delay before retrying on the next node.
const RETRY_DELAY: Duration = Duration::from_millis(2);

#[derive(Debug, Clone, Copy)]
pub(super) struct WriterConfig {
    pub(super) writers: u32,
    /// Delay after each acknowledged write.
    pub(super) pause: Duration,
    pub(super) attempt_timeout: Duration,
}

#[derive(Debug, Clone, Copy)]
pub(super) struct AckedWrite {
    /// The request number, which determines the request ID.
    pub(super) number: u64,
    /// When the successful attempt started.
    pub(super) attempted_at: Instant,
    pub(super) acked_at: Instant,
}

/// The outcome of all writes in a run.
pub(super) struct WriteHistory {
    /// The ID namespace of the requests.
    pub(super) namespace: IdNamespace,
    /// In order of acknowledgement.
    pub(super) acknowledged: Vec<AckedWrite>,
    /// Writes that were never acknowledged.
    pub(super) abandoned: u64,
}

/// A handle to the running writer tasks.
pub(super) struct Writers {
    shared: Rc<Shared>,
    tasks: JoinSet<()>,
}

struct Shared {
    workload: WriteWorkload,
    acknowledged: RefCell<Vec<AckedWrite>>,
    first_failure: RefCell<Option<String>>,
    stop: Cell<bool>,
    config: WriterConfig,
}

impl Writers {
    /// Spawns the writers, spread across the nodes.
    pub(super) fn start(system: &System, config: WriterConfig) -> anyhow::Result<Self> {
        let shared = Rc::new(Shared {
            workload: WriteWorkload::new(Write::single(system.kind, false)),
            acknowledged: RefCell::default(),
            first_failure: RefCell::default(),
            stop: Cell::new(false),
            config,
        });
        let mut tasks = JoinSet::new();
        for index in 0..config.writers as usize {
            let nodes: Vec<Grpc<Channel>> = system
                .addresses
                .values()
                .map(|address| connect(address).map(Grpc::new))
                .collect::<anyhow::Result<_>>()?;
            tasks.spawn_local(run_writer(shared.clone(), nodes, index));
        }
        Ok(Self { shared, tasks })
    }

    /// Returns the number of acknowledged writes.
    pub(super) fn acked_count(&self) -> usize {
        self.shared.acknowledged.borrow().len()
    }

    /// Polls `check` with the acknowledged writes from index `from` onwards, until it returns `Some`.
    ///
    /// # Errors
    /// Fails after `max_wait`.
    pub(super) async fn wait_for<T>(
        &self,
        from: usize,
        max_wait: Duration,
        mut check: impl FnMut(&[AckedWrite]) -> Option<T>,
    ) -> anyhow::Result<T> {
        let deadline = Instant::now() + max_wait;
        loop {
            if let Some(found) = check(&self.shared.acknowledged.borrow()[from..]) {
                return Ok(found);
            }
            if Instant::now() > deadline {
                anyhow::bail!(
                    "no write was acknowledged within {} s; the first failure was: {}",
                    max_wait.as_secs(),
                    self.shared.first_failure.borrow().as_deref().unwrap_or("none")
                );
            }
            sleep(Duration::from_millis(1)).await;
        }
    }

    /// Returns the error of the first failed attempt.
    pub(super) fn first_failure(&self) -> Option<String> {
        self.shared.first_failure.borrow().clone()
    }

    /// Stops the writers, waiting up to `max_wait` for in-flight writes.
    pub(super) async fn stop(mut self, max_wait: Duration) -> WriteHistory {
        self.shared.stop.set(true);
        let _ = timeout(max_wait, async { while self.tasks.join_next().await.is_some() {} }).await;
        let abandoned = self.tasks.len() as u64;
        self.tasks.shutdown().await;
        WriteHistory {
            namespace: self.shared.workload.namespace,
            acknowledged: self.shared.acknowledged.take(),
            abandoned,
        }
    }
}

async fn run_writer(shared: Rc<Shared>, mut nodes: Vec<Grpc<Channel>>, mut node_cursor: usize) {
    let config = shared.config;
    while !shared.stop.get() {
        let (number, body) = shared.workload.next_numbered_request();
        let acknowledged = loop {
            let index = node_cursor % nodes.len();
            let attempted_at = Instant::now();
            match attempt_write(&shared, &mut nodes[index], body.clone()).await {
                Ok(()) => {
                    break AckedWrite {
                        number,
                        attempted_at,
                        acked_at: Instant::now(),
                    };
                }
                Err(error) => {
                    shared.first_failure.borrow_mut().get_or_insert(error);
                    node_cursor += 1;
                    sleep(RETRY_DELAY).await;
                }
            }
        };
        shared.acknowledged.borrow_mut().push(acknowledged);
        sleep(config.pause).await;
    }
}

async fn attempt_write(shared: &Shared, node: &mut Grpc<Channel>, body: Bytes) -> Result<(), String> {
    match timeout(shared.config.attempt_timeout, unary(node, shared.workload.path(), body)).await {
        Ok(Ok(response)) => shared.workload.check(response),
        Ok(Err(status)) => Err(status.to_string()),
        Err(_) => Err(format!(
            "no response within {} ms",
            shared.config.attempt_timeout.as_millis()
        )),
    }
}
