//! Who has which role, and which account at the identity provider is whose.

use imbl::OrdMap;
use portcullis_domain::access::{Grant, Name};
use portcullis_domain::id::Digest;

use crate::ledger::Activation;

/// The granted roles and the bound accounts.
#[derive(Debug, Clone, PartialEq, Default)]
pub(in crate::ledger) struct Identities {
    pub(super) grants: OrdMap<Grant, Activation>,
    pub(super) accounts: OrdMap<Name, Digest>,
}

impl Identities {
    pub(in crate::ledger) fn grants(&self) -> &OrdMap<Grant, Activation> {
        &self.grants
    }

    /// Returns the identity provider's account that is bound to each person.
    pub(in crate::ledger) fn accounts(&self) -> &OrdMap<Name, Digest> {
        &self.accounts
    }

    pub(in crate::ledger) fn has_role(&self, name: &Name) -> bool {
        self.grants.keys().any(|grant| grant.name == *name)
    }

    pub(in crate::ledger) fn grant(&mut self, grant: Grant, activation: Activation) {
        self.grants.insert(grant, activation);
    }

    /// Removes every grant that `grant` covers.
    pub(in crate::ledger) fn revoke(&mut self, grant: &Grant) {
        for known in Vec::from_iter(self.grants.keys().filter(|known| grant.covers(known)).cloned()) {
            self.grants.remove(&known);
        }
    }

    pub(in crate::ledger) fn bind(&mut self, name: Name, account: Digest) {
        self.accounts.insert(name, account);
    }

    pub(in crate::ledger) fn unbind(&mut self, name: &Name) {
        self.accounts.remove(name);
    }
}
