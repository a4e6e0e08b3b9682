//! Tests for watch-list sharing: query quotas, and containers that could not be checked against a partner's list. A
//! share is a partner agency's permission to query one watch list.

use portcullis_domain::command::{ClusterCommand, TargetingCommand};
use portcullis_domain::id::{Digest, ListName};
use portcullis_domain::inspection::Stage;
use portcullis_domain::outcome::RefusalReason;
use portcullis_domain::selection::{Ground, SelectionInputs};
use portcullis_domain::sharing::{Change, ChangeKind, Partner, ShareTerms};
use portcullis_domain::targeting::ListVersion;
use portcullis_domain::version::Version;

use super::port::{CommandResult, Port};
use super::{CONTAINER, watchlist_hit_inputs};

const SECRET: Digest = Digest([5; 32]);

fn name(text: &str) -> ListName {
    text.parse().unwrap()
}

fn change_sharing(port: &mut Port, kind: ChangeKind) -> CommandResult {
    let (name, reason) = (name("north"), "agreed".to_owned());
    port.targeting("ana", TargetingCommand::Sharing(Change { name, kind, reason }))
}

fn grant(grantee: &str, quota: u32, secret: Digest) -> ChangeKind {
    ChangeKind::Grant(ShareTerms {
        list: name("tips"),
        grantee: grantee.parse().unwrap(),
        quota,
        key: secret.0,
        secret,
    })
}

fn add_partner() -> ChangeKind {
    ChangeKind::AddPartner(Partner {
        share: name("south"),
        key: [6; 32],
    })
}

fn charge_quota(port: &mut Port, rotations: u32, identifiers: u32) -> Result<(), RefusalReason> {
    let command = ClusterCommand::ChargeShare {
        share: name("north"),
        secret: SECRET,
        rotations,
        identifiers,
    };
    port.cluster(command).map(drop)
}

fn port_with_list(version: Version) -> Port {
    let mut port = Port::without_budget(version);
    let list = ListVersion {
        name: name("tips"),
        version: Digest([1; 32]),
        record: Digest([2; 32]),
        entries: 3,
        max_age_days: 30,
    };
    port.targeting("ana", TargetingCommand::ImportList(list)).unwrap();
    port
}

#[test]
fn daily_quota_is_charged_atomically_and_not_reset_by_rotation_or_new_grant() {
    let port = &mut port_with_list(Version::NEWEST);
    change_sharing(port, grant("system/north", 10, SECRET)).unwrap();
    assert_eq!(
        [7, 4, 3].map(|size| charge_quota(port, 0, size)),
        [Ok(()), Err(RefusalReason::QuotaSpent), Ok(())]
    );
    change_sharing(port, ChangeKind::Rotate).unwrap();
    assert_eq!(
        [0, 1].map(|rotations| charge_quota(port, rotations, 1)),
        [Err(RefusalReason::StalePlan), Err(RefusalReason::QuotaSpent)]
    );

    change_sharing(port, grant("system/north", 12, Digest([9; 32]))).unwrap();
    assert_eq!(
        [3, 2].map(|size| charge_quota(port, 1, size)),
        [Err(RefusalReason::QuotaSpent), Ok(())]
    );
    let (share, now) = (port.ledger.share(&name("north")).unwrap(), port.ledger.now());
    assert_eq!((share.terms.key, share.total), (SECRET.0, 12));
    assert_eq!(
        [now, now.plus_millis(86_400_000)].map(|at| share.remaining_quota(at)),
        [0, 12]
    );

    change_sharing(port, ChangeKind::Revoke).unwrap();
    assert_eq!(charge_quota(port, 1, 1), Err(RefusalReason::UnknownList));
    port.assert_consistent();
}

