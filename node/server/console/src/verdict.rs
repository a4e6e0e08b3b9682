//! Renders a case's headline in the user's language. The node selects the status, reason and evidence; this module only
//! formats them.

use maud::{Markup, html};
use portcullis_proto::v1 as pb;
use portcullis_proto::v1::headline::{Control, Status};
use portcullis_proto::v1::image_place::Appearance;
use portcullis_proto::v1::reason::Reason;

use crate::formatting::{
    capitalize, chart_name, family_display_name, format_number, format_one_decimal, localize_decimal_point,
    lowercase_mid_sentence, source_display_name, stage_description, summarize_finds,
};
use crate::frame::quoted;
use crate::inspection::is_blocked_only_by_freeze;
use crate::language::{language, say, translate_code, untranslated_tag};

/// Renders the status followed by the reason.
pub(crate) fn headline_sentence(case: &pb::Inspection) -> Markup {
    html! { b.status { (status(case)) "." } " " (reason(case)) }
}

/// Returns the current status, such as "Held for review".
pub(crate) fn status(case: &pb::Inspection) -> String {
    match case.headline.as_ref().map(pb::Headline::status).unwrap_or_default() {
        Status::Announced | Status::AwaitingScan if awaits_manifest(case) => say!("status-awaiting-manifest"),
        Status::Announced | Status::AwaitingScan if awaits_house_bills(case) => say!("status-awaiting-house-bills"),
        Status::Announced => say!("status-announced"),
        Status::AwaitingScan => say!("status-awaiting-scan"),
        Status::Scanning => say!("status-scanning"),
        Status::Released => say!("status-released"),
        Status::ReleasedByOfficer => say!("status-released-by-officer"),
        Status::Review if is_blocked_only_by_freeze(case) => say!("status-frozen"),
        Status::Review => say!("status-review"),
        Status::Examination => say!("status-examination"),
        Status::Examined => say!("status-examined"),
        Status::OnHold => say!("status-on-hold"),
        Status::Seized => say!("status-seized"),
        Status::Removed => say!("status-removed"),
        Status::Departed => say!("status-departed"),
        Status::Withdrawn => say!("status-withdrawn"),
        Status::Closed => say!("status-closed"),
        Status::Observed => say!("status-observed"),
        Status::Unspecified => capitalize(&stage_description(case.stage())),
    }
}

/// Returns whether the container is blocked until its goods are declared.
pub(crate) fn awaits_manifest(case: &pb::Inspection) -> bool {
    let mut entries = case.release_gate.iter();
    matches!(case.stage(), pb::Stage::Announced | pb::Stage::Profiled) && entries.any(|entry| entry.kind == "manifest")
}

/// Returns whether the container is blocked until its house bills (the forwarder's bills of lading for the individual
/// consignments) arrive or become overdue.
pub(crate) fn awaits_house_bills(case: &pb::Inspection) -> bool {
    let is_open = |kind: &str| case.release_gate.iter().any(|entry| entry.kind == kind);
    case.stage() == pb::Stage::Profiled && is_open("house_bills") && !is_open("scan")
}

/// Returns the headline reason for a queued case.
pub(crate) fn queue_reason(case: &pb::WaitingCase) -> String {
    case.inspection.as_ref().map(reason).unwrap_or_default()
}

/// Returns the reason without the status. The English text is identical to `Headline.reason`.
pub(crate) fn reason(case: &pb::Inspection) -> String {
    let Some(headline) = &case.headline else {
        return String::new();
    };
    let reason = findings_text(headline);
    if headline.not_checked.is_empty() {
        return reason;
    }
    let names = Vec::from_iter(headline.not_checked.iter().map(|name| {
        let own_wording = language().own_text(&format!("unchecked-{name}"));
        own_wording.unwrap_or_else(|| crate::checks::check_label(name).replace('_', " "))
    }));
    let not_checked = say!("why-not-checked", checks = names.join(", "));
    format!("{reason} {not_checked}").trim_start().to_owned()
}

