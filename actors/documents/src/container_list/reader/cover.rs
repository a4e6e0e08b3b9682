//! Reads cover sheets, hidden sheets and other sheets without a table.

use std::collections::{BTreeMap, BTreeSet};

use csv::StringRecord;
use portcullis_domain::equipment::EquipmentId;

use super::outside::{strays_around, strays_in};
use super::{FREE_TEXTS_MAX, Reader, check_labels, free};
use crate::container_list::columns::Column;
use crate::container_list::draft::{Field, Source};
use crate::container_list::layout::filled;
use crate::container_list::references::stray;
use crate::container_list::values::{container, is_common, numbers_in};
use crate::container_list::{ListError, notes};
use crate::table::Sheet;

impl<'a> Reader<'a> {
    /// Reads a sheet that is hidden or has no table. A row applies to the containers it mentions, or else to those
    /// mentioned on the sheet, or else to all. Labelled values are parsed only on a visible cover sheet.
    pub(in crate::container_list) fn aside(&mut self, number: usize, sheet: &'a Sheet) -> Result<(), ListError> {
        let mapping = self.mapping;
        let named = |row: &'a StringRecord| {
            // A bill of lading number can look like a container number.
            let label = filled(row)
                .next()
                .and_then(|(_, text)| mapping.meaning(text.split(':').next()?));
            let is_bill = filled(row).count() <= 2
                && label.is_some_and(|one| matches!(one.column, Column::Bill | Column::HouseBill));
            filled(row)
                .filter(move |_| !is_bill)
                .flat_map(|(_, text)| numbers_in(text))
        };
        let mut strays = strays_around(number, sheet, &[]);
        let on_sheet: BTreeSet<EquipmentId> = sheet.rows.iter().flat_map(|(_, row)| named(row)).collect();
        let asides = sheet
            .annotations
            .asides
            .iter()
            .map(|((line, column), text)| free(text, (number, *line, *column)));
        let texts = sheet
            .annotations
            .texts
            .iter()
            .enumerate()
            .map(|(at, text)| free(text, (number, 0, at)));
        let mut general: Vec<Field<'a>> = asides.chain(texts).filter(|field| !is_common(field.text)).collect();
        let mut labelled = Vec::new();
        for (line, row) in &sheet.rows {
            let cells = Vec::from_iter(filled(row).map(|(column, text)| free(text, (number, *line, column))));
            self.remember(&cells);
            let ids: Vec<_> = named(row).collect();
            let is_text = |field: &Field<'_>| !is_common(field.text) && self.mapping.meaning(field.text).is_none();
            let is_cover =
                !sheet.hidden && on_sheet.is_empty() && cells.len() <= 2 * row.as_slice().matches(':').count().max(1);
            if is_cover {
                let fields = notes::fields(number, *line, row, self.mapping);
                strays.extend(strays_in((number, *line), row, None, &fields));
                let (unknown, known): (Vec<_>, Vec<_>) = fields
                    .into_iter()
                    .partition(|field| field.meaning.column == Column::Unknown);
                self.remember(&known);
                general.extend(unknown);
                labelled.extend(known);
                check_labels(labelled.len())?;
                continue;
            }
            let text = cells.iter().copied().find(is_text);
            for field in cells.iter().filter_map(|cell| stray("", cell.text, cell.at)) {
                strays.extend(ids.is_empty().then_some(field));
                let own = container(field.text);
                ids.iter()
                    .filter(|id| own.as_ref() != Some(*id))
                    .try_for_each(|id| self.mention(id.clone(), field))?;
            }
            if let Some(text) = text {
                general.extend(ids.is_empty().then_some(text));
                ids.into_iter().try_for_each(|id| self.mention(id, text))?;
            }
        }
        general.truncate(FREE_TEXTS_MAX);
        let concerned: Vec<usize> = match on_sheet.is_empty() {
            true => (0..self.entries.len()).collect(),
            false => on_sheet
                .iter()
                .filter_map(|id| self.positions.get(id))
                .flat_map(BTreeMap::values)
                .copied()
                .collect(),
        };
        // A single number that matches no listed container may be a bill of lading.
        if concerned.is_empty() && on_sheet.len() == 1 {
            let rows = sheet
                .rows
                .iter()
                .filter(|(_, row)| named(row).next().is_some() && filled(row).count() == 1);
            let lone = Vec::from_iter(rows.flat_map(|(line, row)| strays_in((number, *line), row, None, &[])));
            (0..self.entries.len()).try_for_each(|entry| self.give_strays(entry, &lone))?;
        }
        self.pictures(sheet, None, &BTreeMap::new(), concerned.iter().copied());
        for entry in concerned {
            self.give_strays(entry, &strays)?;
            self.give(entry, &labelled, Source::Title)?;
            self.give(entry, &general, Source::Title)?;
        }
        Ok(())
    }
}
