//! Conversions for changes that are tried on the live port, and for their results.

use portcullis_domain::id::LaneId;
use portcullis_planning::outlook::{Change, Estimate, Rehearsal};
use portcullis_proto::v1 as pb;
use portcullis_proto::v1::tried_change::Kind;

use crate::calendar::decode_period;
use crate::invalid::{self, InvalidField, Within as _};
use crate::outlook::encode_estimate;

/// Bounds the lanes that a request can add, and so the cost of playing it.
const CHANGES_MAX: usize = 20;

/// Decodes `GetWhatIfRequest.changes`.
///
/// # Errors
/// Fails if there are too many, or if a field is missing or invalid.
pub fn decode_changes(changes: Vec<pb::TriedChange>) -> Result<Vec<Change>, InvalidField> {
    invalid::bounded_list("changes", changes, CHANGES_MAX, decode_change)
}

fn decode_change(change: pb::TriedChange) -> Result<Change, InvalidField> {
    let lane = LaneId(change.lane);
    match invalid::required("kind", change.kind)? {
        Kind::AddLane(true) => Ok(Change::AddLane(lane)),
        Kind::AddLane(false) => Err(InvalidField::new("add_lane", "it must be true, or left out")),
        Kind::Hours(text) => Ok(Change::Hours(lane, invalid::parse("hours", &text)?)),
        Kind::Period(period) => Ok(Change::Period(lane, decode_period(period).within("period")?)),
        Kind::ScannedPercent(percent) if percent > 0.0 && percent <= 100.0 => Ok(Change::Scanned(percent)),
        Kind::ScannedPercent(_) => Err(InvalidField::new(
            "scanned_percent",
            "it must be above 0 and at most 100",
        )),
    }
}

/// Encodes the results of a terminal's runs.
pub fn encode_figures(rehearsal: &Rehearsal) -> pb::WhatIfFigures {
    let lanes = rehearsal.lane_use_percent.iter();
    pb::WhatIfFigures {
        containers: Some(encode_estimate(rehearsal.containers)),
        mean_wait_ms: Some(encode_estimate(rehearsal.mean_wait_ms)),
        longest_wait_ms: Some(encode_estimate(rehearsal.longest_wait_ms)),
        missed_count: Some(encode_estimate(rehearsal.missed)),
        longest_queue: Some(encode_estimate(rehearsal.longest_queue)),
        left_over: Some(encode_estimate(rehearsal.left_over)),
        lanes: Vec::from_iter(lanes.map(|(lane, percent)| pb::what_if_figures::LaneUse {
            lane: lane.0,
            percent: Some(encode_estimate(*percent)),
        })),
        queue: rehearsal.queue.iter().copied().map(encode_estimate).collect(),
    }
}

/// Decodes the results of a terminal's runs. A missing figure is zero.
pub fn decode_figures(figures: &pb::WhatIfFigures) -> Rehearsal {
    let lanes = figures.lanes.iter();
    Rehearsal {
        containers: decode_estimate(figures.containers),
        mean_wait_ms: decode_estimate(figures.mean_wait_ms),
        longest_wait_ms: decode_estimate(figures.longest_wait_ms),
        missed: decode_estimate(figures.missed_count),
        longest_queue: decode_estimate(figures.longest_queue),
        left_over: decode_estimate(figures.left_over),
        lane_use_percent: Vec::from_iter(lanes.map(|lane| (LaneId(lane.lane), decode_estimate(lane.percent)))),
        queue: figures.queue.iter().copied().map(Some).map(decode_estimate).collect(),
    }
}

fn decode_estimate(estimate: Option<pb::Estimate>) -> Estimate {
    let pb::Estimate { low, likely, high } = estimate.unwrap_or_default();
    Estimate { low, likely, high }
}
