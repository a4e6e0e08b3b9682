//! Authentication and authorization (RBAC) of calls to this node.
//!
//! A connection authenticates its [`Peer`] by a certificate. Each call is looked up in one table ([`methods`]) and checked
//! against the roles that the ledger grants that name, so all nodes agree and a revocation takes effect at once. Without
//! certificates, claimed names are trusted and every call is allowed; the node then listens only on loopback.
//!
//! | file | purpose |
//! |---|---|
//! | `mod` | the authorization decision |
//! | `methods` | which role may call which method |
//! | `guard` | middleware that authorizes calls to every service |
//! | `handshake` | the TLS handshake and peer authentication |
//! | `rate_limit` | per-caller rate limits and connection limits |
//! | `first_admin` | bootstrap of the first administrator, and access recovery |
//! | `monitor` | security events and alarms |
//! | `sessions` | authentication by session instead of a certificate |

mod first_admin;
mod guard;
mod handshake;
mod members;
pub mod methods;
mod monitor;
mod rate_limit;
mod sessions;

use std::time::Duration;

use portcullis_consensus::Consensus;
use portcullis_domain::access::{Name, NameKind, Role};
use portcullis_domain::command::{DocumentCommand, ExternalBody, ExternalCommand, VisitCommand};
use portcullis_domain::detail;
use portcullis_domain::id::{DeviceId, Digest, LABEL_MAX, LaneId, NodeId, Principal};
use portcullis_domain::outcome::{Refusal, RefusalReason};
use portcullis_ledger::{Ledger, Scope};
use portcullis_wire::audience::Audience;
use portcullis_wire::reader::Reader;
use portcullis_wire::status;
use tokio::sync::watch;
use tonic::{Code, Status};

pub use self::first_admin::grant_first_administrator;
pub use self::guard::{Guard, METRICS_PATH};
pub use self::handshake::accept_tls;
pub(crate) use self::handshake::authenticate_incoming;
use self::methods::Callers;
pub use self::monitor::Monitor;
pub use self::rate_limit::{CallRateLimiter, ConnectionLimiter};
pub use self::sessions::SOURCE as LOGIN_SOURCE;
use self::sessions::{SessionToken, Sessions};
use crate::clock::PortTime;
use crate::log_throttle::LogThrottle;
pub use crate::peer::{Authentication, Peer};

/// Minimum time between log messages about rejected calls or connections.
const DENIAL_LOG_INTERVAL: Duration = Duration::from_secs(10);
/// How often the caller of an open stream is reauthorized.
const REAUTHORIZE_INTERVAL: Duration = Duration::from_millis(500);
/// Path prefix of node-to-node calls.
const INTERNAL_PREFIX: &str = "/portcullis.internal.v1.";
/// Path prefix of Raft calls, which must identify the calling node.
const RAFT_PREFIX: &str = "/portcullis.internal.v1.Raft/";

/// Metadata key that marks a request as forwarded by another node, which has authenticated its principal.
pub(crate) const FORWARDED_HEADER: &str = "portcullis-passed-on";

/// The identity of a caller, which handlers extract from the request.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Caller {
    /// The authentication result.
    pub proof: Authentication,
    /// The session's digest, if the caller used a session instead of a certificate.
    pub session: Option<Digest>,
    /// Whether the call is marked as forwarded by another node.
    pub passed_on: bool,
}

/// The authentication result, which the guard attaches as a request extension.
#[derive(Debug, Clone, Default)]
pub struct AuthContext {
    proof: Authentication,
    session: Option<Digest>,
    is_stranger: bool,
}

/// Refuses a caller whose certificate names a node of another cluster, and may be forged.
pub(crate) fn refuse_stranger(extensions: &tonic::Extensions) -> Result<(), Status> {
    match extensions
        .get::<AuthContext>()
        .is_some_and(|context| context.is_stranger)
    {
        true => Err(members::stranger_refusal()),
        false => Ok(()),
    }
}

impl Caller {
    /// The caller of a request.
    pub(crate) fn from_request<T>(request: &tonic::Request<T>) -> Self {
        Self::from_parts(request.extensions(), request.metadata())
    }

    /// Not generic, so that it is compiled once instead of once for each gRPC method.
    fn from_parts(extensions: &tonic::Extensions, metadata: &tonic::metadata::MetadataMap) -> Self {
        let AuthContext { proof, session, .. } = extensions.get().cloned().unwrap_or_default();
        Self {
            proof,
            session,
            passed_on: metadata.contains_key(FORWARDED_HEADER),
        }
    }

