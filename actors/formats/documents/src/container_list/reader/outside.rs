//! Assigns pictures and stray references to the containers they may apply to. A stray reference is a number that has no
//! recognised column or label.

use std::collections::{BTreeMap, BTreeSet};
use std::mem::take;

use csv::StringRecord;
use portcullis_domain::detail;
use portcullis_domain::detail::Detail;
use portcullis_domain::equipment::EquipmentId;

use super::Reader;
use crate::container_list::ListError;
use crate::container_list::columns::Column;
use crate::container_list::draft::{Field, FieldSource};
use crate::container_list::layout::{Header, non_empty_cells};
use crate::container_list::references::{DEFAULT_LABEL, reference_field};
use crate::container_list::values::{self, is_boilerplate};
use crate::multi_value::digit_count;
use crate::table::Sheet;

/// Maximum number of stray references added to a container at once.
const STRAYS_MAX: usize = 100;
/// On a sheet without a table, only a picture that ends above this line can be a logo.
const COVER_LOGO_END_LINE: u64 = 10;

/// The stray references collected from one sheet.
#[derive(Default)]
pub(super) struct StrayReferences<'a> {
    /// References that apply to every container on the sheet.
    sheet_wide: Vec<Field<'a>>,
    /// References found since the last container row. If more containers follow, it is unclear whether these references
    /// belong to the containers above or below them.
    pub(super) pending: Vec<Field<'a>>,
    /// The references directly above the current group.
    group_heading: Vec<Field<'a>>,
    /// The entries of the current group: a run of container rows with no stray reference between them.
    group_entries: BTreeSet<usize>,
    /// Values that look like container numbers. If such a value matches no listed container, it may be a bill of
    /// lading.
    pub(super) container_like: Vec<(EquipmentId, Field<'a>)>,
}

/// Returns the cells of a row that may contain references and are not in `parsed`. `header` belongs to the table above.
pub(super) fn row_references<'a>(
    (sheet, line): (usize, u64),
    row: &'a StringRecord,
    header: Option<&'a Header>,
    parsed: &[Field<'_>],
) -> Vec<Field<'a>> {
    let is_total = row.iter().any(values::mentions_total);
    let (mut label, mut strays) = (None, Vec::new());
    for (index, text) in non_empty_cells(row) {
        let column = header.and_then(|header| header.columns.get(index));
        let is_summed =
            column.is_some_and(|(_, meaning)| meaning.column.is_mass() || meaning.column == Column::Packages);
        let is_sum = is_total && is_summed && values::is_amount(text);
        if !is_sum && parsed.binary_search_by_key(&index, |field| field.position.2).is_err() {
            let label = label.or(column.map(|(name, _)| name.as_str()));
            strays.extend(reference_field(
                label.unwrap_or(DEFAULT_LABEL),
                text,
                (sheet, line, index),
            ));
        }
        label = Some(text)
            .filter(|text| !is_boilerplate(text) || text.ends_with(':'))
            .or(label);
    }
    strays
}

/// Returns possible references in a sheet's name, headers, comments and text boxes.
pub(super) fn metadata_references<'a>(sheet_index: usize, sheet: &'a Sheet, headers: &[Header]) -> Vec<Field<'a>> {
    let rows = headers.iter().flat_map(|header| &sheet.rows[header.rows.clone()]);
    // Require four digits, to exclude names such as "Sheet1" and "Address2".
    let names = rows
        .flat_map(|(_, row)| row)
        .chain([sheet.name.as_str()])
        .filter(|name| digit_count(name) >= 4);
    let comments = sheet.annotations.cell_notes.values().filter(|_| headers.is_empty());
    let texts = sheet
        .annotations
        .floating_texts
        .iter()
        .chain(comments)
        .map(String::as_str);
    let distinct = BTreeSet::from_iter(names.chain(texts.filter(|text| is_boilerplate(text))));
    distinct
        .into_iter()
        .filter_map(|text| reference_field(DEFAULT_LABEL, text, (sheet_index, 0, usize::MAX)))
        .collect()
}

impl<'a> Reader<'a> {
    /// Requires an officer to read the original before these containers are released.
    pub(super) fn require_review(&mut self, entries: impl IntoIterator<Item = usize>, field: &str, detail: &Detail) {
        for entry in entries {
            if let Ok((.., draft)) = &mut self.entries[entry].container {
                draft.require_review(field, detail.clone());
            }
        }
    }

    pub(super) fn add_stray_references(&mut self, entry: usize, strays: &[Field<'_>]) -> Result<(), ListError> {
        if strays.len() > STRAYS_MAX {
            self.require_review([entry], "references", &detail!("list-too-many-stray-references"));
            return Ok(());
        }
        self.add_fields(entry, strays, FieldSource::Title).map(drop)
    }

    /// Adds an entry to the current group of containers. If references are pending, the entry starts a new group, and
    /// those references apply to both the previous group and the new one. References above the first container apply to
    /// the whole sheet.
    pub(super) fn join_group(&mut self, strays: &mut StrayReferences<'a>, entry: usize) -> Result<(), ListError> {
        if strays.group_entries.is_empty() {
            strays.sheet_wide.append(&mut strays.pending);
        } else if !strays.pending.is_empty() {
            strays.group_heading = take(&mut strays.pending);
            for entry_above in take(&mut strays.group_entries) {
                self.add_stray_references(entry_above, &strays.group_heading)?;
            }
        }
        if strays.group_entries.insert(entry) {
            self.add_stray_references(entry, &strays.group_heading)?;
        }
        Ok(())
    }

    /// Returns the references that apply to every container on a fully read sheet.
    pub(super) fn sheet_wide_references(&self, strays: StrayReferences<'a>) -> Vec<Field<'a>> {
        let unlisted = strays
            .container_like
            .into_iter()
            .filter(|(id, _)| !self.entry_indices.contains_key(id));
        unlisted
            .map(|(_, field)| field)
            .chain(strays.sheet_wide)
            .chain(strays.pending)
            .collect()
    }

    /// Requires a review for every picture except logos. A picture inside a table affects the containers in its rows,
    /// and any other affects `all_entries`.
    pub(super) fn flag_pictures(
        &mut self,
        sheet: &Sheet,
        header: Option<&Header>,
        entries_by_line: &BTreeMap<u64, Vec<usize>>,
        all_entries: impl IntoIterator<Item = usize>,
    ) {
        let logo_end_line = header.map_or(if sheet.rows.is_empty() { 0 } else { COVER_LOGO_END_LINE }, |header| {
            header.line
        });
        let pictures = sheet
            .annotations
            .pictures
            .iter()
            .filter(|picture| !picture.is_logo_above(logo_end_line));
        let (field, mut first_unflagged_line) = (format!("sheet {}", sheet.number), 0);
        let detail = detail!("list-picture-unscreened");
        for (first, last) in BTreeSet::from_iter(pictures.map(|picture| picture.lines())) {
            if !entries_by_line.contains_key(&first) {
                return self.require_review(all_entries, &field, &detail);
            }
            let rows = entries_by_line
                .range(first.max(first_unflagged_line)..)
                .take_while(|(line, _)| **line <= last);
            self.require_review(rows.flat_map(|(_, entries)| entries).copied(), &field, &detail);
            first_unflagged_line = first_unflagged_line.max(last.saturating_add(1));
        }
    }
}