/// Describes the finds, the evidence and the circumstance.
fn findings_text(headline: &pb::Headline) -> String {
    let finds = (!headline.finds.is_empty()).then(|| finds_text(&headline.finds));
    // `Headline.control` is a circumstance that applies besides the evidence, such as a hold or a referral.
    let circumstance = circumstance_text(headline).filter(|_| headline.control() != Control::Found || finds.is_none());
    let Some(cause) = &headline.cause else {
        return Vec::from_iter(finds.into_iter().chain(circumstance)).join(" ");
    };
    // `NothingAgainst` means that screening found no reason to stop the container.
    let flagged = !matches!(cause.reason, Some(Reason::NothingAgainst(_)));
    let cleared = matches!(
        headline.status(),
        Status::Released | Status::ReleasedByOfficer | Status::Departed
    );
    let was_found_in_examination = |family: i32, custom: &str| {
        let mut finds = headline.finds.iter();
        finds.any(|find| find.family == family && find.custom_family == custom)
    };
    let decisive = headline.decisive.as_ref();
    let radiation_is_decisive = decisive.is_some_and(|item| item.modality() == pb::Modality::Radiation);
    let is_confirmed_by_find = matches!(&cause.reason, Some(Reason::ScoreReached(score))
            if was_found_in_examination(score.family, &cause.custom_family));
    let is_evidence_superseded = finds.is_some() && !radiation_is_decisive && (!flagged || is_confirmed_by_find);
    let evidence_first = flagged && finds.is_none() && headline.control() != Control::LeftUnreleased;
    // Label the evidence as the screening result where it does not explain the current status, for example if the
    // container was flagged but released.
    let needs_screening_label = flagged == cleared || headline.status() == Status::Observed || finds.is_some();
    let would_reassure = !flagged && headline.opaque_percent.is_none() && !headline.not_checked.is_empty();
    let evidence = (!is_evidence_superseded && !would_reassure).then(|| match needs_screening_label {
        true => say!("screening-result", result = self::evidence_text(headline, cause)),
        false => self::evidence_text(headline, cause),
    });
    let rest = if evidence_first {
        [evidence, circumstance]
    } else {
        [circumstance, evidence]
    };
    let mut parts = Vec::from_iter(finds.into_iter().chain(rest.into_iter().flatten()));
    if !headline.nuclides.is_empty() {
        parts.push(say!("seen-nuclides", names = headline.nuclides.join(", ")) + ".");
    }
    let also_flagged = headline.also_flagged.iter();
    let also_flagged = also_flagged.filter(|item| !was_found_in_examination(item.family, &item.custom_family));
    let also_flagged = Vec::from_iter(also_flagged.map(|item| family_in_sentence(item.family(), &item.custom_family)));
    if !also_flagged.is_empty() {
        parts.push(say!("also-flagged", families = also_flagged.join(", ")));
    }
    parts.join(" ")
}

/// Renders the strongest facts as a list, unless the headline already covers all of them.
pub(crate) fn key_facts(case: &pb::Inspection) -> Markup {
    let headline = case.headline.as_ref();
    let has_extra_facts =
        |item: &&pb::Headline| item.key_facts.len() > usize::from(item.decisive.is_some() && item.finds.is_empty());
    html! {
        @if let Some(headline) = headline.filter(has_extra_facts) {
            ul.key-facts aria-label=(say!("key-facts")) {
                @for item in &headline.key_facts {
                    li { b { (observation_text(item)) } " " span.m { "(" (source_label(item.modality, &item.sensor_kind)) ")" } }
                }
            }
        }
    }
}

fn fact_text(evidence: &pb::DecisiveEvidence) -> String {
    format!(
        "{} ({})",
        observation_text(evidence),
        source_label(evidence.modality, &evidence.sensor_kind)
    )
}

