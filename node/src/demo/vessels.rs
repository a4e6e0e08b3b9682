//! The demo's fictional vessels and their EDIFACT messages.
//!
//! Planned containers are announced through the API, with their vessel call and bill of lading, because EDIFACT lacks
//! fields that the risk models need. An open-ended demo also reports their discharge, and adds two vessels at sea that
//! are described only by EDIFACT messages.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use portcullis_domain::id::Timestamp;
use portcullis_domain::manifest::{Manifest, PartyRole, Personal};
use portcullis_domain::routing::{Bill, BillNo, Direction, Routing, VesselCall};
use portcullis_proto::v1 as pb;
use portcullis_simulator::Visit;
use tokio::sync::mpsc;

use crate::simulated_port::{SimulatedPort, TERMINAL, demo_context};

/// Names and call signs.
const FLEET: [(&str, &str); 5] = [
    ("AMBER PETREL", "ZZA101"),
    ("CORAL TERN", "ZZB202"),
    ("SILVER FULMAR", "ZZC303"),
    ("INDIGO SKUA", "ZZD404"),
    ("JADE GANNET", "ZZE505"),
];
const PORT: &str = "NLRTM";
/// Interval between vessel calls, in port time.
const CALL_INTERVAL_MS: u64 = 3_600_000;
/// For each vessel at sea: its port call, and how many of its containers have a manifest. The vessels are due 3 and 5
/// days after the demo starts.
const AT_SEA: [(CallIndex, usize); 2] = [(CallIndex(72), 9), (CallIndex(123), 0)];
const CONTAINERS_PER_VESSEL: usize = 12;
/// Total number of containers on the vessels at sea.
pub(super) const AT_SEA_CONTAINERS: usize = AT_SEA.len() * CONTAINERS_PER_VESSEL;
const CONTAINERS_PER_BILL: usize = 3;
/// Wall-clock interval over which discharges are batched into one report.
const REPORT_INTERVAL: Duration = Duration::from_secs(3);

/// A vessel call, numbered from the start of the demo.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct CallIndex(u64);

impl CallIndex {
    fn for_visit(visit: &Visit) -> Self {
        Self(visit.ready_after_ms / CALL_INTERVAL_MS)
    }

    fn details(self, start: Timestamp) -> VesselCall {
        let (name, call_sign) = FLEET[self.0 as usize % FLEET.len()];
        VesselCall {
            vessel_id: call_sign.into(),
            vessel_name: name.into(),
            voyage: format!("{}W", 101 + self.0).into(),
            arrives_at: Some(start.plus_millis(self.0 * CALL_INTERVAL_MS)),
            departs_at: None,
        }
    }

    /// Builds an EDIFACT interchange with one message about this call. `kind` is the message type, `document` holds the
    /// BGM segment's document code and number, and `place` is the qualifier of the port's LOC segment.
    fn message(self, start: Timestamp, (kind, document, place): (&str, &str, u8), body: &str) -> String {
        let call = self.details(start);
        let arrival = call.arrives_at.and_then(|at| i64::try_from(at.0).ok());
        let arrival = arrival.and_then(|ms| jiff::Timestamp::from_millisecond(ms).ok());
        let arrival = arrival.unwrap_or_default().strftime("%Y%m%d%H%M");
        let message = format!(
            "UNH+1+{kind}:D:95B:UN'BGM+{document}+9'TDT+20+{}+1++EXL:172:20+++{}:103::{}'LOC+{place}+{PORT}'\
             DTM+132:{arrival}:203'{body}",
            call.voyage, call.vessel_id, call.vessel_name
        );
        let segments = message.matches('\'').count() + 1;
        format!("UNB+UNOC:3+EXAMPLELINE+CUSTOMS+260105:0600+1'{message}UNT+{segments}+1'UNZ+1+1'")
    }
}

/// Puts the visit on the vessel that calls in the hour of its arrival.
pub(super) fn with_vessel_call(visit: Visit, start: Timestamp) -> Visit {
    let call = CallIndex::for_visit(&visit).details(start);
    with_routing(visit, Some(call))
}

