//! A case's channel, hold, examination result and parties.

use maud::{Markup, html};
use portcullis_proto::v1 as pb;
use portcullis_proto::v1::inspection::ExaminationResult;

use crate::asking::Asking;
use crate::frame::{Frame, said};
use crate::language::say;
use crate::words::{source, tier};

fn channel(channel: pb::Channel) -> Option<String> {
    Some(match channel {
        pb::Channel::Release => say!("channel-release"),
        pb::Channel::DocumentCheck => say!("channel-document-check"),
        pb::Channel::Scan => say!("channel-scan"),
        pb::Channel::Examination => say!("channel-examination"),
        pb::Channel::Unspecified => return None,
    })
}

/// The engine's proposal, or else the channel, for a list.
pub(crate) fn proposal(case: &pb::Inspection) -> Markup {
    match (&case.conclusion, channel(case.channel())) {
        (Some(concluded), _) => tier(concluded.tier()),
        (None, Some(channel)) => html! { span { (channel) } },
        (None, None) => tier(pb::Tier::Unspecified),
    }
}

/// Whether the ledger applies the four-eyes rules for a tier to a case. A selection for an examination counts as that conclusion, and
/// so does any channel without a conclusion.
pub(crate) fn counts_as(case: &pb::Inspection, tier: pb::Tier) -> bool {
    match (case.channel(), &case.conclusion) {
        (pb::Channel::Examination, _) if tier == pb::Tier::Exam => true,
        (_, Some(concluded)) => concluded.tier() == tier,
        (pb::Channel::Release, None) => tier == pb::Tier::Release,
        (pb::Channel::DocumentCheck | pb::Channel::Scan, None) => tier == pb::Tier::Review,
        (pb::Channel::Examination | pb::Channel::Unspecified, None) => false,
    }
}

/// The hold, examination or selection for which a case waits for an officer; none if there is no such thing, or it does not wait.
pub(crate) fn waits_for(case: &pb::Inspection) -> Option<String> {
    if !matches!(case.stage(), pb::Stage::UnderReview | pb::Stage::Held) {
        return None;
    }
    let held_by_engine = case
        .conclusion
        .as_ref()
        .is_some_and(|one| one.tier() != pb::Tier::Release);
    Some(match (case.examination(), case.channel()) {
        _ if case.on_hold => say!("waits-on-hold"),
        (ExaminationResult::Found, _) => say!("waits-found"),
        (ExaminationResult::NothingFound, _) => say!("waits-nothing-found"),
        (_, pb::Channel::Unspecified) => return None,
        _ if held_by_engine => return None,
        (_, pb::Channel::Examination) => say!("waits-examination"),
        (_, pb::Channel::DocumentCheck) => say!("waits-document-check"),
        (_, pb::Channel::Release | pb::Channel::Scan) => say!("waits-stopped"),
    })
}

/// Entries for the list of facts at the top of a case.
pub(crate) fn facts(case: &pb::Inspection) -> Markup {
    let sensors: Vec<String> = case.required_sensors().map(source).collect();
    let examined = match case.examination() {
        ExaminationResult::Found => Some(say!("examination-found")),
        ExaminationResult::NothingFound => Some(say!("examination-nothing-found")),
        ExaminationResult::None | ExaminationResult::Unspecified => None,
    };
    html! {
        @if let Some(channel) = channel(case.channel()) { div { dt { (say!("channel")) } dd { (channel) } } }
        @if !sensors.is_empty() { div { dt { (say!("required-sensors")) } dd { (sensors.join(", ")) } } }
        @if case.on_hold { div { dt { (say!("hold")) } dd { (say!("on-hold")) } } }
        @if let Some(examined) = examined { div { dt { (say!("examination")) } dd { (examined) } } }
    }
}

