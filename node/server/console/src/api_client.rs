//! The API client of the web console: calls the node on behalf of the user who requested a page.

use std::convert::Infallible;
use std::task::{Context, Poll};
use std::time::Duration;

use axum::extract::{FromRef, FromRequestParts};
use axum::http::request::Parts;
use axum::http::{Extensions, HeaderValue};
use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use portcullis_proto::v1::GetLoginRequest;
use portcullis_proto::v1::alarm_service_client::AlarmServiceClient;
use portcullis_proto::v1::casework_service_client::CaseworkServiceClient;
use portcullis_proto::v1::cluster_service_client::ClusterServiceClient;
use portcullis_proto::v1::examination_service_client::ExaminationServiceClient;
use portcullis_proto::v1::inspection_service_client::InspectionServiceClient;
use portcullis_proto::v1::lane_service_client::LaneServiceClient;
use portcullis_proto::v1::log_service_client::LogServiceClient;
use portcullis_proto::v1::login_service_client::LoginServiceClient;
use portcullis_proto::v1::planning_service_client::PlanningServiceClient;
use portcullis_proto::v1::policy_service_client::PolicyServiceClient;
use portcullis_proto::v1::practice_service_client::PracticeServiceClient;
use portcullis_proto::v1::privacy_service_client::PrivacyServiceClient;
use portcullis_proto::v1::reading_room_service_client::ReadingRoomServiceClient;
use portcullis_proto::v1::reading_service_client::ReadingServiceClient;
use portcullis_proto::v1::recovery_service_client::RecoveryServiceClient;
use portcullis_proto::v1::scan_service_client::ScanServiceClient;
use portcullis_proto::v1::search_service_client::SearchServiceClient;
use portcullis_proto::v1::targeting_service_client::TargetingServiceClient;
use portcullis_proto::v1::user_service_client::UserServiceClient;
use portcullis_proto::v1::visit_service_client::VisitServiceClient;
use tokio::time::{Instant, sleep};
use tonic::body::Body;
use tonic::codegen::http::{Request, Response};
use tonic::{Code, Status};
use tower::{Service, ServiceExt as _};

use crate::Backend;
use crate::browser::{is_encrypted, session_secret};

/// How long one page retries during a leader election or a network partition.
const RETRY_TIMEOUT: Duration = Duration::from_secs(5);
const RETRY_DELAY: Duration = Duration::from_millis(100);

/// Calls the node as the user who requested the page, using the identity of their connection and their session. Calls
/// that fail for lack of a quorum are retried. Writes reuse their request ID, so retries are idempotent.
#[derive(Clone)]
pub(crate) struct ApiClient {
    backend: Backend,
    /// Carries the peer identity that the node determined for the connection.
    extensions: Extensions,
    session: Option<HeaderValue>,
    /// Set for automatic page refreshes, which must not keep the session alive.
    is_background: bool,
    retry_deadline: Instant,
}

impl ApiClient {
    /// Disables retries. Use this for calls that must not be repeated, or that must fail fast on a partitioned node.
    pub(crate) fn without_retries(self) -> Self {
        let retry_deadline = Instant::now();
        Self { retry_deadline, ..self }
    }

    pub(crate) fn login(&self) -> LoginServiceClient<Self> {
        LoginServiceClient::new(self.clone())
    }

    pub(crate) fn users(&self) -> UserServiceClient<Self> {
        UserServiceClient::new(self.clone())
    }

    pub(crate) fn cluster(&self) -> ClusterServiceClient<Self> {
        ClusterServiceClient::new(self.clone())
    }

    pub(crate) fn inspections(&self) -> InspectionServiceClient<Self> {
        InspectionServiceClient::new(self.clone())
    }

    pub(crate) fn lanes(&self) -> LaneServiceClient<Self> {
        LaneServiceClient::new(self.clone())
    }

    /// Raises the message size limit, because each terminal's outlook can list 20,000 containers.
    pub(crate) fn planning(&self) -> PlanningServiceClient<Self> {
        PlanningServiceClient::new(self.clone()).max_decoding_message_size(32 << 20)
    }

    pub(crate) fn alarms(&self) -> AlarmServiceClient<Self> {
        AlarmServiceClient::new(self.clone())
    }

    pub(crate) fn readings(&self) -> ReadingServiceClient<Self> {
        ReadingServiceClient::new(self.clone())
    }

    pub(crate) fn reading_room(&self) -> ReadingRoomServiceClient<Self> {
        ReadingRoomServiceClient::new(self.clone())
    }

