//! Parses a manifest's goods item: a GID segment and the segments that belong to it.
//!
//! An SGP segment places the goods in a container, MEA gives a mass, and DGS starts a group about dangerous goods.

use std::collections::{BTreeMap, BTreeSet};

use portcullis_documents::unread;
use portcullis_domain::detail;
use portcullis_domain::finding::FindingCode;
use portcullis_domain::manifest::{Amount, GOODS_ITEMS_MAX, GoodsItem, Party, TEXT_MAX};
use portcullis_domain::text::Text;

use super::notes::Notes;
use super::parties::describes_goods;
use super::routing::country_of;
use super::segment::{Segment, parse_millionths, truncate_chars};

/// The length of a subheading of the Harmonised System.
const SUBHEADING_DIGITS: usize = 6;

/// The share of a goods item that is in one container.
#[derive(Debug, Default, Clone, Copy)]
pub(super) struct Placement {
    /// Index of the container in its message.
    pub(super) equipment: usize,
    pub(super) packages: Option<u32>,
    pub(super) gross_mass_g: Option<u64>,
    pub(super) net_mass_g: Option<u64>,
}

#[derive(Debug, Default)]
pub(super) struct Goods {
    pub(super) item: GoodsItem,
    /// UN numbers after the first.
    extra_un_numbers: BTreeSet<u16>,
    /// Commodity codes after the first.
    extra_codes: BTreeSet<Text>,
    /// Countries of origin after the first.
    extra_origins: BTreeSet<Text>,
    pub(super) placements: Vec<Placement>,
    in_dgs_group: bool,
    dgs_count: usize,
    /// Maps each container index to the number of DGS segments seen before its first SGP.
    dgs_count_at_placement: BTreeMap<usize, usize>,
    /// The origin stated for this item, as opposed to inherited from the consignment.
    own_origin: Option<Text>,
    /// Marks, remarks and contacts.
    pub(super) remarks: Vec<Party>,
    pub(super) notes: Notes,
}

/// Appends `text` to `description`, adding a finding if the result is truncated.
pub(super) fn append_description(description: &mut Text, text: &str, notes: &mut Notes) {
    if description.as_str() != text {
        let combined = format!("{description} {text}");
        *description = truncate_chars(combined.trim(), TEXT_MAX).into();
        notes.extend((description.len() < combined.trim().len()).then(|| unread::truncation_finding("FTX")));
    }
}

impl Goods {
    pub(super) fn new(gid: &Segment<'_>, origin: Text) -> Self {
        let item = GoodsItem {
            packages: gid.get(1, 0).parse().ok(),
            origin,
            ..GoodsItem::default()
        };
        Self {
            item,
            ..Self::default()
        }
    }

    /// Records a placement. A DGS group has its own SGP and MEA segments, so a container repeated there adds no goods.
    pub(super) fn add_placement(&mut self, placement: Placement) {
        if *self
            .dgs_count_at_placement
            .entry(placement.equipment)
            .or_insert(self.dgs_count)
            < self.dgs_count
        {
            self.in_dgs_group = true;
            return;
        }
        self.in_dgs_group = false;
        self.placements.push(placement);
    }

    /// Adds a finding if a container is listed twice and the placed masses exceed the item's mass.
    pub(super) fn check_placements(&mut self) {
        let masses = self.placements.iter().filter_map(|placement| placement.gross_mass_g);
        let placed = masses.fold(0, u64::saturating_add);
        let is_exceeded = |total: u64| placed.saturating_sub(total) > total / 100;
        if (1..self.placements.len()).contains(&self.dgs_count_at_placement.len())
            && self.item.gross_mass_g.is_some_and(is_exceeded)
        {
            let detail = detail!("edifact-placement-masses-exceed-item");
            self.notes.add_finding(FindingCode::CountDiffers, "SGP", detail);
        }
    }

    pub(super) fn process_segment(&mut self, segment: &Segment<'_>) {
        match (segment.tag(), segment.qualifier()) {
            ("FTX", _) if describes_goods(segment) => {
                append_description(&mut self.item.description, &segment.free_text(), &mut self.notes)
            }
            // This is the quantity of the dangerous goods, not the item's mass. `get` only marks it as read.
            ("MEA", _) if self.in_dgs_group => _ = segment.get(2, 1),
            ("MEA", _) => self.read_mass(segment),
            // Invoice amounts, customs value, declared values.
            ("MOA", "38" | "39" | "40" | "43" | "44" | "77") => {
                let currency = segment.get(0, 2);
                let hundredths =
                    parse_millionths(segment.get(0, 1)).and_then(|amount| i64::try_from(amount / 10_000).ok());
                match hundredths.filter(|_| currency.len() == 3) {
                    Some(hundredths) => {
                        let currency = currency.to_ascii_uppercase().into();
                        segment.set_once(&mut self.item.amount, Some(Amount { hundredths, currency }));
                    }
                    None => {
                        self.notes
                            .add_finding(FindingCode::ValueUnreadable, "MOA", detail!("edifact-value-incomplete"))
                    }
                }
            }
            ("DGS", _) => {
                self.dgs_count += 1;
                self.in_dgs_group = true;
                for number in segment.un_numbers(&mut self.notes) {
                    if *self.item.dangerous_goods.get_or_insert(number) != number {
                        self.extra_un_numbers.insert(number);
                    }
                }
            }
            ("CST", _) => {
                self.add_codes(segment.get(1, 0));
                // In the remaining elements, a code shorter than a subheading is a customs procedure or an additional
                // code, not a commodity code.
                for element in (2..=5).filter(|element| segment.peek(*element, 0).len() >= SUBHEADING_DIGITS) {
                    self.add_codes(segment.get(element, 0));
                }
            }
            ("PIA", _) => {
                for element in (1..=5).filter(|element| segment.get(*element, 1) == "HS") {
                    self.add_codes(segment.get(element, 0));
                }
            }
            ("RFF", "HS") => self.add_codes(segment.get(0, 1)),
            ("LOC", "27") => {
                if let Some(country) = country_of(&segment.place())
                    && *self.own_origin.get_or_insert_with(|| country.clone()) != country
                {
                    self.extra_origins.insert(country);
                }
                self.item.origin = self.own_origin.clone().unwrap_or_default();
            }
            _ => {}
        }
    }

