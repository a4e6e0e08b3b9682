//! Builds one container's manifest from its cells and tracks which cells were used. Findings give a cell's position but
//! never quote its content.
//!
//! A cell stays *unread* if its text may name a party or goods but was not used. An officer must then read the original
//! before the container is released. An unused cell registered as `Relevance::Text` is unread, whereas one registered
//! as `Relevance::Value` is only reported.

use std::collections::BTreeMap;

use portcullis_domain::checks::DeclaredValue;
use portcullis_domain::detail;
use portcullis_domain::detail::Detail;
use portcullis_domain::equipment::EquipmentId;
use portcullis_domain::finding::{Finding, FindingCode};
use portcullis_domain::id::Timestamp;
use portcullis_domain::manifest::{
    Document, FINDINGS_MAX, GOODS_ITEMS_MAX, GoodsItem, Manifest, PARTIES_MAX, Party, PartyDetails, PartyRole,
    Personal, SEALS_MAX, TEXT_MAX,
};
use portcullis_domain::routing::{BILLS_MAX, Direction, NAME_MAX, VesselCall, search_key};

use super::columns::{Column, ColumnMeaning, contains_word, parse_mass_unit, words};
use super::mass_columns::MassColumns;
use super::masses::CargoMasses;
use super::values::{self, count_long_words, one_line, truncate};
use super::{ListError, dates, references};
use crate::decimal::{DecimalError, DecimalMark, normalize_decimal};
use crate::declaration::DeclaredContainer;
use crate::goods_codes::{self, CODES_MAX};
use crate::identifiers::Identifiers;
use crate::table::{CellLocation, excerpt, normalize_code};
use crate::unread::{Relevance, UsageTracker, is_phrase};
use crate::{country, multi_value};

/// Upper bound on the mass of any container or its goods.
const MASS_MAX_G: f64 = 200e6;

/// Maximum number of blocking findings about pictures, totals and masses per container.
const REVIEW_FINDINGS_MAX: usize = 10;

/// The sheet, line and column of a cell.
pub(super) type CellPosition = (usize, u64, usize);

/// A non-empty cell and the meaning of its column or label.
#[derive(Debug, Clone, Copy)]
pub(super) struct Field<'a> {
    pub(super) meaning: ColumnMeaning,
    pub(super) header: &'a str,
    pub(super) text: &'a str,
    pub(super) position: CellPosition,
}

/// A file's number and date conventions, where they can be inferred from its cells.
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct Notation {
    pub(super) decimal_mark: Option<DecimalMark>,
    pub(super) day_first: Option<bool>,
}

/// The part of a sheet that a set of fields comes from.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum FieldSource {
    Row,
    /// A row without a container number of its own.
    Continuation,
    /// Text outside the table, such as a title block or footer.
    Title,
}

/// Builder for one manifest.
#[derive(Default)]
pub(super) struct ManifestDraft {
    pub(super) usage: UsageTracker<CellPosition>,
    /// Whether a mass cell is merged across several rows. That mass then includes the items that have no mass of their
    /// own.
    pub(super) has_merged_mass_cell: bool,
    /// Goods descriptions found in a "Total" row. Such text is screened as a party name but not as goods, so it stays
    /// unread.
    pub(super) unread_goods: Vec<CellPosition>,
    manifest: Manifest,
    findings: Vec<Finding>,
    /// Reasons, other than unread cells, for an officer to read the original.
    review_findings: Vec<Finding>,
    identifiers: Identifiers,
    /// Cells of the current row that were parsed as an amount, a date or a code.
    parsed_cells: Vec<CellPosition>,
    masses: CargoMasses,
    mass_columns: MassColumns,
    /// If a row has several commodity codes or UN numbers, each additional code or number gets a goods item here.
    extra_items: Vec<GoodsItem>,
    parties: Vec<(PartyRole, String)>,
    /// Party names in the previous row, by column.
    names_above: Vec<(usize, String)>,
    /// "Same as" links between roles, such as from the notify party to the consignee.
    role_aliases: BTreeMap<(PartyRole, PartyRole), CellPosition>,
    /// The sheet of each goods item.
    item_sheets: Vec<usize>,
    is_listed_as_empty: bool,
    /// The vessel's id, the vessel's name and the voyage number.
    vessel_fields: [Option<String>; 3],
    eta_and_etd: [Option<Timestamp>; 2],
    /// The size and type code, the country of dispatch, the port of loading and the port of discharge.
    codes: [Option<String>; 4],
}

fn fields_in<'f, 'a>(fields: &'f [Field<'a>], column: Column) -> impl Iterator<Item = &'f Field<'a>> {
    fields.iter().filter(move |field| field.meaning.column == column)
}

