//! Compares the totals of a list with its rows. A difference suggests a lost row or a misread unit.

use csv::StringRecord;

use super::columns::{Column, among, unit, words};
use super::layout::{Header, cell};
use super::{notes, values};
use crate::decimal::{DecimalMark, plain};

/// The columns that are summed, with their labels in findings.
const SUMMED: [(Column, &str); 4] = [
    (Column::Gross, "gross mass"),
    (Column::Net, "net mass"),
    (Column::Packages, "number of packages"),
    (Column::Container, "number of containers"),
];
/// Relative tolerance between the sum of the rounded row masses and the stated total.
const MASS_TOLERANCE: f64 = 0.001;

/// One value per entry of [`SUMMED_COLUMNS`]. Masses are in grams.
type Sums = [f64; SUMMED.len()];

/// A table row. `cells` holds the raw values, so that a merged cell is counted only once.
pub(super) struct Row<'a> {
    pub(super) cells: &'a StringRecord,
    /// The cell texts with merged cells, ditto marks and number formats resolved.
    pub(super) texts: &'a [&'a str],
    pub(super) header: &'a Header,
    /// The mass unit stated in a title or footer, in grams.
    pub(super) unit: Option<f64>,
    pub(super) mark: Option<DecimalMark>,
}

impl Row<'_> {
    /// Parses the cell in `column`. Returns the number, the unit stated in this row, and the column's default unit.
    fn amount(&self, column: Column) -> Option<(f64, Option<f64>, f64)> {
        let position = |column| self.header.columns.iter().position(|(_, one)| one.column == column);
        let at = position(column).filter(|at| !cell(self.cells, *at).is_empty())?;
        let (text, own, general) = if column.is_mass() {
            let (text, of_cell) = values::split_unit(self.texts[at]);
            let of_row = position(Column::MassUnit).and_then(|at| unit(self.texts[at]));
            (
                text,
                of_cell.or(of_row),
                self.header.columns[at].1.grams.or(self.unit).unwrap_or(1e3),
            )
        } else {
            (values::without_package(self.texts[at]), None, 1.0)
        };
        let number: f64 = plain(text, self.mark).ok()?.parse().ok()?;
        (number >= 0.0 && (number * own.unwrap_or(general)).is_finite()).then_some((number, own, general))
    }
}

/// Extracts the count from a cell such as "3 containers" or "Total containers: 3".
fn container_count(row: &StringRecord) -> Option<f64> {
    let is_label = |word: &str| among("containers cntrs", word);
    row.iter().find_map(|text| {
        let words = words(text);
        let mut numbers = words.iter().filter_map(|word| word.parse::<u32>().ok());
        let only = numbers.next().filter(|_| numbers.next().is_none())?;
        let is_plain = |word: &String| {
            is_label(word)
                || values::mentions_total(word)
                || word.parse::<u32>().is_ok()
                || among("grand sub number no of", word)
        };
        (words.iter().any(|word| is_label(word)) && words.iter().all(is_plain)).then_some(f64::from(only))
    })
}

/// The result of checking one amount in a total row.
pub(super) struct Checked {
    pub(super) what: &'static str,
    /// The total equals the sum of the rows above.
    pub(super) agrees: bool,
    /// The total exceeds the sum of the rows, so some cargo may be missing from the list.
    pub(super) exceeds: bool,
    pub(super) is_subtotal: bool,
}

/// The running sums of a file.
#[derive(Default)]
pub(super) struct Totals {
    sums: Sums,
    /// The running sums at each header and total row, ascending. A total may cover all rows since any of these points.
    starts: Vec<Sums>,
    /// The running sums before the current container, used to check its subtotal.
    container_start: Sums,
    /// The unit last used in each column. A total row may omit the unit.
    units: Sums,
}

impl Totals {
    pub(super) fn start_section(&mut self) {
        self.starts.push(self.sums);
    }

    /// Counts an additional container listed in the most recent row.
    pub(super) fn add_sharer(&mut self, is_new: bool) {
        let [.., containers] = &mut self.sums;
        *containers += f64::from(is_new);
    }

    pub(super) fn add(&mut self, row: &Row<'_>, is_new_container: bool) {
        if is_new_container {
            self.container_start = self.sums;
        }
        for (at, (column, _)) in SUMMED.into_iter().enumerate() {
            if column == Column::Container {
                self.sums[at] += f64::from(is_new_container);
            } else if let Some((number, own, general)) = row.amount(column) {
                self.units[at] = own.unwrap_or(general);
                self.sums[at] += number * self.units[at];
            }
        }
    }

    /// Compares each amount in a total row with the running sums, then starts a new section.
    pub(super) fn check(&mut self, row: &Row<'_>) -> Vec<Checked> {
        let text = notes::joined(row.cells);
        let of_label = row.cells.iter().find_map(notes::unit_in);
        let is_subtotal = text.to_lowercase().contains("sub") || values::numbers_in(&text).next().is_some();
        let mut checked = Vec::new();
        for (at, (column, name)) in SUMMED.into_iter().enumerate() {
            let amount = match column {
                Column::Container => container_count(row.cells).map(|count| (count, Some(1.0), 1.0)),
                _ => row.amount(column),
            };
            let Some((number, own, general)) = amount.filter(|_| self.sums[at] > 0.0) else {
                continue;
            };
            let agrees = |unit: f64| {
                let rounding = unit * if number.fract() == 0.0 { 0.5 } else { 0.05 };
                let tolerance = if column.is_mass() {
                    rounding.max(MASS_TOLERANCE * number * unit)
                } else {
                    rounding
                };
                let start = self.sums[at] - number * unit;
                let nearest = self
                    .starts
                    .get(self.starts.partition_point(|sums| sums[at] < start - tolerance));
                let mut starts = nearest.into_iter().chain(is_subtotal.then_some(&self.container_start));
                starts.any(|sums| (sums[at] - start).abs() <= tolerance)
            };
            let stated = own.or(of_label.filter(|_| column.is_mass()));
            let units = stated.map_or([general, self.units[at]], |unit| [unit; 2]);
            let agrees = units.into_iter().any(agrees);
            let section = self.starts.last().map(|start| self.sums[at] - start[at]);
            let rows = section.filter(|sum| *sum > 0.0).unwrap_or(self.sums[at]);
            checked.push(Checked {
                what: name,
                agrees,
                exceeds: !agrees && number * units[0] > rows,
                is_subtotal,
            });
        }
        self.start_section();
        checked
    }
}
