//! Asking the cluster: one node after the other, until an answer counts or the time is up.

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

/// Nobody waits longer than this for a connection, as long as there are other nodes to ask.
const CONNECT_MAX: Duration = Duration::from_secs(3);
/// Between two rounds over all nodes.
const PAUSE: Duration = Duration::from_millis(100);

/// How long to wait before a read is asked again, here or elsewhere; none if asking again is of no use.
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

/// The same for a write, which gets its first answer if it is asked under the same request id.
pub fn write_again_after(status: &Status) -> Option<Duration> {
    match status.code() {
        // Too large to be taken in: gRPC itself says so, before anybody looks at the request.
        Code::OutOfRange => None,
        _ => WriteAnswer::from_status(status).again_after(),
    }
}

/// Whether a node has refused the certificate of this process, and in what words. Nothing of a call was taken in then.
fn turned_away(status: &Status) -> Option<String> {
    let why = chain(status.source()?);
    let (_, alert) = why.split_once("received fatal alert: ")?;
    Some(alert.split([':', ' ']).next().unwrap_or_default().to_owned())
}

/// Why a call did not get its answer.
#[derive(Debug, Clone)]
pub struct Unanswered {
    /// What a node said instead, last, or else what became of the connection.
    pub status: Status,
    /// No node took a connection.
    pub nobody: bool,
    /// A node may have taken the write in, and nobody told what became of it.
    pub unknown: bool,
}

/// How much of the timeout a node gets in the first round.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Attempt {
    /// An equal share, so that a node that hangs leaves time for the others.
    Share,
    /// All that is left, for a request that takes long on every node.
    Whole,
}

/// The nodes of a cluster, as far as they can be asked.
#[derive(Debug)]
pub struct Nodes {
    nodes: Arc<[Node]>,
    timeout: Duration,
    /// The only cluster that may serve the calls.
    cluster: Option<ClusterId>,
}

#[derive(Debug)]
struct Node {
    endpoint: Endpoint,
    /// The connection of the last call, as long as it carries calls.
    connected: Mutex<Option<Channel>>,
}

impl Nodes {
    /// The nodes at these addresses, which have `timeout` in all to answer a call.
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

    /// Has the nodes of any other cluster refuse the calls. Nodes before 0.5.0 do not check this.
    #[must_use]
    pub fn only(self, cluster: ClusterId) -> Self {
        let cluster = Some(cluster);
        Self { cluster, ..self }
    }

    /// A request with the caller's session and the cluster of [`only`](Self::only), for a stream.
    pub fn request<M>(&self, message: M) -> Request<M> {
        let mut request = crate::identity::request(message);
        if let Some(Ok(id)) = self.cluster.map(|id| id.to_string().parse()) {
            request.metadata_mut().insert(CLUSTER_KEY, id);
        }
        request
    }

    /// The same nodes and connections with another timeout.
    #[must_use]
    pub fn with_timeout(&self, timeout: Duration) -> Self {
        let (nodes, cluster) = (Arc::clone(&self.nodes), self.cluster);
        Self {
            nodes,
            timeout,
            cluster,
        }
    }

    /// How long a call may take in all. A transfer that makes progress may take longer.
    pub fn timeout(&self) -> Duration {
        self.timeout
    }

    /// Where they are, as URLs.
    pub fn addresses(&self) -> Vec<String> {
        self.nodes.iter().map(|node| node.endpoint.uri().to_string()).collect()
    }

    /// A connection to the node of this number, counted around, and where that is.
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

    /// Asks until there is an answer that asking again would not change, or the time is up. A write is safe to repeat, because
    /// it is repeated under its request id.
    pub async fn ask<R: Call>(&self, request: &R) -> Result<R::Answer, Unanswered> {
        self.ask_with(request, Attempt::Share).await
    }

    /// The same, with a choice of how long the first nodes have.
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
            // Once a write may have been taken in, only an answer of the ledger tells what became of it.
            let mut unknown = false;
            // Why a node could not answer says more than that another one is not there.
            let mut said = None;
            for round in 0.. {
                let mut nobody = true;
                let mut last = Status::unavailable("no node address is configured");
                let mut wait = PAUSE;
                // While a CA is replaced, one node may refuse a certificate that the next one takes.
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
                                // No node said this: the connection did, and it may not come back.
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
            unreachable!("rounds are counted without end")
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

    /// A port of this machine on which nobody listens.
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
                unreachable!("nobody is there")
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
