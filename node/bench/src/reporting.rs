//! `bench report`: measures the time and memory needed for reports, on one node with a simulated month of history.

use std::process::ExitCode;
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context, ensure};
use portcullis_command::failure::Exit;
use portcullis_command::global::{GlobalOptions, print_document};
use portcullis_command::layout::Column;
use portcullis_consensus::{HistoryWriter, Settings};
use portcullis_domain::id::Timestamp;
use portcullis_proto::v1 as pb;
use portcullis_proto::v1::report_cell::Content;
use portcullis_proto::v1::report_service_client::ReportServiceClient;
use portcullis_reports::period::{DAY_MS, Date, Period};
use portcullis_reports::simulation::{Scenario, write_log};
use portcullis_server::clock::unix_ms;
use serde_json::json;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::TcpStream;
use tokio::time::{Instant, sleep};
use tonic::Code;
use tonic::transport::Channel;

use super::grpc::connect;
use super::harness::{Harness, Interrupt};
use super::single_node::{MemoryGrowth, SingleNode};
use crate::args::ReportBenchArgs;

/// Number of timed runs per report.
const REPEATS: usize = 3;

struct Measured {
    /// The name of each report and its run times in seconds, in ascending order.
    rows: Vec<(&'static str, [f64; REPEATS])>,
    /// Peak resident memory during the reports, minus the idle baseline.
    memory_mb: f64,
    /// Time from node startup to the first report.
    index_s: f64,
    /// The number of containers according to the KPI report.
    counted: u64,
}

pub(super) async fn run(global: &GlobalOptions, args: &ReportBenchArgs) -> anyhow::Result<ExitCode> {
    ensure!(
        !global.endpoints_given,
        "bench report starts its own node: leave out --endpoint"
    );
    let measured = Harness::run(args.dir.as_deref(), async |harness| measure(harness, args).await);
    let Some(Measured {
        rows,
        memory_mb,
        index_s,
        counted,
    }) = measured.await?
    else {
        return Ok(Exit::Interrupted.into());
    };
    let each = rows.iter().map(
        |(name, seconds)| json!({ "report": name, "median_s": seconds[REPEATS / 2], "max_s": seconds[REPEATS - 1] }),
    );
    let each = Vec::from_iter(each);
    let document = json!({
        "inspections": args.inspections, "counted": counted, "rows": each, "memory_mb": memory_mb, "index_s": index_s,
    });
    print_document(
        global,
        || document,
        |layout| {
            let columns = [
                Column::key("REPORT"),
                Column::main("MEDIAN S").number(),
                Column::main("MAX S").number(),
            ];
            let row = |(name, seconds): &(&str, [f64; REPEATS])| {
                vec![
                    (*name).to_owned(),
                    format!("{:.2}", seconds[REPEATS / 2]),
                    format!("{:.2}", seconds[REPEATS - 1]),
                ]
            };
            let summary = format!(
                "{counted} inspections. The reports took {memory_mb} MB more memory, and the indexes {index_s} s to build."
            );
            format!(
                "{}\n\n{}",
                layout.table(&columns, rows.iter().map(row).collect()),
                layout.paragraph(&summary)
            )
        },
    )?;
    if counted == args.inspections {
        return Ok(Exit::Ok.into());
    }
    eprintln!(
        "portcullis: the KPI report counts {counted} of {} inspections",
        args.inspections
    );
    Ok(Exit::VerificationFailed.into())
}

/// Writes the scenario as the history of node 1, and returns its number of entries.
fn write(node: &SingleNode, scenario: Scenario, interrupt: &Interrupt) -> anyhow::Result<u64> {
    let clock = Arc::new(|| Some(Timestamp(unix_ms())));
    let mut writer = HistoryWriter::create(&Settings::new(&node.data, node.cluster, 1, clock))?;
    let history = write_log(scenario, node.cluster, &mut |leaf| {
        interrupt.check()?;
        Ok(writer.push(leaf.into())?)
    })?;
    let entries = writer.size();
    writer.finish(&history.ledger, node.members())?;
    Ok(entries)
}

async fn measure(harness: &mut Harness, args: &ReportBenchArgs) -> anyhow::Result<Measured> {
    harness.start_progress(3);
    harness.set_message(&format!("simulating a month of {} inspections", args.inspections));
    // The last calendar month whose containers have all left.
    let month = Date::of(Timestamp(unix_ms() - 2 * DAY_MS)).month_number();
    let [from, end] = [month - 1, month].map(|month| Date::of_month_number(month).start());
    let period = Period { from, until: end };
    let scenario = Scenario {
        period,
        containers: args.inspections,
        ..Scenario::month(7)
    };
    // Start the port's clock at the end of the month, so that the Today page has a busy week to show.
    let clock = vec![
        format!("clock.origin_ms={}", scenario.end().0),
        format!("clock.epoch_ms={}", unix_ms()),
    ];
    let (node, within) = (
        SingleNode::configure(harness, clock)?,
        Duration::from_secs(args.within_s),
    );
    let target = node.clone();
    let entries = harness
        .blocking(move |interrupt| write(&target, scenario, interrupt))
        .await?;
    harness.step();

    harness.set_message("building indexes");
    let request = |kind: pb::ReportKind| pb::GetReportRequest {
        kind: kind.into(),
        since_ms: Some(from.0),
        until_ms: Some(end.0),
        ..Default::default()
    };
    let begun = Instant::now();
    node.start(harness, entries, within).await?;
    let kpi = report(&connect(&node.address)?, &request(pb::ReportKind::Kpi), within).await?;
    let index_s = begun.elapsed().as_secs_f64().round();
    let counts = kpi
        .sections
        .iter()
        .filter(|section| section.id == "counts")
        .flat_map(|section| &section.rows);
    let mut containers = counts.filter(|row| row.id == "containers").flat_map(|row| &row.cells);
    let Some(&Content::Count(counted)) = containers.next().and_then(|cell| cell.content.as_ref()) else {
        anyhow::bail!("the KPI report has no count of containers");
    };
    harness.step();

    // Restart the node, so that memory left over from indexing does not affect the measurement.
    harness.set_message("reporting");
    let memory = MemoryGrowth::from_now(node.start(harness, entries, within).await?)?;
    let (channel, mut rows) = (connect(&node.address)?, Vec::new());
    let by_sensor = pb::GetReportRequest {
        compare_sensors: vec!["quantum".to_owned()],
        ..request(pb::ReportKind::Kpi)
    };
    for (name, request) in [
        ("kpi", request(pb::ReportKind::Kpi)),
        ("kpi by sensor", by_sensor),
        ("fairness", request(pb::ReportKind::Fairness)),
        ("transparency", request(pb::ReportKind::Transparency)),
        ("compliance", request(pb::ReportKind::Compliance)),
        ("forecast", request(pb::ReportKind::Forecast)),
    ] {
        let seconds = timed(async || report(&channel, &request, within).await.map(drop));
        rows.push((name, seconds.await?));
    }
    rows.push(("page Today", timed(async || today(&node.address).await).await?));
    let memory_mb = memory.mb()?;
    harness.step();
    Ok(Measured {
        rows,
        memory_mb,
        index_s,
        counted,
    })
}

/// Runs `work` repeatedly and returns the run times in seconds, in ascending order.
async fn timed(work: impl AsyncFn() -> anyhow::Result<()>) -> anyhow::Result<[f64; REPEATS]> {
    let mut seconds = [0.0; REPEATS];
    for time in &mut seconds {
        let begun = Instant::now();
        work().await?;
        *time = begun.elapsed().as_millis() as f64 / 1000.0;
    }
    seconds.sort_unstable_by(f64::total_cmp);
    Ok(seconds)
}

/// Loads the console's Today page and checks that it shows trends.
async fn today(address: &str) -> anyhow::Result<()> {
    let (mut stream, mut page) = (TcpStream::connect(address).await?, String::new());
    let request = format!("GET /today HTTP/1.1\r\nHost: {address}\r\nConnection: close\r\n\r\n");
    stream.write_all(request.as_bytes()).await?;
    stream.read_to_string(&mut page).await?;
    let status = page.lines().next().unwrap_or_default();
    ensure!(
        page.contains("class=\"trend\""),
        "the Today page has no trends: {status}"
    );
    Ok(())
}

/// Fetches a report, retrying while the index is not ready.
async fn report(channel: &Channel, request: &pb::GetReportRequest, within: Duration) -> anyhow::Result<pb::Report> {
    let begun = Instant::now();
    loop {
        match ReportServiceClient::new(channel.clone())
            .get_report(request.clone())
            .await
        {
            Err(status) if status.code() == Code::Unavailable && begun.elapsed() < within => {
                sleep(Duration::from_millis(10)).await
            }
            response => {
                return Ok(response
                    .context("a report failed")?
                    .into_inner()
                    .report
                    .unwrap_or_default());
            }
        }
    }
}
