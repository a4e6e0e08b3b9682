//! Sends OTLP requests over gRPC or HTTP, with the retry rules of the OTLP specification.

use std::collections::{BTreeMap, BTreeSet};
use std::io::Write as _;
use std::time::Duration;

use flate2::write::GzEncoder;
use hyper_util::rt::TokioIo;
use portcullis_config::TelemetrySection;
use portcullis_identity::web::WebTlsClient;
use prost::Message;
use tokio::time::{Instant, sleep, timeout_at};
use tonic::codec::CompressionEncoding;
use tonic::codegen::http::Uri;
use tonic::codegen::http::uri::PathAndQuery;
use tonic::metadata::MetadataMap;
use tonic::transport::{Channel, Endpoint};
use tonic::{Code, Status};
use tonic_prost::ProstCodec;
use tonic_types::StatusExt as _;

use super::environment::{Destination, Environment, Protocol, Signal};

/// Initial and maximum delay between attempts.
const BACKOFF_BOUNDS: [Duration; 2] = [Duration::from_millis(200), Duration::from_secs(5)];
const RESPONSE_BYTES_MAX: usize = 64 << 10;
const PROTOBUF_CONTENT_TYPE: &str = "application/x-protobuf";

/// The exporters that could be built from the configuration and the environment.
pub struct Exporters {
    pub(super) exporters: BTreeMap<Signal, Exporter>,
    pub(super) metrics_interval: Duration,
    /// Describes each unusable setting and its consequence.
    pub warnings: BTreeSet<String>,
}

impl std::fmt::Debug for Exporters {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("Export")
    }
}

impl Exporters {
    /// Reads the `OTEL_*` variables of this process. Needs a Tokio runtime, and does not connect yet.
    pub fn new(section: Option<TelemetrySection>) -> Self {
        let mut environment = Environment::from_process();
        let section = environment.effective_section(section);
        let exporters = Signal::ALL.into_iter().filter_map(|signal| {
            let destination = environment.destination(signal, section.as_ref()?)?;
            match Transport::new(&destination) {
                Ok(transport) => Some((
                    signal,
                    Exporter {
                        signal,
                        destination,
                        transport,
                    },
                )),
                Err(error) => {
                    environment
                        .warnings
                        .insert(format!("{} are not exported: {error:#}", signal.name()));
                    None
                }
            }
        });
        let exporters = exporters.collect();
        Self {
            exporters,
            metrics_interval: environment.metrics_interval(),
            warnings: environment.warnings,
        }
    }

    /// Sends an empty request for each exported signal (traces, logs or metrics). Returns each signal's name, collector
    /// origin and result.
    pub async fn probe(&self, timeout: Duration) -> Vec<(&'static str, String, Result<(), String>)> {
        let probes = self.exporters.values().map(|exporter| async move {
            let result = exporter.attempt((), Instant::now() + timeout).await;
            let collector = exporter.destination.url.origin().ascii_serialization();
            (
                exporter.signal.name(),
                collector,
                result.map(drop).map_err(|failure| failure.reason),
            )
        });
        futures::future::join_all(probes).await
    }
}

/// Decodes the export response of any signal, since all three use the same field numbers.
#[derive(Clone, PartialEq, Message)]
struct ExportResponse {
    #[prost(message, optional, tag = "1")]
    partial_success: Option<PartialSuccess>,
}

/// The part of a request that the collector has rejected.
#[derive(Clone, PartialEq, Message)]
pub(super) struct PartialSuccess {
    #[prost(int64, tag = "1")]
    pub(super) rejected: i64,
    #[prost(string, tag = "2")]
    pub(super) error_message: String,
}

struct Failure {
    reason: String,
    /// Minimum delay before a retry, or `None` if the failure is permanent.
    retry_after: Option<Duration>,
}

impl Failure {
    fn permanent(reason: impl ToString) -> Self {
        Self {
            reason: reason.to_string(),
            retry_after: None,
        }
    }

    fn from_connection_error(error: impl Into<anyhow::Error>) -> Self {
        let error: anyhow::Error = error.into();
        Self {
            reason: format!(
                "{}; check the collector's address, and whether it expects grpc or http/protobuf",
                error.root_cause()
            ),
            retry_after: Some(Duration::ZERO),
        }
    }

