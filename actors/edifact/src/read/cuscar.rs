//! CUSCAR: equipment, then consignments with their parties and goods, which SGP places in the equipment.

use std::collections::{BTreeSet, HashMap};

use portcullis_domain::equipment::{EquipmentId, Iso6346};
use portcullis_domain::finding::FindingCode;
use portcullis_domain::id::Digest;
use portcullis_domain::manifest::{GoodsItem, PARTIES_MAX, Party, PartyRole, Personal};
use portcullis_domain::text::Text;

use super::equipment::{Equipment, Route, country_of};
use super::goods::{Goods, Placement};
use super::header::Header;
use super::notes::Notes;
use super::ports::Itinerary;
use super::segment::{NAME_MAX, Segment, cut};
use crate::error::ReadError;
use crate::interchange::{Action, MessageType, SkipReason};
use crate::limits::Budget;

/// What a goods item or party takes of the budget besides its text, in bytes.
const ENTRY_BYTES: usize = 160;

/// The group that the next segment belongs to.
#[derive(Debug, Default, Clone, Copy, PartialEq, Eq)]
enum Group {
    #[default]
    Header,
    Equipment(usize),
    Consignment,
    Goods,
}

/// The goods of one bill of lading.
#[derive(Debug, Default)]
struct Consignment {
    parties: Vec<Party>,
    /// The consignment whose parties apply if this one names none.
    master: Option<usize>,
    route: Route,
    itinerary: Itinerary,
    origin: Text,
    /// The equipment that it names for all its goods.
    equipment: BTreeSet<usize>,
    goods: Vec<Goods>,
}

/// What is in one container.
#[derive(Debug, Default)]
struct Load {
    goods: Vec<GoodsItem>,
    consignments: BTreeSet<usize>,
}

#[derive(Debug, Default)]
pub(super) struct Cuscar {
    group: Group,
    equipment: Vec<Equipment>,
    by_number: HashMap<String, usize>,
    /// Parties of the whole message, such as the carrier.
    parties: Vec<Party>,
    consignments: Vec<Consignment>,
}

/// By code list 3035. Notify parties count as agents, so that watch lists see them.
fn role_of(qualifier: &str) -> Option<PartyRole> {
    Some(match qualifier {
        "CN" | "IM" | "BY" | "UC" => PartyRole::Importer,
        "CZ" | "EX" | "OS" | "SH" | "SE" | "SU" => PartyRole::Exporter,
        "DT" => PartyRole::Declarant,
        "AG" | "CB" | "CG" | "FW" | "NI" | "N1" | "N2" => PartyRole::Agent,
        "CA" => PartyRole::Carrier,
        _ => return None,
    })
}

fn value_of(party: &Party) -> &str {
    match &party.identity {
        Personal::Open { value, .. } => value,
        Personal::Sealed(_) => "",
    }
}

/// The identifier comes first and stands for the trader. Watch lists mostly have the name only.
fn add_party(nad: &Segment<'_>, parties: &mut Vec<Party>, salt: &mut dyn FnMut() -> [u8; 16]) {
    let Some(role) = role_of(nad.qualifier()) else { return };
    for value in [nad.get(1, 0), &nad.name()] {
        if !value.is_empty() {
            let value = cut(value, NAME_MAX).to_owned();
            let identity = Personal::Open { salt: salt(), value };
            parties.push(Party { role, identity });
        }
    }
}

