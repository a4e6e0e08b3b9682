//! Parses CUSCAR cargo manifests. A message lists equipment (EQD segments), then consignments (CNI) with their parties
//! (NAD) and goods items (GID). SGP segments assign the goods to the equipment.
//!
//! IFCSUM has the same groups, and IFTMCS is one consignment that is described in the header. In both, a goods item has
//! references of its own, whereas a reference after a CUSCAR's goods item begins the next bill.
//!
//! An RFF segment names a bill of lading with the qualifier `MB` (master bill), `BH` (house bill) or `BM` (level not
//! stated).

mod distribution;
mod masses;
mod routine_text;
pub(super) mod structured;
mod subgroup;

use std::collections::{BTreeMap, BTreeSet, HashMap};

use portcullis_documents::unread;
use portcullis_domain::detail;
use portcullis_domain::equipment::{EquipmentId, Iso6346};
use portcullis_domain::finding::FindingCode;
use portcullis_domain::id::Digest;
use portcullis_domain::manifest::{GoodsItem, Party, PartyRole};
use portcullis_domain::routing::{Bill, BillNo, Direction};
use portcullis_domain::text::Text;

use self::masses::TotalMasses;
use self::subgroup::{Carriage, Subgroup};
use super::equipment::Equipment;
use super::goods::{Goods, Placement, sum_if_known};
use super::header::Header;
use super::notes::Notes;
use super::parties::{self, PartyCollector, SaltSource, role_of};
use super::ports::Itinerary;
use super::routing::{BILL_LEN_MIN, Bills, Route, build_routing, collect_bills, country_of};
use super::segment::{Segment, truncate_chars};
use crate::error::ReadError;
use crate::interchange::{Action, Item, MessageFunction, MessageType, SkipReason};
use crate::limits::{Budget, ENTRY_OVERHEAD_BYTES};

/// The equipment types (code list 8053) of break bulk, blocks, chassis and pallets.
const UNCONTAINERISED_TYPES: [&str; 13] = [
    "BB", "BL", "CH", "BPN", "BPY", "EFP", "EYP", "FPN", "FPR", "PA", "PBP", "PFP", "SPP",
];

/// The group that the next segment belongs to.
#[derive(Debug, Default, Clone, Copy, PartialEq, Eq)]
enum SegmentGroup {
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
    /// Index of the consignment to inherit parties from if this consignment has no traders (parties with a role other
    /// than `Other`).
    master: Option<usize>,
    /// The qualifier of a bill reference, such as `BH`, and the parties listed before that reference. Those parties
    /// also apply to later bills with the same qualifier.
    common_parties: Option<(String, Vec<Party>)>,
    route: Route,
    itinerary: Itinerary,
    origin: Text,
    /// Indices of the equipment listed for the consignment as a whole.
    equipment: BTreeSet<usize>,
    goods: Vec<Goods>,
    /// The number of goods items that list a container.
    assigned_item_count: usize,
    /// The masses, shares and description that are stated for the consignment as a whole.
    summary: Goods,
    /// The mass of all its goods, which bounds each container whose share is unknown.
    shared_mass_g: Option<u64>,
    /// The stated total follows the bill's reference, and so is not that of the whole CNI.
    total_follows_bill: bool,
    /// The stated total may include the goods of other bills under the same CNI.
    total_spans_bills: bool,
    /// The message does not show which containers hold the goods.
    is_unplaced: bool,
    bills: Bills,
    /// The document number of CNI.
    cni_document: Option<Bill>,
    /// The consignment follows another bill under the same CNI.
    has_previous_bill: bool,
    /// Segment position of the first bill with each qualifier. References before that position also apply to later
    /// bills with the qualifier.
    first_bill_positions: BTreeMap<Text, usize>,
    /// Remarks and contacts.
    remarks: Vec<Party>,
    notes: Notes,
}

impl Consignment {
    fn has_traders(&self) -> bool {
        self.parties.iter().any(|party| party.role != PartyRole::Other)
    }

