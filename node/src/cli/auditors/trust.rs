//! Helpers for commands that verify the log: parses trusted keys, and loads checkpoints from files or from the cluster.

use std::fs::File;
use std::io::Read as _;
use std::path::Path;
use std::str::FromStr;

use portcullis_domain::id::Digest;
use portcullis_domain::text_file;
use portcullis_proto::v1;
use portcullis_tlog::proof::verify_consistency;
use portcullis_tlog::{Checkpoint, Error, KeyChain, KeyKind, SignedCheckpoint, TrustedKeys, VerifierKey};

use crate::cli::files;
use crate::client::Cluster;
use crate::failure::{Exit, Failure, sanitize_text};
use crate::output::print_stderr;

/// Printed when a file was verified without a trusted key or root.
pub(crate) const UNTRUSTED_WARNING: &str = "Nothing was checked against a key or root that you trust, so this proves nothing about the \
                                    port's log: anybody can make a file that passes.";
/// Input size limit, well above the largest receipt or key chain.
const MAX_FILE_BYTES: u64 = 8 << 20;

/// The keys that a verifier trusts.
#[derive(Debug, Clone, Default, clap::Args)]
pub struct TrustArgs {
    /// Trusted log key from `log key`, or a file with one key per line. Repeatable.
    #[arg(long, value_name = "KEY|FILE")]
    key: Vec<String>,
    /// Key of a witness that must have cosigned, or a file with one key per line. Repeatable.
    #[arg(long, value_name = "KEY|FILE", requires = "key")]
    witness: Vec<String>,
    /// How many of these witnesses must have cosigned; all by default.
    #[arg(long, value_name = "N", requires = "witness")]
    witness_quorum: Option<usize>,
}

impl TrustArgs {
    /// Loads the trusted keys. Returns `None` if `--key` was not given.
    pub(crate) fn load(&self) -> Result<Option<TrustedKeys>, Failure> {
        let trust = TrustedKeys {
            keys: read_keys("--key", &self.key, KeyKind::Log)?,
            witnesses: read_keys("--witness", &self.witness, KeyKind::Witness)?,
            quorum: self.witness_quorum,
        };
        let witnesses = trust.witnesses.len();
        if trust.quorum.is_some_and(|quorum| !(1..=witnesses).contains(&quorum)) {
            let message = format!("expected 1 to {witnesses}, the number of witnesses");
            return Err(Failure::usage("--witness-quorum", message));
        }
        Ok((!trust.keys.is_empty()).then_some(trust))
    }
}

/// Parses and deduplicates the keys given for `option`. Each value is a key or the path of a key file.
pub(crate) fn read_keys(option: &str, values: &[String], kind: KeyKind) -> Result<Vec<VerifierKey>, Failure> {
    let mut keys = Vec::new();
    for value in values {
        let file = Path::new(value);
        // A key has three parts separated by `+`.
        let is_key = value.matches('+').count() >= 2 && !file.exists();
        let text = if is_key {
            value.clone()
        } else {
            read_normalized_text(file)?
        };
        let to_failure = |message: String| match is_key {
            true => Failure::usage(option, message),
            false => files::failure(file, message),
        };
        let lines = text.lines().map(str::trim);
        let lines: Vec<&str> = lines
            .filter(|line| !line.is_empty() && !line.starts_with('#'))
            .collect();
        if lines.is_empty() {
            return Err(to_failure("the file has no key".to_owned()));
        }
        for line in lines {
            let key: VerifierKey = line.parse().map_err(|error: Error| to_failure(error.to_string()))?;
            if key.kind() != kind {
                return Err(to_failure(match key.kind() {
                    KeyKind::Log => format!("{} is the key of a log, not of a witness", key.label()),
                    KeyKind::Witness => format!("{} is the key of a witness, not of a log", key.label()),
                }));
            }
            if !keys.contains(&key) {
                keys.push(key);
            }
        }
    }
    Ok(keys)
}

/// Reads a small text file and normalises its encoding and line endings, so that signatures still verify after an
/// editor or mail client has changed them.
pub(crate) fn read_normalized_text(file: &Path) -> Result<String, Failure> {
    let mut bytes = Vec::new();
    File::open(file)
        .and_then(|open| open.take(MAX_FILE_BYTES + 1).read_to_end(&mut bytes))
        .map_err(|error| files::failure(file, format!("cannot read the file: {error}")))?;
    if bytes.len() as u64 > MAX_FILE_BYTES {
        return Err(files::failure(
            file,
            "it is larger than 8 MiB, so it is not a proof, checkpoint or key",
        ));
    }
    let text = text_file::decode(&bytes).map_err(|error| files::failure(file, error.to_string()))?;
    Ok(text.trim().replace("\r\n", "\n") + "\n")
}

