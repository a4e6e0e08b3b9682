//! Erasure, legal holds and retention periods. The ledger orders an erasure, and each node carries it out.

use portcullis_domain::event::{Event, events_outside};
use portcullis_domain::id::{EntryNo, InspectionNo};
use portcullis_domain::outcome::{Answer, Refusal, RefusalReason};
use portcullis_domain::privacy::{ERASE_BATCH_MAX, PrivacyRetention, RETENTION_DAYS_MAX, Record};

use super::{HOLDS_MAX, refuse};
use crate::ledger::validation::check_reason;
use crate::ledger::{Decision, Ledger};

impl Ledger {
    pub(in crate::ledger) fn erase_personal_data(
        &self,
        records: Vec<Record>,
        reason: String,
    ) -> Result<Decision, Refusal> {
        if records.len() > ERASE_BATCH_MAX {
            let detail = detail!("erasure-batch-limit", max = ERASE_BATCH_MAX);
            return refuse(RefusalReason::TooMany, "records", detail);
        }
        for (inspection, record) in &records {
            if let Some(no) = inspection.filter(|no| self.is_under_legal_hold(*no)) {
                let detail = detail!("erasure-legal-hold", inspection = no);
                return refuse(RefusalReason::LegalHold, "records", detail);
            }
            if self.webhooks().secrets().any(|secret| secret == *record) {
                let detail = detail!("erasure-webhook-secret");
                return refuse(RefusalReason::InvalidArgument, "records", detail);
            }
            if self.log_keys().next_back().is_some_and(|key| key.secret == *record) {
                let detail = detail!("erasure-log-key");
                return refuse(RefusalReason::InvalidArgument, "records", detail);
            }
            let sampling_secret = self.draw_key().map(|key| key.secret);
            let is_sharing_secret = self.shares().any(|(_, share)| share.terms.secret == *record);
            if is_sharing_secret
                || self.mail_outbox().is_some_and(|outbox| outbox.settings == *record)
                || self.installation_record() == Some(*record)
                || sampling_secret == Some(*record)
                || self.watch_lists().any(|watch_list| watch_list.list.record == *record)
            {
                let detail = detail!("erasure-in-use");
                return refuse(RefusalReason::InvalidArgument, "records", detail);
            }
        }
        match records.is_empty() {
            true => Decision::no_change(Answer::Done),
            false => Decision::event(Event::PersonalDataErased { records, reason }),
        }
    }

    pub(super) fn set_legal_hold(&self, no: InspectionNo, held: bool, reason: String) -> Result<Decision, Refusal> {
        check_reason(&reason)?;
        // An inspection is numbered after the command that opened it. A lower number may be a closed inspection, which
        // the ledger no longer stores, so it is accepted unchecked.
        if no.0 >= self.command_no.0 {
            self.require_inspection(no)?;
        }
        if self.is_under_legal_hold(no) == held {
            return Decision::no_change(Answer::Done);
        }
        if held && self.targeting.legal_holds.len() >= HOLDS_MAX {
            let detail = detail!("legal-holds-limit", max = HOLDS_MAX);
            return refuse(RefusalReason::TooMany, "inspection", detail);
        }
        Decision::event(Event::LegalHoldSet {
            inspection: no,
            held,
            reason,
        })
    }

    pub(super) fn set_privacy_retention(
        &self,
        retention: PrivacyRetention,
        reason: String,
    ) -> Result<Decision, Refusal> {
        check_reason(&reason)?;
        // `found_days` is the retention period for inspections with a find or a seizure.
        if retention.days > retention.found_days || retention.found_days > RETENTION_DAYS_MAX {
            let detail = detail!(
                "personal-retention-range",
                min_days = retention.days,
                max_days = RETENTION_DAYS_MAX
            );
            return refuse(RefusalReason::InvalidArgument, "found_days", detail);
        }
        match retention == self.targeting.retention {
            true => Decision::no_change(Answer::Done),
            false => Decision::event(Event::PrivacyRetentionSet { retention, reason }),
        }
    }

    pub(in crate::ledger) fn evolve_privacy(&mut self, entry: EntryNo, event: &Event) {
        match event {
            // Each node erases the records from its own store.
            Event::PersonalDataErased { .. } => {}
            Event::LegalHoldSet { inspection, held, .. } => match held {
                true => drop(self.targeting.legal_holds.insert(*inspection, entry)),
                false => drop(self.targeting.legal_holds.remove(inspection)),
            },
            Event::PrivacyRetentionSet { retention, .. } => self.targeting.retention = *retention,
            events_outside!(Privacy) => {}
        }
    }
}
