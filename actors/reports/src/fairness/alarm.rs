//! Raises and clears the alarm for lasting disparities.

use portcullis_domain::alarm::{Alarm, AlarmKey};
use portcullis_domain::command::ClusterCommand;
use portcullis_domain::manifest::TEXT_MAX;

use super::Disparity;

const DETAIL_PREFIX: &str = "treated worse than containers of equal risk for weeks: ";
const DETAIL_SUFFIX: &str = "; see `report fairness`";
const TRUNCATION_MARKER: &str = ", and more";

/// Returns the commands that bring the alarm up to date with `lasting_disparities`. A new disparity clears and
/// re-raises the alarm, so that an earlier acknowledgement does not hide it.
pub fn alarm_commands(alarm: Option<&Alarm>, lasting_disparities: &[Disparity]) -> Vec<ClusterCommand> {
    let active = alarm.filter(|alarm| alarm.returned_at.is_none());
    let clear_command = active.map(|_| ClusterCommand::ClearAlarm {
        alarm: AlarmKey::Fairness,
    });
    let (mut names, mut bytes_left) = (
        Vec::new(),
        TEXT_MAX - DETAIL_PREFIX.len() - DETAIL_SUFFIX.len() - TRUNCATION_MARKER.len(),
    );
    for name in lasting_disparities.iter().map(ToString::to_string) {
        let Some(remaining) = bytes_left.checked_sub(name.len() + 2) else {
            break;
        };
        bytes_left = remaining;
        names.push(name);
    }
    let truncation_marker = if names.len() < lasting_disparities.len() {
        TRUNCATION_MARKER
    } else {
        ""
    };
    if names.is_empty() {
        return Vec::from_iter(clear_command);
    }
    if active.is_some_and(|alarm| {
        names.iter().all(|name| alarm.detail.contains(name)) && alarm.detail.contains(truncation_marker)
    }) {
        return Vec::new();
    }
    let raise_command = ClusterCommand::RaiseAlarm {
        alarm: AlarmKey::Fairness,
        detail: format!("{DETAIL_PREFIX}{}{truncation_marker}{DETAIL_SUFFIX}", names.join(", ")),
    };
    clear_command.into_iter().chain([raise_command]).collect()
}