    pub(crate) fn practice(&self) -> PracticeServiceClient<Self> {
        PracticeServiceClient::new(self.clone())
    }

    pub(crate) fn policies(&self) -> PolicyServiceClient<Self> {
        PolicyServiceClient::new(self.clone())
    }

    pub(crate) fn privacy(&self) -> PrivacyServiceClient<Self> {
        PrivacyServiceClient::new(self.clone())
    }

    pub(crate) fn casework(&self) -> CaseworkServiceClient<Self> {
        CaseworkServiceClient::new(self.clone())
    }

    pub(crate) fn examinations(&self) -> ExaminationServiceClient<Self> {
        ExaminationServiceClient::new(self.clone())
    }

    /// Raises the message size limit, because an original scan file can be up to 30 MiB.
    pub(crate) fn scans(&self) -> ScanServiceClient<Self> {
        ScanServiceClient::new(self.clone()).max_decoding_message_size(32 << 20)
    }

    /// Raises the message size limit, because the recovery list can have up to 20,000 entries.
    pub(crate) fn recovery(&self) -> RecoveryServiceClient<Self> {
        RecoveryServiceClient::new(self.clone()).max_decoding_message_size(32 << 20)
    }

    pub(crate) fn search(&self) -> SearchServiceClient<Self> {
        SearchServiceClient::new(self.clone())
    }

    pub(crate) fn targeting(&self) -> TargetingServiceClient<Self> {
        TargetingServiceClient::new(self.clone())
    }

    pub(crate) fn visits(&self) -> VisitServiceClient<Self> {
        VisitServiceClient::new(self.clone())
    }

    pub(crate) fn log(&self) -> LogServiceClient<Self> {
        LogServiceClient::new(self.clone())
    }
}

impl<S> FromRequestParts<S> for ApiClient
where
    Backend: FromRef<S>,
    S: Send + Sync,
{
    type Rejection = Infallible;

    async fn from_request_parts(parts: &mut Parts, state: &S) -> Result<Self, Infallible> {
        let encrypted = is_encrypted(&parts.extensions);
        let secret = session_secret(&parts.headers, encrypted);
        // Background refreshes are retried by the page's script, not here.
        let is_background = parts.uri.path().starts_with("/live/");
        let mut api = Self {
            retry_deadline: Instant::now() + if is_background { Duration::ZERO } else { RETRY_TIMEOUT },
            is_background,
            backend: Backend::from_ref(state),
            extensions: parts.extensions.clone(),
            session: secret.and_then(|secret| HeaderValue::try_from(format!("Bearer {secret}")).ok()),
        };
        // Browsers send a host's cookies to all its ports, so the session may belong to another cluster. A node without
        // logins would refuse it, although it needs none.
        if api.session.is_some() && !encrypted {
            let login = api.login().get_login(GetLoginRequest {}).await;
            api.session
                .take_if(|_| login.is_ok_and(|login| login.get_ref().claimed));
        }
        Ok(api)
    }
}

impl Service<Request<Body>> for ApiClient {
    type Response = Response<Body>;
    type Error = Infallible;
    type Future = <Backend as Service<Request<Body>>>::Future;

    fn poll_ready(&mut self, _: &mut Context<'_>) -> Poll<Result<(), Infallible>> {
        Poll::Ready(Ok(()))
    }

    fn call(&mut self, mut request: Request<Body>) -> Self::Future {
        request.extensions_mut().extend(self.extensions.clone());
        if let Some(session) = &self.session {
            request.headers_mut().insert("authorization", session.clone());
        }
        if self.is_background {
            request
                .headers_mut()
                .insert("portcullis-background", HeaderValue::from_static("1"));
        }
        let response = call_with_retries(self.backend.clone(), request, self.retry_deadline);
        Box::pin(async { Ok(response.await) })
    }
}

async fn call_with_retries(backend: Backend, request: Request<Body>, deadline: Instant) -> Response<Body> {
    let (head, body) = request.into_parts();
    let message = match axum::body::to_bytes(axum::body::Body::new(body), usize::MAX).await {
        Ok(message) => message,
        Err(error) => return Status::internal(error.to_string()).into_http(),
    };
    let mut unknown_outcome = None;
    loop {
        let body = Body::new(axum::body::Body::from(message.clone()));
        let Ok(response) = backend.clone().oneshot(Request::from_parts(head.clone(), body)).await;
        let Some(status) = Status::from_header_map(response.headers()).filter(|status| status.code() != Code::Ok)
        else {
            return response;
        };
        if !is_retryable(&status) || Instant::now() >= deadline {
            // If an earlier attempt had an unknown outcome, report that. A refused retry does not prove that the
            // earlier attempt had no effect.
            return unknown_outcome.unwrap_or(response);
        }
        if is_outcome_unknown(&status) {
            unknown_outcome = Some(response);
        }
        sleep(RETRY_DELAY).await;
    }
}

