//! Parses and validates a port file.

use std::collections::BTreeSet;
use std::path::Path;

use jiff::civil::{Date, date};
use jiff::tz::TimeZone;
use portcullis_domain::evidence::Modality;
use portcullis_domain::id::{LaneId, TerminalId};
use portcullis_domain::lane::DeviceKind;

use super::schema::{
    CargoShape, ClosureShape, LaneShape, PORT_TABLE, PortShape, TerminalShape, TrucksShape, VesselShape,
};
use super::time::HOUR_MS;
use super::{CargoKind, PortClosure, PortFile, PortLane, PortTerminal, PortTime, PortVessel, TruckStream, sheets};
use crate::check::{check_table, item_path};
use crate::error::ConfigError;
use crate::file;
use crate::load::{complete, finish_stage};
use crate::tree::Fields;
use crate::validator::Validator;

const TERMINALS_MAX: usize = 50;
const LANES_MAX: usize = 200;
pub(super) const CLOSURES_MAX: usize = 50;
pub(super) const VESSELS_MAX: usize = 2_000;
const TRUCK_STREAMS_MAX: usize = 200;
pub(super) const CARGO_KINDS_MAX: usize = 20;
/// A Monday. It is fixed, so that the same file always gives the same results.
const DEFAULT_FIRST_DAY: Date = date(2027, 1, 4);

/// Converts the tables of a file, and collects their problems. Each method takes the key path of its table.
struct Reader<'a> {
    validator: Validator<'a>,
    shape: &'a PortShape,
    terminals: Vec<PortTerminal>,
}

impl PortFile {
    /// Reads a port file and the spreadsheets that it names.
    ///
    /// # Errors
    /// Fails if a file is unreadable or invalid. Each problem names its file and line.
    pub fn load(path: &Path) -> Result<Self, ConfigError> {
        Self::from_fields(path, file::read(path)?)
    }

    /// Returns the demo's port.
    ///
    /// # Errors
    /// Fails if the built-in file is invalid.
    pub fn demo() -> Result<Self, ConfigError> {
        let path = Path::new("demo.toml");
        Self::from_fields(path, file::parse(path, include_str!("../../ports/demo.toml"))?)
    }

    fn from_fields(path: &Path, fields: Fields) -> Result<Self, ConfigError> {
        let mut problems = Vec::new();
        let fields = check_table(&PORT_TABLE, "", fields, &mut problems);
        finish_stage(&mut problems)?;
        let (shape, settings) = complete::<PortShape>(&PORT_TABLE, fields)?;
        let mut reader = Reader {
            validator: Validator::new(&settings),
            shape: &shape,
            terminals: Vec::new(),
        };
        reader.terminals = reader.list("terminals", &shape.terminals, TERMINALS_MAX, Reader::terminal);
        if shape.terminals.is_empty() {
            let message = "a port file needs [[terminals]]; cluster-config/ports has examples";
            reader.validator.reject("", message);
        }
        finish_stage(&mut reader.validator.problems)?;
        let mut port = reader.port();
        finish_stage(&mut reader.validator.problems)?;
        reader.check_capacity(&port);
        let folder = path.parent().unwrap_or(Path::new(""));
        sheets::add_to(&mut port, &shape, folder, &mut reader.validator);
        finish_stage(&mut reader.validator.problems)?;
        port.first_day = reader.first_day(&port);
        if port.vessels.is_empty() && port.trucks.is_empty() && shape.arrivals_file.is_none() {
            let message = "no container comes to this port; add [[vessels]], [[trucks]] or a spreadsheet";
            reader.validator.reject("", message);
        }
        finish_stage(&mut reader.validator.problems)?;
        port.lanes.sort_by_key(|lane| lane.id);
        Ok(port)
    }

    /// Checks that a lane of the terminal can scan its ordinary cargo, or one kind of cargo.
    pub(super) fn check_sensors(&self, terminal: &PortTerminal, cargo: Option<&CargoKind>) -> Result<(), String> {
        let extra = cargo.into_iter().flat_map(|kind| &kind.sensors);
        let needs = BTreeSet::from_iter(terminal.sensors.iter().chain(extra));
        let mut lanes = self.lanes.iter().filter(|lane| lane.terminal == terminal.id);
        if lanes.any(|lane| needs.iter().all(|need| lane.sensors.contains(need))) {
            return Ok(());
        }
        let names = Vec::from_iter(needs.iter().map(|need| need.name())).join(", ");
        Err(format!("{} has no lane with the sensors [{names}]", terminal.id))
    }
}

