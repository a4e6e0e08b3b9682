//! The navigation: a bar of sections, and tabs for the views of the current section. It lists only the views that the
//! user may open and the installation uses, with the user's daily work first.

use maud::{Markup, html};

use super::Frame;
use crate::language::say;

/// A page with an entry in the navigation. Its detail pages belong to the same view.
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
    Equipment,
    Pilot,
    Reports,
    Cluster,
    Log,
    Gate,
    FirstSteps,
    Search,
    /// A page without a navigation entry.
    Other,
}

/// An entry of the bar.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Section {
    Overview,
    Cases,
    Cargo,
    Office,
    /// A view that shares its entry with no other.
    Single(View),
}

impl View {
    fn section(self) -> Section {
        match self {
            Self::Today | Self::Reports | Self::Pilot => Section::Overview,
            Self::Queue | Self::Examinations => Section::Cases,
            Self::Uploads | Self::Vessels | Self::Gate => Section::Cargo,
            Self::People | Self::Equipment | Self::Policies | Self::Cluster | Self::Log | Self::FirstSteps => {
                Section::Office
            }
            Self::Reading | Self::Targeting | Self::Lanes | Self::Alarms | Self::Search | Self::Other => {
                Section::Single(self)
            }
        }
    }

    fn is_in_use(self, frame: &Frame) -> bool {
        match self {
            Self::Lanes => frame.has_several_lanes(),
            Self::Cluster => frame.status.nodes.len() > 1,
            _ => true,
        }
    }
}

/// `(view, path, read method, work method)`, where both methods are API methods. Users who may call the read method can
/// open the view. Users who may also call the work method do their daily work there, so its section comes first in
/// their bar.
type Entry = (View, &'static str, &'static str, &'static str);

#[rustfmt::skip]
const VIEWS: [Entry; 18] = [
    (View::Today, "/today", "TargetingService/GetSelectionStatus", "CaseworkService/ReassignInspection"),
    (View::Queue, "/queue", "InspectionService/ListCases", "InspectionService/Adjudicate"),
    (View::Reading, "/reading", "ReadingRoomService/GetReadingRoom", "ReadingRoomService/EndDuty"),
    (View::Examinations, "/examinations", "ExaminationService/GetExamination", "ExaminationService/RecordExamination"),
    (View::Targeting, "/targeting", "TargetingService/ListHolds", "UploadService/OrderScans"),
    (View::Uploads, "/uploads", "UploadService/PreviewDocument", "UploadService/PreviewDocument"),
    (View::Lanes, "/lanes", "LaneService/ListLanes", "LaneService/ListLanes"),
    (View::Alarms, "/alarms", "AlarmService/ListAlarms", "AlarmService/AcknowledgeAlarm"),
    (View::Reports, "/reports", "ReportService/GetReport", "TargetingService/TestRule"),
    (View::Vessels, "/vessels", "VisitService/ListVesselCalls", "TargetingService/PlaceHold"),
    (View::People, "/people", "UserService/ListUsers", "UserService/InviteUser"),
    (View::Pilot, "/pilot", "PilotService/GetPilotProgress", "CaseworkService/ReassignInspection"),
    (View::Equipment, "/equipment", "JobService/ListJobs", "JobService/RequestBackup"),
    (View::Policies, "/policies", "PolicyService/ListPolicies", "PolicyService/ActivatePolicy"),
    (View::Cluster, "/cluster", "ClusterService/GetStatus", "ClusterService/DrainNode"),
    (View::Log, "/log", "LogService/GetEntry", "AccessService/ListLooks"),
    (View::Gate, "/gate", "TerminalService/GetInstruction", "TerminalService/ReportExit"),
    (View::FirstSteps, "/first-steps", "AccessService/GrantRole", "AccessService/GrantRole"),
];

fn permitted_views(frame: &Frame) -> Vec<Entry> {
    VIEWS
        .into_iter()
        .filter(|(_, _, read_method, _)| frame.may_call(read_method))
        .filter(|(view, .., work_method)| *view != View::Gate || frame.may_call(work_method))
        .collect()
}

/// Returns the permitted views of `section` that the installation uses.
fn views_in(frame: &Frame, section: Section) -> Vec<Entry> {
    let mut views = permitted_views(frame);
    views.retain(|(view, ..)| view.section() == section && view.is_in_use(frame));
    views
}

/// Returns the user's sections, with those for their daily work first.
fn sections(frame: &Frame) -> Vec<Section> {
    let mut views = permitted_views(frame);
    views.sort_by_key(|(.., work_method)| !frame.may_call(work_method));
    let mut sections = Vec::new();
    for (view, ..) in views {
        if view.is_in_use(frame) && !sections.contains(&view.section()) {
            sections.push(view.section());
        }
    }
    sections
}

/// Returns the path of the user's start page.
pub(crate) fn home_path(frame: &Frame) -> &'static str {
    permitted_views(frame)
        .into_iter()
        .min_by_key(|(view, .., work_method)| (!view.is_in_use(frame), !frame.may_call(work_method)))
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
        View::Equipment => say!("view-equipment"),
        View::Pilot => say!("pilot-title"),
        View::Reports => say!("view-reports"),
        View::Cluster => say!("cluster"),
        View::Gate => say!("gatehouse-title"),
        View::Log => say!("log"),
        View::FirstSteps => say!("first-steps-title"),
        View::Search | View::Other => String::new(),
    }
}