impl Cuscar {
    pub(super) fn take(
        &mut self,
        segment: &Segment<'_>,
        header: &mut Header<'_>,
        budget: &mut Budget,
        salt: &mut dyn FnMut() -> [u8; 16],
    ) -> Result<(), ReadError> {
        let in_consignment = !self.consignments.is_empty();
        if segment.tag() == "LOC" {
            match self.group {
                Group::Header => {}
                Group::Equipment(index) => self.equipment[index].itinerary.take(segment, header.ports),
                // One goods item's port of discharge says nothing about the others.
                Group::Goods if !header.ports.is_here(&segment.place()) => {}
                Group::Consignment | Group::Goods => self.consignment().itinerary.take(segment, header.ports),
            }
        }
        match (segment.tag(), segment.qualifier()) {
            ("EQD", _) => {
                let index = self.named(segment.get(1, 0), segment, budget)?;
                self.equipment[index].take(segment, MessageType::Cuscar);
                if in_consignment {
                    self.consignment().equipment.insert(index);
                }
                self.group = Group::Equipment(index);
            }
            ("CNI", _) => self.begin(None, header, budget)?,
            // Under one CNI, each further bill of lading begins with its reference.
            ("RFF", "BM" | "BH" | "MB") if self.group == Group::Goods => {
                let last = self.consignments.len() - 1;
                let master = match self.consignment() {
                    unnamed if unnamed.parties.is_empty() => unnamed.master,
                    _ => Some(last),
                };
                self.begin(master, header, budget)?;
            }
            ("RFF", "AAQ" | "EQ") if in_consignment && !segment.get(0, 1).is_empty() => {
                self.place(segment.get(0, 1), None, segment, budget)?;
            }
            ("GID", _) => {
                if !in_consignment {
                    self.begin(None, header, budget)?;
                }
                budget.goods.add(1)?;
                let consignment = self.consignment();
                consignment.goods.push(Goods::new(segment, consignment.origin.clone()));
                self.group = Group::Goods;
            }
            ("SGP", number) if in_consignment && !number.is_empty() => {
                self.place(number, segment.get(1, 0).parse().ok(), segment, budget)?;
            }
            // A national profile without EQD.
            ("FTX", "TRA") if self.group == Group::Goods && is_container_number(segment.get(3, 0)) => {
                header.notes.add(
                    FindingCode::ElementMisplaced,
                    "FTX",
                    "a container number stands in free text",
                );
                self.place(segment.get(3, 0), None, segment, budget)?;
            }
            ("NAD", _) if in_consignment => add_party(segment, &mut self.consignment().parties, salt),
            ("NAD", _) => add_party(segment, &mut self.parties, salt),
            (tag, qualifier) => match self.group {
                Group::Header => header.take(segment),
                Group::Equipment(index) => self.equipment[index].take(segment, MessageType::Cuscar),
                Group::Consignment if (tag, qualifier) == ("LOC", "27") => {
                    self.consignment().origin = country_of(&segment.place()).unwrap_or_default();
                }
                Group::Consignment if tag == "LOC" => self.consignment().route.take(segment),
                Group::Consignment => {}
                Group::Goods => {
                    if let Some(goods) = self.consignment().goods.last_mut() {
                        goods.take(segment, &mut header.notes);
                    }
                }
            },
        }
        Ok(())
    }

    fn consignment(&mut self) -> &mut Consignment {
        self.consignments
            .last_mut()
            .expect("its segments are taken only after one has begun")
    }

    fn begin(&mut self, master: Option<usize>, header: &Header<'_>, budget: &mut Budget) -> Result<(), ReadError> {
        budget.manifest_bytes.add(ENTRY_BYTES)?;
        let route = master
            .map_or(&header.route, |master| &self.consignments[master].route)
            .clone();
        self.consignments.push(Consignment {
            master,
            route,
            ..Consignment::default()
        });
        self.group = Group::Consignment;
        Ok(())
    }

    /// The index of the equipment with this number, which is added if it is new.
    fn named(&mut self, written: &str, segment: &Segment<'_>, budget: &mut Budget) -> Result<usize, ReadError> {
        let written = cut(written, 35);
        let number = EquipmentId::new(written).map_or_else(|_| written.to_owned(), |id| id.to_string());
        if let Some(index) = self.by_number.get(&number).filter(|_| !number.is_empty()) {
            return Ok(*index);
        }
        budget.containers.add(1)?;
        let mut equipment = Equipment::default();
        (equipment.segment, equipment.written) = (segment.position, written.to_owned());
        self.by_number.insert(number, self.equipment.len());
        self.equipment.push(equipment);
        Ok(self.equipment.len() - 1)
    }

