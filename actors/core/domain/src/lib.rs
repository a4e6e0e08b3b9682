//! The deterministic core of Portcullis: domain types, screening rules and the replicated state machine.
//!
//! This crate uses no I/O, clock, randomness, async or serde, and replicated state contains no floats. Results depend
//! only on the inputs, so every node and every auditor derives the same state from the same log.
//!
//! Start reading at [`ledger`], the state machine, which applies commands and produces outcomes and decision log
//! records (leaves). [`fusion`] turns evidence into a verdict under a [`policy`]. Two planners propose commands for the
//! ledger to accept or refuse: [`placement`] assigns actors to nodes, and [`schedule`] assigns containers to lanes.
//!
//! Each source directory imports only from the directories above it in the following table. Public modules are
//! re-exported at the crate root, so public paths omit the directory.
//!
//! | Directory | Subject | Public modules |
//! |---|---|---|
//! | `base` | Identifiers, the canonical encoding, hashing, cluster versions, refusals and findings | [`backoff`], [`codec`], [`mod@detail`], [`finding`], [`id`], [`merkle`], [`text`], [`text_file`], [`version`] |
//! | `freight` | Containers and their documents | [`document`], [`equipment`], [`exchange`], [`goods_text`], [`manifest`], [`packed`], [`routing`] |
//! | `sensing` | Lanes and their devices, raw readings, and the evidence derived from them | [`barrier`], [`calendar`], [`evidence`], [`gas`], [`lane`], [`model`], [`reading`], [`scan`] |
//! | `screening` | Policies, selection, fusion, drift, scheduling, inspections, rulings and retention | [`air`], [`alignment`], [`approval`], [`drift`], [`examination`], [`fusion`], [`gate`], [`image_review`], [`inspection`], [`instruction`], [`policy`], [`privacy`], [`report`], [`retention`], [`rollout`], [`ruling`], [`scans`], [`schedule`], [`search`], [`rescan`], [`selection`], [`sharing`], [`targeting`], [`visit`] |
//! | `cluster` | Nodes, actor placement, messages, readiness, alarms and drills | [`alarm`], [`drill`], [`job`], [`mail`], [`message`], [`placement`], [`readiness`], [`recovery`], [`roster`], [`store_fault`] |
//! | `auth` | Identities, roles, accounts, sessions and webhook subscriptions | [`access`], [`account`], [`session`], [`user`], [`webhook`] |
//! | `log` | Commands, their outcomes, and the events of the decision log | [`command`], [`event`], [`outcome`], [`rebuilding`], [`sealed_reason`] |
//! | `ledger` | The replicated state machine | [`ledger`] |
//! | `operations` | Read-only views of the ledger that nodes act on | [`calls`], [`health_alarms`], [`overdue`], [`replica_placement`] |
//! | `audit` | Invariant checks on the decision log | [`audit`] |
//! | `explanation` | Explanations of conclusions for officers | [`explanation`] |
#![cfg_attr(not(test), warn(clippy::disallowed_methods))]

#[macro_use]
mod mutation;
#[macro_use]
mod base;

pub mod audit;
mod auth;
mod cluster;
pub mod explanation;
mod freight;
pub mod ledger;
mod log;
#[cfg(feature = "mutants")]
pub mod mutant;
mod operations;
mod screening;
mod sensing;

pub use auth::{access, account, session, user, webhook};
pub use base::{backoff, codec, detail, finding, id, merkle, text, text_file, version};
pub use cluster::{alarm, drill, job, mail, message, placement, readiness, recovery, roster, store_fault};
pub use freight::{document, equipment, exchange, goods_text, manifest, manifest::packed, routing, shipment};
pub use log::{command, event, outcome, rebuilding, sealed_reason};
pub use operations::{calls, health_alarms, overdue, replica_placement};
pub use screening::{
    air, alignment, appearance, approval, casework, checks, drift, examination, fusion, gate, image_review, inspection,
    instruction, policy, privacy, radiation_alarm, report, rescan, retention, rollout, ruling, scan_waiver, scans,
    schedule, search, selection, sharing, targeting, visit,
};
pub use sensing::{barrier, calendar, device_duty, evidence, gas, lane, model, reading, scan};
