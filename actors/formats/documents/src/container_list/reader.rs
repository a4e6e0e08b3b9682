//! Iterates over the rows of every sheet and assigns each cell to the containers it applies to.

mod cover;
mod entries;
mod fields;
mod outside;
mod row;
mod sheet_state;
mod table;

use std::collections::{BTreeMap, BTreeSet};

use csv::StringRecord;
use portcullis_domain::detail;
use portcullis_domain::equipment::EquipmentId;
use portcullis_domain::finding::Finding;
use portcullis_domain::manifest::{PartyRole, TEXT_MAX};

use self::outside::{metadata_references, row_references};
use self::row::TableRow;
use self::sheet_state::SheetState;
use super::columns::{Column, ColumnMeaning};
use super::draft::{CellPosition, Field, FieldSource, ManifestDraft, Notation};
use super::layout::{Header, non_empty_cells};
use super::mapping::Mapping;
use super::references::{DEFAULT_LABEL, reference_field};
use super::totals::Totals;
use super::values::{self, find_container_numbers, is_boilerplate, mentions_total, one_line, truncate};
use super::{ListError, notes};
use crate::table::Sheet;
use crate::unread::{Relevance, UsageTracker};

/// Limit on the total text copied into manifests. Merged cells and titles count once per container.
const TEXT_BYTES_MAX: usize = 128 << 20;
/// Bytes that each cell counts towards `TEXT_BYTES_MAX`, in addition to its text.
const FIELD_OVERHEAD_BYTES: usize = 32;
/// Maximum number of free-text cells per sheet that are screened as names. Any excess is reported as unread.
const FREE_TEXTS_MAX: usize = 20;
/// Maximum number of labelled values outside a table that apply to a container at once.
const LABELS_MAX: usize = 1_000;
/// Maximum number of notes about specific containers, counted once per container.
const CONTAINER_NOTES_MAX: usize = 500_000;

/// A manifest, or a row with no valid container number.
pub(super) struct Entry {
    pub(super) line: u64,
    /// The container number, the document reference and the draft manifest, or else the text of the invalid number.
    pub(super) container: Result<(EquipmentId, Option<String>, ManifestDraft), String>,
}

pub(super) struct Reader<'a> {
    pub(super) entries: Vec<Entry>,
    /// Unused cells to report for the file as a whole. Some are also reported for individual containers.
    pub(super) usage: UsageTracker<CellPosition>,
    pub(super) names: BTreeSet<String>,
    pub(super) total_mismatches: Vec<Finding>,
    totals: Totals,
    mapping: &'a Mapping,
    notation: Notation,
    /// Indices into `entries`, by container number and then by document reference.
    entry_indices: BTreeMap<EquipmentId, BTreeMap<Option<String>, usize>>,
    /// Notes about specific containers, deferred because the container may be listed later. A note with the meaning
    /// `Column::Remarks` is screened. Other notes supply references or are reported as unread.
    container_notes: Vec<(EquipmentId, Field<'a>)>,
    text_bytes: usize,
    /// Total size of all references and extra goods items.
    derived_bytes: usize,
}

fn free_text<'a>(text: &'a str, position: CellPosition) -> Field<'a> {
    Field {
        meaning: ColumnMeaning::UNKNOWN,
        header: "",
        text,
        position,
    }
}

fn check_label_count(count: usize) -> Result<(), ListError> {
    let (what, limit) = ("labelled values in titles, footers or a cover sheet", LABELS_MAX);
    (count <= limit).then_some(()).ok_or(ListError::Limit { what, limit })
}

impl<'a> Reader<'a> {
    pub(super) fn new(mapping: &'a Mapping, notation: Notation) -> Self {
        Self {
            entries: Vec::new(),
            usage: UsageTracker::default(),
            names: BTreeSet::new(),
            total_mismatches: Vec::new(),
            totals: Totals::default(),
            mapping,
            notation,
            entry_indices: BTreeMap::new(),
            container_notes: Vec::new(),
            text_bytes: 0,
            derived_bytes: 0,
        }
    }

