//! `bench search`: measures search latency on one node with a long history, and the cost of an index rebuild in time,
//! memory and write latency.

use std::path::Path;
use std::process::ExitCode;
use std::time::Duration;

use anyhow::{Context, ensure};
use portcullis_command::failure::Exit;
use portcullis_command::global::{GlobalOptions, print_document};
use portcullis_command::layout::{Column, Layout};
use portcullis_domain::id::Digest;
use portcullis_domain::manifest::{GoodsItem, TEXT_MAX};
use portcullis_domain::text_file;
use portcullis_proto::v1 as pb;
use portcullis_proto::v1::inspection_service_client::InspectionServiceClient;
use portcullis_proto::v1::search_service_client::SearchServiceClient;
use prost::Message as _;
use serde_json::json;
use tokio::time::{Instant, sleep};
use tonic::Code;
use tonic::transport::Channel;

use super::body::{IdNamespace, RequestTemplate};
use super::grpc::connect;
use super::harness::Harness;
use super::history::Cargo;
use super::restart::{dir_size, write_history};
use super::single_node::{MemoryGrowth, SingleNode};
use crate::args::SearchBenchArgs;

/// Number of timed runs per search.
const REPEATS: usize = 9;
/// Gives about ten times the write rate of the busiest port.
const WRITE_INTERVAL: Duration = Duration::from_millis(10);
/// Number of writes timed before the rebuild.
const BASELINE_WRITES: usize = 300;
/// Countries of origin, most common first.
const ORIGINS: [&str; 8] = ["CN", "US", "VN", "IN", "TR", "BR", "KR", "EC"];
/// Used unless `--goods` is given.
const DEFAULT_GOODS: [(&str, &str); 4] = [
    ("401110", "New tyres of rubber"),
    ("090111", "Coffee, not roasted"),
    ("847130", "Portable computers and parts"),
    ("940360", "Other furniture of wood"),
];

/// HS codes with descriptions.
type Catalogue = Vec<(String, String)>;

/// The latencies of one kind of request.
struct Row {
    name: &'static str,
    /// The number of results on the first page, or `None` for writes.
    results: Option<usize>,
    /// Ascending, never empty.
    latencies: Vec<Duration>,
}

impl Row {
    fn new(name: &'static str, results: Option<usize>, mut latencies: Vec<Duration>) -> Self {
        latencies.sort_unstable();
        Self {
            name,
            results,
            latencies,
        }
    }

    fn percentile_ms(&self, percentile: usize) -> f64 {
        let index = (self.latencies.len() * percentile / 100).min(self.latencies.len() - 1);
        (self.latencies[index].as_secs_f64() * 1e4).round() / 10.0
    }
}

struct Measurement {
    rows: Vec<Row>,
    rebuild_s: f64,
    /// Peak resident memory during the searches, minus the idle baseline.
    search_memory_mb: f64,
    /// Peak memory growth during the rebuild, including the concurrent writes.
    rebuild_memory_mb: f64,
    index_mb: u64,
    /// Whether the rebuilt index returned the same results.
    same_results: bool,
}

pub(super) async fn run(global: &GlobalOptions, args: &SearchBenchArgs) -> anyhow::Result<ExitCode> {
    ensure!(
        !global.endpoints_given,
        "bench search starts its own node: leave out --endpoint"
    );
    let catalogue = match &args.goods {
        Some(path) => read_catalogue(path).with_context(|| format!("--goods {}", path.display()))?,
        None => DEFAULT_GOODS
            .map(|(code, text)| (code.to_owned(), text.to_owned()))
            .to_vec(),
    };
    let measured = Harness::run(args.dir.as_deref(), async |harness| {
        measure(harness, args, catalogue).await
    });
    let Some(measured) = measured.await? else {
        return Ok(Exit::Interrupted.into());
    };
    let rows = measured.rows.iter().map(|row| {
        json!({ "request": row.name, "results": row.results, "p50_ms": row.percentile_ms(50), "p99_ms": row.percentile_ms(99), "max_ms": row.percentile_ms(100) })
    });
    let document = json!({
        "closed": args.closed, "rows": rows.collect::<Vec<_>>(), "rebuild_s": measured.rebuild_s,
        "search_memory_mb": measured.search_memory_mb, "rebuild_memory_mb": measured.rebuild_memory_mb,
        "index_mb": measured.index_mb, "same_results": measured.same_results,
    });
    print_document(global, || document, |layout| render_text(&measured, layout))?;
    if measured.same_results {
        return Ok(Exit::Ok.into());
    }
    eprintln!("portcullis: the rebuilt index returns different results");
    Ok(Exit::VerificationFailed.into())
}

