//! A pool with one connection per peer and traffic class, and the headers that identify a request's sender and
//! recipient.

use std::collections::{BTreeMap, HashMap};
use std::fmt;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use portcullis_domain::id::{ClusterId, Incarnation};
use portcullis_proto::internal::v1::raft_client::RaftClient;
use portcullis_transfer::PacedChannel;
use tokio::sync::watch;
use tonic::metadata::{MetadataMap, MetadataValue};
use tonic::transport::{Channel, Endpoint};
use tonic::{Request, Status};

use crate::raft_log::types::GROUP;

/// Creates a channel to a `host:port` address, which may connect lazily. The second argument is the id of the node
/// expected at that address, if known. Called once per node and traffic class.
pub type Connector = Arc<dyn Fn(&str, Option<u64>) -> Channel + Send + Sync>;

/// Maximum size of a message between nodes, in bytes.
pub const MESSAGE_BYTES: usize = 16 << 20;
/// Maximum chunk size for snapshots, bundles and blobs. Small, because some timeouts apply per chunk.
pub(crate) const PIECE_BYTES: usize = 128 << 10;

const CLUSTER: &str = "portcullis-cluster";
const GROUP_KEY: &str = "portcullis-group";
const TO: &str = "portcullis-to";
const FROM: &str = "portcullis-from";
const FROM_INCARNATION: &str = "portcullis-from-incarnation";
const TO_INCARNATION: &str = "portcullis-to-incarnation";

/// Each class has its own connection, so that a snapshot or a burst of entries cannot delay heartbeats.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub(crate) enum TrafficClass {
    /// Votes, heartbeats, read indexes.
    Control,
    /// Raft log entries.
    Data,
    /// Commands forwarded to the leader.
    Forward,
    /// New readings, whose replication a scan in progress waits for.
    Readings,
    /// Snapshots, bundles, old readings.
    Bulk,
}

/// A node's identity and status according to the local ledger.
#[derive(Debug, Clone, Default)]
pub(crate) struct KnownNode {
    /// Identifies the data directory that the node id is bound to.
    pub(crate) incarnation: Option<Incarnation>,
    /// Whether the node was removed and is no longer a Raft member.
    pub(crate) gone: bool,
    pub(crate) standby: bool,
    /// The node's registered address, if it is a member. It can change.
    pub(crate) address: Option<String>,
}

/// Looks a node up in the ledger.
pub(crate) type Roster = Arc<dyn Fn(u64) -> KnownNode + Send + Sync>;

/// An incoming request failed the identity check.
#[derive(Debug)]
pub(crate) struct NotForUs {
    /// The error to return to the caller.
    pub(crate) status: Status,
    /// Set if this node's own id is bound to a different data directory, in which case it must stop.
    pub(crate) impostor: bool,
}

/// Maps a node id to its registered address and the different address at which it was discovered.
pub(crate) type Found = BTreeMap<u64, (String, String)>;

/// Connections by node id, address and traffic class.
type Channels = HashMap<(u64, String, TrafficClass), Channel>;

/// This node's connections to its peers.
#[derive(Clone)]
pub(crate) struct Peers {
    connector: Connector,
    cluster: ClusterId,
    from: u64,
    incarnation: Incarnation,
    roster: Roster,
    found: Arc<watch::Sender<Found>>,
    channels: Arc<Mutex<Channels>>,
}

impl fmt::Debug for Peers {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Peers")
            .field("cluster", &self.cluster)
            .field("from", &self.from)
            .finish_non_exhaustive()
    }
}

impl Peers {
    pub(crate) fn new(
        connector: Connector,
        cluster: ClusterId,
        from: u64,
        incarnation: Incarnation,
        roster: Roster,
    ) -> Self {
        Peers {
            connector,
            cluster,
            from,
            incarnation,
            roster,
            found: Arc::new(watch::channel(Found::new()).0),
            channels: Arc::default(),
        }
    }

    pub(crate) fn node(&self) -> u64 {
        self.from
    }

