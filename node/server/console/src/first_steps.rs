//! A new administrator's start page: the steps from an empty installation to the first decided case. Each step's state
//! is derived from the cluster, so there is nothing to tick off.

use std::collections::BTreeSet;

use axum::response::Response;
use maud::{Markup, html};
use portcullis_proto::v1 as pb;
use portcullis_proto::v1::access_service_client::AccessServiceClient;
use portcullis_proto::v1::pilot_service_client::PilotServiceClient;
use tonic::Status;

use crate::api_client::ApiClient;
use crate::controls::forbidden;
use crate::frame::{Frame, View, load_error_page};
use crate::language::say;

pub(crate) const PAGE_PATH: &str = "/first-steps";
const GRANT_METHOD: &str = "AccessService/GrantRole";

/// The state of the installation, as far as the steps depend on it.
#[derive(Default)]
struct Progress {
    grants: Vec<pb::Grant>,
    has_scan: bool,
    has_decision: bool,
}

/// Returns whether the user is the administrator of a real installation in which no officer has decided a case yet.
pub(crate) async fn is_start_page(api: &ApiClient, frame: &Frame) -> bool {
    if frame.authenticated_name.is_empty() || frame.is_simulated() || !frame.may_call(GRANT_METHOD) {
        return false;
    }
    pilot_progress(api).await.is_ok_and(|progress| progress.decided == 0)
}

pub(crate) async fn page(api: ApiClient, frame: Frame) -> Response {
    let title = say!("first-steps-title");
    if !frame.may_call(GRANT_METHOD) {
        return forbidden(&frame, View::FirstSteps, &title);
    }
    match Box::pin(load(&api)).await {
        Ok(progress) => frame.page(View::FirstSteps, &title, "", &content(&frame, &progress)),
        Err(status) => load_error_page(&status),
    }
}

async fn pilot_progress(api: &ApiClient) -> Result<pb::GetPilotProgressResponse, Status> {
    let mut client = PilotServiceClient::new(api.clone());
    let response = client
        .get_pilot_progress(pb::GetPilotProgressRequest::default())
        .await?;
    Ok(response.into_inner())
}

async fn load(api: &ApiClient) -> Result<Progress, Status> {
    let pilot = pilot_progress(api).await?;
    let mut access = AccessServiceClient::new(api.clone());
    let granted = access.list_grants(pb::ListGrantsRequest::default()).await?.into_inner();
    let listed = api.scans().list_scanners(pb::ListScannersRequest::default()).await?;
    let scanners = listed.into_inner().scanners;
    Ok(Progress {
        grants: granted.grants.into_iter().filter_map(|record| record.grant).collect(),
        has_scan: pilot.compliant_scans > 0 || scanners.iter().any(|scanner| scanner.last_scan_at_ms.is_some()),
        has_decision: pilot.decided > 0,
    })
}

/// Returns each step's id, whether it is done, its page and its text. The text is a title and one line of explanation.
fn steps(frame: &Frame, progress: &Progress) -> [(&'static str, bool, &'static str, String); 6] {
    let people_with = |roles: &[pb::Role]| {
        let grants = progress.grants.iter();
        let grants = grants.filter(|grant| grant.name.starts_with("person/") && roles.contains(&grant.role()));
        BTreeSet::from_iter(grants.map(|grant| grant.name.as_str())).len()
    };
    let has_senior = people_with(&[pb::Role::SeniorOfficer]) > 0;
    let has_two_officers = people_with(&[pb::Role::SeniorOfficer, pb::Role::Officer]) > 1;
    let has_clerk = people_with(&[pb::Role::Clerk]) > 0;
    let has_decision = progress.has_decision;
    let has_scan = has_decision || progress.has_scan;
    let has_container = has_scan || !frame.status.stages.is_empty();
    let uploads = match frame.may_call("UploadService/PreviewDocument") {
        true => "/uploads",
        false => "/people",
    };
    [
        (
            "senior",
            has_senior,
            "/people?job=senior#invite",
            say!("first-steps-senior"),
        ),
        (
            "officer",
            has_two_officers,
            "/people?job=officer#invite",
            say!("first-steps-officer"),
        ),
        (
            "clerk",
            has_clerk,
            "/people?job=clerk#invite",
            say!("first-steps-clerk"),
        ),
        ("list", has_container, uploads, say!("first-steps-list")),
        ("scan", has_scan, "/equipment", say!("first-steps-scan")),
        ("decision", has_decision, "/queue", say!("first-steps-decision")),
    ]
}

fn content(frame: &Frame, progress: &Progress) -> Markup {
    html! {
        div.first {
            h1 { (say!("first-steps-title")) }
            p.m { (say!("first-steps-means")) }
            ol {
                @for (id, is_done, address, text) in steps(frame, progress) {
                    li.done[is_done] id=(format!("step-{id}")) {
                        div {
                            h2.tags {
                                a href=(address) { (text.lines().next().unwrap_or_default()) }
                                @if is_done { span.tag { (say!("first-steps-done")) } }
                            }
                            @for line in text.lines().skip(1) { p.m { (line) } }
                        }
                    }
                }
            }
            p { a href="/pilot" { (say!("first-steps-next")) } }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn steps_are_done_once_people_have_the_roles() {
        let done_with = |grants: &[(&str, pb::Role)]| {
            let grants = grants.iter().map(|(name, role)| pb::Grant {
                name: (*name).to_owned(),
                role: i32::from(*role),
                ..Default::default()
            });
            let progress = Progress {
                grants: grants.collect(),
                ..Default::default()
            };
            let steps = steps(&Frame::for_test("person/ada", &[]), &progress);
            Vec::from_iter(steps.into_iter().filter(|step| step.1).map(|step| step.0))
        };
        let (senior, officer, clerk) = (pb::Role::SeniorOfficer, pb::Role::Officer, pb::Role::Clerk);
        assert!(done_with(&[("system/documents", clerk)]).is_empty());
        assert_eq!(
            done_with(&[("person/sara", senior), ("person/sara", officer)]),
            ["senior"]
        );
        assert_eq!(
            done_with(&[("person/sara", senior), ("person/ben", officer), ("person/ada", clerk)]),
            ["senior", "officer", "clerk"]
        );
    }
}
