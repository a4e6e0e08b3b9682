//! A goods item of a manifest: GID and the segments that belong to it.

use portcullis_documents::unread;
use portcullis_domain::finding::FindingCode;
use portcullis_domain::manifest::{Amount, GoodsItem, Party, TEXT_MAX};
use portcullis_domain::text::Text;

use super::notes::Notes;
use super::parties::describes_goods;
use super::routing::country_of;
use super::segment::{Segment, cut, millionths};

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
    pub(super) more_dangerous: Vec<u16>,
    pub(super) placements: Vec<Placement>,
    in_dangerous: bool,
    /// The origin is its own, not that of the consignment.
    own_origin: Option<Text>,
    /// Marks, remarks and contacts.
    pub(super) remarks: Vec<Party>,
    pub(super) notes: Notes,
}

/// Adds a text to a description.
pub(super) fn describe(description: &mut Text, text: &str, notes: &mut Notes) {
    if description.as_str() != text {
        let all = format!("{description} {text}");
        *description = cut(all.trim(), TEXT_MAX).into();
        notes.extend((description.len() < all.trim().len()).then(|| unread::cut_off("FTX")));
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

    pub(super) fn place(&mut self, placement: Placement) {
        self.in_dangerous = false;
        self.placements.push(placement);
    }

    pub(super) fn take(&mut self, segment: &Segment<'_>, notes: &mut Notes) {
        match (segment.tag(), segment.qualifier()) {
            ("FTX", _) if describes_goods(segment) => {
                describe(&mut self.item.description, &segment.free_text(), &mut self.notes)
            }
            // The quantity of the dangerous goods.
            ("MEA", _) if self.in_dangerous => _ = segment.get(2, 1),
            ("MEA", _) => self.take_mass(segment, notes),
            // Invoice amounts, customs value, declared values.
            ("MOA", "38" | "39" | "40" | "43" | "44" | "77") => {
                let currency = segment.get(0, 2);
                let hundredths = millionths(segment.get(0, 1)).and_then(|amount| i64::try_from(amount / 10_000).ok());
                match hundredths.filter(|_| currency.len() == 3) {
                    Some(hundredths) => {
                        let currency = currency.to_ascii_uppercase().into();
                        segment.keep(&mut self.item.amount, Some(Amount { hundredths, currency }));
                    }
                    None => notes.add(
                        FindingCode::ValueUnreadable,
                        "MOA",
                        "a value lacks its amount or currency",
                    ),
                }
            }
            ("DGS", _) => {
                self.in_dangerous = true;
                match (self.item.dangerous_goods, segment.un_number(notes)) {
                    (None, number) => self.item.dangerous_goods = number,
                    (Some(first), number) => self.more_dangerous.extend(number.filter(|number| *number != first)),
                }
            }
            ("CST", _) => self.classify(segment.get(1, 0), notes),
            ("PIA", _) if segment.get(1, 1) == "HS" => self.classify(segment.get(1, 0), notes),
            ("RFF", "HS") => self.classify(segment.get(0, 1), notes),
            ("LOC", "27") => {
                segment.keep(&mut self.own_origin, country_of(&segment.place()));
                self.item.origin = self.own_origin.clone().unwrap_or_default();
            }
            _ => {}
        }
    }

    fn classify(&mut self, written: &str, notes: &mut Notes) {
        let code = written.replace(['.', ' '], "");
        if !(2..=22).contains(&code.len()) || !code.bytes().all(|digit| digit.is_ascii_digit()) {
            notes.add(
                FindingCode::CommodityCodeOdd,
                "CST",
                "a commodity code is not 2 to 22 digits and was ignored",
            );
        } else if self.item.commodity_code.is_empty() {
            self.item.commodity_code = code.into();
        } else if self.item.commodity_code != code {
            notes.add(
                FindingCode::ElementUnused,
                "CST",
                "a goods item has several commodity codes; the first was used",
            );
        }
    }

    /// A mass after SGP is that of the goods in that container.
    fn take_mass(&mut self, mea: &Segment<'_>, notes: &mut Notes) {
        let (gross, net) = match self.placements.last_mut() {
            Some(placement) => (&mut placement.gross_mass_g, &mut placement.net_mass_g),
            None => (&mut self.item.gross_mass_g, &mut self.item.net_mass_g),
        };
        let mass = match (mea.qualifier(), mea.get(1, 0)) {
            ("WT", "") | (_, "G" | "WT" | "AAB" | "AAD") => gross,
            (_, "N" | "AAA" | "AAC" | "AAL") => net,
            _ => return mea.skip_measure(),
        };
        mea.keep(mass, mea.grams(notes));
    }

    /// The item as it is in one of `among` containers. What several share belongs to none, and no weighing is compared with it.
    pub(super) fn share(&self, placement: Placement, among: usize) -> GoodsItem {
        let whole = (among == 1).then_some(&self.item);
        GoodsItem {
            gross_mass_g: placement.gross_mass_g.or(whole.and_then(|item| item.gross_mass_g)),
            net_mass_g: placement.net_mass_g.or(whole.and_then(|item| item.net_mass_g)),
            packages: placement.packages.or(whole.and_then(|item| item.packages)),
            amount: whole.and_then(|item| item.amount.clone()),
            ..self.item.clone()
        }
    }
}
