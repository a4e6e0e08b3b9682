//! Tests for allocating images to analysts, allocation timeouts, second readings and arbitration.

use std::collections::BTreeMap;

use portcullis_domain::access::{Grant, Name, Role};
use portcullis_domain::session::Login;

use super::*;

fn backlog(version: Version, count: u8) -> Port {
    let mut port = room(version, None);
    (0..count).for_each(|number| scan(&mut port, number, &format!("TSTU{number:07}"), CLEAN));
    port
}

#[apply(from_v5!)]
fn the_seed_decides_who_gets_which_of_the_oldest_images(version: Version) {
    let mut port = backlog(version, 20);
    sign_on(&mut port, "ida");
    sign_on(&mut port, "jan");
    let mut counts = BTreeMap::new();
    for seed in 0..1600_u32 {
        let plan = port
            .ledger
            .plan_allocation(port.ledger.now(), Digest::of(&seed.to_be_bytes()).0);
        let [
            ClusterCommand::Allocation(AllocationCommand::Allocate { review, analyst }),
            _,
            _,
            _,
        ] = &plan[..]
        else {
            panic!("{plan:?}");
        };
        *counts.entry((*review, analyst.clone())).or_insert(0) += 1;
    }
    assert!(
        counts.len() == 16 && counts.values().all(|count| (60..140).contains(count)),
        "{counts:?}"
    );
}

#[apply(from_v5!)]
fn the_containers_of_one_image_are_allocated_in_a_row(version: Version) {
    let mut port = room(version, None);
    for serial in 0..12_u8 {
        let part = Scan {
            position: serial % 2,
            containers: 2,
            ..record(&port, serial / 2, &format!("TSTU{serial:07}"))
        };
        submit(&mut port, &part, CLEAN);
    }
    sign_on(&mut port, "ida");
    for _ in 0..6 {
        allocate(&mut port);
        let own = held(&port, "ida");
        let source = |at: usize| port.ledger.open_review(own[at]).unwrap().review.task.source;
        assert_eq!(source(0), source(1));
        for review in own {
            give(&mut port, "ida", review, Clear, ONCE).unwrap();
        }
    }
}

#[apply(from_v5!)]
fn a_case_counts_as_cleared_only_once_its_second_reading_agrees(version: Version) {
    for verdict in [Clear, Suspicious] {
        let mut port = waiting(version);
        read_as(&mut port, "ida", verdict, TWICE);
        assert!(!port.case(BOX).is_read_as_clear());
        read_as(&mut port, "jan", verdict, TWICE);
        assert_eq!(port.case(BOX).is_read_as_clear(), verdict == Clear);
    }
}

#[apply(from_v5!)]
fn an_analyst_can_neither_choose_nor_skip_an_image(version: Version) {
    let mut port = backlog(version, 20);
    sign_on(&mut port, "ida");
    allocate(&mut port);
    let own = held(&port, "ida");
    let other = port.ledger.open_reviews().last().unwrap().review.id;
    for (by, review) in [("ida", own[1]), ("ida", other), ("jan", own[0])] {
        assert_eq!(give(&mut port, by, review, Clear, ONCE), Err(RefusalReason::Reserved));
    }
    assert_eq!(
        arbitrate(&mut port, "sam", other, Clear),
        Err(RefusalReason::WrongStage)
    );
    sign_off(&mut port, "ida");
    sign_on(&mut port, "ida");
    allocate(&mut port);
    assert_eq!(held(&port, "ida"), own);
    port.check();
}

#[apply(from_v5!)]
fn images_that_nobody_on_duty_may_see_raise_an_alarm(version: Version) {
    let mut port = waiting(version);
    ask(
        &mut port,
        "ida",
        ImageReviewCommand::StartDuty {
            terminals: vec!["south".parse().unwrap()],
        },
    )
    .unwrap();
    allocate(&mut port);
    assert_eq!(alarms(&mut port), ["image-review:unstaffed"]);
    port.wait(HOUR_MS + 1);
    sign_on(&mut port, "jan");
    assert_eq!(alarms(&mut port), ["image-review:overdue"]);
    read_as(&mut port, "jan", Clear, ONCE);
    assert!(alarms(&mut port).is_empty());
}

#[apply(from_v5!)]
fn an_image_left_lying_is_taken_back_and_takes_a_late_verdict_until_a_colleague_has_it(version: Version) {
    for (colleague, answer) in [(None, Ok(Answer::Done)), (Some("jan"), Err(RefusalReason::Reserved))] {
        let mut port = backlog(version, 2);
        sign_on(&mut port, "ida");
        allocate(&mut port);
        let own = held(&port, "ida");
        port.wait(590_000);
        give(&mut port, "ida", own[0], Clear, ONCE).unwrap();
        port.wait(590_000);
        allocate(&mut port);
        assert_eq!(held(&port, "ida"), [own[1]], "only the current image can time out");
        port.wait(10_000);
        allocate(&mut port);
        assert_eq!(port.ledger.duties().count(), 0);
        if let Some(colleague) = colleague {
            sign_on(&mut port, colleague);
        }
        allocate(&mut port);
        assert_eq!(give(&mut port, "ida", own[1], Suspicious, ONCE), answer);
        port.check();
    }
}

