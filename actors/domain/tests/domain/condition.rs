//! Alarms about what is in no command.

use std::collections::BTreeMap;

use portcullis_domain::alarm::AlarmKey;
use portcullis_domain::command::{ClusterCommand, Command, CommandBody, ExternalBody, ExternalCommand};
use portcullis_domain::health_alarms::{Condition, causes, changes};
use portcullis_domain::id::{BootId, ClusterId, LaneId, NodeId, Timestamp};
use portcullis_domain::lane::LaneSpec;
use portcullis_domain::ledger::Ledger;
use portcullis_domain::policy::Policy;
use portcullis_domain::version::Version;

fn apply(ledger: &mut Ledger, body: CommandBody) {
    let command = Command {
        at: Timestamp(1_000),
        traceparent: String::new(),
        body,
    };
    assert_eq!(ledger.apply(command).outcome.refusal(), None);
}

/// A founded cluster of one node with an open lane that nobody runs.
fn ledger() -> Ledger {
    let mut ledger = Ledger::new();
    let found = ClusterCommand::Found {
        cluster: ClusterId([1; 16]),
        policy: Policy::first().into(),
    };
    let up = ClusterCommand::NodeUp {
        node: NodeId(1),
        boot: BootId(1),
        expect: None,
        capacity: 100,
        version: Version::NEWEST.number(),
    };
    let external = |request: &str, body| {
        CommandBody::External(ExternalCommand {
            source: "operations".parse().unwrap(),
            request: request.parse().unwrap(),
            principal: "operations".parse().unwrap(),
            body,
        })
    };
    let finish = ExternalBody::FinishUpgrade {
        version: Version::NEWEST,
    };
    let lane = ExternalBody::DefineLane(LaneSpec {
        id: LaneId(1),
        terminal: "T1".parse().unwrap(),
        devices: Vec::new(),
        nodes: Vec::new(),
        usual_pass_s: 90,
        scheduled: true,
    });
    for body in [
        CommandBody::Cluster(found),
        CommandBody::Cluster(up),
        external("upgrade", finish),
        external("lane", lane),
    ] {
        apply(&mut ledger, body);
    }
    ledger
}

#[test]
fn what_lasts_raises_an_alarm_once_and_what_is_over_clears_it() {
    let mut ledger = ledger();
    let sick = |_| Condition {
        clock_error_ms: Some(-3_600_000),
        disk: Some((1_000_000, 100_000_000_000)),
    };
    let causes_now = causes(&ledger, sick);
    let names: Vec<String> = causes_now.keys().map(ToString::to_string).collect();
    assert_eq!(names, ["clock:1", "disk:1", "lane:1"]);
    assert!(causes_now[&AlarmKey::Clock(NodeId(1))].contains("3600 s behind"));
    assert_eq!(changes(&ledger, &BTreeMap::new(), &causes_now), [], "it may pass");
    let raised = changes(&ledger, &causes_now, &causes_now);
    assert_eq!(raised.len(), 3);
    for command in raised {
        apply(&mut ledger, CommandBody::Cluster(command));
    }
    assert_eq!(changes(&ledger, &causes_now, &causes_now), []);

    let well = causes(&ledger, |_| Condition::default());
    assert_eq!(well.keys().collect::<Vec<_>>(), [&AlarmKey::Lane(LaneId(1))]);
    assert_eq!(changes(&ledger, &causes_now, &well), [], "it may come back");
    assert_eq!(changes(&ledger, &well, &well).len(), 2);
}
