//! The EDI gateway's metrics.

use std::cell::Cell;
use std::collections::BTreeMap;

use portcullis_command::failure::Failure;
use portcullis_command::time;

use crate::metrics::{label, write_metric};

/// Counters and gauges since process start.
#[derive(Default)]
pub(super) struct Metrics {
    partners: BTreeMap<String, PartnerCounts>,
    status_sync_failing: Cell<bool>,
    last_sync_s: Cell<u64>,
}

#[derive(Default)]
struct PartnerCounts {
    accepted: Cell<u64>,
    rejected: Cell<u64>,
    sent: Cell<u64>,
    inbox_failing: Cell<u64>,
}

impl Metrics {
    pub(super) fn new(partners: impl IntoIterator<Item = String>) -> Self {
        Self {
            partners: partners
                .into_iter()
                .map(|name| (name, PartnerCounts::default()))
                .collect(),
            ..Self::default()
        }
    }

    /// Increments the counter for `result`, as printed in the gateway's output.
    pub(super) fn count_file(&self, partner: &str, result: &str) {
        let Some(counts) = self.partners.get(partner) else {
            return;
        };
        let counter = match result {
            "accepted" => &counts.accepted,
            "rejected" | "partly_accepted" => &counts.rejected,
            "sent" => &counts.sent,
            _ => return,
        };
        counter.update(|count| count + 1);
    }

    /// Records the result of an inbox poll and returns it unchanged.
    pub(super) fn track_inbox(&self, partner: &str, result: Result<(), Failure>) -> Result<(), Failure> {
        if let Some(counts) = self.partners.get(partner) {
            counts.inbox_failing.set(result.is_err().into());
        }
        result
    }

    /// Records the result of a status sync and returns it unchanged.
    pub(super) fn track_statuses(&self, result: Result<(), Failure>) -> Result<(), Failure> {
        self.status_sync_failing.set(result.is_err());
        result.inspect(|()| self.last_sync_s.set(time::now() / 1000))
    }

    pub(super) fn render(&self, refused_nodes: usize) -> String {
        let mut text = String::new();
        let mut per_partner = |name: &str, help: &str, value: fn(&PartnerCounts) -> u64| {
            let series = self
                .partners
                .iter()
                .map(|(partner, counts)| (label("partner", partner), value(counts)));
            write_metric(&mut text, &format!("portcullis_edi_{name}"), help, series);
        };
        per_partner("accepted_files_total", "Inbound files accepted in full.", |stats| {
            stats.accepted.get()
        });
        per_partner(
            "rejected_files_total",
            "Inbound files rejected in full or in part.",
            |stats| stats.rejected.get(),
        );
        per_partner(
            "status_files_total",
            "Files of holds and releases written to the outbox.",
            |stats| stats.sent.get(),
        );
        per_partner(
            "inbox_failing",
            "1 while the inbox cannot be read or a file cannot be submitted.",
            |stats| stats.inbox_failing.get(),
        );
        let mut unlabelled = |name: &str, help: &str, value: u64| {
            write_metric(
                &mut text,
                &format!("portcullis_edi_{name}"),
                help,
                [(String::new(), value)],
            );
        };
        unlabelled(
            "statuses_failing",
            "1 while the cluster cannot be read or an outbox cannot be written.",
            self.status_sync_failing.get().into(),
        );
        unlabelled(
            "last_sync_timestamp_seconds",
            "When all outboxes were last up to date, as Unix time; 0 for never.",
            self.last_sync_s.get(),
        );
        unlabelled(
            "refused_nodes",
            "Endpoints that respond for a former or unrelated cluster.",
            refused_nodes as u64,
        );
        text
    }
}

#[cfg(test)]
mod tests {
    use portcullis_command::failure::Exit;

    use super::*;

    #[test]
    fn counts_files_per_partner_and_clears_failure_on_success() {
        let metrics = Metrics::new(["north", "south"].map(String::from));
        let has_line = |line: &str| metrics.render(0).contains(&format!("\nportcullis_edi_{line}\n"));
        for result in ["accepted", "rejected", "partly_accepted", "incomplete"] {
            metrics.count_file("north", result);
        }
        assert!(
            has_line("rejected_files_total{partner=\"north\"} 2")
                && has_line("rejected_files_total{partner=\"south\"} 0")
        );
        let failure = Failure::new(Exit::Error, "disk full");
        assert!(metrics.track_inbox("south", Err(failure.clone())).is_err());
        assert!(metrics.track_statuses(Err(failure)).is_err());
        assert!(has_line("inbox_failing{partner=\"south\"} 1") && has_line("statuses_failing 1"));
        assert!(has_line("last_sync_timestamp_seconds 0"));
        metrics.track_statuses(Ok(())).unwrap();
        assert!(has_line("statuses_failing 0") && !has_line("last_sync_timestamp_seconds 0"));
    }
}