fn source_label(modality: i32, kind: &str) -> String {
    lowercase_mid_sentence(&source_display_name(modality.try_into().unwrap_or_default(), kind))
}

/// Describes the cause, followed by any gaps in the evidence (opaque load, unmet requirements).
fn evidence_text(headline: &pb::Headline, cause: &pb::Reason) -> String {
    let opaque = headline
        .opaque_percent
        .map(|percent| say!("why-opaque", percent = percent));
    let mut parts = Vec::from_iter(opaque.into_iter().chain(unmet_sentences(&headline.unmet)));
    let nothing_detected =
        matches!(cause.reason, Some(Reason::NothingAgainst(_))) || unmet_requirement(cause).is_some();
    if parts.is_empty() || !nothing_detected {
        parts.insert(0, reason_sentence(cause, headline.decisive.as_ref()));
    }
    parts.join(" ")
}

/// If `reason` is an unmet requirement, returns the kind of failure and the name of the evidence source.
fn unmet_requirement(reason: &pb::Reason) -> Option<(&'static str, String)> {
    let (kind, modality) = match reason.reason.as_ref()? {
        Reason::Missing(modality) => ("missing", *modality),
        // `Shielded` means that the source could not see the load at all.
        Reason::NotSeen(detail) if detail.ability() == pb::Ability::Shielded => ("inconclusive", detail.modality),
        Reason::NotSeen(detail) => ("incomplete", detail.modality),
        Reason::Stale(detail) => ("stale", detail.modality),
        _ => return None,
    };
    Some((kind, source_label(modality, &reason.sensor_kind)))
}

/// Returns one sentence for each kind of unmet requirement.
fn unmet_sentences(reasons: &[pb::Reason]) -> impl Iterator<Item = String> {
    ["missing", "inconclusive", "incomplete", "stale"]
        .into_iter()
        .filter_map(move |kind| {
            let of_kind = reasons
                .iter()
                .filter_map(unmet_requirement)
                .filter(|(other, _)| *other == kind);
            let sources = Vec::from_iter(of_kind.map(|(_, source)| source));
            (!sources.is_empty()).then(|| say!("why-unmet", kind = kind, sources = sources.join(", ")))
        })
}

fn finds_text(finds: &[pb::headline::Find]) -> String {
    let finds = finds
        .iter()
        .map(|find| (&*find.goods, find.quantity_thousandths, &*find.unit));
    say!("headline-found", finds = summarize_finds(finds))
}

/// Translates the English substance name reported by a detector.
fn translate_substance(name: &str) -> String {
    translate_code("substance", &name.replace(' ', "-"), "").unwrap_or_else(|| name.to_owned())
}

fn circumstance_text(headline: &pb::Headline) -> Option<String> {
    let text = match headline.control() {
        Control::Hold => say!("control-hold"),
        Control::Examination => say!("control-examination"),
        Control::DocumentCheck => say!("control-document-check"),
        Control::Found => say!("control-found"),
        Control::RelatedFind => say!("control-related-find"),
        Control::NothingFound => say!("control-nothing-found"),
        Control::Referred => say!("control-referred"),
        Control::GoodsChanged => say!("control-goods-changed"),
        // The reason for stopping the container no longer applies, but the case still needs a decision.
        Control::Ended => say!("control-ended"),
        Control::NotScanned => say!("control-not-scanned"),
        Control::ScanWaived => say!("control-scan-waived"),
        Control::LeftUnreleased => say!("control-left-unreleased"),
        Control::SeizureReversed => say!("control-seizure-reversed"),
        Control::Unannounced => say!("control-unannounced"),
        Control::Unidentified => say!("control-unidentified"),
        Control::ScanUploaded => say!("control-scan-uploaded"),
        Control::ScanRevised => say!("control-scan-revised"),
        Control::ScanDetached => say!("control-scan-detached"),
        Control::AwaitsReading => say!("control-awaits-reading"),
        Control::ReadSuspicious => say!("control-read-suspicious"),
        Control::ReadUnreadable => say!("control-read-unreadable"),
        Control::Unspecified => return None,
    };
    let kinds = headline.grounds.iter();
    let grounds: Vec<_> = kinds.map(|kind| say!("control-ground", kind = kind)).collect();
    Some(match grounds.is_empty() {
        true => format!("{text}."),
        false => format!("{text} ({}).", grounds.join(", ")),
    })
}

