use std::sync::Arc;

use portcullis_domain::event::Actor;
use portcullis_domain::evidence::{Evidence, Modality, Weights};
use portcullis_domain::examination::{Examination, Method};
use portcullis_domain::fusion::{Reason, Verdict};
use portcullis_domain::id::{CommandNo, Digest, Principal, RequestId, SampleNo, SourceId, TerminalId};
use portcullis_domain::manifest::{Announcement, Manifest};
use portcullis_domain::policy::Policy;
use portcullis_domain::selection::draw::{SecretKey, input};
use portcullis_domain::selection::{Channel, Ground, Selection, SelectionPolicy, TraderHistory};

use super::*;
use crate::audit::Audit;

const DRAW_KEY: SecretKey = SecretKey([7; 32]);

fn container() -> EquipmentId {
    "MSKU1234565".parse().unwrap()
}

/// Builds a decision log for one container.
#[derive(Clone)]
struct LogBuilder {
    leaves: Vec<Leaf>,
    latest_inspection: InspectionNo,
}

impl LogBuilder {
    /// Starts a log whose policy randomly samples 100% of containers for `channel` (a scan or an examination). If
    /// `channel` is `None`, it samples no containers.
    fn with_draw_policy(channel: Option<Channel>) -> Self {
        let rate = |target| if channel == Some(target) { 1_000_000 } else { 0 };
        let selection = Some(SelectionPolicy {
            random_scan_ppm: rate(Channel::Scan),
            random_examination_ppm: rate(Channel::Examination),
            ..SelectionPolicy::with_budget(1_000_000)
        });
        let policy = Arc::new(Policy {
            selection,
            ..Policy::initial()
        });
        let log = Self {
            leaves: Vec::new(),
            latest_inspection: InspectionNo(0),
        };
        let (public, secret, reason) = (DRAW_KEY.public(), Digest([1; 32]), String::new());
        log.add("ops", Event::PolicyAdopted { policy, reason })
            .add("ops", Event::DrawKeySet { public, secret })
            .announce()
    }

    fn add(mut self, principal: &str, event: Event) -> Self {
        let number = CommandNo(self.leaves.len() as u64);
        let actor = Actor::External {
            source: SourceId::new("test").unwrap(),
            request: RequestId::new(format!("r{}", number.0)).unwrap(),
            principal: Principal::new(principal).unwrap(),
        };
        self.leaves.push(Leaf {
            number,
            at: Timestamp(number.0),
            actor,
            event,
            salt: None,
        });
        self
    }

    fn add_case_event(self, principal: &str, event: impl FnOnce(InspectionNo, EquipmentId) -> Event) -> Self {
        let event = event(self.latest_inspection, container());
        self.add(principal, event)
    }

    fn announce(mut self) -> Self {
        self.latest_inspection = InspectionNo(self.leaves.len() as u64);
        self.add_case_event("tos", |inspection, equipment| Event::Announced {
            inspection,
            announcement: Announcement {
                equipment,
                terminal: TerminalId::new("T1").unwrap(),
                ready_at: None,
                due_at: None,
                priority: 0,
                manifest: Manifest::default().into(),
                findings: Vec::new(),
            },
            findings: Vec::new(),
        })
    }

    fn withdraw_and_reannounce(self) -> Self {
        let reason = String::new();
        self.add_case_event("tos", |inspection, equipment| Event::Withdrawn {
            inspection,
            equipment,
            reason,
        })
        .announce()
    }

    /// Builds a selection for the latest inspection as if random sampling (the draw) had assigned it to `channel`.
    fn selection(&self, key: &SecretKey, channel: Option<Channel>) -> Selection {
        let proof = key.prove(&input(&container(), self.latest_inspection));
        Selection {
            controls: channel.map_or_else(Controls::default, |channel| Controls {
                scan: true,
                ..Controls::for_channel(channel)
            }),
            passive: Vec::new(),
            grounds: Vec::from_iter(channel.map(Ground::Random)),
            risk: 0,
            indicators: Vec::new(),
            history: TraderHistory::default(),
            draw: Draw::from_proof(key.public(), &container(), self.latest_inspection, proof),
            scan_ppm: 0,
            examine_ppm: 0,
            policy: Digest([0; 32]),
        }
    }

    fn select(self, selection: &Selection, stage: Stage) -> Self {
        self.add_case_event("selector", |inspection, equipment| Event::Selected {
            inspection,
            equipment,
            selection: Arc::new(selection.clone()),
            added: Controls::default(),
            stage,
            hold: None,
            reason: String::new(),
        })
    }