    /// Adds the CNI's document number to the bills, and puts the goods items' own bills under the master bill.
    fn complete_bills(&mut self) {
        if let Some(bill) = self
            .cni_document
            .take()
            .filter(|bill| !self.bills.contains(&bill.number))
        {
            self.bills.add_cni_bill(bill);
        }
        let Some(master) = self.bills.master.first() else {
            return;
        };
        for goods in self
            .goods
            .iter_mut()
            .filter(|goods| goods.bills.len() > 0 && goods.bills.master.is_empty())
        {
            goods.bills.add_cni_bill(master.clone());
        }
    }

    fn bill_of(&self, goods: &Goods) -> Option<BillNo> {
        goods.bills.most_specific().chain(self.bills.most_specific()).next()
    }

    /// Moves the consignment's description into its only goods item, which is created if necessary.
    fn describe_only_item(&mut self) {
        if self.goods.is_empty() && !self.summary.item.description.is_empty() {
            self.goods.push(Goods::default());
        }
        if let [only] = &mut self.goods[..] {
            only.take_descriptions(&mut self.summary);
        }
    }

    /// Returns the containers that the consignment or any of its goods items names.
    fn containers(&self) -> BTreeSet<usize> {
        let placements = self.goods.iter().flat_map(|goods| &goods.placements);
        placements
            .map(|placement| placement.equipment)
            .chain(self.equipment.iter().copied())
            .collect()
    }

    /// Processes a segment between CNI and the first goods item.
    fn process_segment(&mut self, segment: &Segment<'_>, subgroup: Subgroup, header: &Header<'_>) {
        if subgroup != Subgroup::Placement {
            self.summary.end_placement();
        }
        match (segment.tag(), segment.qualifier()) {
            ("LOC", "27") => self.origin = country_of(&segment.place()).unwrap_or_default(),
            ("LOC", _) => self.route.process_loc(segment, header.ports),
            ("CNT", "7") => {
                if let Some(grams) = segment.total_grams(&mut self.notes) {
                    self.summary.item.gross_mass_g = Some(grams);
                    self.total_follows_bill = !self.first_bill_positions.is_empty();
                }
            }
            ("MEA", _) if matches!(subgroup, Subgroup::TransportShare | Subgroup::OtherLeg { .. }) => {
                self.summary.add_part(segment, false)
            }
            ("MEA" | "FTX" | "GDS", _) => self.summary.process_segment(segment),
            _ => {}
        }
    }

    /// Returns whether this is only a bill number that follows another bill, with no goods or containers of its own.
    fn is_trailing_bill(&self) -> bool {
        self.has_previous_bill && self.goods.is_empty() && !self.has_container()
    }

    fn all_goods_have_containers(&self) -> bool {
        !self.goods.is_empty() && self.assigned_item_count == self.goods.len()
    }

    fn has_container(&self) -> bool {
        !self.equipment.is_empty() || self.goods.iter().any(|goods| !goods.placements.is_empty())
    }
}

/// The contents of one container.
#[derive(Debug, Default)]
struct ContainerLoad {
    goods: Vec<GoodsItem>,
    /// The bill of lading for each entry in `goods`.
    bills: Vec<Option<BillNo>>,
    consignments: BTreeSet<usize>,
    /// The source goods items, as (consignment index, item index).
    items: Vec<(usize, usize)>,
    /// The mass of each consignment that has goods in the container.
    masses_g: Vec<Option<u64>>,
    /// The mass of the consignments without goods items. Beside goods, they may be master bills that repeat them.
    undescribed_g: Option<u64>,
    /// How many of the last `goods` may be in another container instead.
    possible_count: usize,
}

#[derive(Debug, Default)]
pub(super) struct Cuscar {
    group: SegmentGroup,
    subgroup: Subgroup,
    /// The total mass, origin and description in the header.
    summary: Goods,
    equipment: Vec<Equipment>,
    equipment_by_number: HashMap<String, usize>,
    /// Equipment that has been mentioned but has no EQD segment yet. Maps the equipment's index to the number of
    /// consignments that had been started when it was first mentioned.
    awaiting_eqd: BTreeMap<usize, usize>,
    /// Parties of the whole message, such as the carrier.
    parties: Vec<Party>,
    consignments: Vec<Consignment>,
    /// The container and consignment counts from the CNT segments before the first consignment.
    stated_counts: [Option<usize>; 2],
    cni_count: usize,
}