fn family_in_sentence(family: pb::ThreatFamily, custom: &str) -> String {
    match custom {
        "" => lowercase_mid_sentence(&family_display_name(family, "")),
        name => say!("suspicion-custom", name = name),
    }
}

/// Formats a reason as a sentence, including the decisive evidence if known.
pub(crate) fn reason_sentence(reason: &pb::Reason, decisive: Option<&pb::DecisiveEvidence>) -> String {
    match (&reason.reason, decisive.map(fact_text)) {
        (Some(Reason::ScoreReached(score)), observation) => {
            let family = match score.family() {
                pb::ThreatFamily::Nuclear => say!("suspicion-nuclear"),
                pb::ThreatFamily::People => say!("suspicion-people"),
                other => family_in_sentence(other, &reason.custom_family),
            };
            say!(
                "why-score",
                seen = observation.unwrap_or_else(|| say!("seen-score")),
                family = family
            )
        }
        (Some(Reason::Found(_)), Some(observation)) => format!("{observation}."),
        (Some(Reason::Found(code)), None) => {
            translate_code("finding", code, "").unwrap_or_else(|| reason.meaning.clone())
        }
        (Some(Reason::Missing(_) | Reason::NotSeen(_) | Reason::Stale(_)), _) => {
            unmet_sentences(std::slice::from_ref(reason)).collect()
        }
        (Some(Reason::PassesExhausted(passes)), _) => say!("why-passes", count = *passes),
        (Some(Reason::NothingAgainst(_)), _) => say!("why-nothing-against"),
        (Some(Reason::Drifting(chart)), _) => say!("why-drifting", chart = chart_name(chart)),
        (None, _) => String::new(),
    }
}

fn observation_text(decisive: &pb::DecisiveEvidence) -> String {
    let Some(finding) = &decisive.finding else {
        return say!("seen-score");
    };
    match (decisive.excess_kg, &finding.place) {
        (Some(kg), _) if kg < 0 => say!("seen-lighter", mass = format_number(kg.unsigned_abs().into())),
        (Some(kg), _) => say!("seen-heavier", mass = format_number(kg.unsigned_abs().into())),
        _ if decisive.past_finds => say!("seen-past-finds"),
        _ if !decisive.unit_price.is_empty() => say!(
            "seen-unit-price",
            price = localize_decimal_point(&decisive.unit_price),
            currency = &decisive.currency
        ),
        _ if !decisive.nuclides.is_empty() => say!("seen-nuclides", names = decisive.nuclides.join(", ")),
        _ if !decisive.substances.is_empty() => say!(
            "seen-substances",
            names = Vec::from_iter(decisive.substances.iter().map(|name| translate_substance(name))).join(", ")
        ),
        (None, Some(place)) => say!(
            "seen-object",
            object = appearance(place),
            front = metres(place.from_front_mm)
        ),
        (None, None) => {
            let meaning = translate_code("finding", &finding.code, "").unwrap_or_else(|| finding.meaning.clone());
            meaning.trim_end_matches('.').to_owned()
        }
    }
}

pub(crate) fn appearance(place: &pb::ImagePlace) -> String {
    match place.appearance() {
        Appearance::Dense => say!("object-dense"),
        Appearance::Opaque => say!("object-opaque"),
        Appearance::Denser => say!("object-denser"),
        Appearance::Lighter => say!("object-lighter"),
        Appearance::Person => say!("object-person"),
        Appearance::Load => say!("object-load"),
        Appearance::InReeferUnit => say!("object-in-reefer-unit"),
        Appearance::Unspecified => say!("object-other"),
    }
}

