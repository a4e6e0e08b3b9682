//! Metrics, and their exposition in the text formats that Prometheus scrapes.
//!
//! Implemented here because the same metrics are also exported over OTLP, and no library produces both from one source.

use std::fmt::Write as _;

/// A text format of the exposition.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum TextFormat {
    /// Prometheus's format 0.0.4, which has no units or exemplars.
    Plain,
    /// OpenMetrics 1.0.
    OpenMetrics,
}

impl TextFormat {
    /// Chooses OpenMetrics only if an HTTP `Accept` header names it, with a weight above zero.
    pub(crate) fn accepted_by(accept: &str) -> Self {
        let names_openmetrics = |range: &str| {
            let mut parts = range.split(';').map(str::trim);
            parts
                .next()
                .is_some_and(|kind| kind.eq_ignore_ascii_case("application/openmetrics-text"))
                && !parts.any(|part| {
                    part.strip_prefix("q=")
                        .is_some_and(|weight| weight.parse::<f32>() == Ok(0.0))
                })
        };
        match accept.split(',').any(names_openmetrics) {
            true => Self::OpenMetrics,
            false => Self::Plain,
        }
    }

    pub(crate) fn content_type(self) -> &'static str {
        match self {
            Self::Plain => "text/plain; version=0.0.4; charset=utf-8",
            Self::OpenMetrics => "application/openmetrics-text; version=1.0.0; charset=utf-8",
        }
    }
}

/// The metric type.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum MetricKind {
    /// Goes up and down.
    Gauge,
    /// Increases monotonically, from 0 at process start.
    Counter,
    /// A distribution of durations.
    Histogram,
}

/// A metric family.
#[derive(Debug, Clone, PartialEq)]
pub struct MetricFamily {
    /// The name, without the `_total` suffix of counters.
    pub name: &'static str,
    /// The metric type.
    pub kind: MetricKind,
    /// `seconds`, `bytes` or empty. The name must end with the unit.
    pub unit: &'static str,
    /// The help text.
    pub help: &'static str,
    /// One data point for each label set.
    pub points: Vec<Point>,
}

/// A data point: a value and its labels.
#[derive(Debug, Clone, PartialEq)]
pub struct Point {
    /// Label names and values.
    pub labels: Vec<(&'static str, String)>,
    /// The value.
    pub value: Value,
}

/// The value of a data point.
#[derive(Debug, Clone, PartialEq)]
pub enum Value {
    /// A number.
    Number(f64),
    /// A histogram.
    Spread(HistogramData),
}

/// A histogram: the number of values in each bucket, by inclusive upper bound.
#[derive(Debug, Clone, PartialEq)]
pub struct HistogramData {
    bounds: &'static [f64],
    /// One longer than `bounds`: the last bucket counts values above all bounds.
    counts: Vec<u64>,
    sum: f64,
    /// The exemplar of each bucket: its last traced value and the trace id.
    exemplars: Vec<Option<(f64, String)>>,
}

impl HistogramData {
    /// Creates an empty histogram. `bounds` must be in ascending order.
    pub(crate) fn with_bounds(bounds: &'static [f64]) -> Self {
        Self {
            bounds,
            counts: vec![0; bounds.len() + 1],
            sum: 0.0,
            exemplars: vec![None; bounds.len() + 1],
        }
    }

    /// Records a value. If `trace_id` is given, the value becomes its bucket's exemplar.
    pub fn add(&mut self, value: f64, trace_id: Option<String>) {
        let bucket = self.bounds.partition_point(|bound| *bound < value);
        self.counts[bucket] += 1;
        self.sum += value;
        if let Some(trace_id) = trace_id {
            self.exemplars[bucket] = Some((value, trace_id));
        }
    }

    /// Adds the values of a histogram with the same bounds, without its exemplars.
    pub(super) fn merge(&mut self, other: &Self) {
        for (count, more) in self.counts.iter_mut().zip(&other.counts) {
            *count += more;
        }
        self.sum += other.sum;
    }

