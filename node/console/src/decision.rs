//! What an officer may decide about a case, and the signature under it.

use axum::extract::{Form, Path};
use axum::response::{IntoResponse, Redirect, Response};
use maud::{Markup, html};
use portcullis_proto::v1 as pb;

use crate::asking::Asking;
use crate::form::Fields;
use crate::frame::{Frame, View, refused, request_field};
use crate::language::{phrase, say};
use crate::selection::counts_as;
use crate::words::{capital, person, ruling, span, stage};

/// The longest reason in words, as the contract has it with the chosen one.
const WORDS_MAX: usize = 440;

/// What officers choose from: as it stands in the log, and as they read it. The words are theirs.
fn reasons() -> [(&'static str, String); 6] {
    [
        ("Explained by the declared goods", say!("reason-goods")),
        ("Explained by papers or seal", say!("reason-papers")),
        ("Detector gave a false alarm", say!("reason-false-alarm")),
        ("Suspicion not cleared", say!("reason-not-cleared")),
        ("Prohibited goods found", say!("reason-found")),
        ("Other, see text", say!("reason-other")),
    ]
}

/// A reason as it stands in the log, with the chosen part in the reader's language.
fn reason(text: &str) -> String {
    let (chosen, words) = text.split_once(": ").unwrap_or(("", text));
    match reasons().into_iter().find(|(known, _)| *known == chosen) {
        Some((_, chosen)) => format!("{chosen}: {words}"),
        None => text.to_owned(),
    }
}

/// What a person has decided.
pub(crate) fn decided(one: &pb::Adjudication) -> Markup {
    let who = html! { b { (person(&one.by)) } };
    phrase!(
        "decided-to",
        who = who,
        ruling = ruling(one.ruling()),
        reason = reason(&one.reason)
    )
}

/// What the officer may decide, or why there is nothing to decide.
pub(crate) fn panel(frame: &Frame, case: &pb::Inspection, policy: &pb::Policy) -> Markup {
    let now = frame.now();
    let awaited = case.awaited.as_ref().filter(|one| one.ends_at_ms > now);
    let reserved = case.reservation.as_ref().filter(|one| one.ends_at_ms > now);
    let mine = |by: &str| !frame.name.is_empty() && by == frame.name;
    let choices: &[(pb::Ruling, &str)] = match case.stage() {
        pb::Stage::UnderReview => &[(pb::Ruling::Release, "r"), (pb::Ruling::Hold, "h")],
        pb::Stage::Held => &[(pb::Ruling::Release, "r"), (pb::Ruling::Seize, "s")],
        pb::Stage::Released => &[(pb::Ruling::Hold, "h")],
        _ => &[],
    };
    // What needs a second officer, unless one has decided already.
    let mut two = policy.two_officers.clone();
    two.retain(|one| counts_as(case, one.concluded()) && choices.iter().any(|(ruling, _)| *ruling == one.ruling()));
    let mut two: Vec<_> = two.iter().map(|one| ruling(one.ruling())).collect();
    two.dedup();
    let has_decided = awaited.is_some_and(|awaited| awaited.by.iter().any(|by| mine(by)));
    let may = frame.may("InspectionService/Adjudicate");
    let taken = reserved.filter(|reserved| !frame.name.is_empty() && !mine(&reserved.by));
    let title = match awaited {
        Some(_) if has_decided || !may => say!("waits-for-another-officer"),
        Some(awaited) if awaited.adjudications.is_empty() => say!("your-decision-as-second"),
        Some(_) => say!("your-decision-settles-it"),
        None if choices.is_empty() => say!("nothing-to-decide"),
        None if !may => say!("waits-for-an-officer"),
        None => say!("your-decision"),
    };
    html! {
        div.panel #decide {
            header {
                h2 { (title) }
                @if let Some(reserved) = reserved.filter(|reserved| mine(&reserved.by)) {
                    span.s.m { (say!("yours-for", time = span(reserved.ends_at_ms - now))) }
                }
            }
            @if let Some(exercise) = &case.exercise { (revealed(exercise, !case.adjudications.is_empty())) }
            @for one in &case.adjudications { p { (decided(one)) } }
            @if let Some(awaited) = awaited {
                @if awaited.adjudications.is_empty() && !has_decided {
                    p { (say!("first-has-decided", who = person(awaited.by.first().map_or("", String::as_str)))) }
                }
                @if !awaited.adjudications.is_empty() { p { (say!("two-differ")) } }
                @for one in &awaited.adjudications { p { (decided(one)) } }
            }
            @if has_decided {
                p.m { (say!("not-second-on-own-case")) }
                @if taken.is_none() && awaited.is_some_and(|awaited| awaited.adjudications.is_empty()) {
                    details {
                        summary { (say!("decide-otherwise")) }
                        (form(frame, case, choices, &two))
                    }
                }
            } @else if let Some(reserved) = taken {
                p { (phrase!("works-on-it", who = html! { b { (person(&reserved.by)) } }, time = span(reserved.ends_at_ms - now))) }
            } @else if !choices.is_empty() && !may {
                p.m { (say!("role-does-not-decide")) }
            } @else if !choices.is_empty() {
                (form(frame, case, choices, if awaited.is_none() { &two } else { &[] }))
            } @else {
                p.m { (say!("stands", stage = stage(case.stage()))) }
            }
        }
    }
}

/// That it is an exercise, and what is in it once somebody has decided.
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