    /// Checks that the caller may act as `node`.
    ///
    /// # Errors
    /// Fails with `PermissionDenied` if authentication is required and the caller lacks that node's certificate.
    pub(crate) fn require_node(&self, node: NodeId) -> Result<(), Status> {
        match &self.proof {
            Authentication::Claimed => Ok(()),
            Authentication::Proved(name) if name.node() == Some(node) => Ok(()),
            _ => Err(denied(&format!("the certificate does not belong to {node}"))),
        }
    }

    /// Returns the name in the caller's certificate, if [`methods::certificate_names`] lists it for `method`. Unlike the
    /// guard, this also refuses a connection without TLS.
    pub(crate) fn require_certificate(&self, method: &str) -> Result<&Name, Status> {
        let name = self.certificate_name();
        match (name, methods::check_certificate_name(method, name)) {
            (Some(name), Some(Ok(()))) => Ok(name),
            (_, Some(Err(reason))) => Err(denied(&reason)),
            _ => Err(denied("no certificate allows this call")),
        }
    }

    fn certificate_name(&self) -> Option<&Name> {
        match &self.proof {
            Authentication::Proved(name) if self.session.is_none() => Some(name),
            _ => None,
        }
    }

    /// Checks that the caller may attach as `device`. A device may attach only as itself; for other callers, the guard
    /// has already checked the role.
    ///
    /// # Errors
    /// Fails with `PermissionDenied` if the certificate belongs to a different device.
    pub(crate) fn authorize_device(&self, device: &DeviceId) -> Result<(), Status> {
        match &self.proof {
            Authentication::Proved(name) if name.kind == NameKind::Device && name.id.as_str() != device.as_str() => {
                Err(denied(&format!("the certificate belongs to {name}, not {device}")))
            }
            _ => Ok(()),
        }
    }

    /// Returns the log principal, such as `node-1.root`, for a caller with a node's certificate. Such a caller has
    /// access to the machine itself, because no role gives access to a node's private key.
    pub(crate) fn node_principal(&self, suffix: &str) -> Option<Principal> {
        let Authentication::Proved(name) = &self.proof else {
            return None;
        };
        Principal::new(format!("{}.{suffix}", name.node()?)).ok()
    }

    /// Returns the caller's authenticated name, unless the caller is a node.
    pub fn authenticated_name(&self) -> Option<&Name> {
        match &self.proof {
            Authentication::Proved(name) if name.kind != NameKind::Node => Some(name),
            _ => None,
        }
    }

    /// Returns the name that the caller has proved, also if it is a node's.
    pub(crate) fn proved_name(&self) -> Option<&Name> {
        match &self.proof {
            Authentication::Proved(name) => Some(name),
            _ => None,
        }
    }

    /// Returns the principal to record in the log. An authenticated name overrides `claimed`. If a node forwarded the
    /// call, `claimed` is used as is, because that node has authenticated it. Otherwise `claimed` gets a prefix if it
    /// could be mistaken for an authenticated name.
    pub fn principal(&self, claimed: Principal) -> Principal {
        match (self.authenticated_name(), &self.proof) {
            (Some(name), _) => Principal::new(name.to_string()).unwrap_or(claimed),
            (None, Authentication::Proved(_)) if self.passed_on => claimed,
            _ => mark_as_claimed(claimed),
        }
    }
}

fn denied(message: &str) -> Status {
    status::denied(Code::PermissionDenied, "NOT_PERMITTED", message)
}

/// Authorizes calls. Clones share state.
#[derive(Clone)]
pub struct Access {
    consensus: Consensus,
    /// The administrator from this node's configuration, who has full access until the ledger has an administrator.
    bootstrap_admin: Option<Name>,
    rate_limiter: CallRateLimiter,
    sessions: Sessions,
    /// Whether this node is in contact with a quorum.
    quorum: watch::Receiver<bool>,
    log_throttle: LogThrottle,
    monitor: Monitor,
}

impl std::fmt::Debug for Access {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("Access")
    }
}

impl Access {
    /// Creates an authorizer that uses the roles granted in the ledger.
    pub fn new(
        consensus: Consensus,
        bootstrap_admin: Option<Name>,
        rate_limiter: CallRateLimiter,
        port_time: PortTime,
        quorum: watch::Receiver<bool>,
    ) -> Self {
        Self {
            sessions: Sessions::new(consensus.clone(), port_time),
            consensus,
            bootstrap_admin,
            rate_limiter,
            quorum,
            log_throttle: LogThrottle::every(DENIAL_LOG_INTERVAL),
            monitor: Monitor::default(),
        }
    }

