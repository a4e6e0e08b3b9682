//! `portcullis algorithm`: exports scans as input tensors, for training or calibrating an external algorithm.

use std::path::{Path, PathBuf};

use portcullis_detectors::algorithm::{Image, Input};
use portcullis_detectors::radiography::{Bounds, SizeType, View};
use portcullis_inference::{Tensor, tensors};
use portcullis_learning::commission::{Container, Source, assign_shipment_ids};
use portcullis_learning::recorded::UnreadableFile;
use serde_json::{Value, json};

use crate::cli::analysts::commission::progress::StepProgress;
use crate::cli::analysts::commission::{DEFAULT_CONTAINER_LIMIT, open_source, stored};
use crate::cli::officers::search::Period;
use crate::cli::{GlobalOptions, files};
use crate::failure::{Exit, Failure};
use crate::output::{Output, print_stderr};

/// `portcullis algorithm`.
#[derive(Debug, Clone, clap::Subcommand)]
pub enum AlgorithmCommand {
    /// Write scans as NumPy files, exactly as a model server would receive them, with their labels and marks.
    #[command(after_help = "Example:\n  portcullis algorithm export --from scans --to tensors")]
    #[command(group = clap::ArgGroup::new("input").args(["from", "from_cluster"]).required(true))]
    Export {
        /// Directory of scans, as for `portcullis commission --from`.
        #[arg(long, value_name = "DIR", default_value = ".", hide_default_value = true)]
        #[arg(conflicts_with_all = ["since", "until", "limit"])]
        from: PathBuf,
        /// Use the cluster's stored scans, with examination results and analysts' verdicts and marks.
        #[arg(long)]
        from_cluster: bool,
        /// The period, with --from-cluster.
        #[command(flatten)]
        period: Period,
        /// Number of containers to take from the cluster, newest first [default: 2000].
        #[arg(long, value_name = "N", value_parser = clap::value_parser!(u32).range(1..=100_000))]
        limit: Option<u32>,
        /// New or empty output directory, for index.json and one subdirectory per scan.
        #[arg(long, value_name = "DIR")]
        to: PathBuf,
    },
}

pub(crate) async fn run(
    global: &GlobalOptions,
    output: &mut Output,
    command: &AlgorithmCommand,
) -> Result<Exit, Failure> {
    let AlgorithmCommand::Export {
        from,
        from_cluster,
        period,
        limit,
        to,
    } = command;
    if std::fs::read_dir(to).is_ok_and(|mut entries| entries.next().is_some()) {
        return Err(files::failure(to, "the directory is not empty").with_hint("choose a new directory for --to"));
    }
    let progress = StepProgress::new();
    let source: Box<dyn Source> = if *from_cluster {
        let existing_ancestor = to
            .ancestors()
            .find(|ancestor| ancestor.exists())
            .unwrap_or(Path::new("."));
        let scratch = tempfile::tempfile_in(existing_ancestor)
            .map_err(|error| files::failure(to, format!("cannot write the directory: {error}")))?;
        let limit = limit.unwrap_or(DEFAULT_CONTAINER_LIMIT) as usize;
        Box::new(stored::fetch(&global.cluster()?, *period, limit, scratch, &progress).await?)
    } else {
        Box::new(open_source(from)?)
    };
    let (scans, unreadable) = export(&*source, to, &progress)?;
    drop(progress);
    for UnreadableFile { file, error } in &unreadable {
        print_stderr(format!("Skipped {file}: {error}"));
    }
    if let [first, ..] = source.unused() {
        print_stderr(format!(
            "{} files have no row in the labels, or no readings, such as {first}.",
            source.unused().len()
        ));
    }
    if scans.is_empty() {
        return Err(match from_cluster {
            true => Failure::new(Exit::Error, "the cluster has no scan of this period")
                .with_hint("widen --since and --until"),
            false => {
                files::failure(from, "the folder has no readable scan").with_hint("see docs/reference/training-data.md")
            }
        });
    }
    let summary = format!("Exported {} scans to {}.\n", scans.len(), to.display());
    let index = json!({ "scans": scans, "unreadable": unreadable });
    files::write(&to.join("index.json"), format!("{index:#}\n"))?;
    output.print_document(|| index, |_| summary)?;
    Ok(Exit::Ok)
}

