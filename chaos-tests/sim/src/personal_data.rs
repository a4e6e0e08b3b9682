//! Reads the disks to check that personal data is durable (invariant P21): every acknowledged record is on two nodes,
//! and a node that reports its store as complete really has every record.

use std::collections::{BTreeMap, BTreeSet};

use portcullis_chaos::invariants::{DecodedLog, Evidence, Violation};
use portcullis_chaos::write::CallOutcome;
use portcullis_consensus::Disk as _;
use portcullis_domain::alarm::AlarmKey;
use portcullis_domain::codec::{Canonical as _, Reader};
use portcullis_domain::event::Event;
use portcullis_domain::id::Digest;
use portcullis_ledger::replica_placement::DEFAULT_REPLICAS;
use portcullis_proto::v1::WriteWarning;

use crate::machine::Machine;
use crate::world::{CompletenessClaim, World};

/// Lists the files of a machine's personal data store.
pub(crate) fn store_files(machine: &Machine) -> Vec<std::path::PathBuf> {
    let directory = machine.config().node.data_dir.join("personal");
    let mut files = machine.disk.files();
    files.retain(|file| file.parent() == Some(&directory));
    files
}

/// Returns the commitments (the hashes by which the log refers to records) of the intact records on a machine's disk.
/// Each record is stored as commitment, kind, length and bytes.
pub(crate) fn stored_records(machine: &Machine) -> BTreeSet<Digest> {
    let mut stored = BTreeSet::new();
    for file in store_files(machine) {
        // Retry once, because an injected fault may fail a single read.
        let read = || machine.disk.read(&file);
        let content = read().or_else(|_| read()).unwrap_or_default();
        let reader = &mut Reader::new(&content);
        stored.extend(std::iter::from_fn(|| {
            let (_, _, length) = (
                Digest::take(reader).ok()?,
                u8::take(reader).ok()?,
                u32::take(reader).ok()?,
            );
            reader.take(length as usize, "record").ok().map(Digest::of)
        }));
    }
    stored
}

/// Returns the records stored by each member.
fn records_by_member(world: &World) -> Vec<BTreeSet<Digest>> {
    Vec::from_iter(
        world
            .members()
            .iter()
            .map(|id| stored_records(&world.slots[id].machine)),
    )
}

/// Tracks when each record became fully replicated. Nodes quickly fetch missing records, so the final state would not
/// reveal that a log entry was committed before its record was replicated.
#[derive(Debug, Default)]
pub(crate) struct ReplicationTracker {
    /// The size of the longest log in the previous sample.
    log_size: u64,
    /// For each fully replicated record, the log size in the last sample in which it had too few replicas.
    under_replicated_until: BTreeMap<Digest, u64>,
}

impl ReplicationTracker {
    /// Samples the stores. Call only before the first fault, because a fault may destroy a replica between samples.
    pub(crate) fn sample(&mut self, world: &World) {
        let statuses = world.statuses();
        let log_size = statuses.values().map(|status| status.log_size).max().unwrap_or(0);
        if log_size <= self.log_size {
            return;
        }
        let disks = records_by_member(world);
        for id in disks.iter().flatten() {
            if disks.iter().filter(|disk| disk.contains(id)).count() >= DEFAULT_REPLICAS {
                self.under_replicated_until.entry(*id).or_insert(self.log_size);
            }
        }
        self.log_size = log_size;
    }

    /// Returns whether `entry` was seen applied while its record had too few replicas.
    fn was_replicated_late(&self, entry: u64, id: &Digest) -> bool {
        entry < self.under_replicated_until.get(id).copied().unwrap_or(self.log_size)
    }
}

/// Returns the entries whose writer was warned that the note is not durable.
fn entries_with_deferred_note(evidence: &Evidence) -> BTreeSet<u64> {
    let operations = evidence.history.operations.iter();
    let responses = operations.filter_map(|operation| match &operation.told {
        CallOutcome::Applied(bytes) => operation.request.decode_applied(bytes),
        _ => None,
    });
    let warned = responses.filter(|applied| applied.warning() == WriteWarning::NoteNotStored);
    warned.filter_map(|applied| applied.entry).collect()
}

pub(crate) fn check(evidence: &Evidence, world: &World, replication: &ReplicationTracker) -> Vec<Violation> {
    let (mut referenced, mut erased) = (Vec::new(), BTreeSet::new());
    let mut is_loss_reported = false;
    for (entry, leaf) in DecodedLog::from_evidence(evidence).leaves {
        match &leaf.event {
            Event::AlarmRaised {
                alarm: AlarmKey::LostPersonal(_),
                ..
            } => is_loss_reported = true,
            Event::PersonalDataErased { records, .. } => erased.extend(records.iter().map(|(_, id)| *id)),
            event => referenced.extend(event.personal_records().into_iter().map(|(_, id)| (entry, id))),
        }
    }
    referenced.retain(|(_, id)| !erased.contains(id));
    let replicated_late = referenced
        .iter()
        .find(|(entry, id)| replication.was_replicated_late(*entry, id));
    let replicated_late = replicated_late
        .map(|(entry, id)| format!("entry {entry} was applied before its record {id} was on {DEFAULT_REPLICAS} nodes"));
    let (disks, deferred) = (records_by_member(world), entries_with_deferred_note(evidence));
    let under_replicated = referenced.iter().find_map(|(entry, id)| {
        let copies = disks.iter().filter(|disk| disk.contains(id)).count();
        let is_announced_loss = copies == 0 && deferred.contains(entry) && is_loss_reported;
        (copies < DEFAULT_REPLICAS && !is_announced_loss)
            .then(|| format!("record {id} of entry {entry} is on {copies} nodes"))
    });
    let false_reports = world
        .completeness_claims
        .iter()
        .filter_map(|CompletenessClaim { node, log_size, stored }| {
            let (entry, id) = referenced
                .iter()
                .find(|(entry, id)| entry < log_size && !stored.contains(id))?;
            Some(format!(
                "node {node} reported a complete store without record {id} of entry {entry}"
            ))
        });
    let messages = replicated_late.into_iter().chain(under_replicated).chain(false_reports);
    messages.map(|what| Violation { promise: "P21", what }).collect()
}
