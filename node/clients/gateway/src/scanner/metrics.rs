//! The scanner gateway's Prometheus metrics.

use std::cell::Cell;

use crate::metrics::{label, write_metric};

/// Counters and gauges for one scanner.
#[derive(Debug, Default)]
pub(super) struct ScannerMetrics {
    pub(super) submitted: Cell<u64>,
    pub(super) errors: Cell<u64>,
    pub(super) pending: Cell<u64>,
    pub(super) last_listing_s: Cell<u64>,
    pub(super) failing: Cell<u64>,
    pub(super) refused_nodes: Cell<u64>,
    pub(super) last_submitted_s: Cell<u64>,
    /// The folder responds, is recognised, and has held files. Sent with each claim of the lease.
    pub(super) reaches_folder: Cell<bool>,
}

pub(super) fn render(scanners: &[(String, ScannerMetrics)]) -> String {
    let mut text = String::new();
    let mut metric = |name: &str, help: &str, value: fn(&ScannerMetrics) -> u64| {
        let series = scanners
            .iter()
            .map(|(scanner, counts)| (label("scanner", scanner), value(counts)));
        write_metric(&mut text, &format!("portcullis_gateway_{name}"), help, series);
    };
    metric(
        "submissions_total",
        "Records and updates that the cluster accepted.",
        |stats| stats.submitted.get(),
    );
    metric(
        "submission_errors_total",
        "Submissions that failed and will be retried.",
        |stats| stats.errors.get(),
    );
    metric(
        "pending_scans",
        "Scans in the folder that the cluster does not have in full.",
        |stats| stats.pending.get(),
    );
    metric(
        "failing",
        "1 while the folder cannot be read or a scan cannot be submitted.",
        |stats| stats.failing.get(),
    );
    metric(
        "last_listing_timestamp_seconds",
        "The last completed poll of the mounted folder, as Unix time; 0 for none.",
        |stats| stats.last_listing_s.get(),
    );
    metric(
        "refused_nodes",
        "Endpoints that respond for a former or unrelated cluster.",
        |stats| stats.refused_nodes.get(),
    );
    metric(
        "last_submission_timestamp_seconds",
        "The last accepted submission, as Unix time; 0 for none.",
        |stats| stats.last_submitted_s.get(),
    );
    text
}
