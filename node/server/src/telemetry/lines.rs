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
use super::line::Line;
use super::recent;
use super::repeats::Repeats;
use super::trace::Traces;

/// The export destination for log lines. Process-wide, like the `tracing` subscriber.
static SENT: ArcSwapOption<(Traces, Collector)> = ArcSwapOption::const_empty();

/// A handle for changing the log filter at runtime.
#[derive(Debug)]
pub struct Lines(reload::Handle<EnvFilter, Registry>);

impl Lines {
    /// Replaces the log filter.
    ///
    /// # Errors
    /// Fails if the filter cannot be parsed.
    pub fn choose(&self, filter: &str) -> anyhow::Result<()> {
        Ok(self.0.reload(read(filter)?)?)
    }
}

/// Initialises logging for a node. Standard output is reserved for data.
///
/// # Errors
/// Fails if the filter cannot be parsed.
pub fn start(log: &LogSection) -> anyhow::Result<Lines> {
    let (filter, handle) = reload::Layer::new(read(&log.filter)?);
    let lines = tracing_subscriber::fmt::layer()
        .with_writer(std::io::stderr)
        .with_ansi(false);
    let lines = match log.format {
        LogFormat::Text => lines
            .map_event_format(|format| Written::new(format, add_to_text))
            .boxed(),
        LogFormat::Json => {
            let lines = lines.json().flatten_event(true);
            lines
                .map_event_format(|format| Written::new(format, add_to_json))
                .boxed()
        }
    };
    let all = tracing_subscriber::registry().with(filter).with(lines);
    // Tests initialise logging repeatedly in one process; the first subscriber wins.
    let _ = all.with(Sending::default()).try_init();
    Ok(Lines(handle))
}

fn add_to_text(line: &mut String, name: &str, value: &str) {
    line.truncate(line.trim_end().len());
    *line += &format!(" {name}={value}\n");
}

fn add_to_json(line: &mut String, name: &str, value: &str) {
    let object = line.trim_end().strip_suffix('}').map_or(line.len(), str::len);
    line.truncate(object);
    *line += &format!(",\"{name}\":\"{value}\"}}\n");
}

/// Starts exporting log lines to `collector`, in addition to standard error.
pub(crate) fn send_to(traces: Traces, collector: Collector) {
    SENT.store(Some((traces, collector).into()));
}

/// An event formatter that suppresses repeated warnings and appends two fields: the inspection's `trace_id`, and the
/// number of suppressed lines as `repeated`.
struct Written<F> {
    format: F,
    add: fn(&mut String, &str, &str),
    repeats: Repeats,
}

impl<F> Written<F> {
    fn new(format: F, add: fn(&mut String, &str, &str)) -> Self {
        Self {
            format,
            add,
            repeats: Repeats::default(),
        }
    }
}

impl<S, N, F> FormatEvent<S, N> for Written<F>
where
    S: Subscriber + for<'a> LookupSpan<'a>,
    N: for<'a> FormatFields<'a> + 'static,
    F: FormatEvent<S, N>,
{
    fn format_event(&self, context: &FmtContext<'_, S, N>, mut writer: Writer<'_>, event: &Event<'_>) -> fmt::Result {
        let line = Line::of(event);
        let Some(repeated) = self.repeats.of(&line) else {
            return Ok(());
        };
        let trace = SENT
            .load()
            .as_ref()
            .zip(line.inspection())
            .map(|(sent, no)| sent.0.id(no));
        let repeated = (repeated > 0).then(|| repeated.to_string());
        let mut text = String::new();
        self.format.format_event(context, Writer::new(&mut text), event)?;
        for (name, value) in [("trace_id", trace), ("repeated", repeated)] {
            if let Some(value) = value {
                (self.add)(&mut text, name, &value);
            }
        }
        recent::keep(&text);
        writer.write_str(&text)
    }
}

/// Forwards log lines to the collector.
#[derive(Default)]
struct Sending(Repeats);

impl<S: Subscriber> Layer<S> for Sending {
    fn on_event(&self, event: &Event<'_>, _context: Context<'_, S>) {
        // Libraries log while exporting, so exporting their lines would create a feedback loop.
        if !event.metadata().target().starts_with("portcullis") {
            return;
        }
        let Some(sent) = SENT.load_full() else { return };
        let (traces, collector) = &*sent;
        let mut line = Line::of(event);
        let Some(repeated) = self.0.of(&line) else { return };
        if repeated > 0 {
            line.about.push(("repeated", repeated.to_string()));
        }
        let trace = line.inspection().map(|no| traces.root(no).0);
        collector.tell(line, trace);
    }
}

/// Parses a log filter. `openraft` logs every undelivered message, so it is silenced unless the filter names it.
fn read(filter: &str) -> anyhow::Result<EnvFilter> {
    let full = match filter.contains("openraft") {
        true => filter.to_owned(),
        false => format!("{filter},openraft=off"),
    };
    EnvFilter::try_new(&full).map_err(|error| anyhow::anyhow!("log.filter {filter:?} cannot be read: {error}"))
}

/// Initialises logging for a CLI command, at the `warn` level unless `PORTCULLIS_LOG` sets a filter.
pub fn start_quiet() {
    let filter = EnvFilter::try_from_env("PORTCULLIS_LOG").unwrap_or_else(|_| EnvFilter::new("warn"));
    let _ = tracing_subscriber::fmt()
        .with_env_filter(filter)
        .with_writer(std::io::stderr)
        .try_init();
}
