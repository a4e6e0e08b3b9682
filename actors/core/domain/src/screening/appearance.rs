//! Compares loads by the signatures that the image analysis records (`docs/adr/image-review.md`).

use std::collections::BTreeSet;

use crate::base::codec::{Canonical, CodecError, Reader, to_bytes};
use crate::base::finding::Finding;
use crate::base::id::Digest;
use crate::freight::manifest::{GoodsItem, Manifest};
use crate::freight::shipment::shipment_keys;
use crate::screening::image_review::ImageVerdict;
use crate::screening::images::Image;
use crate::screening::inspection::Inspection;
use crate::screening::search::Disposition;
use crate::sensing::evidence::Modality;

/// Number of components in a load signature.
pub const COMPONENTS: usize = 24;

/// A component weighs less the more it varies between real loads of the same goods. The three that measure the length
/// of the load and its container weigh nothing, because the last container of a shipment is often part full.
const GOODS_WEIGHTS: [u32; COMPONENTS] = [0, 0, 6, 0, 4, 3, 4, 6, 3, 4, 6, 6, 2, 6, 3, 2, 4, 4, 1, 3, 5, 5, 3, 3];
/// An odd load has at least this weighted distance from the majority of its shipment.
const ODD_DISTANCE_MIN: u32 = 1024;
/// It must also be this far away, in percent of the majority's radius.
const ODD_RADIUS_PERCENT: u32 = 125;
/// From this radius on, a shipment is mixed and has no usual appearance.
const MIXED_RADIUS: u32 = 1280;

/// The components of a `LOAD_SIGNATURE` finding.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct Appearance(pub [u8; COMPONENTS]);

impl Canonical for Appearance {
    fn put(&self, out: &mut Vec<u8>) {
        self.0.put(out);
    }

    fn take(from: &mut Reader<'_>) -> Result<Self, CodecError> {
        Canonical::take(from).map(Self)
    }
}

impl Appearance {
    /// Parses the signature in a scan's findings. Returns `None` if it is missing or malformed.
    pub fn from_findings<'a>(findings: impl IntoIterator<Item = &'a Finding>) -> Option<Self> {
        let hex = findings.into_iter().find_map(Finding::load_signature)?;
        let mut bytes = [0; COMPONENTS];
        for (at, byte) in bytes.iter_mut().enumerate() {
            *byte = u8::from_str_radix(hex.get(2 * at..2 * at + 2)?, 16).ok()?;
        }
        Some(Self(bytes))
    }

    /// Returns the sum of the components' absolute differences.
    pub fn distance(&self, other: &Self) -> u32 {
        self.differences(other).sum()
    }

    /// Like [`Self::distance`], but weighted to tell goods apart, whatever their quantity.
    fn goods_distance(&self, other: &Self) -> u32 {
        let weighted = self.differences(other).zip(GOODS_WEIGHTS);
        weighted.map(|(difference, weight)| difference * weight).sum()
    }

    fn differences(&self, other: &Self) -> impl Iterator<Item = u32> + use<> {
        let pairs = self.0.into_iter().zip(other.0);
        pairs.map(|(own, other)| u32::from(own.abs_diff(other)))
    }
}

/// Returns the indices of the loads that look unlike the majority of a shipment. The order of `loads` does not matter.
///
/// The majority is the smallest ball around one load that holds more than half of all loads.
pub fn odd_loads(loads: &[Appearance]) -> Vec<usize> {
    let radius_around = |centre: &Appearance| {
        let mut distances = Vec::from_iter(loads.iter().map(|load| load.goods_distance(centre)));
        *distances.select_nth_unstable(loads.len() / 2).1
    };
    let smallest = loads.iter().map(|centre| (radius_around(centre), centre)).min();
    let Some((radius, centre)) = smallest.filter(|(radius, _)| *radius < MIXED_RADIUS) else {
        return Vec::new();
    };
    let majority = Vec::from_iter(loads.iter().filter(|load| load.goods_distance(centre) <= radius));
    let limit = ODD_DISTANCE_MIN.max(radius * ODD_RADIUS_PERCENT / 100);
    let is_odd = |index: &usize| majority.iter().all(|load| load.goods_distance(&loads[*index]) >= limit);
    (0..loads.len()).filter(is_odd).collect()
}

fn heading(item: &GoodsItem) -> Option<u16> {
    let digits = item.commodity_code.get(..4)?;
    digits.parse().ok().filter(|_| !digits.starts_with('+'))
}

/// Returns the HS heading of the heaviest goods, from 0 to 9999.
pub fn main_heading(manifest: &Manifest) -> Option<u16> {
    let heaviest_item = manifest.goods.iter().rev().max_by_key(|item| item.gross_mass_g)?;
    heading(heaviest_item).filter(|_| !manifest.empty)
}

