//! Whether a node can serve (P18). `/readyz`, gRPC health, `cluster wait` and systemd all go by this rule.

use std::fmt;

use crate::base::id::NodeId;

/// What a node knows about itself.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Vitals {
    /// Its certificate is expired or revoked.
    pub certificate_invalid: bool,
    /// More than half of the voters answer it.
    pub has_quorum: bool,
    /// Who leads.
    pub leader: Leader,
    /// The ledger has this process as up, so the leader has heard it.
    pub registered: bool,
    /// For how long it has lacked an entry that another node has applied, milliseconds.
    pub overtaken_ms: u64,
}

/// The leader, as a node sees it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Leader {
    /// It knows of none.
    Unknown,
    /// The node itself.
    Itself,
    /// Another node.
    Other {
        /// Which one.
        node: NodeId,
        /// It answers this node.
        answers: bool,
        /// This node has applied everything that the leader had applied this long ago, milliseconds. None if that was never so.
        behind_ms: Option<u64>,
    },
}

/// Why a node cannot serve.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum NotReady {
    /// Clients and nodes refuse its certificate.
    Certificate,
    /// Too few voters answer.
    NoQuorum,
    /// It knows no leader.
    NoLeader,
    /// It cannot forward writes to this leader.
    LeaderUnreachable(NodeId),
    /// It gets no log from this leader, or applies it too slowly.
    Lagging(NodeId),
    /// It leads, and its followers apply entries that it does not.
    Stalled,
    /// The leader has not taken this process in yet.
    Starting,
}

impl fmt::Display for NotReady {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Certificate => f.write_str("its certificate is expired or revoked; renew it"),
            Self::NoQuorum => f.write_str("there is no quorum: too few nodes respond"),
            Self::NoLeader => f.write_str("no leader is known"),
            Self::LeaderUnreachable(leader) => write!(f, "it cannot reach the leader, {leader}"),
            Self::Lagging(leader) => write!(f, "it has not caught up with the leader, {leader}"),
            Self::Stalled => f.write_str("it applies the log more slowly than its followers; check its disk"),
            Self::Starting => f.write_str("the leader has not registered this process yet"),
        }
    }
}

impl Vitals {
    /// Whether the node can serve if it may be `lag_max_ms` behind the leader.
    ///
    /// # Errors
    /// The first reason why not.
    pub fn readiness(&self, lag_max_ms: u64) -> Result<(), NotReady> {
        match self.leader {
            _ if self.certificate_invalid => Err(NotReady::Certificate),
            _ if !self.has_quorum => Err(NotReady::NoQuorum),
            Leader::Unknown => Err(NotReady::NoLeader),
            Leader::Other {
                node, answers: false, ..
            } => Err(NotReady::LeaderUnreachable(node)),
            Leader::Other { node, behind_ms, .. } if behind_ms.is_none_or(|ms| ms > lag_max_ms) => {
                Err(NotReady::Lagging(node))
            }
            Leader::Itself if self.overtaken_ms > lag_max_ms => Err(NotReady::Stalled),
            _ if !self.registered => Err(NotReady::Starting),
            _ => Ok(()),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_quorum_is_not_enough_to_be_ready() {
        let node = NodeId(2);
        let other = |answers, behind_ms| Leader::Other {
            node,
            answers,
            behind_ms,
        };
        let well = Vitals {
            certificate_invalid: false,
            has_quorum: true,
            leader: other(true, Some(3_000)),
            registered: true,
            overtaken_ms: 0,
        };
        let led = |leader| Vitals { leader, ..well };
        for (vitals, expected) in [
            (well, Ok(())),
            (led(Leader::Itself), Ok(())),
            (led(Leader::Unknown), Err(NotReady::NoLeader)),
            (led(other(false, Some(0))), Err(NotReady::LeaderUnreachable(node))),
            (led(other(true, Some(3_001))), Err(NotReady::Lagging(node))),
            (led(other(true, None)), Err(NotReady::Lagging(node))),
            (
                Vitals {
                    registered: false,
                    ..well
                },
                Err(NotReady::Starting),
            ),
            (
                Vitals {
                    has_quorum: false,
                    ..led(Leader::Itself)
                },
                Err(NotReady::NoQuorum),
            ),
            (
                Vitals {
                    certificate_invalid: true,
                    ..led(Leader::Itself)
                },
                Err(NotReady::Certificate),
            ),
        ] {
            assert_eq!(vitals.readiness(3_000), expected, "{vitals:?}");
        }
    }

    #[test]
    fn a_leader_whose_disk_stalls_is_not_ready() {
        let leader = |overtaken_ms| Vitals {
            certificate_invalid: false,
            has_quorum: true,
            leader: Leader::Itself,
            registered: true,
            overtaken_ms,
        };
        assert_eq!(leader(2000).readiness(2000), Ok(()));
        assert_eq!(leader(2001).readiness(2000), Err(NotReady::Stalled));
    }
}
