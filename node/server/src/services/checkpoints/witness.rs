//! An HTTP client for the witness protocol (c2sp.org/tlog-witness).

use std::error::Error;
use std::sync::atomic::{AtomicU64, Ordering};

use portcullis_config::WitnessSection;
use portcullis_domain::detail;
use portcullis_domain::detail::Detail;
use portcullis_identity::web::WebTlsClient;
use portcullis_tlog::{ConsistencyProof, Note, Signature, SignedCheckpoint, VerifierKey};
use reqwest::Client;
use reqwest::redirect::Policy;
use tokio::time::{Instant, timeout_at};

use crate::services::Core;

const MAX_RESPONSE_BYTES: usize = 64 << 10;
/// Maximum requests per checkpoint. The first request may only discover the witness's log size, which other nodes can
/// advance concurrently.
const MAX_ATTEMPTS: usize = 4;

pub(super) struct Witness {
    pub(super) config: WitnessSection,
    client: Result<Client, String>,
    /// The last log size that this node saw the witness cosign. Not persisted, because the witness responds to a wrong
    /// size with the correct one.
    last_cosigned_size: AtomicU64,
}

/// The reason a witness did not cosign.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum CosignError {
    /// Another node has just sent the witness a newer checkpoint.
    Superseded,
    /// A retry may succeed.
    Unreachable(Detail),
    /// Requires operator intervention.
    Refused(Detail),
}

enum Response {
    Cosigned(Signature),
    /// Contains the log size that the witness last cosigned.
    Conflict(u64),
}

impl CosignError {
    pub(super) fn to_detail(&self, witness: &Witness) -> Detail {
        let witness = &witness.config.name;
        match self {
            Self::Superseded => detail!("witness-superseded", witness),
            Self::Unreachable(cause) => detail!("witness-unavailable", witness, cause),
            Self::Refused(cause) => detail!("witness-refuses", witness, cause),
        }
    }
}

impl Witness {
    pub(super) fn new(config: &WitnessSection) -> Self {
        Self {
            config: config.clone(),
            client: build_client(config),
            last_cosigned_size: AtomicU64::new(0),
        }
    }

    /// Requests and verifies the witness's cosignature of `checkpoint`.
    pub(super) async fn cosign(
        &self,
        core: &Core,
        checkpoint: &SignedCheckpoint,
        deadline: Instant,
    ) -> Result<Signature, CosignError> {
        let cosigned = timeout_at(deadline, Box::pin(self.negotiate(core, checkpoint))).await;
        cosigned.unwrap_or_else(|_| Err(CosignError::Unreachable(detail!("witness-timeout"))))
    }

    async fn negotiate(&self, core: &Core, checkpoint: &SignedCheckpoint) -> Result<Signature, CosignError> {
        let local_error =
            |status: tonic::Status| CosignError::Unreachable(detail!("witness-local-error", cause = status.message()));
        let size = checkpoint.checkpoint().size;
        let mut old_size = self.last_cosigned_size.load(Ordering::Relaxed);
        for _ in 0..MAX_ATTEMPTS {
            if old_size > size {
                let local_size = core.quorum_view().await.map_err(local_error)?.log_size;
                return Err(match old_size > local_size {
                    true => CosignError::Refused(detail!("witness-ahead-of-log", entries = old_size)),
                    false => CosignError::Superseded,
                });
            }
            let request = ConsistencyProof {
                old: old_size,
                proof: core.consistency_proof(old_size, size).await.map_err(local_error)?,
                checkpoint: checkpoint.clone(),
            };
            let (status, body) = self.post(request.to_string()).await?;
            match parse_response(status, &body, checkpoint, &self.config.key)? {
                Response::Cosigned(signature) => {
                    self.last_cosigned_size.store(size, Ordering::Relaxed);
                    return Ok(signature);
                }
                // In protocol version 1.0, this means a different root hash at the same size.
                Response::Conflict(witness_size) if witness_size == old_size => return Err(inconsistent_log_error()),
                Response::Conflict(witness_size) => old_size = witness_size,
            }
        }
        Err(CosignError::Unreachable(detail!("witness-size-unstable")))
    }

