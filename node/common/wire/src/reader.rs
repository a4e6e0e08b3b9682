//! Read permissions of a caller: its audience, its terminals, and whether it is limited to container status.
//!
//! An [`Audience`] only distinguishes customs from everyone else. A [`Reader`] adds the limits of an individual caller.
//! Handlers and webhooks use it to filter inspections, events and alarms.

mod custody;
mod events;
#[cfg(test)]
mod tests;
#[cfg(test)]
mod tests_golden;

use std::collections::BTreeSet;

use portcullis_domain::access::{Grant, Role};
use portcullis_domain::alarm::AlarmKey;
use portcullis_domain::id::{TerminalId, Timestamp};
use portcullis_domain::inspection::Inspection;
use portcullis_ledger::Ledger;
use portcullis_proto::v1 as pb;

pub use self::custody::{Custody, Whereabouts, container_of};
use crate::audience::{Audience, WITHHELD_TEXT};
use crate::inspection::{InspectionView, encode_status_headline, encode_with_policy};

/// The non-customs roles that may read container data.
const LOGISTICS_ROLES: [Role; 5] = [Role::System, Role::Operator, Role::Observer, Role::Clerk, Role::Guard];

/// The read permissions of a caller, or of the subscriber of a webhook.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Reader {
    audience: Audience,
    /// Whether the caller sees only a container's status, without evidence or reasons. This applies if it has no read
    /// role other than `system`, `clerk` or `guard`.
    status_only: bool,
    /// The visible terminals, or `None` for the whole port.
    terminals: Option<BTreeSet<TerminalId>>,
}

impl From<Audience> for Reader {
    /// Creates a reader with the audience's full access at every terminal.
    fn from(audience: Audience) -> Self {
        Self {
            audience,
            status_only: false,
            terminals: None,
        }
    }
}

