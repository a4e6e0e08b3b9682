//! Policy rollout commands: `propose`, `shadow`, `canary`, `rollout`, `stop`, `approve` and `require`.

mod args;
mod evaluation;
mod status;

use portcullis_domain::policy::{CERTAIN_PPM, Policy};
use portcullis_proto::v1;
use portcullis_wire::context::Context;
use portcullis_wire::policy::encode_policy;
use serde_json::{Value, json};

pub(super) use self::args::{CandidateArgs, RolloutCommand};
use super::lookup::PolicyRef;
use crate::cli::GlobalOptions;
use crate::cli::analysts::learning::upload_models;
use crate::cli::common::request::{RequestOptions, build_context, print_receipt, to_proto_context};
use crate::client::Cluster;
use crate::failure::{Exit, Failure};
use crate::output::{Output, print_stderr};

/// Stores the output directory of `commission` as a candidate, with its models and evaluation. Idempotent.
pub(crate) async fn propose_trained(
    global: &GlobalOptions,
    directory: &std::path::Path,
    options: &RequestOptions,
) -> Result<v1::TrainingResult, Failure> {
    let args = CandidateArgs {
        policy: directory.join("policy.toml").display().to_string(),
        evaluation: Some(directory.join("report.json")),
    };
    let candidate = Candidate::read(global, &args).await?;
    Box::pin(candidate.prepare_activation(&global.cluster()?, options)).await?;
    Ok(v1::TrainingResult {
        policy_sha256: candidate.policy.digest().0.to_vec().into(),
        evaluation: candidate.evaluation,
    })
}

/// A candidate policy that has been loaded but not yet submitted to the cluster.
pub(super) struct Candidate {
    source: PolicyRef,
    pub(super) policy: Policy,
    evaluation: Option<v1::PolicyEvaluation>,
}

impl Candidate {
    pub(super) async fn read(global: &GlobalOptions, args: &CandidateArgs) -> Result<Self, Failure> {
        let source = PolicyRef::from_arg(&args.policy);
        let policy = source.load(global).await?.policy;
        let evaluation = args.evaluation.as_ref();
        let evaluation = evaluation
            .map(|file| evaluation::read(file, policy.digest()))
            .transpose()?;
        Ok(Self {
            source,
            policy,
            evaluation,
        })
    }

    async fn upload_models(&self, cluster: &Cluster, options: &RequestOptions) -> Result<(), Failure> {
        match &self.source {
            PolicyRef::File(file) => upload_models(cluster, &self.policy, file, options).await,
            PolicyRef::Digest(_) => Ok(()),
        }
    }

    async fn propose(&self, cluster: &Cluster, context: &Context) -> Result<Option<v1::Applied>, Failure> {
        let request = v1::ProposePolicyRequest {
            context: to_proto_context(context),
            policy: Some(encode_policy(&self.policy)),
            evaluation: self.evaluation.clone(),
        };
        Ok(cluster.call(&request).await?.applied)
    }

    /// Proposes the candidate before the request that activates it or starts its rollout. The user's `--request-id` is
    /// reserved for that later request. The proposal does not need it, because proposals are idempotent.
    async fn ensure_proposed(&self, cluster: &Cluster, options: &RequestOptions) -> Result<(), Failure> {
        let options = RequestOptions {
            request_id: None,
            ..options.clone()
        };
        let applied = self.propose(cluster, &build_context(&options, None)?).await?;
        if let Some(entry) = applied.and_then(|applied| applied.entry) {
            print_stderr(format!(
                "Stored policy {} as a candidate (log entry {entry}).",
                self.policy.name
            ));
        }
        Ok(())
    }

    /// Uploads the models and, if there is an evaluation, proposes the candidate. Without an evaluation this works on
    /// every cluster version.
    pub(super) async fn prepare_activation(&self, cluster: &Cluster, options: &RequestOptions) -> Result<(), Failure> {
        self.upload_models(cluster, options).await?;
        if self.evaluation.is_some() {
            self.ensure_proposed(cluster, options).await?;
        }
        Ok(())
    }

    fn json(&self) -> Value {
        json!({ "digest": self.policy.digest().to_string(), "name": self.policy.name })
    }

    /// Returns the hold rate interval from `--evaluation`, or else from the evaluation recorded in the cluster.
    async fn hold_rate_band(&self, cluster: &Cluster) -> Result<v1::HoldRateBand, Failure> {
        let evaluation = match &self.evaluation {
            Some(given) => Some(given.clone()),
            None => {
                let mut stored = status::fetch_rollout(cluster).await?.candidates.into_iter();
                let stored = stored.find(|entry| *entry.policy_sha256 == self.policy.digest().0);
                stored.and_then(|entry| entry.evaluation)
            }
        };
        evaluation.and_then(|entry| entry.interval).ok_or_else(|| {
            Failure::usage("--hold-rate", "the policy has no evaluation to derive the band from")
                .with_hint("give --hold-rate LOW..HIGH, or --evaluation FILE")
        })
    }
}

