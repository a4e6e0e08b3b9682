//! The banners below the top bar: cluster health, open alarms and connection loss.

use maud::{Markup, html};
use portcullis_proto::v1 as pb;

use super::{Frame, RECOVERY_PATH, STATUS_METHOD, format_sentence};
use crate::formatting::{chart_name, format_duration, index_progress, person_name};
use crate::language::{say, translate_code};

/// Renders the cluster's status banners and the most urgent unacknowledged alarm. Showing more alarms would push a case
/// off the first screen.
pub(super) fn status_banners(frame: &Frame) -> Markup {
    let status = &frame.status;
    let nodes_down = status.nodes.iter().filter(|node| !node.up).count();
    // The freeze on releases after a restore has its own banner, so its alarm is left out.
    let is_shown = |candidate: &&pb::Alarm| candidate.acknowledged.is_none() && candidate.name != "recovery:frozen";
    let unacknowledged: Vec<_> = frame.alarms.iter().filter(is_shown).collect();
    let own_node = status.nodes.iter().find(|node| node.id == status.answering_node);
    html! {
        div #trouble {
            @if frame.may_call(STATUS_METHOD) && (!status.has_quorum || status.leader.is_none()) {
                div.banner.stop role="alert" { b { (say!("nothing-is-released")) } (other_node_links(frame)) }
            } @else if nodes_down > 0 {
                div.banner role="alert" {
                    b { (say!("nodes-are-silent", count = nodes_down)) }
                    " " span.roomy { (say!("others-carry-on")) }
                    a href="/cluster" { (say!("see-which")) }
                }
            }
            @if status.frozen {
                div.banner.stop #frozen role="alert" {
                    b { (say!("recovery-banner")) }
                    " " (say!("recovery-banner-means"))
                    @if frame.has_customs_role() { a href=(RECOVERY_PATH) { (say!("recovery-link")) } }
                }
            }
            @if let Some(node) = own_node.filter(|node| !node.building_indexes.is_empty()) {
                div.banner #indexing role="status" {
                    b { (say!("indexing-banner", indexes = index_progress(&node.building_indexes))) }
                    " " span.roomy { (say!("indexing-banner-means")) }
                }
            }
            @if !status.observe_only_lanes.is_empty() {
                @let lanes = Vec::from_iter(status.observe_only_lanes.iter().map(u32::to_string));
                div.banner.practice #observe-only role="status" {
                    b { (say!("pilot-banner", count = lanes.len(), lanes = lanes.join(", "))) }
                    " " span.roomy { (say!("pilot-banner-means")) }
                    @if frame.may_call("PilotService/GetPilotProgress") { a href="/pilot" { (say!("pilot-title")) } }
                }
            }
            @if let Some(drill) = &status.drill {
                div.banner.practice role="status" {
                    b { (say!("drill-under-way", name = &drill.name, who = person_name(&drill.by))) }
                    " " (say!("drill-means"))
                }
            }
            @if let Some((alarm, more)) = unacknowledged.split_first() {
                section.alarms role="status" aria-label=(say!("alarms")) {
                    (priority_badge(alarm))
                    a.first-alarm href=(lanes_link(frame, alarm).unwrap_or_else(|| format!("/alarms#{}", alarm.name))) { b { (alarm_description(alarm)) } " " (remedy(alarm)) }
                    // `returned_at_ms` is the time at which the alarm's cause cleared.
                    @if alarm.returned_at_ms.is_none() {
                        span.m.nw.roomy { (say!("for-so-long", time = format_duration(frame.now().saturating_sub(alarm.raised_at_ms)))) }
                    }
                    @if !more.is_empty() { a.nw href="/alarms" { (say!("more-alarms", count = more.len())) } }
                }
            }
        }
    }
}

/// Renders a warning if the form submission that redirected to this page succeeded, but its note or text was not
/// stored.
pub(super) fn write_warning(frame: &Frame) -> Markup {
    let text = match pb::WriteWarning::from_str_name(frame.query_param("warning")) {
        Some(pb::WriteWarning::NoteNotStored) => say!("note-not-stored"),
        Some(pb::WriteWarning::TextWithheld) => say!("text-withheld"),
        Some(pb::WriteWarning::Unspecified) | None => return html! {},
    };
    html! { div.banner role="alert" { b { (text) } } }
}

