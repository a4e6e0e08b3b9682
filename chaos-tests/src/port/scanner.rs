//! A simulated installed scanner that submits scans of already decided containers. To keep runs fast, images are small
//! and are included only if image review is enabled.

use portcullis_proto::v1 as pb;
use portcullis_proto::v1::Stage::{Released, UnderReview};
use portcullis_proto::v1::scan_file::Kind;
use rand::RngExt as _;

use super::client::Client;
use super::lanes::TERMINAL;
use super::targeter::random_case;
use crate::history::Request;
use crate::write::CallOutcome;

const NAME: &str = "scanner";
/// The capture time of every scan. It precedes every departure, so a record that arrives after its container has left
/// is still matched to the visit that has ended.
const CAPTURED_AT_MS: u64 = 100_000_000_000;

/// Submits scans, some of them with a vendor's alarm, until the workload winds down.
pub(super) async fn run(mut client: Client) {
    let (shared, mut is_registered) = (client.shared.clone(), false);
    let (pause_factor, scans_per_alarm) = if shared.options.image_review { (1, 8) } else { (6, 2) };
    for number in (0_u64..).take_while(|_| !shared.is_winding_down()) {
        client.pause(shared.options.pause * pause_factor).await;
        if !is_registered {
            let request = pb::DefineScannerRequest {
                context: client.context(NAME, "operator"),
                definition: Some(pb::ScannerDefinition {
                    name: NAME.to_owned(),
                    terminal: TERMINAL.to_owned(),
                    ..Default::default()
                }),
            };
            is_registered = matches!(
                client.send(Request::DefineScanner(request)).await,
                CallOutcome::Applied(_)
            );
        }
        let Some(case) = random_case(&mut client, &[Released, UnderReview])
            .await
            .filter(|_| is_registered)
        else {
            continue;
        };
        let context = client.context(NAME, NAME);
        let (kind, content) = match shared.options.image_review {
            true => (Kind::Image, image(&mut client)),
            false => (Kind::Raw, number.to_be_bytes().to_vec()),
        };
        let record = pb::ScanRecord {
            scanner: NAME.to_owned(),
            record_id: format!("{}.{number}", shared.options.first_request),
            captured_at_ms: CAPTURED_AT_MS,
            containers: vec![case.equipment_id],
            files: vec![pb::ScanFile {
                kind: kind.into(),
                content: content.into(),
                ..Default::default()
            }],
            alarms: Vec::from_iter(
                client
                    .rng
                    .random_ratio(1, scans_per_alarm)
                    .then(|| "dense object".to_owned()),
            ),
            ..Default::default()
        };
        let request = pb::SubmitScanRequest {
            context,
            record: Some(record),
            ..Default::default()
        };
        client.write(Request::SubmitScan(request)).await;
    }
}

/// Generates a PGM image of a uniform load on a bright background, where nothing attenuates the X-ray beam. Random
/// noise keeps it from being flagged as a duplicate.
fn image(client: &mut Client) -> Vec<u8> {
    let (width, height) = (256, 80);
    let mut file = format!("P5\n{width} {height}\n255\n").into_bytes();
    for pixel in 0..width * height {
        let is_load = (12..width - 12).contains(&(pixel % width)) && (12..height - 12).contains(&(pixel / width));
        let is_axle = (24..88).contains(&(pixel % width)) && pixel / width >= height - 8;
        let greys = match (is_load, is_axle) {
            (true, _) => 120..126,
            // An image qualifies only if its grey levels reach down to black.
            (_, true) if pixel % width < 40 => 0..3,
            (_, true) => 0..244,
            _ => 244..250,
        };
        file.push(client.rng.random_range(greys));
    }
    file
}