#[test]
fn share_requires_its_list_and_secret_and_cannot_change_grantee() {
    let first = grant("system/north", 10, SECRET);
    assert_eq!(
        change_sharing(&mut Port::without_budget(Version::NEWEST), first.clone()),
        Err(RefusalReason::UnknownList)
    );
    let port = &mut port_with_list(Version::NEWEST);
    change_sharing(port, first).unwrap();
    assert_eq!(
        change_sharing(port, grant("system/other", 10, SECRET)),
        Err(RefusalReason::InvalidArgument)
    );
    let reason = "ended".to_owned();
    let erase = TargetingCommand::Erase {
        records: vec![(None, SECRET)],
        reason: reason.clone(),
    };
    let name = name("tips");
    for command in [erase, TargetingCommand::RemoveList { name, reason }] {
        assert_eq!(port.targeting("ana", command), Err(RefusalReason::InvalidArgument));
    }
}

#[test]
fn a_container_waits_for_a_partners_answer_and_an_outage_revokes_no_release() {
    let port = &mut Port::without_budget(Version::NEWEST);
    change_sharing(port, add_partner()).unwrap();
    port.announce_only(CONTAINER, "DE");
    port.profile(CONTAINER);
    let unchecked = || SelectionInputs {
        unchecked: vec![name("north")],
        ..SelectionInputs::default()
    };
    assert_eq!(port.select(CONTAINER, unchecked()), Stage::UnderReview);
    assert!(!port.ledger.awaits_officer(&port.case(CONTAINER), port.now));
    assert_eq!(port.select(CONTAINER, SelectionInputs::default()), Stage::Released);
    assert_eq!(port.select(CONTAINER, unchecked()), Stage::Released);
    port.assert_consistent();
}

#[test]
fn up_to_version_7_an_unchecked_container_is_released_and_a_late_hit_revokes_that() {
    let port = &mut Port::without_budget(Version::V7);
    change_sharing(port, add_partner()).unwrap();
    port.announce_only(CONTAINER, "DE");
    port.profile(CONTAINER);
    let unchecked = || SelectionInputs {
        unchecked: vec![name("north")],
        ..SelectionInputs::default()
    };
    let grounds = |port: &Port| {
        port.case(CONTAINER)
            .targeting
            .selection
            .as_ref()
            .unwrap()
            .grounds
            .clone()
    };
    assert_eq!(port.select(CONTAINER, unchecked()), Stage::Released);
    assert_eq!(grounds(port), [Ground::NotChecked(name("north"))]);
    assert!(!port.ledger.would_select(&port.case(CONTAINER), &unchecked()));

    assert_eq!(port.select(CONTAINER, watchlist_hit_inputs()), Stage::UnderReview);
    assert!(matches!(grounds(port)[..], [Ground::List(_)]));

    // Removing the partner does not turn "not checked" into "clear".
    port.select(CONTAINER, unchecked());
    change_sharing(port, ChangeKind::RemovePartner).unwrap();
    port.select(CONTAINER, SelectionInputs::default());
    assert!(grounds(port).contains(&Ground::NotChecked(name("north"))));
    port.assert_consistent();
}

#[test]
fn sharing_encodings_are_stable() {
    for version in [Version::V3, Version::NEWEST] {
        let port = &mut port_with_list(version);
        let (first_command, first_leaf) = (port.commands.len(), port.leaves.len());
        change_sharing(port, grant("system/north", 10, SECRET)).unwrap();
        charge_quota(port, 0, 3).unwrap();
        for kind in [
            ChangeKind::Rotate,
            ChangeKind::Revoke,
            add_partner(),
            ChangeKind::RemovePartner,
        ] {
            change_sharing(port, kind).unwrap();
        }
        let names = ["grant", "query", "rotate", "revoke", "add_partner", "remove_partner"].map(str::to_owned);
        let commands = names.clone().into_iter().zip(port.commands[first_command..].to_vec());
        port.compare_golden(Version::V3, "sharing-commands.hex", &Vec::from_iter(commands));
        let leaves = names.into_iter().zip(port.leaves[first_leaf..].to_vec());
        port.compare_golden(Version::V3, "sharing-leaves.hex", &Vec::from_iter(leaves));
    }
}
