//! Reads each table row as a total, a note or a container's data.

use portcullis_domain::finding::{Finding, FindingCode};

use super::fields::RowFields;
use super::row::TableRow;
use super::{Reader, Walk, check_labels};
use crate::container_list::draft::Source;
use crate::container_list::layout::filled;
use crate::container_list::values::container;
use crate::container_list::{ListError, totals};
use crate::several;
use crate::table::Sheet;
use crate::unread::Relevance;

/// Maximum number of findings about mismatched totals.
const WRONG_TOTALS_MAX: usize = 5;

impl<'a> Reader<'a> {
    /// Reads a table row for its `nth` container. Returns the entry index, or `None` for a note or total.
    pub(super) fn row(
        &mut self,
        walk: &mut Walk<'a>,
        row: TableRow<'a>,
        nth: usize,
    ) -> Result<Option<usize>, ListError> {
        row.check_container_formula()?;
        let written = row.container_text();
        let ids = several::containers(written).unwrap_or_default();
        let id = ids.get(nth).cloned().or_else(|| container(written));
        let is_new = id.as_ref().is_some_and(|id| !self.positions.contains_key(id));
        let is_total = row.is_total(walk, is_new);
        if is_total || (id.is_none() && row.is_note(walk, self.mapping)) {
            self.read_note_row(walk, &row, is_total)?;
            return Ok(None);
        }
        row.check_width(id.is_some())?;
        let amounts = self.amounts(&row, walk.unit);
        match nth {
            0 => self.totals.add(&amounts, is_new),
            _ => self.totals.add_sharer(is_new),
        }
        if nth == 0 && !written.is_empty() {
            walk.sharers = ids.len();
            walk.sharing.clear();
        }

        let fields = RowFields::read(walk, &row, id.as_ref(), self.mapping);
        check_labels(fields.labelled.len())?;
        self.remember(&fields.cells);
        self.remember(&fields.labelled);

        let (entry, source) = if written.is_empty() {
            (
                walk.continued_entry(row.line, &fields.cells, nth)?,
                Source::Continuation,
            )
        } else {
            walk.update_title()?;
            (
                self.entry(id, written, row.line, &fields.cells, &walk.title)?,
                Source::Row,
            )
        };
        self.join_group(&mut walk.strays, entry)?;
        self.add_row_to_entry(walk, &row, entry, fields, source)?;
        if walk.titled.insert(entry) {
            self.give(entry, &walk.title, Source::Title)?;
        }
        walk.finish_row(row, entry, source);
        Ok(Some(entry))
    }

    fn amounts<'r>(&self, row: &'r TableRow<'_>, unit: Option<f64>) -> totals::Row<'r> {
        totals::Row {
            cells: row.cells,
            texts: &row.texts,
            header: row.header,
            unit,
            mark: self.notation.mark,
        }
    }

    /// Reads a note or total inside a table. Reports it as unused unless it is a total that could be checked.
    fn read_note_row(&mut self, walk: &mut Walk<'a>, row: &TableRow<'a>, is_total: bool) -> Result<(), ListError> {
        let amounts = self.amounts(row, walk.unit);
        let first = filled(row.cells).next().map_or(0, |(at, _)| at);
        if !(is_total && self.check_total(walk, row.sheet, row.line, &amounts)) {
            self.account.register(row.location(first), Relevance::Value);
        }
        if let (true, Some(column), Some((entry, _))) = (is_total, row.new_goods_column(walk), walk.last)
            && let Some(draft) = self.give(entry, &[], Source::Title)?
        {
            draft.unread_goods.push(row.location(column));
        }
        self.note(walk, row.sheet_index, row.line, row.cells, Some(row.header))
    }

    /// Reports a wrong total for the file, and for the containers above it on its sheet. Returns whether it could be checked.
    fn check_total(&mut self, walk: &mut Walk<'_>, sheet: &Sheet, line: u64, row: &totals::Row<'_>) -> bool {
        let checked = self.totals.check(row);
        let place = match sheet.separator {
            Some(_) => format!("line {line}"),
            None => format!("sheet {}, row {line}", sheet.number),
        };
        if let Some(total) = checked.iter().find(|one| one.exceeds) {
            if !total.is_subtotal || walk.untotalled.is_empty() {
                walk.untotalled.append(&mut walk.totalled);
            }
            let detail = format!(
                "the {} in {place} is more than the rows declare; read the original",
                total.what
            );
            self.doubt(walk.untotalled.drain(..), "total", &detail);
        }
        walk.totalled.append(&mut walk.untotalled);
        let wrong = checked.iter().filter(|one| !one.agrees).map(|one| one.what);
        for what in wrong.take(WRONG_TOTALS_MAX - self.wrong_totals.len()) {
            let detail = format!(
                "the {what} in {place} is not the sum of the rows above; check for a missing row or a wrong unit"
            );
            for entry in &walk.entries {
                if let Ok((.., draft)) = &mut self.entries[*entry].container {
                    draft.note(FindingCode::CountDiffers, "total", &detail);
                }
            }
            self.wrong_totals
                .push(Finding::new(FindingCode::CountDiffers, "total", detail));
        }
        !checked.is_empty()
    }
}
