//! `[cluster]`: the identity and initial members of the cluster.

use portcullis_domain::id::{ClusterId, LABEL_MAX, NodeId};

use super::node::{NodeSection, NodeShape};
use crate::macros::section;
use crate::peer_address::PeerAddress;
use crate::validator::Validator;

section! {
    pub(super) static CLUSTER = "[cluster]",
        "The cluster that the node belongs to. The same on every node, except for `bootstrap`, `join` and `standby`.";

    // The raw form of the table, as serde reads and writes it.
    struct ClusterShape;

    /// The cluster that the node belongs to.
    #[derive(Debug, Clone, PartialEq, Eq)]
    pub struct ClusterSection {
        /// The display name.
        pub name: String {
            Text, Value("\"portcullis\""),
            "Display name: 1 to 64 letters, digits, `-`, `_` or `.`. The cluster is identified by `id`, not by this \
             name.",
        }
        /// The expected cluster id. If `None`, the id is generated at bootstrap or received from the cluster.
        pub id: Option<ClusterId> {
            Text, Absent("generated at random on bootstrap; other nodes receive it"),
            "Cluster id, 16 bytes in hex. Required with several `peers`, and the same on each, so that they recognise \
             each other before bootstrap. A node refuses a cluster or data directory with a different id.",
            custom Option<String> = |cluster| cluster.id.map(|id| id.to_string()),
        }
        /// Whether this node bootstraps the cluster if its data directory is empty.
        pub bootstrap: bool {
            Bool, Value("false"),
            "True on exactly one node, which bootstraps the cluster if its data directory is empty and is an ordinary \
             node afterwards. Off by default, because two such nodes would create two clusters.",
        }
        /// The initial members, including this node, sorted by id. A joining node lists only itself.
        #[serde(default, skip_serializing_if = "Vec::is_empty")]
        pub peers: Vec<Peer> {
            Tables(&PEERS), Absent("a single-node cluster at `node.listen`"),
            "The initial members, including this node. After bootstrap the cluster tracks its own membership: do not \
             update this list when nodes join or leave.",
            custom Vec<PeerShape> = |cluster| peers_to_serialize(cluster),
        }
        /// Addresses of nodes in a running cluster that this node sends its join request to.
        #[serde(default, skip_serializing_if = "Vec::is_empty")]
        pub join: Vec<PeerAddress> {
            Texts, Value("[]"),
            "Addresses of nodes in a running cluster for this new node to join. One reachable node is enough. Omit \
             `peers`, and also `node.id`, which the cluster assigns. Ignored once the node is a member.",
            custom Vec<String> = |cluster| cluster.join.iter().map(ToString::to_string).collect(),
        }
        /// Whether this node joins as a standby.
        #[serde(default, skip_serializing_if = "std::ops::Not::not")]
        pub standby: bool {
            Bool, Value("false"),
            "Join as a standby, which receives all data and never votes or runs actors. Needs `join`. Ignored once the \
             node is a member: `cluster promote` and `cluster demote` change its role.",
        }
        /// The port's UN/LOCODEs, in upper case.
        #[serde(default, skip_serializing_if = "Vec::is_empty")]
        pub locodes: Vec<String> {
            Texts, Absent("any port code is accepted"),
            "UN/LOCODEs of this port, such as `[\"NLRTM\"]`. A BAPLIE or CUSCAR skips the containers for other ports, \
             and a CODECO or COARRI the moves at other ports.",
            custom Vec<String> = |cluster| cluster.locodes.clone(),
        }
    }
}

section! {
    static PEERS = "[[cluster.peers]]",
        "One table for each node of the cluster, including this one. Ids and addresses must be unique.";

    struct PeerShape;

    /// A cluster member and its address.
    #[derive(Debug, Clone, PartialEq, Eq)]
    pub struct Peer {
        /// The node id.
        pub id: NodeId {
            Integer(1, i64::MAX), Required,
            "Node id. Never reuse it for another machine.",
        }
        /// The node's gRPC address.
        pub address: PeerAddress {
            Text, Required,
            "The node's gRPC address as `host:port`, with an IPv6 address in brackets.",
            custom String = |peer| peer.address.to_string(),
        }
    }
}

/// A joining node gets its peers from the cluster, so its file lists none.
fn peers_to_serialize(cluster: &ClusterSection) -> Vec<PeerShape> {
    match cluster.join.is_empty() {
        true => cluster
            .peers
            .iter()
            .filter(|peer| peer.id != NodeId::NONE)
            .map(PeerShape::from)
            .collect(),
        false => Vec::new(),
    }
}

