//! The drill report: its JSON structure, text rendering and storage.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use serde::{Deserialize, Serialize};

use super::probe_writes::ProbeResults;
use crate::layout::{Column, Layout, or_dash};

const MAX_EARLIER_RUNS: usize = 10;

/// The results of one drill run. Field names are JSON keys in saved reports.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub(crate) struct Report {
    /// The drill's name.
    pub(super) drill: String,
    /// The drill's description.
    pub(super) about: String,
    /// One of `passed`, `failed`, `inconclusive` or `aborted`.
    pub(crate) verdict: String,
    /// The reason for the verdict.
    pub(super) reason: String,
    /// The cluster ID.
    pub(super) cluster: String,
    /// The start time, in UTC.
    pub(super) began_at: String,
    /// The duration of the run.
    pub(super) seconds: f64,
    /// The log entry that started the drill.
    pub(super) entry: u64,
    /// Probe write statistics.
    pub(super) writes: WriteStats,
    /// The longest gap between acknowledged writes.
    pub(super) silent_ms: u64,
    pub(super) faults: Vec<FaultReport>,
    pub(super) checks: Vec<Check>,
    /// Alarms raised during the drill.
    pub(super) alarms: Vec<String>,
    /// Previous runs, newest first.
    pub(super) earlier: Vec<Summary>,
    /// The command that repeats the drill.
    pub(super) again: String,
}

/// Counts of probe writes: the total sent (`asked`), and their outcomes.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub(super) struct WriteStats {
    asked: u64,
    acknowledged: u64,
    refused: u64,
    unknown: u64,
    /// Write attempts, counted by gRPC status code.
    codes: BTreeMap<String, u64>,
    /// Number of writes acknowledged in each second of the drill.
    pub(super) each_second: Vec<u32>,
}

impl WriteStats {
    pub(super) fn from_probes(probes: ProbeResults) -> Self {
        let acknowledged = probes.acknowledged.len() as u64;
        let mut each_second = Vec::new();
        for write in &probes.acknowledged {
            let second = (write.acknowledged_at / 1000) as usize;
            each_second.resize(each_second.len().max(second + 1), 0);
            each_second[second] += 1;
        }
        Self {
            asked: probes.sent,
            acknowledged,
            refused: probes.refused,
            unknown: probes.sent - acknowledged - probes.refused,
            codes: probes.codes,
            each_second,
        }
    }
}

/// A fault, with evidence of its effect (`proof`) or the reason why there is none (`why_not`). Times other than
/// `after_ms` are relative to when the fault took effect.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub(super) struct FaultReport {
    pub(super) node: Option<u64>,
    /// The lane whose device failed.
    pub(super) lane: Option<u32>,
    /// A description of the fault, such as "has a full disk".
    pub(super) what: String,
    /// When the fault took effect, relative to the start of the drill.
    pub(super) after_ms: u64,
    /// Time until the log recorded the node as down, or an alarm about it, or until the lane reported its device.
    pub(super) noticed_ms: Option<u64>,
    pub(super) new_leader_ms: Option<u64>,
    /// Time until the first acknowledgement of a write sent after the fault.
    pub(super) first_answer_ms: Option<u64>,
    /// Time until the fault had ended and the node or device was back in service.
    pub(super) back_ms: Option<u64>,
    pub(super) proof: Option<String>,
    pub(super) why_not: Option<String>,
}

/// A one-line summary of a run, for comparison with other runs.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub(crate) struct Summary {
    began_at: String,
    drill: String,
    verdict: String,
    reason: String,
    cluster: String,
    silent_ms: u64,
    /// The slowest leader failover among the run's faults.
    new_leader_ms: Option<u64>,
}

impl Summary {
    pub(super) fn cells(&self) -> [String; 6] {
        [
            truncate_to_minute(&self.began_at),
            self.drill.clone(),
            self.verdict.clone(),
            format_seconds(self.silent_ms),
            or_dash(self.new_leader_ms.map(format_seconds)),
            self.reason.clone(),
        ]
    }

    pub(crate) fn table(runs: &[Self], layout: Layout) -> String {
        const COLUMNS: [Column<'_>; 6] = [
            Column::key("BEGAN (UTC)"),
            Column::key("DRILL"),
            Column::key("VERDICT"),
            Column::main("SILENT").numeric(),
            Column::main("NEW LEADER").numeric(),
            Column::main("WHY").wrapping(),
        ];
        layout.table(&COLUMNS, runs.iter().map(|run| run.cells().into()).collect())
    }
}

/// Shortens an RFC 3339 timestamp to `YYYY-MM-DD HH:MM`.
fn truncate_to_minute(timestamp: &str) -> String {
    timestamp.get(..16).unwrap_or(timestamp).replace('T', " ")
}

