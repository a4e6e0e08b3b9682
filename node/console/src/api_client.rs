//! Calls in the name of whoever looks at a page.

use std::convert::Infallible;
use std::task::{Context, Poll};
use std::time::Duration;

use axum::extract::{FromRef, FromRequestParts};
use axum::http::request::Parts;
use axum::http::{Extensions, HeaderValue};
use portcullis_proto::v1::alarm_service_client::AlarmServiceClient;
use portcullis_proto::v1::casework_service_client::CaseworkServiceClient;
use portcullis_proto::v1::cluster_service_client::ClusterServiceClient;
use portcullis_proto::v1::examination_service_client::ExaminationServiceClient;
use portcullis_proto::v1::inspection_service_client::InspectionServiceClient;
use portcullis_proto::v1::lane_service_client::LaneServiceClient;
use portcullis_proto::v1::log_service_client::LogServiceClient;
use portcullis_proto::v1::login_service_client::LoginServiceClient;
use portcullis_proto::v1::policy_service_client::PolicyServiceClient;
use portcullis_proto::v1::privacy_service_client::PrivacyServiceClient;
use portcullis_proto::v1::reading_service_client::ReadingServiceClient;
use portcullis_proto::v1::search_service_client::SearchServiceClient;
use portcullis_proto::v1::targeting_service_client::TargetingServiceClient;
use portcullis_proto::v1::visit_service_client::VisitServiceClient;
use tokio::time::{Instant, sleep};
use tonic::body::Body;
use tonic::codegen::http::{Request, Response};
use tonic::{Code, Status};
use tower::{Service, ServiceExt as _};

use crate::Backend;
use crate::browser::cookie;

/// The cookie with the secret of a session.
pub(crate) const SESSION: &str = "portcullis-session";

/// How long one page goes on asking while the nodes elect a leader or miss each other.
const PATIENCE: Duration = Duration::from_secs(5);
const PAUSE: Duration = Duration::from_millis(100);

/// Asks the node, from where and as whom the page was asked for. A call that finds no majority is repeated; a write keeps its
/// request id, and so counts once.
#[derive(Clone)]
pub(crate) struct Asking {
    backend: Backend,
    /// Who is at the other end of the connection, as the node knows it.
    about: Extensions,
    session: Option<HeaderValue>,
    /// The page refreshes itself, which does not keep its session alive.
    live: bool,
    repeats_until: Instant,
}

impl Asking {
    /// Takes every first answer: for what must not be repeated, or has to be shown at once on a node that is cut off.
    pub(crate) fn once(self) -> Self {
        let repeats_until = Instant::now();
        Self { repeats_until, ..self }
    }