pub(crate) fn validate(
    validator: &mut Validator<'_>,
    shape: &ClusterShape,
    node_shape: &NodeShape,
    node: Option<&NodeSection>,
    has_certificate: bool,
) -> Option<ClusterSection> {
    let name = &shape.name;
    if name.len() > LABEL_MAX || !name.chars().all(|c| c.is_ascii_alphanumeric() || "-_.".contains(c)) {
        validator.reject(
            "cluster.name",
            format!("expected 1 to {LABEL_MAX} letters, digits, hyphens, underscores or dots"),
        );
    }
    let id = match &shape.id {
        Some(text) => validator.ok_or_reject("cluster.id", text.parse::<ClusterId>()),
        None => None,
    };
    let join = validate_join(validator, shape, node_shape, has_certificate);
    let mut peers = validate_peers(validator, shape);
    if shape.id.is_none() && shape.peers.len() > 1 {
        validator.reject(
            "cluster.id",
            "required with several cluster.peers, and the same on each of them: 16 random bytes in hex. Generate \
             it once with: openssl rand -hex 16",
        );
    }
    let own_id = node_shape.id.unwrap_or(NodeId::NONE.0);
    let advertise = node.and_then(|node| node.advertise.clone());
    if let Some(listed) = peers.iter().find(|peer| peer.id.0 == own_id)
        && advertise.as_ref().is_some_and(|address| *address != listed.address)
    {
        let reason = format!(
            "differs from this node's address in cluster.peers, {}: correct one of them",
            listed.address
        );
        validator.reject("node.advertise", reason);
    }
    if let Some(address) = advertise.filter(|_| shape.peers.is_empty()) {
        peers.push(Peer {
            id: NodeId(own_id),
            address,
        });
    } else if shape.peers.is_empty() {
        let listen = node?.listen;
        if listen.ip().is_unspecified() && !validator.problems.iter().any(|problem| problem.key == "node.listen") {
            validator.reject(
                "node.listen",
                "a wildcard address cannot be advertised to other nodes: use a specific address of this machine, \
                 set node.advertise, or list this node in cluster.peers",
            );
        }
        // Keep a host name unresolved: its address may change.
        let address = node_shape.listen.parse().unwrap_or_else(|_| PeerAddress::from(listen));
        peers.push(Peer {
            id: NodeId(own_id),
            address,
        });
    } else if node_shape.id.is_some() && !shape.peers.iter().any(|peer| peer.id == own_id) {
        let known: Vec<_> = shape.peers.iter().map(|peer| peer.id.to_string()).collect();
        validator.reject(
            "node.id",
            format!(
                "is not in cluster.peers, which has {}: add this node there if the cluster is new. To join a running \
                 cluster, use cluster.join instead, or with TLS set node.advertise and omit node.id",
                known.join(", ")
            ),
        );
    }
    let locodes = shape
        .locodes
        .iter()
        .map(|code| validate_locode(validator, code))
        .collect();
    Some(shape.to_section(id, peers, join, locodes))
}

fn validate_locode(validator: &mut Validator<'_>, written: &str) -> String {
    let code = written.replace(' ', "").to_ascii_uppercase();
    if !matches!(code.as_bytes(), [b'A'..=b'Z', b'A'..=b'Z', _, _, _])
        || !code.bytes().all(|byte| byte.is_ascii_alphanumeric())
    {
        let reason = format!(
            "{written:?} is not a UN/LOCODE: expected a country code and three letters or digits, such as NLRTM"
        );
        validator.reject("cluster.locodes", reason);
    }
    code
}

fn validate_join(
    validator: &mut Validator<'_>,
    shape: &ClusterShape,
    node_shape: &NodeShape,
    has_certificate: bool,
) -> Vec<PeerAddress> {
    const KEY: &str = "cluster.join";
    if shape.join.is_empty() {
        if shape.standby {
            validator.reject(
                "cluster.standby",
                "needs cluster.join: a standby joins a running cluster",
            );
        }
        let takes_id_from_certificate = has_certificate && node_shape.advertise.is_some() && !shape.bootstrap;
        if node_shape.id.is_none() && !takes_id_from_certificate {
            validator.reject(
                "node.id",
                "required unless the node joins a cluster, which assigns one. Set it in [node] of the file, as \
                 PORTCULLIS_NODE__ID, or with --set node.id=...",
            );
        }
        return Vec::new();
    }
    if shape.bootstrap {
        validator.reject(
            KEY,
            format!(
                "conflicts with {}: a node either joins or bootstraps a cluster",
                validator.describe_setting("cluster.bootstrap")
            ),
        );
    }
    if !shape.peers.is_empty() {
        validator.reject(
            KEY,
            "conflicts with cluster.peers: remove that key, because a joining node gets the members from the cluster",
        );
    }
    let mut join = Vec::new();
    for (index, text) in shape.join.iter().enumerate() {
        join.extend(validator.ok_or_reject(&format!("{KEY}[{index}]"), text.parse::<PeerAddress>()));
    }
    join
}

fn validate_peers(validator: &mut Validator<'_>, shape: &ClusterShape) -> Vec<Peer> {
    let mut peers: Vec<Peer> = Vec::new();
    for (index, peer) in shape.peers.iter().enumerate() {
        let key = format!("cluster.peers[{index}]");
        let Some(address) = validator.ok_or_reject(&format!("{key}.address"), peer.address.parse::<PeerAddress>())
        else {
            continue;
        };
        let earlier_peers = &shape.peers[..index];
        if let Some(first) = earlier_peers.iter().position(|other| other.id == peer.id) {
            validator.reject_duplicate(&format!("{key}.id"), &format!("cluster.peers[{first}].id"));
        }
        if let Some(first) = earlier_peers.iter().position(|other| other.address == peer.address) {
            validator.reject_duplicate(&format!("{key}.address"), &format!("cluster.peers[{first}].address"));
        }
        peers.push(peer.to_section(address));
    }
    peers.sort_by_key(|peer| peer.id);
    peers
}
