//! Parses a manifest's goods item: a GID segment and the segments that belong to it.
//!
//! An SGP segment places the goods in a container, MEA gives a mass, and DGS starts a group about dangerous goods.

use std::collections::{BTreeMap, BTreeSet};

use portcullis_documents::unread;
use portcullis_domain::detail;
use portcullis_domain::finding::FindingCode;
use portcullis_domain::manifest::{Amount, DESCRIPTION_MAX, GOODS_ITEMS_MAX, GoodsItem, Party};
use portcullis_domain::text::Text;

use super::long_text::pieces;
use super::notes::Notes;
use super::parties::describes_goods;
use super::routing::{Bills, collect_bills, country_of};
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
    /// The rest of a description that is too long for one item.
    extra_descriptions: Vec<Text>,
    /// The bills that apply only to this item.
    pub(super) bills: Bills,
    pub(super) placements: Vec<Placement>,
    /// Maps each container that only a reference has named to its position in `placements`.
    referenced: BTreeMap<usize, usize>,
    /// The position in `placements` of the latest SGP segment.
    current_placement: Option<usize>,
    /// The summed gross masses of the shares of the means of transport, and of the packages. They stand in for a missing
    /// mass.
    parts_g: [Option<u64>; 2],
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
        *description = truncate_chars(combined.trim(), DESCRIPTION_MAX).into();
        notes.extend((description.len() < combined.trim().len()).then(|| unread::long_description_finding("FTX")));
    }
}

/// Returns the sum, or `None` if there are no masses or one is unknown.
pub(super) fn sum_if_known(masses: impl Iterator<Item = Option<u64>>) -> Option<u64> {
    masses.reduce(|sum, mass| sum?.checked_add(mass?)).flatten()
}

impl Placement {
    pub(super) fn new(equipment: usize) -> Self {
        Self {
            equipment,
            ..Self::default()
        }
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
        let position = self
            .referenced
            .remove(&placement.equipment)
            .unwrap_or(self.placements.len());
        match self.placements.get_mut(position) {
            Some(referenced) => referenced.packages = placement.packages,
            None => self.placements.push(placement),
        }
        self.current_placement = Some(position);
    }

    /// Records a container that a segment other than SGP names. A later SGP for it describes the same share.
    pub(super) fn add_reference(&mut self, equipment: usize) {
        if !self.dgs_count_at_placement.contains_key(&equipment) {
            self.add_placement(Placement::new(equipment));
            self.referenced.insert(equipment, self.placements.len() - 1);
        }
    }

    /// Returns whether the latest SGP segment named this container.
    pub(super) fn is_current_placement(&self, equipment: usize) -> bool {
        let current = self
            .current_placement
            .map(|position| self.placements[position].equipment);
        current == Some(equipment) && !self.referenced.contains_key(&equipment)
    }

    pub(super) fn has_sgp(&self) -> bool {
        self.placements.len() > self.referenced.len()
    }

    /// Makes further masses apply to the goods as a whole.
    pub(super) fn end_placement(&mut self) {
        self.current_placement = None;
    }

    pub(super) fn container_count(&self) -> usize {
        self.dgs_count_at_placement.len()
    }

    /// Returns the gross mass in all containers together.
    pub(super) fn mass_g(&self) -> Option<u64> {
        self.stated_mass_g().or(self.parts_g[0].max(self.parts_g[1]))
    }

    /// Like `mass_g`, but ignores parts, whose list may be incomplete.
    pub(super) fn stated_mass_g(&self) -> Option<u64> {
        let placed = || sum_if_known(self.placements.iter().map(|placement| placement.gross_mass_g));
        self.item.gross_mass_g.or_else(placed)
    }

    pub(super) fn clear_masses(&mut self) {
        (self.item.gross_mass_g, self.item.net_mass_g, self.parts_g) = (None, None, [None; 2]);
        for placement in &mut self.placements {
            (placement.gross_mass_g, placement.net_mass_g) = (None, None);
        }
    }

