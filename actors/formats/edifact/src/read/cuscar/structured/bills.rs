//! Reads each bill with its containers and goods, and turns it into consignments.

use std::collections::{BTreeSet, HashMap};

use portcullis_documents::goods_codes::is_placeholder_code;
use portcullis_documents::tree::{Node, Usage};
use portcullis_documents::{tare, unread};
use portcullis_domain::detail;
use portcullis_domain::finding::FindingCode;
use portcullis_domain::manifest::Manifest;
use portcullis_domain::routing::{Bill, BillNo, Direction};

use super::cargo::{Cargo, ContainerListing, GoodsEntry, GoodsLine, checked_sum};
use super::fields::Fields;
use super::{Reader, StructuredError};
use crate::error::ReadError;
use crate::layout::{CodeMeaning, Section};
use crate::limits::ENTRY_OVERHEAD_BYTES;
use crate::read::cuscar::Consignment;
use crate::read::goods::{Goods, Placement};
use crate::read::segment::truncate_chars;

/// Bytes charged to the budget per bill, in addition to its goods and parties.
const BILL_OVERHEAD_BYTES: usize = 4 * ENTRY_OVERHEAD_BYTES;

/// A bill whose goods are not yet distributed.
pub(super) struct BillEntry<'a> {
    pub(super) number: Option<BillNo>,
    pub(super) master: Option<BillNo>,
    pub(super) awaits_house_bills: bool,
    pub(super) consignment: Consignment,
    pub(super) cargo: Cargo,
    direction: Option<Direction>,
    /// The bill's elements, innermost first. A container-specific element is paired with the container's index.
    elements: Vec<(&'a Node, Option<usize>)>,
}

/// Container or goods elements that are not nested in a bill, keyed by the bill number that they refer to.
type ElementsByBill<'a> = HashMap<BillNo, Vec<Fields<'a>>>;

