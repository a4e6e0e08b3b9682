//! Commands about webhooks.

use crate::auth::webhook::Target;
use crate::base::codec::canonical;
use crate::base::id::{Digest, EntryNo};

/// A command about one webhook. All need cluster version 3.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum WebhookCommand {
    /// Adds the webhook.
    Add {
        /// The destination and the events to deliver.
        target: Target,
        /// The salted hash that identifies the record that stores the signing secret.
        secret: Digest,
        /// The first entry to deliver. Defaults to the entry after this command's.
        from: Option<EntryNo>,
    },
    /// Removes the webhook.
    Remove,
    /// Rewinds the delivery cursor and ends any suspension.
    Replay {
        /// The entry to resume from. Defaults to the current cursor.
        from: Option<EntryNo>,
    },
    /// Replaces the signing secret.
    RotateSecret {
        /// The salted hash that identifies the record of the new secret.
        secret: Digest,
        /// How long deliveries are also signed with the old secret, in milliseconds.
        overlap_ms: u64,
    },
}

canonical!(enum WebhookCommand {
    1 => Add { target, secret, from }, 2 => Remove, 3 => Replay { from }, 4 => RotateSecret { secret, overlap_ms }
});