/// A checked condition: its description (`what`), whether it `passed`, and the observed result (`found`).
#[derive(Debug, Clone, Serialize, Deserialize)]
pub(super) struct Check {
    pub(super) what: String,
    /// Reports up to release 0.7.0 have the other key.
    #[serde(alias = "held")]
    pub(super) passed: bool,
    pub(super) found: String,
}

impl Check {
    pub(super) fn new(description: impl Into<String>, passed: bool, found: impl Into<String>) -> Self {
        Self {
            what: description.into(),
            passed,
            found: found.into(),
        }
    }

    /// Creates a check that fails with `violation` if there is one, and otherwise passes. A passing check reports
    /// `coverage`, which says how much was checked, such as "40 reads".
    pub(super) fn from_violation(description: &str, violation: Option<String>, coverage: String) -> Self {
        Self::new(description, violation.is_none(), violation.unwrap_or(coverage))
    }

    /// Formats a failed check as the reason for a verdict.
    pub(super) fn failure_message(&self) -> String {
        format!("\"{}\" failed: {}", self.what, self.found)
    }

    pub(super) fn status_label(&self) -> &'static str {
        if self.passed { "passed" } else { "FAILED" }
    }
}

pub(super) fn format_seconds(ms: u64) -> String {
    format!("{:.1} s", ms as f64 / 1000.0)
}

impl FaultReport {
    /// Describes the fault and its target, which is unnamed if the fault was skipped.
    pub(super) fn description(&self) -> String {
        match (self.node, self.lane) {
            (Some(node), _) => format!("node-{node} {}", self.what),
            (None, Some(lane)) => format!("lane-{lane} {}", self.what),
            (None, None) => format!("the target {}", self.what),
        }
    }

    pub(super) fn cells(&self) -> [String; 6] {
        let time = |ms: Option<u64>| or_dash(ms.map(format_seconds));
        let effect = self.proof.as_deref().or(self.why_not.as_deref()).unwrap_or_default();
        [
            format_seconds(self.after_ms),
            time(self.new_leader_ms),
            time(self.first_answer_ms),
            time(self.noticed_ms),
            time(self.back_ms),
            format!("{}: {effect}", self.description()),
        ]
    }
}

impl Report {
    /// Attaches the most recent runs of the same drill on the same cluster.
    pub(crate) fn set_earlier_runs(&mut self, runs: &[Summary]) {
        let matching_runs = runs
            .iter()
            .filter(|run| run.drill == self.drill && run.cluster == self.cluster);
        self.earlier = matching_runs.rev().take(MAX_EARLIER_RUNS).cloned().collect();
    }

    fn summary(self) -> Summary {
        Summary {
            new_leader_ms: self.faults.iter().filter_map(|fault| fault.new_leader_ms).max(),
            began_at: self.began_at,
            drill: self.drill,
            verdict: self.verdict,
            reason: self.reason,
            cluster: self.cluster,
            silent_ms: self.silent_ms,
        }
    }

    pub(crate) fn text(&self, layout: Layout) -> String {
        const FAULTS: [Column<'_>; 6] = [
            Column::key("AT").numeric(),
            Column::main("NEW LEADER").numeric(),
            Column::main("ANSWER").numeric(),
            Column::main("NOTICED").numeric(),
            Column::main("BACK").numeric(),
            Column::main("WHAT").wrapping(),
        ];
        const CHECKS: [Column<'_>; 3] = [
            Column::key("RESULT"),
            Column::main("WHAT").wrapping(),
            Column::main("FOUND").wrapping(),
        ];
        let faults = self.faults.iter().map(|fault| fault.cells().into()).collect();
        let check = |check: &Check| vec![check.status_label().to_owned(), check.what.clone(), check.found.clone()];
        let checks = self.checks.iter().map(check).collect();
        let facts = layout.key_values(&self.overview_rows());
        let (faults, checks) = (layout.table(&FAULTS, faults), layout.table(&CHECKS, checks));
        match self.faults.is_empty() {
            true => format!("{facts}\n\n{checks}"),
            false => format!("{facts}\n\n{faults}\n\n{checks}"),
        }
    }

