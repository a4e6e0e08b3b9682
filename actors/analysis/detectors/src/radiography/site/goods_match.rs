//! Checks a load against its declared heading, which is the kind of goods given by the first four digits of a
//! Harmonised System (HS) code. Uses a nearest-neighbour search over the signatures (appearance descriptors) of the
//! site's own scans.

use std::collections::BTreeMap;

use portcullis_domain::codec::{Canonical, CodecError, Reader};
use portcullis_domain::detail;
use portcullis_domain::detail::Detail;
use portcullis_domain::finding::{Finding, FindingCode};
use portcullis_domain::manifest::{GoodsItem, Manifest};

use super::LinearMap;
use crate::radiography::goods::expected_goods;
use crate::radiography::signature::{LoadSignature, SIGNATURE_COMPONENTS};
use crate::tree::{put_list, take_list};

/// Maximum number of reference scans in a model.
pub const MAX_REFERENCE_SCANS: usize = 20_000;

/// Minimum number of reference scans needed to assess a heading.
pub const MIN_SCANS_PER_HEADING: usize = 3;

/// Share of the mass that a heading needs to represent the whole load.
const DOMINANT_MASS_SHARE: f64 = 0.8;
/// Number of nearest references over which distances are averaged.
const NEIGHBOURS: usize = 2;
/// Added to distances before they are compared. Like the distances, it is in multiples of `GoodsMatcher::deviations`.
const DISTANCE_OFFSET: f64 = 0.1;
/// Share of undeclared-goods cases in which other goods replace the declared ones. The remaining cases do not change
/// the load's appearance.
const SUBSTITUTED_SHARE: f64 = 0.5;
/// Cap on the likelihood ratio, because one heading covers many kinds of packing.
const RATIO_MAX: f64 = 50.0;

/// A site's reference signatures and calibration for goods matching.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct GoodsMatcher {
    /// Four-digit headings and signatures of compliant scans, at most one per shipment and heading.
    pub references: Vec<(u16, LoadSignature)>,
    /// How much each signature component varies between scans of the same heading, in thousandths of the component's
    /// unit.
    pub deviations: [i32; SIGNATURE_COMPONENTS],
    /// Maps a score to the likelihood ratio that the goods differ from those declared.
    pub calibration: LinearMap,
    /// Minimum score for a mismatch finding, in thousandths.
    pub mismatch: i32,
}

/// Returns the four-digit Harmonised System heading of most of the declared mass, or `None` if the goods are mixed,
/// uncoded or absent.
pub fn declared_heading(manifest: &Manifest) -> Option<u16> {
    let grams = |item: &GoodsItem| item.gross_mass_g.or(item.net_mass_g).filter(|grams| *grams > 0);
    let all_have_mass = expected_goods(manifest).all(|item| grams(item).is_some());
    let mut masses: BTreeMap<Option<u16>, f64> = BTreeMap::new();
    for item in expected_goods(manifest).filter(|_| !manifest.empty) {
        let digits = item.commodity_code.get(..4);
        let digits = digits.filter(|digits| digits.bytes().all(|byte| byte.is_ascii_digit()));
        let heading = digits.and_then(|digits| digits.parse().ok());
        *masses.entry(heading).or_default() += grams(item).filter(|_| all_have_mass).unwrap_or(1) as f64;
    }
    let total: f64 = masses.values().sum();
    masses
        .into_iter()
        .find(|(_, mass)| *mass >= DOMINANT_MASS_SHARE * total)?
        .0
}

impl GoodsMatcher {
    /// Returns the headings that have enough reference scans, in ascending order.
    pub fn headings(&self) -> Vec<u16> {
        let mut counts: BTreeMap<u16, usize> = BTreeMap::new();
        self.references
            .iter()
            .for_each(|(heading, _)| *counts.entry(*heading).or_default() += 1);
        counts.retain(|_, count| *count >= MIN_SCANS_PER_HEADING);
        counts.into_keys().collect()
    }

