//! Authenticates users by a session token instead of a certificate.

use std::collections::HashMap;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use portcullis_consensus::Consensus;
use portcullis_domain::access::Name;
use portcullis_domain::command::{CommandBody, ExternalBody, ExternalCommand};
use portcullis_domain::id::{Digest, Principal, RequestId, SourceId};
use portcullis_domain::session::Session;
use portcullis_wire::login::digest_of_secret;
use portcullis_wire::status;
use tokio::time::Instant;
use tonic::{Code, Status};

use super::Peer;
use crate::actor_ports::command_without_timestamp;
use crate::clock::PortTime;

/// The source ID of session commands in the decision log.
pub const SOURCE: &str = "login";
/// Minimum time between attempts to record a session's activity.
const ACTIVITY_RETRY_INTERVAL: Duration = Duration::from_secs(10);

/// The session token presented with a call.
#[derive(Clone, Copy)]
pub(super) struct SessionToken<'a> {
    pub(super) secret: &'a str,
    /// Whether a user action caused the call. A page that refreshes itself must not keep an unattended screen logged
    /// in.
    pub(super) is_user_activity: bool,
}

/// Validates sessions and records their activity. Clones share state.
#[derive(Clone)]
pub(super) struct Sessions {
    consensus: Consensus,
    port_time: PortTime,
    /// When this node last proposed an activity record for each session.
    last_proposed: Arc<Mutex<HashMap<Digest, Instant>>>,
}

impl Sessions {
    pub(super) fn new(consensus: Consensus, port_time: PortTime) -> Self {
        Self {
            consensus,
            port_time,
            last_proposed: Arc::default(),
        }
    }

    /// Validates a token, and returns the session's owner and digest.
    ///
    /// # Errors
    /// Fails with `Unauthenticated` if the connection is neither encrypted nor local, or the session is unknown or has
    /// ended.
    pub(super) fn authenticate(&self, peer: &Peer, token: SessionToken<'_>) -> Result<(Name, Digest), Status> {
        let refuse = |reason: &str, message: &str| status::denied(Code::Unauthenticated, reason, message);
        if !peer.is_secure() {
            let message = "a session must not be sent unencrypted: use https://, and log in again because this session may be \
             compromised";
            return Err(refuse("NOT_ENCRYPTED", message));
        }
        let now = self.port_time.now();
        let session = digest_of_secret("authorization", token.secret).ok().and_then(|digest| {
            let found = self
                .consensus
                .with_ledger(|ledger| ledger.session(&digest, now).cloned());
            Some((digest, found?))
        });
        let Some((digest, session)) = session else {
            return Err(session_ended());
        };
        if token.is_user_activity && session.needs_refresh(now) {
            self.record_activity(digest, &session);
        }
        Ok((session.name, digest))
    }

    pub(super) fn is_valid(&self, session: &Digest) -> bool {
        let now = self.port_time.now();
        self.consensus
            .with_ledger(|ledger| ledger.session(session, now).is_some())
    }

    /// Records session activity in the ledger. Concurrent proposals from several nodes have the same request ID and are
    /// deduplicated.
    fn record_activity(&self, digest: Digest, session: &Session) {
        let mut last_proposed = self.last_proposed.lock().unwrap_or_else(PoisonError::into_inner);
        if last_proposed
            .get(&digest)
            .is_some_and(|at| at.elapsed() < ACTIVITY_RETRY_INTERVAL)
        {
            return;
        }
        last_proposed.retain(|_, at| at.elapsed() < ACTIVITY_RETRY_INTERVAL);
        last_proposed.insert(digest, Instant::now());
        let last_used_at = session.used;
        let request = format!("use-{:.24}-{}", digest.to_string(), last_used_at.0);
        let Some(command) = session_command(request, &session.name, ExternalBody::UseSession { session: digest })
        else {
            return;
        };
        let consensus = self.consensus.clone();
        tokio::spawn(async move {
            // On failure, a later call retries.
            let _ = consensus.propose(vec![command]).await;
        });
    }
}

/// Returns the error for an unknown or ended session.
pub(super) fn session_ended() -> Status {
    let message = "this session has ended; log in again (`portcullis login`)";
    status::denied(Code::Unauthenticated, "SESSION_ENDED", message)
}

/// Builds a session command on behalf of `name`. Returns `None` if the request ID or principal is invalid.
fn session_command(request: String, name: &Name, body: ExternalBody) -> Option<portcullis_domain::command::Command> {
    let command = ExternalCommand {
        source: SourceId::new(SOURCE).ok()?,
        request: RequestId::new(request).ok()?,
        principal: Principal::new(name.to_string()).ok()?,
        body,
    };
    Some(command_without_timestamp(CommandBody::External(command), String::new()))
}
