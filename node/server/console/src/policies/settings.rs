//! The pages that change one setting of the policy. They submit an edited copy of the active policy, so the usual
//! rollout requirements and alarms apply.

use axum::Router;
use axum::extract::{Extension, Form, Query};
use axum::response::Response;
use axum::routing::get;
use maud::{Markup, html};
use portcullis_proto::v1 as pb;
use portcullis_proto::v1::rollout_service_client::RolloutServiceClient;
use tonic::Status;

use crate::Backend;
use crate::api_client::ApiClient;
use crate::controls::{
    FormDraft, FormError, MAX_REASON_BYTES, READ_AFTER_WRITE, forbidden, notice, redirect_with_outcome,
};
use crate::formatting::hex;
use crate::frame::{Frame, View, load_error_page};
use crate::input_format::{format_decimal_field, parse_decimal, ppm_as_percent};
use crate::language::say;

#[derive(Debug, Clone, Copy)]
pub(super) enum Setting {
    SecondReadings,
    ScanScope,
}

impl Setting {
    pub(super) const ALL: [Self; 2] = [Self::SecondReadings, Self::ScanScope];

    pub(super) fn path(self) -> &'static str {
        match self {
            Self::SecondReadings => "/policies/second-readings",
            Self::ScanScope => "/policies/scanning",
        }
    }

    pub(super) fn title(self) -> String {
        match self {
            Self::SecondReadings => say!("second-share-title"),
            Self::ScanScope => say!("scan-scope-title"),
        }
    }
}

pub(super) fn routes() -> Router<Backend> {
    Setting::ALL.into_iter().fold(Router::new(), |router, setting| {
        router.route(setting.path(), get(page).post(submit).layer(Extension(setting)))
    })
}

async fn page(
    api: ApiClient,
    frame: Frame,
    Extension(setting): Extension<Setting>,
    Query(query): Query<Vec<(String, String)>>,
) -> Response {
    show(&api, &frame, setting, &FormDraft::new(query))
        .await
        .unwrap_or_else(|status| load_error_page(&status))
}

