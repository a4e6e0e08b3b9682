//! `portcullis edi run`: exchanges documents and statuses with partners through directories, as a client of the API.

mod completeness;
mod consumed;
mod folder;
mod inbox;
mod instructions;
mod journal;
mod metrics;
mod outbox;
mod outcome;
mod partners;
mod recovery;
mod statuses;
mod stops;
mod submit;

use std::cell::RefCell;
use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::rc::Rc;
use std::time::Duration;

use clap::Subcommand;
use futures::future::try_join_all;
use portcullis_client::signal::shutdown_signal;
use portcullis_command::failure::{Exit, Failure, sanitize_text};
use portcullis_command::global::GlobalOptions;
use portcullis_command::output::{Output, enable_stderr_timestamps, print_stderr};
use portcullis_command::time;
use portcullis_domain::id::ClusterId;
use portcullis_proto::v1;
use serde_json::{Value, json};
use tokio::time::{sleep, timeout};

use self::metrics::Metrics;
use self::outbox::Outbox;
use self::partners::{Partner, Settings, StatusScope};
use self::statuses::StatusSyncer;
use crate::fence::{self, Fence};
use crate::lease::{FailoverArgs, Lease};
use crate::state::{lock_state_dir, poll_loop};

/// Interval between polls of each inbox and of the decision log.
const POLL_INTERVAL: Duration = Duration::from_millis(500);
/// Interval between deletions of expired copies.
const PRUNE_INTERVAL: Duration = Duration::from_secs(3_600);
/// How long to keep journal entries, and the record that a container was stopped once its visit has ended. 30 days is
/// twice the default backup retention.
const HISTORY_RETENTION_MS: u64 = 30 * 86_400_000;
/// The subdirectory of a partner's state directory that holds copies of accepted files.
const PROCESSED_DIR: &str = "processed";
/// The subdirectory of a partner's state directory that holds copies of fully or partly rejected files.
const REJECTED_DIR: &str = "rejected";
const FOLLOW_COMMAND: &str = "portcullis edi follow --partners FILE";

/// `portcullis edi`.
#[derive(Debug, Clone, Subcommand)]
pub enum EdiCommand {
    /// Submit the documents in each partner's inbox, and write acknowledgements, holds and releases to its outbox.
    Run {
        /// Partner file (TOML): directories, addresses and code tables.
        #[arg(long, value_name = "FILE")]
        partners: PathBuf,
        /// Run once and exit, for example from cron.
        #[arg(long, conflicts_with = "member")]
        once: bool,
        /// Failover options.
        #[command(flatten)]
        failover: FailoverArgs,
    },
}

/// State shared by the gateway's loops. They all run on one thread and never hold a `RefCell` borrow across an await.
struct Gateway<'a> {
    fence: Fence,
    lease: Rc<Lease>,
    metrics: Metrics,
    /// After a restore, the gateway must first tell the new cluster which containers the former cluster had stopped.
    /// This is the ID of the cluster for which that step is done. Files are submitted only to this cluster.
    stops_reported_to: RefCell<String>,
    settings: Settings,
    outboxes: Vec<RefCell<Outbox>>,
    /// Delivery IDs of inbox files known to be truncated.
    truncated_deliveries: RefCell<BTreeSet<String>>,
    output: RefCell<&'a mut Output>,
}

/// Fails if the gateway would not start with the partner file `file`.
pub fn check_settings(file: &Path) -> Result<(), Failure> {
    Settings::load(file).map(drop)
}

/// Runs `portcullis edi`.
pub async fn run(global: &GlobalOptions, output: &mut Output, command: &EdiCommand) -> Result<Exit, Failure> {
    let EdiCommand::Run {
        partners,
        once,
        failover,
    } = command;
    enable_stderr_timestamps();
    let stop = shutdown_signal();
    let settings = Settings::load(partners)?;
    for partner in settings.partners.iter().filter(|partner| partner.is_test) {
        print_stderr(format!(
            "Test messages of {} are checked and acknowledged, but not applied.",
            partner.name
        ));
    }
    let _lock = lock_state_dir(&settings.state_dir)?;
    let listener = crate::metrics::listen(settings.metrics).await?;
    let lease = Rc::new(Lease::new(v1::LeasedService::EdiGateway, failover.member));
    let probed_partners = settings.partners.clone();
    let reachable_folders = lease.probe_folders(move || probed_partners.iter().map(count_reachable_folders).sum());
    let outboxes = settings
        .partners
        .iter()
        .map(|partner| RefCell::new(Outbox::new(partner.clone(), &settings.state_dir, Rc::clone(&lease))));
    let gateway = Gateway {
        fence: Fence::open(&global.cluster()?, Some(&settings.state_dir), FOLLOW_COMMAND).await?,
        lease: Rc::clone(&lease),
        metrics: Metrics::new(settings.partners.iter().map(|partner| partner.name.clone())),
        stops_reported_to: RefCell::default(),
        outboxes: outboxes.collect(),
        settings,
        truncated_deliveries: RefCell::default(),
        output: RefCell::new(output),
    };
    if gateway
        .settings
        .partners
        .iter()
        .any(|partner| !matches!(partner.status_scope, StatusScope::None))
    {
        // Best effort: the gateway must start even if the cluster is unreachable.
        let _ = timeout(Duration::from_secs(1), global.cluster()?.warn_if_observe_only()).await;
    }
    let work = async {
        if *once {
            gateway.run_once().await
        } else {
            // Copies contain names, so they also expire while another member holds the lease.
            let pruning = poll_loop(PRUNE_INTERVAL, async || gateway.prune());
            let service = lease.while_active(async || gateway.serve().await);
            tokio::try_join!(Box::pin(service), pruning).map(drop)
        }
    };
    let metrics_server = crate::metrics::serve(listener, &lease, || {
        gateway.metrics.render(gateway.fence.refused_count())
    });
    let until_stopped = async {
        tokio::select! {
            result = gateway.fence.run_with_probes(Box::pin(work)) => result.map(|()| Exit::Ok),
            () = Box::pin(metrics_server) => Ok(Exit::Ok),
            () = stop => Ok(if *once { Exit::Interrupted } else { Exit::Ok }),
        }
    };
    let connect = || gateway.fence.current_cluster();
    lease.run(&connect, &*reachable_folders, Box::pin(until_stopped)).await
}

