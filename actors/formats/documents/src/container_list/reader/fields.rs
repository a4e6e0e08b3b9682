//! Converts the cells of a table row into the fields of one container.

use portcullis_domain::equipment::EquipmentId;

use super::SheetState;
use super::row::{TableRow, merged_range};
use crate::container_list::columns::Column;
use crate::container_list::draft::{CellPosition, Field};
use crate::container_list::mapping::Mapping;
use crate::container_list::references::reference_field;
use crate::container_list::{notes, values};
use crate::unread::Relevance;

#[derive(Default)]
pub(super) struct RowFields<'a> {
    pub(super) cells: Vec<Field<'a>>,
    /// Values that have their own label inside a cell.
    pub(super) labelled: Vec<Field<'a>>,
    /// Cells to report as unread.
    pub(super) unusable: Vec<(CellPosition, Relevance)>,
    /// A gross mass that several containers share, and the first line of its cell.
    pub(super) shared_mass: Option<(Field<'a>, u64)>,
    /// Whether the gross mass is in a merged cell that spans several rows of this container.
    pub(super) has_merged_mass_cell: bool,
}

impl<'a> RowFields<'a> {
    pub(super) fn read(
        state: &mut SheetState<'_>,
        row: &TableRow<'a>,
        id: Option<&EquipmentId>,
        mapping: &Mapping,
    ) -> Self {
        let mut fields = Self::default();
        for (column, text) in row
            .texts
            .iter()
            .copied()
            .enumerate()
            .filter(|(_, text)| !text.is_empty())
        {
            let (header, mut meaning) = row.column_header(column);
            meaning.grams_per_unit = meaning.grams_per_unit.or(state.grams_per_unit);
            let field = Field {
                meaning,
                header,
                text,
                position: row.cell_position(column),
            };
            if meaning.column == Column::Gross && state.row_container_count > 1 {
                fields.shared_mass.get_or_insert((field, row.line));
            }
            if let Some(relevance) = unusable_relevance(field, state.row_container_count) {
                fields.unusable.push((field.position, relevance));
                continue;
            }
            if let Some((first, last)) =
                merged_range(row.sheet, row.line, column).filter(|_| is_additive(meaning.column))
            {
                let is_shared = *state
                    .shared_ranges
                    .entry((column, first))
                    .or_insert_with(|| row.spans_other_container(first, last, id));
                if is_shared {
                    if meaning.column == Column::Gross {
                        fields.shared_mass.get_or_insert((field, first));
                    }
                    fields.add_shared_quantity(field);
                    continue;
                }
                fields.has_merged_mass_cell |= meaning.column == Column::Gross;
                // A merged quantity counts only in its first row.
                if first < row.line {
                    continue;
                }
            }
            fields.add_cell(field, row, mapping);
        }
        fields
    }

    /// Handles a quantity whose merged cell spans several containers and so cannot be assigned to one. Reports the cell
    /// as unused, but keeps any reference number in it for screening.
    fn add_shared_quantity(&mut self, field: Field<'a>) {
        let Field {
            header, text, position, ..
        } = field;
        self.unusable.push((position, Relevance::of_unknown_field(text)));
        self.cells
            .extend(reference_field(header, text, position).filter(|_| !values::is_amount(text)));
    }

    /// Adds a cell, splitting off the labelled values inside it.
    fn add_cell(&mut self, mut field: Field<'a>, row: &TableRow<'_>, mapping: &Mapping) {
        let column = field.meaning.column;
        if column == Column::Goods || (row.omits_container && column.is_screened()) {
            let (rest, found, is_unambiguous) = notes::split_labelled_lines(field, mapping);
            field.text = rest;
            self.labelled.extend(found);
            self.unusable
                .extend((!is_unambiguous).then_some((field.position, Relevance::Text)));
        }
        self.cells.extend((!field.text.is_empty()).then_some(field));
    }
}

fn is_additive(column: Column) -> bool {
    matches!(column, Column::Gross | Column::Net | Column::Packages)
}

/// Returns the relevance with which to report an unusable cell, or `None` if the cell is usable. A cell is unusable if
/// it holds a formula error, or a quantity that several containers in the row share.
fn unusable_relevance(field: Field<'_>, container_count: usize) -> Option<Relevance> {
    let column = field.meaning.column;
    // A status or mass is parsed anyway, so that its finding quotes the error.
    let is_parsed = column.is_mass() || matches!(column, Column::Container | Column::MassUnit | Column::Status);
    if values::is_formula_error(field.text) && !is_parsed {
        let is_screened = column.is_screened() || matches!(column, Column::Bill | Column::HouseBill);
        return Some(if is_screened { Relevance::Text } else { Relevance::Value });
    }
    let is_shared = container_count > 1
        && column != Column::BillMass
        && (is_additive(column) || column.is_mass())
        && values::is_amount(field.text);
    is_shared.then_some(Relevance::Value)
}
