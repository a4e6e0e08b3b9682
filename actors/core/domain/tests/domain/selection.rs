//! Tests for selection, holds, four-eyes approval and examination records.
//!
//! Selection decides which controls a container needs: a document check, a scan or an examination. Its random part uses
//! the draw, a verifiable random value that is fixed for each visit. A find is contraband discovered in an examination.

mod casework;
mod orders;
pub(crate) mod port;
mod sharing;
mod urgency;

use std::collections::BTreeMap;

use portcullis_domain::alarm::AlarmKey;
use portcullis_domain::codec::to_bytes;
use portcullis_domain::command::{
    ClusterCommand, Command, CommandBody, ExternalBody, InspectionSummary, RolloutCommand, TargetingCommand,
};
use portcullis_domain::event::Leaf;
use portcullis_domain::evidence::Modality;
use portcullis_domain::gate::Blocker;
use portcullis_domain::id::Digest;
use portcullis_domain::inspection::{Ruling, Stage};
use portcullis_domain::outcome::{Answer, RefusalReason};
use portcullis_domain::policy::Policy;
use portcullis_domain::privacy::PrivacyRetention;
use portcullis_domain::ruling::FourEyesRule;
use portcullis_domain::selection::draw::SecretKey;
use portcullis_domain::selection::{CERTAIN_PPM, Channel, Ground, ListHit, SelectionInputs, SelectionPolicy};
use portcullis_domain::targeting::{Action, ListVersion};
use portcullis_domain::version::{Rule, Version};
use proptest::prelude::*;

use self::port::{NOTE, PASSIVE_LANE, Port, SCANNING_LANE, examination, id, policy};
use crate::golden::assert_strict_decoding;

const CONTAINER: &str = "MSKU1234565";

pub(crate) fn watchlist_hit_inputs() -> SelectionInputs {
    let hit = ListHit {
        list: "un".parse().unwrap(),
        version: Digest([3; 32]),
        record: Digest([4; 32]),
        score: 930,
        matcher: 1,
        exact: false,
    };
    SelectionInputs {
        hits: vec![hit],
        ..SelectionInputs::default()
    }
}

/// Dismisses the watch-list hit as two officers. An open hit blocks every release.
fn dismiss_gated_hit(port: &mut Port) {
    assert!(
        port.ledger
            .release_blockers(&port.case(CONTAINER))
            .contains(&Blocker::WatchlistHit)
    );
    let (inspection, hit) = (port.case(CONTAINER).no, watchlist_hit_inputs().hits[0].record);
    port.approve_by_two_officers(&Action::DismissHit { inspection, hit })
        .unwrap();
}

fn waiver(port: &Port) -> Action {
    Action::Waive {
        inspection: port.case(CONTAINER).no,
    }
}

#[test]
fn a_policy_without_selection_queues_every_container_and_logs_no_selection() {
    let mut port = Port::at_version(Version::NEWEST, None);
    assert_eq!(port.announce(CONTAINER, "DE"), Stage::Queued);
    assert_eq!(port.pass(CONTAINER, SCANNING_LANE), Ok(Stage::Released));
    assert_eq!(port.case(CONTAINER).targeting.selection, None);
}

#[test]
fn an_unselected_container_is_released_on_documents_without_a_lane() {
    let mut port = Port::without_budget(Version::NEWEST);
    port.announce_only(CONTAINER, "DE");
    port.profile(CONTAINER);
    assert_eq!(
        port.pass(CONTAINER, SCANNING_LANE),
        Err(RefusalReason::WrongStage),
        "a pass must not start before selection"
    );
    assert_eq!(port.profile_and_select(CONTAINER), Stage::Released);
    // `clearance_change` is `Some(true)` if the event lets the container leave, and `Some(false)` if it tells the
    // terminal that the container must stay.
    assert_eq!(port.leaves.last().unwrap().event.clearance_change(), Some(true));
    assert_eq!(port.depart(CONTAINER), Ok(Answer::Done));
}