/// Formats millimetres as metres with one decimal. Rounds half up to match the node.
pub(crate) fn metres(millimetres: u32) -> String {
    format_one_decimal(f64::from(millimetres.saturating_add(50) / 100) / 10.0)
}

/// Returns the officer's next action, if any.
pub(crate) fn next_step(case: &pb::Inspection) -> Option<String> {
    let headline = case.headline.as_ref().filter(|_| !is_blocked_only_by_freeze(case))?;
    Some(match (headline.status(), headline.control()) {
        (_, Control::LeftUnreleased) => say!("step-left-unreleased"),
        (Status::OnHold, _) => say!("step-on-hold"),
        (Status::Observed, _) => say!("step-observed"),
        (Status::Review | Status::Examination | Status::Examined, _) if case.awaited.is_some() => {
            say!("step-second-officer")
        }
        (Status::Review, Control::DocumentCheck) => say!("step-documents"),
        (Status::Review, _) => say!("step-review"),
        (Status::Examination, Control::Ended | Control::SeizureReversed) | (Status::Examined, _) => say!("step-decide"),
        (Status::Examination, _) => say!("step-examine"),
        _ => return None,
    })
}

/// Renders a finding's meaning and detail. Detectors and document parsers write the detail in English.
pub(crate) fn finding(finding: &pb::Finding) -> Markup {
    let meaning = translate_code("finding", &finding.code, "");
    let english_lang_tag = untranslated_tag();
    let show_field = matches!(finding.code.as_str(), "NQR_LINE_FOUND" | "ALGORITHM_SCORED");
    html! {
        @match meaning { Some(meaning) => (meaning), None => span lang=[english_lang_tag] { (finding.meaning) } }
        @let detail = html! {
            span.m { @if show_field { (finding.field) ": " } (finding_detail(finding)) }
        };
        @if crate::detail::is_technical(finding) && !show_field { " " details { summary { (say!("show-figures")) } " " (detail) } }
        @else if !finding.detail.is_empty() { " " (detail) }
    }
}

