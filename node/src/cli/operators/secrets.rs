//! `portcullis cluster replace-secrets`: replaces the secrets that a copy of a member's disk reveals, and lists who
//! has to replace the rest.
//!
//! Sessions, login links and invitations need no replacement, because nodes store only their hashes.

use portcullis_domain::outcome::RefusalReason;
use portcullis_proto::v1;
use portcullis_wire::webhook::{Secret, encode_secret};
use serde::Serialize;
use serde_json::json;

use crate::cli::common::request::{RequestOptions, build_context, default_principal, to_proto_context};
use crate::client::Cluster;
use crate::failure::{Exit, Failure};
use crate::layout::Layout;
use crate::output::Output;

/// A signature with the old secret helps no thief, and keeps holds flowing to a receiver that has yet to change.
const WEBHOOK_OVERLAP_DAYS: u64 = 7;
const DAY_MS: u64 = 24 * 3_600_000;

/// Arguments of `portcullis cluster replace-secrets`.
#[derive(Debug, Clone, clap::Args)]
pub struct ReplaceSecretsArgs {
    /// Reason, recorded in the log.
    #[arg(long)]
    reason: String,
    /// Proceed although a member is down. It receives the new secrets when it returns.
    #[arg(long)]
    force: bool,
}

/// A step that the cluster cannot take by itself.
#[derive(Serialize)]
struct Task {
    /// The kind of secret.
    secret: &'static str,
    who: String,
    what: String,
    /// The new key or secret to hand over.
    #[serde(skip_serializing_if = "Option::is_none")]
    value: Option<String>,
}

impl Task {
    fn new(secret: &'static str, who: impl Into<String>, what: impl Into<String>) -> Self {
        Self {
            secret,
            who: who.into(),
            what: what.into(),
            value: None,
        }
    }

    fn with_value(self, value: String) -> Self {
        let value = Some(value);
        Self { value, ..self }
    }

    fn render(&self, layout: Layout) -> String {
        let step = layout.bullets(&[format!("{}: {}", self.who, self.what)]);
        match &self.value {
            Some(value) => format!("{step}\n  {value}"),
            None => step,
        }
    }
}

pub(crate) async fn replace(cluster: &Cluster, output: &mut Output, args: ReplaceSecretsArgs) -> Result<Exit, Failure> {
    if !args.force {
        check_members_are_up(cluster).await?;
    }
    // Read everything first: a failure after a webhook's rotation would lose its new secret.
    let manual_tasks = Box::pin(list_manual_tasks(cluster)).await?;
    let consistency = v1::Consistency::Quorum.into();
    let webhooks = cluster.call(&v1::ListWebhooksRequest { consistency }).await?.webhooks;

    let (mut replaced, mut tasks) = (Vec::new(), Vec::new());
    let (mut exit, context) = (Exit::Ok, new_context()?);
    let has_shares = match cluster.call(&v1::ReplaceDrawKeyRequest { context }).await {
        Ok(draw) => {
            if draw.applied.is_some_and(|applied| applied.entry.is_some()) {
                replaced.push("the key of the random draw and of scan ids".to_owned());
                let what = "acknowledge the alarm draw:changed.";
                tasks.push(Task::new("draw", "An officer other than you", what));
            }
            draw.shares > 0
        }
        Err(failure) if failure.reason.as_deref() == Some(RefusalReason::VersionNotActive.as_str()) => {
            exit = Exit::Degraded;
            let what = "finish the upgrade, and run this command again. Until then, the key of the random draw and of \
                        scan ids cannot be replaced, and a thief can predict the draw.";
            tasks.push(Task::new("draw", "You", what));
            // Only the response counts them, so list the task in any case.
            true
        }
        Err(failure) => return Err(failure),
    };

    let request = v1::RotateLogKeyRequest {
        context: new_context()?,
        reason: args.reason,
        lost: false,
    };
    let log_key = cluster.call(&request).await?.key;
    replaced.push("the log's signing key".to_owned());
    let what = "take this key from you directly, and trust the old one only for what they already have:";
    tasks.push(Task::new("log", "Auditors and witnesses", what).with_value(log_key));

    for webhook in &webhooks {
        let name = &webhook.name;
        // A second rotation would drop the secret that the receiver still uses.
        if webhook.previous_secret_until_ms.is_some() {
            let what = format!(
                "webhook {name} is in a rotation, and keeps its new secret. If that may be stolen too, run `webhook \
                 rotate {name}` together with its receiver."
            );
            tasks.push(Task::new("webhook", "You", what));
            continue;
        }
        match Box::pin(rotate_webhook(cluster, name)).await {
            Ok(task) => {
                replaced.push(format!("the secret of webhook {name}"));
                tasks.push(task);
            }
            Err(failure) => {
                exit = Exit::Degraded;
                let what = format!("run `webhook rotate {name}`, which has failed: {}", failure.what);
                tasks.push(Task::new("webhook", "You", what));
            }
        }
    }

    if has_shares {
        let what = "run `sharing revoke` and `sharing grant` for each share in `sharing ls`, and have its partner pin the \
                    new key at once.";
        tasks.push(Task::new("share", "An analyst or senior officer", what));
    }
    tasks.extend(manual_tasks);
    output.print_document(
        || json!({ "replaced": replaced, "tasks": tasks }),
        |layout| {
            let steps = Vec::from_iter(tasks.iter().map(|task| task.render(layout)));
            let replaced = layout.bullets(&replaced);
            format!("Replaced:\n{replaced}\n\nWho must act:\n{}", steps.join("\n"))
        },
    )?;
    Ok(exit)
}

