//! Walks the rows of every sheet, and hands each cell to the containers that it concerns.

mod outside;

use std::collections::{BTreeMap, BTreeSet};

use csv::StringRecord;
use portcullis_domain::equipment::EquipmentId;
use portcullis_domain::finding::{Finding, FindingCode};
use portcullis_domain::manifest::{PartyRole, TEXT_MAX};

use self::outside::{Strays, strays_around, strays_in};
use super::columns::{Column, Meaning};
use super::draft::{At, Draft, Field, Notation, Source};
use super::layout::{Header, cell, filled};
use super::mapping::Mapping;
use super::references::{UNLABELLED, stray};
use super::totals::{self, Totals};
use super::values::{self, container, cut, is_common, long_words, mentions_total, numbers_in, one_line};
use super::{ListError, notes};
use crate::several;
use crate::table::{Sheet, TableError, shortened};
use crate::unread::{Account, Relevance};

/// The most text that all manifests may take from a file. Merged cells and titles count for each container.
const TEXT_BYTES_MAX: usize = 256 << 20;
/// What a cell costs besides its text.
const FIELD_BYTES: usize = 32;
/// So many free texts of a sheet are screened as names. More are reported.
const FREE_TEXTS_MAX: usize = 20;
/// The most labelled values outside a table that apply to a container at once.
const LABELS_MAX: usize = 1_000;
/// The most texts about particular containers, counted for each container.
const MENTIONS_MAX: usize = 500_000;
/// The most findings about totals.
const WRONG_TOTALS_MAX: usize = 5;

/// A manifest, or a row with no valid container number.
pub(super) struct Entry {
    pub(super) line: u64,
    pub(super) container: Result<(EquipmentId, Option<String>, Draft), String>,
}

pub(super) struct Reader<'a> {
    pub(super) entries: Vec<Entry>,
    /// What concerns no container, and what is reported for some.
    pub(super) account: Account<At>,
    pub(super) names: BTreeSet<String>,
    pub(super) wrong_totals: Vec<Finding>,
    totals: Totals,
    mapping: &'a Mapping,
    notation: Notation,
    positions: BTreeMap<EquipmentId, BTreeMap<Option<String>, usize>>,
    /// Text about particular containers, which may be listed later. It is a remark if its meaning says so, and otherwise unread.
    mentions: Vec<(EquipmentId, Field<'a>)>,
    spent: usize,
    /// The bytes of all references and further goods items.
    derived: usize,
}

/// The state of the walk through one sheet.
#[derive(Default)]
struct Walk<'a> {
    /// The labelled values that apply to the next rows.
    title: Vec<Field<'a>>,
    /// Those since the last container.
    block: Vec<Field<'a>>,
    /// The meanings of the labels between containers.
    between: BTreeSet<Column>,
    free: Vec<Field<'a>>,
    unit: Option<f64>,
    /// The unit that is stated below the last container.
    footer_unit: Option<f64>,
    /// The cells of the last container's row, its entry, and its last line if the next row may continue it.
    above: Vec<&'a str>,
    last: Option<(usize, Option<u64>)>,
    entries: BTreeSet<usize>,
    /// The entries that have the present title.
    titled: BTreeSet<usize>,
    /// Whether a merged range covers several containers, by its column and first line.
    shared: BTreeMap<(usize, u64), bool>,
    /// How many containers the last container cell names, and the entries of those that were read.
    sharers: usize,
    sharing: Vec<usize>,
    strays: Strays<'a>,
    /// The entries since the last total, and the earlier ones that no total has put in doubt.
    untotalled: Vec<usize>,
    totalled: Vec<usize>,
}

/// The position of a line among the rows of a sheet, or of the next one.
fn position(sheet: &Sheet, line: u64) -> usize {
    sheet.rows.partition_point(|(one, _)| *one < line)
}

