//! Parses the messages that list equipment: COPRAR (discharge or loading order), BAPLIE (stowage plan), CODECO (gate
//! report) and COARRI (discharge or loading report). Each EQD segment lists one piece of equipment.

use std::collections::{HashMap, HashSet};

use portcullis_domain::detail;
use portcullis_domain::equipment::{EquipmentId, Iso6346};
use portcullis_domain::finding::FindingCode;
use portcullis_domain::id::Digest;
use portcullis_domain::manifest::{Document, Party, PartyRole};
use portcullis_domain::text::Text;
use portcullis_domain::visit::{Collector, IdentityCheck};

use super::equipment::Equipment;
use super::fields::is_smdg_code;
use super::goods::append_description;
use super::header::Header;
use super::notes::Notes;
use super::parties::{self, PartyCollector, SaltSource, describes_goods, role_of};
use super::ports::LocalPorts;
use super::references::References;
use super::reports::MoveReportKind;
use super::routing::{Route, build_routing};
use super::segment::Segment;
use crate::error::ReadError;
use crate::interchange::{Action, GateMove, Item, MessageType, SkipReason};
use crate::limits::{Budget, ENTRY_OVERHEAD_BYTES};

/// Roles (code list 3035) that appear in the plans and reports of every voyage: carrier and its agent, container
/// operator, slot charterer, terminal, sender and recipient.
const ROUTINE_ROLES: [&str; 10] = ["CA", "CG", "CF", "GF", "SLS", "TR", "WZ", "TB", "MS", "MR"];

#[derive(Default)]
pub(super) struct EquipmentList {
    completed: Vec<Equipment>,
    current: Option<Equipment>,
    /// The ports listed before a stowage cell's first EQD, as in BAPLIE 1 and 2. They apply to all equipment in the
    /// cell.
    cell_route: Route,
    /// The number of containers according to the CNT (control total) segment.
    stated_count: Option<usize>,
    /// Parties listed before the first container, which apply to all containers.
    parties: Vec<Party>,
    identity_check: IdentityCheck,
    /// The goods items that precede the first container.
    goods: Vec<HeaderGoods>,
}

/// A goods description and the containers listed in its SGP segments. If there are none, it applies to all containers.
#[derive(Default)]
struct HeaderGoods {
    description: Text,
    containers: Vec<EquipmentId>,
    references: References,
}

/// Extracts a segment's parties, including, for a gate-out, the haulier, driver and vehicle that picked up the
/// container. Returns true if the segment needs no further processing.
fn extract_parties(
    segment: &Segment<'_>,
    mut parties: PartyCollector<'_>,
    gate_out_check: Option<&mut IdentityCheck>,
    in_header: bool,
) -> bool {
    match (segment.tag(), segment.qualifier(), gate_out_check) {
        ("NAD", "GA", Some(_)) => parties.add_nad(segment, PartyRole::Haulier),
        ("NAD", "DR", Some(_)) => parties.add_nad(segment, PartyRole::Driver),
        ("NAD", role, _) if matches!(role, "GA" | "DR") || ROUTINE_ROLES.contains(&role) => {
            parties.screen_routine_party(segment)
        }
        // Codes from the lists of SMDG (a shipping standards group) identify only shipping lines and terminals.
        ("NAD", role, _) if role_of(role) == PartyRole::Other && is_smdg_code(segment, 1) => {
            parties.screen_routine_party(segment)
        }
        ("NAD", role, _) => parties.add_nad(segment, role_of(role)),
        ("CTA", ..) if in_header => parties.screen_routine_party(segment),
        // Any transport except the main carriage (stage 20) or transport by sea (mode 1).
        ("TDT", stage, Some(_)) if stage != "20" && segment.get(2, 0) != "1" => {
            for (element, role) in [(4, PartyRole::Haulier), (7, PartyRole::Vehicle)] {
                parties.add_component(segment, (element, 0), role);
                parties.add_component(segment, (element, 3), role);
            }
        }
        ("TDT", ..) => parties.screen_routine_party(segment),
        ("FTX", "ZZZ", check) if segment.get(2, 0) == "IDC" => {
            let text = segment.free_text().to_ascii_uppercase();
            let known = matches!(text.as_str(), "PASSED" | "FAILED");
            match check {
                Some(check) if text == "PASSED" && *check != IdentityCheck::Failed => *check = IdentityCheck::Passed,
                Some(check) => *check = IdentityCheck::Failed,
                None => segment.flag_unused(),
            }
            if !known {
                let detail = detail!("edifact-identity-check-unreadable");
                parties.notes.add_finding(FindingCode::ValueUnreadable, "FTX", detail);
            }
        }
        _ => return parties.add_remark(segment) && segment.qualifier() != "OSI",
    }
    segment.tag() != "TDT"
}

