//! Logging setup: writes structured log lines to standard error and optionally exports them to a collector.

use std::fmt;

use arc_swap::ArcSwapOption;
use portcullis_config::{LogFormat, LogSection};
use tracing::{Event, Subscriber};
use tracing_subscriber::fmt::format::Writer;
use tracing_subscriber::fmt::{FmtContext, FormatEvent, FormatFields};
use tracing_subscriber::layer::{Context, Layer, SubscriberExt as _};
use tracing_subscriber::registry::LookupSpan;
use tracing_subscriber::util::SubscriberInitExt as _;
use tracing_subscriber::{EnvFilter, Registry, reload};

use super::collector::Collector;
use super::line::LogLine;
use super::recent;
use super::repeats::RepeatFilter;
use super::trace::InspectionTracer;

/// The export destination for log lines. Process-wide, like the `tracing` subscriber.
static LOG_EXPORT: ArcSwapOption<(InspectionTracer, Collector)> = ArcSwapOption::const_empty();

/// A handle for changing the log filter at runtime.
#[derive(Debug)]
pub struct LogFilterHandle(reload::Handle<EnvFilter, Registry>);

impl LogFilterHandle {
    /// Replaces the log filter.
    ///
    /// # Errors
    /// Fails if the filter cannot be parsed.
    pub fn set_filter(&self, filter: &str) -> anyhow::Result<()> {
        Ok(self.0.reload(parse_filter(filter)?)?)
    }
}

/// Initialises logging for a node. Standard output is reserved for data.
///
/// # Errors
/// Fails if the filter cannot be parsed.
pub fn init_logging(log: &LogSection) -> anyhow::Result<LogFilterHandle> {
    let (filter, handle) = reload::Layer::new(parse_filter(&log.filter)?);
    let layer = tracing_subscriber::fmt::layer()
        .with_writer(std::io::stderr)
        .with_ansi(false);
    let layer = match log.format {
        LogFormat::Text => layer
            .map_event_format(|format| AnnotatingFormatter::new(format, append_text_field))
            .boxed(),
        LogFormat::Json => {
            let layer = layer.json().flatten_event(true);
            layer
                .map_event_format(|format| AnnotatingFormatter::new(format, append_json_field))
                .boxed()
        }
    };
    let subscriber = tracing_subscriber::registry().with(filter).with(layer);
    // Tests initialise logging repeatedly in one process; the first subscriber wins.
    let _ = subscriber.with(ExportLayer::default()).try_init();
    Ok(LogFilterHandle(handle))
}

fn append_text_field(line: &mut String, name: &str, value: &str) {
    line.truncate(line.trim_end().len());
    *line += &format!(" {name}={value}\n");
}

fn append_json_field(line: &mut String, name: &str, value: &str) {
    let object_end = line.trim_end().strip_suffix('}').map_or(line.len(), str::len);
    line.truncate(object_end);
    *line += &format!(",\"{name}\":\"{value}\"}}\n");
}

/// Starts exporting log lines to `collector`, in addition to standard error.
pub(crate) fn export_to(tracer: InspectionTracer, collector: Collector) {
    LOG_EXPORT.store(Some((tracer, collector).into()));
}

/// An event formatter that suppresses repeated warnings and appends two fields: the inspection's `trace_id`, and the
/// number of suppressed lines as `repeated`.
struct AnnotatingFormatter<F> {
    format: F,
    append_field: fn(&mut String, &str, &str),
    repeats: RepeatFilter,
}

impl<F> AnnotatingFormatter<F> {
    fn new(format: F, append_field: fn(&mut String, &str, &str)) -> Self {
        Self {
            format,
            append_field,
            repeats: RepeatFilter::default(),
        }
    }
}

impl<S, N, F> FormatEvent<S, N> for AnnotatingFormatter<F>
where
    S: Subscriber + for<'a> LookupSpan<'a>,
    N: for<'a> FormatFields<'a> + 'static,
    F: FormatEvent<S, N>,
{
    fn format_event(&self, context: &FmtContext<'_, S, N>, mut writer: Writer<'_>, event: &Event<'_>) -> fmt::Result {
        let line = LogLine::from_event(event);
        let Some(suppressed_count) = self.repeats.admit(&line) else {
            return Ok(());
        };
        let trace = LOG_EXPORT
            .load()
            .as_ref()
            .zip(line.inspection())
            .map(|(export, no)| export.0.trace_id_hex(no));
        let suppressed_count = (suppressed_count > 0).then(|| suppressed_count.to_string());
        let mut text = String::new();
        self.format.format_event(context, Writer::new(&mut text), event)?;
        for (name, value) in [("trace_id", trace), ("repeated", suppressed_count)] {
            if let Some(value) = value {
                (self.append_field)(&mut text, name, &value);
            }
        }
        recent::push(&text);
        writer.write_str(&text)
    }
}

/// Forwards log lines to the collector.
#[derive(Default)]
struct ExportLayer(RepeatFilter);

impl<S: Subscriber> Layer<S> for ExportLayer {
    fn on_event(&self, event: &Event<'_>, _context: Context<'_, S>) {
        // Libraries log while exporting, so exporting their lines would create a feedback loop.
        if !event.metadata().target().starts_with("portcullis") {
            return;
        }
        let Some(export) = LOG_EXPORT.load_full() else { return };
        let (tracer, collector) = &*export;
        let mut line = LogLine::from_event(event);
        let Some(suppressed_count) = self.0.admit(&line) else {
            return;
        };
        if suppressed_count > 0 {
            let fields = &mut line.about;
            fields.push(("repeated", suppressed_count.to_string()));
        }
        let trace = line.inspection().map(|no| tracer.root_span_id(no).0);
        collector.send_log(line, trace);
    }
}

/// Parses a log filter. `openraft` logs every undelivered message, so it is silenced unless the filter names it.
fn parse_filter(filter: &str) -> anyhow::Result<EnvFilter> {
    let full = match filter.contains("openraft") {
        true => filter.to_owned(),
        false => format!("{filter},openraft=off"),
    };
    EnvFilter::try_new(&full).map_err(|error| anyhow::anyhow!("log.filter {filter:?} cannot be read: {error}"))
}

/// Initialises logging for a CLI command, at the `warn` level unless `PORTCULLIS_LOG` sets a filter.
pub fn init_cli_logging() {
    let filter = EnvFilter::try_from_env("PORTCULLIS_LOG").unwrap_or_else(|_| EnvFilter::new("warn"));
    let _ = tracing_subscriber::fmt()
        .with_env_filter(filter)
        .with_writer(std::io::stderr)
        .try_init();
}
