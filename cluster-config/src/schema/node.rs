//! `[node]`: the identity, data directory and listen address of this node.

use std::net::{Ipv4Addr, SocketAddr};
use std::path::PathBuf;

use portcullis_domain::id::NodeId;
use portcullis_domain::replicas::check_zone;

use crate::convert::clamp_integer;
use crate::macros::section;
use crate::peer_address::PeerAddress;
use crate::validator::Validator;

section! {
    pub(super) static NODE = "[node]", "This node.";

    // The raw form of the table, as serde reads and writes it.
    struct NodeShape;

    /// Settings specific to this node.
    #[derive(Debug, Clone, PartialEq, Eq)]
    pub struct NodeSection {
        /// The node's id, matching one of the peers. A joining node has [`NodeId::NONE`] until the cluster assigns an
        /// id.
        pub id: NodeId {
            Integer(1, i64::MAX), Absent("assigned by the cluster that the node joins"),
            "Id of this node, one of `cluster.peers`. Required for an initial member, unless it has `advertise` and a \
             certificate. A joining node takes the id in its certificate, or is assigned one that was never used, unless \
             it sets a free one here.",
            custom Option<u64> = |node| (node.id != NodeId::NONE).then_some(clamp_integer(node.id.0)),
        }
        /// The data directory.
        pub data_dir: PathBuf {
            Text, Required,
            "Data directory for the Raft log, snapshots, decision log and indexes; created if missing. A relative path \
             is resolved from the working directory. There is no default, because a node that starts with an empty \
             directory has lost its Raft votes.",
        }
        /// The gRPC listen address. Must be a loopback address unless TLS is configured.
        pub listen: SocketAddr {
            Text, Value("\"127.0.0.1:7401\""),
            "gRPC listen address: an IP address or `localhost`, and a port. Without `[tls]`, only loopback addresses \
             are allowed. Also the advertised address, unless `advertise` or `cluster.peers` gives another one.",
            custom String = |node| node.listen.to_string(),
        }
        /// The address advertised to other nodes, if set explicitly.
        pub advertise: Option<PeerAddress> {
            Text, Absent("this node's address in `cluster.peers`, or else `listen`"),
            "The `host:port` at which other nodes reach this one. With this key and `[tls]`, `id` may be omitted, so that \
             old and new nodes can share one file: the certificate supplies the id, and a node that is not among \
             `cluster.peers` joins through them.",
            custom Option<String> = |node| node.advertise.as_ref().map(ToString::to_string),
        }
        /// The node's share of the work relative to other nodes. With 0, the node runs no actors.
        pub capacity: u32 {
            Integer(0, 10_000), Value("100"),
            "Relative share of the work: a node with 200 runs twice as many actors as one with 100. A node with 0 runs \
             none and only votes.",
        }
        /// The node's failure domain.
        pub zone: Option<String> {
            Text, Absent("a zone of its own"),
            "The node's failure domain, such as a site, room or availability zone: 1 to 64 letters, digits, `-`, `_` \
             or `.`. Replicas of a raw reading go to different zones.",
        }
        /// The office's corrections and additions to the built-in languages.
        pub languages_dir: Option<PathBuf> {
            Text, Absent("`languages` beside the configuration file, if it exists"),
            "Folder of `TAG/*.ftl` files that correct or add [languages](languages.md). Read at startup.",
        }
    }
}

pub(crate) fn validate(validator: &mut Validator<'_>, shape: &NodeShape, has_certificate: bool) -> Option<NodeSection> {
    const KEY: &str = "node.listen";
    let Some(listen) = parse_listen(&shape.listen) else {
        validator.reject(
            KEY,
            "expected an IP address and a port such as 127.0.0.1:7401 or [::1]:7401, or localhost:7401",
        );
        return None;
    };
    if !has_certificate && !listen.ip().to_canonical().is_loopback() {
        validator.reject(
            KEY,
            "without tls.certificate only loopback addresses such as 127.0.0.1 are allowed, because anyone on the \
             network could impersonate a node or an officer. Create certificates with `portcullis pki`",
        );
    }
    if listen.port() == 0 {
        validator.reject(
            KEY,
            "port 0 is not allowed, because peers need a fixed port: choose one from 1 to 65535",
        );
    }
    if let Some(Err(reason)) = shape.zone.as_deref().map(check_zone) {
        validator.reject("node.zone", reason);
    }
    let advertise = shape.advertise.as_ref();
    let advertise = advertise.and_then(|text| validator.ok_or_reject("node.advertise", text.parse::<PeerAddress>()));
    Some(shape.to_section(shape.id.map_or(NodeId::NONE, NodeId), listen, advertise))
}

/// Parses a listen address. The only host name accepted is `localhost`.
fn parse_listen(text: &str) -> Option<SocketAddr> {
    match text.strip_prefix("localhost:") {
        Some(port) => Some(SocketAddr::from((Ipv4Addr::LOCALHOST, port.parse().ok()?))),
        None => text.parse().ok(),
    }
}