/// Reports bills that repeat with the same container and masses. A repeat may be a duplicate or an additional lot, so
/// its mass is still counted.
fn report_repetitions(bills: &mut [BillEntry<'_>]) {
    let mut seen = BTreeSet::new();
    for bill in bills {
        let Some(number) = &bill.number else { continue };
        let container_mass = checked_sum(bill.cargo.listings.iter().map(|entry| entry.line.item.gross_mass_g));
        let goods_mass = checked_sum(bill.cargo.goods.iter().map(|entry| entry.line.item.gross_mass_g));
        let mut is_repeated = false;
        for container in &bill.consignment.equipment {
            is_repeated |= !seen.insert((number.clone(), *container, container_mass, goods_mass));
        }
        if is_repeated && container_mass.or(goods_mass).is_some() {
            let detail = detail!("layout-bill-repeated", bill = number);
            bill.consignment
                .notes
                .add_finding(FindingCode::CountDiffers, "bill", detail);
        }
    }
}

impl<'a> Reader<'a> {
    pub(super) fn read_bills(&mut self) -> Result<Vec<BillEntry<'a>>, StructuredError> {
        let (document, layout) = (self.document, self.document.layout);
        let mut elements = document.section_elements(&layout.bill);
        if layout.bill.is_empty() {
            elements.push(Fields {
                section: &layout.bill,
                ..document
            });
        } else if let ([], [path, ..]) = (elements.as_slice(), layout.bill.paths("each")) {
            return Err(StructuredError(format!(
                "the document has no bill in {}; send a complete file",
                path.text
            )));
        }
        self.budget.manifest_bytes.add(elements.len() * BILL_OVERHEAD_BYTES)?;
        let (master, direction) = (
            document.bill_number("master"),
            document.direction(&mut self.header.notes),
        );
        let (mut listings, mut goods) = (self.group_by_bill(&layout.container), self.group_by_bill(&layout.goods));
        let mut bills = Vec::new();
        for fields in elements {
            let mut bill = self.read_bill(fields, master.as_ref(), direction)?;
            let number = bill.number.clone();
            let elements_in = |section: &'a Section, by_bill: &mut ElementsByBill<'a>| {
                let top_level = number.as_ref().and_then(|number| by_bill.remove(number));
                [fields.section_elements(section), top_level.unwrap_or_default()].concat()
            };
            self.read_cargo(
                &mut bill,
                elements_in(&layout.container, &mut listings),
                elements_in(&layout.goods, &mut goods),
            )?;
            self.read_bill_commodities(&mut bill, fields)?;
            let (notes, listed) = (&mut bill.consignment.notes, bill.consignment.equipment.len());
            if let Some(stated) = fields
                .parse_count("container_count", notes)
                .filter(|stated| *stated as usize > listed)
            {
                let notes = if listed == 0 { &mut self.header.notes } else { notes };
                notes.add_finding(
                    FindingCode::CountDiffers,
                    "bill",
                    detail!("layout-bill-container-count-differs", stated, listed),
                );
            }
            bill.elements.push((fields.node, None));
            bills.push(bill);
        }
        report_repetitions(&mut bills);
        Ok(bills)
    }

    fn group_by_bill(&self, section: &'a Section) -> ElementsByBill<'a> {
        let mut by_bill = ElementsByBill::new();
        if section.has("bill") && self.document.layout.bill.has("each") {
            for fields in self.document.section_elements(section) {
                if let Some(number) = fields.bill_number("bill") {
                    by_bill.entry(number).or_default().push(fields);
                }
            }
        }
        by_bill
    }

    /// Reads a bill, excluding its cargo. `master` and `direction` are the document-level defaults.
    fn read_bill(
        &mut self,
        fields: Fields<'a>,
        master: Option<&BillNo>,
        direction: Option<Direction>,
    ) -> Result<BillEntry<'a>, ReadError> {
        let mut consignment = Consignment {
            route: self.header.route.inherited(),
            ..Consignment::default()
        };
        let notes = &mut consignment.notes;
        let number = fields.bill_number("number");
        if number.is_none() && !fields.layout.is_declaration() {
            notes.add_finding(
                FindingCode::ElementMissing,
                "bill",
                detail!("layout-bill-number-missing"),
            );
        }
        let mut masters = fields.bill_number("master").into_iter().chain(master.cloned());
        let master = masters.find(|master| Some(master) != number.as_ref());
        let as_bill = |number: BillNo| Bill { number, house: false };
        consignment.bills.plain.extend(number.clone().map(as_bill));
        consignment.bills.master.extend(master.clone().map(as_bill));
        let direction = fields.direction(notes).or(direction);
        fields.read_route(
            direction,
            self.header.ports,
            &mut consignment.route,
            &mut consignment.itinerary,
        )?;
        let mut types = fields.marked_nodes("type", Usage::Code);
        // A house bill is always part of consolidated cargo, so a consolidation flag on it means nothing. Only the
        // first value, the bill's type code, shows whether it has house bills of its own.
        if master.is_some() {
            types.truncate(1);
        }
        let cargo = Cargo {
            amount: fields.amount(notes),
            ..Cargo::default()
        };
        self.screening.collect_parties(fields, &mut consignment.parties, notes);
        Ok(BillEntry {
            number,
            master,
            awaits_house_bills: types
                .iter()
                .any(|node| fields.layout.matches_code(&node.text, CodeMeaning::Consolidated)),
            consignment,
            cargo,
            direction,
            elements: Vec::new(),
        })
    }

    /// Reads a bill's containers and goods, which may be siblings or nested (goods inside containers, or containers
    /// inside goods).
    fn read_cargo(
        &mut self,
        bill: &mut BillEntry<'a>,
        listings: Vec<Fields<'a>>,
        goods: Vec<Fields<'a>>,
    ) -> Result<(), ReadError> {
        let layout = self.document.layout;
        let may_nest = layout.container.has("each") && layout.goods.has("each");
        // A `//` path (any descendant) finds a nested element both from the bill and from its parent, so deduplicate.
        let mut seen = BTreeSet::new();
        let mut is_new =
            |fields: &Fields<'a>| seen.insert((std::ptr::from_ref(fields.section), std::ptr::from_ref(fields.node)));
        for fields in listings {
            if !is_new(&fields) {
                continue;
            }
            let container = self.read_listing(bill, fields, None)?;
            for inner in fields.section_elements(&layout.goods) {
                if may_nest && is_new(&inner) {
                    self.read_goods(bill, inner, container)?;
                }
            }
        }
        for fields in goods {
            if !is_new(&fields) {
                continue;
            }
            let position = bill.cargo.goods.len();
            self.read_goods(bill, fields, None)?;
            for inner in fields.section_elements(&layout.container) {
                if may_nest && is_new(&inner) {
                    self.read_listing(bill, inner, Some(position))?;
                }
            }
        }
        Ok(())
    }

    /// Reads the commodities that stand beside a bill's goods, rather than inside them.
    fn read_bill_commodities(&mut self, bill: &mut BillEntry<'a>, fields: Fields<'a>) -> Result<(), ReadError> {
        let section = &fields.layout.commodity;
        if section.has("each") && fields.layout.goods.has("each") {
            let children = fields.node.children.as_ptr_range();
            for inner in fields.section_elements(section) {
                if children.contains(&std::ptr::from_ref(inner.node)) {
                    let commodity = self.goods_entry(bill, inner, &BTreeSet::new())?;
                    bill.cargo.commodities.push(commodity);
                }
            }
        }
        Ok(())
    }

    /// Adds the container identified by `number` to `bill`, and returns its index.
    fn add_container(&mut self, bill: &mut BillEntry<'a>, number: Option<&Node>) -> Result<usize, ReadError> {
        let index = self.container_index(number.map_or("", |node| node.text.as_str()))?;
        if let Some(node) =
            number.filter(|node| self.cuscar.equipment[index].id().is_ok() && !unread::is_phrase(&node.text))
        {
            node.mark_usage(Usage::Complete);
        }
        bill.consignment.equipment.insert(index);
        Ok(index)
    }

    /// Reads a container entry and returns the container's index. An entry without a number is rejected later, or
    /// ignored if it is the bill element itself.
    fn read_listing(
        &mut self,
        bill: &mut BillEntry<'a>,
        fields: Fields<'a>,
        goods_index: Option<usize>,
    ) -> Result<Option<usize>, ReadError> {
        let number = fields
            .first_node("number")
            .filter(|node| !is_placeholder_code(&node.text));
        if number.is_none() && !fields.section.has("each") {
            return Ok(None);
        }
        self.budget.goods.add(1)?;
        let container = self.add_container(bill, number)?;
        let equipment = &mut self.cuscar.equipment[container];
        for seal in fields
            .marked_nodes("seals", Usage::Code)
            .into_iter()
            .filter(|seal| !is_placeholder_code(&seal.text))
        {
            equipment.add_seal(truncate_chars(&seal.text, 35).into());
        }
        if !equipment.set_size_type(fields.code("size_type").as_slice()) {
            equipment
                .notes
                .add_finding(FindingCode::ElementUnused, "size_type", detail!("layout-size-unused"));
        }
        let code = fields.code("status").filter(|code| !code.is_empty());
        let status = code.map_or(Some(false), |code| fields.layout.is_empty_status(code));
        let empty = status == Some(true);
        if let (Some(code), None) = (code, status) {
            equipment.notes.add_unreadable_status("status", code);
        }
        equipment.full |= status == Some(false);
        equipment.empty = (equipment.empty || empty) && !equipment.full;
        let notes = &mut equipment.notes;
        equipment.tare_g = equipment.tare_g.or(fields.grams("tare", notes));
        let mut line = GoodsLine::read(fields, notes);
        let gross = fields
            .grams("gross_mass", notes)
            .filter(|_| line.item.gross_mass_g.is_none());
        line.item.gross_mass_g = line.item.gross_mass_g.or(gross);
        let empty_container = Manifest {
            tare_mass_g: equipment.tare_g,
            size_type: equipment.size_type.clone().unwrap_or_default(),
            ..Manifest::default()
        };
        let stated_goods_index = fields
            .parse_count("item", notes)
            .and_then(|position| (position as usize).checked_sub(1));
        self.screening.collect_parties(fields, &mut equipment.parties, notes);
        let possible_tare_g = gross.map(|_| tare::estimate(&empty_container).mass_g);
        bill.cargo.listings.push(ContainerListing {
            container,
            goods_index: goods_index.or(stated_goods_index),
            empty,
            possible_tare_g,
            line,
        });
        bill.elements
            .extend(fields.section.has("each").then_some((fields.node, Some(container))));
        Ok(Some(container))
    }

    fn read_goods(
        &mut self,
        bill: &mut BillEntry<'a>,
        fields: Fields<'a>,
        container: Option<usize>,
    ) -> Result<(), ReadError> {
        let goods = self.goods_entry(bill, fields, &BTreeSet::from_iter(container))?;
        for inner in fields.section_elements(&fields.layout.commodity) {
            let commodity = self.goods_entry(bill, inner, &goods.containers)?;
            bill.cargo.commodities.push(commodity);
        }
        self.screening
            .collect_parties(fields, &mut bill.consignment.parties, &mut bill.consignment.notes);
        bill.cargo.goods.push(goods);
        bill.elements
            .extend(fields.section.has("each").then_some((fields.node, None)));
        Ok(())
    }

    /// Reads a goods or commodity element. It inherits `parent_containers` unless it lists its own.
    fn goods_entry(
        &mut self,
        bill: &mut BillEntry<'a>,
        fields: Fields<'a>,
        parent_containers: &BTreeSet<usize>,
    ) -> Result<GoodsEntry, ReadError> {
        let mut containers = BTreeSet::new();
        for node in fields
            .marked_nodes("container", Usage::Code)
            .into_iter()
            .filter(|node| !is_placeholder_code(&node.text))
        {
            let previous_count = bill.consignment.equipment.len();
            containers.insert(self.add_container(bill, Some(node))?);
            // The number may be mistyped, in which case the goods would be missing from their real container.
            if bill.consignment.equipment.len() > previous_count && !bill.cargo.listings.is_empty() {
                let detail = detail!("layout-goods-container-unlisted");
                bill.consignment
                    .notes
                    .add_finding(FindingCode::TextUnread, "goods", detail);
            }
        }
        if containers.is_empty() {
            containers.clone_from(parent_containers);
        }
        self.budget.goods.add(containers.len().max(1))?;
        Ok(GoodsEntry {
            containers,
            line: GoodsLine::read(fields, &mut bill.consignment.notes),
        })
    }

    /// Passes a bill's unused text to watch-list screening or reports it as a finding, and distributes its goods to its
    /// containers.
    pub(super) fn add_bill(&mut self, bill: BillEntry<'a>) -> Result<(), ReadError> {
        let mut consignment = bill.consignment;
        for (node, container) in bill.elements {
            let notes = match container {
                Some(index) => &mut self.cuscar.equipment[index].notes,
                None => &mut consignment.notes,
            };
            self.screening.process_unused(node, false, notes);
        }
        if consignment.equipment.is_empty() {
            let number = bill
                .number
                .as_ref()
                .map_or("without a number", |number| number.as_str());
            let detail = detail!("layout-bill-without-container", bill = number);
            self.header
                .notes
                .add_finding(FindingCode::ElementUnused, "bill", detail);
            return Ok(());
        }
        if bill.number.is_some() || self.document.layout.is_declaration() {
            consignment.shared_mass_g = bill.cargo.goods_mass_g();
        }
        let mut extra_consignments = Vec::new();
        for (index, lines) in bill
            .cargo
            .distribute(&consignment.equipment, &mut consignment.notes, &mut self.budget)?
        {
            self.directions.entry(index).or_default().push(bill.direction);
            let equipment = &mut self.cuscar.equipment[index];
            if !lines.iter().any(|line| line.declares_goods(equipment.empty)) {
                let masses = lines.iter().filter_map(|line| line.item.gross_mass_g);
                equipment.cargo_g = masses.chain(equipment.cargo_g).reduce(u64::saturating_add);
                if !equipment.empty {
                    equipment.notes.add_finding(
                        FindingCode::ElementMissing,
                        "goods",
                        detail!("layout-bill-without-goods"),
                    );
                }
                continue;
            }
            for line in lines {
                let line_bill = line.bill.clone().filter(|number| Some(number) != bill.number.as_ref());
                let items = line.into_items();
                self.budget.goods.add(items.len() - 1)?;
                let goods = items.into_iter().map(|item| {
                    let mut goods = Goods::default();
                    goods.add_placement(Placement {
                        equipment: index,
                        ..Placement::default()
                    });
                    goods.item = item;
                    goods
                });
                let Some(number) = line_bill else {
                    consignment.goods.extend(goods);
                    continue;
                };
                self.budget.manifest_bytes.add(BILL_OVERHEAD_BYTES)?;
                let mut line_consignment = Consignment {
                    itinerary: consignment.itinerary.clone(),
                    goods: goods.collect(),
                    ..Consignment::default()
                };
                line_consignment.bills.plain.push(Bill { number, house: false });
                extra_consignments.push(line_consignment);
            }
        }
        self.cuscar.consignments.push(consignment);
        self.cuscar.consignments.append(&mut extra_consignments);
        Ok(())
    }
}
