//! Retention rules for raw readings, and validation of the commands that delete them.
//!
//! The retention period depends on a container's *fate*, which is its final outcome, such as released or seized.

use portcullis_domain::detail::Detail;
use portcullis_domain::event::Event;
use portcullis_domain::id::{EntryNo, InspectionNo};
use portcullis_domain::outcome::{Answer, Refusal, RefusalReason};
use portcullis_domain::retention::{DELETION_BATCH_MAX, DeletionRule, Fate, Retention};

use super::validation::check_reason;
use super::{Activation, Decision, Ledger};

impl Ledger {
    /// Returns the retention rules and the record of who set them. By default, readings are never deleted.
    pub fn retention(&self) -> (Retention, Option<&Activation>) {
        let configured = self.reading_storage.retention();
        (
            configured.map(|(rules, _)| *rules).unwrap_or_default(),
            configured.map(|(_, activation)| activation),
        )
    }

    /// Returns the deletion cursor for `fate`. Inspections with this fate that were closed before the returned log
    /// entry have had their readings deleted.
    pub fn deletion_cursor(&self, fate: Fate) -> EntryNo {
        self.reading_storage.deletion_cursor(fate)
    }

    /// Whether any readings were ever deleted.
    pub fn has_deleted_readings(&self) -> bool {
        self.reading_storage.has_deleted_readings()
    }

    pub(super) fn set_retention(
        &self,
        rules: Retention,
        expected_rules: Option<Retention>,
        reason: String,
    ) -> Result<Decision, Refusal> {
        check_reason(&reason)?;
        if let Some((field, detail)) = rules.invalid_field() {
            return Err(Refusal::typed(
                RefusalReason::InvalidArgument,
                field,
                detail!("value-invalid", cause = detail),
            ));
        }
        if expected_rules.is_some_and(|expected| expected != self.retention().0) {
            return Err(Refusal::typed(
                RefusalReason::StalePlan,
                "replaces",
                detail!("retention-changed"),
            ));
        }
        match self.retention().0 == rules {
            true => Decision::no_change(Answer::Done),
            false => Decision::event(Event::RetentionSet { rules, reason }),
        }
    }

    pub(super) fn delete_readings(
        &self,
        fate: Fate,
        rule: DeletionRule,
        (from, until): (EntryNo, EntryNo),
        inspections: &[InspectionNo],
        archived: bool,
    ) -> Result<Decision, Refusal> {
        let invalid = |field: &str, detail: Detail| Err(Refusal::typed(RefusalReason::InvalidArgument, field, detail));
        let stale = |field: &str, detail: Detail| Err(Refusal::typed(RefusalReason::StalePlan, field, detail));
        let rules = self.retention().0;
        let rule_is_current = match rule {
            DeletionRule::Age { days } => rules.days(fate) == Some(days),
            DeletionRule::Space { percent } => rules.free_percent == Some(percent) && fate != Fate::Seized,
        };
        if !rule_is_current {
            return stale("rule", detail!("retention-rule-changed", outcome = fate));
        }
        if archived != rules.archive {
            let detail = match archived {
                true => detail!("retention-archive-disabled"),
                false => detail!("retention-archive-enabled"),
            };
            return stale("archived", detail.to_owned());
        }
        if from != self.deletion_cursor(fate) || until <= from || until.0 > self.log.size() {
            return stale(
                "from",
                detail!("retention-already-processed", cursor = self.deletion_cursor(fate)),
            );
        }
        if inspections.is_empty() || inspections.len() > DELETION_BATCH_MAX {
            return invalid(
                "inspections",
                detail!("retention-batch-range", max = DELETION_BATCH_MAX),
            );
        }
        if let Some(open) = inspections.iter().find(|no| self.cases.get(**no).is_some()) {
            return invalid("inspections", detail!("retention-inspection-open", inspection = open));
        }
        Decision::event(Event::ReadingsDeleted {
            fate,
            rule,
            until,
            inspections: inspections.to_vec(),
            archived,
        })
    }
}

#[cfg(test)]
mod tests {
    use portcullis_domain::command::{ClusterCommand, CommandBody, ExternalBody, ExternalCommand};
    use portcullis_domain::id::{ClusterId, Principal, RequestId, SourceId};
    use portcullis_domain::outcome::Outcome;

