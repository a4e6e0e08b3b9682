//! The decision panel of a case: earlier rulings, open release conditions and the decision form.

mod actions;
mod contradiction;
mod signing;

use maud::{Markup, html};
use portcullis_proto::v1 as pb;
use portcullis_proto::v1::inspection::ExaminationResult;

use self::actions::{Action, OTHER, examination_due, offered, reasons_for, standard};
pub use self::contradiction::reason_contradiction;
pub(crate) use self::signing::decide;
use crate::api_client::ApiClient;
use crate::form::Fields;
use crate::frame::{Frame, request_field};
use crate::handover::{self, awaited, has_ruled, reservation};
use crate::inspection::{awaits_ruling, is_only_frozen};
use crate::language::{phrase, say};
use crate::selection::counts_as;
use crate::words::{person, ruling, span, stage};
use crate::{gate, targeting, verdict};

/// Leaves room for a standard reason within the API's length limit for reasons.
const WORDS_MAX: usize = 440;

/// Translates the standard prefix of a logged reason into the user's language.
pub(crate) fn reason(text: &str) -> String {
    let (chosen, words) = text.split_at(text.find(": ").unwrap_or(text.len()));
    standard(chosen).map_or_else(|| text.to_owned(), |known| known.shown + words)
}

/// Renders an officer's ruling as a sentence.
pub(crate) fn decided(one: &pb::Adjudication) -> Markup {
    let who = html! { b { (person(&one.by)) } };
    phrase!(
        "decided-to",
        who = who,
        ruling = ruling(one.ruling()),
        reason = reason(&one.reason)
    )
}

