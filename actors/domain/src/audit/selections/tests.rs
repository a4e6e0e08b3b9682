use std::sync::Arc;

use super::*;
use crate::audit::Audit;
use crate::base::id::{CommandNo, Digest, Principal, RequestId, SampleNo, SourceId, TerminalId};
use crate::freight::manifest::{Announcement, Manifest};
use crate::log::event::Actor;
use crate::screening::examination::{Examination, Method};
use crate::screening::fusion::{Reason, Verdict};
use crate::screening::policy::Policy;
use crate::screening::selection::draw::{SecretKey, input};
use crate::screening::selection::{Channel, Ground, History, Selection, SelectionPolicy};
use crate::sensing::evidence::{Evidence, Modality, Weights};

const KEY: SecretKey = SecretKey([7; 32]);

fn container() -> EquipmentId {
    "MSKU1234565".parse().unwrap()
}

/// Builds a decision log for one container.
#[derive(Clone)]
struct Log {
    leaves: Vec<Leaf>,
    no: InspectionNo,
}

impl Log {
    /// Starts a log whose policy draws every container for `channel`, or no container if `None`.
    fn drawing(channel: Option<Channel>) -> Self {
        let rate = |of| if channel == Some(of) { 1_000_000 } else { 0 };
        let selection = Some(SelectionPolicy {
            random_scan_ppm: rate(Channel::Scan),
            random_examination_ppm: rate(Channel::Examination),
            ..SelectionPolicy::with_budget(1_000_000)
        });
        let policy = Arc::new(Policy {
            selection,
            ..Policy::first()
        });
        let log = Self {
            leaves: Vec::new(),
            no: InspectionNo(0),
        };
        let (public, secret, reason) = (KEY.public(), Digest([1; 32]), String::new());
        log.add("ops", Event::PolicyAdopted { policy, reason })
            .add("ops", Event::DrawKeySet { public, secret })
            .announce()
    }

    fn add(mut self, by: &str, event: Event) -> Self {
        let number = CommandNo(self.leaves.len() as u64);
        let actor = Actor::External {
            source: SourceId::new("test").unwrap(),
            request: RequestId::new(format!("r{}", number.0)).unwrap(),
            principal: Principal::new(by).unwrap(),
        };
        self.leaves.push(Leaf {
            number,
            at: Timestamp(number.0),
            actor,
            event,
        });
        self
    }

    fn about(self, by: &str, event: impl FnOnce(InspectionNo, EquipmentId) -> Event) -> Self {
        let event = event(self.no, container());
        self.add(by, event)
    }

