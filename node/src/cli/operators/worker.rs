//! `portcullis worker`: claims and runs jobs, and requests backups every night and after changes (`docs/adr/jobs.md`).

mod child;
mod own_store;
mod schedule;

use std::fs::{self, File};
use std::path::{Path, PathBuf};
use std::rc::Rc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};

use portcullis_client::signal::shutdown_signal;
use portcullis_config::DailyTime;
use portcullis_domain::manifest::TEXT_MAX;
use portcullis_gateway::lease::{FailoverArgs, Lease};
use portcullis_proto::v1;
use portcullis_proto::v1::update_job_request::{Progress, Success, Update};
use portcullis_server::backup::store::Store;
use rustix::fs::{FlockOperation, flock};
use tokio::process::Command;
use tokio::sync::watch;
use tokio::time::sleep;
use tokio_util::sync::CancellationToken;

use super::backup::{self, jobs::fetch_jobs};
use crate::cli::analysts::policy;
use crate::cli::common::request::{RequestOptions, build_context, to_proto_context};
use crate::cli::common::this_node;
use crate::cli::{GlobalOptions, files};
use crate::client::Cluster;
use crate::duration::parse_duration;
use crate::failure::{Exit, FailedWriteOutcome, Failure};
use crate::output::print_stderr;

const DEFAULT_CONFIG: &str = "/etc/portcullis/node.toml";
const DEFAULT_BACKUP_INTERVAL: Duration = Duration::from_secs(60);
const POLL_INTERVAL: Duration = Duration::from_secs(2);
/// Denied calls count towards a security alarm, so they are retried slowly.
const DENIED_RETRY_INTERVAL: Duration = Duration::from_secs(60);
const PROGRESS_INTERVAL: Duration = Duration::from_secs(6);
/// Interval for resending unchanged progress, which renews the job's lease.
const KEEP_ALIVE_INTERVAL: Duration = Duration::from_secs(55);
const JOB_TIMEOUT: Duration = Duration::from_secs(24 * 3600);
/// How long a stopping worker waits for a running backup, so that an ordinary restart raises no alarm.
const BACKUP_STOP_GRACE: Duration = Duration::from_secs(5);
/// A backup that fails sooner than this is run once more, because its node may have been restarting.
const BACKUP_RERUN_WINDOW: Duration = Duration::from_secs(30);
/// Attempts to deliver a result while the cluster is unavailable.
const DELIVERY_ATTEMPTS: u32 = 60;

/// Arguments of `portcullis worker`.
#[derive(Debug, Clone, clap::Args)]
pub struct WorkerArgs {
    /// Backup store: an existing directory, or a URL as for `cluster backup`.
    #[arg(long, value_name = "DIR|URL")]
    backup_to: PathBuf,
    /// Directory for temporary files, with enough space for one restored backup.
    #[arg(long, value_name = "DIR")]
    work_dir: PathBuf,
    /// Configuration of the node to back up, which supplies the data directory, endpoint and time zone [default:
    /// /etc/portcullis/node.toml].
    #[arg(short, long, value_name = "FILE", conflicts_with = "data_dir")]
    config: Option<PathBuf>,
    /// Data directory of the node to back up, instead of --config.
    #[arg(long, value_name = "DIR")]
    data_dir: Option<PathBuf>,
    /// Time of the nightly backup, or `never`. A missed backup runs immediately.
    #[arg(long, value_name = "HH:MM", default_value = "02:30")]
    backup_at: String,
    /// Minimum pause between the backups that follow changes, or `never` [default: 1m, or never with --backup-at never].
    #[arg(long, value_name = "TIME")]
    backup_interval: Option<String>,
    /// Time zone for --backup-at, such as Europe/Berlin; by default taken from --config, or UTC.
    #[arg(long, value_name = "TZ")]
    time_zone: Option<String>,
    /// Number of days for which the last backup of each day is kept, in addition to the twelve newest.
    #[arg(long, value_name = "DAYS", default_value_t = backup::DEFAULT_KEEP_DAYS)]
    keep_days: u32,
    #[command(flatten)]
    failover: FailoverArgs,
}

/// The jobs that a [`Worker`] runs, one at a time. The process has a worker for each queue, so that training does not
/// delay backups.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Queue {
    /// Includes test restores, because a concurrent backup could prune the one under test.
    Backups,
    Training,
}

