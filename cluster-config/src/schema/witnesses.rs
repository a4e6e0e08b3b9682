//! `[[witnesses]]`: external witnesses that cosign checkpoints of the decision log.

use std::collections::BTreeSet;
use std::path::PathBuf;
use std::time::Duration;

use portcullis_domain::id::WitnessName;
use portcullis_tlog::{KeyKind, VerifierKey};

use crate::convert::Seconds;
use crate::macros::section;

/// Checkpoints use the signed-note format, whose verifiers are only required to accept 16 signatures. The log's own
/// signature takes one of them.
const WITNESSES_MAX: usize = 15;

section! {
    pub(super) static WITNESSES = "[[witnesses]]",
        "An outside witness that cosigns checkpoints of the decision log (c2sp.org/tlog-witness). It learns the size \
         of the log, but no entry. The same on every node.";

    // The raw form of the table, as serde reads and writes it.
    struct WitnessShape;

    /// Settings for one witness.
    #[derive(Debug, Clone, PartialEq, Eq)]
    pub struct WitnessSection {
        /// The URL prefix of the `add-checkpoint` endpoint.
        pub url: String {
            Text, Required,
            "Its submission prefix, to which `/add-checkpoint` is appended. The `HTTPS_PROXY` variable applies.",
        }
        /// The witness's cosignature key.
        pub key: VerifierKey {
            Text, Required,
            "Its cosignature key, as `NAME+ID+BASE64`.",
            custom String = |witness| witness.key.to_string(),
        }
        /// PEM file with the CA certificates that verify the witness.
        pub authorities: Option<PathBuf> {
            Text, Absent("the system trust store"),
            "PEM file with the CA certificates that verify the witness.",
        }
        /// How often the leader sends the witness a checkpoint.
        pub interval: Duration as interval_s in Seconds {
            Integer(1, 86_400), Value("60"),
            "How often the leader sends a checkpoint. The witness only protects entries up to the last checkpoint.",
        }
    }

    derived {
        /// The name part of `key`.
        pub name: WitnessName,
    }
}

/// Validates and converts the tables. On failure, returns the invalid key and the reason.
pub(crate) fn check(shapes: &[WitnessShape]) -> Result<Vec<WitnessSection>, (String, String)> {
    let mut names = BTreeSet::new();
    let section = |(index, shape): (usize, &WitnessShape)| {
        let invalid = |key: &str, reason: &str| (format!("witnesses[{index}].{key}"), reason.to_owned());
        if index == WITNESSES_MAX {
            return Err(invalid("url", "at most 15 witnesses are allowed"));
        }
        let encrypted = shape.url.starts_with("https://");
        if !encrypted && !shape.url.starts_with("http://") {
            return Err(invalid("url", "expected a URL that begins with https:// or http://"));
        }
        if !encrypted && shape.authorities.is_some() {
            return Err(invalid("authorities", "needs an https:// url"));
        }
        let key = shape.key.trim().parse::<VerifierKey>();
        let key = key.map_err(|error| invalid("key", &error.to_string()))?;
        if key.kind() != KeyKind::Witness {
            return Err(invalid(
                "key",
                "this is the key of a log; expected a cosignature key, of type 4",
            ));
        }
        let name = key.name().parse::<WitnessName>();
        let name = name.map_err(|_| invalid("key", "its name must be at most 64 ASCII characters"))?;
        if !names.insert(name.clone()) {
            return Err(invalid("key", &format!("{name} is listed twice")));
        }
        Ok(shape.to_section(name, key))
    };
    shapes.iter().enumerate().map(section).collect()
}

#[cfg(test)]
mod tests {
    use portcullis_tlog::Signer;

    use crate::{NodeConfig, to_toml};

    fn load(text: &str) -> Result<NodeConfig, String> {
        let dir = tempfile::tempdir().unwrap();
        let file = dir.path().join("node.toml");
        std::fs::write(&file, text).unwrap();
        NodeConfig::load(Some(&file), std::iter::empty(), &[]).map_err(|error| error.to_string())
    }

    #[test]
    fn witness_needs_url_and_unique_cosignature_key() {
        const NODE: &str = "[node]\nid = 1\ndata_dir = \"data\"\n";
        let signer = Signer::new("audit.example/witness", [1; 32]);
        let table = |url: &str, key: String| format!("[[witnesses]]\nurl = \"{url}\"\nkey = \"{key}\"\n");
        let good = table("https://audit.example", signer.witness_verifier().to_string());
        let config = load(&format!("{NODE}{good}")).unwrap();
        assert_eq!(config.witnesses[0].interval.as_secs(), 60);
        assert_eq!(load(&to_toml(&config)).unwrap().witnesses, config.witnesses);
        for (tables, expected) in [
            (good.repeat(2), "listed twice"),
            (good.replace("https://", ""), "expected a URL"),
            (
                table("https://a.example", signer.verifier().to_string()),
                "key of a log",
            ),
            (table("https://a.example", "abc".to_owned()), "NAME+ID+BASE64"),
        ] {
            let error = load(&format!("{NODE}{tables}")).unwrap_err();
            assert!(error.contains(expected), "{error}");
        }
    }
}
