//! Screens containers once more after they have left, because one can leave between an import and its screening against the
//! new version. A hit that nobody has seen raises an alarm. This runs apart from selection and may wait for an index.

use std::collections::BTreeSet;
use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context as _, ensure};
use portcullis_domain::alarm::AlarmKey;
use portcullis_domain::command::ClusterCommand;
use portcullis_domain::event::Event;
use portcullis_domain::id::{InspectionNo, ListName, Timestamp};
use portcullis_domain::manifest::PartyRole;
use portcullis_domain::targeting::WatchList;
use portcullis_domain::version::Rule;
use tokio::time::{Instant, sleep};

use super::hits::Declared;
use super::inputs::{has_new_hit, impersonal, in_time};
use super::lists::Indexed;
use super::{ListState, Selector};
use crate::closed;
use crate::personal::Lookup;

const INTERVAL: Duration = Duration::from_secs(1);
const BATCH: usize = 512;
/// A new leader does not know how far the last one got. It repeats this much of the log around each import and before its term.
const MARGIN_MS: u64 = 3600 * 1000;
/// Older imports are not repeated.
const IMPORT_AGE_MAX_MS: u64 = 7 * 24 * 3600 * 1000;
/// After failures for this long, a container that cannot be screened raises the alarm too.
const GRACE: Duration = Duration::from_secs(30);

/// What an entry of the log calls for.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Subject {
    Cargo,
    Collector,
}

struct Sweep<'a> {
    selector: &'a Selector,
    /// The next entry of the log.
    next: u64,
    /// The lists whose import it has passed. They were in force even if they have been imported again since.
    imported: BTreeSet<ListName>,
    failing_since: Option<Instant>,
}

pub(super) async fn watch(selector: &Selector) {
    let mut sweep = Sweep {
        selector,
        next: 0,
        imported: BTreeSet::new(),
        failing_since: None,
    };
    // Without a list, nothing before this entry is due.
    let (view, now) = (selector.consensus.view(), selector.port_time.now());
    let imports = Vec::from_iter(view.ledger.watch_lists().map(|one| one.at));
    if imports.is_empty() {
        sweep.next = view.log_size;
    }
    drop(view);
    for period in periods(imports, now) {
        while let Err(error) = sweep.cover(&period).await {
            tracing::warn!(
                entry = sweep.next,
                error = format!("{error:#}"),
                "screening departed containers failed, and will be retried"
            );
            sleep(5 * INTERVAL).await;
        }
    }
}

/// The periods that a new leader covers, in order. The last one has no end.
fn periods(mut imports: Vec<Timestamp>, now: Timestamp) -> Vec<Range<Timestamp>> {
    let before = |at: Timestamp| Timestamp(at.0.saturating_sub(MARGIN_MS));
    imports.retain(|at| *at < now && now.millis_since(*at) <= IMPORT_AGE_MAX_MS);
    imports.sort_unstable();
    let around = imports.into_iter().map(|at| before(at)..at.plus_millis(MARGIN_MS));
    around
        .chain(std::iter::once(before(now)..Timestamp(u64::MAX)))
        .collect()
}