    pub(super) fn overview_rows(&self) -> [(&'static str, String); 8] {
        let WriteStats {
            asked,
            acknowledged,
            refused,
            unknown,
            codes,
            ..
        } = &self.writes;
        let codes: Vec<_> = codes.iter().map(|(code, count)| format!("{count} {code}")).collect();
        let previous_gap = self
            .earlier
            .first()
            .map(|run| format!("; {} the last time", format_seconds(run.silent_ms)));
        [
            ("drill", self.drill.clone()),
            ("verdict", format!("{}: {}", self.verdict.to_uppercase(), self.reason)),
            (
                "began",
                format!("{} UTC, log entry {}", truncate_to_minute(&self.began_at), self.entry),
            ),
            ("took", format!("{:.0} s", self.seconds)),
            (
                "writes",
                format!("{asked} sent: {acknowledged} acknowledged, {refused} refused, {unknown} unknown"),
            ),
            ("tries", codes.join(", ")),
            (
                "longest silence",
                format_seconds(self.silent_ms) + &previous_gap.unwrap_or_default(),
            ),
            ("alarms", self.alarms.join(", ")),
        ]
    }

    /// Saves the report as JSON, JUnit XML and HTML. Returns the path of the HTML file.
    ///
    /// # Errors
    /// Fails if the directory or a file cannot be written.
    pub(crate) fn save(&self, folder: &Path) -> std::io::Result<PathBuf> {
        std::fs::create_dir_all(folder)?;
        let time = self.began_at.replace([':', '-'], "").replace('T', "-");
        let name = format!("{}-{}", self.drill, time.split('.').next().unwrap_or(&time));
        std::fs::write(folder.join(format!("{name}.json")), serde_json::to_vec_pretty(self)?)?;
        std::fs::write(folder.join(format!("{name}.xml")), self.to_junit_xml())?;
        let page = folder.join(format!("{name}.html"));
        std::fs::write(&page, self.to_html())?;
        Ok(page)
    }

    /// Returns summaries of all reports in `folder`, oldest first. Ignores other files.
    ///
    /// # Errors
    /// Fails if the directory or a JSON file in it cannot be read.
    pub(crate) fn read_summaries(folder: &Path) -> std::io::Result<Vec<Summary>> {
        let mut reports = Vec::new();
        for file in std::fs::read_dir(folder)? {
            let path = file?.path();
            if path.extension().is_some_and(|extension| extension == "json") {
                reports.extend(
                    serde_json::from_slice::<Self>(&std::fs::read(path)?)
                        .ok()
                        .map(Self::summary),
                );
            }
        }
        reports.sort_by(|a, b| a.began_at.cmp(&b.began_at));
        Ok(reports)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn report(verdict: &str) -> Report {
        Report {
            drill: "leader-lost".to_owned(),
            about: "The leader ends.".to_owned(),
            verdict: verdict.to_owned(),
            reason: "<b>everything</b> passed".to_owned(),
            began_at: "2026-03-01T12:00:00.000Z".to_owned(),
            seconds: 31.0,
            entry: 7,
            cluster: "c1".to_owned(),
            writes: WriteStats::default(),
            earlier: Vec::new(),
            silent_ms: 1_234,
            faults: vec![FaultReport {
                node: Some(2),
                what: "ends".to_owned(),
                after_ms: 5_000,
                new_leader_ms: Some(900),
                proof: Some("the process was restarted".to_owned()),
                ..FaultReport::default()
            }],
            checks: vec![
                Check::new("No write is lost", true, ""),
                Check::new("Back", false, "\"node-2\" is down"),
            ],
            alarms: vec!["node:2".to_owned()],
            again: "portcullis drill run leader-lost".to_owned(),
        }
    }

    #[test]
    fn report_is_saved_in_three_formats_and_read_back() {
        let folder = tempfile::tempdir().unwrap();
        let page = report("failed").save(folder.path()).unwrap();
        assert!(page.ends_with("leader-lost-20260301-120000.html"), "{}", page.display());
        let html = std::fs::read_to_string(&page).unwrap();
        assert!(html.contains("&lt;b&gt;everything") && !html.contains("<b>everything"));
        let xml = std::fs::read_to_string(page.with_extension("xml")).unwrap();
        assert!(
            xml.contains("failures=\"1\"") && xml.contains("&quot;node-2&quot; is down"),
            "{xml}"
        );
        let json = std::fs::read_to_string(page.with_extension("json")).unwrap();
        assert!([&html, &xml, &json].iter().all(|text| !text.contains("held")));
        let of_earlier_release = json.replace("\"passed\":", "\"held\":").replace("\"lane\": null,", "");
        std::fs::write(page.with_extension("json"), of_earlier_release).unwrap();
        std::fs::write(folder.path().join("other.json"), "{}").unwrap();
        let summaries = Report::read_summaries(folder.path()).unwrap();
        assert_eq!(summaries.len(), 1);
        assert_eq!(summaries[0].silent_ms, 1_234);
        let mut next = report("passed");
        next.set_earlier_runs(&summaries);
        assert!(next.text(Layout::unbounded()).contains("1.2 s the last time"));
        next.cluster = "another".to_owned();
        next.set_earlier_runs(&summaries);
        assert!(next.earlier.is_empty());
    }

    #[test]
    fn rendered_report_shows_faults_and_checks() {
        let text = report("failed").text(Layout::unbounded());
        for part in [
            "FAILED",
            "node-2 ends",
            "0.9 s",
            "was restarted",
            "passed",
            "1.2 s",
            "node:2",
        ] {
            assert!(text.contains(part), "{part}: {text}");
        }
        assert!(!text.to_lowercase().contains("held"), "{text}");
        let aborted = report("aborted").to_junit_xml();
        assert!(
            aborted.contains("skipped=\"1\"") && aborted.contains("tests=\"3\""),
            "{aborted}"
        );
    }
}