/// Renders the decision form, or explains why there is nothing to decide. `submitted` holds the values of a rejected
/// form, and `entry` is the latest log entry that the page shows.
pub(crate) async fn panel(
    api: &ApiClient,
    frame: &Frame,
    case: &pb::Inspection,
    policy: &pb::Policy,
    sent: &Fields,
    entry: u64,
) -> Markup {
    let mut selection = pb::GetSelectionResponse::default();
    if frame.may("TargetingService/GetSelection") && frame.status.cluster_version >= 3 {
        let request = pb::GetSelectionRequest {
            inspection: case.number,
            ..pb::GetSelectionRequest::default()
        };
        // If this call fails, the form offers actions that do not apply, which the ledger refuses.
        if let Ok(found) = api.targeting().get_selection(request).await {
            selection = found.into_inner();
        }
    }
    let now = frame.now();
    let awaited = awaited(case, now);
    let reserved = reservation(case, now);
    let may = frame.may("InspectionService/Adjudicate") && frame.decides_at(&case.terminal);
    let waits = awaits_ruling(case);
    let actions = offered(frame, case, &selection);
    let ruled = has_ruled(frame, case);
    let sealed = awaited.is_some_and(|awaited| awaited.adjudications.is_empty());
    let taken = reserved.filter(|reserved| !frame.is_me(&reserved.by));
    // Matches the rulings that need four-eyes approval, unless the user is the second or third officer.
    let takes_two = |action: &Action| {
        let mut rules = policy.two_officers.iter();
        let by_policy = rules.any(|one| counts_as(case, one.concluded()) && action.ruling() == Some(one.ruling()));
        let by_gate = *action == Action::Release && gate::needs_two(case);
        (awaited.is_none() || ruled) && *action != Action::EmergencyRelease && (by_policy || by_gate)
    };
    let two: Vec<_> = actions.iter().copied().filter(takes_two).collect();
    let theirs = awaited.and_then(|awaited| awaited.adjudications.iter().find(|one| !frame.is_me(&one.by)));
    let concession = theirs
        .filter(|_| ruled && may && taken.is_none() && frame.status.cluster_version >= 6)
        .and_then(|theirs| actions.iter().find(|one| one.ruling() == Some(theirs.ruling())))
        .map(|action| form(frame, case, &[*action], &[], &[], sent, entry));
    let form = || form(frame, case, &actions, &two, &selection.approvals, sent, entry);
    let signed = signed(frame, case);
    let handover = match may {
        true => handover::controls(api, frame, case).await,
        false => Markup::default(),
    };
    let stands = match verdict::awaits_manifest(case) {
        true => say!("stage-awaiting-manifest"),
        false if verdict::awaits_house_bills(case) => say!("stage-awaiting-house-bills"),
        false if is_only_frozen(case) => say!("stage-frozen"),
        false if actions::is_seized(case) => stage(pb::Stage::Seized),
        false => stage(case.stage()),
    };
    let left = case.headline.as_ref().map(pb::Headline::control) == Some(pb::headline::Control::LeftUnreleased);
    let title = match awaited {
        Some(_) if ruled || !may => say!("waits-for-another-officer"),
        Some(_) if sealed => say!("your-decision-as-second"),
        Some(_) => say!("your-decision-settles-it"),
        None if !waits && left => say!("control-left-unreleased"),
        None if !waits => say!("nothing-to-decide"),
        None if examination_due(&selection) => say!("awaiting-examination"),
        None if !may => say!("waits-for-an-officer"),
        None => say!("your-decision"),
    };
    html! {
        @if may { (targeting::rejections(frame, case.number, &selection.approvals)) }
        div.panel #decide {
            header {
                h2 { (title) }
                @if let Some(reserved) = reserved.filter(|reserved| frame.is_me(&reserved.by)) {
                    span.s.m { (say!("yours-for", time = span(reserved.ends_at_ms - now))) }
                }
            }
            @if let Some(signed) = &signed { (signed) }
            (history(frame, case, &selection))
            @if may && waits { (outstanding(frame, case, &selection)) }
            @if ruled {
                p.m { (say!("not-second-on-own-case")) (change_officer(frame, case)) }
                @if taken.is_none() && sealed { details { summary { (say!("decide-otherwise")) } (form()) } }
                @if let Some(concession) = &concession { details #concede { summary { (say!("concede")) } (concession) } }
            } @else if let Some(reserved) = taken {
                p {
                    (phrase!("works-on-it", who = html! { b { (person(&reserved.by)) } }, time = span(reserved.ends_at_ms - now)))
                    (change_officer(frame, case))
                }
            } @else if waits && !may {
                p.m { (say!("role-does-not-decide")) }
            } @else if waits && signed.is_none() {
                (form())
            } @else {
                @if !waits { p.m { (say!("stands", stage = &stands)) } }
                @if may && !actions.is_empty() {
                    @let to_approve = actions.iter().any(|one| is_requested(&selection.approvals, *one));
                    details #further open[to_approve] { summary { (say!("further-actions")) } (form()) }
                }
            }
            @if (ruled || taken.is_some() || !waits) && !sent.get("reason").is_empty() { p { (say!("changes-unsent")) " " span.typed { (sent.get("reason")) } } }
            (handover)
            (crate::assets::script("/decide.js"))
        }
    }
}

fn is_requested(approvals: &[pb::PendingApproval], action: Action) -> bool {
    approvals.iter().any(|one| one.action == action.value())
}

/// Renders the confirmation after signing, with a button for the next case.
fn signed(frame: &Frame, case: &pb::Inspection) -> Option<Markup> {
    let text = match frame.parameter("signed") {
        "done" => say!("signed-done"),
        "awaits" => say!("signed-awaits"),
        "held" => say!("signed-held"),
        _ => return None,
    };
    Some(html! { p.signed role="status" { (text) } (handover::next_button(frame, case.number, true)) })
}

/// Renders a link to switch officers. Without authentication, one browser can act as several officers.
fn change_officer(frame: &Frame, case: &pb::Inspection) -> Markup {
    html! { @if frame.name.is_empty() { " " a href=(format!("/me?back=/case/{}", case.number)) { (say!("change-officer")) } } }
}

