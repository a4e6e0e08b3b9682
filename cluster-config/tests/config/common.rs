//! Test helpers that load a configuration from a string.

use portcullis_config::{ConfigError, LoadedConfig};

/// The smallest valid config file.
pub(crate) const MINIMAL: &str = "node.id = 1\nnode.data_dir = \"data\"\n";

/// An arbitrary valid cluster id.
pub(crate) const CLUSTER_ID: &str = "00112233445566778899aabbccddeeff";

/// Loads `text` as a config file, with the given environment variables and `--set` overrides.
pub(crate) fn load(text: &str, env: &[(&str, &str)], overrides: &[&str]) -> Result<LoadedConfig, ConfigError> {
    let dir = tempfile::tempdir().unwrap();
    let path = dir.path().join("node.toml");
    std::fs::write(&path, text).unwrap();
    let env = env
        .iter()
        .map(|(name, value)| ((*name).to_owned(), (*value).to_owned()));
    let overrides: Vec<String> = overrides.iter().map(|text| (*text).to_owned()).collect();
    LoadedConfig::load(Some(&path), env, &overrides)
}

/// Loads an invalid config and returns its error messages, with directories stripped from file paths.
pub(crate) fn problems(text: &str, env: &[(&str, &str)], overrides: &[&str]) -> Vec<String> {
    let error = load(text, env, overrides).expect_err("the config should be invalid");
    error
        .problems()
        .iter()
        .map(|problem| strip_temp_dir(&problem.to_string()))
        .collect()
}

/// Strips the temporary directory, which differs on every run, from the paths in `line`.
fn strip_temp_dir(line: &str) -> String {
    const FILE: &str = "node.toml:";
    let words = line.split(' ').map(|word| match word.rfind(FILE) {
        Some(at) => format!("{}{}", if word.starts_with('(') { "(" } else { "" }, &word[at..]),
        None => word.to_owned(),
    });
    words.collect::<Vec<_>>().join(" ")
}

/// Asserts that `text` has exactly one problem and returns its message.
pub(crate) fn single_problem(text: &str) -> String {
    let mut found = problems(text, &[], &[]);
    assert_eq!(found.len(), 1, "{found:#?}");
    found.remove(0)
}

/// Like `single_problem`, but prepends the minimal config to `text`.
pub(crate) fn problem_with_minimal(text: &str) -> String {
    single_problem(&format!("{MINIMAL}{text}"))
}
