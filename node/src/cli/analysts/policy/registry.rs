//! Activates, lists and exports the policies of a running cluster.

use std::path::Path;

use portcullis_config::{policy_from_toml, policy_to_toml};
use portcullis_domain::policy::Policy;
use portcullis_proto::v1;
use portcullis_wire::policy::encode_policy;
use serde_json::json;

use super::show::policy_json;
use crate::cli::GlobalOptions;
use crate::cli::common::request::{RequestOptions, build_context, print_receipt, to_proto_context};
use crate::cli::files;
use crate::cli::json::to_json;
use crate::client::Cluster;
use crate::failure::{Exit, Failure};
use crate::layout::{Column, Layout, or_dash, short_digest};
use crate::output::{Format, Output};

/// Activates a policy, which does not have to be stored in the cluster yet.
pub(super) async fn activate(
    global: &GlobalOptions,
    output: &mut Output,
    policy: &Policy,
    reason: &str,
    options: &RequestOptions,
) -> Result<Exit, Failure> {
    let cluster = global.cluster()?;
    let context = build_context(options, None)?;
    let request = v1::ActivatePolicyRequest {
        context: to_proto_context(&context),
        policy: Some(encode_policy(policy)),
        reason: reason.to_owned(),
    };
    let response = cluster.call(&request).await?;
    let extra_fields = json!({ "digest": hex::encode(&response.sha256), "name": policy.name });
    let message = format!(
        "Activated policy {}, digest {}",
        policy.name,
        short_digest(&response.sha256)
    );
    print_receipt(output, response.applied, &context, extra_fields, &message)
}

/// Fetches all policies with a quorum read, which reflects every acknowledged write.
pub(super) async fn fetch_policies(cluster: &Cluster) -> Result<v1::ListPoliciesResponse, Failure> {
    let request = v1::ListPoliciesRequest {
        consistency: v1::Consistency::Quorum.into(),
    };
    cluster.call(&request).await
}

pub(super) async fn ls(global: &GlobalOptions, output: &mut Output) -> Result<Exit, Failure> {
    let policies = fetch_policies(&global.cluster()?).await?;
    output.print_document(
        || to_json("ListPoliciesResponse", &policies),
        |layout| render_policies(&policies.policies, layout),
    )?;
    Ok(Exit::Ok)
}

fn render_policies(policies: &[v1::PolicyRecord], layout: Layout) -> String {
    const COLUMNS: [Column<'_>; 7] = [
        Column::key("DIGEST"),
        Column::key("NAME"),
        Column::key("STATE"),
        Column::main("ACTIVATED"),
        Column::main("BY"),
        Column::main("REASON").wrapping(),
        Column::extra("ALGORITHM").numeric(),
    ];
    let rows = policies.iter().map(|record| {
        let activation = record.activation.as_ref();
        vec![
            short_digest(&record.sha256),
            record.name.clone(),
            if record.active { "active" } else { "" }.to_owned(),
            or_dash(activation.map(|event| layout.format_time(event.at_ms))),
            or_dash(activation.map(activated_by)),
            activation.map(|event| event.reason.clone()).unwrap_or_default(),
            record.algorithm.to_string(),
        ]
    });
    layout.table(&COLUMNS, rows.collect())
}

/// Formats the principal and source of an activation.
pub(super) fn activated_by(activation: &v1::PolicyActivation) -> String {
    match activation.principal.as_str() {
        "" => "initial configuration".to_owned(),
        principal => format!("{principal} via {}", activation.source),
    }
}

/// Exports a policy to `to` or stdout, after checking that its TOML form round-trips to the same digest.
pub(super) fn export(
    global: &GlobalOptions,
    output: &mut Output,
    policy: &Policy,
    to: Option<&Path>,
) -> Result<Exit, Failure> {
    let to_failure = |error: portcullis_config::PolicyFileError| Failure::new(Exit::Error, error.to_string());
    let text = policy_to_toml(policy).map_err(to_failure)?;
    let digest = policy.digest();
    if policy_from_toml(&text).map_err(to_failure)?.digest() != digest {
        return Err(
            Failure::new(Exit::VerificationFailed, "the file would have a different digest")
                .with_field(digest.to_string()),
        );
    }
    match to {
        Some(to) => {
            files::write(to, &text)?;
            output.print_document(
                || json!({ "policy": to, "digest": digest.to_string() }),
                |_| format!("Wrote policy {} to {}", policy.name, to.display()),
            )?;
        }
        None if global.output == Some(Format::Json) => {
            output.print_document(|| policy_json(policy), |_| text.clone())?
        }
        None => output.print_verbatim(&text)?,
    }
    Ok(Exit::Ok)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn policy_list_shows_activation_time_and_principal() {
        let activation = |principal: &str, reason: &str| {
            Some(v1::PolicyActivation {
                at_ms: 1_772_366_400_000,
                entry: 7,
                source: "cli".to_owned(),
                principal: principal.to_owned(),
                reason: reason.to_owned(),
            })
        };
        let record = |byte: u8, name: &str, activation: Option<v1::PolicyActivation>| v1::PolicyRecord {
            sha256: vec![byte; 32].into(),
            name: name.to_owned(),
            algorithm: 1,
            active: byte == 0xaa,
            activation,
        };
        let policies = [
            record(0xaa, "calm", activation("ana", "learned in March")),
            record(0xbb, "first", activation("", "")),
            record(0xcc, "shelved", None),
        ];
        let expected = "\
DIGEST        NAME     STATE   ACTIVATED             BY                     REASON            ALGORITHM
aaaaaaaaaaaa  calm     active  2026-03-01 12:00:00Z  ana via cli            learned in March          1
bbbbbbbbbbbb  first            2026-03-01 12:00:00Z  initial configuration                            1
cccccccccccc  shelved          -                     -                                                1";
        assert_eq!(render_policies(&policies, Layout::unbounded()), expected);
    }
}