impl Cuscar {
    pub(super) fn process_segment(
        &mut self,
        segment: &Segment<'_>,
        header: &mut Header<'_>,
        budget: &mut Budget,
        salt: SaltSource<'_>,
    ) -> Result<(), ReadError> {
        self.subgroup = self.subgroup.next(segment, self.group, header);
        match self.subgroup.other_stage(segment, header.ports) {
            Some(stage) => self.process_other_leg(segment, stage, header),
            None => self.process_values(segment, header, budget)?,
        }
        let (group, is_nad) = (self.group, segment.tag() == "NAD");
        if let (true, SegmentGroup::Equipment(index), Some(consignment)) = (is_nad, group, self.consignments.last_mut())
        {
            // The party has to be screened with the container that it follows.
            consignment.equipment.insert(index);
        }
        let (list, notes) = match (group, self.consignments.last_mut()) {
            // A party after the last EQD may apply to all containers.
            (_, None) if is_nad => (&mut self.parties, &mut header.notes),
            (_, Some(consignment)) if is_nad => (&mut consignment.parties, &mut consignment.notes),
            (SegmentGroup::Equipment(index), _) => {
                let equipment = &mut self.equipment[index];
                (&mut equipment.parties, &mut equipment.notes)
            }
            (SegmentGroup::Header, _) | (_, None) => (&mut self.parties, &mut header.notes),
            (_, Some(consignment)) => match consignment.goods.last_mut() {
                Some(goods) => (&mut goods.remarks, &mut goods.notes),
                None => (&mut consignment.remarks, &mut consignment.notes),
            },
        };
        let mut parties = PartyCollector { list, notes, salt };
        match segment.tag() {
            "NAD" => parties.add_nad(segment, role_of(segment.qualifier())),
            "TDT" => parties.add_component(segment, (4, 3), PartyRole::Carrier),
            "FTX" if is_container_number_text(segment) && group == SegmentGroup::Goods => {}
            _ => _ = parties.add_remark(segment),
        }
        routine_text::screen(segment, notes);
        notes.record_unused(segment);
        Ok(())
    }

    /// Processes a place of loading or discharge that must not replace that of the sea leg.
    fn process_other_leg(&mut self, loc: &Segment<'_>, stage: Carriage, header: &mut Header<'_>) {
        let (route, itinerary) = match (self.group, self.consignments.last_mut()) {
            (SegmentGroup::Equipment(index), _) => {
                let equipment = &mut self.equipment[index];
                (&mut equipment.route, &mut equipment.itinerary)
            }
            (_, Some(consignment)) => (&mut consignment.route, &mut consignment.itinerary),
            (_, None) => (&mut header.route, &mut header.itinerary),
        };
        itinerary.process_other_leg(loc, header.ports);
        match stage {
            Carriage::Pre => route.process_pre_carriage(loc),
            Carriage::Main => route.fill_gap(loc),
            Carriage::On => {}
        }
    }

    /// Returns whether a bill's reference at this point begins another bill. A goods item's own precedes its SGP.
    fn reference_begins_bill(&self, header: &Header<'_>) -> bool {
        let goods = self
            .consignments
            .last()
            .and_then(|consignment| consignment.goods.last());
        self.group == SegmentGroup::Goods && (!header.is_forwarding() || goods.is_some_and(Goods::has_sgp))
    }

