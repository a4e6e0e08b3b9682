//! Checks that the telemetry settings are valid and that the collector accepts each signal.

use std::time::Duration;

use portcullis_config::NodeConfig;
use portcullis_server::telemetry::Export;

use super::Finding;

const TIMEOUT: Duration = Duration::from_secs(5);

pub(super) async fn look(config: &NodeConfig) -> Vec<Finding> {
    let export = Export::new(config.telemetry.clone());
    let probes = export
        .probe(TIMEOUT)
        .await
        .into_iter()
        .map(|(signal, url, result)| match result {
            Ok(()) => Finding::good("collector", format!("{url} accepts {signal}")),
            Err(why) => Finding::doubtful(
                "collector",
                format!("{url} does not accept {signal}: {why}"),
                "check [telemetry] and the OTEL_* variables; the node runs without a collector",
            ),
        });
    let warning = |what: String| {
        Finding::doubtful(
            "telemetry",
            what,
            "correct or remove the setting; the node starts either way",
        )
    };
    export.warnings.into_iter().map(warning).chain(probes).collect()
}