#[test]
fn a_passive_check_needs_only_its_sensor_and_a_selected_scan_needs_all() {
    let mut port = Port::at_version(
        Version::NEWEST,
        Some(SelectionPolicy {
            passive: vec![Modality::Radiation],
            scan_from: Some(5000),
            ..SelectionPolicy::with_budget(0)
        }),
    );
    assert_eq!(port.announce("A1", "DE"), Stage::Queued);
    assert_eq!(port.pass("A1", PASSIVE_LANE), Ok(Stage::Released));
    port.announce(CONTAINER, "CO");
    assert_eq!(port.pass(CONTAINER, PASSIVE_LANE), Err(RefusalReason::LaneUnable));
    assert_eq!(port.pass(CONTAINER, SCANNING_LANE), Ok(Stage::Released));

    // A new rule asks for a scan of A1. Its inspection is already concluded and cannot take another scan, so it is held
    // for examination instead.
    port.add_rule("DE", Channel::Scan).unwrap();
    assert_eq!(port.profile_and_select("A1"), Stage::Held);
    assert_eq!(
        port.adjudicate("A1", Ruling::Release),
        Err(RefusalReason::ControlOutstanding)
    );
    port.assert_consistent();
}

#[test]
fn scan_budget_favours_high_risk_and_excludes_mandatory_scans() {
    let mut port = Port::at_version(Version::NEWEST, Some(SelectionPolicy::with_budget(100_000)));
    port.add_rule("EC", Channel::Scan).unwrap();
    let mut budget_scans_by_country = BTreeMap::<&str, u32>::new();
    for number in 0..500 {
        let (container, country) = (format!("B{number}"), ["CO", "DE", "DE", "EC", "DE"][number % 5]);
        port.announce(&container, country);
        let selection = port.case(&container).targeting.selection.clone().unwrap();
        assert!(selection.scan_ppm >= 20_000 && selection.examine_ppm == 10_000);
        assert!(country != "EC" || (selection.controls.scan && selection.scan_ppm == CERTAIN_PPM));
        *budget_scans_by_country.entry(country).or_default() +=
            u32::from(selection.grounds.contains(&Ground::Budget) || selection.grounds.contains(&Ground::Tie));
    }
    assert!(
        budget_scans_by_country["CO"] > 10 * budget_scans_by_country["DE"],
        "{budget_scans_by_country:?}"
    );
    let [today, _] = port.ledger.daily_selection_stats();
    assert!((45..=55).contains(&(today.random + today.risk)), "{today:?}");
    assert!(today.containers == 500 && today.is_over_budget(), "{today:?}");
    assert_eq!(port.ledger.rules().next().unwrap().1.hits, 100);
}

#[test]
fn indicators_need_version_7_and_rederive_from_the_log() {
    let mut port = Port::without_budget(Version::NEWEST);
    port.announce_only(CONTAINER, "CO");
    port.profile(CONTAINER);
    let mut inputs = SelectionInputs::default();
    inputs.indicators.push(portcullis_domain::selection::Indicator {
        reason: portcullis_domain::detail!("indicator-trader-new"),
        source: portcullis_domain::detail!("indicator-source-practice"),
        weight: 1500,
    });
    let case = port.case(CONTAINER);
    let command = ClusterCommand::Select {
        inspection: case.no,
        expect: case.version,
        inputs: inputs.clone(),
    };
    assert_eq!(
        portcullis_domain::command::CommandBody::Cluster(command).required_version(),
        Version::V7
    );
    assert_eq!(port.select(CONTAINER, inputs), Stage::Released);
    assert_eq!(port.case(CONTAINER).targeting.selection.as_ref().unwrap().risk, 7500);
    port.assert_consistent();
}

