//! Tracks which terminal had custody of a container at a given log entry. This decides which events are shown to a
//! [`Reader`]: an API caller or webhook subscriber, who may be limited to certain terminals.

use portcullis_domain::equipment::EquipmentId;
use portcullis_domain::event::Event;
use portcullis_domain::id::{EntryNo, TerminalId};

use super::Reader;
use crate::visit::voids_permit;

/// Returns the container that an event refers to, either as its subject or in an alarm name.
pub fn container_of(event: &Event) -> Option<EquipmentId> {
    event.subjects().equipment
}

/// Where a container is at one log entry, relative to the terminals that a [`Reader`] may see.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Custody {
    /// The container is at one of the reader's terminals.
    Own,
    /// The container is at another terminal.
    Foreign,
    /// The entry moves the container to one of the reader's terminals.
    MovedIn {
        /// Whether the container may leave the port. Included because the reader did not receive the earlier events
        /// that decided this.
        may_leave: bool,
    },
    /// The entry moves the container from the reader's terminals to another terminal.
    MovedOut,
    /// The container is at another terminal and has a permit to move to one of the reader's terminals.
    Expected,
    /// The entry ends a permit to move to the reader's terminal before the container has arrived.
    NoLongerExpected,
}

/// The terminal and clearance of one inspection, derived from its events.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Whereabouts {
    terminal: TerminalId,
    /// The entry of the last move, and the terminal that the container left.
    last_move: Option<(EntryNo, TerminalId)>,
    /// The destination of the current permit to move, and whether the permit covers the return trip.
    permit: Option<(TerminalId, bool)>,
    /// The entry that last cancelled or replaced a permit, and that permit's destination.
    cancelled_permit: Option<(EntryNo, TerminalId)>,
    in_transit: bool,
    may_leave: bool,
    closed: bool,
}

impl Whereabouts {
    /// Returns the initial state if `event` is an announcement, and `None` otherwise.
    pub fn from_announcement(event: &Event) -> Option<Self> {
        let Event::Announced { announcement, .. } = event else {
            return None;
        };
        Some(Self {
            terminal: announcement.terminal.clone(),
            last_move: None,
            permit: None,
            cancelled_permit: None,
            in_transit: false,
            may_leave: false,
            closed: false,
        })
    }

    /// Applies the inspection's next event. Reapplying the most recent event has no effect.
    pub fn apply(&mut self, entry: EntryNo, event: &Event) {
        self.update_permit(entry, event);
        if let Event::Amended { amendment, .. } | Event::Moved { amendment, .. } = event
            && let Some(to) = amendment.terminal.as_ref().filter(|to| **to != self.terminal)
        {
            self.last_move = Some((entry, std::mem::replace(&mut self.terminal, to.clone())));
        }
        self.may_leave =
            event.clearance_change().unwrap_or(self.may_leave) && !matches!(event, Event::LeftUnreleased { .. });
        self.closed |= event.closed_inspection().is_some();
    }

    fn update_permit(&mut self, entry: EntryNo, event: &Event) {
        let ended_permit = match event {
            Event::MovePermitted {
                destination,
                returns: covers_return_trip,
                ..
            } => {
                let former = self.permit.replace((destination.clone(), *covers_return_trip));
                former.filter(|(former, _)| former != destination)
            }
            Event::MoveStarted { .. } => {
                self.in_transit = true;
                None
            }
            Event::Moved {
                amendment,
                arrived: Some(_),
                ..
            } => match &amendment.terminal {
                Some(to) if *to == self.terminal => None,
                Some(_) => {
                    self.in_transit = false;
                    let covers_return_trip = self
                        .permit
                        .take()
                        .is_some_and(|(_, covers_return_trip)| covers_return_trip);
                    self.permit = covers_return_trip.then(|| (self.terminal.clone(), false));
                    None
                }
                // The container has returned to its origin.
                None if std::mem::take(&mut self.in_transit) => self.permit.take(),
                None => None,
            },
            Event::PermitCancelled { .. } => self.permit.take(),
            _ if event.closed_inspection().is_some() || (voids_permit(event) && !self.in_transit) => self.permit.take(),
            _ => None,
        };
        if let Some((destination, _)) = ended_permit {
            self.cancelled_permit = Some((entry, destination));
        }
    }

    /// Returns whether the container's visit has ended.
    pub fn is_closed(&self) -> bool {
        self.closed
    }

    /// Returns the custody at `entry`. All of the inspection's events up to that entry must have been applied.
    pub fn custody(&self, reader: &Reader, entry: EntryNo) -> Custody {
        let previous_terminal = match &self.last_move {
            Some((at, from)) if *at == entry => from,
            _ => &self.terminal,
        };
        match (
            reader.covers_terminal(previous_terminal),
            reader.covers_terminal(&self.terminal),
        ) {
            (true, true) => Custody::Own,
            (false, false) => match (&self.permit, &self.cancelled_permit) {
                (Some((to, _)), _) if reader.covers_terminal(to) => Custody::Expected,
                (_, Some((at, to))) if *at == entry && reader.covers_terminal(to) => Custody::NoLongerExpected,
                _ => Custody::Foreign,
            },
            (true, false) => Custody::MovedOut,
            (false, true) => Custody::MovedIn {
                may_leave: self.may_leave,
            },
        }
    }
}