    fn charge_text_budget(&mut self, fields: &[Field<'_>]) -> Result<(), ListError> {
        self.text_bytes += fields
            .iter()
            .map(|field| field.text.len() + FIELD_OVERHEAD_BYTES)
            .sum::<usize>();
        if self.text_bytes > TEXT_BYTES_MAX {
            let what = "bytes of text, counting merged cells and titles for each container";
            return Err(ListError::Limit {
                what,
                limit: TEXT_BYTES_MAX,
            });
        }
        Ok(())
    }

    /// Defers a note about a container until all containers are known.
    fn defer_container_note(&mut self, id: EquipmentId, field: Field<'a>) -> Result<(), ListError> {
        if self.container_notes.len() >= CONTAINER_NOTES_MAX {
            let (what, limit) = (
                "notes about containers, counting each for every container that it names",
                CONTAINER_NOTES_MAX,
            );
            return Err(ListError::Limit { what, limit });
        }
        self.container_notes.push((id, field));
        self.charge_text_budget(&[field])
    }

    /// Adds fields to an entry's draft and returns the draft, or `None` if the entry has no valid container number.
    fn add_fields(
        &mut self,
        entry: usize,
        fields: &[Field<'_>],
        source: FieldSource,
    ) -> Result<Option<&mut ManifestDraft>, ListError> {
        self.charge_text_budget(fields)?;
        let Ok((.., draft)) = &mut self.entries[entry].container else {
            return Ok(None);
        };
        if !fields.is_empty() {
            let before = draft.derived_bytes();
            draft.add_fields(fields, source, self.notation)?;
            self.derived_bytes += draft.derived_bytes() - before;
        }
        if self.derived_bytes > TEXT_BYTES_MAX {
            let (what, limit) = (
                "bytes of references and codes, counted for each container",
                TEXT_BYTES_MAX,
            );
            return Err(ListError::Limit { what, limit });
        }
        Ok(Some(draft))
    }

    /// Collects text that may contain names, so that it can be found for erasure.
    fn collect_names(&mut self, fields: &[Field<'_>]) {
        use Column::{Address, Bill, HouseBill, IgnoredCodes, Irrelevant, Party, Reference, Remarks, Unknown};
        for field in fields {
            let column = field.meaning.column;
            if matches!(column, Party(_))
                || (matches!(column, Bill | HouseBill | Reference) && !values::is_storable_reference(field.text))
                || (matches!(column, Address(_) | Remarks | Unknown | Irrelevant | IgnoredCodes)
                    && field.text.contains(char::is_alphabetic))
            {
                self.names.insert(one_line(truncate(field.text, TEXT_MAX)));
            }
        }
    }

    /// Reads a sheet that contains tables. `cover_grams_per_unit` is the default mass unit from the cover sheets.
    pub(super) fn read_table_sheet(
        &mut self,
        sheet_index: usize,
        sheet: &'a Sheet,
        headers: &'a [Header],
        cover_grams_per_unit: Option<f64>,
    ) -> Result<(), ListError> {
        let (mut state, mut entries_by_line) = (
            SheetState::new(sheet, headers, cover_grams_per_unit),
            BTreeMap::<u64, Vec<usize>>::new(),
        );
        // Entries are large, so growing the list step by step would copy megabytes.
        self.entries.reserve(sheet.rows.len());
        for (position, (line, row)) in sheet.rows.iter().enumerate() {
            match headers[..headers.partition_point(|header| header.rows.start <= position)].last() {
                Some(header) if header.rows.contains(&position) => {
                    self.totals.start_section();
                    state.previous_cells.clear();
                    state.last_entry = state.last_entry.map(|(entry, _)| (entry, None));
                }
                Some(header) => {
                    let mut container_index = 0;
                    while container_index == 0 || container_index < state.row_container_count {
                        let resolved = TableRow::resolve(&state, sheet_index, sheet, header, position)?;
                        let Some(entry) = self.read_row(&mut state, resolved, container_index)? else {
                            break;
                        };
                        entries_by_line.entry(*line).or_default().push(entry);
                        container_index += 1;
                    }
                }
                None => self.read_note(&mut state, sheet_index, *line, row, None)?,
            }
        }
        for ((line, column), text) in &sheet.annotations.cell_notes {
            let position = (sheet_index, *line, *column);
            match entries_by_line.get(line) {
                Some(entries) => {
                    self.collect_names(&[free_text(text, position)]);
                    for entry in entries {
                        if let Some(draft) = self.add_fields(
                            *entry,
                            reference_field("", text, position).as_slice(),
                            FieldSource::Title,
                        )? {
                            draft.usage.register(position, Relevance::Text);
                        }
                    }
                }
                None if text.is_empty() => self.usage.register(position, Relevance::Value),
                None if is_boilerplate(text) => {
                    state
                        .stray_references
                        .pending
                        .extend(reference_field(DEFAULT_LABEL, text, position))
                }
                None => state.free_text.push(free_text(text, position)),
            }
        }
        state.free_text.extend(
            sheet
                .annotations
                .floating_texts
                .iter()
                .enumerate()
                .map(|(position, text)| free_text(text, (sheet_index, 0, position))),
        );
        state.free_text.retain(|field| !is_boilerplate(field.text));
        if let Some(field) = state
            .pending_labels
            .iter()
            .find(|field| state.labels_between_rows.contains(&field.meaning.column))
        {
            let reason = detail!("reader-phrase-label-unclear").to_phrase();
            return Err(ListError::layout(sheet, field.position.1, reason));
        }
        self.collect_names(&state.free_text);
        // Screen a limited amount of free text as party names.
        for field in state.free_text.iter_mut().take(FREE_TEXTS_MAX) {
            field.meaning = ColumnMeaning::new(Column::Party(PartyRole::Other));
        }
        state.free_text.truncate(2 * FREE_TEXTS_MAX);
        self.flag_pictures(sheet, headers.first(), &entries_by_line, state.entries.iter().copied());
        let mut stray_references = self.sheet_wide_references(state.stray_references);
        stray_references.extend(metadata_references(sheet_index, sheet, headers));
        self.collect_names(&stray_references);
        for entry in state.entries {
            self.add_stray_references(entry, &stray_references)?;
            self.add_fields(entry, &state.pending_labels, FieldSource::Title)?;
            self.add_fields(entry, &state.free_text, FieldSource::Title)?;
        }
        Ok(())
    }

    /// Reads a row that is not part of a table.
    fn read_note(
        &mut self,
        state: &mut SheetState<'a>,
        sheet: usize,
        line: u64,
        row: &'a StringRecord,
        header: Option<&'a Header>,
    ) -> Result<(), ListError> {
        state.last_entry = state.last_entry.map(|(entry, _)| (entry, None));
        let text = notes::join_cells(row);
        if let Some(unit) =
            notes::parse_unit_note(&text).filter(|_| state.last_entry.is_none() || !mentions_total(&text))
        {
            state.grams_per_unit = notes::common_unit(state.footer_unit.into_iter().chain([unit]));
        }
        let fields = notes::parse_fields(sheet, line, row, self.mapping);
        self.collect_names(&fields);
        let mentioned_ids: Vec<_> = non_empty_cells(row)
            .flat_map(|(_, text)| find_container_numbers(text))
            .collect();
        for field in row_references((sheet, line), row, header, &fields) {
            state
                .stray_references
                .pending
                .extend(mentioned_ids.is_empty().then_some(field));
            mentioned_ids
                .iter()
                .try_for_each(|id| self.defer_container_note(id.clone(), field))?;
            state
                .stray_references
                .container_like
                .extend(find_container_numbers(field.text).map(|id| (id, field)));
        }
        for mut field in fields {
            let is_free_text = field.meaning.column == Column::Unknown;
            if is_free_text && !mentioned_ids.is_empty() {
                if let Some(stray) = reference_field("", field.text, field.position) {
                    state
                        .stray_references
                        .container_like
                        .extend(find_container_numbers(field.text).map(|id| (id, stray)));
                }
                field.meaning = ColumnMeaning::new(Column::Remarks);
                mentioned_ids
                    .iter()
                    .try_for_each(|id| self.defer_container_note(id.clone(), field))?;
            } else if is_free_text {
                state.free_text.push(field);
            } else {
                state.pending_labels.push(field);
            }
        }
        for (column, _) in non_empty_cells(row).filter(|(_, text)| find_container_numbers(text).next().is_some()) {
            self.usage.register((sheet, line, column), Relevance::Value);
        }
        check_label_count(state.pending_labels.len())
    }

    /// Requires a review of masses that have no unit and are implausible as kilograms. Checks the total over all of a
    /// container's manifests, because one manifest's part of the cargo may really weigh only a few kilograms.
    pub(super) fn check_mass_units(&mut self) {
        for (_, entries) in self.entry_indices.iter().filter(|(id, _)| !id.is_for_bill()) {
            let drafts = entries
                .values()
                .filter_map(|entry| self.entries[*entry].container.as_ref().ok());
            let total_g = drafts.map(|(.., draft)| draft.listed_mass_g()).sum();
            for entry in entries.values() {
                if let Ok((.., draft)) = &mut self.entries[*entry].container {
                    draft.check_mass_unit(total_g);
                }
            }
        }
    }

    /// Applies the deferred notes. Call after all containers are known.
    pub(super) fn apply_container_notes(&mut self) -> Result<(), ListError> {
        for (id, field) in std::mem::take(&mut self.container_notes) {
            let entries = Vec::from_iter(
                self.entry_indices
                    .get(&id)
                    .into_iter()
                    .flat_map(BTreeMap::values)
                    .copied(),
            );
            for entry in entries {
                self.add_fields(entry, &[field], FieldSource::Title)?;
            }
        }
        Ok(())
    }
}
