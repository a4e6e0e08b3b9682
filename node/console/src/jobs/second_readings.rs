//! The page that sets the share of images read by a second analyst. It submits an edited copy of the active policy, so
//! the usual rollout requirements apply.

use axum::extract::{Form, Query};
use axum::response::Response;
use maud::html;
use portcullis_proto::v1 as pb;
use portcullis_proto::v1::rollout_service_client::RolloutServiceClient;
use tonic::Status;

use crate::api_client::ApiClient;
use crate::controls::{
    FormDraft, FormError, MAX_REASON_BYTES, READ_AFTER_WRITE, forbidden, notice, redirect_with_outcome,
};
use crate::formatting::hex;
use crate::frame::{Frame, View, load_error_page};
use crate::input_format::{format_decimal_field, parse_decimal, ppm_as_percent};
use crate::language::say;

pub(super) const PAGE_PATH: &str = "/policies/second-readings";

pub(super) async fn page(api: ApiClient, frame: Frame, Query(query): Query<Vec<(String, String)>>) -> Response {
    show(&api, &frame, &FormDraft::new(query))
        .await
        .unwrap_or_else(|status| load_error_page(&status))
}

pub(super) async fn submit(api: ApiClient, frame: Frame, Form(fields): Form<Vec<(String, String)>>) -> Response {
    let mut draft = FormDraft::new(fields);
    match apply_form(&api, &frame, &draft).await {
        Ok(redirect) => redirect,
        Err(error) => {
            draft.error = Some(error);
            draft.with_error_status(
                show(&api, &frame, &draft)
                    .await
                    .unwrap_or_else(|status| load_error_page(&status)),
            )
        }
    }
}

/// Fetches the active policy and its digest in hex.
async fn active_policy(api: &ApiClient) -> Result<(pb::Policy, String), Status> {
    let request = pb::GetPolicyRequest {
        consistency: READ_AFTER_WRITE,
        ..Default::default()
    };
    let response = api.policies().get_policy(request).await?.into_inner();
    Ok((
        response.policy.unwrap_or_default(),
        hex(&response.record.unwrap_or_default().sha256),
    ))
}

async fn fetch_rollout(api: &ApiClient) -> Result<pb::GetRolloutResponse, Status> {
    let request = pb::GetRolloutRequest {
        consistency: READ_AFTER_WRITE,
    };
    let state = RolloutServiceClient::new(api.clone()).get_rollout(request).await?;
    Ok(state.into_inner())
}