pub(super) async fn run(
    global: &GlobalOptions,
    output: &mut Output,
    command: &RolloutCommand,
) -> Result<Exit, Failure> {
    let cluster = &global.cluster()?;
    match command {
        RolloutCommand::Rollout => status::show(cluster, output).await,
        RolloutCommand::Propose { candidate, options } => {
            let (candidate, context) = (Candidate::read(global, candidate).await?, build_context(options, None)?);
            candidate.upload_models(cluster, options).await?;
            let applied = candidate.propose(cluster, &context).await?;
            let policy = &candidate.policy;
            let message = format!(
                "Stored policy {}, digest {:.12}",
                policy.name,
                policy.digest().to_string()
            );
            print_receipt(output, applied, &context, candidate.json(), &message)
        }
        RolloutCommand::Shadow {
            candidate,
            reason,
            options,
        } => {
            let candidate = Candidate::read(global, candidate).await?;
            start_rollout(cluster, output, &candidate, None, reason, options).await
        }
        RolloutCommand::Canary {
            candidate,
            share,
            lane,
            hold_rate,
            reason,
            options,
        } => {
            let candidate = Candidate::read(global, candidate).await?;
            let canary = v1::Canary {
                // The default is 100 % of the containers.
                share_ppm: share.unwrap_or(CERTAIN_PPM),
                lanes: lane.iter().map(|lane| lane.0).collect(),
                band: Some(match hold_rate {
                    Some(band) => *band,
                    None => candidate.hold_rate_band(cluster).await?,
                }),
            };
            start_rollout(cluster, output, &candidate, Some(canary), reason, options).await
        }
        RolloutCommand::Stop { reason, options } => {
            let context = build_context(options, None)?;
            let request = v1::StopRolloutRequest {
                context: to_proto_context(&context),
                reason: reason.clone(),
            };
            let applied = cluster.call(&request).await?.applied;
            print_receipt(output, applied, &context, json!({}), "No candidate is running now")
        }
        RolloutCommand::Approve {
            policy,
            reason,
            options,
        } => {
            let (policy, context) = (
                PolicyRef::from_arg(policy).load(global).await?.policy,
                build_context(options, None)?,
            );
            let request = v1::ApprovePolicyRequest {
                context: to_proto_context(&context),
                sha256: policy.digest().0.to_vec().into(),
                reason: reason.clone(),
            };
            let applied = cluster.call(&request).await?.applied;
            let extra_fields = json!({ "digest": policy.digest().to_string(), "name": policy.name });
            print_receipt(
                output,
                applied,
                &context,
                extra_fields,
                &format!("Approved policy {}", policy.name),
            )
        }
        RolloutCommand::Require(args) => {
            let context = build_context(&args.options, None)?;
            let requirements = v1::RolloutRequirements {
                evaluation: args.evaluation,
                shadow_ms: args.shadow.unwrap_or(0),
                shadow_containers: args.shadow_containers.unwrap_or(0),
                second_approver: args.second_approver,
                fairness_containers: args.fairness.unwrap_or(0),
            };
            let request = v1::SetRolloutRequirementsRequest {
                context: to_proto_context(&context),
                requirements: Some(requirements),
                reason: args.reason.clone(),
            };
            let applied = cluster.call(&request).await?.applied;
            let message = format!(
                "Checkpoints for new policies: {}",
                status::format_requirements(requirements)
            );
            print_receipt(output, applied, &context, json!({}), &message)
        }
    }
}

async fn start_rollout(
    cluster: &Cluster,
    output: &mut Output,
    candidate: &Candidate,
    canary: Option<v1::Canary>,
    reason: &str,
    options: &RequestOptions,
) -> Result<Exit, Failure> {
    let (policy, context) = (&candidate.policy, build_context(options, None)?);
    candidate.upload_models(cluster, options).await?;
    candidate.ensure_proposed(cluster, options).await?;
    let message = format!("Policy {} runs {}", policy.name, status::describe_mode(canary.as_ref()));
    let request = v1::StartRolloutRequest {
        context: to_proto_context(&context),
        sha256: policy.digest().0.to_vec().into(),
        canary,
        reason: reason.to_owned(),
    };
    let applied = cluster.call(&request).await?.applied;
    print_receipt(output, applied, &context, candidate.json(), &message)
}
