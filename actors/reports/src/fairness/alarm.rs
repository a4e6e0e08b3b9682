//! Raises and clears the alarm for lasting disparities.

use portcullis_domain::alarm::{Alarm, AlarmKey};
use portcullis_domain::command::ClusterCommand;
use portcullis_domain::manifest::TEXT_MAX;

use super::Disparity;

const START: &str = "treated worse than containers of equal risk for weeks: ";
const END: &str = "; see `report fairness`";
const MORE: &str = ", and more";

/// Returns the commands that bring the alarm up to date with `lasting`. A new disparity clears and re-raises the alarm,
/// so that an earlier acknowledgement does not hide it.
pub fn alarm_commands(alarm: Option<&Alarm>, lasting: &[Disparity]) -> Vec<ClusterCommand> {
    let standing = alarm.filter(|alarm| alarm.returned_at.is_none());
    let clear = standing.map(|_| ClusterCommand::ClearAlarm {
        alarm: AlarmKey::Fairness,
    });
    let (mut names, mut room) = (Vec::new(), TEXT_MAX - START.len() - END.len() - MORE.len());
    for name in lasting.iter().map(ToString::to_string) {
        let Some(left) = room.checked_sub(name.len() + 2) else {
            break;
        };
        room = left;
        names.push(name);
    }
    let more = if names.len() < lasting.len() { MORE } else { "" };
    if names.is_empty() {
        return Vec::from_iter(clear);
    }
    if standing.is_some_and(|alarm| names.iter().all(|name| alarm.detail.contains(name)) && alarm.detail.contains(more))
    {
        return Vec::new();
    }
    let raise = ClusterCommand::RaiseAlarm {
        alarm: AlarmKey::Fairness,
        detail: format!("{START}{}{more}{END}", names.join(", ")),
    };
    clear.into_iter().chain([raise]).collect()
}
