//! Determines whether cargo is for the local port, and when its vessel arrives and departs.
//!
//! Ambiguous cargo is treated as local: an extra container can be withdrawn, but an omitted container is never
//! screened.

use portcullis_domain::text::Text;

use super::notes::Notes;
use super::segment::Segment;
use crate::interchange::{DateTime, Locode, MessageType};

/// The local port's codes. Empty if not configured.
#[derive(Debug, Clone, Copy)]
pub(super) struct LocalPorts<'a>(pub(super) &'a [Locode]);

impl LocalPorts<'_> {
    /// Returns whether `place` is the local port. Matches by prefix, because a terminal code may follow the port code.
    pub(super) fn is_local(self, place: &str) -> bool {
        self.0.iter().any(|code| place.starts_with(code.as_str()))
    }

    /// Returns the UN/LOCODE in `place`, or an empty text if there is none.
    pub(super) fn locode(self, place: &str) -> Text {
        let is_code = self.is_local(place) || place.parse::<Locode>().is_ok();
        place.get(..5).filter(|_| is_code).unwrap_or_default().into()
    }

    /// Returns whether `place` is definitely another port. Text longer than a code may be the name of the local port or
    /// one of its terminals.
    pub(super) fn is_elsewhere(self, place: &str) -> bool {
        !self.0.is_empty() && !self.is_local(place) && place.len() == 5 && place.parse::<Locode>().is_ok()
    }
}

/// How a message, container or consignment relates to the local port, according to its LOC (location) segments.
#[derive(Debug, Default, Clone)]
pub(super) struct Itinerary {
    /// The local port appears in a role other than loading, or the port of discharge may be local.
    arrives_here: bool,
    /// Whether the port of loading is local, or `None` if not stated.
    loaded_here: Option<bool>,
    discharged_elsewhere: Option<String>,
    /// The port of transhipment is local.
    transhipped: bool,
    /// Another transport leg begins or ends at the local port.
    other_leg_calls_here: bool,
}

impl Itinerary {
    /// Processes a LOC segment (qualifiers from code list 3227).
    pub(super) fn process_loc(&mut self, loc: &Segment<'_>, ports: LocalPorts<'_>) {
        let place = loc.place();
        match loc.qualifier() {
            "5" | "6" | "9" => self.loaded_here = self.loaded_here.max(Some(ports.is_local(&place))),
            "11" | "12" if ports.is_elsewhere(&place) => self.discharged_elsewhere = Some(place),
            "11" | "12" => self.arrives_here = true,
            "13" if ports.is_local(&place) => (self.arrives_here, self.transhipped) = (true, true),
            _ => self.arrives_here |= ports.is_local(&place),
        }
    }

    /// Processes a LOC segment of another transport leg. It can keep cargo from being skipped, but gives no direction.
    pub(super) fn process_other_leg(&mut self, loc: &Segment<'_>, ports: LocalPorts<'_>) {
        self.other_leg_calls_here |= ports.is_local(&loc.place());
    }

    /// Returns a copy with unspecified values inherited from the enclosing group.
    pub(super) fn with_defaults(&self, outer: &Self) -> Self {
        let states_discharge = self.arrives_here || self.discharged_elsewhere.is_some();
        Self {
            loaded_here: self.loaded_here.or(outer.loaded_here),
            other_leg_calls_here: self.other_leg_calls_here || (outer.other_leg_calls_here && !states_discharge),
            ..if states_discharge { self } else { outer }.clone()
        }
    }

    pub(super) fn includes_local_port(&self) -> bool {
        self.arrives_here || self.other_leg_calls_here || self.is_export()
    }

    /// Combines the itineraries of a container's consignments.
    pub(super) fn combine(all: &[Self]) -> Self {
        Self {
            loaded_here: all.iter().map(|itinerary| itinerary.loaded_here).max().flatten(),
            transhipped: all.iter().all(Self::is_transhipped),
            ..Self::default()
        }
    }

    pub(super) fn is_transhipped(&self) -> bool {
        self.transhipped
    }

    pub(super) fn is_export(&self) -> bool {
        self.loaded_here == Some(true)
    }

    /// Returns the port of discharge if the cargo is neither loaded nor discharged locally.
    pub(super) fn foreign_discharge_port(&self) -> Option<&str> {
        let elsewhere = self.discharged_elsewhere.as_deref();
        elsewhere.filter(|_| !self.includes_local_port())
    }
}