/// Adds a vessel call and a bill of lading to the visit. Each visit gets a separate bill, so that contraband found in
/// one container does not put others on hold.
pub(super) fn with_routing(mut visit: Visit, inbound: Option<VesselCall>) -> Visit {
    let mut manifest = Manifest::clone(&visit.announcement.manifest);
    let bill = BillNo::new(&format!("EXL26{:06}", visit.index + 1)).ok();
    let bill = bill.filter(|_| !manifest.empty);
    manifest.routing = Routing {
        direction: Some(Direction::Import),
        inbound,
        discharge_port: PORT.into(),
        bills: Vec::from_iter(bill.map(|number| Bill { number, house: false })),
        ..Routing::default()
    };
    visit.announcement.manifest = manifest.into();
    visit
}

/// Builds the stowage plans and manifests of the vessels at sea, which carry the laden containers in `visits`.
pub(super) fn documents_at_sea(visits: &[Visit], start: Timestamp) -> Vec<String> {
    let mut documents = Vec::new();
    for ((call, declared), visits) in AT_SEA.into_iter().zip(visits.chunks(CONTAINERS_PER_VESSEL)) {
        let stowage_segments =
            |(slot, visit)| format!("LOC+147+001{slot:02}82'LOC+11+{PORT}'{}", equipment_segment(visit));
        let plan = String::from_iter((1..).zip(visits).map(stowage_segments));
        documents.push(call.message(start, ("BAPLIE", &format!("+PLAN{}", call.0), 61), &plan));
        let declared = &visits[..declared.min(visits.len())];
        if !declared.is_empty() {
            let mut body = String::from_iter(declared.iter().map(equipment_segment));
            let bills = (1..).zip(declared.chunks(CONTAINERS_PER_BILL));
            body.extend(bills.map(|(number, visits)| consignment_segments(number, visits)));
            documents.push(call.message(start, ("CUSCAR", &format!("85+MAN{}", call.0), 60), &body));
        }
    }
    documents
}

fn equipment_segment(visit: &Visit) -> String {
    let manifest = &visit.announcement.manifest;
    let full_or_empty_code = if manifest.empty { 4 } else { 5 };
    format!(
        "EQD+CN+{}+{}++3+{full_or_empty_code}'",
        visit.equipment, manifest.size_type
    )
}

/// Builds the segments of one bill of lading, using the parties of its first container.
fn consignment_segments(number: u32, visits: &[Visit]) -> String {
    let mut segments = vec![format!("CNI+{number}'RFF+BM:EXL2690000{number}'LOC+11+{PORT}'")];
    let first = visits.iter().take(1);
    for party in first.flat_map(|visit| &visit.announcement.manifest.parties) {
        let Personal::Open { value, .. } = &party.identity else {
            continue;
        };
        segments.extend(match party.role {
            PartyRole::Importer => Some(format!("NAD+CN+++{}'", strip_separators(value))),
            PartyRole::Exporter => Some(format!("NAD+CZ+++{}'", strip_separators(value))),
            _ => None,
        });
    }
    let mut item = 0;
    for visit in visits {
        for goods in &visit.announcement.manifest.goods {
            item += 1;
            segments.push(format!(
                "GID+{item}'FTX+AAA+++{}'",
                strip_separators(&goods.description)
            ));
            segments.extend(goods.gross_mass_g.map(|g| format!("MEA+AAE+G+KGM:{}'", g / 1_000)));
            segments.push(format!("SGP+{}'", visit.equipment));
            segments.extend(goods.dangerous_goods.map(|un| format!("DGS+IMD++{un:04}'")));
            segments.push(format!("CST++{}'", goods.commodity_code));
        }
    }
    segments.concat()
}

/// Replaces EDIFACT separators with spaces.
fn strip_separators(text: &str) -> String {
    text.replace(['\'', '+', ':', '?'], " ")
}

/// Sends documents and discharge reports in the background. Failures are logged and do not stop the demo.
pub(super) struct VesselReporter {
    early_arrivals: BTreeSet<String>,
    discharged: mpsc::UnboundedSender<(CallIndex, String)>,
}