    async fn post(&self, body: String) -> Result<(u16, String), CosignError> {
        let failed = |error: reqwest::Error| {
            let cause = std::iter::successors(Some(&error as &dyn Error), |error| (*error).source()).last();
            CosignError::Unreachable(Detail::verbatim(cause.map(ToString::to_string).unwrap_or_default()))
        };
        let client = self
            .client
            .as_ref()
            .map_err(|reason| CosignError::Refused(Detail::verbatim(reason)))?;
        let url = format!("{}/add-checkpoint", self.config.url.trim_end_matches('/'));
        let mut response = client.post(url).body(body).send().await.map_err(failed)?;
        let mut bytes = Vec::new();
        while let Some(chunk) = response.chunk().await.map_err(failed)? {
            bytes.extend_from_slice(&chunk);
            if bytes.len() > MAX_RESPONSE_BYTES {
                return Err(CosignError::Refused(detail!("witness-response-too-large")));
            }
        }
        Ok((response.status().as_u16(), String::from_utf8_lossy(&bytes).into_owned()))
    }
}

fn build_client(config: &WitnessSection) -> Result<Client, String> {
    let builder = Client::builder().redirect(Policy::none());
    let builder = match config.url.starts_with("https://") {
        true => {
            let web = WebTlsClient::with_trust_roots(config.authorities.as_deref());
            builder.tls_backend_preconfigured(web.map_err(|error| format!("witnesses.authorities: {error}"))?.config())
        }
        // Works on a machine without a trust store.
        false => builder.no_proxy().tls_certs_only([]),
    };
    builder.build().map_err(|error| error.to_string())
}

fn inconsistent_log_error() -> CosignError {
    CosignError::Refused(detail!("witness-log-inconsistent"))
}

/// Parses a witness's response. Errors omit the response body, because they can end up in the decision log.
fn parse_response(
    status: u16,
    body: &str,
    checkpoint: &SignedCheckpoint,
    key: &VerifierKey,
) -> Result<Response, CosignError> {
    let refused = CosignError::Refused;
    match status {
        200 => {
            let mut lines = body.lines().filter_map(|line| line.parse::<Signature>().ok());
            let is_valid = |line: &Signature| {
                let note = Note {
                    text: checkpoint.note().text.clone(),
                    signatures: vec![line.clone()],
                };
                matches!(note.cosigned_at(key), Ok(Some(_)))
            };
            let cosignature = lines.find(is_valid).map(Response::Cosigned);
            cosignature.ok_or_else(|| refused(detail!("witness-cosignature-invalid")))
        }
        409 => {
            let size = body.trim().parse().map(Response::Conflict);
            size.map_err(|_| refused(detail!("witness-size-missing")))
        }
        403 => Err(refused(detail!("witness-key-unknown"))),
        404 => Err(refused(detail!("witness-log-unknown"))),
        422 => Err(inconsistent_log_error()),
        408 | 429 | 500.. => Err(CosignError::Unreachable(detail!("witness-http-status", status))),
        _ => Err(CosignError::Refused(detail!("witness-http-status", status))),
    }
}

#[cfg(test)]
mod tests {
    use portcullis_domain::id::Digest;
    use portcullis_tlog::{Checkpoint, Signer};

    use super::*;

    #[test]
    fn verifies_cosignatures_and_classifies_errors() {
        let checkpoint = Checkpoint {
            origin: "log".to_owned(),
            size: 3,
            root: Digest([1; 32]),
        };
        let signed = checkpoint.sign(&Signer::new("log", [1; 32]));
        let (witness, other) = (Signer::new("w", [2; 32]), Signer::new("w", [3; 32]));
        let read = |status, body: &str| parse_response(status, body, &signed, &witness.witness_verifier());
        let text = &signed.note().text;
        let (good, foreign, stale) = (witness.cosign(text, 7), other.cosign(text, 7), witness.cosign("x\n", 7));
        let both = read(200, &format!("{foreign}\n{good}\n"));
        assert!(matches!(both, Ok(Response::Cosigned(found)) if found == good));
        assert!(matches!(read(409, "12\n"), Ok(Response::Conflict(12))));
        for body in [foreign.to_string(), stale.to_string(), "<html>".to_owned()] {
            assert!(matches!(read(200, &body), Err(CosignError::Refused(_))), "{body}");
        }
        for status in [301, 400, 403, 404, 409, 422] {
            assert!(matches!(read(status, ""), Err(CosignError::Refused(_))), "{status}");
        }
        for status in [429, 503] {
            assert!(matches!(read(status, ""), Err(CosignError::Unreachable(_))), "{status}");
        }
    }
}
