//! Which terminal had a container at an entry of the log.

use portcullis_domain::alarm::AlarmKey;
use portcullis_domain::equipment::EquipmentId;
use portcullis_domain::event::Event;
use portcullis_domain::id::{EntryNo, TerminalId};

use super::Reader;

/// The container that an event names, as its subject or in the name of an alarm.
pub fn container_of(event: &Event) -> Option<EquipmentId> {
    let (Event::AlarmRaised { alarm, .. }
    | Event::AlarmCleared { alarm }
    | Event::AlarmAcknowledged { alarm, .. }
    | Event::AlarmShelved { alarm, .. }) = event
    else {
        return event.subjects().equipment;
    };
    match alarm {
        AlarmKey::Late(container) | AlarmKey::Manifest(container) | AlarmKey::Storage(container) => {
            Some(container.clone())
        }
        _ => event.subjects().equipment,
    }
}

/// How a container relates to a reader's terminals at one entry.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Custody {
    /// It is at one of them.
    Own,
    /// It is at another terminal.
    Foreign,
    /// The entry moves it to one of them.
    MovedIn {
        /// Its clearance, whose events the reader did not get.
        may_leave: bool,
    },
    /// The entry moves it to another terminal.
    MovedOut,
}

/// The terminal and clearance of one inspection, from its events.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Whereabouts {
    terminal: TerminalId,
    /// The entry of the last move, and the terminal before it.
    moved: Option<(EntryNo, TerminalId)>,
    may_leave: bool,
    closed: bool,
}

impl Whereabouts {
    /// The state after an announcement; none for any other event.
    pub fn announced(event: &Event) -> Option<Self> {
        let Event::Announced { announcement, .. } = event else {
            return None;
        };
        Some(Self {
            terminal: announcement.terminal.clone(),
            moved: None,
            may_leave: false,
            closed: false,
        })
    }

    /// Applies the next event of the inspection. Applying the last one again changes nothing.
    pub fn follow(&mut self, entry: EntryNo, event: &Event) {
        if let Event::Amended { amendment, .. } = event
            && let Some(to) = amendment.terminal.as_ref().filter(|to| **to != self.terminal)
        {
            self.moved = Some((entry, std::mem::replace(&mut self.terminal, to.clone())));
        }
        self.may_leave = event.clearance().unwrap_or(self.may_leave);
        self.closed |= matches!(event, Event::Departed { .. } | Event::Withdrawn { .. });
    }

    /// Whether the container has departed or was withdrawn.
    pub fn is_closed(&self) -> bool {
        self.closed
    }

    /// The custody at `entry`, up to which all events of the inspection were applied.
    pub fn custody(&self, reader: &Reader, entry: EntryNo) -> Custody {
        let before = match &self.moved {
            Some((at, from)) if *at == entry => from,
            _ => &self.terminal,
        };
        match (reader.covers(before), reader.covers(&self.terminal)) {
            (true, true) => Custody::Own,
            (false, false) => Custody::Foreign,
            (true, false) => Custody::MovedOut,
            (false, true) => Custody::MovedIn {
                may_leave: self.may_leave,
            },
        }
    }
}
