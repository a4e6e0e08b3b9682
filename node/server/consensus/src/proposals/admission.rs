//! Rejects commands that need a newer cluster version. Once in the log, they would stop any member that cannot decode
//! them.

use std::sync::atomic::{AtomicBool, Ordering};

use portcullis_domain::command::Command;
use portcullis_domain::outcome::{Outcome, Refusal};
use portcullis_domain::version::Version;
use portcullis_ledger::Ledger;

use super::command_result::CommandResult;

/// Records which commands of a batch were refused before being proposed.
pub(crate) struct Admission {
    /// The refusal for each command, in order, or `None` for an admitted command. Empty if no command needed checking.
    refused: Vec<Option<Refusal>>,
}

impl Admission {
    /// Removes the commands that the active cluster version does not allow. `with_ledger` runs a closure on the latest
    /// ledger state. That takes a lock, so it is skipped once `is_newest_version` is set: the version never decreases.
    pub(crate) fn filter_commands(
        commands: &mut Vec<Command>,
        is_newest_version: &AtomicBool,
        with_ledger: impl FnOnce(&mut dyn FnMut(&Ledger)),
    ) -> Self {
        let mut refused = Vec::new();
        if is_newest_version.load(Ordering::Relaxed) {
            return Self { refused };
        }
        with_ledger(&mut |ledger| {
            is_newest_version.store(ledger.version() == Version::NEWEST.number(), Ordering::Relaxed);
            refused = commands
                .iter()
                .map(|command| ledger.check_command_supported(&command.body).err())
                .collect();
        });
        let mut refusals = refused.iter();
        commands.retain(|_| refusals.next().is_none_or(Option::is_none));
        Self { refused }
    }

    /// Merges the results of the admitted commands with the refusals, in the original order.
    pub(crate) fn merge_results(self, admitted: Vec<CommandResult>) -> Vec<CommandResult> {
        if self.refused.is_empty() {
            return admitted;
        }
        let mut admitted = admitted.into_iter();
        let result_for = |refusal: Option<Refusal>| match refusal {
            Some(refusal) => Some(Ok(Outcome::Refused(refusal))),
            None => admitted.next(),
        };
        self.refused.into_iter().filter_map(result_for).collect()
    }
}
