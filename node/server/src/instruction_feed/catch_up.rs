//! Finds the instructions that may have changed after a log size.
//!
//! The subscriber may have seen any state since then, on any node. So every visit that may have changed is sent, even if
//! it has changed back, and nothing depends on what this node has broadcast.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use portcullis_consensus::Consensus;
use portcullis_domain::codec;
use portcullis_domain::event::{Event, Leaf};
use portcullis_domain::id::{EntryNo, InspectionNo, TerminalId};
use portcullis_ledger::InstructionDependency;
use portcullis_proto::v1 as pb;
use portcullis_wire::terminal::{concerns_terminals, encode_absent_container};

use super::table::{Scope, Table};
use crate::closed;

/// Beyond this many log entries, a snapshot is cheaper.
const ENTRIES_MAX: u64 = 20_000;
/// The same for ended and moved visits, each of which is rebuilt from the log.
const REMOVALS_MAX: usize = 1_000;

/// The visits that a range of the log concerns.
#[derive(Default)]
pub(super) struct TouchedVisits {
    pub(super) all: BTreeSet<InspectionNo>,
    ended_or_moved: BTreeSet<InspectionNo>,
}

/// Returns `None` if the range is too long, or cannot be read on this node.
pub(super) async fn touched_visits(consensus: &Consensus, mut entries: Range<u64>) -> Option<TouchedVisits> {
    if entries.end.checked_sub(entries.start)? > ENTRIES_MAX {
        return None;
    }
    let mut touched = TouchedVisits::default();
    while !entries.is_empty() {
        let count = (entries.end - entries.start) as usize;
        let batch = consensus.entries(entries.start, count).await.ok()?;
        entries.start = batch.last()?.0 + 1;
        for (entry, bytes) in batch {
            let leaf = consensus.leaf_cache().decode(entry, &bytes).ok()?;
            let visits = leaf.event.subjects().inspections;
            if leaf.event.closed_inspection().is_some() || moved_to(&leaf.event).is_some() {
                touched.ended_or_moved.extend(&visits);
            }
            touched.all.extend(visits);
        }
        tokio::task::coop::consume_budget().await;
    }
    Some(touched)
}

/// Returns the instructions that bring a copy from log size `since` to `table`, or `None` if that takes a snapshot.
pub(super) async fn changes_since(
    consensus: &Consensus,
    table: &Table,
    scope: &Scope,
    since: u64,
) -> Option<Vec<pb::ContainerInstruction>> {
    if table.last_rule_change >= Some(EntryNo(since)) {
        return None;
    }
    let touched = touched_visits(consensus, since..table.log_size).await?;
    let mut changes = BTreeMap::new();
    for (no, row) in &table.rows {
        if scope.covers(&row.terminal) && (row.dependency != InstructionDependency::Rules || touched.all.contains(no)) {
            let instruction = row.shown_in(scope).cloned();
            changes.insert(
                *no,
                instruction.unwrap_or_else(|| encode_absent_container(&row.equipment, None)),
            );
        }
    }
    let mut removed = touched.ended_or_moved;
    removed.retain(|no| !changes.contains_key(no));
    // A deliberate bug for mutation testing. Production builds omit it.
    portcullis_domain::mutant!(ResumeOmitsRemovals, removed.clear());
    if removed.len() > REMOVALS_MAX {
        return None;
    }
    for no in removed {
        let (case, events) = closed::load_inspection(consensus, no).await.ok()??;
        let mut was_in_scope = false;
        for (entry, bytes) in events.iter().filter(|(entry, _)| *entry < table.log_size) {
            let leaf: Leaf = codec::from_bytes(bytes).ok()?;
            let terminal = match &leaf.event {
                Event::Announced { announcement, .. } => Some(&announcement.terminal),
                event => moved_to(event),
            };
            if let Some(terminal) = terminal {
                was_in_scope = scope.covers(terminal) || (was_in_scope && *entry >= since);
            }
        }
        if was_in_scope && concerns_terminals(&case) {
            let ended_in_scope = !table.rows.contains_key(&no) && scope.covers(&case.terminal);
            changes.insert(
                no,
                encode_absent_container(&case.equipment, ended_in_scope.then_some(no)),
            );
        }
    }
    Some(changes.into_values().collect())
}

fn moved_to(event: &Event) -> Option<&TerminalId> {
    match event {
        Event::Amended { amendment, .. } | Event::Moved { amendment, .. } => amendment.terminal.as_ref(),
        _ => None,
    }
}
