//! The rules of the port: what holds for every history, what is pinned, and stories that go as they are written.
#![allow(clippy::unwrap_used, reason = "a test that cannot go on fails")]

mod air;
mod condition;
mod documents;
mod drift;
mod equipment;
mod first_release;
mod fusion;
mod gate;
mod golden;
mod golden_events;
mod growth;
mod history;
mod parts;
mod properties;
mod replay;
mod rollout;
mod scans;
mod scenarios;
mod selection;
mod sensor_kinds;
mod story;
mod users;
mod visits;
mod webhooks;