    /// Returns `ln(distance to heading / distance to other headings)` for a load, and the nearest other heading. Uses
    /// only references whose index passes `include`, and returns `None` if too few remain.
    pub fn score(&self, load: &LoadSignature, heading: u16, include: &dyn Fn(usize) -> bool) -> Option<(f64, u16)> {
        let weights = self
            .deviations
            .map(|deviation| 1_000.0 / deviation.max(1) as f32 / SIGNATURE_COMPONENTS as f32);
        // The nearest references of the given heading (index 0) and of all other headings (index 1).
        let mut nearest = [[(f32::INFINITY, 0); NEIGHBOURS]; 2];
        for (_, (reference_heading, signature)) in
            self.references.iter().enumerate().filter(|(index, _)| include(*index))
        {
            let components = load.0.iter().zip(signature.0).zip(weights);
            let distance = components
                .map(|((a, b), weight)| f32::from(a.abs_diff(b)) * weight)
                .sum();
            let neighbours = &mut nearest[usize::from(*reference_heading != heading)];
            if distance < neighbours[NEIGHBOURS - 1].0 {
                neighbours[NEIGHBOURS - 1] = (distance, *reference_heading);
                neighbours.sort_by(|a, b| a.0.total_cmp(&b.0));
            }
        }
        let [own_distance, other_distance] = nearest.map(|neighbours| {
            neighbours.iter().map(|neighbour| f64::from(neighbour.0)).sum::<f64>() / NEIGHBOURS as f64
        });
        (own_distance + other_distance).is_finite().then(|| {
            (
                libm::log((own_distance + DISTANCE_OFFSET) / (other_distance + DISTANCE_OFFSET)),
                nearest[1][0].1,
            )
        })
    }

    /// Returns the natural-log likelihood ratio for undeclared goods, with a finding if the load does not match. The
    /// error explains why the load cannot be assessed.
    pub(in crate::radiography) fn assess(
        &self,
        load: &LoadSignature,
        manifest: &Manifest,
    ) -> Result<(f64, Option<Finding>), Detail> {
        let heading = declared_heading(manifest).ok_or_else(|| detail!("image-goods-mixed"))?;
        let count = self
            .references
            .iter()
            .filter(|(reference_heading, _)| *reference_heading == heading)
            .count();
        let scored = self
            .score(load, heading, &|_| true)
            .filter(|_| count >= MIN_SCANS_PER_HEADING);
        let (score, nearest) = scored.ok_or_else(|| {
            detail!(
                "image-goods-too-few-scans",
                scans = count,
                heading = format!("{heading:04}"),
                min = MIN_SCANS_PER_HEADING
            )
        })?;
        let ratio = self.calibration.likelihood_ratio(score, RATIO_MAX);
        let mismatch_threshold = f64::from(self.mismatch);
        let finding = (score * 1_000.0 >= mismatch_threshold).then(|| {
            let detail = detail!(
                "image-goods-mismatch",
                scans = count,
                heading = format!("{heading:04}"),
                nearest_heading = format!("{nearest:04}")
            );
            Finding::typed(FindingCode::GoodsMismatch, "undeclared", detail)
        });
        Ok((libm::log(1.0 - SUBSTITUTED_SHARE + SUBSTITUTED_SHARE * ratio), finding))
    }
}

impl Canonical for GoodsMatcher {
    fn put(&self, out: &mut Vec<u8>) {
        put_list(&self.references, out, |(heading, signature), out| {
            heading.put(out);
            signature.0.put(out);
        });
        self.deviations.put(out);
        self.calibration.put(out);
        self.mismatch.put(out);
    }

    fn take(from: &mut Reader<'_>) -> Result<Self, CodecError> {
        Ok(Self {
            references: take_list(from, MAX_REFERENCE_SCANS, "reference scans", |from| {
                Ok((u16::take(from)?, LoadSignature(Canonical::take(from)?)))
            })?,
            deviations: Canonical::take(from)?,
            calibration: LinearMap::take(from)?,
            mismatch: i32::take(from)?,
        })
    }
}
