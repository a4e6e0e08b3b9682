//! The connection to one model server.

use std::error::Error;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use hyper_util::rt::TokioIo;
use portcullis_detectors::algorithm::{Cause, Failure, Input, Model, Output};
use portcullis_identity::FileError;
use portcullis_identity::files::read_secret;
use portcullis_identity::web::WebTlsClient;
use prost::Message;
use tokio::sync::Semaphore;
use tonic::client::Grpc;
use tonic::codegen::http::Uri;
use tonic::codegen::http::uri::PathAndQuery;
use tonic::metadata::AsciiMetadataValue;
use tonic::transport::{Channel, Endpoint};
use tonic::{Code, Request, Status};
use tonic_prost::ProstCodec;

use crate::protocol::{self, ModelMetadataResponse, ModelRequest, ReadyResponse};
use crate::{tensors, version};

/// The largest response, in bytes. It leaves room for outputs that are not read, such as a heat map.
const RESPONSE_BYTES_MAX: usize = 16 << 20;
/// Number of requests that may be queued per concurrency slot.
const WAITING_PER_SLOT: usize = 16;

/// Connection settings for a model server.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Settings {
    /// The gRPC endpoint, as `http://HOST:PORT` or `https://HOST:PORT`.
    pub url: String,
    /// PEM file with the CA certificates used to verify the server. Defaults to the system trust store.
    pub authorities: Option<PathBuf>,
    /// File with a bearer token. It is read for each request, so the token can be rotated.
    pub token_file: Option<PathBuf>,
    /// Deadline of one inference, including the wait for a free slot.
    pub timeout: Duration,
    /// Maximum number of requests in flight.
    pub concurrency: usize,
}

