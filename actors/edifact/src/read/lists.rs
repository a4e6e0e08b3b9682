//! COPRAR, BAPLIE, CODECO and COARRI: lists of equipment.

use std::collections::HashMap;

use portcullis_domain::equipment::EquipmentId;
use portcullis_domain::finding::{Finding, FindingCode};
use portcullis_domain::id::Digest;
use portcullis_domain::manifest::{Document, Party, PartyRole};
use portcullis_domain::routing::ArrivalMode;
use portcullis_domain::text::Text;
use portcullis_domain::visit::{Collector, IdentityCheck};

use super::equipment::Equipment;
use super::goods::describe;
use super::header::Header;
use super::notes::Notes;
use super::parties::{self, Parties, Salt, describes_goods, role_of, value_of};
use super::ports::Ports;
use super::routing::{Route, routing};
use super::segment::Segment;
use crate::error::ReadError;
use crate::interchange::{Action, GateMove, Item, MessageType, SkipReason};
use crate::limits::{Budget, ENTRY_BYTES};

/// Roles (code list 3035) that plans and reports name on every voyage: carrier and its agent, container operator, slot charterer,
/// terminal, sender and recipient. A plan is not stored beside a manifest, so they would be unread text on every container.
const ROUTINE: [&str; 9] = ["CA", "CG", "CF", "GF", "SLS", "TR", "TB", "MS", "MR"];

#[derive(Default)]
pub(super) struct List {
    done: Vec<Equipment>,
    current: Option<Equipment>,
    /// The ports that a stowage cell states before its first EQD, as in BAPLIE 1 and 2. They hold for all equipment in it.
    cell: Route,
    /// The number of containers according to CNT.
    stated: Option<usize>,
    /// What precedes the first container and concerns all.
    parties: Vec<Party>,
    identity_check: IdentityCheck,
    /// The goods items that precede the first container.
    goods: Vec<Goods>,
}

/// A description, and the containers that its SGP name. Without any it concerns all.
#[derive(Default)]
struct Goods {
    description: Text,
    containers: Vec<EquipmentId>,
}

/// Takes the parties of a segment, and at a gate-out the collector. Returns whether nothing else is in the segment.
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
        let gate_out =
            message_type == MessageType::Codeco && header.document_name.as_ref().is_some_and(|(_, name)| name == "36");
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
            header.notes.account(segment);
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
            goods.containers.extend(EquipmentId::new(segment.get(0, 0)));
        } else if segment.tag() == "DGS" {
            let detail = "dangerous goods stand before the first container and were not read; read the original";
            notes.add(FindingCode::TextUnread, "DGS", detail);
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

    /// Gives the descriptions of the header to their containers; to all, if they name none of the message.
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
        for goods in self.goods.iter().filter(|goods| !goods.description.is_empty()) {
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
            }
        }
        Ok(())
    }

    /// What to do about a container that is for this port.
    fn action(
        &self,
        equipment: &mut Equipment,
        parties: Vec<Party>,
        report: Option<Report>,
        header: &Header<'_>,
        document: &Document,
    ) -> Result<Action, SkipReason> {
        let mut moved = GateMove {
            at: equipment.moved,
            empty: equipment.empty,
            plan: None,
            collector: Collector::default(),
        };
        let arrived = match report {
            _ if header.retracts() => return Ok(Action::Cancel),
            Some(Report::GateOut | Report::Loading) => {
                let is_loading = report == Some(Report::Loading);
                if equipment.describes_cargo() || (is_loading && !parties.is_empty()) {
                    let detail = "a report of an exit names goods or parties, which were not screened";
                    equipment.notes.add(FindingCode::TextUnread, "EQD", detail);
                }
                if is_loading {
                    return Ok(Action::Loaded(moved));
                }
                let checks = [equipment.identity_check, self.identity_check];
                let worst = [IdentityCheck::Failed, IdentityCheck::Passed]
                    .into_iter()
                    .find(|one| checks.contains(one));
                (moved.collector.parties, moved.collector.identity_check) = (parties, worst.unwrap_or_default());
                return Ok(Action::GateOut(moved));
            }
            Some(Report::GateIn) => Some(ArrivalMode::GateIn),
            Some(Report::Discharge) => Some(ArrivalMode::Discharge),
            None => None,
        };
        let routing = routing(equipment, &[], header, arrived);
        let mut plan = equipment.manifest(document, Vec::new(), routing)?;
        plan.parties = parties;
        Ok(match arrived {
            Some(ArrivalMode::GateIn) => Action::GateIn(GateMove {
                plan: Some(Box::new(plan)),
                ..moved
            }),
            Some(ArrivalMode::Discharge) => Action::Discharged(plan),
            None => Action::Plan(plan),
        })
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
        let message_type = header.message.message_type;
        let report = report(header)?;
        let foreign = foreign_port(header, report);
        let document = header.document(digest);
        let mut first_at = HashMap::new();
        for mut equipment in std::mem::take(&mut self.done) {
            let for_here = match (message_type, &foreign) {
                (_, Some(port)) => Err(SkipReason::Invalid(format!(
                    "the report is from {port}; if that is this port, add it to cluster.locodes"
                ))),
                (MessageType::Baplie, _) => discharged_at(header.ports, &mut equipment),
                (MessageType::Coarri, _)
                    if report == Some(Report::Loading) && header.ports.is_here(equipment.route.discharge()) =>
                {
                    let why = "it is loaded for discharge at this port, so the report is from another port";
                    Err(SkipReason::Invalid(why.to_owned()))
                }
                (MessageType::Coarri, _) => crossed_quay(&equipment),
                _ => Ok(()),
            };
            budget.manifest_bytes.add(header.bills.len() * ENTRY_BYTES)?;
            let parties = parties::combined(
                equipment.parties.iter().chain(&self.parties),
                &mut equipment.notes,
                budget,
            )?;
            let read = for_here.and_then(|()| equipment.id());
            match read.and_then(|id| Ok((id, self.action(&mut equipment, parties, report, header, &document)?))) {
                Err(reason) => header.message.skipped.push(equipment.skipped(reason)),
                Ok((id, action)) => {
                    let leaves = matches!(&action, Action::Plan(plan) if plan.routing.outbound.is_some());
                    let item = equipment.into_item(id, action, header.arrival().filter(|_| !leaves));
                    let items = &mut header.message.items;
                    let first = *first_at.entry(item.equipment.clone()).or_insert(items.len());
                    if first == items.len() || matches!(report, Some(Report::GateIn | Report::GateOut)) {
                        items.push(item);
                    } else {
                        repeat(&mut items[first], &item, &mut header.notes);
                    }
                }
            }
        }
        Ok(())
    }
}