impl Queue {
    fn for_kind(kind: v1::JobKind) -> Self {
        match kind {
            v1::JobKind::Training => Self::Training,
            _ => Self::Backups,
        }
    }
}

struct Worker {
    queue: Queue,
    global: GlobalOptions,
    cluster: Cluster,
    options: RequestOptions,
    /// Path of this binary, resolved at startup because an upgrade unlinks the running executable.
    binary: PathBuf,
    data_dir: PathBuf,
    store_url: String,
    keep_days: u32,
    /// Temporary directory that exists only while a job runs.
    scratch_dir: PathBuf,
    nightly: Option<DailyTime>,
    /// `None` if changes trigger no backup.
    backup_interval: Option<Duration>,
    /// Number of log entries that this worker has written. They do not count as changes.
    own_entries: AtomicU64,
    /// Number of other log entries when this worker's last successful backup began.
    backed_up_changes: Option<u64>,
    /// Port time of the first successful poll.
    started_ms: Option<u64>,
    lease: Rc<Lease>,
    /// Whether the next poll is the first with the lease, and may find a job that the previous holder left running.
    is_taking_over: bool,
    /// Whether another member may have backed up to the store, which must then not be empty.
    continues_store: bool,
    stop: CancellationToken,
}

/// Removes a job's temporary files, also if the lease is lost while the job runs.
struct ScratchGuard<'a>(&'a Path);

impl<'a> ScratchGuard<'a> {
    /// Creates the empty directory. A killed worker leaves its files behind.
    fn create(directory: &'a Path) -> Result<Self, Failure> {
        _ = fs::remove_dir_all(directory);
        fs::create_dir_all(directory).map_err(|error| directory_failure(directory, &error))?;
        Ok(Self(directory))
    }
}

impl Drop for ScratchGuard<'_> {
    fn drop(&mut self) {
        _ = fs::remove_dir_all(self.0);
    }
}

pub(crate) async fn run(global: &GlobalOptions, args: &WorkerArgs) -> Result<Exit, Failure> {
    backup::set_private_umask();
    let stop = CancellationToken::new();
    let lease = Rc::new(Lease::new(v1::LeasedService::Worker, args.failover.member));
    let mut backups = Worker::new(global, args, Queue::Backups, Rc::clone(&lease), stop.clone())?;
    let mut training = Worker::new(global, args, Queue::Training, Rc::clone(&lease), stop.clone())?;
    let waiting = Worker::new(global, args, Queue::Backups, Rc::clone(&lease), stop.clone())?;
    let _lock = lock_work_dir(&args.work_dir)?;
    let (signal, stopped) = (shutdown_signal(), stop.clone());
    tokio::spawn(async move {
        signal.await;
        stop.cancel();
    });
    print_stderr(format!("Waiting for jobs. Backups go to {}.", backups.store_url));
    let (cluster, url, data_dir) = (
        backups.global.cluster()?,
        backups.store_url.clone(),
        backups.data_dir.clone(),
    );
    let connect = || Ok::<_, Failure>(cluster.with_timeout(cluster.timeout()));
    let reachable_folders = lease.probe_folders(move || u32::from(backup::reaches_store(&url, &data_dir)));
    let serve = lease.while_active(async || {
        futures::future::join(Box::pin(backups.serve()), Box::pin(training.serve())).await;
    });
    // An active worker ends its job itself before it stops.
    let stopped_while_waiting = async {
        stopped.cancelled().await;
        lease.until_active_is(false).await;
    };
    let work = async {
        // The first branch must end its backup before a job can begin one in the same directories.
        tokio::select! {
            biased;
            () = Box::pin(waiting.keep_own_store(args.failover.member, &*reachable_folders)) => {}
            () = Box::pin(serve) => {}
            () = Box::pin(stopped_while_waiting) => {}
        }
    };
    Box::pin(lease.run(&connect, &*reachable_folders, work)).await;
    Ok(Exit::Ok)
}