    /// Adds one or more commodity codes. Spaces separate codes if every part is at least a full subheading; otherwise
    /// they only group digits.
    fn add_codes(&mut self, raw: &str) {
        for part in raw.split([',', ';', '/', '*']).map(str::trim) {
            if part.split_whitespace().map(str::len).min() >= Some(SUBHEADING_DIGITS) {
                part.split_whitespace().for_each(|code| self.add_code(code));
            } else {
                self.add_code(part);
            }
        }
    }

    fn add_code(&mut self, raw: &str) {
        let code = raw.replace(['.', ' '], "");
        if !(2..=22).contains(&code.len()) || !code.bytes().all(|digit| digit.is_ascii_digit()) {
            self.notes.add_finding(
                FindingCode::CommodityCodeOdd,
                "CST",
                detail!("edifact-commodity-code-invalid"),
            );
        } else if self.item.commodity_code.is_empty() {
            self.item.commodity_code = code.into();
        } else if self.item.commodity_code != code {
            self.extra_codes.insert(code.into());
        }
    }

    /// Parses an MEA mass. After an SGP, the mass applies only to the goods in that container.
    fn read_mass(&mut self, mea: &Segment<'_>) {
        let (gross, net) = match self.placements.last_mut() {
            Some(placement) => (&mut placement.gross_mass_g, &mut placement.net_mass_g),
            None => (&mut self.item.gross_mass_g, &mut self.item.net_mass_g),
        };
        let mass = match mea.get(1, 0) {
            _ if mea.is_gross_mass() => gross,
            "N" | "AAA" | "AAC" | "AAL" => net,
            _ => return mea.skip_measure(),
        };
        mea.set_once(mass, mea.grams(&mut self.notes));
    }

    /// Creates an extra item for each additional UN number, commodity code and origin, since a `GoodsItem` holds one of
    /// each. All quantities stay with `first`.
    pub(super) fn extra_items(&self, first: &GoodsItem) -> Vec<GoodsItem> {
        let copy = || GoodsItem {
            gross_mass_g: first.gross_mass_g.map(|_| 0),
            net_mass_g: None,
            packages: None,
            amount: None,
            ..first.clone()
        };
        let dangerous = self.extra_un_numbers.iter().map(|number| GoodsItem {
            dangerous_goods: Some(*number),
            ..copy()
        });
        let codes = self.extra_codes.iter().map(|code| GoodsItem {
            commodity_code: code.clone(),
            ..copy()
        });
        let origins = self.extra_origins.iter().map(|origin| GoodsItem {
            origin: origin.clone(),
            ..copy()
        });
        // Cap the number of copies. This never drops goods silently: if the cap is reached, the copies plus `first`
        // exceed `GOODS_ITEMS_MAX`, so `Manifest::check` later rejects the container.
        dangerous.chain(codes).chain(origins).take(GOODS_ITEMS_MAX).collect()
    }

    /// Returns the item's portion for one of `container_count` containers. Quantities shared by several containers are
    /// omitted, so that they are not compared with one container's weight.
    pub(super) fn per_container(&self, mut placement: Placement, container_count: usize) -> GoodsItem {
        let undivided_item = (container_count == 1).then_some(&self.item);
        // After DGS, the quantities may be those of the dangerous part only.
        if let Some(item) = undivided_item.filter(|_| self.dgs_count_at_placement.get(&placement.equipment) > Some(&0))
        {
            placement.gross_mass_g = placement.gross_mass_g.max(item.gross_mass_g);
            placement.net_mass_g = placement.net_mass_g.max(item.net_mass_g);
            placement.packages = placement.packages.max(item.packages);
        }
        GoodsItem {
            gross_mass_g: placement
                .gross_mass_g
                .or(undivided_item.and_then(|item| item.gross_mass_g)),
            net_mass_g: placement.net_mass_g.or(undivided_item.and_then(|item| item.net_mass_g)),
            packages: placement.packages.or(undivided_item.and_then(|item| item.packages)),
            amount: undivided_item.and_then(|item| item.amount.clone()),
            ..self.item.clone()
        }
    }
}
