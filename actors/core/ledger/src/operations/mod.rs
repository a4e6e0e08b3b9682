//! Read-only views of the ledger that nodes act on: replica layout and alarm conditions.

pub mod calls;
pub mod health_alarms;
pub mod overdue;
pub mod replica_placement;
