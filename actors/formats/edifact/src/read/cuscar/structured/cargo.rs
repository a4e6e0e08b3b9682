//! A bill may describe its cargo twice: once per container and once per goods item. This module merges the two
//! descriptions, so that each quantity is counted once.

use std::collections::{BTreeMap, BTreeSet};

use portcullis_documents::goods_codes::{CODES_MAX, commodity_codes, extra_items, un_numbers};
use portcullis_documents::tree::Usage;
use portcullis_documents::unread;
use portcullis_domain::detail;
use portcullis_domain::detail::Detail;
use portcullis_domain::finding::FindingCode;
use portcullis_domain::manifest::{Amount, DESCRIPTION_MAX, GoodsItem, TEXT_MAX};
use portcullis_domain::routing::BillNo;

use super::fields::{Fields, finding, one_line};
use crate::error::ReadError;
use crate::limits::{Budget, ENTRY_OVERHEAD_BYTES};
use crate::read::equipment::Equipment;
pub(super) use crate::read::goods::sum_if_known as checked_sum;
use crate::read::notes::Notes;
use crate::read::routing::country_of;
use crate::read::segment::truncate_chars;

/// The heading of the Harmonised System for containers themselves.
const CONTAINER_HEADING: &str = "8609";
const CODE_DIGITS_MAX: usize = 22;
/// From a light 20-foot container to a 45-foot or refrigerated one.
const USUAL_TARES_G: std::ops::RangeInclusive<u64> = 1_900_000..=5_000_000;

/// The goods data from one element.
#[derive(Clone, Default)]
pub(super) struct GoodsLine {
    /// The commodity code and UN number stay unset until `into_items`.
    pub(super) item: GoodsItem,
    codes: Vec<String>,
    un_numbers: Vec<u16>,
    pub(super) bill: Option<BillNo>,
}

/// A container's entry in a bill.
pub(super) struct ContainerListing {
    pub(super) container: usize,
    /// The index of a goods item, if the entry applies only to that item.
    pub(super) goods_index: Option<usize>,
    pub(super) empty: bool,
    /// The container's estimated tare. Set only if the mass in `line` is a gross mass that may include the tare.
    pub(super) possible_tare_g: Option<u64>,
    pub(super) line: GoodsLine,
}

pub(super) struct GoodsEntry {
    /// Empty if the entry lists no containers.
    pub(super) containers: BTreeSet<usize>,
    pub(super) line: GoodsLine,
}

#[derive(Default)]
pub(super) struct Cargo {
    pub(super) listings: Vec<ContainerListing>,
    pub(super) goods: Vec<GoodsEntry>,
    /// Details of the goods, without quantities.
    pub(super) commodities: Vec<GoodsEntry>,
    /// The value of the whole bill.
    pub(super) amount: Option<Amount>,
}

/// Parses the codes in a field. Free text that `parse` rejects may describe goods, so it is reported as unread text.
fn read_codes<T>(fields: Fields<'_>, key: &str, notes: &mut Notes, parse: fn(&str) -> (Vec<T>, bool)) -> Vec<T> {
    let mut codes = Vec::new();
    for node in fields.marked_nodes(key, Usage::Code) {
        let (found, is_fully_parsed) = parse(truncate_chars(&node.text, TEXT_MAX));
        codes.extend(found);
        // Use half the limit, because a container's codes may be merged with a goods item's.
        if codes.len() > CODES_MAX / 2
            || node.text.len() > TEXT_MAX
            || (!is_fully_parsed && unread::is_prose(&node.text))
        {
            codes.truncate(CODES_MAX / 2);
            notes.push(finding(FindingCode::TextUnread, node, detail!("layout-codes-unread")));
        } else if is_fully_parsed {
            node.mark_usage(Usage::Complete);
        } else {
            notes.push(finding(
                FindingCode::ValueUnreadable,
                node,
                detail!("layout-code-invalid"),
            ));
        }
    }
    codes
}

