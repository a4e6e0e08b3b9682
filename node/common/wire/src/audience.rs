//! Keeps targeting (how and why containers are selected for checks) confidential by deciding how much of each event is
//! disclosed to a caller.

use portcullis_domain::access::Role;
use portcullis_domain::event::{Disclosure, Event, Subjects};
use portcullis_domain::inspection::{Inspection, Stage};

/// A synthetic event kind for changes to a container's clearance, that is, whether it may leave. In a filter, it
/// matches every event that sets the clearance. It also replaces an event's real kind if the caller may see only the
/// clearance.
pub const CLEARANCE_CHANGED: &str = "clearance_changed";
/// The event kind reported when only the log position and time are disclosed.
pub const WITHHELD: &str = "withheld";
/// The placeholder for confidential text.
pub(crate) const WITHHELD_TEXT: &str = "withheld: reading this needs a customs role";

/// The class of caller that a response is encoded for.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum Audience {
    /// Callers that move containers or operate the cluster. They see where a container must go and whether it may
    /// leave, but not why.
    #[default]
    Logistics,
    /// Callers with one of [`Audience::CUSTOMS_ROLES`].
    Customs,
}

impl Audience {
    /// The roles that may see why containers are selected.
    pub const CUSTOMS_ROLES: &'static [Role] = &[
        Role::Viewer,
        Role::Officer,
        Role::SeniorOfficer,
        Role::Auditor,
        Role::Analyst,
        Role::Worker,
        Role::Administrator,
        Role::PrivacyOfficer,
    ];

    /// Returns whether a case's proposed tier or its position in the officers' queue would leak an image analyst's
    /// verdict to this audience.
    pub fn could_infer_verdict(self, case: &Inspection) -> bool {
        self != Self::Customs
            && case.stage == Stage::UnderReview
            && (case.awaits_analyst() || case.image_reviews.iter().any(|review| review.is_adverse()))
    }

    /// Returns how much of `event` this audience may see.
    pub fn disclosure(self, event: &Event) -> Disclosure {
        match self {
            Self::Customs => Disclosure::Whole,
            Self::Logistics => event.disclosure(),
        }
    }
}

/// An event's kind and subjects as disclosed to an audience. Responses and filters both use this, so that a filter
/// cannot reveal more than a response.
pub(crate) struct DisclosedSummary {
    pub(crate) kind: &'static str,
    pub(crate) subjects: Subjects,
}

impl DisclosedSummary {
    pub(crate) fn new(event: &Event, audience: Audience) -> Self {
        let (kind, subjects) = match audience.disclosure(event) {
            Disclosure::Withheld => (WITHHELD, Subjects::default()),
            Disclosure::Clearance => (CLEARANCE_CHANGED, event.subjects()),
            Disclosure::Whole | Disclosure::Redacted | Disclosure::PublicFields => (event.kind(), event.subjects()),
        };
        Self { kind, subjects }
    }
}

#[cfg(test)]
mod tests {
    use portcullis_domain::alarm::AlarmKey;
    use portcullis_domain::event::{Leaf, events_in};
    use portcullis_domain::finding::{Finding, FindingCode};
    use portcullis_domain::id::{CommandNo, EntryNo, Timestamp};
    use portcullis_proto::v1 as pb;
    use portcullis_proto::v1::event::Details;
    use prost::Message as _;

    use super::*;
    use crate::event::{encode_entry, encode_event};
    use crate::samples::{self, SECRET};

    fn encode_for(audience: Audience, event: Event) -> pb::GetEntryResponse {
        let leaf = Leaf {
            number: CommandNo(9),
            at: Timestamp(1_000),
            actor: samples::actors().remove(0),
            event,
            salt: None,
        };
        let encoded = encode_entry(audience, EntryNo(3), &leaf.bytes(), &leaf);
        if audience == Audience::Logistics {
            assert_eq!(encoded.event, Some(encode_event(EntryNo(3), &leaf)), "default audience");
        }
        encoded
    }

    #[test]
    fn logistics_does_not_learn_that_a_load_looks_odd() {
        let detail = portcullis_domain::detail!("shipment-odd-load", others = 2_u32, total = 3_u32);
        let event = Event::AnnouncedAgain {
            inspection: portcullis_domain::id::InspectionNo(9),
            equipment: samples::equipment(),
            findings: vec![Finding::typed(FindingCode::GoodsMismatch, "image", detail)],
        };
        assert_eq!(Audience::Logistics.disclosure(&event), Disclosure::Withheld);
        assert_eq!(Audience::Customs.disclosure(&event), Disclosure::Whole);
    }

