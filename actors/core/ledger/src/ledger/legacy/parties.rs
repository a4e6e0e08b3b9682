//! Parties' names up to cluster version 2, when the ledger stored them itself.

use portcullis_domain::command::ExternalBody;
use portcullis_domain::manifest::Party;
use portcullis_domain::outcome::Outcome;
use portcullis_domain::version::Rule;

use crate::ledger::Ledger;

impl Ledger {
    /// Returns the parties that a request names.
    pub(in crate::ledger) fn legacy_parties_to_store(&self, body: &ExternalBody) -> Option<Vec<Party>> {
        self.before(Rule::PersonalDataIsErasable)?;
        Some(match body {
            ExternalBody::Announce(announcement) => announcement.manifest.parties(),
            ExternalBody::Amend {
                declaration: Some(declaration),
                ..
            } => declaration.parties(),
            _ => Vec::new(),
        })
    }

    /// Stores personal values outside the log, where they can be erased. An open inspection retains only the values
    /// whose hashes are in its manifest.
    pub(in crate::ledger) fn store_personal_values(&mut self, parties: Vec<Party>, outcome: &Outcome) {
        let Outcome::Applied(applied) = outcome else { return };
        // The boolean is true if the inspection already existed.
        match applied.answer.announced() {
            Some((no, false)) if !parties.is_empty() => {
                self.legacy_parties.insert(no, parties);
            }
            Some((no, true)) if !parties.is_empty() && applied.entry.is_some() => {
                let Some(declared) = self.cases.get(no).map(|case| case.manifest.parties()) else {
                    return;
                };
                let mut known = self.legacy_parties.get(&no).cloned().unwrap_or_default();
                known.extend(parties);
                known.retain(|party| declared.contains(&party.sealed()));
                match known.is_empty() {
                    true => drop(self.legacy_parties.remove(&no)),
                    false => drop(self.legacy_parties.insert(no, known)),
                }
            }
            _ => {}
        }
    }
}
