//! Maps certificates to cluster identities.
//!
//! The built-in CA, like any SPIFFE CA, identifies subjects by URI. Its URIs end in a cluster identity, as in
//! `spiffe://north/node/3`. For other CAs, the operator configures mapping rules.

use std::path::Path;
use std::time::SystemTime;

use portcullis_domain::access::Name;
use rustls::pki_types::CertificateDer;
use webpki::EndEntityCert;

use crate::files::{FileError, read_certificates};
use crate::validity::Validity;

/// Maps a certificate name to a cluster identity, such as `spiffe://corp/ns/port/sa/node-*` to `node/*`. Either both
/// patterns contain one `*`, or neither does.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct NameRule {
    /// The pattern to match in the certificate: a URI, or `dns:` followed by a host name.
    pub certificate: String,
    /// The resulting cluster identity.
    pub name: String,
}

impl NameRule {
    /// Returns the mapped identity if the rule matches `alt_name`.
    fn apply(&self, alt_name: &str) -> Option<String> {
        let Some((before, after)) = self.certificate.split_once('*') else {
            return (self.certificate == alt_name).then(|| self.name.clone());
        };
        let wildcard = alt_name.strip_prefix(before)?.strip_suffix(after)?;
        (!wildcard.is_empty() && !wildcard.contains('/')).then(|| self.name.replacen('*', wildcard, 1))
    }
}

/// Maps certificates to identities by rule, falling back to a SPIFFE ID in a trusted domain.
#[derive(Debug, Clone, Default)]
pub(crate) struct NameMapper {
    pub(crate) rules: Vec<NameRule>,
    /// Trust domains whose SPIFFE IDs are accepted without a rule. `None` accepts any domain. Trusting the CA is not
    /// enough, because one CA may serve several domains (X509-SVID 3.2).
    pub(crate) domains: Option<Vec<String>>,
}

impl NameMapper {
    pub(crate) fn name_of(&self, certificate: &CertificateDer<'_>) -> Result<Name, String> {
        resolve_name(certificate, &self.rules, self.domains.as_deref())
    }
}

/// Returns the lowercase trust domains of a certificate's SPIFFE IDs.
pub(crate) fn domains_of(certificate: &CertificateDer<'_>) -> Vec<String> {
    let Ok(certificate) = EndEntityCert::try_from(certificate) else {
        return Vec::new();
    };
    certificate.valid_uri_names().filter_map(domain).collect()
}

fn domain(uri: &str) -> Option<String> {
    Some(uri.strip_prefix("spiffe://")?.split('/').next()?.to_ascii_lowercase())
}

/// Returns a certificate's identity without checking its trust domain. Do not use this to authenticate peers.
///
/// # Errors
/// Fails unless the certificate maps to exactly one valid identity.
pub fn name_of(certificate: &CertificateDer<'_>, rules: &[NameRule]) -> Result<Name, String> {
    resolve_name(certificate, rules, None)
}

/// Returns the identity and expiry time of the certificate in a file.
///
/// # Errors
/// Fails if the file contains no certificate, or the certificate maps to no name.
pub fn read_name_and_expiry(path: &Path) -> Result<(Name, SystemTime), FileError> {
    let to_error = |reason: String| FileError {
        path: path.to_owned(),
        why: reason,
    };
    let chain = read_certificates(path)?;
    let (leaf, intermediates) = chain
        .split_first()
        .ok_or_else(|| to_error("the file contains no PEM or DER certificate".to_owned()))?;
    let name = name_of(leaf, &[]).map_err(to_error)?;
    Ok((
        name,
        Validity::from_chain(leaf, intermediates.iter()).map_err(to_error)?.ends,
    ))
}

fn resolve_name(
    certificate: &CertificateDer<'_>,
    rules: &[NameRule],
    domains: Option<&[String]>,
) -> Result<Name, String> {
    let certificate = EndEntityCert::try_from(certificate).map_err(|error| format!("it cannot be parsed: {error}"))?;
    let uris: Vec<String> = certificate.valid_uri_names().map(str::to_owned).collect();
    let hosts = certificate.valid_dns_names().map(|host| format!("dns:{host}"));
    let alt_names: Vec<String> = uris.iter().cloned().chain(hosts).collect();
    let mut names: Vec<String> = alt_names
        .iter()
        .filter_map(|alt_name| rules.iter().find_map(|rule| rule.apply(alt_name)))
        .collect();
    if names.is_empty() {
        let trusted = |uri: &&String| {
            domains.is_none_or(|domains| domain(uri).is_some_and(|uri_domain| domains.contains(&uri_domain)))
        };
        names.extend(
            uris.iter()
                .filter(trusted)
                .filter_map(|uri| spiffe_name(uri))
                .map(str::to_owned),
        );
        if let (true, Some(foreign)) = (names.is_empty(), uris.iter().find(|uri| spiffe_name(uri).is_some())) {
            return Err(format!(
                "{foreign} belongs to another trust domain; add a rule to tls.names to accept it"
            ));
        }
    }
    names.dedup();
    match &names[..] {
        [name] => name
            .parse()
            .map_err(|error| format!("{name:?} is not a valid name in this cluster: {error}")),
        [] => Err(format!(
            "it maps to no name in this cluster (found: {}); see tls.names",
            if alt_names.is_empty() {
                "nothing".to_owned()
            } else {
                alt_names.join(", ")
            }
        )),
        names => Err(format!("it maps to several names: {}", names.join(", "))),
    }
}

/// Returns the path of a SPIFFE ID if it is a valid `kind/id` identity.
fn spiffe_name(uri: &str) -> Option<&str> {
    let (_, name) = uri.strip_prefix("spiffe://")?.split_once('/')?;
    name.parse::<Name>().is_ok().then_some(name)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rule_matches_exact_name_or_single_segment_wildcard() {
        let rule = NameRule {
            certificate: "spiffe://corp/ns/port/sa/node-*".to_owned(),
            name: "node/*".to_owned(),
        };
        assert_eq!(rule.apply("spiffe://corp/ns/port/sa/node-3"), Some("node/3".to_owned()));
        for other in [
            "spiffe://corp/ns/port/sa/node-",
            "spiffe://corp/ns/port/sa/node-3/x",
            "spiffe://corp/node-3",
        ] {
            assert_eq!(rule.apply(other), None, "{other}");
        }
        let exact = NameRule {
            certificate: "dns:tos.corp.example".to_owned(),
            name: "system/tos-1".to_owned(),
        };
        assert_eq!(exact.apply("dns:tos.corp.example"), Some("system/tos-1".to_owned()));
        assert_eq!(exact.apply("dns:tos2.corp.example"), None);
    }

    #[test]
    fn extracts_name_from_spiffe_path() {
        assert_eq!(
            spiffe_name("spiffe://north/device/l3-radiation"),
            Some("device/l3-radiation")
        );
        for other in [
            "https://north/node/3",
            "spiffe://north/ns/node/3",
            "spiffe://north/king/3",
            "spiffe://north",
        ] {
            assert_eq!(spiffe_name(other), None, "{other}");
        }
    }
}