#[test]
fn a_draw_needs_a_proof_under_the_logged_key() {
    let mut port = Port::without_budget(Version::NEWEST);
    port.announce_only(CONTAINER, "DE");
    port.profile(CONTAINER);
    let case = port.case(CONTAINER);
    let input = port.ledger.draw_input(&case).unwrap();
    for proof in [
        None,
        Some(SecretKey([8; 32]).prove(&input)),
        Some(port::DRAW_SECRET.prove(b"other")),
    ] {
        let inputs = SelectionInputs {
            proof,
            ..SelectionInputs::default()
        };
        let select = ClusterCommand::Select {
            inspection: case.no,
            expect: case.version,
            inputs,
        };
        assert_eq!(port.cluster(select), Err(RefusalReason::StalePlan));
    }
}

#[test]
fn amending_or_reannouncing_preserves_draw_and_controls() {
    let mut port = Port::without_budget(Version::NEWEST);
    port.add_rule("CO", Channel::Examination).unwrap();
    assert_eq!(port.announce(CONTAINER, "DE"), Stage::Released);
    let draw = port.case(CONTAINER).targeting.selection.clone().unwrap().draw.clone();
    port.amend(CONTAINER, "CO").unwrap();
    assert_eq!(port.leaves.last().unwrap().event.clearance_change(), Some(false));
    assert_eq!(port.profile_and_select(CONTAINER), Stage::Held);
    port.amend(CONTAINER, "DE").unwrap();
    assert_eq!(port.profile_and_select(CONTAINER), Stage::Held);
    port.withdraw(CONTAINER).unwrap();
    port.adopt(policy(None));
    assert_eq!(port.announce(CONTAINER, "DE"), Stage::Queued);
    assert_eq!(port.pass(CONTAINER, SCANNING_LANE), Ok(Stage::Held));
    assert_eq!(port.case(CONTAINER).targeting.selection.clone().unwrap().draw, draw);
    port.assert_consistent();
}

#[test]
fn rule_that_cannot_be_evaluated_causes_document_check() {
    let mut port = Port::without_budget(Version::NEWEST);
    port.add_rule("CO", Channel::Scan).unwrap();
    assert_eq!(port.announce(CONTAINER, ""), Stage::UnderReview);
    assert!(port.case(CONTAINER).ruling_deadline().is_some());
    port.adjudicate(CONTAINER, Ruling::Release).unwrap();
    assert_eq!(
        port.profile_and_select(CONTAINER),
        Stage::Released,
        "the same reason must not reselect the container"
    );
    assert_eq!(
        port.select(CONTAINER, watchlist_hit_inputs()),
        Stage::UnderReview,
        "a new reason must reselect it"
    );
}

#[test]
fn a_clean_scan_does_not_replace_a_document_check() {
    let mut port = Port::without_budget(Version::NEWEST);
    port.announce(CONTAINER, "DE");
    assert_eq!(port.select(CONTAINER, watchlist_hit_inputs()), Stage::UnderReview);
    port.refer(CONTAINER, Channel::Scan).unwrap();
    assert_eq!(port.pass(CONTAINER, SCANNING_LANE), Ok(Stage::UnderReview));
    dismiss_gated_hit(&mut port);
    port.adjudicate(CONTAINER, Ruling::Release).unwrap();
    port.assert_consistent();
}

#[test]
fn waiver_needs_two_officers_and_is_voided_when_selection_changes() {
    let mut port = Port::without_budget(Version::NEWEST);
    port.add_rule("CO", Channel::Scan).unwrap();
    assert_eq!(port.announce(CONTAINER, "CO"), Stage::Queued);
    let waive = waiver(&port);
    assert_eq!(port.approve("ana", &waive), Ok(Answer::AwaitsOfficer));
    assert_eq!(port.approve("ana", &waive), Err(RefusalReason::OwnRuling));
    port.select(CONTAINER, watchlist_hit_inputs());
    dismiss_gated_hit(&mut port);
    assert_eq!(port.approve("ben", &waive), Ok(Answer::AwaitsOfficer));
    assert_eq!(port.stage(CONTAINER), Stage::Queued);
    assert_eq!(port.approve("ana", &waive), Ok(Answer::Done));
    assert_eq!(port.profile_and_select(CONTAINER), Stage::Released);
    port.amend(CONTAINER, "EC").unwrap();
    assert_eq!(
        port.profile_and_select(CONTAINER),
        Stage::Queued,
        "the waiver was for another declaration"
    );
    port.assert_consistent();
}