    /// Reports rejected calls to `monitor`.
    #[must_use]
    pub(crate) fn monitored_by(self, monitor: Monitor) -> Self {
        Self { monitor, ..self }
    }

    /// Returns the security event monitor.
    pub fn monitor(&self) -> &Monitor {
        &self.monitor
    }

    /// Authenticates, rate-limits and authorizes a call. `claimed_node_id` is the node ID that the call claims to come
    /// from.
    fn admit(
        &self,
        peer: &Peer,
        path: &str,
        claimed_node_id: Option<&str>,
        token: Option<SessionToken<'_>>,
    ) -> Result<AuthContext, Status> {
        let Some(token) = token else {
            return self.admit_peer(peer, path, claimed_node_id).map(|()| AuthContext {
                proof: peer.proof.clone(),
                session: None,
                is_stranger: peer.is_stranger,
            });
        };
        match self.sessions.authenticate(peer, token) {
            Ok((name, session)) => {
                let proof = Authentication::Proved(name);
                let peer = Peer {
                    proof: proof.clone(),
                    ..peer.clone()
                };
                self.admit_peer(&peer, path, None)?;
                let session = Some(session);
                Ok(AuthContext {
                    proof,
                    session,
                    is_stranger: peer.is_stranger,
                })
            }
            // A user who is logging in again may still present an expired session.
            Err(_) if methods::is_public(path) => {
                self.admit_peer(peer, path, None)?;
                let proof = peer.proof.clone();
                Ok(AuthContext {
                    proof,
                    session: None,
                    is_stranger: peer.is_stranger,
                })
            }
            Err(status) => {
                self.rate_limiter.penalize(peer);
                // Ignore background calls: an open page keeps refreshing briefly after its session expires.
                if token.is_user_activity {
                    self.monitor.authentication_failed(peer, status.message());
                }
                Err(status)
            }
        }
    }

    fn admit_peer(&self, peer: &Peer, path: &str, claimed_node_id: Option<&str>) -> Result<(), Status> {
        self.rate_limiter.try_acquire(peer).map_err(|wait| {
            let message =
                "rate limit exceeded: too many calls to this node (limits.calls_per_second), or too many refused calls";
            status::not_applied("OVERLOADED", message, wait)
        })?;
        let admitted = match &peer.proof {
            Authentication::Claimed => Ok(()),
            _ if peer.is_stranger && path != members::BEAT => Err(members::stranger_refusal()),
            _ if methods::is_public(path) => Ok(()),
            Authentication::Nobody => Err(status::denied(
                Code::Unauthenticated,
                "NO_CERTIFICATE",
                "authentication is required: present a certificate or a session (`--identity FILE`; people use \
                 `portcullis login`). A certificate from another trust domain, or one that tls.names does not \
                 map, is ignored",
            )),
            Authentication::Proved(name) if path.starts_with(INTERNAL_PREFIX) => match (name.node(), claimed_node_id) {
                (Some(node), Some(claimed_node_id)) if claimed_node_id != node.0.to_string() => Err(denied(&format!(
                    "the certificate belongs to {node}, but the call claims to be from node-{claimed_node_id}"
                ))),
                (Some(_), None) if path.starts_with(RAFT_PREFIX) => {
                    Err(denied("the call does not identify the calling node"))
                }
                (Some(node), _) => members::check(&self.consensus, node, path),
                (None, _) => Err(denied("only cluster nodes may call this method")),
            },
            Authentication::Proved(name) => self.authorize_method(name, path),
        };
        match admitted {
            Ok(()) => Ok(()),
            Err(status) => {
                self.rate_limiter.penalize(peer);
                let from = peer.address.map(|address| address.to_string()).unwrap_or_default();
                let caller = match &peer.proof {
                    Authentication::Proved(name) => format!("{name} from {from}"),
                    _ => from,
                };
                match status.code() {
                    Code::Unauthenticated => self
                        .monitor
                        .authentication_failed(peer, &format!("no credentials for {path}")),
                    Code::PermissionDenied => self.monitor.record_denial(peer, path),
                    _ => {}
                }
                self.log_denial(&caller, path, status.message());
                Err(status)
            }
        }
    }

