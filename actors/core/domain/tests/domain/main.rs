//! Integration tests of the domain crate: property tests, golden encodings and scripted scenarios.
#![allow(clippy::unwrap_used, reason = "tests may panic")]

mod absences;
mod air;
mod calendar;
mod column_choices;
mod condition;
mod device_duties;
mod documents;
mod drift;
mod equipment;
mod first_release;
mod fusion;
mod gate;
mod golden;
mod golden_events;
mod goods_decisions;
mod goods_text;
mod growth;
mod history;
mod installation;
mod mail;
mod office;
mod planner;
mod properties;
mod replay;
mod rollout;
mod scans;
mod scenarios;
mod selection;
mod sensor_kinds;
mod snapshot_fields;
mod story;
mod users;
mod visits;
mod webhooks;
