//! Lets a device validate the orders that open or close a lane's barrier. Stale orders and orders for another container
//! must not move the barrier.

use thiserror::Error;

use crate::base::id::{EntryNo, Epoch};

/// Tracks the newest barrier order that a device has received. The guard outlives connections, because orders can
/// arrive on any of them.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct BarrierGuard {
    newest: Option<(Epoch, EntryNo)>,
}

/// The reason a device rejects a barrier order.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Error)]
pub enum OrderRefusal {
    /// The device has already received a newer order.
    #[error("the order is superseded by an order with lane epoch {}, log entry {}", .epoch.0, .entry.0)]
    Stale {
        /// The lane epoch of the newest order.
        epoch: Epoch,
        /// The log entry of the newest order.
        entry: EntryNo,
    },
    /// The order is for a container that is not at the barrier.
    #[error("the order's container is not at the barrier")]
    NotThere,
}

impl BarrierGuard {
    /// Validates the order with the given lane epoch and log entry. `is_at_barrier` is whether the order's container is
    /// at the barrier.
    ///
    /// # Errors
    /// Fails if the order is stale or for another container; the barrier must not move. An order for another container
    /// is still recorded as the newest.
    pub fn validate_order(&mut self, epoch: Epoch, entry: EntryNo, is_at_barrier: bool) -> Result<(), OrderRefusal> {
        match self.newest {
            Some(newest) if (epoch, entry) < newest => {
                let (epoch, entry) = newest;
                return Err(OrderRefusal::Stale { epoch, entry });
            }
            _ => self.newest = Some((epoch, entry)),
        }
        if is_at_barrier {
            Ok(())
        } else {
            Err(OrderRefusal::NotThere)
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rejects_stale_order_even_if_newer_order_was_rejected() {
        let mut guard = BarrierGuard::default();
        let stale = Err(OrderRefusal::Stale {
            epoch: Epoch(5),
            entry: EntryNo(70),
        });
        assert_eq!(
            guard.validate_order(Epoch(5), EntryNo(70), false),
            Err(OrderRefusal::NotThere)
        );
        assert_eq!(guard.validate_order(Epoch(5), EntryNo(69), true), stale);
        assert_eq!(
            guard.validate_order(Epoch(4), EntryNo(80), true),
            stale,
            "older lane epoch"
        );
        assert_eq!(
            guard.validate_order(Epoch(5), EntryNo(70), true),
            Ok(()),
            "the same order again"
        );
        assert_eq!(guard.validate_order(Epoch(6), EntryNo(60), true), Ok(()));
    }
}
