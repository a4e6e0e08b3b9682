//! Where figures and traces go.

use std::path::PathBuf;

use serde::{Deserialize, Serialize};

/// Where figures and traces go.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct TelemetrySection {
    /// Address of a collector that speaks OTLP over gRPC.
    pub collector: String,
    /// Whom to believe that it is the collector; by default whom this machine believes.
    pub authorities: Option<PathBuf>,
    /// Of released containers so many in a hundred have a trace.
    pub releases_percent: u8,
}

#[derive(Debug, Default, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct TelemetryShape {
    #[serde(skip_serializing_if = "Option::is_none")]
    collector: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    authorities: Option<String>,
    #[serde(default)]
    releases_percent: u8,
}

impl TelemetryShape {
    pub(crate) fn is_empty(&self) -> bool {
        self.collector.is_none()
    }

    /// What it says; else the key that is wrong, and why.
    pub(crate) fn check(self) -> Result<Option<TelemetrySection>, (&'static str, &'static str)> {
        let Some(collector) = self.collector else {
            return match self.authorities {
                Some(_) => Err((
                    "telemetry.authorities",
                    "needs telemetry.collector: the OTLP endpoint for metrics and traces",
                )),
                None => Ok(None),
            };
        };
        if !collector.starts_with("http://") && !collector.starts_with("https://") {
            return Err(("telemetry.collector", "expected http://HOST:PORT or https://HOST:PORT"));
        }
        Ok(Some(TelemetrySection {
            collector,
            authorities: self.authorities.map(PathBuf::from),
            releases_percent: self.releases_percent,
        }))
    }
}

impl From<&TelemetrySection> for TelemetryShape {
    fn from(section: &TelemetrySection) -> Self {
        Self {
            collector: Some(section.collector.clone()),
            authorities: section
                .authorities
                .as_ref()
                .map(|path| path.to_string_lossy().into_owned()),
            releases_percent: section.releases_percent,
        }
    }
}
