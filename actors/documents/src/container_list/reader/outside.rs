//! Hands what stands outside a table's cells, stray references and pictures, to the containers that it may concern.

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

/// The most stray texts that a container is given at once.
const STRAYS_MAX: usize = 100;
/// On a sheet without a table, a logo ends above this line.
const COVER_HEAD: u64 = 10;
const PICTURE: &str = "a picture or embedded file was not screened; read the original";

/// The references of a sheet that no column or label explains.
#[derive(Default)]
pub(super) struct Strays<'a> {
    /// Those for all containers.
    general: Vec<Field<'a>>,
    /// Those since the last container. Between containers they may end the group above or head the one below.
    pub(super) pending: Vec<Field<'a>>,
    heading: Vec<Field<'a>>,
    group: BTreeSet<usize>,
    /// What looks like a container's number. If none is listed under it, it may be a bill.
    pub(super) named: Vec<(EquipmentId, Field<'a>)>,
}

/// The cells of a row that may have references and are not among `read`. `header` is that of the table above.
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

/// Those in the name, headers, comments and text boxes of a sheet.
pub(super) fn strays_around<'a>(number: usize, sheet: &'a Sheet, headers: &[Header]) -> Vec<Field<'a>> {
    let rows = headers.iter().flat_map(|header| &sheet.rows[header.rows.clone()]);
    // "Sheet1" and "Address2" are no references.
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
    /// Has an officer read the original before these containers are released.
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

    /// Takes note of a container's row.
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

    /// The strays for all containers of a sheet, once it is read.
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

    /// A picture within a table concerns the containers of its rows. Any other one that is no logo concerns `all`.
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
