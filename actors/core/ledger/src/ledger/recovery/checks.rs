//! After a restore from backup, the recovery list names things that may have been lost. *Checks* are entries about
//! scanners, image verdicts and exits, which the ledger adds by itself. This module adds them for scanner gateways,
//! which must resend their scans, and for image verdicts that may have been lost.

use std::sync::Arc;

use portcullis_domain::event::Event;
use portcullis_domain::id::{DeviceId, EntryNo, Timestamp};
use portcullis_domain::image_review::{ImageReview, ImageSource};
use portcullis_domain::inspection::{Inspection, Stage};
use portcullis_domain::recovery::{Check, Checks, Entry, Lost, Recovery};

use crate::ledger::{Ledger, OpenReview};

/// Maximum number of checks, chosen so that all checks and reported entries can be numbered with a `u16`. Reaching the
/// limit is safe: an image without a check still needs two analysts, and an exit without a check raises its own alarm.
const CHECKS_MAX: usize = 20_000;

impl Ledger {
    /// Returns the latest recovery and its checks. Returns `None` if there is no recovery, or if it ended before
    /// cluster version 6 introduced checks.
    pub(super) fn recovery_with_checks(&self) -> Option<(&Recovery, &Checks)> {
        let recovery = self.recovery()?;
        Some((recovery, recovery.checks.as_ref()?))
    }

    pub(super) fn recovery_checks_mut(&mut self) -> Option<&mut Checks> {
        Arc::make_mut(self.recovery.as_mut()?).checks.as_mut()
    }

    /// Returns the check for recovery entry `number`, if that entry is a check.
    pub fn recovery_check(&self, number: u16) -> Option<&Check> {
        self.recovery_with_checks()?.1.by_number.get(&number)
    }

    pub(super) fn has_recovery_check(&self, check: &Check) -> bool {
        self.recovery_with_checks()
            .is_some_and(|(_, checks)| checks.numbers.contains_key(check))
    }

    /// Adds an entry, unless it exists or the list is full.
    pub(super) fn add_recovery_check(&mut self, check: Check, description: &str) {
        if let Some(recovery) = self.recovery.as_mut().map(Arc::make_mut)
            && let Some(checks) = &mut recovery.checks
            && !checks.numbers.contains_key(&check)
            && (checks.numbers.len() < CHECKS_MAX || matches!(check, Check::Scanner(_)))
            && let Ok(number) = u16::try_from(recovery.entries.len() + 1)
        {
            checks.numbers.insert(check.clone(), number);
            checks.by_number.insert(number, check);
            let lost = Lost::Change(description.to_owned());
            recovery.entries.push_back(Entry { lost, by: None });
        }
    }

    /// Adds checks for the scanners and open reviews of a frozen cluster that have no entry yet.
    pub(in crate::ledger) fn add_missing_recovery_checks(&mut self) {
        let Some(recovery) = self.recovery.as_mut().filter(|latest| latest.ended.is_none()) else {
            return;
        };
        Arc::make_mut(recovery).checks.get_or_insert_default();
        for id in Vec::from_iter(self.scanners().map(|scanner| scanner.spec.id.clone())) {
            self.add_recovery_check(
                Check::Scanner(id),
                "its gateway has to deliver the scans from before the restore",
            );
        }
        for id in Vec::from_iter(self.open_reviews().map(|open| open.review.id)) {
            self.add_verdict_check(id);
        }
    }

    /// Adds a check for an open review whose verdict may have been lost with the former cluster.
    pub(in crate::ledger) fn add_verdict_check(&mut self, id: EntryNo) {
        let Some(open) = self.open_review(id).filter(|open| self.may_have_lost_verdict(open)) else {
            return;
        };
        let (inspection, equipment) = (open.inspection, open.equipment.clone());
        if !self.is_outside_port(inspection) {
            let description = "a verdict on its image may be lost; clearing it takes two readers";
            self.add_recovery_check(Check::Verdict { inspection, equipment }, description);
        }
    }

    pub(super) fn is_check_resolved(&self, check: &Check) -> bool {
        match check {
            Check::Scanner(id) => self.scanner(id).is_none() || self.caught_up_at(id).is_some(),
            // A cleared container with an unread image would leave as soon as the recovery is confirmed.
            Check::Verdict { inspection, .. } => self.cases.get(*inspection).is_none_or(|case| {
                let is_unread = |review: &ImageReview| review.settled.is_none() && self.predates_restore(case, review);
                !matches!(case.stage, Stage::Released | Stage::Observed) || !case.image_reviews.iter().any(is_unread)
            }),
            Check::Exit { equipment, .. } => self.hold_on(equipment).is_some() || !self.is_frozen(),
        }
    }

