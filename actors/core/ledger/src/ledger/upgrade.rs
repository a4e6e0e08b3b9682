//! Cluster version upgrades: gates ledger behaviours (each a [`Rule`]) and commands by the active version, finds the
//! members that block an upgrade, and activates new versions.

use std::collections::BTreeSet;
use std::fmt;

use portcullis_domain::command::{CommandBody, ExternalBody, ExternalCommand};
use portcullis_domain::detail::Detail;
use portcullis_domain::event::Event;
use portcullis_domain::fusion::FusionRule;
use portcullis_domain::id::NodeId;
use portcullis_domain::outcome::{Answer, Refusal, RefusalReason};
use portcullis_domain::version::{Rule, Version, outdated_binary_refusal};

use super::policies::Activation;
use super::{Decision, Ledger};

/// A member that blocks the upgrade to a cluster version.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct UpgradeBlocker {
    /// The member's node id.
    pub node: NodeId,
    /// The newest cluster version that the member's binary supports, or `None` if the node has never been up.
    pub knows: Option<u32>,
    /// The target version of the upgrade.
    pub version: Version,
}

impl UpgradeBlocker {
    /// Returns the refusal that explains why the upgrade cannot finish.
    pub fn refusal(&self) -> Refusal {
        Refusal::typed(RefusalReason::VersionNotActive, "version", self.detail())
    }

    fn detail(&self) -> Detail {
        let (node, id) = (self.node, self.node.0);
        match self.knows {
            Some(supported) => detail!(
                "upgrade-node-outdated",
                node,
                id,
                supported,
                release = self.version.program()
            ),
            None => detail!("upgrade-node-never-up", node, id, version = self.version.number()),
        }
    }
}

impl fmt::Display for UpgradeBlocker {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.detail().fmt(f)
    }
}

impl Ledger {
    /// Whether `rule` is active at the current cluster version.
    ///
    /// The result depends only on previously applied commands, so all replicas, replays and auditors agree at any given
    /// log position.
    pub fn is_rule_active(&self, rule: Rule) -> bool {
        self.version >= rule.since().number()
    }

    /// Returns whether this binary serves the active version. False before bootstrap.
    pub fn is_served(&self) -> bool {
        self.version >= Version::OLDEST_SERVED.number()
    }

    /// Returns whether the active version is one that this binary only replays.
    pub fn needs_migration(&self) -> bool {
        self.version > 0 && !self.is_served()
    }

    /// Returns the rule by which the active cluster version combines evidence into a verdict.
    pub fn fusion_rule(&self) -> FusionRule {
        FusionRule::of_version(self.version)
    }

    /// Returns when and by whom the active cluster version was activated, or `None` for version 1.
    pub fn version_activation(&self) -> Option<&Activation> {
        self.version_activation.as_ref()
    }

    /// Returns the members not known to support `version`, sorted by id.
    ///
    /// Checks the nodes that are enrolled or up, plus `raft_only_members`, which have joined the Raft group but are not
    /// enrolled in the ledger yet. Enrolled nodes count even while down, because they will return.
    pub fn upgrade_blockers(
        &self,
        version: Version,
        raft_only_members: impl IntoIterator<Item = NodeId>,
    ) -> Vec<UpgradeBlocker> {
        let enrolled = self.roster().filter(|(_, enrolment)| !enrolment.removed);
        let enrolled = enrolled.map(|(node, _)| node);
        let is_removed = |node: &NodeId| {
            self.membership
                .roster()
                .get(node)
                .is_some_and(|enrolment| enrolment.removed)
        };
        let up = self.nodes().filter(|(node, record)| record.up && !is_removed(node));
        let members: BTreeSet<NodeId> = enrolled
            .chain(up.map(|(node, _)| node))
            .chain(raft_only_members)
            .collect();
        let candidates = members.into_iter().map(|node| UpgradeBlocker {
            node,
            knows: self.membership.nodes().get(&node).map(|record| record.version),
            version,
        });
        candidates
            .filter(|member| member.knows.is_none_or(|supported| supported < version.number()))
            .collect()
    }