/// A stolen machine that is still a member would receive the new secrets.
async fn check_members_are_up(cluster: &Cluster) -> Result<(), Failure> {
    match cluster.status().await?.nodes.iter().find(|node| !node.up) {
        None => Ok(()),
        Some(node) => {
            let message = format!(
                "node {} is down, and would receive the new secrets if it returns",
                node.id
            );
            Err(Failure::new(Exit::Precondition, message)
                .with_hint("if it was stolen, remove it first; otherwise start it, or add --force"))
        }
    }
}

fn new_context() -> Result<Option<v1::RequestContext>, Failure> {
    let options = RequestOptions {
        source: "cli".to_owned(),
        request_id: None,
        principal: Some(default_principal()?.to_string()),
    };
    Ok(to_proto_context(&build_context(&options, None)?))
}

async fn rotate_webhook(cluster: &Cluster, name: &str) -> Result<Task, Failure> {
    let request = v1::RotateWebhookSecretRequest {
        context: new_context()?,
        name: name.to_owned(),
        secret: encode_secret(&Secret(rand::random::<[u8; 32]>().to_vec())),
        overlap_ms: WEBHOOK_OVERLAP_DAYS * DAY_MS,
    };
    cluster.call(&request).await?;
    let what = format!(
        "accept only this secret, which is not shown again. Deliveries also carry the old signature for \
         {WEBHOOK_OVERLAP_DAYS} days:"
    );
    Ok(Task::new("webhook", format!("The receiver of webhook {name}"), what).with_value(request.secret))
}

/// Lists the secrets that only their owners can replace without being locked out.
async fn list_manual_tasks(cluster: &Cluster) -> Result<Vec<Task>, Failure> {
    let (mut tasks, consistency) = (Vec::new(), i32::from(v1::Consistency::Quorum));
    let people = people_with_passwords(cluster).await?;
    if !people.is_empty() {
        let what =
            "choose Change phone and Change password under Your account. Run `user reset` for anybody who cannot.";
        tasks.push(Task::new("account", people.join(", "), what));
    }
    let mail = cluster.call(&v1::GetMailRequest { consistency }).await?.settings;
    if let Some(mail) = mail.filter(|mail| !mail.user.is_empty()) {
        let what = format!(
            "change the password of {} at {}, and enter it in the console's e-mail settings.",
            mail.user, mail.host
        );
        tasks.push(Task::new("mail", "You", what));
    }
    let scanners = cluster.call(&v1::ListScannersRequest { consistency }).await?.scanners;
    let definitions = scanners.into_iter().filter_map(|scanner| scanner.definition);
    let signing = definitions.filter(|scanner| !scanner.public_key.is_empty());
    let names = Vec::from_iter(signing.map(|scanner| scanner.name));
    if !names.is_empty() {
        let what = format!(
            "if the machine had a gateway's key, write 64 random hex digits to gateway.key, and restart the gateway; \
             `setup` does that with the file in its configuration directory. Then register `scanner key` with \
             `scanner add --key` for {}.",
            names.join(", ")
        );
        tasks.push(Task::new("gateway", "Root", what));
    }
    let what = "change every credential in the machine's configuration and environment, such as those of backup stores, \
                the identity provider, partners and model servers.";
    tasks.push(Task::new("configuration", "Root", what));
    Ok(tasks)
}

async fn people_with_passwords(cluster: &Cluster) -> Result<Vec<String>, Failure> {
    let provider_accounts = cluster.call(&v1::ListGrantsRequest::default()).await?.accounts;
    let mut users = cluster.call(&v1::ListUsersRequest {}).await?.users;
    users.retain(|user| {
        let uses_provider = provider_accounts.iter().any(|account| account.name == user.name);
        user.enrolled && (user.recovery_codes_left > 0 || !uses_provider)
    });
    Ok(Vec::from_iter(users.into_iter().map(|user| user.name)))
}
