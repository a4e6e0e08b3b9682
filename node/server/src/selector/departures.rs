//! Rescreens containers after departure, and screens reports that arrive after a visit has ended.
//!
//! A container can leave after a list is imported but before it is screened against the new version. A new watch-list
//! hit, or a bill of lading that is on hold, then raises an alarm. This task runs separately from selection, so it can
//! wait for lists to be indexed. It skips cargo in which selection found no match with the same lists.

use std::collections::BTreeSet;
use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context as _, ensure};
use portcullis_domain::alarm::AlarmKey;
use portcullis_domain::command::ClusterCommand;
use portcullis_domain::detail;
use portcullis_domain::detail::Detail;
use portcullis_domain::equipment::EquipmentId;
use portcullis_domain::event::Event;
use portcullis_domain::id::{Digest, InspectionNo, ListName, Timestamp};
use portcullis_domain::inspection::Inspection;
use portcullis_domain::manifest::PartyRole;
use portcullis_domain::report::{Report, ReportKind};
use portcullis_domain::targeting::{ListVersion, WatchList};
use tokio::time::{Instant, sleep};

use super::hits::DeclaredValue;
use super::inputs::{collect_non_party_values, has_new_hit, non_party_values};
use super::lists::IndexedList;
use super::screenings::Screenings;
use super::store_calls::with_short_timeout;
use super::{ListState, Selector, held_bills};
use crate::closed;
use crate::personal::Lookup;

const POLL_INTERVAL: Duration = Duration::from_secs(1);
const READ_BATCH_ENTRIES: usize = 512;
/// If screening a container keeps failing for this long, the alarm is raised anyway.
const FAILURE_GRACE_PERIOD: Duration = Duration::from_secs(30);

/// The data to screen for a log entry.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Subject<'a> {
    Cargo,
    /// The haulier, driver and vehicle that picked up the container.
    Collector,
    Report(&'a Report),
}

struct Sweep<'a> {
    selector: &'a Selector,
    screenings: &'a Screenings,
    next_entry: u64,
    /// Lists whose import the sweep has seen in the log. They count as active from then on, even if they were
    /// reimported later.
    imported_lists: BTreeSet<ListName>,
    failing_since: Option<Instant>,
    /// Prevents repeated alarms about containers that moved without an open visit. Holds the digest of the last
    /// document that reported such a move, and the values in that document that have already raised an alarm.
    alarmed_values: (Option<Digest>, Vec<DeclaredValue>),
}

pub(super) async fn watch(selector: &Selector, screenings: &Screenings) {
    let mut sweep = Sweep {
        selector,
        screenings,
        next_entry: 0,
        imported_lists: BTreeSet::new(),
        failing_since: None,
        alarmed_values: (None, Vec::new()),
    };
    // If there are no lists or held bills, existing entries need no screening.
    let (view, now) = (selector.consensus.view(), selector.port_time.now());
    let periods = view.ledger.rescreening_periods(now);
    if sweep.has_nothing_to_screen() {
        sweep.next_entry = view.log_size;
    }
    drop(view);
    for period in periods {
        while let Err(error) = sweep.screen_period(&period).await {
            tracing::warn!(
                entry = sweep.next_entry,
                error = format!("{error:#}"),
                "screening departed containers failed, and will be retried"
            );
            sleep(5 * POLL_INTERVAL).await;
        }
    }
}

