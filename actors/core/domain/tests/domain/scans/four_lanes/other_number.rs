//! A camera reads the number of another container.

use super::*;

const MISREAD: &str = "MSKU1284565";
const OTHER: &str = "TCLU7654321";

fn read_as(camera_reads: &'static [&'static str]) -> Load {
    Load {
        camera_reads,
        ..Load::default()
    }
}

fn set_rule_for_mismatch(site: &mut Site, tier: Option<Tier>) {
    let code = FindingCode::OcrMismatch;
    site.change_policy(|policy| {
        policy.findings.retain(|rule| rule.code != code);
        policy.findings.extend(tier.map(|tier| FindingRule { code, tier }));
    });
}

#[test]
fn it_needs_an_officer_under_every_policy_unless_the_own_number_is_read_too() {
    for (reads, may_leave) in [
        (&[MISREAD][..], true),
        (&[OTHER], false),
        (&[MISREAD, OTHER], false),
        (&[OTHER, PAINTED_NUMBER], true),
    ] {
        for_each_transport(ALL_TRANSPORTS, |site| {
            set_rule_for_mismatch(site, None);
            site.declare_default_cargo(CONTAINER);
            site.drive_with(&[CONTAINER], read_as(reads));
            site.review_image(Clear);
            assert_eq!(site.may_leave(CONTAINER), may_leave, "{reads:?}");
        });
    }
}

#[test]
fn a_clean_examination_covers_only_the_numbers_that_were_read_before_it() {
    for (before, after, may_leave) in [
        (&[MISREAD], &[MISREAD], true),
        (&[OTHER], &[OTHER], true),
        (&[MISREAD], &[OTHER], false),
        (&[OTHER], &["CSQU3054383"], false),
    ] {
        for_each_transport(ALL_TRANSPORTS, |site| {
            set_rule_for_mismatch(site, Some(Tier::Exam));
            site.declare_default_cargo(CONTAINER);
            site.drive_with(&[CONTAINER], read_as(before));
            site.review_image(Clear);
            site.examine(CONTAINER, false).unwrap();
            site.release("ana", CONTAINER, false).unwrap();
            assert_eq!(site.case(CONTAINER).stage, Stage::Released);
            site.drive_with(&[CONTAINER], read_as(after));
            assert_eq!(
                site.case(CONTAINER).stage == Stage::Released,
                may_leave,
                "{before:?} {after:?}"
            );
        });
    }
}

#[test]
fn a_number_that_was_read_on_a_trailer_is_new_when_the_container_passes_alone() {
    for_each_transport(&[Transport::Files], |site| {
        set_rule_for_mismatch(site, Some(Tier::Exam));
        site.declare_default_cargo(CONTAINER);
        site.declare_default_cargo(OTHER_CONTAINER);
        site.drive_with(&[CONTAINER, OTHER_CONTAINER], read_as(&[OTHER]));
        site.review_image(Clear);
        site.review_image(Clear);
        site.examine(CONTAINER, false).unwrap();
        site.release("ana", CONTAINER, false).unwrap();
        site.drive_with(&[CONTAINER], read_as(&[OTHER]));
        assert_eq!(site.case(CONTAINER).stage, Stage::UnderReview);
    });
}

#[test]
fn an_officers_release_does_not_cover_a_number_in_a_later_revision_of_the_scan() {
    for (revised_reads, may_leave) in [(&[MISREAD][..], true), (&[MISREAD, OTHER], false)] {
        for_each_transport(&[Transport::Files], |site| {
            set_rule_for_mismatch(site, Some(Tier::Review));
            site.declare_default_cargo(CONTAINER);
            site.drive_with(&[CONTAINER], read_as(&[MISREAD]));
            site.review_image(Clear);
            site.release("ana", CONTAINER, false).unwrap();

            let case = site.case(CONTAINER);
            let named = case.scans.iter().find(|item| !item.scan.is_joined()).unwrap();
            let revised = Scan {
                revision: Digest::of(b"revised"),
                ..Scan::clone(&named.scan)
            };
            site.loads
                .insert(revised.id, (vec![Radiography], read_as(revised_reads)));
            site.record_scan_on(case.no, CONTAINER, revised);
            assert_eq!(site.may_leave(CONTAINER), may_leave, "{revised_reads:?}");
        });
    }
}

#[test]
fn a_part_of_the_own_number_excuses_nothing_once_later_reads_outweigh_it() {
    let mut site = Site::new(Transport::Live);
    set_rule_for_mismatch(&mut site, None);
    site.declare_default_cargo(CONTAINER);
    let no = site.case(CONTAINER).no;
    site.start_pass(no, LANE).unwrap();
    let mut evidence = SENSORS.map(|sensor| site.evidence(sensor, read_as(&[PAINTED_NUMBER, OTHER]), true));
    let step = evidence[1].steps.last_mut().unwrap();
    step.weights = step.weights.with_weight(ThreatFamily::Undeclared, 1);
    site.finish_pass(no, LANE, evidence.to_vec()).unwrap();
    site.run_actors();
    site.review_image(Clear);
    assert!(!site.may_leave(CONTAINER));
}
