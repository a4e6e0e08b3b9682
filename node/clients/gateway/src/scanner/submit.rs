//! `portcullis scanner submit`: sends a record or a folder once, or shows how it would be read.

use std::path::{Path, PathBuf};

use clap::Args;
use portcullis_command::failure::{Exit, Failure, sanitize_text};
use portcullis_command::files;
use portcullis_command::global::GlobalOptions;
use portcullis_command::json::to_json;
use portcullis_command::layout::{Column, Layout};
use portcullis_command::output::{Output, print_stderr};
use portcullis_command::time;
use portcullis_domain::finding::FindingCode;
use portcullis_proto::v1;
use portcullis_scans::originals::Originals;
use portcullis_scans::record::Mapping;
use portcullis_wire::scan::decode_record;
use serde_json::{Value, json};

use super::device_clock::DeviceClock;
use super::groups::{RecordCache, ScanGroup, sorted_for_delivery};
use super::index::list;
use super::listing::Entry;
use super::logs::Logs;
use super::request::{UploadLevel, prepare};
use super::sender::{Sender, load_or_create_key};
use super::settings::{Scanner, Settings, read_mapping};
use super::watcher::DEPTH_MAX;
use super::{FOLLOW_COMMAND, print_result, unread};
use crate::fence::Fence;
use crate::state::io_context;

/// The number of parent directories that are searched for a date and container number. Enough for a path such as
/// YEAR/MONTH/DAY/NUMBER.
const MAX_PREFIX_DIRECTORIES: usize = 4;

/// `portcullis scanner submit`.
#[derive(Debug, Clone, Args)]
#[command(after_help = "\
Examples:
  portcullis scanner submit MSKU1234565.jpg
  portcullis scanner submit /srv/scans/2026-03-01 --scanner north --config gateway.toml
  portcullis scanner submit record.json --mapping mapping.toml --dry-run")]
pub struct SubmitArgs {
    /// A record, an image, an N42 file, a daily file or table, or a folder of them.
    path: PathBuf,
    /// The scanner that produced the files. Optional if there is only one.
    #[arg(long, value_name = "NAME")]
    scanner: Option<String>,
    /// The gateway's configuration (TOML), for the scanner's settings and the signing key.
    #[arg(long, value_name = "FILE")]
    config: Option<PathBuf>,
    /// A mapping (TOML) for records in a custom layout.
    #[arg(long, value_name = "FILE")]
    mapping: Option<PathBuf>,
    /// Show how each scan would be read, and send nothing.
    #[arg(long)]
    dry_run: bool,
}

fn select_scanner<T>(
    candidates: Vec<T>,
    name: fn(&T) -> &str,
    requested: Option<&str>,
    source: &str,
) -> Result<T, Failure> {
    let names = Vec::from_iter(candidates.iter().map(name)).join(", ");
    let mut chosen = Vec::from_iter(
        candidates
            .into_iter()
            .filter(|candidate| requested.is_none_or(|requested| name(candidate) == requested)),
    );
    chosen
        .pop()
        .filter(|_| chosen.is_empty())
        .ok_or_else(|| match names.as_str() {
            "" => Failure::new(Exit::NotFound, "No scanner is registered.")
                .with_hint("portcullis scanner add NAME --terminal TERMINAL"),
            _ => Failure::usage("--scanner", format!("specify one of the scanners of {source}: {names}")),
        })
}

/// Returns `folder` relative to the scanner's watched folder, or its last few components if it is elsewhere.
fn enclosing_directories(folder: &Path, scanner: &Scanner) -> String {
    let watched = scanner
        .folder
        .canonicalize()
        .ok()
        .filter(|watched| folder.starts_with(watched));
    let skipped = watched.map_or(
        folder.iter().count().saturating_sub(MAX_PREFIX_DIRECTORIES),
        |watched| watched.iter().count(),
    );
    folder
        .iter()
        .skip(skipped)
        .map(|name| name.to_string_lossy().into_owned() + "/")
        .collect()
}

/// Returns the XML or JSON field paths in the scanner's mapping that match nothing in any record.
pub(super) fn unmatched_paths(scanner: &Scanner, groups: &[ScanGroup]) -> Vec<String> {
    let mut paths = scanner.mapping.as_ref().map(Mapping::paths).unwrap_or_default();
    for unmatched in groups.iter().filter_map(|group| group.record.unmatched_paths.as_ref()) {
        paths.retain(|path| unmatched.contains(path));
    }
    paths
}