impl Reader {
    /// Creates a reader from a caller's grants. A customs role can read the whole port. Without a read role, no
    /// container is visible.
    pub fn with_grants<'a>(grants: impl IntoIterator<Item = &'a Grant>) -> Self {
        let mut read_grants = Vec::new();
        for grant in grants {
            if Audience::CUSTOMS_ROLES.contains(&grant.role) {
                return Audience::Customs.into();
            }
            if LOGISTICS_ROLES.contains(&grant.role) {
                read_grants.push(grant);
            }
        }
        let status_only = read_grants
            .iter()
            .all(|grant| matches!(grant.role, Role::System | Role::Clerk | Role::Guard));
        // A guard's terminals must not widen a role that reads findings.
        read_grants.retain(|grant| status_only || grant.role != Role::Guard);
        Self {
            audience: Audience::Logistics,
            status_only,
            terminals: read_grants.iter().map(|grant| grant.terminal.clone()).collect(),
        }
    }

    /// Returns the audience, which determines how much targeting data is visible.
    pub fn audience(&self) -> Audience {
        self.audience
    }

    /// Returns the terminals that the reader is limited to, or `None` if it can read the whole port.
    pub fn terminals(&self) -> Option<&BTreeSet<TerminalId>> {
        self.terminals.as_ref()
    }

    /// Returns whether the reader may see the containers at `terminal`.
    pub fn covers_terminal(&self, terminal: &TerminalId) -> bool {
        self.terminals.as_ref().is_none_or(|own| own.contains(terminal))
    }

    /// Returns whether the reader's lists include `case`. A record without a container number has a visit of its own,
    /// which is listed only for customs.
    pub fn lists(&self, case: &Inspection) -> bool {
        self.covers_terminal(&case.terminal) && (self.audience == Audience::Customs || !case.equipment.is_placeholder())
    }

    /// Returns whether the reader is limited to container status or to specific terminals.
    pub(crate) fn is_restricted(&self) -> bool {
        self.status_only || self.terminals.is_some()
    }

    /// Encodes the parts of an inspection that the reader may see. The caller must check [`Self::covers_terminal`] first.
    pub fn encode_inspection(
        &self,
        ledger: &Ledger,
        now: Timestamp,
        case: &Inspection,
        view: InspectionView,
    ) -> pb::Inspection {
        self.redact_inspection(
            &ledger.inspection_for_clients(case),
            encode_with_policy(ledger, now, case, view, self.audience),
        )
    }

    /// Removes the fields that the reader may not see from `encoded`, which is `case` encoded for the reader's
    /// audience. The caller must check [`Self::covers_terminal`] first.
    pub fn redact_inspection(&self, case: &Inspection, encoded: pb::Inspection) -> pb::Inspection {
        if !self.status_only {
            return encoded;
        }
        let redact_ruling = |full: &pb::Adjudication| pb::Adjudication {
            ruling: full.ruling,
            adjudicated_at_ms: full.adjudicated_at_ms,
            ..Default::default()
        };
        let redact_rescan = |full: &pb::SecondLook| pb::SecondLook {
            with: full.with,
            after_pass: full.after_pass,
            granted_at_ms: full.granted_at_ms,
            ends_at_ms: full.ends_at_ms,
            entry: full.entry,
            ..Default::default()
        };
        pb::Inspection {
            evidence: Vec::new(),
            simulated_models: Vec::new(),
            scans: Vec::new(),
            proposed_tier: encoded.conclusion.as_ref().map_or(0, |conclusion| conclusion.tier),
            explanation: None,
            reservation: None,
            awaited: None,
            conclusion: encoded.conclusion.as_ref().map(tier_only),
            adjudications: encoded.adjudications.iter().map(redact_ruling).collect(),
            second_look: encoded.second_look.as_ref().map(redact_rescan),
            headline: encoded.headline.as_ref().map(|_| encode_status_headline(case)),
            ..encoded
        }
    }

    /// Removes the fields that the reader may not see from a row of the case list.
    pub fn redact_case(&self, case: &Inspection, encoded: pb::WaitingCase) -> pb::WaitingCase {
        if !self.status_only {
            return encoded;
        }
        pb::WaitingCase {
            inspection: encoded.inspection.map(|full| self.redact_inspection(case, full)),
            because: encode_status_headline(case).sentence,
            decide_by_ms: encoded.decide_by_ms,
            goods: encoded.goods,
            call: encoded.call,
            // Omit the score breakdown of the most serious threat.
            worst: None,
            radiation: None,
            notes: 0,
            images_cleared: false,
        }
    }

    /// Redacts an alarm, or returns `None` if it is hidden from the reader. For an alarm about a container, the caller
    /// must check the terminal first.
    pub fn redact_alarm(&self, key: &AlarmKey, mut encoded: pb::Alarm) -> Option<pb::Alarm> {
        if !self.can_read_alarm_texts(key) {
            WITHHELD_TEXT.clone_into(&mut encoded.detail);
            (encoded.facts, encoded.latest_cause) = (None, None);
            for response in encoded.acknowledged.iter_mut().chain(&mut encoded.shelved) {
                response.by.clear();
                WITHHELD_TEXT.clone_into(&mut response.reason);
            }
        }
        self.can_see_alarm(key).then_some(encoded)
    }

    /// Returns whether the reader may see that the alarm exists. Some alarm names leak information by themselves:
    /// `late:` reveals that customs is pursuing a departed container, `collector:` that a driver is on a watch list,
    /// and `scan:` or `image-review:` that a scan is suspicious.
    fn can_see_alarm(&self, key: &AlarmKey) -> bool {
        match key {
            AlarmKey::Late(_) | AlarmKey::Collector(_) | AlarmKey::Scan(_) | AlarmKey::ImageReview(_) => {
                !self.is_restricted()
            }
            // A bill without containers may belong to any terminal.
            AlarmKey::Manifest(number) if number.is_for_bill() => !self.status_only && self.terminals.is_none(),
            // A terminal system cannot act on a placeholder. The containers that it may concern have their own alarms.
            AlarmKey::Radiation(number)
            | AlarmKey::Alone(number)
            | AlarmKey::Manifest(number)
            | AlarmKey::Storage(number)
                if number.is_placeholder() =>
            {
                !self.status_only
            }
            AlarmKey::Refused(terminal) | AlarmKey::Undelivered(terminal) | AlarmKey::Outlook(terminal) => {
                self.covers_terminal(terminal)
            }
            _ => true,
        }
    }

    /// Returns whether the reader may see the alarm's free text. Readers limited to terminals see it only for alarms
    /// about one container or about infrastructure, because other alarms can mention containers at any terminal.
    fn can_read_alarm_texts(&self, key: &AlarmKey) -> bool {
        use AlarmKey as A;
        let about_one_container = matches!(
            key,
            A::Exit(_) | A::Alone(_) | A::Radiation(_) | A::Manifest(_) | A::Storage(_) | A::Transit(_)
        );
        let about_infrastructure = matches!(
            key,
            A::Node(_)
                | A::Clock(_)
                | A::Disk(_)
                | A::Lane(_)
                | A::Archive(_)
                | A::Algorithm(_)
                | A::Witness(_)
                | A::Scanner(_)
                | A::Outlook(_)
                | A::Unable(_)
        );
        !self.status_only && (self.terminals.is_none() || about_one_container || about_infrastructure)
    }
}

fn tier_only(conclusion: &pb::Conclusion) -> pb::Conclusion {
    pb::Conclusion {
        tier: conclusion.tier,
        concluded_at_ms: conclusion.concluded_at_ms,
        entry: conclusion.entry,
        ..Default::default()
    }
}
