//! RPC latency histograms, following the OpenTelemetry semantic conventions. Methods outside the API are labelled
//! `other`, so clients cannot create arbitrary label values.

use std::collections::BTreeMap;
use std::pin::Pin;
use std::sync::{Arc, Mutex, PoisonError};
use std::task::{Context, Poll};

use tokio::time::Instant;
use tonic::Code;
use tonic::codegen::http::Response;

use super::metric::{HistogramData, MetricFamily, MetricKind};

/// The bucket bounds recommended by the conventions.
const BUCKET_BOUNDS_SECS: &[f64] = &[
    0.005, 0.01, 0.025, 0.05, 0.075, 0.1, 0.25, 0.5, 0.75, 1.0, 2.5, 5.0, 7.5, 10.0,
];

/// Call durations by method and status. Clones share state.
#[derive(Debug, Clone, Default)]
pub struct RpcDurations(Arc<Mutex<BTreeMap<(&'static str, &'static str), HistogramData>>>);

impl RpcDurations {
    fn record(&self, method: &'static str, status: &'static str, seconds: f64) {
        let mut histograms = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        let histogram = histograms
            .entry((method, status))
            .or_insert_with(|| HistogramData::with_bounds(BUCKET_BOUNDS_SECS));
        histogram.add(seconds, None);
    }

    /// Returns all histograms as one metric. Streaming calls are timed until the stream starts.
    pub fn metric(&self) -> MetricFamily {
        let help = "Call latency; for streams, the time until the stream started.";
        let metric =
            MetricFamily::new("rpc_server_call_duration_seconds", MetricKind::Histogram, help).with_unit("seconds");
        let histograms = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        histograms.iter().fold(metric, |metric, ((method, status), histogram)| {
            let labels = vec![
                ("rpc_method", (*method).to_owned()),
                ("rpc_response_status_code", (*status).to_owned()),
            ];
            metric.with_histogram(labels, histogram.clone())
        })
    }
}

/// A future that records the time until a call's response headers are ready.
pub struct Timed<F> {
    inner: Pin<Box<F>>,
    method: &'static str,
    started: Instant,
    durations: RpcDurations,
}

impl<F> Timed<F> {
    /// Starts timing. `method` is the full method name, or `None` if the API has no such method.
    pub fn new(inner: F, method: Option<&'static str>, durations: RpcDurations) -> Self {
        Self {
            inner: Box::pin(inner),
            method: method.unwrap_or("other"),
            started: Instant::now(),
            durations,
        }
    }
}

impl<F, B, E> Future for Timed<F>
where
    F: Future<Output = Result<Response<B>, E>>,
{
    type Output = F::Output;

    fn poll(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Self::Output> {
        let result = std::task::ready!(self.inner.as_mut().poll(cx));
        if let Ok(response) = &result {
            // Without a `grpc-status` header, the status follows in the trailers and the call counts as OK.
            let status = response
                .headers()
                .get("grpc-status")
                .map_or(Code::Ok, |code| Code::from_bytes(code.as_bytes()));
            self.durations.record(
                self.method,
                status_code_name(status),
                self.started.elapsed().as_secs_f64(),
            );
        }
        Poll::Ready(result)
    }
}

/// Returns the status code's name as spelled in the semantic conventions.
pub fn status_code_name(code: Code) -> &'static str {
    match code {
        Code::Ok => "OK",
        Code::Cancelled => "CANCELLED",
        Code::Unknown => "UNKNOWN",
        Code::InvalidArgument => "INVALID_ARGUMENT",
        Code::DeadlineExceeded => "DEADLINE_EXCEEDED",
        Code::NotFound => "NOT_FOUND",
        Code::AlreadyExists => "ALREADY_EXISTS",
        Code::PermissionDenied => "PERMISSION_DENIED",
        Code::ResourceExhausted => "RESOURCE_EXHAUSTED",
        Code::FailedPrecondition => "FAILED_PRECONDITION",
        Code::Aborted => "ABORTED",
        Code::OutOfRange => "OUT_OF_RANGE",
        Code::Unimplemented => "UNIMPLEMENTED",
        Code::Internal => "INTERNAL",
        Code::Unavailable => "UNAVAILABLE",
        Code::DataLoss => "DATA_LOSS",
        Code::Unauthenticated => "UNAUTHENTICATED",
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::telemetry::metric::{TextFormat, render};

    #[tokio::test(start_paused = true)]
    async fn counts_calls_by_method_and_status_with_unknown_methods_as_other() {
        let durations = RpcDurations::default();
        let call = async |method: Option<&'static str>, status: Option<&'static str>| {
            let response = async {
                tokio::time::sleep(std::time::Duration::from_millis(20)).await;
                let mut response = Response::new(());
                if let Some(status) = status {
                    response.headers_mut().insert("grpc-status", status.parse().unwrap());
                }
                Ok::<_, ()>(response)
            };
            Timed::new(response, method, durations.clone()).await.unwrap();
        };
        call(Some("portcullis.v1.InspectionService/Announce"), None).await;
        call(Some("portcullis.v1.InspectionService/Announce"), Some("14")).await;
        call(None, Some("12")).await;
        let text = render(&[durations.metric()], TextFormat::OpenMetrics);
        for line in [
            r#"_bucket{rpc_method="portcullis.v1.InspectionService/Announce",rpc_response_status_code="OK",le="0.01"} 0"#,
            r#"_bucket{rpc_method="portcullis.v1.InspectionService/Announce",rpc_response_status_code="OK",le="0.025"} 1"#,
            r#"_count{rpc_method="portcullis.v1.InspectionService/Announce",rpc_response_status_code="UNAVAILABLE"} 1"#,
            r#"_count{rpc_method="other",rpc_response_status_code="UNIMPLEMENTED"} 1"#,
        ] {
            assert!(text.contains(line), "{line} is not in\n{text}");
        }
    }
}