/// The vessel's arrival at this port and its departure, from the segments of the main transport.
#[derive(Debug, Default)]
pub(super) struct VesselTimes {
    in_main_transport: bool,
    /// Whether the most recently read port of arrival is another port. `None` until one is read.
    arrival_port_is_elsewhere: Option<bool>,
    /// The most recently read port is a port of departure.
    after_departure_port: bool,
    estimated_arrival: Option<DateTime>,
    actual_arrival: Option<DateTime>,
    /// The first arrival and departure times in the message, at any port.
    first_arrival: EventTime,
    first_departure: EventTime,
    /// When the vessel sails on from here: the departure time that follows a port of arrival which may be the local
    /// port.
    onward_departure: EventTime,
}

#[derive(Debug, Default)]
struct EventTime {
    estimated: Option<DateTime>,
    actual: Option<DateTime>,
}

impl EventTime {
    fn set_once(&mut self, is_actual: bool, at: Option<DateTime>) {
        let slot = if is_actual {
            &mut self.actual
        } else {
            &mut self.estimated
        };
        *slot = slot.or(at);
    }

    fn time(&self) -> Option<DateTime> {
        self.actual.or(self.estimated)
    }
}

impl VesselTimes {
    /// Processes a header segment. A time belongs to the preceding port of arrival, or to the first port of arrival if
    /// none precedes it.
    pub(super) fn process_segment(
        &mut self,
        segment: &Segment<'_>,
        message_type: MessageType,
        ports: LocalPorts<'_>,
        notes: &mut Notes,
    ) {
        let may_be_here = self.arrival_port_is_elsewhere != Some(true);
        match (segment.tag(), segment.qualifier()) {
            ("TDT", stage) => self.in_main_transport = stage == "20",
            _ if !self.in_main_transport => {}
            ("LOC", "5" | "6" | "9") => self.after_departure_port = true,
            ("LOC", "11" | "12" | "60" | "61" | "153") => {
                let elsewhere = ports.is_elsewhere(&segment.place());
                if elsewhere && self.arrival_port_is_elsewhere.is_none() {
                    (self.estimated_arrival, self.actual_arrival) = (None, None);
                }
                (self.arrival_port_is_elsewhere, self.after_departure_port) = (Some(elsewhere), false);
            }
            // The estimated (132) or actual (178) time of arrival.
            ("DTM", qualifier @ ("132" | "178")) => {
                let at = segment.date_time(notes);
                self.first_arrival.set_once(qualifier == "178", at);
                if may_be_here && qualifier == "132" {
                    segment.set_once(&mut self.estimated_arrival, at);
                } else if may_be_here && !self.after_departure_port && message_type != MessageType::Baplie {
                    // Stowage plans are excluded because their actual arrival refers to the issuing port.
                    segment.set_once(&mut self.actual_arrival, at);
                }
            }
            // A stowage plan's departure time refers to the issuing port.
            ("DTM", qualifier @ ("133" | "136" | "186")) if message_type != MessageType::Baplie => {
                let at = segment.date_time(notes);
                self.first_departure.set_once(qualifier != "133", at);
                if self.arrival_port_is_elsewhere == Some(false) && !self.after_departure_port {
                    self.onward_departure.set_once(qualifier != "133", at);
                }
            }
            _ => {}
        }
    }

    pub(super) fn arrival_time(&self) -> Option<DateTime> {
        self.actual_arrival.or(self.estimated_arrival)
    }

    /// Returns the arrival and departure times at the local port. Orders and reports cover one port, whereas a manifest
    /// covers both ends of the voyage.
    pub(super) fn port_stay(
        &self,
        message_type: MessageType,
        is_outbound: bool,
    ) -> (Option<DateTime>, Option<DateTime>) {
        let (arrival, departure) = match (message_type, is_outbound) {
            (MessageType::Cuscar, true) => (None, self.first_departure.time()),
            (MessageType::Cuscar | MessageType::Baplie, _) => (self.arrival_time(), self.onward_departure.time()),
            (_, true) => (self.first_arrival.time(), self.first_departure.time()),
            (_, false) => (self.arrival_time(), self.first_departure.time()),
        };
        // If the departure precedes the arrival, one of the times belongs to the other end of the voyage.
        match arrival
            .zip(departure)
            .is_some_and(|(arrival, departure)| departure.local_ms < arrival.local_ms)
        {
            true if is_outbound => (None, departure),
            true => (arrival, None),
            false => (arrival, departure),
        }
    }
}
