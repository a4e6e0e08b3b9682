//! Step-by-step help for daily tasks. It is built into the binary because an office may have no internet access.

use axum::response::Response;
use maud::{Markup, html};

use crate::frame::{Frame, View};
use crate::language::{phrase, say};

/// Where the Debian package installs the manual.
const MANUAL_DIR: &str = "/usr/share/doc/portcullis/docs";

pub(crate) async fn page(frame: Frame) -> Response {
    frame.page(View::Other, &say!("help-title"), "", &content(&frame))
}

fn content(frame: &Frame) -> Markup {
    // (required API method, page, text). The text is a title followed by one step per line.
    let tasks = [
        ("ReadingRoomService/StartDuty", "/reading", say!("help-reading")),
        ("InspectionService/Adjudicate", "/queue", say!("help-deciding")),
        (
            "ExaminationService/RecordExamination",
            "/examinations",
            say!("help-examining"),
        ),
        ("TargetingService/PlaceHold", "/targeting", say!("help-holding")),
        ("PlanningService/ChangeLaneCalendar", "/lanes", say!("help-planning")),
        ("AlarmService/AcknowledgeAlarm", "/alarms", say!("help-alarms")),
        ("UploadService/PreviewDocument", "/uploads", say!("help-uploading")),
        ("UserService/InviteUser", "/people", say!("help-inviting")),
        ("UserService/ResetUser", "/people", say!("help-resetting")),
        ("JobService/RequestBackup", "/equipment", say!("help-backing-up")),
        (
            "JobService/RequestTraining",
            "/policies#training",
            say!("help-training"),
        ),
        ("MailService/SetMail", crate::mail::PAGE_PATH, say!("help-mailing")),
        ("TerminalService/GetInstruction", "/gate", say!("help-gate")),
        ("SearchService/SearchInspections", "/search", say!("help-searching")),
    ];
    html! {
        div.help {
            h1 { (say!("help-title")) }
            p.m { (say!("help-scope")) }
            @for (_, address, text) in tasks.iter().filter(|(method, ..)| frame.may_call(method)) {
                section.rule {
                    h2 { a href=(address) { (text.lines().next().unwrap_or_default()) } }
                    ol { @for step in text.lines().skip(1) { li { (step) } } }
                }
            }
            section.rule {
                h2 { (say!("help-trouble")) }
                dl.kv {
                    dt { (say!("not-done")) } dd { (say!("help-not-done")) }
                    dt { (say!("not-confirmed")) } dd { (say!("not-confirmed-means")) }
                }
                p.gap { (phrase!("help-manual", directory = html! { code { (MANUAL_DIR) } })) }
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::language::in_german;

    #[test]
    fn an_administrator_finds_their_tasks() {
        let methods = ["UserService/InviteUser", "JobService/RequestBackup"];
        let rendered = content(&Frame::for_test("person/ada", &methods)).into_string();
        assert!(
            rendered.contains(">Invite a colleague</a>") && rendered.contains("\"/equipment\""),
            "{rendered}"
        );
    }

    #[test]
    fn lists_only_permitted_tasks_and_no_external_links() {
        let analyst = Frame::for_test("person/ida", &["ReadingRoomService/StartDuty"]);
        let rendered = in_german(|| content(&analyst)).into_string();
        assert!(
            rendered.contains(">Einen Scan auswerten</a>") && rendered.contains("<li>"),
            "{rendered}"
        );
        assert!(!rendered.contains("/queue") && !rendered.contains("http"), "{rendered}");
    }
}