    /// Puts the current goods item, or else the whole consignment, into a container.
    fn place(
        &mut self,
        written: &str,
        packages: Option<u32>,
        segment: &Segment<'_>,
        budget: &mut Budget,
    ) -> Result<(), ReadError> {
        let index = self.named(written, segment, budget)?;
        let equipment = &mut self.equipment[index];
        if equipment.segment == segment.position {
            equipment.notes.add(
                FindingCode::ElementMissing,
                "EQD",
                "goods name the container, but no EQD describes it",
            );
        }
        if !matches!(equipment.qualifier.as_str(), "BB" | "CH") {
            equipment.qualifier.clear();
        }
        let in_goods = self.group == Group::Goods;
        let consignment = self.consignment();
        match consignment.goods.last_mut().filter(|_| in_goods) {
            Some(goods)
                if goods.placements.last().is_some_and(|last| last.equipment == index) && packages.is_none() => {}
            Some(goods) => goods.place(Placement {
                equipment: index,
                packages,
                ..Placement::default()
            }),
            None => {
                consignment.equipment.insert(index);
            }
        }
        Ok(())
    }

    /// Distributes the goods. Goods that name no container are given to one only where no other reading is possible.
    fn loads(&mut self, notes: &mut Notes, budget: &mut Budget) -> Result<Vec<Load>, ReadError> {
        let is_placed =
            |one: &Consignment| !one.equipment.is_empty() || one.goods.iter().any(|goods| !goods.placements.is_empty());
        if !self.consignments.iter().any(is_placed) {
            let is_full = |index: &usize| !self.equipment[*index].empty && self.equipment[*index].id().is_ok();
            let full: BTreeSet<usize> = (0..self.equipment.len()).filter(is_full).collect();
            if self.equipment.len() == 1 || self.consignments.len() == 1 {
                self.consignments
                    .iter_mut()
                    .for_each(|one| one.equipment.clone_from(&full));
            }
        }
        let mut loads: Vec<Load> = self.equipment.iter().map(|_| Load::default()).collect();
        for (number, consignment) in self.consignments.iter().enumerate() {
            let mut default = Vec::new();
            for index in &consignment.equipment {
                loads[*index].consignments.insert(number);
                default.push(Placement {
                    equipment: *index,
                    ..Placement::default()
                });
            }
            for goods in &consignment.goods {
                let placements = if goods.placements.is_empty() {
                    &default
                } else {
                    &goods.placements
                };
                if placements.is_empty() && !loads.is_empty() {
                    notes.add(
                        FindingCode::ElementUnused,
                        "GID",
                        "a goods item is in no container (SGP) and was ignored",
                    );
                }
                for placement in placements {
                    let item = goods.share(*placement, placements.len());
                    let copies = 1 + goods.more_dangerous.len();
                    budget
                        .manifest_bytes
                        .add(copies * (ENTRY_BYTES + item.description.len()))?;
                    if item.gross_mass_g.is_none() && goods.item.gross_mass_g.is_some() {
                        let detail = format!(
                            "{} containers share a goods item; its mass was ignored",
                            placements.len()
                        );
                        self.equipment[placement.equipment]
                            .notes
                            .add(FindingCode::SharedManifest, "SGP", detail);
                    }
                    let load = &mut loads[placement.equipment];
                    load.consignments.insert(number);
                    // An item has one UN number. Its mass is counted with the first.
                    let further = goods.more_dangerous.iter().map(|number| GoodsItem {
                        dangerous_goods: Some(*number),
                        gross_mass_g: item.gross_mass_g.map(|_| 0),
                        net_mass_g: None,
                        packages: None,
                        amount: None,
                        ..item.clone()
                    });
                    load.goods.push(item.clone());
                    load.goods.extend(further);
                }
            }
        }
        Ok(loads)
    }

