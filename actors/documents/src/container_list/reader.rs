//! Iterates over the rows of every sheet and assigns each cell to the containers it applies to.

mod cover;
mod entries;
mod fields;
mod outside;
mod row;
mod table;
mod walk;

use std::collections::{BTreeMap, BTreeSet};

use csv::StringRecord;
use portcullis_domain::equipment::EquipmentId;
use portcullis_domain::finding::Finding;
use portcullis_domain::manifest::{PartyRole, TEXT_MAX};

use self::outside::{strays_around, strays_in};
use self::row::TableRow;
use self::walk::Walk;
use super::columns::{Column, Meaning};
use super::draft::{At, Draft, Field, Notation, Source};
use super::layout::{Header, filled};
use super::mapping::Mapping;
use super::references::{UNLABELLED, stray};
use super::totals::Totals;
use super::values::{self, cut, is_common, mentions_total, numbers_in, one_line};
use super::{ListError, notes};
use crate::table::Sheet;
use crate::unread::{Account, Relevance};

/// Limit on the total text copied into manifests. Merged cells and titles count once per container.
const TEXT_BYTES_MAX: usize = 256 << 20;
/// Overhead charged per cell, in addition to its text.
const FIELD_BYTES: usize = 32;
/// Maximum number of free-text cells per sheet that are screened as names. Any excess is reported as unread.
const FREE_TEXTS_MAX: usize = 20;
/// Maximum number of labelled values outside a table that apply to a container at once.
const LABELS_MAX: usize = 1_000;
/// Maximum number of notes about specific containers, counted once per container.
const MENTIONS_MAX: usize = 500_000;

/// A manifest, or a row with no valid container number.
pub(super) struct Entry {
    pub(super) line: u64,
    pub(super) container: Result<(EquipmentId, Option<String>, Draft), String>,
}

pub(super) struct Reader<'a> {
    pub(super) entries: Vec<Entry>,
    /// Unused cells to report for the file as a whole. Some are also reported for individual containers.
    pub(super) account: Account<At>,
    pub(super) names: BTreeSet<String>,
    pub(super) wrong_totals: Vec<Finding>,
    totals: Totals,
    mapping: &'a Mapping,
    notation: Notation,
    positions: BTreeMap<EquipmentId, BTreeMap<Option<String>, usize>>,
    /// Notes about specific containers, deferred because the container may be listed later. Text is reported as unread
    /// unless it is marked as a remark.
    mentions: Vec<(EquipmentId, Field<'a>)>,
    spent: usize,
    /// Total size of all references and extra goods items.
    derived: usize,
}

fn free<'a>(text: &'a str, at: At) -> Field<'a> {
    Field {
        meaning: Meaning::UNKNOWN,
        header: "",
        text,
        at,
    }
}

fn check_labels(count: usize) -> Result<(), ListError> {
    let (what, limit) = ("labelled values in titles, footers or a cover sheet", LABELS_MAX);
    (count <= limit).then_some(()).ok_or(ListError::Limit { what, limit })
}

impl<'a> Reader<'a> {
    pub(super) fn new(mapping: &'a Mapping, notation: Notation) -> Self {
        Self {
            entries: Vec::new(),
            account: Account::default(),
            names: BTreeSet::new(),
            wrong_totals: Vec::new(),
            totals: Totals::default(),
            mapping,
            notation,
            positions: BTreeMap::new(),
            mentions: Vec::new(),
            spent: 0,
            derived: 0,
        }
    }