/// An error creating a client from its settings.
#[derive(Debug, thiserror::Error)]
pub enum SettingsError {
    /// The URL is malformed.
    #[error("`{0}` is not the URL of a model server; expected http://HOST:PORT or https://HOST:PORT of its gRPC port")]
    Url(String),
    /// A CA file was given with an `http://` URL, where it would have no effect.
    #[error("a CA file needs an https:// URL, but the model server is `{0}`")]
    NotEncrypted(String),
    /// A token would cross the network in clear text.
    #[error("a token is sent only over https:// or to this machine, but the model server is `{0}`")]
    TokenExposed(String),
    /// The CA file or the token file is unusable.
    #[error(transparent)]
    File(#[from] FileError),
    /// The runtime of a blocking client could not be started.
    #[error("cannot start the client of the model server: {0}")]
    Runtime(#[from] std::io::Error),
}

/// A client of one model server. It connects on first use and reconnects after a failure. Clones share the connection.
#[derive(Debug, Clone)]
pub struct Client {
    settings: Arc<Settings>,
    channel: Channel,
    /// Limits the requests that are in flight.
    running: Arc<Semaphore>,
    /// Limits the requests that are in flight or queued. Further requests fail immediately.
    admitted: Arc<Semaphore>,
}

impl Settings {
    /// Returns the default settings for `url`: the system trust store, no token, a 10-second timeout and 4 requests in
    /// flight.
    pub fn new(url: impl Into<String>) -> Self {
        Self {
            url: url.into(),
            authorities: None,
            token_file: None,
            timeout: Duration::from_secs(10),
            concurrency: 4,
        }
    }

    fn token(&self) -> Result<Option<AsciiMetadataValue>, FileError> {
        let Some(path) = &self.token_file else {
            return Ok(None);
        };
        let mut value =
            AsciiMetadataValue::try_from(format!("Bearer {}", read_secret(path)?)).map_err(|_| FileError {
                path: path.clone(),
                why: "the token has characters that a header cannot carry".to_owned(),
            })?;
        value.set_sensitive(true);
        Ok(Some(value))
    }

    fn channel(&self) -> Result<Channel, SettingsError> {
        let malformed = || SettingsError::Url(self.url.clone());
        let uri: Uri = self.url.parse().map_err(|_| malformed())?;
        let authority = uri.authority().filter(|candidate| !candidate.as_str().contains('@'));
        let authority = authority.filter(|_| uri.path_and_query().is_none_or(|path| path == "/"));
        let authority = authority.ok_or_else(malformed)?;
        let host = authority.host().trim_matches(['[', ']']).to_owned();
        // Keep-alive pings detect a peer that vanished without closing the connection, so that the client reconnects.
        let endpoint = Endpoint::from_shared(format!("http://{authority}"))
            .map_err(|_| malformed())?
            .connect_timeout(self.timeout)
            .http2_keep_alive_interval(Duration::from_secs(300));
        match uri.scheme_str() {
            Some("http") if self.authorities.is_some() => Err(SettingsError::NotEncrypted(self.url.clone())),
            Some("http") if self.token_file.is_some() && !is_loopback(&host) => {
                Err(SettingsError::TokenExposed(self.url.clone()))
            }
            Some("http") => Ok(endpoint.connect_lazy()),
            Some("https") => {
                let tls_client = WebTlsClient::with_trust_roots(self.authorities.as_deref())?.with_http2_alpn();
                let port = authority.port_u16().unwrap_or(443);
                let dial = tower::service_fn(move |_: Uri| {
                    let (tls_client, host) = (tls_client.clone(), host.clone());
                    async move { tls_client.dial(&host, port).await.map(TokioIo::new) }
                });
                Ok(endpoint.origin(uri.clone()).connect_with_connector_lazy(dial))
            }
            _ => Err(malformed()),
        }
    }
}

fn is_loopback(host: &str) -> bool {
    host == "localhost"
        || host
            .parse()
            .is_ok_and(|address: std::net::IpAddr| address.is_loopback())
}

impl Client {
    /// Checks the settings and their files. Needs a Tokio runtime, and does not connect yet.
    ///
    /// # Errors
    /// Fails if the URL, the CA file or the token file is unusable.
    pub fn new(settings: Settings) -> Result<Self, SettingsError> {
        let channel = settings.channel()?;
        settings.token()?;
        let slots = settings.concurrency.max(1);
        Ok(Self {
            channel,
            running: Arc::new(Semaphore::new(slots)),
            admitted: Arc::new(Semaphore::new(slots * (1 + WAITING_PER_SLOT))),
            settings: Arc::new(settings),
        })
    }

    /// Checks that the server is ready and has some version of each of `models`.
    ///
    /// # Errors
    /// Fails if the server is not ready, lacks a model or does not respond within the timeout.
    pub async fn check_server_ready(&self, models: &[String]) -> Result<(), Failure> {
        self.within_timeout(async {
            for name in models {
                let request = ModelRequest {
                    name: name.clone(),
                    ..ModelRequest::default()
                };
                let _: ModelMetadataResponse = self.call(protocol::MODEL_METADATA, request).await?;
            }
            let ReadyResponse { ready } = self.call(protocol::SERVER_READY, ()).await?;
            ready
                .then_some(())
                .ok_or_else(|| Cause::ServerError.with_detail("the server is not ready"))
        })
        .await
    }

    /// Checks that this version of the model is loaded.
    ///
    /// # Errors
    /// Fails if the version is not loaded or the server does not respond within the timeout.
    pub async fn check_model_ready(&self, model: &Model) -> Result<(), Failure> {
        self.within_timeout(async {
            // Servers report an unknown model more clearly in response to ModelMetadata than to ModelReady.
            self.metadata(model).await?;
            let ReadyResponse { ready } = self.call(protocol::MODEL_READY, model_request(model)).await?;
            ready
                .then_some(())
                .ok_or_else(|| Cause::ServerError.with_detail("the model is not ready"))
        })
        .await
    }

    /// Scores `input` with `model`. Returns within the timeout.
    ///
    /// # Errors
    /// Fails unless this version of the model returns a valid result.
    pub async fn infer(&self, model: &Model, input: &Input) -> Result<Output, Failure> {
        let overloaded = || Cause::Overloaded.with_detail("too many requests are waiting for the model server");
        let _admitted = self.admitted.try_acquire().map_err(|_| overloaded())?;
        self.within_timeout(Box::pin(async {
            let _running = self.running.acquire().await.map_err(|_| overloaded())?;
            // Inference is idempotent. One retry recovers from a connection closed by a server restart.
            match self.attempt(model, input).await {
                Err(failure) if failure.cause == Cause::Unreachable => self.attempt(model, input).await,
                result => result,
            }
        }))
        .await
    }

    async fn attempt(&self, model: &Model, input: &Input) -> Result<Output, Failure> {
        let metadata = self.metadata(model).await?;
        let request = tensors::build_request(model, &metadata.inputs, input)?;
        let response = self.call(protocol::MODEL_INFER, request).await?;
        let output = tensors::decode_output(model, &response, input)?;
        version::check_confirmed(model, &metadata.versions, &response)?;
        Ok(output)
    }

    async fn metadata(&self, model: &Model) -> Result<ModelMetadataResponse, Failure> {
        let metadata: ModelMetadataResponse = self.call(protocol::MODEL_METADATA, model_request(model)).await?;
        version::check_listed(model, &metadata.versions)?;
        Ok(metadata)
    }

    async fn within_timeout<T>(&self, work: impl Future<Output = Result<T, Failure>>) -> Result<T, Failure> {
        let timeout = self.settings.timeout;
        let timeout_error = |_| Cause::Timeout.with_detail(format!("no response within {} ms", timeout.as_millis()));
        tokio::time::timeout(timeout, work).await.map_err(timeout_error)?
    }

    async fn call<Req, Resp>(&self, method: &'static str, message: Req) -> Result<Resp, Failure>
    where
        Req: Message + 'static,
        Resp: Message + Default + 'static,
    {
        let mut request = Request::new(message);
        let token = self.settings.token();
        if let Some(token) = token.map_err(|error| Cause::Unauthorized.with_detail(error.to_string()))? {
            request.metadata_mut().insert("authorization", token);
        }
        let mut grpc = Grpc::new(self.channel.clone()).max_decoding_message_size(RESPONSE_BYTES_MAX);
        let ready = grpc.ready().await;
        ready.map_err(|error| Cause::Unreachable.with_detail(root_cause(&error)))?;
        let response = grpc
            .unary(request, PathAndQuery::from_static(method), ProstCodec::default())
            .await;
        response
            .map(tonic::Response::into_inner)
            .map_err(|status| status_to_failure(&status))
    }
}

fn model_request(model: &Model) -> ModelRequest {
    ModelRequest {
        name: model.name.clone(),
        version: model.version.clone(),
    }
}

fn status_to_failure(status: &Status) -> Failure {
    // Only a status created on the client side has a source error.
    if let Some(source) = status.source() {
        return Cause::Unreachable.with_detail(format!(
            "{}; check that the server runs, and that the URL has its gRPC port and scheme",
            root_cause(source)
        ));
    }
    let (cause, hint) = match status.code() {
        Code::Unavailable => (Cause::Unreachable, ""),
        Code::DeadlineExceeded => (Cause::Timeout, ""),
        Code::Unauthenticated | Code::PermissionDenied => (Cause::Unauthorized, ""),
        Code::NotFound => (Cause::WrongModel, ""),
        Code::InvalidArgument => (Cause::BadInput, ""),
        Code::OutOfRange => (Cause::BadOutput, ""),
        Code::ResourceExhausted => (Cause::ServerError, "; check the server's message size limit"),
        Code::Unimplemented => (Cause::ServerError, "; check that it speaks the Open Inference Protocol"),
        _ => (Cause::ServerError, ""),
    };
    let message: String = status.message().chars().take(140).collect();
    cause.with_detail(format!("{message} ({:?}){hint}", status.code()))
}

fn root_cause(error: &(dyn Error + 'static)) -> String {
    let causes = std::iter::successors(Some(error), |error| (*error).source());
    causes.last().unwrap_or(error).to_string()
}
