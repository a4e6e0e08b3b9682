//! A unary load generator: many concurrent clients, each with one request in flight.

use std::cell::{Cell, RefCell};
use std::rc::Rc;
use std::time::Duration;

use anyhow::bail;
use bytes::Bytes;
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep, sleep_until, timeout_at};
use tonic::client::Grpc;
use tonic::codegen::http::uri::PathAndQuery;
use tonic::transport::Channel;

use super::grpc::unary;
use super::tally::Tally;

/// Maximum wait for outstanding responses after the run ends.
const ANSWERS_WITHIN: Duration = Duration::from_secs(15);
/// Delay after a failed request, to avoid calling a broken server in a tight loop.
const AFTER_FAILURE: Duration = Duration::from_millis(5);

/// Generates requests and checks responses for a unary RPC.
pub(super) trait Operation {
    /// Returns the gRPC method path.
    fn path(&self) -> PathAndQuery;
    /// Returns the next encoded request. Write workloads never repeat a request.
    fn next(&self) -> Bytes;
    /// Validates an encoded response.
    ///
    /// # Errors
    /// Returns a description of the problem if the response is invalid.
    fn check(&self, answer: Bytes) -> Result<(), String>;
}

/// The parameters of a unary load.
pub(super) struct Load<'a> {
    pub(super) connections: &'a [Channel],
    pub(super) clients: u32,
    pub(super) warm_up: Duration,
    pub(super) measured: Duration,
    /// Total requests per second across all clients. If `None`, each client sends its next request as soon as it gets a
    /// response.
    pub(super) rate: Option<f64>,
}

/// The send times of one client in a fixed-rate run.
struct Pace {
    next: Instant,
    every: Duration,
}

impl Load<'_> {
    /// Runs the warm-up and the measurement.
    ///
    /// # Errors
    /// Fails if no request succeeds.
    pub(super) async fn run(&self, operation: Rc<dyn Operation>) -> anyhow::Result<Tally> {
        let begin = Instant::now();
        let from = begin + self.warm_up;
        let until = from + self.measured;
        let tally = Rc::new(RefCell::new(Tally::new(from, until)));
        let outstanding = Rc::new(Cell::new(0_u64));
        let mut clients = JoinSet::new();
        for index in 0..self.clients {
            let channel = &self.connections[index as usize % self.connections.len()];
            let pace = self.rate.map(|rate| {
                let every = Duration::from_secs_f64(f64::from(self.clients) / rate);
                Pace {
                    next: begin + every.mul_f64(f64::from(index) / f64::from(self.clients)),
                    every,
                }
            });
            clients.spawn_local(client(
                Grpc::new(channel.clone()),
                operation.clone(),
                tally.clone(),
                outstanding.clone(),
                pace,
            ));
        }
        let _ = timeout_at(until + ANSWERS_WITHIN, async {
            while clients.join_next().await.is_some() {}
        })
        .await;
        clients.shutdown().await;
        let mut tally = tally.take();
        if outstanding.get() > 0 {
            let why = format!("no response within {} s after the run ended", ANSWERS_WITHIN.as_secs());
            tally.failed(outstanding.get(), why);
        }
        if tally.answered() == 0 {
            bail!("no request succeeded: {}", tally.first_failure());
        }
        Ok(tally)
    }
}

async fn client(
    mut grpc: Grpc<Channel>,
    operation: Rc<dyn Operation>,
    tally: Rc<RefCell<Tally>>,
    outstanding: Rc<Cell<u64>>,
    mut pace: Option<Pace>,
) {
    let until = tally.borrow().until;
    let path = operation.path();
    loop {
        let due = match &mut pace {
            None => Instant::now(),
            Some(pace) => {
                let due = pace.next;
                pace.next += pace.every;
                if due < until {
                    // Returns immediately if the previous response was late. Latency still counts from `due`, which
                    // avoids coordinated omission.
                    sleep_until(due).await;
                }
                due
            }
        };
        if due >= until {
            return;
        }
        outstanding.set(outstanding.get() + 1);
        let answer = unary(&mut grpc, path.clone(), operation.next()).await;
        outstanding.set(outstanding.get() - 1);
        let done = Instant::now();
        let answer = match answer {
            Ok(answer) => operation.check(answer),
            Err(status) => Err(status.to_string()),
        };
        match answer {
            Ok(()) => tally.borrow_mut().answer(due, done, 1),
            Err(why) => {
                tally.borrow_mut().failed(1, why);
                sleep(AFTER_FAILURE).await;
            }
        }
    }
}