    /// Processes everything except parties, and switches group if the segment starts a new one.
    fn process_values(
        &mut self,
        segment: &Segment<'_>,
        header: &mut Header<'_>,
        budget: &mut Budget,
    ) -> Result<(), ReadError> {
        let (in_consignment, subgroup) = (!self.consignments.is_empty(), self.subgroup);
        if segment.tag() == "LOC" {
            match self.group {
                SegmentGroup::Header => {}
                SegmentGroup::Equipment(index) => self.equipment[index].itinerary.process_loc(segment, header.ports),
                // A foreign port on one goods item must not make the whole consignment count as bound elsewhere.
                SegmentGroup::Goods if !header.ports.is_local(&segment.place()) => {}
                SegmentGroup::Consignment | SegmentGroup::Goods => {
                    self.current_consignment().itinerary.process_loc(segment, header.ports)
                }
            }
        }
        match (segment.tag(), segment.qualifier()) {
            ("EQD", _) => {
                let index = self.find_or_add_equipment(segment.get(1, 0), segment.position, budget)?;
                self.equipment[index].process_segment(segment, MessageType::Cuscar, header.ports);
                let first_mention = self.awaiting_eqd.remove(&index);
                if first_mention.is_some() {
                    self.mark_laden(index);
                }
                // An EQD at the end of the message may describe the container of an earlier consignment.
                let belongs_to_earlier = first_mention.is_some_and(|count| count < self.consignments.len())
                    && self.current_consignment().all_goods_have_containers();
                if in_consignment && !belongs_to_earlier {
                    self.current_consignment().equipment.insert(index);
                }
                self.group = SegmentGroup::Equipment(index);
            }
            ("CNT", kind @ ("16" | "10")) if !in_consignment => {
                segment.set_once(
                    &mut self.stated_counts[usize::from(kind == "10")],
                    segment.get(0, 1).parse().ok(),
                );
            }
            ("CNT", "7") if !in_consignment => {
                segment.set_once(
                    &mut self.summary.item.gross_mass_g,
                    segment.total_grams(&mut self.summary.notes),
                );
            }
            // The total of a further transport document, whose reference is not that of a bill.
            ("CNT", "7") if self.group == SegmentGroup::Goods => {
                self.current_consignment().total_spans_bills = true;
                segment.flag_unused();
            }
            ("CNI", _) => {
                self.cni_count += 1;
                self.begin_consignment(None, header, budget)?;
                let number = segment.code(1, 0);
                let is_sequence_number = number.len() < BILL_LEN_MIN || number.parse() == Ok(self.cni_count);
                self.current_consignment().cni_document =
                    unread::parse_bill(number, false).filter(|_| !is_sequence_number);
            }
            ("RFF", "BM" | "BH" | "MB") if self.reference_begins_bill(header) => {
                self.begin_next_bill(segment, header, budget)?
            }
            ("RFF", kind @ ("BM" | "BH" | "MB")) if self.group == SegmentGroup::Consignment => {
                let consignment = self.current_consignment();
                collect_bills(segment, &mut consignment.bills);
                consignment.total_follows_bill = false;
                consignment
                    .first_bill_positions
                    .entry(kind.into())
                    .or_insert(segment.position);
                if consignment.common_parties.is_none() && !consignment.parties.is_empty() {
                    consignment.common_parties = Some((kind.to_owned(), consignment.parties.clone()));
                }
            }
            ("RFF", "AAQ" | "EQ") if in_consignment && !segment.get(0, 1).is_empty() => {
                self.assign_to_container(segment.text(0, 1, 35), None, segment, budget)?;
            }
            ("GID", _) => {
                if !in_consignment {
                    self.begin_consignment(None, header, budget)?;
                }
                budget.goods.add(1)?;
                let consignment = self.current_consignment();
                consignment.goods.push(Goods::new(segment, consignment.origin.clone()));
                self.group = SegmentGroup::Goods;
            }
            ("SGP", number) if in_consignment && !number.is_empty() => {
                self.assign_to_container(segment.text(0, 0, 35), segment.get(1, 0).parse().ok(), segment, budget)?;
            }
            // One national profile puts the container number in FTX instead of EQD.
            ("FTX", _) if self.group == SegmentGroup::Goods && is_container_number_text(segment) => {
                header.notes.add_finding(
                    FindingCode::ElementMisplaced,
                    "FTX",
                    detail!("edifact-container-in-free-text"),
                );
                self.assign_to_container(segment.text(3, 0, 35), None, segment, budget)?;
            }
            ("SGP", _) => segment.flag_unused(),
            // The authentication group follows the last consignment, and is about the whole message.
            ("AUT", _) => self.group = SegmentGroup::Header,
            ("TDT", "20") if header.message.type_name() == "IFCSUM" && header.vessel_call(false).is_none() => {
                header.process_segment(segment)
            }
            ("TDT", "20") if self.group != SegmentGroup::Header => segment.flag_unused(),
            (tag, qualifier) => match self.group {
                SegmentGroup::Header => {
                    header.process_segment(segment);
                    if matches!((tag, qualifier), ("FTX" | "GDS", _) | ("LOC", "27")) {
                        self.summary.process_segment(segment);
                    }
                }
                SegmentGroup::Equipment(index) => {
                    self.equipment[index].process_segment(segment, MessageType::Cuscar, header.ports)
                }
                SegmentGroup::Consignment => self.current_consignment().process_segment(segment, subgroup, header),
                SegmentGroup::Goods => match self.current_consignment().goods.last_mut() {
                    Some(goods)
                        if tag == "MEA" && matches!(subgroup, Subgroup::Packages | Subgroup::TransportShare) =>
                    {
                        goods.add_part(segment, subgroup == Subgroup::Packages)
                    }
                    Some(goods) => goods.process_segment(segment),
                    None => {}
                },
            },
        }
        Ok(())
    }