fn parse_backup_interval(text: Option<&str>, is_nightly: bool) -> Result<Option<Duration>, Failure> {
    match text {
        None => Ok(is_nightly.then_some(DEFAULT_BACKUP_INTERVAL)),
        Some("never") => Ok(None),
        Some(text) => parse_duration(text)
            .map(Some)
            .map_err(|reason| Failure::usage("--backup-interval", format!("{reason}, or `never`"))),
    }
}

fn directory_failure(path: &Path, error: &std::io::Error) -> Failure {
    files::failure(path, format!("cannot use the directory: {error}"))
}

fn lock_work_dir(work_dir: &Path) -> Result<File, Failure> {
    let file = fs::create_dir_all(work_dir).and_then(|()| File::create(work_dir.join("worker.lock")));
    let file = file.map_err(|error| directory_failure(work_dir, &error))?;
    flock(&file, FlockOperation::NonBlockingLockExclusive)
        .map_err(|_| files::failure(work_dir, "another worker uses this directory").with_hint("stop it first"))?;
    Ok(file)
}

fn store_url(destination: &Path) -> Result<String, Failure> {
    if let Some(url) = backup::store_url(destination) {
        // Open the store to validate it, unless it is local. An unmounted local disk must not prevent startup. It must
        // fail the backup job instead, because that raises an alarm.
        if !url.starts_with("file:///") {
            Store::open(url).map_err(|error| backup::to_failure(&error).with_field("--backup-to"))?;
        }
        return Ok(url.to_owned());
    }
    let absolute = std::path::absolute(destination).ok();
    let url = absolute.and_then(|path| url::Url::from_file_path(path).ok());
    url.map(String::from)
        .ok_or_else(|| Failure::usage("--backup-to", "expected a directory or a URL"))
}

/// Returns a store's URL for the log, without the parts that could hold a secret. Empty if it cannot be logged.
fn public_store_url(store_url: &str) -> String {
    let public = url::Url::parse(store_url).map(|url| {
        let location = &url[url::Position::BeforeHost..url::Position::AfterPath];
        format!("{}://{location}", url.scheme())
    });
    public.ok().filter(|url| url.len() <= TEXT_MAX).unwrap_or_default()
}

impl Worker {
    fn new(
        global: &GlobalOptions,
        args: &WorkerArgs,
        queue: Queue,
        lease: Rc<Lease>,
        stop: CancellationToken,
    ) -> Result<Self, Failure> {
        let mut global = global.clone();
        let (data_dir, node_zone) = match &args.data_dir {
            Some(data_dir) => (data_dir.clone(), "UTC".to_owned()),
            None => {
                let config =
                    this_node::load_config_and_identity(args.config.as_deref().unwrap_or(Path::new(DEFAULT_CONFIG)))?;
                if !global.endpoints_given {
                    global.endpoints = this_node::endpoints(&config);
                }
                (config.node.data_dir, config.time_zone)
            }
        };
        if global.identity.is_none() && portcullis_client::identity::is_encrypted() {
            return Err(Failure::usage("--identity", "a worker needs its own certificate")
                .with_hint("issue one for system/worker, and grant that name the role worker"));
        }
        let nightly = match (args.backup_at.as_str(), args.time_zone.as_deref()) {
            ("never", None) => None,
            ("never", Some(_)) => return Err(Failure::usage("--time-zone", "it has no effect with --backup-at never")),
            (time, zone) => {
                let daily = DailyTime::new(time, zone.unwrap_or(&node_zone));
                Some(daily.map_err(|reason| Failure::usage("--backup-at, --time-zone", reason))?)
            }
        };
        let work_dir =
            std::path::absolute(&args.work_dir).map_err(|error| directory_failure(&args.work_dir, &error))?;
        Ok(Self {
            queue,
            cluster: global.cluster()?,
            global,
            options: RequestOptions {
                source: "worker".to_owned(),
                request_id: None,
                principal: Some("system/worker".to_owned()),
            },
            binary: std::env::current_exe()
                .map_err(|error| Failure::new(Exit::Error, format!("cannot locate the portcullis binary: {error}")))?,
            data_dir,
            store_url: store_url(&args.backup_to)?,
            keep_days: args.keep_days,
            scratch_dir: work_dir.join(match queue {
                Queue::Backups => "portcullis-job",
                Queue::Training => "portcullis-training",
            }),
            backup_interval: parse_backup_interval(args.backup_interval.as_deref(), nightly.is_some())?,
            nightly,
            own_entries: AtomicU64::new(0),
            backed_up_changes: None,
            started_ms: None,
            lease,
            is_taking_over: false,
            continues_store: false,
            stop,
        })
    }

