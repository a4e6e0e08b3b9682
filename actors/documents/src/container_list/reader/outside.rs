//! Assigns pictures and stray references to the containers they may apply to. A stray reference is a number that has no
//! recognised column or label.

use std::collections::{BTreeMap, BTreeSet};
use std::mem::take;

use csv::StringRecord;
use portcullis_domain::equipment::EquipmentId;

use super::Reader;
use crate::container_list::ListError;
use crate::container_list::columns::Column;
use crate::container_list::draft::{Field, Source};
use crate::container_list::layout::{Header, filled};
use crate::container_list::references::{UNLABELLED, stray};
use crate::container_list::values::{self, is_common};
use crate::several::digits;
use crate::table::Sheet;

/// Maximum number of stray references added to a container at once.
const STRAYS_MAX: usize = 100;
/// On a sheet without a table, only a picture that ends above this line can be a logo.
const COVER_HEAD: u64 = 10;
const PICTURE: &str = "a picture or embedded file was not screened; read the original";

/// The stray references collected from one sheet.
#[derive(Default)]
pub(super) struct Strays<'a> {
    /// References that apply to every container on the sheet.
    general: Vec<Field<'a>>,
    /// References since the last container row. Between containers, they may belong to the group above or the group
    /// below.
    pub(super) pending: Vec<Field<'a>>,
    heading: Vec<Field<'a>>,
    group: BTreeSet<usize>,
    /// Apparent container numbers. One that matches no listed container may be a bill of lading.
    pub(super) named: Vec<(EquipmentId, Field<'a>)>,
}

/// Returns the cells of a row that may contain references and are not in `parsed`. `header` belongs to the table above.
pub(super) fn strays_in<'a>(
    (sheet, line): (usize, u64),
    row: &'a StringRecord,
    header: Option<&'a Header>,
    read: &[Field<'_>],
) -> Vec<Field<'a>> {
    let is_total = row.iter().any(values::mentions_total);
    let (mut label, mut strays) = (None, Vec::new());
    for (at, text) in filled(row) {
        let column = header.and_then(|header| header.columns.get(at));
        let is_summed = column.is_some_and(|(_, one)| one.column.is_mass() || one.column == Column::Packages);
        let is_sum = is_total && is_summed && values::is_amount(text);
        if !is_sum && read.binary_search_by_key(&at, |field| field.at.2).is_err() {
            let label = label.or(column.map(|(name, _)| name.as_str()));
            strays.extend(stray(label.unwrap_or(UNLABELLED), text, (sheet, line, at)));
        }
        label = Some(text)
            .filter(|text| !is_common(text) || text.ends_with(':'))
            .or(label);
    }
    strays
}

/// Returns possible references in a sheet's name, headers, comments and text boxes.
pub(super) fn strays_around<'a>(number: usize, sheet: &'a Sheet, headers: &[Header]) -> Vec<Field<'a>> {
    let rows = headers.iter().flat_map(|header| &sheet.rows[header.rows.clone()]);
    // Require four digits, to exclude names such as "Sheet1" and "Address2".
    let names = rows
        .flat_map(|(_, row)| row)
        .chain([sheet.name.as_str()])
        .filter(|name| digits(name) >= 4);
    let comments = sheet.annotations.asides.values().filter(|_| headers.is_empty());
    let texts = sheet.annotations.texts.iter().chain(comments).map(String::as_str);
    let distinct = BTreeSet::from_iter(names.chain(texts.filter(|text| is_common(text))));
    distinct
        .into_iter()
        .filter_map(|text| stray(UNLABELLED, text, (number, 0, usize::MAX)))
        .collect()
}

impl<'a> Reader<'a> {
    /// Requires an officer to read the original before these containers are released.
    pub(super) fn doubt(&mut self, entries: impl IntoIterator<Item = usize>, field: &str, detail: &str) {
        for entry in entries {
            if let Ok((.., draft)) = &mut self.entries[entry].container {
                draft.doubt(field, detail);
            }
        }
    }

    pub(super) fn give_strays(&mut self, entry: usize, strays: &[Field<'_>]) -> Result<(), ListError> {
        if strays.len() > STRAYS_MAX {
            self.doubt(
                [entry],
                "references",
                "there are too many outside the table to be screened; read the original",
            );
            return Ok(());
        }
        self.give(entry, strays, Source::Title).map(drop)
    }

    /// Adds an entry to the current group of containers. Pending references start a new group and apply to both groups,
    /// or to the whole sheet if they precede the first container.
    pub(super) fn join_group(&mut self, strays: &mut Strays<'a>, entry: usize) -> Result<(), ListError> {
        if strays.group.is_empty() {
            strays.general.append(&mut strays.pending);
        } else if !strays.pending.is_empty() {
            strays.heading = take(&mut strays.pending);
            for above in take(&mut strays.group) {
                self.give_strays(above, &strays.heading)?;
            }
        }
        if strays.group.insert(entry) {
            self.give_strays(entry, &strays.heading)?;
        }
        Ok(())
    }

    /// Returns the references that apply to every container on a fully read sheet.
    pub(super) fn general_strays(&self, strays: Strays<'a>) -> Vec<Field<'a>> {
        let unlisted = strays
            .named
            .into_iter()
            .filter(|(id, _)| !self.positions.contains_key(id));
        unlisted
            .map(|(_, field)| field)
            .chain(strays.general)
            .chain(strays.pending)
            .collect()
    }

    /// Requires a review for every picture except logos. A picture inside a table affects the containers in its rows,
    /// and any other affects `all_entries`.
    pub(super) fn pictures(
        &mut self,
        sheet: &Sheet,
        header: Option<&Header>,
        listed: &BTreeMap<u64, Vec<usize>>,
        all: impl IntoIterator<Item = usize>,
    ) {
        let head = header.map_or(if sheet.rows.is_empty() { 0 } else { COVER_HEAD }, |header| header.line);
        let pictures = sheet
            .annotations
            .pictures
            .iter()
            .filter(|picture| !picture.is_logo_above(head));
        let (field, mut done) = (format!("sheet {}", sheet.number), 0);
        for (first, last) in BTreeSet::from_iter(pictures.map(|picture| picture.lines())) {
            if !listed.contains_key(&first) {
                return self.doubt(all, &field, PICTURE);
            }
            let rows = listed.range(first.max(done)..).take_while(|(line, _)| **line <= last);
            self.doubt(rows.flat_map(|(_, entries)| entries).copied(), &field, PICTURE);
            done = done.max(last.saturating_add(1));
        }
    }
}
