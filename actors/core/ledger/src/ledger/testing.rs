//! Helpers for the ledger's unit tests.

use portcullis_domain::command::{ClusterCommand, Command, CommandBody};
use portcullis_domain::id::{ClusterId, Timestamp};
use portcullis_domain::outcome::Outcome;
use portcullis_domain::policy::Policy;
use portcullis_domain::version::Version;

use super::Ledger;

/// Returns the ledger of a newly bootstrapped cluster at the newest cluster version.
pub(super) fn bootstrapped_ledger() -> Ledger {
    let mut ledger = Ledger::new();
    let bootstrap = ClusterCommand::Found {
        cluster: ClusterId([1; 16]),
        policy: Policy::initial().into(),
    };
    apply(&mut ledger, CommandBody::Cluster(bootstrap));
    ledger.version = Version::NEWEST.number();
    ledger
}

pub(super) fn apply(ledger: &mut Ledger, body: CommandBody) -> Outcome {
    let command = Command {
        at: Timestamp(1),
        traceparent: String::new(),
        body,
    };
    ledger.apply(command).outcome
}
