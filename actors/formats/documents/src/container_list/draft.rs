//! Builds one container's manifest from its cells and tracks which cells were used. Findings give a cell's position but
//! never quote its content.
//!
//! A cell stays *unread* if its text may name a party or goods but was not used. An officer must then read the original
//! before the container is released. An unused cell registered as `Relevance::Text` is unread, whereas one registered
//! as `Relevance::Value` is only reported.

mod amounts;
mod bill_mass;
mod goods;
mod parties;
mod routing;
mod urgency;

use std::collections::BTreeMap;

use portcullis_domain::checks::DeclaredValue;
use portcullis_domain::detail;
use portcullis_domain::detail::Detail;
use portcullis_domain::equipment::EquipmentId;
use portcullis_domain::finding::{Finding, FindingCode};
use portcullis_domain::id::Timestamp;
use portcullis_domain::manifest::{
    Document, FINDINGS_MAX, GOODS_ITEMS_MAX, GoodsItem, Manifest, PARTIES_MAX, Party, PartyRole, Personal, SEALS_MAX,
    TEXT_MAX,
};
use portcullis_domain::routing::{BILLS_MAX, Direction, VesselCall};

use self::bill_mass::BillMasses;
pub(super) use self::bill_mass::resolve_bill_masses;
pub use self::urgency::ListedUrgency;
use super::columns::{Column, ColumnMeaning, parse_mass_unit};
use super::mass_columns::MassColumns;
use super::masses::CargoMasses;
use super::values::{self, count_long_words, truncate};
use super::{ListError, references};
use crate::decimal::DecimalMark;
use crate::declaration::DeclaredContainer;
use crate::identifiers::Identifiers;
use crate::table::{dates, excerpt, normalize_code};
use crate::unread::{Relevance, UsageTracker, is_phrase};
use crate::{country, multi_value};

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
    pub(super) urgency: ListedUrgency,
    manifest: Manifest,
    findings: Vec<Finding>,
    /// Reasons, other than unread cells, for an officer to read the original.
    review_findings: Vec<Finding>,
    identifiers: Identifiers,
    /// Cells of the current row that were parsed as an amount, a date or a code.
    parsed_cells: Vec<CellPosition>,
    masses: CargoMasses,
    bill_masses: BillMasses,
    mass_columns: MassColumns,
    /// If a row has several commodity codes or UN numbers, each additional code or number gets a goods item here.
    extra_items: Vec<GoodsItem>,
    extra_item_bytes: usize,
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
        self.identifiers.count() * size_of::<String>() + self.extra_item_bytes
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
            Column::Priority | Column::Deadline => 1,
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

    /// Parses a date with an optional time, in UTC unless it has an offset.
    fn parse_time(&mut self, field: &Field<'_>, notation: Notation) -> Option<(Timestamp, CellPosition)> {
        let (time, expected) = match [true, false].map(|order| dates::parse(field.text, order)) {
            [Some(dmy), Some(mdy)] if dmy != mdy => (
                notation.day_first.map(|day_first| if day_first { dmy } else { mdy }),
                detail!("document-expected-date-order"),
            ),
            [dmy, mdy] => (dmy.or(mdy), detail!("document-expected-date")),
        };
        self.parse_cell(Some(field), || expected, |_| time)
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
                Column::MassUnit if count_long_words(field.text) <= 1 || parse_mass_unit(field.text).is_some() => {
                    Relevance::Irrelevant
                }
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
        self.add_urgency(fields, notation);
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

    fn is_empty(&self) -> bool {
        self.is_listed_as_empty && !self.manifest.routing.full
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

    /// Parses a country, which may have one column for its code and another for its name.
    fn parse_country(&mut self, fields: &[Field<'_>], column: Column) -> Option<(&'static str, CellPosition)> {
        let mut first = None;
        for field in fields_in(fields, column) {
            let parsed = self.parse_cell(Some(field), || detail!("document-expected-country"), country::lookup);
            if let Some((code, position)) = parsed
                && first.get_or_insert((code, position)).0 != code
            {
                self.usage.register(position, Relevance::Text);
            }
        }
        first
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
        let mut parts: Vec<_> = fields_in(fields, Column::SizeType).collect();
        let parse_joined = |parts: &mut dyn Iterator<Item = &&Field<'_>>| {
            values::parse_size_type(&String::from_iter(parts.map(|part| normalize_code(part.text))))
        };
        let combined = parse_joined(&mut parts.iter()).or_else(|| parse_joined(&mut parts.iter().rev()));
        // The first value wins, so put a full code before a bare length.
        parts.sort_by_key(|part| values::parse_size_type(part.text).is_some_and(|code| code.len() == 1));
        for field in parts {
            let read = |text: &str| combined.clone().or_else(|| values::parse_size_type(text));
            let size_type = self.parse_cell(Some(field), || detail!("document-expected-size-type"), read);
            set_once(&mut self.usage, &mut self.codes[0], size_type);
        }
        let dispatch = self
            .parse_country(fields, Column::Dispatch)
            .map(|(code, position)| (code.to_owned(), position));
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
        let is_empty = self.is_empty();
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
        let mut bills = routing
            .bills
            .iter()
            .filter(|_| equipment.is_for_bill())
            .map(|bill| &bill.number);
        if let Some(bill) = bills.find(|bill| EquipmentId::for_bill(bill) == equipment).cloned() {
            manifest.join_by_bill(bill);
        }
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
