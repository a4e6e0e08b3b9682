//! The navigation bar, with views ordered by relevance to the user's roles.

use maud::{Markup, html};

use crate::language::say;

/// The maximum number of views shown directly in the bar on a desktop. The rest go into the overflow menu.
const MAX_DESKTOP_VIEWS: usize = 7;
/// The maximum number of views shown directly in the bar on a phone.
const MAX_PHONE_VIEWS: usize = 3;

/// A top-level section of the console.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum View {
    Today,
    Queue,
    Reading,
    Examinations,
    Targeting,
    Vessels,
    People,
    Uploads,
    Lanes,
    Alarms,
    Policies,
    Rollout,
    Equipment,
    Pilot,
    Reports,
    Cluster,
    Log,
    Gate,
    Search,
    /// A page without a navigation entry.
    Other,
}

/// `(view, path, read method, work method)`, where both methods are API methods. Users who may call the read method can
/// open the view. Users who may also call the work method do their daily work there, so the view comes first in their
/// bar.
type Entry = (View, &'static str, &'static str, &'static str);

#[rustfmt::skip]
const VIEWS: [Entry; 18] = [
    (View::Today, "/today", "TargetingService/GetSelectionStatus", "CaseworkService/ReassignInspection"),
    (View::Queue, "/queue", "InspectionService/ListCases", "InspectionService/Adjudicate"),
    (View::Reading, "/reading", "ReadingRoomService/GetReadingRoom", "ReadingRoomService/EndDuty"),
    (View::Examinations, "/examinations", "ExaminationService/GetExamination", "ExaminationService/RecordExamination"),
    (View::Targeting, "/targeting", "TargetingService/ListHolds", "TargetingService/TestRule"),
    (View::Lanes, "/lanes", "LaneService/ListLanes", "LaneService/ListLanes"),
    (View::Alarms, "/alarms", "AlarmService/ListAlarms", "AlarmService/AcknowledgeAlarm"),
    (View::Reports, "/reports", "ReportService/GetReport", "TargetingService/TestRule"),
    (View::Uploads, "/uploads", "UploadService/PreviewDocument", "UploadService/PreviewDocument"),
    (View::Vessels, "/vessels", "VisitService/ListVesselCalls", "TargetingService/PlaceHold"),
    (View::People, "/people", "UserService/ListUsers", "UserService/InviteUser"),
    (View::Pilot, "/pilot", "PilotService/GetPilotProgress", "CaseworkService/ReassignInspection"),
    (View::Policies, "/policies", "PolicyService/ListPolicies", "PolicyService/ActivatePolicy"),
    (View::Rollout, "/rollout", "RolloutService/GetRollout", "PolicyService/ActivatePolicy"),
    (View::Equipment, "/equipment", "JobService/ListJobs", "JobService/RequestBackup"),
    (View::Cluster, "/cluster", "ClusterService/GetStatus", "ClusterService/DrainNode"),
    (View::Log, "/log", "LogService/GetEntry", "AccessService/ListLooks"),
    (View::Gate, "/gate", "TerminalService/GetInstruction", "TerminalService/ReportExit"),
];

/// Returns the views that the user may open, with those for their daily work first.
fn permitted_views(methods: &[String]) -> Vec<Entry> {
    let may_call = |method: &str| methods.iter().any(|permitted| permitted == method);
    let mut views: Vec<_> = VIEWS
        .into_iter()
        .filter(|(_, _, read_method, _)| may_call(read_method))
        .filter(|(view, .., work_method)| *view != View::Gate || may_call(work_method))
        .collect();
    views.sort_by_key(|(.., work_method)| !may_call(work_method));
    views
}

/// Returns the path of the user's start page.
pub(super) fn home_path(methods: &[String]) -> &'static str {
    permitted_views(methods)
        .first()
        .map_or("/lanes", |(_, address, ..)| address)
}

