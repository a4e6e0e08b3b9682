//! The keys that sign log checkpoints. The ledger stores the public keys, and the personal data store holds the private
//! keys.

use portcullis_domain::codec::canonical;
use portcullis_domain::event::{Event, events_outside};
use portcullis_domain::id::{ClusterId, Digest, EntryNo};
use portcullis_domain::outcome::{Answer, Refusal, RefusalReason};

use super::validation::check_reason;
use super::{Decision, Ledger};

/// A signing key of the log.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct LogKey {
    /// The cluster that the key belongs to. A restored cluster needs a new key.
    pub cluster: ClusterId,
    /// The Ed25519 public key.
    pub public: [u8; 32],
    /// The hash that identifies the private key's record in the personal data store. The hash itself is not secret.
    pub secret: Digest,
    /// The previous key's signature over this key. Checked by verifiers, not by the ledger.
    pub endorsement: Option<[u8; 64]>,
    /// The log entry that published the key.
    pub entry: EntryNo,
    /// Whether an administrator has ordered the key's replacement.
    pub retired: bool,
    /// Whether the key was declared lost, so that its successor needs no endorsement.
    pub lost: bool,
}

canonical!(struct LogKey { cluster, public, secret, endorsement, entry, retired, lost });

impl Ledger {
    /// Returns all signing keys, oldest first.
    pub fn log_keys(&self) -> impl DoubleEndedIterator<Item = &LogKey> {
        self.log_keys.iter()
    }

    /// Returns the active signing key. There is none before the first checkpoint, or briefly after a rotation or
    /// restore.
    pub fn signing_key(&self) -> Option<&LogKey> {
        let newest = self.log_keys.last();
        newest.filter(|key| !key.retired && Some(key.cluster) == self.cluster)
    }

    pub(super) fn set_log_key(
        &self,
        public: [u8; 32],
        secret: Digest,
        endorsement: Option<[u8; 64]>,
        replaces: Option<[u8; 32]>,
    ) -> Result<Decision, Refusal> {
        let previous = self.log_keys.last();
        let refuse = |field, detail| Err(Refusal::typed(RefusalReason::InvalidArgument, field, detail));
        if self.signing_key().is_some() || previous.map(|key| key.public) != replaces {
            return refuse("replaces", detail!("log-key-changed"));
        }
        if endorsement.is_none() && previous.is_some_and(|key| !key.lost) {
            return refuse("endorsement", detail!("log-key-not-endorsed"));
        }
        Decision::event(Event::LogKeySet {
            public,
            secret,
            endorsement,
        })
    }

    pub(super) fn retire_log_key(&self, lost: bool, reason: String) -> Result<Decision, Refusal> {
        check_reason(&reason)?;
        match self.log_keys.last() {
            Some(key) if !key.retired || (lost && !key.lost) => Decision::event(Event::LogKeyRetired { lost, reason }),
            _ => Decision::no_change(Answer::Done),
        }
    }

    pub(super) fn evolve_log_keys(&mut self, entry: EntryNo, event: &Event) {
        match (event, self.cluster) {
            (
                &Event::LogKeySet {
                    public,
                    secret,
                    endorsement,
                },
                Some(cluster),
            ) => self.log_keys.push_back(LogKey {
                cluster,
                public,
                secret,
                endorsement,
                entry,
                retired: false,
                lost: false,
            }),
            (&Event::LogKeyRetired { lost, .. }, _) => {
                if let Some(key) = self.log_keys.back_mut() {
                    (key.retired, key.lost) = (true, lost);
                }
            }
            (Event::LogKeySet { .. }, None) | (events_outside!(LogKey), _) => {}
        }
    }
}

#[cfg(test)]
mod tests {
    use portcullis_domain::event::{Actor, Leaf};
    use portcullis_domain::id::Timestamp;

    use super::*;

    fn bootstrapped_ledger() -> Ledger {
        Ledger {
            cluster: Some(ClusterId([1; 16])),
            version: 3,
            ..Ledger::default()
        }
    }

    fn decide_and_apply(
        ledger: &mut Ledger,
        decide: impl Fn(&Ledger) -> Result<Decision, Refusal>,
    ) -> Result<bool, Refusal> {
        let Some(event) = decide(ledger)?.event else {
            return Ok(false);
        };
        ledger.replay(Leaf {
            number: ledger.command_no,
            at: Timestamp(1),
            actor: Actor::Cluster,
            event,
            salt: None,
        });
        Ok(true)
    }

    fn set_key(ledger: &mut Ledger, key: u8, endorsed: bool, replaces: Option<u8>) -> bool {
        let (endorsement, replaces) = (endorsed.then_some([7; 64]), replaces.map(|old| [old; 32]));
        decide_and_apply(ledger, |ledger| {
            ledger.set_log_key([key; 32], Digest([key; 32]), endorsement, replaces)
        })
        .is_ok()
    }

    fn retire(ledger: &mut Ledger, lost: bool) -> bool {
        decide_and_apply(ledger, |ledger| ledger.retire_log_key(lost, "yearly".to_owned())).unwrap()
    }

    #[test]
    fn rotation_requires_a_retired_key_and_an_endorsed_successor() {
        let ledger = &mut bootstrapped_ledger();
        assert!(set_key(ledger, 1, false, None));
        assert!(!set_key(ledger, 2, false, None) && !set_key(ledger, 2, true, Some(1)));
        assert!(retire(ledger, false) && !retire(ledger, false));
        assert_eq!(ledger.signing_key(), None);
        assert!(!set_key(ledger, 2, false, Some(1)) && !set_key(ledger, 2, true, Some(9)));
        assert!(set_key(ledger, 2, true, Some(1)));
        assert_eq!(ledger.signing_key().map(|key| key.public), Some([2; 32]));
        let snapshot = portcullis_domain::codec::to_bytes(&*ledger);
        let decoded: Ledger = portcullis_domain::codec::from_bytes(&snapshot).unwrap();
        assert_eq!(decoded.log_keys, ledger.log_keys);
    }

    #[test]
    fn a_restored_cluster_needs_a_new_key_and_a_lost_key_needs_no_endorsement() {
        let ledger = &mut bootstrapped_ledger();
        assert!(set_key(ledger, 1, false, None));
        ledger.cluster = Some(ClusterId([2; 16]));
        assert_eq!(ledger.signing_key(), None);
        assert!(!set_key(ledger, 2, false, Some(1)));
        assert!(retire(ledger, false) && retire(ledger, true));
        assert!(set_key(ledger, 2, false, Some(1)));
        assert_eq!(ledger.signing_key().map(|key| key.cluster), ledger.cluster);
    }
}
