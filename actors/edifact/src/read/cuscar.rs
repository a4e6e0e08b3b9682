//! Parses CUSCAR cargo manifests. A message lists equipment, then consignments with their parties and goods. SGP
//! segments assign the goods to the equipment.

pub(super) mod structured;

use std::collections::{BTreeMap, BTreeSet, HashMap};

use portcullis_documents::unread;
use portcullis_domain::equipment::{EquipmentId, Iso6346};
use portcullis_domain::finding::{Finding, FindingCode};
use portcullis_domain::id::Digest;
use portcullis_domain::manifest::{GoodsItem, Party, PartyRole};
use portcullis_domain::routing::{Bill, BillNo, Direction};
use portcullis_domain::text::Text;

use super::equipment::Equipment;
use super::goods::{Goods, Placement};
use super::header::Header;
use super::notes::Notes;
use super::parties::{self, Parties, Salt, role_of};
use super::ports::Itinerary;
use super::references::References;
use super::routing::{BILL_MIN, Bills, Route, country_of, routing, take_bill};
use super::segment::{Segment, cut};
use crate::error::ReadError;
use crate::interchange::{Action, Function, Item, MessageType, SkipReason};
use crate::limits::{Budget, ENTRY_BYTES};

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
    /// Index of the consignment to inherit parties from if this consignment has no traders.
    master: Option<usize>,
    /// A bill reference's qualifier and the parties that precede it. They also apply to later bills with that
    /// qualifier.
    common: Option<(String, Vec<Party>)>,
    route: Route,
    itinerary: Itinerary,
    origin: Text,
    /// Indices of the equipment listed for the consignment as a whole.
    equipment: BTreeSet<usize>,
    goods: Vec<Goods>,
    /// The number of goods items that list a container.
    placed_items: usize,
    /// The stated total masses of the consignment.
    total: Goods,
    /// More bills follow under the same CNI, so `total` may include their goods.
    is_continued: bool,
    bills: Bills,
    /// The document number of CNI.
    document: Option<Bill>,
    /// The consignment follows another bill under the same CNI.
    continues: bool,
    /// Segment position of the first bill with each qualifier. References before that position also apply to later
    /// bills with the qualifier.
    first_bills: BTreeMap<Text, usize>,
    /// Remarks and contacts.
    remarks: Vec<Party>,
    notes: Notes,
}

impl Consignment {
    fn names_traders(&self) -> bool {
        self.parties.iter().any(|party| party.role != PartyRole::Other)
    }

