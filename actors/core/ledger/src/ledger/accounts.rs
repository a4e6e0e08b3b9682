//! Binds identity provider accounts to people.

use portcullis_domain::access::Name;
use portcullis_domain::detail::Detail;
use portcullis_domain::event::Event;
use portcullis_domain::id::Digest;
use portcullis_domain::outcome::{Answer, Refusal, RefusalReason};

use super::sessions::check_is_person;
use super::validation::check_reason;
use super::{Decision, Ledger};

/// Maximum number of bound accounts. Equal to the maximum number of role grants.
const ACCOUNTS_MAX: usize = 10_000;

impl Ledger {
    /// Returns each person with a bound account, and the account id.
    pub fn accounts(&self) -> impl Iterator<Item = (&Name, &Digest)> {
        self.identities.accounts().iter()
    }

    /// Returns the person that `account` is bound to.
    pub fn person_of(&self, account: &Digest) -> Option<&Name> {
        self.accounts()
            .find(|(_, known)| *known == account)
            .map(|(name, _)| name)
    }

    /// Binds `account` to `name`, or removes the binding if `account` is `None`.
    pub(super) fn bind_account(
        &self,
        name: Name,
        account: Option<Digest>,
        reason: String,
    ) -> Result<Decision, Refusal> {
        check_reason(&reason)?;
        check_is_person(&name)?;
        let refuse = |detail: Detail| Err(Refusal::typed(RefusalReason::InvalidArgument, "account", detail));
        match (self.identities.accounts().get(&name), &account) {
            (known, wanted) if known == wanted.as_ref() => return Decision::no_change(Answer::Done),
            (Some(_), Some(_)) => {
                return refuse(detail!("account-person-bound", name));
            }
            _ => {}
        }
        if let Some(other) = account.as_ref().and_then(|account| self.person_of(account)) {
            return refuse(detail!("account-already-bound", other));
        }
        if account.is_some() && self.identities.accounts().len() >= ACCOUNTS_MAX {
            let detail = detail!("accounts-limit", max = ACCOUNTS_MAX);
            return Err(Refusal::typed(RefusalReason::TooMany, "account", detail));
        }
        Decision::event(Event::AccountBound { name, account, reason })
    }
}
