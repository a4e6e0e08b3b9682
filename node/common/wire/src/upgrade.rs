//! Encodes the progress of a cluster upgrade for operators.

use portcullis_domain::checks::{Check, CheckState};
use portcullis_domain::device_duty::MeasuringDevice;
use portcullis_domain::id::{InspectionNo, NodeId};
use portcullis_domain::inspection::Inspection;
use portcullis_domain::version::Version;
use portcullis_ledger::{Ledger, UpgradeBlocker};
use portcullis_proto::v1 as pb;

use crate::audience::Audience;

/// What the newest cluster version changes for an office. `docs/upgrading.md` has the same facts.
pub const RULE_CHANGES: [&str; 5] = [
    "A failed check needs an officer, under every policy.",
    "Each measuring device of a lane is due: a container that it misses is scanned again.",
    "A load that the beam did not penetrate is released by two people.",
    "Laden cargo waits for its manifest, unless the office receives none. That is assumed if the policy has no \
     [selection] and no recent visit has declared goods. To change it: portcullis cluster set-office --manifests yes|no",
    "A scan waiver covers only the X-ray.",
];
/// The command that lists all releases with a check that failed or was not made.
pub const LIST_UNPASSED_COMMAND: &str = "portcullis inspection ls --unpassed-checks --limit 0";
/// The command that makes a device optional.
pub const MAKE_OPTIONAL_COMMAND: &str = "portcullis lane optional DEVICE --reason TEXT";
const UNPASSED_RELEASES_MAX: usize = 20;

/// Encodes each lane's devices that are due although the active policy does not require all of their sensors. Omits the
/// lanes without any.
pub fn encode_newly_due_devices(ledger: &Ledger) -> Vec<pb::NewlyDueDevices> {
    let is_newly_due = |device: &MeasuringDevice| {
        let is_required = |sensor: &_| ledger.policy_requires_sensor(*sensor);
        ledger.is_device_due(&device.id) && (device.sensors.is_empty() || !device.sensors.iter().all(is_required))
    };
    let lanes = ledger.lanes().map(|(lane, _)| {
        let devices = ledger.measuring_devices(lane).filter(is_newly_due);
        pb::NewlyDueDevices {
            lane: lane.0,
            devices: devices.map(|device| device.id.to_string()).collect(),
        }
    });
    lanes.filter(|lane| !lane.devices.is_empty()).collect()
}

/// Counts the released containers in the port with a check that failed or was not made, and encodes the first ones.
/// Only customs may read checks, so any other audience gets the count alone.
pub fn encode_unpassed_releases(ledger: &Ledger, audience: Audience) -> (u32, Vec<pb::UnpassedRelease>) {
    let (mut count, mut listed) = (0, Vec::new());
    for case in ledger.inspections_from(InspectionNo(0)) {
        let checks = ledger.unpassed_checks_of_release(case);
        if checks.is_empty() {
            continue;
        }
        count += 1;
        if audience == Audience::Customs && listed.len() < UNPASSED_RELEASES_MAX {
            listed.push(encode_unpassed_release(case, &checks));
        }
    }
    (count, listed)
}

fn encode_unpassed_release(case: &Inspection, checks: &[Check]) -> pb::UnpassedRelease {
    let mut release = pb::UnpassedRelease {
        inspection: case.no.0,
        equipment_id: case.equipment.to_string(),
        ..Default::default()
    };
    for check in checks {
        let names = match check.state {
            CheckState::Failed => &mut release.failed,
            _ => &mut release.not_made,
        };
        names.push(check.kind.name().to_owned());
    }
    release
}

/// Encodes the cluster's progress towards the newest version that this binary supports. `members` are the members of
/// the Raft group.
pub fn encode_upgrade(ledger: &Ledger, members: impl IntoIterator<Item = NodeId>) -> pb::UpgradeStatus {
    let newest = Version::NEWEST;
    let activation = ledger.version_activation();
    let blockers = match ledger.version() < newest.number() {
        true => ledger.upgrade_blockers(newest, members),
        false => Vec::new(),
    };
    pb::UpgradeStatus {
        newest_version: newest.number(),
        needed_program: newest.program().to_owned(),
        behind: blockers.iter().map(encode_blocker).collect(),
        active_since_ms: activation.map(|activation| activation.at.0),
        finished_by: activation
            .map(|activation| activation.by.to_string())
            .unwrap_or_default(),
    }
}

fn encode_blocker(blocker: &UpgradeBlocker) -> pb::MemberBehind {
    pb::MemberBehind {
        node: blocker.node.0,
        // The newest cluster version that the node's binary supports.
        version: blocker.knows,
        detail: blocker.to_string(),
    }
}

#[cfg(test)]
mod tests {
    use portcullis_domain::command::{ClusterCommand, Command, CommandBody, ExternalBody, ExternalCommand};
    use portcullis_domain::id::{BootId, ClusterId, Principal, RequestId, SourceId, Timestamp};
    use portcullis_domain::policy::Policy;

    use super::*;

    #[test]
    fn status_lists_outdated_members_and_who_finished_the_upgrade() {
        let mut ledger = Ledger::new();
        let mut apply = |body| {
            let command = Command {
                at: Timestamp(7),
                traceparent: String::new(),
                body,
            };
            assert_eq!(ledger.apply(command).outcome.refusal(), None);
            ledger.clone()
        };
        // Bootstrap the cluster.
        apply(CommandBody::Cluster(ClusterCommand::Found {
            cluster: ClusterId([1; 16]),
            policy: Policy::initial().into(),
        }));
        let mut start_node = |boot, expect, version| {
            apply(CommandBody::Cluster(ClusterCommand::NodeUp {
                node: NodeId(1),
                boot: BootId(boot),
                expect,
                capacity: 1,
                version,
            }))
        };
        let outdated = encode_upgrade(&start_node(1, None, 1), [NodeId(1), NodeId(2)]);
        let behind: Vec<_> = outdated
            .behind
            .iter()
            .map(|member| (member.node, member.version))
            .collect();
        assert_eq!(behind, [(1, Some(1)), (2, None)]);
        assert!(outdated.behind[0].detail.contains(&format!(
            "start portcullis {} or newer there",
            Version::NEWEST.program()
        )));
        assert!(outdated.behind[1].detail.contains("never came up"));

        let upgraded = encode_upgrade(&start_node(2, Some(BootId(1)), Version::NEWEST.number()), [NodeId(1)]);
        assert_eq!((upgraded.behind.len(), upgraded.active_since_ms), (0, None));
        let finished = apply(CommandBody::External(ExternalCommand {
            source: SourceId::new("cli").unwrap(),
            request: RequestId::new("r").unwrap(),
            principal: Principal::new("ana").unwrap(),
            body: ExternalBody::FinishUpgrade {
                version: Version::NEWEST,
            },
        }));
        let finished = encode_upgrade(&finished, [NodeId(1), NodeId(2)]);
        assert_eq!(
            finished.behind,
            [],
            "nodes added later have their version checked when they join"
        );
        assert_eq!(
            (finished.active_since_ms, finished.finished_by.as_str()),
            (Some(7), "ana via cli")
        );
    }
}
