//! Displays the demo's progress on standard error.

use std::io::IsTerminal;
use std::time::Duration;

use indicatif::{ProgressBar, ProgressStyle};

use super::event_tracker::EventTracker;

/// A progress bar, shown only if standard error is a terminal.
#[derive(Default)]
pub(super) struct Progress {
    bar: Option<ProgressBar>,
    /// The number of decided containers and the elapsed time when the rate was last computed.
    last_sample: (u64, std::time::Duration),
    decisions_per_minute: f64,
}

impl Progress {
    /// Prints the next startup step.
    pub(super) fn print_startup_step(&self, step: &str) {
        self.println(&format!("starting   {step} ..."));
    }

    /// Starts the bar, or a spinner if the number of containers is unknown.
    pub(super) fn start(&mut self, containers: Option<u32>) {
        self.bar = std::io::stderr().is_terminal().then(|| {
            let bar = containers.map_or_else(ProgressBar::new_spinner, |count| ProgressBar::new(u64::from(count)));
            let template = if containers.is_some() {
                "{bar:30} {pos}/{len} concluded  {msg}"
            } else {
                "{spinner} {pos} concluded  {msg}"
            };
            bar.set_style(ProgressStyle::with_template(template).unwrap_or_else(|_| ProgressStyle::default_bar()));
            bar.enable_steady_tick(Duration::from_millis(250));
            bar
        });
    }

    /// Updates the bar. `elapsed` is the time since the demo started.
    pub(super) fn update(&mut self, tracker: &EventTracker, speed: f64, elapsed: Duration) {
        let decided = tracker.decided_count() as u64;
        let since_sample = elapsed.saturating_sub(self.last_sample.1);
        if since_sample >= Duration::from_secs(2) {
            // The count can decrease: a released container becomes undecided again if it is referred for a scan.
            self.decisions_per_minute =
                decided.saturating_sub(self.last_sample.0) as f64 * 60.0 / since_sample.as_secs_f64();
            self.last_sample = (decided, elapsed);
        }
        let Some(bar) = &self.bar else { return };
        bar.set_position(decided);
        let latency = tracker.latency_ms(0.5).map_or(0.0, |port_ms| port_ms as f64 / speed);
        bar.set_message(format!(
            "{:.0} a minute, {} open, {} on lanes, recommendation after {latency:.1} ms",
            self.decisions_per_minute,
            tracker.undecided_count(),
            tracker.assignments().count(),
        ));
    }

    /// Prints a line above the progress bar, if there is one.
    pub(super) fn println(&self, line: &str) {
        match &self.bar {
            Some(bar) => bar.println(line),
            None => eprintln!("{line}"),
        }
    }

    pub(super) fn finish(&self) {
        if let Some(bar) = &self.bar {
            bar.finish_and_clear();
        }
    }
}