async fn measure(harness: &mut Harness, args: &SearchBenchArgs, catalogue: Catalogue) -> anyhow::Result<Measurement> {
    harness.start_progress(4);
    harness.set_message(&format!("writing a history of {} closed inspections", args.closed));
    let (closed_inspections, index_timeout) = (args.closed, Duration::from_secs(args.within_s));
    let node = SingleNode::configure(harness, Vec::new())?;
    let (cluster, data_dirs, members) = (node.cluster, [(1, node.data_dir.clone())], node.members());
    let cargo = move |number| Some(generate_cargo(&catalogue, number));
    let written = harness.run_blocking(move |interrupt| {
        write_history(cluster, &data_dirs, &members, closed_inspections, cargo, interrupt)
    });
    let entries = written.await?;
    harness.advance_progress();

    harness.set_message("building indexes");
    node.start(harness, entries, index_timeout).await?;
    let newest = search(
        &connect(&node.address)?,
        &pb::SearchInspectionsRequest::default(),
        index_timeout,
    )
    .await?;
    let searches = build_searches(newest.first().context("the history is empty")?)?;
    harness.advance_progress();

    // Restart the node, so that memory left over from indexing does not affect the measurement.
    harness.set_message("searching");
    let pid = node.start(harness, entries, index_timeout).await?;
    let (memory, channel) = (MemoryGrowth::from_now(pid)?, connect(&node.address)?);
    let (mut rows, mut results_before_rebuild) = (Vec::new(), Vec::new());
    for (name, request) in &searches {
        let (mut latencies, mut results) = (Vec::new(), Vec::new());
        for _ in 0..REPEATS {
            let started = Instant::now();
            results = search(&channel, request, index_timeout).await?;
            latencies.push(started.elapsed());
        }
        rows.push(Row::new(name, Some(results.len()), latencies));
        results_before_rebuild.push(results);
    }
    let search_memory_mb = memory.peak_growth_mb()?;
    let mut baseline_write_latencies = Vec::new();
    let (namespace, mut number) = (IdNamespace::random(), 0);
    let template = RequestTemplate::new(&namespace.announce_request(), namespace);
    let mut announce = async || -> anyhow::Result<Duration> {
        sleep(WRITE_INTERVAL).await;
        number += 1;
        let (request, started) = (pb::AnnounceRequest::decode(template.body(number))?, Instant::now());
        InspectionServiceClient::new(channel.clone())
            .announce(request)
            .await
            .context("a write failed")?;
        Ok(started.elapsed())
    };
    for _ in 0..BASELINE_WRITES {
        baseline_write_latencies.push(announce().await?);
    }
    rows.push(Row::new("write", None, baseline_write_latencies));
    harness.advance_progress();

    harness.set_message("rebuilding the search index under writes");
    let memory = MemoryGrowth::from_now(pid)?;
    let index = node.data_dir.join("search");
    let (index_mb, started) = (dir_size(&index)? / 1_000_000, Instant::now());
    std::fs::remove_dir_all(&index).with_context(|| format!("deleting {}", index.display()))?;
    let rebuild_duration = std::cell::Cell::new(None);
    let searching = async {
        let mut results_after_rebuild = Vec::new();
        for (_, request) in &searches {
            results_after_rebuild.push(search(&channel, request, index_timeout).await?);
        }
        rebuild_duration.set(Some(started.elapsed()));
        anyhow::Ok(results_after_rebuild)
    };
    let writing = async {
        let mut latencies = vec![announce().await?];
        while rebuild_duration.get().is_none() {
            latencies.push(announce().await?);
        }
        Ok(latencies)
    };
    let (results_after_rebuild, rebuild_write_latencies) = tokio::try_join!(searching, writing)?;
    rows.push(Row::new("write during a rebuild", None, rebuild_write_latencies));
    harness.advance_progress();
    Ok(Measurement {
        rows,
        rebuild_s: (rebuild_duration.get().unwrap_or_default().as_secs_f64() * 10.0).round() / 10.0,
        search_memory_mb,
        rebuild_memory_mb: memory.peak_growth_mb()?,
        index_mb,
        same_results: results_before_rebuild == results_after_rebuild,
    })
}

/// Returns the first page of results, retrying while the index is not ready.
pub(super) async fn search(
    channel: &Channel,
    request: &pb::SearchInspectionsRequest,
    max_wait: Duration,
) -> anyhow::Result<Vec<pb::SearchResult>> {
    let started = Instant::now();
    loop {
        match SearchServiceClient::new(channel.clone())
            .search_inspections(request.clone())
            .await
        {
            Err(status) if status.code() == Code::Unavailable && started.elapsed() < max_wait => {
                sleep(WRITE_INTERVAL).await
            }
            page => return Ok(page.context("a search failed")?.into_inner().results),
        }
    }
}

