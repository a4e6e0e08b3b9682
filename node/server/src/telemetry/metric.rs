//! Figures, and their text in the format of OpenMetrics 1.0, which Prometheus reads.
//!
//! Written here because the same figures also go to collectors by OTLP, and no library gives both from one place.

use std::fmt::Write as _;

/// What the text is, for whoever asks for it.
pub const CONTENT_TYPE: &str = "application/openmetrics-text; version=1.0.0; charset=utf-8";

/// What a figure does over time.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Kind {
    /// Goes up and down.
    Gauge,
    /// Only grows, from 0 at the start of the process.
    Counter,
    /// How often something took how long.
    Histogram,
}

/// One thing that is measured.
#[derive(Debug, Clone, PartialEq)]
pub struct Figure {
    /// Its name without the prefix, and without `_total`.
    pub name: &'static str,
    /// What it does.
    pub kind: Kind,
    /// `seconds`, `bytes` or nothing; the name ends with it.
    pub unit: &'static str,
    /// What it says.
    pub help: &'static str,
    /// One for each set of labels.
    pub points: Vec<Point>,
}

/// A value under some labels.
#[derive(Debug, Clone, PartialEq)]
pub struct Point {
    /// Names and values.
    pub labels: Vec<(&'static str, String)>,
    /// The value.
    pub value: Value,
}

/// What was measured.
#[derive(Debug, Clone, PartialEq)]
pub enum Value {
    /// A number.
    Number(f64),
    /// How values spread.
    Spread(Spread),
}

/// How many values were at most as large as each bound.
#[derive(Debug, Clone, PartialEq)]
pub struct Spread {
    bounds: &'static [f64],
    /// One more than bounds: the last one counts what is above all of them.
    counts: Vec<u64>,
    sum: f64,
    /// The last value in each, and the trace that shows it.
    examples: Vec<Option<(f64, String)>>,
}

impl Spread {
    /// Without any value yet. `bounds` ascend.
    pub fn over(bounds: &'static [f64]) -> Self {
        Self {
            bounds,
            counts: vec![0; bounds.len() + 1],
            sum: 0.0,
            examples: vec![None; bounds.len() + 1],
        }
    }

    /// Counts a value. `trace`: the id of a trace that shows where it comes from.
    pub fn add(&mut self, value: f64, trace: Option<String>) {
        let place = self.bounds.partition_point(|bound| *bound < value);
        self.counts[place] += 1;
        self.sum += value;
        if let Some(trace) = trace {
            self.examples[place] = Some((value, trace));
        }
    }

    /// Bounds, how many values each has, and their sum.
    pub fn parts(&self) -> (&'static [f64], &[u64], f64) {
        (self.bounds, &self.counts, self.sum)
    }
}

impl Figure {
    /// A figure without unit.
    pub fn new(name: &'static str, kind: Kind, help: &'static str) -> Self {
        Self {
            name,
            kind,
            unit: "",
            help,
            points: Vec::new(),
        }
    }

    /// One that goes up and down.
    pub fn gauge(name: &'static str, help: &'static str) -> Self {
        Self::new(name, Kind::Gauge, help)
    }

    /// One that only grows.
    pub fn counter(name: &'static str, help: &'static str) -> Self {
        Self::new(name, Kind::Counter, help)
    }

    /// In this unit.
    #[must_use]
    pub fn in_unit(self, unit: &'static str) -> Self {
        Self { unit, ..self }
    }

    /// With this value.
    #[must_use]
    #[expect(clippy::cast_precision_loss, reason = "beyond 2^53 nobody counts single ones")]
    pub fn is(self, value: u64) -> Self {
        self.at(Vec::new(), value as f64)
    }

