//! Sends requests to a cluster, trying each node in turn until one gives a definitive response or the timeout expires.

use std::error::Error as _;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use bytes::Bytes;
use futures::future::BoxFuture;
use portcullis_domain::id::ClusterId;
use portcullis_proto::Call;
use portcullis_wire::status::{CLUSTER_KEY, REPORT_TIMEOUT, WriteAnswer, denied};
use tokio::time::{Instant, sleep, timeout};
use tonic::transport::{Channel, Endpoint};
use tonic::{Code, Request, Status};
use tonic_types::StatusExt as _;

use crate::call::{decode, send};
use crate::channel::{InvalidAddress, chain, endpoint};

/// Caps the wait for one connection when there are other nodes to try.
const CONNECT_MAX: Duration = Duration::from_secs(3);
/// Minimum delay between rounds. A round tries every node once.
const PAUSE: Duration = Duration::from_millis(100);

/// Returns how long to wait before retrying a failed read on any node, or `None` if the error is not retryable.
pub fn read_again_after(status: &Status) -> Option<Duration> {
    if let Some(retry) = status.get_details_retry_info() {
        return Some(retry.retry_delay.unwrap_or_default());
    }
    let reason = status.get_details_error_info().map(|info| info.reason);
    if reason.as_deref() == Some(REPORT_TIMEOUT) {
        return None;
    }
    let passing = matches!(
        status.code(),
        Code::Unavailable | Code::DeadlineExceeded | Code::Cancelled
    );
    passing.then_some(Duration::ZERO)
}

/// Like `read_retry_delay`, for a write. A retry with the same request id returns the original response.
pub fn write_again_after(status: &Status) -> Option<Duration> {
    match status.code() {
        // The gRPC layer rejected the request as too large, before it reached a handler.
        Code::OutOfRange => None,
        _ => WriteAnswer::from_status(status).again_after(),
    }
}

/// Returns the TLS alert if the node rejected our certificate. In that case the request was not processed.
fn turned_away(status: &Status) -> Option<String> {
    let why = chain(status.source()?);
    let (_, alert) = why.split_once("received fatal alert: ")?;
    Some(alert.split([':', ' ']).next().unwrap_or_default().to_owned())
}

/// The error returned when a request fails after any retries.
#[derive(Debug, Clone)]
pub struct Unanswered {
    /// The last error returned by a node, or the transport error if no node responded.
    pub status: Status,
    /// Whether every node was unreachable.
    pub nobody: bool,
    /// Whether the outcome of the write is unknown, because a node may have accepted it without responding.
    pub unknown: bool,
}

/// How much of the timeout a node gets in the first round.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Attempt {
    /// An equal share, so that a node that hangs leaves time for the others.
    Share,
    /// All remaining time, for a request that is slow on every node.
    Whole,
}

/// A cluster client that caches a connection to each node and fails over between them.
#[derive(Debug)]
pub struct Nodes {
    nodes: Arc<[Node]>,
    timeout: Duration,
    /// If set, nodes of any other cluster reject our requests.
    cluster: Option<ClusterId>,
}

#[derive(Debug)]
struct Node {
    endpoint: Endpoint,
    /// Reused across calls, and dropped after a transport error.
    connected: Mutex<Option<Channel>>,
}

