//! Converts the cells of a table row into the fields of one container.

use portcullis_domain::equipment::EquipmentId;

use super::Walk;
use super::row::{TableRow, merged};
use crate::container_list::columns::Column;
use crate::container_list::draft::{At, Field};
use crate::container_list::mapping::Mapping;
use crate::container_list::references::stray;
use crate::container_list::{notes, values};
use crate::unread::Relevance;

#[derive(Default)]
pub(super) struct RowFields<'a> {
    pub(super) cells: Vec<Field<'a>>,
    /// Values that have their own label inside a cell.
    pub(super) labelled: Vec<Field<'a>>,
    /// Cells to report as unread.
    pub(super) unusable: Vec<(At, Relevance)>,
    /// The gross mass is merged over several rows of this container.
    pub(super) shared_mass: bool,
}

impl<'a> RowFields<'a> {
    pub(super) fn read(walk: &mut Walk<'_>, row: &TableRow<'a>, id: Option<&EquipmentId>, mapping: &Mapping) -> Self {
        let mut fields = Self::default();
        for (column, text) in row
            .texts
            .iter()
            .copied()
            .enumerate()
            .filter(|(_, text)| !text.is_empty())
        {
            let (header, mut meaning) = row.heading(column);
            meaning.grams = meaning.grams.or(walk.unit);
            let field = Field {
                meaning,
                header,
                text,
                at: row.location(column),
            };
            if let Some(relevance) = unusable_relevance(field, walk.sharers) {
                fields.unusable.push((field.at, relevance));
                continue;
            }
            if let Some((first, last)) = merged(row.sheet, row.line, column).filter(|_| is_additive(meaning.column)) {
                let is_shared = *walk
                    .shared
                    .entry((column, first))
                    .or_insert_with(|| row.spans_other_container(first, last, id));
                if is_shared {
                    fields.add_shared_quantity(field);
                    continue;
                }
                fields.shared_mass |= meaning.column == Column::Gross;
                // A merged quantity counts only in its first row.
                if first < row.line {
                    continue;
                }
            }
            fields.add_cell(field, row, mapping);
        }
        fields
    }

    /// Reports a quantity that is merged over several containers as unread, and keeps any reference in it.
    fn add_shared_quantity(&mut self, field: Field<'a>) {
        let Field { header, text, at, .. } = field;
        self.unusable.push((at, Relevance::of_unknown(text)));
        self.cells
            .extend(stray(header, text, at).filter(|_| !values::is_amount(text)));
    }

    /// Adds a cell, splitting off the labelled values inside it.
    fn add_cell(&mut self, mut field: Field<'a>, row: &TableRow<'_>, mapping: &Mapping) {
        let column = field.meaning.column;
        if column == Column::Goods || (row.omits_container && column.is_screened()) {
            let (rest, found, is_clear) = notes::labelled(field, mapping);
            field.text = rest;
            self.labelled.extend(found);
            self.unusable.extend((!is_clear).then_some((field.at, Relevance::Text)));
        }
        self.cells.extend((!field.text.is_empty()).then_some(field));
    }
}

fn is_additive(column: Column) -> bool {
    matches!(column, Column::Gross | Column::Net | Column::Packages)
}

/// Returns how to report a spreadsheet error, or a quantity in a row with several containers. `None` for other cells.
fn unusable_relevance(field: Field<'_>, container_count: usize) -> Option<Relevance> {
    let column = field.meaning.column;
    if values::is_error(field.text) && !matches!(column, Column::Container | Column::MassUnit) {
        let may_name = column.is_screened();
        return Some(if may_name { Relevance::Text } else { Relevance::Value });
    }
    let is_shared = container_count > 1 && (is_additive(column) || column.is_mass()) && values::is_amount(field.text);
    is_shared.then_some(Relevance::Value)
}
