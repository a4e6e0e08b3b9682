//! Backs up and restores access logs. Each node has its own log, and mirrors the others'. A backup updates those mirrors
//! and includes them. A restore merges them all.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use anyhow::Context as _;
use portcullis_consensus::{Disk as _, StdDisk};
use portcullis_domain::id::NodeId;

use super::{RunningNodes, create_private_dir, list_dir, read_or_empty};
use crate::access_log::{AccessLogEntry, MIRRORS_DIR, extend_mirror, file_name_for, mirror_directory};

/// Name of the access log subdirectory in a data directory and a backup.
pub(super) const DIRECTORY: &str = "looks";
/// The extension of a file of damaged lines.
const DAMAGED_EXTENSION: &str = "damaged";
/// Each mirror update overlaps the previous one by this much, in case entries were written out of order.
const OVERLAP_MS: u64 = 3_600_000;

/// One day of one node's access log.
pub(super) struct DayFile {
    pub(super) node: NodeId,
    pub(super) name: String,
    pub(super) path: PathBuf,
}

/// Returns whether `name` is a valid daily file name, which also makes it safe to use in a path.
pub(super) fn is_day_file(name: &str) -> bool {
    jiff::civil::Date::strptime("%Y-%m-%d.jsonl", name).is_ok()
}

fn list_day_files(directory: &Path) -> anyhow::Result<Vec<String>> {
    Ok(list_dir(directory)?
        .into_iter()
        .filter(|name| is_day_file(name))
        .collect())
}

fn entry_time_ms(line: &str) -> Option<u64> {
    serde_json::from_str::<AccessLogEntry>(line)
        .ok()
        .map(|entry| entry.at_ms)
}

/// Lists the node's own daily files and those mirrored from other nodes.
pub(super) fn all_day_files(data_dir: &Path, local_node: NodeId) -> anyhow::Result<Vec<DayFile>> {
    let mirrors = data_dir.join(MIRRORS_DIR);
    let others = list_dir(&mirrors)?
        .into_iter()
        .filter_map(|node| Some((NodeId(node.parse().ok()?), mirrors.join(node))));
    let mut files = Vec::new();
    for (node, directory) in others.chain([(local_node, data_dir.join(DIRECTORY))]) {
        files.extend(list_day_files(&directory)?.into_iter().map(|name| DayFile {
            node,
            path: directory.join(&name),
            name,
        }));
    }
    Ok(files)
}

/// Formats an error as a warning, because access log problems must not prevent a backup of the decision log.
pub(super) fn incomplete_warning(error: anyhow::Error) -> String {
    format!("the access log is incomplete: {error:#}")
}

/// Adds lines to a day's file, in order of time and without duplicates. Damaged lines go to a file beside it.
pub(super) fn merge_lines(directory: &Path, day: &str, lines: &[u8]) -> anyhow::Result<()> {
    create_private_dir(directory)?;
    let (path, text) = (directory.join(day), String::from_utf8_lossy(lines));
    let (intact, damaged): (Vec<_>, Vec<_>) = text.lines().partition(|line| entry_time_ms(line).is_some());
    for (path, new) in [(path.with_extension(DAMAGED_EXTENSION), damaged), (path, intact)] {
        let before = read_or_empty(&path)?;
        let old = String::from_utf8_lossy(&before);
        let lines = old.lines().chain(new).filter(|line| !line.is_empty());
        let sorted: BTreeSet<_> = lines.map(|line| (entry_time_ms(line), line)).collect();
        let merged: String = sorted.into_iter().flat_map(|(_, line)| [line, "\n"]).collect();
        if merged.as_bytes() != before {
            StdDisk
                .publish(&path, merged.as_bytes())
                .with_context(|| format!("writing {}", path.display()))?;
        }
    }
    Ok(())
}

/// Merges all access logs under `from` into the access log under `to`. Each may be a data directory or a backup.
pub(super) fn copy(from: &Path, local_node: NodeId, to: &Path) -> anyhow::Result<()> {
    for file in all_day_files(from, local_node)? {
        let lines = [
            read_or_empty(&file.path.with_extension(DAMAGED_EXTENSION))?,
            read_or_empty(&file.path)?,
        ];
        merge_lines(&to.join(DIRECTORY), &file.name, &lines.join(&b'\n'))?;
    }
    Ok(())
}

/// Updates the mirrors of the members that respond.
pub(super) async fn mirror(data_dir: &Path, local_node: NodeId, nodes: &dyn RunningNodes) -> anyhow::Result<()> {
    let now_ms = u64::try_from(jiff::Timestamp::now().as_millisecond()).unwrap_or(0);
    for node in nodes.responding().await.into_iter().filter(|node| *node != local_node) {
        let directory = mirror_directory(data_dir, node);
        // Resume from the newest mirrored entry that is not dated in the future. Resuming from a future date, written
        // while the node's clock was ahead, would skip the entries written since.
        let last_day = list_day_files(&directory)?
            .into_iter()
            .rfind(|day| *day <= file_name_for(now_ms));
        let last_day_content = last_day
            .map(|day| read_or_empty(&directory.join(day)))
            .transpose()?
            .unwrap_or_default();
        let last_ms = String::from_utf8_lossy(&last_day_content)
            .lines()
            .filter_map(entry_time_ms)
            .rfind(|at| *at <= now_ms);
        let since_ms = last_ms.unwrap_or(0).saturating_sub(OVERLAP_MS);
        extend_mirror(&directory, &nodes.access_log(node, since_ms).await)
            .with_context(|| format!("writing to {}", directory.display()))?;
    }
    Ok(())
}
