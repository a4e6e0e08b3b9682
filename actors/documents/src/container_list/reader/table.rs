//! Reads each table row as a total, a note or a container's data.

use portcullis_domain::finding::{Finding, FindingCode};

use super::fields::RowFields;
use super::row::TableRow;
use super::{Reader, SheetState, check_label_count};
use crate::container_list::draft::Source;
use crate::container_list::layout::non_empty_cells;
use crate::container_list::values::container;
use crate::container_list::{ListError, totals};
use crate::multi_value;
use crate::table::Sheet;
use crate::unread::Relevance;

/// Maximum number of findings about mismatched totals.
const WRONG_TOTALS_MAX: usize = 5;

impl<'a> Reader<'a> {
    /// Reads a table row for its `nth` container. Returns the entry index, or `None` for a note or total.
    pub(super) fn read_row(
        &mut self,
        state: &mut SheetState<'a>,
        row: TableRow<'a>,
        nth: usize,
    ) -> Result<Option<usize>, ListError> {
        row.check_container_formula()?;
        let container_text = row.container_text();
        let ids = multi_value::containers(container_text).unwrap_or_default();
        let id = ids.get(nth).cloned().or_else(|| container(container_text));
        let is_new = id.as_ref().is_some_and(|id| !self.entry_indices.contains_key(id));
        let is_total = row.is_total(state, is_new);
        if is_total || (id.is_none() && row.is_note(state, self.mapping)) {
            self.read_note_row(state, &row, is_total)?;
            return Ok(None);
        }
        row.check_width(id.is_some())?;
        let amounts = self.amounts(&row, state.unit);
        match nth {
            0 => self.totals.add(&amounts, is_new),
            _ => self.totals.add_extra_container(is_new),
        }
        if nth == 0 && !container_text.is_empty() {
            state.row_container_count = ids.len();
            state.row_entries.clear();
        }

        let fields = RowFields::read(state, &row, id.as_ref(), self.mapping);
        check_label_count(fields.labelled.len())?;
        self.collect_names(&fields.cells);
        self.collect_names(&fields.labelled);

        let (entry, source) = if container_text.is_empty() {
            (
                state.continued_entry(row.line, &fields.cells, nth)?,
                Source::Continuation,
            )
        } else {
            state.update_title()?;
            (
                self.find_or_create_entry(id, container_text, row.line, &fields.cells, &state.title)?,
                Source::Row,
            )
        };
        self.join_group(&mut state.stray_references, entry)?;
        self.add_row_to_entry(state, &row, entry, fields, source)?;
        if state.entries_with_title.insert(entry) {
            self.add_fields(entry, &state.title, Source::Title)?;
        }
        state.finish_row(row, entry, source);
        Ok(Some(entry))
    }

    fn amounts<'r>(&self, row: &'r TableRow<'_>, unit_grams: Option<f64>) -> totals::Row<'r> {
        totals::Row {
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
        let amounts = self.amounts(row, state.unit);
        let first = non_empty_cells(row.cells).next().map_or(0, |(at, _)| at);
        if !(is_total && self.check_total(state, row.sheet, row.line, &amounts)) {
            self.usage.register(row.location(first), Relevance::Value);
        }
        if let (true, Some(column), Some((entry, _))) = (is_total, row.new_goods_column(state), state.last_entry)
            && let Some(draft) = self.add_fields(entry, &[], Source::Title)?
        {
            draft.unread_goods.push(row.location(column));
        }
        self.read_note(state, row.sheet_index, row.line, row.cells, Some(row.header))
    }

    /// Reports a wrong total for the file, and for the containers above it on its sheet. Returns whether it could be checked.
    fn check_total(&mut self, state: &mut SheetState<'_>, sheet: &Sheet, line: u64, row: &totals::Row<'_>) -> bool {
        let checked = self.totals.check(row);
        let place = match sheet.separator {
            Some(_) => format!("line {line}"),
            None => format!("sheet {}, row {line}", sheet.number),
        };
        if let Some(total) = checked.iter().find(|check| check.exceeds) {
            if !total.is_subtotal || state.untotalled.is_empty() {
                state.untotalled.append(&mut state.totalled);
            }
            let detail = format!(
                "the {} in {place} is more than the rows declare; read the original",
                total.label
            );
            self.require_review(state.untotalled.drain(..), "total", &detail);
        }
        state.totalled.append(&mut state.untotalled);
        let wrong = checked.iter().filter(|check| !check.agrees).map(|check| check.label);
        for quantity in wrong.take(WRONG_TOTALS_MAX - self.wrong_totals.len()) {
            let detail = format!(
                "the {quantity} in {place} is not the sum of the rows above; check for a missing row or a wrong unit"
            );
            for entry in &state.entries {
                if let Ok((.., draft)) = &mut self.entries[*entry].container {
                    draft.add_finding(FindingCode::CountDiffers, "total", &detail);
                }
            }
            self.wrong_totals
                .push(Finding::new(FindingCode::CountDiffers, "total", detail));
        }
        !checked.is_empty()
    }
}
