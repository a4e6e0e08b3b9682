//! `portcullis scanner`: manages installed scanners and their scans. The subcommands that read scanner files are in
//! `portcullis-gateway`.

use std::path::PathBuf;
use std::time::Duration;

use clap::Subcommand;
use portcullis_domain::id::LaneId;
use portcullis_gateway::scanner::{self as gateway, GatewayCommand};
use portcullis_proto::v1;
use serde_json::json;

use crate::cli::common::request::{self, RequestOptions};
use crate::cli::common::words;
use crate::cli::json::to_json;
use crate::cli::officers::{case_file, inspection};
use crate::cli::{GlobalOptions, files};
use crate::client::Cluster;
use crate::duration::{format_duration, parse_duration, parse_offset_ms};
use crate::failure::{Exit, Failure};
use crate::layout::{Column, Layout, or_dash};
use crate::output::{Output, print_stderr};

/// By default, an alarm is raised after 4 hours without a scan. `--quiet` overrides this.
const DEFAULT_IDLE_ALARM_MS: u64 = 4 * 3600 * 1000;

const NO_FOLDER_ADVICE: &str = "\
no folder: the gateway cannot read the folder, or finds no recent scan in it.
Mount the share, and see the gateway's log. After a restore, if the folder is
right, officers check its scans and accept its entry in `recovery show`.";

/// Arguments of `portcullis scanner`.
#[derive(Debug, Clone, clap::Args)]
pub struct ScannerArgs {
    #[command(subcommand)]
    command: ScannerCommand,
}

#[derive(Debug, Clone, Subcommand)]
enum ScannerCommand {
    /// Register a scanner, or change it. Options that are not given keep their values.
    #[command(after_help = "\
Example:
  portcullis scanner add north --terminal T1 --lane 3 --kind radiography --quiet 12h")]
    Add {
        /// Name of the scanner.
        name: String,
        /// Terminal or site where the scanner is installed.
        #[arg(long)]
        terminal: String,
        /// Lane of the scanner, such as 3; created as a scheduled lane if it does not exist. By default a new scanner
        /// gets its own unscheduled lane.
        #[arg(long)]
        lane: Option<LaneId>,
        /// Kind of scanner. Repeat for a scanner that delivers several kinds of data. By default this is inferred from
        /// its scans.
        #[arg(long, value_delimiter = ',', ignore_case = true)]
        kind: Vec<ScannerKind>,
        /// Delay between the lane's other devices and this scanner recording the same truck, such as 20s, or -45s if
        /// the scanner is earlier; 0 for a new scanner.
        #[arg(long, value_name = "TIME", allow_hyphen_values = true, value_parser = parse_offset)]
        offset: Option<i64>,
        /// Matching window: a record without a container number may belong to any container that passed the lane within
        /// this time before or after it; 30s for a new scanner.
        #[arg(long, value_name = "TIME", value_parser = parse_duration)]
        window: Option<Duration>,
        /// Public key of the scanner's gateway, from `scanner key`. Once set, only records signed with this key are
        /// accepted.
        #[arg(long, value_name = "HEX", value_parser = parse_key)]
        key: Option<[u8; 32]>,
        /// Remove the gateway's key, and accept unsigned records.
        #[arg(long, conflicts_with = "key")]
        no_key: bool,
        /// Raise an alarm after this long without a scan, such as 90m or 3d, or `never`; 4h for a new scanner.
        #[arg(long, value_name = "TIME", value_parser = parse_idle_alarm_ms)]
        quiet: Option<u64>,
        #[command(flatten)]
        options: RequestOptions,
    },
    /// List the scanners and what they have delivered.
    #[command(visible_alias = "status")]
    Ls,
    /// Remove a scanner; keep its scans.
    Remove {
        /// Name of the scanner.
        name: String,
        #[command(flatten)]
        options: RequestOptions,
    },
    #[command(flatten)]
    Gateway(GatewayCommand),
    /// Show a case's scans with their plates and files, and the containers that an unidentified scan may show.
    Show {
        /// Inspection number or container ID.
        inspection: String,
        /// Also write the original files into this directory.
        #[arg(long, value_name = "DIR")]
        to: Option<PathBuf>,
    },
    /// List the scans and passes whose images or other readings are lost.
    #[command(after_help = "Example:\n  portcullis scanner lost")]
    Lost,
    /// Assign a scan to the container that it really shows.
    #[command(after_help = "\
Example:
  portcullis scanner identify insp-412 MSKU1234565")]
    Identify {
        /// The inspection that has the scan, by number or container ID.
        inspection: String,
        /// ID of the correct container.
        container: String,
        /// Scan number, starting at 1 as in `scanner show`. Optional for a single scan or misread pass.
        #[arg(long, value_name = "N")]
        scan: Option<usize>,
        #[command(flatten)]
        options: RequestOptions,
    },
}

