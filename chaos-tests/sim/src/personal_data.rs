//! Checks invariant P21 by reading the disks: acknowledged personal data is on two nodes, and a store that is reported
//! complete is complete.

use std::collections::{BTreeMap, BTreeSet};

use portcullis_chaos::invariants::{Evidence, Record, Violation};
use portcullis_consensus::Disk as _;
use portcullis_domain::codec::{Canonical as _, Reader};
use portcullis_domain::event::Event;
use portcullis_domain::id::Digest;
use portcullis_domain::replica_placement::COPIES;

use crate::machine::Machine;
use crate::world::{Claim, World};

/// Lists the files of a machine's personal data store.
pub(crate) fn files(machine: &Machine) -> Vec<std::path::PathBuf> {
    let directory = machine.config().node.data_dir.join("personal");
    let mut files = machine.disk.files();
    files.retain(|file| file.parent() == Some(&directory));
    files
}

/// Returns the commitments of the intact records on a machine's disk. Each record is stored as commitment, kind, length
/// and bytes.
pub(crate) fn stored(machine: &Machine) -> BTreeSet<Digest> {
    let mut stored = BTreeSet::new();
    for file in files(machine) {
        // Retry once, because an injected fault may fail a single read.
        let read = || machine.disk.read(&file);
        let content = read().or_else(|_| read()).unwrap_or_default();
        let from = &mut Reader::new(&content);
        stored.extend(std::iter::from_fn(|| {
            let (_, _, length) = (Digest::take(from).ok()?, u8::take(from).ok()?, u32::take(from).ok()?);
            from.take(length as usize, "record").ok().map(Digest::of)
        }));
    }
    stored
}

/// Returns the records stored by each member.
fn disks(world: &World) -> Vec<BTreeSet<Digest>> {
    Vec::from_iter(world.members().iter().map(|id| stored(&world.slots[id].machine)))
}

/// Tracks when each record became fully replicated. Nodes quickly fetch missing records, so the final state would not
/// reveal a premature commit.
#[derive(Debug, Default)]
pub(crate) struct Copies {
    /// The size of the longest log in the previous sample.
    log_size: u64,
    /// For each fully replicated record, the log size in the last sample in which it had too few replicas.
    scarce_until: BTreeMap<Digest, u64>,
}

impl Copies {
    /// Samples the stores. Call only before the first fault, because a fault may destroy a replica between samples.
    pub(crate) fn look(&mut self, world: &World) {
        let statuses = world.statuses();
        let log_size = statuses.values().map(|status| status.log_size).max().unwrap_or(0);
        if log_size <= self.log_size {
            return;
        }
        let disks = disks(world);
        for id in disks.iter().flatten() {
            if disks.iter().filter(|disk| disk.contains(id)).count() >= COPIES {
                self.scarce_until.entry(*id).or_insert(self.log_size);
            }
        }
        self.log_size = log_size;
    }

    /// Returns whether `entry` was seen applied while its record had too few replicas.
    fn came_late(&self, entry: u64, id: &Digest) -> bool {
        entry < self.scarce_until.get(id).copied().unwrap_or(self.log_size)
    }
}

pub(crate) fn check(evidence: &Evidence, world: &World, copies: &Copies) -> Vec<Violation> {
    let (mut referred, mut erased) = (Vec::new(), BTreeSet::new());
    for (entry, leaf) in Record::of(evidence).leaves {
        match &leaf.event {
            Event::PersonalDataErased { records, .. } => erased.extend(records.iter().map(|(_, id)| *id)),
            event => referred.extend(event.personal_records().into_iter().map(|(_, id)| (entry, id))),
        }
    }
    referred.retain(|(_, id)| !erased.contains(id));
    let late = referred.iter().find(|(entry, id)| copies.came_late(*entry, id));
    let late =
        late.map(|(entry, id)| format!("entry {entry} was applied before its record {id} was on {COPIES} nodes"));
    let disks = disks(world);
    let scarce = referred.iter().find_map(|(entry, id)| {
        let copies = disks.iter().filter(|disk| disk.contains(id)).count();
        (copies < COPIES).then(|| format!("record {id} of entry {entry} is on {copies} nodes"))
    });
    let untrue = world.claims.iter().filter_map(|Claim { node, log_size, stored }| {
        let (entry, id) = referred
            .iter()
            .find(|(entry, id)| entry < log_size && !stored.contains(id))?;
        Some(format!(
            "node {node} reported a complete store without record {id} of entry {entry}"
        ))
    });
    let found = late.into_iter().chain(scarce).chain(untrue);
    found.map(|what| Violation { promise: "P21", what }).collect()
}
