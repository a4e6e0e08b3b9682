//! Reads export settings from `[telemetry]` and the `OTEL_*` variables. Platforms set these variables for all their
//! services, so an unusable value causes a warning, never an error.
//!
//! Source: OpenTelemetry specification, "Environment Variable Specification" and "OpenTelemetry Protocol Exporter".

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;
use std::time::Duration;

use percent_encoding::percent_decode_str;
use portcullis_config::TelemetrySection;
use tonic::codegen::http::{HeaderMap, HeaderName, HeaderValue};
use url::Url;

/// Default percentage of released containers that are traced.
const DEFAULT_RELEASE_SAMPLING_PERCENT: u8 = 1;
const GRPC_PORT: u16 = 4317;
const HTTP_PORT: u16 = 4318;
const ENDPOINT_VAR: &str = "OTEL_EXPORTER_OTLP_ENDPOINT";
const INTERVAL_VAR: &str = "OTEL_METRIC_EXPORT_INTERVAL";
const DISABLED_VAR: &str = "OTEL_SDK_DISABLED";
const EXPORTER_OPTIONS: [&str; 7] = [
    "ENDPOINT",
    "PROTOCOL",
    "INSECURE",
    "CERTIFICATE",
    "HEADERS",
    "COMPRESSION",
    "TIMEOUT",
];

/// A kind of telemetry.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Signal {
    Traces,
    Logs,
    Metrics,
}

impl Signal {
    pub(super) const ALL: [Self; 3] = [Self::Traces, Self::Logs, Self::Metrics];

