//! Officers' commands: cases, holds, vessels and watch lists.

pub(super) mod air;
pub(super) mod amend;
pub(super) mod approvals;
pub(super) mod bill;
pub(super) mod case_file;
pub(super) mod casework;
pub(super) mod examination;
pub(super) mod exercise;
pub(super) mod hold;
pub(super) mod images;
pub(super) mod inspection;
pub(super) mod inspection_command;
pub(super) mod permit;
pub(super) mod readings;
pub(super) mod recovery;
pub(super) mod ruling;
pub(super) mod search;
pub(super) mod vessel;
pub(super) mod visit;
pub(super) mod watchlist;