/// Renders a finding's detail. On a page in another language, English text is shown as a quotation.
fn finding_detail(finding: &pb::Finding) -> Markup {
    let in_points = |text: &str| text.replace(" dB", &format!(" {}", say!("unit-points")));
    let Some(translated) = crate::detail::translate_finding(finding) else {
        let text = in_points(&finding.detail);
        return html! { @if untranslated_tag().is_some() { (quoted(&text)) } @else { (text) } };
    };
    let english = finding.facts.as_ref().and_then(crate::detail::english_part);
    match english.and_then(|english| Some((english, translated.split_once(english)?))) {
        Some((english, (before, after))) => html! { (in_points(before)) (quoted(english)) (in_points(after)) },
        None => html! { (in_points(&translated)) },
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::language::in_german;

    fn case(status: Status, control: Control, reason: Reason) -> pb::Inspection {
        pb::Inspection {
            headline: Some(pb::Headline {
                status: status.into(),
                control: control.into(),
                cause: Some(pb::Reason {
                    reason: Some(reason),
                    ..pb::Reason::default()
                }),
                ..pb::Headline::default()
            }),
            ..pb::Inspection::default()
        }
    }

    #[test]
    fn container_on_hold_is_not_shown_as_released() {
        let held = case(Status::OnHold, Control::Hold, Reason::NothingAgainst(true));
        assert_eq!(
            (status(&held), reason(&held)),
            (
                "On hold".to_owned(),
                "An officer placed a hold. Screening result: No risk indicators.".to_owned()
            )
        );
    }

    #[test]
    fn release_names_the_checks_not_made() {
        let mut released = case(Status::Released, Control::Unspecified, Reason::NothingAgainst(true));
        let headline = released.headline.as_mut().unwrap();
        headline.not_checked = vec!["full_or_empty".to_owned(), "mass".to_owned()];
        assert_eq!(reason(&released), "Not checked: full or empty, mass.");
        assert_eq!(in_german(|| reason(&released)), "Nicht geprüft: Voll oder leer, Masse.");
    }

    #[test]
    fn find_replaces_only_the_suspicion_it_confirms() {
        let reason_for = |family: pb::ThreatFamily| {
            let score = pb::reason::ScoreReached {
                family: family.into(),
                ..pb::reason::ScoreReached::default()
            };
            let mut held = case(Status::Examined, Control::Found, Reason::ScoreReached(score));
            held.headline.as_mut().unwrap().finds = vec![pb::headline::Find {
                family: pb::ThreatFamily::Narcotics.into(),
                goods: "cocaine".to_owned(),
                quantity_thousandths: Some(12_500),
                unit: "kg".to_owned(),
                ..Default::default()
            }];
            reason(&held)
        };
        assert_eq!(reason_for(pb::ThreatFamily::Narcotics), "Found: cocaine, 12.5 kg.");
        assert_eq!(
            reason_for(pb::ThreatFamily::Weapons),
            "Found: cocaine, 12.5 kg. Screening result: High risk score: possible weapons."
        );
    }

    #[test]
    fn translates_headline_and_escapes_custom_threat_names() {
        let score = pb::reason::ScoreReached {
            family: pb::ThreatFamily::Nuclear.into(),
            ..pb::reason::ScoreReached::default()
        };
        let mut held = case(Status::Examination, Control::Examination, Reason::ScoreReached(score));
        let headline = held.headline.as_mut().unwrap();
        headline.grounds = vec!["random".to_owned()];
        headline.also_flagged = vec![pb::headline::Flagged {
            family: pb::ThreatFamily::Custom.into(),
            custom_family: "<ivory>".to_owned(),
        }];
        headline.decisive = Some(pb::DecisiveEvidence {
            modality: pb::Modality::Radiography.into(),
            finding: Some(pb::Finding {
                place: Some(pb::ImagePlace {
                    from_front_mm: 3_650,
                    appearance: Appearance::Dense.into(),
                    ..pb::ImagePlace::default()
                }),
                ..pb::Finding::default()
            }),
            ..pb::DecisiveEvidence::default()
        });
        assert_eq!(
            in_german(|| reason(&held)),
            "Dichtes Objekt 3,7 m von vorn (Röntgenbild): Verdacht auf Kernmaterial oder radioaktive Stoffe. \
             Zur Beschau ausgewählt (Zufallsstichprobe). Weiterer Verdacht: <ivory>."
        );
        assert!(headline_sentence(&held).into_string().contains("&lt;ivory&gt;"));
    }

    #[test]
    fn reports_opaque_load_and_missing_sensors_in_both_languages() {
        let missing = |modality: pb::Modality| Reason::Missing(modality.into());
        let mut held = case(Status::Review, Control::Unspecified, missing(pb::Modality::Trace));
        let headline = held.headline.as_mut().unwrap();
        headline.opaque_percent = Some(83);
        for modality in [pb::Modality::Trace, pb::Modality::Weighbridge] {
            headline.unmet.push(pb::Reason {
                reason: Some(missing(modality)),
                ..Default::default()
            });
        }
        assert_eq!(
            reason(&held),
            "X-rays did not penetrate 83% of the load. Required evidence is missing (trace detector, weighbridge)."
        );
        let german = in_german(|| reason(&held));
        assert!(
            german.contains("83 % der Ladung") && german.contains("Messergebnisse fehlen"),
            "{german}"
        );
    }

    #[test]
    fn shows_evidence_weight_in_points() {
        let with_weight = pb::Finding {
            detail: "narcotics, goods item 1: -17.754 dB".to_owned(),
            ..Default::default()
        };
        assert!(finding(&with_weight).into_string().contains("-17.754 points"));
    }
}
