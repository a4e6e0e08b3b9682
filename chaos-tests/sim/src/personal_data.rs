//! P21: acknowledged personal data is on two nodes, and a node that reports its store as complete has it. Judged from the disks.

use std::collections::{BTreeMap, BTreeSet};

use portcullis_chaos::invariants::{Evidence, Record, Violation};
use portcullis_consensus::Disk as _;
use portcullis_domain::codec::{Canonical as _, Reader};
use portcullis_domain::event::Event;
use portcullis_domain::id::Digest;
use portcullis_domain::replica_placement::COPIES;

use crate::machine::Machine;
use crate::world::{Claim, World};

/// The files of a machine's store.
pub(crate) fn files(machine: &Machine) -> Vec<std::path::PathBuf> {
    let directory = machine.config().node.data_dir.join("personal");
    let mut files = machine.disk.files();
    files.retain(|file| file.parent() == Some(&directory));
    files
}

/// The commitments of the intact records on a machine's disk. A file has, for each record, its commitment, kind, length and bytes.
pub(crate) fn stored(machine: &Machine) -> BTreeSet<Digest> {
    let mut stored = BTreeSet::new();
    for file in files(machine) {
        // A fault may fail one read.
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

/// The content of the members' stores.
fn disks(world: &World) -> Vec<BTreeSet<Digest>> {
    Vec::from_iter(world.members().iter().map(|id| stored(&world.slots[id].machine)))
}

/// When records got their copies. Nodes soon fetch what they lack, so the end of a run does not show a record that was committed too early.
#[derive(Debug, Default)]
pub(crate) struct Copies {
    /// The size of the longest log at the last look.
    log_size: u64,
    /// For each record with enough copies, the size of the log at the last look at which it had too few.
    scarce_until: BTreeMap<Digest, u64>,
}

impl Copies {
    /// Valid until the first fault, which may take a copy away between two looks.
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

    /// Whether a look saw this entry applied while its record had too few copies.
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