impl VesselReporter {
    /// Spawns the background task. Containers in `early_arrivals` are reported as discharged from the first vessel,
    /// regardless of their planned arrival.
    pub(super) fn start(port: Arc<SimulatedPort>, documents: Vec<String>, early_arrivals: BTreeSet<String>) -> Self {
        let (discharged, mut queue) = mpsc::unbounded_channel::<(CallIndex, String)>();
        tokio::spawn(async move {
            for (number, document) in documents.into_iter().enumerate() {
                submit(&port, &format!("at-sea-{number}"), document).await;
            }
            let (start, mut batch) = (port.plan.options().starts_at, Vec::new());
            let mut number = 0;
            while queue.recv_many(&mut batch, 1_000).await > 0 && !port.stop.is_cancelled() {
                let mut calls = BTreeMap::<CallIndex, String>::new();
                for (call, equipment) in batch.drain(..) {
                    calls.entry(call).or_default().push_str(&equipment);
                }
                for (call, body) in calls {
                    number += 1;
                    let report = call.message(start, ("COARRI", &format!("98+DIS{number}"), 11), &body);
                    submit(&port, &format!("discharge-{number}"), report).await;
                }
                tokio::time::sleep(REPORT_INTERVAL).await;
            }
        });
        Self {
            early_arrivals,
            discharged,
        }
    }

    /// Queues a discharge report for an announced container.
    pub(super) fn report_discharge(&self, visit: &Visit) {
        let call = match self.early_arrivals.contains(visit.equipment.as_str()) {
            true => CallIndex(0),
            false => CallIndex::for_visit(visit),
        };
        // The receiver is dropped only when the demo stops.
        let _ = self.discharged.send((call, equipment_segment(visit)));
    }
}

async fn submit(port: &SimulatedPort, request_id: &str, document: String) {
    let request = pb::SubmitDocumentRequest {
        context: Some(demo_context(request_id)),
        content: document.into(),
        terminal: TERMINAL.to_owned(),
        ..pb::SubmitDocumentRequest::default()
    };
    if let Err(status) = port.nodes.write(&request).await
        && !port.stop.is_cancelled()
    {
        tracing::warn!(%status, request_id, "a vessel's document was not applied");
    }
}

#[cfg(test)]
mod tests {
    use portcullis_domain::finding::FindingCode;
    use portcullis_edifact::{Action, ReadOptions};
    use portcullis_simulator::{PortOptions, PortPlan};

    use super::*;
    use crate::simulated_port::with_party_names;

    #[test]
    fn messages_parse_completely_with_their_calls_and_bills() {
        let plan = PortPlan::new(1, 100, PortOptions::for_terminal(TERMINAL).unwrap());
        let start = plan.options().starts_at;
        let laden = plan.visits().iter().filter(|visit| {
            let manifest = &visit.announcement.manifest;
            !manifest.empty && visit.equipment.findings().is_empty()
        });
        let visits = Vec::from_iter(laden.take(AT_SEA_CONTAINERS).map(|visit| with_party_names(visit, None)));
        let mut documents = documents_at_sea(&visits, start);
        documents.push(CallIndex(0).message(start, ("COARRI", "98+DIS1", 11), &equipment_segment(&visits[0])));
        let expected = [
            (CallIndex(72), 12),
            (CallIndex(72), 9),
            (CallIndex(123), 12),
            (CallIndex(0), 1),
        ];
        assert_eq!(documents.len(), expected.len());
        for (document, (call, containers)) in documents.iter().zip(expected) {
            let parsed = portcullis_edifact::read(document.as_bytes(), &ReadOptions::default(), || [0; 16]).unwrap();
            let message = &parsed.messages[0];
            assert_eq!(message.items.len(), containers, "{document}");
            let item_findings = message.items.iter().flat_map(|item| &item.findings);
            let mut findings = parsed.findings.iter().chain(&message.findings).chain(item_findings);
            assert_eq!(findings.find(|finding| finding.code == FindingCode::TextUnread), None);
            for item in &message.items {
                let (Action::Plan(manifest) | Action::Declare(manifest) | Action::Discharged(manifest)) = &item.action
                else {
                    panic!("{item:?}");
                };
                let (parsed_call, expected_call) = (manifest.routing.inbound.clone().unwrap(), call.details(start));
                assert_eq!(
                    (parsed_call.vessel_id, parsed_call.voyage),
                    (expected_call.vessel_id, expected_call.voyage)
                );
                let declares = matches!(item.action, Action::Declare(_));
                assert_eq!(manifest.routing.bills.len(), usize::from(declares), "{item:?}");
                assert_eq!(manifest.parties.is_empty(), !declares, "{item:?}");
            }
        }
    }
}