impl EquipmentList {
    pub(super) fn process_segment(
        &mut self,
        segment: &Segment<'_>,
        header: &mut Header<'_>,
        budget: &mut Budget,
        salt: SaltSource<'_>,
    ) -> Result<(), ReadError> {
        let message_type = header.message.message_type;
        match (segment.tag(), segment.qualifier()) {
            ("LOC", "147") if message_type == MessageType::Baplie => {
                self.cell_route = Route::default();
                self.begin_equipment(Route::default(), &mut header.notes);
                self.current
                    .iter_mut()
                    .for_each(|cell| cell.notes.collect_identifiers(segment));
                return Ok(());
            }
            ("EQD", _) => {
                budget.containers.add(1)?;
                match &self.current {
                    Some(cell) if cell.segment == 0 => self.cell_route = cell.route.clone(),
                    _ if message_type == MessageType::Baplie => {
                        self.begin_equipment(self.cell_route.inherited(), &mut header.notes)
                    }
                    _ => self.begin_equipment(header.route.inherited(), &mut header.notes),
                }
            }
            ("CNT", "16") => self.stated_count = segment.get(0, 1).parse().ok(),
            _ => {}
        }
        let report = MoveReportKind::from_document_name(header);
        let is_gate_out = report == Some(MoveReportKind::GateOut);
        if let Some(equipment) = &mut self.current {
            let parties = PartyCollector {
                list: &mut equipment.parties,
                notes: &mut equipment.notes,
                salt,
            };
            if !extract_parties(
                segment,
                parties,
                is_gate_out.then_some(&mut equipment.identity_check),
                false,
            ) {
                equipment.process_segment(segment, message_type, header.ports);
            }
            if segment.tag() == "LOC" {
                equipment.itinerary.process_loc(segment, header.ports);
                if report.is_some() {
                    equipment.move_locations.process_loc(segment, header.ports);
                }
            }
            equipment.notes.record_unused(segment);
        } else {
            let parties = PartyCollector {
                list: &mut self.parties,
                notes: &mut header.notes,
                salt,
            };
            if !extract_parties(segment, parties, is_gate_out.then_some(&mut self.identity_check), true) {
                self.process_goods(segment, &mut header.notes);
                header.process_segment(segment);
            }
            let is_goods_segment = matches!(segment.tag(), "GID" | "FTX" | "SGP" | "PIA" | "MEA" | "DGS");
            match self.goods.last_mut().filter(|_| is_goods_segment) {
                // The segment's references apply only to this goods item's containers.
                Some(goods) => {
                    std::mem::swap(&mut goods.references, &mut header.notes.references);
                    header.notes.record_unused(segment);
                    std::mem::swap(&mut goods.references, &mut header.notes.references);
                }
                None => header.notes.record_unused(segment),
            }
        }
        Ok(())
    }

    fn process_goods(&mut self, segment: &Segment<'_>, notes: &mut Notes) {
        if segment.tag() == "GID" || (self.goods.is_empty() && describes_goods(segment)) {
            self.goods.push(HeaderGoods::default());
        }
        let Some(goods) = self.goods.last_mut() else { return };
        if describes_goods(segment) {
            append_description(&mut goods.description, &segment.free_text(), notes);
        } else if segment.tag() == "SGP" {
            let id = EquipmentId::new(segment.get(0, 0));
            if id
                .as_ref()
                .is_ok_and(|id| matches!(Iso6346::parse(id.as_str()), Iso6346::Number { .. }))
            {
                // Called only to mark the container number as used.
                segment.text(0, 0, 35);
            }
            goods.containers.extend(id);
        }
    }