    /// Returns the channel for a node and traffic class. It connects lazily.
    pub(crate) fn channel(&self, node: u64, address: &str, class: TrafficClass) -> PacedChannel {
        let mut channels = self.channels.lock().unwrap_or_else(PoisonError::into_inner);
        let channel = channels.entry((node, address.to_owned(), class));
        PacedChannel::new(channel.or_insert_with(|| (self.connector)(address, Some(node))).clone())
    }

    /// Returns a Raft gRPC client for a node.
    pub(crate) fn client(&self, node: u64, address: &str, class: TrafficClass) -> RaftClient<PacedChannel> {
        RaftClient::new(self.channel(node, address, class))
            .max_decoding_message_size(MESSAGE_BYTES)
            .max_encoding_message_size(MESSAGE_BYTES)
    }

    pub(crate) fn is_standby(&self, node: u64) -> bool {
        (self.roster)(node).standby
    }

    /// Returns a member's current address, taking overrides into account.
    pub(crate) fn address_of(&self, node: u64) -> Option<String> {
        (self.roster)(node).address.map(|address| self.current(node, address))
    }

    /// Returns the override for a member's registered `address`, or `address` itself if there is none.
    pub(crate) fn current(&self, node: u64, address: String) -> String {
        match self.found.borrow().get(&node) {
            Some((instead_of, found)) if *instead_of == address => found.clone(),
            _ => address,
        }
    }

    /// Returns the address overrides, for updating or subscribing.
    pub(crate) fn found(&self) -> &watch::Sender<Found> {
        &self.found
    }

    /// Wraps `message` in a request whose headers identify the cluster, sender and recipient.
    pub(crate) fn request<T>(&self, to: u64, message: T) -> Request<T> {
        let mut request = Request::new(message);
        let metadata = request.metadata_mut();
        let mut put = |key: &'static str, value: String| {
            if let Ok(value) = MetadataValue::try_from(value) {
                metadata.insert(key, value);
            }
        };
        put(CLUSTER, self.cluster.to_string());
        put(GROUP_KEY, GROUP.to_string());
        put(TO, to.to_string());
        put(FROM, self.from.to_string());
        put(FROM_INCARNATION, self.incarnation.to_string());
        if let Some(known) = (self.roster)(to).incarnation {
            put(TO_INCARNATION, known.to_string());
        }
        request
    }

    /// Checks that a request is addressed to this node, and that its sender was not removed and has the expected
    /// incarnation.
    pub(crate) fn check(&self, metadata: &MetadataMap) -> Result<(), NotForUs> {
        let text = |key: &str| metadata.get(key).and_then(|value| value.to_str().ok());
        let refuse = |message: String, impostor: bool| {
            tracing::warn!(%message, "rejected a call addressed to another node or cluster");
            let status = Status::failed_precondition(message);
            Err(NotForUs { status, impostor })
        };
        for (key, ours) in [
            (CLUSTER, self.cluster.to_string()),
            (GROUP_KEY, GROUP.to_string()),
            (TO, self.from.to_string()),
        ] {
            let theirs = text(key);
            if theirs != Some(&ours) {
                let theirs = theirs.unwrap_or("nothing");
                let message = format!(
                    "{key} is {theirs} in the call, but {ours} here; the caller's list of members has the wrong address or \
                     belongs to another cluster"
                );
                return refuse(message, false);
            }
        }
        let ours = self.incarnation.to_string();
        if text(TO_INCARNATION).is_some_and(|theirs| theirs != ours) {
            return refuse(
                format!(
                    "node id {} belongs to another data folder; restore that directory, or join as a new node with an \
                     empty data directory and no node.id",
                    self.from
                ),
                true,
            );
        }
        let from = text(FROM).and_then(|from| from.parse().ok()).unwrap_or(0);
        let known = (self.roster)(from);
        if known.gone {
            return refuse(format!("node {from} was removed from the cluster"), false);
        }
        let theirs = text(FROM_INCARNATION).and_then(|text| text.parse::<Incarnation>().ok());
        if known.incarnation.is_some() && theirs != known.incarnation {
            return refuse(
                format!("the call is from another data folder than the one that node id {from} belongs to"),
                false,
            );
        }
        Ok(())
    }
}

