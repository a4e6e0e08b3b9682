//! Saves the live port's lanes and its next 24 hours as a port file.

use std::collections::BTreeSet;

use jiff::tz::TimeZone;
use portcullis_domain::evidence::Modality;
use portcullis_domain::id::Timestamp;
use portcullis_domain::lane::DeviceKind;
use portcullis_ledger::{OUTLOOK_MS, Workload, WorkloadContainer, WorkloadLane};

use super::TooMuchTraffic;
use super::read::{CARGO_KINDS_MAX, CLOSURES_MAX};
use super::time::HOUR_MS;

const HEADER: &str = "\
# Saved from a live port. The spreadsheet has its queue, and the cargo that was announced for 24 hours.
# Add [[vessels]] or [[trucks]] for the other days. docs/reference/configuration.md explains every key.
";
/// Keeps the spreadsheet within one gRPC message.
const ROWS_MAX: usize = 50_000;
/// A lane that is closed until further notice is saved as closed for this long.
const INDEFINITE_MS: u64 = 400 * 24 * HOUR_MS;
/// A port file cannot scan nothing.
const SCANNED_PERCENT_MIN: f64 = 0.01;

/// The texts of a port file and of its spreadsheet.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SavedPort {
    /// The port file.
    pub toml: String,
    /// The spreadsheet of arrivals.
    pub csv: String,
}

/// A priority, and the sensors that are needed besides the terminal's.
type Kind = (u8, Vec<Modality>);

struct Writer<'a> {
    zone: &'a TimeZone,
    saved: SavedPort,
    kinds: Vec<Kind>,
}

impl SavedPort {
    /// Describes terminals that have lanes. Each comes with its announced containers that are not in its workload.
    /// `arrivals_file` is the name under which the spreadsheet will be saved.
    ///
    /// # Errors
    /// Fails if there are more than 50,000 containers.
    pub fn new(
        terminals: &[(&Workload, &[WorkloadContainer])],
        zone: &TimeZone,
        arrivals_file: &str,
    ) -> Result<Self, TooMuchTraffic> {
        let counts = terminals.iter().map(|(to, others)| to.containers.len() + others.len());
        if counts.sum::<usize>() > ROWS_MAX {
            return Err(TooMuchTraffic);
        }
        let now = terminals.first().map_or(Timestamp::ZERO, |(workload, _)| workload.now);
        let toml = format!(
            "{HEADER}\ntime_zone = {}\nfirst_day = \"{}\"\narrivals_file = {}\n",
            quote(zone.iana_name().unwrap_or("UTC")),
            format_local(now, zone, "%F"),
            quote(arrivals_file)
        );
        let csv = "terminal,ready,due,cargo,selected\n".to_owned();
        let mut writer = Writer {
            zone,
            saved: Self { toml, csv },
            kinds: Vec::new(),
        };
        for (workload, unselected) in terminals {
            writer.terminal(workload, unselected);
        }
        for (index, (priority, sensors)) in writer.kinds.iter().enumerate() {
            let (name, sensors) = (kind_name(index), sensor_list(sensors));
            writer.saved.toml +=
                &format!("\n[[cargo]]\nname = \"{name}\"\npriority = {priority}\nsensors = {sensors}\n");
        }
        Ok(writer.saved)
    }
}