    /// Returns the bounds, the count in each bucket, and the sum of all values.
    pub fn parts(&self) -> (&'static [f64], &[u64], f64) {
        (self.bounds, &self.counts, self.sum)
    }
}

impl MetricFamily {
    /// Creates a metric with no unit or data points.
    pub fn new(name: &'static str, kind: MetricKind, help: &'static str) -> Self {
        Self {
            name,
            kind,
            unit: "",
            help,
            points: Vec::new(),
        }
    }

    /// Creates a gauge.
    pub fn gauge(name: &'static str, help: &'static str) -> Self {
        Self::new(name, MetricKind::Gauge, help)
    }

    /// Creates a counter.
    pub fn counter(name: &'static str, help: &'static str) -> Self {
        Self::new(name, MetricKind::Counter, help)
    }

    /// Sets the unit.
    #[must_use]
    pub fn with_unit(self, unit: &'static str) -> Self {
        Self { unit, ..self }
    }

    /// Adds a value without labels.
    #[must_use]
    #[expect(clippy::cast_precision_loss, reason = "rounding above 2^53 is acceptable")]
    pub(crate) fn with_value(self, value: u64) -> Self {
        self.with_point(Vec::new(), value as f64)
    }

    /// Adds a value with these labels.
    #[must_use]
    pub(crate) fn with_point(mut self, labels: Vec<(&'static str, String)>, value: f64) -> Self {
        let value = Value::Number(value);
        self.points.push(Point { labels, value });
        self
    }

    /// Adds these labelled values.
    #[must_use]
    pub(crate) fn with_points(mut self, points: impl IntoIterator<Item = (Vec<(&'static str, String)>, f64)>) -> Self {
        for (labels, value) in points {
            self = self.with_point(labels, value);
        }
        self
    }

    /// Adds a histogram with these labels.
    #[must_use]
    pub(crate) fn with_histogram(mut self, labels: Vec<(&'static str, String)>, histogram: HistogramData) -> Self {
        let value = Value::Spread(histogram);
        self.points.push(Point { labels, value });
        self
    }
}

/// Renders the metrics as text.
pub(crate) fn render(metrics: &[MetricFamily], format: TextFormat) -> String {
    let mut text = String::with_capacity(16 << 10);
    for metric in metrics.iter().filter(|metric| !metric.points.is_empty()) {
        // Writing to a `String` cannot fail.
        let _ = write_metric(&mut text, metric, format);
    }
    if format == TextFormat::OpenMetrics {
        text.push_str("# EOF\n");
    }
    text
}

fn write_metric(text: &mut String, metric: &MetricFamily, format: TextFormat) -> std::fmt::Result {
    let MetricFamily { name, unit, help, .. } = metric;
    let kind = match metric.kind {
        MetricKind::Gauge => "gauge",
        MetricKind::Counter => "counter",
        MetricKind::Histogram => "histogram",
    };
    let suffix = if metric.kind == MetricKind::Counter {
        "_total"
    } else {
        ""
    };
    // OpenMetrics names a counter's family without the suffix.
    let family_suffix = if format == TextFormat::Plain { suffix } else { "" };
    writeln!(text, "# TYPE {name}{family_suffix} {kind}")?;
    if format == TextFormat::OpenMetrics && !unit.is_empty() {
        writeln!(text, "# UNIT {name} {unit}")?;
    }
    writeln!(text, "# HELP {name}{family_suffix} {help}")?;
    for Point { labels, value } in &metric.points {
        match value {
            Value::Number(number) => {
                write!(text, "{name}{suffix}")?;
                write_labels(text, labels, None)?;
                writeln!(text, " {number}")?;
            }
            Value::Spread(histogram) => write_histogram(text, name, labels, histogram, format)?,
        }
    }
    Ok(())
}

fn write_histogram(
    text: &mut String,
    name: &str,
    labels: &[(&str, String)],
    histogram: &HistogramData,
    format: TextFormat,
) -> std::fmt::Result {
    let mut count = 0;
    for (bucket, in_bucket) in histogram.counts.iter().enumerate() {
        count += in_bucket;
        let bound = histogram
            .bounds
            .get(bucket)
            .map_or_else(|| "+Inf".to_owned(), ToString::to_string);
        write!(text, "{name}_bucket")?;
        write_labels(text, labels, Some(&bound))?;
        write!(text, " {count}")?;
        match histogram.exemplars[bucket]
            .as_ref()
            .filter(|_| format == TextFormat::OpenMetrics)
        {
            Some((value, trace)) => writeln!(text, " # {{trace_id=\"{trace}\"}} {value}")?,
            None => writeln!(text)?,
        }
    }
    for (part, value) in [("_count", count as f64), ("_sum", histogram.sum)] {
        write!(text, "{name}{part}")?;
        write_labels(text, labels, None)?;
        writeln!(text, " {value}")?;
    }
    Ok(())
}

fn write_labels(text: &mut String, labels: &[(&str, String)], bound: Option<&str>) -> std::fmt::Result {
    let bound = bound.map(|bound| ("le", bound));
    let all = labels.iter().map(|(name, value)| (*name, value.as_str())).chain(bound);
    let mut separator = '{';
    for (name, value) in all {
        let value = value.replace('\\', "\\\\").replace('"', "\\\"").replace('\n', "\\n");
        write!(text, "{separator}{name}=\"{value}\"")?;
        separator = ',';
    }
    if separator == ',' {
        text.push('}');
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn renders_both_text_formats() {
        let mut histogram = HistogramData::with_bounds(&[0.1, 1.0]);
        for (value, trace) in [(0.05, None), (0.1, None), (0.5, Some("ab12")), (7.0, None)] {
            histogram.add(value, trace.map(str::to_owned));
        }
        let metrics = [
            MetricFamily::gauge("disk_bytes", "Room.")
                .with_unit("bytes")
                .with_value(5),
            MetricFamily::gauge("nothing", "Has no value."),
            MetricFamily::counter("decisions", "Made.").with_point(vec![("tier", "a\"b\\c\n".to_owned())], 2.0),
            MetricFamily::new("wait_seconds", MetricKind::Histogram, "Waits.")
                .with_unit("seconds")
                .with_histogram(vec![("lane", "1".to_owned())], histogram),
        ];
        let expected = r##"# TYPE disk_bytes gauge
# UNIT disk_bytes bytes
# HELP disk_bytes Room.
disk_bytes 5
# TYPE decisions counter
# HELP decisions Made.
decisions_total{tier="a\"b\\c\n"} 2
# TYPE wait_seconds histogram
# UNIT wait_seconds seconds
# HELP wait_seconds Waits.
wait_seconds_bucket{lane="1",le="0.1"} 2
wait_seconds_bucket{lane="1",le="1"} 3 # {trace_id="ab12"} 0.5
wait_seconds_bucket{lane="1",le="+Inf"} 4
wait_seconds_count{lane="1"} 4
wait_seconds_sum{lane="1"} 7.65
# EOF
"##;
        assert_eq!(render(&metrics, TextFormat::OpenMetrics), expected);
        let plain = render(&metrics, TextFormat::Plain);
        assert!(plain.contains("# TYPE decisions_total counter\n# HELP decisions_total Made.\ndecisions_total{"));
        assert!(plain.contains("le=\"1\"} 3\n") && !plain.contains("# UNIT") && !plain.contains("# EOF"));
    }

    #[test]
    fn openmetrics_is_sent_only_on_request() {
        let prometheus = "application/openmetrics-text;version=1.0.0,text/plain;version=0.0.4;q=0.5,*/*;q=0.1";
        assert_eq!(TextFormat::accepted_by(prometheus), TextFormat::OpenMetrics);
        for accept in ["", "*/*", "text/plain", "text/plain, application/openmetrics-text; q=0"] {
            assert_eq!(TextFormat::accepted_by(accept), TextFormat::Plain, "{accept}");
        }
    }
}