/// The first and last line of the merged range that a cell is in.
fn merged(sheet: &Sheet, line: u64, column: usize) -> Option<(u64, u64)> {
    let ((_, first), last) = sheet
        .annotations
        .merged
        .range((column, 0)..=(column, line))
        .next_back()?;
    (line <= *last).then_some((*first, *last))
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

impl Walk<'_> {
    /// Starts with the unit that is stated further down, or else on a cover sheet.
    fn new(sheet: &Sheet, headers: &[Header], cover: Option<f64>) -> Self {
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

    /// Keeps a text until all containers are known.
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

    /// Gives fields to an entry's manifest, if it has one.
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

    /// Remembers the texts that may be names, for erasure.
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

    /// Reads a sheet that has tables. `unit` is that of the cover sheets.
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
                    while (nth == 0 || nth < walk.sharers)
                        && let Some(entry) = self.row(&mut walk, number, sheet, header, at, nth)?
                    {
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
        // Free text is screened as a name, as long as there is little of it.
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

    /// Reads a row below a header for the `nth` of its containers, and returns its entry if it has one.
    fn row(
        &mut self,
        walk: &mut Walk<'a>,
        number: usize,
        sheet: &'a Sheet,
        header: &'a Header,
        at: usize,
        nth: usize,
    ) -> Result<Option<usize>, ListError> {
        let (line, row) = (sheet.rows[at].0, &sheet.rows[at].1);
        let column_of = |at: usize| {
            header
                .columns
                .get(at)
                .map_or(Column::Unknown, |(_, meaning)| meaning.column)
        };
        let mut texts: Vec<&str> = (0..header.columns.len().max(row.len()))
            .map(|at| cell(row, at))
            .collect();
        let has_consignee = || {
            let titles = walk.title.iter().chain(&walk.block).map(|field| field.meaning);
            let mut all = header.columns.iter().map(|(_, meaning)| *meaning).chain(titles);
            all.any(|meaning| meaning.column == Column::Party(PartyRole::Consignee))
        };
        let continues = texts[header.container].is_empty();
        for (column, text) in texts.iter_mut().enumerate() {
            let origin = merged(sheet, line, column).map_or(line, |(first, _)| first);
            if let Some((_, row)) = sheet
                .rows
                .get(position(sheet, origin))
                .filter(|(one, _)| *one == origin)
                && origin < line
                && position(sheet, origin) >= header.rows.end
                && text.is_empty()
            {
                *text = cell(row, column);
            }
            if let Some(shown) = sheet
                .with_units
                .get(&(origin, column))
                .filter(|_| column_of(column).is_mass())
            {
                *text = shown;
            } else if continues && text.is_empty() && column_of(column) == Column::MassUnit {
                *text = walk.above.get(column).copied().unwrap_or_default();
            } else if values::is_ditto(text)
                && !column_of(column).is_ignored()
                && !(values::same_as(text, column_of(column)).is_some() && has_consignee())
            {
                let why = "a ditto mark has no value above it; write the value";
                let above = walk.above.get(column).filter(|text| !text.is_empty());
                *text = above.ok_or_else(|| ListError::layout(sheet, line, why))?;
            } else if values::is_placeholder(text) && column != header.container {
                *text = "";
            }
        }
        let written = texts[header.container];
        let ids = several::containers(written).unwrap_or_default();
        let id = ids.get(nth).cloned().or_else(|| container(written));
        if sheet
            .annotations
            .asides
            .get(&(line, header.container))
            .is_some_and(String::is_empty)
            && written.is_empty()
        {
            let why =
                "the container number is a formula without a value; open the file in a spreadsheet and save it again";
            return Err(ListError::layout(sheet, line, why));
        }
        let new_goods = filled(row).find(|(at, text)| {
            column_of(*at) == Column::Goods && values::has_prose(text) && walk.above.get(*at) != Some(text)
        });
        let is_total = filled(row).any(|(at, text)| match column_of(at) {
            Column::Container => mentions_total(text),
            // A company may be called Total, and a container that is new is no total.
            Column::Goods => {
                mentions_total(text) && is_common(text) && id.as_ref().is_none_or(|id| self.positions.contains_key(id))
            }
            _ => new_goods.is_none() && written.is_empty() && mentions_total(text) && is_common(text),
        });
        let is_label = || {
            let (at, first) = filled(row).next().unwrap_or_default();
            let label = first.split_once(':').map(|(label, _)| label);
            let is_known = self.mapping.meaning(label.unwrap_or(first)).is_some();
            match at == header.container {
                true => {
                    label.is_some()
                        || is_known
                        || (filled(row).count() == 1
                            && first.split_whitespace().count() > 2
                            && numbers_in(first).next().is_none())
                }
                false => written.is_empty() && label.is_some() && is_known && !column_of(at).is_screened(),
            }
        };
        let follows = walk.last.filter(|(_, last)| last.is_some_and(|last| last + 1 >= line));
        let has =
            |wanted: fn(Column) -> bool| filled(row).any(|(at, _)| wanted(column_of(at)) && !texts[at].is_empty());
        let has_text = || {
            filled(row).any(|(at, text)| match column_of(at) {
                Column::Irrelevant => false,
                Column::Codes => values::has_prose(text),
                _ => long_words(text) > 0,
            })
        };
        let states_unit = || filled(row).all(|(_, text)| is_common(text)) && notes::general_unit(row).is_some();
        let is_loose = written.is_empty()
            && !has(Column::is_screened)
            && (follows.is_none() || !(has_text() || has(|column| column == Column::Seal)));
        let amounts = totals::Row {
            cells: row,
            texts: &texts,
            header,
            unit: walk.unit,
            mark: self.notation.mark,
        };
        if is_total || (id.is_none() && (is_label() || is_loose || states_unit())) {
            let first = filled(row).next().map_or(0, |(at, _)| at);
            if !(is_total && self.check_total(walk, sheet, line, &amounts)) {
                self.account.register((number, line, first), Relevance::Value);
            }
            if let (true, Some((column, _)), Some((entry, _))) = (is_total, new_goods, walk.last)
                && let Some(draft) = self.give(entry, &[], Source::Title)?
            {
                draft.unread_goods.push((number, line, column));
            }
            self.note(walk, number, line, row, Some(header))?;
            return Ok(None);
        }
        check_width(sheet, header, at, id.is_some())?;
        let is_new = id.as_ref().is_some_and(|id| !self.positions.contains_key(id));
        match nth {
            0 => self.totals.add(&amounts, is_new),
            _ => self.totals.add_sharer(is_new),
        }
        if nth == 0 && !written.is_empty() {
            walk.sharers = ids.len();
            walk.sharing.clear();
        }

        let (mut fields, mut shared_mass, mut unusable) = (Vec::new(), false, Vec::new());
        let mut labelled = Vec::new();
        for (column, text) in texts.iter().copied().enumerate().filter(|(_, text)| !text.is_empty()) {
            let (name, mut meaning) = header
                .columns
                .get(column)
                .map_or(("", Meaning::UNKNOWN), |(name, one)| (name, *one));
            let at = (number, line, column);
            meaning.grams = meaning.grams.or(walk.unit);
            let adds_up = matches!(meaning.column, Column::Gross | Column::Net | Column::Packages);
            if values::is_error(text) && !matches!(meaning.column, Column::Container | Column::MassUnit) {
                let may_name = meaning.column.is_screened();
                unusable.push((at, if may_name { Relevance::Text } else { Relevance::Value }));
                continue;
            } else if walk.sharers > 1 && (adds_up || meaning.column.is_mass()) && values::is_amount(text) {
                unusable.push((at, Relevance::Value));
                continue;
            } else if let Some((first, last)) = merged(sheet, line, column).filter(|_| adds_up) {
                let is_shared = *walk.shared.entry((column, first)).or_insert_with(|| {
                    let rows = &sheet.rows[position(sheet, first)..position(sheet, last.saturating_add(1))];
                    let mut ids = rows
                        .iter()
                        .filter_map(|(_, row)| container(cell(row, header.container)));
                    ids.any(|other| Some(other) != id)
                });
                unusable.extend(is_shared.then(|| (at, Relevance::of_unknown(text))));
                fields.extend(stray(name, text, at).filter(|_| is_shared && !values::is_amount(text)));
                shared_mass |= !is_shared && meaning.column == Column::Gross;
                if is_shared || first < line {
                    continue;
                }
            }
            let mut field = Field {
                meaning,
                header: name,
                text,
                at,
            };
            if meaning.column == Column::Goods || (continues && meaning.column.is_screened()) {
                let (rest, found, is_clear) = notes::labelled(field, self.mapping);
                field.text = rest;
                labelled.extend(found);
                unusable.extend((!is_clear).then_some((at, Relevance::Text)));
            }
            fields.extend((!field.text.is_empty()).then_some(field));
        }
        check_labels(labelled.len())?;
        self.remember(&fields);
        self.remember(&labelled);

        let (entry, source) = if written.is_empty() {
            let starts_another = fields.iter().any(|field| {
                let is_own = matches!(
                    field.meaning.column,
                    Column::SizeType | Column::Tare | Column::Vgm | Column::WithTare | Column::Bill | Column::Status
                );
                is_own && walk.above.get(field.at.2) != Some(&field.text)
            });
            let (entry, _) = follows.filter(|_| !starts_another).ok_or(ListError::Orphan(line))?;
            (walk.sharing.get(nth).copied().unwrap_or(entry), Source::Continuation)
        } else {
            if !walk.block.is_empty() {
                let labels: BTreeSet<Column> = walk.block.iter().map(|field| field.meaning.column).collect();
                walk.title.retain(|field| !labels.contains(&field.meaning.column));
                walk.title.append(&mut walk.block);
                check_labels(walk.title.len())?;
                walk.between.extend(labels.into_iter().filter(|_| walk.last.is_some()));
                walk.titled.clear();
            }
            (self.entry(id, written, line, &fields, &walk.title)?, Source::Row)
        };
        walk.sharing.extend((source == Source::Row).then_some(entry));
        walk.untotalled.push(entry);
        self.join_group(&mut walk.strays, entry)?;
        // A sheet with merged cells looks like this when it is saved as text.
        let is_party = |at: usize| matches!(column_of(at), Column::Party(_));
        let lost_party = source == Source::Row
            && has(|column| column == Column::Goods)
            && !walk.entries.contains(&entry)
            && !fields.iter().any(|field| is_party(field.at.2))
            && header
                .columns
                .iter()
                .any(|(_, meaning)| matches!(meaning.column, Column::Party(_)));
        self.give(entry, &fields, source)?;
        // They share their cell with other text, whose account they must not settle.
        let was_unread = |draft: &Draft| {
            Vec::from_iter(
                labelled
                    .iter()
                    .filter_map(|field| Some((field.at, draft.account.unused(&field.at)?))),
            )
        };
        if let Ok((.., draft)) = &self.entries[entry].container {
            unusable.extend(was_unread(draft));
        }
        if let Some(draft) = self.give(entry, &labelled, Source::Title)? {
            if lost_party {
                draft.note(
                    FindingCode::ElementMissing,
                    "parties",
                    "the row has goods but no party; empty cells are not filled from above",
                );
            }
            draft.shared_mass |= shared_mass;
            unusable
                .into_iter()
                .for_each(|(at, relevance)| draft.account.register(at, relevance));
            if sheet.annotations.hidden_rows.contains(&line) {
                draft.note(FindingCode::ValueSpelling, "row", "a hidden row was read");
            }
        } else {
            // The row is refused, but a container that it names may be announced from another one.
            fields.retain(|field| match field.meaning.column {
                Column::Codes => values::has_prose(field.text),
                column => column != Column::Irrelevant,
            });
            for id in numbers_in(written) {
                let mut unread = fields.iter().chain(&labelled);
                unread.try_for_each(|field| self.mention(id.clone(), free(field.text, field.at)))?;
            }
        }
        if walk.titled.insert(entry) {
            self.give(entry, &walk.title, Source::Title)?;
        }
        walk.entries.insert(entry);
        // A quoted cell of a text file may have several lines.
        let breaks = sheet.separator.map_or(0, |_| row.as_slice().matches('\n').count());
        walk.last = Some((entry, Some(line + breaks as u64)));
        if source == Source::Continuation {
            let gaps = texts.iter_mut().zip(&walk.above).filter(|(text, _)| text.is_empty());
            gaps.for_each(|(text, above)| *text = above);
        }
        walk.above = texts;
        Ok(Some(entry))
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

    /// The entry of a container and its reference: the house bill, else the master bill, else the column of that name.
    fn entry(
        &mut self,
        id: Option<EquipmentId>,
        written: &str,
        line: u64,
        fields: &[Field<'_>],
        title: &[Field<'_>],
    ) -> Result<usize, ListError> {
        let next = self.entries.len();
        let Some(id) = id else {
            self.entries.push(Entry {
                line,
                container: Err(shortened(written)),
            });
            return Ok(next);
        };
        let usable = |field: &Field<'_>| match field.meaning.column {
            Column::Reference => values::is_reference(field.text).then(|| one_line(field.text)),
            _ if values::bills(field.text, false).all(|(_, bill)| bill.is_some()) => Some(one_line(field.text)),
            _ => values::bills(field.text, false).find_map(|(part, bill)| bill.map(|_| part)),
        };
        // They are read again for each row.
        let sources = [Column::HouseBill, Column::Bill, Column::Reference];
        for field in title.iter().filter(|field| sources.contains(&field.meaning.column)) {
            self.spend(&[*field])?;
        }
        let reference = [fields, title].into_iter().find_map(|fields| {
            let of = |column| {
                fields
                    .iter()
                    .filter(|field| field.meaning.column == column)
                    .find_map(usable)
            };
            sources.into_iter().find_map(of)
        });
        let reference = reference.map(|text| cut(&text, TEXT_MAX).to_owned());
        // Lots without goods or parties are one plan of the load, whatever their bills.
        let declares = |field: &Field<'_>| {
            matches!(
                field.meaning.column,
                Column::Goods | Column::HsCode | Column::UnNumber | Column::Party(_)
            )
        };
        let is_lot = fields.iter().any(|field| field.meaning.column == Column::Gross)
            && !fields.iter().chain(title).any(declares);
        let first = self
            .positions
            .get(&id)
            .filter(|known| is_lot && known.len() == 1)
            .and_then(|known| known.values().next());
        if let Some(&at) = first.filter(|at| {
            self.entries[**at]
                .container
                .as_ref()
                .is_ok_and(|(.., draft)| !draft.has_goods())
        }) {
            return Ok(at);
        }
        let entry = *self
            .positions
            .entry(id.clone())
            .or_default()
            .entry(reference.clone())
            .or_insert(next);
        if entry == next {
            self.entries.push(Entry {
                line,
                container: Ok((id, reference, Draft::default())),
            });
        }
        Ok(entry)
    }

    /// Accounts for a sheet that is hidden or has no table. A row concerns the containers that it names, else those that the sheet
    /// names, else all. Only the labelled values of a visible cover sheet are read.
    pub(super) fn aside(&mut self, number: usize, sheet: &'a Sheet) -> Result<(), ListError> {
        let mapping = self.mapping;
        let named = |row: &'a StringRecord| {
            // A bill may have the shape of a container number.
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
        // A lone number under which no container is listed may be a bill.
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

    /// Doubts the masses without a unit that are implausible for their container. One of several lots may be light.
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

    /// Hands out the text about particular containers, once all are known.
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

/// Refuses a row of a text file whose cells may have shifted, or that has swallowed the next rows.
fn check_width(sheet: &Sheet, header: &Header, at: usize, is_listed: bool) -> Result<(), ListError> {
    let (Some(separator), (line, row)) = (sheet.separator, &sheet.rows[at]) else {
        return Ok(());
    };
    let is_row = |text: &str| text.contains(char::from(separator)) && numbers_in(text).next().is_some();
    if row.iter().any(|text| text.split(['\n', '\r']).skip(1).any(is_row)) {
        let why = format!("line {line} has a quotation mark that is closed in a later row or never");
        return Err(TableError::Quotes(why).into());
    }
    let wanted = header
        .columns
        .iter()
        .rposition(|(name, _)| !name.is_empty())
        .map_or(0, |last| last + 1);
    let surplus = filled(row).any(|(at, _)| at >= header.columns.len());
    match surplus || (is_listed && row.len() < wanted) {
        true => Err(TableError::length(*line, row.len(), wanted, surplus && separator == b',').into()),
        false => Ok(()),
    }
}