    /// Polls for jobs until the worker is stopped.
    async fn serve(&mut self) {
        (self.backed_up_changes, self.started_ms) = (None, None);
        self.is_taking_over = self.lease.is_enabled();
        let mut last_error = None;
        while !self.stop.is_cancelled() {
            let failure = Box::pin(self.poll()).await.err();
            let denied = failure.as_ref().is_some_and(|failure| failure.exit == Exit::Denied);
            let error = failure.map(|failure| failure.to_string());
            if let Some(message) = error.as_ref().filter(|_| error != last_error) {
                print_stderr(message);
            }
            last_error = error;
            let pause = if denied { DENIED_RETRY_INTERVAL } else { POLL_INTERVAL };
            _ = tokio::time::timeout(pause, self.stop.cancelled()).await;
        }
    }

    /// Counts the log entry of one of this worker's writes. An entry that is missed only causes one more backup.
    fn count_own_entry(&self, applied: Option<&v1::Applied>) {
        if applied.is_some_and(|applied| applied.entry.is_some()) {
            self.own_entries.fetch_add(1, Ordering::Relaxed);
        }
    }

    fn context(&self) -> Result<Option<v1::RequestContext>, Failure> {
        Ok(to_proto_context(&build_context(&self.options, None)?))
    }

    /// Runs the oldest queued job. If there is none, requests the scheduled job that is due, if any.
    async fn poll(&mut self) -> Result<(), Failure> {
        let jobs = fetch_jobs(&self.cluster).await?;
        self.continues_store = self.lease.has_other_members() && jobs.last_good_backup.is_some();
        let (queue, is_taking_over) = (self.queue, std::mem::take(&mut self.is_taking_over));
        let oldest = |state: v1::JobState| {
            let mut own = jobs.jobs.iter().filter(|job| Queue::for_kind(job.kind()) == queue);
            own.rfind(|job| job.state() == state)
        };
        let abandoned = oldest(v1::JobState::Running).filter(|_| is_taking_over);
        let queued = abandoned.or(oldest(v1::JobState::Queued));
        if self.queue == Queue::Training {
            if let Some(job) = queued {
                Box::pin(self.run_job(job)).await?;
            }
            return Ok(());
        }
        let log_size = jobs.read_point.as_ref().map_or(0, |read_point| read_point.log_size);
        // A restored cluster can have a shorter log, so the count is only compared for equality.
        let changes = log_size.wrapping_sub(self.own_entries.load(Ordering::Relaxed));
        let nightly = self.nightly.is_some();
        // A worker may enable the nightly schedule on any poll, but disables it only on its first poll. Otherwise, two
        // workers with different `--backup-at` options would keep toggling it.
        if jobs.nightly_backup != nightly && (nightly || self.started_ms.is_none()) {
            let context = self.context()?;
            let request = v1::SetBackupScheduleRequest { context, nightly };
            let response = self.cluster.call(&request).await?;
            self.count_own_entry(response.applied.as_ref());
        }
        let started_ms = *self.started_ms.get_or_insert(jobs.now_ms);
        if let Some(job) = queued {
            let succeeded = Box::pin(self.run_job(job)).await?;
            if succeeded && job.kind() == v1::JobKind::Backup {
                self.backed_up_changes = Some(changes);
            }
            return Ok(());
        }
        let scheduled_ms = self.nightly.as_ref().and_then(|daily| daily.latest_ms(jobs.now_ms));
        let scheduled = scheduled_ms.and_then(|scheduled_ms| schedule::due_job(&jobs, scheduled_ms, started_ms));
        let is_change_due = self.backed_up_changes != Some(changes)
            && self
                .backup_interval
                .is_some_and(|interval| schedule::may_back_up_change(&jobs, interval, started_ms));
        if let Some(kind) = scheduled.or(is_change_due.then_some(v1::JobKind::Backup)) {
            let request = v1::RequestBackupRequest {
                context: self.context()?,
                test_restore: kind == v1::JobKind::TestRestore,
            };
            let response = self.cluster.call(&request).await?;
            self.count_own_entry(response.applied.as_ref());
        }
        Ok(())
    }

