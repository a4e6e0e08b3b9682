//! The benchmark harness: a working directory, the systems under test and a progress bar. It cleans up at the end.

use std::io::IsTerminal;
use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::{Context, bail, ensure};
use indicatif::{ProgressBar, ProgressStyle};
use portcullis_command::global::GlobalOptions;
use tempfile::TempDir;
use tokio::time::{Instant, sleep};
use tokio_util::sync::CancellationToken;
use tokio_util::task::TaskTracker;

use super::machine::Machine;
use super::system::{System, SystemKind};
use super::{etcd, other_release};
use crate::args::{ComparisonArgs, DEFAULT_NODES, NodesArgs, OtherSystem};

/// The systems are idle when together they use less than this share of a core.
const IDLE_CPU: f64 = 0.25;
/// The window over which CPU use is sampled.
const IDLE_WINDOW: Duration = Duration::from_millis(500);
/// The longest wait for the systems to become idle.
const IDLE_TIMEOUT: Duration = Duration::from_secs(15);

/// The working directory of a benchmark.
enum WorkDir {
    /// Removed at the end.
    Temporary(TempDir),
    /// Specified with `--dir`, and kept afterwards.
    Persistent(PathBuf),
}

/// The environment in which a benchmark runs.
pub(super) struct Harness {
    work_dir: WorkDir,
    pub(super) machine: Machine,
    pub(super) systems: Vec<System>,
    progress_bar: Option<ProgressBar>,
    threads: TaskTracker,
    interrupt: Interrupt,
}

/// Signals to blocking work that the benchmark was interrupted.
#[derive(Clone, Default)]
pub(super) struct Interrupt(CancellationToken);

impl Interrupt {
    /// Fails once the work should stop.
    pub(super) fn check(&self) -> anyhow::Result<()> {
        ensure!(!self.0.is_cancelled(), "interrupted");
        Ok(())
    }
}

impl Harness {
    /// Runs a benchmark in a new harness, and cleans up. Returns `None` after SIGINT or SIGTERM.
    ///
    /// # Errors
    /// Fails if the directory is unusable or the benchmark fails.
    pub(super) async fn run<T>(
        dir: Option<&Path>,
        measure: impl AsyncFnOnce(&mut Self) -> anyhow::Result<T>,
    ) -> anyhow::Result<Option<T>> {
        let interrupted = portcullis_client::signal::shutdown_signal();
        let mut harness = Self::new(dir)?;
        let result = tokio::select! {
            result = Box::pin(measure(&mut harness)) => Some(result),
            () = interrupted => None,
        };
        harness.clean_up().await;
        result.transpose()
    }

