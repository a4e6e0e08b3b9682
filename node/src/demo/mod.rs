//! `portcullis demo`: runs three nodes as local processes, and a simulated port in this process. The simulation uses
//! the same APIs as real devices and terminal systems.

mod banner;
mod drill;
mod event_tracker;
mod fault;
mod history;
mod history_cargo;
mod installed_lane;
mod pace;
mod peak;
mod policy;
mod port;
mod progress;
mod report;
mod run;
mod scanner;
mod selective;
mod showcase;
mod timetable;
mod vessels;

pub(crate) use run::run;
