//! CUSCAR: equipment, then consignments with their parties and goods, which SGP places in the equipment.

use std::collections::{BTreeSet, HashMap};

use portcullis_documents::unread;
use portcullis_domain::equipment::{EquipmentId, Iso6346};
use portcullis_domain::finding::{Finding, FindingCode};
use portcullis_domain::id::Digest;
use portcullis_domain::manifest::{GoodsItem, Party, PartyRole};
use portcullis_domain::routing::Direction;
use portcullis_domain::text::Text;

use super::equipment::Equipment;
use super::goods::{Goods, Placement};
use super::header::Header;
use super::notes::{Notes, Shared};
use super::parties::{self, Parties, Salt, role_of};
use super::ports::Itinerary;
use super::routing::{Bills, Route, country_of, routing, take_bill};
use super::segment::{Segment, cut};
use crate::error::ReadError;
use crate::interchange::{Action, MessageType, SkipReason};
use crate::limits::{Budget, ENTRY_BYTES};

/// The number in CNI stands in for a missing bill of lading from this length on. Shorter ones count the consignments.
const CNI_BILL_MIN: usize = 6;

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
    /// The parties that stand before a bill's reference, with its qualifier. They apply to each further bill of that kind.
    common: Option<(String, Vec<Party>)>,
    route: Route,
    itinerary: Itinerary,
    origin: Text,
    /// The equipment that it names for all its goods.
    equipment: BTreeSet<usize>,
    goods: Vec<Goods>,
    /// The masses that it states for all its goods.
    total: Goods,
    /// Further bills follow under its CNI, and its total may include them.
    is_continued: bool,
    bills: Bills,
    /// The document number of CNI.
    number: String,
    /// Remarks and contacts.
    remarks: Vec<Party>,
    notes: Notes,
}

impl Consignment {
    fn names_traders(&self) -> bool {
        self.parties.iter().any(|party| party.role != PartyRole::Other)
    }

    /// Gives its total to its only goods item. A total that the items do not repeat within 1 % is reported.
    fn settle_total(&mut self) {
        let total = &self.total.item;
        let mass = |goods: &Goods| {
            let placed = goods.placements.iter().filter_map(|one| one.gross_mass_g);
            goods.item.gross_mass_g.or(placed.reduce(u64::saturating_add))
        };
        if let ([only], false) = (&mut self.goods[..], self.is_continued) {
            only.item.gross_mass_g = only
                .item
                .gross_mass_g
                .or(total.gross_mass_g.filter(|_| mass(only).is_none()));
            only.item.net_mass_g = only.item.net_mass_g.or(total.net_mass_g);
        }
        let sum = self.goods.iter().filter_map(mass).fold(0, u64::saturating_add);
        if total
            .gross_mass_g
            .is_some_and(|total| total.abs_diff(sum) > total / 100)
        {
            let detail = "the gross mass of a consignment is not the sum of its goods items, and was not used";
            self.notes.add(FindingCode::ElementUnused, "MEA", detail);
        }
    }

    fn is_placed(&self) -> bool {
        !self.equipment.is_empty() || self.goods.iter().any(|goods| !goods.placements.is_empty())
    }
}

/// What is in one container.
#[derive(Debug, Default)]
struct Load {
    goods: Vec<GoodsItem>,
    consignments: BTreeSet<usize>,
    /// The positions of its goods items: consignment and item.
    items: Vec<(usize, usize)>,
}

#[derive(Debug, Default)]
pub(super) struct Cuscar {
    group: Group,
    equipment: Vec<Equipment>,
    by_number: HashMap<String, usize>,
    /// Parties of the whole message, such as the carrier.
    parties: Vec<Party>,
    consignments: Vec<Consignment>,
    /// The numbers of containers and of consignments according to CNT before the first consignment.
    stated: [Option<usize>; 2],
    cni_count: usize,
}

fn unplaced() -> Finding {
    let detail = "a goods item names no container (SGP), may be in this one, and was not screened; read the original";
    Finding::new(FindingCode::TextUnread, "GID", detail)
}

/// Gives a container the notes of a group that it is in.
fn share(shared: &Shared, notes: &mut Notes, budget: &mut Budget) -> Result<(), ReadError> {
    for aside in &shared.asides {
        budget.manifest_bytes.add(ENTRY_BYTES + aside.value.len())?;
        notes.add_aside(aside.clone());
    }
    notes.extend(shared.findings.iter().cloned());
    budget.manifest_bytes.add(shared.findings.len() * ENTRY_BYTES)
}

