//! Enrolment and login. The node verifies the secrets, and the ledger ensures that each code and invitation works only once.

use std::sync::Arc;
use std::time::Duration;

use portcullis_domain::access::Name;
use portcullis_domain::command::{CommandBody, ExternalBody, ExternalCommand, NewSession, UserCommand};
use portcullis_domain::detail;
use portcullis_domain::id::{Digest, InvalidId, Principal, RequestId, SourceId};
use portcullis_domain::outcome::RefusalReason;
use portcullis_domain::user::{CredentialState, UserChange};
use portcullis_proto::v1 as pb;
use portcullis_wire::login::digest_of_secret;
use portcullis_wire::status;
use portcullis_wire::user::parse_user_name;
use tokio::time::{Instant, sleep_until};
use tonic::{Code, Status};

use super::credential::{Credential, CredentialUpdate};
use super::password::PasswordHasher;
use super::throttle::LoginThrottle;
use super::totp;
use crate::access::{LOGIN_SOURCE, Peer};
use crate::login::LoginSettings;
use crate::personal::Kind;
use crate::services::targeting::invalid;
use crate::services::{Core, RpcContext};

/// Every failed login takes at least this long, because a correct password is followed by a Raft commit. Otherwise the
/// extra delay would reveal that the password was right and only the code was wrong.
const MIN_FAILURE_DURATION: Duration = Duration::from_millis(750);

pub(in crate::services) struct Authenticator {
    core: Arc<Core>,
    logins: LoginSettings,
    hasher: PasswordHasher,
    throttle: LoginThrottle,
}

/// Returns the same error for every cause of a failed login.
fn login_refused() -> Status {
    status::denied_typed(Code::Unauthenticated, "LOGIN_REFUSED", &detail!("login-refused"))
}

impl Authenticator {
    pub(in crate::services) fn new(core: Arc<Core>, logins: LoginSettings) -> Self {
        Self {
            core,
            logins,
            hasher: PasswordHasher::new(),
            throttle: LoginThrottle::default(),
        }
    }

    pub(super) async fn invited_user(&self, secret: &str, peer: &Peer, rpc: &RpcContext) -> Result<Name, Status> {
        self.require_encryption_and_catch_up(peer, rpc).await?;
        self.find_invitation(secret, peer).map(|(name, _)| name)
    }

    pub(super) async fn enrol(
        &self,
        request: pb::EnrolUserRequest,
        peer: &Peer,
        rpc: &RpcContext,
    ) -> Result<Name, Status> {
        let session = digest_of_secret("secret", &request.secret).map_err(invalid)?;
        self.require_encryption_and_catch_up(peer, rpc).await?;
        if let Some(name) = self.session_owner(session) {
            return Ok(name);
        }
        let (name, invitation) = self.find_invitation(&request.invitation, peer)?;
        let current_step = self.totp_step();
        let update = CredentialUpdate::validate(
            &request.credentials.unwrap_or_default(),
            name.id.as_str(),
            true,
            current_step,
        )?;
        let record = self.store_credential(&update, &Credential::random()).await?;
        let change = UserChange::Enrolled {
            invitation,
            record,
            step: update.totp_step().unwrap_or(current_step),
        };
        self.commit(&name, change, Some(session), rpc).await?;
        Ok(name)
    }

    pub(super) async fn authenticate(
        &self,
        request: pb::AuthenticateUserRequest,
        peer: &Peer,
        rpc: &RpcContext,
    ) -> Result<Name, Status> {
        let session = digest_of_secret("secret", &request.secret).map_err(invalid)?;
        let factors = [&request.password, &request.code, &request.recovery_code];
        if factors.iter().filter(|factor| !factor.is_empty()).count() < 2 {
            return Err(status::invalid_typed("code", &detail!("login-needs-two-factors")));
        }
        self.require_encryption_and_catch_up(peer, rpc).await?;
        if let Some(name) = self.session_owner(session) {
            return Ok(name);
        }
        let started = Instant::now();
        let result = Box::pin(self.verify(&request, session, peer, rpc)).await;
        if result
            .as_ref()
            .is_err_and(|status| status.code() == Code::Unauthenticated)
        {
            // Do not log the user name, because people sometimes type their password into that field.
            self.core
                .access
                .monitor()
                .authentication_failed(peer, "wrong name, password or code");
            sleep_until(started + MIN_FAILURE_DURATION).await;
        }
        result
    }