    fn begin_equipment(&mut self, route: Route, notes: &mut Notes) {
        let mut next = Equipment::default();
        next.route = route;
        match self.current.replace(next) {
            Some(last) if last.segment != 0 => self.completed.push(last),
            // A stowage cell without an EQD segment has no container. It is blocked off, or holds break bulk.
            Some(cell) if cell.describes_cargo() || !cell.parties.is_empty() => {
                notes.add_finding(
                    FindingCode::ElementUnused,
                    "LOC+147",
                    detail!("edifact-cell-without-container"),
                );
            }
            _ => {}
        }
    }

    /// Copies each header-level goods description to its containers, or to all containers if it names no container that
    /// the message lists.
    fn place_goods(&mut self, budget: &mut Budget) -> Result<(), ReadError> {
        if self.goods.is_empty() {
            return Ok(());
        }
        let index_by_id = self
            .completed
            .iter()
            .enumerate()
            .filter_map(|(index, entry)| Some((entry.id().ok()?, index)));
        let index_by_id: HashMap<EquipmentId, usize> = index_by_id.rev().collect();
        for goods in self
            .goods
            .iter()
            .filter(|goods| !goods.description.is_empty() || goods.references.budget_bytes() > 0)
        {
            let mut targets = Vec::from_iter(goods.containers.iter().filter_map(|id| index_by_id.get(id).copied()));
            if targets.is_empty() {
                targets.extend(0..self.completed.len());
            }
            budget
                .manifest_bytes
                .add(targets.len() * (ENTRY_OVERHEAD_BYTES + goods.description.len()))?;
            for index in targets {
                let equipment = &mut self.completed[index];
                append_description(&mut equipment.description, &goods.description, &mut equipment.notes);
                equipment.notes.merge_references(&goods.references, budget)?;
            }
        }
        Ok(())
    }

    /// Adds the bundled containers that have no EQD of their own, because a move counts for every unit that it names.
    fn add_attached_units(&mut self, budget: &mut Budget) -> Result<(), ReadError> {
        let mut listed = HashSet::<_>::from_iter(self.completed.iter().filter_map(|unit| unit.id().ok()));
        let mut units = Vec::new();
        for unit in self.completed.iter().flat_map(Equipment::attached_units) {
            if unit.id().map_or(true, |id| listed.insert(id)) {
                budget.containers.add(1)?;
                budget.manifest_bytes.add(unit.parties.len() * ENTRY_OVERHEAD_BYTES)?;
                units.push(unit);
            }
        }
        self.completed.append(&mut units);
        Ok(())
    }

    /// Determines the action for a container handled at this port.
    fn action(
        &self,
        equipment: &mut Equipment,
        parties: Vec<Party>,
        report: Option<MoveReportKind>,
        header: &Header<'_>,
        document: &Document,
    ) -> Result<Action, SkipReason> {
        if header.retracts() {
            return Ok(Action::Cancel);
        }
        let routing = build_routing(equipment, &[], header, report);
        let mut plan = equipment.manifest(document, Vec::new(), routing)?;
        let mut collector = Collector::default();
        if report == Some(MoveReportKind::GateOut) {
            let checks = [equipment.identity_check, self.identity_check];
            let worst = [IdentityCheck::Failed, IdentityCheck::Passed]
                .into_iter()
                .find(|check| checks.contains(check));
            (collector.parties, collector.identity_check) = (parties, worst.unwrap_or_default());
        } else {
            plan.parties = parties;
        }
        let gate_move = |plan| GateMove {
            at: equipment.moved_at,
            empty: equipment.empty,
            plan: Some(Box::new(plan)),
            collector,
        };
        Ok(match report {
            Some(MoveReportKind::GateIn) => Action::GateIn(gate_move(plan)),
            Some(MoveReportKind::GateOut) => Action::GateOut(gate_move(plan)),
            Some(MoveReportKind::Loading) => Action::Loaded(gate_move(plan)),
            Some(MoveReportKind::Discharge) => Action::Discharged(plan),
            Some(MoveReportKind::StatusChange) => Action::StatusChanged(plan),
            None => Action::Plan(plan),
        })
    }

