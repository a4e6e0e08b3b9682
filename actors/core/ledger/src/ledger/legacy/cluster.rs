//! Recovery, log time, drills and logins in earlier cluster versions.

use portcullis_domain::access::Name;
use portcullis_domain::detail::Detail;
use portcullis_domain::id::Timestamp;
use portcullis_domain::session::Login;
use portcullis_domain::version::Rule;

use crate::ledger::Ledger;

impl Ledger {
    /// In version 1, log time never went back.
    pub(in crate::ledger) fn legacy_next_log_time(&self, at: Timestamp) -> Option<Timestamp> {
        self.before(Rule::TimeComesBack)?;
        Some(self.now.max(at))
    }

    /// Version 1 had no drills.
    pub(in crate::ledger) fn legacy_drill_blocker(&self) -> Option<Detail> {
        self.before(Rule::PortsPractise)?;
        Some(detail!("v1-drills-unsupported"))
    }

    /// Version 2 accepted an identity provider's user name as the person's name.
    pub(in crate::ledger) fn legacy_login(&self, login: &Login) -> Option<Name> {
        self.before(Rule::AccountsAreBound)?;
        match login {
            Login::Provider(name) => Some(name.clone()),
            Login::Account(_) | Login::Link(_) => None,
        }
    }
}
