//! Applies a member's own changes to the installation's files, key by key.

use std::collections::{BTreeMap, BTreeSet};

use portcullis_domain::id::Digest;
use toml::Table;

use super::shared_files::SETTINGS_FILES;
use super::stored::Files;

/// A member's files at its last exchange: the text of the settings, and the digests of the others.
pub(super) type Baseline = BTreeMap<String, String>;

pub(super) fn baseline(files: &Files) -> Baseline {
    files
        .iter()
        .map(|(name, content)| (name.clone(), baseline_entry(name, content)))
        .collect()
}

fn baseline_entry(name: &str, content: &[u8]) -> String {
    match SETTINGS_FILES.contains(&name) {
        true => String::from_utf8_lossy(content).into_owned(),
        false => Digest::of(content).to_string(),
    }
}

/// Returns `shared` with the changes from `base` to `own`. Where both have changed, `own` wins.
pub(super) fn merge(base: &Baseline, own: &Files, mut shared: Files) -> anyhow::Result<Files> {
    shared.retain(|name, _| own.contains_key(name) || !base.contains_key(name));
    for (name, content) in own {
        let previous = base.get(name);
        if previous == Some(&baseline_entry(name, content)) {
            continue;
        }
        let merged = match shared.get(name).filter(|_| SETTINGS_FILES.contains(&name.as_str())) {
            Some(current) => {
                let mut table: Table = toml::from_slice(current)?;
                let previous = toml::from_str(previous.map_or("", String::as_str))?;
                merge_table(&previous, &toml::from_slice(content)?, &mut table);
                toml::to_string(&table)?.into_bytes()
            }
            None => content.clone(),
        };
        shared.insert(name.clone(), merged);
    }
    Ok(shared)
}

fn merge_table(base: &Table, own: &Table, shared: &mut Table) {
    let (keys, empty) = (BTreeSet::from_iter(base.keys().chain(own.keys())), Table::new());
    for key in keys.into_iter().filter(|key| base.get(*key) != own.get(*key)) {
        let Some(value) = own.get(key) else {
            shared.remove(key);
            continue;
        };
        match (
            value.as_table(),
            shared.get_mut(key).and_then(toml::Value::as_table_mut),
        ) {
            (Some(own), Some(shared)) => {
                let base = base.get(key).and_then(toml::Value::as_table);
                merge_table(base.unwrap_or(&empty), own, shared);
            }
            _ => drop(shared.insert(key.clone(), value.clone())),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn files(list: &[(&str, &str)]) -> Files {
        let entries = list.iter().map(|(name, text)| ((*name).to_owned(), (*text).into()));
        entries.collect()
    }

    #[test]
    fn changes_to_different_keys_and_files_are_all_kept() {
        let base = files(&[
            ("node.toml", "[a]\nkept = 1\nremoved = 1\nours = 1\nboth = 1\n"),
            ("north.toml", "old"),
            ("environment", "A=1"),
        ]);
        let own = files(&[
            ("node.toml", "[a]\nkept = 1\nours = 2\nboth = 2\n"),
            ("north.toml", "old"),
            ("token", "new"),
        ]);
        let shared = files(&[
            (
                "node.toml",
                "[a]\nkept = 3\nremoved = 1\nours = 1\nboth = 3\n[b]\nx = 3\n",
            ),
            ("north.toml", "theirs"),
            ("environment", "A=1"),
        ]);
        let mut merged = merge(&baseline(&base), &own, shared).unwrap();
        let node: Table = toml::from_slice(&merged.remove("node.toml").unwrap()).unwrap();
        let expected: Table = toml::from_str("[a]\nkept = 3\nours = 2\nboth = 2\n[b]\nx = 3\n").unwrap();
        assert_eq!(node, expected);
        assert_eq!(merged, files(&[("north.toml", "theirs"), ("token", "new")]));
    }

    #[test]
    fn a_member_that_was_off_reverts_nothing() {
        let own = files(&[("setup.toml", "backup_to = 'old'\n"), ("environment", "A=1")]);
        let shared = files(&[("setup.toml", "backup_to = 'new'\n")]);
        assert_eq!(merge(&baseline(&own), &own, shared.clone()).unwrap(), shared);
    }
}
