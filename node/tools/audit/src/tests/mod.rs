//! Tests that valid packs pass and that each forgery fails at the forged entry, even if the forger has the log's
//! signing key.
#![allow(clippy::unwrap_used, reason = "tests may panic")]

mod closures;
mod fixtures;
mod forgeries;
mod gateways;
mod hostile;
mod records;

use std::fs;

use portcullis_domain::command::{ExternalBody, TargetingCommand};
use portcullis_domain::event::{Actor, Event};
use portcullis_domain::id::{BootId, InspectionNo, NodeId};
use portcullis_domain::inspection::{Ruling, Stage};
use portcullis_domain::selection::Channel;
use portcullis_domain::version::Version;
use portcullis_tlog::{Endorsement, KeyChain, Signer, TrustedKeys};

use self::fixtures::{COMPLIANT, NOTE, SUSPECT, decide, log_with_commands, signer, standard_log};
use crate::{AttachmentKind, FileCount, OmissionReason, Pack, Report, Writer, verify};

#[track_caller]
fn assert_fails(report: &Report, entry: Option<usize>, expected_error: &str) {
    let entry = entry.map(|entry| entry as u64);
    let has_expected_error = report
        .problems
        .iter()
        .any(|problem| problem.what.contains(expected_error));
    assert!(
        !report.verified && !report.trusted && report.first_wrong_entry == entry && has_expected_error,
        "expected {entry:?}, {expected_error:?}: {:#?}",
        report.problems
    );
}

#[test]
fn valid_period_passes_with_correct_counts_at_every_version() {
    for &version in Version::ALL.iter().filter(|version| **version >= Version::V3) {
        let log = standard_log(version);
        let report = log
            .period_pack()
            .verify_with(Some(&fixtures::trust()), &[log.checkpoint(3), log.checkpoint(80)]);
        assert!(report.verified && report.trusted, "{report:#?}");
        assert_eq!(report.consistent_with, [3, 80]);
        let checked = report.checked;
        assert_eq!(checked.entries, log.leaves.len() as u64);
        assert_eq!((checked.draws, checked.conclusions, checked.held), (2, 2, 1));
        assert_eq!((checked.four_eyes, report.signed_readings), (2, 2));
    }
}

#[test]
fn period_ending_before_checkpoint_passes_and_reports_unchecked_entries() {
    let log = standard_log(Version::NEWEST);
    let report = log
        .period_pack_until(75, &[80])
        .verify_with(Some(&fixtures::trust()), &[log.checkpoint(80)]);
    assert!(report.verified, "{report:#?}");
    assert!(report.not_checked.iter().any(|line| line.starts_with("Entries 75 to")));
}

#[test]
fn valid_case_passes_and_discloses_no_other_container_at_every_version() {
    for &version in Version::ALL.iter().filter(|version| **version >= Version::V3) {
        let log = standard_log(version);
        let pack = log.case_pack(&[10]);
        let report = pack.verify_with(Some(&fixtures::trust()), &[log.checkpoint(10)]);
        assert!(report.verified && report.trusted, "{report:#?}");
        assert_eq!((report.checked.conclusions, report.checked.four_eyes), (1, 2));
        let contents: Vec<Vec<u8>> = pack.files().iter().map(|file| fs::read(file).unwrap()).collect();
        let pack_contains = |text: &[u8]| {
            contents
                .iter()
                .any(|bytes| bytes.windows(text.len()).any(|part| part == text))
        };
        assert!(pack_contains(SUSPECT.as_bytes()) && pack_contains(NOTE) && !pack_contains(COMPLIANT.as_bytes()));
    }
}

#[test]
fn pack_is_untrusted_without_a_key_and_fails_with_the_wrong_key() {
    let pack = standard_log(Version::NEWEST).period_pack();
    let report = pack.verify_with(None, &[]);
    assert!(report.verified && !report.trusted);
    assert!(report.not_checked[0].contains("no trusted key"));
    let older = Signer::new(signer().verifier().name(), [8; 32]);
    let trust = TrustedKeys {
        keys: vec![older.verifier()],
        ..TrustedKeys::default()
    };
    assert_fails(
        &pack.verify_with(Some(&trust), &[]),
        None,
        "not signed by a trusted key",
    );
    let chain = KeyChain(vec![Endorsement::sign(&older, signer().verifier())]);
    fs::write(pack.path("key-chain"), chain.to_string()).unwrap();
    assert!(pack.verify_with(Some(&trust), &[]).trusted, "the key was rotated");
}

#[test]
fn an_absent_file_passes_only_with_a_stated_reason() {
    let mut log = standard_log(Version::NEWEST);
    log.files.retain(|_, (salt, _)| salt.is_empty());
    let pack = log.case_pack(&[]);
    let report = pack.verify();
    let erased = FileCount {
        kind: AttachmentKind::Personal,
        omitted: Some(OmissionReason::Erased),
        count: 1,
    };
    assert!(report.verified && report.files.contains(&erased), "{report:#?}");
    assert!(report.not_checked.iter().any(|line| line.contains("erased")));
    fs::remove_dir_all(pack.path("personal")).unwrap();
    assert_fails(
        &pack.verify(),
        Some(log.last_index_of("hold_placed")),
        "gives no reason",
    );
}

#[test]
fn writer_removes_unfinished_pack_and_never_overwrites() {
    let directory = tempfile::tempdir().unwrap();
    let mut writer = Writer::create(&directory.path().join("pack")).unwrap();
    writer.append(&[b"entry"]).unwrap();
    drop(writer);
    assert_eq!(directory.path().read_dir().unwrap().count(), 0);
    let error = Writer::create(&standard_log(Version::NEWEST).period_pack().path("")).unwrap_err();
    assert!(error.why.contains("already exists"));
}

#[test]
fn a_node_failure_that_aborts_several_passes_is_part_of_the_case() {
    let mut log = standard_log(Version::NEWEST);
    let started = log.last_index_of("pass_started");
    log.leaves.truncate(started + 2);
    let inspection = log.leaves[started].event.subjects().inspections[0];
    log.leaves[started + 1].actor = Actor::Cluster;
    log.leaves[started + 1].event = Event::NodeDown {
        node: NodeId(1),
        boot: BootId(1),
        aborted: vec![InspectionNo(1), inspection],
    };
    let pack = log.case_pack(&[]);
    let (report, case) = verify(&Pack::open(&pack.path("")).unwrap(), None, &[]);
    assert_eq!(
        case.map(|case| case.inspection.stage),
        Some(Stage::Queued),
        "{report:#?}"
    );
}

#[test]
fn a_referral_after_a_release_passes() {
    let log = log_with_commands(Version::NEWEST, -1000, |inspection| {
        let refer = TargetingCommand::Refer {
            inspection,
            channel: Channel::Examination,
            reason: "a tip".to_owned(),
        };
        vec![("ana", ExternalBody::Targeting(refer))]
    });
    for report in [log.period_pack().verify(), log.case_pack(&[]).verify()] {
        assert!(report.verified && report.checked.selections == 2, "{report:#?}");
    }
}

#[test]
fn a_seized_container_that_leaves_without_an_authorized_removal_is_noted() {
    let log = log_with_commands(Version::NEWEST, 60_000, |inspection| {
        let equipment = SUSPECT.parse().unwrap();
        vec![
            ("ana", decide(inspection, Ruling::Seize)),
            ("tos", ExternalBody::ReportDeparture { equipment }),
        ]
    });
    for report in [log.period_pack().verify(), log.case_pack(&[]).verify()] {
        assert!(
            report.verified && report.notes[0].starts_with("A seized container left"),
            "{report:#?}"
        );
    }
}
