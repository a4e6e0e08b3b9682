//! Accounts at an identity provider. An account is identified only by issuer and subject (OpenID Connect Core 5.7),
//! because user names can be chosen, changed and reassigned.

use crate::base::codec::to_bytes;
use crate::base::id::Digest;

/// Derives the cluster's id for an account.
pub fn account_id(issuer: &str, subject: &str) -> Digest {
    Digest::of(&to_bytes(&(issuer.to_owned(), subject.to_owned())))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn id_depends_on_issuer_subject_and_their_boundary() {
        let id = account_id("https://a.example", "17");
        assert_ne!(id, account_id("https://b.example", "17"));
        assert_ne!(id, account_id("https://a.example", "18"));
        assert_ne!(id, account_id("https://a.example1", "7"));
    }
}