    /// Begins a further bill of lading under the same CNI, at its reference.
    fn begin_next_bill(
        &mut self,
        segment: &Segment<'_>,
        header: &Header<'_>,
        budget: &mut Budget,
    ) -> Result<(), ReadError> {
        let kind = segment.qualifier();
        let last = self.consignments.len() - 1;
        self.consignments[last].total_spans_bills |= !self.consignments[last].total_follows_bill;
        let master = match self.current_consignment() {
            current if !current.has_traders() => current.master,
            _ => Some(last),
        };
        let mut bills = if kind == "MB" {
            Bills::default()
        } else {
            self.current_consignment().bills.inherited_masters(kind == "BH")
        };
        budget.manifest_bytes.add(bills.len() * ENTRY_OVERHEAD_BYTES)?;
        collect_bills(segment, &mut bills);
        let common = self
            .current_consignment()
            .common_parties
            .clone()
            .filter(|(common_kind, _)| common_kind == kind);
        for party in common.iter().flat_map(|(_, parties)| parties) {
            budget
                .manifest_bytes
                .add(ENTRY_OVERHEAD_BYTES + parties::identity_text(party).len())?;
        }
        let earlier = self.current_consignment();
        // If the CNI number just repeats the first bill, it is not a master bill for the next consignment.
        let document = earlier
            .cni_document
            .clone()
            .filter(|bill| kind != "MB" && !earlier.bills.contains(&bill.number));
        let mut first_bills = earlier.first_bill_positions.clone();
        let first = *first_bills.entry(kind.into()).or_insert(segment.position);
        first_bills.retain(|_, position| *position <= first);
        let references = earlier.notes.references.seen_before(first);
        self.begin_consignment(master, header, budget)?;
        let next = self.current_consignment();
        (next.common_parties, next.bills, next.cni_document) = (common, bills, document);
        (next.has_previous_bill, next.first_bill_positions) = (true, first_bills);
        next.notes.merge_references(&references, budget)
    }

    fn current_consignment(&mut self) -> &mut Consignment {
        self.consignments
            .last_mut()
            .expect("a consignment is started before its segments are processed")
    }

    fn begin_consignment(
        &mut self,
        master: Option<usize>,
        header: &Header<'_>,
        budget: &mut Budget,
    ) -> Result<(), ReadError> {
        budget.consignments.add(1)?;
        budget.manifest_bytes.add(ENTRY_OVERHEAD_BYTES)?;
        if let Some(previous) = self.consignments.last_mut() {
            // Most consignments have one goods item, but a vector starts with room for four.
            previous.goods.shrink_to_fit();
            previous.parties.shrink_to_fit();
        }
        let route = master
            .map_or(&header.route, |master| &self.consignments[master].route)
            .inherited();
        self.consignments.push(Consignment {
            master,
            route,
            origin: self.summary.item.origin.clone(),
            ..Consignment::default()
        });
        self.group = SegmentGroup::Consignment;
        Ok(())
    }

    /// Returns the index of the equipment with this number, adding the equipment if it is new.
    fn find_or_add_equipment(
        &mut self,
        raw_number: &str,
        position: usize,
        budget: &mut Budget,
    ) -> Result<usize, ReadError> {
        let raw_number = truncate_chars(raw_number, 35);
        let number = EquipmentId::new(raw_number).map_or_else(|_| raw_number.to_owned(), |id| id.to_string());
        if let Some(index) = self.equipment_by_number.get(&number).filter(|_| !number.is_empty()) {
            return Ok(*index);
        }
        budget.containers.add(1)?;
        let mut equipment = Equipment::default();
        (equipment.segment, equipment.raw_number) = (position, raw_number.to_owned());
        self.equipment_by_number.insert(number, self.equipment.len());
        self.equipment.push(equipment);
        Ok(self.equipment.len() - 1)
    }