impl GoodsLine {
    pub(super) fn read(fields: Fields<'_>, notes: &mut Notes) -> Self {
        let mut description = one_line(&fields.text("description"));
        if let Some(text) = fields.code("tariff_text").filter(|_| description.is_empty()) {
            description = one_line(text);
        }
        let truncated = truncate_chars(&description, DESCRIPTION_MAX);
        notes.extend((truncated.len() < description.len()).then(|| unread::long_description_finding("goods")));
        notes.references.add(truncated, 0);
        let suffix = fields
            .code("code_suffix")
            .filter(|text| text.len() <= 4 && text.bytes().all(|byte| byte.is_ascii_digit()));
        let with_suffix =
            |code: &String| truncate_chars(code, CODE_DIGITS_MAX).replace(['.', ','], "") + suffix.unwrap_or_default();
        let origin = fields.parse_field(
            "origin",
            || detail!("document-expected-country-code"),
            notes,
            |text| country_of(&text.to_ascii_uppercase()).filter(|_| text.len() == 2),
        );
        Self {
            item: GoodsItem {
                description: truncated.into(),
                gross_mass_g: fields.grams("mass", notes),
                net_mass_g: fields.grams("net_mass", notes),
                packages: fields.parse_count("packages", notes),
                origin: origin.unwrap_or_default(),
                amount: fields.amount(notes),
                ..GoodsItem::default()
            },
            codes: read_codes(fields, "commodity_code", notes, commodity_codes)
                .iter()
                .map(with_suffix)
                .collect(),
            un_numbers: read_codes(fields, "un_number", notes, un_numbers),
            bill: fields.bill_number("bill"),
        }
    }

    /// Returns whether the line declares actual cargo. The mandatory description of an empty container, such as "Empty
    /// container", does not count.
    pub(super) fn declares_goods(&self, in_empty_container: bool) -> bool {
        let mut container = Equipment::default();
        (container.empty, container.description) = (in_empty_container, self.item.description.clone());
        container.describes_cargo()
            || !self.un_numbers.is_empty()
            || self
                .codes
                .iter()
                .any(|code| !(in_empty_container && code.starts_with(CONTAINER_HEADING)))
    }

    /// Converts the line to a goods item, plus an extra item for each additional code.
    pub(super) fn into_items(mut self) -> Vec<GoodsItem> {
        self.item.commodity_code = self.codes.first().map_or("", String::as_str).into();
        self.item.dangerous_goods = self.un_numbers.first().copied();
        let mut items = extra_items(&self.item, &self.codes, &self.un_numbers);
        items.insert(0, self.item);
        items
    }

    /// Copies the line for one of `container_count` containers. Quantities are dropped if several containers share
    /// them.
    fn per_container(&self, container_count: usize, budget: &mut Budget) -> Result<Self, ReadError> {
        budget
            .manifest_bytes
            .add(ENTRY_OVERHEAD_BYTES * (2 + self.codes.len()))?;
        let mut line = self.clone();
        if container_count > 1 {
            let item = &mut line.item;
            (item.gross_mass_g, item.net_mass_g, item.packages, item.amount) = (None, None, None, None);
        }
        Ok(line)
    }

    /// Zeroes the mass and package count, because another line already includes them.
    fn without_quantities(mut self) -> Self {
        let item = &mut self.item;
        (item.gross_mass_g, item.net_mass_g, item.packages) = (Some(0), None, Some(0));
        self
    }

    /// Merges a goods item into a container's line. Returns two lines if the origins conflict or the joined description
    /// is too long.
    fn merge(mut self, goods: Self) -> Vec<Self> {
        let (merged, other) = (&mut self.item, &goods.item);
        merged.gross_mass_g = merged.gross_mass_g.or(other.gross_mass_g);
        merged.net_mass_g = merged.net_mass_g.or(other.net_mass_g);
        merged.packages = merged.packages.or(other.packages);
        self.bill = self.bill.or_else(|| goods.bill.clone());
        if merged.origin.is_empty() {
            merged.origin = other.origin.clone();
        }
        let description = match (merged.description.as_str(), other.description.as_str()) {
            ("", only) | (only, "") => only.to_owned(),
            (first, second) if first.eq_ignore_ascii_case(second) => first.to_owned(),
            (first, second) => format!("{first}; {second}"),
        };
        if description.chars().count() > DESCRIPTION_MAX || !(other.origin.is_empty() || other.origin == merged.origin)
        {
            return vec![self, goods.without_quantities()];
        }
        merged.description = description.into();
        merged.amount = merged.amount.take().or(goods.item.amount);
        self.codes.extend(goods.codes);
        self.un_numbers.extend(goods.un_numbers);
        vec![self]
    }
}

