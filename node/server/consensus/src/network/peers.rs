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
pub const MAX_MESSAGE_BYTES: usize = 16 << 20;

/// Maximum chunk size for snapshots, bundles and blobs. Small, because some timeouts apply per chunk.
pub(crate) const PIECE_BYTES: usize = 128 << 10;

const CLUSTER_HEADER: &str = "portcullis-cluster";
const GROUP_HEADER: &str = "portcullis-group";
const TO_HEADER: &str = "portcullis-to";
const FROM_HEADER: &str = "portcullis-from";
const FROM_INCARNATION_HEADER: &str = "portcullis-from-incarnation";
const TO_INCARNATION_HEADER: &str = "portcullis-to-incarnation";

/// Each class has its own connection, so that a snapshot or a burst of entries cannot delay heartbeats.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub(crate) enum TrafficClass {
    /// Votes, heartbeats, read indexes.
    Control,
    /// Raft log entries.
    Data,
    /// Commands forwarded to the leader.
    Forward,
    /// Copies of new readings. A scan in progress waits for them to be stored.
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
    pub(crate) removed: bool,
    pub(crate) standby: bool,
    /// The node's registered address, if it is a member. It can change.
    pub(crate) address: Option<String>,
}

/// Looks a node up in the ledger.
pub(crate) type NodeLookup = Arc<dyn Fn(u64) -> KnownNode + Send + Sync>;

/// An incoming request failed the identity check.
#[derive(Debug)]
pub(crate) struct IdentityMismatch {
    /// The error to return to the caller.
    pub(crate) status: Status,
    /// Set if this node's own id is bound to a different data directory, in which case it must stop.
    pub(crate) fatal: bool,
}

/// Maps a node id to its registered address and the different address at which it was discovered.
pub(crate) type AddressOverrides = BTreeMap<u64, (String, String)>;

/// Connections by node id, address and traffic class.
type Channels = HashMap<(u64, String, TrafficClass), Channel>;

/// This node's connections to its peers.
#[derive(Clone)]
pub(crate) struct Peers {
    connector: Connector,
    cluster: ClusterId,
    own_id: u64,
    incarnation: Incarnation,
    look_up_node: NodeLookup,
    address_overrides: Arc<watch::Sender<AddressOverrides>>,
    channels: Arc<Mutex<Channels>>,
}

impl fmt::Debug for Peers {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Peers")
            .field("cluster", &self.cluster)
            .field("from", &self.own_id)
            .finish_non_exhaustive()
    }
}

impl Peers {
    pub(crate) fn new(
        connector: Connector,
        cluster: ClusterId,
        own_id: u64,
        incarnation: Incarnation,
        look_up_node: NodeLookup,
    ) -> Self {
        Peers {
            connector,
            cluster,
            own_id,
            incarnation,
            look_up_node,
            address_overrides: Arc::new(watch::channel(AddressOverrides::new()).0),
            channels: Arc::default(),
        }
    }

    pub(crate) fn node(&self) -> u64 {
        self.own_id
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
            .max_decoding_message_size(MAX_MESSAGE_BYTES)
            .max_encoding_message_size(MAX_MESSAGE_BYTES)
    }

    pub(crate) fn is_standby(&self, node: u64) -> bool {
        (self.look_up_node)(node).standby
    }

    /// Returns a member's current address, taking overrides into account.
    pub(crate) fn address_of(&self, node: u64) -> Option<String> {
        (self.look_up_node)(node)
            .address
            .map(|address| self.resolve_address(node, address))
    }

    /// Returns the override for a member's registered `address`, or `address` itself if there is none.
    pub(crate) fn resolve_address(&self, node: u64, address: String) -> String {
        match self.address_overrides.borrow().get(&node) {
            Some((registered, discovered)) if *registered == address => discovered.clone(),
            _ => address,
        }
    }

    /// Returns the address overrides, for updating or subscribing.
    pub(crate) fn address_overrides(&self) -> &watch::Sender<AddressOverrides> {
        &self.address_overrides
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
        put(CLUSTER_HEADER, self.cluster.to_string());
        put(GROUP_HEADER, GROUP.to_string());
        put(TO_HEADER, to.to_string());
        put(FROM_HEADER, self.own_id.to_string());
        put(FROM_INCARNATION_HEADER, self.incarnation.to_string());
        if let Some(known) = (self.look_up_node)(to).incarnation {
            put(TO_INCARNATION_HEADER, known.to_string());
        }
        request
    }

