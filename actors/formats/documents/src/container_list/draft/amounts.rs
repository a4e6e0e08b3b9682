//! Parses the masses of a row.

use portcullis_domain::detail;

use super::{CellPosition, Field, ManifestDraft, Notation, fields_in};
use crate::container_list::ListError;
use crate::container_list::columns::{Column, parse_mass_unit};
use crate::container_list::values::{self, count_long_words};
use crate::decimal::{DecimalError, normalize_decimal};
use crate::table::{CellLocation, excerpt, normalize_code};

/// Upper bound on the mass of any container.
const CONTAINER_MAX_G: f64 = 200e6;
/// Upper bound on the mass of goods, which may be those of a whole bill: more than any ship carries.
const GOODS_MAX_G: f64 = 1e12;

/// The content of a mass cell.
pub(super) struct Mass {
    /// `None` if the number or the unit is unreadable.
    pub(super) grams: Option<u64>,
    /// Grams per unit, if a unit is stated. NaN for an unknown unit.
    unit: Option<f64>,
}

impl Mass {
    /// Parses a cell of `row`. Assumes kilograms unless the cell, row or header gives another unit.
    pub(super) fn parse(field: &Field<'_>, row: &[Field<'_>], notation: Notation) -> Result<Self, ListError> {
        let text = if field.text.is_ascii() {
            field.text.into()
        } else {
            normalize_code(field.text)
        };
        let (number, cell_unit) = values::split_unit(&text);
        let (column, header_unit) = (field.meaning.column, field.meaning.grams_per_unit);
        let row_unit = fields_in(row, Column::MassUnit)
            .next()
            .filter(|unit| !values::is_count(unit.text))
            .map(|unit| parse_mass_unit(unit.text).unwrap_or(f64::NAN));
        // Columns that state one mass in several units cannot all follow the row's unit.
        let unit = cell_unit.or(match fields_in(row, column).count() > 1 {
            true => header_unit.or(row_unit),
            false => row_unit.or(header_unit),
        });
        let number = match normalize_decimal(number, notation.decimal_mark) {
            Err(DecimalError::Ambiguous) if count_long_words(number) == 0 => {
                return Err(ListError::Ambiguous(CellLocation {
                    line: field.position.1,
                    column: excerpt(field.header),
                    value: excerpt(field.text),
                }));
            }
            number => number.ok().and_then(|number| number.parse::<f64>().ok()),
        };
        let is_of_goods = matches!(column, Column::Gross | Column::Net | Column::BillMass);
        let range = 0.0..=if is_of_goods { GOODS_MAX_G } else { CONTAINER_MAX_G };
        let grams = number.map(|number| number * unit.unwrap_or(1e3));
        let grams = grams
            .filter(|grams| range.contains(grams))
            .map(|grams| grams.round() as u64);
        Ok(Self { grams, unit })
    }
}

impl ManifestDraft {
    /// Parses a mass into grams. Of several columns, the one with the smallest unit counts, and the others must agree.
    pub(super) fn parse_mass(
        &mut self,
        fields: &[Field<'_>],
        column: Column,
        notation: Notation,
    ) -> Result<Option<(u64, CellPosition)>, ListError> {
        let unit_size = |field: &&Field<'_>| field.meaning.grams_per_unit.map_or(u64::MAX, |grams| grams as u64);
        let Some(field) = fields_in(fields, column).min_by_key(unit_size) else {
            return Ok(None);
        };
        let Mass { grams, unit } = Mass::parse(field, fields, notation)?;
        let mut columns_agree = true;
        for other in fields_in(fields, column).filter(|other| other.position != field.position) {
            if let Ok(mass) = Mass::parse(other, fields, notation)
                && let (Some(grams), Some(other_grams), Some(rounding)) = (grams, mass.grams, mass.unit)
            {
                columns_agree &= grams.abs_diff(other_grams) <= (rounding as u64).max(grams / 100);
                self.usage.mark_used(&other.position);
                self.parsed_cells.push(other.position);
            }
        }
        if unit.is_none() && matches!(column, Column::Gross | Column::GrossWithTare) {
            self.masses.largest_unitless = self
                .masses
                .largest_unitless
                .max(grams.map(|grams| (grams, field.position)));
        }
        let expected = || match () {
            () if !columns_agree => detail!("list-expected-same-mass"),
            () if unit.is_some_and(f64::is_nan) => detail!("document-expected-mass-unit"),
            () => detail!("document-expected-plausible-mass"),
        };
        let mass = self.parse_cell(Some(field), expected, |_| grams.filter(|_| columns_agree));
        // So large a number may be a misplaced identifier, and must still be screened as one.
        self.parsed_cells
            .pop_if(|_| mass.is_some_and(|(grams, _)| grams as f64 > CONTAINER_MAX_G));
        Ok(mass)
    }
}
