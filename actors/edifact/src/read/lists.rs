//! Parses the messages that list equipment: COPRAR, BAPLIE, CODECO and COARRI.

use std::collections::HashMap;

use portcullis_domain::equipment::{EquipmentId, Iso6346};
use portcullis_domain::finding::FindingCode;
use portcullis_domain::id::Digest;
use portcullis_domain::manifest::{Document, Party, PartyRole};
use portcullis_domain::text::Text;
use portcullis_domain::visit::{Collector, IdentityCheck};

use super::equipment::Equipment;
use super::fields::is_smdg_code;
use super::goods::describe;
use super::header::Header;
use super::notes::Notes;
use super::parties::{self, Parties, Salt, describes_goods, role_of};
use super::ports::Ports;
use super::references::References;
use super::reports::Report;
use super::routing::{Route, routing};
use super::segment::Segment;
use crate::error::ReadError;
use crate::interchange::{Action, GateMove, Item, MessageType, SkipReason};
use crate::limits::{Budget, ENTRY_BYTES};

/// Roles (code list 3035) that appear in the plans and reports of every voyage: carrier and its agent, container
/// operator, slot charterer, terminal, sender and recipient.
const ROUTINE: [&str; 10] = ["CA", "CG", "CF", "GF", "SLS", "TR", "WZ", "TB", "MS", "MR"];

#[derive(Default)]
pub(super) struct List {
    done: Vec<Equipment>,
    current: Option<Equipment>,
    /// The ports listed before a stowage cell's first EQD, as in BAPLIE 1 and 2. They apply to all equipment in the
    /// cell.
    cell: Route,
    /// The number of containers according to CNT.
    stated: Option<usize>,
    /// Parties listed before the first container, which apply to all containers.
    parties: Vec<Party>,
    identity_check: IdentityCheck,
    /// The goods items that precede the first container.
    goods: Vec<Goods>,
}

/// A goods description and the containers listed in its SGP segments. If there are none, it applies to all containers.
#[derive(Default)]
struct Goods {
    description: Text,
    containers: Vec<EquipmentId>,
    references: References,
}

/// Extracts a segment's parties, including the collector for a gate-out. Returns true if the segment needs no further
/// processing.
fn take_party(
    segment: &Segment<'_>,
    mut parties: Parties<'_>,
    gate_out: Option<&mut IdentityCheck>,
    in_header: bool,
) -> bool {
    match (segment.tag(), segment.qualifier(), gate_out) {
        ("NAD", "GA", Some(_)) => parties.nad(segment, PartyRole::Haulier),
        ("NAD", "DR", Some(_)) => parties.nad(segment, PartyRole::Driver),
        ("NAD", role, _) if matches!(role, "GA" | "DR") || ROUTINE.contains(&role) => parties.set_aside(segment),
        // SMDG codes identify only shipping lines and terminals.
        ("NAD", role, _) if role_of(role) == PartyRole::Other && is_smdg_code(segment, 1) => parties.set_aside(segment),
        ("NAD", role, _) => parties.nad(segment, role_of(role)),
        ("CTA", ..) if in_header => parties.set_aside(segment),
        // Mode 1 is by sea.
        ("TDT", stage, Some(_)) if stage != "20" && segment.get(2, 0) != "1" => {
            for (element, role) in [(4, PartyRole::Haulier), (7, PartyRole::Vehicle)] {
                parties.component(segment, (element, 0), role);
                parties.component(segment, (element, 3), role);
            }
        }
        ("TDT", ..) => parties.set_aside(segment),
        ("FTX", "ZZZ", check) if segment.get(2, 0) == "IDC" => {
            let text = segment.free_text().to_ascii_uppercase();
            let known = matches!(text.as_str(), "PASSED" | "FAILED");
            match check {
                Some(check) if text == "PASSED" && *check != IdentityCheck::Failed => *check = IdentityCheck::Passed,
                Some(check) => *check = IdentityCheck::Failed,
                None => segment.leave_unused(),
            }
            if !known {
                let detail = "the identity check is neither PASSED nor FAILED, and counts as failed";
                parties.notes.add(FindingCode::ValueUnreadable, "FTX", detail);
            }
        }
        _ => return parties.remark(segment) && segment.qualifier() != "OSI",
    }
    segment.tag() != "TDT"
}

