//! Election timeouts of the clusters that tests start.

use std::time::Duration;

use portcullis_config::NodeConfig;

/// How soon a test cluster replaces an unresponsive leader. The production defaults suit dedicated machines, and are
/// even shorter than `Short`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Timeouts {
    /// The default for tests. Long enough that a busy machine does not cause an election, so a test can treat any
    /// outage as a failure.
    ///
    /// The first election and a leadership transfer do not wait for a timeout.
    Long,
    /// For tests that wait for many elections, or time one: failover takes about a second. A stalled disk can also cause one.
    ///
    /// Also for a single node that starts on existing data, as it waits `raft.election_max_ms` before it campaigns.
    Short,
}

impl Timeouts {
    /// Configuration keys and their values.
    pub(crate) fn settings(self) -> &'static [(&'static str, u64)] {
        match self {
            Self::Long => &[
                ("raft.heartbeat_ms", 100),
                ("raft.election_min_ms", 2000),
                ("raft.election_max_ms", 3000),
                // Validation requires both liveness timeouts to exceed the election timeout.
                ("liveness.suspend_ms", 5000),
                ("liveness.down_ms", 6000),
            ],
            Self::Short => &[
                ("raft.heartbeat_ms", 100),
                ("raft.election_min_ms", 400),
                ("raft.election_max_ms", 600),
            ],
        }
    }

    /// The settings as environment variables. The nodes of a demo inherit them.
    pub(crate) fn environment(self) -> impl Iterator<Item = (String, String)> {
        let name = |key: &str| format!("PORTCULLIS_{}", key.replace('.', "__").to_uppercase());
        self.settings().iter().map(move |(key, ms)| (name(key), ms.to_string()))
    }

    /// Writes the settings into a configuration.
    pub(crate) fn apply(self, config: &mut NodeConfig) {
        for (key, ms) in self.settings() {
            let field = match *key {
                "raft.heartbeat_ms" => &mut config.raft.heartbeat,
                "raft.election_min_ms" => &mut config.raft.election_min,
                "raft.election_max_ms" => &mut config.raft.election_max,
                "liveness.suspend_ms" => &mut config.liveness.suspend,
                "liveness.down_ms" => &mut config.liveness.down,
                _ => unreachable!("{key}"),
            };
            *field = Duration::from_millis(*ms);
        }
    }
}