    use super::*;
    use crate::ledger::testing::{apply, bootstrapped_ledger};

    fn set_rules(ledger: &mut Ledger, rules: Retention) -> Outcome {
        let request = RequestId::new(ledger.last_command_no().0.to_string()).unwrap();
        let command = ExternalCommand {
            source: SourceId::new("ops").unwrap(),
            request,
            principal: Principal::new("ana").unwrap(),
            body: ExternalBody::SetRetention {
                rules,
                replaces: Some(ledger.retention().0),
                reason: "the customs code".to_owned(),
            },
        };
        apply(ledger, CommandBody::External(command))
    }

    fn delete(ledger: &mut Ledger, fate: Fate, rule: DeletionRule, range: (u64, u64)) -> Result<(), String> {
        let command = ClusterCommand::DeleteReadings {
            fate,
            rule,
            from: EntryNo(range.0),
            until: EntryNo(range.1),
            inspections: vec![InspectionNo(900)],
            archived: false,
        };
        match apply(ledger, CommandBody::Cluster(command)) {
            Outcome::Applied(_) => Ok(()),
            Outcome::Refused(refusal) => Err(refusal.field),
        }
    }

    #[test]
    fn deletion_requires_current_rule_and_cursor() {
        let mut ledger = bootstrapped_ledger();
        let age_rule = DeletionRule::Age { days: 30 };
        let refused = |field: &str| Err(field.to_owned());
        assert_eq!(delete(&mut ledger, Fate::Released, age_rule, (0, 1)), refused("rule"));
        let rules = Retention {
            released: Some(30),
            free_percent: Some(10),
            ..Retention::default()
        };
        assert_eq!(set_rules(&mut ledger, rules).refusal(), None);
        assert_eq!(ledger.retention().0, rules);
        assert_eq!(ledger.retention().1.unwrap().reason, "the customs code");
        assert_eq!(delete(&mut ledger, Fate::Held, age_rule, (0, 1)), refused("rule"));
        let space_rule = DeletionRule::Space { percent: 10 };
        assert_eq!(delete(&mut ledger, Fate::Seized, space_rule, (0, 1)), refused("rule"));
        assert_eq!(delete(&mut ledger, Fate::Released, age_rule, (0, 99)), refused("from"));
        assert_eq!(delete(&mut ledger, Fate::Released, age_rule, (0, 1)), Ok(()));
        assert_eq!(delete(&mut ledger, Fate::Released, age_rule, (0, 2)), refused("from"));
        assert_eq!(delete(&mut ledger, Fate::Released, space_rule, (1, 3)), Ok(()));
        assert_eq!(delete(&mut ledger, Fate::Held, space_rule, (0, 3)), Ok(()));
        assert_eq!(
            (
                ledger.deletion_cursor(Fate::Released),
                ledger.deletion_cursor(Fate::Seized)
            ),
            (EntryNo(3), EntryNo(0))
        );
    }

    #[test]
    fn stale_update_is_refused_and_restore_resets_rules() {
        let mut ledger = bootstrapped_ledger();
        let days = |released| Retention {
            released: Some(released),
            ..Retention::default()
        };
        assert_eq!(set_rules(&mut ledger, days(30)).refusal(), None);
        let stale = ledger.set_retention(days(10), Some(Retention::default()), "space".to_owned());
        assert_eq!(stale.err().unwrap().reason, RefusalReason::StalePlan);
        let mut restored = ledger.clone_for_restore();
        let restore = ClusterCommand::Restore {
            cluster: ClusterId([2; 16]),
            former: ClusterId([1; 16]),
            size: ledger.log().size(),
            root: ledger.log().root(),
        };
        assert_eq!(apply(&mut restored, CommandBody::Cluster(restore)).refusal(), None);
        assert_eq!(
            (restored.retention().0, ledger.retention().0),
            (Retention::default(), days(30))
        );
    }

    #[test]
    fn refusal_of_invalid_rules_names_the_field() {
        let mut ledger = bootstrapped_ledger();
        let rules = Retention {
            held: Some(0),
            ..Retention::default()
        };
        assert_eq!(set_rules(&mut ledger, rules).refusal().unwrap().field, "held_days");
        assert_eq!(ledger.retention(), (Retention::default(), None));
    }
}
