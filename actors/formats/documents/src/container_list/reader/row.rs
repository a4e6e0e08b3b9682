//! Resolves the merged cells and ditto marks of a table row, and classifies the row.

use csv::StringRecord;
use portcullis_domain::detail;
use portcullis_domain::equipment::EquipmentId;
use portcullis_domain::manifest::PartyRole;
use portcullis_domain::routing::BillNo;

use super::SheetState;
use crate::container_list::columns::{Column, ColumnMeaning};
use crate::container_list::draft::{CellPosition, Field};
use crate::container_list::layout::{Header, cell, non_empty_cells};
use crate::container_list::mapping::Mapping;
use crate::container_list::values::{
    self, count_long_words, find_container_numbers, is_boilerplate, mentions_total, parse_container_number,
};
use crate::container_list::{ListError, notes};
use crate::table::{Sheet, TableError};
use crate::vocabulary;

/// A row below a table's header.
pub(super) struct TableRow<'a> {
    pub(super) sheet_index: usize,
    pub(super) sheet: &'a Sheet,
    pub(super) header: &'a Header,
    pub(super) line: u64,
    /// The cells as written.
    pub(super) cells: &'a StringRecord,
    /// The cells with merged ranges, ditto marks, placeholders and number formats resolved.
    pub(super) texts: Vec<&'a str>,
    /// The container cell is empty as written, though a merged range may fill it.
    pub(super) omits_container: bool,
}

/// Returns the index of the first row at or after `line`.
fn row_index(sheet: &Sheet, line: u64) -> usize {
    sheet.rows.partition_point(|(row_line, _)| *row_line < line)
}

/// Returns the first and last line of the merged range that contains a cell.
pub(super) fn merged_range(sheet: &Sheet, line: u64, column: usize) -> Option<(u64, u64)> {
    let ((_, first), last) = sheet
        .annotations
        .merged_ranges
        .range((column, 0)..=(column, line))
        .next_back()?;
    (line <= *last).then_some((*first, *last))
}

impl<'a> TableRow<'a> {
    /// Resolves the row at `index`. Fails if a ditto mark has no value above it.
    pub(super) fn resolve(
        state: &SheetState<'a>,
        sheet_index: usize,
        sheet: &'a Sheet,
        header: &'a Header,
        index: usize,
    ) -> Result<Self, ListError> {
        let (line, cells) = &sheet.rows[index];
        let mut row = Self {
            sheet_index,
            sheet,
            header,
            line: *line,
            cells,
            texts: Vec::new(),
            omits_container: cell(cells, header.container_column).is_empty(),
        };
        for column in 0..header.columns.len().max(cells.len()) {
            let text = row.resolve_cell(state, column)?;
            row.texts.push(text);
        }
        Ok(row)
    }

    fn resolve_cell(&self, state: &SheetState<'a>, column: usize) -> Result<&'a str, ListError> {
        let (sheet, kind) = (self.sheet, self.column_kind(column));
        let (first_line, text) = self.merged_text(column);
        let text_above = state.previous_cells.get(column).copied();
        if let Some(formatted) = sheet
            .cells_with_unit_format
            .get(&(first_line, column))
            .filter(|_| kind.is_mass())
        {
            Ok(formatted.as_str())
        } else if self.omits_container && text.is_empty() && kind == Column::MassUnit {
            Ok(text_above.unwrap_or_default())
        } else if values::is_ditto(text)
            && !kind.is_ignored()
            && !(values::parse_same_as_role(text, kind).is_some() && self.has_consignee(state))
        {
            let reason = detail!("reader-phrase-ditto-mark").to_phrase();
            text_above
                .filter(|text| !text.is_empty())
                .ok_or_else(|| ListError::layout(sheet, self.line, reason))
        } else if text.starts_with("??") && (kind.is_mass() || kind == Column::Status) {
            // An export writes question marks for characters that it cannot encode, so a value was stated.
            Ok(text)
        } else if values::is_placeholder(text) && column != self.header.container_column {
            Ok("")
        } else {
            Ok(text)
        }
    }

    /// Returns a cell's first line and text. An empty cell takes the text of a merged range that starts below the header.
    fn merged_text(&self, column: usize) -> (u64, &'a str) {
        let (sheet, text) = (self.sheet, cell(self.cells, column));
        let first_line = merged_range(sheet, self.line, column).map_or(self.line, |(first, _)| first);
        if first_line < self.line
            && text.is_empty()
            && let index = row_index(sheet, first_line)
            && let Some((_, first_row)) = sheet.rows.get(index).filter(|(line, _)| *line == first_line)
            && index >= self.header.rows.end
        {
            return (first_line, cell(first_row, column));
        }
        (first_line, text)
    }

    fn has_consignee(&self, state: &SheetState<'_>) -> bool {
        let titles = state
            .title_fields
            .iter()
            .chain(&state.pending_labels)
            .map(|field| field.meaning);
        let mut all = self.header.columns.iter().map(|(_, meaning)| *meaning).chain(titles);
        all.any(|meaning| meaning.column == Column::Party(PartyRole::Consignee))
    }

    /// Returns the name and meaning of a column.
    pub(super) fn column_header(&self, column: usize) -> (&'a str, ColumnMeaning) {
        self.header
            .columns
            .get(column)
            .map_or(("", ColumnMeaning::UNKNOWN), |(name, meaning)| {
                (name.as_str(), *meaning)
            })
    }

    fn column_kind(&self, column: usize) -> Column {
        self.column_header(column).1.column
    }

    pub(super) fn cell_position(&self, column: usize) -> CellPosition {
        (self.sheet_index, self.line, column)
    }

    pub(super) fn container_text(&self) -> &'a str {
        self.texts[self.header.container_column]
    }

