//! The session task for one partner. Fetches new editions (versions) of the partner's list and queries the queued
//! identifiers.

use std::convert::Infallible;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use portcullis_actors::block_in_place;
use portcullis_config::PartnerSection;
use portcullis_domain::backoff::Backoff;
use portcullis_domain::detail;
use portcullis_domain::id::Digest;
use portcullis_domain::outcome::RefusalReason;
use portcullis_proto::v1 as pb;
use portcullis_sharing::{BATCH_MAX, Error, Query, VerifiedEdition};
use portcullis_transfer::Activity;
use portcullis_wire::status::WriteFailure;
use tokio::time::{Instant, sleep, timeout_at};
use tonic::{Code, Status};

use super::link::{PartnerLink, Problem};
use super::remote::{self, Client};
use crate::selector::WatchListIndexes;

/// How often to poll for a new edition and to retry unchecked inspections.
const POLL_INTERVAL: Duration = Duration::from_secs(3);
const RETRY_BACKOFF: Backoff = Backoff::new(Duration::from_millis(500), Duration::from_secs(10));

struct Session {
    link: Arc<PartnerLink>,
    lists: WatchListIndexes,
    edition: Option<VerifiedEdition>,
    /// Failed connections since the last success.
    failures: usize,
}

pub(super) async fn run(
    link: Arc<PartnerLink>,
    section: Option<PartnerSection>,
    lists: WatchListIndexes,
    data_dir: PathBuf,
) {
    let Some(section) = section else {
        link.record_failure(Problem {
            cause: detail!("partner-not-configured"),
            detail: detail!("partner-add-to-configuration"),
        });
        return std::future::pending().await;
    };
    let mut session = Session {
        link,
        lists,
        edition: None,
        failures: 0,
    };
    let (address_count, mut backoff) = (section.addresses.len(), RETRY_BACKOFF);
    for address in section.addresses.iter().cycle() {
        let Err(mut problem) = match remote::connect(&section, address, &data_dir).await {
            Ok(client) => session.serve(client).await,
            Err(detail) => Err(Problem::from_error(detail!("partner-unreachable"), &detail)),
        };
        problem.detail = detail!("partner-address-error", address, error = problem.detail);
        session.failures += 1;
        if session.failures == 1 {
            tracing::warn!(partner = %session.link.name, cause = problem.cause.to_string(), detail = ?problem.detail.to_string(), "a partner check failed");
            backoff.reset();
        }
        // Report "unreachable" only after trying every address, so that one failed node does not mask the others'
        // errors.
        let tried_all = session.failures.is_multiple_of(address_count);
        if problem.cause != detail!("partner-unreachable") || tried_all {
            session.link.record_failure(problem);
            session.failures = session.failures.next_multiple_of(address_count);
            sleep(backoff.next_delay()).await;
        }
    }
}

impl Session {
    /// Uses one connection until it fails.
    async fn serve(&mut self, mut client: Client) -> Result<Infallible, Problem> {
        loop {
            let mut remaining_quota = self.refresh_edition(&mut client).await?;
            if remaining_quota == 0 {
                return Err(Problem {
                    cause: detail!("partner-quota-exhausted"),
                    detail: detail!("partner-quota-renewal"),
                });
            }
            let next_poll = Instant::now() + POLL_INTERVAL;
            while remaining_quota > 0 && Instant::now() < next_poll {
                let batch = self.link.peek_batch(remaining_quota.min(BATCH_MAX));
                let Some(listed) = self.query(&mut client, &batch).await? else {
                    break;
                };
                self.link.record_results(&batch, &listed);
                (remaining_quota, self.failures) = (remaining_quota - batch.len(), 0);
                if batch.is_empty() {
                    let _ = timeout_at(next_poll, self.link.queued.notified()).await;
                }
            }
            if self.link.take_recheck() {
                self.lists.request_recheck();
            }
        }
    }

    /// Gets a new edition if there is one, and returns the remaining quota.
    async fn refresh_edition(&mut self, client: &mut Client) -> Result<usize, Problem> {
        let known_edition_key = self.edition.as_ref().map(|current| current.public_key().to_vec());
        let request = pb::GetEditionRequest {
            // The name under which the partner shares its list with this port.
            share: self.link.partner.share.to_string(),
            known_edition: known_edition_key.clone().unwrap_or_default().into(),
        };
        let activity = Activity::default();
        let request = activity.track(tonic::Request::new(request));
        let response = remote::call(&activity, client.get_edition(request))
            .await
            .map_err(problem_from_status)?;
        if known_edition_key.as_deref() != Some(&response.edition[..]) {
            let pinned_key = &self.link.partner.key;
            let verify = || VerifiedEdition::new(pinned_key, &response.edition, &response.tags, &response.signature);
            let edition = block_in_place(verify).map_err(verification_problem)?;
            self.link.begin_edition(Digest(edition.public_key()));
            self.edition = Some(edition);
            self.lists.request_recheck();
        }
        Ok(response.remaining as usize)
    }

    /// Returns whether each identifier is listed, or `None` if the edition was stale and has been replaced.
    async fn query(&mut self, client: &mut Client, batch: &[String]) -> Result<Option<Vec<bool>>, Problem> {
        let Some(edition) = self.edition.as_ref().filter(|_| !batch.is_empty()) else {
            return Ok(Some(Vec::new()));
        };
        let (query, edition_key) = (
            block_in_place(|| Query::new(batch)).map_err(verification_problem)?,
            edition.public_key(),
        );
        let request = pb::EvaluateBlindedRequest {
            share: self.link.partner.share.to_string(),
            edition: edition_key.to_vec().into(),
            blinded: query.blinded().to_vec().into(),
        };
        let activity = Activity::default();
        let request = activity.track(tonic::Request::new(request));
        match remote::call(&activity, client.evaluate_blinded(request)).await {
            Ok(response) => block_in_place(|| query.finish(edition, &response.evaluated, &response.proof))
                .map(Some)
                .map_err(verification_problem),
            // Here `StalePlan` means that the query was for an outdated edition.
            Err(status) if has_reason(&status, RefusalReason::StalePlan) => {
                self.refresh_edition(client).await?;
                let replaced = self.edition.as_ref().is_some_and(|new| new.public_key() != edition_key);
                replaced.then_some(None).ok_or_else(|| problem_from_status(status))
            }
            Err(status) => Err(problem_from_status(status)),
        }
    }
}

fn has_reason(status: &Status, wanted: RefusalReason) -> bool {
    matches!(WriteFailure::from_status(status), WriteFailure::Refused { reason, .. } if reason == wanted.as_str())
}

fn problem_from_status(status: Status) -> Problem {
    let cause = match status.code() {
        _ if has_reason(&status, RefusalReason::QuotaSpent) => detail!("partner-quota-exhausted"),
        Code::PermissionDenied | Code::Unauthenticated => detail!("partner-denies-access"),
        Code::InvalidArgument | Code::FailedPrecondition | Code::Unimplemented => detail!("partner-refuses-request"),
        _ => detail!("partner-unreachable"),
    };
    Problem::from_error(cause, status.message())
}

fn verification_problem(error: Error) -> Problem {
    let cause = match error {
        Error::Signature => detail!("partner-key-differs"),
        _ => detail!("partner-response-unverifiable"),
    };
    Problem::from_error(cause, &error.to_string())
}