    fn authorize_method(&self, name: &Name, path: &str) -> Result<(), Status> {
        if let Some(node) = name.node() {
            members::check(&self.consensus, node, path)?;
        }
        if let Some(checked) = methods::check_certificate_name(path, Some(name)) {
            return checked.map_err(|reason| denied(&reason));
        }
        if name.kind == NameKind::Node {
            let message =
                "a node certificate cannot be used for this call: present the certificate of a person or system";
            return if methods::is_allowed_for_nodes(path) {
                Ok(())
            } else {
                Err(denied(message))
            };
        }
        if name.kind == NameKind::Person && !*self.quorum.borrow() && !methods::is_allowed_when_partitioned(path) {
            let message = "this node is cut off from the others and cannot verify your permissions; try another node";
            return Err(status::unavailable("NO_QUORUM", message, DENIAL_LOG_INTERVAL / 10));
        }
        let Some(allowed) = methods::allowed_callers(path) else {
            // Let gRPC reject unknown methods as unimplemented.
            return Ok(());
        };
        self.consensus
            .with_ledger(|ledger| {
                self.check_roles(ledger, name, allowed)?;
                match methods::reads_all_terminals(path) && self.read_permissions_for_name(ledger, name).terminals().is_some() {
                    true => Err(format!(
                        "this call reads all terminals, and the roles of {name} are limited to some; grant one without --terminal"
                    )),
                    false => Ok(()),
                }
            })
            .map_err(|message: String| denied(&message))
    }

    /// Returns the caller's read permissions. Nodes have an auditor's permissions (`Audience::Customs`). On a forwarded
    /// call they get only `Audience::Logistics`, which shows whether a container may leave, but not why.
    pub(crate) fn read_permissions(&self, caller: &Caller) -> Reader {
        match (&caller.proof, caller.authenticated_name()) {
            (_, Some(name)) => self
                .consensus
                .with_ledger(|ledger| self.read_permissions_for_name(ledger, name)),
            (Authentication::Claimed, _) => Audience::Customs.into(),
            (Authentication::Proved(_), _) if caller.passed_on => Audience::Logistics.into(),
            (Authentication::Proved(_), _) => Audience::Customs.into(),
            (Authentication::Nobody, _) => Reader::with_grants([]),
        }
    }

    fn read_permissions_for_name(&self, ledger: &Ledger, name: &Name) -> Reader {
        match self.is_bootstrap_admin(ledger, name) {
            true => Audience::Customs.into(),
            false => granted_read_permissions(ledger, name),
        }
    }

    /// If the command targets a container at a terminal that the caller cannot see, returns the ledger's refusal for an
    /// unknown container.
    fn conceal_foreign_container(&self, ledger: &Ledger, name: &Name, body: &ExternalBody) -> Option<Refusal> {
        let (equipment, detail) = match body {
            ExternalBody::Amend { equipment, .. } | ExternalBody::Withdraw { equipment, .. } => {
                (equipment, detail!("container-not-announced", container = equipment))
            }
            ExternalBody::Visit(VisitCommand::RecordArrival {
                equipment, terminal, ..
            }) if self.read_permissions_for_name(ledger, name).covers_terminal(terminal) => {
                (equipment, detail!("container-not-announced", container = equipment))
            }
            ExternalBody::ReportDeparture { equipment } => {
                (equipment, detail!("container-not-in-port", container = equipment))
            }
            _ => return None,
        };
        let case = ledger.open_inspection(equipment)?;
        let is_at_other_terminal = !self
            .read_permissions_for_name(ledger, name)
            .covers_terminal(&case.terminal);
        // Any difference from the ledger's refusal, also in its facts, would reveal that the container exists.
        is_at_other_terminal.then(|| Refusal::typed(RefusalReason::UnknownContainer, "equipment_id", detail))
    }

    /// Checks that `name` is among the allowed callers, and returns the reason if not.
    fn check_roles(&self, ledger: &Ledger, name: &Name, allowed: Callers) -> Result<(), String> {
        let roles = match allowed {
            Callers::Anybody | Callers::Everybody => return Ok(()),
            Callers::Devices if name.kind == NameKind::Device => return Ok(()),
            Callers::Devices => &[Role::Device][..],
            Callers::Roles(roles) => roles,
        };
        if self.is_bootstrap_admin(ledger, name) {
            return Ok(());
        }
        match ledger.grant_for(name, roles, None) {
            Some(_) => Ok(()),
            None => Err(missing_role_message(ledger, name, roles)),
        }
    }

