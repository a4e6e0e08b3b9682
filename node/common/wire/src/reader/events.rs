//! Redacts events for restricted readers: callers that may see only certain terminals, or only container status. Event
//! kinds not listed here are withheld, unless they change the clearance of a container at one of the reader's
//! terminals.

use portcullis_domain::event::{Event, Leaf, events_in};
use portcullis_domain::id::{EntryNo, InspectionNo};
use portcullis_proto::v1 as pb;
use portcullis_proto::v1::event::Details;
use serde_json::json;

use super::{Custody, Reader, container_of, tier_only};
use crate::audience::{Audience, WITHHELD, WITHHELD_TEXT};
use crate::event::encode_event_for;

impl Reader {
    /// Encodes the parts of a leaf (a log entry) that the reader may see. The raw leaf bytes may be sent along only if
    /// `redacted` is not set on the result.
    ///
    /// `custody` says where the container of each of the event's inspections is. If the event names no inspection, it
    /// describes the latest inspection of the event's container. For a reader limited to terminals, an inspection
    /// missing from `custody` counts as being at another terminal.
    pub fn encode_event(&self, entry: EntryNo, leaf: &Leaf, custody: &[(InspectionNo, Custody)]) -> pb::Event {
        let mut encoded = encode_event_for(self.audience, entry, leaf);
        let names_placeholder = || container_of(&leaf.event).is_some_and(|number| number.is_placeholder());
        if self.audience != Audience::Customs && !encoded.inspections.is_empty() && names_placeholder() {
            return withheld_placeholder(&encoded);
        }
        if !self.is_restricted() || encoded.kind == WITHHELD {
            return encoded;
        }
        let mentions_containers = !encoded.inspections.is_empty() || container_of(&leaf.event).is_some();
        if self.terminals.is_some() && mentions_containers {
            let is_permit_event = matches!(leaf.event, Event::MovePermitted { .. } | Event::MoveStarted { .. });
            let visible = Vec::from_iter(custody.iter().filter(|(_, custody)| match custody {
                Custody::Foreign => false,
                Custody::Expected => is_permit_event,
                _ => true,
            }));
            let unfiltered_count = encoded.inspections.len();
            encoded
                .inspections
                .retain(|no| visible.iter().any(|(own, _)| own.0 == *no));
            match visible.first() {
                None => return withheld_placeholder(&encoded),
                // The former terminal will not be notified of later holds, so tell it that the container may not leave.
                Some((_, Custody::MovedOut)) => {
                    encoded.may_leave = Some(false);
                    return without_details(encoded);
                }
                Some((_, Custody::Expected)) => (encoded.actor, encoded.redacted) = (None, Some(true)),
                Some((_, Custody::NoLongerExpected)) => {
                    (encoded.kind, encoded.may_leave) = ("permit_cancelled".to_owned(), None);
                    return without_details(encoded);
                }
                Some((_, Custody::MovedIn { may_leave })) => {
                    (encoded.may_leave, encoded.redacted) = (Some(*may_leave), Some(true));
                }
                Some(_) if encoded.inspections.len() < unfiltered_count => return without_details(encoded),
                Some(_) => {}
            }
        }
        self.redact_by_kind(&leaf.event, encoded)
    }

    /// Encodes only the position and time of a leaf.
    pub fn withhold_event(&self, entry: EntryNo, leaf: &Leaf) -> pb::Event {
        withheld_placeholder(&encode_event_for(self.audience, entry, leaf))
    }

