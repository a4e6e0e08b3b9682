//! The only conversions between protobuf and the types of the domain, in both directions.
//!
//! `decode_*` checks: whatever a peer may send becomes a domain value or an [`InvalidField`] that names the field by its
//! dotted path within the request; nothing panics. `encode_*` cannot fail. [`status`] is the one place where refusals and
//! failures become gRPC statuses, and where a client of ours reads them back. Events, inspections and alarms are
//! redacted unless the call site names an [`audience::Audience`].
#![cfg_attr(not(test), warn(clippy::disallowed_methods))]

pub mod access;
pub mod air;
pub mod alarm;
pub mod announcement;
pub mod approval;
pub mod audience;
pub mod calls;
pub mod case_list;
pub mod casework;
pub mod cluster;
pub mod context;
pub mod device;
pub mod document;
pub mod drift;
pub mod drill;
pub mod event;
pub mod examination;
pub mod heartbeat;
pub mod inspection;
pub mod instruction;
pub mod invalid;
pub mod job;
mod json;
pub mod kept;
pub mod lane;
pub mod link;
pub mod log_key;
pub mod login;
pub mod model;
pub mod photo;
pub mod pilot;
pub mod policy;
pub mod practice;
pub mod reader;
pub mod reading;
pub mod reading_room;
pub mod reconciliation;
pub mod recovery;
pub mod report;
pub mod report_request;
pub mod retention;
pub mod rollout;
pub mod routing;
pub mod scan;
pub mod search;
pub mod selection;
pub mod selection_record;
mod sensor_kind;
pub mod sharing;
pub mod status;
pub mod stop;
pub mod stored;
pub mod submit;
pub mod targeting;
pub mod token;
pub mod upgrade;
pub mod upload;
pub mod user;
pub mod visit;
pub mod vocabulary;
pub mod watch;
pub mod webhook;
pub mod write;

pub use invalid::InvalidField;

#[cfg(test)]
mod samples;
