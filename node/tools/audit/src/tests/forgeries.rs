use std::fs;
use std::sync::Arc;

use portcullis_domain::event::{Actor, Amendment, Event, Leaf};
use portcullis_domain::id::{Digest, InspectionNo};
use portcullis_domain::inspection::Stage;
use portcullis_domain::policy::Tier;
use portcullis_domain::selection::draw::SecretKey;
use portcullis_domain::selection::{Controls, Draw, Selection, draw};
use portcullis_domain::targeting::Action;
use portcullis_domain::version::Version;

use super::assert_fails;
use super::fixtures::{Log, SUSPECT, signed_weighing, standard_log, trust};

/// Forges the last entry of `kind` and signs the resulting log. Asserts that both the period pack and the case pack
/// fail at that entry. `expected_errors` has the error for each pack, in that order.
#[track_caller]
fn assert_caught(kind: &str, expected_errors: [&str; 2], forge: impl FnOnce(&mut Leaf)) {
    let mut log = standard_log(Version::NEWEST);
    let entry = log.last_index_of(kind);
    forge(&mut log.leaves[entry]);
    assert_period_and_case_packs_fail(&log, entry, expected_errors);
}

#[track_caller]
fn assert_period_and_case_packs_fail(log: &Log, entry: usize, [period_error, case_error]: [&str; 2]) {
    assert_fails(&log.period_pack().verify(), Some(entry), period_error);
    assert_fails(&log.case_pack(&[]).verify(), Some(entry), case_error);
}

fn selection(leaf: &mut Leaf) -> &mut Selection {
    match &mut leaf.event {
        Event::Selected { selection, .. } => Arc::make_mut(selection),
        other => panic!("{other:?}"),
    }
}

fn act_as(leaf: &mut Leaf, officer: &str) {
    if let Actor::External { principal, .. } = &mut leaf.actor {
        *principal = officer.parse().unwrap();
    }
}

/// Returns an entry index and three logs tampered with at that index: by a harmless edit to a reason, by removing the
/// entry, and by swapping it with the next.
fn tampered_logs() -> (usize, [Log; 3]) {
    let [mut changed, mut removed, mut reordered] = [
        standard_log(Version::NEWEST),
        standard_log(Version::NEWEST),
        standard_log(Version::NEWEST),
    ];
    let entry = changed.last_index_of("approval_requested");
    if let Event::ApprovalRequested { reason, .. } = &mut changed.leaves[entry].event {
        reason.push('!');
    }
    removed.leaves.remove(entry);
    reordered.leaves.swap(entry, entry + 1);
    (entry, [changed, removed, reordered])
}

#[test]
fn detects_tampering_without_the_signing_key() {
    let (entry, forged) = tampered_logs();
    for forged in forged {
        let (pack, forged) = (standard_log(Version::NEWEST).period_pack(), forged.period_pack());
        fs::copy(forged.path("log/entries"), pack.path("log/entries")).unwrap();
        assert_fails(&pack.verify(), Some(entry), "changed, removed or moved");
        for file in ["log/hashes", "pack.json"] {
            fs::copy(forged.path(file), pack.path(file)).unwrap();
        }
        let report = pack.verify();
        let unsigned = |problem: &crate::Problem| problem.what.contains("not those that the checkpoint signs");
        assert!(!report.verified && report.problems.iter().any(unsigned), "{report:#?}");
    }
}

#[test]
fn changed_or_moved_case_entry_fails_inclusion_proof() {
    let (entry, [changed, _, reordered]) = tampered_logs();
    for forged in [changed, reordered] {
        let (pack, name) = (
            standard_log(Version::NEWEST).case_pack(&[]),
            format!("entries/{entry}.leaf"),
        );
        fs::copy(forged.case_pack(&[]).path(&name), pack.path(&name)).unwrap();
        assert_fails(&pack.verify(), Some(entry), "changed or moved");
    }
}

#[test]
fn detects_removed_or_reordered_entry_in_validly_signed_log() {
    let (entry, [_, removed, reordered]) = tampered_logs();
    for forged in [removed, reordered] {
        assert_fails(
            &forged.period_pack().verify(),
            Some(entry),
            "no other officer has a current request",
        );
    }
    let mut log = standard_log(Version::NEWEST);
    let entry = log.last_index_of("evidence_recorded");
    log.leaves.remove(entry);
    assert_period_and_case_packs_fail(&log, entry, ["scanned completely", "other evidence"]);
}

