//! Applies the priorities and deadlines of targeting rules, as follow-up amendments.
//!
//! They apply to every waiting container that matches, selected or not, so they reveal no selection to its terminal.

use portcullis_domain::event::{Actor, Event};
use portcullis_domain::id::{InspectionNo, RuleNo};
use portcullis_domain::inspection::Inspection;
use portcullis_domain::targeting::{Evaluation, RuleRecord, Urgency};

use crate::ledger::Ledger;

impl Ledger {
    /// Queues the containers whose urgency `event` may change. Must be called before the event is applied.
    pub(in crate::ledger) fn track_urgency(&mut self, by: &Actor, event: &Event) {
        match *event {
            Event::RuleAdded { ref spec, .. } if !spec.urgency.is_none() => {
                let waiting = self.cases.iter_from(InspectionNo(0)).filter(|case| case.is_waiting());
                self.targeting.to_prioritize.extend(waiting.map(|case| case.no));
            }
            Event::Amended {
                inspection,
                ref amendment,
                ..
            } if *by == Actor::Cluster && amendment.sets_urgency() => self.count_urgency_hits(inspection),
            Event::Announced { inspection, .. }
            | Event::Amended { inspection, .. }
            | Event::Moved { inspection, .. }
            | Event::Profiled { inspection, .. }
            | Event::Enqueued { inspection }
            | Event::Reported {
                inspection: Some(inspection),
                ..
            } if self.rules().any(|(_, rule)| !rule.spec.urgency.is_none()) => {
                self.targeting.to_prioritize.insert(inspection);
            }
            _ => {}
        }
    }

    pub(in crate::ledger) fn next_urgency_event(&mut self) -> Option<Event> {
        while let Some(no) = self.targeting.to_prioritize.remove_min() {
            if let Some(case) = self.cases.get(no)
                && case.is_waiting()
                && !case.is_unannounced()
                && let Some(amendment) = case.amendment_for(self.urgency_of(case))
            {
                return Some(Event::Amended {
                    inspection: no,
                    equipment: case.equipment.clone(),
                    amendment,
                    declaration: None,
                    replaces: None,
                    findings: Vec::new(),
                    reopened: false,
                });
            }
        }
        None
    }

    fn urgency_of(&self, case: &Inspection) -> Urgency {
        let urgencies = self.matching_urgency_rules(case).map(|(_, rule)| rule.spec.urgency);
        urgencies.fold(Urgency::default(), Urgency::strictest)
    }

    fn matching_urgency_rules(&self, case: &Inspection) -> impl Iterator<Item = (RuleNo, &RuleRecord)> {
        self.rules().filter(move |(_, rule)| {
            !rule.spec.urgency.is_none()
                && rule.is_active(self.now)
                && self.evaluate_condition(&rule.spec.condition, case) == Evaluation::Match
        })
    }

    /// Counts a container's first match as a hit of its rules.
    fn count_urgency_hits(&mut self, no: InspectionNo) {
        let Some(case) = self.cases.get(no) else {
            return;
        };
        if case.is_exercise() || case.visit.lane_work.urgency.is_some() {
            return;
        }
        for rule in Vec::from_iter(self.matching_urgency_rules(case).map(|(rule, _)| rule)) {
            self.update_rule(rule, |record| record.hits += 1);
        }
    }
}
