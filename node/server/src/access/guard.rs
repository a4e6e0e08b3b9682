//! Tower middleware that authorizes requests to every service on the node's single port.

use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::sync::Arc;
use std::task::{Context, Poll};
use std::time::Duration;

use futures::future::{Either, Ready, ready};
use portcullis_consensus::Consensus;
use portcullis_domain::id::ClusterId;
use portcullis_wire::status::{CLUSTER_KEY, OTHER_CLUSTER, not_applied};
use tokio_util::sync::CancellationToken;
use tonic::Status;
use tonic::body::Body;
use tonic::codegen::http::header::{HOST, LOCATION};
use tonic::codegen::http::request::Parts;
use tonic::codegen::http::uri::Scheme;
use tonic::codegen::http::{HeaderMap, HeaderValue, Request, Response, StatusCode, Version};
use tower::{Layer, Service};

use super::{Access, Authentication, INTERNAL_PREFIX, Peer, SessionToken, methods};
use crate::migration;
use crate::telemetry::calls::{RpcDurations, Timed};

/// The metadata key in which a calling node states its ID.
const FROM_HEADER: &str = "portcullis-from";
/// Marks a call that no user action triggered, so that it does not count as session activity.
const BACKGROUND_HEADER: &str = "portcullis-background";

/// The retry delay suggested for a call that is addressed to another cluster. A retry can succeed, because it may reach
/// a different node that does belong to that cluster.
const WRONG_CLUSTER_RETRY_DELAY: Duration = Duration::from_millis(250);
/// The retry delay suggested for a call that arrives while old data is migrated.
const MIGRATION_RETRY_DELAY: Duration = Duration::from_millis(500);

/// Path of the Prometheus endpoint. Requires permission to read the node's status.
pub const METRICS_PATH: &str = "/metrics";

/// The method whose permission also covers the metrics endpoint.
const METRICS_PERMISSION_METHOD: &str = "/portcullis.v1.ClusterService/GetNodeStatus";

/// A layer that authorizes requests, attaches the caller's identity and records response latency.
#[derive(Debug, Clone)]
pub struct Guard {
    access: Access,
    latencies: RpcDurations,
    proxies: Arc<[IpAddr]>,
    cluster: Option<ClusterId>,
    /// The ledger, and a token that is cancelled once the node serves.
    migration: Option<(Consensus, CancellationToken)>,
}

impl Guard {
    /// Creates a guard that authorizes with `access` and records call durations in `latencies`.
    pub fn new(access: Access, latencies: RpcDurations) -> Self {
        Self {
            access,
            latencies,
            proxies: Arc::default(),
            cluster: None,
            migration: None,
        }
    }

    /// Trusts the `X-Forwarded-*` headers of these reverse proxies.
    #[must_use]
    pub(crate) fn with_trusted_proxies(self, proxies: &[IpAddr]) -> Self {
        Self {
            proxies: proxies.into(),
            ..self
        }
    }

    /// Rejects public API calls that are addressed to a different cluster.
    pub(crate) fn with_cluster(self, cluster: ClusterId) -> Self {
        let cluster = Some(cluster);
        Self { cluster, ..self }
    }

    /// Rejects most public API calls while old data is migrated, which is over once `serving` is cancelled.
    pub(crate) fn with_migration(self, consensus: Consensus, serving: CancellationToken) -> Self {
        let migration = Some((consensus, serving));
        Self { migration, ..self }
    }

    fn check_migration(&self, path: &str) -> Result<(), Status> {
        let reason = match &self.migration {
            Some((consensus, serving)) if !serving.is_cancelled() && !migration::allows_call(path) => {
                migration::waiting_reason(consensus)
            }
            _ => None,
        };
        reason.map_or(Ok(()), |reason| {
            Err(not_applied("UPGRADING", &reason, MIGRATION_RETRY_DELAY))
        })
    }