    /// Processes a MEA segment about a part of the goods.
    pub(super) fn add_part(&mut self, mea: &Segment<'_>, is_package: bool) {
        if self.in_dgs_group || !mea.is_gross_mass() {
            return mea.skip_measure();
        }
        let sum = &mut self.parts_g[usize::from(is_package)];
        *sum = sum
            .take()
            .into_iter()
            .chain(mea.grams(&mut self.notes))
            .reduce(u64::saturating_add);
        mea.flag_unused();
    }

    fn describe(&mut self, text: &str) {
        let fits = text.chars().count() <= DESCRIPTION_MAX;
        for piece in if fits {
            vec![text]
        } else {
            pieces(text, DESCRIPTION_MAX)
        } {
            let last = self.extra_descriptions.last_mut().unwrap_or(&mut self.item.description);
            if last.is_empty() || last.chars().count() + piece.chars().count() < DESCRIPTION_MAX {
                append_description(last, piece, &mut self.notes);
            } else if !piece.is_empty() {
                self.extra_descriptions.push(piece.into());
            }
        }
    }

    /// Moves the description of `other` to the end of this one.
    pub(super) fn take_descriptions(&mut self, other: &mut Self) {
        self.describe(&std::mem::take(&mut other.item.description));
        self.extra_descriptions.append(&mut other.extra_descriptions);
    }

    /// Returns the description as items whose mass is counted elsewhere.
    pub(super) fn described_items(&self) -> Vec<GoodsItem> {
        if self.item.description.is_empty() {
            return Vec::new();
        }
        self.with_extra_items(GoodsItem {
            gross_mass_g: Some(0),
            net_mass_g: None,
            ..self.item.clone()
        })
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
            ("FTX", _) if describes_goods(segment) => self.describe(&segment.free_text()),
            // The product group's code and name.
            ("GDS", _) => {
                for component in [0, 3]
                    .into_iter()
                    .filter(|component| unread::is_prose(segment.peek(1, *component)))
                {
                    self.describe(segment.text(1, component, usize::MAX));
                }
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
                for element in 1..=5 {
                    if segment.get(element, 1) == "HS" {
                        self.add_codes(segment.get(element, 0));
                    } else if unread::is_prose(segment.peek(element, 0)) {
                        self.describe(segment.text(element, 0, usize::MAX));
                    }
                }
            }
            ("RFF", "HS") => self.add_codes(segment.get(0, 1)),
            ("RFF", _) => collect_bills(segment, &mut self.bills),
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
        let (gross, net) = match self
            .current_placement
            .and_then(|position| self.placements.get_mut(position))
        {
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

    /// Returns `first` and an extra item for each additional UN number, commodity code, origin and description, since a
    /// `GoodsItem` holds one of each. All quantities stay with `first`.
    pub(super) fn with_extra_items(&self, first: GoodsItem) -> Vec<GoodsItem> {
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
        let descriptions = self.extra_descriptions.iter().map(|description| GoodsItem {
            description: description.clone(),
            ..copy()
        });
        // Cap the number of copies. This never drops goods silently: if the cap is reached, the copies plus `first`
        // exceed `GOODS_ITEMS_MAX`, so `Manifest::check` later rejects the container.
        let mut items = Vec::from_iter(
            dangerous
                .chain(codes)
                .chain(origins)
                .chain(descriptions)
                .take(GOODS_ITEMS_MAX),
        );
        items.insert(0, first);
        items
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
            gross_mass_g: placement.gross_mass_g.or(undivided_item.and_then(|_| self.mass_g())),
            net_mass_g: placement.net_mass_g.or(undivided_item.and_then(|item| item.net_mass_g)),
            packages: placement.packages.or(undivided_item.and_then(|item| item.packages)),
            amount: undivided_item.and_then(|item| item.amount.clone()),
            ..self.item.clone()
        }
    }
}
