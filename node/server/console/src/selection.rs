//! A case's channel, hold, examination result and parties. The channel is the strictest control that the container was
//! selected for: release on documents, a document check, a scan or an examination.

use maud::{Markup, html};
use portcullis_proto::v1 as pb;
use portcullis_proto::v1::inspection::ExaminationResult;

use crate::api_client::ApiClient;
use crate::formatting::{modality_label, tier_badge};
use crate::frame::{Frame, status_message};
use crate::language::say;

pub(crate) fn channel_label(channel: pb::Channel) -> Option<String> {
    Some(match channel {
        pb::Channel::Release => say!("channel-release"),
        pb::Channel::DocumentCheck => say!("channel-document-check"),
        pb::Channel::Scan => say!("channel-scan"),
        pb::Channel::Examination => say!("channel-examination"),
        pb::Channel::Unspecified => return None,
    })
}

/// Returns the tier of the case's conclusion, or of a scan if that is more suspicious.
pub(crate) fn proposed_tier(case: &pb::Inspection) -> Option<pb::Tier> {
    let proposed = Some(case.proposed_tier()).filter(|tier| *tier != pb::Tier::Unspecified);
    proposed.or(case.conclusion.as_ref().map(pb::Conclusion::tier))
}

/// Returns the verdict's tier, or `Release` if the tier is `Review` only because an analyst had to read the image.
pub(crate) fn recommendation(case: &pb::Inspection, verdict: &pb::Conclusion) -> pb::Tier {
    match case.proposed_tier() {
        pb::Tier::Release => pb::Tier::Release,
        _ => verdict.tier(),
    }
}

/// Renders the recommended tier for a list row, falling back to the channel.
pub(crate) fn recommendation_label(case: &pb::Inspection) -> Markup {
    match (proposed_tier(case), channel_label(case.channel())) {
        (Some(proposed), _) => tier_badge(proposed),
        (None, Some(channel)) => html! { span { (channel) } },
        (None, None) => tier_badge(pb::Tier::Unspecified),
    }
}

/// Returns whether the ledger applies the four-eyes rules of `tier` to this case. A case can fall under several tiers:
/// that of its conclusion, that of its most suspicious scan, and `Exam` if it was selected for examination. If the case
/// has no conclusion, its channel determines the tier instead.
pub(crate) fn falls_under_tier(case: &pb::Inspection, tier: pb::Tier) -> bool {
    match (case.channel(), &case.conclusion) {
        (pb::Channel::Examination, _) if tier == pb::Tier::Exam => true,
        _ if tier != pb::Tier::Release && case.scans.iter().map(pb::Scan::suspicion).max() == Some(tier) => true,
        (_, Some(conclusion)) => conclusion.tier() == tier,
        (pb::Channel::Release, None) => tier == pb::Tier::Release,
        (pb::Channel::DocumentCheck | pb::Channel::Scan, None) => tier == pb::Tier::Review,
        (pb::Channel::Examination | pb::Channel::Unspecified, None) => false,
    }
}

/// Entries for the list of facts at the top of a case.
pub(crate) fn facts(case: &pb::Inspection) -> Markup {
    let sensors: Vec<String> = case
        .required_sensors()
        .map(modality_label)
        .chain(case.required_sensor_kinds.iter().cloned())
        .collect();
    let examined = match case.examination() {
        ExaminationResult::Found => Some(say!("examination-found")),
        ExaminationResult::NothingFound => Some(say!("examination-nothing-found")),
        ExaminationResult::None | ExaminationResult::Unspecified => None,
    };
    html! {
        @if let Some(channel) = channel_label(case.channel()) { div { dt { (say!("channel")) } dd { (channel) } } }
        @if !sensors.is_empty() && case.conclusion.is_none() { div { dt { (say!("required-sensors")) } dd { (sensors.join(", ")) } } }
        @if let Some(examined) = examined { div { dt { (say!("examination")) } dd { (examined) } } }
    }
}

/// Renders the parties. Skips the call if the user lacks permission, because a denied call counts as a security event.
/// `history_url` maps a trader's name to their history page.
pub(crate) async fn parties(
    api: &ApiClient,
    frame: &Frame,
    case: &pb::Inspection,
    history_url: fn(&str) -> String,
) -> Markup {
    let has_declared_parties = case.manifest.as_ref().is_some_and(|item| !item.parties.is_empty());
    // The hauliers and drivers who took the container through a gate are also parties.
    let mut pickups = case.visit.iter().flat_map(|visit| &visit.collectors);
    if !(has_declared_parties || pickups.any(|item| !item.parties.is_empty()))
        || !frame.may_call("PrivacyService/GetParties")
    {
        return Markup::default();
    }
    let request = pb::GetPartiesRequest {
        inspection: case.number,
        ..pb::GetPartiesRequest::default()
    };
    let found = api.privacy().get_parties(request).await;
    html! {
        section.rule #parties {
            header { h2 { (say!("parties")) } }
            @match found { Ok(found) => (party_list(&found.get_ref().parties, history_url)), Err(status) => (status_message(&status)) }
        }
    }
}