    #[test]
    fn logistics_sees_only_public_fields_of_targeting_events() {
        let opaque = pb::Event {
            entry: 3,
            command_number: 9,
            at_ms: 1_000,
            kind: WITHHELD.to_owned(),
            detail_json: "{}".to_owned(),
            redacted: Some(true),
            ..pb::Event::default()
        };
        let equipment_id = samples::equipment().to_string();
        let public_event = |kind: &str, may_leave, details| pb::Event {
            kind: kind.to_owned(),
            inspections: vec![9],
            equipment_id: equipment_id.clone(),
            may_leave: Some(may_leave),
            details,
            ..opaque.clone()
        };
        for event in [
            samples::targeting_events(),
            samples::candidate_events(),
            crate::webhook::tests::events(),
        ]
        .concat()
        {
            let expected = match &event {
                Event::Selected { .. } => {
                    let public = pb::event::Selected {
                        inspection: 9,
                        equipment_id: equipment_id.clone(),
                        channel: pb::Channel::Examination.into(),
                        sensors: vec![pb::Modality::Radiation.into(), pb::Modality::Nqr.into()],
                        ..Default::default()
                    };
                    public_event("selected", false, Some(Details::Selected(public)))
                }
                Event::HoldPlaced {
                    inspection: Some(_), ..
                } => {
                    let public = pb::event::HoldPlaced {
                        inspection: Some(9),
                        equipment_id: equipment_id.clone(),
                        ..Default::default()
                    };
                    public_event("hold_placed", false, Some(Details::HoldPlaced(public)))
                }
                Event::ScanWaiverRevoked { .. } => public_event(CLEARANCE_CHANGED, false, None),
                Event::Approved { stage: Some(_), .. } | Event::ScanWaived { .. } => {
                    public_event(CLEARANCE_CHANGED, true, None)
                }
                Event::ExaminationRecorded {
                    correction: Some(_), ..
                } => public_event(CLEARANCE_CHANGED, false, None),
                _ => opaque.clone(),
            };
            let (public, all) = (
                encode_for(Audience::Logistics, event.clone()),
                encode_for(Audience::Customs, event),
            );
            assert_eq!((public.event, public.leaf.len()), (Some(expected), 0));
            assert_eq!(public.leaf_hash, all.leaf_hash);
            let event = all.event.unwrap();
            assert!(!all.leaf.is_empty() && event.details.is_some() && event.redacted.is_none());
        }
    }

    #[test]
    fn selection_rates_and_the_texts_of_list_and_draw_alarms_are_redacted() {
        let policy = samples::selective_policy();
        let alarm: AlarmKey = "list:ofac".parse().unwrap();
        let (detail, reason) = (SECRET.to_owned(), SECRET.to_owned());
        let mut reviewing = portcullis_domain::policy::Policy::initial();
        reviewing.image_review.get_or_insert_default().share_ppm = 54_321;
        let events = [
            Event::PolicyAdded {
                policy: reviewing.into(),
            },
            Event::PolicyAdded {
                policy: policy.clone().into(),
            },
            Event::PolicyAdopted {
                policy: policy.into(),
                reason: String::new(),
            },
            Event::AlarmRaised {
                alarm: alarm.clone(),
                detail,
                facts: Some(samples::secret_facts()),
            },
            Event::AlarmAcknowledged {
                alarm,
                reason: reason.clone(),
            },
            Event::AlarmShelved {
                alarm: AlarmKey::Draw,
                until: Timestamp(5),
                reason,
            },
        ];
        for event in events {
            let leaks = |audience| {
                let encoded = encode_for(audience, event.clone());
                assert_eq!(encoded.event.as_ref().unwrap().kind, event.kind());
                let text = format!(
                    "{:?} {}",
                    encoded.event,
                    String::from_utf8_lossy(&encoded.encode_to_vec())
                );
                (
                    text.contains(SECRET) || text.contains("54321"),
                    !encoded.leaf.is_empty(),
                )
            };
            assert_eq!(leaks(Audience::Customs), (true, true), "{}", event.kind());
            assert_eq!(leaks(Audience::Logistics), (false, false), "{}", event.kind());
        }
    }

    #[test]
    fn logistics_sees_permits_and_clearances_without_confidential_details() {
        let mut kinds = Vec::new();
        for event in samples::visit_events() {
            let encoded = encode_for(Audience::Logistics, event.clone());
            let public = encoded.event.unwrap();
            let text = format!("{public:?}");
            for part in [
                SECRET,
                "Police",
                "MAEU123",
                "person/ben",
                "ofac",
                "unscreened: true",
                samples::PARTY,
            ] {
                assert!(!text.contains(part), "{text}");
            }
            assert_eq!(public.may_leave, event.clearance_change());
            assert_eq!(
                (encoded.leaf.is_empty(), public.actor.is_none()),
                (public.redacted(), public.redacted())
            );
            kinds.push(public.kind);
        }
        let expected = "routing_changed arrived move_permitted permit_cancelled move_started collected visit_closed withheld \
                        withheld withheld clearance_changed withheld clearance_changed clearance_changed withheld clearance_changed";
        assert_eq!(kinds.join(" "), expected);
    }