    /// Equipment with goods in it counts as a container, unless it is break bulk, a pallet or a chassis.
    fn mark_laden(&mut self, index: usize) {
        let qualifier = &mut self.equipment[index].qualifier;
        if !UNCONTAINERISED_TYPES.contains(&qualifier.as_str()) {
            qualifier.clear();
        }
    }

    /// Assigns the current goods item to a container, or the whole consignment if outside a goods group.
    fn assign_to_container(
        &mut self,
        raw_number: &str,
        packages: Option<u32>,
        segment: &Segment<'_>,
        budget: &mut Budget,
    ) -> Result<(), ReadError> {
        let index = self.find_or_add_equipment(raw_number, segment.position, budget)?;
        if self.equipment[index].segment == segment.position {
            self.awaiting_eqd.insert(index, self.consignments.len());
        }
        self.mark_laden(index);
        let in_goods = self.group == SegmentGroup::Goods;
        let consignment = self.current_consignment();
        let goods = match consignment.goods.last_mut().filter(|_| in_goods) {
            Some(goods) => {
                consignment.assigned_item_count += usize::from(goods.placements.is_empty());
                goods
            }
            None => {
                consignment.equipment.insert(index);
                &mut consignment.summary
            }
        };
        if segment.tag() != "SGP" {
            goods.add_reference(index);
        } else if packages.is_some() || !goods.is_current_placement(index) {
            goods.add_placement(Placement {
                packages,
                ..Placement::new(index)
            });
        }
        Ok(())
    }

    /// Applies the header's mass and description to the message's consignment, if there is only one.
    fn complete_only_consignment(&mut self, header: &Header<'_>, budget: &mut Budget) -> Result<(), ReadError> {
        let is_complete = matches!(
            header.message.function,
            MessageFunction::Original | MessageFunction::Replace
        );
        let is_one_bill = header.message.type_name() == "IFTMCS";
        if is_one_bill && self.consignments.is_empty() && is_complete {
            self.begin_consignment(None, header, budget)?;
        }
        let [only] = &mut self.consignments[..] else {
            return Ok(());
        };
        if is_one_bill && only.bills.len() == 0 {
            only.bills = header.bills.clone();
        }
        // The total of an amendment or of a vessel with further containers includes other cargo.
        let is_whole_cargo = is_complete && only.containers().len() == self.equipment.len();
        if is_one_bill || is_whole_cargo {
            only.summary.take_descriptions(&mut self.summary);
            if only.summary.mass_g().is_none() {
                only.summary.item.gross_mass_g = self.summary.item.gross_mass_g;
                only.notes.extend(std::mem::take(&mut self.summary.notes).finish());
            }
        }
        Ok(())
    }

    /// Merges each trailing bill, which has neither goods nor containers, into the preceding consignment.
    fn join_trailing_bills(&mut self, budget: &mut Budget) -> Result<(), ReadError> {
        for index in 1..self.consignments.len() {
            if let [earlier, bill] = &mut self.consignments[index - 1..=index]
                && bill.is_trailing_bill()
            {
                earlier.bills.append(std::mem::take(&mut bill.bills));
                earlier
                    .notes
                    .merge_references(&std::mem::take(&mut bill.notes.references), budget)?;
            }
        }
        Ok(())
    }

    /// Rejects an amendment that does not identify its containers. Treats a change without goods as an addition, so
    /// that it cannot erase existing goods.
    fn check_amendment(&self, loads: &[ContainerLoad], header: &mut Header<'_>) {
        if !matches!(
            header.message.function,
            MessageFunction::Change | MessageFunction::Add | MessageFunction::Delete
        ) {
            return;
        }
        let lacks_container = |(index, consignment): (usize, &Consignment)| {
            let may_be_master =
                consignment.goods.is_empty() && index + 1 < self.consignments.len() && !header.retracts();
            !(consignment.has_container() || consignment.is_trailing_bill() || may_be_master)
        };
        if (loads.is_empty() && self.consignments.is_empty())
            || self.consignments.iter().enumerate().any(lacks_container)
        {
            let reason = "a change, addition or deletion must name the containers of each consignment in EQD or SGP";
            header.refuse(header.ambiguity_error(reason.to_owned()));
        }
        let lacks_goods = |(equipment, load): (&Equipment, &ContainerLoad)| {
            load.goods.is_empty() && !equipment.empty && equipment.id().is_ok()
        };
        let would_erase =
            loads.iter().all(|load| load.goods.is_empty()) || self.equipment.iter().zip(loads).any(lacks_goods);
        if header.message.function == MessageFunction::Change && would_erase {
            header.message.function = MessageFunction::Add;
        }
    }