/// The values of `--kind`.
#[derive(Debug, Clone, Copy, clap::ValueEnum)]
enum ScannerKind {
    /// An X-ray scanner.
    Radiography,
    /// A radiation portal.
    Radiation,
    /// A weighbridge.
    Weighbridge,
    /// A camera that reads container numbers.
    Ocr,
}

impl ScannerKind {
    fn modality(self) -> v1::Modality {
        match self {
            Self::Radiography => v1::Modality::Radiography,
            Self::Radiation => v1::Modality::Radiation,
            Self::Weighbridge => v1::Modality::Weighbridge,
            Self::Ocr => v1::Modality::Ocr,
        }
    }
}

fn parse_key(text: &str) -> Result<[u8; 32], &'static str> {
    let mut key = [0; 32];
    let decoded = hex::decode_to_slice(text.trim(), &mut key);
    decoded
        .map(|()| key)
        .map_err(|_| "expected the 64 hex digits that `scanner key` prints")
}

fn parse_offset(text: &str) -> Result<i64, &'static str> {
    let (sign, magnitude) = match text.strip_prefix('-') {
        Some(magnitude) => (-1, magnitude),
        None => (1, text.strip_prefix('+').unwrap_or(text)),
    };
    let ms = if matches!(magnitude, "0" | "0s") {
        Some(0)
    } else {
        parse_offset_ms(magnitude)
    };
    ms.map(|ms| sign * ms as i64)
        .ok_or("expected a time such as 20s, -45s, 2m or 0")
}

fn parse_idle_alarm_ms(text: &str) -> Result<u64, &'static str> {
    let never = text.eq_ignore_ascii_case("never").then_some(0);
    never
        .or_else(|| parse_offset_ms(text))
        .ok_or("expected a time such as 90m, 4h or 3d, or never")
}

pub(crate) async fn run(global: &GlobalOptions, output: &mut Output, args: &ScannerArgs) -> Result<Exit, Failure> {
    match args.command.clone() {
        ScannerCommand::Gateway(command) => gateway::run(global, output, &command).await,
        ScannerCommand::Add {
            name,
            terminal,
            lane,
            kind,
            offset,
            window,
            key,
            no_key,
            quiet,
            options,
        } => {
            let (cluster, context) = (global.cluster()?, request::build_context(&options, None)?);
            let mut message = format!("Registered {name} at {terminal}");
            let existing = fetch_definition(&cluster, &name).await?;
            let quiet_ms = quiet.or(existing.as_ref().map(|existing| existing.quiet_ms));
            let existing_key = existing.filter(|_| !no_key).map(|existing| existing.public_key);
            let request = v1::DefineScannerRequest {
                context: request::to_proto_context(&context),
                definition: Some(v1::ScannerDefinition {
                    name: name.clone(),
                    terminal,
                    public_key: key.map(|key| key.to_vec().into()).or(existing_key).unwrap_or_default(),
                    quiet_ms: quiet_ms.unwrap_or(DEFAULT_IDLE_ALARM_MS),
                    lane: lane.map(|lane| lane.0),
                    sensors: kind.iter().map(|kind| kind.modality().into()).collect(),
                    offset_ms: offset,
                    window_ms: window.map(|window| window.as_millis() as u64),
                }),
            };
            let applied = cluster.call(&request).await?.applied;
            // The write has succeeded, so ignore a failure to read the lane back.
            let lane = fetch_definition(&cluster, &name)
                .await
                .ok()
                .flatten()
                .and_then(|scanner| scanner.lane);
            if let Some(lane) = lane {
                message += &format!(" on {}", LaneId(lane));
            }
            request::print_receipt(
                output,
                applied,
                &context,
                json!({ "scanner": name, "lane": lane }),
                &message,
            )
        }
        ScannerCommand::Remove { name, options } => {
            let context = request::build_context(&options, None)?;
            let request = v1::RemoveScannerRequest {
                context: request::to_proto_context(&context),
                name: name.clone(),
            };
            let applied = global.cluster()?.call(&request).await?.applied;
            request::print_receipt(
                output,
                applied,
                &context,
                json!({ "scanner": name }),
                &format!("Removed {name}"),
            )
        }
        ScannerCommand::Ls => {
            let consistency = v1::Consistency::Quorum.into();
            let listed = global.cluster()?.call(&v1::ListScannersRequest { consistency }).await?;
            output.print_document(
                || to_json("ListScannersResponse", &listed),
                |layout| render_scanners(&listed, layout),
            )?;
            Ok(Exit::Ok)
        }
        ScannerCommand::Lost => Box::pin(crate::cli::operators::import::lost::list(&global.cluster()?, output)).await,
        ScannerCommand::Show { inspection, to } => show(&global.cluster()?, output, &inspection, to).await,
        ScannerCommand::Identify {
            inspection,
            container,
            scan,
            options,
        } => {
            let (cluster, context) = (global.cluster()?, request::build_context(&options, None)?);
            let case = fetch_full_inspection(&cluster, &inspection).await?;
            let chosen = match scan {
                Some(number) => case.scans.get(number.wrapping_sub(1)).map(|scan| scan.id.clone()),
                None => Some(Default::default()),
            };
            let invalid_choice = || {
                Failure::usage(
                    "--scan",
                    format!("insp-{} has {} scans; choose one", case.number, case.scans.len()),
                )
            };
            let request = v1::IdentifyScanRequest {
                context: request::to_proto_context(&context),
                inspection: case.number,
                scan: chosen.ok_or_else(invalid_choice)?,
                equipment_id: inspection::parse_equipment_id(&container)?.to_string(),
            };
            let response = cluster.call(&request).await?;
            let message = format!(
                "The scan is now recorded with {} (insp-{}).",
                request.equipment_id, response.inspection
            );
            output.print_document(|| to_json("IdentifyScanResponse", &response), |_| message)?;
            Ok(Exit::Ok)
        }
    }
}