fn party_list(parties: &[pb::NamedParty], history_url: fn(&str) -> String) -> Markup {
    html! {
        dl.kv {
            @for party in parties {
                dt { (party_role_label(party.role())) }
                @match party.state() {
                    pb::PersonalDataState::Stored => dd {
                        a href=(history_url(&party.name)) { (party.name) }
                        @for part in [&party.address, &party.country] { @if !part.is_empty() { span.m { ", " (part) } } }
                    },
                    pb::PersonalDataState::Erased => dd.m { (say!("name-erased")) },
                    _ => dd.m { (say!("name-unavailable")) },
                }
            }
        }
    }
}

pub(crate) fn party_role_label(role: pb::PartyRole) -> String {
    match role {
        pb::PartyRole::Importer => say!("party-importer"),
        pb::PartyRole::Exporter => say!("party-exporter"),
        pb::PartyRole::Declarant => say!("party-declarant"),
        pb::PartyRole::Agent => say!("party-agent"),
        pb::PartyRole::Carrier => say!("party-carrier"),
        pb::PartyRole::Consignor => say!("party-consignor"),
        pb::PartyRole::Consignee => say!("party-consignee"),
        pb::PartyRole::Notify => say!("party-notify"),
        pb::PartyRole::Manufacturer => say!("party-manufacturer"),
        pb::PartyRole::Buyer => say!("party-buyer"),
        pb::PartyRole::Seller => say!("party-seller"),
        pb::PartyRole::Other => say!("party-other"),
        pb::PartyRole::Haulier => say!("party-haulier"),
        pb::PartyRole::Driver => say!("party-driver"),
        pb::PartyRole::Vehicle => say!("party-vehicle"),
        pb::PartyRole::Unspecified => say!("something-else"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::language::in_german;

    fn case(stage: pb::Stage, channel: pb::Channel) -> pb::Inspection {
        pb::Inspection {
            stage: stage.into(),
            channel: channel.into(),
            ..pb::Inspection::default()
        }
    }

    #[test]
    fn a_case_without_a_conclusion_shows_its_channel() {
        let check = case(pb::Stage::UnderReview, pb::Channel::DocumentCheck);
        assert!(recommendation_label(&check).into_string().contains("Document check"));
        let mut held = case(pb::Stage::Held, pb::Channel::Examination);
        assert!(falls_under_tier(&held, pb::Tier::Exam) && !falls_under_tier(&check, pb::Tier::Exam));
        held.set_examination(ExaminationResult::NothingFound);
        let german = in_german(|| facts(&held)).into_string();
        assert!(german.contains("Ohne Fund"), "{german}");
    }

    #[test]
    fn awaiting_an_analyst_does_not_count_as_a_review_recommendation() {
        let mut waiting = case(pb::Stage::UnderReview, pb::Channel::Scan);
        let mut verdict = pb::Conclusion::default();
        verdict.set_tier(pb::Tier::Review);
        assert_eq!(recommendation(&waiting, &verdict), pb::Tier::Review);
        waiting.set_proposed_tier(pb::Tier::Release);
        assert_eq!(recommendation(&waiting, &verdict), pb::Tier::Release);
    }

    #[test]
    fn escapes_names_and_labels_erased_ones() {
        let party = |name: &str, state: pb::PersonalDataState| pb::NamedParty {
            role: pb::PartyRole::Importer.into(),
            name: name.to_owned(),
            state: state.into(),
            address: "1 <Dock> Road".to_owned(),
            ..pb::NamedParty::default()
        };
        let parties = [
            party("<b>Acme", pb::PersonalDataState::Stored),
            party("", pb::PersonalDataState::Erased),
        ];
        let rendered = party_list(&parties, |_| String::new()).into_string();
        assert!(
            rendered.contains("&lt;b&gt;Acme") && rendered.contains("erased"),
            "{rendered}"
        );
        assert_eq!(rendered.matches("1 &lt;Dock&gt; Road").count(), 1, "{rendered}");
    }

    #[test]
    fn a_name_without_a_role_or_address_links_to_its_history() {
        let customer = pb::NamedParty {
            role: pb::PartyRole::Other.into(),
            state: pb::PersonalDataState::Stored.into(),
            name: "Nordlicht".to_owned(),
            ..Default::default()
        };
        let rendered = party_list(&[customer], str::to_owned).into_string();
        assert!(rendered.contains("<a href=\"Nordlicht\">"), "{rendered}");
    }
}