    /// Returns whether the caller has one of these roles at any terminal.
    pub fn has_role(&self, caller: &Caller, roles: &[Role]) -> bool {
        match (&caller.proof, caller.authenticated_name()) {
            (Authentication::Claimed, _) => true,
            (_, Some(name)) => self.consensus.with_ledger(|ledger| {
                self.is_bootstrap_admin(ledger, name) || ledger.grant_for(name, roles, None).is_some()
            }),
            _ => false,
        }
    }

    /// Returns the methods that the caller may use at one or more terminals.
    pub(crate) fn allowed_methods(&self, caller: &Caller) -> Vec<String> {
        let is_allowed = |callers: Callers| match (&caller.proof, caller.authenticated_name()) {
            (Authentication::Claimed, _) => true,
            (_, Some(name)) => self
                .consensus
                .with_ledger(|ledger| self.check_roles(ledger, name, callers).is_ok()),
            _ => callers == Callers::Anybody,
        };
        let allowed = methods::METHODS.iter().filter(|(method, callers)| {
            let checked = methods::check_certificate_name(method, caller.certificate_name());
            checked.map_or_else(|| is_allowed(*callers), |checked| checked.is_ok())
        });
        allowed.map(|(method, _)| (*method).to_owned()).collect()
    }

    /// Resolves with an error status once the caller's session ends or the caller is no longer authorized for `path`.
    pub(crate) async fn until_unauthorized(self, caller: Caller, path: &'static str) -> Status {
        let Some(name) = caller.proved_name() else {
            return std::future::pending().await;
        };
        loop {
            if caller
                .session
                .as_ref()
                .is_some_and(|session| !self.sessions.is_valid(session))
            {
                return sessions::session_ended();
            }
            if let Err(status) = self.authorize_method(name, path) {
                return status;
            }
            tokio::time::sleep(REAUTHORIZE_INTERVAL).await;
        }
    }

    /// Returns whether `name` is this node's configured administrator and the cluster has no administrator yet.
    fn is_bootstrap_admin(&self, ledger: &Ledger, name: &Name) -> bool {
        ledger.administrator_count() == 0 && self.bootstrap_admin.as_ref() == Some(name)
    }

    /// Checks that a caller acting on behalf of devices has the device role at the lane's terminal.
    ///
    /// # Errors
    /// Fails with `PermissionDenied` if the caller lacks the role there.
    pub(crate) fn authorize_lane(&self, caller: &Caller, lane: LaneId) -> Result<(), Status> {
        let Some(name) = caller.authenticated_name().filter(|name| name.kind != NameKind::Device) else {
            return Ok(());
        };
        self.consensus.with_ledger(|ledger| {
            let scope = ledger
                .lane(lane)
                .map(|lane| Scope::Terminal(lane.spec.terminal.clone()));
            match self.is_bootstrap_admin(ledger, name)
                || ledger.grant_for(name, &[Role::Device], scope.as_ref()).is_some()
            {
                true => Ok(()),
                false => Err(denied(&missing_role_message(ledger, name, &[Role::Device]))),
            }
        })
    }

    /// Sets the command's principal from the caller's identity, and checks the caller's role at every terminal that the
    /// command affects.
    ///
    /// # Errors
    /// Fails if the caller lacks a required role. A container at another terminal may be reported as unknown instead.
    pub(crate) fn authorize_command(&self, caller: &Caller, command: &mut ExternalCommand) -> Result<(), Status> {
        command.principal = caller.principal(command.principal.clone());
        let Some(name) = caller.authenticated_name() else {
            return Ok(());
        };
        let allowed = self.consensus.with_ledger(|ledger| {
            let Callers::Roles(roles) = methods::callers_for_command(&command.body) else {
                return Ok(());
            };
            if self.is_bootstrap_admin(ledger, name) {
                return Ok(());
            }
            // Cargo without a container reaches containers that are not known yet, so it carries the sender's scope.
            if let ExternalBody::Document(DocumentCommand::Declare { announcement, .. }) = &mut command.body
                && let Some(link) = &mut announcement.manifest.routing.details.link
            {
                link.terminal_only = ledger.grant_for(name, roles, Some(&Scope::Port)).is_none();
            }
            let scopes = ledger.scopes_of(&command.body);
            match ledger.grant_for(name, roles, None).is_some()
                && scopes
                    .iter()
                    .all(|scope| ledger.grant_for(name, roles, Some(scope)).is_some())
            {
                true => Ok(()),
                false => Err(missing_role_message(ledger, name, roles)),
            }
        });
        allowed.map_err(|reason| {
            self.monitor.record_denial(
                &Peer {
                    proof: caller.proof.clone(),
                    ..Peer::default()
                },
                &reason,
            );
            self.log_denial(&name.to_string(), "a command", &reason);
            let unknown_container_refusal = self
                .consensus
                .with_ledger(|ledger| self.conceal_foreign_container(ledger, name, &command.body));
            unknown_container_refusal.map_or_else(|| denied(&reason), |refusal| status::refused(&refusal))
        })
    }

