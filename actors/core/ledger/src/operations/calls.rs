//! Groups open inspections by vessel call (one stay of a vessel in the port) and reports each container's clearance
//! progress.

use std::collections::BTreeMap;

use portcullis_domain::id::{InspectionNo, TerminalId};
use portcullis_domain::inspection::{Inspection, Stage};
use portcullis_domain::routing::{ArrivalMode, VesselCall, search_key};

use crate::ledger::Ledger;

/// The clearance progress of a container. The states are mutually exclusive.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum ClearanceProgress {
    /// Waiting for the goods to be declared.
    WithoutManifest,
    /// The documents are being screened.
    Screening,
    /// Waiting for a lane or an analyst's verdict, or being scanned.
    Selected,
    /// Under review, held or seized.
    Held,
    /// Cleared to leave.
    Released,
}

impl ClearanceProgress {
    /// Returns the progress of an open inspection.
    pub fn of(ledger: &Ledger, case: &Inspection) -> Self {
        match ledger.stage_for_clients(case.stage) {
            Stage::Released | Stage::Observed => Self::Released,
            _ if case.awaits_routine_steps() => Self::Selected,
            Stage::UnderReview | Stage::Held | Stage::Seized => Self::Held,
            _ if ledger.awaits_manifest(case) => Self::WithoutManifest,
            _ if case.stage == Stage::Announced || ledger.awaits_selection(case) => Self::Screening,
            _ => Self::Selected,
        }
    }
}

/// A container that arrives or departs on a vessel call.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct CallContainer {
    /// Its inspection.
    pub inspection: InspectionNo,
    /// True if the container departs on the vessel, false if it arrives on it.
    pub outbound: bool,
    /// Whether the container is still expected: no discharge, gate-in or scan has been reported.
    pub expected: bool,
    /// Whether the container is missing from the vessel's discharge report.
    pub shortlanded: bool,
    /// Whether the container was discharged although no manifest or plan had announced it, or although its goods are
    /// not declared.
    pub overlanded: bool,
    /// The clearance progress.
    pub progress: ClearanceProgress,
}

/// A vessel call at one terminal, with its open inspections.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Call {
    /// The vessel and voyage, merged from all documents.
    pub call: VesselCall,
    /// The terminal.
    pub terminal: TerminalId,
    /// The containers, sorted by inspection number.
    pub containers: Vec<CallContainer>,
}

impl Call {
    /// Returns whether `text` matches part of the vessel's name, its id, its voyage, or the name or id followed by the
    /// voyage.
    pub fn matches(&self, text: &str) -> bool {
        let query = search_key(text);
        let [id, name, voyage] =
            [&self.call.vessel_id, &self.call.vessel_name, &self.call.voyage].map(|field| search_key(field));
        let exact_keys = [format!("{name}{voyage}"), format!("{id}{voyage}"), id, voyage];
        name.contains(&query) || exact_keys.contains(&query)
    }
}

fn is_overlanded(case: &Inspection) -> bool {
    let discharged = case
        .visit
        .arrival
        .is_some_and(|arrival| arrival.mode == ArrivalMode::Discharge);
    discharged
        && (case.lacks_goods_declaration() || case.documents().all(|document| document.routing().arrived.is_some()))
}

/// Returns the vessel calls of the open inspections that `visible` accepts, earliest first. A transhipment appears in
/// two calls.
pub fn vessel_calls(ledger: &Ledger, visible: impl Fn(&Inspection) -> bool) -> Vec<Call> {
    let mut by_voyage: BTreeMap<(String, TerminalId), Vec<Call>> = BTreeMap::new();
    for case in ledger
        .inspections_from(InspectionNo(0))
        .filter(|case| !case.is_exercise() && visible(case))
    {
        let routing = case.routing();
        let inbound = routing.inbound.as_ref();
        let outbound =
            (routing.outbound.as_ref()).filter(|call| inbound.is_none_or(|inbound| !inbound.is_compatible_with(call)));
        for (call, outbound) in [(inbound, false), (outbound, true)] {
            let Some(call) = call else { continue };
            let voyage_calls = by_voyage.entry((call.voyage_key(), case.terminal.clone())).or_default();
            let index = voyage_calls
                .iter()
                .position(|entry| entry.call.is_compatible_with(call))
                .unwrap_or_else(|| {
                    voyage_calls.push(Call {
                        call: call.clone(),
                        terminal: case.terminal.clone(),
                        containers: Vec::new(),
                    });
                    voyage_calls.len() - 1
                });
            voyage_calls[index].call.fill_gaps(call);
            voyage_calls[index].containers.push(CallContainer {
                inspection: case.no,
                outbound,
                expected: !case.was_physically_present(),
                shortlanded: !outbound && ledger.is_shortlanded(case),
                overlanded: !outbound && is_overlanded(case),
                progress: ClearanceProgress::of(ledger, case),
            });
        }
    }
    let mut calls = Vec::from_iter(by_voyage.into_values().flatten());
    calls.sort_by_key(|entry| {
        let call_time = entry.call.arrives_at.or(entry.call.departs_at);
        (call_time.is_none(), call_time, entry.containers[0].inspection)
    });
    calls
}