    fn from_status(status: Status) -> Self {
        // Only locally generated statuses have a source error.
        if std::error::Error::source(&status).is_some() {
            return Self::from_connection_error(status);
        }
        if status.code() == Code::Unimplemented {
            return Self::permanent(
                "the collector has no gRPC service for this signal; enable it, or use http/protobuf",
            );
        }
        let delay = status.get_details_retry_info().and_then(|info| info.retry_delay);
        let retry_after = match status.code() {
            Code::ResourceExhausted => delay,
            Code::Cancelled
            | Code::DeadlineExceeded
            | Code::Aborted
            | Code::OutOfRange
            | Code::Unavailable
            | Code::DataLoss => Some(delay.unwrap_or_default()),
            _ => None,
        };
        Self {
            reason: format!("gRPC status {:?}: {:.200}", status.code(), status.message()),
            retry_after,
        }
    }
}

enum Transport {
    Grpc(Channel),
    Http(reqwest::Client),
}

impl Transport {
    fn new(destination: &Destination) -> anyhow::Result<Self> {
        let url = &destination.url;
        let tls = (url.scheme() == "https")
            .then(|| WebTlsClient::with_trust_roots(destination.ca_file.as_deref()))
            .transpose()?;
        if destination.protocol == Protocol::Http {
            let builder = reqwest::Client::builder()
                .no_proxy()
                .redirect(reqwest::redirect::Policy::none());
            let builder = match tls {
                Some(tls) => builder.tls_backend_preconfigured(tls.config()),
                // Works on a machine without a trust store.
                None => builder.tls_certs_only([]),
            };
            return Ok(Self::Http(builder.build()?));
        }
        let (host, port) = (
            url.host_str().unwrap_or_default().to_owned(),
            url.port_or_known_default().unwrap_or(443),
        );
        // Our connector handles TLS, so tonic is given a plain HTTP URL.
        let endpoint = Endpoint::from_shared(format!("http://{host}:{port}"))?.connect_timeout(destination.timeout);
        let Some(tls) = tls.map(WebTlsClient::with_http2_alpn) else {
            return Ok(Self::Grpc(endpoint.connect_lazy()));
        };
        let dial = tower::service_fn(move |_: Uri| {
            let (tls, host) = (tls.clone(), host.clone());
            async move { tls.dial(host.trim_matches(['[', ']']), port).await.map(TokioIo::new) }
        });
        Ok(Self::Grpc(
            endpoint.origin(url.as_str().parse()?).connect_with_connector_lazy(dial),
        ))
    }
}

/// The client for one signal.
pub(super) struct Exporter {
    signal: Signal,
    destination: Destination,
    transport: Transport,
}

impl Exporter {
    /// Sends a request, and retries temporary failures within the timeout.
    pub(super) async fn export(&self, request: impl Message + Clone + 'static) -> Result<PartialSuccess, String> {
        let (deadline, mut backoff) = (Instant::now() + self.destination.timeout, BACKOFF_BOUNDS[0]);
        loop {
            let failure = match self.attempt(request.clone(), deadline).await {
                Ok(response) => return Ok(response.partial_success.unwrap_or_default()),
                Err(failure) => failure,
            };
            let jittered = backoff.mul_f64(0.5 + rand::random::<f64>() / 2.0);
            match failure.retry_after.map(|min_delay| min_delay.max(jittered)) {
                Some(pause) if pause < deadline.saturating_duration_since(Instant::now()) => sleep(pause).await,
                _ => return Err(failure.reason),
            }
            backoff = BACKOFF_BOUNDS[1].min(2 * backoff);
        }
    }

    async fn attempt(&self, request: impl Message + 'static, deadline: Instant) -> Result<ExportResponse, Failure> {
        let result = match &self.transport {
            Transport::Grpc(channel) => timeout_at(deadline, Box::pin(self.send_grpc(channel, request))).await,
            Transport::Http(client) => {
                timeout_at(deadline, Box::pin(self.send_http(client, request.encode_to_vec()))).await
            }
        };
        result.map_err(|_| Failure::permanent("the collector did not respond in time"))?
    }

