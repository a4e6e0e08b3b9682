//! One piece of equipment: EQD and the segments that belong to it.

use portcullis_documents::tare;
use portcullis_domain::equipment::{EquipmentId, Iso6346};
use portcullis_domain::finding::FindingCode;
use portcullis_domain::manifest::{Document, GOODS_ITEMS_MAX, GoodsItem, Manifest, SEALS_MAX, TEXT_MAX};
use portcullis_domain::text::Text;

use super::notes::Notes;
use super::ports::Itinerary;
use super::segment::{Segment, cut};
use crate::interchange::{Action, DateTime, Item, Locode, MessageType, SkipReason, Skipped};

/// Where goods come from and go to.
#[derive(Debug, Default, Clone)]
pub(super) struct Route {
    /// The country of dispatch, and how directly its source states that.
    dispatch: Option<(u8, Text)>,
    pub(super) discharge: String,
}

#[derive(Debug, Default)]
pub(super) struct Equipment {
    /// Position of the segment that names it; 0 for a stowage cell whose EQD is still to come.
    pub(super) segment: usize,
    pub(super) written: String,
    /// Data element 8053; empty if goods are said to be in it, whatever it is.
    pub(super) qualifier: String,
    size_type: Text,
    /// Data element 8249.
    pub(super) status: String,
    pub(super) empty: bool,
    verified_g: Option<u64>,
    with_tare_g: Option<u64>,
    cargo_g: Option<u64>,
    tare_g: Option<u64>,
    seals: Vec<Text>,
    pub(super) route: Route,
    pub(super) itinerary: Itinerary,
    dangerous: Vec<GoodsItem>,
    /// Masses and texts now belong to the last DGS.
    in_dangerous: bool,
    pub(super) moved: Option<DateTime>,
    pub(super) notes: Notes,
}

impl Route {
    /// Takes LOC, by code list 3227. BAPLIE 1.5 has the ports under 6 and 12.
    pub(super) fn take(&mut self, loc: &Segment<'_>) {
        let place = loc.place();
        let directness = match loc.qualifier() {
            "11" | "12" => {
                self.discharge = place;
                return;
            }
            "6" | "9" => 1,
            "76" => 2,
            "88" => 3,
            "35" | "113" => 4,
            _ => return,
        };
        if let Some(country) = country_of(&place)
            && self.dispatch.as_ref().is_none_or(|(known, _)| *known <= directness)
        {
            self.dispatch = Some((directness, country));
        }
    }

    pub(super) fn dispatch_country(&self) -> Option<Text> {
        self.dispatch.as_ref().map(|(_, country)| country.clone())
    }
}

/// The country of a country code or a UN/LOCODE.
pub(super) fn country_of(place: &str) -> Option<Text> {
    let is_country = place.len() == 2 && place.bytes().all(|letter| letter.is_ascii_uppercase());
    (is_country || place.parse::<Locode>().is_ok()).then(|| cut(place, 2).into())
}

impl Equipment {
    /// Takes a segment of its group.
    pub(super) fn take(&mut self, segment: &Segment<'_>, message_type: MessageType) {
        match (segment.tag(), segment.qualifier()) {
            ("EQD", qualifier) => {
                self.segment = segment.position;
                cut(segment.get(1, 0), 35).clone_into(&mut self.written);
                self.qualifier = cut(qualifier, 3).to_ascii_uppercase();
                let stated = [segment.get(2, 0), segment.get(2, 3)]
                    .into_iter()
                    .find(|code| code.len() == 4);
                if let Some(code) = stated {
                    self.size_type = code.to_ascii_uppercase().into();
                }
                cut(segment.get(4, 0), 3).clone_into(&mut self.status);
                self.empty = segment.get(5, 0) == "4";
                self.in_dangerous = false;
            }
            ("MEA", _) => self.take_mass(segment, message_type),
            ("SEL", seal) if !seal.is_empty() => {
                let seal = Text::from(cut(seal, 35));
                if self.seals.len() == SEALS_MAX {
                    self.notes.add(
                        FindingCode::ElementUnused,
                        "SEL",
                        format!("only {SEALS_MAX} seals are kept"),
                    );
                } else if !self.seals.contains(&seal) {
                    self.seals.push(seal);
                }
            }
            ("LOC", _) => self.route.take(segment),
            ("DTM", "7") => self.moved = segment.date_time(&mut self.notes),
            ("DTM", "203") if message_type == MessageType::Coarri => self.moved = segment.date_time(&mut self.notes),
            // One more than a manifest takes is enough to refuse it.
            ("DGS", _) if self.dangerous.len() <= GOODS_ITEMS_MAX => {
                self.in_dangerous = true;
                self.dangerous.push(GoodsItem {
                    sequence: u32::try_from(self.dangerous.len() + 1).unwrap_or(u32::MAX),
                    dangerous_goods: segment.un_number(&mut self.notes),
                    ..GoodsItem::default()
                });
            }
            ("FTX", "AAD") => {
                if let Some(item) = self.dangerous.last_mut() {
                    item.description = cut(&segment.free_text(), TEXT_MAX).into();
                }
            }
            ("EQA", "CN") if segment.get(1, 0) != self.written => {
                let detail = format!("attached container {} was not announced", cut(segment.get(1, 0), 17));
                self.notes.add(FindingCode::ElementUnused, "EQA", detail);
            }
            _ => {}
        }
    }