/// Renders earlier rulings and the requests that await a second officer.
fn history(frame: &Frame, case: &pb::Inspection, selection: &pb::GetSelectionResponse) -> Markup {
    html! {
        @if let Some(exercise) = &case.exercise { (revealed(exercise, !case.adjudications.is_empty())) }
        @for one in &case.adjudications { p { (decided(one)) } }
        @if let Some(awaited) = awaited(case, frame.now()) {
            @if !awaited.adjudications.is_empty() { p { (say!("two-differ")) } }
            @else if !has_ruled(frame, case) {
                p { (say!("first-has-decided", who = person(awaited.by.first().map_or("", String::as_str)))) }
                @for by in &awaited.by { (frame.same_person_notice(by)) }
            }
            @for one in &awaited.adjudications { p { (decided(one)) } }
        }
        @for request in &selection.approvals {
            @if let Some(action) = Action::of(&request.action) {
                p.pending {
                    (phrase!("approval-is-pending", who = html! { b { (person(&request.requested_by)) } }, action = action.label(), reason = reason(&request.reason)))
                    @if frame.is_me(&request.requested_by) { (change_officer(frame, case)) }
                }
                (frame.same_person_notice(&request.requested_by))
            }
        }
    }
}

/// Renders the condition that blocks a release, and a link to the examination.
fn outstanding(frame: &Frame, case: &pb::Inspection, selection: &pb::GetSelectionResponse) -> Markup {
    let due = examination_due(selection);
    let held = case.stage() == pb::Stage::Held && !case.adjudications.is_empty() && case.exercise.is_none();
    let examinable =
        due || (held && case.examination() == ExaminationResult::None && frame.status.cluster_version >= 3);
    html! {
        @if due { p.m { (say!("release-needs-examination")) } } @else if gate::has_customs_hold(case) { p.m { (say!("release-needs-lifting")) } }
        @else if gate::has(case, "agency_hold") { p.m { (say!("release-needs-agency")) } }
        @else if gate::has(case, "watchlist_hit") { p.m { (say!("release-needs-dismissal")) } }
        @else if gate::has(case, "image_review") { p.m { (say!("release-needs-reading")) } }
        @else if gate::has(case, "manifest") { p.m { (say!("release-needs-manifest")) } }
        @if examinable { p { a.btn href=(format!("/examinations/{}", case.number)) { (say!("to-the-examination")) } } }
    }
}

/// Marks the case as an exercise, and reveals the ground truth once it is decided.
fn revealed(exercise: &pb::Exercise, decided: bool) -> Markup {
    html! {
        p.exercise {
            b { (say!("exercise")) } " "
            @match exercise.threat {
                Some(true) => (say!("exercise-had", truth = &exercise.truth)),
                Some(false) => (say!("exercise-had-nothing")),
                None if decided => (say!("exercise-truth-unknown")),
                None => (say!("exercise-means"))
            }
        }
    }
}