    /// Fills in a sole goods item's masses from the total. Adds a finding if the total differs from the sum of the
    /// items by more than 1%.
    fn settle_total(&mut self) {
        self.notes.extend(std::mem::take(&mut self.total.notes).finish());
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

    fn is_trailing(&self) -> bool {
        self.continues && self.goods.is_empty() && !self.is_placed()
    }

    fn places_all_goods(&self) -> bool {
        !self.goods.is_empty() && self.placed_items == self.goods.len()
    }

    fn is_placed(&self) -> bool {
        !self.equipment.is_empty() || self.goods.iter().any(|goods| !goods.placements.is_empty())
    }
}

/// The contents of one container.
#[derive(Debug, Default)]
struct Load {
    goods: Vec<GoodsItem>,
    /// The bill of lading for each entry in `goods`.
    bills: Vec<Option<BillNo>>,
    consignments: BTreeSet<usize>,
    /// The source goods items, as (consignment index, item index).
    items: Vec<(usize, usize)>,
}

#[derive(Debug, Default)]
pub(super) struct Cuscar {
    group: Group,
    equipment: Vec<Equipment>,
    by_number: HashMap<String, usize>,
    /// Equipment with no EQD so far. Maps its index to the number of consignments at its first mention.
    undescribed: BTreeMap<usize, usize>,
    /// Parties of the whole message, such as the carrier.
    parties: Vec<Party>,
    consignments: Vec<Consignment>,
    /// The container and consignment counts from the CNT segments before the first consignment.
    stated: [Option<usize>; 2],
    cni_count: usize,
}

fn unplaced() -> Finding {
    let detail = "a goods item names no container (SGP), may be in this one, and was not screened; read the original";
    Finding::new(FindingCode::TextUnread, "GID", detail)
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
        if let (true, Group::Equipment(index), Some(consignment)) = (is_nad, group, self.consignments.last_mut()) {
            // The party has to be screened with the container that it follows.
            consignment.equipment.insert(index);
        }
        let (list, notes) = match (group, self.consignments.last_mut()) {
            // A party after the last EQD may apply to all containers.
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

    /// Processes everything except parties, and switches group if the segment starts a new one.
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
                // One goods item's foreign port of discharge does not apply to the other items.
                Group::Goods if !header.ports.is_here(&segment.place()) => {}
                Group::Consignment | Group::Goods => self.consignment().itinerary.take(segment, header.ports),
            }
        }
        match (segment.tag(), segment.qualifier()) {
            ("EQD", _) => {
                let index = self.named(segment.get(1, 0), segment, budget)?;
                self.equipment[index].take(segment, MessageType::Cuscar, header.ports);
                let named_in = self.undescribed.remove(&index);
                if named_in.is_some() {
                    self.mark_laden(index);
                }
                // An EQD at the end of the message may describe the container of an earlier consignment.
                let is_of_earlier = named_in.is_some_and(|count| count < self.consignments.len())
                    && self.consignment().places_all_goods();
                if in_consignment && !is_of_earlier {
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
                let number = segment.code(1, 0);
                let counts = number.len() < BILL_MIN || number.parse() == Ok(self.cni_count);
                self.consignment().document = unread::bill(number, false).filter(|_| !counts);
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
                let earlier = self.consignment();
                // If the CNI number just repeats the first bill, it is not a master bill for the next consignment.
                let document = earlier
                    .document
                    .clone()
                    .filter(|bill| kind != "MB" && !earlier.bills.contains(&bill.number));
                let mut first_bills = earlier.first_bills.clone();
                let first = *first_bills.entry(kind.into()).or_insert(segment.position);
                first_bills.retain(|_, position| *position <= first);
                let references = earlier.notes.references.before(first);
                self.begin(master, header, budget)?;
                let next = self.consignment();
                (next.common, next.bills, next.document) = (common, bills, document);
                (next.continues, next.first_bills) = (true, first_bills);
                next.notes.share_references(&references, budget)?;
            }
            ("RFF", kind @ ("BM" | "BH" | "MB")) if self.group == Group::Consignment => {
                let consignment = self.consignment();
                take_bill(segment, &mut consignment.bills);
                consignment.first_bills.entry(kind.into()).or_insert(segment.position);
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
            // One national profile puts the container number in FTX instead of EQD.
            ("FTX", _) if self.group == Group::Goods && names_container(segment) => {
                header.notes.add(
                    FindingCode::ElementMisplaced,
                    "FTX",
                    "a container number stands in free text",
                );
                self.place(segment.text(3, 0, 35), None, segment, budget)?;
            }
            ("SGP", _) => segment.leave_unused(),
            ("TDT", "20") if header.message.type_name() == "IFCSUM" && header.call(false).is_none() => {
                header.take(segment)
            }
            ("TDT", "20") if self.group != Group::Header => segment.leave_unused(),
            (tag, qualifier) => match self.group {
                Group::Header => header.take(segment),
                Group::Equipment(index) => self.equipment[index].take(segment, MessageType::Cuscar, header.ports),
                Group::Consignment if (tag, qualifier) == ("LOC", "27") => {
                    self.consignment().origin = country_of(&segment.place()).unwrap_or_default();
                }
                Group::Consignment if tag == "LOC" => self.consignment().route.take(segment, header.ports),
                Group::Consignment if tag == "MEA" => self.consignment().total.take(segment),
                Group::Consignment => take_bill(segment, &mut self.consignment().bills),
                Group::Goods => {
                    if let Some(goods) = self.consignment().goods.last_mut() {
                        goods.take(segment);
                    }
                }
            },
        }
        Ok(())
    }

    fn consignment(&mut self) -> &mut Consignment {
        self.consignments
            .last_mut()
            .expect("a consignment is started before its segments are processed")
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

    /// Returns the index of the equipment with this number, adding the equipment if it is new.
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

    /// Equipment with goods in it counts as a container, unless it is break bulk or a chassis.
    fn mark_laden(&mut self, index: usize) {
        let qualifier = &mut self.equipment[index].qualifier;
        if !matches!(qualifier.as_str(), "BB" | "CH") {
            qualifier.clear();
        }
    }

    /// Assigns the current goods item to a container, or the whole consignment if outside a goods group.
    fn place(
        &mut self,
        written: &str,
        packages: Option<u32>,
        segment: &Segment<'_>,
        budget: &mut Budget,
    ) -> Result<(), ReadError> {
        let index = self.named(written, segment, budget)?;
        if self.equipment[index].segment == segment.position {
            self.undescribed.insert(index, self.consignments.len());
        }
        self.mark_laden(index);
        let in_goods = self.group == Group::Goods;
        let consignment = self.consignment();
        match consignment.goods.last_mut().filter(|_| in_goods) {
            Some(goods)
                if goods.placements.last().is_some_and(|last| last.equipment == index) && packages.is_none() => {}
            Some(goods) => {
                consignment.placed_items += usize::from(goods.placements.is_empty());
                goods.place(Placement {
                    equipment: index,
                    packages,
                    ..Placement::default()
                });
            }
            None => {
                consignment.equipment.insert(index);
            }
        }
        Ok(())
    }

    /// Merges each trailing bill, which has neither goods nor containers, into the preceding consignment.
    fn join_trailing_bills(&mut self, budget: &mut Budget) -> Result<(), ReadError> {
        for at in 1..self.consignments.len() {
            if let [earlier, bill] = &mut self.consignments[at - 1..=at]
                && bill.is_trailing()
            {
                earlier.bills.append(std::mem::take(&mut bill.bills));
                earlier
                    .notes
                    .share_references(&std::mem::take(&mut bill.notes.references), budget)?;
            }
        }
        Ok(())
    }

    /// Rejects an amendment that does not identify its containers. Treats a change without goods as an addition, so
    /// that it cannot erase existing goods.
    fn check_amendment(&self, loads: &[Load], header: &mut Header<'_>) {
        if !matches!(
            header.message.function,
            Function::Change | Function::Add | Function::Delete
        ) {
            return;
        }
        let is_lost = |(at, one): (usize, &Consignment)| {
            let may_be_master = one.goods.is_empty() && at + 1 < self.consignments.len() && !header.retracts();
            !(one.is_placed() || one.is_trailing() || may_be_master)
        };
        if (loads.is_empty() && self.consignments.is_empty()) || self.consignments.iter().enumerate().any(is_lost) {
            let why = "a change, addition or deletion must name the containers of each consignment in EQD or SGP";
            header.refuse(header.ambiguous(why.to_owned()));
        }
        let lacks_goods = |(equipment, load): (&Equipment, &Load)| {
            load.goods.is_empty() && !equipment.empty && equipment.id().is_ok()
        };
        let would_erase =
            loads.iter().all(|load| load.goods.is_empty()) || self.equipment.iter().zip(loads).any(lacks_goods);
        if header.message.function == Function::Change && would_erase {
            header.message.function = Function::Add;
        }
    }

    /// Distributes the goods to the containers. Goods that list no container are assigned only if the choice is
    /// unambiguous.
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
        let last_placed = self.consignments.iter().rposition(Consignment::is_placed);
        let (mut of_masters, mut follows_master) = (References::default(), false);
        for (number, consignment) in self.consignments.iter_mut().enumerate() {
            consignment.settle_total();
            let is_placed = consignment.is_placed();
            if !is_placed && consignment.goods.is_empty() {
                // This may be the master bill of the following consignments.
                self.parties.append(&mut consignment.parties);
                self.parties.append(&mut consignment.remarks);
                let shared = consignment.notes.take_shared();
                notes.share_texts(&shared, budget)?;
                if !std::mem::replace(&mut follows_master, true) {
                    of_masters = References::default();
                }
                match last_placed > Some(number) {
                    true => of_masters.extend(&shared.references),
                    false => notes.share_references(&shared.references, budget)?,
                }
            } else if is_placed {
                follows_master = false;
                consignment.notes.share_references(&of_masters, budget)?;
            }
            if let Some(bill) = consignment
                .document
                .take()
                .filter(|bill| !consignment.bills.contains(&bill.number))
            {
                consignment.bills.add_document(bill);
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
                goods.check_placements();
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
                    self.equipment[placement.equipment].notes.share(&shared, budget)?;
                    let item = goods.share(*placement, placements.len());
                    let further = goods.further(&item);
                    let copies = 1 + further.len();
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
                    load.goods.push(item);
                    load.goods.extend(further);
                    load.bills.resize(load.goods.len(), consignment.bills.own().next());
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
                if let Some(master) = master {
                    equipment.notes.share_texts(&of_consignments[master], budget)?;
                }
                equipment.notes.share(&of_consignments[*number], budget)?;
            }
            // Warn only for laden containers without goods. If there are none, the unplaced goods are break bulk.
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

    /// Returns the itinerary of each consignment in a container. Adds the container's own if it has no consignments or
    /// mentions this port.
    fn itineraries(&self, equipment: &Equipment, load: &Load, header: &Header<'_>) -> Vec<Itinerary> {
        let outer = equipment.itinerary.within(&header.itinerary);
        let mut itineraries = Vec::new();
        for consignment in load.consignments.iter().map(|number| &self.consignments[*number]) {
            let master = consignment.master.map(|master| &self.consignments[master].itinerary);
            // Inherit from an earlier bill under the same CNI only if that bill is not bound for another port.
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
        for index in self.undescribed.keys() {
            let detail = "goods name the container, but no EQD describes it";
            self.equipment[*index]
                .notes
                .add(FindingCode::ElementMissing, "EQD", detail);
        }
        // An IFTMCS is the bill itself, and need not repeat its number in RFF.
        if header.message.type_name() == "IFTMCS"
            && header.bills.own().next().is_none()
            && let Some(bill) = unread::bill(header.message.subject(), false)
            && bill.number.as_str().len() >= BILL_MIN
        {
            header.bills.add_document(bill);
        }
        self.join_trailing_bills(budget)?;
        let loads = self.loads(&mut header.notes, budget)?;
        self.check_amendment(&loads, header);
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
            equipment.notes.share_references(&header.notes.references, budget)?;
            let mut deleted = BTreeSet::new();
            if header.message.function == Function::Delete {
                deleted.extend(groups.iter().flat_map(|(_, bills)| bills.own()));
                for outer in [&equipment.bills, &header.bills] {
                    if deleted.is_empty() {
                        deleted.extend(outer.own());
                    }
                }
            }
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
                if manifest.routing.bills.len() > 1 {
                    load.bills.resize(manifest.goods.len(), None);
                    manifest.routing.details.goods_bills = load.bills;
                }
                manifest.parties = parties;
                manifest.dispatch_country = dispatch_country.unwrap_or_default();
                Ok((id, Action::Declare(manifest)))
            });
            match read {
                Ok((id, action)) => header.message.items.push(Item {
                    bills: Vec::from_iter(deleted),
                    ..equipment.into_item(id, action, arrival)
                }),
                Err(reason) => header.message.skipped.push(equipment.skipped(reason)),
            }
        }
        Ok(())
    }
}

/// Returns whether an FTX segment holds only a container number.
pub(super) fn names_container(ftx: &Segment<'_>) -> bool {
    let is_number = |id: EquipmentId| id.as_str().len() == 11 && Iso6346::of(id.as_str()) != Iso6346::Other;
    ftx.qualifier() == "TRA" && ftx.lines(3).count() == 1 && EquipmentId::new(ftx.peek(3, 0)).is_ok_and(is_number)
}