fn total_mass_g(lines: &[GoodsLine]) -> Option<u64> {
    checked_sum(lines.iter().map(|line| line.item.gross_mass_g))
}

/// Combines a container's listings with its share of the goods items.
fn combine(mut listed: Vec<GoodsLine>, mut goods: Vec<GoodsLine>) -> Vec<GoodsLine> {
    if listed.len() == 1 && goods.len() == 1 {
        return listed.remove(0).merge(goods.remove(0));
    }
    let use_goods_quantities = match (total_mass_g(&listed), total_mass_g(&goods)) {
        (Some(listed), Some(goods)) => listed.abs_diff(goods) <= listed / 100,
        (Some(_), None) => false,
        (None, _) => !goods.is_empty(),
    };
    let mut lines = Vec::new();
    if use_goods_quantities {
        lines.append(&mut goods);
    } else {
        // A listing without a description uses that of the first goods item.
        let first_description = goods
            .first()
            .map(|line| line.item.description.clone())
            .unwrap_or_default();
        for line in listed.iter_mut().filter(|line| line.item.description.is_empty()) {
            line.item.description = first_description.clone();
        }
        lines.append(&mut listed);
    }
    let remaining_lines = listed
        .into_iter()
        .chain(goods)
        .filter(|line| line.declares_goods(false));
    lines.extend(remaining_lines.map(GoodsLine::without_quantities));
    lines
}

impl Cargo {
    pub(super) fn goods_mass_g(&self) -> Option<u64> {
        checked_sum(self.goods.iter().map(|goods| goods.line.item.gross_mass_g))
    }

    /// Explains why the containers' masses are not those of their goods, if each repeats the bill's or is a tare.
    fn misplaced_masses(&self, container_mass: u64, goods_mass: u64) -> Option<Detail> {
        let masses = || {
            self.listings
                .iter()
                .filter_map(|listing| listing.line.item.gross_mass_g)
        };
        let is_far_off = container_mass.abs_diff(goods_mass) > container_mass.min(goods_mass) / 2;
        let goods_kg = goods_mass / 1_000;
        if self.listings.iter().any(|listing| listing.empty) {
            None
        } else if masses().all(|mass| mass == goods_mass) {
            Some(detail!("layout-container-mass-is-total", goods_kg))
        } else {
            (is_far_off && masses().all(|mass| USUAL_TARES_G.contains(&mass)))
                .then(|| detail!("layout-container-mass-is-tare", goods_kg))
        }
    }

    /// Compares the total container mass with the total goods mass, and subtracts the tares if they explain the
    /// difference.
    fn check_masses(&mut self, notes: &mut Notes) {
        let container_mass = checked_sum(self.listings.iter().map(|listing| listing.line.item.gross_mass_g));
        let goods_mass = self.goods_mass_g();
        let Some((container_mass, goods_mass)) = container_mass
            .zip(goods_mass)
            .filter(|(actual, expected)| actual.abs_diff(*expected) > expected / 100)
        else {
            return;
        };
        let excess = container_mass.saturating_sub(goods_mass);
        let tares = checked_sum(self.listings.iter().map(|listing| listing.possible_tare_g));
        let Some(tares) = tares.filter(|tares| tares.abs_diff(excess) <= tares / 3) else {
            if let Some(detail) = self.misplaced_masses(container_mass, goods_mass) {
                self.listings
                    .iter_mut()
                    .for_each(|listing| listing.line.item.gross_mass_g = None);
                return notes.add_finding(FindingCode::ValueSpelling, "mass", detail);
            }
            let detail = detail!(
                "layout-bill-mass-differs",
                containers_kg = container_mass / 1_000,
                goods_kg = goods_mass / 1_000
            );
            return notes.add_finding(FindingCode::CountDiffers, "mass", detail);
        };
        for listing in &mut self.listings {
            let tare = listing.possible_tare_g.unwrap_or(0).saturating_mul(excess) / tares.max(1);
            listing.line.item.gross_mass_g = listing.line.item.gross_mass_g.and_then(|gross| gross.checked_sub(tare));
        }
        notes.add_finding(FindingCode::ValueSpelling, "mass", detail!("document-tare-subtracted"));
    }