    fn parties_of(
        &self,
        equipment: &mut Equipment,
        load: &ContainerLoad,
        budget: &mut Budget,
    ) -> Result<Vec<Party>, ReadError> {
        let consignment_parties = load.consignments.iter().flat_map(|index| {
            let consignment = &self.consignments[*index];
            let master = consignment.master.filter(|_| !consignment.has_traders());
            let master_parties = master.into_iter().flat_map(|master| &self.consignments[master].parties);
            let common = consignment.common_parties.iter().flat_map(|(_, parties)| parties);
            master_parties
                .chain(&consignment.parties)
                .chain(common)
                .chain(&consignment.remarks)
        });
        let goods_remarks = load
            .items
            .iter()
            .flat_map(|(index, position)| &self.consignments[*index].goods[*position].remarks);
        let all = consignment_parties
            .chain(&self.parties)
            .chain(&equipment.parties)
            .chain(goods_remarks);
        parties::merge_unique(all, &mut equipment.notes, budget)
    }

    /// Returns the itinerary of each consignment in a container. Also includes the container's own itinerary if the
    /// container has no consignments or if that itinerary includes this port.
    fn itineraries(&self, equipment: &Equipment, load: &ContainerLoad, header: &Header<'_>) -> Vec<Itinerary> {
        let container_itinerary = equipment.itinerary.with_defaults(&header.itinerary);
        let mut itineraries = Vec::new();
        for consignment in load.consignments.iter().map(|index| &self.consignments[*index]) {
            let master = consignment.master.map(|master| &self.consignments[master].itinerary);
            // Inherit from an earlier bill under the same CNI only if that bill is not bound for another port.
            let master = master.map(|master| master.with_defaults(&container_itinerary));
            let master = master.filter(|master| master.foreign_discharge_port().is_none());
            itineraries.push(
                consignment
                    .itinerary
                    .with_defaults(master.as_ref().unwrap_or(&container_itinerary)),
            );
        }
        if itineraries.is_empty() || equipment.itinerary.includes_local_port() {
            itineraries.push(container_itinerary);
        }
        itineraries
    }