impl List {
    pub(super) fn take(
        &mut self,
        segment: &Segment<'_>,
        header: &mut Header<'_>,
        budget: &mut Budget,
        salt: Salt<'_>,
    ) -> Result<(), ReadError> {
        let message_type = header.message.message_type;
        match (segment.tag(), segment.qualifier()) {
            ("LOC", "147") if message_type == MessageType::Baplie => {
                self.cell = Route::default();
                self.begin(Route::default(), &mut header.notes);
                self.current.iter_mut().for_each(|cell| cell.notes.collect(segment));
                return Ok(());
            }
            ("EQD", _) => {
                budget.containers.add(1)?;
                match &self.current {
                    Some(cell) if cell.segment == 0 => self.cell = cell.route.clone(),
                    _ if message_type == MessageType::Baplie => self.begin(self.cell.inherited(), &mut header.notes),
                    _ => self.begin(header.route.inherited(), &mut header.notes),
                }
            }
            ("CNT", "16") => self.stated = segment.get(0, 1).parse().ok(),
            _ => {}
        }
        let report = Report::named(header);
        let gate_out = report == Some(Report::GateOut);
        if let Some(equipment) = &mut self.current {
            let parties = Parties {
                list: &mut equipment.parties,
                notes: &mut equipment.notes,
                salt,
            };
            if !take_party(
                segment,
                parties,
                gate_out.then_some(&mut equipment.identity_check),
                false,
            ) {
                equipment.take(segment, message_type, header.ports);
            }
            if segment.tag() == "LOC" {
                equipment.itinerary.take(segment, header.ports);
                if report.is_some() {
                    equipment.sites.take(segment, header.ports);
                }
            }
            equipment.notes.account(segment);
        } else {
            let parties = Parties {
                list: &mut self.parties,
                notes: &mut header.notes,
                salt,
            };
            if !take_party(segment, parties, gate_out.then_some(&mut self.identity_check), true) {
                self.take_goods(segment, &mut header.notes);
                header.take(segment);
            }
            let of_goods = matches!(segment.tag(), "GID" | "FTX" | "SGP" | "PIA" | "MEA" | "DGS");
            match self.goods.last_mut().filter(|_| of_goods) {
                // The segment's references apply only to this goods item's containers.
                Some(goods) => {
                    std::mem::swap(&mut goods.references, &mut header.notes.references);
                    header.notes.account(segment);
                    std::mem::swap(&mut goods.references, &mut header.notes.references);
                }
                None => header.notes.account(segment),
            }
        }
        Ok(())
    }

    fn take_goods(&mut self, segment: &Segment<'_>, notes: &mut Notes) {
        if segment.tag() == "GID" || (self.goods.is_empty() && describes_goods(segment)) {
            self.goods.push(Goods::default());
        }
        let Some(goods) = self.goods.last_mut() else { return };
        if describes_goods(segment) {
            describe(&mut goods.description, &segment.free_text(), notes);
        } else if segment.tag() == "SGP" {
            let id = EquipmentId::new(segment.get(0, 0));
            if id
                .as_ref()
                .is_ok_and(|id| matches!(Iso6346::of(id.as_str()), Iso6346::Number { .. }))
            {
                segment.text(0, 0, 35);
            }
            goods.containers.extend(id);
        }
    }

    fn begin(&mut self, route: Route, notes: &mut Notes) {
        let mut next = Equipment::default();
        next.route = route;
        match self.current.replace(next) {
            Some(last) if last.segment != 0 => self.done.push(last),
            // A cell without EQD is blocked, or holds break bulk.
            Some(cell) if cell.describes_cargo() || !cell.parties.is_empty() => {
                notes.add(
                    FindingCode::ElementUnused,
                    "LOC+147",
                    "a cell has cargo but no container, and was ignored",
                );
            }
            _ => {}
        }
    }

    /// Copies each header-level goods description to its containers, or to all containers if it matches none in the
    /// message.
    fn place_goods(&mut self, budget: &mut Budget) -> Result<(), ReadError> {
        if self.goods.is_empty() {
            return Ok(());
        }
        let places = self
            .done
            .iter()
            .enumerate()
            .filter_map(|(at, one)| Some((one.id().ok()?, at)));
        let places: HashMap<EquipmentId, usize> = places.rev().collect();
        for goods in self
            .goods
            .iter()
            .filter(|goods| !goods.description.is_empty() || goods.references.bytes() > 0)
        {
            let mut named = Vec::from_iter(goods.containers.iter().filter_map(|id| places.get(id).copied()));
            if named.is_empty() {
                named.extend(0..self.done.len());
            }
            budget
                .manifest_bytes
                .add(named.len() * (ENTRY_BYTES + goods.description.len()))?;
            for at in named {
                let equipment = &mut self.done[at];
                describe(&mut equipment.description, &goods.description, &mut equipment.notes);
                equipment.notes.share_references(&goods.references, budget)?;
            }
        }
        Ok(())
    }