/// Returns all scans in a folder or, if `path` is a file, the scans that it belongs to.
pub(super) fn find_scans(path: &Path, scanner: &mut Scanner) -> Result<Vec<ScanGroup>, Failure> {
    let canonical = io_context(path, "open it", path.canonicalize())?;
    let (folder, depth) = match (canonical.is_dir(), canonical.parent()) {
        // A record may reference files in a subdirectory.
        (false, Some(parent)) => (parent, 1),
        _ => (&*canonical, DEPTH_MAX),
    };
    scanner.path_prefix = enclosing_directories(folder, scanner);
    let (listing, listing_error) = list(folder, depth, &scanner.ignore)?;
    if let Some(failure) = listing_error.filter(|_| canonical.is_dir()) {
        return Err(failure);
    }
    let is_wanted = |entry: &Entry| entry.path.starts_with(&canonical);
    let mut logs = Logs::default();
    let (mut groups, failure) = logs.update(&listing, scanner, &is_wanted, None);
    failure.map_or(Ok(()), Err)?;
    let is_wanted = |entry: &Entry| is_wanted(entry) && !logs.contains(entry);
    groups.extend(RecordCache::default().groups(&listing, scanner, &is_wanted)?);
    let mut groups = sorted_for_delivery(groups);
    let unread = unread::find(&listing, &groups, &is_wanted);
    logs.report_damage(std::time::Duration::ZERO, std::time::Instant::now());
    DeviceClock::default().correct(&mut groups, logs.latest_lines, scanner);
    if !unread.is_empty() {
        print_stderr(sanitize_text(&unread::message(&unread)));
    }
    match groups.is_empty() {
        true => Err(files::failure(path, "no scan found")
            .with_hint("give an XML or JSON record, an image, an N42 or daily portal file, or a table with --mapping")),
        false => Ok(groups),
    }
}

/// Returns the scanner's settings with `--mapping` applied, and the state directory from `--config`.
fn load_scanner(args: &SubmitArgs) -> Result<(Scanner, Option<PathBuf>), Failure> {
    let requested = args.scanner.as_deref();
    let (mut scanner, state_dir, time_zone) = match &args.config {
        Some(file) => {
            let settings = Settings::load(file)?;
            let scanner = select_scanner(
                settings.scanners,
                |candidate| &candidate.name,
                requested,
                "the configuration",
            )?;
            (scanner, Some(settings.state_dir), settings.time_zone)
        }
        None => (Scanner::new(requested.unwrap_or("scanner"), PathBuf::new()), None, None),
    };
    if let Some(file) = &args.mapping {
        let mut mapping = read_mapping(file)?;
        if let Some(zone) = &time_zone {
            mapping = mapping
                .or_time_zone(zone)
                .map_err(|reason| Failure::usage("--config", reason))?;
        }
        scanner.mapping = Some(mapping);
        scanner.has_default_mapping = false;
    }
    Ok((scanner, state_dir))
}

pub(super) async fn run(global: &GlobalOptions, output: &mut Output, args: &SubmitArgs) -> Result<Exit, Failure> {
    let (mut scanner, state_dir) = load_scanner(args)?;
    let groups = find_scans(&args.path, &mut scanner)?;
    for path in unmatched_paths(&scanner, &groups) {
        print_stderr(sanitize_text(&format!(
            "This path of the mapping matches nothing in these records; correct it, or try a record that has the value. {path}"
        )));
    }
    let mut sender = None;
    if !args.dry_run {
        let fence = Fence::open(&global.cluster()?, state_dir.as_deref(), FOLLOW_COMMAND).await?;
        let connected = Sender::new(
            fence.read_only(),
            state_dir.as_deref().map(load_or_create_key).transpose()?,
        );
        if args.scanner.is_none() && args.config.is_none() {
            scanner.name = select_scanner(
                connected.scanners().await?,
                |candidate| &candidate.name,
                None,
                "the cluster",
            )?
            .name;
        }
        sender = Some((connected.check_registration(&scanner.name).await?, connected));
    }
    let mut unreadable = 0;
    for group in &groups {
        let file_changed_error = || {
            files::failure(&group.primary.path, "a file changed while it was read").with_hint("run the command again")
        };
        let record = prepare(group, &scanner, UploadLevel::Everything)
            .ok_or_else(file_changed_error)?
            .record;
        let (problems, containers_in_image) = check_readability(&record)?;
        unreadable += usize::from(!problems.is_empty());
        let record = match &sender {
            Some((registration, sender)) => {
                let response = sender.submit(record.clone(), registration).await?;
                print_result(output, &group.name(), &v1::ScanRecord { problems, ..record }, &response)?;
                continue;
            }
            None => v1::ScanRecord { problems, ..record },
        };
        print_dry_run(output, &group.name(), record, containers_in_image)?;
    }
    if unreadable > 0 {
        let effect = if args.dry_run {
            "would raise"
        } else {
            "is recorded and raises"
        };
        print_stderr(format!(
            "{unreadable} of {} scans cannot be read in full. Each {effect} an alarm.",
            groups.len()
        ));
        return Ok(Exit::Error);
    }
    Ok(Exit::Ok)
}

