//! Evaluates and formats the replication lag of standbys, for `cluster status`, `cluster wait` and `doctor`.

use portcullis_proto::v1;

use crate::duration::format_duration;

/// The cluster is reported as degraded if a standby's lag exceeds this limit.
pub(crate) const LAG_MAX_MS: u64 = 30_000;

fn lag_by_kind(lag: v1::StandbyLag) -> [(&'static str, Option<u64>); 3] {
    [
        ("log", lag.log_ms),
        ("personal records", lag.personal_ms),
        ("readings", lag.readings_ms),
    ]
}

/// Returns whether `node` is a standby whose lag for any kind of data is unknown or exceeds `max_ms`.
pub(crate) fn is_lagging(node: &v1::Node, max_ms: u64) -> bool {
    node.standby
        .into_iter()
        .flat_map(lag_by_kind)
        .any(|(_, ms)| ms.is_none_or(|ms| ms > max_ms))
}

/// Returns the kinds of data whose lag exceeds the lag of the standby's log by more than `LAG_MAX_MS`, or that were
/// never fully copied. The result is empty if the log's lag is unknown.
pub(crate) fn data_behind_log(lag: v1::StandbyLag) -> Vec<&'static str> {
    let is_behind = |ms: Option<u64>| {
        lag.log_ms
            .is_some_and(|log| ms.is_none_or(|ms| ms.saturating_sub(log) > LAG_MAX_MS))
    };
    lag_by_kind(lag)
        .into_iter()
        .filter_map(|(data, ms)| is_behind(ms).then_some(data))
        .collect()
}

/// Formats the lag of all standbys on one line, which is empty if there are no standbys.
pub(crate) fn describe_lag(nodes: &[v1::Node]) -> String {
    let describe = |node: &v1::Node| {
        let unknown = if node.up { "still copying" } else { "unknown" };
        let lags = lag_by_kind(node.standby?)
            .map(|(data, ms)| format!("{data} {}", ms.map_or_else(|| unknown.to_owned(), format_duration)));
        Some(format!("node-{}: {}", node.id, lags.join(", ")))
    };
    Vec::from_iter(nodes.iter().filter_map(describe)).join("; ")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn data_lag_is_measured_relative_to_log_lag() {
        let behind = |personal_ms, readings_ms| {
            data_behind_log(v1::StandbyLag {
                log_ms: Some(600_000),
                personal_ms,
                readings_ms,
            })
        };
        assert!(behind(Some(600_400), Some(630_000)).is_empty());
        assert_eq!(behind(None, Some(630_001)), ["personal records", "readings"]);
    }

    #[test]
    fn standby_is_lagging_if_any_lag_is_too_high_or_unknown() {
        let standby = |readings_ms| v1::Node {
            id: 4,
            up: true,
            standby: Some(v1::StandbyLag {
                log_ms: Some(40),
                personal_ms: Some(90),
                readings_ms,
            }),
            ..Default::default()
        };
        assert_eq!(
            [Some(100), Some(101), None].map(|ms| is_lagging(&standby(ms), 100)),
            [false, true, true]
        );
        assert!(!is_lagging(&v1::Node::default(), 100));
        assert_eq!(
            describe_lag(&[v1::Node::default(), standby(None)]),
            "node-4: log 40 ms, personal records 90 ms, readings still copying"
        );
    }
}