/// Stores the first value of a single-valued attribute. A conflicting later value is registered as unused.
fn set_once<T: PartialEq>(
    usage: &mut UsageTracker<CellPosition>,
    slot: &mut Option<T>,
    value: Option<(T, CellPosition)>,
) {
    match (&slot, value) {
        (None, Some((value, _))) => *slot = Some(value),
        (Some(first), Some((value, position))) if *first != value => usage.register(position, Relevance::Value),
        _ => {}
    }
}

/// Classifies text in a bill or reference column that is not a valid bill or reference.
fn invalid_reference_relevance(text: &str) -> Relevance {
    let is_name = values::has_prose(text)
        || (text.contains(' ') && count_long_words(text) == 0 && !text.contains(|c: char| c.is_ascii_digit()));
    if is_name { Relevance::Text } else { Relevance::Value }
}

impl ManifestDraft {
    pub(super) fn add_finding(&mut self, code: FindingCode, field: &str, detail: Detail) {
        let finding = Finding::typed(code, excerpt(field), detail);
        if self.findings.len() < FINDINGS_MAX / 2 && !self.findings.contains(&finding) {
            self.findings.push(finding);
        }
    }

    /// Adds a finding that requires an officer to read the original document.
    pub(super) fn require_review(&mut self, field: &str, detail: Detail) {
        let finding = Finding::typed(FindingCode::TextUnread, field, detail);
        if self.review_findings.len() < REVIEW_FINDINGS_MAX && !self.review_findings.contains(&finding) {
            self.review_findings.push(finding);
        }
    }

    /// Estimates the memory used by references and extra goods items, since one cell can produce many.
    pub(super) fn derived_bytes(&self) -> usize {
        self.identifiers.count() * size_of::<String>() + self.extra_items.len() * TEXT_MAX
    }

    pub(super) fn listed_mass_g(&self) -> u64 {
        self.masses.listed_total_g(&self.manifest)
    }

    /// Requires a review if a mass has no unit and is implausible when read as kilograms. `total_g` is the sum over all
    /// manifests of this container.
    pub(super) fn check_mass_unit(&mut self, total_g: u64) {
        if let Some((_, line, _)) = self.masses.implausible_cell(total_g) {
            let detail = detail!("list-mass-unit-implausible", line);
            self.require_review("gross mass", detail);
        }
    }

    /// Parses a cell. On failure, adds a finding that describes the `expected` content, and any words in the cell stay
    /// unread.
    fn parse_cell<T>(
        &mut self,
        field: Option<&Field<'_>>,
        expected: impl FnOnce() -> Detail,
        read: impl FnOnce(&str) -> Option<T>,
    ) -> Option<(T, CellPosition)> {
        let field = field?;
        let value = read(field.text);
        let max_ignorable_words = match field.meaning.column {
            Column::LoadingPort | Column::DischargePort => 2,
            Column::Status | Column::SizeType | Column::Direction | Column::Eta | Column::Etd | Column::Imo => 1,
            _ => 0,
        };
        if value.is_some() || count_long_words(field.text) <= max_ignorable_words {
            self.usage.mark_used(&field.position);
        }
        if value.is_some() && !matches!(field.meaning.column, Column::Voyage | Column::Imo) {
            self.parsed_cells.push(field.position);
        }
        if value.is_none() {
            let problem = detail!("list-cell-unreadable", expected = expected());
            let compared = match field.meaning.column {
                Column::Status => Some(DeclaredValue::Status),
                column => column.is_mass().then_some(DeclaredValue::Mass),
            };
            match compared {
                Some(value) => self.add_finding(
                    FindingCode::CheckValueUnreadable,
                    field.header,
                    value.unreadable(field.text, problem),
                ),
                None => self.add_finding(FindingCode::ValueUnreadable, field.header, problem),
            }
        }
        Some((value?, field.position))
    }