/// Fetches a scanner's definition. Returns `None` if the scanner is not registered.
async fn fetch_definition(cluster: &Cluster, name: &str) -> Result<Option<v1::ScannerDefinition>, Failure> {
    let consistency = v1::Consistency::Quorum.into();
    let registered = cluster.call(&v1::ListScannersRequest { consistency }).await?.scanners;
    let mut definitions = registered.into_iter().filter_map(|scanner| scanner.definition);
    Ok(definitions.find(|candidate| candidate.name == name))
}

/// Returns a short label for a scanner's fault, or `None` if no fault is known.
pub(crate) fn fault_label(state: v1::ScannerState) -> Option<&'static str> {
    match state {
        v1::ScannerState::Unspecified | v1::ScannerState::Ok | v1::ScannerState::Closed => None,
        v1::ScannerState::GatewaySilent => Some("no gateway"),
        v1::ScannerState::FolderUnreadable => Some("no folder"),
        v1::ScannerState::Quiet => Some("quiet"),
        v1::ScannerState::Faulty => Some("faulty"),
    }
}

/// Returns whether a device is due, optional or waived.
pub(crate) fn duty_label(duty: &v1::DeviceDuty, layout: Layout) -> String {
    match duty.waived_until_ms {
        Some(until) => format!("waived until {}", layout.format_time(until)),
        None if duty.optional && duty.required_by_policy => "optional, but required by the policy".to_owned(),
        None if duty.optional => "optional".to_owned(),
        None => "due".to_owned(),
    }
}

async fn fetch_full_inspection(cluster: &Cluster, text: &str) -> Result<v1::Inspection, Failure> {
    let request = v1::GetInspectionRequest {
        view: v1::InspectionView::Full.into(),
        ..inspection::latest_inspection_request(inspection::parse_target(text, false)?)
    };
    Ok(cluster.call(&request).await?.inspection.unwrap_or_default())
}

