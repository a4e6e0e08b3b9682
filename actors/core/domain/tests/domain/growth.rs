//! Ledger growth: a closed inspection leaves behind only a fixed number of bytes per request.

use portcullis_domain::codec::to_bytes;
use portcullis_domain::command::{AbortCause, ActorBody, ClusterCommand, ExternalBody};
use portcullis_domain::equipment::EquipmentId;
use portcullis_domain::evidence::{Modality, Weights};
use portcullis_domain::id::LaneId;
use portcullis_domain::inspection::Ruling;
use portcullis_domain::manifest::{Manifest, Party, PartyRole, Personal};
use portcullis_domain::placement::ActorKey;
use portcullis_domain::policy::Policy;
use portcullis_domain::version::Version;
use portcullis_driver::{LedgerDriver, build};
use portcullis_ledger::{Ledger, RESPONSE_RETENTION_MS};

const LANE: LaneId = LaneId(1);

fn start() -> LedgerDriver {
    // One aborted pass is enough to send a container to an officer.
    let policy = Policy {
        passes_max: 1,
        ..Policy::initial()
    };
    let mut port = LedgerDriver::streaming(LedgerDriver::default().now, 0);
    port.bootstrap(build::CLUSTER, policy, Version::NEWEST).unwrap();
    port.install_lanes([build::lane(LANE, "T1", &[Modality::Radiation])])
        .unwrap();
    port
}

/// Sends a command that changes nothing.
fn send_noop(port: &mut LedgerDriver) {
    let node_up = ClusterCommand::NodeUp {
        node: build::NODE,
        boot: build::BOOT,
        expect: Some(build::BOOT),
        capacity: 100,
        version: Version::NEWEST.number(),
    };
    port.send_as_leader(node_up).unwrap();
}

/// Runs one visit: announcement, aborted pass, release by an officer and departure.
fn visit(port: &mut LedgerDriver, number: u64) {
    port.now = port.now.plus_millis(50);
    let equipment = EquipmentId::new(&format!("ABCU{number:07}")).unwrap();
    let manifest = Manifest {
        parties: vec![Party {
            role: PartyRole::Importer,
            identity: Personal::Open {
                salt: [1; 16],
                value: "Example Trading Company".to_owned(),
            },
        }],
        ..build::coffee()
    };
    let inspection = port
        .announce(build::announcement(equipment.clone(), "T1", manifest))
        .unwrap();
    port.record_manifest_weights(inspection, Weights::ZERO).unwrap();
    port.start_pass(inspection, LANE).unwrap();
    let cause = AbortCause::DeviceLost;
    port.send_as_actor(ActorKey::Lane(LANE), ActorBody::Abort { inspection, cause })
        .unwrap();
    port.conclude(inspection).unwrap();
    // Waiving the scan takes two officers.
    for officer in ["ana", "ben"] {
        let decision = ExternalBody::Decide {
            inspection,
            ruling: Ruling::Release,
            reason: "looked at".to_owned(),
            facts: portcullis_domain::id::CommandNo(0),
            alone: false,
            salt: [7; 16],
        };
        port.send_external(officer, decision).unwrap();
    }
    port.send_external("tos", ExternalBody::ReportDeparture { equipment })
        .unwrap();
    port.take_leaves();
}

#[test]
fn closed_inspection_retains_only_deduplication_keys() {
    let mut port = start();
    let (setup_requests, _) = port.ledger.response_and_tombstone_counts();
    // Responses are cached for a day. An ended visit's documents are retained for 30 days.
    let requests_per_visit = 4;
    let pause_ms = 30 * RESPONSE_RETENTION_MS + 1;
    // Enough visits to fill every actor's cache of 64 outcomes.
    const WARMUP_VISITS: u64 = 2_500;
    for number in 0..WARMUP_VISITS {
        visit(&mut port, number);
        if number % 100 == 99 {
            port.now = port.now.plus_millis(pause_ms);
        }
        // An inspection's number is a command number, and determines its fusion shard. This extra command changes the
        // gap between inspection numbers, so that they cover all shards.
        send_noop(&mut port);
    }
    let mut sizes = Vec::new();
    for batch in 0..4_u64 {
        for number in 0..100 {
            visit(&mut port, WARMUP_VISITS + batch * 100 + number);
        }
        // After the pause, each command evicts some expired responses.
        port.now = port.now.plus_millis(pause_ms);
        while port.ledger.response_and_tombstone_counts().0 > 0 {
            send_noop(&mut port);
        }
        sizes.push(to_bytes(&port.ledger).len());
    }
    assert_eq!(
        (port.ledger.inspection_count(), port.ledger.closed_count()),
        (0, WARMUP_VISITS + 400)
    );
    assert_eq!(
        port.ledger.response_and_tombstone_counts(),
        (0, requests_per_visit * (WARMUP_VISITS as usize + 400) + setup_requests)
    );
    // Each visit adds 16 bytes for each of its requests. Otherwise only the log head varies in size, by a few
    // digests.
    for pair in sizes.windows(2) {
        let deviation = pair[1].abs_diff(pair[0]).abs_diff(100 * requests_per_visit * 16);
        assert!(deviation < 1024, "{sizes:?}");
    }
}

/// `cargo test -p portcullis-domain growth -- --ignored --nocapture`
#[test]
#[ignore = "manual: a measurement of a minute: memory and snapshot of a million closed inspections"]
fn a_million_closed_inspections() {
    let mut port = start();
    let before = resident_bytes();
    for number in 0..1_000_000 {
        visit(&mut port, number);
    }
    let (cached_responses, expired_requests) = port.ledger.response_and_tombstone_counts();
    eprintln!(
        "within a day: {cached_responses} cached responses, {expired_requests} expired requests, {} MB more resident, snapshot {} bytes",
        (resident_bytes() - before) >> 20,
        to_bytes(&port.ledger).len()
    );
    port.now = port.now.plus_millis(RESPONSE_RETENTION_MS + 1);
    for number in 0..50_000 {
        visit(&mut port, number);
    }
    let (cached_responses, expired_requests) = port.ledger.response_and_tombstone_counts();
    let bytes = to_bytes(&port.ledger);
    eprintln!(
        "a day later: {cached_responses} cached responses, {expired_requests} expired requests, snapshot {} bytes",
        bytes.len()
    );
    drop(port);
    let before = resident_bytes();
    let started = std::time::Instant::now();
    let restored: Ledger = portcullis_domain::codec::from_bytes(&bytes).unwrap();
    eprintln!(
        "read back in {} ms, {} MB more resident",
        started.elapsed().as_millis(),
        resident_bytes().saturating_sub(before) >> 20
    );
    assert_eq!(restored.closed_count(), 1_050_000);
}

/// Returns the resident set size of this process.
fn resident_bytes() -> usize {
    let statm = std::fs::read_to_string("/proc/self/statm").unwrap();
    statm.split(' ').nth(1).unwrap().parse::<usize>().unwrap() * 4096
}
