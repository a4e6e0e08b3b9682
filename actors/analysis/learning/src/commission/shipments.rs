//! Groups containers into shipments, and builds cross-validation folds that never split a shipment.

use std::collections::BTreeMap;

use portcullis_domain::reading::ImageStrip;

use super::picture::{Picture, Thumbnail};
use super::source::Source;
use crate::noise::SeededRng;

/// Each thumbnail is compared with at most this many others of similar total brightness.
const NEIGHBOURS_MAX: usize = 2_000;

/// A union-find structure over container indices, with one set per shipment.
#[derive(Debug, Clone)]
pub(super) struct Shipments(Vec<usize>);

impl Shipments {
    /// Groups containers that share a key.
    pub(super) fn by_keys<'a>(keys: impl ExactSizeIterator<Item = &'a [String]>) -> Self {
        let mut shipments = Self((0..keys.len()).collect());
        let mut first_container_by_key = BTreeMap::new();
        for (index, key) in keys
            .enumerate()
            .flat_map(|(index, keys)| keys.iter().map(move |key| (index, key)))
        {
            shipments.join(index, *first_container_by_key.entry(key).or_insert(index));
        }
        shipments
    }

    /// Merges the shipments of containers with near-identical images. Returns the matched pairs; the search stops at
    /// each container's first match.
    pub(super) fn join_near_duplicates(&mut self, thumbnails: &[(usize, &Thumbnail)]) -> Vec<(usize, usize)> {
        let mut sorted: Vec<_> = thumbnails
            .iter()
            .map(|(index, image)| (image.sum(), *index, *image))
            .collect();
        sorted.sort_by_key(|(sum, index, _)| (*sum, *index));
        let mut pairs = Vec::new();
        for (position, (sum, index, thumbnail)) in sorted.iter().enumerate() {
            let neighbours = sorted[..position].iter().rev().take(NEIGHBOURS_MAX);
            let mut neighbours = neighbours.take_while(|(other, ..)| sum - other <= Thumbnail::SUM_TOLERANCE);
            if let Some((_, other, _)) = neighbours.find(|(.., other)| thumbnail.is_similar_to(other)) {
                self.join(*index, *other);
                pairs.push((*index.max(other), *index.min(other)));
            }
        }
        pairs.sort_unstable();
        pairs
    }

    /// Returns the lowest container index in the same shipment.
    pub(super) fn root(&mut self, mut index: usize) -> usize {
        while self.0[index] != index {
            self.0[index] = self.0[self.0[index]];
            index = self.0[index];
        }
        index
    }

    pub(super) fn join(&mut self, a: usize, b: usize) {
        let (a, b) = (self.root(a), self.root(b));
        self.0[a.max(b)] = a.min(b);
    }
}

/// Returns a shipment ID for each container. Reads every scan once and passes it to `visit` with the container's index.
///
/// # Errors
/// Returns the first error from `visit`.
pub fn assign_shipment_ids<E>(
    source: &dyn Source,
    mut visit: impl FnMut(usize, Result<Vec<ImageStrip>, String>) -> Result<(), E>,
) -> Result<Vec<usize>, E> {
    let (containers, mut thumbnails) = (source.containers(), Vec::new());
    for index in (0..containers.len()).filter(|index| containers[*index].scan.is_some()) {
        let strips = source.strips(index);
        let picture = strips.as_deref().ok().and_then(Picture::from_strips);
        thumbnails.extend(picture.map(|picture| (index, picture.thumbnail())));
        visit(index, strips)?;
    }
    let mut shipments = Shipments::by_keys(containers.iter().map(|item| item.shipment_keys.as_slice()));
    shipments.join_near_duplicates(&Vec::from_iter(thumbnails.iter().map(|(index, item)| (*index, item))));
    Ok((0..containers.len()).map(|index| shipments.root(index)).collect())
}

/// The training set and the assignment of its shipments to cross-validation folds.
#[derive(Debug, Clone)]
pub(super) struct Split {
    /// `(container, fold)` pairs, with shipments in random order.
    pub(super) training: Vec<(usize, usize)>,
    /// The fold of each shipment in the training set.
    folds: BTreeMap<usize, usize>,
}

impl Split {
    /// Assigns whole shipments to folds until the training set has `max_scans` scans. `scans` holds
    /// `(container, shipment)` pairs.
    pub(super) fn assign(scans: &[(usize, usize)], folds: usize, max_scans: usize, seed: u64) -> Self {
        let mut shipments: BTreeMap<usize, Vec<usize>> = BTreeMap::new();
        for (container, shipment) in scans {
            shipments.entry(*shipment).or_default().push(*container);
        }
        // Prevent one large shipment from dominating the training set.
        let max_per_shipment = if scans.len() > max_scans {
            max_scans / (4 * folds)
        } else {
            max_scans
        };
        let mut fold_sizes = vec![0; folds];
        let mut split = Self {
            training: Vec::new(),
            folds: BTreeMap::new(),
        };
        for (shipment, containers) in shuffled(shipments.into_iter().collect(), seed) {
            let remaining = max_scans - split.training.len();
            let Some(fold) = (0..folds)
                .min_by_key(|fold| fold_sizes[*fold])
                .filter(|_| remaining > 0)
            else {
                break;
            };
            let taken = &containers[..containers.len().min(remaining).min(max_per_shipment.max(1))];
            fold_sizes[fold] += taken.len();
            split.training.extend(taken.iter().map(|container| (*container, fold)));
            split.folds.insert(shipment, fold);
        }
        split
    }

    /// Adds a container to the training set, in its shipment's fold.
    pub(super) fn add(&mut self, container: usize, shipment: usize, folds: usize) {
        let next = self.folds.len() % folds;
        self.training
            .push((container, *self.folds.entry(shipment).or_insert(next)));
    }

    /// Returns the fold that holds out this shipment, or `None` if the shipment is not in the training set.
    pub(super) fn fold_of(&self, shipment: usize) -> Option<usize> {
        self.folds.get(&shipment).copied()
    }
}

/// Shuffles `items` deterministically from `seed`.
pub(super) fn shuffled<T>(mut items: Vec<T>, seed: u64) -> Vec<T> {
    let mut rng = SeededRng::new(seed, 0);
    for last in (1..items.len()).rev() {
        items.swap(last, (rng.unit() * (last + 1) as f64) as usize);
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
        assert_eq!([0, 1, 2, 3].map(|index| shipments.root(index)), [0, 0, 2, 0]);
    }

    #[test]
    fn no_shipment_is_in_two_folds_and_training_is_bounded() {
        let scans: Vec<(usize, usize)> = (0..10_000)
            .map(|index| (index, if index < 3_000 { 0 } else { index / 7 }))
            .collect();
        let split = Split::assign(&scans, 5, 400, 1);
        assert_eq!(split.training.len(), 400);
        for (container, fold) in &split.training {
            assert_eq!(split.fold_of(scans[*container].1), Some(*fold));
        }
        for fold in 0..5 {
            let size = split.training.iter().filter(|(_, assigned)| *assigned == fold).count();
            assert!((60..=100).contains(&size), "{size}");
        }
    }
}
