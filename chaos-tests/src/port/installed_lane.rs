//! Simulates a lane of installed equipment: a camera whose records have a container number, and a weighbridge whose
//! records do not. Trucks pass alone or close together, records arrive in any order, and some weighings are lost.

use std::sync::Arc;

use portcullis_domain::equipment::EquipmentId;
use portcullis_domain::id::Timestamp;
use portcullis_proto::v1 as pb;
use portcullis_proto::v1::Stage::{Released, UnderReview};
use portcullis_proto::v1::scan_file::Kind;
use rand::RngExt as _;
use rand::seq::SliceRandom as _;

use super::client::Client;
use super::lanes::TERMINAL;
use crate::history::Request;

const LANE: u32 = 801;
const CAMERA: &str = "installed-camera";
const WEIGHBRIDGE: &str = "installed-weighbridge";
/// The time between two convoys, on the port's clock. A convoy is one or two trucks that pass close together.
const CONVOY_GAP_MS: u64 = 3 * 60 * 1000;

/// Submits records until the workload winds down. `origin` is the instant at which port time equalled real time.
pub(super) async fn run(mut client: Client, origin: Timestamp) {
    let shared = client.shared.clone();
    for convoy_number in (0_u64..).take_while(|_| !shared.is_winding_down()) {
        let clock = shared.port_clock().await;
        tokio::time::sleep(clock.real_duration(CONVOY_GAP_MS)).await;
        if convoy_number == 0 {
            register(&mut client).await;
        }
        let mut cases = client.list_inspections(&[Released, UnderReview]).await;
        cases.retain(|case| shared.containers().announced.contains_key(&case.number));
        cases.shuffle(&mut client.rng);
        let containers = cases
            .into_iter()
            .map(|case| case.equipment_id)
            .chain((2 * convoy_number..).filter_map(unannounced_container));
        let convoy = Vec::from_iter(containers.take(client.rng.random_range(1..=2)));

        let (mut records, mut at_ms) = (Vec::new(), clock.now().millis_since(origin));
        for container in convoy {
            at_ms -= client.rng.random_range(8_000..28_000);
            let record = |scanner: &str, kind: Kind, content: String| pb::ScanRecord {
                scanner: scanner.to_owned(),
                // The cluster only hashes this id, so it cannot learn the container number from it. The invariant
                // checks use the id to find out which container the record really belongs to.
                record_id: format!("{container}/{convoy_number}"),
                captured_at_ms: origin.0 + clock.real_duration(at_ms).as_millis() as u64,
                containers: Vec::from_iter((scanner == CAMERA).then(|| container.clone())),
                files: vec![pb::ScanFile {
                    kind: kind.into(),
                    content: content.into_bytes().into(),
                    ..Default::default()
                }],
                ..Default::default()
            };
            records.push(record(
                CAMERA,
                Kind::Recognition,
                format!(r#"{{"numbers":["{container}"]}}"#),
            ));
            if client.rng.random_ratio(3, 4) {
                let gross_kg = client.rng.random_range(18_000..40_000);
                records.push(record(
                    WEIGHBRIDGE,
                    Kind::Weighing,
                    format!(r#"{{"gross_kg":{gross_kg}}}"#),
                ));
            }
        }
        records.shuffle(&mut client.rng);
        for record in records {
            let request = pb::SubmitScanRequest {
                context: client.context(&record.scanner, &record.scanner),
                record: Some(record),
                ..Default::default()
            };
            client.send_with_retries(&Arc::new(Request::SubmitScan(request))).await;
        }
    }
}

/// A valid container number that no terminal announces.
fn unannounced_container(serial: u64) -> Option<String> {
    let mut numbers = (0..10).map(|digit| format!("TSTU{serial:06}{digit}"));
    numbers.find(|number| EquipmentId::new(number).is_ok_and(|id| id.findings().is_empty()))
}

async fn register(client: &mut Client) {
    for (name, sensor) in [(CAMERA, pb::Modality::Ocr), (WEIGHBRIDGE, pb::Modality::Weighbridge)] {
        let request = pb::DefineScannerRequest {
            context: client.context(name, "operator"),
            definition: Some(pb::ScannerDefinition {
                name: name.to_owned(),
                terminal: TERMINAL.to_owned(),
                lane: Some(LANE),
                sensors: vec![sensor.into()],
                ..Default::default()
            }),
        };
        client
            .send_with_retries(&Arc::new(Request::DefineScanner(request)))
            .await;
    }
}
