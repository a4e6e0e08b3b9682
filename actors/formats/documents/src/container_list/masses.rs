//! Derives a container's cargo mass from its rows. Either each row gives the mass of one lot (a part of the cargo), or
//! every row repeats the total.

use std::collections::BTreeSet;

use portcullis_domain::manifest::Manifest;

use super::columns::Column;
use super::draft::{CellPosition, Field};
use crate::{tare, vocabulary};

/// Upper bound on the payload of a standard container.
pub(super) const PAYLOAD_MAX_G: u64 = 36_000_000;
/// The largest plausible mass when a number without a unit is read as kilograms. A number above 45,000 may really be in
/// pounds, and a number up to 45 may be in tonnes.
const PLAUSIBLE_MAX_G: u64 = 45_000_000;
/// Amount by which an empty reefer, tank or flat rack may exceed the typical tare.
const TARE_MARGIN_G: u64 = 3_000_000;

#[derive(Default)]
pub(super) struct CargoMasses {
    /// The mass of each row without goods, with the cells that distinguish its lot.
    lots: BTreeSet<(u64, Vec<String>)>,
    /// The sheet that lists the lots. Lots on other sheets are treated as duplicates.
    sheet: Option<usize>,
    has_duplicates: bool,
    /// Mass including the tare, in grams.
    pub(super) gross_with_tare_g: Option<u64>,
    /// The largest gross mass for which no unit is stated.
    pub(super) largest_unitless: Option<(u64, CellPosition)>,
}

/// Detects a total repeated in every row: all masses are equal and their sum exceeds any payload.
fn repeated_total(masses: &[u64]) -> Option<u64> {
    let (first, rest) = masses.split_first().filter(|(_, rest)| !rest.is_empty())?;
    (rest.iter().all(|mass| mass == first) && masses.iter().sum::<u64>() > PAYLOAD_MAX_G).then_some(*first)
}

impl CargoMasses {
    /// Adds the mass of a row that describes no goods. Only the first sheet with such rows counts. For a row on another
    /// sheet, returns false if no known lot has the same mass, so that the caller can report the dropped value.
    pub(super) fn add_lot(&mut self, grams: u64, sheet: usize, row: &[Field<'_>]) -> bool {
        if *self.sheet.get_or_insert(sheet) != sheet {
            return self
                .lots
                .range((grams, Vec::new())..(grams + 1, Vec::new()))
                .next()
                .is_some();
        }
        let lot_fields = row.iter().filter(|field| match field.meaning.column {
            Column::Party(_)
            | Column::Packages
            | Column::Net
            | Column::Reference
            | Column::Bill
            | Column::HouseBill => true,
            Column::IgnoredCodes | Column::Unknown => vocabulary::mentions("word.lot", field.header),
            _ => false,
        });
        self.has_duplicates |= !self
            .lots
            .insert((grams, lot_fields.map(|field| field.text.to_owned()).collect()));
        true
    }

    pub(super) fn clear_lots(&mut self) {
        self.lots.clear();
    }

    /// Returns the sum of all listed masses.
    pub(super) fn listed_total_g(&self, manifest: &Manifest) -> u64 {
        let items = manifest.goods.iter().filter_map(|item| item.gross_mass_g);
        items
            .chain(self.lots.iter().map(|lot| lot.0))
            .chain(self.gross_with_tare_g)
            .chain(manifest.gross_mass_g)
            .sum()
    }

    /// Returns the cell of a mass that has no unit and is implausible when read as kilograms. `total_g` is the sum over
    /// all manifests of this container.
    pub(super) fn implausible_cell(&self, total_g: u64) -> Option<CellPosition> {
        let (largest, position) = self.largest_unitless.filter(|(grams, _)| *grams > 0)?;
        (largest > PLAUSIBLE_MAX_G || total_g <= PLAUSIBLE_MAX_G / 1_000).then_some(position)
    }

    /// Returns whether the container is too heavy to be empty, even if its mass includes the tare.
    pub(super) fn is_laden(&self, manifest: &Manifest) -> bool {
        self.gross_with_tare_g.max(manifest.gross_mass_g) > Some(tare::estimate(manifest).mass_g + TARE_MARGIN_G)
    }

    /// Sets the manifest's cargo mass. Returns whether any repeated mass was deduplicated.
    pub(super) fn apply_to(&self, manifest: &mut Manifest, is_empty: bool) -> bool {
        let lots = Vec::from_iter(self.lots.iter().map(|lot| lot.0));
        let items = Vec::from_iter(manifest.goods.iter().filter_map(|item| item.gross_mass_g));
        let (repeated_lot_mass, repeated_item_mass) = (repeated_total(&lots), repeated_total(&items));
        if repeated_item_mass.is_some() {
            manifest.goods.iter_mut().for_each(|item| item.gross_mass_g = None);
        }
        let sum = lots.into_iter().reduce(u64::saturating_add);
        // The rows without goods normally state the total of the goods rows. If they are clearly lighter than the
        // goods, treat them as additional cargo and add the two sums.
        let goods_mass = repeated_item_mass.unwrap_or_else(|| items.iter().sum());
        let sum = sum.map(|sum| {
            if sum < goods_mass / 100 * 95 {
                sum + goods_mass
            } else {
                sum
            }
        });
        manifest.gross_mass_g = manifest
            .gross_mass_g
            .or(repeated_lot_mass)
            .or(sum)
            .or(repeated_item_mass);
        if manifest.declared_mass_g().is_none() && !is_empty {
            let tare = tare::estimate(manifest).mass_g;
            manifest.gross_mass_g = self
                .gross_with_tare_g
                .filter(|grams| *grams > 0)
                .map(|grams| grams.saturating_sub(tare));
        }
        self.has_duplicates || repeated_lot_mass.or(repeated_item_mass).is_some()
    }
}