#[test]
fn scan_referral_after_find_allows_neither_withdrawal_nor_single_officer_release() {
    let mut port = Port::without_budget(Version::NEWEST);
    port.adopt(Policy {
        two_officers: vec![FourEyesRule::RELEASE_DESPITE_EXAM],
        ..policy(Some(SelectionPolicy::with_budget(0)))
    });
    port.announce(CONTAINER, "DE");
    port.refer(CONTAINER, Channel::Examination).unwrap();
    port.examine(CONTAINER, true).unwrap();
    port.refer(CONTAINER, Channel::Scan).unwrap();
    assert_eq!(port.withdraw(CONTAINER), Err(RefusalReason::WrongStage));
    assert_eq!(port.pass(CONTAINER, SCANNING_LANE), Ok(Stage::UnderReview));
    assert!(port.adjudicate(CONTAINER, Ruling::Release).is_err());
}

#[test]
fn a_referred_case_has_no_deadline_until_its_examination_is_recorded() {
    let mut port = Port::without_budget(Version::NEWEST);
    port.announce(CONTAINER, "DE");
    port.refer(CONTAINER, Channel::Examination).unwrap();
    assert_eq!(
        (port.stage(CONTAINER), port.case(CONTAINER).ruling_deadline()),
        (Stage::Held, None)
    );
    port.examine(CONTAINER, false).unwrap();
    let case = port.case(CONTAINER);
    let recorded = case.targeting.examinations[0].at;
    assert_eq!(case.ruling_deadline(), Some(recorded.plus_millis(3_600_000)));
}

#[test]
fn correcting_examination_to_positive_holds_released_container() {
    let mut port = Port::without_budget(Version::NEWEST);
    port.announce(CONTAINER, "DE");
    port.refer(CONTAINER, Channel::Examination).unwrap();
    port.examine(CONTAINER, false).unwrap();
    port.adjudicate(CONTAINER, Ruling::Release).unwrap();
    let correction_command = TargetingCommand::RecordExamination {
        inspection: port.case(CONTAINER).no,
        examination: examination(true),
        correction: Some("laboratory result".to_owned()),
        closed: None,
    };
    port.targeting("ben", correction_command).unwrap();
    assert_eq!(
        (
            port.stage(CONTAINER),
            port.leaves.last().unwrap().event.clearance_change()
        ),
        (Stage::Held, Some(false))
    );
    port.assert_consistent();
}

#[test]
fn subcategories_and_charges_are_recorded() {
    use portcullis_domain::evidence::ThreatFamily;
    use portcullis_domain::examination::{Charges, Subcategory};
    use portcullis_domain::manifest::Amount;
    let (mut tobacco, mut fined) = (examination(true), examination(true));
    tobacco.finds[0].family = ThreatFamily::Undeclared;
    tobacco.finds[0].subcategory = Some(Subcategory::Tobacco);
    let fines = Some(Amount {
        hundredths: 50_000,
        currency: "XOF".into(),
    });
    fined.charges = Some(Box::new(Charges { duty: None, fines }));
    for examination in [tobacco, fined] {
        let mut port = Port::without_budget(Version::NEWEST);
        port.announce(CONTAINER, "DE");
        port.refer(CONTAINER, Channel::Examination).unwrap();
        let record = TargetingCommand::RecordExamination {
            inspection: port.case(CONTAINER).no,
            examination,
            correction: None,
            closed: None,
        };
        port.targeting("ana", record).unwrap();
        port.assert_consistent();
    }
}

#[test]
fn switching_live_port_from_full_to_selective_scanning_raises_alarm() {
    let mut port = Port::at_version(Version::NEWEST, None);
    port.announce(CONTAINER, "DE");
    port.adopt(policy(Some(SelectionPolicy::with_budget(50_000))));
    // The `Draw` alarm reports that sampling was reduced, or that the key for random sampling was replaced.
    assert!(port.ledger.alarms().is_raised(&AlarmKey::Draw));
}