    /// With this value under these labels.
    #[must_use]
    pub fn at(mut self, labels: Vec<(&'static str, String)>, value: f64) -> Self {
        let value = Value::Number(value);
        self.points.push(Point { labels, value });
        self
    }

    /// With these values.
    #[must_use]
    pub fn with(mut self, points: impl IntoIterator<Item = (Vec<(&'static str, String)>, f64)>) -> Self {
        for (labels, value) in points {
            self = self.at(labels, value);
        }
        self
    }

    /// With how values spread.
    #[must_use]
    pub fn spread(mut self, labels: Vec<(&'static str, String)>, spread: Spread) -> Self {
        let value = Value::Spread(spread);
        self.points.push(Point { labels, value });
        self
    }
}

/// The text of all figures.
pub fn text(figures: &[Figure]) -> String {
    let mut text = String::with_capacity(16 << 10);
    for figure in figures.iter().filter(|figure| !figure.points.is_empty()) {
        // Writing to a text cannot fail.
        let _ = write_figure(&mut text, figure);
    }
    text.push_str("# EOF\n");
    text
}

fn write_figure(text: &mut String, figure: &Figure) -> std::fmt::Result {
    let Figure { name, unit, help, .. } = figure;
    let kind = match figure.kind {
        Kind::Gauge => "gauge",
        Kind::Counter => "counter",
        Kind::Histogram => "histogram",
    };
    writeln!(text, "# TYPE {name} {kind}")?;
    if !unit.is_empty() {
        writeln!(text, "# UNIT {name} {unit}")?;
    }
    writeln!(text, "# HELP {name} {help}")?;
    for Point { labels, value } in &figure.points {
        match value {
            Value::Number(number) => {
                let total = if figure.kind == Kind::Counter { "_total" } else { "" };
                write!(text, "{name}{total}")?;
                write_labels(text, labels, None)?;
                writeln!(text, " {number}")?;
            }
            Value::Spread(spread) => write_spread(text, name, labels, spread)?,
        }
    }
    Ok(())
}

fn write_spread(text: &mut String, name: &str, labels: &[(&str, String)], spread: &Spread) -> std::fmt::Result {
    let mut count = 0;
    for (place, own) in spread.counts.iter().enumerate() {
        count += own;
        let bound = spread
            .bounds
            .get(place)
            .map_or_else(|| "+Inf".to_owned(), ToString::to_string);
        write!(text, "{name}_bucket")?;
        write_labels(text, labels, Some(&bound))?;
        write!(text, " {count}")?;
        match &spread.examples[place] {
            Some((value, trace)) => writeln!(text, " # {{trace_id=\"{trace}\"}} {value}")?,
            None => writeln!(text)?,
        }
    }
    for (part, value) in [("_count", count as f64), ("_sum", spread.sum)] {
        write!(text, "{name}{part}")?;
        write_labels(text, labels, None)?;
        writeln!(text, " {value}")?;
    }
    Ok(())
}

fn write_labels(text: &mut String, labels: &[(&str, String)], bound: Option<&str>) -> std::fmt::Result {
    let bound = bound.map(|bound| ("le", bound));
    let all = labels.iter().map(|(name, value)| (*name, value.as_str())).chain(bound);
    let mut before = '{';
    for (name, value) in all {
        let value = value.replace('\\', "\\\\").replace('"', "\\\"").replace('\n', "\\n");
        write!(text, "{before}{name}=\"{value}\"")?;
        before = ',';
    }
    if before == ',' {
        text.push('}');
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn figures_are_written_as_prometheus_reads_them() {
        let mut spread = Spread::over(&[0.1, 1.0]);
        for (value, trace) in [(0.05, None), (0.1, None), (0.5, Some("ab12")), (7.0, None)] {
            spread.add(value, trace.map(str::to_owned));
        }
        let figures = [
            Figure::gauge("disk_bytes", "Room.").in_unit("bytes").is(5),
            Figure::gauge("nothing", "Has no value."),
            Figure::counter("decisions", "Made.").at(vec![("tier", "a\"b\\c\n".to_owned())], 2.0),
            Figure::new("wait_seconds", Kind::Histogram, "Waits.")
                .in_unit("seconds")
                .spread(vec![("lane", "1".to_owned())], spread),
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
        assert_eq!(text(&figures), expected);
    }
}
