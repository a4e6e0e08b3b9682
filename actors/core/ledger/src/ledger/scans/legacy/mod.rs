//! The join of cluster versions 6 and 7, in which the ledger itself derived every record's vehicle. Replay and a
//! cluster that has not finished its upgrade still need it, so it must never change.

mod concerns;
mod conflicts;
mod joining;
pub(in crate::ledger) mod matching;
mod owners;
mod uncertain_joins;
mod vehicles;
