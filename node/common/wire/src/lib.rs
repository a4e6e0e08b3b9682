//! Converts between protobuf messages and domain types. All such conversions belong in this crate.
//!
//! `decode_*` functions validate untrusted input and never panic. They return a domain value, or an [`InvalidField`]
//! with the field's dotted path within the request. `encode_*` functions are infallible. Events, inspections and alarms
//! are redacted unless the caller passes an [`audience::Audience`].
//!
//! Start with `invalid` for the shared validation helpers and `lane` for a typical conversion. [`status`] is the only
//! module that maps refusals and failures to gRPC statuses, and back again for our clients.
#![cfg_attr(not(test), warn(clippy::disallowed_methods))]

pub mod access;
pub mod air;
pub mod alarm;
pub mod announcement;
pub mod approval;
pub mod audience;
pub mod calendar;
pub mod calls;
pub mod case_list;
pub mod casework;
pub mod cluster;
pub mod context;
pub mod detail;
pub mod device;
pub mod device_duty;
pub mod document;
pub mod drift;
pub mod drill;
pub mod event;
pub mod examination;
pub mod heartbeat;
pub mod inspection;
#[doc(hidden)]
pub mod installation;
pub mod instruction;
pub mod invalid;
pub mod job;
mod json;
pub mod lane;
pub mod link;
pub mod log_key;
pub mod login;
pub mod mail;
pub mod model;
pub mod outlook;
pub mod photo;
pub mod pilot;
pub mod policy;
pub mod practice;
pub mod reader;
pub mod reading;
pub mod reading_blob;
pub mod reading_room;
pub mod reconciliation;
pub mod recovery;
pub mod report;
pub mod report_request;
pub mod retention;
pub mod rollout;
pub mod routing;
pub mod scan;
pub mod scan_waiver;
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
pub mod terminal;
pub mod token;
pub mod upgrade;
pub mod upload;
pub mod user;
pub mod visit;
pub mod vocabulary;
pub mod watch;
pub mod webhook;
pub mod what_if;
pub mod write;

pub use invalid::InvalidField;

#[cfg(test)]
mod samples;