/// Builds the queries for a history that ends with `last`. They include selective queries and the worst case: common
/// terms with few results.
fn build_searches(last: &pb::SearchResult) -> anyhow::Result<Vec<(&'static str, pb::SearchInspectionsRequest)>> {
    let inspection = last.inspection.as_ref().context("the search result has no case")?;
    let (container, end) = (&inspection.equipment_id, inspection.announced_at_ms + 1);
    let base_request = || pb::SearchInspectionsRequest {
        until_ms: Some(end),
        ..Default::default()
    };
    let words = last.goods.split(|character: char| !character.is_alphabetic());
    let word = words.max_by_key(|word| word.len()).unwrap_or_default();
    let list = |text: &str| vec![text.to_owned()];
    let tiers = vec![pb::Tier::Release.into(), pb::Tier::Review.into()];
    let seized = vec![pb::InspectionOutcome::Seized.into()];
    let mut searches = Vec::new();
    let mut add = |name, change: &dyn Fn(&mut pb::SearchInspectionsRequest)| {
        let mut request = base_request();
        change(&mut request);
        searches.push((name, request));
    };
    add("container number", &|request| request.container.clone_from(container));
    add("five of its digits", &|request| {
        container[5..10].clone_into(&mut request.container)
    });
    add("goods word", &|request| word.clone_into(&mut request.goods));
    add("five common words", &|request| {
        "other not and parts of".clone_into(&mut request.goods)
    });
    add("HS chapter and origin", &|request| {
        (request.hs_codes, request.origins) = (list("84"), list(ORIGINS[7]))
    });
    add("date range", &|request| {
        (request.since_ms, request.until_ms) = (Some(end - 60_000), Some(end - 30_000))
    });
    add("tier and outcome", &|request| {
        (request.tiers, request.outcomes) = (tiers.clone(), seized.clone())
    });
    add("48 common prefixes", &|request| {
        "oth not and the than with for par hea whe inc exc pre con mac fre".clone_into(&mut request.goods);
        request.hs_codes = (60..92).map(|chapter| chapter.to_string()).collect();
    });
    add("all conditions", &|request| {
        (request.container, request.goods) = (container[..4].to_owned(), "other".to_owned());
        (request.hs_codes, request.origins) = (list("84"), list(ORIGINS[0]));
        (request.tiers, request.outcomes) = (tiers.clone(), seized.clone());
        request.since_ms = Some(0);
    });
    Ok(searches)
}

/// Generates one to three goods items. One container in a hundred is seized.
fn generate_cargo(catalogue: &Catalogue, number: u64) -> Cargo {
    let random = Digest::of(&number.to_le_bytes()).0;
    let item = |(sequence, bytes): (u32, &[u8])| {
        let (code, description) = &catalogue[usize::from(u16::from_le_bytes([bytes[0], bytes[1]])) % catalogue.len()];
        GoodsItem {
            sequence,
            commodity_code: code.as_str().into(),
            description: description.as_str().into(),
            origin: ORIGINS[bytes[2].leading_zeros().min(7) as usize].into(),
            ..GoodsItem::default()
        }
    };
    Cargo {
        goods: (1..)
            .zip(random.chunks(3))
            .take(1 + usize::from(random[31] % 3))
            .map(item)
            .collect(),
        seized: number % 100 == 50,
    }
}

fn read_catalogue(path: &Path) -> anyhow::Result<Catalogue> {
    let bytes = std::fs::read(path)?;
    let text = text_file::decode(&bytes)?;
    let mut reader = csv::Reader::from_reader(text.as_bytes());
    let headers = reader.headers()?.clone();
    let column = |name: &str| {
        let found = headers
            .iter()
            .position(|header| header.trim().eq_ignore_ascii_case(name));
        found.with_context(|| format!("the first line has no column {name}; columns are separated by commas"))
    };
    let (code, description) = (column("hscode")?, column("description")?);
    let mut catalogue = Vec::new();
    for record in reader.records() {
        let record = record?;
        if record[code].len() >= 6 && record[code].bytes().all(|digit| digit.is_ascii_digit()) {
            catalogue.push((
                record[code].to_owned(),
                record[description].chars().take(TEXT_MAX).collect(),
            ));
        }
    }
    ensure!(!catalogue.is_empty(), "no row has an hscode of six digits or more");
    Ok(catalogue)
}

fn render_text(measured: &Measurement, layout: Layout) -> String {
    const COLUMNS: [Column<'_>; 5] = [
        Column::key("REQUEST"),
        Column::main("RESULTS").numeric(),
        Column::key("P50 MS").numeric(),
        Column::main("P99 MS").numeric(),
        Column::main("MAX MS").numeric(),
    ];
    let rows = measured.rows.iter().map(|row| {
        let latencies = [50, 99, 100].map(|percentile| format!("{:.1}", row.percentile_ms(percentile)));
        [row.name.to_owned(), portcullis_command::layout::or_dash(row.results)]
            .into_iter()
            .chain(latencies)
            .collect()
    });
    let facts = layout.key_values(&[
        ("Rebuild", format!("{} s", measured.rebuild_s)),
        ("Memory for searches", format!("{} MB", measured.search_memory_mb)),
        (
            "Memory for rebuild and writes",
            format!("{} MB", measured.rebuild_memory_mb),
        ),
        ("Index on disk", format!("{} MB", measured.index_mb)),
    ]);
    format!("{}\n\n{facts}", layout.table(&COLUMNS, rows.collect()))
}