    fn check_cluster(&self, requested: Option<&HeaderValue>) -> Result<(), Status> {
        match self.cluster.zip(requested) {
            Some((own, requested)) if *requested != own.to_string() => {
                let detail = format!("this node belongs to another cluster than {CLUSTER_KEY} names");
                Err(not_applied(OTHER_CLUSTER, &detail, WRONG_CLUSTER_RETRY_DELAY))
            }
            _ => Ok(()),
        }
    }

    /// Whether the client sent a request over TLS, to this node or to a trusted proxy.
    pub fn is_encrypted(&self, request: &Parts) -> bool {
        let Some(peer) = request.extensions.get::<Peer>() else {
            return false;
        };
        forwarded_client(peer, &request.headers, &self.proxies).map_or(peer.encrypted, |client| client.encrypted)
    }
}

/// A service wrapped by the guard.
#[derive(Debug, Clone)]
pub struct Guarded<S> {
    guard: Guard,
    inner: S,
}

impl<S> Layer<S> for Guard {
    type Service = Guarded<S>;

    fn layer(&self, inner: S) -> Guarded<S> {
        Guarded {
            guard: self.clone(),
            inner,
        }
    }
}

impl<S> Service<Request<Body>> for Guarded<S>
where
    S: Service<Request<Body>, Response = Response<Body>>,
    S::Future: Send + 'static,
{
    type Response = S::Response;
    type Error = S::Error;
    type Future = Either<Either<S::Future, Timed<S::Future>>, Ready<Result<S::Response, S::Error>>>;

    fn poll_ready(&mut self, cx: &mut Context<'_>) -> Poll<Result<(), S::Error>> {
        self.inner.poll_ready(cx)
    }

    fn call(&mut self, mut request: Request<Body>) -> Self::Future {
        let mut peer = request.extensions().get::<Peer>().cloned().unwrap_or_default();
        if let Some(client) = forwarded_client(&peer, request.headers(), &self.guard.proxies) {
            // The web console reads this extension for its own API calls.
            request.extensions_mut().insert(client.clone());
            peer = client;
        }
        let path = request.uri().path();
        let header = |name: &str| request.headers().get(name).and_then(|value| value.to_str().ok());
        let secret = header("authorization").and_then(|value| value.split_once(' '));
        let secret = secret.filter(|(scheme, _)| scheme.eq_ignore_ascii_case("bearer"));
        let is_user_activity = header(BACKGROUND_HEADER).is_none();
        let secret = secret.map(|(_, secret)| SessionToken {
            secret: secret.trim(),
            is_user_activity,
        });
        if !methods::is_grpc_path(path) {
            if !peer.is_secure() {
                return Either::Right(ready(Ok(redirect_to_https(&request))));
            }
            if path == METRICS_PATH
                && let Err(status) = self.guard.access.admit(&peer, METRICS_PERMISSION_METHOD, None, secret)
            {
                return Either::Right(ready(Ok(forbidden(&status))));
            }
            let scheme = if peer.encrypted { Scheme::HTTPS } else { Scheme::HTTP };
            request.extensions_mut().insert(scheme);
            return Either::Left(Either::Left(self.inner.call(request)));
        }
        let admitted = match header("content-type") {
            Some(kind) if kind.starts_with("application/grpc") && request.version() == Version::HTTP_2 => {
                // Internal services check the cluster themselves.
                let requested_cluster = request
                    .headers()
                    .get(CLUSTER_KEY)
                    .filter(|_| !path.starts_with(INTERNAL_PREFIX));
                let checked = self.guard.check_cluster(requested_cluster);
                let checked = checked.and_then(|()| self.guard.check_migration(path));
                checked.and_then(|()| self.guard.access.admit(&peer, path, header(FROM_HEADER), secret))
            }
            // Prevents CSRF: a web page can send other content types to any origin, but not gRPC.
            _ => Err(Status::invalid_argument("this endpoint requires gRPC over HTTP/2")),
        };
        match admitted {
            Ok(caller) => {
                let is_internal = path.starts_with(INTERNAL_PREFIX);
                let path = if is_internal { String::new() } else { path.to_owned() };
                request.extensions_mut().insert(caller);
                let response = self.inner.call(request);
                Either::Left(match is_internal {
                    true => Either::Left(response),
                    false => Either::Right(Timed::new(
                        response,
                        methods::qualified_name(&path),
                        self.guard.latencies.clone(),
                    )),
                })
            }
            Err(status) => Either::Right(ready(Ok(status.into_http()))),
        }
    }
}