    /// Starts a log in which the container is sampled for `channel` and queued. If `channel` is `None`, the container
    /// is released instead.
    fn with_selection(channel: Option<Channel>) -> (Self, Selection) {
        let log = Self::with_draw_policy(channel);
        let selection = log.selection(&DRAW_KEY, channel);
        let stage = channel.map_or(Stage::Released, |_| Stage::Queued);
        (log.select(&selection, stage), selection)
    }

    fn conclude(self, tier: Tier) -> Self {
        self.add_case_event("engine", |inspection, equipment| Event::Concluded {
            inspection,
            equipment,
            policy: Digest([0; 32]),
            evidence: Vec::new(),
            verdict: Verdict {
                tier,
                scores: Weights::ZERO,
                at_sample: SampleNo(0),
                gaps: Vec::new(),
                stopped: false,
                reasons: vec![Reason::NothingAgainst],
            },
        })
    }

    fn adjudicate(self, ruling: Ruling) -> Self {
        let reason = String::new();
        self.add_case_event("ana", |inspection, equipment| Event::Adjudicated {
            inspection,
            equipment,
            ruling,
            reason,
        })
    }

    fn examine(self) -> Self {
        self.add_case_event("ana", |inspection, equipment| Event::ExaminationRecorded {
            inspection,
            equipment,
            examination: Examination {
                method: Method::Full,
                examined_at: None,
                minutes: None,
                finds: Vec::new(),
                new_seal: String::new(),
                notes: None,
                charges: None,
            },
            correction: None,
            found_before: None,
            rules: Vec::new(),
        })
    }

    fn hold(self) -> Self {
        self.add_case_event("ana", |no, equipment| Event::HoldPlaced {
            inspection: Some(no),
            equipment,
            note: Digest([2; 32]),
        })
    }

    fn request_approval(self, action: &Action) -> Self {
        let (action, reason, expires_at) = (action.clone(), String::new(), Timestamp(1000));
        self.add_case_event("ana", |no, equipment| Event::ApprovalRequested {
            inspection: Some(no),
            equipment,
            action,
            reason,
            ends: expires_at,
        })
    }

    fn approve(self, principal: &str, action: &Action, stage: Option<Stage>) -> Self {
        let (action, reason, requester) = (action.clone(), String::new(), Principal::new("ana").unwrap());
        self.add_case_event(principal, |no, equipment| Event::Approved {
            inspection: Some(no),
            equipment,
            action,
            first: requester,
            reason,
            stage,
        })
    }

    fn depart(self) -> Self {
        self.add_case_event("gate", |inspection, equipment| Event::Departed {
            inspection,
            equipment,
        })
    }

    fn violations_from(&self, first_entry: usize) -> Vec<String> {
        let mut audit = Audit::default();
        for (entry, leaf) in (0..).zip(&self.leaves).skip(first_entry) {
            audit.check_entry(entry, leaf);
        }
        audit
            .violations()
            .iter()
            .map(|violation| violation.what.clone())
            .collect()
    }

    /// Asserts that the audit finds no violation, from any starting entry.
    #[track_caller]
    fn assert_clean(&self) {
        for from in 0..self.leaves.len() {
            assert_eq!(self.violations_from(from), [""; 0], "from entry {from}");
        }
    }

    #[track_caller]
    fn assert_violation(&self, expected: &str) {
        let violations = self.violations_from(0);
        assert!(
            violations.iter().any(|violation| violation.contains(expected)),
            "{violations:?}"
        );
    }
}

#[test]
fn a_draw_is_proved_under_the_logged_key_and_follows_the_logged_rates() {
    LogBuilder::with_selection(None).0.depart().assert_clean();
    let log = LogBuilder::with_draw_policy(Some(Channel::Scan));
    let select = |selection: &Selection| log.clone().select(selection, Stage::Queued);
    select(&log.selection(&SecretKey([8; 32]), Some(Channel::Scan))).assert_violation("under another key");
    select(&log.selection(&DRAW_KEY, None)).assert_violation("does not follow the logged rates");
    select(&log.selection(&DRAW_KEY, Some(Channel::Examination))).assert_violation("does not follow the logged rates");
    let mut forged = log.selection(&DRAW_KEY, Some(Channel::Scan));
    // Change the random number so that it no longer matches its proof.
    forged.draw.as_mut().unwrap().lot ^= 1;
    select(&forged).assert_violation("that its proof does not give");
    (forged.draw, forged.controls) = (None, Controls::default());
    select(&forged).assert_violation("neither a draw nor a scan");
}