#[test]
fn a_hold_before_the_announcement_leads_to_a_scan_and_takes_two_officers_to_lift() {
    for selection in [None, Some(SelectionPolicy::with_budget(0))] {
        let mut port = Port::at_version(Version::NEWEST, selection);
        port.hold(CONTAINER).unwrap();
        assert_eq!(port.announce(CONTAINER, "DE"), Stage::Queued);
        assert_eq!(port.pass(CONTAINER, SCANNING_LANE), Ok(Stage::Held));
        port.examine(CONTAINER, false).unwrap();
        assert_eq!(
            port.adjudicate(CONTAINER, Ruling::Release),
            Err(RefusalReason::ControlOutstanding)
        );
        port.approve_by_two_officers(&Action::LiftHold {
            equipment: id(CONTAINER),
        })
        .unwrap();
        assert_eq!(port.depart(CONTAINER), Err(RefusalReason::NotReleased));
        port.adjudicate(CONTAINER, Ruling::Release).unwrap();
        port.assert_consistent();
    }
}

#[test]
fn lowering_sampling_rate_raises_alarm_that_author_cannot_acknowledge() {
    let mut port = Port::at_version(Version::NEWEST, Some(SelectionPolicy::with_budget(50_000)));
    port.adopt(policy(None));
    assert!(!port.ledger.alarms().is_raised(&AlarmKey::Draw));
    port.adopt(policy(Some(SelectionPolicy::with_budget(0))));
    let acknowledge = || ExternalBody::AcknowledgeAlarm {
        alarm: AlarmKey::Draw,
        reason: "agreed".to_owned(),
    };
    assert_eq!(port.external("analyst", acknowledge()), Err(RefusalReason::OwnRuling));
    assert_eq!(port.external("ana", acknowledge()), Ok(Answer::Done));
}

#[test]
fn the_hash_of_an_entry_cannot_confirm_a_guess_at_its_content() {
    // The two ports differ only in the commitment, which no terminal or operator can read.
    let last_leaves = [0x56, 0x57].map(|byte| {
        let mut port = Port::without_budget(Version::NEWEST);
        let (own_key, secret) = (port.ledger.draw_key().unwrap().public, Digest([byte; 32]));
        for public in [SecretKey([8; 32]).public(), own_key] {
            port.targeting("ada", TargetingCommand::ReplaceDrawKey { public, secret })
                .unwrap();
        }
        let first = port.leaves.len();
        port.announce(CONTAINER, "DE");
        port.hold(CONTAINER).unwrap();
        port.assert_consistent();
        port.leaves[first..].to_vec()
    });
    let mut salts = std::collections::BTreeSet::new();
    assert!(last_leaves[0].len() > 2);
    for (real, guess) in last_leaves[0].iter().zip(&last_leaves[1]) {
        assert_eq!(real.event, guess.event);
        assert_ne!(real.bytes(), guess.bytes());
        assert!(salts.insert(real.salt), "one entry's salt reveals another's");
        assert_strict_decoding::<Leaf>(real.event.kind(), &real.bytes());
        assert_eq!(
            portcullis_domain::event::Event::is_configuration(&real.bytes()),
            Ok(false)
        );
    }
    let mut older = Port::without_budget(Version::V7);
    older.announce(CONTAINER, "DE");
    assert!(older.leaves.iter().all(|leaf| leaf.salt.is_none()));
}

