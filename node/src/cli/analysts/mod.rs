//! Analysts' commands: reports, targeting, policies and models.

pub(super) mod commission;
pub(super) mod export;
pub(super) mod learning;
pub(super) mod policy;
pub(super) mod report;
pub(super) mod risk;
pub(super) mod rule;
pub(super) mod selection;
pub(super) mod sharing;
