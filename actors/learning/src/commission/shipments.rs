//! Which containers belong together, and splits that keep them together.

use std::collections::BTreeMap;

use portcullis_domain::reading::ImageStrip;

use super::picture::{Picture, Thumbnail};
use super::source::Source;
use crate::noise::Noise;

/// A thumbnail is compared with at most so many others of similar brightness.
const NEIGHBOURS_MAX: usize = 2_000;

/// Disjoint sets of containers, by their positions.
#[derive(Debug, Clone)]
pub(super) struct Shipments(Vec<usize>);

impl Shipments {
    /// Containers that share a key are of one shipment.
    pub(super) fn by_keys<'a>(keys: impl ExactSizeIterator<Item = &'a [String]>) -> Self {
        let mut shipments = Self((0..keys.len()).collect());
        let mut first = BTreeMap::new();
        for (at, key) in keys
            .enumerate()
            .flat_map(|(at, keys)| keys.iter().map(move |key| (at, key)))
        {
            shipments.join(at, *first.entry(key).or_insert(at));
        }
        shipments
    }

    /// Joins containers whose images look the same, and returns such pairs, each container with one other.
    pub(super) fn join_alike(&mut self, thumbnails: &[(usize, &Thumbnail)]) -> Vec<(usize, usize)> {
        let mut sorted: Vec<_> = thumbnails.iter().map(|(at, one)| (one.sum(), *at, *one)).collect();
        sorted.sort_by_key(|(sum, at, _)| (*sum, *at));
        let mut pairs = Vec::new();
        for (position, (sum, at, thumbnail)) in sorted.iter().enumerate() {
            let near = sorted[..position].iter().rev().take(NEIGHBOURS_MAX);
            let mut near = near.take_while(|(other, ..)| sum - other <= Thumbnail::SUM_SLACK);
            if let Some((_, other, _)) = near.find(|(.., other)| thumbnail.is_like(other)) {
                self.join(*at, *other);
                pairs.push((*at.max(other), *at.min(other)));
            }
        }
        pairs.sort_unstable();
        pairs
    }

    /// The first container of the same shipment.
    pub(super) fn of(&mut self, mut at: usize) -> usize {
        while self.0[at] != at {
            self.0[at] = self.0[self.0[at]];
            at = self.0[at];
        }
        at
    }

    pub(super) fn join(&mut self, a: usize, b: usize) {
        let (a, b) = (self.of(a), self.of(b));
        self.0[a.max(b)] = a.min(b);
    }
}

/// A number for each container, equal within a shipment. Every scan is read once, and handed to `visit` with its position.
///
/// # Errors
/// The first of `visit`.
pub fn shipments<E>(
    source: &dyn Source,
    mut visit: impl FnMut(usize, Result<Vec<ImageStrip>, String>) -> Result<(), E>,
) -> Result<Vec<usize>, E> {
    let (containers, mut thumbnails) = (source.containers(), Vec::new());
    for at in (0..containers.len()).filter(|at| containers[*at].scan.is_some()) {
        let strips = source.strips(at);
        let picture = strips.as_deref().ok().and_then(Picture::of);
        thumbnails.extend(picture.map(|picture| (at, picture.thumbnail())));
        visit(at, strips)?;
    }
    let mut shipments = Shipments::by_keys(containers.iter().map(|one| one.shipment_keys.as_slice()));
    shipments.join_alike(&Vec::from_iter(thumbnails.iter().map(|(at, one)| (*at, one))));
    Ok((0..containers.len()).map(|at| shipments.of(at)).collect())
}

/// Which scans train, and which model may judge which shipment.
#[derive(Debug, Clone)]
pub(super) struct Split {
    /// The containers that train, in random order of their shipments, each with its fold.
    pub(super) training: Vec<(usize, usize)>,
    /// The fold of each shipment that has a part in training.
    folds: BTreeMap<usize, usize>,
}

impl Split {
    /// Deals whole shipments to the folds until `most` scans train. `scans` are containers with their shipments.
    pub(super) fn deal(scans: &[(usize, usize)], folds: usize, most: usize, seed: u64) -> Self {
        let mut shipments: BTreeMap<usize, Vec<usize>> = BTreeMap::new();
        for (container, shipment) in scans {
            shipments.entry(*shipment).or_default().push(*container);
        }
        // One large shipment must not take the place of all others.
        let of_one_most = if scans.len() > most { most / (4 * folds) } else { most };
        let mut sizes = vec![0; folds];
        let mut split = Self {
            training: Vec::new(),
            folds: BTreeMap::new(),
        };
        for (shipment, containers) in shuffled(shipments.into_iter().collect(), seed) {
            let room = most - split.training.len();
            let Some(fold) = (0..folds).min_by_key(|fold| sizes[*fold]).filter(|_| room > 0) else {
                break;
            };
            let taken = &containers[..containers.len().min(room).min(of_one_most.max(1))];
            sizes[fold] += taken.len();
            split.training.extend(taken.iter().map(|container| (*container, fold)));
            split.folds.insert(shipment, fold);
        }
        split
    }

    /// Lets one more container train, in the fold of its shipment.
    pub(super) fn add(&mut self, container: usize, shipment: usize, folds: usize) {
        let next = self.folds.len() % folds;
        self.training
            .push((container, *self.folds.entry(shipment).or_insert(next)));
    }

    /// The fold whose model has not seen this shipment; none if no model has.
    pub(super) fn fold_of(&self, shipment: usize) -> Option<usize> {
        self.folds.get(&shipment).copied()
    }
}

/// In an order that the seed fixes.
pub(super) fn shuffled<T>(mut items: Vec<T>, seed: u64) -> Vec<T> {
    let mut noise = Noise::new(seed, 0);
    for last in (1..items.len()).rev() {
        items.swap(last, (noise.unit() * (last + 1) as f64) as usize);
    }
    items
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn containers_are_joined_through_any_chain_of_shared_keys() {
        let keys = [&["a"][..], &["b"], &["c"], &["b", "a"]];
        let keys = keys.map(|keys| Vec::from_iter(keys.iter().map(|key| (*key).to_owned())));
        let mut shipments = Shipments::by_keys(keys.iter().map(Vec::as_slice));
        assert_eq!([0, 1, 2, 3].map(|at| shipments.of(at)), [0, 0, 2, 0]);
    }

    #[test]
    fn no_shipment_is_in_two_folds_and_training_is_bounded() {
        let scans: Vec<(usize, usize)> = (0..10_000)
            .map(|at| (at, if at < 3_000 { 0 } else { at / 7 }))
            .collect();
        let split = Split::deal(&scans, 5, 400, 1);
        assert_eq!(split.training.len(), 400);
        for (container, fold) in &split.training {
            assert_eq!(split.fold_of(scans[*container].1), Some(*fold));
        }
        for fold in 0..5 {
            let size = split.training.iter().filter(|(_, of)| *of == fold).count();
            assert!((60..=100).contains(&size), "{size}");
        }
    }
}
