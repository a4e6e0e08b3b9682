//! Reads cover sheets, hidden sheets and other sheets without a table.

use std::collections::{BTreeMap, BTreeSet};

use csv::StringRecord;
use portcullis_domain::equipment::EquipmentId;

use super::outside::{metadata_references, row_references};
use super::{FREE_TEXTS_MAX, Reader, check_label_count, free_text};
use crate::container_list::columns::Column;
use crate::container_list::draft::{Field, FieldSource};
use crate::container_list::layout::non_empty_cells;
use crate::container_list::references::reference_field;
use crate::container_list::values::{find_container_numbers, is_boilerplate, parse_container_number};
use crate::container_list::{ListError, notes};
use crate::table::Sheet;

impl<'a> Reader<'a> {
    /// Reads a sheet that is hidden or has no table.
    ///
    /// A row applies to the containers that it mentions. If it mentions none, it applies to all containers mentioned on
    /// the sheet. If the sheet mentions none either, it applies to every container in the file. Labelled values such as
    /// `Shipper: X` are parsed only on a visible cover sheet.
    pub(in crate::container_list) fn read_auxiliary_sheet(
        &mut self,
        sheet_index: usize,
        sheet: &'a Sheet,
    ) -> Result<(), ListError> {
        let mapping = self.mapping;
        let containers_in = |row: &'a StringRecord| {
            // A bill of lading number can look like a container number.
            let label = non_empty_cells(row)
                .next()
                .and_then(|(_, text)| mapping.meaning(text.split(':').next()?));
            let is_bill = non_empty_cells(row).count() <= 2
                && label.is_some_and(|meaning| matches!(meaning.column, Column::Bill | Column::HouseBill));
            non_empty_cells(row)
                .filter(move |_| !is_bill)
                .flat_map(|(_, text)| find_container_numbers(text))
        };
        let mut references = metadata_references(sheet_index, sheet, &[]);
        let sheet_containers: BTreeSet<EquipmentId> =
            sheet.rows.iter().flat_map(|(_, row)| containers_in(row)).collect();
        let comments = sheet
            .annotations
            .cell_notes
            .iter()
            .map(|((line, column), text)| free_text(text, (sheet_index, *line, *column)));
        let texts = sheet
            .annotations
            .floating_texts
            .iter()
            .enumerate()
            .map(|(index, text)| free_text(text, (sheet_index, 0, index)));
        let mut shared_text: Vec<Field<'a>> = comments
            .chain(texts)
            .filter(|field| !is_boilerplate(field.text))
            .collect();
        let mut labelled = Vec::new();
        for (line, row) in &sheet.rows {
            let cells = Vec::from_iter(
                non_empty_cells(row).map(|(column, text)| free_text(text, (sheet_index, *line, column))),
            );
            self.collect_names(&cells);
            let ids: Vec<_> = containers_in(row).collect();
            let is_text =
                |field: &Field<'_>| !is_boilerplate(field.text) && !notes::is_header_text(field.text, mapping);
            let is_cover_row = !sheet.hidden
                && sheet_containers.is_empty()
                && cells.len() <= 2 * row.as_slice().matches(':').count().max(1);
            if is_cover_row {
                let fields = notes::parse_fields(sheet_index, *line, row, self.mapping);
                references.extend(row_references((sheet_index, *line), row, None, &fields));
                let (unknown, known): (Vec<_>, Vec<_>) = fields
                    .into_iter()
                    .partition(|field| field.meaning.column == Column::Unknown);
                self.collect_names(&known);
                shared_text.extend(unknown);
                labelled.extend(known);
                check_label_count(labelled.len())?;
                continue;
            }
            let text = cells.iter().copied().find(is_text);
            for field in cells
                .iter()
                .filter_map(|cell| reference_field("", cell.text, cell.position))
            {
                references.extend(ids.is_empty().then_some(field));
                let cell_id = parse_container_number(field.text);
                ids.iter()
                    .filter(|id| cell_id.as_ref() != Some(*id))
                    .try_for_each(|id| self.defer_container_note(id.clone(), field))?;
            }
            if let Some(text) = text {
                shared_text.extend(ids.is_empty().then_some(text));
                ids.into_iter().try_for_each(|id| self.defer_container_note(id, text))?;
            }
        }
        shared_text.truncate(FREE_TEXTS_MAX);
        let affected_entries: Vec<usize> = match sheet_containers.is_empty() {
            true => (0..self.entries.len()).collect(),
            false => sheet_containers
                .iter()
                .filter_map(|id| self.entry_indices.get(id))
                .flat_map(BTreeMap::values)
                .copied()
                .collect(),
        };
        // A single number that matches no listed container may be a bill of lading.
        if affected_entries.is_empty() && sheet_containers.len() == 1 {
            let rows = sheet
                .rows
                .iter()
                .filter(|(_, row)| containers_in(row).next().is_some() && non_empty_cells(row).count() == 1);
            let possible_bills =
                Vec::from_iter(rows.flat_map(|(line, row)| row_references((sheet_index, *line), row, None, &[])));
            (0..self.entries.len()).try_for_each(|entry| self.add_stray_references(entry, &possible_bills))?;
        }
        self.flag_pictures(sheet, None, &BTreeMap::new(), affected_entries.iter().copied());
        for entry in affected_entries {
            self.add_stray_references(entry, &references)?;
            self.add_fields(entry, &labelled, FieldSource::Title)?;
            self.add_fields(entry, &shared_text, FieldSource::Title)?;
        }
        Ok(())
    }
}