/// Returns the HS heading of each kind of goods, or else the letters of its description. Returns `None` if the
/// documents do not state what this container holds.
fn kinds_of_goods(manifest: &Manifest) -> Option<Vec<String>> {
    let kind = |item: &GoodsItem| match heading(item) {
        Some(heading) => heading.to_string(),
        None => String::from_iter(item.description.chars().filter(|c| c.is_alphabetic())).to_lowercase(),
    };
    let kinds = BTreeSet::from_iter(manifest.goods.iter().map(kind));
    let details = &manifest.routing.details;
    // Several kinds that are declared for a whole bill may be packed into different containers.
    let is_assigned = kinds.len() == 1 || (details.possible_goods.is_empty() && details.shared_masses.is_empty());
    (!manifest.empty && !kinds.is_empty() && !kinds.contains("") && is_assigned).then(|| Vec::from_iter(kinds))
}

impl Finding {
    /// Returns whether this finding reports that a load looks unlike the others of its shipment.
    pub fn marks_odd_load(&self) -> bool {
        self.facts
            .as_ref()
            .is_some_and(|facts| facts.find("shipment-odd-load").is_some())
    }
}

impl Inspection {
    /// Returns the load's appearance in the latest side view that has a signature.
    pub fn appearance(&self) -> Option<Appearance> {
        self.image_with_appearance().map(|(_, appearance)| appearance)
    }

    /// Returns the latest side view that has an appearance, with that appearance.
    pub fn image_with_appearance(&self) -> Option<(Image, Appearance)> {
        let latest_first = self.evidence.iter().rev().map(|record| &record.evidence);
        let mut side_views = latest_first.filter(|evidence| evidence.modality == Modality::Radiography);
        side_views.find_map(|evidence| {
            let appearance = Appearance::from_findings(evidence.findings.iter().map(|noted| &noted.finding))?;
            let view = (evidence.modality, evidence.digest);
            Some((self.images().find(|image| image.views.contains(&view))?, appearance))
        })
    }

    /// Returns whether the container is a reliable example of compliant cargo. It is not while a review is open, so
    /// its use as a reference reveals no verdict that awaits a second reading.
    pub fn is_reference_load(&self) -> bool {
        let read_as_clear = self
            .image_reviews
            .iter()
            .all(|review| review.outcome == Some(ImageVerdict::Clear));
        Disposition::of(self) == Disposition::Released
            && read_as_clear
            && self.targeting.examination_has_finds() != Some(true)
            && !self.is_exercise()
    }

    /// Returns a key that is equal for the containers of one shipment that are declared with the same goods.
    pub fn shipment_goods_key(&self) -> Option<Digest> {
        let kinds = kinds_of_goods(&self.manifest)?;
        let mut manifest = Manifest::clone(&self.manifest);
        manifest.routing = self.routing();
        let mut keys = shipment_keys(&manifest);
        keys.sort_unstable();
        (!keys.is_empty()).then(|| Digest::of(&to_bytes(&(keys, kinds))))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns the odd ones among loads whose components all equal the given levels. One level is a distance of 83.
    fn odd_levels(levels: &[u8]) -> Vec<u8> {
        let loads = Vec::from_iter(levels.iter().map(|level| Appearance([*level; COMPONENTS])));
        odd_loads(&loads).into_iter().map(|index| levels[index]).collect()
    }

    #[test]
    fn loads_far_from_the_majority_are_odd() {
        assert_eq!(odd_levels(&[100, 130, 103]), [130]);
        assert_eq!(odd_levels(&[131, 100, 130, 103, 101]), [131, 130]);
    }

    #[test]
    fn small_uniform_evenly_split_and_mixed_shipments_have_no_odd_load() {
        let shipments: [&[u8]; 6] = [
            &[],
            &[100],
            &[100, 200],
            &[100, 100, 110],
            &[100, 101, 130, 131],
            &[100, 120, 200],
        ];
        for levels in shipments {
            assert!(odd_levels(levels).is_empty(), "{levels:?}");
        }
    }

    #[test]
    fn a_shorter_load_of_the_same_goods_is_not_odd() {
        let (full, mut short) = (Appearance([128; COMPONENTS]), Appearance([128; COMPONENTS]));
        (short.0[0], short.0[1], short.0[3]) = (0, 0, 0);
        assert_eq!(full.goods_distance(&short), 0);
    }

    #[test]
    fn goods_are_known_by_heading_or_description_unless_they_may_be_in_another_container() {
        let manifest = |goods: &[(&str, &str)]| Manifest {
            goods: Vec::from_iter(goods.iter().map(|(code, description)| GoodsItem {
                commodity_code: (*code).into(),
                description: (*description).into(),
                ..GoodsItem::default()
            })),
            ..Manifest::default()
        };
        let kinds = |goods: &[(&str, &str)]| kinds_of_goods(&manifest(goods));
        assert_eq!(kinds(&[("090111", "beans")]), kinds(&[("0901", "coffee")]));
        assert_eq!(kinds(&[("", "320 Bags Coffee")]), kinds(&[("", "300 BAGS COFFEE")]));
        assert_ne!(kinds(&[("", "coffee")]), kinds(&[("", "tyres")]));
        assert!(kinds(&[]).is_none() && kinds(&[("", "")]).is_none());
        let mut two_kinds = manifest(&[("0901", ""), ("4011", "")]);
        assert!(kinds_of_goods(&two_kinds).is_some());
        two_kinds.routing.details.possible_goods = vec![0];
        assert!(kinds_of_goods(&two_kinds).is_none());
    }
}