/// Renders the hidden offline and logged-out banners, which `live.js` reveals. They are sent with the page because they
/// cannot be fetched once they are needed.
pub(super) fn connection_banners(frame: &Frame) -> Markup {
    html! {
        div.lost role="alert" {
            div.banner.stop #offline hidden {
                b { @if frame.may_call(STATUS_METHOD) { (say!("node-is-lost", node = frame.status.answering_node)) } @else { (say!("own-node-is-lost")) } }
                (other_node_links(frame))
            }
            div.banner #logged-out hidden {
                b { (say!("session-ended")) }
                a href="/login" target="_blank" { (say!("log-in")) }
            }
        }
    }
}

/// Links to the same page on the other nodes.
fn other_node_links(frame: &Frame) -> Markup {
    let nodes = frame.status.nodes.iter();
    let others: Vec<_> = nodes
        .filter(|node| node.id != frame.status.answering_node && !node.address.is_empty())
        .collect();
    html! {
        @if !others.is_empty() {
            span.nodes {
                (say!("continue-on"))
                @for node in others { " " a href=(format!("//{}{}", node.address, frame.current_url())) { (say!("node-number", node = node.id)) } }
            }
        }
    }
}

/// Splits an alarm's name into its kind and subject.
pub(crate) fn kind_and_subject(alarm: &pb::Alarm) -> (&str, &str) {
    alarm.name.split_once(':').unwrap_or((&alarm.name, ""))
}

/// Returns the place on the lanes page where an open alarm is dealt with, if it has one and the user may go there.
pub(crate) fn lanes_link(frame: &Frame, alarm: &pb::Alarm) -> Option<String> {
    match kind_and_subject(alarm) {
        _ if alarm.returned_at_ms.is_some() || !frame.may_call("LaneService/ListLanes") => None,
        ("outlook", _) => Some("/lanes".to_owned()),
        ("unable", lane) => Some(format!("/lanes#lane-{lane}")),
        _ => None,
    }
}

fn priority_level(alarm: &pb::Alarm) -> u8 {
    match kind_and_subject(alarm).0 {
        "exit" | "late" | "radiation" | "transit" | "collector" | "scan" | "undelivered" | "recovery" | "split" => 1,
        "drift" | "storage" => 3,
        _ => 2,
    }
}

/// Sorts alarms by urgency, with cleared alarms last.
pub(super) fn sort_by_urgency(alarms: &mut [pb::Alarm]) {
    alarms.sort_by_key(|alarm| {
        (
            alarm.returned_at_ms.is_some(),
            alarm.acknowledged.is_some(),
            priority_level(alarm),
            alarm.raised_at_ms,
        )
    });
}

/// Renders an alarm's priority as a shape, number and colour, or a tick once it has cleared.
pub(crate) fn priority_badge(alarm: &pb::Alarm) -> Markup {
    html! {
        @if alarm.returned_at_ms.is_some() { span.pri.over aria-hidden="true" { "✓" } }
        @else { span class=(format!("pri p{}", priority_level(alarm))) { (priority_level(alarm)) } }
    }
}

/// Describes an alarm, using a translation if there is one and the alarm's own detail otherwise.
pub(crate) fn alarm_description(alarm: &pb::Alarm) -> String {
    let (kind, subject) = kind_and_subject(alarm);
    let subject = match kind {
        "drift" => &chart_name(subject),
        _ => subject,
    };
    // Show only the latest cause. The alarms page also lists earlier causes.
    let translated = crate::detail::translate_latest_cause(alarm).map(|text| format_sentence(&text));
    let cause = translated
        .or_else(|| translate_code("alarm", kind, subject))
        .unwrap_or_else(|| format_sentence(&crate::detail::latest_cause(alarm)));
    match (alarm.returned_at_ms, kind) {
        (None, _) => cause,
        (Some(_), "node") => say!("node-recovered", node = subject),
        (Some(_), _) => say!("alarm-is-resolved", cause = cause),
    }
}

