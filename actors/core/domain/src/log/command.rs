//! The commands that the ledger applies. External, actor and cluster commands each have their own protection against
//! duplicate and stale submissions.

mod actor;
mod cluster;
mod compatibility;
mod document;
mod external;
mod goods_text;
mod image_review;
mod planning;
mod recovery;
mod rollout;
mod scan;
mod table;
mod targeting;
mod user;
mod visit;
mod webhook;

use crate::base::codec::canonical;
use crate::base::id::Timestamp;

pub use crate::auth::authority::Authority;
pub use actor::{AbortCause, ActorBody, ActorCommand};
pub use cluster::ClusterCommand;
pub use document::{DocumentCommand, ReportCommand, Revision, StoredDocument};
pub use external::{ExternalBody, ExternalCommand};
pub use image_review::{AllocationCommand, ImageReviewCommand};
pub use planning::{PlanningCommand, PlanningStep};
pub use recovery::RecoveryCommand;
pub use rollout::RolloutCommand;
pub use scan::ScanCommand;
pub use targeting::{InspectionSummary, TargetingCommand};
pub use user::{NewSession, UserCommand};
pub use visit::{CallChange, VisitCommand};
pub use webhook::WebhookCommand;

/// A ledger command, timestamped by the leader.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Command {
    /// The leader's timestamp, from the port's clock.
    pub at: Timestamp,
    /// The caller's W3C trace context, or empty. Propagated but never interpreted.
    pub traceparent: String,
    /// The requested operation.
    pub body: CommandBody,
}

canonical!(struct Command { at, traceparent, body });

impl Command {
    /// Overwrites the timestamp, which is the first field, in a canonically encoded command.
    ///
    /// # Panics
    /// Panics if `bytes` is too short to contain the timestamp.
    pub fn set_encoded_timestamp(bytes: &mut [u8], at: Timestamp) {
        let at = at.0.to_be_bytes();
        bytes[..at.len()].copy_from_slice(&at);
    }
}

/// A command's payload, by type of sender.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum CommandBody {
    /// From a client outside the cluster.
    External(ExternalCommand),
    /// From an actor that holds a placement.
    Actor(ActorCommand),
    /// From the cluster itself.
    Cluster(ClusterCommand),
}

canonical!(enum CommandBody { 1 => External(command), 2 => Actor(command), 3 => Cluster(command) });
