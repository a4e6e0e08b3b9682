//! Property tests over random command histories, and tests that the audit detects forged logs.

use portcullis_ledger::audit::Audit;

use super::*;

/// Applies one random operation. The ledger may refuse it.
fn apply_step(port: &mut Port, scan_seed: u8, (kind, uses_other_container, random_byte): (u8, bool, u8)) {
    let (container, other) = if uses_other_container {
        (OTHER_CONTAINER, CONTAINER)
    } else {
        (CONTAINER, OTHER_CONTAINER)
    };
    let analyst = ["ida", "jan", "kim"][usize::from(random_byte % 3)];
    let verdict = [Clear, Clear, Clear, Suspicious, Unreadable][usize::from(random_byte % 5)];
    match kind {
        0..=2 => declare(port, container, "M"),
        3..=5 => scan(
            port,
            scan_seed,
            container,
            if random_byte < 24 { CONTRABAND } else { CLEAN },
        ),
        6..=11 => {
            sign_on(port, analyst);
            allocate(port);
            if let Some(review) = allocated_reviews(port, analyst).first() {
                submit_verdict(
                    port,
                    analyst,
                    *review,
                    verdict,
                    if random_byte < 80 { READ_TWICE } else { READ_ONCE },
                )
                .unwrap();
            }
        }
        12 => sign_off(port, analyst),
        13 => port.wait(600_000),
        14 => {
            for review in Vec::from_iter(port.ledger.disputed_reviews().map(|open| open.review.id)) {
                arbitrate(port, "sam", review, verdict).unwrap();
            }
        }
        15 => drop(set_review_policy(port, (random_byte > 64).then(review_all_policy))),
        16 => drop(set_police_hold(port, container, random_byte < 100)),
        _ if port.ledger.open_inspection(&id(container)).is_none() => {}
        17..=19 => drop(release_by(
            port,
            ["ana", "ben"][usize::from(random_byte % 2)],
            container,
            random_byte < 40,
        )),
        20 => drop(port.depart(container)),
        21 if random_byte < 100 => drop(close(port, container)),
        21 => drop(
            port.refer(container, Channel::Examination)
                .and_then(|_| port.examine(container, false)),
        ),
        22 => drop(port.refer(container, Channel::Scan)),
        23 => drop(port.pass(container, SCANNING_LANE)),
        24 if port.ledger.open_inspection(&id(other)).is_some() => {
            if let Some(recorded) = port.case(container).scans.iter().find(|recorded| !recorded.detached) {
                reassign(port, &recorded.scan, container, other);
            }
        }
        _ => {
            run_pipeline(port, container);
        }
    }
}

#[test]
fn no_history_releases_an_unread_image_or_strands_a_review() {
    let config = ProptestConfig {
        rng_seed: prop::test_runner::RngSeed::Fixed(71),
        ..ProptestConfig::default()
    };
    proptest!(config, |(
        selective in any::<bool>(),
        steps in prop::collection::vec((0..31_u8, any::<bool>(), any::<u8>()), 20..90)
    )| {
        let mut port = port_with_image_review(Version::NEWEST, selective.then(|| SelectionPolicy::with_budget(0)));
        for (scan_seed, operation) in (0..).zip(steps) {
            apply_step(&mut port, scan_seed, operation);
            let backlog = port.ledger.review_backlog();
            // `first` and `second` count the reviews that wait for a first and for a second reading.
            let counted = backlog.first + backlog.second + backlog.allocated + backlog.disputed;
            prop_assert_eq!(counted, port.ledger.open_reviews().count());
        }
        port.assert_consistent();
        let cases = port.ledger.inspections_from(InspectionNo(0));
        let awaiting_analyst = Vec::from_iter(cases.filter(|case| case.awaits_only_analyst()).map(|case| case.no));
        // Drain the backlog: each analyst clears an image, and a senior officer clears every disputed one. In
        // `apply_step`, kind 6 is a review and kind 14 is an arbitration. The bytes 90 to 92 select the three analysts
        // and the verdict `Clear`.
        for _ in 0..4 * port.ledger.open_reviews().count() {
            for operation in [(6, false, 90), (6, false, 91), (6, false, 92), (14, false, 90)] {
                apply_step(&mut port, 0, operation);
            }
        }
        prop_assert_eq!(port.ledger.open_reviews().count(), 0);
        for no in awaiting_analyst {
            prop_assert!(port.ledger.may_leave(port.ledger.inspection(no).unwrap()));
        }
        port.assert_consistent();
    });
}

#[test]
fn audit_detects_release_not_supported_by_verdicts() {
    let mut port = port_with_unread_image(Version::NEWEST);
    read_image_as(&mut port, "ida", Clear, READ_TWICE);
    read_image_as(&mut port, "jan", Clear, READ_ONCE);
    // A forgery modifies an event, or returns `false` to drop it.
    type Forgery = fn(&mut Event) -> bool;
    let forgeries: [(Forgery, _); 4] = [
        (
            |event| !matches!(event, Event::ImageReviewOpened { .. }),
            "an unread image",
        ),
        (
            |event| !matches!(event, Event::ImageRead { lot: READ_ONCE, .. }),
            "without the readings",
        ),
        (
            |event| {
                if let Event::ImageRead { reading, .. } = event {
                    reading.by = "ida".parse().unwrap();
                }
                true
            },
            "another person's own",
        ),
        (
            |event| {
                if let Event::ImageReviewSettled { outcome, .. } = event {
                    *outcome = Some(Suspicious);
                }
                true
            },
            "against an analyst's verdict",
        ),
    ];
    for (forge, expected) in forgeries {
        let (mut leaves, mut audit) = (port.leaves.clone(), Audit::default());
        leaves.retain_mut(|leaf| forge(&mut leaf.event));
        (0..)
            .zip(&leaves)
            .for_each(|(entry, leaf)| audit.check_entry(entry, leaf));
        assert!(
            audit.violations().iter().any(|breach| breach.what.contains(expected)),
            "{expected}: {:?}",
            audit.violations()
        );
        assert!(
            crate::replay::verify_by_replay(&leaves)
                .unwrap_err()
                .contains("does not re-derive")
        );
    }
}