/// The parties, for a reader who may see them. Others do not ask: a denied call counts as a security event.
pub(crate) async fn parties(asking: &Asking, frame: &Frame, case: &pb::Inspection) -> Markup {
    let declared = case.manifest.as_ref().is_some_and(|one| !one.parties.is_empty());
    if !declared || !frame.may("PrivacyService/GetParties") {
        return Markup::default();
    }
    let request = pb::GetPartiesRequest {
        inspection: case.number,
        ..pb::GetPartiesRequest::default()
    };
    let found = asking.privacy().get_parties(request).await;
    html! {
        section.rule #parties {
            header { h2 { (say!("parties")) } }
            @match found { Ok(found) => (names(&found.get_ref().parties)), Err(status) => (said(&status)) }
        }
    }
}

fn names(parties: &[pb::NamedParty]) -> Markup {
    html! {
        dl.kv {
            @for party in parties {
                dt { (role(party.role())) }
                @match party.state() {
                    pb::PersonalDataState::Stored => dd { (party.name) },
                    pb::PersonalDataState::Erased => dd.m { (say!("name-erased")) },
                    _ => dd.m { (say!("name-unavailable")) },
                }
            }
        }
    }
}

fn role(role: pb::PartyRole) -> String {
    match role {
        pb::PartyRole::Importer => say!("party-importer"),
        pb::PartyRole::Exporter => say!("party-exporter"),
        pb::PartyRole::Declarant => say!("party-declarant"),
        pb::PartyRole::Agent => say!("party-agent"),
        pb::PartyRole::Carrier => say!("party-carrier"),
        pb::PartyRole::Unspecified => say!("something-else"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::language::in_german;
    use crate::verdict::{because, sentence};

    fn case(stage: pb::Stage, channel: pb::Channel) -> pb::Inspection {
        pb::Inspection {
            stage: stage.into(),
            channel: channel.into(),
            ..pb::Inspection::default()
        }
    }

    #[test]
    fn a_case_without_a_conclusion_says_why_it_waits() {
        let check = case(pb::Stage::UnderReview, pb::Channel::DocumentCheck);
        assert_eq!(sentence(&check).into_string(), "Selected for a document check.");
        assert!(proposal(&check).into_string().contains("Document check"));
        let mut held = case(pb::Stage::Held, pb::Channel::Examination);
        assert!(counts_as(&held, pb::Tier::Exam) && !counts_as(&check, pb::Tier::Exam));
        held.set_examination(ExaminationResult::NothingFound);
        let waiting = pb::WaitingCase {
            inspection: Some(held.clone()),
            ..pb::WaitingCase::default()
        };
        assert_eq!(because(&waiting), "The examination found nothing.");
        held.on_hold = true;
        let german = in_german(|| facts(&held)).into_string();
        assert!(
            german.contains("Gesperrt") && german.contains("Ohne Befund"),
            "{german}"
        );
        let released = sentence(&case(pb::Stage::Released, pb::Channel::Release));
        assert_eq!(released.into_string(), "This container is free to leave.");
    }

    #[test]
    fn a_container_that_is_put_on_hold_after_its_scan_is_not_called_released() {
        let held = pb::Inspection {
            on_hold: true,
            conclusion: Some(pb::Conclusion {
                tier: pb::Tier::Release.into(),
                ..pb::Conclusion::default()
            }),
            ..case(pb::Stage::Held, pb::Channel::Unspecified)
        };
        let told = sentence(&held).into_string();
        assert!(told.starts_with("On hold") && !told.contains("Released"), "{told}");
    }

    #[test]
    fn names_stay_text_and_an_erased_one_says_so() {
        let party = |name: &str, state: pb::PersonalDataState| pb::NamedParty {
            role: pb::PartyRole::Importer.into(),
            name: name.to_owned(),
            state: state.into(),
            ..pb::NamedParty::default()
        };
        let parties = [
            party("<b>Acme", pb::PersonalDataState::Stored),
            party("", pb::PersonalDataState::Erased),
        ];
        let shown = names(&parties).into_string();
        assert!(shown.contains("&lt;b&gt;Acme") && shown.contains("erased"), "{shown}");
    }
}