#[test]
fn saved_checkpoints_detect_and_locate_validly_signed_fork() {
    let (original, (entry, [forked, ..])) = (standard_log(Version::NEWEST), tampered_logs());
    assert!(forked.period_pack().verify().verified, "this change violates no rule");
    let (before, after) = (entry - 2, entry + 2);
    let saved = [original.checkpoint(after), original.checkpoint(before)];
    let range = format!("at an entry from {before} to {}", after - 1);
    assert_fails(&forked.period_pack().verify_with(Some(&trust()), &saved), None, &range);
    assert_fails(
        &forked.case_pack(&[before, after]).verify_with(Some(&trust()), &saved),
        None,
        "forked",
    );
    assert_fails(
        &forked.case_pack(&[]).verify_with(Some(&trust()), &saved),
        None,
        "no proof",
    );
    let ends_earlier = forked.period_pack_until(entry, &[after]);
    assert_fails(&ends_earlier.verify_with(Some(&trust()), &saved), None, "forked");
}

#[test]
fn saved_checkpoint_detects_truncated_log() {
    let mut log = standard_log(Version::NEWEST);
    let saved = [log.checkpoint(log.leaves.len())];
    log.leaves.pop();
    assert_fails(&log.period_pack().verify_with(Some(&trust()), &saved), None, "cut back");
}

#[test]
fn detects_skipped_forged_or_repeated_draw() {
    assert_caught("selected", ["draw is missing", "has no draw"], |leaf| {
        selection(leaf).draw = None
    });
    assert_caught("selected", ["does not follow from its proof"; 2], |leaf| {
        // `lot` is the random value of the draw.
        selection(leaf).draw.iter_mut().for_each(|draw| draw.lot ^= 1);
    });
    // Both proofs are valid, but one uses the forger's own key and the other is for a later visit.
    for (key, visit_offset) in [(SecretKey([2; 32]), 0), (SecretKey([9; 32]), 1)] {
        assert_caught("selected", ["not this visit's draw"; 2], |leaf| {
            let (selection, equipment) = (selection(leaf), SUSPECT.parse().unwrap());
            let visit = InspectionNo(selection.draw.as_ref().unwrap().visit.0 + visit_offset);
            let proof = key.prove(&draw::input(&equipment, visit));
            selection.draw = Draw::from_proof(key.public(), &equipment, visit, proof);
        });
    }
}

#[test]
fn detects_container_queued_without_selection() {
    let mut log = standard_log(Version::NEWEST);
    let entry = log.last_index_of("profiled");
    log.leaves.remove(entry + 1);
    assert_fails(&log.period_pack().verify(), Some(entry + 1), "must be selected");
    if let Event::Profiled { queued, .. } = &mut log.leaves[entry].event {
        *queued = true;
    }
    assert_fails(&log.period_pack().verify(), Some(entry), "skips its selection");
}

#[test]
fn detects_dispute_or_amendment_that_bypasses_selection() {
    let mut log = standard_log(Version::NEWEST);
    let entry = log.last_index_of("profiled");
    let inspection = log.leaves[entry].event.subjects().inspections[0];
    let disputed = Event::Disputed {
        inspection,
        equipment: SUSPECT.parse().unwrap(),
        findings: Vec::new(),
    };
    let amended = Event::Amended {
        inspection,
        equipment: SUSPECT.parse().unwrap(),
        amendment: Amendment::default(),
        declaration: None,
        replaces: None,
        findings: Vec::new(),
        reopened: true,
    };
    log.leaves[entry].actor = log.leaves[entry - 1].actor.clone();
    for event in [disputed, amended] {
        log.leaves[entry].event = event;
        assert_period_and_case_packs_fail(&log, entry, ["revokes a release"; 2]);
    }
}

#[test]
fn detects_selection_not_made_by_the_cluster() {
    let officer = standard_log(Version::NEWEST).leaves.last().unwrap().actor.clone();
    assert_caught("selected", ["is not selected yet", "no officer's referral"], |leaf| {
        leaf.actor = officer;
        if let Event::Selected { reason, .. } = &mut leaf.event {
            reason.push_str("a tip");
        }
    });
}

#[test]
fn detects_unrequested_waiver() {
    let log = standard_log(Version::NEWEST);
    let inspection = log.leaves[log.last_index_of("concluded")].event.subjects().inspections[0];
    assert_caught("approved", ["waive", "no current request"], |leaf| {
        if let Event::Approved { action, .. } = &mut leaf.event {
            *action = Action::Waive { inspection };
        }
    });
}