    /// Returns the lines for each of the bill's containers. Goods that list no container are assigned to every
    /// non-empty container, or to all containers if all are empty.
    pub(super) fn distribute(
        mut self,
        containers: &BTreeSet<usize>,
        notes: &mut Notes,
        budget: &mut Budget,
    ) -> Result<BTreeMap<usize, Vec<GoodsLine>>, ReadError> {
        self.check_masses(notes);
        let empties = BTreeSet::from_iter(
            self.listings
                .iter()
                .filter(|entry| entry.empty)
                .map(|entry| entry.container),
        );
        let laden = BTreeSet::from_iter(containers.difference(&empties).copied());
        let default_containers = if laden.is_empty() { containers } else { &laden };
        let mut listed_by_container: BTreeMap<usize, Vec<GoodsLine>> = BTreeMap::new();
        let mut listings_by_item: BTreeMap<usize, Vec<ContainerListing>> = BTreeMap::new();
        let goods_count = self.goods.len();
        for listing in self.listings {
            match listing.goods_index.filter(|item| *item < goods_count) {
                Some(item) => listings_by_item.entry(item).or_default().push(listing),
                None => listed_by_container
                    .entry(listing.container)
                    .or_default()
                    .push(listing.line),
            }
        }
        let mut goods_by_container: BTreeMap<usize, Vec<GoodsLine>> = BTreeMap::new();
        for (position, goods) in self.goods.iter().enumerate() {
            let listings = listings_by_item.remove(&position).unwrap_or_default();
            let mut unlisted_containers = if goods.containers.is_empty() && listings.is_empty() {
                default_containers.clone()
            } else {
                goods.containers.clone()
            };
            for listing in &listings {
                unlisted_containers.remove(&listing.container);
            }
            let container_count = listings.len() + unlisted_containers.len();
            for listing in listings {
                let lines = listing.line.merge(goods.line.per_container(container_count, budget)?);
                goods_by_container.entry(listing.container).or_default().extend(lines);
            }
            for index in unlisted_containers {
                goods_by_container
                    .entry(index)
                    .or_default()
                    .push(goods.line.per_container(container_count, budget)?);
            }
        }
        let mut lines_by_container: BTreeMap<usize, Vec<GoodsLine>> = BTreeMap::new();
        for index in containers {
            let mut lines = combine(
                listed_by_container.remove(index).unwrap_or_default(),
                goods_by_container.remove(index).unwrap_or_default(),
            );
            if default_containers.len() > 1 && default_containers.contains(index) && total_mass_g(&lines).is_none() {
                notes.add_finding(FindingCode::SharedManifest, "bill", detail!("layout-bill-mass-shared"));
            }
            if let ([only], 1) = (lines.as_mut_slice(), containers.len()) {
                only.item.amount = only.item.amount.take().or(self.amount.take());
            }
            lines_by_container.insert(*index, lines);
        }
        if self.amount.is_some() {
            notes.add_finding(
                FindingCode::ElementUnused,
                "amount",
                detail!("layout-bill-value-shared"),
            );
        }
        for commodity in &self.commodities {
            let targets = if commodity.containers.is_empty() {
                default_containers
            } else {
                &commodity.containers
            };
            for index in targets {
                lines_by_container
                    .entry(*index)
                    .or_default()
                    .push(commodity.line.per_container(1, budget)?.without_quantities());
            }
        }
        Ok(lines_by_container)
    }
}

#[cfg(test)]
mod tests;