/// Returns a section's name, or the name of its view if the user has only one there.
fn section_name(section: Section, views: &[Entry]) -> String {
    match (section, views) {
        (_, [(view, ..)]) => name(*view),
        (Section::Single(view), _) => name(view),
        (Section::Overview, _) => say!("section-overview"),
        (Section::Cases, _) => say!("section-cases"),
        (Section::Cargo, _) => say!("section-cargo"),
        (Section::Office, _) => say!("section-office"),
    }
}

/// Renders the bar. A narrow window shows only the current section, and a menu with all sections and `user_links`.
pub(super) fn bar(frame: &Frame, current: View, user_links: &Markup) -> Markup {
    let sections = sections(frame);
    // Badges have ids for live updates, so the menu cannot repeat them.
    let link = |section: Section, has_badges: bool| {
        let views = views_in(frame, section);
        let address = views.first().map_or("/", |(_, address, ..)| *address);
        html! {
            a href=(address) aria-current=[(section == current.section()).then_some("true")] {
                (section_name(section, &views))
                @if has_badges { @for (view, ..) in &views { (frame.badge(*view)) } }
            }
        }
    };
    html! {
        nav aria-label=(say!("views")) {
            @for section in &sections { (link(*section, true)) }
            details.menu {
                summary { (say!("more-views")) }
                div {
                    @for section in &sections { (link(*section, false)) }
                    (user_links)
                }
            }
        }
    }
}

/// Renders the tabs of the current section, if it has several views.
pub(super) fn tabs(frame: &Frame, current: View) -> Markup {
    let section = current.section();
    let views = views_in(frame, section);
    // A case and an examination need the whole first screen.
    let is_case = section == Section::Cases && views.iter().all(|(_, address, ..)| *address != frame.path);
    html! {
        @if views.len() > 1 && !is_case {
            nav.section-tabs aria-label=(section_name(section, &views)) {
                @for (view, address, ..) in &views {
                    a href=(address) aria-current=[(*view == current).then_some("page")] { (name(*view)) }
                }
            }
        }
    }
}

/// Renders the footer's links to the permitted views that the installation does not use.
pub(super) fn unused_views(frame: &Frame) -> Markup {
    html! {
        @for (view, address, ..) in permitted_views(frame) {
            @if !view.is_in_use(frame) { a href=(address) { (name(view)) } }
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
    use portcullis_proto::v1 as pb;

    use super::*;

    fn frame_with(methods: &[&str], lanes: u32, nodes: usize) -> Frame {
        let placement = |lane| pb::ActorPlacement {
            key: Some(pb::ActorKey {
                key: Some(pb::actor_key::Key::Lane(lane)),
            }),
            ..Default::default()
        };
        let mut frame = Frame::for_test("person/ana", methods);
        frame.status.placements = (1..=lanes).map(placement).collect();
        frame.status.nodes = vec![pb::Node::default(); nodes];
        frame
    }

    fn all_methods() -> Vec<&'static str> {
        VIEWS.into_iter().flat_map(|(_, _, read, work)| [read, work]).collect()
    }

    #[test]
    fn one_scanner_gives_at_most_seven_sections_and_more_lanes_add_one() {
        for (lanes, nodes, count) in [(1, 1, 7), (1, 3, 7), (2, 3, 8)] {
            let frame = frame_with(&all_methods(), lanes, nodes);
            assert_eq!(sections(&frame).len(), count);
            let office = tabs(&frame, View::People).into_string();
            assert_eq!(office.contains("/cluster"), nodes > 1, "{office}");
        }
    }

    #[test]
    fn every_permitted_view_is_linked_from_the_bar_its_tabs_or_the_footer() {
        for (lanes, nodes) in [(1, 1), (2, 3)] {
            let mut frame = frame_with(&all_methods(), lanes, nodes);
            let mut links = bar(&frame, View::Other, &html! {}).into_string() + &unused_views(&frame).into_string();
            for section in sections(&frame) {
                let (view, address, ..) = views_in(&frame, section)[0];
                frame.path = address.to_owned();
                links.push_str(&tabs(&frame, view).into_string());
            }
            for (_, address, ..) in VIEWS {
                assert!(links.contains(&format!("href=\"{address}\"")), "{address}");
            }
        }
    }

    #[test]
    fn a_case_has_no_tabs() {
        let mut frame = frame_with(&all_methods(), 1, 1);
        frame.path = "/case/7".to_owned();
        assert_eq!(tabs(&frame, View::Queue).into_string(), "");
    }

    #[test]
    fn each_job_starts_on_its_own_work() {
        let home = |work: &[&str], lanes: u32| {
            let mut methods = vec![
                "InspectionService/ListCases",
                "LaneService/ListLanes",
                "ClusterService/GetStatus",
            ];
            methods.extend_from_slice(work);
            home_path(&frame_with(&methods, lanes, 1))
        };
        assert_eq!(home(&["InspectionService/Adjudicate"], 2), "/queue");
        assert_eq!(home(&["UploadService/PreviewDocument"], 2), "/uploads");
        let administrator = ["UserService/ListUsers", "UserService/InviteUser"];
        assert_eq!(
            [home(&administrator, 1), home(&administrator, 2)],
            ["/people", "/lanes"]
        );
        assert_eq!(home_path(&frame_with(&["ClusterService/GetStatus"], 1, 1)), "/cluster");
        assert_eq!(
            home_path(&frame_with(&["TargetingService/ListHolds"], 1, 1)),
            "/targeting"
        );
    }
}
