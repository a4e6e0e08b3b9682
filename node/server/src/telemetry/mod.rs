//! A node's logs, metrics and traces. Telemetry never blocks a decision: metrics are computed on request, or counted from the
//! decision log in the background.
//!
//! | file | purpose |
//! |---|---|
//! | `logging`, `line`, `repeats` | structured log lines on standard error |
//! | `recent` | the most recent log lines, for remote support |
//! | `metric` | metric types and the Prometheus text format |
//! | `calls` | call latency |
//! | `memory` | the sizes of the ledger and the caches |
//! | `port` | port metrics, counted from the decision log |
//! | `lane_gauges`, `lane_counters`, `labels` | metrics by terminal, lane and device, and the caps on those labels |
//! | `trace`, `trace_export` | the trace of each inspection, built from the decision log |
//! | `collector`, `otlp`, `exporter`, `environment` | OTLP export: queues, messages, transports, settings |

pub mod calls;
pub mod collector;
mod environment;
mod exporter;
pub(crate) mod labels;
mod lane_counters;
pub(crate) mod lane_gauges;
pub mod line;
pub(crate) mod logging;
pub(crate) mod memory;
pub mod metric;
mod otlp;
pub mod port;
pub mod recent;
mod repeats;
#[cfg(test)]
mod tests;
pub mod trace;
pub mod trace_export;

pub use self::environment::with_environment;
pub use self::exporter::Exporters;
pub use self::logging::{LogFilterHandle, init_cli_logging, init_logging};
