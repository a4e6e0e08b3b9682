//! A port file: the terminals, lanes and traffic of a real or imagined port.
//!
//! `schema` declares the keys, `read` and `sheets` validate them into a [`PortFile`], and `timetable` lays the port out
//! over particular days. `write` saves the live port as one.

mod read;
mod schema;
mod sheets;
mod time;
mod timetable;
mod write;

use jiff::civil::Date;
use jiff::tz::TimeZone;
use portcullis_domain::calendar::WeeklyHours;
use portcullis_domain::evidence::Modality;
use portcullis_domain::id::{LaneId, TerminalId};

pub(crate) use self::schema::PORT_TABLE;
pub use self::time::{PortClosure, PortTime, utc_offsets};
pub use self::timetable::{Timetable, TooMuchTraffic};
pub use self::write::SavedPort;

/// A validated port file. Every terminal that it mentions is in `terminals`.
#[derive(Debug, Clone)]
pub struct PortFile {
    /// The zone of all its times.
    pub time_zone: TimeZone,
    /// The first day to play.
    pub first_day: Date,
    /// The terminals, in the file's order.
    pub terminals: Vec<PortTerminal>,
    /// The lanes, by number.
    pub lanes: Vec<PortLane>,
    /// The vessels of the file and of its spreadsheet.
    pub vessels: Vec<PortVessel>,
    /// The streams of containers that come by road.
    pub trucks: Vec<TruckStream>,
    /// The single containers of its spreadsheet.
    pub arrivals: Vec<ListedArrival>,
    /// The special kinds of cargo. At each terminal, their shares add up to at most 100 percent.
    pub cargo: Vec<CargoKind>,
}

/// A terminal of a [`PortFile`].
#[derive(Debug, Clone, PartialEq)]
pub struct PortTerminal {
    /// The name.
    pub id: TerminalId,
    /// The longest wait that it accepts, in milliseconds.
    pub service_standard_ms: u64,
    /// The share of its containers that are scanned, above 0 and up to 100.
    pub scanned_percent: f64,
    /// The share of call-ups to which no truck comes, up to 50.
    pub absent_percent: u8,
    /// The sensors that every scan needs.
    pub sensors: Vec<Modality>,
}

/// A lane of a [`PortFile`].
#[derive(Debug, Clone, PartialEq)]
pub struct PortLane {
    /// The number.
    pub id: LaneId,
    /// Its terminal.
    pub terminal: TerminalId,
    /// The mean time from one call-up to the next while it is busy, in seconds.
    pub usual_pass_s: u32,
    /// Its sensors.
    pub sensors: Vec<Modality>,
    /// Its weekly hours.
    pub hours: WeeklyHours,
    /// The closures and extra openings, which override the hours and earlier ones.
    pub closures: Vec<PortClosure>,
}

/// A vessel whose containers are ready as they are discharged.
#[derive(Debug, Clone, PartialEq)]
pub struct PortVessel {
    /// The name, which may be empty.
    pub name: String,
    /// Its terminal.
    pub terminal: TerminalId,
    /// The start of the discharge.
    pub arrives: PortTime,
    /// The number of containers discharged at each call, scanned or not.
    pub containers: u32,
    /// The containers discharged in an hour, at least 1.
    pub per_hour: u32,
}

/// Containers that come by road, at random times.
#[derive(Debug, Clone, PartialEq)]
pub struct TruckStream {
    /// Their terminal.
    pub terminal: TerminalId,
    /// The hours in which they come.
    pub hours: WeeklyHours,
    /// The mean number in an hour, scanned or not.
    pub per_hour: f64,
}

/// One container of a spreadsheet.
#[derive(Debug, Clone, PartialEq)]
pub struct ListedArrival {
    /// Its terminal.
    pub terminal: TerminalId,
    /// When it can be called up.
    pub ready: PortTime,
    /// Its position in [`PortFile::cargo`]. Without one, its kind is drawn like any other container's.
    pub cargo: Option<usize>,
    /// Its deadline, which replaces its kind's. It has a date.
    pub due: Option<PortTime>,
    /// Whether it is scanned whatever the terminal's share.
    pub is_selected: bool,
}

/// Cargo with its own deadline, priority or sensors, such as reefers.
#[derive(Debug, Clone, PartialEq)]
pub struct CargoKind {
    /// The name.
    pub name: String,
    /// The terminals that have it; empty for all.
    pub terminals: Vec<TerminalId>,
    /// Its share of their containers, in percent.
    pub percent: f64,
    /// The time from being ready until the scan must have ended, in milliseconds.
    pub deadline_ms: Option<u64>,
    /// Higher goes first.
    pub priority: u8,
    /// The sensors that it needs besides its terminal's.
    pub sensors: Vec<Modality>,
}

impl CargoKind {
    /// Returns its share of a terminal's containers, in percent.
    pub fn percent_at(&self, terminal: &TerminalId) -> f64 {
        match self.terminals.is_empty() || self.terminals.contains(terminal) {
            true => self.percent,
            false => 0.0,
        }
    }
}
