//! Finds the X-ray images that `--images` names.

use std::path::{Path, PathBuf};

use anyhow::{Context as _, ensure};
use portcullis_domain::scan::FileKind;
use portcullis_scans::record::kind_from_extension;

/// Returns the X-ray images in `dir`, sorted by name. Fails if there are none.
pub(super) fn list_images(dir: &Path) -> anyhow::Result<Vec<PathBuf>> {
    let entries = std::fs::read_dir(dir).with_context(|| format!("--images: listing {}", dir.display()))?;
    let mut images = Vec::from_iter(entries.flatten().map(|entry| entry.path()));
    images.retain(|path| kind_from_extension(&path.to_string_lossy()) == FileKind::Image);
    images.sort();
    ensure!(!images.is_empty(), "--images: {} has no X-ray image", dir.display());
    Ok(images)
}
