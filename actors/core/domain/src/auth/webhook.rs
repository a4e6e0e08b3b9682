//! Webhooks: subscriptions to the decision log, and their committed cursors.

use imbl::{OrdMap, Vector};

use crate::auth::access::Name;
use crate::base::codec::canonical;
use crate::base::detail::Detail;
use crate::base::id::{ClusterId, Digest, EntryNo, Timestamp, WebhookName};

/// Maximum number of webhooks per cluster. Each webhook reads the log independently.
pub const WEBHOOKS_MAX: usize = 32;
/// Maximum URL length, in bytes.
pub const URL_MAX: usize = 512;
/// Maximum time that the old secret remains in use after a rotation, in milliseconds.
pub const OVERLAP_MAX_MS: u64 = 30 * 24 * 3600 * 1000;

/// A webhook's destination and event filter.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Target {
    /// The endpoint.
    pub url: String,
    /// The identity whose roles determine which events are delivered. May be `None` only in a cluster without TLS.
    pub subscriber: Option<Name>,
    /// The event kinds to deliver. Empty means all.
    pub kinds: Vec<String>,
}

canonical!(struct Target { url, subscriber, kinds });

/// The reason that a webhook is suspended. Delivery resumes when the webhook is replayed.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Suspension {
    /// The receiver responded with 410 Gone.
    Gone,
    /// The cluster was restored from a backup, and could be a test copy running alongside the production cluster.
    Restored,
}

canonical!(enum Suspension { 1 => Gone, 2 => Restored });

impl Suspension {
    /// Describes the cause of the suspension and how to resolve it.
    pub fn explain(self, name: &WebhookName) -> String {
        self.detail(name).to_string()
    }

    /// Returns the text of the alarm about the suspended webhook.
    pub fn detail(self, name: &WebhookName) -> Detail {
        let cause = match self {
            Self::Gone => detail!("webhook-receiver-gone"),
            Self::Restored => detail!("webhook-cluster-restored"),
        };
        detail!("webhook-suspended", name, cause)
    }
}

/// One subscription.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Webhook {
    /// The destination and event filter.
    pub target: Target,
    /// The cryptographic commitment (a hash) to the record that contains the signing secret.
    pub secret: Digest,
    /// The commitment to the previous secret, and the time until which deliveries are also signed with it.
    pub previous: Option<(Digest, Timestamp)>,
    /// The log entry at which the subscription started.
    pub first: EntryNo,
    /// The next entry to process. All earlier entries were delivered or filtered out.
    pub cursor: EntryNo,
    /// Identifies the current delivery run by the log entry that added or last replayed the webhook. Serves as a
    /// fencing token against progress reports from earlier runs.
    pub run: EntryNo,
    /// Set while the webhook is suspended.
    pub suspended: Option<Suspension>,
}

canonical!(struct Webhook { target, secret, previous, first, cursor, run, suspended });

impl Webhook {
    /// Returns the previous secret and its expiry time, unless it has expired.
    pub fn unexpired_previous_secret(&self, now: Timestamp) -> Option<(Digest, Timestamp)> {
        self.previous.filter(|(_, until)| now < *until)
    }
}

/// A change to a webhook.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum WebhookChange {
    /// The webhook was added.
    Added {
        /// The destination and event filter.
        target: Target,
        /// The commitment to the signing secret.
        secret: Digest,
        /// The first entry to deliver. Defaults to the entry after this change.
        from: Option<EntryNo>,
    },
    /// The webhook was removed.
    Removed,
    /// Delivery was resumed at or before the cursor.
    Replayed {
        /// The new cursor.
        from: EntryNo,
    },
    /// The signing secret was replaced.
    SecretRotated {
        /// The commitment to the new secret.
        secret: Digest,
        /// The time until which deliveries are also signed with the old secret.
        until: Timestamp,
    },
    /// The receiver responded with 410 Gone.
    Suspended,
}

canonical!(enum WebhookChange {
    1 => Added { target, secret, from }, 2 => Removed, 3 => Replayed { from }, 4 => SecretRotated { secret, until },
    5 => Suspended
});

impl WebhookChange {
    /// Returns the commitment to the secret that this change introduces, if any.
    pub fn secret(&self) -> Option<Digest> {
        match self {
            Self::Added { secret, .. } | Self::SecretRotated { secret, .. } => Some(*secret),
            Self::Removed | Self::Replayed { .. } | Self::Suspended => None,
        }
    }
}

/// The leader's report of a webhook's delivery progress.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Progress {
    /// The webhook.
    pub name: WebhookName,
    /// The [`Webhook::run`] that this report belongs to.
    pub run: EntryNo,
    /// The new cursor.
    pub next: EntryNo,
}

canonical!(struct Progress { name, run, next });

/// A restore from a backup.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Restore {
    /// The first entry of the new cluster.
    pub entry: EntryNo,
    /// The time of the restore.
    pub at: Timestamp,
    /// The cluster that the backup was taken from.
    pub former: ClusterId,
}

canonical!(struct Restore { entry, at, former });

/// Identifies the cluster that wrote an entry. Needed because a restored cluster reuses entry numbers beyond the
/// backup.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct EntryOrigin {
    /// The cluster.
    pub cluster: ClusterId,
    /// The time at which the cluster was restored, or zero for the original cluster.
    pub since: Timestamp,
}

/// The webhooks of a cluster. Cloning is O(1).
#[derive(Debug, Clone, PartialEq, Default)]
pub struct Webhooks {
    /// The subscriptions.
    pub by_name: OrdMap<WebhookName, Webhook>,
    /// Oldest first.
    pub restores: Vector<Restore>,
}

canonical!(struct Webhooks { by_name, restores });

impl Webhooks {
    /// Looks up a webhook by name.
    pub fn get(&self, name: &WebhookName) -> Option<&Webhook> {
        self.by_name.get(name)
    }

    /// Iterates over all webhooks in name order.
    pub fn iter(&self) -> impl Iterator<Item = (&WebhookName, &Webhook)> {
        self.by_name.iter()
    }

    /// Returns the commitments to the secrets that must not be erased.
    pub fn secrets(&self) -> impl Iterator<Item = Digest> {
        let secrets_of =
            |webhook: &Webhook| std::iter::once(webhook.secret).chain(webhook.previous.map(|(secret, _)| secret));
        self.by_name.values().flat_map(secrets_of)
    }

    /// Returns whether the log has a restore at or after `entry`.
    pub fn has_restore_from(&self, entry: EntryNo) -> bool {
        self.restores.iter().any(|restore| restore.entry >= entry)
    }

    /// Returns the origin of an entry in the log of cluster `current`. The result is stable across later restores.
    pub fn origin(&self, entry: EntryNo, current: ClusterId) -> EntryOrigin {
        let next_restore = self.restores.iter().find(|restore| entry < restore.entry);
        let previous_restore = self.restores.iter().rfind(|restore| restore.entry <= entry);
        EntryOrigin {
            cluster: next_restore.map_or(current, |restore| restore.former),
            since: previous_restore.map_or(Timestamp::ZERO, |restore| restore.at),
        }
    }
}
