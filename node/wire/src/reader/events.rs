//! Redacts events for restricted readers. Event kinds not listed here are withheld, unless they change the clearance of
//! a container at one of the reader's terminals.

use portcullis_domain::event::{Event, Leaf, events_in};
use portcullis_domain::id::{EntryNo, InspectionNo};
use portcullis_proto::v1 as pb;
use portcullis_proto::v1::event::Details;
use serde_json::json;

use super::{Custody, Reader, container_of, tier_only};
use crate::audience::{WITHHELD, WITHHELD_TEXT};
use crate::event::encode_event_for;

impl Reader {
    /// Encodes the parts of a leaf that the reader may see. The raw leaf bytes may be sent along only if `redacted` is
    /// not set on the result.
    ///
    /// `custody` covers the event's inspections or, if the event has none, its container's latest inspection. For a
    /// reader limited to terminals, an inspection missing from `custody` counts as foreign.
    pub fn encode_event(&self, entry: EntryNo, leaf: &Leaf, custody: &[(InspectionNo, Custody)]) -> pb::Event {
        let mut shown = encode_event_for(self.audience, entry, leaf);
        if !self.is_restricted() || shown.kind == WITHHELD {
            return shown;
        }
        let names_containers = !shown.inspections.is_empty() || container_of(&leaf.event).is_some();
        if self.terminals.is_some() && names_containers {
            let of_permit = matches!(leaf.event, Event::MovePermitted { .. } | Event::MoveStarted { .. });
            let known = Vec::from_iter(custody.iter().filter(|(_, custody)| match custody {
                Custody::Foreign => false,
                Custody::Expected => of_permit,
                _ => true,
            }));
            let named = shown.inspections.len();
            shown.inspections.retain(|no| known.iter().any(|(own, _)| own.0 == *no));
            match known.first() {
                None => return withheld(&shown),
                // The former terminal will not be notified of later holds, so revoke any release.
                Some((_, Custody::MovedOut)) => {
                    shown.may_leave = Some(false);
                    return outline(shown);
                }
                Some((_, Custody::Expected)) => (shown.actor, shown.redacted) = (None, Some(true)),
                Some((_, Custody::NoLongerExpected)) => {
                    (shown.kind, shown.may_leave) = ("permit_cancelled".to_owned(), None);
                    return outline(shown);
                }
                Some((_, Custody::MovedIn { may_leave })) => {
                    (shown.may_leave, shown.redacted) = (Some(*may_leave), Some(true));
                }
                Some(_) if shown.inspections.len() < named => return outline(shown),
                Some(_) => {}
            }
        }
        self.reduce(&leaf.event, shown)
    }

    fn reduce(&self, event: &Event, shown: pb::Event) -> pb::Event {
        use Event as E;
        match event {
            // This event lists all inspections of a document, including those at other terminals.
            E::DocumentStored(_) if self.terminals.is_some() => withheld(&shown),
            E::Founded { .. } | E::LaneModeSet { .. } => outline(shown),
            E::AlarmRaised { alarm, .. }
            | E::AlarmCleared { alarm }
            | E::AlarmAcknowledged { alarm, .. }
            | E::AlarmShelved { alarm, .. } => match (self.knows_of_alarm(alarm), self.reads_alarm_texts(alarm)) {
                (false, _) => withheld(&shown),
                (true, false) => without_alarm_texts(shown),
                (true, true) => shown,
            },
            events_in!(Cluster) | events_in!(Lane) | events_in!(LogKey) | events_in!(Visit) | events_in!(Recovery) => {
                shown
            }
            E::Enqueued { .. }
            | E::LaneAdvised { .. }
            | E::Assigned { .. }
            | E::PassStarted { .. }
            | E::Aborted { .. } => shown,
            // Encoding for the audience has already reduced these to their public fields.
            E::Selected { .. } | E::Observed { .. } | E::HoldPlaced { .. } | events_in!(Movement) => shown,
            E::StandingPermitSet { from, to, .. } if self.covers(from) || self.covers(to) => shown,
            events_in!(Scan) | events_in!(Ruling) if !self.status_only => shown,
            E::Concluded { verdict, .. } => decision_only(shown, "tier", verdict.tier.as_str()),
            E::Adjudicated { ruling, .. } | E::Ruled { ruling, .. } => decision_only(shown, "ruling", ruling.as_str()),
            events_in!(Scan) | E::RemovalAuthorized { .. } => outline(shown),
            _ if shown.may_leave.is_some() => outline(shown),
            _ => withheld(&shown),
        }
    }
}

/// Returns a placeholder with only the event's log position and time.
fn withheld(shown: &pb::Event) -> pb::Event {
    outline(pb::Event {
        entry: shown.entry,
        command_number: shown.command_number,
        at_ms: shown.at_ms,
        kind: WITHHELD.to_owned(),
        ..pb::Event::default()
    })
}

/// Strips the actor and details, leaving the position, time, kind, subjects and clearance.
fn outline(shown: pb::Event) -> pb::Event {
    pb::Event {
        actor: None,
        detail_json: "{}".to_owned(),
        redacted: Some(true),
        details: None,
        ..shown
    }
}

/// Like `outline`, but also retains the tier or ruling, which is written to `detail_json` under `key`.
fn decision_only(mut shown: pb::Event, key: &str, decision: &str) -> pb::Event {
    let mut details = shown.details.take();
    match &mut details {
        Some(Details::Concluded(all)) => all.conclusion = all.conclusion.as_ref().map(tier_only),
        Some(Details::Adjudicated(all)) => all.reason.clear(),
        Some(Details::Ruled(all)) => (all.reason, all.first) = (String::new(), None),
        _ => details = None,
    }
    let json = json!({ "inspection": shown.inspections.first(), "equipment_id": shown.equipment_id, key: decision });
    pb::Event {
        details,
        detail_json: json.to_string(),
        ..outline(shown)
    }
}

/// Like `outline`, but retains the alarm's details, such as its name, without the free text.
fn without_alarm_texts(mut shown: pb::Event) -> pb::Event {
    let mut details = shown.details.take();
    match &mut details {
        Some(Details::AlarmRaised(all)) => WITHHELD_TEXT.clone_into(&mut all.detail),
        Some(Details::AlarmAcknowledged(all)) => WITHHELD_TEXT.clone_into(&mut all.reason),
        Some(Details::AlarmShelved(all)) => WITHHELD_TEXT.clone_into(&mut all.reason),
        Some(Details::AlarmCleared(_)) => {}
        _ => details = None,
    }
    pb::Event {
        details,
        ..outline(shown)
    }
}