    /// Returns the containers for this port and records the rest as skipped. Duplicates are merged, except in gate
    /// reports, where each is a separate move.
    fn take_local_containers(
        &mut self,
        report: Option<MoveReportKind>,
        header: &mut Header<'_>,
        budget: &mut Budget,
    ) -> Result<Vec<(EquipmentId, Equipment)>, ReadError> {
        let mut containers: Vec<(EquipmentId, Equipment)> = Vec::with_capacity(self.completed.len());
        let mut first_index = HashMap::new();
        for mut equipment in std::mem::take(&mut self.completed) {
            let port_check = match (report, header.message.message_type) {
                (Some(report), _) => report.check_moved_here(&equipment, header),
                (None, MessageType::Baplie) => check_discharge_port(header.ports, &mut equipment),
                _ => Ok(()),
            };
            let id = match port_check.and_then(|()| equipment.id()) {
                Ok(id) => id,
                Err(reason) => {
                    header.message.skipped.push(equipment.skipped(reason));
                    continue;
                }
            };
            let index = *first_index.entry(id.clone()).or_insert(containers.len());
            match containers
                .get_mut(index)
                .filter(|_| !matches!(report, Some(MoveReportKind::GateIn | MoveReportKind::GateOut)))
            {
                Some((_, first)) => {
                    let detail = detail!(
                        "edifact-container-repeated",
                        equipment = id,
                        segment = equipment.segment,
                        first_segment = first.segment
                    );
                    header.notes.add_finding(FindingCode::CountedOnce, "EQD", detail);
                    first.merge(equipment, budget)?;
                }
                None => containers.push((id, equipment)),
            }
        }
        Ok(containers)
    }

    pub(super) fn finish(
        mut self,
        header: &mut Header<'_>,
        digest: Digest,
        budget: &mut Budget,
    ) -> Result<(), ReadError> {
        self.begin_equipment(Route::default(), &mut header.notes);
        self.place_goods(budget)?;
        header.check_count(
            &detail!("document-counted-containers"),
            self.stated_count,
            self.completed.len(),
        );
        let report = MoveReportKind::from_header(header).unwrap_or_else(|error| {
            header.refuse(error);
            None
        });
        if report.is_some() {
            self.add_attached_units(budget)?;
        }
        let document = header.document(digest);
        for (id, mut equipment) in self.take_local_containers(report, header, budget)? {
            budget.manifest_bytes.add(header.bills.len() * ENTRY_OVERHEAD_BYTES)?;
            equipment.notes.merge_references(&header.notes.references, budget)?;
            let parties = parties::merge_unique(
                equipment.parties.iter().chain(&self.parties),
                &mut equipment.notes,
                budget,
            )?;
            equipment.moved_at = report.and(equipment.moved_at.or(equipment.executed_at).or(header.moved_at));
            match self.action(&mut equipment, parties, report, header, &document) {
                Err(reason) => header.message.skipped.push(equipment.skipped(reason)),
                Ok(action) => {
                    let is_outbound = matches!(&action, Action::Plan(plan) if plan.routing.outbound.is_some());
                    let item = Item {
                        moved: equipment.moved_at,
                        ..equipment.into_item(id, action, header.arrival().filter(|_| !is_outbound))
                    };
                    header.message.items.push(item);
                }
            }
        }
        Ok(())
    }
}

fn check_discharge_port(ports: LocalPorts<'_>, equipment: &mut Equipment) -> Result<(), SkipReason> {
    let port = equipment.route.discharge_port();
    if ports.is_elsewhere(port) {
        return Err(SkipReason::OtherPort(port.to_owned()));
    }
    if !ports.0.is_empty() && !ports.is_local(port) {
        let detail = detail!("edifact-discharge-port-assumed");
        equipment.notes.add_finding(FindingCode::ElementMissing, "LOC", detail);
    }
    Ok(())
}