    pub(super) fn finish(
        mut self,
        header: &mut Header<'_>,
        digest: Digest,
        budget: &mut Budget,
    ) -> Result<(), ReadError> {
        header.check_count(
            &detail!("document-counted-containers"),
            self.stated_counts[0],
            self.equipment.len(),
        );
        header.check_count(
            &detail!("document-counted-consignments"),
            self.stated_counts[1],
            self.cni_count,
        );
        for index in self.awaiting_eqd.keys() {
            let detail = detail!("edifact-equipment-undescribed");
            self.equipment[*index]
                .notes
                .add_finding(FindingCode::ElementMissing, "EQD", detail);
        }
        // An IFTMCS message is itself a bill of lading, so its document number is the bill number unless an RFF gives
        // one.
        if header.message.type_name() == "IFTMCS"
            && header.bills.most_specific().next().is_none()
            && let Some(bill) = unread::parse_bill(header.message.target_document_number(), false)
            && bill.number.as_str().len() >= BILL_LEN_MIN
        {
            header.bills.add_cni_bill(bill);
        }
        self.join_trailing_bills(budget)?;
        self.complete_only_consignment(header, budget)?;
        let mut loads = self.distribute_goods(header, budget)?;
        self.check_amendment(&loads, header);
        self.add_possible_goods(&mut loads, budget)?;
        let totals = TotalMasses::new(&self.consignments);
        let document = header.document(digest);
        for (mut equipment, mut load) in std::mem::take(&mut self.equipment).into_iter().zip(loads) {
            let itineraries = self.itineraries(&equipment, &load, header);
            let other_ports: Option<Vec<&str>> = itineraries.iter().map(Itinerary::foreign_discharge_port).collect();
            if let Some([port, ..]) = other_ports.as_deref().filter(|_| equipment.joined_bill.is_none()) {
                let reason = SkipReason::OtherPort((*port).to_owned());
                header.message.skipped.push(equipment.skipped(reason));
                continue;
            }
            equipment.itinerary = Itinerary::combine(&itineraries);
            let consignments = load.consignments.iter().map(|index| &self.consignments[*index]);
            let mut groups = Vec::from_iter(consignments.map(|consignment| (&consignment.route, &consignment.bills)));
            let items = load.items.iter().map(|(index, position)| {
                let consignment = &self.consignments[*index];
                (&consignment.route, &consignment.goods[*position].bills)
            });
            groups.extend(items.filter(|(_, bills)| bills.len() > 0));
            let bill_count = header.bills.len() + groups.iter().map(|(_, bills)| bills.len()).sum::<usize>();
            budget.manifest_bytes.add(bill_count * ENTRY_OVERHEAD_BYTES)?;
            equipment.notes.merge_references(&header.notes.references, budget)?;
            let mut deleted_bills = BTreeSet::new();
            if header.message.function == MessageFunction::Delete {
                // Deleting a goods item's own bill leaves the rest of its consignment.
                match groups.len() > load.consignments.len() {
                    true => deleted_bills.extend(load.bills.iter().flatten().cloned()),
                    false => deleted_bills.extend(groups.iter().flat_map(|(_, bills)| bills.most_specific())),
                }
                for fallback_bills in [&equipment.bills, &header.bills] {
                    if deleted_bills.is_empty() {
                        deleted_bills.extend(fallback_bills.most_specific());
                    }
                }
            }
            let routing = build_routing(&mut equipment, &groups, header, None);
            let is_outbound = routing.direction == Some(Direction::Export) || equipment.itinerary.is_export();
            let arrival = header.arrival().filter(|_| !is_outbound);
            let parties = self.parties_of(&mut equipment, &load, budget)?;
            for (item, sequence) in load.goods.iter_mut().zip(1..) {
                item.sequence = sequence;
            }
            let routes = load.consignments.iter().map(|index| &self.consignments[*index].route);
            let dispatch_country = routes
                .chain([&equipment.route, &header.route])
                .find_map(Route::dispatch_country);
            let result = equipment.id().and_then(|id| {
                if header.retracts() {
                    return Ok((id, Action::Cancel));
                }
                let mut manifest = equipment.manifest(&document, load.goods, routing)?;
                if manifest.declared_mass_g().is_none() && !manifest.empty {
                    let undescribed_g = load.undescribed_g.filter(|_| load.masses_g.is_empty());
                    manifest.gross_mass_g = sum_if_known(load.masses_g.into_iter()).or(undescribed_g);
                }
                totals.bound(&mut manifest, &load.bills, equipment.joined_bill.is_none());
                let possible = manifest.goods.iter().rev().take(load.possible_count);
                manifest.routing.details.possible_goods = possible.map(|item| item.sequence).collect();
                if let Some(bill) = equipment.joined_bill.take() {
                    manifest.join_by_bill(bill);
                }
                if manifest.routing.bills.len() > 1 {
                    load.bills.resize(manifest.goods.len(), None);
                    manifest.routing.details.goods_bills = load.bills;
                }
                manifest.parties = parties;
                manifest.dispatch_country = dispatch_country.unwrap_or_default();
                Ok((id, Action::Declare(manifest)))
            });
            match result {
                Ok((id, action)) => header.message.items.push(Item {
                    bills: Vec::from_iter(deleted_bills),
                    ..equipment.into_item(id, action, arrival)
                }),
                Err(reason) => header.message.skipped.push(equipment.skipped(reason)),
            }
        }
        Ok(())
    }
}

/// Returns whether an FTX segment holds only a container number.
pub(super) fn is_container_number_text(ftx: &Segment<'_>) -> bool {
    let is_number = |id: EquipmentId| id.as_str().len() == 11 && Iso6346::parse(id.as_str()) != Iso6346::Other;
    ftx.qualifier() == "TRA" && ftx.lines(3).count() == 1 && EquipmentId::new(ftx.peek(3, 0)).is_ok_and(is_number)
}
