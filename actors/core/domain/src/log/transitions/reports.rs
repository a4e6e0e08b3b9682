//! The effect on an inspection of reports about its container, and of withdrawing a `Cause`: a find or seizure, a scan
//! or a watch list that was blocking the container.

use std::sync::Arc;

use super::LogPosition;
use crate::base::finding::FindingCode;
use crate::log::event::{Actor, Event};
use crate::screening::inspection::{Inspection, Stage};
use crate::screening::report::RecordedReport;
use crate::screening::selection::Controls;
use crate::screening::visit::Cause;

impl Inspection {
    /// Applies `Reported` and `CauseRemoved`. Ignores other events.
    pub(super) fn apply_report_event(&mut self, position: LogPosition, actor: &Actor, event: Event) {
        match (event, actor) {
            (
                Event::Reported {
                    report, selects_again, ..
                },
                Actor::External { source, .. },
            ) => {
                self.reports.push(RecordedReport {
                    report,
                    source: source.clone(),
                    at: position.at,
                });
                // Returning to the first stage makes the container go through risk scoring and selection again.
                if selects_again {
                    self.stage = Stage::Announced;
                }
            }
            (
                Event::CauseRemoved {
                    cause, controls, stage, ..
                },
                _,
            ) => {
                self.remove_cause(&cause, controls);
                self.stage = stage.unwrap_or(self.stage);
            }
            _ => {}
        }
    }

    /// Removes a cause that officers have withdrawn.
    pub fn remove_cause(&mut self, cause: &Cause, controls: Option<Controls>) {
        match cause {
            Cause::Find(_) => self.visit.related_find = None,
            Cause::Scan(id) => self.scans.retain(|recorded| recorded.scan.id != *id),
            Cause::Alarm(name) => self
                .findings
                .retain(|item| item.code != FindingCode::ReleaseInDoubt || item.field != *name),
            Cause::List(name) => {
                let hits = Vec::from_iter(self.open_hits().filter(|hit| hit.list == *name).map(|hit| hit.record));
                self.targeting.dismissed.extend(hits);
            }
        }
        if let Some((selection, controls)) = self.targeting.selection.as_mut().zip(controls) {
            self.targeting.review_due &= controls.review;
            Arc::make_mut(selection).controls = controls;
        }
    }
}