/// Renders the decision form. `four_eyes` lists the rulings that need another officer after this user.
fn form(
    frame: &Frame,
    case: &pb::Inspection,
    actions: &[Action],
    two: &[Action],
    approvals: &[pb::PendingApproval],
    sent: &Fields,
    entry: u64,
) -> Markup {
    let values = |actions: &[Action]| actions.iter().map(|one| one.value()).collect::<Vec<_>>().join(" ");
    let overridden = gate::overridden(case);
    let sealed = awaited(case, frame.now()).is_some_and(|one| one.adjudications.is_empty()) && !has_ruled(frame, case);
    let second = actions.iter().copied().filter(|one| sealed && one.ruling().is_some());
    let second: Vec<_> = second.collect();
    let releases = values(&[Action::Release, Action::EmergencyRelease]);
    html! {
        form method="post" action=(format!("/case/{}/decision", case.number)) data-decide="" {
            (request_field())
            input type="hidden" name="facts" value=(case.facts);
            input type="hidden" name="since" value=(entry);
            // The confirmation page uses these fields to describe the effect of signing.
            input type="hidden" name="first" value=(values(two));
            input type="hidden" name="second" value=(values(&second));
            fieldset.choose {
                legend.vh { (say!("what-happens-to-it")) }
                @for one in actions {
                    label {
                        input type="radio" name="ruling" value=(one.value()) required data-key=[one.key()]
                            data-effect=(one.consequence_among(two, &second)) data-alone=(one.consequence());
                        span { (one.label()) }
                        @if is_requested(approvals, *one) { small { (say!("you-approve")) } }
                        @else if one.needs_approval() || two.contains(one) { small { (say!("two-officers")) } }
                        @if let Some(key) = one.key() { kbd aria-hidden="true" { (key) } }
                    }
                }
            }
            label {
                span { (say!("reason")) " " kbd.opt aria-hidden="true" title=(say!("reason-keys")) { "1–9" } }
                select name="code" required {
                    option value="" { (say!("choose-one")) }
                    @for one in reasons_for(case, actions) {
                        option value=(one.code) data-for=(values(one.fits)) data-remark[one.code == OTHER] selected[one.code == sent.get("code")] { (one.shown) }
                    }
                }
            }
            label {
                span data-required="false" { (say!("remarks-optional")) }
                span data-required="true" hidden { (say!("remarks-required")) }
                textarea name="reason" maxlength=(WORDS_MAX) { (sent.get("reason")) }
            }
            (frame.name_field())
            @if !two.is_empty() {
                div.s.m data-for=(values(two)) {
                    @if two.contains(&Action::Release) && gate::needs_two(case) {
                        p data-for=(Action::Release.value()) { (say!("release-takes-two")) }
                    }
                    p { (say!("takes-two")) }
                    label { input type="checkbox" name="alone" value="1"; " " (say!("emergency-means")) }
                }
            }
            @if let Some(overridden) = &overridden {
                @if two.contains(&Action::Release) || actions.contains(&Action::EmergencyRelease) {
                    p.s.m #overrides data-for=(releases) { (overridden) }
                }
            }
            button.go { (say!("check-and-sign")) }
        }
        (signature(&case.equipment_id, overridden.as_deref()))
    }
}

/// Renders the dialog shown before the form is submitted. Without JavaScript, a confirmation page replaces it.
fn signature(container: &str, overridden: Option<&str>) -> Markup {
    html! {
        dialog #sign aria-labelledby="sign-title" {
            h2 #sign-title { (say!("sign-this")) }
            dl.kv {
                dt { (say!("container")) } dd { (container) }
                dt { (say!("decision")) } dd data-of="ruling" {}
                dt { (say!("reason")) } dd data-of="code" {}
                dt data-if="reason" { (say!("in-your-words")) } dd data-if="reason" data-of="reason" {}
                dt data-if="alone" { (say!("emergency")) } dd data-if="alone" { (say!("without-second")) }
            }
            p data-of="effect" {}
            @if let Some(overridden) = overridden { p.caution data-if="overrides" { (overridden) } }
            p.s.m { (say!("signing-means")) }
            form.row method="dialog" { button value="no" { (say!("back")) } button.go value="yes" { (say!("sign")) } }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::language::in_german;

    #[test]
    fn a_reason_is_read_in_any_language_and_kept_in_one() {
        let kept = "Explained by papers or seal: Lieferschein 7: seen";
        assert_eq!(reason(kept), "Explained by documents or seal: Lieferschein 7: seen");
        let there = in_german(|| reason(kept));
        assert!(
            there.ends_with(": Lieferschein 7: seen") && !there.starts_with("Explained"),
            "{there}"
        );
        assert_eq!(in_german(|| reason("seen: all of it")), "seen: all of it");
    }
}
