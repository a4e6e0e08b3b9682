//! Validates the commands that manage targeting rules, watch lists and the random sampling key.

use std::sync::Arc;

use portcullis_domain::detail::Detail;
use portcullis_domain::event::Event;
use portcullis_domain::id::{Digest, ListName, RuleNo};
use portcullis_domain::outcome::{Answer, Refusal, RefusalReason};
use portcullis_domain::selection::Channel;
use portcullis_domain::selection::draw::{PublicKey, is_public_key};
use portcullis_domain::targeting::{ACTIVE_RULES_MAX, DUE_WITHIN_RANGE_MS, LISTS_MAX, ListVersion, RuleSpec};

use super::refuse;
use crate::ledger::validation::check_reason;
use crate::ledger::{Decision, Ledger};

impl Ledger {
    pub(super) fn add_rule(&self, spec: Arc<RuleSpec>) -> Result<Decision, Refusal> {
        let invalid = |field: &str, detail: Detail| refuse(RefusalReason::InvalidArgument, field, detail);
        if spec.selects() && spec.action == Channel::Release {
            return invalid("action", detail!("rule-releases"));
        }
        if !spec.selects() && (spec.action != Channel::Release || !spec.sensors.is_empty()) {
            return invalid("action", detail!("rule-urgency-reveals"));
        }
        if (spec.urgency.due_within_ms).is_some_and(|ms| !DUE_WITHIN_RANGE_MS.contains(&ms)) {
            return invalid("due_within_ms", detail!("rule-deadline-range"));
        }
        if spec.sensors.iter().any(|sensor| !sensor.is_measured()) {
            return invalid("sensors", detail!("rule-manifest-as-sensor"));
        }
        if spec
            .until
            .is_some_and(|until| until <= self.now.max(spec.from.unwrap_or_default()))
        {
            return invalid("until_ms", detail!("rule-never-applies"));
        }
        let current_rules: Vec<_> = self.rules().filter(|(_, rule)| !rule.has_ended(self.now)).collect();
        if let Some((no, _)) = current_rules.iter().find(|(_, rule)| rule.spec.name == spec.name) {
            return invalid("name", detail!("rule-name-taken", rule = no));
        }
        if current_rules.len() >= ACTIVE_RULES_MAX {
            let detail = detail!("rules-limit", max = ACTIVE_RULES_MAX);
            return refuse(RefusalReason::TooMany, "", detail);
        }
        if !spec.sensors.is_empty() {
            self.check_sensors(self.require_policy()?.1, &spec.sensors, "sensors")?;
        }
        let rule = RuleNo(self.command_no.0);
        Decision::event(Event::RuleAdded { rule, spec })
    }

    pub(super) fn retire_rule(&self, rule: RuleNo, reason: String) -> Result<Decision, Refusal> {
        check_reason(&reason)?;
        match self.rule(rule) {
            None => refuse(RefusalReason::UnknownRule, "rule", detail!("rule-unknown", rule)),
            Some(existing) if existing.retired.is_some() => Decision::no_change(Answer::Done),
            Some(_) => Decision::event(Event::RuleRetired { rule, reason }),
        }
    }

    pub(super) fn import_list(&self, list: ListVersion) -> Result<Decision, Refusal> {
        if list.entries == 0 {
            return refuse(RefusalReason::InvalidArgument, "files", detail!("watch-list-empty"));
        }
        if list.max_age_days == 0 {
            return refuse(
                RefusalReason::InvalidArgument,
                "max_age_days",
                detail!("value-below-one"),
            );
        }
        if self.targeting.watch_lists.len() >= LISTS_MAX && !self.targeting.watch_lists.contains_key(&list.name) {
            let detail = detail!("watch-lists-limit", max = LISTS_MAX);
            return refuse(RefusalReason::TooMany, "name", detail);
        }
        self.check_not_withdrawn(&list.name)?;
        Decision::event(Event::ListImported { list })
    }

    pub(super) fn remove_list(&self, name: ListName, reason: String) -> Result<Decision, Refusal> {
        check_reason(&reason)?;
        if !self.targeting.watch_lists.contains_key(&name) {
            let detail = detail!("watch-list-unknown", list = name);
            return refuse(RefusalReason::UnknownList, "name", detail);
        }
        self.check_unshared(&name)?;
        Decision::event(Event::ListRemoved { name, reason })
    }

    /// Replaces the random sampling key on an administrator's order.
    pub(super) fn replace_draw_key(&self, public: PublicKey, secret: Digest) -> Result<Decision, Refusal> {
        match self.draw_key() {
            Some(current) => self.set_draw_key(public, secret, Some(current.public)),
            None => Decision::no_change(Answer::Done),
        }
    }

    /// Sets the random sampling key. `secret` identifies the stored secret key, and `replaces` is the key that the
    /// proposer expects to be active.
    pub(in crate::ledger) fn set_draw_key(
        &self,
        public: PublicKey,
        secret: Digest,
        replaces: Option<PublicKey>,
    ) -> Result<Decision, Refusal> {
        match self.draw_key().map(|key| key.public) {
            Some(current) if current == public => Decision::no_change(Answer::Done),
            current if current != replaces => refuse(RefusalReason::StalePlan, "replaces", detail!("draw-key-changed")),
            _ if !is_public_key(&public) => refuse(RefusalReason::InvalidArgument, "public", detail!("key-invalid")),
            _ => Decision::event(Event::DrawKeySet { public, secret }),
        }
    }
}