/// Returns the recommended response to an alarm.
pub(crate) fn remedy(alarm: &pb::Alarm) -> String {
    match kind_and_subject(alarm).0 {
        _ if alarm.returned_at_ms.is_some() => say!("remedy-recovered"),
        "radiation" => say!("remedy-radiation"),
        "exit" => say!("remedy-exit"),
        "late" => say!("remedy-late"),
        "manifest" => say!("remedy-manifest"),
        "storage" => say!("remedy-storage"),
        "transit" => say!("remedy-transit"),
        "collector" => say!("remedy-collector"),
        "scan" => say!("remedy-scan"),
        "image-review" => say!("remedy-image-review", about = kind_and_subject(alarm).1),
        "scanner" => say!("remedy-scanner"),
        "record" => say!("remedy-record"),
        "recovery" => say!("remedy-recovery"),
        "refused" => say!("remedy-refused"),
        "undelivered" => say!("remedy-undelivered"),
        "selection" => say!("remedy-selection"),
        "drift" => say!("remedy-drift"),
        "node" => say!("remedy-node"),
        "clock" => say!("remedy-clock"),
        "disk" => say!("remedy-disk"),
        "store" => say!("remedy-store"),
        "lane" => say!("remedy-lane"),
        "outlook" => say!("remedy-outlook"),
        "unable" => say!("remedy-unable"),
        "alone" => say!("remedy-alone"),
        "lost" | "lost-personal" => say!("remedy-lost"),
        "archive" => say!("remedy-archive"),
        "backup" if alarm.name.starts_with("backup:erasure:") => say!("remedy-backup-erasure"),
        "backup" if alarm.name.starts_with("backup:key:") => say!("remedy-backup-key"),
        "backup" if alarm.name.starts_with("backup:device:") => say!("remedy-backup-device"),
        "backup" if alarm.name.starts_with("backup:node:") => say!("remedy-backup-node"),
        "backup" => say!("remedy-backup"),
        "security" => say!("remedy-security"),
        "account" => say!("remedy-account"),
        "list" => say!("remedy-list"),
        "partner" => say!("remedy-partner"),
        "webhook" => say!("remedy-webhook"),
        "mail" => say!("remedy-mail"),
        "witness" => say!("remedy-witness"),
        "certificate" => say!("remedy-certificate"),
        "split" => say!("remedy-split"),
        "revocation" => say!("remedy-revocation"),
        "settings" => say!("remedy-settings"),
        "algorithm" => say!("remedy-algorithm"),
        "rollout" | "observe" => say!("remedy-second-person"),
        "draw" => say!("remedy-draw"),
        "fairness" => say!("remedy-fairness"),
        _ => String::new(),
    }
}

#[cfg(test)]
mod reference;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn observe_only_banner_is_shown_to_all_users() {
        let mut frame = Frame::for_test("person/ida", &[]);
        assert!(!status_banners(&frame).into_string().contains("observe-only"));
        frame.status.observe_only_lanes = vec![9001];
        let rendered = status_banners(&frame).into_string();
        assert!(
            rendered.contains("Lane 9001 is observe-only.") && !rendered.contains("/pilot"),
            "{rendered}"
        );
    }

    #[test]
    fn open_planning_alarms_lead_to_the_lanes_page() {
        let mut frame = Frame::for_test("person/olga", &["LaneService/ListLanes"]);
        for (name, returned_at_ms, address) in [
            ("outlook:T1", None, "/lanes"),
            ("unable:3", None, "/lanes#lane-3"),
            ("unable:3", Some(5), "/alarms#unable:3"),
        ] {
            frame.alarms = vec![pb::Alarm {
                name: name.to_owned(),
                returned_at_ms,
                ..pb::Alarm::default()
            }];
            let rendered = status_banners(&frame).into_string();
            assert!(rendered.contains(&format!("href=\"{address}\"")), "{rendered}");
        }
    }

    #[test]
    fn cleared_alarms_are_labelled_and_sorted_last() {
        let alarm = |name: &str, returned_at_ms| pb::Alarm {
            name: name.to_owned(),
            detail: "cause".to_owned(),
            returned_at_ms,
            ..pb::Alarm::default()
        };
        let mut frame = Frame::for_test("person/ana", &[]);
        frame.status.has_quorum = true;
        frame.alarms = vec![
            alarm("node:1", Some(5)),
            alarm("disk:2", None),
            alarm("radiation:A1", None),
        ];
        sort_by_urgency(&mut frame.alarms);
        let names: Vec<_> = frame.alarms.iter().map(|item| item.name.as_str()).collect();
        assert_eq!(names, ["radiation:A1", "disk:2", "node:1"]);
        assert!(status_banners(&frame).into_string().contains("2 more"));
        assert_eq!(alarm_description(&frame.alarms[2]), "Node 1 has recovered.");
        assert_eq!(alarm_description(&alarm("disk:2", Some(5))), "Resolved: Cause.");
        for (name, priority) in [
            ("late:A1", 1),
            ("transit:A1", 1),
            ("collector:A1", 1),
            ("selection:stalled", 2),
            ("manifest:A1", 2),
            ("storage:A1", 3),
        ] {
            let alarm = alarm(name, None);
            assert!(
                priority_level(&alarm) == priority && !remedy(&alarm).is_empty(),
                "{name}"
            );
        }
    }
}
