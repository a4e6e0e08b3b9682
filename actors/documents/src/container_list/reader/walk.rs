//! The state carried from one row of a sheet to the next.

use std::collections::{BTreeMap, BTreeSet};

use super::check_labels;
use super::outside::Strays;
use super::row::TableRow;
use crate::container_list::columns::Column;
use crate::container_list::draft::{Field, Source};
use crate::container_list::layout::{Header, cell};
use crate::container_list::values::container;
use crate::container_list::{ListError, notes};
use crate::table::Sheet;

/// The state of the walk through one sheet.
#[derive(Default)]
pub(super) struct Walk<'a> {
    /// The labelled values that apply to the next rows.
    pub(super) title: Vec<Field<'a>>,
    /// Those since the last container.
    pub(super) block: Vec<Field<'a>>,
    /// The meanings of the labels between containers.
    pub(super) between: BTreeSet<Column>,
    pub(super) free: Vec<Field<'a>>,
    pub(super) unit: Option<f64>,
    /// The unit that is stated below the last container.
    pub(super) footer_unit: Option<f64>,
    /// The cells of the last container's row, its entry, and its last line if the next row may continue it.
    pub(super) above: Vec<&'a str>,
    pub(super) last: Option<(usize, Option<u64>)>,
    pub(super) entries: BTreeSet<usize>,
    /// The entries that have the present title.
    pub(super) titled: BTreeSet<usize>,
    /// Whether a merged range covers several containers, by its column and first line.
    pub(super) shared: BTreeMap<(usize, u64), bool>,
    /// How many containers the last container cell names, and the entries of those that were read.
    pub(super) sharers: usize,
    pub(super) sharing: Vec<usize>,
    pub(super) strays: Strays<'a>,
    /// The entries since the last total, and the earlier ones that no total has put in doubt.
    pub(super) untotalled: Vec<usize>,
    pub(super) totalled: Vec<usize>,
}

impl<'a> Walk<'a> {
    /// Starts with the unit that is stated further down, or else on a cover sheet.
    pub(super) fn new(sheet: &Sheet, headers: &[Header], cover: Option<f64>) -> Self {
        let (mut below, mut between, mut in_table) = (Vec::new(), Vec::new(), false);
        for (at, (_, row)) in sheet.rows.iter().enumerate() {
            let header = headers[..headers.partition_point(|header| header.rows.start <= at)].last();
            match header.filter(|header| !header.rows.contains(&at)) {
                Some(header) if container(cell(row, header.container)).is_some() => {
                    between.append(&mut below);
                    in_table = true;
                }
                Some(_) if in_table => below.extend(notes::general_unit(row)),
                _ => {}
            }
        }
        below.extend(sheet.annotations.texts.iter().filter_map(|text| notes::unit_in(text)));
        let footer_unit = notes::agreed(below);
        // A statement between containers may or may not be meant for those above it.
        let above = footer_unit.or(cover);
        let assumed = (!between.is_empty()).then_some(1e3);
        let unit = notes::agreed(between.into_iter().chain(above.or(assumed)));
        Self {
            unit,
            footer_unit,
            ..Self::default()
        }
    }

    /// Returns the entry of the container row that ends directly above `line`.
    pub(super) fn adjacent_entry(&self, line: u64) -> Option<usize> {
        let (entry, last) = self.last?;
        last.is_some_and(|last| last + 1 >= line).then_some(entry)
    }

    /// Returns the `nth` entry that a row without a container number continues.
    /// Fails if there is no container directly above, or the row describes another one.
    pub(super) fn continued_entry(&self, line: u64, fields: &[Field<'_>], nth: usize) -> Result<usize, ListError> {
        let starts_another = fields.iter().any(|field| {
            let is_own = matches!(
                field.meaning.column,
                Column::SizeType | Column::Tare | Column::Vgm | Column::WithTare | Column::Bill | Column::Status
            );
            is_own && self.above.get(field.at.2) != Some(&field.text)
        });
        let entry = self
            .adjacent_entry(line)
            .filter(|_| !starts_another)
            .ok_or(ListError::Orphan(line))?;
        Ok(self.sharing.get(nth).copied().unwrap_or(entry))
    }

    /// Moves the labelled values since the last container into the title, replacing those with the same meaning.
    pub(super) fn update_title(&mut self) -> Result<(), ListError> {
        if !self.block.is_empty() {
            let labels: BTreeSet<Column> = self.block.iter().map(|field| field.meaning.column).collect();
            self.title.retain(|field| !labels.contains(&field.meaning.column));
            self.title.append(&mut self.block);
            check_labels(self.title.len())?;
            self.between.extend(labels.into_iter().filter(|_| self.last.is_some()));
            self.titled.clear();
        }
        Ok(())
    }

    /// Records a container's row for the totals, ditto marks and continuation rows below it.
    pub(super) fn finish_row(&mut self, row: TableRow<'a>, entry: usize, source: Source) {
        self.sharing.extend((source == Source::Row).then_some(entry));
        self.untotalled.push(entry);
        self.entries.insert(entry);
        self.last = Some((entry, Some(row.last_line())));
        let mut texts = row.texts;
        if source == Source::Continuation {
            let gaps = texts.iter_mut().zip(&self.above).filter(|(text, _)| text.is_empty());
            gaps.for_each(|(text, above)| *text = above);
        }
        self.above = texts;
    }
}