    pub(crate) fn login(&self) -> LoginServiceClient<Self> {
        LoginServiceClient::new(self.clone())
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

    pub(crate) fn alarms(&self) -> AlarmServiceClient<Self> {
        AlarmServiceClient::new(self.clone())
    }

    pub(crate) fn readings(&self) -> ReadingServiceClient<Self> {
        ReadingServiceClient::new(self.clone())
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

impl<S> FromRequestParts<S> for Asking
where
    Backend: FromRef<S>,
    S: Send + Sync,
{
    type Rejection = Infallible;

    async fn from_request_parts(parts: &mut Parts, state: &S) -> Result<Self, Infallible> {
        let secret = cookie(&parts.headers, SESSION);
        // The script of a page asks again by itself.
        let live = parts.uri.path().starts_with("/live/");
        Ok(Self {
            repeats_until: Instant::now() + if live { Duration::ZERO } else { PATIENCE },
            live,
            backend: Backend::from_ref(state),
            about: parts.extensions.clone(),
            session: secret.and_then(|secret| HeaderValue::try_from(format!("Bearer {secret}")).ok()),
        })
    }
}

impl Service<Request<Body>> for Asking {
    type Response = Response<Body>;
    type Error = Infallible;
    type Future = <Backend as Service<Request<Body>>>::Future;

    fn poll_ready(&mut self, _: &mut Context<'_>) -> Poll<Result<(), Infallible>> {
        Poll::Ready(Ok(()))
    }

    fn call(&mut self, mut request: Request<Body>) -> Self::Future {
        request.extensions_mut().extend(self.about.clone());
        if let Some(session) = &self.session {
            request.headers_mut().insert("authorization", session.clone());
        }
        if self.live {
            request
                .headers_mut()
                .insert("portcullis-background", HeaderValue::from_static("1"));
        }
        let answer = repeated(self.backend.clone(), request, self.repeats_until);
        Box::pin(async { Ok(answer.await) })
    }
}

async fn repeated(backend: Backend, request: Request<Body>, until: Instant) -> Response<Body> {
    let (head, body) = request.into_parts();
    let message = match axum::body::to_bytes(axum::body::Body::new(body), usize::MAX).await {
        Ok(message) => message,
        Err(error) => return Status::internal(error.to_string()).into_http(),
    };
    let mut unknown = None;
    loop {
        let body = Body::new(axum::body::Body::from(message.clone()));
        let Ok(answer) = backend.clone().oneshot(Request::from_parts(head.clone(), body)).await;
        let Some(status) = Status::from_header_map(answer.headers()).filter(|status| status.code() != Code::Ok) else {
            return answer;
        };
        if !will_pass(&status) || Instant::now() >= until {
            // That a repetition had no effect says nothing of the try before it.
            return unknown.unwrap_or(answer);
        }
        if may_have_happened(&status) {
            unknown = Some(answer);
        }
        sleep(PAUSE).await;
    }
}

/// Whether the same call may succeed as soon as the nodes have a leader again.
pub(crate) fn will_pass(status: &Status) -> bool {
    let reason = status.message().split(':').next();
    may_have_happened(status) || matches!(reason, Some("NO_LEADER" | "NO_QUORUM"))
}

/// Whether a write that has failed may count all the same.
pub(crate) fn may_have_happened(status: &Status) -> bool {
    match status.code() {
        Code::Unknown | Code::DeadlineExceeded | Code::Cancelled => true,
        // Without details it is a broken connection, and no node's refusal.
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
    const BROKEN: &str = "connection reset";
    const FINAL: &str = "NODE_STOPPED: the disk has failed";

    /// What a page is told by a node that gives these answers, the last one for ever, and how often it has asked.
    async fn told(page: &str, answers: &'static [&str]) -> (String, usize) {
        let asked = Arc::new(Mutex::new(Vec::new()));
        let heard = Arc::clone(&asked);
        let node = Backend::new(tower::service_fn(move |request: Request<Body>| {
            let heard = Arc::clone(&heard);
            async move {
                assert_eq!(request.headers()["authorization"], "Bearer secret");
                let message = axum::body::to_bytes(axum::body::Body::new(request.into_body()), 100).await;
                let mut heard = heard.lock().unwrap();
                heard.push(message.unwrap());
                let status = match answers[heard.len().min(answers.len()) - 1] {
                    UNKNOWN => Status::unknown(UNKNOWN),
                    BROKEN => Status::unavailable(BROKEN),
                    refusal => Status::with_details(Code::Unavailable, refusal, "refused".into()),
                };
                Ok(status.into_http())
            }
        }));
        let request = Request::get(page).header("cookie", format!("{SESSION}=secret"));
        let Ok(asking) = Asking::from_request_parts(&mut request.body(()).unwrap().into_parts().0, &node).await;
        let request = pb::OpenLaneRequest {
            reason: "morning".to_owned(),
            ..Default::default()
        };
        let status = asking.lanes().open_lane(request).await.unwrap_err();
        let asked = asked.lock().unwrap();
        assert!(asked.iter().all(|message| message.ends_with(b"morning")), "{asked:?}");
        (status.message().to_owned(), asked.len())
    }

    #[tokio::test(start_paused = true)]
    async fn a_page_asks_the_same_until_the_cluster_answers() {
        assert_eq!(
            told("/lanes", &[NO_QUORUM, NO_QUORUM, FINAL]).await,
            (FINAL.to_owned(), 3)
        );
        assert_eq!(
            told("/live/lanes", &[NO_QUORUM, FINAL]).await,
            (NO_QUORUM.to_owned(), 1)
        );
    }

    #[tokio::test(start_paused = true)]
    async fn a_page_gives_up_in_time_and_never_calls_refused_what_may_have_happened() {
        let began = Instant::now();
        assert_eq!(told("/lanes", &[NO_QUORUM]).await.0, NO_QUORUM);
        assert_eq!(began.elapsed(), PATIENCE);
        assert_eq!(told("/lanes", &[UNKNOWN, NO_QUORUM]).await.0, UNKNOWN);
        assert_eq!(told("/lanes", &[BROKEN, FINAL]).await, (BROKEN.to_owned(), 2));
    }
}
