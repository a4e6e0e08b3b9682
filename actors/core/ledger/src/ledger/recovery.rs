//! Tracks possible data loss after a restore from backup. Each reported loss, such as a missing hold, becomes a
//! numbered entry in the recovery list. Officers resolve an entry, for example by placing a new hold, or accept it.
//! Releases stay frozen until two officers confirm the recovery.

mod checks;
mod exits;

use std::collections::BTreeSet;
use std::sync::Arc;

use portcullis_domain::alarm::{AlarmKey, RecoveryAlarm};
use portcullis_domain::command::{ExternalBody, RecoveryCommand, VisitCommand};
use portcullis_domain::detail::Value;
use portcullis_domain::event::{Actor, Event, events_outside};
use portcullis_domain::id::{EntryNo, Principal, TerminalId};
use portcullis_domain::inspection::Stage;
use portcullis_domain::outcome::{Answer, Outcome, Refusal, RefusalReason};
use portcullis_domain::recovery::{Check, Confirmation, ENTRIES_MAX, Entry, EntryState, HOLD_NOTE, Lost, Recovery};
use portcullis_domain::ruling::PENDING_RULING_TTL_MS;
use portcullis_domain::transitions::LogPosition;
use portcullis_domain::visit::{Agency, StopKey, StopTarget};
use portcullis_domain::webhook::Suspension;

use super::reports::RequestContext;
use super::validation::{check_reason, refuse};
use super::{Decision, Ledger};

/// Maximum number of callers that are recorded as having sent a loss report.
const REPORTERS_MAX: usize = 1000;
/// Maximum number of entries listed in a refusal or an alarm.
const LISTED_ENTRIES_MAX: usize = 10;

impl Ledger {
    /// Returns the latest recovery, if the cluster was ever frozen.
    pub fn recovery(&self) -> Option<&Recovery> {
        self.recovery.as_deref()
    }

    /// Returns each possible loss with its entry number and state.
    pub fn recovery_entries(&self) -> impl Iterator<Item = (u16, &Entry, EntryState)> {
        self.recovery().into_iter().flat_map(move |recovery| {
            (1..=u16::MAX).zip(&recovery.entries).map(move |(number, entry)| {
                let state = match recovery.ended.and(recovery.confirmations.back()) {
                    Some(confirmation) if confirmation.accepted.binary_search(&number).is_ok() => EntryState::Accepted,
                    // After the confirmation, an entry about a container or bill counts as resolved. Either a hold was
                    // in force at the confirmation, or the loss was reported later and a hold was placed automatically.
                    Some(_) if entry.lost.target().is_some() => EntryState::Resolved,
                    _ if self
                        .recovery_check(number)
                        .is_some_and(|check| self.is_check_resolved(check)) =>
                    {
                        EntryState::Resolved
                    }
                    _ if self.is_loss_resolved(&entry.lost) => EntryState::Resolved,
                    _ => EntryState::Open,
                };
                (number, entry, state)
            })
        })
    }

    /// Returns the valid confirmations. A first confirmation expires after a timeout, or when an entry that it did not
    /// accept becomes open.
    pub fn recovery_confirmations(&self) -> impl Iterator<Item = &Confirmation> {
        let all = self.recovery().into_iter().flat_map(|record| &record.confirmations);
        all.filter(|record| {
            let accepts = |number| record.accepted.binary_search(&number).is_ok();
            !self.is_frozen()
                || (self.now < record.at.plus_millis(PENDING_RULING_TTL_MS)
                    && self.open_recovery_entries().all(accepts))
        })
    }

    fn open_recovery_entries(&self) -> impl Iterator<Item = u16> {
        self.recovery_entries()
            .filter_map(|(number, _, state)| (state == EntryState::Open).then_some(number))
    }

    fn is_loss_resolved(&self, lost: &Lost) -> bool {
        let stage = |equipment| {
            self.open_inspection(equipment)
                .filter(|case| !case.is_exercise())
                .map(|case| case.stage)
        };
        let is_detained = |equipment| self.hold_on(equipment).is_some() || stage(equipment) == Some(Stage::Seized);
        match lost {
            Lost::Hold(key) => match &key.target {
                StopTarget::Container(equipment) => is_detained(equipment) || self.has_agency_hold(key),
                StopTarget::Bill(_) => {
                    self.has_agency_hold(key) || self.has_agency_hold(&customs_stop_key(key.target.clone()))
                }
            },
            // Being under review again is not enough, because the lost review may have had a more serious cause.
            Lost::Review(equipment) => is_detained(equipment),
            Lost::Webhook(name) => self
                .webhooks
                .get(name)
                .is_none_or(|state| state.suspended != Some(Suspension::Restored)),
            Lost::Gateway(terminal) => self.recovery().is_some_and(|state| state.reported.contains(terminal)),
            Lost::Change(_) => false,
        }
    }

