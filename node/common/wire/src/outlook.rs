//! Encodes a terminal's outlook.

use std::collections::BTreeMap;

use portcullis_ledger::{CycleBasis, Ledger, Workload, WorkloadContainer, WorkloadLane};
use portcullis_planning::outlook::{Estimate, Outlook, Prospect, QueuePoint, Remedy, RemedyKind, waits_now};
use portcullis_proto::v1 as pb;

use crate::calendar::encode_period;
use crate::detail::encode_detail;

/// Encodes an outlook with at most `containers_max` containers in each list. `ledger` is the source of `workload`.
pub fn encode_outlook(
    ledger: &Ledger,
    workload: &Workload,
    outlook: &Outlook,
    history: &[QueuePoint],
    containers_max: usize,
) -> pb::TerminalOutlook {
    let now = workload.now;
    let container = |prospect: &Prospect| &workload.containers[prospect.index];
    let queue = Vec::from_iter(outlook.prospects.iter().filter(|one| waits_now(container(one), now)));
    let misses = outlook.coming_misses(now);
    let list = |prospects: &[&Prospect]| {
        let certain = prospects.iter().filter(|one| container(one).is_certain);
        let encoded = certain.filter_map(|one| encode_container(ledger, container(one), one));
        encoded.take(containers_max).collect()
    };
    let is_unservable = |prospect: &&&Prospect| {
        let needs = &container(prospect).waiting.needs;
        let mut working = workload.lanes.iter().filter(|lane| lane.obstacle.is_none());
        !working.any(|lane| needs.iter().all(|need| lane.working.contains(need)))
    };
    let waits_ms = queue
        .iter()
        .map(|one| now.millis_since(container(one).waiting.ready_at));
    pb::TerminalOutlook {
        terminal: workload.terminal.to_string(),
        service_standard_ms: workload.service_standard_ms,
        waiting: queue.len() as u32,
        longest_wait_ms: waits_ms.max().unwrap_or(0),
        expected: (workload.containers.len() - queue.len()) as u32,
        clears_at_ms: outlook.clears_at.map(encode_estimate),
        left_over: Some(encode_estimate(outlook.left_over)),
        missed_count: Some(encode_estimate(outlook.missed)),
        overdue: queue.iter().filter(|one| one.deadline <= now).count() as u32,
        first_miss_at_ms: misses.first().map(|first| first.deadline.0),
        missed: list(&misses),
        queue: list(&queue),
        history: history.iter().map(encode_point).collect(),
        forecast: outlook.queue.iter().map(encode_point).collect(),
        hours: Vec::from_iter(outlook.hours.iter().map(|hour| pb::OutlookHour {
            from_ms: hour.from.0,
            arriving: hour.arriving,
            scans: hour.scans,
            analysts: hour.analysts,
        })),
        lanes: workload.lanes.iter().map(encode_lane).collect(),
        vessels: encode_vessels(ledger, workload),
        remedies: outlook.remedies.iter().map(encode_remedy).collect(),
        unservable: queue.iter().filter(is_unservable).count() as u32,
    }
}

pub(crate) fn encode_estimate(Estimate { low, likely, high }: Estimate) -> pb::Estimate {
    pb::Estimate { low, likely, high }
}

fn encode_point(point: &QueuePoint) -> pb::QueuePoint {
    pb::QueuePoint {
        at_ms: point.at.0,
        waiting: Some(encode_estimate(point.waiting)),
        capacity_per_hour: point.capacity_per_hour,
    }
}

fn encode_container(
    ledger: &Ledger,
    container: &WorkloadContainer,
    prospect: &Prospect,
) -> Option<pb::QueuedContainer> {
    let case = ledger.inspection(prospect.inspection)?;
    Some(pb::QueuedContainer {
        inspection: case.no.0,
        equipment_id: case.equipment.to_string(),
        priority: case.priority.into(),
        ready_at_ms: container.waiting.ready_at.0,
        due_at_ms: case.due_at.map(|at| at.0),
        called_at_ms: prospect.call_up.map(|(at, _)| at.0),
        lane: prospect.call_up.map(|(_, lane)| lane.0),
        late: prospect.is_late,
        missed_call_ups: case.missed_call_ups(),
    })
}

fn encode_lane(lane: &WorkloadLane) -> pb::OutlookLane {
    pb::OutlookLane {
        lane: lane.lane.0,
        cycle_s: lane.cycle_s,
        measured: lane.basis != CycleBasis::Configured,
        closures: lane.closures.iter().map(encode_period).collect(),
        obstacle: lane.obstacle.as_ref().map(ToString::to_string).unwrap_or_default(),
        obstacle_facts: lane.obstacle.as_ref().map(encode_detail),
    }
}

fn encode_vessels(ledger: &Ledger, workload: &Workload) -> Vec<pb::OutlookVessel> {
    let mut calls: BTreeMap<(String, String), (u64, u32)> = BTreeMap::new();
    for container in workload.containers.iter().map(|one| &one.waiting) {
        let Some(call) = ledger
            .inspection(container.inspection)
            .and_then(|case| case.routing().inbound)
        else {
            continue;
        };
        let name = if call.vessel_name.is_empty() {
            &call.vessel_id
        } else {
            &call.vessel_name
        };
        let key = (name.to_string(), call.voyage.to_string());
        let (first_ms, count) = calls.entry(key).or_insert((u64::MAX, 0));
        (*first_ms, *count) = (container.ready_at.0.min(*first_ms), *count + 1);
    }
    let mut vessels =
        Vec::from_iter(
            calls
                .into_iter()
                .map(|((name, voyage), (arrives_at_ms, containers))| pb::OutlookVessel {
                    name,
                    voyage,
                    arrives_at_ms,
                    containers,
                }),
        );
    vessels.sort_by_key(|vessel| vessel.arrives_at_ms);
    vessels
}

fn encode_remedy(remedy: &Remedy) -> pb::Remedy {
    let kind = match remedy.kind {
        RemedyKind::OpenLane => pb::remedy::Kind::OpenLane,
        RemedyKind::LongerHours => pb::remedy::Kind::LongerHours,
        RemedyKind::PostponeClosure => pb::remedy::Kind::PostponeClosure,
        RemedyKind::Repair => pb::remedy::Kind::Repair,
    };
    pb::Remedy {
        kind: kind.into(),
        lane: remedy.lane.0,
        period: Some(pb::LanePeriod {
            from_ms: remedy.period.start.0,
            until_ms: remedy.period.end.0,
            open: true,
            reason: String::new(),
        }),
        saved: Some(encode_estimate(remedy.saved)),
    }
}
