//! Builds one manifest from the cells that concern it, and accounts for each. Findings name a cell and never quote it.

use portcullis_domain::equipment::EquipmentId;
use portcullis_domain::finding::{Finding, FindingCode};
use portcullis_domain::id::Timestamp;
use portcullis_domain::manifest::{
    Document, FINDINGS_MAX, GOODS_ITEMS_MAX, GoodsItem, Manifest, PARTIES_MAX, Party, PartyDetails, PartyRole,
    Personal, SEALS_MAX, TEXT_MAX,
};
use portcullis_domain::routing::{BILLS_MAX, Bill, BillNo, Direction, NAME_MAX, VesselCall, search_key};

use super::columns::{Column, Meaning, among, unit};
use super::values::{self, cut, long_words, one_line};
use super::{ListError, dates};
use crate::country;
use crate::decimal::{DecimalMark, NotPlain, plain};
use crate::declaration::DeclaredContainer;
use crate::table::{Place, code, shortened};
use crate::unread::{Account, Relevance};

/// More than any container or its goods weigh, grams.
const MASS_MAX_G: f64 = 200e6;

/// The sheet, line and column of a cell.
pub(super) type At = (usize, u64, usize);

/// A cell with content, and what it means.
#[derive(Debug, Clone, Copy)]
pub(super) struct Field<'a> {
    pub(super) meaning: Meaning,
    pub(super) header: &'a str,
    pub(super) text: &'a str,
    pub(super) at: At,
}

/// How a file writes numbers and dates, as far as its cells prove it.
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct Notation {
    pub(super) mark: Option<DecimalMark>,
    pub(super) day_first: Option<bool>,
}

/// Where a set of fields stands.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Source {
    Row,
    /// A row without a container number of its own.
    Continuation,
    /// Outside the table.
    Title,
}

/// A manifest in the making.
#[derive(Default)]
pub(super) struct Draft {
    pub(super) account: Account<At>,
    /// A mass is merged over several of its rows, and so covers the items that have none.
    pub(super) shared_mass: bool,
    manifest: Manifest,
    findings: Vec<Finding>,
    parties: Vec<(PartyRole, String)>,
    /// The names of the last row, by column.
    names_above: Vec<(usize, String)>,
    remarks: Vec<(At, String)>,
    /// The sheet of each goods item.
    sheets: Vec<usize>,
    empty: bool,
    vessel: [Option<String>; 3],
    times: [Option<Timestamp>; 2],
    codes: [Option<String>; 4],
}

fn of<'f, 'a>(fields: &'f [Field<'a>], column: Column) -> impl Iterator<Item = &'f Field<'a>> {
    fields.iter().filter(move |field| field.meaning.column == column)
}

/// Keeps the first value of something that a container has once. A different second one stays unused.
fn once<T: PartialEq>(account: &mut Account<At>, slot: &mut Option<T>, value: Option<(T, At)>) {
    match (&slot, value) {
        (None, Some((value, _))) => *slot = Some(value),
        (Some(first), Some((value, at))) if *first != value => account.register(at, Relevance::Value),
        _ => {}
    }
}

impl Draft {
    pub(super) fn note(&mut self, code: FindingCode, field: &str, detail: &str) {
        let finding = Finding::new(code, shortened(field), detail);
        if self.findings.len() < FINDINGS_MAX / 2 && !self.findings.contains(&finding) {
            self.findings.push(finding);
        }
    }

    /// Reads a cell, or notes that it is not `expected`. Words in it then stay unread.
    fn parse<T>(
        &mut self,
        field: Option<&Field<'_>>,
        expected: &str,
        read: impl FnOnce(&str) -> Option<T>,
    ) -> Option<(T, At)> {
        let field = field?;
        let value = read(field.text);
        let harmless_words = match field.meaning.column {
            Column::LoadingPort | Column::DischargePort => 2,
            Column::Status | Column::SizeType | Column::Direction | Column::Eta | Column::Etd | Column::Imo => 1,
            _ => 0,
        };
        if value.is_some() || long_words(field.text) <= harmless_words {
            self.account.mark_used(&field.at);
        }
        if value.is_none() {
            self.note(
                FindingCode::ValueUnreadable,
                field.header,
                &format!("ignored: it is not {expected}"),
            );
        }
        Some((value?, field.at))
    }