fn render_scanners(response: &v1::ListScannersResponse, layout: Layout) -> String {
    if response.scanners.is_empty() && !layout.is_csv() {
        return "No scanner is registered; see `portcullis scanner add`.".to_owned();
    }
    let row = |scanner: &v1::list_scanners_response::Scanner| {
        let definition = scanner.definition.clone().unwrap_or_default();
        let state = match scanner.state() {
            v1::ScannerState::Closed => "closed",
            v1::ScannerState::Unspecified if scanner.quiet => "quiet",
            state => fault_label(state).unwrap_or("ok"),
        };
        let sensors = Vec::from_iter(scanner.sensors.iter().map(|sensor| words::modality(*sensor)));
        vec![
            definition.name,
            definition.terminal,
            state.to_owned(),
            or_dash(scanner.last_scan_at_ms.map(|at| layout.format_time(at))),
            scanner.scans_last_day.to_string(),
            or_dash((definition.quiet_ms > 0).then(|| format_duration(definition.quiet_ms))),
            if definition.public_key.is_empty() { "no" } else { "yes" }.to_owned(),
            or_dash(definition.lane.map(|lane| LaneId(lane).to_string())),
            or_dash((!sensors.is_empty()).then(|| sensors.join(", "))),
            or_dash(scanner.duty.as_ref().map(|duty| duty_label(duty, layout))),
        ]
    };
    let columns = [
        Column::key("SCANNER"),
        Column::main("TERMINAL"),
        Column::key("STATE"),
        Column::main("LAST SCAN"),
        Column::main("LAST DAY").numeric(),
        Column::extra("QUIET AFTER"),
        Column::extra("SIGNED"),
        Column::main("LANE"),
        Column::extra("KIND"),
        Column::main("DUTY"),
    ];
    let table = layout.table(&columns, response.scanners.iter().map(row).collect());
    let mut states = response.scanners.iter().map(|scanner| scanner.state());
    match !layout.is_csv() && states.any(|state| state == v1::ScannerState::FolderUnreadable) {
        true => format!("{}\n\n{NO_FOLDER_ADVICE}", table.trim_end()),
        false => table,
    }
}

async fn show(cluster: &Cluster, output: &mut Output, inspection: &str, to: Option<PathBuf>) -> Result<Exit, Failure> {
    let case = fetch_full_inspection(cluster, inspection).await?;
    let (inspection, consistency) = (case.number, v1::Consistency::Quorum.into());
    let response = cluster
        .call(&v1::GetScanRecordsRequest {
            inspection,
            consistency,
        })
        .await?;
    let mut exit = Exit::Ok;
    if let Some(directory) = &to {
        let created = std::fs::create_dir_all(directory);
        created.map_err(|error| files::failure(directory, format!("cannot create the directory: {error}")))?;
        for (number, (scan, record)) in (1..).zip(case.scans.iter().zip(&response.records)) {
            for (file, entry) in (0..).zip(&record.files).filter(|(_, entry)| entry.stored) {
                let pass = scan.pass;
                let content = match cluster
                    .call(&v1::GetScanFileRequest {
                        inspection,
                        pass,
                        file,
                        decode: false,
                    })
                    .await
                {
                    Err(failure) if failure.exit == Exit::NotFound => {
                        print_stderr(format!(
                            "File {} of scan {number} is not written: {}",
                            file + 1,
                            failure.what
                        ));
                        exit = failure.exit;
                        continue;
                    }
                    response => response?.content,
                };
                let name = entry
                    .name
                    .replace(|c: char| !c.is_ascii_alphanumeric() && !".-_".contains(c), "_");
                let name = &name[name.len().saturating_sub(200)..];
                files::write(&directory.join(format!("{number}-{}-{name}", file + 1)), content)?;
            }
        }
    }
    let json = || {
        let mut json = to_json("GetScanRecordsResponse", &response);
        json["scans"] = case.scans.iter().map(|scan| to_json("Scan", scan)).collect();
        json
    };
    output.print_document(json, |layout| {
        let describe_candidate = |entry: &v1::get_scan_records_response::Candidate| {
            let reason = match entry.differences {
                _ if entry.nearby => "passed the lane at that time, and is stopped".to_owned(),
                Some(0) => "is mentioned in the record or its path".to_owned(),
                Some(count) => format!("differs in {count} of its characters"),
                None => "waits for a scan".to_owned(),
            };
            format!("{} (insp-{}) {reason}", entry.equipment_id, entry.inspection)
        };
        let mut text = format!(
            "{} (insp-{inspection}){}\n",
            case.equipment_id,
            if case.scans.is_empty() {
                " has no scanner record."
            } else {
                ""
            }
        );
        text += &layout.section("Scans", |layout| {
            case_file::scans::render(&case, &response.records, layout)
        });
        text + &layout.section("Possible containers", |layout| {
            layout.bullets(&Vec::from_iter(response.candidates.iter().map(describe_candidate)))
        })
    })?;
    Ok(exit)
}
