//! Decides which certificates of an installation's CA a node accepts (`docs/adr/installation.md`).
//!
//! Every full member has the CA's key, so after the first member has left, the CA's signature proves nothing. The
//! register is then *closed*: a certificate counts only if the CA's list has its name and key.

use std::collections::{BTreeSet, HashSet};
use std::time::SystemTime;

use portcullis_domain::access::Name;
use rustls::pki_types::CertificateDer;
use rustls::pki_types::pem::PemObject as _;
use x509_cert::Certificate;
use x509_cert::der::{Decode as _, Encode as _};

use crate::authority::replicas::{Lists, is_node, key_digest, latest_member, serial_of};
use crate::authority::{IssuanceRecord, parse_records};

/// What the ledger says about the nodes.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Membership {
    /// Whether only listed certificates count.
    pub is_closed: bool,
    /// The nodes of this cluster, including removed ones.
    pub known: BTreeSet<u64>,
    /// The removed nodes, and those of the clusters that this one replaces.
    pub departed: BTreeSet<u64>,
    /// The time of the latest restore. The backup may not know all nodes that had certificates by then.
    pub restored_at: Option<SystemTime>,
}

/// The register's answer for a certificate.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Standing {
    Accepted,
    /// It names a node of another cluster, and may be forged. Clusters must still notice each other after a restore.
    Stranger,
    Revoked,
    Unlisted,
}

/// The CA's lists, and what follows from the membership. The default accepts everything.
#[derive(Debug, Default)]
pub struct Register {
    authority: Option<x509_cert::name::Name>,
    membership: Membership,
    revoked: BTreeSet<String>,
    valid: Vec<IssuanceRecord>,
}

impl Register {
    /// `authority` is the CA's certificate, in PEM or DER format.
    pub fn new(authority: &[u8], lists: Lists, mut membership: Membership) -> Self {
        let authority = CertificateDer::from_pem_slice(authority).unwrap_or_else(|_| authority.into());
        let authority = Certificate::from_der(&authority).ok();
        let records = parse_records(lists.issued.iter().map(String::as_str), &lists.revoked);
        let is_former = |record: &&IssuanceRecord| {
            let issued_at = record.ends.and_then(|ends| ends.checked_sub(record.lifetime));
            issued_at.is_some() && issued_at < membership.restored_at
        };
        let former = records.iter().filter(is_former).filter_map(|record| record.member);
        let former = Vec::from_iter(former.filter(|member| !membership.known.contains(member)));
        membership.departed.extend(former);
        Self {
            authority: authority.map(|certificate| certificate.tbs_certificate().subject().clone()),
            valid: valid_records(&records, &membership.departed),
            revoked: lists.revoked,
            membership,
        }
    }

    /// Judges a verified chain, leaf first. `name` is the one that its leaf maps to.
    pub(crate) fn standing(&self, chain: &[CertificateDer<'_>], name: Option<&Name>) -> Standing {
        let Some(authority) = &self.authority else {
            return Standing::Accepted;
        };
        let parsed = Vec::from_iter(chain.iter().map(|der| Certificate::from_der(der).ok()));
        // TLS ignores a root's limit on intermediate CAs. What cannot be parsed may hide one.
        let is_ours = parsed.iter().enumerate().any(|(position, certificate)| {
            let content = certificate.as_ref().map(Certificate::tbs_certificate);
            content.is_none_or(|content| {
                content.issuer() == authority && (position == 0 || content.subject() != authority)
            })
        });
        let leaf = parsed.first().and_then(Option::as_ref);
        if !is_ours {
            return Standing::Accepted;
        }
        if leaf.is_some_and(|leaf| self.revoked.contains(&serial_of(leaf))) {
            return Standing::Revoked;
        }
        if !self.membership.is_closed {
            return Standing::Accepted;
        }
        let is_listed = leaf.zip(name).is_some_and(|(leaf, name)| self.lists(leaf, name));
        let outsider = name
            .and_then(Name::node)
            .filter(|node| !self.membership.known.contains(&node.0));
        match outsider {
            Some(node) if !is_listed || self.membership.departed.contains(&node.0) => Standing::Stranger,
            _ if is_listed => Standing::Accepted,
            _ => Standing::Unlisted,
        }
    }

    fn lists(&self, leaf: &Certificate, name: &Name) -> bool {
        let (name, serial, key) = (name.to_string(), serial_of(leaf), key_of(leaf));
        let ends: SystemTime = leaf.tbs_certificate().validity().not_after.to_system_time();
        let mut named = self.valid.iter().filter(|record| record.name == name);
        named.any(|record| match &record.key {
            Some(_) => record.key == key,
            None => record.serial == serial && record.ends.is_none_or(|listed| ends <= listed),
        })
    }
}

/// Returns the records without revoked keys, and without what departed members have held for their services.
fn valid_records(records: &[IssuanceRecord], departed: &BTreeSet<u64>) -> Vec<IssuanceRecord> {
    let revoked = records.iter().filter(|record| record.revoked);
    let revoked_keys: HashSet<&String> = revoked.filter_map(|record| record.key.as_ref()).collect();
    let held = records.iter().filter(|record| record.member.is_some());
    let members_names: HashSet<&String> = held.map(|record| &record.name).collect();
    let is_valid = |record: &&IssuanceRecord| match &record.key {
        Some(key) if revoked_keys.contains(key) => false,
        // A removed node still hands over its data. Its calls are limited by name.
        Some(_) if is_node(record) => true,
        Some(key) => latest_member(records, key).is_none_or(|member| !departed.contains(&member)),
        // Releases before 0.8.0 recorded no key. Every remaining member has recorded its own since.
        None => !record.revoked && !members_names.contains(&record.name),
    };
    records.iter().filter(is_valid).cloned().collect()
}

fn key_of(certificate: &Certificate) -> Option<String> {
    let key = certificate.tbs_certificate().subject_public_key_info().to_der();
    key.ok().map(|der| key_digest(&der))
}

#[cfg(test)]
mod tests;
