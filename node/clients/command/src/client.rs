//! Sends requests to the cluster and converts errors into user-facing failures.

use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use portcullis_client::identity::is_encrypted;
use portcullis_client::nodes::{CallError, FailoverClient, TimeoutSplit, read_retry_delay};
use portcullis_domain::id::ClusterId;
use portcullis_identity::tls::UNMAPPED_NODE_ERROR_PREFIX;
use portcullis_proto::{Call, v1};
use tonic::transport::Channel;
use tonic::{Code, Request, Status};
use tonic_types::StatusExt as _;

use crate::failure::{CallKind, Exit, FailedWriteOutcome, Failure, retry_write_hint};

/// How long `Cluster::read_latest` waits for a quorum. That allows for an election.
const QUORUM_WAIT: Duration = Duration::from_secs(3);

/// The cluster client used by CLI commands.
pub struct Cluster {
    nodes: FailoverClient,
    lacks_quorum: AtomicBool,
}

impl Cluster {
    fn from_nodes(nodes: FailoverClient) -> Self {
        Self {
            nodes,
            lacks_quorum: AtomicBool::new(false),
        }
    }

    /// Creates a client for `endpoints`, with `timeout` per request. Blank endpoints are ignored.
    pub fn new(endpoints: &[String], timeout: Duration) -> Result<Self, Failure> {
        let endpoints = || {
            let texts = endpoints.iter().map(|text| text.trim());
            texts.filter(|text| !text.is_empty())
        };
        if endpoints().next().is_none() {
            return Err(Failure::usage("--endpoint", "no endpoint was specified")
                .with_hint("specify one, such as 127.0.0.1:7401"));
        }
        let nodes = FailoverClient::new(endpoints(), timeout).map_err(|invalid| {
            Failure::usage("--endpoint", invalid.to_string()).with_hint("use HOST:PORT, such as 127.0.0.1:7401")
        })?;
        Ok(Self::from_nodes(nodes))
    }

    /// Pins requests to `cluster`, so that nodes of any other cluster reject them.
    #[must_use]
    pub fn pin_to_cluster(self, cluster: ClusterId) -> Self {
        Self::from_nodes(self.nodes.pin_to_cluster(cluster))
    }

    /// Builds a request for a streaming call, with the same metadata as unary calls.
    pub fn stream_request<M>(&self, message: M) -> Request<M> {
        self.nodes.stream_request(message)
    }

    /// Returns a client that shares these connections but uses a different timeout.
    #[must_use]
    pub fn with_timeout(&self, timeout: Duration) -> Self {
        Self::from_nodes(self.nodes.with_timeout(timeout))
    }

    /// Returns the timeout per request.
    pub fn timeout(&self) -> Duration {
        self.nodes.timeout()
    }

    /// Returns the number of configured endpoints.
    pub fn endpoint_count(&self) -> usize {
        self.nodes.addresses().len()
    }

    /// Returns the URLs of the configured endpoints.
    pub fn addresses(&self) -> Vec<String> {
        self.nodes.addresses()
    }

    /// Returns the URL of the first endpoint.
    pub fn first_address(&self) -> String {
        self.nodes.addresses().into_iter().next().unwrap_or_default()
    }

    /// Connects to the endpoint at `index`, modulo the number of endpoints.
    pub async fn connect(&self, index: usize) -> Result<(Channel, String), Status> {
        self.nodes.connect(index).await
    }

    /// Sends `request`, retrying until there is a definitive response or the timeout expires.
    pub async fn call<R: Call>(&self, request: &R) -> Result<R::Answer, Failure> {
        self.call_with_split(request, TimeoutSplit::Share).await
    }

    /// Like `call`. `split` controls how much of the timeout each node gets when it is tried for the first time.
    pub async fn call_with_split<R: Call>(&self, request: &R, split: TimeoutSplit) -> Result<R::Answer, Failure> {
        let kind = request.request_id().map_or(CallKind::Read, CallKind::Write);
        let response = self.nodes.call_with_split(request, split).await;
        response.map_err(|error| self.failure_for(&error, kind))
    }

    /// Sends the read that `request` builds for a consistency level. The response includes every acknowledged write,
    /// whichever node gives it. Without a quorum it has what that node knows, so that people can still look during an
    /// outage. That prints a warning, and later reads do not wait for a quorum again.
    pub async fn read_latest<R: Call>(&self, request: impl Fn(i32) -> R) -> Result<R::Answer, Failure> {
        let local = request(v1::Consistency::Local.into());
        if self.lacks_quorum.load(Ordering::Relaxed) {
            return self.call(&local).await;
        }
        let wait = QUORUM_WAIT.min(self.timeout() / 2);
        match self
            .with_timeout(wait)
            .call(&request(v1::Consistency::Lease.into()))
            .await
        {
            Err(failure) if failure.exit == Exit::Unreachable => {}
            response => return response,
        }
        let response = self
            .with_timeout(self.timeout().saturating_sub(wait))
            .call(&local)
            .await?;
        self.lacks_quorum.store(true, Ordering::Relaxed);
        crate::output::print_stderr("warning: no quorum responded in time, so this may be out of date");
        Ok(response)
    }

    /// Returns the cluster status from the first node that responds.
    pub async fn status(&self) -> Result<v1::GetStatusResponse, Failure> {
        self.call(&v1::GetStatusRequest {}).await
    }