    /// Runs `work` on its own thread. `work` must check the [`Interrupt`] often, because the cleanup waits for the
    /// thread to finish.
    pub(super) async fn run_blocking<T: Send + 'static>(
        &self,
        work: impl FnOnce(&Interrupt) -> anyhow::Result<T> + Send + 'static,
    ) -> anyhow::Result<T> {
        let interrupt = self.interrupt.clone();
        self.threads.spawn_blocking(move || work(&interrupt)).await?
    }

    /// Creates a harness with no systems.
    ///
    /// # Errors
    /// Fails if the directory is unusable.
    fn new(dir: Option<&Path>) -> anyhow::Result<Self> {
        let work_dir = match dir {
            None => WorkDir::Temporary(
                tempfile::Builder::new()
                    .prefix("portcullis-bench-")
                    .tempdir()
                    .context("creating a temporary directory; choose another location with --dir")?,
            ),
            Some(dir) => {
                std::fs::create_dir_all(dir).with_context(|| format!("--dir: creating {}", dir.display()))?;
                if std::fs::read_dir(dir)?.next().is_some() {
                    bail!("--dir: {} is not empty; specify a new directory", dir.display());
                }
                // The nodes have a different working directory than this process.
                WorkDir::Persistent(dir.canonicalize()?)
            }
        };
        let machine = Machine::detect(work_dir.path())?;
        Ok(Self {
            work_dir,
            machine,
            systems: Vec::new(),
            progress_bar: None,
            threads: TaskTracker::new(),
            interrupt: Interrupt::default(),
        })
    }

    /// Starts a Portcullis cluster, unless endpoints were given, and the comparison system, if any.
    ///
    /// # Errors
    /// Fails if either system does not start.
    pub(super) async fn start_systems(
        &mut self,
        global: &GlobalOptions,
        args: &NodesArgs,
        comparison: &ComparisonArgs,
        enable_actors: bool,
        etcd_flags: &[String],
    ) -> anyhow::Result<()> {
        if global.endpoints_given {
            anyhow::ensure!(
                !args.tls && args.set.is_empty() && args.program.is_none(),
                "--tls, --set and --program cannot configure a running cluster: omit them or --endpoint"
            );
            // `--beside` names a system to compare with. `--nodes` is then allowed, because it sets the size of that
            // system.
            anyhow::ensure!(
                args.nodes == DEFAULT_NODES || comparison.beside.is_some(),
                "--nodes cannot resize a running cluster: omit it or --endpoint"
            );
        }
        self.set_message("starting");
        let dir = self.work_dir.path().to_owned();
        // Report missing prerequisites before starting anything.
        let other_system = match comparison.beside {
            Some(OtherSystem::Etcd) => Some(System::etcd(&dir, &comparison.etcd, args.nodes, etcd_flags)?),
            None => None,
        };
        let system = if global.endpoints_given {
            self.machine
                .warnings
                .push("the cluster was already running, so its hardware is unknown".to_owned());
            System::existing(&global.endpoints)
        } else {
            System::portcullis(&dir, args, enable_actors)?
        };
        self.add_system(system, args)?;
        self.systems.extend(other_system);
        for system in &mut self.systems {
            system.start().await?;
        }
        if let Some(system) = self.systems.iter().find(|system| system.kind == SystemKind::Etcd)
            && let Some(address) = system.addresses.values().next()
            && let Some(status) = etcd::status(address).await
        {
            self.machine.etcd = Some(format!("etcd {}", status.version));
        }
        Ok(())
    }

    /// Adds a Portcullis cluster without starting it. Its nodes will run the binary that `args` names.
    pub(super) fn add_system(&mut self, mut system: System, args: &NodesArgs) -> anyhow::Result<()> {
        if let Some(program) = &args.program {
            other_release::use_program(&mut system, program)?;
            self.machine.nodes_program = Some(program.display().to_string());
        }
        self.systems.push(system);
        Ok(())
    }

    /// Shows a progress bar of `steps` steps on standard error, if that is a terminal.
    pub(super) fn start_progress(&mut self, steps: u64) {
        self.progress_bar = std::io::stderr().is_terminal().then(|| {
            let bar = ProgressBar::new(steps);
            bar.set_style(
                ProgressStyle::with_template("{bar:30} {pos}/{len}  {msg}")
                    .unwrap_or_else(|_| ProgressStyle::default_bar()),
            );
            bar.enable_steady_tick(Duration::from_millis(250));
            bar
        });
    }

    /// Sets the message of the progress bar.
    pub(super) fn set_message(&self, message: &str) {
        if let Some(bar) = &self.progress_bar {
            bar.set_message(message.to_owned());
        }
    }

    /// Sets the message of the progress bar. Without a bar, prints it as a line on standard error.
    pub(super) fn report_progress(&self, message: &str) {
        match self.progress_bar {
            Some(_) => self.set_message(message),
            None => eprintln!("{message}"),
        }
    }

    /// Advances the progress bar by one step.
    pub(super) fn advance_progress(&self) {
        if let Some(bar) = &self.progress_bar {
            bar.inc(1);
        }
    }

    /// Waits until all systems finish background work, such as snapshots or compaction, which would slow the
    /// next round. Gives up after [`IDLE_TIMEOUT`].
    pub(super) async fn wait_until_idle(&self) {
        let deadline = Instant::now() + IDLE_TIMEOUT;
        let total_cpu = || self.systems.iter().filter_map(System::cpu_time).sum::<Duration>();
        loop {
            let before = total_cpu();
            sleep(IDLE_WINDOW).await;
            if total_cpu().saturating_sub(before) < IDLE_WINDOW.mul_f64(IDLE_CPU) || Instant::now() > deadline {
                return;
            }
        }
    }

    /// The working directory.
    pub(super) fn dir(&self) -> &Path {
        self.work_dir.path()
    }

    /// Stops every process and removes the temporary directory.
    async fn clean_up(mut self) {
        self.interrupt.0.cancel();
        self.threads.close();
        self.threads.wait().await;
        if let Some(bar) = self.progress_bar.take() {
            bar.finish_and_clear();
        }
        for system in &mut self.systems {
            system.stop().await;
        }
        if let WorkDir::Temporary(dir) = self.work_dir
            && let Err(error) = dir.close()
        {
            eprintln!("portcullis: cannot remove the temporary directory: {error}");
        }
    }
}

impl WorkDir {
    fn path(&self) -> &Path {
        match self {
            Self::Temporary(dir) => dir.path(),
            Self::Persistent(dir) => dir,
        }
    }
}
