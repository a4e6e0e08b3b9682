//! Resolves a request into scopes. A scope selects the containers of one report column by period and, optionally, by
//! lane.

use std::collections::BTreeSet;

use portcullis_domain::detail;
use portcullis_domain::detail::{Detail, Value};
use portcullis_domain::evidence::Modality;
use portcullis_domain::id::{LaneId, Timestamp};

use super::lanes::{self, Lanes};
use crate::period::{DAY_MS, Period, format_time};
use crate::source::{Error, Source};
use crate::texts::{render, verbatim};

/// The parameters of a KPI report.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Request {
    /// The reporting period.
    pub period: Period,
    /// Only containers whose latest pass was on these lanes; empty for the whole port.
    pub lanes: BTreeSet<LaneId>,
    /// An optional baseline, shown in a second column.
    pub comparison: Option<Comparison>,
}

/// The second column of a report.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Comparison {
    /// The same lanes in another period.
    Period(Period),
    /// Other lanes. If the request names no lanes, the first column has all the rest.
    Lanes(BTreeSet<LaneId>),
    /// The first column has the lanes with any of these sensors, and the second those with none.
    Sensors(Vec<Modality>),
}

#[derive(Debug)]
pub(super) struct Scope {
    pub(super) title: Detail,
    pub(super) period: Period,
    /// The part of the period between cluster bootstrap and now, in milliseconds.
    pub(super) elapsed_ms: u64,
    /// The lanes in the scope, with their history during the period.
    pub(super) lanes: Lanes,
    /// If set, the scope also includes containers that passed through none of `lanes`.
    pub(super) whole_port: bool,
}

/// Returns one scope per column (one or two), and the caveats to print in the report.
pub(super) fn resolve(
    source: &dyn Source,
    request: &Request,
    now: Timestamp,
) -> Result<(Vec<Scope>, Vec<Detail>), Error> {
    let (all_lanes, bootstrapped_at) = lanes::history(source, request.period, now)?;
    let scope = |title: Detail, period: Period, lanes, whole_port| Scope {
        title,
        period,
        elapsed_ms: period.until.min(now).millis_since(period.from.max(bootstrapped_at)),
        lanes,
        whole_port,
    };
    let lane_group_scope = |lanes: Lanes| scope(format_lanes(&lanes), request.period, lanes, false);
    let whole_port = request.lanes.is_empty();
    let mut selected = select_lanes("lanes", &all_lanes, &request.lanes)?;
    let mut notes = Vec::new();
    let scopes = match &request.comparison {
        None if whole_port => vec![scope(detail!("report-value"), request.period, selected, true)],
        None => vec![lane_group_scope(selected)],
        Some(Comparison::Period(period)) => {
            if period.from < request.period.until && request.period.from < period.until {
                let reason = format!(
                    "{period} overlaps the period of the report, {}; choose one before or after it",
                    request.period
                );
                return Err(Error::invalid_request("compare_since_ms", reason));
            }
            let mut compared_lanes = lanes::history(source, *period, now)?.0;
            compared_lanes.retain(|id, _| whole_port || request.lanes.contains(id));
            let dates = detail!(
                "report-period",
                from = format_time(period.from),
                until = format_time(period.until)
            );
            notes.push(detail!("report-compared-period-note", period = dates));
            // Ignore a difference of less than a day, because a period that ends now is not a whole number of days.
            let lengths_differ = period.millis().abs_diff(request.period.millis()) >= DAY_MS;
            let caveat = detail!("report-period-lengths-note");
            notes.extend(lengths_differ.then_some(caveat));
            notes.extend((!whole_port).then(|| detail!("report-compared-lanes-note", lanes = format_lanes(&selected))));
            vec![
                scope(detail!("report-this-period"), request.period, selected, whole_port),
                scope(detail!("report-compared-period"), *period, compared_lanes, whole_port),
            ]
        }
        Some(Comparison::Lanes(ids)) => {
            if let Some(shared_lane) = ids.intersection(&request.lanes).next() {
                return Err(Error::invalid_request(
                    "compare_lanes",
                    format!("{shared_lane} is in both groups; put it into one"),
                ));
            }
            let compared_lanes = select_lanes("compare_lanes", &all_lanes, ids)?;
            selected.retain(|id, _| !compared_lanes.contains_key(id));
            if selected.is_empty() {
                return Err(Error::invalid_request(
                    "compare_lanes",
                    "no other lane is left to compare with; name fewer",
                ));
            }
            vec![lane_group_scope(selected), lane_group_scope(compared_lanes)]
        }
        Some(Comparison::Sensors(sensors)) => {
            let sensor_names = Vec::from_iter(sensors.iter().map(Modality::name)).join(" or ");
            let lanes_where = |has_sensor: Option<bool>| -> Lanes {
                let lanes = selected
                    .iter()
                    .filter(|(_, lane)| lane.has_any_sensor(sensors) == has_sensor);
                lanes.map(|(id, lane)| (*id, lane.clone())).collect()
            };
            let (with_sensors, without_sensors, changed_or_undeclared) =
                (lanes_where(Some(true)), lanes_where(Some(false)), lanes_where(None));
            if with_sensors.is_empty() || without_sensors.is_empty() {
                let state = if with_sensors.is_empty() { "had" } else { "was without" };
                let reason = format!(
                    "no lane {state} {sensor_names} throughout the period; see `lane ls`, or compare two periods"
                );
                return Err(Error::invalid_request("compare_sensors", reason));
            }
            notes.extend((!changed_or_undeclared.is_empty()).then(|| {
                detail!(
                    "report-omitted-lanes-note",
                    lanes = format_lanes(&changed_or_undeclared)
                )
            }));
            let names = sensors
                .iter()
                .map(Modality::name)
                .enumerate()
                .map(|(index, name)| match index {
                    0 => verbatim(name),
                    _ => detail!("report-or-sensor", name),
                });
            let sensors = Value::list(" ", names);
            let with = detail!(
                "report-scope-with-sensors",
                sensors,
                lanes = format_lanes(&with_sensors)
            );
            let without = detail!("report-scope-without-sensors", lanes = format_lanes(&without_sensors));
            vec![
                scope(with, request.period, with_sensors, false),
                scope(without, request.period, without_sensors, false),
            ]
        }
    };
    if !scopes[0].whole_port {
        notes.push(detail!("report-lane-attribution-note"));
    }
    Ok((scopes, notes))
}

/// Returns the lanes with the given ids, or all lanes if `ids` is empty.
fn select_lanes(field: &'static str, all: &Lanes, ids: &BTreeSet<LaneId>) -> Result<Lanes, Error> {
    if let Some(unknown) = ids.iter().find(|id| !all.contains_key(id)) {
        let reason = format!(
            "{unknown} did not exist in the period; the port had {}",
            render(&format_lanes(all))
        );
        return Err(Error::invalid_request(field, reason));
    }
    let mut lanes = all.clone();
    lanes.retain(|id, _| ids.is_empty() || ids.contains(id));
    Ok(lanes)
}

fn format_lanes(lanes: &Lanes) -> Detail {
    let numbers = Vec::from_iter(lanes.keys().map(|id| id.0));
    match numbers.len() {
        0 => detail!("report-scope-no-lanes"),
        1 => detail!("report-scope-lane", lane = numbers[0]),
        _ => detail!("report-scope-lanes", lanes = Value::list(", ", numbers)),
    }
}