/// Counts the partner's folders that some member's gateway has used, and that this one can read.
fn count_reachable_folders(partner: &Partner) -> u32 {
    u32::from(partner.inbox.as_deref().is_some_and(folder::has_entries)) + u32::from(outbox::has_shared_record(partner))
}

/// Runs `portcullis edi follow`.
pub async fn follow(
    global: &GlobalOptions,
    output: &mut Output,
    partners: &Path,
    cluster: ClusterId,
) -> Result<Exit, Failure> {
    fence::follow(
        &global.cluster()?,
        output,
        &Settings::load(partners)?.state_dir,
        cluster,
    )
    .await
}

/// Returns a request context for a write that the gateway makes on its own behalf.
fn request_context(purpose: &str) -> Option<v1::RequestContext> {
    Some(v1::RequestContext {
        source: "edi".to_owned(),
        request_id: format!("{purpose}-{:032x}", rand::random::<u128>()),
        principal: "edi".to_owned(),
    })
}

impl Gateway<'_> {
    /// Runs continuously. Each inbox has its own loop, so that a large file does not delay other partners' files or the
    /// delivery of holds.
    async fn serve(&self) -> Result<(), Failure> {
        self.stops_reported_to.take();
        for outbox in &self.outboxes {
            let reloaded = outbox.borrow_mut().reload();
            // The holder of a lease keeps running without an outbox, to serve the other partners.
            if !self.lease.is_enabled() {
                reloaded?;
            }
        }
        let names: Vec<&str> = self
            .settings
            .partners
            .iter()
            .map(|partner| partner.name.as_str())
            .collect();
        print_stderr(format!(
            "Exchanging files with {}. Press Ctrl-C to stop.",
            names.join(", ")
        ));
        let inboxes = self.outboxes.iter().map(|outbox| {
            poll_loop(POLL_INTERVAL, async move || {
                let result = Box::pin(inbox::poll(self, outbox)).await.map(drop);
                self.metrics.track_inbox(&outbox.borrow().partner.name, result)
            })
        });
        let mut syncer = StatusSyncer::default();
        let statuses = poll_loop(POLL_INTERVAL, async || {
            self.metrics.track_statuses(syncer.sync(self).await)
        });
        tokio::try_join!(try_join_all(inboxes), Box::pin(statuses)).map(drop)
    }

    /// Processes every inbox and syncs statuses once. Continues after failures where possible, and returns the first
    /// failure.
    async fn run_once(&self) -> Result<(), Failure> {
        let (mut first_failure, mut syncer) = (self.prune().err(), StatusSyncer::default());
        Box::pin(syncer.connect(self)).await?;
        for outbox in &self.outboxes {
            let recovered = outbox.borrow_mut().recover();
            let drain_inbox = async {
                recovered?;
                let mut remaining_waits = 0..inbox::AMBIGUOUS_SETTLE_FACTOR;
                while inbox::poll(self, outbox).await?.has_unsettled_file && remaining_waits.next().is_some() {
                    sleep(self.settings.settle_time + Duration::from_millis(10)).await;
                }
                Ok::<(), Failure>(())
            };
            first_failure = first_failure.or(Box::pin(drain_inbox).await.err());
        }
        first_failure = first_failure.or(Box::pin(syncer.sync(self)).await.err());
        if syncer.has_pending_reads() {
            first_failure = first_failure.or(Box::pin(syncer.sync(self)).await.err());
        }
        first_failure.map_or(Ok(()), Err)
    }

    fn prune(&self) -> Result<(), Failure> {
        self.outboxes
            .iter()
            .try_for_each(|outbox| inbox::prune(self, &outbox.borrow()))
    }

    /// Prints a result line for one file and counts it. `extra_fields` are added to the JSON output.
    fn report_result(
        &self,
        partner: &str,
        file: &str,
        result: &str,
        detail: &str,
        extra_fields: Value,
    ) -> Result<(), Failure> {
        self.metrics.count_file(partner, result);
        let at_ms = time::now();
        self.output.borrow_mut().print_stream_item(
            || {
                let mut line =
                    json!({ "at_ms": at_ms, "partner": partner, "file": file, "result": result, "detail": detail });
                if let (Value::Object(line), Value::Object(extra_fields)) = (&mut line, extra_fields) {
                    line.extend(extra_fields);
                }
                line
            },
            |_| {
                sanitize_text(&format!(
                    "{}  {partner}  {file}  {}: {detail}",
                    time::format_date_time(at_ms),
                    result.replace('_', " ")
                ))
            },
        )
    }
}
