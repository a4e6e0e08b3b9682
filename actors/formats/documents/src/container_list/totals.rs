//! Compares the totals of a list with its rows. A difference suggests a lost row or a misread unit.

use csv::StringRecord;

use portcullis_domain::detail;
use portcullis_domain::detail::Detail;

use super::columns::{Column, parse_mass_unit};
use super::layout::{Header, cell};
use super::{notes, values};
use crate::decimal::{DecimalMark, normalize_decimal};
use crate::table::RunningSum;
use crate::vocabulary::{self, words};

/// The columns that are summed, with their labels in findings.
const SUMMED_COLUMNS: [(Column, fn() -> Detail); 4] = [
    (Column::Gross, || detail!("list-quantity-gross-mass")),
    (Column::Net, || detail!("list-quantity-net-mass")),
    (Column::Packages, || detail!("list-quantity-packages")),
    (Column::Container, || detail!("list-quantity-containers")),
];
/// Relative tolerance between the sum of the rounded row masses and the stated total.
const MASS_TOLERANCE: f64 = 0.001;

/// One value per entry of [`SUMMED_COLUMNS`]. Masses are in grams.
type Sums = [f64; SUMMED_COLUMNS.len()];

/// A table row. `cells` holds the raw values, so that a merged cell is counted only once.
pub(super) struct AmountRow<'a> {
    pub(super) cells: &'a StringRecord,
    /// The cell texts with merged cells, ditto marks and number formats resolved.
    pub(super) texts: &'a [&'a str],
    pub(super) header: &'a Header,
    /// The mass unit stated in a title or footer, in grams.
    pub(super) unit_grams: Option<f64>,
    pub(super) decimal_mark: Option<DecimalMark>,
}

impl AmountRow<'_> {
    /// Parses the cell in `column`. Returns the number, the unit stated in this row, and the column's default unit.
    fn amount(&self, column: Column) -> Option<(f64, Option<f64>, f64)> {
        let position = |column| {
            self.header
                .columns
                .iter()
                .position(|(_, meaning)| meaning.column == column)
        };
        let index = position(column).filter(|index| !cell(self.cells, *index).is_empty())?;
        let (text, stated_unit, default_unit) = if column.is_mass() {
            let (text, cell_unit) = values::split_unit(self.texts[index]);
            let row_unit = position(Column::MassUnit).and_then(|index| parse_mass_unit(self.texts[index]));
            (
                text,
                cell_unit.or(row_unit),
                self.header.columns[index]
                    .1
                    .grams_per_unit
                    .or(self.unit_grams)
                    .unwrap_or(1e3),
            )
        } else {
            (values::strip_package_type(self.texts[index]), None, 1.0)
        };
        let number: f64 = normalize_decimal(text, self.decimal_mark).ok()?.parse().ok()?;
        (number >= 0.0 && (number * stated_unit.unwrap_or(default_unit)).is_finite()).then_some((
            number,
            stated_unit,
            default_unit,
        ))
    }
}

/// Returns how far rounding can move a stated total from the sum of its rows, in the total's unit.
fn tolerance(column: Column, total: f64) -> f64 {
    let rounding: f64 = if total.fract() == 0.0 { 0.5 } else { 0.05 };
    rounding.max(if column.is_mass() { MASS_TOLERANCE * total } else { 0.0 })
}

/// Extracts the count from a cell such as "3 containers" or "Total containers: 3".
fn container_count(row: &StringRecord) -> Option<f64> {
    let is_label = |word: &str| vocabulary::is("word.containers", word);
    row.iter().find_map(|text| {
        let words = words(text);
        let mut numbers = words.iter().filter_map(|word| word.parse::<u32>().ok());
        let count = numbers.next().filter(|_| numbers.next().is_none())?;
        let is_allowed = |word: &String| {
            is_label(word)
                || values::mentions_total(word)
                || word.parse::<u32>().is_ok()
                || word == "grand"
                || vocabulary::is_any(&["word.subtotal", "word.number", "connective"], word)
        };
        (words.iter().any(|word| is_label(word)) && words.iter().all(is_allowed)).then_some(f64::from(count))
    })
}

/// The result of checking one amount in a total row.
pub(super) struct TotalCheck {
    pub(super) label: Detail,
    /// The total equals the sum of the rows above.
    pub(super) matches_sum: bool,
    /// The total exceeds the sum of the rows, so some cargo may be missing from the list.
    pub(super) exceeds_sum: bool,
    pub(super) is_subtotal: bool,
}

