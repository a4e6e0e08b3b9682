//! Runs the nodes of a benchmark with another release's binary.

use std::collections::BTreeSet;
use std::net::{Ipv4Addr, SocketAddr};
use std::path::{Path, PathBuf};

use anyhow::Context;
use portcullis_config::{NodeConfig, to_toml};
use portcullis_domain::id::NodeId;

use super::system::System;

/// Returns the absolute path of `--program`, because the nodes may have another working directory.
pub(super) fn find_program(program: &Path) -> anyhow::Result<PathBuf> {
    program
        .canonicalize()
        .with_context(|| format!("--program: finding {}", program.display()))
}

/// Makes configured nodes start `program`. Removes the default values from their configuration files, because another
/// release has its own defaults, and rejects keys that it does not know.
pub(super) fn use_program(system: &mut System, program: &Path) -> anyhow::Result<()> {
    let program = find_program(program)?;
    // No node has this ID, directory or address, so a node's own values stay in its file.
    let address = SocketAddr::from((Ipv4Addr::LOCALHOST, 1));
    let defaults = to_toml(&NodeConfig::with_defaults(NodeId(100), Path::new("data"), address)?);
    for server in system.servers.values_mut() {
        let file = server.log.with_file_name("node.toml");
        std::fs::read_to_string(&file)
            .and_then(|config| std::fs::write(&file, without_defaults(&config, &defaults)))
            .with_context(|| format!("rewriting {}", file.display()))?;
        server.set_program(program.clone());
    }
    Ok(())
}

/// Removes the settings that `defaults` has in the same table. Both texts have one setting on each line.
fn without_defaults(config: &str, defaults: &str) -> String {
    let defaults = BTreeSet::from_iter(lines_by_table(defaults));
    let kept = lines_by_table(config).filter(|item @ (table, line)| table == line || !defaults.contains(item));
    kept.flat_map(|(_, line)| [line, "\n"]).collect()
}

/// Returns each line after the header of its table.
fn lines_by_table(text: &str) -> impl Iterator<Item = (&str, &str)> {
    text.lines().scan("", |table, line| {
        if line.starts_with('[') {
            *table = line;
        }
        Some((*table, line))
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_defaults_of_the_same_table_are_removed() {
        let defaults = "[raft]\nheartbeat_ms = 50\n[limits]\ncall_ms = 9\n";
        let config = "[raft]\nheartbeat_ms = 100\n[limits]\ncall_ms = 9\n[[lanes]]\ncall_ms = 9\n";
        assert_eq!(
            without_defaults(config, defaults),
            "[raft]\nheartbeat_ms = 100\n[limits]\n[[lanes]]\ncall_ms = 9\n"
        );
    }
}
