//! Builds OTLP requests. Spans and log lines use the SDK's types. Metrics bypass the SDK, which does not accept
//! pre-aggregated histograms.

use std::collections::BTreeMap;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use opentelemetry::logs::{LogRecord as _, Logger as _, LoggerProvider as _, Severity};
use opentelemetry::trace::{Link, SpanContext, SpanId, SpanKind, Status, TraceFlags, TraceId, TraceState};
use opentelemetry::{InstrumentationScope, KeyValue};
use opentelemetry_proto::tonic::collector::logs::v1::ExportLogsServiceRequest;
use opentelemetry_proto::tonic::collector::metrics::v1::ExportMetricsServiceRequest;
use opentelemetry_proto::tonic::collector::trace::v1::ExportTraceServiceRequest;
use opentelemetry_proto::tonic::common::v1 as common;
use opentelemetry_proto::tonic::metrics::v1::metric::Data;
use opentelemetry_proto::tonic::metrics::v1::number_data_point::Value as NumberValue;
use opentelemetry_proto::tonic::metrics::v1::{
    AggregationTemporality, Gauge, Histogram, HistogramDataPoint, Metric, NumberDataPoint, ResourceMetrics,
    ScopeMetrics, Sum,
};
use opentelemetry_proto::transform::logs::tonic::group_logs_by_resource_and_scope;
use opentelemetry_proto::transform::trace::tonic::group_spans_by_resource_and_scope;
use opentelemetry_sdk::Resource;
use opentelemetry_sdk::logs::{LogBatch, SdkLogRecord, SdkLogger, SdkLoggerProvider};
use opentelemetry_sdk::resource::{EnvResourceDetector, TelemetryResourceDetector};
use opentelemetry_sdk::trace::{SpanData, SpanEvents, SpanLinks};
use portcullis_domain::id::NodeId;
use tracing::Level;

use super::line::LogLine;
use super::metric::{MetricFamily, MetricKind, Point, Value};
use super::trace::Span;

const SERVICE_NAME: &str = "portcullis";

/// A log line, its timestamp in nanoseconds since the Unix epoch, and its trace id.
pub(super) type TimestampedLine = (LogLine, u64, Option<[u8; 16]>);

/// Encodes telemetry as OTLP requests whose resource attributes identify the cluster and node.
#[derive(Debug, Clone)]
pub(super) struct OtlpEncoder {
    /// The cluster's name.
    cluster: String,
    node: NodeId,
    /// Used only to create log records, never to emit them.
    logger: SdkLogger,
}

impl OtlpEncoder {
    pub(super) fn new(cluster: &str, node: NodeId) -> Self {
        Self {
            cluster: cluster.to_owned(),
            node,
            logger: SdkLoggerProvider::builder().build().logger(SERVICE_NAME),
        }
    }

    /// Returns the resource of `node`, by default this node. `OTEL_RESOURCE_ATTRIBUTES` and `OTEL_SERVICE_NAME`
    /// override the built-in attributes.
    fn resource(&self, node: Option<NodeId>) -> Resource {
        let resource = Resource::builder_empty()
            .with_service_name(SERVICE_NAME)
            .with_attributes([
                KeyValue::new("service.namespace", self.cluster.clone()),
                KeyValue::new("service.instance.id", node.unwrap_or(self.node).to_string()),
                KeyValue::new("service.version", env!("CARGO_PKG_VERSION")),
            ])
            .with_detector(Box::new(TelemetryResourceDetector))
            .with_detector(Box::new(EnvResourceDetector::new()));
        match std::env::var("OTEL_SERVICE_NAME") {
            Ok(name) if !name.is_empty() => resource.with_service_name(name).build(),
            _ => resource.build(),
        }
    }

    /// Encodes spans, grouped by the node that did the work.
    pub(super) fn spans(&self, spans: Vec<Span>) -> ExportTraceServiceRequest {
        let mut by_node: BTreeMap<_, Vec<_>> = BTreeMap::new();
        for span in spans {
            by_node.entry(span.node).or_default().push(Self::span(span));
        }
        let groups = by_node
            .into_iter()
            .flat_map(|(node, spans)| group_spans_by_resource_and_scope(spans, &(&self.resource(node)).into()));
        ExportTraceServiceRequest {
            resource_spans: groups.collect(),
        }
    }

    pub(super) fn logs(&self, lines: Vec<TimestampedLine>) -> ExportLogsServiceRequest {
        let scope = scope();
        let records: Vec<_> = lines.into_iter().map(|line| self.log_record(line)).collect();
        let scoped: Vec<_> = records.iter().map(|record| (record, &scope)).collect();
        let resource_logs = group_logs_by_resource_and_scope(&LogBatch::new(&scoped), &(&self.resource(None)).into());
        ExportLogsServiceRequest { resource_logs }
    }

    fn span(span: Span) -> SpanData {
        let context = |(trace, id): ([u8; 16], [u8; 8])| {
            SpanContext::new(
                TraceId::from_bytes(trace),
                SpanId::from_bytes(id),
                TraceFlags::SAMPLED,
                false,
                TraceState::NONE,
            )
        };
        let mut links = SpanLinks::default();
        links
            .links
            .extend(span.links.into_iter().map(|link| Link::with_context(context(link))));
        SpanData {
            span_context: context(span.id),
            parent_span_id: span.parent.map_or(SpanId::INVALID, SpanId::from_bytes),
            parent_span_is_remote: false,
            span_kind: SpanKind::Internal,
            name: span.name.into(),
            start_time: system_time(span.begin),
            end_time: system_time(span.end.max(span.begin)),
            attributes: span
                .about
                .into_iter()
                .map(|(key, value)| KeyValue::new(key, value))
                .collect(),
            dropped_attributes_count: 0,
            events: SpanEvents::default(),
            links,
            status: span.failed.map_or(Status::Unset, Status::error),
            instrumentation_scope: scope(),
        }
    }

