//! Checks that the telemetry settings are valid and that the OpenTelemetry collector accepts each kind of data (each
//! "signal", such as traces or logs).

use std::time::Duration;

use portcullis_config::NodeConfig;
use portcullis_server::telemetry::Exporters;

use super::Finding;

const TIMEOUT: Duration = Duration::from_secs(5);

pub(super) async fn check(config: &NodeConfig) -> Vec<Finding> {
    let exporters = Exporters::new(config.telemetry.clone());
    let probes = exporters
        .probe(TIMEOUT)
        .await
        .into_iter()
        .map(|(signal, url, result)| match result {
            Ok(()) => Finding::ok("collector", format!("{url} accepts {signal}")),
            Err(error) => Finding::warning(
                "collector",
                format!("{url} does not accept {signal}: {error}"),
                "check [telemetry] and the OTEL_* variables; the node runs without a collector",
            ),
        });
    let warning = |message: String| {
        Finding::warning(
            "telemetry",
            message,
            "correct or remove the setting; the node starts either way",
        )
    };
    exporters.warnings.into_iter().map(warning).chain(probes).collect()
}
