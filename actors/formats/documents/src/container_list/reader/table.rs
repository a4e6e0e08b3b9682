//! Reads each table row as a total, a note or a container's data.

use portcullis_domain::detail;
use portcullis_domain::equipment::EquipmentId;
use portcullis_domain::finding::{Finding, FindingCode};

use super::fields::RowFields;
use super::row::TableRow;
use super::{Reader, SheetState, check_label_count};
use crate::container_list::draft::FieldSource;
use crate::container_list::layout::non_empty_cells;
use crate::container_list::values::parse_container_number;
use crate::container_list::{ListError, totals};
use crate::multi_value;
use crate::table::Sheet;
use crate::unread::Relevance;

/// Maximum number of findings about mismatched totals.
const TOTAL_MISMATCHES_MAX: usize = 5;

impl<'a> Reader<'a> {
    /// Reads a table row for one container. A row may list several containers, and `container_index` selects among
    /// them. Returns the entry index, or `None` for a note or total.
    pub(super) fn read_row(
        &mut self,
        state: &mut SheetState<'a>,
        row: TableRow<'a>,
        container_index: usize,
    ) -> Result<Option<usize>, ListError> {
        row.check_container_formula()?;
        let ids = multi_value::split_container_parts(row.container_text()).unwrap_or_default();
        let (id, container_text) = match ids.get(container_index) {
            Some(Ok(id)) => (Some(id.clone()), row.container_text()),
            Some(Err(fragment)) => (None, fragment.as_str()),
            None => (parse_container_number(row.container_text()), row.container_text()),
        };
        let is_new_container = id.as_ref().is_some_and(|id| !self.entry_indices.contains_key(id));
        let id = id.or_else(|| row.bill_without_container().as_ref().map(EquipmentId::for_bill));
        let is_total = row.is_total(state, is_new_container)
            || (id.is_none() && container_index == 0 && self.is_total_by_sum(state, &row));
        if is_total || (id.is_none() && row.is_note(state, self.mapping)) {
            self.read_note_row(state, &row, is_total)?;
            return Ok(None);
        }
        row.check_width(id.is_some())?;
        let amounts = self.amounts(&row, state.grams_per_unit);
        let equals_sum = row.omits_container && container_index == 0 && self.totals.rows_summing_to(&amounts).is_some();
        let may_be_total =
            equals_sum && !self.totals.has_other_package_count(&amounts) && row.may_have_total_label(state);
        match container_index {
            0 => self.totals.add(&amounts, is_new_container),
            _ => self.totals.add_extra_container(is_new_container),
        }
        if container_index == 0 && !container_text.is_empty() {
            state.row_container_count = ids.len();
            state.row_entries.clear();
        }

        let fields = RowFields::read(state, &row, id.as_ref(), self.mapping);
        check_label_count(fields.labelled.len())?;
        self.collect_names(&fields.cells);
        self.collect_names(&fields.labelled);

        let (entry, source) = if container_text.is_empty() {
            (
                state.continued_entry(row.line, &fields.cells, container_index)?,
                FieldSource::Continuation,
            )
        } else {
            state.update_title()?;
            (
                self.find_or_create_entry(id, container_text, row.line, &fields.cells, &state.title_fields)?,
                FieldSource::Row,
            )
        };
        if equals_sum && let Ok((.., draft)) = &mut self.entries[entry].container {
            let detail = detail!("list-sum-read-as-cargo", line = row.line);
            if may_be_total {
                // A total that counts as cargo would hide as much excess mass, so an officer decides.
                draft.require_review("total", detail);
                self.totals.start_section();
            } else if container_text.is_empty() {
                draft.add_finding(FindingCode::CountDiffers, "total", detail);
            }
        }
        self.join_group(&mut state.stray_references, entry)?;
        self.add_row_to_entry(state, &row, (entry, container_text), fields, source)?;
        if state.entries_with_title.insert(entry) {
            self.add_fields(entry, &state.title_fields, FieldSource::Title)?;
        }
        state.finish_row(row, entry, source);
        Ok(Some(entry))
    }