/// Returns the client behind a trusted proxy. The client inherits neither the proxy's identity nor loopback privileges.
fn forwarded_client(proxy: &Peer, headers: &HeaderMap, trusted: &[IpAddr]) -> Option<Peer> {
    proxy
        .address
        .filter(|address| trusted.contains(&address.ip().to_canonical()))?;
    // Trust only the last value, which the proxy appended; the client may have sent the others.
    let last_header_value = |name: &str| {
        Some(
            headers
                .get_all(name)
                .iter()
                .next_back()?
                .to_str()
                .ok()?
                .rsplit(',')
                .next()?
                .trim(),
        )
    };
    let client = last_header_value("x-forwarded-for")?
        .parse()
        .unwrap_or(IpAddr::V4(Ipv4Addr::UNSPECIFIED));
    Some(Peer {
        address: Some(SocketAddr::new(client, 0)),
        // The client is anonymous until it presents a session token.
        proof: Authentication::Nobody,
        encrypted: proxy.is_secure() && last_header_value("x-forwarded-proto") == Some("https"),
        is_stranger: false,
    })
}

/// Builds a 403 response with the reason as plain text.
fn forbidden(status: &Status) -> Response<Body> {
    let mut response = Response::new(Body::new(format!("{}\n", status.message())));
    *response.status_mut() = StatusCode::FORBIDDEN;
    response
}

/// Redirects to the same URL over HTTPS, which the same port serves.
fn redirect_to_https(request: &Request<Body>) -> Response<Body> {
    let host = request
        .headers()
        .get(HOST)
        .and_then(|host| host.to_str().ok())
        .unwrap_or_default();
    let path = request.uri().path_and_query().map_or("/", |path| path.as_str());
    let mut response = Response::new(Body::empty());
    *response.status_mut() = StatusCode::PERMANENT_REDIRECT;
    if let Ok(location) = HeaderValue::try_from(format!("https://{host}{path}")) {
        response.headers_mut().insert(LOCATION, location);
    }
    response
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn forwarded_client_requires_a_trusted_proxy_and_inherits_no_privileges() {
        let client = |proxy: &str, encrypted| {
            let proxy = Peer {
                address: proxy.parse().ok(),
                proof: Authentication::Claimed,
                encrypted,
                is_stranger: false,
            };
            let mut headers = HeaderMap::new();
            headers.insert("x-forwarded-for", HeaderValue::from_static("127.0.0.1, 192.0.2.7"));
            headers.insert("x-forwarded-proto", HeaderValue::from_static("https"));
            let trusted = ["127.0.0.1", "192.0.2.1"].map(|address| address.parse().unwrap());
            forwarded_client(&proxy, &headers, &trusted)
                .map(|peer| (peer.address.unwrap().ip().to_string(), peer.is_secure(), peer.proof))
        };
        let expected = |is_secure| Some(("192.0.2.7".to_owned(), is_secure, Authentication::Nobody));
        assert_eq!(client("127.0.0.1:5000", false), expected(true));
        assert_eq!(client("192.0.2.1:5000", true), expected(true));
        assert_eq!(
            client("192.0.2.1:5000", false),
            expected(false),
            "the last hop is in the clear"
        );
        assert_eq!(client("192.0.2.9:5000", true), None);
    }
}