fn name(view: View) -> String {
    match view {
        View::Today => say!("today"),
        View::Queue => say!("queue"),
        View::Reading => say!("view-reading"),
        View::Examinations => say!("view-examinations"),
        View::Targeting => say!("view-targeting"),
        View::Vessels => say!("view-vessels"),
        View::People => say!("people-title"),
        View::Uploads => say!("upload-title"),
        View::Lanes => say!("lanes"),
        View::Alarms => say!("alarms"),
        View::Policies => say!("policies"),
        View::Rollout => say!("view-rollout"),
        View::Equipment => say!("view-equipment"),
        View::Pilot => say!("pilot-title"),
        View::Reports => say!("view-reports"),
        View::Cluster => say!("cluster"),
        View::Gate => say!("gatehouse-title"),
        View::Log => say!("log"),
        View::Search | View::Other => String::new(),
    }
}

/// Returns how many of the leading names fit into the bar of a 1280 px window.
fn visible_count(names: impl Iterator<Item = String>) -> usize {
    const AVAILABLE_PX: usize = 500;
    const PADDING_PX: usize = 18;
    const LETTER_PX: usize = 7;
    let right_edges = names.scan(0_usize, |right_edge, name| {
        *right_edge += PADDING_PX + LETTER_PX * name.chars().count();
        Some(*right_edge)
    });
    right_edges
        .take_while(|right_edge| *right_edge <= AVAILABLE_PX)
        .count()
        .clamp(MAX_PHONE_VIEWS, MAX_DESKTOP_VIEWS)
}

/// Renders the bar. `badge` renders the count shown after a view's name.
pub(super) fn bar(methods: &[String], current: View, badge: impl Fn(View) -> Markup) -> Markup {
    let views = permitted_views(methods);
    let count_in_bar = visible_count(views.iter().map(|(view, ..)| name(*view)));
    let aria_current = |view: View| (view == current).then_some("page");
    let current_index = views.iter().position(|(view, ..)| *view == current).unwrap_or(0);
    html! {
        nav aria-label=(say!("views")) {
            @for (index, (view, address, ..)) in views.iter().enumerate().take(count_in_bar) {
                a.roomy[index >= MAX_PHONE_VIEWS] href=(address) aria-current=[aria_current(*view)] { (name(*view)) (badge(*view)) }
            }
            @if views.len() > MAX_PHONE_VIEWS {
                details.menu.narrow[views.len() <= count_in_bar]
                    .current[current_index >= count_in_bar]
                    .current-narrow[current_index >= MAX_PHONE_VIEWS] {
                    summary { (say!("more-views")) }
                    div {
                        @for (index, (view, address, ..)) in views.iter().enumerate().skip(MAX_PHONE_VIEWS) {
                            a.narrow[index < count_in_bar] href=(address) aria-current=[aria_current(*view)] {
                                (name(*view))
                            }
                        }
                    }
                }
            }
        }
    }
}

/// The search box, with the text that was searched for.
pub(super) fn search_box(text: &str) -> Markup {
    html! {
        form.seek role="search" method="get" action="/search" aria-label=(say!("seek")) {
            input type="search" name="q" value=(text) maxlength="200" aria-label=(say!("seek")) placeholder=(say!("seek-what")) enterkeyhint="search";
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn long_names_move_views_into_the_menu() {
        let count_in_bar = |name: &str| visible_count(std::iter::repeat_n(name.to_owned(), 17));
        assert_eq!(
            (count_in_bar("Fälle"), count_in_bar("Risikoauswahl")),
            (MAX_DESKTOP_VIEWS, 4)
        );
    }

    #[test]
    fn views_and_start_page_follow_permissions() {
        let methods_with = |more: &[&str]| -> Vec<String> {
            let reads = [
                "InspectionService/ListCases",
                "LaneService/ListLanes",
                "ClusterService/GetStatus",
            ];
            reads.iter().chain(more).map(ToString::to_string).collect()
        };
        assert_eq!(home_path(&methods_with(&["InspectionService/Adjudicate"])), "/queue");
        let operator = permitted_views(&methods_with(&["ClusterService/DrainNode"]));
        let views: Vec<_> = operator.iter().map(|(view, ..)| *view).collect();
        assert_eq!(views, [View::Lanes, View::Cluster, View::Queue]);
        assert_eq!(home_path(&["ClusterService/GetStatus".to_owned()]), "/cluster");
        assert_eq!(home_path(&["TargetingService/ListHolds".to_owned()]), "/targeting");
    }
}
