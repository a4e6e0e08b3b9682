//! The configuration of one node: from a TOML file to validated domain types.
//!
//! Four layers, each over the one before: defaults, the file, the environment (`PORTCULLIS_RAFT__HEARTBEAT_MS=100`) and
//! overrides of the command line (`--set raft.heartbeat_ms=100`). What is not known is refused, with its place and the
//! nearest known key; what is out of range is refused, with what was expected. All problems of a stage are reported at
//! once, so that a file is not mended line by line.
//!
//! [`NodeConfig::load`] is the entry point. Each key is declared once, in its section's module under `schema`;
//! `docs/reference/configuration.md` is generated from that. `shape` is the file as serde sees it; `validate` turns it into
//! [`NodeConfig`].

mod check;
mod clock;
mod convert;
mod daily;
mod drill;
mod error;
mod file;
mod load;
mod macros;
mod merge;
mod node_config;
mod origin;
mod overlay;
mod peer_address;
mod policy_file;
mod reference;
mod schema;
mod shape;
mod suggest;
mod table;
mod tree;
mod validate;
mod validator;

pub use clock::PortClock;
pub use daily::DailyTime;
pub use drill::{
    Does, DrillFile, DrillFileError, FAULT_ALARMS, Guards, Holds, Load, Moment, On, PlannedFault, SHIPPED_DRILLS,
    SimulatedLanes, Steady, Wrong, drill_from_toml,
};
pub use error::{ConfigError, Problem};
pub use load::{Loaded, lanes_of};
pub use node_config::NodeConfig;
pub use origin::{Origin, Setting};
pub use overlay::{OTHER_VARIABLES, environment};
pub use peer_address::PeerAddress;
pub use policy_file::{
    PolicyFile, PolicyFileError, all_detectors_policy, percent_to_ppm, policy_from_toml, policy_to_toml,
    selective_policy, shipped_models,
};
pub use reference::reference;
pub use schema::archive::ArchiveSection;
pub use schema::cluster::{ClusterSection, Peer};
pub use schema::costs::CostsSection;
pub use schema::goods::GoodsSection;
pub use schema::limits::LimitsSection;
pub use schema::liveness::LivenessSection;
pub use schema::log::{LogFormat, LogSection};
pub use schema::login::{LoginSection, ProviderSection};
pub use schema::model_servers::ModelServerSection;
pub use schema::node::NodeSection;
pub use schema::partners::PartnerSection;
pub use schema::raft::RaftSection;
pub use schema::shifts::ShiftsSection;
pub use schema::telemetry::TelemetrySection;
pub use schema::tls::TlsSection;
pub use schema::visits::VisitsSection;
pub use schema::webhooks::WebhooksSection;
pub use schema::witnesses::WitnessSection;
pub use shape::{lanes_to_toml, to_toml};
