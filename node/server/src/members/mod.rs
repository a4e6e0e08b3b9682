//! Who belongs to the cluster: founding it, taking a new node in, binding its data folder to its id, finding it when it
//! has moved, taking over the lanes of its file, and bringing the members of the Raft group in line with the ledger.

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
