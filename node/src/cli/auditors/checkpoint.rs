//! `portcullis log checkpoint`, `consistency`, `key` and `rotate-key`.

use std::path::{Path, PathBuf};

use portcullis_proto::v1;
use portcullis_tlog::{ConsistencyProof, KeyKind, TrustedKeys};
use serde_json::json;

use super::trust::{self, TrustArgs, verification_failure};
use crate::cli::common::request::{RequestOptions, build_context, print_receipt, to_proto_context};
use crate::client::Cluster;
use crate::failure::{Exit, Failure};
use crate::output::{Output, print_stderr};

/// Prints a new checkpoint only if every check passes, so that the user cannot save a checkpoint that failed
/// verification.
pub(crate) async fn print(
    cluster: &Cluster,
    output: &mut Output,
    trust: &TrustArgs,
    saved_files: &[PathBuf],
) -> Result<Exit, Failure> {
    let trust = trust.load()?;
    let saved = saved_files.iter().map(|file| trust::read_checkpoint(file));
    let saved: Vec<_> = saved.collect::<Result<_, _>>()?;
    let (signed, chain) = trust::fetch_checkpoint(cluster, true).await?;
    let (new, mut messages) = (signed.checkpoint(), Vec::new());
    if let Some(trust) = trust {
        let verified = trust.verify(&signed, &chain).map_err(verification_failure)?;
        messages.push(match trust.keys.contains(&verified.key) {
            true => "The checkpoint is signed by the trusted key.".to_owned(),
            false => format!(
                "The checkpoint is signed by {}, an endorsed successor of the trusted key. Save it: portcullis log key --follow KEY",
                verified.key.label()
            ),
        });
        let witnesses = verified.cosignatures.iter();
        messages.extend(witnesses.map(|(witness, _)| format!("It is cosigned by {}.", witness.name())));
    }
    for (file, old) in saved_files.iter().zip(&saved) {
        let old = old.checkpoint();
        trust::prove_extension(cluster, file, old, new).await?;
        let restored = match old.origin == new.origin {
            true => "",
            false => " The cluster has been restored from a backup since.",
        };
        messages.push(format!(
            "The log has {} entries. The {} of {} are unchanged.{restored}",
            new.size,
            old.size,
            file.display()
        ));
    }
    let text = signed.to_string();
    let json =
        || json!({ "origin": new.origin, "size": new.size, "root": hex::encode(new.root.0), "checkpoint": text });
    output.print_file(json, &text)?;
    messages.into_iter().for_each(print_stderr);
    Ok(Exit::Ok)
}

pub(crate) async fn print_consistency_proof(
    cluster: &Cluster,
    output: &mut Output,
    old_file: &Path,
    new_file: Option<&Path>,
) -> Result<Exit, Failure> {
    let old = trust::read_checkpoint(old_file)?;
    let checkpoint = match new_file {
        Some(file) => trust::read_checkpoint(file)?,
        None => trust::fetch_checkpoint(cluster, true).await?.0,
    };
    let (old, new) = (old.checkpoint(), checkpoint.checkpoint());
    if new_file.is_some() && old.size > new.size {
        return Err(Failure::usage(
            "--to",
            "this checkpoint is earlier than that of --since",
        ));
    }
    let (old_size, size) = (old.size, new.size);
    let proof = ConsistencyProof {
        old: old.size,
        proof: trust::prove_extension(cluster, old_file, old, new).await?,
        checkpoint,
    };
    let text = proof.to_string();
    output.print_file(|| json!({ "old_size": old_size, "size": size, "proof": text }), &text)?;
    Ok(Exit::Ok)
}

pub(crate) async fn print_key(
    cluster: &Cluster,
    output: &mut Output,
    trusted_keys: &[String],
    chain: bool,
) -> Result<Exit, Failure> {
    let keys = trust::read_keys("--follow", trusted_keys, KeyKind::Log)?;
    let text = if keys.is_empty() {
        let response = cluster.call(&v1::GetCheckpointRequest { cosigned: false }).await?;
        if chain { response.key_chain } else { response.key }
    } else {
        let (signed, chain) = trust::fetch_checkpoint(cluster, false).await?;
        let trust = TrustedKeys {
            keys,
            ..TrustedKeys::default()
        };
        trust
            .verify(&signed, &chain)
            .map_err(verification_failure)?
            .key
            .to_string()
    };
    if text.is_empty() {
        print_stderr("The chain is empty: no key of this log has endorsed a successor.");
    }
    let field = if chain { "key_chain" } else { "key" };
    output.print_file(|| json!({ field: text }), &text)?;
    Ok(Exit::Ok)
}

pub(crate) async fn rotate_key(
    cluster: &Cluster,
    output: &mut Output,
    reason: String,
    old_key_lost: bool,
    options: &RequestOptions,
) -> Result<Exit, Failure> {
    let context = build_context(options, None)?;
    let request = v1::RotateLogKeyRequest {
        context: to_proto_context(&context),
        reason,
        lost: old_key_lost,
    };
    let response = cluster.call(&request).await?;
    let message = match response.endorsed {
        true => {
            "The log has a new key, endorsed by the old one. Give the output of `portcullis log key` to each witness"
        }
        false => {
            "The log has a new key, which no earlier key has endorsed. Give the output of `portcullis log key` to each \
                  witness and auditor"
        }
    };
    let extra_fields = json!({ "key": response.key, "endorsed": response.endorsed });
    print_receipt(output, response.applied, &context, extra_fields, message)
}