    /// Checks that every member can decode `command`. Called before the command is appended to the log, because a
    /// member halts at a logged command that it cannot decode. Called again when the command is applied.
    ///
    /// # Errors
    /// Fails if binaries must be upgraded, or the upgrade must be finished, first.
    pub fn check_command_supported(&self, command: &CommandBody) -> Result<(), Refusal> {
        let finishes_upgrade = matches!(
            command,
            CommandBody::External(ExternalCommand {
                body: ExternalBody::FinishUpgrade { .. },
                ..
            })
        );
        if self.version < Version::V7.number() && command.has_accented_name() {
            self.check_version_active(Version::V7)?;
        }
        self.check_required_version(command.required_version(), finishes_upgrade)
    }

    /// Like `check_command_supported`, for content that is opaque to the ledger, such as a model.
    ///
    /// # Errors
    /// Fails if the upgrade to `version` has not been finished.
    pub fn check_version_active(&self, version: Version) -> Result<(), Refusal> {
        self.check_required_version(version, false)
    }

    fn check_required_version(&self, version: Version, finishes_upgrade: bool) -> Result<(), Refusal> {
        // Before bootstrap (version 0), let version 1 commands through: the ledger checks for bootstrap when applying
        // them.
        if version.number() <= self.version.max(1) {
            return Ok(());
        }
        if finishes_upgrade {
            let blockers = self.upgrade_blockers(version, []);
            return blockers.first().map_or(Ok(()), |member| Err(member.refusal()));
        }
        // Support by all members is not enough: until the version is active, any node may roll back to the previous
        // binary.
        let detail = detail!("version-not-active", needed = version.number(), active = self.version);
        Err(Refusal::typed(RefusalReason::VersionNotActive, "", detail))
    }

    /// Activates `version`. `check_command_supported` has already checked that every member supports it.
    pub(super) fn finish_upgrade(&self, version: Version) -> Result<Decision, Refusal> {
        match version.number() {
            // The cluster version never decreases.
            number if number <= self.version => Decision::no_change(Answer::Done),
            version => Decision::event(Event::VersionActivated { version }),
        }
    }

    /// Activates `version` if it directly follows the active one, and every node supports it.
    pub(super) fn activate_next_version(&self, version: u32) -> Result<Decision, Refusal> {
        if version == self.version {
            return Decision::no_change(Answer::Done);
        }
        let outdated_node = self.nodes().find(|(_, node)| node.version < version);
        if version != self.version + 1 || version > Version::NEWEST.number() || outdated_node.is_some() {
            return Err(Refusal::typed(
                RefusalReason::VersionNotActive,
                "version",
                match outdated_node {
                    Some((node, _)) => {
                        detail!("version-unsupported", node, version)
                    }
                    None => detail!("version-not-next", active = self.version),
                },
            ));
        }
        Decision::event(Event::VersionActivated { version })
    }

    /// Refuses a node whose binary supports versions only up to `version`, if a later one is active.
    pub(super) fn check_binary_supported(&self, version: u32) -> Result<(), Refusal> {
        if self.is_rule_active(Rule::OutdatedStayDown) && version < self.version {
            return Err(outdated_binary_refusal(self.version));
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn commands_other_than_finish_upgrade_require_their_version_to_be_active() {
        let ledger_at = |version| Ledger {
            version,
            ..Ledger::default()
        };
        for (version, needed) in [(0, Version::V1), (1, Version::V1), (2, Version::V1), (2, Version::V2)] {
            assert_eq!(ledger_at(version).check_required_version(needed, false), Ok(()));
        }
        let refusal = ledger_at(1).check_required_version(Version::V2, false).unwrap_err();
        assert_eq!(refusal.reason, RefusalReason::VersionNotActive);
        assert!(refusal.detail.contains("needs cluster version 2, and 1 is active"));
        assert_eq!(ledger_at(1).check_required_version(Version::V2, true), Ok(()));
    }
}
