//! How a report reads the decision log: as streams of fact rows and of administrative events.

use std::collections::BTreeMap;

use portcullis_domain::event::{Event, Leaf};
use portcullis_domain::id::{Digest, EntryNo, InspectionNo, Timestamp};
use portcullis_domain::image_review::DutyEnd;
use portcullis_domain::placement::ActorKey;
use portcullis_domain::policy::Tier;

use crate::facts::{Facts, Tracked};
use crate::period::{LATEST, Period};

/// Why there is no report.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// The request makes no sense.
    #[error("{field}: {why}")]
    Request {
        /// The field of the request.
        field: &'static str,
        /// What is wrong, and what to do.
        why: String,
    },
    /// The source could not be read.
    #[error(transparent)]
    Source(Box<dyn std::error::Error + Send + Sync>),
}

/// One snapshot of a projection of the decision log. A report may read it several times, and keeps tallies instead of rows.
pub trait Source {
    /// Visits the inspections that were announced in a period, oldest first, including withdrawn ones and without exercises.
    ///
    /// # Errors
    /// [`Error::Source`].
    fn inspections(&self, period: Period, visit: &mut dyn FnMut(&Facts)) -> Result<(), Error>;

    /// Visits the inspections whose [`Facts::active_at`] is `since` or later, in any order.
    ///
    /// # Errors
    /// [`Error::Source`].
    fn active_since(&self, since: Timestamp, visit: &mut dyn FnMut(&Facts)) -> Result<(), Error> {
        let (from, until) = (Timestamp::ZERO, LATEST);
        self.inspections(Period { from, until }, &mut |facts| {
            if facts.active_at() >= since {
                visit(facts);
            }
        })
    }

    /// Visits the events that satisfy [`is_administrative`], in order from the start of the log to just before `until`.
    ///
    /// # Errors
    /// [`Error::Source`].
    fn events(&self, until: Timestamp, visit: &mut dyn FnMut(EntryNo, &Leaf)) -> Result<(), Error>;

    /// Visits the inspections that a policy judged in shadow, each with the tier that this policy gave it.
    ///
    /// # Errors
    /// [`Error::Source`].
    fn shadowed(&self, policy: Digest, visit: &mut dyn FnMut(&Facts, Tier)) -> Result<(), Error>;
}

/// A source in memory, for simulations and tests.
#[derive(Debug, Clone, Default)]
pub struct MemorySource {
    /// The fact rows.
    pub rows: BTreeMap<InspectionNo, Facts>,
    /// The administrative events.
    pub events: Vec<(EntryNo, Leaf)>,
    /// The tiers of policies in shadow.
    pub shadow: BTreeMap<(Digest, InspectionNo), Tier>,
}

/// Whether [`Source::events`] has an event: lanes, nodes, policies, models, rules, lists, approvals, alarms, roles, retention and
/// drills, and a pilot's reference results, but nothing else that grows with traffic: every report reads all of these.
pub fn is_administrative(event: &Event) -> bool {
    match event {
        Event::UserChanged { change, .. } => !change.is_login(),
        Event::LoginLinkMade { .. }
        | Event::SessionBegan { .. }
        | Event::SessionUsed { .. }
        | Event::SessionsEnded { .. }
        | Event::DocumentStored(_)
        | Event::WebhooksAdvanced { .. }
        | Event::ShareQueried { .. }
        | Event::Collected { .. }
        | Event::Reported { .. }
        | Event::DeliveryConfirmed { .. }
        | Event::DrillMarked { .. }
        | Event::JobChanged { .. }
        | Event::DutyStarted { .. }
        | Event::ImageAllocated { .. }
        | Event::ShadowCompared { .. } => false,
        Event::DutyEnded { cause, .. } => *cause == DutyEnd::TimedOut,
        Event::Placed { key, .. } => matches!(key, ActorKey::Lane(_)),
        Event::NodeUp { .. }
        | Event::NodeDown { .. }
        | Event::LeftUnreleased { .. }
        | Event::ReferenceResultRecorded { .. }
        | Event::ReadingsDeleted { .. }
        | Event::Approved { .. }
        | Event::Ruled { first: None, .. } => true,
        other => other.subjects().inspections.is_empty(),
    }
}

impl Error {
    /// An invalid request.
    pub fn request(field: &'static str, why: impl Into<String>) -> Self {
        Self::Request { field, why: why.into() }
    }
}

impl MemorySource {
    /// The projection of a whole decision log.
    pub fn of_log(leaves: impl IntoIterator<Item = Leaf>) -> Self {
        let (mut source, mut cases) = (Self::default(), BTreeMap::new());
        for (entry, leaf) in (0..).map(EntryNo).zip(leaves) {
            if is_administrative(&leaf.event) {
                source.events.push((entry, leaf.clone()));
            }
            match &leaf.event {
                Event::Announced { .. } => cases.extend(Tracked::open(entry, leaf).map(|one| (one.case.no, one))),
                Event::ShadowCompared { policy, comparisons } => {
                    let judged = comparisons
                        .iter()
                        .filter_map(|one| Some(((*policy, one.inspection), one.candidate?)));
                    source.shadow.extend(judged);
                }
                event => {
                    for no in event.subjects().inspections {
                        if let Some(one) = cases.get_mut(&no) {
                            one.advance(entry, leaf.clone());
                        }
                    }
                }
            }
        }
        source.extend(cases.values().filter_map(Tracked::facts));
        source
    }
}

impl Extend<Facts> for MemorySource {
    fn extend<I: IntoIterator<Item = Facts>>(&mut self, rows: I) {
        self.rows.extend(rows.into_iter().map(|row| (row.no, row)));
    }
}

impl Source for MemorySource {
    fn inspections(&self, period: Period, visit: &mut dyn FnMut(&Facts)) -> Result<(), Error> {
        let rows = self.rows.values();
        rows.filter(|row| period.contains(row.announced_at)).for_each(visit);
        Ok(())
    }

    fn events(&self, until: Timestamp, visit: &mut dyn FnMut(EntryNo, &Leaf)) -> Result<(), Error> {
        for (entry, leaf) in self.events.iter().filter(|(_, leaf)| leaf.at < until) {
            visit(*entry, leaf);
        }
        Ok(())
    }

    fn shadowed(&self, policy: Digest, visit: &mut dyn FnMut(&Facts, Tier)) -> Result<(), Error> {
        for ((_, no), tier) in self.shadow.iter().filter(|((own, _), _)| *own == policy) {
            if let Some(row) = self.rows.get(no) {
                visit(row, *tier);
            }
        }
        Ok(())
    }
}
