//! Rejects commands that need a newer cluster version. Once in the log, they would stop any member that cannot decode
//! them.

use portcullis_domain::command::Command;
use portcullis_domain::ledger::Ledger;
use portcullis_domain::outcome::{Outcome, Refusal};
use portcullis_domain::version::Version;

use super::answer::Answer;

/// Records which commands of a batch were refused before being proposed.
pub(crate) struct Admission {
    /// For each command, in order; empty if all were admitted.
    refused: Vec<Option<Refusal>>,
}

impl Admission {
    /// Removes the commands that the active cluster version does not allow, and converts findings to that version's
    /// encoding. The `ledger` callback gives access to the latest state, and is only called if a command needs more
    /// than version 1.
    pub(crate) fn of(commands: &mut Vec<Command>, ledger: impl FnOnce(&mut dyn FnMut(&Ledger))) -> Self {
        let mut refused = Vec::new();
        if commands.iter().any(|command| command.body.needs() > Version::V1) {
            ledger(&mut |ledger| {
                let version = Version::of(ledger.version()).unwrap_or(Version::V1);
                commands
                    .iter_mut()
                    .for_each(|command| command.body.word_findings_for(version));
                refused = commands
                    .iter()
                    .map(|command| ledger.admits(&command.body).err())
                    .collect();
            });
            let mut each = refused.iter();
            commands.retain(|_| matches!(each.next(), Some(None)));
        }
        Self { refused }
    }

    /// Merges the results of the admitted commands with the refusals, in the original order.
    pub(crate) fn answers(self, admitted: Vec<Answer>) -> Vec<Answer> {
        if self.refused.is_empty() {
            return admitted;
        }
        let mut admitted = admitted.into_iter();
        let answer = |refusal: Option<Refusal>| match refusal {
            Some(refusal) => Some(Ok(Outcome::Refused(refusal))),
            None => admitted.next(),
        };
        self.refused.into_iter().filter_map(answer).collect()
    }
}
