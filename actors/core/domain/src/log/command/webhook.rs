//! Commands about webhooks.

use super::table::external_commands;
use crate::auth::webhook::Target;
use crate::base::id::{Digest, EntryNo};

external_commands! {
    /// A command about one webhook.
    WebhookCommand {
        /// Adds the webhook.
        1 => Add since V3 via "WebhookService/AddWebhook" {
            /// The destination and the events to deliver.
            target: Target,
            /// The salted hash that identifies the record that stores the signing secret.
            secret: Digest,
            /// The first entry to deliver. Defaults to the entry after this command's.
            from: Option<EntryNo>,
        },
        /// Removes the webhook.
        2 => Remove since V3 via "WebhookService/RemoveWebhook",
        /// Rewinds the delivery cursor and ends any suspension.
        3 => Replay since V3 via "WebhookService/ReplayWebhook" {
            /// The entry to resume from. Defaults to the current cursor.
            from: Option<EntryNo>,
        },
        /// Replaces the signing secret.
        4 => RotateSecret since V3 via "WebhookService/RotateWebhookSecret" {
            /// The salted hash that identifies the record of the new secret.
            secret: Digest,
            /// How long deliveries are also signed with the old secret, in milliseconds.
            overlap_ms: u64,
        },
    }
}
