//! `[telemetry]`: export of metrics and traces.

use std::path::PathBuf;

use crate::macros::section;

section! {
    pub(super) static TELEMETRY = "[telemetry]",
        "OpenTelemetry export of metrics and traces, by OTLP over gRPC or HTTP. Metrics are always available at `/metrics`. An \
         unreachable collector does not affect the node: data that overflows the queue is dropped and counted.";

    // The raw form of the table, as serde reads and writes it.
    struct TelemetryShape;

    /// Export settings for metrics and traces.
    #[derive(Debug, Clone, PartialEq, Eq)]
    pub struct TelemetrySection {
        /// Address of the OTLP collector.
        pub collector: String {
            Text, Absent("no export"),
            "Address of the collector, such as `http://127.0.0.1:4317` or `https://collector.port.example:4317`.",
            custom Option<String> = |telemetry| Some(telemetry.collector.clone()),
        }
        /// The collector's protocol: `grpc` or `http/protobuf`.
        pub protocol: Option<String> {
            Text, Absent("`OTEL_EXPORTER_OTLP_PROTOCOL`, or by port"),
            "`grpc` or `http/protobuf`. The default is `http/protobuf` on port 4318, and otherwise `grpc`.",
        }
        /// PEM file with the CA certificates that verify the collector. Defaults to the system trust store.
        pub authorities: Option<PathBuf> {
            Text, Absent("the system trust store"),
            "PEM file with the CA certificates that verify the collector.",
        }
        /// Trace sampling rate for released containers, in percent.
        pub releases_percent: u8 {
            Integer(0, 100), Value("1"),
            "Trace sampling rate for released containers, in percent; all other containers are always traced. The same \
             on every node.",
        }
    }
}

impl TelemetryShape {
    pub(crate) fn is_empty(&self) -> bool {
        self.collector.is_none()
    }

    /// Validates and converts the section. On failure, returns the invalid key and the reason.
    pub(crate) fn check(&self) -> Result<Option<TelemetrySection>, (&'static str, &'static str)> {
        let Some(collector) = &self.collector else {
            return match self.authorities {
                Some(_) => Err((
                    "telemetry.authorities",
                    "needs telemetry.collector: the OTLP endpoint for metrics and traces",
                )),
                None if self.protocol.is_some() => Err(("telemetry.protocol", "needs telemetry.collector")),
                None => Ok(None),
            };
        };
        if !collector.starts_with("http://") && !collector.starts_with("https://") {
            return Err(("telemetry.collector", "expected http://HOST:PORT or https://HOST:PORT"));
        }
        if !matches!(self.protocol.as_deref(), None | Some("grpc" | "http/protobuf")) {
            return Err(("telemetry.protocol", "expected grpc or http/protobuf"));
        }
        Ok(Some(self.to_section(collector.clone())))
    }
}
