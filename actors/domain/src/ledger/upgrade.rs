//! From one cluster version to the next: which rules hold, who stands in the way of newer ones, and when they begin.

use std::collections::BTreeSet;
use std::fmt;

use super::policies::Activation;
use super::{Decision, Ledger};
use crate::base::id::NodeId;
use crate::base::version::{Rule, Version};
use crate::log::command::{CommandBody, ExternalBody, ExternalCommand};
use crate::log::event::Event;
use crate::log::outcome::{Answer, Refusal, RefusalReason};
use crate::screening::fusion::FusionRule;

/// A member that keeps its cluster from going to a version.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Behind {
    /// Which.
    pub node: NodeId,
    /// The newest version that its program knows; none if it never came up, so that nobody knows its program.
    pub knows: Option<u32>,
    /// The version that it does not know, or may not know.
    pub version: Version,
}

impl Behind {
    /// Why the upgrade cannot be finished.
    pub fn refusal(&self) -> Refusal {
        Refusal::new(RefusalReason::VersionNotActive, "version", self.to_string())
    }
}

impl fmt::Display for Behind {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { node, knows, version } = self;
        let (number, program) = (version.number(), version.program());
        match knows {
            Some(knows) => write!(
                f,
                "{node} runs a program that knows versions up to {knows} only; start portcullis {program} or newer there"
            ),
            None => write!(
                f,
                "{node} never came up, so whether its program knows version {number} is not known; start it"
            ),
        }?;
        write!(f, ", or remove the node: `cluster remove {}`", node.0)
    }
}

impl Ledger {
    /// Whether a rule holds. Follows from what was applied before and from nothing else, so that every replica, every repetition
    /// and every auditor gets the same answer at the same place of the log.
    pub fn holds(&self, rule: Rule) -> bool {
        self.version >= rule.since().number()
    }

    /// The rule by which passes are judged under the active cluster version.
    pub fn fusion_rule(&self) -> FusionRule {
        FusionRule::of_version(self.version)
    }

    /// Since when the active cluster version is active, and through whom. None for version 1.
    pub fn version_activation(&self) -> Option<&Activation> {
        self.version_active.as_ref()
    }

    /// The members that do not know a version, or may not know it, by id: those that are enrolled or up, and `others`, whom
    /// only the Raft group counts as members yet. Whether they are up does not matter: they will come back.
    pub fn behind(&self, version: Version, others: impl IntoIterator<Item = NodeId>) -> Vec<Behind> {
        let enrolled = self.roster().filter(|(_, enrolment)| !enrolment.removed);
        let enrolled = enrolled.map(|(node, _)| node);
        let left = |node: &NodeId| self.roster.get(node).is_some_and(|enrolment| enrolment.removed);
        let up = self.nodes().filter(|(node, record)| record.up && !left(node));
        let members: BTreeSet<NodeId> = enrolled.chain(up.map(|(node, _)| node)).chain(others).collect();
        let known = members.into_iter().map(|node| Behind {
            node,
            knows: self.nodes.get(&node).map(|record| record.version),
            version,
        });
        known
            .filter(|member| member.knows.is_none_or(|knows| knows < version.number()))
            .collect()
    }

    /// Whether every member can read a command, so that it may be written. Asked before it goes to the log, where it would stop
    /// those who cannot, and once more when it is applied.
    ///
    /// # Errors
    /// The refusal, when programs have to be upgraded or the upgrade has to be finished first.
    pub fn admits(&self, command: &CommandBody) -> Result<(), Refusal> {
        let finishes = matches!(
            command,
            CommandBody::External(ExternalCommand {
                body: ExternalBody::FinishUpgrade { .. },
                ..
            })
        );
        self.admits_what_needs(command.needs(), finishes)
    }

    /// The same for content that the ledger does not read, such as a model.
    ///
    /// # Errors
    /// The refusal, when the upgrade to this version has to be finished first.
    pub fn admits_version(&self, version: Version) -> Result<(), Refusal> {
        self.admits_what_needs(version, false)
    }

    fn admits_what_needs(&self, version: Version, finishes: bool) -> Result<(), Refusal> {
        // Before it is founded, the ledger says so itself.
        if version.number() <= self.version.max(1) {
            return Ok(());
        }
        if finishes {
            let behind = self.behind(version, []);
            return behind.first().map_or(Ok(()), |member| Err(member.refusal()));
        }
        // That all know the version today is not enough: until it is active, anybody may go back to the program before.
        let detail = format!(
            "this needs cluster version {}, and {} is active; see `cluster upgrade status`",
            version.number(),
            self.version
        );
        Err(Refusal::new(RefusalReason::VersionNotActive, "", detail))
    }

    /// That every member knows the version was seen when the command was admitted.
    pub(super) fn finish_upgrade(&self, version: Version) -> Result<Decision, Refusal> {
        match version.number() {
            // A version is never left again.
            number if number <= self.version => Decision::nothing_new(Answer::Done),
            version => Decision::event(Event::VersionActivated { version }),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_older_programs_cannot_read_waits_for_its_version_and_the_way_there_waits_for_nobody_behind() {
        let at = |version| Ledger {
            version,
            ..Ledger::default()
        };
        for (version, needed) in [(0, Version::V1), (1, Version::V1), (2, Version::V1), (2, Version::V2)] {
            assert_eq!(at(version).admits_what_needs(needed, false), Ok(()));
        }
        let refusal = at(1).admits_what_needs(Version::V2, false).unwrap_err();
        assert_eq!(refusal.reason, RefusalReason::VersionNotActive);
        assert!(refusal.detail.contains("needs cluster version 2, and 1 is active"));
        assert_eq!(at(1).admits_what_needs(Version::V2, true), Ok(()));
    }
}
