//! What a node tells of itself. Nothing of it waits on the way of a decision: figures are made when somebody asks for them, or counted from
//! the decision log behind everything else.
//!
//! | file | idea |
//! |---|---|
//! | `lines`, `line`, `repeats` | structured log lines on standard error |
//! | `recent` | the last of them, for whoever has to help from afar |
//! | `figure` | figures, and their text for Prometheus |
//! | `calls` | how long calls take |
//! | `port` | what happens in the port, counted from the decision log |
//! | `trace`, `journeys` | the trace of each inspection, made from the decision log |
//! | `collector`, `otlp`, `exporter`, `environment` | OTLP export: queues, messages, transports, settings |

pub mod calls;
pub mod collector;
mod environment;
mod exporter;
pub mod figure;
pub mod journeys;
pub mod line;
pub(crate) mod lines;
mod otlp;
pub mod port;
pub mod recent;
mod repeats;
pub mod trace;

pub use self::environment::with_environment;
pub use self::exporter::Export;
pub use self::lines::{Lines, start, start_quiet};