    fn log_record(&self, (line, at, trace): TimestampedLine) -> SdkLogRecord {
        let mut record = self.logger.create_log_record();
        record.set_timestamp(system_time(at));
        record.set_observed_timestamp(system_time(at));
        record.set_severity_number(match line.level {
            Level::ERROR => Severity::Error,
            Level::WARN => Severity::Warn,
            Level::INFO => Severity::Info,
            Level::DEBUG => Severity::Debug,
            Level::TRACE => Severity::Trace,
        });
        record.set_severity_text(line.level.as_str());
        record.set_body(line.message.into());
        record.add_attribute("code.module.name", line.target);
        record.add_attributes(line.about);
        if let Some(trace) = trace {
            record.set_trace_context(TraceId::from_bytes(trace), SpanId::INVALID, None);
        }
        record
    }

    /// Encodes the current metrics. Times are in nanoseconds since the Unix epoch.
    pub(super) fn metrics(
        &self,
        families: Vec<MetricFamily>,
        started_ns: u64,
        now_ns: u64,
    ) -> ExportMetricsServiceRequest {
        let metrics = families.into_iter().filter(|family| !family.points.is_empty());
        let resource = self.resource(None);
        let attributes = resource
            .iter()
            .map(|(key, value)| key_value((key.as_str(), value.to_string())));
        ExportMetricsServiceRequest {
            resource_metrics: vec![ResourceMetrics {
                resource: Some(opentelemetry_proto::tonic::resource::v1::Resource {
                    attributes: attributes.collect(),
                    ..Default::default()
                }),
                scope_metrics: vec![ScopeMetrics {
                    scope: Some(common::InstrumentationScope {
                        name: SERVICE_NAME.to_owned(),
                        ..Default::default()
                    }),
                    metrics: metrics
                        .map(|family| encode_metric(family, started_ns, now_ns))
                        .collect(),
                    ..ScopeMetrics::default()
                }],
                ..ResourceMetrics::default()
            }],
        }
    }
}

fn scope() -> InstrumentationScope {
    InstrumentationScope::builder(SERVICE_NAME).build()
}

fn system_time(nanoseconds: u64) -> SystemTime {
    UNIX_EPOCH + Duration::from_nanos(nanoseconds)
}

fn key_value((key, value): (&str, String)) -> common::KeyValue {
    common::KeyValue {
        key: key.to_owned(),
        value: Some(common::AnyValue {
            value: Some(common::any_value::Value::StringValue(value)),
        }),
        ..Default::default()
    }
}

fn encode_metric(family: MetricFamily, started_ns: u64, now_ns: u64) -> Metric {
    let cumulative = AggregationTemporality::Cumulative.into();
    let data = match family.kind {
        MetricKind::Gauge => Data::Gauge(Gauge {
            data_points: family
                .points
                .into_iter()
                .filter_map(|point| number_point(point, 0, now_ns))
                .collect(),
        }),
        MetricKind::Counter => Data::Sum(Sum {
            data_points: family
                .points
                .into_iter()
                .filter_map(|point| number_point(point, started_ns, now_ns))
                .collect(),
            aggregation_temporality: cumulative,
            is_monotonic: true,
        }),
        MetricKind::Histogram => Data::Histogram(Histogram {
            data_points: family
                .points
                .into_iter()
                .filter_map(|point| histogram_point(point, started_ns, now_ns))
                .collect(),
            aggregation_temporality: cumulative,
        }),
    };
    let unit = match family.unit {
        "seconds" => "s",
        "bytes" => "By",
        // With the unit "1", collectors would append `_ratio` to the name and break the alert rules.
        _ => "",
    };
    Metric {
        name: family.name.to_owned(),
        description: family.help.to_owned(),
        unit: unit.to_owned(),
        data: Some(data),
        ..Metric::default()
    }
}

fn number_point(point: Point, started_ns: u64, now_ns: u64) -> Option<NumberDataPoint> {
    let Value::Number(value) = point.value else { return None };
    Some(NumberDataPoint {
        attributes: point.labels.into_iter().map(key_value).collect(),
        start_time_unix_nano: started_ns,
        time_unix_nano: now_ns,
        value: Some(NumberValue::AsDouble(value)),
        ..NumberDataPoint::default()
    })
}

fn histogram_point(point: Point, started_ns: u64, now_ns: u64) -> Option<HistogramDataPoint> {
    let Value::Spread(histogram) = point.value else {
        return None;
    };
    let (bounds, counts, sum) = histogram.parts();
    Some(HistogramDataPoint {
        attributes: point.labels.into_iter().map(key_value).collect(),
        start_time_unix_nano: started_ns,
        time_unix_nano: now_ns,
        count: counts.iter().sum(),
        sum: Some(sum),
        bucket_counts: counts.to_vec(),
        explicit_bounds: bounds.to_vec(),
        ..HistogramDataPoint::default()
    })
}