    pub(super) fn name(self) -> &'static str {
        match self {
            Self::Traces => "traces",
            Self::Logs => "logs",
            Self::Metrics => "metrics",
        }
    }

    fn exporter_variable(self) -> String {
        format!("OTEL_{}_EXPORTER", self.name().to_ascii_uppercase())
    }

    /// Returns the variable names for an exporter option, with the signal-specific name before the general one.
    fn variables(self, option: &str) -> [String; 2] {
        [
            format!("OTEL_EXPORTER_OTLP_{}_{option}", self.name().to_ascii_uppercase()),
            format!("OTEL_EXPORTER_OTLP_{option}"),
        ]
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Protocol {
    Grpc,
    Http,
}

/// Where and how one signal is exported.
pub(super) struct Destination {
    pub(super) url: Url,
    pub(super) protocol: Protocol,
    pub(super) ca_file: Option<PathBuf>,
    pub(super) headers: HeaderMap,
    pub(super) gzip: bool,
    /// Timeout for one export, including retries.
    pub(super) timeout: Duration,
}

/// The `OTEL_*` variables and the warnings collected while reading them. Warnings never quote headers or URLs, which
/// may contain secrets.
pub(super) struct Environment {
    variables: BTreeMap<String, String>,
    pub(super) warnings: BTreeSet<String>,
}

impl Environment {
    pub(super) fn from_process() -> Self {
        let text = |text: std::ffi::OsString| text.to_string_lossy().trim().to_owned();
        Self::new(std::env::vars_os().map(|(name, value)| (text(name), text(value))))
    }

    fn new(variables: impl Iterator<Item = (String, String)>) -> Self {
        let variables: BTreeMap<_, _> = variables
            .filter(|(name, value)| name.starts_with("OTEL_") && !value.is_empty())
            .collect();
        let mut known = Vec::from(
            [
                INTERVAL_VAR,
                DISABLED_VAR,
                "OTEL_SERVICE_NAME",
                "OTEL_RESOURCE_ATTRIBUTES",
            ]
            .map(str::to_owned),
        );
        for signal in Signal::ALL {
            known.push(signal.exporter_variable());
            known.extend(EXPORTER_OPTIONS.iter().flat_map(|option| signal.variables(option)));
        }
        let unknown: Vec<_> = variables.keys().filter(|name| !known.contains(name)).cloned().collect();
        let warning = (!unknown.is_empty()).then(|| format!("{}: not supported, and ignored", unknown.join(", ")));
        Self {
            variables,
            warnings: warning.into_iter().collect(),
        }
    }

    fn first_defined(&self, names: &[String]) -> Option<(String, String)> {
        names
            .iter()
            .find_map(|name| Some((name.clone(), self.variables.get(name)?.clone())))
    }

    /// Returns the first valid value among these variables, parsed case-insensitively.
    fn parse_first<T>(&mut self, names: &[String], expected: &str, parse: impl Fn(&str) -> Option<T>) -> Option<T> {
        names.iter().find_map(|name| {
            let value = self.variables.get(name)?;
            let parsed = parse(&value.to_ascii_lowercase());
            if parsed.is_none() {
                self.warnings
                    .insert(format!("{name}: {value:?} is ignored; expected {expected}"));
            }
            parsed
        })
    }

    fn flag(&mut self, names: &[String]) -> bool {
        self.parse_first(names, "true or false", |value| value.parse::<bool>().ok())
            .unwrap_or(false)
    }

    /// See [`with_environment`].
    pub(super) fn effective_section(&mut self, section: Option<TelemetrySection>) -> Option<TelemetrySection> {
        if self.flag(&[DISABLED_VAR.to_owned()]) {
            return None;
        }
        let has_endpoint = Signal::ALL
            .iter()
            .any(|signal| self.first_defined(&signal.variables("ENDPOINT")).is_some());
        section.or_else(|| {
            has_endpoint.then(|| TelemetrySection {
                collector: self.variables.get(ENDPOINT_VAR).cloned().unwrap_or_default(),
                protocol: None,
                authorities: None,
                releases_percent: DEFAULT_RELEASE_SAMPLING_PERCENT,
            })
        })
    }

    /// Returns `None` if the signal is disabled or has no usable endpoint.
    pub(super) fn destination(&mut self, signal: Signal, section: &TelemetrySection) -> Option<Destination> {
        if !self.is_exported(signal) {
            return None;
        }
        let (url, protocol) = self.endpoint(signal, section)?;
        let certificate = self
            .first_defined(&signal.variables("CERTIFICATE"))
            .map(|(_, path)| PathBuf::from(path));
        let gzip = self.parse_first(&signal.variables("COMPRESSION"), "gzip or none", |value| {
            matches!(value, "gzip" | "none").then_some(value == "gzip")
        });
        let timeout = match self.parse_first(&signal.variables("TIMEOUT"), "milliseconds", |value| {
            value.parse::<u32>().ok()
        }) {
            None => 10_000,
            // Zero means no limit; `u32::MAX` milliseconds is 49 days.
            Some(0) => u32::MAX,
            Some(ms) => ms,
        };
        Some(Destination {
            url,
            protocol,
            ca_file: section.authorities.clone().or(certificate),
            headers: self.headers(signal),
            gzip: gzip.unwrap_or(false),
            timeout: Duration::from_millis(timeout.into()),
        })
    }

    fn is_exported(&mut self, signal: Signal) -> bool {
        let Some((name, list)) = self.first_defined(&[signal.exporter_variable()]) else {
            return true;
        };
        let exporters: Vec<_> = list
            .split(',')
            .map(|exporter| exporter.trim().to_ascii_lowercase())
            .collect();
        let is_exported = exporters.iter().any(|exporter| exporter == "otlp");
        if let Some(other) = exporters
            .iter()
            .find(|exporter| !matches!(exporter.as_str(), "otlp" | "none"))
        {
            let effect = if is_exported {
                "exported by OTLP only"
            } else {
                "not exported"
            };
            self.warnings.insert(format!(
                "{name}: {other:?} is not supported, so {} are {effect}; expected otlp or none",
                signal.name()
            ));
        }
        is_exported
    }

    fn endpoint(&mut self, signal: Signal, section: &TelemetrySection) -> Option<(Url, Protocol)> {
        let signal_endpoint = self.first_defined(&signal.variables("ENDPOINT")[..1]);
        let is_shared_endpoint = signal_endpoint.is_none();
        let (name, mut text) = signal_endpoint.unwrap_or_else(|| {
            let is_from_environment = self.variables.get(ENDPOINT_VAR) == Some(&section.collector);
            let name = if is_from_environment {
                ENDPOINT_VAR
            } else {
                "telemetry.collector"
            };
            (name.to_owned(), section.collector.clone())
        });
        if text.is_empty() {
            return None;
        }
        if !text.contains("://") {
            let insecure = self.flag(&signal.variables("INSECURE"));
            text.insert_str(0, if insecure { "http://" } else { "https://" });
        }
        let Some(mut url) = Url::parse(&text)
            .ok()
            .filter(|url| matches!(url.scheme(), "http" | "https"))
        else {
            self.warnings.insert(format!(
                "{name}: nothing is exported to it; expected http://HOST:PORT or https://HOST:PORT"
            ));
            return None;
        };
        let path = format!("/v1/{}", signal.name());
        let configured = section
            .protocol
            .as_deref()
            .filter(|_| is_shared_endpoint)
            .and_then(parse_protocol);
        let protocol = match configured.or_else(|| self.protocol(signal)) {
            Some(protocol) => protocol,
            None if url.port() == Some(HTTP_PORT) || url.path().ends_with(&path) => Protocol::Http,
            None => Protocol::Grpc,
        };
        if matches!(
            (protocol, url.port()),
            (Protocol::Http, Some(GRPC_PORT)) | (Protocol::Grpc, Some(HTTP_PORT))
        ) {
            self.warnings.insert(format!("{name}: the port does not match the protocol; grpc usually uses {GRPC_PORT}, and http/protobuf {HTTP_PORT}"));
        }
        if protocol == Protocol::Http && is_shared_endpoint {
            let path = format!("{}{path}", url.path().trim_end_matches('/'));
            url.set_path(&path);
        }
        Some((url, protocol))
    }

    fn protocol(&mut self, signal: Signal) -> Option<Protocol> {
        let names = signal.variables("PROTOCOL");
        if let Some((name, _)) = self
            .first_defined(&names)
            .filter(|(_, value)| value.eq_ignore_ascii_case("http/json"))
        {
            self.warnings
                .insert(format!("{name}: http/json is not supported, so http/protobuf is used"));
            return Some(Protocol::Http);
        }
        self.parse_first(&names, "grpc or http/protobuf", parse_protocol)
    }

    fn headers(&mut self, signal: Signal) -> HeaderMap {
        let mut headers = HeaderMap::new();
        let (name, list) = self.first_defined(&signal.variables("HEADERS")).unwrap_or_default();
        for pair in list.split(',').filter(|pair| !pair.trim().is_empty()) {
            let added = pair.split_once('=').and_then(|(key, value)| {
                let mut value: HeaderValue = percent_decode_str(value.trim()).decode_utf8().ok()?.parse().ok()?;
                value.set_sensitive(true);
                headers.try_append(key.trim().parse::<HeaderName>().ok()?, value).ok()
            });
            if added.is_none() {
                self.warnings.insert(format!(
                    "{name}: an entry is ignored; expected KEY=VALUE, separated by commas"
                ));
            }
        }
        headers
    }

    /// Returns the interval between metric exports.
    pub(super) fn metrics_interval(&mut self) -> Duration {
        let ms = self.parse_first(&[INTERVAL_VAR.to_owned()], "milliseconds above 0", |value| {
            value.parse::<u32>().ok().filter(|ms| *ms > 0)
        });
        Duration::from_millis(ms.unwrap_or(15_000).into())
    }
}

fn parse_protocol(name: &str) -> Option<Protocol> {
    match name {
        "grpc" => Some(Protocol::Grpc),
        "http/protobuf" => Some(Protocol::Http),
        _ => None,
    }
}

/// Returns the effective settings. The environment can enable export without a `[telemetry]` section, or disable it
/// despite one.
pub fn with_environment(section: Option<TelemetrySection>) -> Option<TelemetrySection> {
    Environment::from_process().effective_section(section)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns the log destination and the warnings. `~` abbreviates `OTEL_EXPORTER_OTLP_`.
    fn log_destination(variables: &str) -> (Option<Destination>, String) {
        let variables = format!("~ENDPOINT=http://c:1 {variables}").replace('~', "OTEL_EXPORTER_OTLP_");
        let pairs = variables.split(' ').filter_map(|pair| pair.split_once('='));
        let mut environment = Environment::new(pairs.map(|(name, value)| (name.to_owned(), value.to_owned())));
        let section = environment.effective_section(None).unwrap();
        assert_eq!(environment.metrics_interval(), Duration::from_secs(15));
        let destination = environment.destination(Signal::Logs, &section);
        (destination, Vec::from_iter(environment.warnings).join("\n"))
    }

    #[test]
    fn only_a_shared_http_endpoint_gets_the_path_of_the_signal() {
        for (variables, url, protocol) in [
            ("~TIMEOUT=0", "http://c:1/", Protocol::Grpc),
            ("~PROTOCOL=HTTP/protobuf", "http://c:1/v1/logs", Protocol::Http),
            (
                "~PROTOCOL=http/protobuf ~LOGS_PROTOCOL=grpc",
                "http://c:1/",
                Protocol::Grpc,
            ),
            ("~ENDPOINT=c:4318/otlp/", "https://c:4318/otlp/v1/logs", Protocol::Http),
            ("~LOGS_ENDPOINT=d:4318 ~INSECURE=true", "http://d:4318/", Protocol::Http),
            ("~LOGS_ENDPOINT=https://d/v1/logs", "https://d/v1/logs", Protocol::Http),
        ] {
            let (destination, warnings) = log_destination(variables);
            let destination = destination.unwrap();
            assert_eq!(
                (destination.url.as_str(), destination.protocol, warnings.as_str()),
                (url, protocol, "")
            );
        }
    }

    #[test]
    fn invalid_value_warns_with_variable_name_and_without_secrets() {
        for (variable, is_exported) in [
            ("OTEL_LOGS_EXPORTER=console", false),
            ("OTEL_LOGS_EXPORTER=console,otlp", true),
            ("OTEL_METRIC_EXPORT_INTERVAL=0", true),
            ("OTEL_SDK_DISABLED=1", true),
            ("OTEL_TRACES_SAMPLER=always_on", true),
            ("~ENDPOINT=unix:///secret", false),
            ("~PROTOCOL=http/json", true),
            ("~PROTOCOL=thrift", true),
            ("~COMPRESSION=zstd", true),
            ("~TIMEOUT=10s", true),
            ("~HEADERS=a=b,secret", true),
            ("~CLIENT_KEY=secret", true),
        ] {
            let (destination, warnings) = log_destination(variable);
            let name = variable.trim_start_matches('~').split('=').next().unwrap();
            assert!(
                warnings.contains(name) && !warnings.contains("secret"),
                "{variable}: {warnings}"
            );
            assert_eq!(destination.is_some(), is_exported, "{variable}");
        }
    }
}