    fn log_denial(&self, who: &str, what: &str, why: &str) {
        if let Some(suppressed) = self.log_throttle.try_acquire() {
            tracing::warn!(who, what, why, more = suppressed, "a call was refused");
        }
    }
}

/// Prefixes an unauthenticated principal with `claimed/` if it could be mistaken for an authenticated name in the log.
fn mark_as_claimed(principal: Principal) -> Principal {
    if principal.as_str().parse::<Name>().is_err() {
        return principal;
    }
    let mut marked = format!("claimed/{principal}");
    while marked.len() > LABEL_MAX {
        marked.pop();
    }
    Principal::new(marked).unwrap_or(principal)
}

/// Returns the read permissions that follow from a name's grants.
pub(crate) fn granted_read_permissions(ledger: &Ledger, name: &Name) -> Reader {
    let grants = ledger.grants().map(|(grant, _)| grant);
    Reader::with_grants(grants.filter(|grant| grant.name == *name))
}

/// Explains that `name` has none of `roles`, or has one only in another scope.
pub(crate) fn missing_role_message(ledger: &Ledger, name: &Name, roles: &[Role]) -> String {
    match ledger.grant_for(name, roles, None) {
        Some(elsewhere) => format!("the role is granted for a different scope: {elsewhere}"),
        None => format!("{name} has none of the roles that may do this: {}", join_roles(roles)),
    }
}

fn join_roles(roles: &[Role]) -> String {
    let names: Vec<_> = roles.iter().map(|role| role.as_str()).collect();
    names.join(", ")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn claims_that_resemble_authenticated_names_are_prefixed() {
        let marked = |name: &str| mark_as_claimed(Principal::new(name).unwrap()).to_string();
        assert_eq!(marked("officer-7"), "officer-7");
        assert_eq!(marked("person/ana"), "claimed/person/ana");
        assert_eq!(marked("node/3"), "claimed/node/3");
        let long = format!("person/{}", "a".repeat(57));
        assert_eq!(marked(&long), format!("claimed/{}", &long[..56]));
        assert_eq!(marked("claimed/person/ana"), "claimed/person/ana");
    }

    #[test]
    fn the_installation_is_closed_to_sessions_and_to_connections_without_tls() {
        let root = || Authentication::Proved("system/root".parse().unwrap());
        for (proof, session, is_allowed) in [
            (root(), None, true),
            (root(), Some(Digest([1; 32])), false),
            (Authentication::Proved("person/root".parse().unwrap()), None, false),
            (Authentication::Claimed, None, false),
            (Authentication::Nobody, None, false),
        ] {
            let caller = Caller {
                proof,
                session,
                passed_on: false,
            };
            for method in [
                "InstallationService/GetInstallation",
                "InstallationService/PutInstallation",
            ] {
                assert_eq!(caller.require_certificate(method).is_ok(), is_allowed, "{caller:?}");
            }
        }
    }

    #[test]
    fn principal_is_the_authenticated_name_even_when_forwarded() {
        let logged_principal = |proof: Authentication, is_forwarded| {
            let requested = Principal::new("person/eve").unwrap();
            Caller {
                proof,
                session: None,
                passed_on: is_forwarded,
            }
            .principal(requested)
            .to_string()
        };
        let authenticated = |name: &str| Authentication::Proved(name.parse().unwrap());
        assert_eq!(logged_principal(authenticated("person/ana"), false), "person/ana");
        assert_eq!(logged_principal(authenticated("person/ana"), true), "person/ana");
        assert_eq!(logged_principal(authenticated("node/2"), true), "person/eve");
        assert_eq!(logged_principal(authenticated("node/2"), false), "claimed/person/eve");
        assert_eq!(logged_principal(Authentication::Claimed, true), "claimed/person/eve");
    }
}