impl Cuscar {
    pub(super) fn take(
        &mut self,
        segment: &Segment<'_>,
        header: &mut Header<'_>,
        budget: &mut Budget,
        salt: Salt<'_>,
    ) -> Result<(), ReadError> {
        self.take_values(segment, header, budget)?;
        let (group, is_nad) = (self.group, segment.tag() == "NAD");
        let (list, notes) = match (group, self.consignments.last_mut()) {
            // A party after the last EQD may be meant for all of them.
            (_, None) if is_nad => (&mut self.parties, &mut header.notes),
            (_, Some(consignment)) if is_nad => (&mut consignment.parties, &mut consignment.notes),
            (Group::Equipment(index), _) => {
                let equipment = &mut self.equipment[index];
                (&mut equipment.parties, &mut equipment.notes)
            }
            (Group::Header, _) | (_, None) => (&mut self.parties, &mut header.notes),
            (_, Some(consignment)) => match consignment.goods.last_mut() {
                Some(goods) => (&mut goods.remarks, &mut goods.notes),
                None => (&mut consignment.remarks, &mut consignment.notes),
            },
        };
        let mut parties = Parties { list, notes, salt };
        match segment.tag() {
            "NAD" => parties.nad(segment, role_of(segment.qualifier())),
            "TDT" => parties.component(segment, (4, 3), PartyRole::Carrier),
            "FTX" if names_container(segment) && group == Group::Goods => {}
            _ => _ = parties.remark(segment),
        }
        notes.account(segment);
        Ok(())
    }