    /// Returns whether confirming the recovery would let this entry's container leave, although a lost verdict may have
    /// stopped it.
    pub(super) fn would_leave_unreviewed(&self, number: u16) -> bool {
        let Some(Check::Verdict { inspection, .. }) = self.recovery_check(number) else {
            return false;
        };
        self.cases.get(*inspection).is_some_and(|case| {
            let is_unread = |review: &ImageReview| {
                review.settled.is_none() && !case.release_depends_on(review) && self.predates_restore(case, review)
            };
            case.stage == Stage::Released && !self.is_outside_port(case.no) && case.image_reviews.iter().any(is_unread)
        })
    }

    fn caught_up_at(&self, scanner: &DeviceId) -> Option<Timestamp> {
        self.recovery_with_checks()?.1.caught_up.get(scanner).copied()
    }

    /// Returns whether the recovery is waiting for this scanner's gateway to catch up.
    pub fn awaits_gateway(&self, scanner: &DeviceId) -> bool {
        self.is_frozen() && self.recovery_with_checks().is_some() && self.caught_up_at(scanner).is_none()
    }

    /// Returns the event that resolves a scanner's entry, once all records from before the restore are delivered and
    /// interpreted.
    pub(in crate::ledger) fn catch_up_event(
        &self,
        scanner: &DeviceId,
        delivered_until: Option<Timestamp>,
    ) -> Option<Event> {
        let is_complete = delivered_until? >= self.recovery()?.at && self.oldest_in_inbox(scanner).is_none();
        (is_complete && self.awaits_gateway(scanner)).then(|| Event::ScannerCaughtUp {
            scanner: scanner.clone(),
        })
    }

    /// Returns whether the former cluster may have had a verdict on this review's container. False if the visit has
    /// ended.
    pub(in crate::ledger) fn may_have_lost_verdict(&self, open: &OpenReview) -> bool {
        self.cases
            .get(open.inspection)
            .is_some_and(|case| self.predates_restore(case, &open.review))
    }

    fn predates_restore(&self, case: &Inspection, review: &ImageReview) -> bool {
        let Some((recovery, _)) = self.recovery_with_checks().filter(|_| !case.is_exercise()) else {
            return false;
        };
        review.id < recovery.since
            || match review.task.source {
                // Unlike a scanner's gateway, a lane cannot resend its data. If the container was announced before the
                // restore, it may have had an earlier pass that was lost along with its verdict.
                ImageSource::Pass(_) => case.announced_at < recovery.at,
                source @ ImageSource::Scan(_) => self.is_resubmitted(case, source),
            }
    }

    /// Returns whether a scan was recorded after the restore but may have been captured before it. A scanner's clock
    /// can run ahead, so this includes all scans that arrived before its gateway caught up.
    pub(in crate::ledger) fn is_resubmitted(&self, case: &Inspection, source: ImageSource) -> bool {
        let (Some((recovery, _)), ImageSource::Scan(id)) = (self.recovery_with_checks(), source) else {
            return false;
        };
        case.scan(id).is_some_and(|recorded| {
            let confirmed_at = recovery
                .ended
                .and(recovery.confirmations.back())
                .map(|confirmation| confirmation.at);
            let caught_up_at = recorded
                .scan
                .origin
                .scanner()
                .and_then(|scanner| self.caught_up_at(scanner));
            let is_backlog = caught_up_at.or(confirmed_at).is_none_or(|at| recorded.at <= at);
            recorded.at >= recovery.at && (is_backlog || recorded.scan.captured_at < recovery.at)
        })
    }

    /// Returns whether an image review is the only known reason why a terminal reported this container as under review.
    /// Terminals are not told why a container is under review, so there may have been another reason. Officers must
    /// therefore accept such an entry, or place its hold by naming the entry's number.
    pub fn is_explained_by_image_review(&self, lost: &Lost) -> bool {
        let (Lost::Review(equipment), Some(recovery)) = (lost, self.recovery()) else {
            return false;
        };
        // Ignore lane passes made after the restore, because they do not show what the sensors found in a lost pass.
        let is_original =
            |review: &ImageReview| review.id < recovery.since || matches!(review.task.source, ImageSource::Scan(_));
        self.open_inspection(equipment).is_some_and(|case| {
            case.image_reviews.iter().any(|review| {
                is_original(review) && case.release_depends_on(review) && self.predates_restore(case, review)
            }) && !case.left_unreleased()
                && self.has_no_suspicion(case)
        })
    }
}