    /// Each party once, in the order of roles.
    fn parties_of(&self, load: &Load, notes: &mut Notes, budget: &mut Budget) -> Result<Vec<Party>, ReadError> {
        let of_consignments = load.consignments.iter().flat_map(|number| {
            let consignment = &self.consignments[*number];
            let master = consignment.master.filter(|_| consignment.parties.is_empty());
            &master.map_or(consignment, |master| &self.consignments[master]).parties
        });
        let (mut parties, mut seen) = (Vec::new(), BTreeSet::new());
        for party in of_consignments.chain(&self.parties) {
            budget.manifest_bytes.add(ENTRY_BYTES + value_of(party).len())?;
            if seen.insert((party.role, value_of(party))) {
                parties.push(party.clone());
            }
        }
        parties.sort_by_key(|party| party.role);
        if parties.len() > PARTIES_MAX {
            let detail = format!(
                "only {PARTIES_MAX} of {} names and identifiers are kept and screened",
                parties.len()
            );
            notes.add(FindingCode::ElementUnused, "NAD", detail);
            parties.truncate(PARTIES_MAX);
        }
        Ok(parties)
    }

    /// The itinerary of each consignment in a container, and the container's own if it may add to them.
    fn itineraries(&self, equipment: &Equipment, load: &Load, header: &Header<'_>) -> Vec<Itinerary> {
        let outer = equipment.itinerary.within(&header.itinerary);
        let mut itineraries = Vec::new();
        for consignment in load.consignments.iter().map(|number| &self.consignments[*number]) {
            let master = consignment.master.map(|master| &self.consignments[master].itinerary);
            // An earlier bill under the same CNI can keep a consignment here, but not send it on.
            let master = master.map(|master| master.within(&outer));
            let master = master.filter(|master| master.other_port().is_none());
            itineraries.push(consignment.itinerary.within(master.as_ref().unwrap_or(&outer)));
        }
        if itineraries.is_empty() || equipment.itinerary.names_this_port() {
            itineraries.push(outer);
        }
        itineraries
    }

    pub(super) fn finish(
        mut self,
        header: &mut Header<'_>,
        digest: Digest,
        budget: &mut Budget,
    ) -> Result<(), ReadError> {
        let loads = self.loads(&mut header.notes, budget)?;
        let document = header.document(digest);
        for (mut equipment, mut load) in std::mem::take(&mut self.equipment).into_iter().zip(loads) {
            let itineraries = self.itineraries(&equipment, &load, header);
            let other_ports: Option<Vec<&str>> = itineraries.iter().map(Itinerary::other_port).collect();
            if let Some([port, ..]) = other_ports.as_deref() {
                let reason = SkipReason::OtherPort((*port).to_owned());
                header.message.skipped.push(equipment.skipped(reason));
                continue;
            }
            let arrival = header
                .arrival()
                .filter(|_| !itineraries.iter().any(Itinerary::is_export));
            let parties = self.parties_of(&load, &mut equipment.notes, budget)?;
            for (item, sequence) in load.goods.iter_mut().zip(1..) {
                item.sequence = sequence;
            }
            let routes = load.consignments.iter().map(|number| &self.consignments[*number].route);
            let dispatch_country = routes
                .chain([&equipment.route, &header.route])
                .find_map(Route::dispatch_country);
            let read = equipment.id().and_then(|id| {
                if header.retracts() {
                    return Ok((id, Action::Cancel));
                }
                let mut manifest = equipment.manifest(&document, load.goods)?;
                manifest.parties = parties;
                manifest.dispatch_country = dispatch_country.unwrap_or_default();
                Ok((id, Action::Declare(manifest)))
            });
            match read {
                Ok((id, action)) => header.message.items.push(equipment.into_item(id, action, arrival)),
                Err(reason) => header.message.skipped.push(equipment.skipped(reason)),
            }
        }
        Ok(())
    }
}

fn is_container_number(text: &str) -> bool {
    EquipmentId::new(text).is_ok_and(|id| id.as_str().len() == 11 && Iso6346::of(id.as_str()) != Iso6346::Other)
}
