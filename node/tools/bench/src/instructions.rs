//! `bench instructions`: measures the time from sending a write until the last watching client has its instruction,
//! against the time until the same write is acknowledged.

use std::time::Duration;

use anyhow::{Context, ensure};
use futures::future::try_join_all;
use portcullis_command::global::GlobalOptions;
use portcullis_proto::v1 as pb;
use portcullis_proto::v1::terminal_service_client::TerminalServiceClient;
use tokio::time::{Instant, timeout};
use tonic::Streaming;

use super::body::IdNamespace;
use super::grpc::connect;
use super::harness::Harness;
use super::report::{LoadResult, Ratio, Report, Round};
use super::tally::Tally;
use crate::args::{ComparisonArgs, InstructionsArgs};

const DELIVERY_TIMEOUT: Duration = Duration::from_secs(30);

/// Runs `bench instructions`.
pub(super) async fn run(
    harness: &mut Harness,
    global: &GlobalOptions,
    args: &InstructionsArgs,
) -> anyhow::Result<Report> {
    let alone = ComparisonArgs {
        beside: None,
        etcd: Default::default(),
    };
    harness.start_progress(u64::from(args.pace.rounds));
    harness.start_systems(global, &args.bed, &alone, false, &[]).await?;
    let system = &mut harness.systems[0];
    let leader = system.wait_for_leader().await?;
    let mut writer = TerminalServiceClient::new(connect(system.address(leader)?)?);
    let mut watchers = Vec::new();
    for address in system.addresses.values().cycle().take(args.clients as usize) {
        let mut client = TerminalServiceClient::new(connect(address)?);
        let response = client.watch_instructions(pb::WatchInstructionsRequest::default()).await;
        let mut watcher = response
            .with_context(|| format!("starting client {}", watchers.len() + 1))?
            .into_inner();
        receive_until(&mut watcher, |update| update.complete).await?;
        watchers.push(watcher);
    }

    let (namespace, mut number) = (IdNamespace::random(), 0);
    let (mut acknowledgements, mut deliveries) = (Vec::new(), Vec::new());
    for _ in 0..args.pace.rounds {
        let from = Instant::now() + args.pace.warm_up;
        let until = from + Duration::from_secs_f64(args.pace.seconds / f64::from(args.pace.rounds));
        let (mut acknowledged, mut delivered) = (Tally::new(from, until), Tally::new(from, until));
        while Instant::now() < until {
            number += 1;
            let request = announcement(namespace, number);
            let (container, sent) = (request.equipment_id.clone(), Instant::now());
            let write = async {
                writer
                    .announce_container(request)
                    .await
                    .context("announcing a container")?;
                acknowledged.record_success(sent, Instant::now(), 1);
                anyhow::Ok(())
            };
            let has_container = |update: &pb::WatchInstructionsResponse| {
                update.instructions.iter().any(|item| item.equipment_id == container)
            };
            let watch = async {
                try_join_all(watchers.iter_mut().map(|watcher| receive_until(watcher, has_container))).await?;
                delivered.record_success(sent, Instant::now(), 1);
                anyhow::Ok(())
            };
            futures::future::try_join(write, watch).await?;
        }
        ensure!(
            delivered.successes() > 1,
            "a round was too short to measure; raise --seconds"
        );
        acknowledgements.push(Round::without_cpu(acknowledged));
        deliveries.push(Round::without_cpu(delivered));
        harness.advance_progress();
    }
    let acknowledged = LoadResult::from_rounds("portcullis", "acknowledged", 1, 1, &acknowledgements);
    let delivered = LoadResult::from_rounds("portcullis", "delivered", args.clients, 1, &deliveries);
    let mut report = Report::new(harness.machine.clone());
    report.ratios.push(Ratio {
        mode: "delivered / acknowledged".to_owned(),
        ..Ratio::between(&delivered, &acknowledged)
    });
    report.rows.extend_load_rows([acknowledged, delivered]);
    Ok(report)
}

fn announcement(namespace: IdNamespace, number: u64) -> pb::AnnounceContainerRequest {
    pb::AnnounceContainerRequest {
        context: Some(pb::TerminalContext {
            source: namespace.source(),
            request_id: IdNamespace::request_id(number),
            principal: "bench".to_owned(),
        }),
        equipment_id: String::from_utf8_lossy(&namespace.container(number)).into_owned(),
        terminal: "T1".to_owned(),
        ..Default::default()
    }
}

async fn receive_until(
    watcher: &mut Streaming<pb::WatchInstructionsResponse>,
    is_wanted: impl Fn(&pb::WatchInstructionsResponse) -> bool,
) -> anyhow::Result<()> {
    let receive = async {
        while !is_wanted(&watcher.message().await?.context("a client's stream ended")?) {}
        anyhow::Ok(())
    };
    timeout(DELIVERY_TIMEOUT, receive)
        .await
        .context("an instruction did not reach a client")?
}
