//! Nodes, actor placement, messages, readiness, alarms and drills.

pub mod alarm;
pub mod alarm_causes;
pub mod drill;
pub mod job;
pub mod mail;
pub mod message;
pub mod placement;
pub mod readiness;
pub mod recovery;
pub mod replicas;
pub mod roster;
pub mod store_fault;