    #[test]
    fn non_confidential_events_are_identical_for_all_audiences() {
        let targeting = [
            samples::targeting_events(),
            samples::candidate_events(),
            crate::webhook::tests::events(),
            samples::visit_events().split_off(2),
            samples::reconciliation_events().split_off(1),
        ]
        .concat();
        let withheld = [
            "recovery_reported",
            "scanner_caught_up",
            "recovery_confirmed",
            "air_measured",
            "selection_carried_over",
            "job_changed",
            "installation_stored",
            "certificate_requested",
            "mail_configured",
            "mail_sent",
            "bill_cargo_recorded",
            "columns_remembered",
            "device_duty_changed",
        ];
        for event in samples::events()
            .iter()
            .filter(|event| withheld.contains(&event.kind()))
        {
            assert_eq!(Audience::Logistics.disclosure(event), Disclosure::Withheld);
        }
        let confidential = Vec::from_iter(targeting.iter().map(Event::kind).chain(withheld));
        for event in samples::events()
            .into_iter()
            .filter(|event| !confidential.contains(&event.kind()))
            .filter(|event| event.policy().is_none_or(|policy| policy.image_review.is_none()))
            .filter(|event| {
                !matches!(
                    event,
                    Event::Observed { .. }
                        | Event::ScanRecorded { .. }
                        | Event::RecordReceived { .. }
                        | Event::ScanDetached { .. }
                        | Event::RescanOrdered { .. }
                        | events_in!(Pilot)
                        | Event::EvidenceCompleted { .. }
                        | Event::ChecksChanged { .. }
                        | Event::RecordsAligned { .. }
                        | events_in!(ImageReview)
                )
            })
        {
            assert_eq!(
                encode_for(Audience::Logistics, event.clone()),
                encode_for(Audience::Customs, event)
            );
        }
    }

    #[test]
    fn logistics_sees_only_clearance_of_scans_and_image_reviews() {
        for event in samples::events() {
            if matches!(
                event,
                Event::ScanRecorded { .. }
                    | Event::RecordReceived { .. }
                    | Event::ScanDetached { .. }
                    | Event::RescanOrdered { .. }
                    | events_in!(Pilot)
                    | Event::EvidenceCompleted { .. }
                    | Event::ChecksChanged { .. }
                    | Event::RecordsAligned { .. }
                    | events_in!(ImageReview)
            ) {
                let (may_leave, encoded) = (event.clearance_change(), encode_for(Audience::Logistics, event));
                let event = encoded.event.unwrap();
                assert!(encoded.leaf.is_empty() && event.details.is_none() && event.may_leave == may_leave);
            }
        }
    }

    #[test]
    fn only_customs_gets_the_proposal_of_an_observe_only_lane() {
        for (audience, visible) in [(Audience::Logistics, false), (Audience::Customs, true)] {
            let encoded = encode_for(audience, samples::observe_only_events().remove(1));
            let event = encoded.event.unwrap();
            let Some(Details::Observed(observed)) = event.details else {
                panic!("{event:?}")
            };
            assert_eq!(
                (observed.proposal.is_some(), !encoded.leaf.is_empty()),
                (visible, visible)
            );
            assert_eq!((observed.inspection, event.may_leave), (event.inspections[0], None));
        }
    }

    #[test]
    fn non_customs_roles_match_expected_list() {
        let others = Role::ALL.iter().filter(|role| !Audience::CUSTOMS_ROLES.contains(role));
        let others: Vec<_> = others.map(|role| role.as_str()).collect();
        assert_eq!(
            others,
            [
                "operator",
                "system",
                "device",
                "monitor",
                "observer",
                "food-safety",
                "police",
                "image-analyst",
                "clerk",
                "guard"
            ]
        );
    }

    #[test]
    fn logistics_sees_only_clearance_of_reports_and_withdrawals() {
        let mut kinds = Vec::new();
        for event in samples::reconciliation_events() {
            let encoded = encode_for(Audience::Logistics, event.clone());
            let text = String::from_utf8_lossy(&encoded.encode_to_vec()).into_owned();
            assert!(!text.contains(SECRET) && !text.contains("ofac"), "{text}");
            let public = encoded.event.unwrap();
            assert_eq!(public.may_leave, event.clearance_change());
            kinds.push(public.kind);
        }
        let expected = "delivery_confirmed standing_permit_set withheld clearance_changed withheld withheld withheld clearance_changed";
        assert_eq!(kinds.join(" "), expected);
    }
}
