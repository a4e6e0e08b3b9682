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

/// Everything that one node is told when it starts. `docs/reference/configuration.md` explains each key, its range and its default.
#[derive(Debug, Clone, PartialEq)]
pub struct NodeConfig {
    /// The cluster.
    pub cluster: ClusterSection,
    /// This node.
    pub node: NodeSection,
    /// Agreement.
    pub raft: RaftSection,
    /// When a node counts as gone.
    pub liveness: LivenessSection,
    /// Bounds of everything that waits.
    pub limits: LimitsSection,
    /// The port's clock.
    pub clock: PortClock,
    /// Where the port is: a name of the IANA time zone database.
    pub time_zone: String,
    /// What the node writes about itself.
    pub log: LogSection,
    /// Where figures and traces go, if anywhere.
    pub telemetry: Option<TelemetrySection>,
    /// Who this node is, if it has a certificate.
    pub tls: Option<TlsSection>,
    /// Who is made an administrator.
    pub administrator: Option<Name>,
    /// How people log in.
    pub login: LoginSection,
    /// The port's archive, if it has one.
    pub archive: Option<ArchiveSection>,
    /// The port's cost rates.
    pub costs: CostsSection,
    /// The port's shifts.
    pub shifts: ShiftsSection,
    /// When a visit is overdue.
    pub visits: VisitsSection,
    /// How goods descriptions are checked.
    pub goods: GoodsSection,
    /// Where webhooks may deliver.
    pub webhooks: WebhooksSection,
    /// The servers of external algorithms.
    pub model_servers: Vec<ModelServerSection>,
    /// The outside witnesses of the log.
    pub witnesses: Vec<WitnessSection>,
    /// The agencies whose shared watch lists this port may check against.
    pub partners: Vec<PartnerSection>,
    /// The lanes, ids ascending.
    pub lanes: Vec<LaneSpec>,
}

impl NodeConfig {
    /// The peers that are not this node.
    pub fn others(&self) -> impl Iterator<Item = &Peer> {
        self.cluster.peers.iter().filter(|peer| peer.id != self.node.id)
    }

    /// Where a node is reached.
    pub fn address_of(&self, node: NodeId) -> Option<&PeerAddress> {
        self.cluster
            .peers
            .iter()
            .find(|peer| peer.id == node)
            .map(|peer| &peer.address)
    }
}
