//! Reports as pure functions of what the decision log says: KPIs, fairness, transparency, compliance and forecasts.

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
pub mod simulation;
pub mod source;
pub mod stats;
pub mod today;
pub mod transparency;