impl Writer<'_> {
    fn terminal(&mut self, workload: &Workload, unselected: &[WorkloadContainer]) {
        let all_needs = workload.containers.iter().map(|one| servable_needs(workload, one));
        let lanes = workload.lanes.iter().map(|lane| lane_sensors(lane).to_vec());
        let sensors = intersection(all_needs).or_else(|| intersection(lanes));
        let sensors = sensors.unwrap_or_default();
        let containers = workload.containers.iter();
        let selected = containers.filter(|one| one.waiting.ready_at > workload.now).count();
        let percent = match selected + unselected.len() {
            0 => 100.0,
            announced => (100.0 * selected as f64 / announced as f64).max(SCANNED_PERCENT_MIN),
        };
        self.saved.toml += &format!(
            "\n[[terminals]]\nname = {}\nservice_standard_h = {}\nscanned_percent = {percent:.2}\nsensors = {}\n",
            quote(workload.terminal.as_str()),
            workload.service_standard_ms as f64 / HOUR_MS as f64,
            sensor_list(&sensors)
        );
        for lane in &workload.lanes {
            self.lane(workload, lane);
        }
        for container in workload.containers.iter().chain(unselected) {
            self.arrival(workload, container, &sensors);
        }
    }

    fn lane(&mut self, workload: &Workload, lane: &WorkloadLane) {
        let calendar = lane.calendar.clone().unwrap_or_default();
        self.saved.toml += &format!(
            "\n[[lanes]]\nid = {}\nterminal = {}\nusual_pass_s = {}\nsensors = {}\nhours = \"{}\"\n",
            lane.lane.0,
            quote(workload.terminal.as_str()),
            lane.cycle_s.clamp(1, 86_400),
            sensor_list(lane_sensors(lane)),
            calendar.hours
        );
        let mut closures = Vec::new();
        if calendar.switched_off || (lane.calendar.is_none() && !lane.closures.is_empty()) {
            let until = workload.now.plus_millis(INDEFINITE_MS);
            let [from, until] = [workload.now, until].map(|at| format_local(at, self.zone, "%F"));
            closures.push((from, until, "reason = \"Until further notice\""));
        }
        // A reason may name a person, so it is left out.
        for period in calendar.periods.iter().filter(|period| period.until > workload.now) {
            let [from, until] = [period.from, period.until].map(|at| format_local(at, self.zone, "%F %T"));
            let state = if period.open { "open = true" } else { "open = false" };
            // Local times can repeat when the clocks go back.
            closures.extend((from < until).then_some((from, until, state)));
        }
        for (from, until, rest) in closures.iter().take(CLOSURES_MAX) {
            self.saved.toml += &format!("\n[[lanes.closures]]\nfrom = \"{from}\"\nuntil = \"{until}\"\n{rest}\n");
        }
    }

    /// A played port starts empty, so a container that waits is ready at the time of saving, and keeps its deadline.
    fn arrival(&mut self, workload: &Workload, container: &WorkloadContainer, terminal_sensors: &[Modality]) {
        let (now, waiting) = (workload.now, &container.waiting);
        let is_waiting = waiting.ready_at <= now;
        let standard = waiting.ready_at.plus_millis(workload.service_standard_ms);
        let standard = (is_waiting && standard < now.plus_millis(OUTLOOK_MS)).then_some(standard);
        let due_at = waiting.due_at.into_iter().chain(standard).filter(|at| *at > now).min();
        let mut extra_sensors = servable_needs(workload, container);
        extra_sensors.retain(|sensor| !terminal_sensors.contains(sensor));
        let cargo = self.kind((waiting.priority, extra_sensors));
        self.saved.csv += &format!(
            "\"{}\",{},{},{},{}\n",
            workload.terminal.as_str().replace('"', "\"\""),
            format_local(waiting.ready_at.max(now), self.zone, "%F %T"),
            due_at
                .map(|at| format_local(at, self.zone, "%F %T"))
                .unwrap_or_default(),
            cargo.unwrap_or_default(),
            if is_waiting { "yes" } else { "" }
        );
    }

    /// Returns the name of a kind of cargo, or `None` for ordinary cargo and for kinds beyond a file's limit.
    fn kind(&mut self, kind: Kind) -> Option<String> {
        if kind != Kind::default() && !self.kinds.contains(&kind) && self.kinds.len() < CARGO_KINDS_MAX {
            self.kinds.push(kind.clone());
        }
        self.kinds.iter().position(|known| *known == kind).map(kind_name)
    }
}

/// A lane that cannot take work is saved as repaired.
fn lane_sensors(lane: &WorkloadLane) -> &[Modality] {
    match lane.obstacle {
        Some(_) => &lane.repaired,
        None => &lane.working,
    }
}

/// Returns as many of a container's needs as one lane can meet, because a port file refuses cargo that none can scan.
fn servable_needs(workload: &Workload, container: &WorkloadContainer) -> Vec<Modality> {
    let met = workload.lanes.iter().map(|lane| {
        let needs = container.waiting.needs.iter().copied();
        Vec::from_iter(needs.filter(|need| lane_sensors(lane).contains(need)))
    });
    met.max_by_key(Vec::len).unwrap_or_default()
}

fn intersection(lists: impl Iterator<Item = Vec<Modality>>) -> Option<Vec<Modality>> {
    let common = lists.map(BTreeSet::from_iter).reduce(|a, b| &a & &b);
    common.map(Vec::from_iter)
}

fn kind_name(index: usize) -> String {
    format!("kind-{}", index + 1)
}

fn sensor_list(sensors: &[Modality]) -> String {
    let names = sensors.iter().map(|sensor| DeviceKind::Sensor(*sensor).to_string());
    toml::Value::from(Vec::from_iter(names)).to_string()
}

fn quote(text: &str) -> String {
    toml::Value::from(text).to_string()
}

/// A port file's times end with the year 2099.
fn format_local(at: Timestamp, zone: &TimeZone, format: &str) -> String {
    const LATEST_MS: u64 = 4_102_272_000_000;
    let instant = jiff::Timestamp::from_millisecond(at.0.min(LATEST_MS) as i64).unwrap_or_default();
    zone.to_datetime(instant).strftime(format).to_string()
}