    /// A number or code. It is not screened as a name, so one with several words is reported too.
    fn identifier(&mut self, field: &Field<'_>, bytes: usize) -> String {
        let text = one_line(field.text);
        if text.len() <= bytes && long_words(&text) <= 1 {
            self.account.mark_used(&field.at);
        }
        cut(&text, bytes).to_owned()
    }

    /// Kilograms unless the cell, the row or the header names another unit.
    fn grams(
        &mut self,
        fields: &[Field<'_>],
        column: Column,
        notation: Notation,
    ) -> Result<Option<(u64, At)>, ListError> {
        let Some(field) = of(fields, column).next() else {
            return Ok(None);
        };
        let text = if field.text.is_ascii() {
            field.text.into()
        } else {
            code(field.text)
        };
        let (number, of_cell) = values::split_unit(&text);
        let of_row = of(fields, Column::MassUnit).next().map(|one| one.text);
        let per_unit = of_cell.or(of_row.and_then(unit)).or(field.meaning.grams);
        let per_unit = per_unit.or((!of_row.is_some_and(|text| among("ton tons st lt", text))).then_some(1e3));
        let number = match plain(number, notation.mark) {
            Err(NotPlain::Ambiguous) if long_words(number) == 0 => {
                return Err(ListError::Ambiguous(Place {
                    line: field.at.1,
                    column: shortened(field.header),
                    value: shortened(field.text),
                }));
            }
            number => number.ok().and_then(|number| number.parse::<f64>().ok()),
        };
        let grams = number.zip(per_unit).map(|(number, unit)| number * unit);
        let grams = grams.filter(|grams| (0.0..=MASS_MAX_G).contains(grams));
        Ok(self.parse(Some(field), "a mass of up to 200 t", |_| {
            grams.map(|grams| grams.round() as u64)
        }))
    }

    /// Adds a row, or the fields of a title block.
    pub(super) fn add(&mut self, fields: &[Field<'_>], source: Source, notation: Notation) -> Result<(), ListError> {
        for field in fields {
            let relevance = match field.meaning.column {
                Column::Irrelevant | Column::Container => Relevance::Irrelevant,
                Column::MassUnit if long_words(field.text) <= 1 => Relevance::Irrelevant,
                _ => Relevance::of_unknown(field.text),
            };
            self.account.register(field.at, relevance);
        }
        let has_amounts = fields.iter().any(|field| {
            let column = field.meaning.column;
            column.is_mass() || matches!(column, Column::HsCode | Column::UnNumber | Column::Packages)
        });
        let wraps = source == Source::Continuation && !has_amounts;
        self.add_goods(fields, wraps || source == Source::Title, notation)?;
        self.add_equipment(fields);
        self.add_routing(fields, notation);
        self.add_parties(fields, wraps);
        let limit = |what, limit| Err(ListError::Limit { what, limit });
        if self.manifest.goods.len() > GOODS_ITEMS_MAX {
            limit("goods items for one container", GOODS_ITEMS_MAX)
        } else if self.manifest.seals.len() > SEALS_MAX {
            limit("seals for one container", SEALS_MAX)
        } else if self.manifest.routing.bills.len() > BILLS_MAX {
            limit("bills of lading for one container", BILLS_MAX)
        } else {
            Ok(())
        }
    }

    /// Goods and their masses add up over the rows. With `continues`, a description alone extends the last one.
    fn add_goods(&mut self, fields: &[Field<'_>], continues: bool, notation: Notation) -> Result<(), ListError> {
        let first = |column| of(fields, column).next();
        let hs_code = self.parse(first(Column::HsCode), "one commodity code", values::hs_code);
        if let (Some(((_, true), _)), Some(field)) = (&hs_code, first(Column::HsCode)) {
            self.note(FindingCode::ValueSpelling, field.header, "a leading zero was restored");
        }
        let count = |text: &str| {
            let number = plain(values::without_package(text), notation.mark)
                .ok()?
                .parse::<f64>()
                .ok()?;
            number.to_string().parse::<u32>().ok()
        };
        let packages = self.parse(first(Column::Packages), "a whole number", count);
        let origin = self.parse(first(Column::Origin), "a country", country::named);
        let un_number = self.parse(first(Column::UnNumber), "one UN number", values::un_number);
        let (gross, net) = (
            self.grams(fields, Column::Gross, notation)?,
            self.grams(fields, Column::Net, notation)?,
        );
        let (tare, vgm) = (
            self.grams(fields, Column::Tare, notation)?,
            self.grams(fields, Column::Vgm, notation)?,
        );
        once(&mut self.account, &mut self.manifest.tare_mass_g, tare);
        let cargo = vgm.filter(|_| gross.is_none());
        let cargo = cargo.and_then(|(total, at)| Some((total.checked_sub(self.manifest.tare_mass_g?)?, at)));
        if let Some((_, at)) = vgm.filter(|_| cargo.is_none()) {
            self.account.register(at, Relevance::Value);
        }
        once(&mut self.account, &mut self.manifest.gross_mass_g, cargo);

        let whole = Vec::from_iter(of(fields, Column::Goods).map(|field| one_line(field.text))).join(" ");
        let says_empty = hs_code.is_none()
            && ["empty", "empty container", "mty"]
                .iter()
                .any(|one| whole.eq_ignore_ascii_case(one));
        self.empty |= says_empty;
        let item = GoodsItem {
            // Items are numbered at the end, so that they can be compared.
            sequence: 0,
            commodity_code: hs_code.map(|((code, _), _)| code).unwrap_or_default().into(),
            description: String::from_iter(whole.chars().take(TEXT_MAX).filter(|_| !says_empty)).into(),
            gross_mass_g: gross.map(|(grams, _)| grams),
            net_mass_g: net.map(|(grams, _)| grams),
            packages: packages.map(|(count, _)| count),
            origin: origin.map_or("", |(code, _)| code).into(),
            amount: None,
            dangerous_goods: un_number.map(|(number, _)| number),
        };
        if whole.chars().count() <= TEXT_MAX {
            of(fields, Column::Goods).for_each(|field| self.account.mark_used(&field.at));
        }
        let sheet = fields.first().map_or(0, |field| field.at.0);
        let is_coded = !item.commodity_code.is_empty() || item.dangerous_goods.is_some();
        let mut elsewhere = self
            .manifest
            .goods
            .iter()
            .zip(&self.sheets)
            .filter(|(_, of)| **of != sheet);
        if !is_coded && item.description.is_empty() {
            once(&mut self.account, &mut self.manifest.gross_mass_g, gross);
            let unused = [net.map(|one| one.1), packages.map(|one| one.1), origin.map(|one| one.1)];
            unused
                .into_iter()
                .flatten()
                .for_each(|at| self.account.register(at, Relevance::Value));
        } else if elsewhere.any(|(known, _)| *known == item) {
            self.note(FindingCode::CountedOnce, "goods", "another sheet repeats an item");
        } else if !(continues && !is_coded && origin.is_none() && self.extend_description(&item.description)) {
            self.manifest.goods.push(item);
            self.sheets.push(sheet);
        }
        // A remark may describe goods or name a party, but it does not declare goods.
        for field in of(fields, Column::Remarks) {
            let text = one_line(field.text);
            self.account.mark_used(&field.at);
            if !self.extend_description(&text) {
                self.remarks.push((field.at, text.clone()));
            }
            if !values::is_common(&text) {
                self.add_party(PartyRole::Other, [&text, "", ""], &[field.at]);
            }
        }
        Ok(())
    }

    /// Appends to the last item's description, if there is one and it has room.
    fn extend_description(&mut self, more: &str) -> bool {
        let Some(item) = self.manifest.goods.last_mut() else {
            return false;
        };
        let whole = format!("{} {more}", item.description.as_str());
        let fits = whole.chars().count() <= TEXT_MAX;
        if fits && item.description.as_str() != more {
            item.description = whole.trim().into();
        }
        fits
    }

    fn add_equipment(&mut self, fields: &[Field<'_>]) {
        for field in of(fields, Column::Status) {
            match self.parse(Some(field), "full or empty", |text| {
                values::is_empty(text, field.header)
            }) {
                Some((true, _)) => self.empty = true,
                Some((false, _)) => self.manifest.routing.full = true,
                None => {}
            }
        }
        // Size and type may have a column each.
        let parts: Vec<_> = of(fields, Column::SizeType).collect();
        let joined = |parts: &mut dyn Iterator<Item = &&Field<'_>>| {
            values::size_type(&String::from_iter(parts.map(|one| code(one.text))))
        };
        let together = joined(&mut parts.iter()).or_else(|| joined(&mut parts.iter().rev()));
        for field in parts {
            let read = |text: &str| together.clone().or_else(|| values::size_type(text));
            let size_type = self.parse(Some(field), "a size and type such as 45G1", read);
            once(&mut self.account, &mut self.codes[0], size_type);
        }
        let read = |text: &str| country::named(text).map(str::to_owned);
        let dispatch = self.parse(of(fields, Column::Dispatch).next(), "a country", read);
        once(&mut self.account, &mut self.codes[1], dispatch);
        for field in of(fields, Column::Seal) {
            self.account.mark_used(&field.at);
            for seal in field
                .text
                .split([',', ';', '\n'])
                .map(one_line)
                .filter(|seal| !seal.is_empty())
            {
                if seal.len() > TEXT_MAX || long_words(&seal) > 1 {
                    self.account.register(field.at, Relevance::Text);
                }
                let (seal, seals) = (cut(&seal, TEXT_MAX).into(), &mut self.manifest.seals);
                if seals.len() <= SEALS_MAX && !seals.contains(&seal) {
                    seals.push(seal);
                }
            }
        }
    }

    fn add_routing(&mut self, fields: &[Field<'_>], notation: Notation) {
        for field in fields {
            let (column, at) = (field.meaning.column, field.at);
            match column {
                // A bill takes its place.
                Column::Reference
                    if of(fields, Column::Bill)
                        .chain(of(fields, Column::HouseBill))
                        .next()
                        .is_some() =>
                {
                    let relevance = if long_words(field.text) > 1 {
                        Relevance::Text
                    } else {
                        Relevance::Value
                    };
                    self.account.register(at, relevance);
                }
                Column::Reference => drop(self.identifier(field, TEXT_MAX)),
                Column::Bill | Column::HouseBill => self.add_bills(field),
                Column::Vessel | Column::VesselAndVoyage => {
                    let text = one_line(field.text);
                    let (name, voyage) =
                        match column == Column::VesselAndVoyage || text.contains(" / ") || text.contains(" V.") {
                            true => values::vessel_and_voyage(&text),
                            false => (text.as_str(), ""),
                        };
                    if text.len() <= NAME_MAX {
                        self.account.mark_used(&at);
                    }
                    let name = cut(name, NAME_MAX);
                    match &self.vessel[1] {
                        Some(first) if search_key(first) != search_key(name) => {
                            self.account.register(at, Relevance::Text)
                        }
                        _ => self.vessel[1] = Some(name.to_owned()),
                    }
                    let voyage = (!voyage.is_empty()).then(|| (cut(voyage, NAME_MAX).to_owned(), at));
                    once(&mut self.account, &mut self.vessel[2], voyage);
                }
                Column::Voyage => {
                    let voyage = self.parse(Some(field), "a voyage number", |text| {
                        Some(one_line(text)).filter(|text| text.len() <= NAME_MAX && long_words(text) <= 1)
                    });
                    once(&mut self.account, &mut self.vessel[2], voyage);
                }
                Column::Imo => {
                    let id = self.parse(Some(field), "a vessel's IMO number or call sign", values::vessel_id);
                    once(&mut self.account, &mut self.vessel[0], id);
                }
                Column::Eta | Column::Etd => {
                    let (time, expected) = match [true, false].map(|order| dates::read(field.text, order)) {
                        [Some(one), Some(other)] if one != other => (
                            notation.day_first.map(|day_first| if day_first { one } else { other }),
                            "clear whether day or month comes first; write the date as 2027-03-01",
                        ),
                        [one, other] => (one.or(other), "a date such as 2027-03-01"),
                    };
                    let time = self.parse(Some(field), expected, |_| time);
                    once(
                        &mut self.account,
                        &mut self.times[usize::from(column == Column::Etd)],
                        time,
                    );
                }
                Column::Direction => {
                    let direction = self.parse(Some(field), "import, export or transhipment", values::direction);
                    once(&mut self.account, &mut self.manifest.routing.direction, direction);
                }
                Column::LoadingPort | Column::DischargePort => {
                    let port = self.parse(Some(field), "a UN/LOCODE such as NLRTM", values::port);
                    once(
                        &mut self.account,
                        &mut self.codes[2 + usize::from(column == Column::DischargePort)],
                        port,
                    );
                }
                _ => {}
            }
        }
    }

    fn add_bills(&mut self, field: &Field<'_>) {
        self.account.mark_used(&field.at);
        for text in field
            .text
            .split([',', ';', '\n'])
            .map(one_line)
            .filter(|text| !text.is_empty())
        {
            let (number, bills) = (BillNo::new(&text).ok(), &mut self.manifest.routing.bills);
            if number.is_none() || (long_words(&text) > 1 && text.contains(' ')) {
                self.account.register(field.at, Relevance::of_unknown(&text));
            }
            if let Some(number) = number
                && bills.len() <= BILLS_MAX
                && bills.iter().all(|bill| bill.number != number)
            {
                let house = field.meaning.column == Column::HouseBill;
                bills.push(Bill { number, house });
            }
        }
    }

    /// An address and a country belong to the names of their role before them. With `wraps`, a name may continue the one above it.
    fn add_parties(&mut self, fields: &[Field<'_>], wraps: bool) {
        let mut groups: Vec<(PartyRole, [Vec<&Field<'_>>; 3])> = Vec::new();
        for field in fields {
            let (role, part) = match field.meaning.column {
                // "Line" may also number the rows.
                Column::Party(PartyRole::Carrier) if field.text.parse::<u16>().is_ok() => continue,
                Column::Party(role) => (role, 0),
                Column::Address(role) => (role.unwrap_or(PartyRole::Other), 1),
                Column::Country(role) => (role.unwrap_or(PartyRole::Other), 2),
                _ => continue,
            };
            let open = groups.iter().rposition(|(of, _)| *of == role).filter(|at| {
                let [names, addresses, countries] = &groups[*at].1;
                part > 0 || names.is_empty() || (addresses.is_empty() && countries.is_empty())
            });
            let at = open.unwrap_or_else(|| {
                groups.push((role, Default::default()));
                groups.len() - 1
            });
            groups[at].1[part].push(field);
        }
        let above = std::mem::take(&mut self.names_above);
        for (role, [mut names, mut addresses, countries]) in groups {
            if names.is_empty() {
                names = std::mem::take(&mut addresses);
            }
            let mut country = None;
            for field in countries {
                let read = self.parse(Some(field), "a party's country", |text| {
                    country::named(text).filter(|_| !names.is_empty())
                });
                if country::named(field.text).is_some() {
                    self.account.mark_used(&field.at);
                }
                once(&mut self.account, &mut country, read);
            }
            let address = Vec::from_iter(addresses.iter().map(|field| one_line(field.text))).join(", ");
            names
                .iter()
                .chain(&addresses)
                .for_each(|field| self.account.mark_used(&field.at));
            for field in names {
                let mut name = one_line(field.text);
                if let Some((_, start)) = above
                    .iter()
                    .find(|(column, start)| wraps && *column == field.at.2 && *start != name)
                {
                    self.add_party(role, [&name, "", ""], &[field.at]);
                    name = format!("{} {name}", cut(start, TEXT_MAX));
                }
                let cells = Vec::from_iter(addresses.iter().map(|field| field.at).chain([field.at]));
                self.add_party(role, [&name, &address, country.unwrap_or_default()], &cells);
                self.names_above.push((field.at.2, name));
            }
        }
    }

    /// The cells stay unread if the party is cut, or is one too many.
    pub(super) fn add_party(&mut self, role: PartyRole, [name, address, country]: [&str; 3], cells: &[At]) {
        let whole = PartyDetails { name, address, country }.to_value();
        let party = (role, cut(&whole, TEXT_MAX).to_owned());
        let is_new = !self.parties.contains(&party);
        let is_full = is_new && self.parties.len() >= PARTIES_MAX;
        if is_full || whole.len() > TEXT_MAX {
            cells.iter().for_each(|at| self.account.register(*at, Relevance::Text));
        }
        if is_new && !is_full && !whole.is_empty() {
            self.parties.push(party);
        }
    }

    pub(super) fn finish(
        mut self,
        equipment: EquipmentId,
        document: Document,
        salt: &mut impl FnMut() -> [u8; 16],
        describe: impl Fn(&At) -> (String, String),
    ) -> DeclaredContainer {
        for (at, remark) in std::mem::take(&mut self.remarks) {
            // Without goods, a laden container waits for a manifest anyway.
            if !self.extend_description(&remark) && !self.manifest.goods.is_empty() {
                self.account.register(at, Relevance::of_unknown(&remark));
            }
        }
        if self.empty && self.manifest.routing.full {
            self.note(
                FindingCode::ValueUnreadable,
                "full/empty",
                "it is listed as both, and counts as full",
            );
        } else if self.empty {
            self.manifest.empty = true;
            if self.manifest.gross_mass_g.take().is_some_and(|grams| grams > 0) {
                self.note(
                    FindingCode::ElementUnused,
                    "gross mass",
                    "ignored: the container is listed as empty",
                );
            }
        }
        let has_call = self.vessel.iter().any(Option::is_some);
        if !has_call && self.times.iter().any(Option::is_some) {
            self.note(
                FindingCode::ElementUnused,
                "ETA, ETD",
                "ignored: the list names no vessel or voyage",
            );
        }
        let mut manifest = self.manifest;
        (1..)
            .zip(&mut manifest.goods)
            .for_each(|(number, item)| item.sequence = number);
        if self.shared_mass && manifest.gross_mass_g.is_none() {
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
        let [arrives_at, departs_at] = match self.times {
            // The two ends of the voyage, of which one is another port.
            [Some(arrival), Some(departure)] if departure < arrival => {
                [(!is_export).then_some(arrival), is_export.then_some(departure)]
            }
            times => times,
        };
        let [vessel_id, vessel_name, voyage] = self.vessel.map(|text| text.unwrap_or_default().into());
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
        }) = has_call.then_some(call);
        routing.bills.sort_unstable();
        // The first party stands for the trader where no importer is named.
        self.parties.sort_by_key(|(role, _)| *role == PartyRole::Other);
        let party = |(role, value)| Party {
            role,
            identity: Personal::Open { salt: salt(), value },
        };
        manifest.parties = self.parties.into_iter().map(party).collect();
        manifest.document = Some(document);
        // Unread text comes first, so that no limit on findings drops it.
        let mut findings = self.account.findings(describe);
        findings.extend(self.findings);
        DeclaredContainer {
            equipment,
            manifest,
            findings,
        }
    }
}
