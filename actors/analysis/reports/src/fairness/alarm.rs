//! Raises and clears the alarm for lasting disparities.

use portcullis_domain::alarm::{Alarm, AlarmKey};
use portcullis_domain::command::ClusterCommand;
use portcullis_domain::detail;
use portcullis_domain::detail::{Detail, Value, legacy};
use portcullis_domain::manifest::TEXT_MAX;

use super::Disparity;

fn describe(disparities: &[Detail], more: Option<&Detail>) -> Detail {
    detail!(
        "fairness-disparities",
        disparities = Value::list(", ", disparities),
        more
    )
}

/// Returns the commands that bring the alarm up to date with `lasting_disparities`. A new disparity clears and
/// re-raises the alarm, so that an earlier acknowledgement does not hide it.
pub fn alarm_commands(alarm: Option<&Alarm>, lasting_disparities: &[Disparity]) -> Vec<ClusterCommand> {
    let active = alarm.filter(|alarm| alarm.returned_at.is_none());
    let clear_command = active.map(|_| ClusterCommand::ClearAlarm {
        alarm: AlarmKey::Fairness,
    });
    let more = detail!("fairness-disparities-omitted");
    let (mut names, mut bytes_left) = (Vec::new(), TEXT_MAX - legacy::text(&describe(&[], Some(&more))).len());
    for Disparity { group, treatment, .. } in lasting_disparities {
        let name = detail!(
            "fairness-disparity",
            group,
            treatment = treatment.id().replace('_', " ")
        );
        let Some(remaining) = bytes_left.checked_sub(legacy::text(&name).len() + 2) else {
            break;
        };
        bytes_left = remaining;
        names.push(name);
    }
    let more = (names.len() < lasting_disparities.len()).then_some(&more);
    if names.is_empty() {
        return Vec::from_iter(clear_command);
    }
    if active.is_some_and(|alarm| names.iter().chain(more).all(|part| alarm.has_cause(part))) {
        return Vec::new();
    }
    let raise_command = ClusterCommand::raise_alarm(AlarmKey::Fairness, describe(&names, more));
    clear_command.into_iter().chain([raise_command]).collect()
}