/// Returns a plaintext TCP connector tuned for consensus: `TCP_NODELAY`, keep-alives that detect a dead peer within
/// seconds, and receive windows that stop a download from flooding a slow link.
pub fn tcp_connector() -> Connector {
    Arc::new(|address, _| tuned(address).connect_lazy())
}

/// Returns an endpoint with the settings of [`tcp_connector`], for use by custom connectors.
pub fn tuned(address: &str) -> Endpoint {
    let endpoint = Endpoint::from_shared(format!("http://{address}")).unwrap_or_else(|_| {
        // Make an invalid address fail at connect time, like an unreachable address.
        tracing::error!(address, "not a valid address");
        Endpoint::from_static("http://0.0.0.0:0")
    });
    endpoint
        .connect_timeout(Duration::from_millis(500))
        .tcp_nodelay(true)
        .tcp_keepalive(Some(Duration::from_secs(10)))
        .http2_keep_alive_interval(Duration::from_secs(2))
        .keep_alive_timeout(Duration::from_secs(2))
        .keep_alive_while_idle(true)
        // Drains in 4 s at 2 Mbit/s, well within the timeout of a call that waits behind it.
        .initial_stream_window_size(1 << 20)
        .initial_connection_window_size(32 << 20)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn peers(cluster: u8, node: u64) -> Peers {
        folder(cluster, node, 1, None)
    }

    /// Creates a node with incarnation `own`, whose ledger records incarnation `known` for every node.
    fn folder(cluster: u8, node: u64, own: u8, known: Option<u8>) -> Peers {
        let incarnation = |byte: u8| Incarnation([byte; 16]);
        let own = incarnation(own);
        let known = KnownNode {
            incarnation: known.map(incarnation),
            gone: false,
            standby: false,
            address: None,
        };
        let roster = Arc::new(move |_| known.clone());
        Peers::new(tcp_connector(), ClusterId([cluster; 16]), node, own, roster)
    }

    #[test]
    fn a_call_is_taken_only_by_the_node_and_cluster_that_it_is_meant_for() {
        let call = peers(1, 1).request(2, ());
        peers(1, 2).check(call.metadata()).unwrap();
        for (other, key) in [(peers(1, 3), TO), (peers(2, 2), CLUSTER)] {
            let status = other.check(call.metadata()).unwrap_err().status;
            assert_eq!(status.code(), tonic::Code::FailedPrecondition);
            assert!(status.message().starts_with(key), "{}", status.message());
        }
        let nobody = MetadataMap::new();
        assert!(
            peers(1, 2)
                .check(&nobody)
                .unwrap_err()
                .status
                .message()
                .contains("is nothing in the call")
        );
    }

    #[test]
    fn a_member_that_was_found_elsewhere_is_there_until_the_cluster_has_it_at_another_address() {
        let peers = peers(1, 1);
        let now = |address: &str| peers.current(2, address.to_owned());
        assert_eq!(now("old:1"), "old:1");
        peers
            .found()
            .send_modify(|found| drop(found.insert(2, ("old:1".to_owned(), "new:1".to_owned()))));
        assert_eq!(
            (now("old:1"), now("newest:1")),
            ("new:1".to_owned(), "newest:1".to_owned())
        );
    }

    #[test]
    fn a_wiped_folder_is_neither_asked_nor_heard_under_its_old_id() {
        let (bound, wiped) = (1, 2);
        // Node 2's data directory was wiped, but its peers still expect the original incarnation.
        let call = folder(1, 1, bound, Some(bound)).request(2, ());
        let refused = folder(1, 2, wiped, None).check(call.metadata()).unwrap_err();
        assert!(refused.impostor, "the wiped node must stop: {}", refused.status);
        folder(1, 2, bound, Some(bound)).check(call.metadata()).unwrap();

        let call = folder(1, 2, wiped, None).request(1, ());
        let refused = folder(1, 1, bound, Some(bound)).check(call.metadata()).unwrap_err();
        assert!(!refused.impostor, "the recipient must keep running");
        assert!(
            refused.status.message().contains("another data folder"),
            "{}",
            refused.status
        );
    }
}