    /// Returns the row's last line, since a quoted cell in a text file may span several.
    pub(super) fn last_line(&self) -> u64 {
        let breaks = self
            .sheet
            .separator
            .map_or(0, |_| self.cells.as_slice().matches('\n').count());
        self.line + breaks as u64
    }

    /// Whether a range of lines lists a container other than `id`.
    pub(super) fn spans_other_container(&self, first: u64, last: u64, id: Option<&EquipmentId>) -> bool {
        let (sheet, header) = (self.sheet, self.header);
        let rows = &sheet.rows[row_index(sheet, first)..row_index(sheet, last.saturating_add(1))];
        let mut ids = rows
            .iter()
            .filter_map(|(_, row)| parse_container_number(cell(row, header.container_column)));
        ids.any(|other| Some(&other) != id)
    }

    /// Returns the first goods column whose description differs from the row above.
    pub(super) fn new_goods_column(&self, state: &SheetState<'_>) -> Option<usize> {
        let new_goods = non_empty_cells(self.cells).find(|(index, text)| {
            self.column_kind(*index) == Column::Goods
                && values::has_prose(text)
                && state.previous_cells.get(*index) != Some(text)
        });
        new_goods.map(|(column, _)| column)
    }

    /// Returns the first goods column that may name goods.
    pub(super) fn goods_column(&self) -> Option<usize> {
        let is_goods = |(index, text): &(usize, &str)| {
            self.column_kind(*index) == Column::Goods
                && !values::is_amount(text)
                && !values::is_placeholder(text)
                && !vocabulary::is("total", text)
        };
        non_empty_cells(self.cells).find(is_goods).map(|(index, _)| index)
    }

    pub(super) fn is_total(&self, state: &SheetState<'_>, is_new_container: bool) -> bool {
        let lists_nothing = self.container_text().is_empty() && self.new_goods_column(state).is_none();
        non_empty_cells(self.cells).any(|(index, text)| match self.column_kind(index) {
            Column::Container => mentions_total(text),
            // "Total" may be a company name, and a row with a new container is not a total.
            Column::Goods => mentions_total(text) && is_boilerplate(text) && !is_new_container,
            _ => lists_nothing && mentions_total(text) && is_boilerplate(text),
        })
    }