    fn redact_by_kind(&self, event: &Event, encoded: pb::Event) -> pb::Event {
        use Event as E;
        match event {
            // This event lists all inspections of a document, including those at other terminals.
            E::DocumentStored(_) if self.terminals.is_some() => withheld_placeholder(&encoded),
            E::DeviceDutyChanged { .. } => withheld_placeholder(&encoded),
            E::ServiceStandardSet { terminal, .. } if !self.covers_terminal(terminal) => withheld_placeholder(&encoded),
            E::Founded { .. } | E::LaneModeSet { .. } => without_details(encoded),
            E::AlarmRaised { alarm, .. }
            | E::AlarmCleared { alarm }
            | E::AlarmAcknowledged { alarm, .. }
            | E::AlarmShelved { alarm, .. } => match (self.can_see_alarm(alarm), self.can_read_alarm_texts(alarm)) {
                (false, _) => withheld_placeholder(&encoded),
                (true, false) => without_alarm_texts(encoded),
                (true, true) => encoded,
            },
            events_in!(Cluster) | events_in!(Lane) | events_in!(LogKey) | events_in!(Visit) | events_in!(Recovery) => {
                encoded
            }
            E::Enqueued { .. }
            | E::LaneAdvised { .. }
            | E::CallUpWindowSet { .. }
            | E::Assigned { .. }
            | E::PassStarted { .. }
            | E::Aborted { .. } => encoded,
            // Encoding for the audience has already reduced these to their public fields.
            E::Selected { .. } | E::Observed { .. } | E::HoldPlaced { .. } | events_in!(Movement) => encoded,
            E::StandingPermitSet { from, to, .. } if self.covers_terminal(from) || self.covers_terminal(to) => encoded,
            events_in!(Scan) | events_in!(Ruling) if !self.status_only => encoded,
            E::Concluded { verdict, .. } => decision_only(encoded, "tier", verdict.tier.as_str()),
            E::Adjudicated { ruling, .. } | E::Ruled { ruling, .. } => {
                decision_only(encoded, "ruling", ruling.as_str())
            }
            events_in!(Scan) | E::RemovalAuthorized { .. } => without_details(encoded),
            _ if encoded.may_leave.is_some() => without_details(encoded),
            _ => withheld_placeholder(&encoded),
        }
    }
}

/// Returns a placeholder with only the event's log position and time.
fn withheld_placeholder(encoded: &pb::Event) -> pb::Event {
    without_details(pb::Event {
        entry: encoded.entry,
        command_number: encoded.command_number,
        at_ms: encoded.at_ms,
        kind: WITHHELD.to_owned(),
        ..pb::Event::default()
    })
}

/// Strips the actor and details, leaving the position, time, kind, subjects and clearance.
fn without_details(encoded: pb::Event) -> pb::Event {
    pb::Event {
        actor: None,
        detail_json: "{}".to_owned(),
        redacted: Some(true),
        details: None,
        ..encoded
    }
}

/// Like `without_details`, but retains the tier or ruling, which is written to `detail_json` under `key`.
fn decision_only(mut encoded: pb::Event, key: &str, decision: &str) -> pb::Event {
    let mut details = encoded.details.take();
    match &mut details {
        Some(Details::Concluded(payload)) => payload.conclusion = payload.conclusion.as_ref().map(tier_only),
        Some(Details::Adjudicated(payload)) => payload.reason.clear(),
        Some(Details::Ruled(payload)) => (payload.reason, payload.first) = (String::new(), None),
        _ => details = None,
    }
    let json =
        json!({ "inspection": encoded.inspections.first(), "equipment_id": encoded.equipment_id, key: decision });
    pb::Event {
        details,
        detail_json: json.to_string(),
        ..without_details(encoded)
    }
}

/// Like `without_details`, but retains the alarm's fields other than free text, such as its name.
fn without_alarm_texts(mut encoded: pb::Event) -> pb::Event {
    let mut details = encoded.details.take();
    match &mut details {
        Some(Details::AlarmRaised(payload)) => (payload.detail, payload.facts) = (WITHHELD_TEXT.to_owned(), None),
        Some(Details::AlarmAcknowledged(payload)) => WITHHELD_TEXT.clone_into(&mut payload.reason),
        Some(Details::AlarmShelved(payload)) => WITHHELD_TEXT.clone_into(&mut payload.reason),
        Some(Details::AlarmCleared(_)) => {}
        _ => details = None,
    }
    pb::Event {
        details,
        ..without_details(encoded)
    }
}
