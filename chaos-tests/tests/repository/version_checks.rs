//! Keeps tests of the cluster version out of the ledger's current rules.

use crate::{root, sources};

/// The number of ledger files outside `legacy` that test the version. Lower it when a file stops doing so.
const VERSION_TESTING_FILES_MAX: usize = 15;

/// Returns whether code, apart from comments and unit tests, checks a rule or compares the active version.
fn tests_version(source: &str) -> bool {
    let product = source.split("#[cfg(test)]\nmod tests {").next().unwrap();
    let lines = product.lines().filter(|line| !line.trim_start().starts_with("//"));
    let code: String = lines.flat_map(str::split_whitespace).collect();
    let calls = [
        "is_rule_active(",
        "(Rule::",
        "check_version_active(",
        ".version()",
        "Version::V",
    ];
    let compares = |operator: &&str| {
        code.contains(&format!("self.version{operator}")) || code.contains(&format!("{operator}self.version"))
    };
    // Activating a rule's version does not test the active one.
    let code = code.replace("finish_upgrade(Rule::", "");
    calls.iter().any(|call| code.contains(call)) || ["<", ">", "<=", ">=", "==", "!="].iter().any(compares)
}

#[test]
fn few_ledger_files_outside_legacy_test_the_version() {
    let ledger = root().join("actors/core/ledger/src/ledger");
    let mut files = sources(&ledger);
    files.retain(|path| !path.starts_with(ledger.join("legacy")) && !path.ends_with("tests.rs"));
    files.retain(|path| tests_version(&std::fs::read_to_string(path).unwrap()));
    assert!(
        files.contains(&ledger.join("state/snapshot.rs")),
        "the search missed the snapshot's checks"
    );
    assert!(
        files.len() <= VERSION_TESTING_FILES_MAX,
        "too many files test the cluster version; see \"A change to a ledger rule\" in ARCHITECTURE.md: {files:#?}"
    );
}