#[test]
fn replacing_the_draw_key_redraws_nothing_and_raises_an_alarm_for_another_person() {
    let mut port = Port::at_version(Version::NEWEST, Some(SelectionPolicy::with_budget(0)));
    port.announce(CONTAINER, "DE");
    let draw_of = |port: &Port| port.case(CONTAINER).targeting.selection.as_ref().unwrap().draw.clone();
    let draw = draw_of(&port);
    let public = SecretKey([8; 32]).public();
    let secret = Digest([0x56; 32]);
    port.targeting("ada", TargetingCommand::ReplaceDrawKey { public, secret })
        .unwrap();
    assert_eq!(port.ledger.draw_key().map(|key| key.public), Some(public));

    port.withdraw(CONTAINER).unwrap();
    port.announce(CONTAINER, "DE");
    assert!(draw.is_some());
    assert_eq!(draw_of(&port), draw);

    let acknowledge = || ExternalBody::AcknowledgeAlarm {
        alarm: AlarmKey::Draw,
        reason: "agreed".to_owned(),
    };
    assert_eq!(port.external("ada", acknowledge()), Err(RefusalReason::OwnRuling));
    assert_eq!(port.external("ana", acknowledge()), Ok(Answer::Done));
    port.assert_consistent();
}

/// Exercises every targeting command and event in one visit.
#[test]
fn examination_can_be_corrected_after_departure_and_encodings_are_stable() {
    use TargetingCommand as T;
    for version in [Version::V3, Version::NEWEST] {
        let mut port = Port::without_budget(version);
        let reason = || "ordered".to_owned();
        port.add_rule("CO", Channel::Examination).unwrap();
        let list = ListVersion {
            name: "un".parse().unwrap(),
            version: Digest([3; 32]),
            record: Digest([6; 32]),
            entries: 1003,
            max_age_days: 7,
        };
        port.targeting("analyst", T::ImportList(list.clone())).unwrap();
        port.announce_only(CONTAINER, "CO");
        port.profile(CONTAINER);
        assert_eq!(port.select(CONTAINER, watchlist_hit_inputs()), Stage::Held);
        let inspection = port.case(CONTAINER).no;
        port.approve_by_two_officers(&Action::DismissHit {
            inspection,
            hit: Digest([4; 32]),
        })
        .unwrap();
        port.examine(CONTAINER, true).unwrap();
        assert_eq!(
            port.examine(CONTAINER, false),
            Err(RefusalReason::WrongStage),
            "a correction requires a reason"
        );
        port.targeting(
            "ana",
            T::AddPhoto {
                inspection,
                photo: NOTE,
                closed: None,
            },
        )
        .unwrap();
        port.adjudicate(CONTAINER, Ruling::Seize).unwrap();
        port.approve_by_two_officers(&Action::ReverseSeizure { inspection })
            .unwrap();
        if port.ledger.is_rule_active(Rule::ReleasesAreGated) {
            // The find is still on record, so a release needs two officers.
            assert_eq!(port.release("ana", CONTAINER, false), Ok(Answer::AwaitsOfficer));
            port.release("ben", CONTAINER, false).unwrap();
        } else {
            port.adjudicate(CONTAINER, Ruling::Release).unwrap();
        }
        port.depart(CONTAINER).unwrap();

        let rule_counts = |port: &Port| {
            port.ledger
                .rules()
                .map(|(_, rule)| (rule.hits, rule.examined, rule.finds))
                .next()
        };
        assert_eq!(rule_counts(&port), Some((1, 1, 1)));
        let correction_command = T::RecordExamination {
            inspection,
            examination: examination(false),
            correction: Some("the laboratory found flour".to_owned()),
            closed: Some(InspectionSummary::of(&port.rebuild_from_log(inspection))),
        };
        port.targeting("ben", correction_command).unwrap();
        let closed = port.rebuild_from_log(inspection);
        assert_eq!(
            (closed.stage, closed.targeting.examination_has_finds()),
            (Stage::Departed, Some(false))
        );
        assert_eq!(
            (rule_counts(&port), closed.examination_ppm()),
            (Some((1, 1, 0)), CERTAIN_PPM)
        );

        let erase = || T::Erase {
            records: vec![(Some(inspection), NOTE)],
            reason: reason(),
        };
        let legal_hold = |held| T::SetLegalHold {
            inspection,
            held,
            reason: reason(),
        };
        port.targeting("dpo", legal_hold(true)).unwrap();
        assert_eq!(port.targeting("dpo", erase()), Err(RefusalReason::LegalHold));
        let records = vec![(None, list.record)];
        assert_eq!(
            port.cluster(ClusterCommand::ExpirePersonalData { records }),
            Err(RefusalReason::InvalidArgument)
        );
        let (rule, retention) = (
            port.ledger.rules().next().unwrap().0,
            PrivacyRetention {
                days: 30,
                found_days: 60,
            },
        );
        for command in [
            legal_hold(false),
            erase(),
            T::SetPrivacyRetention {
                retention,
                reason: reason(),
            },
            T::RetireRule { rule, reason: reason() },
            T::RemoveList {
                name: list.name,
                reason: reason(),
            },
        ] {
            port.targeting("dpo", command).unwrap();
        }
        port.announce("A1", "DE");
        port.refer("A1", Channel::Examination).unwrap();
        port.hold("A1").unwrap();
        port.assert_consistent();

        // Collect the first command and the first event of each kind. A kind's tag is the first byte of its encoding. The
        // iteration is reversed because the maps below keep the last value for each name.
        let commands = port.commands.iter().rev().filter_map(|command| {
            let name = match &command.body {
                CommandBody::External(inner) => match &inner.body {
                    ExternalBody::Targeting(body) => format!("targeting_{:02}", to_bytes(body)[0]),
                    _ => return None,
                },
                CommandBody::Cluster(inner) if to_bytes(inner)[0] >= 13 => format!("cluster_{}", to_bytes(inner)[0]),
                _ => return None,
            };
            Some((name, command.clone()))
        });
        let leaves = port.leaves.iter().rev().filter(|leaf| to_bytes(&leaf.event)[0] >= 80);
        let leaves = leaves.map(|leaf| (leaf.event.kind().to_owned(), leaf.clone()));
        let commands = Vec::from_iter(BTreeMap::from_iter(commands));
        let leaves = Vec::from_iter(BTreeMap::from_iter(leaves));
        assert_eq!((commands.len(), leaves.len()), (15, 14));
        port.compare_golden(Version::V3, "targeting-commands.hex", &commands);
        port.compare_golden(Version::V3, "targeting-leaves.hex", &leaves);
        for (name, command) in commands {
            assert_strict_decoding::<Command>(&name, &to_bytes(&command));
        }
        for (name, leaf) in leaves {
            assert_strict_decoding::<Leaf>(&name, &leaf.bytes());
        }
    }
}