/// Generates the secret of a session or an invitation.
pub(crate) fn new_secret() -> String {
    URL_SAFE_NO_PAD.encode(rand::random::<[u8; 32]>())
}

/// Whether a retry may succeed once the cluster has a leader again.
pub(crate) fn is_retryable(status: &Status) -> bool {
    let reason = status.message().split(':').next();
    is_outcome_unknown(status) || matches!(reason, Some("NO_LEADER" | "NO_QUORUM"))
}

/// Whether a failed write may still have taken effect.
pub(crate) fn is_outcome_unknown(status: &Status) -> bool {
    match status.code() {
        Code::Unknown | Code::DeadlineExceeded | Code::Cancelled => true,
        // A node's refusal has details, so a status without them means a broken connection.
        Code::Unavailable => status.details().is_empty(),
        _ => false,
    }
}

#[cfg(test)]
mod tests {
    use std::sync::{Arc, Mutex};

    use portcullis_proto::v1 as pb;

    use super::*;

    const NO_QUORUM: &str = "NO_QUORUM: the leader does not reach a majority";
    const UNKNOWN: &str = "OUTCOME_UNKNOWN: the leader is gone";
    const CONNECTION_RESET: &str = "connection reset";
    const NOT_RETRYABLE: &str = "NODE_STOPPED: the disk has failed";

    /// Calls a mock node that returns `responses` in order and then repeats the last. Returns the final error message
    /// and the number of attempts.
    async fn call_result(page: &str, responses: &'static [&str]) -> (String, usize) {
        let requests = Arc::new(Mutex::new(Vec::new()));
        let received = Arc::clone(&requests);
        let node = Backend::new(tower::service_fn(move |request: Request<Body>| {
            let received = Arc::clone(&received);
            async move {
                assert_eq!(request.headers()["authorization"], "Bearer secret");
                if request.uri().path().ends_with("/GetLogin") {
                    return Ok(Status::unimplemented("no logins").into_http());
                }
                let message = axum::body::to_bytes(axum::body::Body::new(request.into_body()), 100).await;
                let mut received = received.lock().unwrap();
                received.push(message.unwrap());
                let status = match responses[received.len().min(responses.len()) - 1] {
                    UNKNOWN => Status::unknown(UNKNOWN),
                    CONNECTION_RESET => Status::unavailable(CONNECTION_RESET),
                    refusal => Status::with_details(Code::Unavailable, refusal, "refused".into()),
                };
                Ok(status.into_http())
            }
        }));
        let request = Request::get(page).header("cookie", "portcullis-session=secret");
        let Ok(api) = ApiClient::from_request_parts(&mut request.body(()).unwrap().into_parts().0, &node).await;
        let request = pb::OpenLaneRequest {
            reason: "morning".to_owned(),
            ..Default::default()
        };
        let status = api.lanes().open_lane(request).await.unwrap_err();
        let requests = requests.lock().unwrap();
        assert!(
            requests.iter().all(|message| message.ends_with(b"morning")),
            "{requests:?}"
        );
        (status.message().to_owned(), requests.len())
    }

    #[tokio::test(start_paused = true)]
    async fn retries_without_quorum_except_for_background_refreshes() {
        assert_eq!(
            call_result("/lanes", &[NO_QUORUM, NO_QUORUM, NOT_RETRYABLE]).await,
            (NOT_RETRYABLE.to_owned(), 3)
        );
        assert_eq!(
            call_result("/live/lanes", &[NO_QUORUM, NOT_RETRYABLE]).await,
            (NO_QUORUM.to_owned(), 1)
        );
    }

    #[tokio::test(start_paused = true)]
    async fn retries_time_out_and_preserve_an_unknown_outcome() {
        let started = Instant::now();
        assert_eq!(call_result("/lanes", &[NO_QUORUM]).await.0, NO_QUORUM);
        assert_eq!(started.elapsed(), RETRY_TIMEOUT);
        assert_eq!(call_result("/lanes", &[UNKNOWN, NO_QUORUM]).await.0, UNKNOWN);
        assert_eq!(
            call_result("/lanes", &[CONNECTION_RESET, NOT_RETRYABLE]).await,
            (CONNECTION_RESET.to_owned(), 2)
        );
    }
}