impl Nodes {
    /// Creates a client for the nodes at `addresses`. `timeout` limits each request, including its retries.
    pub fn new<'a>(addresses: impl IntoIterator<Item = &'a str>, timeout: Duration) -> Result<Self, InvalidAddress> {
        let node = |address| {
            Ok(Node {
                endpoint: endpoint(address)?.connect_timeout(timeout.max(CONNECT_MAX)),
                connected: Mutex::default(),
            })
        };
        Ok(Self {
            nodes: addresses.into_iter().map(node).collect::<Result<_, _>>()?,
            timeout,
            cluster: None,
        })
    }

    /// Pins requests to `cluster`, so that nodes of any other cluster reject them. Nodes older than 0.5.0 do not check
    /// this.
    #[must_use]
    pub fn only(self, cluster: ClusterId) -> Self {
        let cluster = Some(cluster);
        Self { cluster, ..self }
    }

    /// Builds a request for a streaming call, with the session token and the cluster id set by
    /// [`pin_to_cluster`](Self::pin_to_cluster).
    pub fn request<M>(&self, message: M) -> Request<M> {
        let mut request = crate::identity::request(message);
        if let Some(Ok(id)) = self.cluster.map(|id| id.to_string().parse()) {
            request.metadata_mut().insert(CLUSTER_KEY, id);
        }
        request
    }

    /// Returns a client that shares these connections but uses a different timeout.
    #[must_use]
    pub fn with_timeout(&self, timeout: Duration) -> Self {
        let (nodes, cluster) = (Arc::clone(&self.nodes), self.cluster);
        Self {
            nodes,
            timeout,
            cluster,
        }
    }

    /// Returns the overall timeout of a request. A transfer that is making progress may exceed it.
    pub fn timeout(&self) -> Duration {
        self.timeout
    }

    /// Returns the node addresses as URLs.
    pub fn addresses(&self) -> Vec<String> {
        self.nodes.iter().map(|node| node.endpoint.uri().to_string()).collect()
    }

    /// Connects to the node at `index`, modulo the number of nodes. Returns the channel and the node's address.
    pub async fn connect(&self, number: usize) -> Result<(Channel, String), Status> {
        let node = &self.nodes[number % self.nodes.len()];
        let address = node.endpoint.uri().to_string().trim_end_matches('/').to_owned();
        if let Some(channel) = node.connected().clone() {
            return Ok((channel, address));
        }
        let limit = if self.nodes.len() == 1 {
            self.timeout
        } else {
            self.timeout.min(CONNECT_MAX)
        };
        match timeout(limit, crate::identity::connect(&node.endpoint)).await {
            Ok(Ok(channel)) => {
                *node.connected() = Some(channel.clone());
                Ok((channel, address))
            }
            Ok(Err(error)) => Err(Status::unavailable(format!("{address} {}", chain(&error)))),
            Err(_) => Err(Status::deadline_exceeded(format!(
                "the connection to {address} timed out"
            ))),
        }
    }

    /// Sends `request`, retrying until there is a definitive response or the timeout expires. Writes are idempotent,
    /// because retries reuse the request id.
    pub async fn ask<R: Call>(&self, request: &R) -> Result<R::Answer, Unanswered> {
        self.ask_with(request, Attempt::Share).await
    }

    /// Like `call`, with `attempt` controlling how the timeout is divided in the first round.
    pub async fn ask_with<R: Call>(&self, request: &R, attempt: Attempt) -> Result<R::Answer, Unanswered> {
        let body = Bytes::from(request.encode_to_vec());
        let again_after = match request.request_id() {
            Some(_) => write_again_after,
            None => read_again_after,
        };
        let call = |channel, limit| send(channel, R::METHOD, self.request(body.clone()), limit);
        let answer = self.ask_each(again_after, attempt, &call).await?;
        decode(answer).map_err(|status| Unanswered {
            status,
            nobody: false,
            unknown: request.request_id().is_some(),
        })
    }

    fn ask_each<'a>(
        &'a self,
        again_after: fn(&Status) -> Option<Duration>,
        attempt: Attempt,
        call: &'a (dyn Fn(Channel, Duration) -> BoxFuture<'static, Result<Bytes, Status>> + Sync),
    ) -> BoxFuture<'a, Result<Bytes, Unanswered>> {
        Box::pin(async move {
            let end = Instant::now() + self.timeout;
            // Once a node may have accepted a write, only a response from the ledger can establish its outcome.
            let mut unknown = false;
            // An error returned by a node is more informative than a later failure to reach another node.
            let mut said = None;
            for round in 0.. {
                let mut nobody = true;
                let mut last = Status::unavailable("no node address is configured");
                let mut wait = PAUSE;
                // During CA rotation, one node may reject a certificate that another accepts.
                let (mut refused, mut taken) = (None, false);
                for number in 0..self.nodes.len() {
                    let left = end.saturating_duration_since(Instant::now());
                    let sharers = if round == 0 && attempt == Attempt::Share {
                        self.nodes.len() - number
                    } else {
                        1
                    };
                    let limit = left / u32::try_from(sharers).unwrap_or(1);
                    last = match self.connect(number).await {
                        Err(status) => status,
                        Ok((channel, _)) => {
                            nobody = false;
                            let status = match call(channel, limit).await {
                                Ok(answer) => return Ok(answer),
                                Err(status) => status,
                            };
                            if let Some(alert) = turned_away(&status) {
                                let why = format!(
                                    "the node rejected your certificate ({alert}): it has expired, is revoked, \
                                     or was issued by another CA"
                                );
                                refused = Some(denied(Code::Unauthenticated, "CERTIFICATE_REFUSED", &why));
                                *self.nodes[number].connected() = None;
                                continue;
                            }
                            taken = true;
                            let Some(delay) = again_after(&status) else {
                                return Err(Unanswered {
                                    status,
                                    nobody,
                                    unknown: false,
                                });
                            };
                            match status.get_details_error_info() {
                                Some(_) => said = Some(status.clone()),
                                // A transport error, so the connection may be permanently broken.
                                None => *self.nodes[number].connected() = None,
                            }
                            unknown |= matches!(WriteAnswer::from_status(&status), WriteAnswer::Unknown { .. });
                            wait = wait.max(delay);
                            status
                        }
                    };
                    if Instant::now() >= end {
                        break;
                    }
                }
                if let Some(status) = refused.filter(|_| !taken) {
                    return Err(Unanswered {
                        status,
                        nobody: false,
                        unknown,
                    });
                }
                let left = end.saturating_duration_since(Instant::now());
                if (nobody && round == 0) || left <= wait {
                    return Err(Unanswered {
                        status: said.unwrap_or(last),
                        nobody,
                        unknown,
                    });
                }
                sleep(wait).await;
            }
            unreachable!("the retry loop is infinite")
        })
    }
}

