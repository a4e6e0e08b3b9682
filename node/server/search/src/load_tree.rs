//! Search trees on disk that find similar loads at a cost that grows only with the tree's depth.
//!
//! Each node is a row. A full leaf is split in half between two centres. A search visits the most promising leaves
//! first and stops after [`COMPARED_LOADS`], so it is exact in a small tree and approximate in a large one.

use std::cmp::Reverse;
use std::collections::BinaryHeap;

use portcullis_domain::appearance::Appearance;
use portcullis_domain::codec::{Canonical, CodecError, Reader};
use portcullis_domain::id::InspectionNo;
use rusqlite::{Connection, OptionalExtension as _};

use crate::error::Error;
use crate::facts::{decode, encode};

/// A full leaf takes half a page.
const LEAF_LOADS_MAX: usize = 128;
const COMPARED_LOADS: usize = 1024;
/// Bounds a search among leaves that deletions have emptied.
const VISITED_NODES_MAX: usize = 512;
/// The root of the tree of all goods. The root of an HS heading's tree has that heading as its id.
const ALL_GOODS_ROOT: i64 = 10_000;

pub(crate) type Load = (InspectionNo, Appearance);
/// A leaf has loads, and any other node has a split.
type Node = (Option<Split>, Vec<Load>);
/// How much nearer a load is to the second centre than to the first, then a hash that spreads equal loads evenly.
type Position = (i32, u64);

struct Split {
    centres: (Appearance, Appearance),
    /// The lowest position in the second child.
    boundary: Position,
    /// The second child has the next id.
    first_child: i64,
}

impl Canonical for Split {
    fn put(&self, out: &mut Vec<u8>) {
        (self.centres, (self.boundary, self.first_child)).put(out);
    }

    fn take(from: &mut Reader<'_>) -> Result<Self, CodecError> {
        let (centres, (boundary, first_child)) = Canonical::take(from)?;
        Ok(Self {
            centres,
            boundary,
            first_child,
        })
    }
}

/// The loads of one HS heading, or of all goods.
pub(crate) struct LoadTree<'a> {
    db: &'a Connection,
    root: i64,
}

impl<'a> LoadTree<'a> {
    pub(crate) fn new(db: &'a Connection, heading: Option<u16>) -> Self {
        let root = heading.map_or(ALL_GOODS_ROOT, i64::from);
        Self { db, root }
    }

    pub(crate) fn insert(&self, load: Load) -> Result<(), Error> {
        let (id, mut loads) = self.leaf_for(&load)?;
        loads.push(load);
        if loads.len() <= LEAF_LOADS_MAX {
            return self.write(id, &(None, loads));
        }
        let centres = sort_between_centres(&mut loads);
        let second_half = loads.split_off(loads.len() / 2);
        let last_id: i64 = self
            .db
            .query_row("SELECT max(id) FROM load_node", [], |row| row.get(0))?;
        let first_child = last_id.max(ALL_GOODS_ROOT) + 1;
        let split = Split {
            centres,
            boundary: position(&centres, &second_half[0]),
            first_child,
        };
        self.write(first_child, &(None, loads))?;
        self.write(first_child + 1, &(None, second_half))?;
        self.write(id, &(Some(split), Vec::new()))
    }

    pub(crate) fn remove(&self, load: Load) -> Result<(), Error> {
        let (id, mut loads) = self.leaf_for(&load)?;
        loads.retain(|other| *other != load);
        self.write(id, &(None, loads))
    }

    /// Returns the loads in the leaves around `wanted`, in no order.
    pub(crate) fn loads_near(&self, wanted: &Appearance) -> Result<Vec<Load>, Error> {
        // A node's cost is the sum of the distances to the boundaries that separate it from `wanted`.
        let (mut found, mut queue) = (Vec::new(), BinaryHeap::from([(Reverse(0_i32), self.root)]));
        for _ in 0..VISITED_NODES_MAX {
            let Some((Reverse(cost), id)) = queue.pop().filter(|_| found.len() < COMPARED_LOADS) else {
                break;
            };
            let (split, mut loads) = self.read(id)?;
            found.append(&mut loads);
            if let Some(split) = split {
                let beyond = margin(&split.centres, wanted) - split.boundary.0;
                queue.push((Reverse(cost + beyond.max(0)), split.first_child));
                queue.push((Reverse(cost - beyond.min(0)), split.first_child + 1));
            }
        }
        Ok(found)
    }

    fn leaf_for(&self, load: &Load) -> Result<(i64, Vec<Load>), Error> {
        let mut id = self.root;
        loop {
            match self.read(id)? {
                (Some(split), _) => {
                    id = split.first_child + i64::from(position(&split.centres, load) >= split.boundary);
                }
                (None, loads) => return Ok((id, loads)),
            }
        }
    }

    /// The root of an unused tree has no row.
    fn read(&self, id: i64) -> Result<Node, Error> {
        let mut select = self.db.prepare_cached("SELECT record FROM load_node WHERE id = ?")?;
        let record: Option<Vec<u8>> = select.query_row([id], |row| row.get(0)).optional()?;
        record.map_or(Ok((None, Vec::new())), |bytes| decode(&bytes))
    }

    fn write(&self, id: i64, node: &Node) -> Result<(), Error> {
        let mut replace = self
            .db
            .prepare_cached("REPLACE INTO load_node (id, record) VALUES (?, ?)")?;
        replace.execute((id, encode(node)))?;
        Ok(())
    }
}

/// Returns the inspections of `loads`, the most similar first. Among equals, the newest comes first.
pub(crate) fn by_similarity(loads: &[Load], wanted: &Appearance) -> impl Iterator<Item = InspectionNo> + use<> {
    let ranks = loads.iter().map(|(no, load)| (Reverse(load.distance(wanted)), *no));
    let mut ranked = BinaryHeap::from_iter(ranks);
    std::iter::from_fn(move || ranked.pop().map(|(_, no)| no))
}

fn margin(centres: &(Appearance, Appearance), load: &Appearance) -> i32 {
    load.distance(&centres.0).cast_signed() - load.distance(&centres.1).cast_signed()
}

/// The multiplier is odd, so two inspections never have the same position.
fn position(centres: &(Appearance, Appearance), (no, load): &Load) -> Position {
    (margin(centres, load), no.0.wrapping_mul(0x9e37_79b9_7f4a_7c15))
}

/// Chooses two centres by two rounds of balanced 2-means, and sorts `loads` by their position between them.
fn sort_between_centres(loads: &mut [Load]) -> (Appearance, Appearance) {
    let farthest_from = |from: Appearance| {
        let all = loads.iter().map(|(_, load)| *load);
        all.max_by_key(|load| load.distance(&from)).unwrap_or(from)
    };
    let first = farthest_from(loads[0].1);
    let mut centres = (first, farthest_from(first));
    for _ in 0..2 {
        loads.sort_by_cached_key(|load| position(&centres, load));
        let (first_half, second_half) = loads.split_at(loads.len() / 2);
        centres = (mean(first_half), mean(second_half));
    }
    loads.sort_by_cached_key(|load| position(&centres, load));
    centres
}

fn mean(loads: &[Load]) -> Appearance {
    Appearance(std::array::from_fn(|component| {
        let sum: usize = loads.iter().map(|(_, load)| usize::from(load.0[component])).sum();
        (sum / loads.len()) as u8
    }))
}
