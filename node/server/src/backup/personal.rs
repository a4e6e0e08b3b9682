//! The personal data store in backups. It is copied after the snapshot, so it has the records that the backed-up log refers to.

use std::path::Path;

use anyhow::Context as _;
use portcullis_consensus::{Disk as _, StdDisk};
use portcullis_personal::{DIRECTORY, Parts, Store};

use super::{Manifest, make_private};

/// The parts of the store of a running or stopped node, each with its name. A data directory of an older release has none.
pub(super) fn parts(
    data_dir: &Path,
) -> anyhow::Result<impl Iterator<Item = anyhow::Result<(String, Vec<u8>)>> + use<>> {
    let directory = data_dir.join(DIRECTORY);
    let what = format!("reading {}", directory.display());
    let parts = Parts::read(&directory).context(what.clone())?;
    Ok(parts.map(move |part| part.context(what.clone())))
}

/// Writes a part into the directory of a backup.
pub(super) fn add_part(backup: &Path, name: &str, part: &[u8]) -> anyhow::Result<()> {
    let directory = backup.join(DIRECTORY);
    make_private(&directory)?;
    let path = directory.join(name);
    StdDisk
        .publish(&path, part)
        .with_context(|| format!("writing {}", path.display()))
}

pub(super) fn back_up(data_dir: &Path, backup: &Path) -> anyhow::Result<()> {
    parts(data_dir)?.try_for_each(|part| part.and_then(|(name, part)| add_part(backup, &name, &part)))
}

/// Joins the parts of a verified backup. The store may be ahead of the backed-up log, so the new node links its records anew.
pub(super) fn restore(backup: &Path, manifest: &Manifest, data_dir: &Path) -> anyhow::Result<()> {
    let directory = data_dir.join(DIRECTORY);
    let mut restored = false;
    for path in manifest.files.keys() {
        if let Some((DIRECTORY, name)) = path.split_once('/') {
            let copied = std::fs::read(backup.join(path)).and_then(|part| Parts::restore(&directory, name, &part));
            copied.with_context(|| format!("restoring {path} to {}", directory.display()))?;
            restored = true;
        }
    }
    if restored {
        Store::open(&directory, rand::random())?.forget_log()?;
    }
    Ok(())
}
