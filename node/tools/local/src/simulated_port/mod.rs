//! Drives a simulated port against real nodes over the public API. The demo, exercises, drills and benchmarks share it.
//!
//! | file | purpose |
//! |---|---|
//! | `port` | the state that the other parts share |
//! | `lanes` | lane definitions and device keys |
//! | `device` | lane controllers and detectors that attach over gRPC and sign their readings |
//! | `trucks` | bring each called-up container, at the pace of its lane |
//! | `test_numbers` | containers with a known outcome, for integrators |
//! | `terminal` | the terminal operating system, which announces containers |
//! | `parties` | fictional names for importers, declarants and carriers |
//! | `officer` | records examinations from the ground truth |
//! | `drill_coordinator` | synchronises the lanes with the faults of a drill |
//! | `cluster_client` | calls with deadlines and failover between nodes |
//! | `watch` | follows the decision log without gaps |

mod cluster_client;
mod device;
mod drill_coordinator;
mod lanes;
mod officer;
mod parties;
mod port;
mod terminal;
mod test_numbers;
mod trucks;
mod watch;

pub use cluster_client::{CALL_TIMEOUT, Nodes, demo_context, lane_host};
pub use device::start_devices;
pub use drill_coordinator::DrillCoordinator;
pub use lanes::{SimulatedLanes, demo_lanes, simulated_lane};
pub use officer::examine;
pub use parties::with_party_names;
pub use port::SimulatedPort;
pub use terminal::{announce, announce_all, announcement};
pub use test_numbers::serve_test_numbers;
pub use trucks::Trucks;
pub use watch::{WatchedEvent, follow_log};

/// The terminal of the demo and of benchmarks.
pub const TERMINAL: &str = "T1";
