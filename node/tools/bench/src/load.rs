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
const DRAIN_TIMEOUT: Duration = Duration::from_secs(15);
/// Delay after a failed request, to avoid calling a broken server in a tight loop.
const FAILURE_BACKOFF: Duration = Duration::from_millis(5);

/// Generates requests and checks responses for a unary RPC.
pub(super) trait UnaryWorkload {
    /// Returns the gRPC method path.
    fn path(&self) -> PathAndQuery;
    /// Returns the next encoded request. Write workloads never repeat a request.
    fn next_request(&self) -> Bytes;
    /// Returns the number of commands per request.
    fn batch_size(&self) -> u64;
    /// Validates an encoded response.
    ///
    /// # Errors
    /// Returns a description of the problem if the response is invalid.
    fn check(&self, response: Bytes) -> Result<(), String>;
}

/// The parameters of a unary load.
pub(super) struct UnaryLoad<'a> {
    pub(super) connections: &'a [Channel],
    pub(super) clients: u32,
    pub(super) warm_up: Duration,
    pub(super) duration: Duration,
    /// Total requests per second across all clients. If `None`, each client sends its next request as soon as it gets a
    /// response.
    pub(super) rate: Option<f64>,
}

/// The send times of one client in a fixed-rate run.
struct SendSchedule {
    next_due: Instant,
    interval: Duration,
}

impl UnaryLoad<'_> {
    /// Runs the warm-up and the measurement.
    ///
    /// # Errors
    /// Fails if no request succeeds.
    pub(super) async fn run(&self, workload: Rc<dyn UnaryWorkload>) -> anyhow::Result<Tally> {
        let started = Instant::now();
        let measure_from = started + self.warm_up;
        let until = measure_from + self.duration;
        let tally = Rc::new(RefCell::new(Tally::new(measure_from, until)));
        let outstanding = Rc::new(Cell::new(0_u64));
        let mut clients = JoinSet::new();
        for index in 0..self.clients {
            let channel = &self.connections[index as usize % self.connections.len()];
            let schedule = self.rate.map(|rate| {
                let interval = Duration::from_secs_f64(f64::from(self.clients) / rate);
                SendSchedule {
                    next_due: started + interval.mul_f64(f64::from(index) / f64::from(self.clients)),
                    interval,
                }
            });
            clients.spawn_local(run_client(
                Grpc::new(channel.clone()),
                workload.clone(),
                tally.clone(),
                outstanding.clone(),
                schedule,
            ));
        }
        let _ = timeout_at(until + DRAIN_TIMEOUT, async {
            while clients.join_next().await.is_some() {}
        })
        .await;
        clients.shutdown().await;
        let mut tally = tally.take();
        if outstanding.get() > 0 {
            let error = format!("no response within {} s after the run ended", DRAIN_TIMEOUT.as_secs());
            tally.record_failure(outstanding.get() * workload.batch_size(), error);
        }
        if tally.successes() == 0 {
            bail!("no request succeeded: {}", tally.first_failure());
        }
        Ok(tally)
    }
}

async fn run_client(
    mut grpc: Grpc<Channel>,
    workload: Rc<dyn UnaryWorkload>,
    tally: Rc<RefCell<Tally>>,
    outstanding: Rc<Cell<u64>>,
    mut schedule: Option<SendSchedule>,
) {
    let until = tally.borrow().until;
    let (path, batch_size) = (workload.path(), workload.batch_size());
    loop {
        let due = match &mut schedule {
            None => Instant::now(),
            Some(schedule) => {
                let due = schedule.next_due;
                schedule.next_due += schedule.interval;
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
        let response = unary(&mut grpc, path.clone(), workload.next_request()).await;
        outstanding.set(outstanding.get() - 1);
        let received_at = Instant::now();
        let response = match response {
            Ok(response) => workload.check(response),
            Err(status) => Err(status.to_string()),
        };
        match response {
            Ok(()) => tally.borrow_mut().record_success(due, received_at, batch_size),
            Err(error) => {
                tally.borrow_mut().record_failure(batch_size, error);
                sleep(FAILURE_BACKOFF).await;
            }
        }
    }
}