#[test]
fn draw_is_inherited_after_withdrawal_but_not_after_departure() {
    let (log, selection) = LogBuilder::with_selection(Some(Channel::Scan));
    let reannounced = log.withdraw_and_reannounce().withdraw_and_reannounce();
    reannounced.clone().select(&selection, Stage::Queued).assert_clean();
    let redrawn = reannounced.selection(&DRAW_KEY, Some(Channel::Scan));
    reannounced
        .select(&redrawn, Stage::Queued)
        .assert_violation("loses the draw");

    let (log, selection) = LogBuilder::with_selection(None);
    log.depart()
        .announce()
        .select(&selection, Stage::Released)
        .assert_violation("which it does not inherit");
}

#[test]
fn dropping_controls_requires_a_two_officer_waiver() {
    let (log, selection) = LogBuilder::with_selection(Some(Channel::Examination));
    let scan_only = Selection {
        controls: Controls::for_channel(Channel::Scan),
        ..selection.clone()
    };
    log.clone()
        .select(&scan_only, Stage::Queued)
        .assert_violation("loses its examination");
    log.clone()
        .withdraw_and_reannounce()
        .select(&scan_only, Stage::Queued)
        .assert_violation("loses its examination");

    let (waive, released) = (
        Action::Waive {
            inspection: log.latest_inspection,
        },
        Some(Stage::Released),
    );
    log.clone()
        .approve("ben", &waive, released)
        .assert_violation("no current request");
    let requested = log.request_approval(&waive);
    requested
        .clone()
        .approve("ben", &waive, released)
        .depart()
        .assert_clean();
    requested
        .clone()
        .approve("ana", &waive, released)
        .assert_violation("ana alone decides");
    requested
        .select(&selection, Stage::Queued)
        .approve("ben", &waive, released)
        .assert_violation("no current request");
}

#[test]
fn nothing_is_released_before_its_controls_are_carried_out() {
    let (log, selection) = LogBuilder::with_selection(Some(Channel::Examination));
    log.clone()
        .adjudicate(Ruling::Release)
        .assert_violation("before its scan");
    log.clone()
        .conclude(Tier::Release)
        .assert_violation("before its examination");
    let held = log.conclude(Tier::Exam);
    held.clone()
        .adjudicate(Ruling::Release)
        .assert_violation("before its examination");
    let released = held.examine().adjudicate(Ruling::Release);
    released
        .clone()
        .select(&selection, Stage::Released)
        .depart()
        .assert_clean();

    let mut with_document_check = selection;
    with_document_check.controls.review = true;
    released
        .clone()
        .select(&with_document_check, Stage::Released)
        .assert_violation("before its document check");
    released
        .select(&with_document_check, Stage::UnderReview)
        .depart()
        .assert_violation("not free to go");
}

#[test]
fn hold_blocks_departure_until_lifted_by_two_officers_or_seizure() {
    let (log, selection) = LogBuilder::with_selection(None);
    let (held, lift) = (log.hold(), Action::LiftHold { equipment: container() });
    held.clone().depart().assert_violation("leave while it is on hold");
    held.clone()
        .request_approval(&lift)
        .adjudicate(Ruling::Release)
        .assert_violation("while it is on hold");
    held.clone()
        .withdraw_and_reannounce()
        .select(&selection, Stage::Released)
        .assert_violation("while it is on hold");
    let lifted = held.clone().request_approval(&lift).approve("ben", &lift, None);
    lifted.clone().depart().assert_violation("not free to go");
    lifted.adjudicate(Ruling::Release).depart().assert_clean();

    let reverse = Action::ReverseSeizure {
        inspection: held.latest_inspection,
    };
    let seized = held.adjudicate(Ruling::Seize);
    seized.clone().depart().assert_clean();
    seized
        .request_approval(&reverse)
        .approve("ben", &reverse, Some(Stage::Held))
        .depart()
        .assert_violation("not free to go");
}

#[test]
fn under_a_selective_policy_nothing_is_released_without_a_selection() {
    let profiled = LogBuilder::with_draw_policy(None).add_case_event("profiler", |inspection, _| Event::Profiled {
        inspection,
        evidence: Evidence {
            modality: Modality::Manifest,
            readings: None,
            digest: Digest([0; 32]),
            interpreter: String::new(),
            score: None,
            gases: Vec::new(),
            captured_at: Timestamp(0),
            findings: Vec::new(),
            steps: Vec::new(),
        },
        queued: true,
    });
    profiled
        .clone()
        .conclude(Tier::Release)
        .assert_violation("without a selection");
    let (policy, reason) = (Arc::new(Policy::initial()), String::new());
    profiled
        .add("ops", Event::PolicyAdopted { policy, reason })
        .conclude(Tier::Release)
        .assert_clean();
}