    /// Prints a warning for each observe-only lane. Used by commands that connect a container terminal's system to the
    /// cluster. Best effort: errors are ignored.
    pub async fn warn_if_observe_only(&self) {
        if let Ok(status) = Box::pin(self.status()).await {
            for lane in status.observe_only_lanes {
                crate::output::print_stderr(format!(
                    "warning: lane {lane} is observe-only. Its containers get no release through the API or webhooks, and \
                     CUSRES reports them as released by default. An installed scanner's suspicious scan is still reported as a stop. \
                     The terminal must not rely on these results until a senior officer \
                     switches the lane to enforcement (console: Pilot, or `portcullis lane enforce {lane}`)."
                ));
            }
        }
    }

    fn failure_for(&self, error: &CallError, kind: CallKind<'_>) -> Failure {
        let CallError {
            status,
            nobody: all_unreachable,
            unknown: outcome_unknown,
        } = error;
        let mut failure = match all_unreachable {
            true if status.message().contains("invalid peer certificate: Expired") => {
                Failure::new(Exit::Unreachable, format!("The node's certificate has expired: {}", status.message()))
                    .with_hint("renew it (portcullis pki renew), or connect to another node; if it is current, check this machine's clock")
            }
            true if status.message().contains(UNMAPPED_NODE_ERROR_PREFIX) => {
                Failure::new(Exit::Denied, format!("The server's certificate does not identify a node: {}", status.message()))
                    .with_hint("specify the name in the nodes' certificates, as in their tls.names: --server-name PATTERN, or PORTCULLIS_SERVER_NAME")
            }
            true if status.message().contains("invalid peer certificate") => Failure::new(
                Exit::Denied,
                format!(
                    "The nodes' certificates cannot be verified with the CA in your identity file: {}",
                    status.message()
                ),
            )
            .with_hint("use a certificate issued by this cluster's CA: --identity FILE"),
            true => Failure::new(
                Exit::Unreachable,
                match self.endpoint_count() {
                    1 => format!("The node does not respond. Check that it is running: {}", status.message()),
                    nodes => format!("None of the {nodes} nodes responds. Check that they are running"),
                },
            )
            .with_field(format!("--endpoint {}", self.nodes.addresses().join(" ")))
            .with_hint("connect to a running node with --endpoint HOST:PORT, or PORTCULLIS_ENDPOINT")
            .with_hint(match is_encrypted() {
                true => "or start the node on its machine: systemctl start portcullis, or portcullis setup",
                false => "or start a port on this machine: portcullis demo",
            }),
            false => Failure::from_status(status, kind),
        };
        // Nodes that use TLS drop plaintext connections.
        if status.get_details_error_info().is_none() && !is_encrypted() {
            failure = failure.with_hint(
                "if the cluster uses certificates, connect with one (--identity FILE), or log in: portcullis login",
            );
        }
        if let CallKind::Write(id) = kind {
            if *outcome_unknown && failure.write != Some(FailedWriteOutcome::Unknown) {
                failure.exit = Exit::Unreachable;
                failure.write = Some(FailedWriteOutcome::Unknown);
                let hints = &mut failure.next;
                hints.insert(0, retry_write_hint(id));
            } else if *all_unreachable && !outcome_unknown {
                failure.write = Some(FailedWriteOutcome::Refused);
            }
        }
        failure
    }
}

/// Returns whether a stream that failed with `status` should be retried, on the same or another node.
pub fn is_stream_retryable(status: &Status) -> bool {
    read_retry_delay(status).is_some()
        // A connection lost mid-stream surfaces as one of these codes.
        || (status.get_details_error_info().is_none()
            && matches!(status.code(), Code::Unknown | Code::Internal | Code::Aborted))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn cluster(endpoints: &[&str]) -> Result<Cluster, Failure> {
        let endpoints: Vec<_> = endpoints.iter().map(|text| (*text).to_owned()).collect();
        Cluster::new(&endpoints, Duration::from_secs(5))
    }

    #[test]
    fn invalid_endpoint_is_usage_error_with_example() {
        assert_eq!(
            cluster(&["127.0.0.1:7401", "http://localhost:7402"])
                .unwrap()
                .endpoint_count(),
            2
        );
        for bad in ["https://127.0.0.1:7401", "127.0.0.1", "a b:1", "", "http://"] {
            let failure = cluster(&[bad]).err().unwrap_or_else(|| panic!("{bad:?} was accepted"));
            assert_eq!(failure.exit, Exit::Usage, "{bad:?}");
            assert!(failure.to_string().contains("127.0.0.1:7401"), "{failure}");
        }
    }

    #[test]
    fn unreachable_cluster_error_has_hint_and_write_outcome() {
        let cluster = cluster(&["127.0.0.1:1"]).unwrap();
        let call_error = |unknown| CallError {
            status: Status::unavailable("connection refused"),
            nobody: true,
            unknown,
        };
        let failure = cluster.failure_for(&call_error(false), CallKind::Write("id-1"));
        assert_eq!(
            (failure.exit, failure.write),
            (Exit::Unreachable, Some(FailedWriteOutcome::Refused))
        );
        assert!(failure.to_string().contains("portcullis demo"), "{failure}");
        let failure = cluster.failure_for(&call_error(true), CallKind::Write("id-1"));
        assert_eq!(failure.write, Some(FailedWriteOutcome::Unknown));
        assert!(failure.to_string().contains("--request-id id-1"), "{failure}");
    }
}
