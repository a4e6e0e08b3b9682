//! COPRAR, BAPLIE, CODECO and COARRI: lists of equipment.

use std::collections::HashMap;

use portcullis_domain::finding::FindingCode;
use portcullis_domain::id::Digest;

use super::equipment::{Equipment, Route};
use super::header::Header;
use super::ports::Ports;
use super::segment::Segment;
use crate::error::ReadError;
use crate::interchange::{Action, GateMove, MessageType, SkipReason};
use crate::limits::Budget;

#[derive(Default)]
pub(super) struct List {
    done: Vec<Equipment>,
    current: Option<Equipment>,
    /// The ports that a stowage cell states before its first EQD, as in BAPLIE 1 and 2. They hold for all equipment in it.
    cell: Route,
    /// The number of containers according to CNT.
    stated: Option<usize>,
}

impl List {
    pub(super) fn take(
        &mut self,
        segment: &Segment<'_>,
        header: &mut Header<'_>,
        budget: &mut Budget,
    ) -> Result<(), ReadError> {
        let message_type = header.message.message_type;
        match (segment.tag(), segment.qualifier()) {
            ("LOC", "147") if message_type == MessageType::Baplie => {
                self.cell = Route::default();
                self.begin(Route::default());
                return Ok(());
            }
            ("EQD", _) => {
                budget.containers.add(1)?;
                match &self.current {
                    Some(cell) if cell.segment == 0 => self.cell = cell.route.clone(),
                    _ if message_type == MessageType::Baplie => self.begin(self.cell.clone()),
                    _ => self.begin(header.route.clone()),
                }
            }
            ("CNT", "16") => self.stated = segment.get(0, 1).parse().ok(),
            _ => {}
        }
        match &mut self.current {
            Some(equipment) => equipment.take(segment, message_type),
            None => header.take(segment),
        }
        Ok(())
    }

    fn begin(&mut self, route: Route) {
        let mut next = Equipment::default();
        next.route = route;
        // A cell without EQD is blocked, or holds break bulk.
        self.done
            .extend(self.current.replace(next).filter(|last| last.segment != 0));
    }

    pub(super) fn finish(mut self, header: &mut Header<'_>, digest: Digest) -> Result<(), ReadError> {
        self.begin(Route::default());
        if let Some(stated) = self.stated.filter(|stated| *stated != self.done.len()) {
            let detail = format!("CNT states {stated} containers, the message has {}", self.done.len());
            header.notes.add(FindingCode::CountDiffers, "CNT", detail);
        }
        let message_type = header.message.message_type;
        let report = report(header)?;
        let foreign = foreign_port(header, report);
        let document = header.document(digest);
        let mut first_at = HashMap::new();
        for mut equipment in self.done {
            let for_here = match (message_type, &foreign) {
                (_, Some(port)) => Err(SkipReason::Invalid(format!(
                    "the report is from {port}; if that is this port, add it to cluster.locodes"
                ))),
                (MessageType::Baplie, _) => discharged_at(header.ports, &mut equipment),
                (MessageType::Coarri, _)
                    if report == Some(Report::Loading) && header.ports.is_here(&equipment.route.discharge) =>
                {
                    let why = "it is loaded for discharge at this port, so the report is from another port";
                    Err(SkipReason::Invalid(why.to_owned()))
                }
                (MessageType::Coarri, _) => crossed_quay(&equipment),
                _ => Ok(()),
            };
            let read = for_here.and_then(|()| equipment.id()).and_then(|id| {
                let moved = GateMove {
                    at: equipment.moved,
                    empty: equipment.empty,
                };
                let action = match report {
                    _ if header.retracts() => Action::Cancel,
                    Some(Report::GateIn) => Action::GateIn(moved),
                    Some(Report::GateOut) => Action::GateOut(moved),
                    Some(Report::Loading) => Action::Loaded(moved),
                    Some(Report::Discharge) => Action::Discharged(equipment.manifest(&document, Vec::new())?),
                    None => Action::Plan(equipment.manifest(&document, Vec::new())?),
                };
                Ok((id, action))
            });
            match read {
                Err(reason) => header.message.skipped.push(equipment.skipped(reason)),
                Ok((id, action)) => {
                    let first = *first_at.entry(id.clone()).or_insert(equipment.segment);
                    if first == equipment.segment || matches!(report, Some(Report::GateIn | Report::GateOut)) {
                        let item = equipment.into_item(id, action, header.arrival());
                        header.message.items.push(item);
                    } else {
                        let detail = format!(
                            "{id} is listed again in segment {}; segment {first} was used",
                            equipment.segment
                        );
                        header.notes.add(FindingCode::CountedOnce, "EQD", detail);
                    }
                }
            }
        }
        Ok(())
    }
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
        (MessageType::Cuscar | MessageType::Coprar | MessageType::Baplie, ..) => Ok(None),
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
    let port = &equipment.route.discharge;
    if ports.is_elsewhere(port) {
        return Err(SkipReason::OtherPort(port.clone()));
    }
    if !ports.0.is_empty() && !ports.is_here(port) {
        let detail = "the port of discharge is missing or no UN/LOCODE; this port was assumed";
        equipment.notes.add(FindingCode::ElementMissing, "LOC", detail);
    }
    Ok(())
}
