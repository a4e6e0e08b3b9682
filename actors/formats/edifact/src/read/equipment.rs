//! Parses an equipment group: an EQD (equipment details) segment and the segments that belong to it.

use std::collections::BTreeSet;

use portcullis_documents::{tare, unread};
use portcullis_domain::detail;
use portcullis_domain::equipment::{EquipmentId, Iso6346};
use portcullis_domain::finding::FindingCode;
use portcullis_domain::manifest::{Document, GOODS_ITEMS_MAX, GoodsItem, Manifest, Party, SEALS_MAX};
use portcullis_domain::routing::{BillNo, Routing};
use portcullis_domain::text::Text;
use portcullis_domain::visit::IdentityCheck;

use super::goods::append_description;
use super::notes::Notes;
use super::parties::describes_goods;
use super::ports::{Itinerary, LocalPorts};
use super::reports::MoveLocations;
use super::routing::{Bills, Route, collect_bills};
use super::segment::{Segment, truncate_chars};
use crate::error::ReadError;
use crate::interchange::{Action, DateTime, Item, MessageType, SkipReason, SkippedEquipment};
use crate::limits::Budget;

/// Words in an empty container's description that do not indicate cargo.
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

/// The words next to "seal" in a remark that reports its damage.
const SEAL_DAMAGE_WORDS: [&str; 5] = ["BROKEN", "DAMAGED", "MISSING", "CUT", "TAMPERED"];

/// How far an empty container may exceed its assumed tare, in grams. Allows for tanks and flat racks.
const TARE_MARGIN_G: u64 = 3_000_000;

#[derive(Debug, Default)]
pub(super) struct Equipment {
    /// Position of the segment that identifies the equipment, or 0 for a stowage cell with no EQD yet.
    pub(super) segment: usize,
    pub(super) raw_number: String,
    /// The equipment type (data element 8053). Cleared when goods are assigned to the equipment, so that it is treated
    /// as a container.
    pub(super) qualifier: String,
    pub(super) size_type: Option<Text>,
    /// The equipment status (data element 8249).
    pub(super) status: String,
    pub(super) empty: bool,
    pub(super) full: bool,
    /// The cargo description from this group's FTX (free text) segments.
    pub(super) description: Text,
    pub(super) parties: Vec<Party>,
    pub(super) bills: Bills,
    /// Set if this is only a placeholder for the containers of that bill.
    pub(super) joined_bill: Option<BillNo>,
    pub(super) identity_check: IdentityCheck,
    verified_gross_g: Option<u64>,
    gross_with_tare_g: Option<u64>,
    pub(super) cargo_g: Option<u64>,
    /// The net mass of the cargo. It replaces `cargo_g` if it shows that `cargo_g` includes the tare.
    net_g: Option<u64>,
    pub(super) tare_g: Option<u64>,
    seals: Vec<Text>,
    pub(super) route: Route,
    pub(super) itinerary: Itinerary,
    pub(super) move_locations: MoveLocations,
    /// The numbers of the other containers that are bundled with this one. The stated mass includes them.
    attached: Vec<String>,
    /// Whether the message lists this container more than once.
    repeated: bool,
    dangerous_goods: Vec<GoodsItem>,
    /// Whether subsequent masses and texts belong to the most recent DGS (dangerous goods) segment.
    in_dgs_group: bool,
    pub(super) moved_at: Option<DateTime>,
    /// Fallback for a missing `moved_at`.
    pub(super) executed_at: Option<DateTime>,
    pub(super) notes: Notes,
}

/// Returns whether a segment says that a seal is damaged, missing or broken: by its condition (code list 4517), or in a
/// remark about damage.
fn reports_damaged_seal(segment: &Segment<'_>) -> bool {
    match (segment.tag(), segment.peek(0, 0)) {
        ("SEL", _) => matches!(segment.peek(2, 0), "2" | "3" | "4"),
        ("FTX", "DAR") => {
            let text = segment.peek_free_text().to_ascii_uppercase();
            let words = Vec::from_iter(
                text.split(|c: char| !c.is_ascii_alphanumeric())
                    .filter(|word| !word.is_empty()),
            );
            let is_seal = |word: &str| matches!(word, "SEAL" | "SEALS");
            let is_damage = |word: &str| SEAL_DAMAGE_WORDS.contains(&word);
            // A door's rubber gasket is called a seal too.
            let is_gasket = words.iter().any(|word| matches!(*word, "RUBBER" | "GASKET"))
                || words.windows(2).any(|pair| pair[0] == "DOOR" && is_seal(pair[1]));
            let mut pairs = words.windows(2);
            !is_gasket
                && pairs
                    .any(|pair| (is_seal(pair[0]) && is_damage(pair[1])) || (is_damage(pair[0]) && is_seal(pair[1])))
        }
        _ => false,
    }
}