/// Decodes the record as the cluster would. Returns the read problems and the number of containers in the image.
fn check_readability(record: &v1::ScanRecord) -> Result<(Vec<String>, usize), Failure> {
    let submission = decode_record(record.clone()).map_err(|error| Failure::new(Exit::Error, error.to_string()))?;
    let files = submission.files.iter().enumerate();
    let files =
        Vec::from_iter(files.filter_map(|(index, file)| Some((index, file.kind, &file.content.as_ref()?.0[..]))));
    let originals = Originals::read(&files, submission.setup);
    let findings = submission.all_findings(&originals.findings).into_iter();
    let problems = findings
        .filter(|finding| finding.code == FindingCode::ScanUnreadable)
        .map(|finding| finding.detail);
    Ok((problems.collect(), originals.containers_shown()))
}

fn print_dry_run(
    output: &mut Output,
    name: &str,
    mut record: v1::ScanRecord,
    containers_in_image: usize,
) -> Result<(), Failure> {
    let file_of_kind = |kind| record.files.iter().find(|file| file.kind() == kind);
    let has_image = file_of_kind(v1::scan_file::Kind::Image).is_some();
    let weighing = file_of_kind(v1::scan_file::Kind::Weighing)
        .and_then(|file| serde_json::from_slice::<Value>(&file.content).ok());
    let mass = |key: &str| {
        weighing
            .as_ref()
            .and_then(|masses| masses.get(key))
            .map(|kg| format!("{kg} kg"))
    };
    for file in &mut record.files {
        file.stored = !std::mem::take(&mut file.content).is_empty();
    }
    let text = |layout: Layout| {
        let facts = layout.key_values(&[
            ("captured", time::format_date_time(record.captured_at_ms)),
            (
                "containers",
                if record.containers.is_empty() && !has_image {
                    "none".to_owned()
                } else if record.containers.is_empty() {
                    "none; an officer will be asked".to_owned()
                } else {
                    record.containers.join(", ")
                },
            ),
            ("mentioned", record.mentioned_containers.join(", ")),
            (
                "in the image",
                if containers_in_image > 0 {
                    containers_in_image.to_string()
                } else {
                    String::new()
                },
            ),
            ("gross mass", mass("gross_kg").unwrap_or_default()),
            ("vehicle mass", mass("vehicle_kg").unwrap_or_default()),
            ("plates", record.plates.join(", ")),
            ("staff", record.staff.join(", ")),
            ("vendor's alarms", record.alarms.join(", ")),
            ("vendor's failures", record.failures.join(", ")),
            ("problems", record.problems.join("; ")),
        ]);
        let row = |file: &v1::ScanFile| {
            let kind = file.kind().as_str_name().trim_start_matches("KIND_").replace('_', " ");
            let state = match (file.stored, file.size) {
                (true, _) => "would be sent",
                (false, 0) => "missing",
                (false, _) => "stays at the scanner",
            };
            vec![
                file.name.clone(),
                kind.to_lowercase(),
                file.size.to_string(),
                state.to_owned(),
            ]
        };
        let columns = [
            Column::key("FILE"),
            Column::key("READ AS"),
            Column::main("BYTES").numeric(),
            Column::key("STATE"),
        ];
        format!(
            "{}\n{facts}\n{}",
            sanitize_text(name),
            layout.table(&columns, record.files.iter().map(row).collect())
        )
    };
    let json = || {
        let record = to_json("ScanRecord", &record);
        json!({ "file": name, "containers_in_image": containers_in_image, "weighing": weighing, "record": record })
    };
    output.print_stream_item(json, text)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn mapping_option_defaults_to_the_configured_time_zone() {
        let dir = tempfile::tempdir().unwrap();
        let (config, mapping) = (dir.path().join("gateway.toml"), dir.path().join("mapping.toml"));
        let settings = "state_dir = 'state'\ntime_zone = 'Asia/Tokyo'\n[scanners.north]\nfolder = 'scans'\n";
        std::fs::write(&config, settings).unwrap();
        let args = SubmitArgs {
            path: PathBuf::new(),
            scanner: None,
            config: Some(config),
            mapping: Some(mapping.clone()),
            dry_run: true,
        };
        for (text, zone) in [("time = 'Time'", "Asia/Tokyo"), ("time_zone = 'UTC'", "UTC")] {
            std::fs::write(&mapping, text).unwrap();
            let (scanner, _) = load_scanner(&args).unwrap();
            assert!(format!("{:?}", scanner.mapping).contains(zone), "{scanner:?}");
            assert!(scanner.expects_records());
        }
    }
}
