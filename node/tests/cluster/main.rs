//! Clusters of real node processes, asked over gRPC and through the command line.
#![allow(clippy::unwrap_used, reason = "a test that cannot go on fails")]

#[path = "../support/mod.rs"]
mod support;

mod access;
mod announcements;
mod archive;
mod backup;
mod bad_input;
mod certified;
mod clocks;
mod closed_inspection;
mod company_ca;
mod confidentiality;
mod console;
mod device_check;
mod disasters;
mod drift;
mod drills;
mod examinations;
mod exercises;
mod external_algorithms;
mod founding;
mod login;
mod manifest_models;
mod membership;
mod monitoring;
mod operating;
mod otlp;
mod policies;
mod policy_commands;
mod privacy;
mod python_client;
mod readings;
mod real_input;
mod restore;
mod rolling_restart;
mod rolling_upgrade;
mod rollout;
mod search;
mod security;
mod sensor_kinds;
mod silent_device;
mod start_up;
mod submit;
mod targeting;
mod three_nodes;
mod upgrade;
mod watchlists;
