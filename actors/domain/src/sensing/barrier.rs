//! Which barrier orders a device obeys. An order that was overtaken on its way, or that is meant for another container, moves
//! nothing.

use thiserror::Error;

use crate::base::id::{EntryNo, Epoch};

/// What the device at a barrier remembers of its orders. It outlives attachments: orders come over any of them.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct BarrierGuard {
    newest: Option<(Epoch, EntryNo)>,
}

/// Why a device does not obey a barrier order.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Error)]
pub enum OrderRefusal {
    /// It is older than one that the device has seen.
    #[error("the order is older than one of lane epoch {}, log entry {}", .epoch.0, .entry.0)]
    Stale {
        /// The lane epoch of the newest order.
        epoch: Epoch,
        /// The log entry of the newest order.
        entry: EntryNo,
    },
    /// It is for a container that does not stand before the barrier.
    #[error("the container of the order does not stand before the barrier")]
    NotThere,
}

impl BarrierGuard {
    /// Judges the order of this lane epoch and log entry; `stands_here` says whether its container stands before the barrier.
    ///
    /// # Errors
    /// The barrier must not move. An order for another container counts as seen all the same.
    pub fn judge(&mut self, epoch: Epoch, entry: EntryNo, stands_here: bool) -> Result<(), OrderRefusal> {
        match self.newest {
            Some(newest) if (epoch, entry) < newest => {
                let (epoch, entry) = newest;
                return Err(OrderRefusal::Stale { epoch, entry });
            }
            _ => self.newest = Some((epoch, entry)),
        }
        if stands_here {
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
    fn an_order_older_than_one_seen_is_refused_whatever_became_of_that_one() {
        let mut guard = BarrierGuard::default();
        let stale = Err(OrderRefusal::Stale {
            epoch: Epoch(5),
            entry: EntryNo(70),
        });
        assert_eq!(guard.judge(Epoch(5), EntryNo(70), false), Err(OrderRefusal::NotThere));
        assert_eq!(guard.judge(Epoch(5), EntryNo(69), true), stale);
        assert_eq!(guard.judge(Epoch(4), EntryNo(80), true), stale, "a lane that moved");
        assert_eq!(guard.judge(Epoch(5), EntryNo(70), true), Ok(()), "the same order again");
        assert_eq!(guard.judge(Epoch(6), EntryNo(60), true), Ok(()));
    }
}
