//! Checks that a copy of the data would survive the loss of this site.

use std::time::Duration;

use portcullis_config::NodeConfig;
use portcullis_consensus::StdDisk;
use portcullis_proto::v1;
use portcullis_server::backup::last_off_site_ms;

use super::Finding;
use crate::cli::common::this_node;
use crate::cli::operators::standby;
use crate::client::Cluster;
use crate::duration::format_duration;
use crate::time;

const SUBJECT: &str = "off-site copy";
const STATUS_TIMEOUT: Duration = Duration::from_secs(2);
/// Matches the threshold of the `PortcullisNoOffSiteCopy` alert.
const BACKUP_AGE_MAX_MS: u64 = 26 * 3_600_000;

pub(super) async fn check(config: &NodeConfig) -> Finding {
    let status = async {
        Cluster::new(&this_node::endpoints(config), STATUS_TIMEOUT)?
            .status()
            .await
    };
    let nodes = status.await.ok().map(|status| status.nodes);
    let backup_age_ms = last_off_site_ms(&StdDisk, &config.node.data_dir).map(|at| time::now().saturating_sub(at));
    evaluate(nodes.as_deref(), backup_age_ms)
}

fn evaluate(nodes: Option<&[v1::Node]>, backup_age_ms: Option<u64>) -> Finding {
    let members = || nodes.into_iter().flatten().filter(|node| !node.leaving);
    let mut standby_status = match nodes {
        Some(_) => "there is no standby".to_owned(),
        None => "the standby status is unknown because no node responds".to_owned(),
    };
    for node in members().filter(|node| node.standby.is_some()) {
        let name = format!("the standby node-{}", node.id);
        standby_status = if node.zone.is_empty() || members().any(|other| other.voter && other.zone == node.zone) {
            format!("{name} has no zone of its own (node.zone)")
        } else if !node.up || standby::is_lagging(node, standby::LAG_MAX_MS) {
            format!("{name} is down or has not caught up")
        } else {
            return Finding::ok(SUBJECT, format!("{name} in zone {} is up to date", node.zone));
        };
    }
    let backup = match backup_age_ms {
        Some(age) => format!("this node's last off-site backup is {} old", format_duration(age)),
        None => "this node has made no off-site backup".to_owned(),
    };
    if backup_age_ms.is_some_and(|age| age <= BACKUP_AGE_MAX_MS) {
        return Finding::ok(SUBJECT, backup);
    }
    Finding::warning(
        SUBJECT,
        format!("{standby_status}, and {backup}"),
        "run a standby at a second site (docs/standby.md), or back up to an object store there (docs/backup.md)",
    )
}

#[cfg(test)]
mod tests {
    use super::super::Severity;
    use super::*;

    #[test]
    fn only_a_current_standby_in_its_own_zone_or_a_recent_backup_is_off_site() {
        let passes = |zone: &str, lag_ms, backup_age_ms| {
            let voter = v1::Node {
                voter: true,
                zone: "quay".to_owned(),
                ..Default::default()
            };
            let lag = v1::StandbyLag {
                log_ms: Some(0),
                personal_ms: Some(0),
                readings_ms: Some(lag_ms),
            };
            let standby = v1::Node {
                up: true,
                zone: zone.to_owned(),
                standby: Some(lag),
                ..Default::default()
            };
            evaluate(Some(&[voter, standby]), backup_age_ms).severity == Severity::Ok
        };
        assert!(passes("inland", 500, None) && passes("quay", 500, Some(BACKUP_AGE_MAX_MS)));
        assert!(!passes("quay", 500, None) && !passes("", 500, None));
        assert!(!passes("inland", 30_001, Some(BACKUP_AGE_MAX_MS + 1)));
        assert_eq!(evaluate(None, None).severity, Severity::Warning);
    }
}
