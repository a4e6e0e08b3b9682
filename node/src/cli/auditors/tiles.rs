//! `portcullis log tiles`: exports the decision log as static files in the c2sp.org/tlog-tiles format.

use std::fs::{self, DirBuilder};
use std::io;
use std::os::unix::fs::DirBuilderExt as _;
use std::path::Path;

use portcullis_local::os;
use portcullis_proto::v1;
use portcullis_tlog::tile::{Tile, Tiler, WIDTH};
use portcullis_tlog::{Checkpoint, Error};
use serde_json::json;

use super::trust::{self, verification_failure};
use crate::cli::files;
use crate::client::Cluster;
use crate::failure::{Exit, Failure};
use crate::output::Output;

/// Updates `directory` to the current log head. The checkpoint is written last, so readers never see a checkpoint
/// without its tiles, and an interrupted run can be retried.
pub(crate) async fn write(cluster: &Cluster, output: &mut Output, directory: &Path) -> Result<Exit, Failure> {
    let checkpoint_file = directory.join("checkpoint");
    let previous_checkpoint = checkpoint_file
        .exists()
        .then(|| trust::read_checkpoint(&checkpoint_file));
    let previous_checkpoint = previous_checkpoint.transpose()?;
    let (signed, chain) = trust::fetch_checkpoint(cluster, true).await?;
    let head = signed.checkpoint();
    let mut tiler = Tiler::default();
    if let Some(previous_checkpoint) = &previous_checkpoint {
        trust::prove_extension(cluster, &checkpoint_file, previous_checkpoint.checkpoint(), head).await?;
        tiler = resume(directory, previous_checkpoint.checkpoint())?;
    }
    let previous_size = tiler.size();
    let cannot_write = |error: io::Error| files::failure(directory, format!("cannot write to the directory: {error}"));
    // Restrict access, because the entries reveal why containers were selected.
    let mut builder = DirBuilder::new();
    builder
        .recursive(true)
        .mode(0o700)
        .create(directory)
        .map_err(cannot_write)?;
    while tiler.size() < head.size {
        let request = v1::GetEntriesRequest {
            from: tiler.size(),
            max: u32::try_from(head.size - tiler.size()).unwrap_or(u32::MAX),
        };
        let leaves = cluster.call(&request).await?.leaves;
        if leaves.is_empty() {
            let message = format!("the node does not have entry {} yet", request.from);
            return Err(Failure::new(Exit::Unreachable, message).with_hint("run the command again"));
        }
        for leaf in leaves {
            for (tile, content) in tiler.push(&leaf).map_err(verification_failure)? {
                write_atomically(&directory.join(tile.path()), &content).map_err(cannot_write)?;
            }
        }
    }
    if (tiler.size(), tiler.root()) != (head.size, head.root) {
        let message = "the entries that the node sent do not match the root of its checkpoint";
        return Err(
            Failure::new(Exit::VerificationFailed, message).with_hint("compare with other nodes: --endpoint HOST:PORT")
        );
    }
    let finish = || {
        for (tile, content) in tiler.partial_tiles() {
            write_atomically(&directory.join(tile.path()), &content)?;
        }
        write_atomically(&directory.join("key-chain"), chain.to_string().as_bytes())?;
        os::sync_tree(directory)?;
        write_atomically(&checkpoint_file, signed.to_string().as_bytes())?;
        os::sync_tree(directory)
    };
    finish().map_err(cannot_write)?;
    for tile in Tile::partial_tiles(previous_size) {
        let full_tile_path = directory.join(Tile { width: WIDTH, ..tile }.path());
        if full_tile_path.exists() {
            // The `.p` directory holds the partial versions of a tile that is now full. Ignore errors, because leftover
            // partial tiles only waste disk space.
            let _ = fs::remove_dir_all(full_tile_path.with_extension("p"));
        }
    }
    let added = head.size - previous_size;
    output.print_document(
        || json!({ "origin": head.origin, "size": head.size, "root": head.root.to_string(), "added": added }),
        |layout| {
            layout.paragraph(&format!(
                "{} has the log's {} entries, {added} of them new. They are confidential: serve them only behind access control.",
                directory.display(),
                head.size
            ))
        },
    )?;
    Ok(Exit::Ok)
}

fn resume(directory: &Path, previous_checkpoint: &Checkpoint) -> Result<Tiler, Failure> {
    let hint = "the directory is damaged; write the tiles to a new one";
    let partial = Tile::partial_tiles(previous_checkpoint.size).into_iter();
    let contents =
        partial.map(|tile| files::read(&directory.join(tile.path())).map_err(|failure| failure.with_hint(hint)));
    let contents: Vec<_> = contents.collect::<Result<_, _>>()?;
    let damaged = |message: String| files::failure(directory, message).with_hint(hint);
    let tiler =
        Tiler::resume(previous_checkpoint.size, &contents).map_err(|error: Error| damaged(error.to_string()))?;
    match tiler.root() == previous_checkpoint.root {
        true => Ok(tiler),
        false => Err(damaged("its tiles do not match the root of its checkpoint".to_owned())),
    }
}

fn write_atomically(file: &Path, content: &[u8]) -> io::Result<()> {
    file.parent().map(fs::create_dir_all).transpose()?;
    let temporary = file.with_extension(format!("tmp{}", std::process::id()));
    fs::write(&temporary, content)?;
    fs::rename(temporary, file)
}
