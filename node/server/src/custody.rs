//! Determines which terminal had custody of a container at a given log entry, to filter events for readers (callers
//! that read the decision log) whose roles are limited to certain terminals.
//!
//! A failed lookup returns an error instead of hiding the event, which could be a hold on one of the reader's own
//! containers.

use std::collections::{BTreeMap, BTreeSet};

use portcullis_consensus::Consensus;
use portcullis_domain::codec;
use portcullis_domain::event::{Event, Leaf};
use portcullis_domain::id::{EntryNo, InspectionNo};
use portcullis_proto::v1 as pb;
use portcullis_wire::audience::Audience;
use portcullis_wire::reader::{Custody, Reader, Whereabouts, container_of};

use crate::closed::LoadEventsError;

/// Encodes events for a reader. Use it for a single entry, or for a stream by passing every entry to [`Self::advance`].
pub(crate) struct CustodyTracker {
    consensus: Consensus,
    /// The cached terminal and clearance of each open inspection, as of the current entry.
    open: BTreeMap<InspectionNo, Whereabouts>,
    /// The cached inspections that the current entry closes.
    closing: Vec<InspectionNo>,
    /// The open visits of records without a number, if this stream has seen their announcement.
    placeholders: BTreeSet<InspectionNo>,
}

impl CustodyTracker {
    pub(crate) fn new(consensus: &Consensus) -> Self {
        Self {
            consensus: consensus.clone(),
            open: BTreeMap::new(),
            closing: Vec::new(),
            placeholders: BTreeSet::new(),
        }
    }

    /// Moves to `entry`, which must be the current entry or the next one.
    pub(crate) fn advance(&mut self, entry: EntryNo, event: &Event) {
        for inspection in self.closing.drain(..) {
            self.open.remove(&inspection);
        }
        if let Event::Announced {
            inspection,
            announcement,
            ..
        } = event
            && announcement.equipment.is_placeholder()
        {
            self.placeholders.insert(*inspection);
        } else if let Some(closed) = event.closed_inspection() {
            self.placeholders.remove(&closed);
        }
        if self.open.is_empty() {
            return;
        }
        for inspection in event.subjects().inspections {
            if let Some(cached) = self.open.get_mut(&inspection) {
                cached.apply(entry, event);
                self.closing.extend(cached.is_closed().then_some(inspection));
            }
        }
    }

    /// Encodes the current entry, redacted according to the reader's permissions.
    pub(crate) async fn encode(
        &mut self,
        reader: &Reader,
        entry: EntryNo,
        leaf: &Leaf,
    ) -> Result<pb::Event, LoadEventsError> {
        // The reader recognises a placeholder by its number, which this event lacks.
        if let Event::Profiled { inspection, .. } | Event::Enqueued { inspection } = &leaf.event
            && reader.audience() != Audience::Customs
            && self.placeholders.contains(inspection)
        {
            return Ok(reader.withhold_event(entry, leaf));
        }
        let mut custody = Vec::new();
        if reader.terminals().is_some() {
            let mut inspections = leaf.event.subjects().inspections;
            if let Some(container) = container_of(&leaf.event).filter(|_| inspections.is_empty()) {
                let latest = self.consensus.last_inspection_of_container(&container, leaf.number.0);
                inspections.extend(latest.await?.map(InspectionNo));
            }
            for inspection in inspections {
                custody.push((
                    inspection,
                    Box::pin(self.custody(reader, inspection, entry, &leaf.event)).await?,
                ));
            }
        }
        Ok(reader.encode_event(entry, leaf, &custody))
    }

    async fn custody(
        &mut self,
        reader: &Reader,
        inspection: InspectionNo,
        entry: EntryNo,
        event: &Event,
    ) -> Result<Custody, LoadEventsError> {
        if let Some(cached) = self.open.get(&inspection) {
            return Ok(cached.custody(reader, entry));
        }
        let mut whereabouts = match Whereabouts::from_announcement(event) {
            Some(announced) => announced,
            None => whereabouts_before(&self.consensus, inspection, entry).await?,
        };
        whereabouts.apply(entry, event);
        let custody = whereabouts.custody(reader, entry);
        if !whereabouts.is_closed() {
            self.open.insert(inspection, whereabouts);
        }
        Ok(custody)
    }
}

/// Replays the events of an inspection that precede an entry.
pub(crate) async fn whereabouts_before(
    consensus: &Consensus,
    inspection: InspectionNo,
    end: EntryNo,
) -> Result<Whereabouts, LoadEventsError> {
    let damaged = |cause: String| LoadEventsError::Damaged(format!("the log about {inspection}: {cause}"));
    let mut whereabouts: Option<Whereabouts> = None;
    let entries = consensus.entries_of_inspection(inspection, 0, usize::MAX).await?;
    for entry in entries.into_iter().take_while(|entry| *entry < end.0) {
        for (_, bytes) in consensus.entries(entry, 1).await? {
            let leaf: Leaf = codec::from_bytes(&bytes).map_err(|error| damaged(format!("entry {entry}: {error}")))?;
            match &mut whereabouts {
                Some(whereabouts) => whereabouts.apply(EntryNo(entry), &leaf.event),
                None => whereabouts = Whereabouts::from_announcement(&leaf.event),
            }
        }
    }
    whereabouts.ok_or_else(|| damaged("its announcement is missing".to_owned()))
}
