//! The outbox for e-mail about urgent alarms. It counts alarms by kind, so its size is independent of their number.

use imbl::OrdMap;

use crate::base::codec::canonical;
use crate::base::id::{Digest, Timestamp};

/// Maximum number of recipients.
pub const RECIPIENTS_MAX: usize = 20;

/// A number of alarms of one kind.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct AlarmCount {
    /// The number of alarms.
    pub count: u64,
    /// The time of the latest one.
    pub latest: Timestamp,
}

canonical!(struct AlarmCount { count, latest });

/// The delivery progress of one recipient.
#[derive(Debug, Clone, PartialEq)]
pub struct Recipient {
    /// A random number that stands for the address.
    pub id: u64,
    /// The time at which the mail server last accepted a message.
    pub sent_at: Option<Timestamp>,
    /// The cursor: for each kind, how many of the raised alarms need no further message.
    pub sent: OrdMap<String, u64>,
}

canonical!(struct Recipient { id, sent_at, sent });

/// The state of e-mail delivery while it is turned on.
#[derive(Debug, Clone, PartialEq)]
pub struct Outbox {
    /// The commitment to the record with the server, password and addresses.
    pub settings: Digest,
    /// In the order of the record's addresses.
    pub recipients: Vec<Recipient>,
    /// Set by a restore, because the cluster may be a test copy. Alarms are still counted.
    pub suspended: bool,
    /// The number of alarms raised, by kind.
    pub raised: OrdMap<String, AlarmCount>,
}

canonical!(struct Outbox { settings, recipients, suspended, raised });

impl Outbox {
    /// Returns the alarms that `recipient` has yet to be sent, by kind.
    pub fn pending(&self, recipient: &Recipient) -> Vec<(&str, AlarmCount)> {
        let pending = self.raised.iter().filter_map(|(kind, raised)| {
            let count = raised.count.saturating_sub(recipient.sent_count(kind));
            (count > 0).then_some((kind.as_str(), AlarmCount { count, ..*raised }))
        });
        pending.collect()
    }

    /// Returns the cursor of a recipient that has been sent everything.
    pub fn totals(&self) -> Vec<(String, u64)> {
        Vec::from_iter(self.raised.iter().map(|(kind, raised)| (kind.clone(), raised.count)))
    }
}

impl Recipient {
    /// Returns how many alarms of a kind need no further message to this recipient.
    pub fn sent_count(&self, kind: &str) -> u64 {
        self.sent.get(kind).copied().unwrap_or(0)
    }
}
