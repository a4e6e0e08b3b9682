//! Applies events about alarms and drift charts.

use crate::base::id::Timestamp;
use crate::base::version::Rule;
use crate::cluster::alarm::{AlarmKey, Response};
use crate::ledger::Ledger;
use crate::log::event::{Actor, Event, events_outside};
use crate::log::transitions::LogPosition;

impl Ledger {
    pub(super) fn evolve_alarm(&mut self, spot: LogPosition, actor: Actor, event: Event) {
        let LogPosition { entry, at, .. } = spot;
        match event {
            Event::DriftAlarmed { alarm } => {
                if self.is_rule_active(Rule::AlarmsStand) {
                    let detail = format!("{} {} after {} containers", alarm.chart, alarm.trend, alarm.after);
                    self.raise(AlarmKey::Drift(alarm.chart.clone()), entry, at, detail);
                }
                self.charts.activate_alarm(alarm, entry, at);
            }
            Event::ChartReset { chart, .. } => {
                self.charts.reset(&chart);
                // The reset has a reason, so the alarm needs no acknowledgement.
                self.alarms.remove(&AlarmKey::Drift(chart));
            }
            Event::AlarmRaised { alarm, detail } => self.raise(alarm, entry, at, detail),
            Event::AlarmCleared { alarm } => self.alarms.clear(&alarm, at),
            Event::AlarmAcknowledged { alarm, reason } => {
                if let Some(response) = response(&actor, at, reason) {
                    self.alarms.acknowledge(&alarm, response);
                    self.forget_involved(&alarm);
                }
            }
            Event::AlarmShelved { alarm, until, reason } => {
                if let Some(response) = response(&actor, at, reason) {
                    self.alarms.shelve(&alarm, until, response);
                }
            }
            events_outside!(Alarm) => {}
        }
    }
}

fn response(by: &Actor, at: Timestamp, reason: String) -> Option<Response> {
    match by {
        Actor::External { principal, .. } => Some(Response {
            by: principal.clone(),
            at,
            reason,
        }),
        Actor::Placed { .. } | Actor::Cluster => None,
    }
}
