//! Adds a row's goods, codes and masses to a manifest.

use portcullis_domain::detail;
use portcullis_domain::finding::FindingCode;
use portcullis_domain::manifest::{DESCRIPTION_MAX, GoodsItem, PartyRole, TEXT_MAX};

use super::{Field, ManifestDraft, Notation, fields_in, set_once};
use crate::container_list::ListError;
use crate::container_list::columns::{Column, contains_word};
use crate::container_list::values::{self, one_line};
use crate::decimal::{ascii_digits, normalize_decimal};
use crate::goods_codes::{self, CODES_MAX};
use crate::unread::Relevance;
use crate::vocabulary;

impl ManifestDraft {
    /// Returns a row's commodity codes and UN numbers. A cell with any other content stays unread.
    fn goods_codes(&mut self, fields: &[Field<'_>]) -> (Vec<String>, Vec<u16>) {
        let (mut codes, mut numbers, mut parse_results) = (Vec::new(), Vec::new(), Vec::new());
        for field in fields_in(fields, Column::HsCode) {
            let (mut raw_codes, fully_parsed) = goods_codes::commodity_codes(&ascii_digits(field.text));
            let is_short = |code: &String| values::parse_hs_code(code).is_some_and(|(digits, _)| digits.len() < 6);
            if raw_codes.iter().any(is_short) && vocabulary::is("header.lossy-code", field.header) {
                raw_codes.retain(|code| !is_short(code));
                self.add_finding(
                    FindingCode::ValueUnreadable,
                    field.header,
                    detail!("list-code-incomplete"),
                );
            }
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
        let (yes_cells, number_cells): (Vec<&Field<'_>>, Vec<_>) = fields_in(fields, Column::UnNumber)
            .partition(|field| vocabulary::is("yes", field.text) || contains_word("x dg", field.text));
        for field in number_cells {
            let (parsed, fully_parsed) = goods_codes::un_numbers(field.text);
            let fully_parsed = fully_parsed || vocabulary::is("no", field.text);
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
    pub(super) fn add_goods(
        &mut self,
        fields: &[Field<'_>],
        is_continuation: bool,
        notation: Notation,
    ) -> Result<(), ListError> {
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
        let origin = self.parse_country(fields, Column::Origin);
        let (gross, net) = (
            self.parse_mass(fields, Column::Gross, notation)?,
            self.parse_mass(fields, Column::Net, notation)?,
        );
        let bill_mass = self.parse_mass(fields, Column::BillMass, notation)?;
        self.bill_masses.add(gross, bill_mass);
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
        let described_as_empty = codes.is_empty() && vocabulary::is("empty-container", &full_description);
        self.is_listed_as_empty |= described_as_empty;
        let item = GoodsItem {
            // Stays 0 until `finish` numbers the items, so that duplicate items compare as equal.
            sequence: 0,
            commodity_code: codes.first().map_or("", String::as_str).into(),
            description: String::from_iter(
                full_description
                    .chars()
                    .take(DESCRIPTION_MAX)
                    .filter(|_| !described_as_empty),
            )
            .into(),
            gross_mass_g: gross.map(|(grams, _)| grams),
            net_mass_g: net.map(|(grams, _)| grams),
            packages: packages.map(|(count, _)| count),
            origin: origin.map_or("", |(code, _)| code).into(),
            amount: None,
            dangerous_goods: un_numbers.first().copied(),
        };
        if full_description.chars().count() <= DESCRIPTION_MAX {
            fields_in(fields, Column::Goods).for_each(|field| self.usage.mark_used(&field.position));
        }
        let sheet = fields.first().map_or(0, |field| field.position.0);
        let has_code = !item.commodity_code.is_empty() || item.dangerous_goods.is_some();
        for extra in goods_codes::extra_items(&item, &codes, &un_numbers) {
            if !self.extra_items.contains(&extra) {
                self.extra_item_bytes += extra.description.len().max(TEXT_MAX);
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
        let fits = combined.chars().count() <= DESCRIPTION_MAX;
        if fits && item.description.as_str() != suffix {
            item.description = combined.trim().into();
        }
        fits
    }
}
