//! Tests the stored installation and the nodes' certificate requests.

use portcullis_domain::command::{ClusterCommand, ExternalBody, TargetingCommand};
use portcullis_domain::event::{Actor, Event, Leaf};
use portcullis_domain::id::{ClusterId, CommandNo, Digest, Incarnation, NodeId, Timestamp};
use portcullis_domain::outcome::RefusalReason;
use portcullis_domain::version::Version;

use crate::golden::assert_matches_golden;
use crate::selection::port::{CommandResult, Port};

const NODE: NodeId = NodeId(7);

fn put_command(expected_version: u64, content: u8) -> ExternalBody {
    let record = Digest([content; 32]);
    ExternalBody::PutInstallation {
        expected_version,
        record,
    }
}

fn request_command(key: u8) -> ExternalBody {
    let (node, public_key) = (NODE, vec![key; 3]);
    ExternalBody::RequestCertificate { node, public_key }
}

fn put(port: &mut Port, expected_version: u64, content: u8) -> CommandResult {
    port.external("system/root", put_command(expected_version, content))
}

fn request(port: &mut Port, key: u8) -> CommandResult {
    port.external("node/7", request_command(key))
}

fn add_node(port: &mut Port) {
    let add = ExternalBody::AddNode {
        wanted: Some(NODE),
        above: NodeId::NONE,
        incarnation: Incarnation([7; 16]),
        address: "127.0.0.7:7400".to_owned(),
    };
    port.external("ana", add).unwrap();
}

fn stored(port: &Port) -> (u64, Option<Digest>) {
    (port.ledger.installation_version(), port.ledger.installation_record())
}

#[test]
fn only_the_expected_version_is_replaced() {
    let mut port = Port::without_budget(Version::NEWEST);
    assert_eq!(stored(&port), (0, None));
    assert_eq!(put(&mut port, 1, 1), Err(RefusalReason::InstallationChanged));
    put(&mut port, 0, 1).unwrap();
    put(&mut port, 1, 2).unwrap();
    for expected in [0, 1, 3, u64::MAX] {
        assert_eq!(put(&mut port, expected, 3), Err(RefusalReason::InstallationChanged));
    }
    assert_eq!(stored(&port), (2, Some(Digest([2; 32]))));
    port.assert_consistent();
}

#[test]
fn the_audit_rejects_a_skipped_version() {
    let mut port = Port::without_budget(Version::NEWEST);
    put(&mut port, 0, 1).unwrap();
    let (mut leaves, record) = (port.leaves.clone(), Digest([1; 32]));
    leaves.last_mut().unwrap().event = Event::InstallationStored { version: 2, record };
    assert!(crate::replay::verify_by_replay(&leaves).is_err());
}

#[test]
fn only_a_superseded_record_can_be_erased_or_expire() {
    let mut port = Port::without_budget(Version::NEWEST);
    put(&mut port, 0, 1).unwrap();
    put(&mut port, 1, 2).unwrap();
    for (content, refusal) in [(2, Some(RefusalReason::InvalidArgument)), (1, None)] {
        let records = vec![(None, Digest([content; 32]))];
        let erase = TargetingCommand::Erase {
            records: records.clone(),
            reason: "requested".to_owned(),
        };
        assert_eq!(port.targeting("ana", erase).err(), refusal);
        assert_eq!(
            port.cluster(ClusterCommand::ExpirePersonalData { records }).err(),
            refusal
        );
    }
}

#[test]
fn a_member_has_one_certificate_request_until_it_is_removed() {
    let mut port = Port::without_budget(Version::NEWEST);
    assert_eq!(request(&mut port, 1), Err(RefusalReason::UnknownNode));
    add_node(&mut port);
    request(&mut port, 1).unwrap();
    request(&mut port, 2).unwrap();
    let log_size = port.leaves.len();
    request(&mut port, 2).unwrap();
    assert_eq!(port.leaves.len(), log_size);
    assert_eq!(
        Vec::from_iter(port.ledger.certificate_requests()),
        [(NODE, &[2_u8; 3][..])]
    );
    port.assert_consistent();

    port.external("ana", ExternalBody::RemoveNode { node: NODE }).unwrap();
    assert_eq!(request(&mut port, 3), Err(RefusalReason::NodeRemoved));
    assert_eq!(port.ledger.certificate_requests().count(), 0);
}

#[test]
fn a_restore_keeps_the_installation_and_discards_the_requests() {
    let mut port = Port::without_budget(Version::NEWEST);
    add_node(&mut port);
    request(&mut port, 1).unwrap();
    put(&mut port, 0, 1).unwrap();
    port.ledger = port.ledger.clone_for_restore();
    let (cluster, until) = (ClusterId([9; 16]), port.ledger.now());
    port.cluster(ClusterCommand::RestoreFrozen { cluster, until }).unwrap();
    assert_eq!(stored(&port), (1, Some(Digest([1; 32]))));
    assert_eq!(port.ledger.certificate_requests().count(), 0);

    add_node(&mut port);
    request(&mut port, 1).unwrap();
    put(&mut port, 1, 2).unwrap();
    assert!(port.ledger.is_frozen());
}

#[test]
fn encodings_are_stable() {
    let commands = [
        ("put_installation".to_owned(), put_command(1, 2)),
        ("request_certificate".to_owned(), request_command(3)),
    ];
    assert_matches_golden("installation-commands.hex", &commands);
    let (record, node, public_key) = (Digest([2; 32]), NODE, vec![3; 3]);
    let events = [
        Event::InstallationStored { version: 2, record },
        Event::CertificateRequested { node, public_key },
    ];
    let leaves = events.map(|event| {
        let leaf = Leaf {
            number: CommandNo(71),
            at: Timestamp(1),
            actor: Actor::Cluster,
            event,
            salt: None,
        };
        (leaf.event.kind().to_owned(), leaf)
    });
    assert_matches_golden("installation-leaves.hex", &leaves);
}
