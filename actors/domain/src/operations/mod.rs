//! Read-only views of the ledger that nodes act on: replica layout and alarm conditions.

pub mod calls;
pub mod condition;
pub mod keeping;
pub mod overdue;