    /// Determines the action for a container handled at this port.
    fn action(
        &self,
        equipment: &mut Equipment,
        parties: Vec<Party>,
        report: Option<Report>,
        header: &Header<'_>,
        document: &Document,
    ) -> Result<Action, SkipReason> {
        if header.retracts() {
            return Ok(Action::Cancel);
        }
        let routing = routing(equipment, &[], header, report);
        let mut plan = equipment.manifest(document, Vec::new(), routing)?;
        let mut collector = Collector::default();
        if report == Some(Report::GateOut) {
            let checks = [equipment.identity_check, self.identity_check];
            let worst = [IdentityCheck::Failed, IdentityCheck::Passed]
                .into_iter()
                .find(|one| checks.contains(one));
            (collector.parties, collector.identity_check) = (parties, worst.unwrap_or_default());
        } else {
            plan.parties = parties;
        }
        let moved = |plan| GateMove {
            at: equipment.moved,
            empty: equipment.empty,
            plan: Some(Box::new(plan)),
            collector,
        };
        Ok(match report {
            Some(Report::GateIn) => Action::GateIn(moved(plan)),
            Some(Report::GateOut) => Action::GateOut(moved(plan)),
            Some(Report::Loading) => Action::Loaded(moved(plan)),
            Some(Report::Discharge) => Action::Discharged(plan),
            Some(Report::StatusChange) => Action::StatusChanged(plan),
            None => Action::Plan(plan),
        })
    }

    /// Returns the containers for this port and records the rest as skipped. Duplicates are merged, except in gate
    /// reports, where each is a separate move.
    fn containers(
        &mut self,
        report: Option<Report>,
        header: &mut Header<'_>,
        budget: &mut Budget,
    ) -> Result<Vec<(EquipmentId, Equipment)>, ReadError> {
        let mut containers: Vec<(EquipmentId, Equipment)> = Vec::with_capacity(self.done.len());
        let mut first_at = HashMap::new();
        for mut equipment in std::mem::take(&mut self.done) {
            let for_here = match (report, header.message.message_type) {
                (Some(report), _) => report.moved_here(&equipment, header),
                (None, MessageType::Baplie) => discharged_at(header.ports, &mut equipment),
                _ => Ok(()),
            };
            let id = match for_here.and_then(|()| equipment.id()) {
                Ok(id) => id,
                Err(reason) => {
                    header.message.skipped.push(equipment.skipped(reason));
                    continue;
                }
            };
            let at = *first_at.entry(id.clone()).or_insert(containers.len());
            match containers
                .get_mut(at)
                .filter(|_| !matches!(report, Some(Report::GateIn | Report::GateOut)))
            {
                Some((_, first)) => {
                    let detail = format!(
                        "{id} is listed again in segment {}, which was combined with segment {}",
                        equipment.segment, first.segment
                    );
                    header.notes.add(FindingCode::CountedOnce, "EQD", detail);
                    first.absorb(equipment, budget)?;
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
        self.begin(Route::default(), &mut header.notes);
        self.place_goods(budget)?;
        header.check_count("containers", self.stated, self.done.len());
        let report = Report::of(header).unwrap_or_else(|error| {
            header.refuse(error);
            None
        });
        let document = header.document(digest);
        for (id, mut equipment) in self.containers(report, header, budget)? {
            budget.manifest_bytes.add(header.bills.len() * ENTRY_BYTES)?;
            equipment.notes.share_references(&header.notes.references, budget)?;
            let parties = parties::combined(
                equipment.parties.iter().chain(&self.parties),
                &mut equipment.notes,
                budget,
            )?;
            equipment.moved = report.and(equipment.moved.or(equipment.executed).or(header.moved));
            match self.action(&mut equipment, parties, report, header, &document) {
                Err(reason) => header.message.skipped.push(equipment.skipped(reason)),
                Ok(action) => {
                    let leaves = matches!(&action, Action::Plan(plan) if plan.routing.outbound.is_some());
                    let item = Item {
                        moved: equipment.moved,
                        ..equipment.into_item(id, action, header.arrival().filter(|_| !leaves))
                    };
                    header.message.items.push(item);
                }
            }
        }
        Ok(())
    }
}

fn discharged_at(ports: Ports<'_>, equipment: &mut Equipment) -> Result<(), SkipReason> {
    let port = equipment.route.discharge();
    if ports.is_elsewhere(port) {
        return Err(SkipReason::OtherPort(port.to_owned()));
    }
    if !ports.0.is_empty() && !ports.is_here(port) {
        let detail = "the port of discharge is missing or no UN/LOCODE; this port was assumed";
        equipment.notes.add(FindingCode::ElementMissing, "LOC", detail);
    }
    Ok(())
}
