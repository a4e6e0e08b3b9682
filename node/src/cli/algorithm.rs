//! `portcullis algorithm`: scans as the tensors that an external algorithm receives, to train or fit one.

use std::path::{Path, PathBuf};

use portcullis_detectors::algorithm::Input;
use portcullis_domain::evidence::Modality;
use portcullis_inference::{Tensor, tensors};
use portcullis_learning::commission::{FolderSource, Source as _};
use serde_json::json;

use super::files;
use crate::failure::{Exit, Failure};
use crate::output::{Output, remark};

/// `portcullis algorithm`.
#[derive(Debug, Clone, clap::Subcommand)]
pub enum AlgorithmCommand {
    /// Write each scan of a folder as NumPy files, exactly as a model server would receive it.
    #[command(after_help = "Example:\n  portcullis algorithm export --from scans --to tensors")]
    Export {
        /// Folder of scans, as for `portcullis commission --from`.
        #[arg(long, value_name = "DIR")]
        from: PathBuf,
        /// New or empty directory. It gets one folder for each scan, and index.json.
        #[arg(long, value_name = "DIR")]
        to: PathBuf,
    },
}

pub(super) fn run(output: &mut Output, command: &AlgorithmCommand) -> Result<Exit, Failure> {
    let AlgorithmCommand::Export { from, to } = command;
    if std::fs::read_dir(to).is_ok_and(|mut entries| entries.next().is_some()) {
        return Err(files::failure(to, "the directory is not empty").next("choose a new directory for --to"));
    }
    let source = FolderSource::open(from).map_err(|error| files::failure(from, error.to_string()))?;
    let (mut scans, mut unreadable) = (Vec::new(), Vec::new());
    for (at, container) in source.containers().iter().enumerate() {
        let Some(file) = &container.scan else { continue };
        let input = source.strips(at).and_then(|strips| {
            Input::image(&strips, Modality::Radiography, &container.manifest).map_err(|failure| failure.detail)
        });
        match input {
            Ok(input) => {
                let folder = format!("{:06}", scans.len() + 1);
                write(&to.join(&folder), &input)?;
                scans.push(json!({ "folder": folder, "file": file, "class": container.class }));
            }
            Err(error) => {
                remark(format!("Skipped {file}: {error}"));
                unreadable.push(json!({ "file": file, "error": error }));
            }
        }
    }
    if scans.is_empty() {
        return Err(files::failure(from, "the folder has no readable scan").next("see docs/commissioning.md"));
    }
    let said = format!("Exported {} scans to {}.\n", scans.len(), to.display());
    let index = json!({ "scans": scans, "unreadable": unreadable });
    files::write(&to.join("index.json"), format!("{index:#}\n"))?;
    output.document(|| index, |_| said)?;
    Ok(Exit::Ok)
}

fn write(folder: &Path, input: &Input) -> Result<(), Failure> {
    std::fs::create_dir_all(folder)
        .map_err(|error| files::failure(folder, format!("cannot create the directory: {error}")))?;
    tensors(input)
        .iter()
        .try_for_each(|tensor| files::write(&folder.join(format!("{}.npy", tensor.name)), npy(tensor)))
}

/// A numeric tensor in version 1.0 of NumPy's file format, whose header is padded to a multiple of 64 bytes.
fn npy(tensor: &Tensor) -> Vec<u8> {
    const MAGIC: &[u8] = b"\x93NUMPY\x01\x00";
    let kind = if tensor.datatype == "UINT16" { "<u2" } else { "<f4" };
    let shape = Vec::from_iter(tensor.shape.iter().map(|size| format!("{size},"))).concat();
    let text = format!("{{'descr': '{kind}', 'fortran_order': False, 'shape': ({shape})}}");
    let before = MAGIC.len() + 2;
    let width = (before + text.len() + 1).next_multiple_of(64) - before - 1;
    let header = format!("{text:width$}\n");
    let length = (header.len() as u16).to_le_bytes();
    [MAGIC, &length, header.as_bytes(), &tensor.data].concat()
}