/// Applies the form's percentage to `policy`. Fails if the form was rendered for a policy other than `digest`.
fn with_second_read_share(mut policy: pb::Policy, digest: &str, draft: &FormDraft) -> Result<pb::Policy, FormError> {
    let review = policy.image_review.as_mut().filter(|_| draft.get("policy") == digest);
    let review = review.ok_or_else(|| FormError::Input(say!("job-page-outdated")))?;
    let share = parse_decimal(draft.get("share"), 4).and_then(|ppm| u32::try_from(ppm).ok());
    let invalid = || FormError::Input(say!("rollout-no-percentage", field = say!("second-share-label")));
    review.second_read_ppm = share.filter(|ppm| *ppm <= 1_000_000).ok_or_else(invalid)?;
    Ok(policy)
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum PolicyAction {
    Propose,
    Activate,
}

impl PolicyAction {
    fn parse(text: &str) -> Option<Self> {
        match text {
            "propose" => Some(Self::Propose),
            "" | "activate" => Some(Self::Activate),
            _ => None,
        }
    }
}

async fn apply_form(api: &ApiClient, frame: &Frame, draft: &FormDraft) -> Result<Response, FormError> {
    let (policy, digest) = active_policy(api).await?;
    let (context, policy) = (
        draft.request_context(frame),
        Some(with_second_read_share(policy, &digest, draft)?),
    );
    let action = PolicyAction::parse(draft.get("do")).ok_or_else(|| FormError::Input(say!("job-page-outdated")))?;
    if action == PolicyAction::Propose {
        let request = pb::ProposePolicyRequest {
            context,
            policy,
            evaluation: None,
        };
        Box::pin(RolloutServiceClient::new(api.clone()).propose_policy(request)).await?;
        return Ok(redirect_with_outcome("/rollout", "proposed"));
    }
    let reason = draft.get("reason").to_owned();
    Box::pin(api.policies().activate_policy(pb::ActivatePolicyRequest {
        context,
        policy,
        reason,
    }))
    .await?;
    Ok(redirect_with_outcome(PAGE_PATH, "activated"))
}

async fn show(api: &ApiClient, frame: &Frame, draft: &FormDraft) -> Result<Response, Status> {
    let title = say!("second-share-title");
    if !frame.may_call("PolicyService/ActivatePolicy") {
        return Ok(forbidden(frame, View::Policies, &title));
    }
    let state = fetch_rollout(api).await?;
    let needs_rollout = state.requirements.unwrap_or_default() != pb::RolloutRequirements::default();
    let policy_in_rollout = state
        .rollout
        .filter(|run| run.state() == pb::RolloutState::Running)
        .map(|run| run.policy_name);
    let (policy, digest) = active_policy(api).await?;
    let current = policy.image_review.as_ref().map(|review| review.second_read_ppm);
    let share = match draft.get("share") {
        "" => format_decimal_field(current.unwrap_or(0).into(), 4),
        entered => entered.to_owned(),
    };
    let content = html! {
        (notice((draft.get("done") == "activated").then(|| say!("rollout-done-activated"))))
        h1 { (title) }
        @if let Some(current) = current {
            p.m { (say!("second-share-current", share = ppm_as_percent(current), policy = &policy.name)) }
            @if let Some(name) = &policy_in_rollout { p.soon { (say!("second-share-ends-run", policy = name)) } }
            div.out.gap {
                form.stacked method="post" action=(PAGE_PATH) {
                    (draft.error_and_request_id())
                    input type="hidden" name="policy" value=(digest);
                    label { span { (say!("second-share-label")) } input type="number" name="share" value=(share) min="0" max="100" step="0.0001" required; }
                    (frame.name_field())
                    @if needs_rollout {
                        p.s.m { (say!("second-share-checkpoints")) }
                        div { button name="do" value="propose" { (say!("rollout-how-propose")) } }
                    } @else {
                        (draft.text_input("reason", &say!("input-reason-for-the-log"), MAX_REASON_BYTES, true))
                        div { button name="do" value="activate" { (say!("second-share-save")) } }
                    }
                }
            }
        } @else { p.gap { (say!("second-share-no-review")) } }
    };
    Ok(frame.page(View::Policies, &title, "", &content))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::controls::draft;

    #[test]
    fn updates_only_the_share_and_rejects_stale_or_invalid_forms() {
        let policy = |second_read_ppm| pb::Policy {
            name: "pilot".to_owned(),
            image_review: Some(pb::PolicyImageReview {
                share_ppm: 1_000_000,
                second_read_ppm,
                ..Default::default()
            }),
            ..Default::default()
        };
        let edit = |digest, share| {
            with_second_read_share(policy(0), "ab", &draft(&[("policy", digest), ("share", share)])).ok()
        };
        assert_eq!(edit("ab", "12.5"), Some(policy(125_000)));
        for (digest, share) in [("cd", "10"), ("ab", "101"), ("ab", "-1"), ("ab", "")] {
            assert_eq!(edit(digest, share), None, "{digest} {share}");
        }
    }

    #[test]
    fn unknown_action_does_not_activate_the_policy() {
        assert_eq!(PolicyAction::parse(""), Some(PolicyAction::Activate));
        assert_eq!(PolicyAction::parse("activate"), Some(PolicyAction::Activate));
        assert_eq!(PolicyAction::parse("unknown"), None);
    }
}