    /// By code lists 6311 and 6313. The directory's gross weight, `G`, excludes the container, and manifests use it so; in the
    /// messages of terminals it includes it.
    fn take_mass(&mut self, mea: &Segment<'_>, message_type: MessageType) {
        let mass = match (mea.qualifier(), mea.get(1, 0)) {
            ("VGM", _) | (_, "VGM") => &mut self.verified_g,
            _ if self.in_dangerous => return,
            (_, "T") => &mut self.tare_g,
            (_, "AET" | "EGW") => &mut self.with_tare_g,
            ("WT", "") | (_, "G" | "WT" | "AAB" | "AAD") => match message_type {
                MessageType::Cuscar => &mut self.cargo_g,
                _ => &mut self.with_tare_g,
            },
            _ => return,
        };
        *mass = mea.grams(&mut self.notes).or(*mass);
    }

    /// Its number, or why it yields no item.
    pub(super) fn id(&self) -> Result<EquipmentId, SkipReason> {
        let id = EquipmentId::new(&self.written);
        let numbered_as_container = id
            .as_ref()
            .is_ok_and(|id| matches!(Iso6346::of(id.as_str()), Iso6346::Number { category: 'U', .. }));
        // Container, trailer, swap body.
        if !(matches!(self.qualifier.as_str(), "" | "CN" | "TE" | "SW") || numbered_as_container) {
            return Err(SkipReason::NotAContainer(self.qualifier.clone()));
        }
        id.map_err(|error| SkipReason::Invalid(format!("the container number is invalid: {}; correct it", error.why)))
    }

    pub(super) fn skipped(&self, reason: SkipReason) -> Skipped {
        Skipped {
            segment: self.segment,
            written: self.written.clone(),
            reason,
        }
    }

    pub(super) fn into_item(self, equipment: EquipmentId, action: Action, arrival: Option<DateTime>) -> Item {
        Item {
            segment: self.segment,
            equipment,
            action,
            arrival,
            findings: self.notes.finish(),
        }
    }

    /// Its manifest with these goods, or else with its dangerous goods; without parties.
    pub(super) fn manifest(&mut self, document: &Document, goods: Vec<GoodsItem>) -> Result<Manifest, SkipReason> {
        let mut manifest = Manifest {
            document: Some(document.clone()),
            empty: self.empty && goods.is_empty(),
            goods: if goods.is_empty() {
                std::mem::take(&mut self.dangerous)
            } else {
                goods
            },
            gross_mass_g: None,
            tare_mass_g: self.tare_g,
            size_type: self.size_type.clone(),
            dispatch_country: self.route.dispatch_country().unwrap_or_default(),
            seals: std::mem::take(&mut self.seals),
            parties: Vec::new(),
            routing: Default::default(),
        };
        if self.empty && !manifest.empty {
            self.notes.add(
                FindingCode::ValueUnreadable,
                "EQD",
                "the container is marked empty, but goods are in it",
            );
        }
        if manifest.declared_mass_g().is_none() && !manifest.empty {
            manifest.gross_mass_g = self.cargo_g.or_else(|| self.without_tare(&manifest));
        }
        let checked = manifest.check();
        checked.map_err(|error| SkipReason::Invalid(format!("{}; combine them", error.why)))?;
        Ok(manifest)
    }

    /// The weighbridge adds the same tare again, so an assumed one does not distort the comparison.
    fn without_tare(&mut self, manifest: &Manifest) -> Option<u64> {
        let (total, tare) = (self.verified_g.or(self.with_tare_g)?, tare::estimate(manifest).mass_g);
        if total <= tare {
            let detail = format!(
                "{} kg with the container is no more than its tare of {} kg",
                total / 1_000,
                tare / 1_000
            );
            self.notes.add(FindingCode::MassInconsistent, "MEA", detail);
            return None;
        }
        Some(total - tare)
    }
}