impl PortVessel {
    pub(super) fn check_duration(&self) -> Result<(), &'static str> {
        match self.containers.div_ceil(self.per_hour) <= 7 * 24 {
            true => Ok(()),
            false => Err("at this rate, the discharge takes more than a week"),
        }
    }
}

pub(super) fn find_terminal<'t>(terminals: &'t [PortTerminal], name: &str) -> Result<&'t PortTerminal, String> {
    let found = terminals.iter().find(|terminal| terminal.id.as_str() == name);
    found.ok_or_else(|| {
        let names = Vec::from_iter(terminals.iter().map(|terminal| terminal.id.as_str()));
        format!("expected the name of one of the [[terminals]]: {}", names.join(", "))
    })
}

impl Reader<'_> {
    fn port(&mut self) -> PortFile {
        let shape = self.shape;
        let zone = TimeZone::get(&shape.time_zone).map_err(|_| "expected a zone such as \"Europe/Amsterdam\"");
        PortFile {
            time_zone: self.accept("time_zone", zone).unwrap_or(TimeZone::UTC),
            first_day: DEFAULT_FIRST_DAY,
            terminals: self.terminals.clone(),
            lanes: self.list("lanes", &shape.lanes, LANES_MAX, Self::lane),
            vessels: self.list("vessels", &shape.vessels, VESSELS_MAX, Self::vessel),
            trucks: self.list("trucks", &shape.trucks, TRUCK_STREAMS_MAX, Self::trucks),
            arrivals: Vec::new(),
            cargo: self.list("cargo", &shape.cargo, CARGO_KINDS_MAX, Self::cargo),
        }
    }

    fn list<Shape, Item>(
        &mut self,
        key: &str,
        shapes: &[Shape],
        count_max: usize,
        convert: fn(&mut Self, &str, &Shape) -> Option<Item>,
    ) -> Vec<Item> {
        if shapes.len() > count_max {
            let message = format!("there are {}, but at most {count_max} are allowed", shapes.len());
            self.validator.reject(key, message);
            return Vec::new();
        }
        let numbered = shapes.iter().enumerate();
        numbered
            .filter_map(|(index, shape)| convert(self, &item_path(key, index), shape))
            .collect()
    }

    fn accept<T>(&mut self, key: &str, result: Result<T, impl Into<String>>) -> Option<T> {
        result.map_err(|message| self.validator.reject(key, message)).ok()
    }

    /// Rejects `field` of the table at `key`, unless that is the table at `first` in `list`.
    fn require_first(&mut self, key: &str, field: &str, list: &str, first: Option<usize>) {
        let first_key = item_path(list, first.unwrap_or(0));
        if first_key != key {
            let (key, first_key) = (format!("{key}.{field}"), format!("{first_key}.{field}"));
            self.validator.reject_duplicate(&key, &first_key);
        }
    }

    fn terminal_id(&mut self, key: &str, name: &str) -> Option<TerminalId> {
        let id = find_terminal(&self.terminals, name).map(|terminal| terminal.id.clone());
        self.accept(key, id)
    }

    fn sensors(&mut self, key: &str, names: &[String]) -> Vec<Modality> {
        let sensors = names.iter().filter_map(|name| {
            let sensor = match name.parse::<DeviceKind>() {
                Ok(DeviceKind::Sensor(sensor)) => Ok(sensor),
                Ok(_) => Err(format!("{name:?} is not a sensor; remove it")),
                Err(error) => Err(format!("{name:?} is unknown: {}", error.why)),
            };
            self.accept(&format!("{key}.sensors"), sensor)
        });
        Vec::from_iter(BTreeSet::from_iter(sensors))
    }

    fn terminal(&mut self, key: &str, shape: &TerminalShape) -> Option<PortTerminal> {
        let first = self.shape.terminals.iter().position(|other| other.name == shape.name);
        self.require_first(key, "name", "terminals", first);
        if shape.service_standard_h < 0.5 {
            let key = format!("{key}.service_standard_h");
            self.validator.reject(&key, "expected at least 0.5");
        }
        Some(PortTerminal {
            service_standard_ms: hours_to_ms(shape.service_standard_h),
            scanned_percent: shape.scanned_percent,
            absent_percent: shape.absent_percent,
            sensors: self.sensors(key, &shape.sensors),
            id: self
                .validator
                .ok_or_reject(&format!("{key}.name"), shape.name.parse())?,
        })
    }

    fn lane(&mut self, key: &str, shape: &LaneShape) -> Option<PortLane> {
        let first = self.shape.lanes.iter().position(|other| other.id == shape.id);
        self.require_first(key, "id", "lanes", first);
        let closures_key = format!("{key}.closures");
        let hours = self
            .validator
            .ok_or_reject(&format!("{key}.hours"), shape.hours.parse());
        Some(PortLane {
            id: LaneId(shape.id),
            usual_pass_s: shape.usual_pass_s,
            sensors: self.sensors(key, &shape.sensors),
            closures: self.list(&closures_key, &shape.closures, CLOSURES_MAX, Self::closure),
            terminal: self.terminal_id(&format!("{key}.terminal"), &shape.terminal)?,
            hours: hours?,
        })
    }

    fn closure(&mut self, key: &str, shape: &ClosureShape) -> Option<PortClosure> {
        let until_key = format!("{key}.until");
        let from = self.accept(&format!("{key}.from"), shape.from.parse::<PortTime>());
        let until = self.accept(&until_key, shape.until.parse::<PortTime>());
        let reason = shape.reason.clone().unwrap_or_default();
        let closure = self.accept(&until_key, PortClosure::new(from?, until?, reason))?;
        Some(closure.with_open(shape.open))
    }

    fn vessel(&mut self, key: &str, shape: &VesselShape) -> Option<PortVessel> {
        let arrives = self.accept(&format!("{key}.arrives"), shape.arrives.parse::<PortTime>());
        let vessel = PortVessel {
            name: shape.name.clone().unwrap_or_default(),
            terminal: self.terminal_id(&format!("{key}.terminal"), &shape.terminal)?,
            arrives: arrives?,
            containers: shape.containers,
            per_hour: shape.per_hour,
        };
        self.accept(&format!("{key}.per_hour"), vessel.check_duration())?;
        Some(vessel)
    }

    fn trucks(&mut self, key: &str, shape: &TrucksShape) -> Option<TruckStream> {
        let hours = self
            .validator
            .ok_or_reject(&format!("{key}.hours"), shape.hours.parse());
        Some(TruckStream {
            terminal: self.terminal_id(&format!("{key}.terminal"), &shape.terminal)?,
            hours: hours?,
            per_hour: shape.per_hour,
        })
    }

    fn cargo(&mut self, key: &str, shape: &CargoShape) -> Option<CargoKind> {
        let first = self.shape.cargo.iter().position(|other| other.name == shape.name);
        self.require_first(key, "name", "cargo", first);
        let terminals_key = format!("{key}.terminals");
        let terminals = shape
            .terminals
            .iter()
            .map(|name| self.terminal_id(&terminals_key, name));
        Some(CargoKind {
            terminals: terminals.collect::<Option<_>>()?,
            name: shape.name.clone(),
            percent: shape.percent.unwrap_or(0.0),
            deadline_ms: shape.deadline_h.map(hours_to_ms),
            priority: shape.priority,
            sensors: self.sensors(key, &shape.sensors),
        })
    }

    /// Rejects cargo that no lane can scan, and shares above 100 percent.
    fn check_capacity(&mut self, port: &PortFile) {
        for (index, terminal) in port.terminals.iter().enumerate() {
            if let Err(lack) = port.check_sensors(terminal, None) {
                let key = format!("terminals[{index}].name");
                self.validator.reject(&key, format!("{lack}; add one to [[lanes]]"));
                continue;
            }
            let mut total_percent = 0.0;
            let kinds = port.cargo.iter().enumerate();
            for (index, kind) in kinds.filter(|(_, kind)| kind.percent_at(&terminal.id) > 0.0) {
                if let Err(lack) = port.check_sensors(terminal, Some(kind)) {
                    let message = format!("{lack}; add one, or limit this cargo with `terminals`");
                    self.validator.reject(&format!("cargo[{index}].sensors"), message);
                }
                total_percent += kind.percent;
                // The sum of decimal fractions may be rounded up.
                if total_percent > 100.000_001 {
                    let message = format!("the kinds of cargo at {} exceed 100 percent", terminal.id);
                    self.validator.reject(&format!("cargo[{index}].percent"), message);
                }
            }
        }
    }

    fn first_day(&mut self, port: &PortFile) -> Date {
        let first_day = match &self.shape.first_day {
            Some(text) => {
                let date = text.parse().ok().and_then(PortTime::date);
                self.accept("first_day", date.ok_or("expected a date such as \"2027-03-01\""))
            }
            None => {
                let vessels = port.vessels.iter().map(|vessel| vessel.arrives);
                let times = vessels.chain(port.arrivals.iter().map(|arrival| arrival.ready));
                times.filter_map(PortTime::date).min()
            }
        };
        first_day.unwrap_or(DEFAULT_FIRST_DAY)
    }
}

fn hours_to_ms(hours: f64) -> u64 {
    (hours * HOUR_MS as f64).ceil() as u64
}
