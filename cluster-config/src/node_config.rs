//! The validated configuration of a node.

use portcullis_domain::access::Name;
use portcullis_domain::id::NodeId;
use portcullis_domain::lane::LaneSpec;

use crate::clock::PortClock;
use crate::peer_address::PeerAddress;
use crate::schema::archive::ArchiveSection;
use crate::schema::cluster::{ClusterSection, Peer};
use crate::schema::costs::CostsSection;
use crate::schema::goods::GoodsSection;
use crate::schema::limits::LimitsSection;
use crate::schema::lists::ListsSection;
use crate::schema::liveness::LivenessSection;
use crate::schema::log::LogSection;
use crate::schema::login::LoginSection;
use crate::schema::model_servers::ModelServerSection;
use crate::schema::node::NodeSection;
use crate::schema::partners::PartnerSection;
use crate::schema::raft::RaftSection;
use crate::schema::shifts::ShiftsSection;
use crate::schema::telemetry::TelemetrySection;
use crate::schema::tls::TlsSection;
use crate::schema::visits::VisitsSection;
use crate::schema::webhooks::WebhooksSection;
use crate::schema::witnesses::WitnessSection;

/// A node's startup configuration. `docs/reference/configuration.md` documents each key, its range and its default.
#[derive(Debug, Clone, PartialEq)]
pub struct NodeConfig {
    /// The cluster's identity and initial members.
    pub cluster: ClusterSection,
    /// The settings specific to this node.
    pub node: NodeSection,
    /// Raft consensus settings.
    pub raft: RaftSection,
    /// Failure detection settings.
    pub liveness: LivenessSection,
    /// Limits on queues and pending work.
    pub limits: LimitsSection,
    /// The port's clock.
    pub clock: PortClock,
    /// The port's IANA time zone name.
    pub time_zone: String,
    /// Diagnostic logging settings.
    pub log: LogSection,
    /// The destination for metrics and traces, if any.
    pub telemetry: Option<TelemetrySection>,
    /// The node's TLS identity, if it has a certificate.
    pub tls: Option<TlsSection>,
    /// The name to grant the administrator role to.
    pub administrator: Option<Name>,
    /// User login settings.
    pub login: LoginSection,
    /// The object store for archived readings, if any.
    pub archive: Option<ArchiveSection>,
    /// The port's cost rates.
    pub costs: CostsSection,
    /// The office's code page and date order.
    pub lists: ListsSection,
    /// The port's shifts.
    pub shifts: ShiftsSection,
    /// The time limits after which a visit is overdue.
    pub visits: VisitsSection,
    /// Settings for checking goods descriptions.
    pub goods: GoodsSection,
    /// The allowed webhook destinations.
    pub webhooks: WebhooksSection,
    /// The servers of external algorithms.
    pub model_servers: Vec<ModelServerSection>,
    /// The external witnesses that cosign the decision log.
    pub witnesses: Vec<WitnessSection>,
    /// The agencies whose shared watch lists this port may check against.
    pub partners: Vec<PartnerSection>,
    /// The lanes, sorted by id.
    pub lanes: Vec<LaneSpec>,
}

impl NodeConfig {
    /// Returns all peers except this node.
    pub fn other_peers(&self) -> impl Iterator<Item = &Peer> {
        self.cluster.peers.iter().filter(|peer| peer.id != self.node.id)
    }

    /// Returns the address of `node`, if it is a configured peer.
    pub fn address_of(&self, node: NodeId) -> Option<&PeerAddress> {
        self.cluster
            .peers
            .iter()
            .find(|peer| peer.id == node)
            .map(|peer| &peer.address)
    }
}
