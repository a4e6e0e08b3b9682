//! Node zones and the replication factor for raw readings.

use portcullis_domain::event::Event;
use portcullis_domain::id::NodeId;
use portcullis_domain::outcome::{Answer, Refusal, RefusalReason};
use portcullis_domain::replicas::{DEFAULT_REPLICAS, MAX_REPLICAS, check_zone};

use super::validation::check_reason;
use super::{Decision, Ledger};

impl Ledger {
    /// Returns the node's zone, or an empty string if it has none.
    pub fn zone(&self, node: NodeId) -> &str {
        self.membership.zone(node)
    }

    /// Returns the replication factor for raw readings. A cluster with fewer nodes stores fewer replicas.
    pub fn replication_factor(&self) -> usize {
        self.reading_storage
            .replication_factor()
            .map_or(DEFAULT_REPLICAS, usize::from)
    }

    pub(super) fn set_zone(&self, node: NodeId, zone: &str) -> Result<Decision, Refusal> {
        self.check_enrolled(node)?;
        if !zone.is_empty() {
            check_zone(zone).map_err(|cause| {
                Refusal::typed(RefusalReason::InvalidArgument, "zone", detail!("value-invalid", cause))
            })?;
        }
        match self.zone(node) == zone {
            true => Decision::no_change(Answer::Done),
            false => Decision::event(Event::NodeZoneSet {
                node,
                zone: zone.to_owned(),
            }),
        }
    }

    pub(super) fn set_replication_factor(&self, copies: u8, reason: String) -> Result<Decision, Refusal> {
        check_reason(&reason)?;
        if !(DEFAULT_REPLICAS..=MAX_REPLICAS).contains(&usize::from(copies)) {
            let detail = detail!("replicas-range", min = DEFAULT_REPLICAS, max = MAX_REPLICAS);
            return Err(Refusal::typed(RefusalReason::InvalidArgument, "copies", detail));
        }
        match self.replication_factor() == usize::from(copies) {
            true => Decision::no_change(Answer::Done),
            false => Decision::event(Event::CopiesSet { copies, reason }),
        }
    }
}