impl Sweep<'_> {
    fn lists(&self) -> Vec<WatchList> {
        let consensus = &self.selector.consensus;
        consensus.with_ledger(|ledger| ledger.watch_lists().cloned().collect())
    }

    fn has_nothing_to_screen(&self) -> bool {
        self.lists().is_empty() && !self.selector.consensus.with_ledger(held_bills::has_held_bills)
    }

    /// Screens log entries up to the end of `period`.
    async fn screen_period(&mut self, period: &Range<Timestamp>) -> anyhow::Result<()> {
        let consensus = &self.selector.consensus;
        if !self.has_nothing_to_screen() {
            self.next_entry = self.next_entry.max(consensus.first_entry_since(period.start).await?);
        }
        loop {
            let size = *consensus.watch_log_size().borrow();
            if self.has_nothing_to_screen() {
                self.next_entry = size;
            }
            if self.next_entry >= size {
                sleep(POLL_INTERVAL).await;
                continue;
            }
            for (entry, bytes) in consensus.entries(self.next_entry, READ_BATCH_ENTRIES).await? {
                let leaf = consensus.leaf_cache().decode(entry, &bytes)?;
                match &leaf.event {
                    _ if leaf.at >= period.end => return Ok(()),
                    Event::ListImported { list } => _ = self.imported_lists.insert(list.name.clone()),
                    Event::Departed { inspection, equipment }
                    | Event::VisitClosed {
                        inspection, equipment, ..
                    } if !self.was_screened(*inspection, entry, leaf.at).await => {
                        self.screen_and_raise(*inspection, Subject::Cargo, leaf.at, AlarmKey::Late(equipment.clone()))
                            .await?;
                    }
                    Event::Reported {
                        inspection: Some(no),
                        equipment,
                        report,
                        ..
                    } if consensus.with_ledger(|ledger| ledger.inspection(*no).is_none()) => {
                        self.screen_and_raise(*no, Subject::Report(report), leaf.at, AlarmKey::Late(equipment.clone()))
                            .await?;
                    }
                    Event::Reported {
                        inspection: None,
                        equipment,
                        report,
                        ..
                    } if report.kind.is_exit() || report.kind == ReportKind::GateIn => {
                        self.check_outside_visit(equipment, report, leaf.at).await?;
                    }
                    Event::Collected {
                        inspection: Some(inspection),
                        equipment,
                        ..
                    } => {
                        self.screen_and_raise(
                            *inspection,
                            Subject::Collector,
                            leaf.at,
                            AlarmKey::Collector(equipment.clone()),
                        )
                        .await?;
                    }
                    _ => {}
                }
                self.next_entry = entry + 1;
            }
            // Sleep once caught up, to avoid waking on every commit.
            match self.next_entry >= size {
                true => sleep(POLL_INTERVAL).await,
                false => tokio::task::yield_now().await,
            }
        }
    }

    /// Returns the current version of each list that was active at time `at`.
    fn lists_at(&self, at: Timestamp) -> Vec<ListVersion> {
        let mut lists = self.lists();
        lists.retain(|entry| entry.at <= at || self.imported_lists.contains(&entry.list.name));
        lists.into_iter().map(|entry| entry.list).collect()
    }

    /// Whether screening the visit that `closing_entry` ends would repeat work that found nothing. Any other entry about
    /// the visit since that work may have added a value. Selection keeps no record of its search for held bills.
    async fn was_screened(&self, no: InspectionNo, closing_entry: u64, at: Timestamp) -> bool {
        let consensus = &self.selector.consensus;
        let Some(log_size) = self.screenings.take_if_clean(no, &self.lists_at(at)) else {
            return false;
        };
        !consensus.with_ledger(held_bills::has_held_bills)
            && (consensus.entries_of_inspection(no, log_size, 2).await).is_ok_and(|later| later == [closing_entry])
    }

    /// Waits for the current index of each list that was active at time `at`. A separate alarm covers lists that fail
    /// to load.
    async fn wait_for_indexes(&self, at: Timestamp) -> Vec<(ListName, Arc<IndexedList>)> {
        loop {
            let ready: Option<Vec<_>> = self
                .lists_at(at)
                .into_iter()
                .map(|list| match self.selector.lists.state(&list) {
                    ListState::Ready(indexed) => Some((list.name, indexed)),
                    _ => None,
                })
                .collect();
            match ready {
                Some(ready) => return ready,
                None => sleep(POLL_INTERVAL).await,
            }
        }
    }

    async fn screen_and_raise(
        &mut self,
        no: InspectionNo,
        subject: Subject<'_>,
        at: Timestamp,
        alarm: AlarmKey,
    ) -> anyhow::Result<()> {
        let lists = self.wait_for_indexes(at).await;
        if lists.is_empty()
            && (subject == Subject::Collector || !self.selector.consensus.with_ledger(held_bills::has_held_bills))
        {
            return Ok(());
        }
        let detail = match self.screen(no, subject, at, &lists).await {
            Ok(detail) => {
                self.failing_since = None;
                detail
            }
            Err(error) if self.failing_since.get_or_insert_with(Instant::now).elapsed() < FAILURE_GRACE_PERIOD => {
                return Err(error);
            }
            Err(_) => Some(detail!("departure-names-unreadable", inspection = no)),
        };
        let Some(mut detail) = detail else { return Ok(()) };
        if let Subject::Report(_) = subject {
            detail = detail!("departure-report-screened", entry = self.next_entry, result = detail);
        }
        self.raise(alarm, detail, subject == Subject::Collector).await
    }

    /// Screens a move that has no visit, such as an empty container loaded onto a listed vessel. Each value raises at
    /// most one alarm per document.
    async fn check_outside_visit(
        &mut self,
        equipment: &EquipmentId,
        report: &Report,
        at: Timestamp,
    ) -> anyhow::Result<()> {
        let (personal, content) = (&self.selector.personal, &*report.content);
        let document = content.document.as_ref().map(|source| source.digest);
        if self.alarmed_values.0 != document {
            self.alarmed_values = (document, Vec::new());
        }
        let mut values = collect_non_party_values(equipment, [content].into_iter(), &content.routing);
        let parties = with_short_timeout(personal.resolve_names(&content.parties, &[])).await;
        for party in parties.context("the personal data store does not respond")?.0 {
            if let Lookup::Found(name) = party.name {
                values.push(DeclaredValue::party(party.role, &String::from_utf8_lossy(&name)));
            }
        }
        values.retain(|value| !self.alarmed_values.1.contains(value));
        for (name, list) in self.wait_for_indexes(at).await {
            for value in &values {
                if has_new_hit(personal, (&name, &list), value, InspectionNo(0)).await {
                    let (entry, field) = (self.next_entry, value.field.as_str());
                    let detail = detail!(
                        "departure-hit-without-visit",
                        container = equipment,
                        list = name,
                        entry,
                        field
                    );
                    self.raise(AlarmKey::Late(equipment.clone()), detail, false).await?;
                    self.alarmed_values.1.push(value.clone());
                    return Ok(());
                }
            }
        }
        Ok(())
    }

    async fn raise(&self, alarm: AlarmKey, detail: Detail, is_collector: bool) -> anyhow::Result<()> {
        let is_active = || {
            self.selector
                .consensus
                .with_ledger(|ledger| ledger.alarms().is_raised(&alarm))
        };
        // The ledger also raises collector alarms, so any active collector alarm means that this hit is already
        // reported. An active `Late` alarm may have a different cause, so it counts only if the log has it with the
        // same detail.
        let reports_same_alarm = |event: &Event| match event {
            Event::AlarmRaised {
                alarm: key,
                detail: text,
                facts,
            } => *key == alarm && Detail::from_fields(text, facts.as_ref()).is_same_as(&detail),
            Event::AlarmAcknowledged { alarm: key, .. } => is_collector && *key == alarm,
            _ => false,
        };
        let already_reported = (is_collector && is_active()) || self.has_later_event(reports_same_alarm).await?;
        if !already_reported {
            let command = ClusterCommand::raise_alarm(alarm.clone(), detail);
            let applied = self.selector.propose(vec![command]).await;
            ensure!(
                applied == [true] && is_active(),
                "the alarm {alarm} was not raised; if the list of alarms is full, acknowledge some"
            );
        }
        Ok(())
    }

    /// Loads the inspection with only the documents relevant to `subject`. Returns `None` if there is nothing to
    /// screen.
    async fn load_inspection(&self, no: InspectionNo, subject: Subject<'_>) -> anyhow::Result<Option<Inspection>> {
        let consensus = &self.selector.consensus;
        let found = closed::load_inspection(consensus, no).await?;
        let (mut case, history) = found
            .filter(|(_, history)| history.last().is_some_and(|(entry, _)| *entry >= self.next_entry))
            .context("the inspection is not indexed yet")?;
        let mut needs_screening = !case.is_exercise();
        if let Subject::Report(report) = subject {
            // Reports that arrived before the visit ended are covered by the departure screening.
            let mut has_ended = false;
            for (entry, bytes) in history.iter().filter(|(entry, _)| *entry < self.next_entry) {
                has_ended |= consensus
                    .leaf_cache()
                    .decode(*entry, bytes)?
                    .event
                    .closed_inspection()
                    .is_some();
            }
            needs_screening &= has_ended;
            (case.manifest, case.declarations, case.reports) = (report.content.clone(), Vec::new(), Vec::new());
        }
        Ok(needs_screening.then_some(case))
    }

    /// Returns the alarm's detail if there is a new hit or held bill. It is logged, so it must not contain party
    /// names.
    async fn screen(
        &self,
        no: InspectionNo,
        subject: Subject<'_>,
        at: Timestamp,
        lists: &[(ListName, Arc<IndexedList>)],
    ) -> anyhow::Result<Option<Detail>> {
        let Selector {
            consensus, personal, ..
        } = self.selector;
        let Some(case) = self.load_inspection(no, subject).await? else {
            return Ok(None);
        };
        let (equipment, mut bills) = (&case.equipment, Vec::new());
        let (mut values, parties) = match subject {
            Subject::Cargo | Subject::Report(_) => (
                non_party_values(&case),
                with_short_timeout(personal.parties(&case)).await,
            ),
            Subject::Collector => (
                Vec::new(),
                with_short_timeout(personal.parties_and_collectors(&case)).await,
            ),
        };
        for party in parties.context("the personal data store does not respond")? {
            let is_collector = matches!(party.role, PartyRole::Haulier | PartyRole::Driver | PartyRole::Vehicle);
            match party.name {
                _ if subject == Subject::Collector && !is_collector => {}
                Lookup::Found(name) => {
                    let value = String::from_utf8_lossy(&name);
                    bills.extend(consensus.with_ledger(|ledger| ledger.held_bills_in(&case, &value)));
                    values.push(DeclaredValue::party(party.role, &value));
                }
                Lookup::Erased => {}
                Lookup::Missing => anyhow::bail!("a party of {no} is on no node that responds"),
            }
        }
        for (name, list) in lists {
            for value in &values {
                if has_new_hit(personal, (name, list), value, no).await {
                    let field = value.field.as_str();
                    return Ok(Some(detail!(
                        "departure-before-hit",
                        container = equipment,
                        list = name,
                        inspection = no,
                        field
                    )));
                }
            }
        }
        bills.retain(|bill| {
            consensus.with_ledger(|ledger| ledger.held_bills().any(|(held, since)| held == bill && since <= at))
        });
        Ok(bills.first().map(|bill| {
            detail!(
                "departure-before-held-bill",
                container = equipment,
                bill,
                inspection = no
            )
        }))
    }

    /// Whether a matching event follows the current entry, for example one written by a previous leader.
    async fn has_later_event(&self, predicate: impl Fn(&Event) -> bool) -> anyhow::Result<bool> {
        let consensus = &self.selector.consensus;
        let (mut next, size) = (self.next_entry, *consensus.watch_log_size().borrow());
        while next < size {
            for (entry, bytes) in consensus.entries(next, READ_BATCH_ENTRIES).await? {
                let leaf = consensus.leaf_cache().decode(entry, &bytes)?;
                if predicate(&leaf.event) {
                    return Ok(true);
                }
                next = entry + 1;
            }
            tokio::task::yield_now().await;
        }
        Ok(false)
    }
}