    /// Returns whether a row without a container is a total whose label is unknown. Since cargo can equal the sum above
    /// by chance, the total gets a finding, and its label in the goods column stays unread.
    fn is_total_by_sum(&mut self, state: &mut SheetState<'a>, row: &TableRow<'a>) -> bool {
        let Some(row_count) = self.totals.rows_summing_to(&self.amounts(row, state.grams_per_unit)) else {
            return false;
        };
        // Two equal items are more common than the total of a single row.
        let label = row
            .sole_label()
            .filter(|label| row_count > 1 || !row.omits_container || state.total_label == Some(label));
        if label.is_none() {
            return false;
        }
        if let Some((entry, _)) = state.last_entry
            && let Ok((.., draft)) = &mut self.entries[entry].container
        {
            draft.add_finding(
                FindingCode::CountedOnce,
                "total",
                detail!("list-sum-read-as-total", line = row.line),
            );
            // Even goods that repeat the row above may be a further lot.
            draft
                .unread_goods
                .extend(row.goods_column().map(|column| row.cell_position(column)));
        }
        state.total_label = label;
        true
    }

    fn amounts<'r>(&self, row: &'r TableRow<'_>, unit_grams: Option<f64>) -> totals::AmountRow<'r> {
        totals::AmountRow {
            cells: row.cells,
            texts: &row.texts,
            header: row.header,
            unit_grams,
            decimal_mark: self.notation.decimal_mark,
        }
    }

    /// Reads a note or total inside a table. Reports it as unused unless it is a total that could be checked.
    fn read_note_row(
        &mut self,
        state: &mut SheetState<'a>,
        row: &TableRow<'a>,
        is_total: bool,
    ) -> Result<(), ListError> {
        let amounts = self.amounts(row, state.grams_per_unit);
        let first_column = non_empty_cells(row.cells).next().map_or(0, |(at, _)| at);
        if !(is_total && self.check_total(state, row.sheet, row.line, &amounts)) {
            self.usage.register(row.cell_position(first_column), Relevance::Value);
        }
        if let (true, Some(column), Some((entry, _))) = (is_total, row.new_goods_column(state), state.last_entry)
            && let Some(draft) = self.add_fields(entry, &[], FieldSource::Title)?
        {
            draft.unread_goods.push(row.cell_position(column));
        }
        self.read_note(state, row.sheet_index, row.line, row.cells, Some(row.header))
    }

    /// Compares a "Total" row with the sum of the rows above. A mismatch is reported for the file, and for the
    /// containers above that row on the same sheet. Returns whether the row had any amount that could be compared.
    fn check_total(
        &mut self,
        state: &mut SheetState<'_>,
        sheet: &Sheet,
        line: u64,
        row: &totals::AmountRow<'_>,
    ) -> bool {
        let checks = self.totals.check(row);
        let place = match sheet.separator {
            Some(_) => detail!("list-position-line", line),
            None => detail!("list-position-row", sheet = sheet.number, row = line),
        };
        if let Some(total) = checks.iter().find(|check| check.exceeds_sum) {
            if !total.is_subtotal || state.entries_since_total.is_empty() {
                state.entries_since_total.append(&mut state.entries_before_total);
            }
            let detail = detail!("list-total-exceeds-rows", quantity = total.label, place);
            self.require_review(state.entries_since_total.drain(..), "total", &detail);
        }
        state.entries_before_total.append(&mut state.entries_since_total);
        let mismatched_quantities = checks
            .iter()
            .filter(|check| !check.matches_sum)
            .map(|check| &check.label);
        for quantity in mismatched_quantities.take(TOTAL_MISMATCHES_MAX - self.total_mismatches.len()) {
            let detail = detail!("list-total-differs", quantity, place);
            for entry in &state.entries {
                if let Ok((.., draft)) = &mut self.entries[*entry].container {
                    draft.add_finding(FindingCode::CountDiffers, "total", detail.clone());
                }
            }
            self.total_mismatches
                .push(Finding::typed(FindingCode::CountDiffers, "total", detail));
        }
        !checks.is_empty()
    }
}
