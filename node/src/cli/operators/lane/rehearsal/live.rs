//! Tries changes on the live port, and saves that port as a file.

use std::path::Path;

use portcullis_client::nodes::TimeoutSplit;
use portcullis_domain::id::Timestamp;
use portcullis_ledger::OUTLOOK_MS;
use portcullis_proto::v1;
use portcullis_proto::v1::tried_change::Kind;
use portcullis_wire::what_if::decode_figures;
use serde_json::json;

use super::changes::Changes;
use super::{Comparison, DEFINITIONS, Played};
use crate::cli::files;
use crate::cli::operators::lane::port_time::{PortZone, format_minutes};
use crate::client::Cluster;
use crate::failure::{Exit, Failure};
use crate::output::Output;

const RUNS: u64 = 3;
const ASSUMPTIONS: [&str; 2] = [
    "A figure is for the lanes' mean rates. Brackets add a faster and a slower run: by 10 %, or 25 % if a rate is not \
     measured yet.",
    "Only announced cargo counts. No further lane breaks down, and nothing is scanned twice.",
];

pub(super) async fn compare(cluster: &Cluster, changes: &Changes, terminal: String) -> Result<Comparison, Failure> {
    let status = cluster.status().await?;
    let zone = PortZone::named(&status.time_zone)?;
    let request = v1::GetWhatIfRequest {
        terminal,
        changes: changes.encode(&zone, status.port_time_ms)?,
        ..Default::default()
    };
    let response = cluster.call_with_split(&request, TimeoutSplit::Whole).await?;
    let now = Timestamp(response.now_ms);
    let (mut played, mut assumptions) = (Vec::new(), Vec::new());
    for terminal in &response.terminals {
        let columns = [
            ("as it is", false, &terminal.unchanged),
            ("changed", true, &terminal.changed),
        ];
        for (name, is_changed, figures) in columns {
            played.extend(figures.as_ref().map(|figures| Played {
                name: name.to_owned(),
                file: None,
                is_changed,
                terminal: terminal.terminal.clone(),
                zone: zone.clone(),
                period: now..now.plus_millis(OUTLOOK_MS),
                rehearsal: decode_figures(figures),
            }));
        }
        assumptions.push(format!(
            "{}: 24 hours from {}, with a service standard of {}. Of {} announced containers that are not ready yet, \
             {} need a lane as it is.",
            terminal.terminal,
            zone.long(now.0),
            format_minutes(terminal.service_standard_ms),
            terminal.announced,
            terminal.selected
        ));
    }
    assumptions.extend(changes.describe());
    assumptions.extend(ASSUMPTIONS.into_iter().chain(DEFINITIONS).map(str::to_owned));
    let is_real = |change: &&v1::TriedChange| {
        let figures = response.terminals.iter().flat_map(|terminal| &terminal.unchanged);
        figures.flat_map(|all| &all.lanes).any(|lane| lane.lane == change.lane)
    };
    let real_changes = request.changes.iter().filter(is_real);
    Ok(Comparison {
        played,
        step_ms: response.step_ms,
        runs: RUNS,
        seed: None,
        assumptions,
        commands: Vec::from_iter(real_changes.filter_map(|change| command(change, &zone, now.0))),
    })
}

/// Returns the command that makes a tried change, if there is one.
fn command(change: &v1::TriedChange, zone: &PortZone, now_ms: u64) -> Option<String> {
    match change.kind.as_ref()? {
        Kind::Period(period) => Some(zone.period_command(change.lane, period, now_ms)),
        Kind::Hours(hours) => Some(format!("portcullis lane hours {} \"{hours}\"", change.lane)),
        Kind::AddLane(_) | Kind::ScannedPercent(_) => None,
    }
}

/// Writes `file`, and its spreadsheet of arrivals beside it. Replaces neither, because they may have been edited.
pub(super) async fn save(
    cluster: &Cluster,
    output: &mut Output,
    terminal: String,
    file: &Path,
) -> Result<Exit, Failure> {
    let arrivals_file = format!("{}-arrivals.csv", file.file_stem().unwrap_or_default().display());
    let sheet = file.with_file_name(&arrivals_file);
    if let Some(taken) = [file, &sheet].into_iter().find(|path| path.exists()) {
        return Err(files::failure(taken, "the file already exists").with_hint("remove it, or give --to another name"));
    }
    let request = v1::GetPortFileRequest {
        terminal,
        arrivals_file,
        ..Default::default()
    };
    let saved = cluster.call_with_split(&request, TimeoutSplit::Whole).await?;
    files::write(&sheet, &saved.arrivals_csv)?;
    files::write(file, &saved.port_toml)?;
    let (containers, file, sheet) = (
        saved.arrivals_csv.lines().skip(1).count(),
        file.display(),
        sheet.display(),
    );
    let message = format!(
        "Saved the lanes in {file}, and {containers} waiting or announced containers in {sheet}. They cover 24 hours, \
         so add [[vessels]] or [[trucks]] for a week."
    );
    output.print_document(
        || json!({ "file": file.to_string(), "arrivals_file": sheet.to_string(), "containers": containers }),
        |layout| layout.paragraph(&message),
    )?;
    Ok(Exit::Ok)
}
