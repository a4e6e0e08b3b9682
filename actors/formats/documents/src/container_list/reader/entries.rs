//! Finds the entry for a table row, and adds the row's fields to its manifest.

use portcullis_domain::detail;
use portcullis_domain::equipment::EquipmentId;
use portcullis_domain::finding::FindingCode;
use portcullis_domain::manifest::TEXT_MAX;

use super::fields::RowFields;
use super::row::TableRow;
use super::{Entry, Reader, SheetState, free_text};
use crate::container_list::columns::Column;
use crate::container_list::draft::{Field, FieldSource, ManifestDraft};
use crate::container_list::values::{self, find_container_numbers, one_line, truncate};
use crate::container_list::{CONTAINERS_MAX, ListError};
use crate::table::excerpt;

impl<'a> Reader<'a> {
    /// Finds or creates the entry for a container and reference. The reference is the house bill, or else the master
    /// bill, or else the "Reference" column.
    pub(super) fn find_or_create_entry(
        &mut self,
        id: Option<EquipmentId>,
        container_text: &str,
        line: u64,
        fields: &[Field<'_>],
        title: &[Field<'_>],
    ) -> Result<usize, ListError> {
        let next_index = self.entries.len();
        let Some(id) = id else {
            self.push_entry(Entry {
                line,
                container: Err(excerpt(container_text)),
            })?;
            return Ok(next_index);
        };
        let parse_reference = |field: &Field<'_>| match field.meaning.column {
            Column::Reference => values::is_storable_reference(field.text).then(|| one_line(field.text)),
            _ if values::parse_bills(field.text, false).all(|(_, bill)| bill.is_some()) => Some(one_line(field.text)),
            _ => values::parse_bills(field.text, false).find_map(|(part, bill)| bill.map(|_| part)),
        };
        // The title's references are parsed again for each row, so count them against the text size limit each time.
        let reference_columns = [Column::HouseBill, Column::Bill, Column::Reference];
        for field in title
            .iter()
            .filter(|field| reference_columns.contains(&field.meaning.column))
        {
            self.charge_text_budget(&[*field])?;
        }
        let reference = [fields, title].into_iter().find_map(|fields| {
            let reference_in = |column| {
                fields
                    .iter()
                    .filter(|field| field.meaning.column == column)
                    .find_map(parse_reference)
            };
            reference_columns.into_iter().find_map(reference_in)
        });
        let reference = reference.map(|text| truncate(&text, TEXT_MAX).to_owned());
        // A row with a mass but no goods or parties only states part of the container's load. If the container's only
        // entry has no goods either, the row merges into it, even if their bills differ.
        let has_goods_or_party = |field: &Field<'_>| {
            matches!(
                field.meaning.column,
                Column::Goods | Column::HsCode | Column::UnNumber | Column::Party(_)
            )
        };
        let is_mass_only_row = fields.iter().any(|field| field.meaning.column == Column::Gross)
            && !fields.iter().chain(title).any(has_goods_or_party);
        let sole_entry = self
            .entry_indices
            .get(&id)
            .filter(|existing| is_mass_only_row && existing.len() == 1)
            .and_then(|existing| existing.values().next());
        if let Some(&index) = sole_entry.filter(|index| {
            self.entries[**index]
                .container
                .as_ref()
                .is_ok_and(|(.., draft)| !draft.has_goods())
        }) {
            return Ok(index);
        }
        let entry = *self
            .entry_indices
            .entry(id.clone())
            .or_default()
            .entry(reference.clone())
            .or_insert(next_index);
        if entry == next_index {
            self.push_entry(Entry {
                line,
                container: Ok((id, reference, ManifestDraft::default())),
            })?;
        }
        Ok(entry)
    }

    fn push_entry(&mut self, entry: Entry) -> Result<(), ListError> {
        if self.entries.len() == CONTAINERS_MAX {
            let (what, limit) = ("containers", CONTAINERS_MAX);
            return Err(ListError::Limit { what, limit });
        }
        self.entries.push(entry);
        Ok(())
    }

    pub(super) fn add_row_to_entry(
        &mut self,
        state: &SheetState<'_>,
        row: &TableRow<'_>,
        (entry, container_text): (usize, &str),
        mut fields: RowFields<'a>,
        source: FieldSource,
    ) -> Result<(), ListError> {
        if let Some(draft) = self.add_fields(entry, &fields.cells, source)? {
            // Reading a labelled value must not mark the rest of its cell as read.
            let unread = fields
                .labelled
                .iter()
                .filter_map(|field| Some((field.position, draft.usage.relevance_if_unused(&field.position)?)));
            fields.unusable.extend(unread);
        }
        let notation = self.notation;
        let Some(draft) = self.add_fields(entry, &fields.labelled, FieldSource::Title)? else {
            return self.report_rejected_row(container_text, fields);
        };
        if source == FieldSource::Row && !state.entries.contains(&entry) && row.lacks_party(&fields.cells) {
            draft.add_finding(
                FindingCode::ElementMissing,
                "parties",
                detail!("list-row-without-party"),
            );
        }
        if row.has_placeholder_trader() {
            draft.add_finding(
                FindingCode::ElementMissing,
                "parties",
                detail!("list-party-placeholder"),
            );
        }
        if let Some((field, first_line)) = fields.shared_mass {
            draft.add_shared_mass(&field, first_line, &fields.cells, notation);
        }
        draft.has_merged_mass_cell |= fields.has_merged_mass_cell;
        for (position, relevance) in fields.unusable {
            draft.usage.register(position, relevance);
        }
        if row.sheet.annotations.hidden_rows.contains(&row.line) {
            draft.add_finding(FindingCode::ValueSpelling, "row", detail!("list-hidden-row-read"));
        }
        Ok(())
    }

    /// Handles a row whose container cell is invalid. That cell may still mention containers that other rows list, so
    /// the row's text is reported as unread for those containers.
    fn report_rejected_row(&mut self, container_text: &str, mut fields: RowFields<'a>) -> Result<(), ListError> {
        fields.cells.retain(|field| match field.meaning.column {
            Column::IgnoredCodes => values::has_prose(field.text),
            column => column != Column::Irrelevant,
        });
        for id in find_container_numbers(container_text) {
            let mut unread = fields.cells.iter().chain(&fields.labelled);
            unread
                .try_for_each(|field| self.defer_container_note(id.clone(), free_text(field.text, field.position)))?;
        }
        Ok(())
    }
}
