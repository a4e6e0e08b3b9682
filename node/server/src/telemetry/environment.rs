//! The `OTEL_*` variables that the SDK leaves to its caller. It reads headers, timeouts, compression, the service name and resource
//! attributes of traces and logs itself.
//!
//! Source: OpenTelemetry specification, "Environment Variable Specification" and "OpenTelemetry Protocol Exporter".

use std::path::PathBuf;
use std::time::Duration;

use anyhow::{Context as _, bail};
use percent_encoding::percent_decode_str;
use portcullis_config::TelemetrySection;
use tonic::metadata::{AsciiMetadataKey, MetadataMap};

/// A kind of telemetry, as variables name it.
#[derive(Debug, Clone, Copy)]
pub(super) enum Signal {
    Traces,
    Logs,
    Metrics,
}

/// Of released containers, so many in a hundred have a trace unless the configuration says otherwise.
const RELEASES_PERCENT: u8 = 1;

fn variable(name: &str) -> Option<String> {
    std::env::var(name)
        .ok()
        .map(|value| value.trim().to_owned())
        .filter(|value| !value.is_empty())
}

impl Signal {
    const ALL: [Self; 3] = [Self::Traces, Self::Logs, Self::Metrics];

    fn word(self) -> &'static str {
        match self {
            Self::Traces => "TRACES",
            Self::Logs => "LOGS",
            Self::Metrics => "METRICS",
        }
    }

    /// An option of the exporter with the name of its variable: this signal's, or else the general one.
    fn option(self, option: &str) -> Option<(String, String)> {
        let names = [
            format!("OTEL_EXPORTER_OTLP_{}_{option}", self.word()),
            format!("OTEL_EXPORTER_OTLP_{option}"),
        ];
        names
            .into_iter()
            .find_map(|name| Some((name.clone(), variable(&name)?)))
    }

    /// Where it goes, and the CAs that vouch for that; none if it is switched off.
    pub(super) fn destination(self, section: &TelemetrySection) -> anyhow::Result<Option<(String, Option<PathBuf>)>> {
        let exporter = format!("OTEL_{}_EXPORTER", self.word());
        match variable(&exporter).map(|value| value.to_ascii_lowercase()).as_deref() {
            None | Some("otlp") => {}
            Some("none") => return Ok(None),
            Some(other) => bail!("{exporter}: {other:?} is not supported; expected otlp or none"),
        }
        if let Some((name, protocol)) = self.option("PROTOCOL").filter(|(_, protocol)| protocol != "grpc") {
            bail!("{name}: {protocol:?} is not supported; use grpc, on the collector's port 4317");
        }
        if let Some((name, _)) = self.option("CLIENT_CERTIFICATE").or_else(|| self.option("CLIENT_KEY")) {
            bail!("{name} is not supported; authenticate with OTEL_EXPORTER_OTLP_HEADERS");
        }
        let own = variable(&format!("OTEL_EXPORTER_OTLP_{}_ENDPOINT", self.word()));
        let Some(endpoint) = own.or_else(|| Some(section.collector.clone()).filter(|url| !url.is_empty())) else {
            return Ok(None);
        };
        let insecure = self
            .option("INSECURE")
            .is_some_and(|(_, value)| value.eq_ignore_ascii_case("true"));
        let endpoint = match endpoint.contains("://") {
            true => endpoint,
            false => format!("{}://{endpoint}", if insecure { "http" } else { "https" }),
        };
        let authorities = section
            .authorities
            .clone()
            .or_else(|| self.option("CERTIFICATE").map(|(_, path)| path.into()));
        Ok(Some((endpoint, authorities)))
    }

    /// Its headers. An error does not repeat them: they hold secrets.
    pub(super) fn headers(self) -> anyhow::Result<MetadataMap> {
        let mut headers = MetadataMap::new();
        let Some((name, list)) = self.option("HEADERS") else {
            return Ok(headers);
        };
        for pair in list.split(',').filter(|pair| !pair.trim().is_empty()) {
            let header = pair.split_once('=').and_then(|(key, value)| {
                let value = percent_decode_str(value.trim()).decode_utf8().ok()?;
                Some((key.trim().parse::<AsciiMetadataKey>().ok()?, value.parse().ok()?))
            });
            let (key, value) = header.with_context(|| format!("{name}: expected KEY=VALUE, separated by commas"))?;
            headers.append(key, value);
        }
        Ok(headers)
    }

    pub(super) fn is_compressed(self) -> bool {
        self.option("COMPRESSION").is_some_and(|(_, value)| value == "gzip")
    }

    /// How long one export may take, with its retries.
    pub(super) fn timeout(self) -> anyhow::Result<Duration> {
        milliseconds(self.option("TIMEOUT"), Duration::from_secs(10))
    }
}

/// Between two exports of metrics.
pub(super) fn metrics_interval() -> anyhow::Result<Duration> {
    const NAME: &str = "OTEL_METRIC_EXPORT_INTERVAL";
    milliseconds(
        variable(NAME).map(|value| (NAME.to_owned(), value)),
        Duration::from_secs(15),
    )
}

fn milliseconds(set: Option<(String, String)>, usual: Duration) -> anyhow::Result<Duration> {
    let Some((name, value)) = set else { return Ok(usual) };
    let ms = value.parse::<u32>().ok().filter(|ms| *ms > 0);
    Ok(Duration::from_millis(
        ms.with_context(|| format!("{name}: expected milliseconds above 0"))?
            .into(),
    ))
}

/// What holds with the environment: it can switch export on without a `[telemetry]` section, and off despite one.
pub fn with_environment(section: Option<TelemetrySection>) -> Option<TelemetrySection> {
    if variable("OTEL_SDK_DISABLED").is_some_and(|value| value.eq_ignore_ascii_case("true")) {
        return None;
    }
    let named = Signal::ALL.iter().any(|signal| signal.option("ENDPOINT").is_some());
    section.or_else(|| {
        named.then(|| TelemetrySection {
            collector: variable("OTEL_EXPORTER_OTLP_ENDPOINT").unwrap_or_default(),
            authorities: None,
            releases_percent: RELEASES_PERCENT,
        })
    })
}