#[test]
fn draw_for_earlier_visit_fails_period_pack_and_is_unchecked_in_case_pack() {
    let (mut log, key, equipment) = (
        standard_log(Version::NEWEST),
        SecretKey([2; 32]),
        SUSPECT.parse().unwrap(),
    );
    let (entry, visit) = (log.last_index_of("selected"), InspectionNo(1));
    let proof = key.prove(&draw::input(&equipment, visit));
    selection(&mut log.leaves[entry]).draw = Draw::from_proof(key.public(), &equipment, visit, proof);
    assert_fails(&log.period_pack().verify(), Some(entry), "not this visit's draw");
    let unchecked = log.case_pack(&[]).verify().not_checked;
    assert!(
        unchecked.iter().any(|line| line.contains("claims to inherit")),
        "{unchecked:#?}"
    );
}

#[test]
fn detects_wrong_selection() {
    assert_caught("selected", ["the rules select scan", "logged rates"], |leaf| {
        (selection(leaf).controls, selection(leaf).grounds) = Default::default();
        if let Event::Selected { added, stage, .. } = &mut leaf.event {
            (*added, *stage) = (Controls::default(), Stage::Released);
        }
    });
    assert_caught("selected", ["risk -5", "a risk of 0"], |leaf| selection(leaf).risk = -5);
}

#[test]
fn detects_wrong_conclusion() {
    assert_caught("concluded", ["the evidence gives exam"; 2], |leaf| {
        if let Event::Concluded { verdict, .. } = &mut leaf.event {
            verdict.tier = Tier::Release;
        }
    });
    assert_caught("concluded", ["the conclusion names [0]", "other evidence"], |leaf| {
        if let Event::Concluded { evidence, .. } = &mut leaf.event {
            evidence.pop();
        }
    });
}

#[test]
fn detects_self_approval() {
    assert_caught(
        "approved",
        ["another officer has to approve", "ana alone decides"],
        |leaf| {
            act_as(leaf, "ana");
        },
    );
    assert_caught("ruled", ["another officer has to"; 2], |leaf| act_as(leaf, "ana"));
    assert_caught("ruled", ["no pending sealed ruling of eve"; 2], |leaf| {
        if let Event::Ruled { first: Some(first), .. } = &mut leaf.event {
            first.adjudication.by = "eve".parse().unwrap();
        }
    });
}

#[test]
fn detects_release_without_required_four_eyes_approval() {
    let mut log = standard_log(Version::NEWEST);
    let entry = log.last_index_of("ruling_sealed");
    log.leaves.remove(entry);
    let Event::Ruled {
        inspection,
        equipment,
        ruling,
        reason,
        ..
    } = log.leaves[entry].event.clone()
    else {
        panic!("expected the second officer's ruling after the sealed one")
    };
    log.leaves[entry].event = Event::Adjudicated {
        inspection,
        equipment,
        ruling,
        reason,
    };
    assert_period_and_case_packs_fail(&log, entry, ["four-eyes approval is required"; 2]);
}

#[test]
fn detects_swapped_reading() {
    let original = standard_log(Version::NEWEST);
    let digest_at = |entry: usize| original.leaves[entry].event.evidence()[0].digest;
    let entry = original.last_index_of("evidence_recorded");
    let first = original
        .leaves
        .iter()
        .position(|leaf| leaf.event.kind() == "evidence_recorded");
    let (own_digest, other_readings) = (digest_at(entry), original.files[&digest_at(first.unwrap())].1.clone());
    let inspection = original.leaves[entry].event.subjects().inspections[0];

    let mut log = original.clone();
    log.files.insert(own_digest, (Vec::new(), other_readings.clone()));
    assert_period_and_case_packs_fail(&log, entry, ["is not the file that the entry names"; 2]);

    // Also forge the entry, so that it references the substituted file.
    for (readings, expected_error) in [
        (other_readings, "is not about this pass"),
        (
            signed_weighing([8; 32], inspection, inspection.0),
            "is not signed with the key of that device",
        ),
        (signed_weighing([3; 32], inspection, 1), "are not numbers"),
    ] {
        let mut log = original.clone();
        if let Event::EvidenceRecorded { evidence, .. } = &mut log.leaves[entry].event {
            evidence[0].digest = Digest::of(&readings);
        }
        log.files.insert(Digest::of(&readings), (Vec::new(), readings));
        assert_period_and_case_packs_fail(&log, entry, [expected_error; 2]);
    }
}

#[test]
fn detects_shifted_boundary_between_salt_and_note() {
    for split in [15, 17] {
        let mut log = standard_log(Version::NEWEST);
        for (salt, content) in log.files.values_mut().filter(|(salt, _)| !salt.is_empty()) {
            let all = [&salt[..], content].concat();
            (*salt, *content) = (all[..split].to_vec(), all[split..].to_vec());
        }
        // The records file of a period stores no boundary.
        assert_fails(
            &log.case_pack(&[]).verify(),
            Some(log.last_index_of("hold_placed")),
            "personal/",
        );
    }
}
