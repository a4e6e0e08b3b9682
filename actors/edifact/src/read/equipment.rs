//! One piece of equipment: EQD and the segments that belong to it.

use portcullis_documents::{tare, unread};
use portcullis_domain::equipment::{EquipmentId, Iso6346};
use portcullis_domain::finding::FindingCode;
use portcullis_domain::manifest::{Document, GOODS_ITEMS_MAX, GoodsItem, Manifest, Party, SEALS_MAX};
use portcullis_domain::routing::Routing;
use portcullis_domain::text::Text;
use portcullis_domain::visit::IdentityCheck;

use super::goods::describe;
use super::notes::Notes;
use super::parties::describes_goods;
use super::ports::{Itinerary, Ports};
use super::routing::{Bills, Route, take_bill};
use super::segment::{Segment, cut};
use crate::interchange::{Action, DateTime, Item, MessageType, SkipReason, Skipped};

/// Words by which a remark on an empty container says no more than that.
const EMPTY_WORDS: [&str; 10] = [
    "EMPTY",
    "EMPTIES",
    "MTY",
    "CONTAINER",
    "CONTAINERS",
    "CNTR",
    "REEFER",
    "TANK",
    "CLEAN",
    "GENERAL",
];

#[derive(Debug, Default)]
pub(super) struct Equipment {
    /// Position of the segment that names it; 0 for a stowage cell whose EQD is still to come.
    pub(super) segment: usize,
    pub(super) written: String,
    /// Data element 8053; empty if goods are said to be in it, whatever it is.
    pub(super) qualifier: String,
    size_type: Option<Text>,
    /// Data element 8249.
    pub(super) status: String,
    pub(super) empty: bool,
    pub(super) full: bool,
    /// What its own FTX say about the cargo.
    pub(super) description: Text,
    pub(super) parties: Vec<Party>,
    pub(super) bills: Bills,
    pub(super) identity_check: IdentityCheck,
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

impl Equipment {
    /// Takes a segment of its group.
    pub(super) fn take(&mut self, segment: &Segment<'_>, message_type: MessageType, ports: Ports<'_>) {
        take_bill(segment, &mut self.bills);
        match (segment.tag(), segment.qualifier()) {
            ("EQD", qualifier) => {
                self.segment = segment.position;
                segment.text(1, 0, 35).clone_into(&mut self.written);
                self.qualifier = cut(qualifier, 3).to_ascii_uppercase();
                let stated = [segment.get(2, 0), segment.get(2, 3)]
                    .into_iter()
                    .find(|code| code.len() == 4);
                segment.keep(&mut self.size_type, stated.map(|code| code.to_ascii_uppercase().into()));
                if !segment.get(4, 0).is_empty() {
                    cut(segment.get(4, 0), 3).clone_into(&mut self.status);
                }
                // Code list 8169. A manifest may describe a container twice, and then full prevails.
                let (empty, full) = (
                    segment.get(5, 0) == "4",
                    matches!(segment.get(5, 0), "5" | "6" | "7" | "8"),
                );
                if (empty && self.full) || (full && self.empty) {
                    segment.leave_unused();
                }
                self.full |= full;
                self.empty = (self.empty || empty) && !self.full;
                self.in_dangerous = false;
            }
            ("MEA", _) => self.take_mass(segment, message_type),
            ("SEL", seal) if !seal.is_empty() => {
                let seal = Text::from(segment.text(0, 0, 35));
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
            ("LOC", _) => self.route.take(segment, ports),
            ("DTM", "7") => segment.keep(&mut self.moved, segment.date_time(&mut self.notes)),
            ("DTM", "203") if message_type == MessageType::Coarri => {
                self.moved = segment.date_time(&mut self.notes).or(self.moved);
            }
            ("TDT", "20") => segment.leave_unused(),
            // One more than a manifest takes is enough to refuse it.
            ("DGS", _) if self.dangerous.len() <= GOODS_ITEMS_MAX => {
                self.in_dangerous = true;
                self.dangerous.push(GoodsItem {
                    dangerous_goods: segment.un_number(&mut self.notes),
                    ..GoodsItem::default()
                });
            }
            ("FTX", subject) if describes_goods(segment) => {
                let dangerous = self.dangerous.last_mut().filter(|_| matches!(subject, "AAD" | "AAC"));
                let description = dangerous.map_or(&mut self.description, |item| &mut item.description);
                describe(description, &segment.free_text(), &mut self.notes);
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
            // The quantity of the dangerous goods.
            _ if self.in_dangerous => {
                mea.get(2, 1);
                return;
            }
            (_, "T") => &mut self.tare_g,
            (_, "AET" | "EGW") => &mut self.with_tare_g,
            ("WT", "") | (_, "G" | "WT" | "AAB" | "AAD") => match message_type {
                MessageType::Cuscar => &mut self.cargo_g,
                _ => &mut self.with_tare_g,
            },
            _ => return mea.skip_measure(),
        };
        mea.keep(mass, mea.grams(&mut self.notes));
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

    pub(super) fn into_item(mut self, equipment: EquipmentId, action: Action, arrival: Option<DateTime>) -> Item {
        Item {
            segment: self.segment,
            equipment,
            action,
            arrival,
            moved: self.moved,
            bills: Vec::new(),
            asides: self.notes.take_asides(),
            findings: self.notes.finish(),
        }
    }

    /// Whether its own segments say anything about the cargo in words.
    pub(super) fn describes_cargo(&self) -> bool {
        let is_cargo = |word: &str| !EMPTY_WORDS.iter().any(|known| known.eq_ignore_ascii_case(word));
        match self.empty {
            true => unread::words(&self.description).any(is_cargo),
            false => !self.description.is_empty(),
        }
    }

    /// Its manifest with these goods and those that only its own segments state; without parties.
    pub(super) fn manifest(
        &mut self,
        document: &Document,
        mut goods: Vec<GoodsItem>,
        routing: Routing,
    ) -> Result<Manifest, SkipReason> {
        let described = self.describes_cargo().then(|| GoodsItem {
            description: self.description.clone(),
            ..GoodsItem::default()
        });
        // An empty container may hold the residue of dangerous goods.
        let empty = self.empty && goods.is_empty() && (described.is_none() || !self.dangerous.is_empty());
        // The mass is counted with the goods of the consignments.
        let gross_mass_g = (!goods.is_empty()).then_some(0);
        let declared = goods.len();
        for own in std::mem::take(&mut self.dangerous).into_iter().chain(described) {
            let repeats = |item: &GoodsItem| {
                own.dangerous_goods
                    .is_none_or(|number| item.dangerous_goods == Some(number))
                    && (own.description.is_empty() || own.description == item.description)
            };
            if declared > GOODS_ITEMS_MAX || !goods[..declared].iter().any(repeats) {
                let sequence = u32::try_from(goods.len() + 1).unwrap_or(u32::MAX);
                goods.push(GoodsItem {
                    sequence,
                    gross_mass_g,
                    ..own
                });
            }
        }
        let mut manifest = Manifest {
            document: Some(document.clone()),
            empty,
            goods,
            gross_mass_g: None,
            tare_mass_g: self.tare_g,
            size_type: self.size_type.clone().unwrap_or_default(),
            dispatch_country: self.route.dispatch_country().unwrap_or_default(),
            seals: std::mem::take(&mut self.seals),
            parties: Vec::new(),
            routing,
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
