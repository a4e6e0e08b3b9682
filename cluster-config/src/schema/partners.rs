//! `[[partners]]`: other agencies' clusters, whose shared watch lists this port checks against.

use std::collections::BTreeSet;
use std::net::IpAddr;
use std::path::PathBuf;

use crate::macros::table;

table! {
    pub(super) static PARTNERS = "[[partners]]",
        "Another agency's cluster that shares a watch list with this port. `portcullis sharing add-partner` pins its \
         key and starts the checks; only this file holds its address. Needed on every node. The files are read for each \
         new connection.";

    /// Connection settings for one partner.
    #[derive(Debug, Clone, PartialEq, Eq)]
    pub struct PartnerSection {
        /// The partner's name, as passed to `sharing add-partner`.
        pub name: String {
            Text, Required,
            "The partner's name, as passed to `sharing add-partner`.",
        }
        /// `HOST:PORT` of the partner's nodes.
        pub addresses: Vec<String> {
            Texts, Required,
            "`HOST:PORT` of its nodes, tried in turn.",
        }
        /// The client certificate for the partner's cluster. `None` means plaintext, on loopback only.
        #[serde(skip_serializing_if = "Option::is_none")]
        pub certificate: Option<PathBuf> {
            Text, Absent("plain text, on loopback only"),
            "PEM file with a client certificate that the partner accepts. A file from its `portcullis pki issue system \
             NAME` also has the key and the CA.",
        }
        /// The private key, if it is in another file.
        #[serde(skip_serializing_if = "Option::is_none")]
        pub key: Option<PathBuf> {
            Text, Absent("in `certificate`"),
            "PEM file with the private key.",
        }
        /// The CA certificates that verify the partner's nodes, if they are in another file.
        #[serde(skip_serializing_if = "Option::is_none")]
        pub authorities: Option<PathBuf> {
            Text, Absent("in `certificate`"),
            "PEM file with the CA certificates that verify its nodes. They are trusted for this partner alone.",
        }
        /// The revocation lists of the partner's CA.
        #[serde(skip_serializing_if = "Option::is_none")]
        pub revoked: Option<PathBuf> {
            Text, Absent("no revocation lists"),
            "Revocation lists of that CA.",
        }
        /// The names in the partner's node certificates, if they are not Portcullis SPIFFE IDs.
        #[serde(default, skip_serializing_if = "Vec::is_empty")]
        pub node_names: Vec<String> {
            Texts, Absent("SPIFFE IDs of nodes"),
            "Names in its nodes' certificates, such as `dns:node-*.customs.example`, where `*` is the node's number.",
        }
        /// How long to wait for the partner's response while deciding which controls a new container needs, in
        /// milliseconds.
        pub wait_ms: u64 {
            Integer(0, 10_000), Value("2000"),
            "How long the selection of a new container waits for this partner before continuing as not checked.",
        }
    }
}

/// Validates the partners. On failure, returns the invalid key and the reason.
pub(crate) fn check(partners: &[PartnerSection]) -> Result<(), (String, String)> {
    let mut names = BTreeSet::new();
    for (index, partner) in partners.iter().enumerate() {
        let reject = |key: &str, reason: &str| Err((format!("partners[{index}].{key}"), reason.to_owned()));
        if !names.insert(&partner.name) {
            return reject("name", "another partner has this name");
        }
        if partner.addresses.is_empty() {
            return reject("addresses", "give HOST:PORT of at least one node");
        }
        for address in &partner.addresses {
            let parts = address.rsplit_once(':');
            let valid = |(host, port): &(&str, &str)| {
                !host.is_empty() && !host.contains(['/', '@', ' ']) && port.parse::<u16>().is_ok_and(|port| port > 0)
            };
            let Some((host, _)) = parts.filter(valid) else {
                return reject("addresses", &format!("{address:?} is not HOST:PORT"));
            };
            let ip = host.trim_matches(['[', ']']).parse::<IpAddr>();
            if partner.certificate.is_none() && host != "localhost" && !ip.is_ok_and(|ip| ip.is_loopback()) {
                let reason = format!("{address} is not on this machine, so it needs TLS; set `certificate`");
                return reject("addresses", &reason);
            }
        }
        let needs_tls = [
            ("key", partner.key.is_some()),
            ("authorities", partner.authorities.is_some()),
            ("revoked", partner.revoked.is_some()),
            ("node_names", !partner.node_names.is_empty()),
        ];
        if let Some((key, _)) = needs_tls.iter().find(|(_, set)| *set && partner.certificate.is_none()) {
            return reject(key, "needs `certificate`");
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use crate::{NodeConfig, to_toml};

    fn load(text: &str) -> Result<NodeConfig, String> {
        let dir = tempfile::tempdir().unwrap();
        let file = dir.path().join("node.toml");
        std::fs::write(&file, text).unwrap();
        NodeConfig::load(Some(&file), std::iter::empty(), &[]).map_err(|error| error.to_string())
    }

    const NODE: &str = "[node]\nid = 1\ndata_dir = \"data\"\n";
    const PARTNER: &str = "[[partners]]\nname = \"customs\"\naddresses = [\"127.0.0.1:7501\"]\n";

    #[test]
    fn partner_gets_defaults_and_round_trips() {
        let config = load(&format!("{NODE}{PARTNER}")).unwrap();
        assert_eq!(config.partners[0].wait_ms, 2000);
        assert_eq!(load(&to_toml(&config)).unwrap().partners, config.partners);
    }

    #[test]
    fn rejects_remote_partner_without_tls_and_ambiguous_entries() {
        for (partners, expected) in [
            (PARTNER.repeat(2), "another partner has this name"),
            (PARTNER.replace("127.0.0.1", "customs.example"), "needs TLS"),
            (PARTNER.replace("127", "http://127"), "is not HOST:PORT"),
            (format!("{PARTNER}authorities = \"ca.pem\""), "needs `certificate`"),
        ] {
            let error = load(&format!("{NODE}{partners}")).unwrap_err();
            assert!(error.contains(expected), "{error}");
        }
    }
}