impl Equipment {
    /// Processes one segment of the equipment group.
    pub(super) fn process_segment(&mut self, segment: &Segment<'_>, message_type: MessageType, ports: LocalPorts<'_>) {
        collect_bills(segment, &mut self.bills);
        if !self.empty && reports_damaged_seal(segment) {
            let detail = detail!("edifact-seal-damaged");
            self.notes.add_finding(FindingCode::SealBroken, "SEL", detail);
        }
        match (segment.tag(), segment.qualifier()) {
            ("EQD", qualifier) => {
                self.segment = segment.position;
                segment.text(1, 0, 35).clone_into(&mut self.raw_number);
                self.qualifier = truncate_chars(qualifier, 3).to_ascii_uppercase();
                if !self.set_size_type(&[segment.get(2, 0), segment.get(2, 3)]) {
                    segment.flag_unused();
                }
                if !segment.get(4, 0).is_empty() {
                    truncate_chars(segment.get(4, 0), 3).clone_into(&mut self.status);
                }
                // The full/empty indicator (code list 8169). If a manifest lists a container as both full and empty,
                // treat it as full.
                let (empty, full) = (
                    segment.get(5, 0) == "4",
                    matches!(segment.get(5, 0), "5" | "6" | "7" | "8"),
                );
                // The other codes of the list describe how much of a laden container is filled.
                let indicator = segment.get(5, 0);
                if !(empty || full || matches!(indicator, "" | "1" | "2" | "3" | "9" | "10" | "11" | "12" | "13")) {
                    self.notes.add_unreadable_status("EQD", indicator);
                }
                if (empty && self.full) || (full && self.empty) {
                    segment.flag_unused();
                }
                self.full |= full;
                self.empty = (self.empty || empty) && !self.full;
                self.in_dgs_group = false;
            }
            ("MEA", _) => self.read_mass(segment, message_type),
            ("SEL", seal) if !seal.is_empty() => self.add_seal(segment.text(0, 0, 35).into()),
            ("LOC", _) => self.route.process_loc(segment, ports),
            ("DTM", "7") => segment.set_once(&mut self.moved_at, segment.date_time(&mut self.notes)),
            ("DTM", "203") if message_type == MessageType::Coarri => {
                self.moved_at = segment.date_time(&mut self.notes).or(self.moved_at);
            }
            ("DTM", "203" | "ACT") if self.moved_at.is_none() => self.executed_at = segment.date_time(&mut self.notes),
            ("TDT", "20") => segment.flag_unused(),
            // Collect at most one item more than a manifest may have. That is enough for `Manifest::check` to reject
            // the container later.
            ("DGS", _) if self.dangerous_goods.len() <= GOODS_ITEMS_MAX => {
                self.in_dgs_group = true;
                let numbers = segment.un_numbers(&mut self.notes);
                self.dangerous_goods.extend(numbers.is_empty().then(GoodsItem::default));
                self.dangerous_goods.extend(numbers.into_iter().map(|number| GoodsItem {
                    dangerous_goods: Some(number),
                    ..GoodsItem::default()
                }));
            }
            // BAPLIE 3 has the proper shipping name and the technical name as attributes.
            ("ATT", _) if matches!(segment.peek(1, 0), "PSN" | "TNM") => {
                if let Some(item) = self.dangerous_goods.last_mut() {
                    append_description(&mut item.description, segment.text(2, 3, usize::MAX), &mut self.notes);
                }
            }
            ("FTX", subject) if describes_goods(segment) => {
                let dangerous = self
                    .dangerous_goods
                    .last_mut()
                    .filter(|_| matches!(subject, "AAD" | "AAC"));
                let description = dangerous.map_or(&mut self.description, |item| &mut item.description);
                append_description(description, &segment.free_text(), &mut self.notes);
            }
            ("EQA", "CN") if segment.get(1, 0) != self.raw_number => {
                let number = truncate_chars(segment.get(1, 0), 17);
                self.attached.push(number.to_owned());
                if !matches!(message_type, MessageType::Codeco | MessageType::Coarri) {
                    let detail = detail!("edifact-attached-container-ignored", equipment = number);
                    self.notes.add_finding(FindingCode::ElementUnused, "EQA", detail);
                }
            }
            _ => {}
        }
    }

    /// Stores the first size and type code in `texts`, or else a length in feet. Returns false if the texts state
    /// neither, or contradict the known size.
    pub(super) fn set_size_type(&mut self, texts: &[&str]) -> bool {
        let length = texts.iter().find_map(|text| tare::length_code(text));
        let code = texts
            .iter()
            .copied()
            .find(|text| text.len() == 4 && tare::length_code(text).is_none());
        let Some(new) = code.or(length).map(str::to_ascii_uppercase) else {
            return texts.iter().all(|text| text.is_empty());
        };
        let known = self.size_type.get_or_insert_default();
        if new.starts_with(known.as_str()) {
            *known = new.as_str().into();
        }
        known.starts_with(&new)
    }