/// Notes a container that is listed again. Goods and parties that only the repetition has are unread text.
fn repeat(first: &mut Item, again: &Item, notes: &mut Notes) {
    let detail = format!(
        "{} is listed again in segment {}; segment {} was used",
        again.equipment, again.segment, first.segment
    );
    first.asides.extend_from_slice(&again.asides);
    let is_unread = |item: &Item| item.findings.iter().any(|one| one.code == FindingCode::TextUnread);
    let adds = first
        .action
        .manifest()
        .zip(again.action.manifest())
        .is_some_and(|(first, again)| {
            let same_parties = first
                .parties
                .iter()
                .map(value_of)
                .eq(again.parties.iter().map(value_of));
            !(again.goods.is_empty() || again.goods == first.goods) || !(again.parties.is_empty() || same_parties)
        });
    if (adds || is_unread(again)) && !is_unread(first) {
        let detail = format!("{detail}, and the other goods or parties were not screened");
        first
            .findings
            .push(Finding::new(FindingCode::TextUnread, "EQD", detail));
    }
    notes.add(FindingCode::CountedOnce, "EQD", detail);
}

/// The kind of move that a CODECO or COARRI reports.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Report {
    GateIn,
    GateOut,
    Discharge,
    Loading,
}

/// By the document name code (list 1001). None for a message that is no report, or retracts one.
fn report(header: &Header<'_>) -> Result<Option<Report>, ReadError> {
    let (segment, code) = match &header.document_name {
        Some((position, code)) => (*position, code.as_str()),
        None => (header.message.segment, ""),
    };
    let ambiguous = |why: String| Err(ReadError::Ambiguous { segment, why });
    match (header.message.message_type, code, header.service.as_str()) {
        _ if header.retracts() => Ok(None),
        (MessageType::Cuscar | MessageType::Coprar | MessageType::Baplie | MessageType::Other, ..) => Ok(None),
        (MessageType::Codeco, "34", _) => Ok(Some(Report::GateIn)),
        (MessageType::Codeco, "36", _) => Ok(Some(Report::GateOut)),
        (MessageType::Codeco, ..) => ambiguous("a CODECO needs BGM with 34 (gate-in) or 36 (gate-out)".to_owned()),
        (MessageType::Coarri, "44" | "98" | "119", "L") | (MessageType::Coarri, "46" | "122" | "270", "D") => {
            ambiguous(format!(
                "BGM {code} and FTX+OSI disagree on whether the COARRI reports discharge or loading"
            ))
        }
        (MessageType::Coarri, "44" | "98" | "119", _) => Ok(Some(Report::Discharge)),
        (MessageType::Coarri, "46" | "122" | "270", _) => Ok(Some(Report::Loading)),
        (MessageType::Coarri, ..) => ambiguous(format!(
            "a COARRI needs BGM with 44, 98 or 119 (discharge) or 46, 122 or 270 (loading), not {code:?}"
        )),
    }
}

/// The port that a COARRI is from, if it is another one. Its loading report would end the visits of containers that are bound here.
fn foreign_port(header: &Header<'_>, report: Option<Report>) -> Option<String> {
    let operation = match report? {
        Report::Discharge => "11",
        Report::Loading => "9",
        Report::GateIn | Report::GateOut => return None,
    };
    // 165 is the location of the activity.
    let places = header
        .places
        .iter()
        .filter(|(kind, _)| kind == operation || kind == "165");
    let places: Vec<&String> = places.map(|(_, place)| place).collect();
    let elsewhere = places.iter().all(|place| header.ports.is_elsewhere(place));
    places.first().filter(|_| elsewhere).map(|place| (*place).clone())
}

/// By the equipment status (list 8249): remain on board, shifter, reloader; shortlanded.
fn crossed_quay(equipment: &Equipment) -> Result<(), SkipReason> {
    match equipment.status.as_str() {
        "4" | "5" | "14" => Err(SkipReason::Restow),
        "7" => Err(SkipReason::Shortlanded),
        _ => Ok(()),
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
