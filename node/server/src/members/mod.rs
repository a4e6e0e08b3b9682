//! Cluster membership: bootstrap, joining, binding data directories to node ids, peer discovery, applying configured
//! lanes, and reconciling the Raft membership with the ledger.

mod bootstrap;
mod discovery;
mod enrolling;
mod joining;
mod lanes;
mod reconciler;
pub(crate) mod removal;
mod standby;
mod zone;

pub use bootstrap::found;
pub use discovery::find;
pub use enrolling::enrol;
pub use joining::{Applicant, Taken, ask, join};
pub use lanes::take_over_lanes;
pub use reconciler::bring_in_line;
pub(crate) use reconciler::reconcile;
pub(crate) use standby::measure_lag;
pub use zone::report_zone;