    pub(super) fn add_seal(&mut self, seal: Text) {
        if self.seals.len() == SEALS_MAX {
            self.notes.add_finding(
                FindingCode::ElementUnused,
                "SEL",
                detail!("edifact-too-many-seals", limit = SEALS_MAX),
            );
        } else if !self.seals.contains(&seal) {
            self.seals.push(seal);
        }
    }

    /// Merges a duplicate listing of the container. Full overrides empty, and the larger mass wins.
    pub(super) fn merge(&mut self, mut duplicate: Self, budget: &mut Budget) -> Result<(), ReadError> {
        self.repeated = true;
        self.full |= duplicate.full;
        self.empty &= !self.full;
        if duplicate.describes_cargo() && !self.description.contains(duplicate.description.as_str()) {
            append_description(&mut self.description, &duplicate.description, &mut self.notes);
        }
        duplicate.seals.into_iter().for_each(|seal| self.add_seal(seal));
        self.bills.append(duplicate.bills);
        self.parties.append(&mut duplicate.parties);
        self.dangerous_goods.append(&mut duplicate.dangerous_goods);
        self.verified_gross_g = self.verified_gross_g.max(duplicate.verified_gross_g);
        self.gross_with_tare_g = self.gross_with_tare_g.max(duplicate.gross_with_tare_g);
        self.tare_g = self.tare_g.or(duplicate.tare_g);
        self.size_type = self.size_type.take().or(duplicate.size_type);
        self.moved_at = self.moved_at.or(duplicate.moved_at);
        if !self.route.merge(duplicate.route) {
            let detail = detail!("edifact-repeated-with-other-ports", segment = duplicate.segment);
            self.notes.add_finding(FindingCode::TextUnread, "LOC", detail);
        }
        self.notes.merge(&duplicate.notes.take_group_notes(), budget)
    }

    /// Parses an MEA mass using code lists 6311 and 6313. Gross weight (`G`) excludes the container's tare in the
    /// standard and in manifests, but includes it in terminal messages.
    fn read_mass(&mut self, mea: &Segment<'_>, message_type: MessageType) {
        let mass = match (mea.qualifier(), mea.get(1, 0)) {
            ("VGM", _) | (_, "VGM") => &mut self.verified_gross_g,
            // This is the quantity of the dangerous goods, not the container's mass. `get` only marks it as read.
            _ if self.in_dgs_group => {
                mea.get(2, 1);
                return;
            }
            (_, "T") => &mut self.tare_g,
            (_, "N" | "AAA" | "AAC" | "AAL") if message_type == MessageType::Cuscar => {
                self.net_g = self.net_g.or(mea.grams(&mut self.notes));
                return mea.flag_unused();
            }
            (_, "AET" | "EGW") => &mut self.gross_with_tare_g,
            _ if mea.is_gross_mass() => match message_type {
                MessageType::Cuscar => &mut self.cargo_g,
                _ => &mut self.gross_with_tare_g,
            },
            _ => return mea.skip_measure(),
        };
        mea.set_once(mass, mea.grams(&mut self.notes));
    }

    /// Returns the bundled containers, which make the same move as this one.
    pub(super) fn attached_units(&self) -> impl Iterator<Item = Self> {
        self.attached.iter().map(|number| Self {
            segment: self.segment,
            raw_number: number.clone(),
            status: self.status.clone(),
            empty: self.empty,
            parties: self.parties.clone(),
            identity_check: self.identity_check,
            route: self.route.clone(),
            itinerary: self.itinerary.clone(),
            move_locations: self.move_locations.clone(),
            moved_at: self.moved_at,
            executed_at: self.executed_at,
            ..Self::default()
        })
    }

    /// Returns the container number, or the reason to skip this equipment.
    pub(super) fn id(&self) -> Result<EquipmentId, SkipReason> {
        let id = EquipmentId::new(&self.raw_number);
        let numbered_as_container = id
            .as_ref()
            .is_ok_and(|id| matches!(Iso6346::parse(id.as_str()), Iso6346::Number { category: 'U', .. }));
        // CN is a container, TE a trailer and SW a swap body.
        if !(matches!(self.qualifier.as_str(), "" | "CN" | "TE" | "SW") || numbered_as_container) {
            return Err(SkipReason::NotAContainer(self.qualifier.clone()));
        }
        id.map_err(|error| SkipReason::Invalid(format!("the container number is invalid: {}; correct it", error.why)))
    }

    pub(super) fn skipped(&self, reason: SkipReason) -> SkippedEquipment {
        SkippedEquipment {
            segment: self.segment,
            written: self.raw_number.clone(),
            reason,
        }
    }

