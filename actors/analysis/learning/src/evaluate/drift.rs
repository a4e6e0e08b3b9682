//! Evaluates drift detection on simulated containers, using the same control charts as a running cluster's ledger. Each
//! modality is represented by a single device.

use portcullis_domain::drift::{ChartKey, Charts, DriftAlarm};
use portcullis_domain::evidence::Evidence;
use portcullis_domain::policy::{DriftBaseline, Policy};
use serde::Serialize;

use super::fusion::label_container;
use crate::policy::{drift_observation, false_alarm_interval, final_verdict};
use crate::world::World;

/// Whether and when drift was detected.
#[derive(Debug, Clone, PartialEq, Serialize)]
pub struct Drift {
    /// Number of containers until the first alarm, if there was one.
    pub alarm_after: Option<u64>,
    /// The first alarm's chart and direction, such as `radiography falls`, `declarations rises` or `examined rises`.
    pub alarm_by: Option<String>,
    /// Maximum number of containers monitored, or 0 if the policy has no drift charts.
    pub watched: u64,
    /// The design rate: on average, at most one false alarm per this many containers.
    pub false_alarm_every: u64,
    /// Number of false alarms in a separate run of the same length, on the drift-free scenario that the policy was
    /// calibrated in.
    pub false_alarms: u64,
}

/// Runs the drift charts on the containers of `world`, in arrival order. Counts false alarms in a separate run on
/// `drift_free_world`.
pub(super) fn monitor(world: &World, drift_free_world: &World, policy: &Policy, containers: u64, seed: u64) -> Drift {
    let Some(drift_baseline) = &policy.watch else {
        return Drift {
            alarm_after: None,
            alarm_by: None,
            watched: 0,
            false_alarm_every: 0,
            false_alarms: 0,
        };
    };
    let mut charts = Charts::default();
    let mut false_alarms = 0;
    for alarms in alarms(
        drift_free_world,
        policy,
        drift_baseline,
        &mut charts,
        seed.wrapping_add(1),
        containers,
    ) {
        false_alarms += alarms.1.len() as u64;
    }
    let first_alarm = alarms(
        world,
        policy,
        drift_baseline,
        &mut Charts::default(),
        seed.wrapping_add(2),
        containers,
    )
    .next();
    let first_alarm =
        first_alarm.and_then(|(containers_seen, alarms)| Some((containers_seen, alarms.into_iter().next()?)));
    Drift {
        alarm_after: first_alarm.as_ref().map(|(containers_seen, _)| *containers_seen),
        alarm_by: first_alarm.map(|(_, alarm)| describe_alarm(&alarm)),
        watched: containers,
        false_alarm_every: false_alarm_interval(drift_baseline) as u64,
        false_alarms,
    }
}

/// Yields the alarms with the one-based number of the container that triggered them. A chart is reset after each alarm.
fn alarms<'a>(
    world: &'a World,
    policy: &'a Policy,
    drift_baseline: &'a DriftBaseline,
    charts: &'a mut Charts,
    seed: u64,
    containers: u64,
) -> impl Iterator<Item = (u64, Vec<DriftAlarm>)> + 'a {
    (1..=containers)
        .zip(world.arrivals(seed))
        .filter_map(move |(count, container)| {
            let (_, sample) = label_container(world, container, 1.0);
            let verdict = final_verdict(policy, &sample);
            let evidence: Vec<&Evidence> = sample.evidence.iter().collect();
            let alarms = charts.observe(drift_baseline, &drift_observation(&sample, &evidence, &verdict));
            for alarm in &alarms {
                charts.reset(&alarm.chart);
            }
            (!alarms.is_empty()).then_some((count, alarms))
        })
}

fn describe_alarm(alarm: &DriftAlarm) -> String {
    let chart_name = match (&alarm.chart, alarm.modality) {
        (ChartKey::Device(_), Some(modality)) => modality.to_string(),
        (ChartKey::Share(outcome_category), _) => outcome_category.to_string(),
        (chart, _) => chart.to_string(),
    };
    format!("{chart_name} {}", alarm.trend)
}