#[test]
fn a_reader_concedes_or_refers_a_disagreement_but_cannot_overrule_a_suspicion() {
    for (reader, verdict) in [("ida", Clear), ("ida", Suspicious), ("jan", Suspicious)] {
        let mut port = waiting(Version::V6);
        let review = read_as(&mut port, "ida", Suspicious, TWICE);
        read_as(&mut port, "jan", Clear, TWICE);
        assert_eq!(
            arbitrate(&mut port, "jan", review, Clear),
            Err(RefusalReason::OwnRuling)
        );
        arbitrate(&mut port, reader, review, verdict).unwrap();
        assert_eq!(may_leave(&port, BOX), verdict == Clear);
        port.check();
    }
}

#[apply(from_v5!)]
fn a_second_reading_is_blind_and_a_disagreement_goes_to_a_third_person(version: Version) {
    for (first, second, third, outcome) in [
        (Clear, Clear, None, Clear),
        (Unreadable, Suspicious, None, Suspicious),
        (Suspicious, Clear, Some(Clear), Clear),
        (Clear, Unreadable, Some(Suspicious), Suspicious),
    ] {
        let mut port = waiting(version);
        let seen = |port: &Port| {
            (
                gate(port, BOX),
                headline(&port.case(BOX), None, Reader::Customs),
                port.case(BOX).facts(),
            )
        };
        let before = seen(&port);
        let review = read_as(&mut port, "ida", first, TWICE);
        assert_eq!(seen(&port), before);
        sign_on(&mut port, "ida");
        allocate(&mut port);
        assert_eq!(alarms(&mut port), ["image-review:second-reader"]);
        read_as(&mut port, "jan", second, TWICE);
        if let Some(third) = third {
            assert_eq!(alarms(&mut port), ["image-review:arbitration"]);
            for reader in ["ida", "jan"].into_iter().filter(|_| version == Version::V5) {
                assert_eq!(
                    arbitrate(&mut port, reader, review, third),
                    Err(RefusalReason::OwnRuling)
                );
            }
            port.check();
            arbitrate(&mut port, "sam", review, third).unwrap();
        }
        assert_eq!(
            (port.case(BOX).image_reviews[0].outcome, may_leave(&port, BOX)),
            (Some(outcome), outcome == Clear)
        );
        assert!(alarms(&mut port).is_empty());
        port.check();
    }
}

#[apply(from_v5!)]
fn marks_have_to_fit_the_verdict_and_the_image_and_their_text_is_personal(version: Version) {
    let mut port = waiting(version);
    sign_on(&mut port, "ida");
    allocate(&mut port);
    let review = held(&port, "ida")[0];
    for (verdict, marks) in [
        (Suspicious, vec![]),
        (Clear, vec![MARK]),
        (Suspicious, vec![MARK; 33]),
        (Suspicious, vec![ImageMark { right: 10_001, ..MARK }]),
        (
            Suspicious,
            vec![ImageMark {
                view: Modality::RadiographyAbove,
                ..MARK
            }],
        ),
    ] {
        let report = ImageReport {
            marks,
            ..report(verdict)
        };
        let refused = ask(
            &mut port,
            "ida",
            ImageReviewCommand::Read {
                review,
                report,
                lot: ONCE,
            },
        );
        assert_eq!(refused, Err(RefusalReason::InvalidArgument));
    }
    give(&mut port, "ida", review, Suspicious, TWICE).unwrap();
    assert_eq!(
        port.leaves.last().unwrap().event.personal_records(),
        [(Some(port.case(BOX).no), NOTE)]
    );
}

#[apply(from_v5!)]
fn readers_with_links_from_one_administrator_read_twice_and_overrule_with_an_alarm(version: Version) {
    let mut port = waiting(version);
    for who in ["person/ida", "person/jan", "person/sam"] {
        let (name, link): (Name, _) = (who.parse().unwrap(), Digest::of(who.as_bytes()));
        let grant = Grant {
            name: name.clone(),
            role: Role::ImageAnalyst,
            terminal: None,
        };
        for body in [
            ExternalBody::GrantRole {
                grant,
                reason: "new".to_owned(),
            },
            ExternalBody::MakeLoginLink {
                link,
                name,
                lasts_ms: 600_000,
                reason: "new".to_owned(),
            },
            ExternalBody::BeginSession {
                session: link,
                login: Login::Link(link),
                lasts_ms: HOUR_MS,
                idle_ms: HOUR_MS,
            },
        ] {
            port.external("person/admin", body).unwrap();
        }
    }
    let review = read_as(&mut port, "person/ida", Suspicious, TWICE);
    sign_on(&mut port, "person/jan");
    sign_on(&mut port, "kim");
    let related = AllocationCommand::Allocate {
        review,
        analyst: "person/jan".parse().unwrap(),
    };
    assert_eq!(
        port.cluster(ClusterCommand::Allocation(related)),
        Err(RefusalReason::StalePlan)
    );
    sign_off(&mut port, "kim");
    read_as(&mut port, "person/jan", Clear, ONCE);
    arbitrate(&mut port, "person/sam", review, Clear).unwrap();
    assert_eq!(
        (may_leave(&port, BOX), alarms(&mut port)),
        (true, vec![format!("alone:{BOX}")])
    );
    port.check();
}