/// The running sums of a file.
#[derive(Default)]
pub(super) struct Totals {
    sums: [RunningSum; SUMMED_COLUMNS.len()],
    /// The running sums before the current container, used to check its subtotal.
    container_start: Sums,
    /// The unit last used in each column. A total row may omit the unit.
    last_units: Sums,
}

impl Totals {
    pub(super) fn start_section(&mut self) {
        self.sums.iter_mut().for_each(RunningSum::start_section);
    }

    /// Counts an additional container listed in the most recent row.
    pub(super) fn add_extra_container(&mut self, is_new: bool) {
        let [.., containers] = &mut self.sums;
        containers.add(f64::from(is_new));
    }

    pub(super) fn add(&mut self, row: &AmountRow<'_>, is_new_container: bool) {
        if is_new_container {
            self.container_start = self.sums.each_ref().map(RunningSum::sum);
        }
        for (index, (column, _)) in SUMMED_COLUMNS.into_iter().enumerate() {
            if column == Column::Container {
                self.sums[index].add(f64::from(is_new_container));
            } else if let Some((number, stated_unit, default_unit)) = row.amount(column) {
                self.last_units[index] = stated_unit.unwrap_or(default_unit);
                self.sums[index].add(number * self.last_units[index]);
            }
        }
    }

    /// Returns how many rows above add up to this row's gross mass, or else to its net mass.
    pub(super) fn rows_summing_to(&self, row: &AmountRow<'_>) -> Option<u64> {
        let mut masses = SUMMED_COLUMNS
            .iter()
            .zip(&self.sums)
            .filter(|((column, _), _)| column.is_mass());
        let ((number, stated_unit, default_unit), sum) =
            masses.find_map(|((column, _), sum)| Some((row.amount(*column)?, sum)))?;
        let unit = stated_unit.unwrap_or(default_unit);
        sum.rows_summing_to(number * unit, tolerance(Column::Gross, number) * unit)
            .filter(|count| *count > 0 && number > 0.0)
    }

    /// Returns whether the row states a number of packages that is no sum of those above.
    pub(super) fn has_other_package_count(&self, row: &AmountRow<'_>) -> bool {
        let [_, _, packages, _] = &self.sums;
        packages.sum() > 0.0
            && row
                .amount(Column::Packages)
                .is_some_and(|(count, ..)| packages.rows_summing_to(count, 0.5).is_none())
    }

    /// Compares each amount in a total row with the running sums, then starts a new section.
    pub(super) fn check(&mut self, row: &AmountRow<'_>) -> Vec<TotalCheck> {
        let text = notes::join_cells(row.cells);
        let label_unit = row.cells.iter().find_map(notes::parse_unit_note);
        let is_subtotal =
            vocabulary::mentions("word.subtotal", &text) || values::find_container_numbers(&text).next().is_some();
        let mut checks = Vec::new();
        for (index, (column, name)) in SUMMED_COLUMNS.into_iter().enumerate() {
            let amount = match column {
                Column::Container => container_count(row.cells).map(|count| (count, Some(1.0), 1.0)),
                _ => row.amount(column),
            };
            let Some((number, row_unit, default_unit)) = amount.filter(|_| self.sums[index].sum() > 0.0) else {
                continue;
            };
            let sum = &self.sums[index];
            let matches_in_unit = |unit: f64| {
                let (total, tolerance) = (number * unit, tolerance(column, number) * unit);
                // A subtotal may also start at the current container.
                sum.rows_summing_to(total, tolerance).is_some()
                    || (is_subtotal && (sum.sum() - self.container_start[index] - total).abs() <= tolerance)
            };
            let stated_unit = row_unit.or(label_unit.filter(|_| column.is_mass()));
            let units = stated_unit.map_or([default_unit, self.last_units[index]], |unit| [unit; 2]);
            let matches_sum = units.into_iter().any(matches_in_unit);
            let row_sum = Some(sum.section_sum()).filter(|sum| *sum > 0.0).unwrap_or(sum.sum());
            checks.push(TotalCheck {
                label: name(),
                matches_sum,
                exceeds_sum: !matches_sum && number * units[0] > row_sum,
                is_subtotal,
            });
        }
        self.start_section();
        checks
    }
}
