//! Loads a node's TOML configuration into validated domain types. Also parses policy, drill and port files.
//!
//! The configuration has four layers, each overriding the previous one: defaults, the file, environment variables
//! (`PORTCULLIS_RAFT__HEARTBEAT_MS=100`) and command-line overrides (`--set raft.heartbeat_ms=100`). Unknown keys are
//! rejected with their location and the closest known key, and out-of-range values with the expected range. Each
//! validation stage reports all its problems at once, so that users need not fix a file one line at a time.
//!
//! [`NodeConfig::load`] is the entry point. Each key is declared once, in its section's module under `schema`, and
//! `docs/reference/configuration.md` is generated from these declarations. `shape` defines the serde representation of
//! the file, which `validate` converts to a [`NodeConfig`].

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
mod port_file;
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
    AbortConditions, DetectorFault, DrillFile, DrillFileError, DrillInvariants, FAULT_ALARMS, FaultAction, FaultTarget,
    FaultTrigger, PlannedFault, SHIPPED_DRILLS, SimulatedLanes, SteadyState, WriteLoad, drill_from_toml,
};
pub use error::{ConfigError, Problem};
pub use load::{LoadedConfig, load_lanes};
pub use node_config::NodeConfig;
pub use origin::{Origin, Setting};
pub use overlay::{NON_CONFIG_VARIABLES, environment};
pub use peer_address::PeerAddress;
pub use policy_file::{
    PolicyFile, PolicyFileError, all_detectors_policy, percent_to_ppm, policy_from_toml, policy_to_toml,
    selective_policy, shipped_models,
};
pub use port_file::{
    CargoKind, ListedArrival, PortClosure, PortFile, PortLane, PortTerminal, PortTime, PortVessel, SavedPort,
    Timetable, TooMuchTraffic, TruckStream, utc_offsets,
};
pub use reference::reference;
pub use schema::archive::ArchiveSection;
pub use schema::cluster::{ClusterSection, Peer};
pub use schema::costs::CostsSection;
pub use schema::goods::GoodsSection;
pub use schema::limits::LimitsSection;
pub use schema::lists::ListsSection;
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