async fn submit(
    api: ApiClient,
    frame: Frame,
    Extension(setting): Extension<Setting>,
    Form(fields): Form<Vec<(String, String)>>,
) -> Response {
    let mut draft = FormDraft::new(fields);
    match apply_form(&api, &frame, setting, &draft).await {
        Ok(redirect) => redirect,
        Err(error) => {
            draft.error = Some(error);
            draft.with_error_status(
                show(&api, &frame, setting, &draft)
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

fn second_read_fields(policy: &pb::Policy, draft: &FormDraft) -> Option<Markup> {
    let current = policy.image_review.as_ref()?.second_read_ppm;
    let share = match draft.get("share") {
        "" => format_decimal_field(current.into(), 4),
        entered => entered.to_owned(),
    };
    Some(html! {
        p.m { (say!("second-share-current", share = ppm_as_percent(current), policy = &policy.name)) }
        label { span { (say!("second-share-label")) } input type="number" name="share" value=(share) min="0" max="100" step="0.0001" required; }
    })
}

/// Removes the selection section, or adds one without a budget. An existing budget is kept.
fn with_scan_scope(mut policy: pb::Policy, digest: &str, draft: &FormDraft) -> Result<pb::Policy, FormError> {
    // The defaults of a policy file.
    let listed = pb::PolicySelection {
        find_rate_ppm: 100_000,
        history_permille: 1000,
        ..Default::default()
    };
    policy.selection = match (draft.get("policy") == digest, draft.get("scope")) {
        (true, "all") => None,
        (true, "listed") => policy.selection.or(Some(listed)),
        _ => return Err(FormError::Input(say!("job-page-outdated"))),
    };
    Ok(policy)
}

fn scan_scope_fields(policy: &pb::Policy) -> Markup {
    let budget_ppm = policy.selection.as_ref().map(|selection| selection.budget_ppm);
    html! {
        label { span { input type="radio" name="scope" value="all" checked[budget_ppm.is_none()]; " " (say!("scan-scope-all")) } }
        label { span { input type="radio" name="scope" value="listed" checked[budget_ppm.is_some()]; " " (say!("scan-scope-listed")) } }
        @if let Some(ppm @ 1..) = budget_ppm { p.caution { (say!("scan-scope-budget", share = ppm_as_percent(ppm))) } }
        p.s.m { (say!("scan-scope-help")) }
    }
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

async fn apply_form(
    api: &ApiClient,
    frame: &Frame,
    setting: Setting,
    draft: &FormDraft,
) -> Result<Response, FormError> {
    let (policy, digest) = active_policy(api).await?;
    let (context, policy) = (
        draft.request_context(frame),
        Some(match setting {
            Setting::SecondReadings => with_second_read_share(policy, &digest, draft)?,
            Setting::ScanScope => with_scan_scope(policy, &digest, draft)?,
        }),
    );
    let action = PolicyAction::parse(draft.get("do")).ok_or_else(|| FormError::Input(say!("job-page-outdated")))?;
    if action == PolicyAction::Propose {
        let request = pb::ProposePolicyRequest {
            context,
            policy,
            evaluation: None,
        };
        Box::pin(RolloutServiceClient::new(api.clone()).propose_policy(request)).await?;
        return Ok(redirect_with_outcome(crate::policies::PAGE_PATH, "proposed"));
    }
    let reason = draft.get("reason").to_owned();
    Box::pin(api.policies().activate_policy(pb::ActivatePolicyRequest {
        context,
        policy,
        reason,
    }))
    .await?;
    Ok(redirect_with_outcome(setting.path(), "activated"))
}

async fn show(api: &ApiClient, frame: &Frame, setting: Setting, draft: &FormDraft) -> Result<Response, Status> {
    let title = setting.title();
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
    let (fields, button) = match setting {
        Setting::SecondReadings => (second_read_fields(&policy, draft), say!("second-share-save")),
        Setting::ScanScope => (Some(scan_scope_fields(&policy)), say!("scan-scope-save")),
    };
    let content = html! {
        (notice((draft.get("done") == "activated").then(|| say!("rollout-done-activated"))))
        h1 { (title) }
        @if let Some(fields) = fields {
            @if let Some(name) = &policy_in_rollout { p.soon { (say!("second-share-ends-run", policy = name)) } }
            div.out.gap {
                form.stacked method="post" action=(setting.path()) {
                    (draft.error_and_request_id())
                    input type="hidden" name="policy" value=(digest);
                    (fields)
                    (frame.name_field())
                    @if needs_rollout {
                        p.s.m { (say!("second-share-checkpoints")) }
                        div { button name="do" value="propose" { (say!("rollout-how-propose")) } }
                    } @else {
                        (draft.text_input("reason", &say!("input-reason-for-the-log"), MAX_REASON_BYTES, true))
                        div { button name="do" value="activate" { (button) } }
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
    fn scan_scope_keeps_a_budget_and_rejects_stale_forms() {
        let edit = |budget: Option<u32>, digest, scope| {
            let selection = budget.map(|budget_ppm| pb::PolicySelection {
                budget_ppm,
                ..Default::default()
            });
            let policy = pb::Policy {
                selection,
                ..Default::default()
            };
            let edited = with_scan_scope(policy, "ab", &draft(&[("policy", digest), ("scope", scope)]));
            edited
                .ok()
                .map(|policy| policy.selection.map(|selection| selection.budget_ppm))
        };
        assert_eq!(edit(None, "ab", "listed"), Some(Some(0)));
        assert_eq!(edit(Some(500), "ab", "listed"), Some(Some(500)));
        assert_eq!(edit(Some(0), "ab", "all"), Some(None));
        assert_eq!([edit(None, "cd", "listed"), edit(Some(0), "ab", "")], [None, None]);
    }

    #[test]
    fn unknown_action_does_not_activate_the_policy() {
        assert_eq!(PolicyAction::parse(""), Some(PolicyAction::Activate));
        assert_eq!(PolicyAction::parse("activate"), Some(PolicyAction::Activate));
        assert_eq!(PolicyAction::parse("unknown"), None);
    }
}