/// `two` are the choices that need another officer after this one.
fn form(frame: &Frame, case: &pb::Inspection, choices: &[(pb::Ruling, &str)], two: &[String]) -> Markup {
    html! {
        form method="post" action=(format!("/case/{}/decision", case.number)) data-decide="" {
            (request_field())
            input type="hidden" name="facts" value=(case.facts);
            @if frame.name.is_empty() {
                label { span { (say!("your-name")) } input name="officer" autocomplete="username" maxlength="64" required; }
            }
            fieldset.choose.gap {
                legend.vh { (say!("what-happens-to-it")) }
                @for (one, key) in choices {
                    label { input type="radio" name="ruling" value=(*one as i32) required data-key=(key); span { (capital(&ruling(*one))) } kbd { (key) } }
                }
            }
            label.gap {
                span { (say!("reason")) }
                select name="code" required { option value="" { (say!("choose-one")) } @for (code, shown) in reasons() { option value=(code) { (shown) } } }
            }
            label.gap { span { (say!("in-your-words")) } textarea name="reason" maxlength=(WORDS_MAX) required {} }
            @if !two.is_empty() {
                label.gap.s.m { input type="checkbox" name="alone" value="1"; " " (say!("emergency-means")) }
            }
            button.go.gap { (say!("check-and-sign")) }
            @if !two.is_empty() { p.s.m.gap { (say!("takes-two", rulings = two.join(", "))) } }
        }
        (signature(&case.equipment_id))
    }
}

/// What a script shows before it sends the form. Without one there is a page in between.
fn signature(container: &str) -> Markup {
    html! {
        dialog #sign aria-labelledby="sign-title" {
            h2 #sign-title { (say!("sign-this")) }
            dl.kv {
                dt { (say!("container")) } dd { (container) }
                dt { (say!("decision")) } dd data-of="ruling" {}
                dt { (say!("reason")) } dd data-of="code" {}
                dt { (say!("text")) } dd data-of="reason" {}
                dt data-if="alone" { (say!("emergency")) } dd data-if="alone" { (say!("without-second")) }
            }
            p.s.m { (say!("signing-means")) }
            form.row method="dialog" { button value="no" { (say!("back")) } button.go value="yes" { (say!("sign")) } }
        }
    }
}

/// What the form says, read.
struct Decision {
    ruling: pb::Ruling,
    reason: String,
    facts: u64,
    alone: bool,
}

impl Decision {
    fn of(sent: &Fields) -> Self {
        let ruling = sent
            .get("ruling")
            .parse()
            .ok()
            .and_then(|number: i32| pb::Ruling::try_from(number).ok());
        let (code, words) = (sent.get("code"), sent.get("reason"));
        Self {
            ruling: ruling.unwrap_or_default(),
            reason: if code.is_empty() {
                words.to_owned()
            } else {
                format!("{code}: {words}")
            },
            facts: sent.get("facts").parse().unwrap_or(0),
            alone: !sent.get("alone").is_empty(),
        }
    }
}

/// Shows what is about to be signed, and signs it when that was seen.
pub(crate) async fn decide(
    asking: Asking,
    frame: Frame,
    Path(inspection): Path<u64>,
    Form(sent): Form<Vec<(String, String)>>,
) -> Response {
    let sent = Fields(sent);
    let decision = Decision::of(&sent);
    let back = format!("/case/{inspection}");
    if sent.get("signed").is_empty() {
        let content = summary(&back, &decision, &sent);
        return frame.page(View::Queue, &say!("sign"), "", &content);
    }
    let request = pb::AdjudicateRequest {
        context: frame.context(sent.get("request"), sent.get("officer")),
        inspection,
        ruling: decision.ruling.into(),
        reason: decision.reason,
        facts: decision.facts,
        alone: decision.alone,
    };
    match asking.inspections().adjudicate(request).await {
        Ok(_) => Redirect::to(&back).into_response(),
        Err(status) => refused(&status, &back),
    }
}

fn summary(back: &str, decision: &Decision, sent: &Fields) -> Markup {
    html! {
        div.alone {
            h1 { (say!("sign-this")) }
            dl.kv {
                dt { (say!("decision")) } dd { (ruling(decision.ruling)) @if decision.alone { ", " (say!("without-second")) } }
                dt { (say!("reason")) } dd { (reason(&decision.reason)) }
            }
            p.s.m.gap { (say!("signing-means")) }
            form.gap method="post" {
                @for (name, value) in &sent.0 { input type="hidden" name=(name) value=(value); }
                input type="hidden" name="signed" value="1";
                button.go { (say!("sign")) }
            }
            p.gap { a href=(back) { (say!("back")) } }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::language::in_german;

    #[test]
    fn what_people_type_stays_text() {
        let sent = [
            ("ruling", "1"),
            ("code", "Other, see text"),
            ("reason", "<script>alert(1)</script>"),
        ];
        let sent = Fields(sent.map(|(name, value)| (name.to_owned(), value.to_owned())).to_vec());
        let shown = summary("/case/1", &Decision::of(&sent), &sent).into_string();
        assert!(
            !shown.contains("<script>") && shown.contains("&lt;script&gt;"),
            "{shown}"
        );
    }

    #[test]
    fn a_reason_is_read_in_any_language_and_kept_in_one() {
        let kept = "Explained by papers or seal: Lieferschein 7: seen";
        assert_eq!(reason(kept), kept);
        let there = in_german(|| reason(kept));
        assert!(
            there.ends_with(": Lieferschein 7: seen") && !there.starts_with("Explained"),
            "{there}"
        );
        assert_eq!(in_german(|| reason("seen: all of it")), "seen: all of it");
    }
}