#[test]
fn rule_ordered_scan_needs_its_sensors_under_scan_all_policy() {
    let mut port = Port::without_budget(Version::NEWEST);
    port.announce_only(CONTAINER, "DE");
    port.add_rule("DE", Channel::Scan).unwrap();
    port.adopt(policy(None));
    port.profile_and_select(CONTAINER);
    assert_eq!(port.pass(CONTAINER, PASSIVE_LANE), Err(RefusalReason::LaneUnable));
    assert_eq!(port.pass(CONTAINER, SCANNING_LANE), Ok(Stage::Released));
    port.assert_consistent();
}

#[test]
fn ordinary_cargo_cannot_bypass_a_required_x_ray() {
    for has_selection in [false, true] {
        let mut port = Port::at_version(Version::NEWEST, None);
        if has_selection {
            // While any rule exists, every container gets a selection.
            port.add_rule("EC", Channel::Scan).unwrap();
        }
        port.announce(CONTAINER, "DE");
        let case = port.case(CONTAINER);
        let grounds = case
            .targeting
            .selection
            .as_ref()
            .map(|selection| selection.grounds.clone());
        assert_eq!(grounds, has_selection.then(|| vec![Ground::Everything]));
        assert_eq!(port.pass(CONTAINER, PASSIVE_LANE), Err(RefusalReason::LaneUnable));
        assert_eq!(port.pass(CONTAINER, SCANNING_LANE), Ok(Stage::Released));
        port.assert_consistent();
    }
}

