//! Sample rollout events.

use portcullis_domain::event::{Event, events_in};
use portcullis_domain::id::{EntryNo, LaneId, Timestamp};
use portcullis_domain::policy::Policy;
use portcullis_domain::rollout::{Band, Canary, Comparison, Side};

use super::{SECRET, concluded_inspection, with_golden_events};

/// Returns events for an observe-only lane.
pub(crate) fn observe_only_events() -> Vec<Event> {
    let case = concluded_inspection(&Policy::initial());
    let conclusion = case.conclusion.as_deref().unwrap();
    vec![
        Event::LaneModeSet {
            lane: LaneId(3),
            observe_only: true,
            reason: "trial".to_owned(),
        },
        Event::Observed {
            inspection: case.no,
            equipment: case.equipment.clone(),
            policy: conclusion.policy,
            evidence: conclusion.evidence.clone(),
            verdict: conclusion.verdict.clone(),
        },
    ]
}

/// Returns events about a candidate policy, which only customs may see.
pub(crate) fn candidate_events() -> Vec<Event> {
    let (case, policy) = (concluded_inspection(&Policy::initial()), Policy::initial().digest());
    let verdict = &case.conclusion.as_deref().unwrap().verdict;
    let comparison = Comparison::from_verdicts(
        &case,
        EntryNo(7),
        Timestamp(9),
        &Policy::initial(),
        verdict,
        Some(verdict),
    );
    let canary = Canary {
        share_ppm: 100_000,
        lanes: vec![LaneId(3)],
        band: Band {
            low_ppm: 20_000,
            high_ppm: 150_000,
        },
    };
    let events = vec![
        Event::PolicyProposed {
            policy: Policy::initial().into(),
            evaluation: None,
        },
        Event::RolloutStarted {
            policy,
            canary: Some(canary),
            reason: SECRET.to_owned(),
        },
        Event::ShadowCompared {
            policy,
            comparisons: vec![comparison.clone()],
        },
        Event::CanaryAssessed {
            run: EntryNo(5),
            policy,
            evidence: Vec::new(),
            comparison,
        },
        Event::CanaryRolledBack {
            policy,
            side: Side::Above,
            held: 5,
            containers: 5,
        },
    ];
    with_golden_events(events, |event| {
        matches!(event, events_in!(Rollout)) && !matches!(event, Event::LaneModeSet { .. })
    })
}