    fn announce(mut self) -> Self {
        self.no = InspectionNo(self.leaves.len() as u64);
        self.about("tos", |inspection, equipment| Event::Announced {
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

    fn announce_again(self) -> Self {
        let reason = String::new();
        self.about("tos", |inspection, equipment| Event::Withdrawn {
            inspection,
            equipment,
            reason,
        })
        .announce()
    }

    /// Builds a selection for the latest inspection as if its draw had picked `channel`.
    fn selection(&self, key: &SecretKey, channel: Option<Channel>) -> Selection {
        let proof = key.prove(&input(&container(), self.no));
        Selection {
            controls: channel.map_or_else(Controls::default, |channel| Controls {
                scan: true,
                ..Controls::of(channel)
            }),
            passive: Vec::new(),
            grounds: Vec::from_iter(channel.map(Ground::Random)),
            risk: 0,
            history: History::default(),
            draw: Draw::verified(key.public(), &container(), self.no, proof),
            scan_ppm: 0,
            examine_ppm: 0,
            policy: Digest([0; 32]),
        }
    }

    fn select(self, selection: &Selection, stage: Stage) -> Self {
        self.about("selector", |inspection, equipment| Event::Selected {
            inspection,
            equipment,
            selection: Arc::new(selection.clone()),
            added: Controls::default(),
            stage,
            hold: None,
            reason: String::new(),
        })
    }

    /// Starts a log in which the container is drawn for `channel` and queued, or released if `None`.
    fn drawn(channel: Option<Channel>) -> (Self, Selection) {
        let log = Self::drawing(channel);
        let selection = log.selection(&KEY, channel);
        let stage = channel.map_or(Stage::Released, |_| Stage::Queued);
        (log.select(&selection, stage), selection)
    }

    fn conclude(self, tier: Tier) -> Self {
        self.about("engine", |inspection, equipment| Event::Concluded {
            inspection,
            equipment,
            policy: Digest([0; 32]),
            evidence: Vec::new(),
            verdict: Verdict {
                tier,
                scores: Weights::ZERO,
                at_sample: SampleNo(0),
                stopped: false,
                reasons: vec![Reason::NothingAgainst],
            },
        })
    }

    fn rule(self, ruling: Ruling) -> Self {
        let reason = String::new();
        self.about("ana", |inspection, equipment| Event::Adjudicated {
            inspection,
            equipment,
            ruling,
            reason,
        })
    }

    fn examine(self) -> Self {
        self.about("ana", |inspection, equipment| Event::ExaminationRecorded {
            inspection,
            equipment,
            examination: Examination {
                method: Method::Full,
                examined_at: None,
                minutes: None,
                finds: Vec::new(),
                new_seal: String::new(),
                notes: None,
            },
            correction: None,
            found_before: None,
            rules: Vec::new(),
        })
    }

    fn hold(self) -> Self {
        self.about("ana", |no, equipment| Event::HoldPlaced {
            inspection: Some(no),
            equipment,
            note: Digest([2; 32]),
        })
    }

    fn request(self, action: &Action) -> Self {
        let (action, reason, ends) = (action.clone(), String::new(), Timestamp(1000));
        self.about("ana", |no, equipment| Event::ApprovalRequested {
            inspection: Some(no),
            equipment,
            action,
            reason,
            ends,
        })
    }

    fn approve(self, by: &str, action: &Action, stage: Option<Stage>) -> Self {
        let (action, reason, first) = (action.clone(), String::new(), Principal::new("ana").unwrap());
        self.about(by, |no, equipment| Event::Approved {
            inspection: Some(no),
            equipment,
            action,
            first,
            reason,
            stage,
        })
    }

    fn depart(self) -> Self {
        self.about("gate", |inspection, equipment| Event::Departed {
            inspection,
            equipment,
        })
    }

    fn breaches(&self, from: usize) -> Vec<String> {
        let mut audit = Audit::default();
        for (entry, leaf) in (0..).zip(&self.leaves).skip(from) {
            audit.follow(entry, leaf);
        }
        audit.breaches().iter().map(|breach| breach.what.clone()).collect()
    }

    /// Asserts that the audit finds no violation, from any starting entry.
    #[track_caller]
    fn is_clean(&self) {
        for from in 0..self.leaves.len() {
            assert_eq!(self.breaches(from), [""; 0], "from entry {from}");
        }
    }

    #[track_caller]
    fn shows(&self, what: &str) {
        let breaches = self.breaches(0);
        assert!(breaches.iter().any(|one| one.contains(what)), "{breaches:?}");
    }
}

#[test]
fn a_draw_is_proved_under_the_logged_key_and_follows_the_logged_rates() {
    Log::drawn(None).0.depart().is_clean();
    let log = Log::drawing(Some(Channel::Scan));
    let select = |selection: &Selection| log.clone().select(selection, Stage::Queued);
    select(&log.selection(&SecretKey([8; 32]), Some(Channel::Scan))).shows("under another key");
    select(&log.selection(&KEY, None)).shows("does not follow the logged rates");
    select(&log.selection(&KEY, Some(Channel::Examination))).shows("does not follow the logged rates");
    let mut forged = log.selection(&KEY, Some(Channel::Scan));
    forged.draw.as_mut().unwrap().lot ^= 1;
    select(&forged).shows("that its proof does not give");
    (forged.draw, forged.controls) = (None, Controls::default());
    select(&forged).shows("neither a draw nor a scan");
}

#[test]
fn only_a_withdrawn_container_keeps_its_draw_and_it_has_to() {
    let (log, selection) = Log::drawn(Some(Channel::Scan));
    let again = log.announce_again().announce_again();
    again.clone().select(&selection, Stage::Queued).is_clean();
    let redrawn = again.selection(&KEY, Some(Channel::Scan));
    again.select(&redrawn, Stage::Queued).shows("loses the draw");

    let (log, selection) = Log::drawn(None);
    log.depart()
        .announce()
        .select(&selection, Stage::Released)
        .shows("which it does not inherit");
}

#[test]
fn controls_fall_only_by_a_waiver_of_two_officers() {
    let (log, selection) = Log::drawn(Some(Channel::Examination));
    let lowered = Selection {
        controls: Controls::of(Channel::Scan),
        ..selection.clone()
    };
    log.clone()
        .select(&lowered, Stage::Queued)
        .shows("loses its examination");
    log.clone()
        .announce_again()
        .select(&lowered, Stage::Queued)
        .shows("loses its examination");

    let (waive, released) = (Action::Waive { inspection: log.no }, Some(Stage::Released));
    log.clone().approve("ben", &waive, released).shows("no current request");
    let requested = log.request(&waive);
    requested.clone().approve("ben", &waive, released).depart().is_clean();
    requested
        .clone()
        .approve("ana", &waive, released)
        .shows("ana alone decides");
    requested
        .select(&selection, Stage::Queued)
        .approve("ben", &waive, released)
        .shows("no current request");
}

#[test]
fn nothing_is_released_before_its_controls_are_carried_out() {
    let (log, selection) = Log::drawn(Some(Channel::Examination));
    log.clone().rule(Ruling::Release).shows("before its scan");
    log.clone().conclude(Tier::Release).shows("before its examination");
    let held = log.conclude(Tier::Exam);
    held.clone().rule(Ruling::Release).shows("before its examination");
    let released = held.examine().rule(Ruling::Release);
    released.clone().select(&selection, Stage::Released).depart().is_clean();

    let mut checked = selection;
    checked.controls.review = true;
    released
        .clone()
        .select(&checked, Stage::Released)
        .shows("before its document check");
    released
        .select(&checked, Stage::UnderReview)
        .depart()
        .shows("not free to go");
}

#[test]
fn a_container_on_hold_stays_until_two_officers_lift_it_or_it_is_seized() {
    let (log, selection) = Log::drawn(None);
    let (held, lift) = (log.hold(), Action::LiftHold { equipment: container() });
    held.clone().depart().shows("leave while it is on hold");
    held.clone()
        .request(&lift)
        .rule(Ruling::Release)
        .shows("while it is on hold");
    held.clone()
        .announce_again()
        .select(&selection, Stage::Released)
        .shows("while it is on hold");
    let lifted = held.clone().request(&lift).approve("ben", &lift, None);
    lifted.clone().depart().shows("not free to go");
    lifted.rule(Ruling::Release).depart().is_clean();

    let reverse = Action::ReverseSeizure { inspection: held.no };
    let seized = held.rule(Ruling::Seize);
    seized.clone().depart().is_clean();
    seized
        .request(&reverse)
        .approve("ben", &reverse, Some(Stage::Held))
        .depart()
        .shows("not free to go");
}

#[test]
fn under_a_selective_policy_nothing_is_released_without_a_selection() {
    let weighed = Log::drawing(None).about("profiler", |inspection, _| Event::Profiled {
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
    weighed.clone().conclude(Tier::Release).shows("without a selection");
    let (policy, reason) = (Arc::new(Policy::first()), String::new());
    weighed
        .add("ops", Event::PolicyAdopted { policy, reason })
        .conclude(Tier::Release)
        .is_clean();
}