    /// Parses a mass into grams. Assumes kilograms unless the cell, row or header gives another unit.
    fn parse_mass(
        &mut self,
        fields: &[Field<'_>],
        column: Column,
        notation: Notation,
    ) -> Result<Option<(u64, CellPosition)>, ListError> {
        let Some(field) = fields_in(fields, column).next() else {
            return Ok(None);
        };
        let text = if field.text.is_ascii() {
            field.text.into()
        } else {
            normalize_code(field.text)
        };
        let (number, cell_unit) = values::split_unit(&text);
        let row_unit = fields_in(fields, Column::MassUnit)
            .next()
            .map(|unit_field| unit_field.text);
        let grams_per_unit = cell_unit.or(match row_unit.filter(|text| !values::is_count(text)) {
            Some(text) => parse_mass_unit(text),
            None => field.meaning.grams_per_unit.or(Some(1e3)),
        });
        let number = match normalize_decimal(number, notation.decimal_mark) {
            Err(DecimalError::Ambiguous) if count_long_words(number) == 0 => {
                return Err(ListError::Ambiguous(CellLocation {
                    line: field.position.1,
                    column: excerpt(field.header),
                    value: excerpt(field.text),
                }));
            }
            number => number.ok().and_then(|number| number.parse::<f64>().ok()),
        };
        let grams = number.zip(grams_per_unit).map(|(number, unit)| number * unit);
        let grams = grams.filter(|grams| (0.0..=MASS_MAX_G).contains(grams));
        let has_unit = cell_unit.or(field.meaning.grams_per_unit).is_some()
            || row_unit.is_some_and(|text| !values::is_count(text));
        if !has_unit && matches!(column, Column::Gross | Column::GrossWithTare) {
            let mass = grams.map(|grams| (grams as u64, field.position));
            self.masses.largest_unitless = self.masses.largest_unitless.max(mass);
        }
        let expected = || match grams_per_unit.is_some_and(f64::is_finite) {
            true => detail!("document-expected-plausible-mass"),
            false => detail!("document-expected-mass-unit"),
        };
        Ok(self.parse_cell(Some(field), expected, |_| grams.map(|grams| grams.round() as u64)))
    }

    /// Adds a row, or the fields of a title block.
    pub(super) fn add_fields(
        &mut self,
        fields: &[Field<'_>],
        source: FieldSource,
        notation: Notation,
    ) -> Result<(), ListError> {
        for field in fields {
            let relevance = match field.meaning.column {
                Column::Irrelevant | Column::Container => Relevance::Irrelevant,
                Column::IgnoredCodes if values::has_prose(field.text) => Relevance::Text,
                Column::IgnoredCodes => Relevance::Irrelevant,
                Column::MassUnit if count_long_words(field.text) <= 1 => Relevance::Irrelevant,
                _ => Relevance::of_unknown_field(field.text),
            };
            self.usage.register(field.position, relevance);
        }
        let has_amounts = fields.iter().any(|field| {
            let column = field.meaning.column;
            column.is_mass() || matches!(column, Column::HsCode | Column::UnNumber | Column::Packages)
        });
        let is_wrapped_text = source == FieldSource::Continuation && !has_amounts;
        self.add_goods(fields, is_wrapped_text || source == FieldSource::Title, notation)?;
        self.add_equipment(fields);
        self.add_routing(fields, notation);
        let names_above = std::mem::take(&mut self.names_above);
        self.add_parties(fields, if is_wrapped_text { &names_above } else { &[] });
        if source == FieldSource::Title {
            self.names_above = names_above;
        }
        self.add_references(fields);
        let limit_error = |what, limit| Err(ListError::Limit { what, limit });
        if self.manifest.goods.len() + self.extra_items.len() > GOODS_ITEMS_MAX {
            limit_error("goods items for one container", GOODS_ITEMS_MAX)
        } else if self.manifest.seals.len() > SEALS_MAX {
            limit_error("seals for one container", SEALS_MAX)
        } else if self.manifest.routing.bills.len() > BILLS_MAX {
            limit_error("bills of lading for one container", BILLS_MAX)
        } else {
            Ok(())
        }
    }

    pub(super) fn has_goods(&self) -> bool {
        !self.manifest.goods.is_empty()
    }

    /// Extracts references (numbers that may identify a bill, vessel, seal or company) from every cell that was not
    /// parsed as another kind of value. The closure passed to `Identifiers::add` returns whether they may be personal
    /// data.
    fn add_references(&mut self, fields: &[Field<'_>]) {
        let mut parsed = std::mem::take(&mut self.parsed_cells);
        parsed.sort_unstable();
        for field in fields
            .iter()
            .filter(|field| parsed.binary_search(&field.position).is_err())
        {
            let is_unread = self.usage.relevance_if_unused(&field.position) == Some(Relevance::Text);
            match field.meaning.column {
                Column::Container | Column::Party(_) | Column::Address(_) => {}
                Column::Remarks if field.text.contains(char::is_alphabetic) => {}
                Column::Remarks | Column::Country(_) => self.identifiers.add(field.text, |_| true),
                Column::Unknown | Column::Irrelevant | Column::IgnoredCodes => {
                    if references::may_contain_reference(field.text) {
                        self.identifiers
                            .add(field.text, |_| is_unread || references::may_be_personal(field.header));
                    }
                }
                Column::Bill | Column::HouseBill | Column::Seal => {
                    self.identifiers.add(field.text, |_| is_unread);
                    multi_value::expand_abbreviated(field.text)
                        .for_each(|number| self.identifiers.add(&number, |_| is_unread));
                }
                _ => self.identifiers.add(field.text, |_| is_unread),
            }
        }
    }

    /// Returns a row's commodity codes and UN numbers. A cell with any other content stays unread.
    fn goods_codes(&mut self, fields: &[Field<'_>]) -> (Vec<String>, Vec<u16>) {
        let (mut codes, mut numbers, mut parse_results) = (Vec::new(), Vec::new(), Vec::new());
        for field in fields_in(fields, Column::HsCode) {
            let (raw_codes, fully_parsed) = goods_codes::commodity_codes(field.text);
            let expected_count = codes.len() + raw_codes.len();
            for (code, zero_restored) in raw_codes.iter().filter_map(|code| values::parse_hs_code(code)) {
                if zero_restored {
                    self.add_finding(
                        FindingCode::ValueSpelling,
                        field.header,
                        detail!("list-leading-zero-restored"),
                    );
                }
                codes.push(code);
            }
            parse_results.push((
                field.position,
                fully_parsed && codes.len() == expected_count && expected_count <= CODES_MAX,
            ));
        }
        // "Dangerous goods: yes" counts as read only if the row also has a UN number.
        let (yes_cells, number_cells): (Vec<&Field<'_>>, Vec<_>) =
            fields_in(fields, Column::UnNumber).partition(|field| contains_word("y yes true x dg", field.text));
        for field in number_cells {
            let (parsed, fully_parsed) = goods_codes::un_numbers(field.text);
            numbers.extend(parsed);
            parse_results.push((field.position, fully_parsed && numbers.len() <= CODES_MAX));
        }
        parse_results.extend(yes_cells.iter().map(|field| (field.position, !numbers.is_empty())));
        for (position, fully_parsed) in parse_results {
            if fully_parsed {
                self.usage.mark_used(&position);
                self.parsed_cells.push(position);
            } else {
                self.usage.register(position, Relevance::Text);
            }
        }
        (codes, numbers)
    }

    /// Accumulates a row's goods and masses. If `is_continuation` is set and the row has only a description, that text
    /// is appended to the previous item's description.
    fn add_goods(&mut self, fields: &[Field<'_>], is_continuation: bool, notation: Notation) -> Result<(), ListError> {
        let first_field = |column| fields_in(fields, column).next();
        let (codes, un_numbers) = self.goods_codes(fields);
        let parse_count = |text: &str| {
            let number = normalize_decimal(values::strip_package_type(text), notation.decimal_mark)
                .ok()?
                .parse::<f64>()
                .ok()?;
            number.to_string().parse::<u32>().ok()
        };
        let packages = self.parse_cell(
            first_field(Column::Packages),
            || detail!("document-expected-whole-number"),
            parse_count,
        );
        let origin = self.parse_cell(
            first_field(Column::Origin),
            || detail!("document-expected-country"),
            country::lookup,
        );
        let (gross, net) = (
            self.parse_mass(fields, Column::Gross, notation)?,
            self.parse_mass(fields, Column::Net, notation)?,
        );
        let (tare, vgm) = (
            self.parse_mass(fields, Column::Tare, notation)?,
            self.parse_mass(fields, Column::Vgm, notation)?,
        );
        set_once(&mut self.usage, &mut self.manifest.tare_mass_g, tare);
        let with_tare = self.parse_mass(fields, Column::GrossWithTare, notation)?;
        set_once(&mut self.usage, &mut self.masses.gross_with_tare_g, with_tare);
        self.mass_columns.add(gross, net, vgm.or(with_tare));
        let cargo_mass = vgm.filter(|_| gross.is_none());
        let cargo_mass =
            cargo_mass.and_then(|(total, position)| Some((total.checked_sub(self.manifest.tare_mass_g?)?, position)));
        if let Some((_, position)) = vgm.filter(|_| cargo_mass.is_none()) {
            self.usage.register(position, Relevance::Value);
        }
        set_once(&mut self.usage, &mut self.manifest.gross_mass_g, cargo_mass);

        let full_description =
            Vec::from_iter(fields_in(fields, Column::Goods).map(|field| one_line(field.text))).join(" ");
        let described_as_empty = codes.is_empty()
            && ["empty", "empty container", "mty"]
                .iter()
                .any(|value| full_description.eq_ignore_ascii_case(value));
        self.is_listed_as_empty |= described_as_empty;
        let item = GoodsItem {
            // Stays 0 until `finish` numbers the items, so that duplicate items compare as equal.
            sequence: 0,
            commodity_code: codes.first().map_or("", String::as_str).into(),
            description: String::from_iter(full_description.chars().take(TEXT_MAX).filter(|_| !described_as_empty))
                .into(),
            gross_mass_g: gross.map(|(grams, _)| grams),
            net_mass_g: net.map(|(grams, _)| grams),
            packages: packages.map(|(count, _)| count),
            origin: origin.map_or("", |(code, _)| code).into(),
            amount: None,
            dangerous_goods: un_numbers.first().copied(),
        };
        if full_description.chars().count() <= TEXT_MAX {
            fields_in(fields, Column::Goods).for_each(|field| self.usage.mark_used(&field.position));
        }
        let sheet = fields.first().map_or(0, |field| field.position.0);
        let has_code = !item.commodity_code.is_empty() || item.dangerous_goods.is_some();
        for extra in goods_codes::extra_items(&item, &codes, &un_numbers) {
            if !self.extra_items.contains(&extra) {
                self.extra_items.push(extra);
            }
        }
        let mut on_other_sheets = self
            .manifest
            .goods
            .iter()
            .zip(&self.item_sheets)
            .filter(|(_, item_sheet)| **item_sheet != sheet);
        if !has_code && item.description.is_empty() {
            if self.manifest.gross_mass_g.is_some() {
                set_once(&mut self.usage, &mut self.manifest.gross_mass_g, gross);
            } else if let Some((grams, position)) = gross
                && !self.masses.add_lot(grams, sheet, fields)
            {
                self.usage.register(position, Relevance::Value);
            }
            let unused = [
                net.map(|value| value.1),
                packages.map(|value| value.1),
                origin.map(|value| value.1),
            ];
            unused
                .into_iter()
                .flatten()
                .for_each(|position| self.usage.register(position, Relevance::Value));
        } else if on_other_sheets.any(|(existing, _)| *existing == item) {
            self.add_finding(FindingCode::CountedOnce, "goods", detail!("list-item-repeated"));
        } else if !(is_continuation && !has_code && origin.is_none() && self.extend_description(&item.description)) {
            self.manifest.goods.push(item);
            self.item_sheets.push(sheet);
        }
        // Store remarks as parties: they often contain names, and only party data can be erased.
        for field in fields_in(fields, Column::Remarks).filter(|field| field.text.contains(char::is_alphabetic)) {
            self.usage.mark_used(&field.position);
            self.add_party(PartyRole::Other, [&one_line(field.text), "", ""], field.position);
        }
        Ok(())
    }

    /// Appends to the last item's description. Returns false if there is no item or the text does not fit.
    fn extend_description(&mut self, suffix: &str) -> bool {
        let Some(item) = self.manifest.goods.last_mut() else {
            return false;
        };
        let combined = format!("{} {suffix}", item.description.as_str());
        let fits = combined.chars().count() <= TEXT_MAX;
        if fits && item.description.as_str() != suffix {
            item.description = combined.trim().into();
        }
        fits
    }

    fn add_equipment(&mut self, fields: &[Field<'_>]) {
        for field in fields_in(fields, Column::Status) {
            match self.parse_cell(
                Some(field),
                || detail!("document-expected-full-or-empty"),
                |text| values::parse_empty_status(text, field.header),
            ) {
                Some((true, _)) => self.is_listed_as_empty = true,
                Some((false, _)) => self.manifest.routing.full = true,
                None => {}
            }
        }
        // Size and type may be in separate columns.
        let parts: Vec<_> = fields_in(fields, Column::SizeType).collect();
        let parse_joined = |parts: &mut dyn Iterator<Item = &&Field<'_>>| {
            values::parse_size_type(&String::from_iter(parts.map(|part| normalize_code(part.text))))
        };
        let combined = parse_joined(&mut parts.iter()).or_else(|| parse_joined(&mut parts.iter().rev()));
        for field in parts {
            let read = |text: &str| combined.clone().or_else(|| values::parse_size_type(text));
            let size_type = self.parse_cell(Some(field), || detail!("document-expected-size-type"), read);
            set_once(&mut self.usage, &mut self.codes[0], size_type);
        }
        let read = |text: &str| country::lookup(text).map(str::to_owned);
        let dispatch = self.parse_cell(
            fields_in(fields, Column::Dispatch).next(),
            || detail!("document-expected-country"),
            read,
        );
        set_once(&mut self.usage, &mut self.codes[1], dispatch);
        for field in fields_in(fields, Column::Seal) {
            self.usage.mark_used(&field.position);
            for seal in multi_value::split_numbers(field.text) {
                if seal.len() > TEXT_MAX || count_long_words(&seal) > 1 {
                    self.usage.register(field.position, Relevance::Text);
                }
                let is_name = is_phrase(&seal);
                let (seal, seals) = (truncate(&seal, TEXT_MAX).into(), &mut self.manifest.seals);
                if seals.len() <= SEALS_MAX && !is_name && !seals.contains(&seal) {
                    seals.push(seal);
                }
            }
        }
    }

    fn add_routing(&mut self, fields: &[Field<'_>], notation: Notation) {
        let mut bills = fields_in(fields, Column::Bill).chain(fields_in(fields, Column::HouseBill));
        let has_bill = bills.any(|field| values::parse_bills(field.text, false).any(|(_, bill)| bill.is_some()));
        // The first value wins, so put actual times before estimates and IMO numbers before call signs.
        let mut ordered = Vec::from_iter(fields);
        ordered.sort_by_cached_key(|field| match field.meaning.column {
            Column::Eta | Column::Etd => !words(field.header).iter().any(|word| contains_word("ata atd", word)),
            Column::Imo => words(field.header).concat().contains("callsign"),
            _ => false,
        });
        let mut has_imo = false;
        for field in ordered {
            let (column, position) = (field.meaning.column, field.position);
            match column {
                Column::Reference if !values::is_storable_reference(field.text) => {
                    self.usage.register(position, invalid_reference_relevance(field.text))
                }
                // A bill of lading takes precedence as the reference.
                Column::Reference if has_bill || field.text.len() > TEXT_MAX => {
                    self.usage.register(position, Relevance::Value)
                }
                Column::Reference => self.usage.mark_used(&position),
                Column::Bill | Column::HouseBill => self.add_bills(field),
                Column::Vessel | Column::VesselAndVoyage => {
                    let text = one_line(field.text);
                    let (name, voyage) =
                        match column == Column::VesselAndVoyage || text.contains(" / ") || text.contains(" V.") {
                            true => values::split_vessel_and_voyage(&text),
                            false => (text.as_str(), ""),
                        };
                    if text.len() <= NAME_MAX {
                        self.usage.mark_used(&position);
                    }
                    let name = truncate(name, NAME_MAX);
                    self.identifiers.add_vessel(name);
                    match &self.vessel_fields[1] {
                        Some(first) if search_key(first) != search_key(name) => {
                            self.usage.register(position, Relevance::Text)
                        }
                        _ => self.vessel_fields[1] = Some(name.to_owned()),
                    }
                    let voyage = (!voyage.is_empty()).then(|| (truncate(voyage, NAME_MAX).to_owned(), position));
                    set_once(&mut self.usage, &mut self.vessel_fields[2], voyage);
                }
                Column::Voyage => {
                    let voyage = self.parse_cell(
                        Some(field),
                        || detail!("document-expected-voyage"),
                        |text| {
                            Some(one_line(text)).filter(|text| text.len() <= NAME_MAX && count_long_words(text) <= 1)
                        },
                    );
                    set_once(&mut self.usage, &mut self.vessel_fields[2], voyage);
                }
                Column::Imo => {
                    let id = self.parse_cell(
                        Some(field),
                        || detail!("document-expected-vessel-id"),
                        values::parse_vessel_id,
                    );
                    id.iter().for_each(|(id, _)| self.identifiers.add_vessel(id));
                    // A call sign next to an IMO number identifies the same vessel, so it is not a conflict.
                    let is_number = id.as_ref().is_some_and(|(id, _)| id.parse::<u32>().is_ok());
                    set_once(
                        &mut self.usage,
                        &mut self.vessel_fields[0],
                        id.filter(|_| is_number || !has_imo),
                    );
                    has_imo |= is_number;
                }
                Column::Eta | Column::Etd => {
                    let (time, expected) = match [true, false].map(|order| dates::parse(field.text, order)) {
                        [Some(dmy), Some(mdy)] if dmy != mdy => (
                            notation.day_first.map(|day_first| if day_first { dmy } else { mdy }),
                            detail!("document-expected-date-order"),
                        ),
                        [dmy, mdy] => (dmy.or(mdy), detail!("document-expected-date")),
                    };
                    let time = self.parse_cell(Some(field), || expected, |_| time);
                    set_once(
                        &mut self.usage,
                        &mut self.eta_and_etd[usize::from(column == Column::Etd)],
                        time,
                    );
                }
                Column::Direction => {
                    let direction = self.parse_cell(
                        Some(field),
                        || detail!("document-expected-direction"),
                        values::parse_direction,
                    );
                    set_once(&mut self.usage, &mut self.manifest.routing.direction, direction);
                }
                Column::LoadingPort | Column::DischargePort => {
                    let port = self.parse_cell(
                        Some(field),
                        || detail!("document-expected-locode"),
                        values::parse_locode,
                    );
                    set_once(
                        &mut self.usage,
                        &mut self.codes[2 + usize::from(column == Column::DischargePort)],
                        port,
                    );
                }
                _ => {}
            }
        }
    }

    fn add_bills(&mut self, field: &Field<'_>) {
        self.usage.mark_used(&field.position);
        for (text, bill) in values::parse_bills(field.text, field.meaning.column == Column::HouseBill) {
            let bills = &mut self.manifest.routing.bills;
            let Some(bill) = bill else {
                if self.usage.relevance_if_unused(&field.position) != Some(Relevance::Text) {
                    self.usage.register(field.position, invalid_reference_relevance(&text));
                }
                continue;
            };
            if let Some(existing) = bills.iter_mut().find(|existing| existing.number == bill.number) {
                existing.house &= bill.house;
            } else if bills.len() <= BILLS_MAX {
                bills.push(bill);
            }
        }
    }

    /// Adds a row's parties. Addresses and countries attach to the preceding names of the same role. A name may wrap
    /// across rows, so it is also joined to the name in the same column of `names_above`.
    fn add_parties(&mut self, fields: &[Field<'_>], names_above: &[(usize, String)]) {
        // Each group holds a role and its name, address and country cells, in that order. `part` indexes these three.
        let mut groups: Vec<(PartyRole, [Vec<&Field<'_>>; 3])> = Vec::new();
        for field in fields {
            let (role, part) = match field.meaning.column {
                // A "Line" column may hold row numbers instead of a shipping line.
                Column::Party(PartyRole::Carrier) if field.text.parse::<u16>().is_ok() => continue,
                Column::Party(role) => (role, 0),
                Column::Address(role) => (role.unwrap_or(PartyRole::Other), 1),
                Column::Country(role) => (role.unwrap_or(PartyRole::Other), 2),
                _ => continue,
            };
            if let Some(same_as_role) = values::parse_same_as_role(field.text, field.meaning.column) {
                self.usage.mark_used(&field.position);
                self.role_aliases
                    .extend((part == 0).then_some(((role, same_as_role), field.position)));
                continue;
            }
            let open_group = groups
                .iter()
                .rposition(|(group_role, _)| *group_role == role)
                .filter(|index| {
                    let [names, addresses, countries] = &groups[*index].1;
                    part > 0 || names.is_empty() || (addresses.is_empty() && countries.is_empty())
                });
            let index = open_group.unwrap_or_else(|| {
                groups.push((role, Default::default()));
                groups.len() - 1
            });
            groups[index].1[part].push(field);
        }
        for (role, [mut names, mut addresses, countries]) in groups {
            if names.is_empty() {
                names = std::mem::take(&mut addresses);
            }
            let mut country = None;
            for field in countries {
                let parsed = self.parse_cell(
                    Some(field),
                    || detail!("document-expected-party-country"),
                    |text| country::lookup(text).filter(|_| !names.is_empty()),
                );
                if country::lookup(field.text).is_some() {
                    self.usage.mark_used(&field.position);
                }
                set_once(&mut self.usage, &mut country, parsed);
            }
            let address = Vec::from_iter(addresses.iter().map(|field| one_line(field.text))).join(", ");
            names
                .iter()
                .chain(&addresses)
                .for_each(|field| self.usage.mark_used(&field.position));
            let mut is_complete = true;
            for field in names {
                let mut name = one_line(field.text);
                if let Some((_, name_start)) = names_above
                    .iter()
                    .find(|(column, name_start)| *column == field.position.2 && *name_start != name)
                {
                    self.add_party(role, [&name, "", ""], field.position);
                    name = format!("{} {name}", truncate(name_start, TEXT_MAX));
                }
                // Keep enough of the address for `add_party` to detect that it is too long.
                let address = truncate(&address, 2 * TEXT_MAX);
                is_complete &= self.add_party(role, [&name, address, country.unwrap_or_default()], field.position);
                self.names_above.push((field.position.2, name));
            }
            for field in addresses.iter().filter(|_| !is_complete) {
                self.usage.register(field.position, Relevance::Text);
            }
        }
    }

    /// Adds a party. Returns false and marks the cell unread if the party is garbled or truncated, or exceeds
    /// `PARTIES_MAX`.
    fn add_party(&mut self, role: PartyRole, [name, address, country]: [&str; 3], position: CellPosition) -> bool {
        let full_value = PartyDetails { name, address, country }.to_value();
        let party = (role, truncate(&full_value, TEXT_MAX).to_owned());
        let is_new = !self.parties.contains(&party);
        let exceeds_party_limit = is_new && self.parties.len() >= PARTIES_MAX;
        // An export writes question marks for characters that it cannot encode.
        let is_garbled = name.contains("??") && !name.contains(char::is_alphanumeric);
        let is_complete = !exceeds_party_limit && !is_garbled && full_value.len() <= TEXT_MAX;
        if !is_complete {
            self.usage.register(position, Relevance::Text);
        }
        if is_new && !exceeds_party_limit && !full_value.is_empty() {
            self.parties.push(party);
        }
        is_complete
    }

    pub(super) fn finish(
        mut self,
        equipment: EquipmentId,
        document: Document,
        salt: &mut impl FnMut() -> [u8; 16],
        describe_cell: impl Fn(&CellPosition) -> (String, Detail),
    ) -> DeclaredContainer {
        for position in &self.unread_goods {
            self.usage.register(*position, Relevance::Text);
        }
        for ((role, same_as_role), position) in std::mem::take(&mut self.role_aliases) {
            let targets = self
                .parties
                .iter()
                .filter(|(party_role, _)| *party_role == same_as_role);
            let copies = Vec::from_iter(targets.map(|(_, value)| (role, value.clone())));
            if copies.is_empty() || self.parties.len() + copies.len() > PARTIES_MAX {
                self.usage.register(position, Relevance::Value);
                continue;
            }
            for copy in copies {
                if !self.parties.contains(&copy) {
                    self.parties.push(copy);
                }
            }
        }
        self.manifest.size_type = self.codes[0].as_deref().unwrap_or_default().into();
        let is_empty = self.is_listed_as_empty && !self.manifest.routing.full;
        if self.masses.apply_to(&mut self.manifest, is_empty) {
            self.add_finding(FindingCode::CountedOnce, "gross mass", detail!("list-mass-repeated"));
        }
        if !is_empty && self.mass_columns.remove_tare(&mut self.manifest) {
            self.mass_columns
                .net_cells
                .iter()
                .for_each(|position| self.usage.mark_used(position));
            self.add_finding(
                FindingCode::ValueSpelling,
                "gross mass",
                detail!("list-tare-subtracted"),
            );
        }
        if self.mass_columns.has_net_above_gross() {
            self.add_finding(
                FindingCode::MassInconsistent,
                "net mass",
                detail!("list-net-exceeds-gross"),
            );
        }
        if is_empty && self.masses.is_laden(&self.manifest) {
            self.require_review("gross mass", detail!("list-empty-too-heavy"));
        }
        if self.is_listed_as_empty && self.manifest.routing.full {
            self.add_finding(
                FindingCode::ValueUnreadable,
                "full/empty",
                detail!("list-full-and-empty"),
            );
        } else if self.is_listed_as_empty {
            self.manifest.empty = true;
            if self.manifest.gross_mass_g.take().is_some_and(|grams| grams > 0) {
                self.add_finding(
                    FindingCode::ElementUnused,
                    "gross mass",
                    detail!("list-mass-of-empty-ignored"),
                );
            }
        }
        let has_vessel_call = self.vessel_fields.iter().any(Option::is_some);
        if !has_vessel_call && self.eta_and_etd.iter().any(Option::is_some) {
            self.add_finding(
                FindingCode::ElementUnused,
                "ETA, ETD",
                detail!("list-times-without-voyage"),
            );
        }
        let mut manifest = self.manifest;
        manifest.goods.append(&mut self.extra_items);
        (1..)
            .zip(&mut manifest.goods)
            .for_each(|(number, item)| item.sequence = number);
        if self.has_merged_mass_cell && manifest.gross_mass_g.is_none() {
            manifest.gross_mass_g = manifest
                .goods
                .iter()
                .filter_map(|item| item.gross_mass_g)
                .reduce(|a, b| a + b);
        }
        let routing = &mut manifest.routing;
        [
            manifest.size_type,
            manifest.dispatch_country,
            routing.loading_port,
            routing.discharge_port,
        ] = self.codes.map(|code| code.unwrap_or_default().into());
        let is_export = routing.direction == Some(Direction::Export);
        let [arrives_at, departs_at] = match self.eta_and_etd {
            // A departure before the arrival means that the times refer to different ports. Keep the time for this
            // port: the departure for an export, and otherwise the arrival.
            [Some(arrival), Some(departure)] if departure < arrival => {
                [(!is_export).then_some(arrival), is_export.then_some(departure)]
            }
            times => times,
        };
        let [vessel_id, vessel_name, voyage] = self.vessel_fields.map(|text| text.unwrap_or_default().into());
        let call = VesselCall {
            vessel_id,
            vessel_name,
            voyage,
            arrives_at,
            departs_at,
        };
        *(if is_export {
            &mut routing.outbound
        } else {
            &mut routing.inbound
        }) = has_vessel_call.then_some(call);
        routing.bills.sort_unstable();
        // Sort `Other` last, because the first party is treated as the trader if there is no importer.
        self.parties.sort_by_key(|(role, _)| *role == PartyRole::Other);
        let party = |(role, value)| Party {
            role,
            identity: Personal::Open { salt: salt(), value },
        };
        manifest.parties = self.parties.into_iter().map(party).collect();
        manifest.document = Some(document);
        // Put unread text first, so that truncating the findings cannot drop it.
        let mut findings = self.usage.typed_findings(describe_cell);
        findings.extend(self.identifiers.add_to_manifest(&equipment, &mut manifest, |_| salt()));
        findings.extend(self.review_findings);
        findings.extend(self.findings);
        DeclaredContainer {
            equipment,
            manifest,
            findings,
        }
    }
}
