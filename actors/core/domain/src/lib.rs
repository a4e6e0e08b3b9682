//! The model of Portcullis: domain types, screening rules, and the commands and events of the decision log.
//!
//! This crate uses no I/O, clock, randomness, async or serde, and replicated state contains no floats. Results depend
//! only on the inputs, so every node and every auditor derives the same state from the same log.
//!
//! The state machine, `portcullis-ledger`, applies a [`command`] and logs an [`event`]. [`fusion`] turns evidence into
//! a verdict under a [`policy`]. Two planners propose commands for the ledger to accept or refuse: [`placement`]
//! assigns actors to nodes, and [`schedule`] assigns containers to lanes.
//!
//! Each source directory imports only from the directories above it in the following table. Public modules are
//! re-exported at the crate root, so public paths omit the directory.
//!
//! | Directory | Subject | Main modules |
//! |---|---|---|
//! | `base` | Identifiers, the canonical encoding, hashing, cluster versions, refusals and findings | [`backoff`], [`codec`], [`mod@detail`], [`finding`], [`id`], [`merkle`], [`text`], [`text_file`], [`version`] |
//! | `freight` | Containers and their documents | [`document`], [`equipment`], [`exchange`], [`goods_text`], [`manifest`], [`packed`], [`routing`] |
//! | `sensing` | Lanes and their devices, raw readings, and the evidence derived from them | [`barrier`], [`calendar`], [`evidence`], [`gas`], [`lane`], [`model`], [`reading`], [`scan`] |
//! | `screening` | Policies, selection, fusion, drift, scheduling, inspections, rulings and retention | [`air`], [`alignment`], [`approval`], [`drift`], [`examination`], [`fusion`], [`gate`], [`image_review`], [`inspection`], [`instruction`], [`policy`], [`privacy`], [`report`], [`retention`], [`rollout`], [`ruling`], [`scans`], [`schedule`], [`search`], [`rescan`], [`selection`], [`sharing`], [`targeting`], [`visit`] |
//! | `cluster` | Nodes, actor placement, messages, readiness, alarms and drills | [`alarm`], [`drill`], [`job`], [`mail`], [`message`], [`placement`], [`readiness`], [`recovery`], [`roster`], [`store_fault`] |
//! | `auth` | Identities, roles, accounts, sessions and webhook subscriptions | [`access`], [`account`], [`session`], [`user`], [`webhook`] |
//! | `log` | Commands, their outcomes, and the events of the decision log | [`command`], [`event`], [`outcome`], [`rebuilding`], [`sealed_reason`] |
//! | `explanation` | Explanations of conclusions for officers | [`explanation`] |
#![cfg_attr(not(test), warn(clippy::disallowed_methods))]

#[macro_use]
pub mod mutation;
#[macro_use]
mod base;

mod auth;
mod cluster;
pub mod explanation;
mod freight;
mod log;
#[cfg(feature = "mutants")]
pub mod mutant;
mod screening;
mod sensing;

pub use auth::{access, account, session, user, webhook};
pub use base::{backoff, codec, detail, finding, hashing, id, merkle, text, text_file, version};
pub use cluster::{
    alarm, alarm_causes, drill, job, mail, message, placement, readiness, recovery, replicas, roster, store_fault,
};
pub use freight::{
    bill_cargo, consignments, declarations, document, equipment, exchange, goods_text, house_bills, manifest,
    manifest::packed, routing, shipment,
};
pub use log::{command, event, outcome, rebuilding, sealed_reason, transitions};
pub use screening::{
    air, alignment, appearance, approval, awaited, casework, checks, comparison, drift, examination, fusion, gate,
    image_review, images, inspection, instruction, live_pass, load_change, other_number, policy, privacy,
    radiation_alarm, report, rescan, retention, rollout, ruling, scan_waiver, scans, schedule, search, selection,
    sharing, targeting, trial, visit,
};
pub use sensing::{barrier, calendar, device_duty, device_mark, evidence, gas, lane, model, reading, scan};