impl Sweep<'_> {
    fn lists(&self) -> Vec<WatchList> {
        self.selector.consensus.peek(|ledger| {
            let lists = ledger.watch_lists().filter(|_| ledger.holds(Rule::VisitsAreTracked));
            lists.cloned().collect()
        })
    }

    /// Follows the log to the end of a period.
    async fn cover(&mut self, period: &Range<Timestamp>) -> anyhow::Result<()> {
        let consensus = &self.selector.consensus;
        if !self.lists().is_empty() {
            self.next = self.next.max(consensus.first_entry_since(period.start).await?);
        }
        loop {
            let size = *consensus.changes().borrow();
            if self.lists().is_empty() {
                self.next = size;
            }
            if self.next >= size {
                sleep(INTERVAL).await;
                continue;
            }
            for (entry, bytes) in consensus.entries(self.next, BATCH).await? {
                let leaf = consensus.leaf_cache().decode(entry, &bytes)?;
                match &leaf.event {
                    _ if leaf.at >= period.end => return Ok(()),
                    Event::ListImported { list } => _ = self.imported.insert(list.name.clone()),
                    Event::Departed { inspection, equipment }
                    | Event::VisitClosed {
                        inspection, equipment, ..
                    } => {
                        self.check(*inspection, Subject::Cargo, leaf.at, AlarmKey::Late(equipment.clone()))
                            .await?;
                    }
                    Event::Collected {
                        inspection: Some(inspection),
                        equipment,
                        ..
                    } => {
                        self.check(
                            *inspection,
                            Subject::Collector,
                            leaf.at,
                            AlarmKey::Collector(equipment.clone()),
                        )
                        .await?;
                    }
                    _ => {}
                }
                self.next = entry + 1;
            }
            // Or it would wake at every commit.
            match self.next >= size {
                true => sleep(INTERVAL).await,
                false => tokio::task::yield_now().await,
            }
        }
    }

    /// Waits for the current version of each list that was in force at a time. One that cannot be loaded has its own alarm.
    async fn indexes(&self, at: Timestamp) -> Vec<(ListName, Arc<Indexed>)> {
        loop {
            let mut lists = self.lists();
            lists.retain(|one| one.at <= at || self.imported.contains(&one.list.name));
            let ready: Option<Vec<_>> = lists
                .into_iter()
                .map(|one| match self.selector.lists.state(&one.list) {
                    ListState::Ready(indexed) => Some((one.list.name, indexed)),
                    _ => None,
                })
                .collect();
            match ready {
                Some(ready) => return ready,
                None => sleep(INTERVAL).await,
            }
        }
    }

    async fn check(
        &mut self,
        no: InspectionNo,
        subject: Subject,
        at: Timestamp,
        alarm: AlarmKey,
    ) -> anyhow::Result<()> {
        let lists = self.indexes(at).await;
        if lists.is_empty() {
            return Ok(());
        }
        let detail = match self.screen(no, subject, &lists).await {
            Ok(detail) => {
                self.failing_since = None;
                detail
            }
            Err(error) if self.failing_since.get_or_insert_with(Instant::now).elapsed() < GRACE => return Err(error),
            Err(_) => Some(format!(
                "the names of {no} could not be read for the screening after its departure; use `watchlist check`"
            )),
        };
        let Some(detail) = detail else { return Ok(()) };
        let stands = || self.selector.consensus.peek(|ledger| ledger.alarms().stands(&alarm));
        if !stands() && !self.was_acknowledged(&alarm).await? {
            let command = ClusterCommand::RaiseAlarm {
                alarm: alarm.clone(),
                detail,
            };
            self.selector.propose(vec![command]).await;
            ensure!(
                stands(),
                "the alarm {alarm} was not raised; if the list of alarms is full, acknowledge some"
            );
        }
        Ok(())
    }

    /// The text of the alarm, if there is a new hit. It enters the log, so it has no names.
    async fn screen(
        &self,
        no: InspectionNo,
        subject: Subject,
        lists: &[(ListName, Arc<Indexed>)],
    ) -> anyhow::Result<Option<String>> {
        let Selector {
            consensus, personal, ..
        } = self.selector;
        let (case, _) = closed::read(consensus, no)
            .await?
            .context("the inspection is not indexed yet")?;
        if case.is_simulated() {
            return Ok(None);
        }
        let (mut values, parties) = match subject {
            Subject::Cargo => (impersonal(&case), in_time(personal.parties(&case)).await),
            Subject::Collector => (Vec::new(), in_time(personal.parties_and_collectors(&case)).await),
        };
        for party in parties.context("the personal data store does not respond")? {
            let collects = matches!(party.role, PartyRole::Haulier | PartyRole::Driver | PartyRole::Vehicle);
            match party.name {
                _ if subject == Subject::Collector && !collects => {}
                Lookup::Found(name) => values.push(Declared::party(party.role, &String::from_utf8_lossy(&name))),
                Lookup::Erased => {}
                Lookup::Missing => anyhow::bail!("a party of {no} is on no node that responds"),
            }
        }
        for (name, list) in lists {
            for value in &values {
                if has_new_hit(personal, (name, list), value, no).await {
                    let (equipment, field) = (&case.equipment, value.field.as_str());
                    return Ok(Some(format!(
                        "the visit of {equipment} ended before its hit on watch list {name} was found; see {no}, field {field}, and use `watchlist check`"
                    )));
                }
            }
        }
        Ok(None)
    }

    /// Whether somebody has dealt with this alarm since the departure, as under an earlier leader.
    async fn was_acknowledged(&self, wanted: &AlarmKey) -> anyhow::Result<bool> {
        let consensus = &self.selector.consensus;
        let (mut next, size) = (self.next, *consensus.changes().borrow());
        while next < size {
            for (entry, bytes) in consensus.entries(next, BATCH).await? {
                let leaf = consensus.leaf_cache().decode(entry, &bytes)?;
                if matches!(&leaf.event, Event::AlarmAcknowledged { alarm, .. } if alarm == wanted) {
                    return Ok(true);
                }
                next = entry + 1;
            }
            tokio::task::yield_now().await;
        }
        Ok(false)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_new_leader_repeats_the_hours_around_recent_imports_and_before_its_term() {
        let hour = |count: u64| Timestamp(count * MARGIN_MS);
        assert_eq!(
            periods(vec![hour(990), hour(100), hour(900)], hour(1000)),
            [
                hour(899)..hour(901),
                hour(989)..hour(991),
                hour(999)..Timestamp(u64::MAX)
            ]
        );
    }
}
