//! Computes reports as pure functions of the decision log: KPIs, shifts, fairness, transparency, compliance and forecasts.
//!
//! Start with `facts`, which reduces the log to one row per inspection. Reports read those rows through
//! `source::Source` and return a `document::Document`; `kpi::report` is a typical example. `stats` provides the
//! confidence intervals, and `simulation` validates the reports against a known ground truth.

pub mod agreement;
pub mod analysts;
pub mod compliance;
pub mod document;
pub mod facts;
pub mod fairness;
pub mod forecast;
pub mod kpi;
pub mod period;
pub mod pilot;
pub mod shift;
pub mod simulation;
pub mod source;
pub mod stats;
mod texts;
pub mod today;
pub mod transparency;