    /// Claims and runs a job, and reports its result. Returns whether it succeeded.
    async fn run_job(&self, job: &v1::Job) -> Result<bool, Failure> {
        // A running job belongs to the workers' common name, so it is resumed with a report instead of a claim.
        let first_update = match job.state() {
            v1::JobState::Running => Update::Progress(Progress::default()),
            _ => Update::Claim(true),
        };
        self.update_job(job.id, first_update).await?;
        print_stderr(format!(
            "Job {} started: {}.",
            job.id,
            backup::jobs::kind_name(job.kind())
        ));
        let (progress, latest_progress) = watch::channel(Progress::default());
        let stopped = async {
            self.stop.cancelled().await;
            if job.kind() == v1::JobKind::Backup {
                sleep(BACKUP_STOP_GRACE).await;
            }
        };
        // Dropping `execute` kills the child process.
        let outcome = tokio::select! {
            outcome = Box::pin(self.execute(job, &progress)) => Some(outcome),
            () = Box::pin(self.report_progress_until_ended(job.id, &latest_progress)) => None,
            () = sleep(JOB_TIMEOUT) => Some(Err(Failure::new(Exit::Error, "it did not finish within 24 hours"))),
            () = stopped => Some(Err(Failure::new(Exit::Error, "the worker was stopped"))),
        };
        let delivered = match outcome {
            Some(Ok(success)) => self.update_job(job.id, Update::Success(success)).await,
            Some(Err(failure)) => Err(failure),
            None => {
                print_stderr(format!("Job {} was cancelled.", job.id));
                return Ok(false);
            }
        };
        let succeeded = delivered.is_ok();
        match delivered {
            Ok(()) => print_stderr(format!("Job {} succeeded.", job.id)),
            Err(failure) => {
                let cause = child::summarize_error(&failure.to_string());
                print_stderr(format!("Job {} failed: {cause}", job.id));
                self.update_job(job.id, Update::Failure(cause)).await?;
            }
        }
        Ok(succeeded)
    }

    async fn update_job(&self, job: u64, update: Update) -> Result<(), Failure> {
        let request = v1::UpdateJobRequest {
            context: self.context()?,
            job,
            update: Some(update),
        };
        let response = self.retry(async || self.cluster.call(&request).await).await?;
        self.count_own_entry(response.applied.as_ref());
        Ok(())
    }

    /// Retries an idempotent write while the cluster is unavailable.
    async fn retry<T>(&self, write: impl AsyncFn() -> Result<T, Failure>) -> Result<T, Failure> {
        let mut attempts = 0;
        loop {
            let result = Box::pin(write()).await;
            attempts += 1;
            let is_transient = result.as_ref().is_err_and(|failure| {
                failure.exit == Exit::Unreachable || matches!(failure.write, Some(FailedWriteOutcome::Unknown))
            });
            if !is_transient || attempts == DELIVERY_ATTEMPTS || self.stop.is_cancelled() {
                return result;
            }
            sleep(POLL_INTERVAL).await;
        }
    }

    /// Reports progress until the job is cancelled or replaced. A cluster outage does not end the job.
    async fn report_progress_until_ended(&self, id: u64, latest_progress: &watch::Receiver<Progress>) {
        let (mut sent, mut sent_at) = (Progress::default(), Instant::now());
        loop {
            sleep(POLL_INTERVAL).await;
            let Ok(jobs) = fetch_jobs(&self.cluster).await else {
                continue;
            };
            let is_running = jobs
                .jobs
                .iter()
                .any(|job| job.id == id && job.state() == v1::JobState::Running);
            let progress = latest_progress.borrow().clone();
            let interval = if progress == sent {
                KEEP_ALIVE_INTERVAL
            } else {
                PROGRESS_INTERVAL
            };
            if is_running && sent_at.elapsed() < interval {
                continue;
            }
            match self.update_job(id, Update::Progress(progress.clone())).await {
                Err(failure) if matches!(failure.reason.as_deref(), Some("JOB_CONFLICT" | "UNKNOWN_JOB")) => return,
                _ => (sent, sent_at) = (progress, Instant::now()),
            }
        }
    }

