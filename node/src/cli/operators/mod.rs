//! Operators' commands: nodes, lanes, backups, alarms and drills.

pub(super) mod alarm;
pub(super) mod backup;
pub(super) mod cluster;
pub(super) mod config;
pub(super) mod debug;
pub(super) mod doctor;
pub(super) mod drill;
pub(super) mod import;
pub(super) mod lane;
pub(super) mod node;
pub(super) mod promote;
pub(super) mod replay;
pub(super) mod restore;
pub(super) mod secrets;
pub(super) mod shell;
pub(super) mod standby;
pub(super) mod upgrade;
pub(super) mod wait;
pub(super) mod worker;
