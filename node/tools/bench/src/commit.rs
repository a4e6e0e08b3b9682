//! `bench commit`: measures writes with one announcement per unary call.

use std::cell::Cell;
use std::rc::Rc;
use std::time::Duration;

use bytes::Bytes;
use portcullis_command::global::GlobalOptions;
use portcullis_proto::v1 as pb;
use prost::Message;
use tonic::codegen::http::uri::PathAndQuery;

use super::body::{IdNamespace, RequestTemplate};
use super::cpu_meter::CpuMeter;
use super::etcd::pb as etcd;
use super::harness::Harness;
use super::load::{UnaryLoad, UnaryWorkload};
use super::report::{LoadResult, Ratio, Report, Round};
use super::stages;
use super::system::{System, SystemKind};
use crate::args::{ClientArgs, CommitArgs, PaceArgs};

/// The content of one unary call.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Write {
    /// One announcement, with an importer and an exporter if `parties` is set.
    Announce { parties: bool },
    /// One put to etcd.
    Put,
    /// An etcd transaction with this many puts.
    Txn(u32),
}

impl Write {
    /// Returns the call that sends one write to a system of this kind.
    pub(super) fn single(kind: SystemKind, parties: bool) -> Self {
        match kind {
            SystemKind::Portcullis => Self::Announce { parties },
            SystemKind::Etcd => Self::Put,
        }
    }
}

/// Generates unique write requests for unary calls.
pub(super) struct WriteWorkload {
    write: Write,
    pub(super) namespace: IdNamespace,
    template: RequestTemplate,
    next_number: Cell<u64>,
}

impl WriteWorkload {
    /// Creates a workload with a new random ID namespace.
    pub(super) fn new(write: Write) -> Self {
        let namespace = IdNamespace::random();
        let template = match write {
            Write::Announce { parties } => RequestTemplate::new(&namespace.announce_request(parties), namespace),
            Write::Put => RequestTemplate::new(&namespace.put_request(), namespace),
            Write::Txn(_) => {
                let request_put = Some(namespace.put_request());
                let success = vec![etcd::RequestOp { request_put }];
                RequestTemplate::new(&etcd::TxnRequest { success }, namespace)
            }
        };
        Self {
            write,
            namespace,
            template,
            next_number: Cell::new(0),
        }
    }

    /// Returns the next request and its number.
    pub(super) fn next_numbered_request(&self) -> (u64, Bytes) {
        (self.next_number.get(), self.next_request())
    }
}

impl UnaryWorkload for WriteWorkload {
    fn path(&self) -> PathAndQuery {
        PathAndQuery::from_static(match self.write {
            Write::Announce { .. } => "/portcullis.v1.InspectionService/Announce",
            Write::Put => "/etcdserverpb.KV/Put",
            Write::Txn(_) => "/etcdserverpb.KV/Txn",
        })
    }

    fn next_request(&self) -> Bytes {
        let first = self.next_number.get();
        self.next_number.set(first + self.batch_size());
        self.template.body(first..self.next_number.get())
    }

    fn batch_size(&self) -> u64 {
        match self.write {
            Write::Announce { .. } | Write::Put => 1,
            Write::Txn(puts) => u64::from(puts),
        }
    }

    fn check(&self, response: Bytes) -> Result<(), String> {
        let is_written = match self.write {
            Write::Announce { .. } => return check_newly_written(&decode(response)?),
            Write::Put => {
                let response: etcd::PutResponse = decode(response)?;
                response.header.is_some_and(|header| header.revision > 0)
            }
            Write::Txn(puts) => {
                let response: etcd::TxnResponse = decode(response)?;
                response.succeeded && response.responses.len() == puts as usize
            }
        };
        is_written
            .then_some(())
            .ok_or_else(|| "etcd's response does not confirm every put".to_owned())
    }
}

fn decode<M: Message + Default>(response: Bytes) -> Result<M, String> {
    M::decode(response).map_err(|error| error.to_string())
}

/// Checks that the announcement was new and was written to the log.
pub(super) fn check_newly_written(response: &pb::AnnounceResponse) -> Result<(), String> {
    let written = response.applied.as_ref().is_some_and(|applied| applied.entry.is_some());
    match (response.known, written) {
        (false, true) => Ok(()),
        (true, _) => Err("the container was already announced".to_owned()),
        (false, false) => Err("nothing was written to the log".to_owned()),
    }
}

/// Runs `bench commit`.
pub(super) async fn run(harness: &mut Harness, global: &GlobalOptions, args: &CommitArgs) -> anyhow::Result<Report> {
    let (cluster_args, comparison) = (&args.bed, &args.other);
    harness.start_progress(args.clients.len() as u64 * u64::from(args.pace.rounds) * comparison.system_count());
    harness
        .start_systems(global, cluster_args, comparison, args.actors, &[])
        .await?;
    let mut report = Report::new(harness.machine.clone());
    for clients in &args.clients {
        let before = stages::read_counters(&mut harness.systems[0]).await?;
        let mut rounds: Vec<Vec<Round>> = harness.systems.iter().map(|_| Vec::new()).collect();
        for _ in 0..args.pace.rounds {
            for (index, rounds) in rounds.iter_mut().enumerate() {
                harness.wait_until_idle().await;
                harness.set_message(&format!(
                    "{} with {clients} clients",
                    harness.systems[index].kind.name()
                ));
                let system = &mut harness.systems[index];
                let write = Write::single(system.kind, args.parties);
                rounds.push(run_round(system, *clients, &args.client, &args.pace, args.rate, write).await?);
                harness.advance_progress();
            }
        }
        let rows: Vec<LoadResult> = harness
            .systems
            .iter()
            .zip(&rounds)
            .map(|(system, rounds)| LoadResult::from_rounds(system.kind.name(), "commit", *clients, 1, rounds))
            .collect();
        if let [ours, other] = &rows[..] {
            report.ratios.push(Ratio::between(ours, other));
        }
        report.rows.extend_load_rows(rows);
        if let (Some(before), Some(after)) = (before, stages::read_counters(&mut harness.systems[0]).await?) {
            report.stages.extend(stages::means_between(*clients, &before, &after));
        }
    }
    Ok(report)
}

/// Measures one round of unary writes.
pub(super) async fn run_round(
    system: &mut System,
    clients: u32,
    client: &ClientArgs,
    pace: &PaceArgs,
    rate: Option<f64>,
    write: Write,
) -> anyhow::Result<Round> {
    let leader = system.wait_for_leader().await?;
    let load = UnaryLoad {
        connections: &system.connections(leader, client, clients)?,
        clients,
        warm_up: pace.warm_up,
        duration: Duration::from_secs_f64(pace.seconds / f64::from(pace.rounds)),
        rate,
    };
    let workload = Rc::new(WriteWorkload::new(write));
    let meter = CpuMeter::start(system);
    let tally = load.run(workload.clone()).await?;
    meter.finish(system, tally, workload.next_number.get()).await
}
