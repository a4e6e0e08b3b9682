//! The rollout section of the Policies page. It shows the candidate policies with their activation requirements, and
//! the current trial run. In a shadow run, the candidate is only compared with the active policy. In a canary run, it
//! decides a share of the containers.

mod candidates;
mod run;

use axum::Router;
use axum::extract::Form;
use axum::response::Response;
use axum::routing::get;
use maud::{Markup, html};
use portcullis_proto::v1 as pb;
use portcullis_proto::v1::rollout_service_client::RolloutServiceClient;

use crate::api_client::ApiClient;
use crate::controls::{FormDraft, FormError, READ_AFTER_WRITE, notice, redirect_with_outcome};
use crate::formatting::hex;
use crate::frame::Frame;
use crate::language::say;
use crate::{Backend, policies};

/// Receives this section's forms. A GET request shows the Policies page.
const PAGE_PATH: &str = "/rollout";

pub(crate) fn routes() -> Router<Backend> {
    Router::new().route(PAGE_PATH, get(policies::page).post(submit))
}

async fn fetch_state(api: &ApiClient) -> Result<pb::GetRolloutResponse, tonic::Status> {
    let mut client = RolloutServiceClient::new(api.clone());
    Ok(client
        .get_rollout(pb::GetRolloutRequest {
            consistency: READ_AFTER_WRITE,
        })
        .await?
        .into_inner())
}

async fn submit(api: ApiClient, frame: Frame, Form(fields): Form<Vec<(String, String)>>) -> Response {
    let mut draft = FormDraft::new(fields);
    match apply_form(&api, &frame, &draft).await {
        Ok(confirmation) => redirect_with_outcome(policies::PAGE_PATH, confirmation),
        Err(problem) => {
            draft.error = Some(problem);
            draft.with_error_status(policies::show(&api, &frame, &draft, &FormDraft::new(Vec::new())).await)
        }
    }
}

/// Executes the submitted action. Returns the `done` value that selects the confirmation message.
async fn apply_form(api: &ApiClient, frame: &Frame, draft: &FormDraft) -> Result<&'static str, FormError> {
    let mut client = RolloutServiceClient::new(api.clone());
    let (context, reason) = (draft.request_context(frame), draft.get("reason").to_owned());
    let state = fetch_state(api).await?;
    let matches_form = |digest: &[u8]| hex(digest) == draft.get("policy");
    let outdated = || FormError::Input(say!("rollout-outdated"));
    if draft.get("do") == "stop" {
        // Somebody may have started another candidate since the page was shown.
        state
            .rollout
            .filter(|run| matches_form(&run.policy_sha256))
            .ok_or_else(outdated)?;
        client.stop_rollout(pb::StopRolloutRequest { context, reason }).await?;
        return Ok("stopped");
    }
    let mut digests = state.candidates.into_iter().map(|candidate| candidate.policy_sha256);
    let sha256 = digests.find(|digest| matches_form(digest)).ok_or_else(outdated)?;
    let canary = match draft.get("do") {
        "approve" => {
            client
                .approve_policy(pb::ApprovePolicyRequest {
                    context,
                    sha256,
                    reason,
                })
                .await?;
            return Ok("approved");
        }
        "activate" => {
            let request = pb::GetPolicyRequest {
                sha256,
                consistency: READ_AFTER_WRITE,
            };
            let policy = api.policies().get_policy(request).await?.into_inner().policy;
            let request = pb::ActivatePolicyRequest {
                context,
                policy,
                reason,
            };
            Box::pin(api.policies().activate_policy(request)).await?;
            return Ok("activated");
        }
        "shadow" => None,
        "canary" => Some(candidates::parse_canary(draft)?),
        _ => return Err(outdated()),
    };
    let request = pb::StartRolloutRequest {
        context,
        sha256,
        canary,
        reason,
    };
    client.start_rollout(request).await?;
    Ok("started")
}

pub(crate) async fn section(api: &ApiClient, frame: &Frame, draft: &FormDraft) -> Result<Markup, tonic::Status> {
    let state = fetch_state(api).await?;
    let warnings = Box::pin(candidates::setting_warnings(api, frame, &state)).await?;
    let confirmation = match draft.get("done") {
        "started" => Some(say!("rollout-done-started")),
        "stopped" => Some(say!("rollout-done-stopped")),
        "approved" => Some(say!("rollout-done-approved")),
        "activated" => Some(say!("rollout-done-activated")),
        "proposed" => Some(say!("rollout-done-proposed")),
        _ => None,
    };
    Ok(html! {
        (notice(confirmation))
        p.gist.typed { (run::summary(&state)) }
        div.desk {
            @if let Some(run) = &state.rollout { div { (run::show(frame, &state.active_name, run)) } }
            div.out { (candidates::render(frame, &state, &warnings, draft)) }
        }
    })
}
