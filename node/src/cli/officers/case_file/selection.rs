//! Renders a case's channel (the strictest control that it was selected for, such as a scan or an examination), hold,
//! examination result and parties.

use portcullis_proto::v1;
use portcullis_proto::v1::inspection::ExaminationResult;

use super::table_or_empty;
use crate::cli::common::words;
use crate::layout::{Column, Layout};

/// Returns an empty string if the inspection has no channel, hold or examination result.
pub(super) fn render(inspection: &v1::Inspection, layout: Layout) -> String {
    let examination = match inspection.examination() {
        ExaminationResult::Found => "something was found",
        ExaminationResult::NothingFound => "nothing was found",
        ExaminationResult::None | ExaminationResult::Unspecified => "",
    };
    let selected = inspection.channel() != v1::Channel::Unspecified;
    if !selected && !inspection.on_hold && examination.is_empty() {
        return String::new();
    }
    let only_if = |condition: bool, text: String| if condition { text } else { String::new() };
    let sensors: Vec<String> = inspection
        .required_sensors
        .iter()
        .copied()
        .map(words::modality)
        .chain(inspection.required_sensor_kinds.iter().cloned())
        .collect();
    // Only callers with a customs role receive the examination result.
    let has_customs_role = inspection.examination() != ExaminationResult::Unspecified;
    layout.key_values(&[
        ("channel", only_if(selected, words::channel(inspection.channel))),
        ("required sensors", sensors.join(", ")),
        (
            "on hold",
            only_if(
                inspection.on_hold,
                "yes, until two people of its agency lift the hold".to_owned(),
            ),
        ),
        ("examination", examination.to_owned()),
        (
            "details",
            only_if(
                has_customs_role,
                format!("portcullis selection show {}", inspection.number),
            ),
        ),
    ])
}

pub(super) fn parties_table(parties: &[v1::NamedParty], layout: Layout) -> String {
    const COLUMNS: [Column<'_>; 2] = [Column::key("ROLE"), Column::key("NAME").wrapping()];
    let rows = parties.iter().map(|party| {
        let name = match party.state() {
            v1::PersonalDataState::Stored => words::party(&party.name, &party.address, &party.country),
            v1::PersonalDataState::Erased => "(erased)".to_owned(),
            _ => "(unavailable)".to_owned(),
        };
        vec![words::party_role(party.role), name]
    });
    table_or_empty(&COLUMNS, rows.collect(), layout)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn unscanned_case_shows_selection_and_no_pending_conclusion() {
        let mut inspection = v1::Inspection {
            number: 41,
            stage: v1::Stage::Held.into(),
            channel: v1::Channel::Examination.into(),
            on_hold: true,
            ..Default::default()
        };
        let public = render(&inspection, Layout::unbounded());
        assert!(public.contains("examination") && public.contains("on hold"), "{public}");
        assert!(!public.contains("selection show"), "{public}");
        inspection.set_examination(ExaminationResult::Found);
        let customs = render(&inspection, Layout::unbounded());
        assert!(
            customs.contains("something was found") && customs.contains("selection show 41"),
            "{customs}"
        );
        assert_eq!(
            super::super::render_conclusion(&inspection, Layout::unbounded()),
            "none: it was not scanned (held)"
        );
        inspection.scans.push(v1::Scan::default());
        assert_eq!(
            super::super::render_conclusion(&inspection, Layout::unbounded()),
            "none (held); each scan has its own result"
        );
        assert_eq!(render(&v1::Inspection::default(), Layout::unbounded()), "");
    }

    #[test]
    fn escape_sequences_in_party_names_are_sanitized() {
        let party = v1::NamedParty {
            role: v1::PartyRole::Importer.into(),
            name: "Acme\u{1b}[2J".to_owned(),
            state: v1::PersonalDataState::Stored.into(),
            ..Default::default()
        };
        let output = parties_table(&[party], Layout::unbounded());
        assert!(
            output.contains("importer  Acme") && !output.contains('\u{1b}'),
            "{output}"
        );
    }
}
