//! `portcullis drill site-loss`.

use std::path::PathBuf;
use std::time::Duration;

use portcullis_client::signal::shutdown_signal;
use portcullis_local::link::parse_bandwidth;
use serde_json::json;

use crate::drill::site_loss::{self, Images, Options, RECOVERY_POINT_MAX_MS, RECOVERY_TIME_MAX_MS, Report};
use crate::duration::format_duration;
use crate::failure::{Exit, Failure};
use crate::layout::Layout;
use crate::output::{Output, print_stderr};

/// `portcullis drill site-loss`.
#[derive(Debug, Clone, clap::Args)]
pub struct SiteLossArgs {
    /// Delay of the link to the standby in each direction, in milliseconds, up to 100.
    #[arg(long, value_name = "MS", default_value_t = 20, value_parser = clap::value_parser!(u64).range(0..=100))]
    delay_ms: u64,
    /// Bandwidth of the link in each direction, in Mbit/s; unlimited by default.
    #[arg(long, value_name = "MBIT", value_parser = parse_bandwidth)]
    bandwidth: Option<f64>,
    /// Containers to announce before the site is lost, 20 to 10000, at up to 50 a second.
    #[arg(long, value_name = "N", default_value_t = 200, value_parser = clap::value_parser!(u32).range(20..=10_000))]
    containers: u32,
    /// Add a scanner gateway and two analysts, with eight of this directory's X-ray images (JPEG, PNG or TIFF).
    #[arg(long, value_name = "DIR")]
    scans: Option<PathBuf>,
    /// Simulate the loss of a single machine and restore its backup, instead of promoting a standby.
    #[arg(long, conflicts_with_all = ["delay_ms", "bandwidth"])]
    single_machine: bool,
}

pub(super) async fn run(output: &mut Output, args: &SiteLossArgs) -> Result<Exit, Failure> {
    let images = args.scans.as_deref().map(Images::read).transpose();
    let images = images.map_err(|error| Failure::usage("--scans", format!("{error:#}")))?;
    let dir = tempfile::Builder::new().prefix("portcullis-site-loss-").tempdir();
    let dir = dir.map_err(|error| Failure::new(Exit::Error, error.to_string()).with_field("TMPDIR"))?;
    let options = Options {
        delay: Duration::from_millis(if args.single_machine { 0 } else { args.delay_ms }),
        bandwidth: args.bandwidth,
        containers: args.containers as usize,
        single_machine: args.single_machine,
    };
    let result = tokio::select! {
        result = Box::pin(site_loss::run(dir.path(), options, images)) => result,
        () = shutdown_signal() => return Err(Failure::new(Exit::DrillAborted, "The drill was interrupted")),
    };
    let passed = result.as_ref().is_ok_and(Report::passed);
    if !passed {
        print_stderr(format!("The logs and data are kept in {}", dir.keep().display()));
    }
    let report = result.map_err(|error| Failure::new(Exit::DrillFailed, format!("{error:#}")))?;
    let verdict = if passed { "passed" } else { "failed" };
    let mut document = json!(report);
    document["verdict"] = json!(verdict);
    output.print_document(|| document, |layout| render(&report, verdict, layout))?;
    Ok(super::exit_for_verdict(verdict))
}

fn render(report: &Report, verdict: &str, layout: Layout) -> String {
    let with_limit = |ms, limit| format!("{} (limit {})", format_duration(ms), format_duration(limit));
    let wrong_releases = match report.released_wrongly.is_empty() {
        true => "none".to_owned(),
        false => report.released_wrongly.join(", "),
    };
    let mut fields = vec![
        ("verdict", verdict.to_owned()),
        (
            "recovery point",
            with_limit(report.recovery_point_ms, RECOVERY_POINT_MAX_MS),
        ),
        (
            "recovery time",
            with_limit(report.recovery_time_ms, RECOVERY_TIME_MAX_MS),
        ),
        (
            "writes lost",
            format!(
                "{} of {} before the cut-off, and {} after",
                report.writes_lost, report.writes, report.writes_after_link_failure
            ),
        ),
        (
            "holds lost",
            format!(
                "{} reported by the gateway, {} by an officer",
                report.holds_reported_by_gateway, report.holds_reported_by_officer
            ),
        ),
        (
            "containers",
            format!(
                "{} stopped, {} released",
                report.containers_stopped, report.containers_released
            ),
        ),
        ("wrong releases", wrong_releases),
    ];
    if let Some(scans) = &report.scans {
        let (stopped, released) = (scans.stopped.len(), scans.released.len());
        let (identical, lost) = (scans.images_identical.len(), scans.images_listed_as_lost.len());
        fields.push(("scanned", format!("{stopped} stopped, {released} released")));
        fields.push((
            "images",
            format!("{identical} identical, {lost} destroyed and listed as lost"),
        ));
    }
    layout.key_values(&fields)
}