impl Node {
    fn connected(&self) -> std::sync::MutexGuard<'_, Option<Channel>> {
        self.connected.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

#[cfg(test)]
mod tests {
    use std::sync::atomic::{AtomicU32, Ordering};

    use tonic_types::ErrorDetails;

    use super::*;

    const LIMIT: Duration = Duration::from_secs(5);

    /// Returns a local address with no listener.
    fn dead_port() -> String {
        let listener = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
        listener.local_addr().unwrap().to_string()
    }

    #[tokio::test]
    async fn when_nobody_is_there_the_answer_is_quick_and_a_write_certainly_had_no_effect() {
        let nodes = Nodes::new([dead_port().as_str(), &dead_port()], LIMIT).unwrap();
        let started = Instant::now();
        let unanswered = nodes
            .ask_each(write_again_after, Attempt::Share, &|_, _| {
                unreachable!("no node is listening")
            })
            .await
            .unwrap_err();
        assert!(started.elapsed() < Duration::from_secs(4));
        assert!(unanswered.nobody && !unanswered.unknown);
    }

    #[tokio::test]
    async fn an_answer_of_a_later_node_counts_and_unknown_writes_are_asked_again() {
        let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
        let live = listener.local_addr().unwrap().to_string();
        // Connecting is all that is needed here: the calls below never use the channel.
        tokio::spawn(async move {
            let mut open = Vec::new();
            while let Ok((stream, _)) = listener.accept().await {
                open.push(stream);
            }
        });
        let nodes = Nodes::new([dead_port().as_str(), &live], LIMIT).unwrap();
        let tries = AtomicU32::new(0);
        let call = |_, limit| {
            assert!(limit <= LIMIT);
            let answer = match tries.fetch_add(1, Ordering::Relaxed) {
                0 | 1 => Err(Status::unavailable("the leader changes")),
                _ => Ok(Bytes::from_static(b"7")),
            };
            let answer: BoxFuture<'static, _> = Box::pin(std::future::ready(answer));
            answer
        };
        let answer = nodes.ask_each(write_again_after, Attempt::Share, &call).await.unwrap();
        assert_eq!((&answer[..], tries.into_inner()), (&b"7"[..], 3));
    }

    #[tokio::test]
    async fn the_first_of_two_nodes_gets_half_the_timeout_or_the_whole() {
        let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
        let (live, hour) = (listener.local_addr().unwrap().to_string(), Duration::from_secs(3600));
        let nodes = Nodes::new([live.as_str(), &live], hour).unwrap();
        for attempt in [Attempt::Share, Attempt::Whole] {
            let call = |_, limit| {
                assert_eq!(limit > hour / 2, attempt == Attempt::Whole);
                let answer: BoxFuture<'static, _> = Box::pin(std::future::ready(Ok(Bytes::new())));
                answer
            };
            nodes.ask_each(read_again_after, attempt, &call).await.unwrap();
        }
    }

    #[test]
    fn only_what_may_help_is_asked_again() {
        let refused = |retry: Option<Duration>| {
            let refused = [("write".to_owned(), "refused".to_owned())];
            let mut details = ErrorDetails::with_error_info("NO_LEADER", "portcullis", refused);
            details.set_retry_info(retry);
            Status::with_error_details(Code::Unavailable, "no leader", details)
        };
        let soon = Some(Duration::from_millis(50));
        assert_eq!(write_again_after(&refused(soon)), soon);
        assert_eq!(write_again_after(&refused(None)), None);
        assert_eq!(write_again_after(&Status::unavailable("gone")), Some(Duration::ZERO));
        assert_eq!(
            write_again_after(&Status::out_of_range("message length too large")),
            None
        );
        assert_eq!(read_again_after(&Status::unavailable("gone")), Some(Duration::ZERO));
        assert_eq!(read_again_after(&Status::not_found("none")), None);
        let too_long = portcullis_wire::status::timed_out(REPORT_TIMEOUT, "a year");
        assert_eq!(read_again_after(&too_long), None);
        assert_eq!(read_again_after(&Status::invalid_argument("no")), None);
    }
}
