//! Scan budget support for the demo. A simulated officer examines held containers, and the report counts the threats
//! that selection caught and missed.

use std::collections::BTreeMap;
use std::sync::Arc;

use anyhow::Context;
use portcullis_domain::selection::{CERTAIN_PPM, Channel, SelectionPolicy};
use portcullis_proto::v1 as pb;
use portcullis_proto::v1::inspection::ExaminationResult;
use portcullis_wire::selection::encode_channel;
use serde::Serialize;
use tokio::task::JoinSet;

use crate::simulated_port::{SimulatedPort, WatchedEvent, examine};

/// Tracks the demo's selections and running examinations.
pub(super) struct SelectionTracker {
    pub(super) policy: SelectionPolicy,
    /// The kinds of selection reasons, such as `random` or `budget`, by inspection number.
    selection_reasons: BTreeMap<u64, Vec<String>>,
    examinations: JoinSet<anyhow::Result<()>>,
}

impl SelectionTracker {
    pub(super) fn new(budget_percent: f64) -> Self {
        let budget_ppm = (budget_percent / 100.0 * f64::from(CERTAIN_PPM)).round() as u32;
        Self {
            policy: SelectionPolicy::with_budget(budget_ppm),
            selection_reasons: BTreeMap::new(),
            examinations: JoinSet::new(),
        }
    }

    /// Records why a container was selected. Starts an examination if the container's first selection or its scan
    /// result calls for one. If a user later refers the container for examination, that user has to handle it.
    pub(super) fn handle_event(&mut self, event: &WatchedEvent, port: &Arc<SimulatedPort>) {
        let Some(&inspection) = event.inspections.first() else {
            return;
        };
        let is_reselection =
            (event.grounds.clone()).is_some_and(|reasons| self.selection_reasons.insert(inspection, reasons).is_some());
        if event.decided == Some(pb::Tier::Exam)
            && !is_reselection
            && let Ok(equipment) = event.equipment.parse()
        {
            let examination = examine(port.clone(), inspection, equipment);
            let context = format!("recording the examination of {}", event.equipment);
            self.examinations
                .spawn(async move { examination.await.context(context) });
        }
    }

    /// Joins the examination tasks that have finished.
    ///
    /// # Errors
    /// Fails if the cluster refused an examination.
    pub(super) fn join_finished(&mut self) -> anyhow::Result<()> {
        while let Some(result) = self.examinations.try_join_next() {
            result??;
        }
        Ok(())
    }

    pub(super) fn is_idle(&self) -> bool {
        self.examinations.is_empty()
    }

    pub(super) fn report(&self, inspections: &[pb::Inspection], port: &SimulatedPort) -> SelectionReport {
        let mut report = SelectionReport {
            budget_percent: f64::from(self.policy.budget_ppm) * 100.0 / f64::from(CERTAIN_PPM),
            channels: Channel::ALL.map(|channel| (channel.as_str(), 0)).into(),
            ..SelectionReport::default()
        };
        for inspection in inspections {
            let matches_inspection = |channel: &Channel| encode_channel(*channel) == inspection.channel();
            let Some(channel) = Channel::ALL.into_iter().find(matches_inspection) else {
                continue;
            };
            *report.channels.entry(channel.as_str()).or_default() += 1;
            let reasons = self
                .selection_reasons
                .get(&inspection.number)
                .map_or(&[][..], Vec::as_slice);
            let has_reason = |kind: &str| reasons.iter().any(|reason| reason == kind);
            match channel {
                Channel::Release | Channel::DocumentCheck => {}
                _ if has_reason("random") => report.random += 1,
                _ if has_reason("budget") => report.by_risk += 1,
                _ if has_reason("tie") => {
                    report.by_risk += 1;
                    report.tied += 1;
                }
                _ => report.mandatory += 1,
            }
            let found = inspection.examination() == ExaminationResult::Found;
            report.examinations += u32::from(found || inspection.examination() == ExaminationResult::NothingFound);
            let equipment = inspection.equipment_id.parse().ok();
            let visit = equipment.and_then(|equipment| port.plan.visit(&equipment));
            if visit.is_some_and(|visit| !visit.truth.is_compliant()) {
                report.threats.add(inspection, found);
            }
        }
        let total = f64::from(report.channels.values().sum::<u32>().max(1));
        let percent = |count: u32| (f64::from(count) * 10_000.0 / total).round() / 100.0;
        report.budget_used_percent = percent(report.random + report.by_risk);
        report.scanned_percent = percent(report.random + report.by_risk + report.mandatory);
        report
    }
}

/// The selection section of the report. Field names are part of the command's JSON interface.
#[derive(Debug, Default, Serialize)]
pub(super) struct SelectionReport {
    /// Number of containers in each customs channel, such as release, document check or scan.
    channels: BTreeMap<&'static str, u32>,
    budget_percent: f64,
    /// The percentage of containers selected at random or by risk.
    budget_used_percent: f64,
    /// `budget_used_percent` plus mandatory selections, which do not count against the budget.
    scanned_percent: f64,
    random: u32,
    /// Containers selected with the rest of the budget, including `tied`.
    by_risk: u32,
    /// Containers drawn among equal risks.
    tied: u32,
    mandatory: u32,
    /// Containers with an examination record.
    examinations: u32,
    threats: ThreatOutcomes,
}

/// Outcomes of the containers that conceal a threat.
#[derive(Debug, Default, Serialize)]
struct ThreatOutcomes {
    /// Found by an examination.
    found: u32,
    /// Stopped and not examined.
    awaiting_officer: u32,
    released_after_scan: u32,
    released_on_documents: u32,
}

impl ThreatOutcomes {
    fn add(&mut self, inspection: &pb::Inspection, found: bool) {
        let released = matches!(inspection.stage(), pb::Stage::Released | pb::Stage::Departed);
        *match (found, released, inspection.conclusion.is_some()) {
            (true, ..) => &mut self.found,
            (_, false, _) => &mut self.awaiting_officer,
            (_, true, true) => &mut self.released_after_scan,
            (_, true, false) => &mut self.released_on_documents,
        } += 1;
    }
}

impl SelectionReport {
    /// Renders this section as lines of the text report.
    pub(super) fn render_text(&self) -> String {
        let count = |channel: Channel| format!("{} {}", self.channels[channel.as_str()], channel.as_str());
        let threats = &self.threats;
        format!(
            "channels     {}\n\
             budget       {} % used of {} %: {} at random, {} by risk, {} drawn in ties; {} % selected with {} mandatory on top\n\
             caught       {} threats found in {} examinations, {} more await an officer\n\
             missed       {} threats released on documents, {} after a scan\n",
            Channel::ALL.map(count).join(", ").replace('_', " "),
            self.budget_used_percent,
            self.budget_percent,
            self.random,
            self.by_risk - self.tied,
            self.tied,
            self.scanned_percent,
            self.mandatory,
            threats.found,
            self.examinations,
            threats.awaiting_officer,
            threats.released_on_documents,
            threats.released_after_scan,
        )
    }
}