    pub(super) fn decide_recovery(&self, by: &Principal, command: RecoveryCommand) -> Result<Decision, Refusal> {
        let Some(recovery) = self.recovery() else {
            return refuse(RefusalReason::WrongStage, "", detail!("recovery-none"));
        };
        match command {
            RecoveryCommand::Report {
                terminal,
                lost,
                complete,
            } => decide_loss_report(recovery, by, terminal.filter(|_| complete), lost),
            _ if recovery.ended.is_some() => refuse(RefusalReason::WrongStage, "", detail!("recovery-confirmed")),
            RecoveryCommand::PlaceHolds(numbers) => {
                for number in numbers {
                    let entry = require_entry(recovery, "entries", number)?;
                    if self.loss_to_hold(number, entry).target().is_none() {
                        let detail = detail!("recovery-entry-without-subject", entry = number);
                        return refuse(RefusalReason::InvalidArgument, "entries", detail);
                    }
                }
                Decision::no_change(Answer::Done)
            }
            RecoveryCommand::Confirm { reason, accepted } => {
                for number in &accepted {
                    require_entry(recovery, "accepted", *number)?;
                }
                self.confirm_recovery(by, reason, &BTreeSet::from_iter(accepted))
            }
        }
    }

    /// Returns the loss that a hold for this entry would resolve.
    fn loss_to_hold(&self, number: u16, entry: &Entry) -> Lost {
        let equipment = self.recovery_check(number).and_then(Check::equipment);
        equipment.map_or_else(|| entry.lost.clone(), |container| Lost::hold(container.clone()))
    }

    fn confirm_recovery(&self, by: &Principal, reason: String, to_accept: &BTreeSet<u16>) -> Result<Decision, Refusal> {
        check_reason(&reason)?;
        self.check_successor_stopped()?;
        let (accepted, open): (Vec<u16>, Vec<u16>) = self
            .open_recovery_entries()
            .partition(|number| to_accept.contains(number));
        if !open.is_empty() {
            let detail = detail!(
                "recovery-entries-open",
                entries = join_truncated(open.iter().map(u16::to_string))
            );
            return refuse(RefusalReason::ControlOutstanding, "accepted", detail);
        }
        let unread = accepted.iter().filter(|number| self.would_leave_unreviewed(**number));
        let unread = join_truncated(unread.map(u16::to_string));
        if unread.is_some() {
            let detail = detail!("recovery-images-unread", entries = unread);
            return refuse(RefusalReason::ControlOutstanding, "accepted", detail);
        }
        let first_officer = self
            .recovery_confirmations()
            .next()
            .map(|confirmation| confirmation.by.clone());
        if let Some(first_officer) = &first_officer {
            self.check_two_people(first_officer, by)?;
        }
        // A shared origin is a person or account that could have logged in under both names.
        if let Some(origin) = first_officer
            .as_ref()
            .and_then(|first_officer| self.shared_origin(first_officer, by))
        {
            let detail = detail!("recovery-own-confirmation", origin);
            return refuse(RefusalReason::OwnRuling, "context.principal", detail);
        }
        let answer = if first_officer.is_some() {
            Answer::Done
        } else {
            Answer::AwaitsOfficer
        };
        Decision::with_response(
            Event::RecoveryConfirmed {
                reason,
                accepted,
                first: first_officer,
            },
            answer,
        )
    }

    /// Atomically applies a recovery command and all the holds that it places. These are always customs holds, even if
    /// the lost hold belonged to another agency.
    pub(super) fn apply_recovery(&mut self, request: &mut RequestContext<'_>, command: RecoveryCommand) -> Outcome {
        let mut losses_to_hold = Vec::new();
        if let RecoveryCommand::PlaceHolds(numbers) = &command {
            let numbers = BTreeSet::from_iter(numbers);
            let selected = self
                .recovery_entries()
                .filter(|(number, entry, _)| match numbers.is_empty() {
                    true => entry.lost.target().is_some() && !self.is_explained_by_image_review(&entry.lost),
                    false => numbers.contains(number),
                });
            losses_to_hold.extend(selected.map(|(number, entry, _)| self.loss_to_hold(number, entry)));
        }
        let decision = self.decide_recovery(request.principal, command);
        if let Ok(Decision {
            event: Some(Event::RecoveryReported { lost, .. }),
            ..
        }) = &decision
            && !self.is_frozen()
        {
            losses_to_hold.clone_from(lost);
        }
        let (ledger_before, first_new_entry) = (self.clone(), request.leaves.next_entry());
        let mut applied = match self.apply_decision(request.by.clone(), decision, request.leaves) {
            Outcome::Applied(applied) => applied,
            refused @ Outcome::Refused(_) => return refused,
        };
        for lost in losses_to_hold {
            let Some(target) = lost.target().filter(|_| !self.is_loss_resolved(&lost)) else {
                continue;
            };
            self.advance_command_number();
            let hold = VisitCommand::PlaceStop {
                key: customs_stop_key(target),
                note: HOLD_NOTE,
            };
            match self.apply_request(request, ExternalBody::Visit(hold)) {
                Outcome::Applied(placed) => applied.entry = applied.entry.or(placed.entry),
                refused @ Outcome::Refused(_) => {
                    *self = ledger_before;
                    request.leaves.truncate(first_new_entry);
                    return refused;
                }
            }
        }
        Outcome::Applied(applied)
    }

