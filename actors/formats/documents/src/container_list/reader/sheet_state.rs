//! The state carried from one row of a sheet to the next.

use std::collections::{BTreeMap, BTreeSet};

use super::check_label_count;
use super::outside::StrayReferences;
use super::row::TableRow;
use crate::container_list::columns::Column;
use crate::container_list::draft::{Field, FieldSource};
use crate::container_list::layout::{Header, cell};
use crate::container_list::values::parse_container_number;
use crate::container_list::{ListError, notes};
use crate::table::Sheet;

/// Parser state for one sheet.
#[derive(Default)]
pub(super) struct SheetState<'a> {
    /// The labelled values that apply to the next rows.
    pub(super) title_fields: Vec<Field<'a>>,
    /// Labelled values seen since the last container row.
    pub(super) pending_labels: Vec<Field<'a>>,
    /// The kinds of label seen between container rows.
    pub(super) labels_between_rows: BTreeSet<Column>,
    pub(super) free_text: Vec<Field<'a>>,
    pub(super) grams_per_unit: Option<f64>,
    /// The mass unit declared below the last container, in grams.
    pub(super) footer_unit: Option<f64>,
    /// The cells of the previous container row.
    pub(super) previous_cells: Vec<&'a str>,
    /// The entry index and last line number of the previous container row. The line is `None` once a header or note has
    /// followed, because later rows can then no longer continue that row.
    pub(super) last_entry: Option<(usize, Option<u64>)>,
    pub(super) entries: BTreeSet<usize>,
    /// Entries to which the current `title_fields` have been applied.
    pub(super) entries_with_title: BTreeSet<usize>,
    /// Caches whether a merged range covers several containers, keyed by column and first line.
    pub(super) shared_ranges: BTreeMap<(usize, u64), bool>,
    /// Number of containers in the latest container cell, if it lists several, and otherwise 0.
    pub(super) row_container_count: usize,
    /// The entries read so far from the latest container cell.
    pub(super) row_entries: Vec<usize>,
    pub(super) stray_references: StrayReferences<'a>,
    /// The label of the last total that only its sum revealed.
    pub(super) total_label: Option<&'a str>,
    /// Entries since the last "Total" row.
    pub(super) entries_since_total: Vec<usize>,
    /// Entries above the last "Total" row, except those already flagged for review because of a wrong total.
    pub(super) entries_before_total: Vec<usize>,
}

impl<'a> SheetState<'a> {
    /// Creates the state, taking the initial mass unit from notes further down the sheet, or else from a cover sheet.
    pub(super) fn new(sheet: &Sheet, headers: &[Header], cover_unit: Option<f64>) -> Self {
        let (mut units_below, mut units_between, mut in_table) = (Vec::new(), Vec::new(), false);
        for (index, (_, row)) in sheet.rows.iter().enumerate() {
            let header = headers[..headers.partition_point(|header| header.rows.start <= index)].last();
            match header.filter(|header| !header.rows.contains(&index)) {
                Some(header) if parse_container_number(cell(row, header.container_column)).is_some() => {
                    units_between.append(&mut units_below);
                    in_table = true;
                }
                Some(_) if in_table => units_below.extend(notes::default_unit(row)),
                _ => {}
            }
        }
        units_below.extend(
            sheet
                .annotations
                .floating_texts
                .iter()
                .filter_map(|text| notes::parse_unit_note(text)),
        );
        let footer_unit = notes::common_unit(units_below);
        // A unit note between containers may or may not apply to the rows above it. The unit of those rows is therefore
        // known only if the note agrees with the default unit, which is kilograms unless stated.
        let default_unit = footer_unit.or(cover_unit);
        let assumed_kilograms = (!units_between.is_empty()).then_some(1e3);
        let grams_per_unit = notes::common_unit(units_between.into_iter().chain(default_unit.or(assumed_kilograms)));
        Self {
            grams_per_unit,
            footer_unit,
            ..Self::default()
        }
    }

    /// Returns the entry of the container row that ends directly above `line`.
    pub(super) fn adjacent_entry(&self, line: u64) -> Option<usize> {
        let (entry, last) = self.last_entry?;
        last.is_some_and(|last| last + 1 >= line).then_some(entry)
    }

    /// Returns the entry that a row without a container number continues. `container_index` selects among the
    /// containers of the row above. Fails if there is no container row directly above, or if this row seems to describe
    /// a different container.
    pub(super) fn continued_entry(
        &self,
        line: u64,
        fields: &[Field<'_>],
        container_index: usize,
    ) -> Result<usize, ListError> {
        let describes_other_container = fields.iter().any(|field| {
            let is_per_container = matches!(
                field.meaning.column,
                Column::SizeType | Column::Tare | Column::Vgm | Column::GrossWithTare | Column::Bill | Column::Status
            );
            is_per_container && self.previous_cells.get(field.position.2) != Some(&field.text)
        });
        let entry = self
            .adjacent_entry(line)
            .filter(|_| !describes_other_container)
            .ok_or(ListError::Orphan(line))?;
        Ok(self.row_entries.get(container_index).copied().unwrap_or(entry))
    }

    /// Moves the labelled values since the last container into the title, replacing those with the same meaning.
    pub(super) fn update_title(&mut self) -> Result<(), ListError> {
        if !self.pending_labels.is_empty() {
            let labels: BTreeSet<Column> = self.pending_labels.iter().map(|field| field.meaning.column).collect();
            self.title_fields
                .retain(|field| !labels.contains(&field.meaning.column));
            self.title_fields.append(&mut self.pending_labels);
            check_label_count(self.title_fields.len())?;
            self.labels_between_rows
                .extend(labels.into_iter().filter(|_| self.last_entry.is_some()));
            self.entries_with_title.clear();
        }
        Ok(())
    }

    /// Records a container's row for the totals, ditto marks and continuation rows below it.
    pub(super) fn finish_row(&mut self, row: TableRow<'a>, entry: usize, source: FieldSource) {
        self.row_entries.extend((source == FieldSource::Row).then_some(entry));
        self.entries_since_total.push(entry);
        self.entries.insert(entry);
        self.last_entry = Some((entry, Some(row.last_line())));
        let mut texts = row.texts;
        if source == FieldSource::Continuation {
            let gaps = texts
                .iter_mut()
                .zip(&self.previous_cells)
                .filter(|(text, _)| text.is_empty());
            gaps.for_each(|(text, above)| *text = above);
        }
        self.previous_cells = texts;
    }
}
