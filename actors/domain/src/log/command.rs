//! What may be asked of the ledger: three kinds of commands, each with its own guard against repetition and staleness.

mod actor;
mod cluster;
mod compatibility;
mod document;
mod external;
mod image_review;
mod recovery;
mod rollout;
mod scan;
mod targeting;
mod user;
mod visit;
mod webhook;

use crate::base::codec::canonical;
use crate::base::id::Timestamp;

pub use actor::{AbortCause, ActorBody, ActorCommand};
pub use cluster::ClusterCommand;
pub use document::{DocumentCommand, ReportCommand, Revision, StoredDocument};
pub use external::{ExternalBody, ExternalCommand};
pub use image_review::{AllocationCommand, ImageReviewCommand};
pub use recovery::RecoveryCommand;
pub use rollout::RolloutCommand;
pub use scan::ScanCommand;
pub use targeting::{Summary, TargetingCommand};
pub use user::{NewSession, UserCommand};
pub use visit::{CallChange, VisitCommand};
pub use webhook::WebhookCommand;

/// One command, stamped by the leader.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Command {
    /// The leader's reading of the port's clock.
    pub at: Timestamp,
    /// W3C trace context of whoever asked, empty if none. Carried, never interpreted.
    pub traceparent: String,
    /// What is asked.
    pub body: CommandBody,
}

canonical!(struct Command { at, traceparent, body });

impl Command {
    /// Writes the leader's time into the canonical bytes of a command, where it stands first.
    ///
    /// # Panics
    /// When the bytes are too few for a command.
    pub fn stamp(bytes: &mut [u8], at: Timestamp) {
        let at = at.0.to_be_bytes();
        bytes[..at.len()].copy_from_slice(&at);
    }
}

/// What is asked.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum CommandBody {
    /// By somebody outside.
    External(ExternalCommand),
    /// By an actor that holds a placement.
    Actor(ActorCommand),
    /// By the cluster about itself.
    Cluster(ClusterCommand),
}

canonical!(enum CommandBody { 1 => External(command), 2 => Actor(command), 3 => Cluster(command) });