    pub(super) fn evolve_recovery(&mut self, position: LogPosition, actor: &Actor, event: Event) {
        let by = match actor {
            Actor::External { principal, .. } => Some(principal.clone()),
            Actor::Placed { .. } | Actor::Cluster => None,
        };
        match (event, self.recovery.as_mut().map(Arc::make_mut).zip(by)) {
            (Event::RecoveryStarted { size: 0, until, .. }, _) => self.freeze_for_successor(position, until),
            (Event::RecoveryStarted { former, size, until }, _) => {
                self.freeze_after_restore(position, former, EntryNo(size), until)
            }
            (Event::ScannerCaughtUp { scanner }, _) => {
                if let Some(checks) = self.recovery_checks_mut() {
                    checks.caught_up.insert(scanner, position.at);
                }
            }
            (
                Event::RecoveryReported {
                    lost,
                    completes: completed_terminal,
                },
                Some((recovery, by)),
            ) => {
                recovery.reported.extend(completed_terminal);
                if is_new_reporter(recovery, &by) {
                    recovery.reporters.push_back(by.clone());
                }
                let previous_count = recovery.entries.len();
                recovery.entries.extend(lost.iter().map(|lost| Entry {
                    lost: lost.clone(),
                    by: Some(by.clone()),
                }));
                let is_late = recovery.ended.is_some();
                let late_entries = (previous_count + 1..)
                    .zip(&lost)
                    .filter(|(_, lost)| is_late && !self.is_loss_resolved(lost));
                let late_entries = join_truncated(late_entries.map(|(number, _)| number.to_string()));
                if late_entries.is_some() {
                    let detail = detail!("recovery-late-report", principal = by, entries = late_entries);
                    self.raise_or_renew_alarm(
                        AlarmKey::Recovery(RecoveryAlarm::LateReport),
                        position.entry,
                        position.at,
                        detail,
                    );
                }
            }
            (
                Event::RecoveryConfirmed {
                    reason,
                    accepted,
                    first: first_officer,
                },
                Some((recovery, by)),
            ) => {
                if first_officer.is_none() {
                    recovery.confirmations.clear();
                }
                recovery.confirmations.push_back(Confirmation {
                    by,
                    at: position.at,
                    reason,
                    accepted,
                });
                if first_officer.is_some() {
                    recovery.ended = Some(position.entry);
                    self.unfreeze(position);
                    self.settle_exits(position);
                }
            }
            (
                ref event @ (Event::ReleaseSuspended { inspection, .. } | Event::ReleaseResumed { inspection, .. }),
                _,
            ) => {
                self.unlogged_release_changes.remove(&inspection);
                self.apply_to_inspection(position, inspection, actor, event.clone());
            }
            // The two recovery events cannot reach this arm, because only an external request to a restored cluster
            // produces them.
            (Event::RecoveryReported { .. } | Event::RecoveryConfirmed { .. }, None)
            | (events_outside!(Recovery), _) => {}
        }
    }
}

/// Decides a loss report. Only new losses are logged, so a repeated report cannot reinstate a lifted hold.
fn decide_loss_report(
    recovery: &Recovery,
    by: &Principal,
    terminal: Option<TerminalId>,
    mut lost: Vec<Lost>,
) -> Result<Decision, Refusal> {
    let mut known = BTreeSet::from_iter(recovery.entries.iter().map(|entry| entry.lost.clone()));
    lost.retain(|item| known.insert(item.clone()));
    if !lost.is_empty() && known.len() > ENTRIES_MAX {
        let detail = detail!("recovery-entries-limit", max = ENTRIES_MAX);
        return refuse(RefusalReason::TooMany, "containers", detail);
    }
    let completed_terminal =
        terminal.filter(|item| known.contains(&Lost::Gateway(item.clone())) && !recovery.reported.contains(item));
    match lost.is_empty() && completed_terminal.is_none() && !is_new_reporter(recovery, by) {
        true => Decision::no_change(Answer::Done),
        false => Decision::event(Event::RecoveryReported {
            lost,
            completes: completed_terminal,
        }),
    }
}

fn is_new_reporter(recovery: &Recovery, by: &Principal) -> bool {
    recovery.reporters.len() < REPORTERS_MAX && !recovery.reporters.contains(by)
}

fn require_entry<'a>(recovery: &'a Recovery, field: &str, number: u16) -> Result<&'a Entry, Refusal> {
    match usize::from(number)
        .checked_sub(1)
        .and_then(|at| recovery.entries.get(at))
    {
        Some(entry) => Ok(entry),
        None => refuse(
            RefusalReason::InvalidArgument,
            field,
            detail!("recovery-entry-unknown", entry = number),
        ),
    }
}

fn customs_stop_key(target: StopTarget) -> StopKey {
    StopKey {
        target,
        agency: Agency::Customs,
    }
}

fn join_truncated(mut items: impl Iterator<Item = String>) -> Option<Value> {
    let listed = Value::names(items.by_ref().take(LISTED_ENTRIES_MAX));
    match items.count() {
        0 => (!listed.items().is_empty()).then_some(listed),
        omitted => Some(Value::Detail(detail!("recovery-more-entries", listed, omitted))),
    }
}
