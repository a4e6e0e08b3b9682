//! What a node tells of itself. Nothing of it waits on the way of a decision: figures are made when somebody asks for them, or counted from
//! the decision log behind everything else.
//!
//! | file | idea |
//! |---|---|
//! | `lines`, `line`, `repeats` | structured log lines on standard error |
//! | `recent` | the last of them, for whoever has to help from afar |
//! | `metric` | figures, and their text for Prometheus |
//! | `calls` | how long calls take |
//! | `port` | what happens in the port, counted from the decision log |
//! | `trace`, `trace_export` | the trace of each inspection, made from the decision log |
//! | `collector`, `otlp`, `exporter`, `environment` | OTLP export: queues, messages, transports, settings |

pub mod calls;
pub mod collector;
mod environment;
mod exporter;
pub mod line;
pub(crate) mod lines;
pub mod metric;
mod otlp;
pub mod port;
pub mod recent;
mod repeats;
pub mod trace;
pub mod trace_export;

pub use self::environment::with_environment;
pub use self::exporter::Export;
pub use self::lines::{Lines, start, start_quiet};

/// The former path of [`metric`].
pub mod figure {
    pub use super::metric::*;
}

/// The former path of [`trace_export`].
pub mod journeys {
    pub use super::trace_export::*;
}