    pub(super) fn into_item(mut self, equipment: EquipmentId, action: Action, arrival: Option<DateTime>) -> Item {
        Item {
            segment: self.segment,
            equipment,
            action,
            arrival,
            moved: None,
            bills: Vec::new(),
            asides: self.notes.take_screening_texts(),
            findings: self.notes.finish(),
        }
    }

    /// Returns whether this group's free text describes any cargo.
    pub(super) fn describes_cargo(&self) -> bool {
        let is_cargo = |word: &str| !EMPTY_WORDS.iter().any(|known| known.eq_ignore_ascii_case(word));
        match self.empty {
            true => unread::words(&self.description).any(is_cargo),
            false => !self.description.is_empty(),
        }
    }

    /// Builds the manifest from `goods` and any goods described only in this group. The caller adds the parties.
    pub(super) fn manifest(
        &mut self,
        document: &Document,
        mut goods: Vec<GoodsItem>,
        routing: Routing,
    ) -> Result<Manifest, SkipReason> {
        let described_item = self.describes_cargo().then(|| GoodsItem {
            description: self.description.clone(),
            ..GoodsItem::default()
        });
        // An empty container may hold the residue of dangerous goods.
        let empty = self.empty && goods.is_empty() && (described_item.is_none() || !self.dangerous_goods.is_empty());
        // If `goods` has items, they already account for the cargo's mass, so the items added below get a mass of zero.
        let gross_mass_g = (!goods.is_empty()).then_some(0);
        let declared_count = goods.len();
        if self.repeated {
            let mut seen = BTreeSet::new();
            self.dangerous_goods
                .retain(|item| seen.insert((item.dangerous_goods, item.description.clone())));
        }
        for candidate in std::mem::take(&mut self.dangerous_goods)
            .into_iter()
            .chain(described_item)
        {
            let is_duplicate = |item: &GoodsItem| {
                candidate
                    .dangerous_goods
                    .is_none_or(|number| item.dangerous_goods == Some(number))
                    && (candidate.description.is_empty() || candidate.description == item.description)
            };
            if declared_count > GOODS_ITEMS_MAX || !goods[..declared_count].iter().any(is_duplicate) {
                let sequence = u32::try_from(goods.len() + 1).unwrap_or(u32::MAX);
                goods.push(GoodsItem {
                    sequence,
                    gross_mass_g,
                    ..candidate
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
            self.notes
                .add_finding(FindingCode::ValueUnreadable, "EQD", detail!("edifact-empty-with-goods"));
        }
        if manifest.declared_mass_g().is_none() && !manifest.empty {
            manifest.gross_mass_g = self
                .corrected_cargo_mass(&manifest)
                .or_else(|| self.mass_without_tare(&manifest));
        }
        if manifest.empty {
            let tare = tare::estimate(&manifest)
                .mass_g
                .saturating_mul(1 + self.attached.len() as u64);
            // A manifest often states the tare as the gross weight of an empty container.
            let total = self.verified_gross_g.max(self.gross_with_tare_g).max(self.cargo_g);
            manifest.gross_mass_g = total
                .map(|total| total.saturating_sub(tare))
                .filter(|load| *load > TARE_MARGIN_G);
        }
        let overflow_finding = std::mem::take(&mut self.notes.references).store(&self.raw_number, &mut manifest);
        self.notes.extend(overflow_finding);
        let checked = manifest.check();
        checked.map_err(|error| SkipReason::Invalid(format!("{}; combine them", error.why)))?;
        Ok(manifest)
    }

    /// Returns the stated cargo mass, minus the tare if the net mass shows that the sender included it.
    fn corrected_cargo_mass(&mut self, manifest: &Manifest) -> Option<u64> {
        let gross = self.cargo_g?;
        let net_masses = manifest.goods.iter().filter_map(|item| item.net_mass_g);
        let net = self.net_g.unwrap_or_else(|| net_masses.fold(0, u64::saturating_add));
        if !self
            .tare_g
            .is_some_and(|tare| tare::is_included_in_gross(gross, tare, net))
        {
            return Some(gross);
        }
        self.notes
            .add_finding(FindingCode::ValueSpelling, "MEA", detail!("document-tare-subtracted"));
        Some(net)
    }

    /// Returns the total mass minus the tare. The weighbridge check adds the same tare back, so an estimate does not
    /// distort the comparison.
    fn mass_without_tare(&mut self, manifest: &Manifest) -> Option<u64> {
        let (total, tare) = (
            self.verified_gross_g.or(self.gross_with_tare_g)?,
            tare::estimate(manifest).mass_g,
        );
        if total <= tare {
            let detail = detail!(
                "edifact-mass-within-tare",
                total_kg = total / 1_000,
                tare_kg = tare / 1_000
            );
            self.notes.add_finding(FindingCode::MassInconsistent, "MEA", detail);
            return None;
        }
        Some(total - tare)
    }
}