/// Writes the tensors. Returns the index entries and the files that were skipped as unreadable.
fn export(
    source: &dyn Source,
    output_dir: &Path,
    progress: &StepProgress,
) -> Result<(Vec<Value>, Vec<UnreadableFile>), Failure> {
    let (mut scans, mut unreadable) = (Vec::new(), source.unreadable().to_vec());
    let shipments = assign_shipment_ids::<Failure>(source, |index, strips| {
        progress.update("Exporting", index as u64 + 1, source.containers().len() as u64);
        let container = &source.containers()[index];
        let loaded = strips.and_then(|strips| {
            let image = Image::from_strips(&Vec::from_iter(&strips), View::Side, &container.manifest)?;
            Ok((image, source.marks(index, &strips)?))
        });
        match loaded {
            Ok((image, marks)) => {
                let folder = format!("{:06}", scans.len() + 1);
                scans.push((index, index_entry(&folder, container, &image, &marks)));
                write_tensors(&output_dir.join(folder), &Input::Image(image))?;
            }
            Err(error) => unreadable.push(UnreadableFile {
                file: container.scan.clone().unwrap_or_default(),
                error,
            }),
        }
        Ok(())
    })?;
    let with_shipment = |(index, mut entry): (usize, Value)| {
        entry["shipment"] = shipments[index].into();
        entry
    };
    Ok((scans.into_iter().map(with_shipment).collect(), unreadable))
}

fn index_entry(folder: &str, container: &Container, image: &Image, marks: &[Bounds]) -> Value {
    let labels = [
        (container.is_compliant(), "honest"),
        (container.hides_object, "find"),
        (container.is_suspicious(), "suspicious"),
    ];
    let label = labels.into_iter().find_map(|(applies, label)| applies.then_some(label));
    let marks = marks
        .iter()
        .map(|&[left, top, right, bottom]| [left, top, right - left, bottom - top]);
    let is_reefer = SizeType(&container.manifest.size_type).is_reefer() == Some(true);
    json!({
        "folder": folder,
        "file": container.scan,
        "class": container.class,
        "label": label,
        "marks": Vec::from_iter(marks),
        "reefer_unit": is_reefer.then_some(if image.front_at_left { "left" } else { "right" }),
    })
}

fn write_tensors(folder: &Path, input: &Input) -> Result<(), Failure> {
    std::fs::create_dir_all(folder)
        .map_err(|error| files::failure(folder, format!("cannot create the directory: {error}")))?;
    tensors(input)
        .iter()
        .try_for_each(|tensor| files::write(&folder.join(format!("{}.npy", tensor.name)), encode_npy(tensor)))
}

/// Encodes a numeric tensor in NumPy's `.npy` format, version 1.0. The header is padded to a multiple of 64 bytes.
fn encode_npy(tensor: &Tensor) -> Vec<u8> {
    const MAGIC: &[u8] = b"\x93NUMPY\x01\x00";
    let dtype = if tensor.datatype == "UINT16" { "<u2" } else { "<f4" };
    let shape = Vec::from_iter(tensor.shape.iter().map(|size| format!("{size},"))).concat();
    let text = format!("{{'descr': '{dtype}', 'fortran_order': False, 'shape': ({shape})}}");
    let prefix_len = MAGIC.len() + 2;
    let width = (prefix_len + text.len() + 1).next_multiple_of(64) - prefix_len - 1;
    let header = format!("{text:width$}\n");
    let length = (header.len() as u16).to_le_bytes();
    [MAGIC, &length, header.as_bytes(), &tensor.data].concat()
}