#[test]
fn ordinary_cargo_may_skip_the_x_ray_unless_both_lanes_are_open_and_enforcing() {
    let observe = |lane| {
        ExternalBody::Rollout(RolloutCommand::SetLaneMode {
            lane,
            observe_only: true,
            reason: "trial".to_owned(),
        })
    };
    for (change, stage) in [
        (ExternalBody::CloseLane { lane: SCANNING_LANE }, Stage::UnderReview),
        (observe(SCANNING_LANE), Stage::UnderReview),
        (observe(PASSIVE_LANE), Stage::Observed),
    ] {
        let mut port = Port::at_version(Version::NEWEST, None);
        port.external("admin", change).unwrap();
        port.announce(CONTAINER, "DE");
        // A trial lane records the pass without claiming the container.
        let is_trial = stage == Stage::Observed;
        assert_eq!(
            port.pass(CONTAINER, PASSIVE_LANE),
            if is_trial {
                Err(RefusalReason::LaneUnable)
            } else {
                Ok(stage)
            }
        );
        port.assert_consistent();
    }
}

#[test]
fn ordinary_cargo_may_skip_an_x_ray_that_the_policy_does_not_require() {
    let mut port = Port::at_version(Version::NEWEST, None);
    let mut portal_only = policy(None);
    portal_only
        .required
        .retain(|requirement| requirement.modality == Modality::Radiation);
    port.adopt(portal_only);
    port.announce(CONTAINER, "DE");
    assert_eq!(port.pass(CONTAINER, PASSIVE_LANE), Ok(Stage::Released));
    port.assert_consistent();
}

/// Checks that no container is released while it is on hold or has an outstanding control (invariant P15), for
/// arbitrary sequences of commands from a terminal system, an analyst and one officer.
#[test]
fn one_officer_cannot_release_a_container_without_its_controls() {
    let config = ProptestConfig::with_cases(300);
    proptest!(config, |(
        passive in any::<bool>(),
        steps in prop::collection::vec((0..15_u8, prop::sample::select(vec!["DE", "CO", "EC"])), 1..40)
    )| {
        let selection_policy = SelectionPolicy {
            passive: Vec::from_iter(passive.then_some(Modality::Radiation)),
            ..SelectionPolicy::with_budget(300_000)
        };
        let mut port = Port::at_version(Version::NEWEST, Some(selection_policy));
        port.announce_only(CONTAINER, "DE");
        let (mut needs_scan, mut needs_examination, mut held) = (false, false, false);
        for (step, country) in steps {
            match step {
                0..=2 => drop(port.profile_and_select(CONTAINER)),
                3 => drop(port.amend(CONTAINER, country)),
                4 => if port.withdraw(CONTAINER).is_ok() { port.announce_only(CONTAINER, country) },
                5 => drop(port.add_rule(country, if country == "CO" { Channel::Examination } else { Channel::Scan })),
                6 => drop(port.pass(CONTAINER, PASSIVE_LANE)),
                7 => drop(port.pass(CONTAINER, SCANNING_LANE)),
                8 | 9 => drop(port.adjudicate(CONTAINER, Ruling::Release)),
                10 if country == "CO" => held |= port.hold(CONTAINER).is_ok(),
                10 => drop(port.approve("ana", &Action::LiftHold { equipment: id(CONTAINER) })),
                11 => drop(port.approve("ana", &waiver(&port))),
                12 => drop(port.examine(CONTAINER, false)),
                13 => drop(port.refer(CONTAINER, if country == "CO" { Channel::Examination } else { Channel::Scan })),
                _ => port.adopt(policy((country != "DE").then(|| SelectionPolicy::with_budget(0)))),
            }
            let case = port.case(CONTAINER);
            if let Some(selection) = &case.targeting.selection {
                needs_scan |= selection.controls.scan;
                needs_examination |= selection.controls.examine;
            }
            if case.stage == Stage::Released {
                let examined = case.targeting.examination_has_finds().is_some();
                let scanned = case.evidence.iter().any(|item| item.evidence.modality == Modality::Radiography);
                prop_assert!(
                    !held && (!needs_examination || examined) && (!needs_scan || scanned || examined),
                    "{case:#?}"
                );
            }
        }
        port.assert_consistent();
    });
}