/// Parses `text` as a checkpoint, proof or other log format. `file` is used in error messages.
pub(crate) fn parse<T: FromStr<Err = Error>>(file: &Path, text: &str) -> Result<T, Failure> {
    text.parse()
        .map_err(|error: Error| files::failure(file, error.to_string()))
}

/// Reads a checkpoint from a file without verifying its signatures.
pub(crate) fn read_checkpoint(file: &Path) -> Result<SignedCheckpoint, Failure> {
    parse(file, &read_normalized_text(file)?)
}

/// Fetches a checkpoint of the current head without verifying it. Prints a warning for each witness that failed to
/// cosign.
pub(crate) async fn fetch_checkpoint(
    cluster: &Cluster,
    cosigned: bool,
) -> Result<(SignedCheckpoint, KeyChain), Failure> {
    let response = cluster.call(&v1::GetCheckpointRequest { cosigned }).await?;
    for error in &response.witness_errors {
        print_stderr(format!("warning: {}", sanitize_text(error)));
    }
    Ok((
        response.checkpoint.parse().map_err(verification_failure)?,
        response.key_chain.parse().map_err(verification_failure)?,
    ))
}

/// Fetches the consistency proof between two log sizes without verifying it.
pub(crate) async fn fetch_consistency(cluster: &Cluster, old: u64, new: u64) -> Result<Vec<Digest>, Failure> {
    let request = v1::GetConsistencyProofRequest {
        old_size: old,
        new_size: new,
    };
    let response = cluster.call(&request).await?;
    response.hashes.iter().map(|hash| decode_digest(hash)).collect()
}

/// Converts a hash from a response to a `Digest`, checking its length.
pub(crate) fn decode_digest(bytes: &[u8]) -> Result<Digest, Failure> {
    let hash = bytes.try_into().map(Digest);
    hash.map_err(|_| {
        Failure::new(
            Exit::VerificationFailed,
            "the node sent a hash that does not have 32 bytes",
        )
    })
}

/// Fetches and verifies the proof that the log at checkpoint `new` extends the log at checkpoint `old`. `file` is the
/// path of `old`, for error messages.
pub(crate) async fn prove_extension(
    cluster: &Cluster,
    file: &Path,
    old: &Checkpoint,
    new: &Checkpoint,
) -> Result<Vec<Digest>, Failure> {
    let proof = match old.size < new.size {
        true => fetch_consistency(cluster, old.size, new.size).await?,
        false => Vec::new(),
    };
    check_extension(file, old, new, &proof).map(|()| proof)
}

/// Verifies the proof that the log at checkpoint `new` extends the log at checkpoint `old`. `file` is the path of
/// `old`, for error messages.
pub(crate) fn check_extension(
    file: &Path,
    old: &Checkpoint,
    new: &Checkpoint,
    proof: &[Digest],
) -> Result<(), Failure> {
    verify_consistency(old, new, proof).map_err(|error| {
        let failure = verification_failure(error).with_field(file.display().to_string());
        match old.origin == new.origin {
            true => failure,
            false => failure.with_hint(format!(
                "the earlier checkpoint is of {}, the later one of {}: another cluster, or a restore from a backup that \
                 lacked some of its entries (`portcullis events tail --from 0 --kind restored`)",
                old.origin, new.origin
            )),
        }
    })
}

/// Converts a verification error to a failure with a suggested next step.
pub(crate) fn verification_failure(error: Error) -> Failure {
    let hint = match error {
        Error::UntrustedKey { .. } => {
            "check that the key is this port's; after a rotation or restore, offline checks need the key chain (`portcullis log \
             key --chain`); after a lost key, get the new one from the port's administrator"
        }
        Error::TooFewCosignatures { .. } => "get a new checkpoint once the witnesses cosign again: portcullis alarm ls",
        _ => "keep the files and notify the auditor",
    };
    Failure::new(Exit::VerificationFailed, error.to_string()).with_hint(hint)
}