    async fn verify(
        &self,
        request: &pb::AuthenticateUserRequest,
        session: Digest,
        peer: &Peer,
        rpc: &RpcContext,
    ) -> Result<Name, Status> {
        let entered_name = parse_user_name(&request.name).map_err(|_| login_refused())?;
        let current_step = self.totp_step();
        // Validate the replacement credentials first, so that an error in them neither consumes a code nor reveals
        // whether the factors are correct.
        let update = match &request.replacement {
            Some(new) => Some(CredentialUpdate::validate(
                new,
                entered_name.id.as_str(),
                false,
                current_step,
            )?),
            None => None,
        };
        let (name, state) = self
            .core
            .consensus
            .with_ledger(|ledger| match ledger.find_user(&entered_name) {
                Some((name, user)) => (name.clone(), user.credential.clone()),
                None => (entered_name.clone(), None),
            });
        let credential = self.load_credential(&name, state.as_ref()).await?;
        let recovery_code = credential
            .position_of_recovery_code(&request.recovery_code)
            .filter(|index| {
                state
                    .as_ref()
                    .is_some_and(|state| !state.spent_recovery_codes.contains(index))
            });

        // Key the throttle by credential record, so that new credentials start with a fresh counter on every node.
        let throttle_key = state.as_ref().map_or_else(
            || format!("person/{}", name.folded_id()),
            |state| state.record.to_string(),
        );
        // Attempts with a valid recovery code are counted without the address. An attacker at the same address
        // therefore cannot block them by failing logins.
        let address = peer
            .address
            .filter(|_| recovery_code.is_none())
            .map(|address| address.ip().to_canonical());
        if let Err(wait) = self.throttle.admit(address, &throttle_key, Instant::now()) {
            let detail = detail!("login-throttled", seconds = wait.as_secs() + 1);
            return Err(status::denied_typed(Code::Unauthenticated, "LOGIN_THROTTLED", &detail));
        }

        let password_ok =
            request.password.is_empty() || self.hasher.verify(credential.password, &request.password).await?;
        let recovery_code_ok = request.recovery_code.is_empty() || recovery_code.is_some();
        let record = state
            .filter(|_| password_ok && recovery_code_ok)
            .ok_or_else(login_refused)?
            .record;
        let mut step = None;
        if !request.code.is_empty() {
            self.commit(&name, UserChange::CodeAttempted { step: current_step }, None, rpc)
                .await?;
            step = Some(totp::verify(&credential.totp_key, &request.code, current_step).ok_or_else(login_refused)?);
        }
        let replacement = match &update {
            Some(update) => Some((self.store_credential(update, &credential).await?, update.totp_step())),
            None => None,
        };
        let change = UserChange::Authenticated {
            record,
            step,
            recovery_code,
            replacement,
        };
        self.commit(&name, change, Some(session), rpc).await?;
        self.throttle.clear(address, &throttle_key);
        Ok(name)
    }

    /// Refuses an unencrypted connection, and brings this node's ledger up to date.
    async fn require_encryption_and_catch_up(&self, peer: &Peer, rpc: &RpcContext) -> Result<(), Status> {
        if !peer.is_secure() {
            return Err(status::denied_typed(
                Code::Unauthenticated,
                "NOT_ENCRYPTED",
                &detail!("login-not-encrypted"),
            ));
        }
        self.catch_up(rpc).await
    }

    async fn catch_up(&self, rpc: &RpcContext) -> Result<(), Status> {
        Box::pin(self.core.read_ledger(pb::Consistency::Quorum.into(), rpc))
            .await
            .map(drop)
    }

    /// Returns the current TOTP step. Uses real time instead of the port's clock, as authenticator apps do.
    fn totp_step(&self) -> u64 {
        totp::step_at(self.core.port_time.unix_ms())
    }

    fn session_owner(&self, session: Digest) -> Option<Name> {
        let now = self.core.port_time.now();
        self.core
            .consensus
            .with_ledger(|ledger| ledger.session(&session, now).map(|session| session.name.clone()))
    }

    fn find_invitation(&self, secret: &str, peer: &Peer) -> Result<(Name, Digest), Status> {
        let incomplete = |_| status::invalid_typed("invitation", &detail!("login-link-incomplete"));
        let invitation = digest_of_secret("invitation", secret).map_err(incomplete)?;
        let now = self.core.port_time.now();
        match self
            .core
            .consensus
            .with_ledger(|ledger| ledger.invitee_of(invitation, now).cloned())
        {
            Ok(name) => Ok((name, invitation)),
            Err(refusal) => {
                self.core
                    .access
                    .monitor()
                    .authentication_failed(peer, "unknown invitation");
                Err(status::refused(&refusal))
            }
        }
    }

    async fn load_credential(&self, name: &Name, state: Option<&CredentialState>) -> Result<Credential, Status> {
        let Some(state) = state else {
            return Ok(Credential::random());
        };
        let record = Box::pin(self.core.personal.get_record(state.record)).await?.found();
        let credential = record.and_then(|record| serde_json::from_slice::<Credential>(record.content()).ok());
        Ok(credential.unwrap_or_else(|| {
            tracing::warn!(user = %name, "no node has this account's credentials; run `portcullis user reset`");
            Credential::random()
        }))
    }

    async fn store_credential(&self, update: &CredentialUpdate, old: &Credential) -> Result<Digest, Status> {
        let credential = update.apply(old, &self.hasher).await?;
        let content = serde_json::to_vec(&credential).map_err(|_| status::internal("cannot encode the credentials"))?;
        Box::pin(self.core.personal.put(Kind::Credential, content)).await
    }

    async fn commit(
        &self,
        name: &Name,
        change: UserChange,
        session: Option<Digest>,
        rpc: &RpcContext,
    ) -> Result<(), Status> {
        let (lasts_ms, idle_ms) = self.logins.session_limits_ms();
        let mut body = UserCommand::new(name.clone(), change);
        body.session = session.map(|id| NewSession { id, lasts_ms, idle_ms });
        let invalid_id = |error: InvalidId| status::internal(&error.to_string());
        let command = ExternalCommand {
            source: SourceId::new(LOGIN_SOURCE).map_err(invalid_id)?,
            // Use a random id, because an attempt served from the response cache would not be counted.
            request: RequestId::new(format!("user-{:032x}", rand::random::<u128>())).map_err(invalid_id)?,
            principal: Principal::new(name.to_string()).map_err(invalid_id)?,
            body: ExternalBody::User(Box::new(body)),
        };
        match Box::pin(self.core.propose(CommandBody::External(command), rpc)).await {
            Err(status) if status.message().starts_with(RefusalReason::CodeRefused.as_str()) => Err(login_refused()),
            Err(status) => Err(status),
            // The caller's next request must find the session on this node.
            Ok(_) if session.is_some() => self.catch_up(rpc).await,
            Ok(_) => Ok(()),
        }
    }
}