    async fn execute(&self, job: &v1::Job, progress: &watch::Sender<Progress>) -> Result<Success, Failure> {
        let _scratch = ScratchGuard::create(&self.scratch_dir)?;
        let training_dir = self.scratch_dir.join("trained");
        let started_at = Instant::now();
        let mut result = Box::pin(child::run(self.command(job, &training_dir)?, progress)).await;
        if result.is_err() && job.kind() == v1::JobKind::Backup && started_at.elapsed() < BACKUP_RERUN_WINDOW {
            sleep(POLL_INTERVAL).await;
            if Box::pin(self.retry(async || fetch_jobs(&self.cluster).await))
                .await
                .is_ok()
            {
                result = Box::pin(child::run(self.command(job, &training_dir)?, progress)).await;
            }
        }
        result?;
        if job.kind() != v1::JobKind::Training {
            return Ok(Success {
                store: public_store_url(&self.store_url),
                ..Success::default()
            });
        }
        let report_html = files::read(&training_dir.join("report.html"))?.into();
        let propose = async || policy::propose_trained(&self.global, &training_dir, &self.options).await;
        Ok(Success {
            result: Some(self.retry(propose).await?),
            report_html,
            store: String::new(),
        })
    }

    /// Builds a job's command line. Only numeric values from the request are interpolated into it.
    fn command(&self, job: &v1::Job, training_dir: &Path) -> Result<Command, Failure> {
        let mut command = Command::new(&self.binary);
        match job.kind() {
            v1::JobKind::Backup => self.add_backup_args(&mut command, self.continues_store).arg("--job"),
            v1::JobKind::TestRestore => command
                .args([
                    "cluster",
                    "test-restore",
                    "--from",
                    self.store_url.as_str(),
                    "--data-dir",
                ])
                .arg(&self.data_dir)
                .args(self.lease.is_enabled().then_some("--any-node")),
            v1::JobKind::Training => command
                .args(["commission", "--from-cluster", "--to"])
                .arg(training_dir)
                .arg(format!("--hold-rate={}", f64::from(job.hold_rate_ppm) / 10_000.0))
                .arg(format!("--name=trained-{}", job.id))
                .args(job.quick.then_some("--quick")),
            v1::JobKind::Unspecified => {
                return Err(Failure::new(Exit::Error, "unknown kind of job; upgrade the worker"));
            }
        };
        Ok(self.with_connection(command))
    }

    fn add_backup_args<'a>(&self, command: &'a mut Command, continues_store: bool) -> &'a mut Command {
        command
            .args(["cluster", "backup", "--to", self.store_url.as_str()])
            .arg(format!("--keep-days={}", self.keep_days))
            .args(continues_store.then_some("--continue-store"))
            .arg("--data-dir")
            .arg(&self.data_dir)
    }

    /// Adds the options and the environment that all child processes share.
    fn with_connection(&self, mut command: Command) -> Command {
        command
            .arg("--output=json")
            .arg(format!("--endpoint={}", self.global.endpoints.join(",")))
            .arg(format!("--timeout={}ms", self.global.timeout.as_millis()))
            .args(
                self.global
                    .server_name
                    .iter()
                    .map(|name| format!("--server-name={name}")),
            )
            .env("TMPDIR", &self.scratch_dir);
        if let Some(identity) = &self.global.identity {
            command.arg("--identity").arg(identity);
        }
        command
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn backups_after_changes_are_on_by_default_only_with_nightly_backups() {
        let seconds = |text, is_nightly| {
            let interval = parse_backup_interval(text, is_nightly).ok()?;
            Some(interval.map(|interval| interval.as_secs()))
        };
        assert_eq!(seconds(None, true), Some(Some(60)));
        assert_eq!(seconds(None, false), Some(None));
        assert_eq!(seconds(Some("never"), true), Some(None));
        assert_eq!(seconds(Some("5m"), false), Some(Some(300)));
        assert_eq!(seconds(Some("0"), true), None);
    }

    #[test]
    fn the_logged_store_has_no_credentials() {
        assert_eq!(
            public_store_url("s3://key:secret@customs/port?token=1"),
            "s3://customs/port"
        );
        assert_eq!(public_store_url("file:///mnt/backup"), "file:///mnt/backup");
    }
}