    /// Takes everything but parties, and moves on to the group that the segment begins.
    fn take_values(
        &mut self,
        segment: &Segment<'_>,
        header: &mut Header<'_>,
        budget: &mut Budget,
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
                self.equipment[index].take(segment, MessageType::Cuscar, header.ports);
                if in_consignment {
                    self.consignment().equipment.insert(index);
                }
                self.group = Group::Equipment(index);
            }
            ("CNT", kind @ ("16" | "10")) if !in_consignment => {
                segment.keep(
                    &mut self.stated[usize::from(kind == "10")],
                    segment.get(0, 1).parse().ok(),
                );
            }
            ("CNI", _) => {
                self.cni_count += 1;
                self.begin(None, header, budget)?;
                segment.code(1, 0).clone_into(&mut self.consignment().number);
            }
            // Under one CNI, each further bill of lading begins with its reference.
            ("RFF", kind @ ("BM" | "BH" | "MB")) if self.group == Group::Goods => {
                let last = self.consignments.len() - 1;
                self.consignment().is_continued = true;
                let master = match self.consignment() {
                    unnamed if !unnamed.names_traders() => unnamed.master,
                    _ => Some(last),
                };
                let mut bills = if kind == "MB" {
                    Bills::default()
                } else {
                    self.consignment().bills.masters(kind == "BH")
                };
                budget.manifest_bytes.add(bills.len() * ENTRY_BYTES)?;
                take_bill(segment, &mut bills);
                let common = self.consignment().common.clone().filter(|(of, _)| of == kind);
                for party in common.iter().flat_map(|(_, parties)| parties) {
                    budget
                        .manifest_bytes
                        .add(ENTRY_BYTES + parties::value_of(party).len())?;
                }
                self.begin(master, header, budget)?;
                self.consignment().common = common;
                self.consignment().bills = bills;
            }
            ("RFF", kind @ ("BM" | "BH" | "MB")) if self.group == Group::Consignment => {
                let consignment = self.consignment();
                take_bill(segment, &mut consignment.bills);
                if consignment.common.is_none() && !consignment.parties.is_empty() {
                    consignment.common = Some((kind.to_owned(), consignment.parties.clone()));
                }
            }
            ("RFF", "AAQ" | "EQ") if in_consignment && !segment.get(0, 1).is_empty() => {
                self.place(segment.text(0, 1, 35), None, segment, budget)?;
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
                self.place(segment.text(0, 0, 35), segment.get(1, 0).parse().ok(), segment, budget)?;
            }
            // A national profile without EQD.
            ("FTX", _) if self.group == Group::Goods && names_container(segment) => {
                header.notes.add(
                    FindingCode::ElementMisplaced,
                    "FTX",
                    "a container number stands in free text",
                );
                self.place(segment.text(3, 0, 35), None, segment, budget)?;
            }
            ("SGP", _) => segment.leave_unused(),
            ("TDT", "20") if self.group != Group::Header => segment.leave_unused(),
            (tag, qualifier) => match self.group {
                Group::Header => header.take(segment),
                Group::Equipment(index) => self.equipment[index].take(segment, MessageType::Cuscar, header.ports),
                Group::Consignment if (tag, qualifier) == ("LOC", "27") => {
                    self.consignment().origin = country_of(&segment.place()).unwrap_or_default();
                }
                Group::Consignment if tag == "LOC" => self.consignment().route.take(segment, header.ports),
                Group::Consignment if tag == "MEA" => self.consignment().total.take(segment, &mut header.notes),
                Group::Consignment => take_bill(segment, &mut self.consignment().bills),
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
            .inherited();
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
        if !self.consignments.iter().any(Consignment::is_placed) {
            let is_full = |index: &usize| !self.equipment[*index].empty && self.equipment[*index].id().is_ok();
            let full: BTreeSet<usize> = (0..self.equipment.len()).filter(is_full).collect();
            if self.equipment.len() == 1 || self.consignments.len() == 1 {
                self.consignments
                    .iter_mut()
                    .for_each(|one| one.equipment.clone_from(&full));
            }
        }
        let mut loads: Vec<Load> = self.equipment.iter().map(|_| Load::default()).collect();
        let mut has_unplaced = false;
        for (number, consignment) in self.consignments.iter_mut().enumerate() {
            consignment.settle_total();
            let is_placed = consignment.is_placed();
            if !is_placed && consignment.goods.is_empty() {
                // It may be the master bill of those that follow.
                self.parties.append(&mut consignment.parties);
                self.parties.append(&mut consignment.remarks);
                share(&consignment.notes.take_shared(), notes, budget)?;
            }
            if consignment.bills.len() == 0 && consignment.number.len() >= CNI_BILL_MIN {
                consignment.bills.plain.extend(unread::bill(&consignment.number, false));
            }
            let mut default = Vec::new();
            for index in &consignment.equipment {
                loads[*index].consignments.insert(number);
                default.push(Placement {
                    equipment: *index,
                    ..Placement::default()
                });
            }
            for (position, goods) in consignment.goods.iter_mut().enumerate() {
                let shared = goods.notes.take_shared();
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
                    has_unplaced = true;
                    consignment.notes.extend(is_placed.then(unplaced));
                }
                for placement in placements {
                    share(&shared, &mut self.equipment[placement.equipment].notes, budget)?;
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
                    load.items.push((number, position));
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
        let of_consignments = self.consignments.iter_mut().map(|one| one.notes.take_shared());
        let of_consignments = Vec::from_iter(of_consignments);
        for (equipment, load) in self.equipment.iter_mut().zip(&loads) {
            for number in &load.consignments {
                let consignment = &self.consignments[*number];
                let master = consignment
                    .master
                    .filter(|master| !consignment.names_traders() && !load.consignments.contains(master));
                for number in master.iter().chain([number]) {
                    share(&of_consignments[*number], &mut equipment.notes, budget)?;
                }
            }
            // Beside containers that all have their goods, a consignment without one is break bulk.
            equipment
                .notes
                .extend((has_unplaced && load.goods.is_empty() && !equipment.empty).then(unplaced));
        }
        Ok(loads)
    }

    fn parties_of(&self, equipment: &mut Equipment, load: &Load, budget: &mut Budget) -> Result<Vec<Party>, ReadError> {
        let of_consignments = load.consignments.iter().flat_map(|number| {
            let consignment = &self.consignments[*number];
            let master = consignment.master.filter(|_| !consignment.names_traders());
            let of_master = master.into_iter().flat_map(|master| &self.consignments[master].parties);
            let common = consignment.common.iter().flat_map(|(_, parties)| parties);
            of_master
                .chain(&consignment.parties)
                .chain(common)
                .chain(&consignment.remarks)
        });
        let of_goods = load
            .items
            .iter()
            .flat_map(|(number, position)| &self.consignments[*number].goods[*position].remarks);
        let all = of_consignments
            .chain(&self.parties)
            .chain(&equipment.parties)
            .chain(of_goods);
        parties::combined(all, &mut equipment.notes, budget)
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
        header.check_count("containers", self.stated[0], self.equipment.len());
        header.check_count("consignments", self.stated[1], self.cni_count);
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
            equipment.itinerary = Itinerary::of_all(&itineraries);
            let consignments = load.consignments.iter().map(|number| &self.consignments[*number]);
            let groups = Vec::from_iter(consignments.map(|one| (&one.route, &one.bills)));
            let bills = header.bills.len() + groups.iter().map(|(_, bills)| bills.len()).sum::<usize>();
            budget.manifest_bytes.add(bills * ENTRY_BYTES)?;
            let routing = routing(&mut equipment, &groups, header, None);
            let leaves = routing.direction == Some(Direction::Export) || equipment.itinerary.is_export();
            let arrival = header.arrival().filter(|_| !leaves);
            let parties = self.parties_of(&mut equipment, &load, budget)?;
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
                let mut manifest = equipment.manifest(&document, load.goods, routing)?;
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

/// Whether FTX holds a container number and nothing else.
fn names_container(ftx: &Segment<'_>) -> bool {
    let is_number = |id: EquipmentId| id.as_str().len() == 11 && Iso6346::of(id.as_str()) != Iso6346::Other;
    ftx.qualifier() == "TRA" && ftx.lines(3).count() == 1 && EquipmentId::new(ftx.peek(3, 0)).is_ok_and(is_number)
}
