//! Conversions for channels, sensor lists, examination results and the selection section of a policy.

use std::collections::BTreeSet;

use portcullis_domain::evidence::Modality;
use portcullis_domain::inspection::Inspection;
use portcullis_domain::selection::{Channel, Indicator, SelectionPolicy};
use portcullis_proto::v1 as pb;
use portcullis_proto::v1::inspection::ExaminationResult;

use crate::audience::Audience;
use crate::detail::encode_detail;
use crate::invalid::{self, InvalidField};
use crate::vocabulary::{decode_modality, encode_modality};

/// Encodes a customs channel: the level of checking for which a container is selected.
pub fn encode_channel(channel: Channel) -> pb::Channel {
    match channel {
        Channel::Release => pb::Channel::Release,
        Channel::DocumentCheck => pb::Channel::DocumentCheck,
        Channel::Scan => pb::Channel::Scan,
        Channel::Examination => pb::Channel::Examination,
    }
}

/// Decodes a channel. `field` is the path reported in errors.
///
/// # Errors
/// Fails if the value is unspecified or unknown.
pub fn decode_channel(field: &str, value: i32) -> Result<Channel, InvalidField> {
    invalid::known_enum(field, value, |wanted: pb::Channel| {
        Channel::ALL
            .into_iter()
            .find(|channel| encode_channel(*channel) == wanted)
    })
}

/// Encodes sensors in ascending order, without duplicates.
pub(crate) fn encode_sensors(sensors: impl IntoIterator<Item = Modality>) -> Vec<i32> {
    let sensors = BTreeSet::from_iter(sensors).into_iter();
    sensors.map(|modality| encode_modality(modality).into()).collect()
}

/// Encodes sensors in the given order.
pub(crate) fn encode_sensor_list(sensors: &[Modality]) -> Vec<i32> {
    sensors.iter().map(|sensor| encode_modality(*sensor).into()).collect()
}

pub(crate) fn encode_indicator(indicator: &Indicator) -> pb::RiskIndicator {
    pb::RiskIndicator {
        reason: indicator.reason.to_string(),
        reason_facts: Some(encode_detail(&indicator.reason)),
        source: indicator.source.to_string(),
        source_facts: Some(encode_detail(&indicator.source)),
        weight_milli_decibans: indicator.weight,
    }
}

pub(crate) fn encode_examination_result(inspection: &Inspection, audience: Audience) -> ExaminationResult {
    match (audience, inspection.targeting.examination_has_finds()) {
        (Audience::Logistics, _) => ExaminationResult::Unspecified,
        (Audience::Customs, None) => ExaminationResult::None,
        (Audience::Customs, Some(false)) => ExaminationResult::NothingFound,
        (Audience::Customs, Some(true)) => ExaminationResult::Found,
    }
}

pub(crate) fn encode_selection_policy(section: &SelectionPolicy, audience: Audience) -> pb::PolicySelection {
    // Passive sensors are those that every container passes, whether or not it is selected.
    let passive = section
        .passive
        .iter()
        .map(|sensor| encode_modality(*sensor).into())
        .collect();
    match audience {
        Audience::Logistics => pb::PolicySelection {
            passive,
            redacted: true,
            ..pb::PolicySelection::default()
        },
        Audience::Customs => pb::PolicySelection {
            budget_ppm: section.budget_ppm,
            random_scan_ppm: section.random_scan_ppm,
            random_examination_ppm: section.random_examination_ppm,
            passive,
            check_from_milli_decibans: section.check_from,
            scan_from_milli_decibans: section.scan_from,
            examine_from_milli_decibans: section.examine_from,
            find_rate_ppm: section.find_rate_ppm,
            history_permille: section.history_permille,
            redacted: false,
        },
    }
}

pub(crate) fn decode_selection_policy(section: pb::PolicySelection) -> Result<SelectionPolicy, InvalidField> {
    if section.redacted {
        let reason = "this copy lacks the rates and thresholds; read the policy with a customs role, such as analyst";
        return Err(InvalidField::new("redacted", reason));
    }
    Ok(SelectionPolicy {
        budget_ppm: section.budget_ppm,
        random_scan_ppm: section.random_scan_ppm,
        random_examination_ppm: section.random_examination_ppm,
        passive: invalid::bounded_list("passive", section.passive, Modality::ALL.len(), |sensor| {
            decode_modality("", sensor)
        })?,
        check_from: section.check_from_milli_decibans,
        scan_from: section.scan_from_milli_decibans,
        examine_from: section.examine_from_milli_decibans,
        find_rate_ppm: section.find_rate_ppm,
        history_permille: section.history_permille,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn channels_round_trip_and_errors_report_the_field() {
        for channel in Channel::ALL {
            assert_eq!(decode_channel("action", encode_channel(channel).into()), Ok(channel));
        }
        for bad in [0, -1, 99] {
            assert_eq!(decode_channel("action", bad).unwrap_err().field, "action");
        }
        let section = pb::PolicySelection {
            passive: vec![pb::Modality::Radiation.into(), 99],
            ..pb::PolicySelection::default()
        };
        assert_eq!(decode_selection_policy(section).unwrap_err().field, "passive[1]");
    }
}
