//! Display helpers for training and evaluation: number formatting and a progress bar.

use std::io::IsTerminal;
use std::time::Duration;

use indicatif::{ProgressBar, ProgressStyle};
use serde_json::Value;

const PERCENT_SUFFIX: &str = " %";

/// Formats a report metric, which is either a number or a `{value, low, high}` estimate with its interval. Returns a
/// dash if the metric is absent.
pub(super) fn format_metric(value: &Value, format_number: impl Fn(f64) -> String) -> String {
    let field = |key: &str| value.get(key).and_then(Value::as_f64).map(&format_number);
    match (value.as_f64(), field("value"), field("low"), field("high")) {
        (Some(number), ..) => format_number(number),
        (None, Some(value), Some(low), Some(high)) => {
            let low = low.strip_suffix(PERCENT_SUFFIX).unwrap_or(&low);
            format!(
                "{value} ({low} to {})",
                high.strip_suffix(PERCENT_SUFFIX).unwrap_or(&high)
            )
        }
        (None, Some(value), ..) => value,
        _ => "-".to_owned(),
    }
}

/// Formats a fraction as a percentage.
pub(super) fn percent(fraction: f64) -> String {
    let percent = fraction * 100.0;
    match percent.abs() < 1.0 {
        true => format!("{percent:.3}{PERCENT_SUFFIX}"),
        false => format!("{percent:.2}{PERCENT_SUFFIX}"),
    }
}

/// Formats a number with three decimal places.
pub(super) fn decimal(number: f64) -> String {
    format!("{number:.3}")
}

/// A progress bar on standard error. Does nothing unless standard error is a terminal.
pub(crate) struct Progress(Option<ProgressBar>);

impl Progress {
    /// Starts a progress bar with the given label.
    pub(crate) fn new(label: &str) -> Self {
        Self(std::io::stderr().is_terminal().then(|| {
            let style = ProgressStyle::with_template("{msg}  {bar:30} {percent} %")
                .unwrap_or_else(|_| ProgressStyle::default_bar());
            let bar = ProgressBar::new(1).with_style(style).with_message(label.to_owned());
            bar.enable_steady_tick(Duration::from_millis(250));
            bar
        }))
    }

    /// Sets the progress to `done` out of `total` steps.
    pub(crate) fn update(&self, done: u64, total: u64) {
        if let Some(bar) = &self.0 {
            bar.set_length(total.max(1));
            bar.set_position(done);
        }
    }
}

impl Drop for Progress {
    fn drop(&mut self) {
        if let Some(bar) = &self.0 {
            bar.finish_and_clear();
        }
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn a_rate_is_shown_with_its_interval() {
        let rate = json!({ "value": 0.0283, "low": 0.0271, "high": 0.0295 });
        assert_eq!(format_metric(&rate, percent), "2.83 % (2.71 to 2.95)");
        assert_eq!(format_metric(&json!(0.0005), percent), "0.050 %");
        assert_eq!(format_metric(&json!({ "value": 1.5 }), decimal), "1.500");
        assert_eq!(format_metric(&Value::Null, decimal), "-");
    }
}
