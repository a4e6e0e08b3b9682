//! Applies events about alarms and drift charts.

use portcullis_domain::alarm::{AlarmKey, Response};
use portcullis_domain::detail::Detail;
use portcullis_domain::event::{Actor, Event, events_outside};
use portcullis_domain::id::Timestamp;
use portcullis_domain::transitions::LogPosition;
use portcullis_domain::version::Rule;

use crate::ledger::Ledger;

impl Ledger {
    pub(super) fn evolve_alarm(&mut self, position: LogPosition, actor: Actor, event: Event) {
        let LogPosition { entry, at, .. } = position;
        match event {
            Event::DriftAlarmed { alarm } => {
                // The ledger stores alarms only from cluster version 2.
                if self.is_rule_active(Rule::AlarmsStand) {
                    let detail = detail!(
                        "drift-detected",
                        chart = alarm.chart,
                        trend = alarm.trend,
                        containers = alarm.after
                    );
                    self.raise_or_renew_alarm(AlarmKey::Drift(alarm.chart.clone()), entry, at, detail);
                }
                self.drift_charts.activate_alarm(alarm, entry, at);
            }
            Event::ChartReset { chart, .. } => {
                self.drift_charts.reset(&chart);
                // The operator already gave a reason for the reset, so remove the alarm without a separate
                // acknowledgement.
                self.alarms.remove(&AlarmKey::Drift(chart));
            }
            Event::AlarmRaised { alarm, detail, facts } => {
                self.raise_or_renew_alarm(alarm, entry, at, Detail::from_fields(&detail, facts.as_ref()))
            }
            Event::AlarmCleared { alarm } => self.alarms.clear(&alarm, at),
            Event::AlarmAcknowledged { alarm, reason } => {
                if let Some(response) = operator_response(&actor, at, reason) {
                    self.alarms.acknowledge(&alarm, response);
                    self.prune_involved_people(&alarm);
                }
            }
            Event::AlarmShelved { alarm, until, reason } => {
                if let Some(response) = operator_response(&actor, at, reason) {
                    self.alarms.shelve(&alarm, until, response);
                }
            }
            Event::MailConfigured { settings, recipients } => self.evolve_mail_settings(settings, &recipients),
            Event::MailSent { recipients, totals } => self.evolve_mail_sent(position.at, &recipients, &totals),
            events_outside!(Alarm) => {}
        }
    }
}

fn operator_response(by: &Actor, at: Timestamp, reason: String) -> Option<Response> {
    match by {
        Actor::External { principal, .. } => Some(Response {
            by: principal.clone(),
            at,
            reason,
        }),
        Actor::Placed { .. } | Actor::Cluster => None,
    }
}