    async fn send_grpc(&self, channel: &Channel, request: impl Message + 'static) -> Result<ExportResponse, Failure> {
        let method = PathAndQuery::from_static(match self.signal {
            Signal::Traces => "/opentelemetry.proto.collector.trace.v1.TraceService/Export",
            Signal::Logs => "/opentelemetry.proto.collector.logs.v1.LogsService/Export",
            Signal::Metrics => "/opentelemetry.proto.collector.metrics.v1.MetricsService/Export",
        });
        let mut grpc = tonic::client::Grpc::new(channel.clone());
        if self.destination.gzip {
            grpc = grpc
                .send_compressed(CompressionEncoding::Gzip)
                .accept_compressed(CompressionEncoding::Gzip);
        }
        let mut request = tonic::Request::new(request);
        *request.metadata_mut() = MetadataMap::from_headers(self.destination.headers.clone());
        grpc.ready().await.map_err(Failure::from_connection_error)?;
        let response = grpc.unary(request, method, ProstCodec::default()).await;
        response.map(tonic::Response::into_inner).map_err(Failure::from_status)
    }

    async fn send_http(&self, client: &reqwest::Client, mut body: Vec<u8>) -> Result<ExportResponse, Failure> {
        let Destination { url, headers, gzip, .. } = &self.destination;
        let mut request = client
            .post(url.clone())
            .header("content-type", PROTOBUF_CONTENT_TYPE)
            .headers(headers.clone());
        if *gzip {
            let mut encoder = GzEncoder::new(Vec::new(), flate2::Compression::fast());
            body = encoder
                .write_all(&body)
                .and_then(|()| encoder.finish())
                .map_err(Failure::permanent)?;
            request = request.header("content-encoding", "gzip");
        }
        let connection_failure = |error: reqwest::Error| Failure::from_connection_error(error.without_url());
        let mut response = request
            .header("content-length", body.len())
            .body(body)
            .send()
            .await
            .map_err(connection_failure)?;
        let status = response.status();
        if !status.is_success() {
            let seconds = response
                .headers()
                .get("retry-after")
                .and_then(|value| value.to_str().ok()?.parse::<u64>().ok());
            let delay = Duration::from_secs(seconds.unwrap_or(0));
            return Err(Failure {
                reason: format!("HTTP status {status}"),
                retry_after: matches!(status.as_u16(), 429 | 502..=504).then_some(delay),
            });
        }
        let mut content = Vec::new();
        while content.len() <= RESPONSE_BYTES_MAX
            && let Some(chunk) = response.chunk().await.map_err(connection_failure)?
        {
            content.extend_from_slice(&chunk);
        }
        ExportResponse::decode(content.as_slice())
            .map_err(|_| Failure::permanent("the response is not OTLP; check the collector's URL"))
    }
}

#[cfg(test)]
mod tests {
    use tokio::io::{AsyncBufReadExt as _, AsyncWriteExt as _, BufReader};
    use tokio::net::TcpListener;

    use super::*;

    /// Exports to a mock server that returns these responses, one per connection.
    async fn export(responses: &'static [(&str, &str)]) -> Result<PartialSuccess, String> {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let destination = Destination {
            url: format!("http://{}", listener.local_addr().unwrap()).parse().unwrap(),
            protocol: Protocol::Http,
            ca_file: None,
            headers: tonic::codegen::http::HeaderMap::new(),
            gzip: false,
            timeout: Duration::from_secs(60),
        };
        tokio::spawn(async move {
            for (status, body) in responses {
                let mut lines = BufReader::new(listener.accept().await.unwrap().0).lines();
                while !lines.next_line().await.unwrap().unwrap().is_empty() {}
                let response = format!("HTTP/1.1 {status}\r\nconnection: close\r\n\r\n{body}");
                lines.get_mut().write_all(response.as_bytes()).await.unwrap();
            }
        });
        let transport = Transport::new(&destination).unwrap();
        let exporter = Exporter {
            signal: Signal::Logs,
            destination,
            transport,
        };
        exporter.export(()).await
    }

    #[tokio::test]
    async fn http_retries_only_temporary_failures_and_reports_rejections() {
        const PARTIAL_SUCCESS: (&str, &str) = ("200 OK", "\x0a\x02\x08\x07");
        assert_eq!(
            export(&[("503 Busy", ""), ("429 Wait", ""), PARTIAL_SUCCESS])
                .await
                .unwrap()
                .rejected,
            7
        );
        assert!(
            export(&[("500 Broken", ""), PARTIAL_SUCCESS])
                .await
                .unwrap_err()
                .contains("500")
        );
        assert!(
            export(&[("429 Wait\r\nretry-after: 61", ""), PARTIAL_SUCCESS])
                .await
                .unwrap_err()
                .contains("429")
        );
        assert!(export(&[("200 OK", "<html>")]).await.unwrap_err().contains("not OTLP"));
    }
}