    /// Returns the row's only text if it is shaped like a total: amounts, and at most one label.
    pub(super) fn sole_label(&self) -> Option<&'a str> {
        let mut labels = non_empty_cells(self.cells).filter(|(index, text)| match self.column_kind(*index) {
            _ if values::is_placeholder(text) => false,
            Column::MassUnit | Column::Irrelevant => false,
            _ => !values::is_amount(text),
        });
        let label = labels.next().map_or("", |(_, text)| text);
        let has_code = self.has_value(|column| matches!(column, Column::HsCode | Column::UnNumber))
            || label.matches(char::is_numeric).count() > 3;
        (labels.next().is_none() && !has_code).then_some(label)
    }

    /// Returns whether the row has no code of goods, and a text that the row above lacks.
    pub(super) fn may_have_total_label(&self, state: &SheetState<'_>) -> bool {
        let is_new = |(index, text): (usize, &&str)| {
            text.contains(char::is_alphabetic)
                && !values::is_amount(text)
                && state.previous_cells.get(index) != Some(text)
        };
        let has_code = non_empty_cells(self.cells).any(|(index, text)| {
            matches!(self.column_kind(index), Column::HsCode | Column::UnNumber) && text.contains(char::is_numeric)
        });
        !has_code && self.texts.iter().enumerate().any(is_new)
    }

    /// Returns the bill of a row that says that its cargo has no container: the master, or else the house bill.
    pub(super) fn bill_without_container(&self) -> Option<BillNo> {
        if !vocabulary::is("no-container", self.container_text()) {
            return None;
        }
        [Column::Bill, Column::HouseBill].into_iter().find_map(|kind| {
            let cells = self
                .texts
                .iter()
                .enumerate()
                .filter(|(index, _)| self.column_kind(*index) == kind);
            cells
                .flat_map(|(_, text)| values::parse_bills(text, false))
                .find_map(|(_, bill)| Some(bill?.number))
        })
    }

    /// Whether a word such as "unknown" stands for a trader's name.
    pub(super) fn has_placeholder_trader(&self) -> bool {
        use PartyRole::{Consignee, Consignor, Exporter, Importer};
        let is_named = |kind| self.has_value(|column| column == kind);
        non_empty_cells(self.cells).any(|(index, text)| {
            let kind = self.column_kind(index);
            matches!(kind, Column::Party(Consignee | Consignor | Exporter | Importer))
                && self.texts[index].is_empty()
                && text.contains(char::is_alphabetic)
                && !is_named(kind)
        })
    }

    /// Whether a row without a valid container number is a note, rather than a continuation or an invalid row.
    pub(super) fn is_note(&self, state: &SheetState<'_>, mapping: &Mapping) -> bool {
        self.is_label(mapping) || self.is_unattached(state) || self.is_unit_note()
    }

    fn is_label(&self, mapping: &Mapping) -> bool {
        let (index, first) = non_empty_cells(self.cells).next().unwrap_or_default();
        let label = first.split_once(':').map(|(label, _)| label);
        let is_known = mapping.meaning(label.unwrap_or(first)).is_some();
        match index == self.header.container_column {
            true => {
                label.is_some()
                    || is_known
                    || (non_empty_cells(self.cells).count() == 1
                        && first.split_whitespace().count() > 2
                        && find_container_numbers(first).next().is_none())
            }
            false => {
                self.container_text().is_empty()
                    && label.is_some()
                    && is_known
                    && !self.column_kind(index).is_screened()
            }
        }
    }

    /// Whether the row has no container number, no party or goods, and nothing that continues the row above.
    fn is_unattached(&self, state: &SheetState<'_>) -> bool {
        self.container_text().is_empty()
            && !self.has_value(Column::is_screened)
            && (state.adjacent_entry(self.line).is_none()
                || !(self.has_text() || self.has_value(|column| column == Column::Seal)))
    }

    fn is_unit_note(&self) -> bool {
        non_empty_cells(self.cells).all(|(_, text)| is_boilerplate(text)) && notes::default_unit(self.cells).is_some()
    }

    fn has_value(&self, predicate: impl Fn(Column) -> bool) -> bool {
        non_empty_cells(self.cells)
            .any(|(index, _)| predicate(self.column_kind(index)) && !self.texts[index].is_empty())
    }

    fn has_text(&self) -> bool {
        non_empty_cells(self.cells).any(|(index, text)| match self.column_kind(index) {
            Column::Irrelevant => false,
            Column::IgnoredCodes => values::has_prose(text),
            _ => count_long_words(text) > 0,
        })
    }

    /// Whether the row has goods but empty party columns, as when a sheet with merged cells is saved as text.
    pub(super) fn lacks_party(&self, fields: &[Field<'_>]) -> bool {
        let is_party = |index: usize| matches!(self.column_kind(index), Column::Party(_));
        self.has_value(|column| column == Column::Goods)
            && !fields.iter().any(|field| is_party(field.position.2))
            && (0..self.header.columns.len()).any(is_party)
    }

    /// Rejects a container number that is a formula without a cached value.
    pub(super) fn check_container_formula(&self) -> Result<(), ListError> {
        let annotation = self
            .sheet
            .annotations
            .cell_notes
            .get(&(self.line, self.header.container_column));
        if annotation.is_some_and(String::is_empty) && self.container_text().is_empty() {
            let reason = detail!("reader-phrase-formula").to_phrase();
            return Err(ListError::layout(self.sheet, self.line, reason));
        }
        Ok(())
    }

    /// Rejects a text file row whose cells may have shifted, or whose unclosed quote has consumed the following rows.
    pub(super) fn check_width(&self, has_container: bool) -> Result<(), ListError> {
        let Some(separator) = self.sheet.separator else {
            return Ok(());
        };
        let (header, line, row) = (self.header, self.line, self.cells);
        let looks_like_row =
            |text: &str| text.contains(char::from(separator)) && find_container_numbers(text).next().is_some();
        let has_line_break = row.as_slice().contains('\n') || row.as_slice().contains('\r');
        if has_line_break
            && row
                .iter()
                .any(|text| text.split(['\n', '\r']).skip(1).any(looks_like_row))
        {
            let reason = format!("line {line} has a quotation mark that is closed in a later row or never");
            return Err(TableError::Quotes(reason).into());
        }
        let expected_width = header
            .columns
            .iter()
            .rposition(|(name, _)| !name.is_empty())
            .map_or(0, |last| last + 1);
        let has_extra_cells = non_empty_cells(row).any(|(column, _)| column >= header.columns.len());
        match has_extra_cells || (has_container && row.len() < expected_width) {
            true => Err(TableError::row_length_mismatch(
                line,
                row.len(),
                expected_width,
                has_extra_cells && separator == b',',
            )
            .into()),
            false => Ok(()),
        }
    }
}