    /// Checks that a request is addressed to this node. Also checks that the sender was not removed from the cluster,
    /// and still uses the data directory (incarnation) that its node id is bound to.
    pub(crate) fn check_identity(&self, metadata: &MetadataMap) -> Result<(), IdentityMismatch> {
        let header = |key: &str| metadata.get(key).and_then(|value| value.to_str().ok());
        let refuse = |message: String, fatal: bool| {
            tracing::warn!(reason = %message, "rejected a call addressed to another node or cluster");
            let status = Status::failed_precondition(message);
            Err(IdentityMismatch { status, fatal })
        };
        for (key, ours) in [
            (CLUSTER_HEADER, self.cluster.to_string()),
            (GROUP_HEADER, GROUP.to_string()),
            (TO_HEADER, self.own_id.to_string()),
        ] {
            let theirs = header(key);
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
        if header(TO_INCARNATION_HEADER).is_some_and(|theirs| theirs != ours) {
            return refuse(
                format!(
                    "node id {} belongs to another data folder; restore that directory, or join as a new node with an \
                     empty data directory and no node.id",
                    self.own_id
                ),
                true,
            );
        }
        let from = header(FROM_HEADER).and_then(|from| from.parse().ok()).unwrap_or(0);
        let known = (self.look_up_node)(from);
        if known.removed {
            return refuse(format!("node {from} was removed from the cluster"), false);
        }
        let theirs = header(FROM_INCARNATION_HEADER).and_then(|header| header.parse::<Incarnation>().ok());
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
    Arc::new(|address, _| tuned_endpoint(address).connect_lazy())
}

/// Returns an endpoint with the settings of [`tcp_connector`], for use by custom connectors.
pub fn tuned_endpoint(address: &str) -> Endpoint {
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
        // At 2 Mbit/s, a full stream window takes 4 s to transmit. A call that is queued behind that data therefore
        // does not time out.
        .initial_stream_window_size(1 << 20)
        .initial_connection_window_size(32 << 20)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn peers(cluster: u8, node: u64) -> Peers {
        with_incarnation(cluster, node, 1, None)
    }

    /// Creates a node with incarnation `own`, whose ledger records incarnation `known` for every node.
    fn with_incarnation(cluster: u8, node: u64, own: u8, known: Option<u8>) -> Peers {
        let incarnation = |byte: u8| Incarnation([byte; 16]);
        let own = incarnation(own);
        let known = KnownNode {
            incarnation: known.map(incarnation),
            removed: false,
            standby: false,
            address: None,
        };
        let look_up_node = Arc::new(move |_| known.clone());
        Peers::new(tcp_connector(), ClusterId([cluster; 16]), node, own, look_up_node)
    }

    #[test]
    fn only_the_addressed_node_and_cluster_accept_a_request() {
        let call = peers(1, 1).request(2, ());
        peers(1, 2).check_identity(call.metadata()).unwrap();
        for (other, key) in [(peers(1, 3), TO_HEADER), (peers(2, 2), CLUSTER_HEADER)] {
            let status = other.check_identity(call.metadata()).unwrap_err().status;
            assert_eq!(status.code(), tonic::Code::FailedPrecondition);
            assert!(status.message().starts_with(key), "{}", status.message());
        }
        let no_headers = MetadataMap::new();
        assert!(
            peers(1, 2)
                .check_identity(&no_headers)
                .unwrap_err()
                .status
                .message()
                .contains("is nothing in the call")
        );
    }

    #[test]
    fn override_applies_until_registered_address_changes() {
        let peers = peers(1, 1);
        let resolve = |address: &str| peers.resolve_address(2, address.to_owned());
        assert_eq!(resolve("old:1"), "old:1");
        peers
            .address_overrides()
            .send_modify(|overrides| drop(overrides.insert(2, ("old:1".to_owned(), "new:1".to_owned()))));
        assert_eq!(
            (resolve("old:1"), resolve("newest:1")),
            ("new:1".to_owned(), "newest:1".to_owned())
        );
    }

    #[test]
    fn requests_to_and_from_a_wiped_node_are_rejected() {
        let (original, wiped) = (1, 2);
        // Node 2's data directory was wiped, but its peers still expect the original incarnation.
        let call = with_incarnation(1, 1, original, Some(original)).request(2, ());
        let refused = with_incarnation(1, 2, wiped, None)
            .check_identity(call.metadata())
            .unwrap_err();
        assert!(refused.fatal, "the wiped node must stop: {}", refused.status);
        with_incarnation(1, 2, original, Some(original))
            .check_identity(call.metadata())
            .unwrap();

        let call = with_incarnation(1, 2, wiped, None).request(1, ());
        let refused = with_incarnation(1, 1, original, Some(original))
            .check_identity(call.metadata())
            .unwrap_err();
        assert!(!refused.fatal, "the recipient must keep running");
        assert!(
            refused.status.message().contains("another data folder"),
            "{}",
            refused.status
        );
    }
}