    fn spend(&mut self, fields: &[Field<'_>]) -> Result<(), ListError> {
        self.spent += fields.iter().map(|field| field.text.len() + FIELD_BYTES).sum::<usize>();
        if self.spent > TEXT_BYTES_MAX {
            let what = "bytes of text, counting merged cells and titles for each container";
            return Err(ListError::Limit {
                what,
                limit: TEXT_BYTES_MAX,
            });
        }
        Ok(())
    }

    /// Defers a note about a container until all containers are known.
    fn mention(&mut self, id: EquipmentId, field: Field<'a>) -> Result<(), ListError> {
        if self.mentions.len() >= MENTIONS_MAX {
            let (what, limit) = (
                "notes about containers, counting each for every container that it names",
                MENTIONS_MAX,
            );
            return Err(ListError::Limit { what, limit });
        }
        self.mentions.push((id, field));
        self.spend(&[field])
    }

    /// Adds fields to an entry's draft and returns the draft, or `None` if the entry has no valid container number.
    fn give(&mut self, entry: usize, fields: &[Field<'_>], source: Source) -> Result<Option<&mut Draft>, ListError> {
        self.spend(fields)?;
        let Ok((.., draft)) = &mut self.entries[entry].container else {
            return Ok(None);
        };
        if !fields.is_empty() {
            let before = draft.derived_bytes();
            draft.add(fields, source, self.notation)?;
            self.derived += draft.derived_bytes() - before;
        }
        if self.derived > TEXT_BYTES_MAX {
            let (what, limit) = (
                "bytes of references and codes, counted for each container",
                TEXT_BYTES_MAX,
            );
            return Err(ListError::Limit { what, limit });
        }
        Ok(Some(draft))
    }

    /// Collects text that may contain names, so that it can be found for erasure.
    fn remember(&mut self, fields: &[Field<'_>]) {
        use Column::{Address, Bill, Codes, HouseBill, Irrelevant, Party, Reference, Remarks, Unknown};
        for field in fields {
            let column = field.meaning.column;
            if matches!(column, Party(_))
                || (matches!(column, Bill | HouseBill | Reference) && !values::is_reference(field.text))
                || (matches!(column, Address(_) | Remarks | Unknown | Irrelevant | Codes)
                    && field.text.contains(char::is_alphabetic))
            {
                self.names.insert(one_line(cut(field.text, TEXT_MAX)));
            }
        }
    }

    /// Reads a sheet that contains tables. `unit` is the default mass unit from the cover sheets.
    pub(super) fn tables(
        &mut self,
        number: usize,
        sheet: &'a Sheet,
        headers: &'a [Header],
        unit: Option<f64>,
    ) -> Result<(), ListError> {
        let (mut walk, mut listed) = (Walk::new(sheet, headers, unit), BTreeMap::<u64, Vec<usize>>::new());
        for (at, (line, row)) in sheet.rows.iter().enumerate() {
            match headers[..headers.partition_point(|header| header.rows.start <= at)].last() {
                Some(header) if header.rows.contains(&at) => {
                    self.totals.start_section();
                    walk.above.clear();
                    walk.last = walk.last.map(|(entry, _)| (entry, None));
                }
                Some(header) => {
                    let mut nth = 0;
                    while nth == 0 || nth < walk.sharers {
                        let resolved = TableRow::resolve(&walk, number, sheet, header, at)?;
                        let Some(entry) = self.row(&mut walk, resolved, nth)? else {
                            break;
                        };
                        listed.entry(*line).or_default().push(entry);
                        nth += 1;
                    }
                }
                None => self.note(&mut walk, number, *line, row, None)?,
            }
        }
        for ((line, column), text) in &sheet.annotations.asides {
            let at = (number, *line, *column);
            match listed.get(line) {
                Some(entries) => {
                    self.remember(&[free(text, at)]);
                    for entry in entries {
                        if let Some(draft) = self.give(*entry, stray("", text, at).as_slice(), Source::Title)? {
                            draft.account.register(at, Relevance::Text);
                        }
                    }
                }
                None if text.is_empty() => self.account.register(at, Relevance::Value),
                None if is_common(text) => walk.strays.pending.extend(stray(UNLABELLED, text, at)),
                None => walk.free.push(free(text, at)),
            }
        }
        walk.free.extend(
            sheet
                .annotations
                .texts
                .iter()
                .enumerate()
                .map(|(at, text)| free(text, (number, 0, at))),
        );
        walk.free.retain(|field| !is_common(field.text));
        if let Some(field) = walk
            .block
            .iter()
            .find(|field| walk.between.contains(&field.meaning.column))
        {
            let why = "this label stands both between and below the containers, so it is unclear which ones it is for; make it a column";
            return Err(ListError::layout(sheet, field.at.1, why));
        }
        self.remember(&walk.free);
        // Screen a limited amount of free text as party names.
        for field in walk.free.iter_mut().take(FREE_TEXTS_MAX) {
            field.meaning = Meaning::of(Column::Party(PartyRole::Other));
        }
        walk.free.truncate(2 * FREE_TEXTS_MAX);
        self.pictures(sheet, headers.first(), &listed, walk.entries.iter().copied());
        let mut strays = self.general_strays(walk.strays);
        strays.extend(strays_around(number, sheet, headers));
        self.remember(&strays);
        for entry in walk.entries {
            self.give_strays(entry, &strays)?;
            self.give(entry, &walk.block, Source::Title)?;
            self.give(entry, &walk.free, Source::Title)?;
        }
        Ok(())
    }

    /// Reads a row that is not part of a table.
    fn note(
        &mut self,
        walk: &mut Walk<'a>,
        sheet: usize,
        line: u64,
        row: &'a StringRecord,
        header: Option<&'a Header>,
    ) -> Result<(), ListError> {
        walk.last = walk.last.map(|(entry, _)| (entry, None));
        let text = notes::joined(row);
        if let Some(unit) = notes::unit_in(&text).filter(|_| walk.last.is_none() || !mentions_total(&text)) {
            walk.unit = notes::agreed(walk.footer_unit.into_iter().chain([unit]));
        }
        let fields = notes::fields(sheet, line, row, self.mapping);
        self.remember(&fields);
        let named: Vec<_> = filled(row).flat_map(|(_, text)| numbers_in(text)).collect();
        for field in strays_in((sheet, line), row, header, &fields) {
            walk.strays.pending.extend(named.is_empty().then_some(field));
            named.iter().try_for_each(|id| self.mention(id.clone(), field))?;
            walk.strays.named.extend(numbers_in(field.text).map(|id| (id, field)));
        }
        for mut field in fields {
            let is_free = field.meaning.column == Column::Unknown;
            if is_free && !named.is_empty() {
                if let Some(stray) = stray("", field.text, field.at) {
                    walk.strays.named.extend(numbers_in(field.text).map(|id| (id, stray)));
                }
                field.meaning = Meaning::of(Column::Remarks);
                named.iter().try_for_each(|id| self.mention(id.clone(), field))?;
            } else if is_free {
                walk.free.push(field);
            } else {
                walk.block.push(field);
            }
        }
        for (column, _) in filled(row).filter(|(_, text)| numbers_in(text).next().is_some()) {
            self.account.register((sheet, line, column), Relevance::Value);
        }
        check_labels(walk.block.len())
    }

    /// Requires a review of implausible unitless masses. Uses each container's total, because a single lot may be
    /// light.
    pub(super) fn check_units(&mut self) {
        for entries in self.positions.values() {
            let drafts = entries
                .values()
                .filter_map(|entry| self.entries[*entry].container.as_ref().ok());
            let stated = drafts.map(|(.., draft)| draft.stated_mass_g()).sum();
            for entry in entries.values() {
                if let Ok((.., draft)) = &mut self.entries[*entry].container {
                    draft.check_unit(stated);
                }
            }
        }
    }

    /// Applies the deferred notes. Call after all containers are known.
    pub(super) fn settle_mentions(&mut self) -> Result<(), ListError> {
        for (id, field) in std::mem::take(&mut self.mentions) {
            let entries = Vec::from_iter(self.positions.get(&id).into_iter().flat_map(BTreeMap::values).copied());
            for entry in entries {
                self.give(entry, &[field], Source::Title)?;
            }
        }
        Ok(())
    }
}
