//! Where a measurement runs: a folder, the systems in it, and what a person sees meanwhile. Nothing of it is left at the end.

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

use super::etcd;
use super::machine::Machine;
use super::system::{Kind, System};
use crate::args::{ComparisonArgs, NodesArgs, OtherSystem};

/// Systems that use less than this share of a core together are at rest.
const AT_REST: f64 = 0.25;
/// How long that is looked at.
const REST_LOOK: Duration = Duration::from_millis(500);
/// Nobody waits longer for it.
const REST_WITHIN: Duration = Duration::from_secs(15);

/// The folder of a measurement.
enum Folder {
    /// Removed at the end.
    Temporary(TempDir),
    /// Kept.
    Given(PathBuf),
}

/// A measurement's surroundings.
pub(super) struct Bed {
    folder: Folder,
    pub(super) machine: Machine,
    pub(super) systems: Vec<System>,
    bar: Option<ProgressBar>,
    threads: TaskTracker,
    interrupt: Interrupt,
}

/// Tells blocking work that the benchmark was interrupted.
#[derive(Clone, Default)]
pub(super) struct Interrupt(CancellationToken);

impl Interrupt {
    /// Fails once the work should stop.
    pub(super) fn check(&self) -> anyhow::Result<()> {
        ensure!(!self.0.is_cancelled(), "interrupted");
        Ok(())
    }
}

impl Bed {
    /// Runs a benchmark in a new bed, and cleans up. Returns `None` after SIGINT or SIGTERM.
    ///
    /// # Errors
    /// When the folder cannot be used, or the benchmark fails.
    pub(super) async fn run<T>(
        dir: Option<&Path>,
        measure: impl AsyncFnOnce(&mut Self) -> anyhow::Result<T>,
    ) -> anyhow::Result<Option<T>> {
        let interrupted = portcullis_client::signal::asked_to_stop();
        let mut bed = Self::make(dir)?;
        let result = tokio::select! {
            result = Box::pin(measure(&mut bed)) => Some(result),
            () = interrupted => None,
        };
        bed.end().await;
        result.transpose()
    }

    /// Runs `work` on its own thread. It must check the [`Interrupt`] often, because the cleanup waits for it.
    pub(super) async fn blocking<T: Send + 'static>(
        &self,
        work: impl FnOnce(&Interrupt) -> anyhow::Result<T> + Send + 'static,
    ) -> anyhow::Result<T> {
        let interrupt = self.interrupt.clone();
        self.threads.spawn_blocking(move || work(&interrupt)).await?
    }

    /// A bed without systems.
    ///
    /// # Errors
    /// When the folder cannot be used.
    fn make(dir: Option<&Path>) -> anyhow::Result<Self> {
        let folder = match dir {
            None => Folder::Temporary(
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
                // The nodes run elsewhere than this process.
                Folder::Given(dir.canonicalize()?)
            }
        };
        let machine = Machine::look(folder.path())?;
        Ok(Self {
            folder,
            machine,
            systems: Vec::new(),
            bar: None,
            threads: TaskTracker::new(),
            interrupt: Interrupt::default(),
        })
    }

    /// Lays out ours, or takes the one that was named, and the one beside it; then starts them.
    ///
    /// # Errors
    /// When one of them does not come up.
    pub(super) async fn start(
        &mut self,
        global: &GlobalOptions,
        args: &NodesArgs,
        other: &ComparisonArgs,
        actors: bool,
        etcd_flags: &[String],
    ) -> anyhow::Result<()> {
        self.say("starting");
        let dir = self.folder.path().to_owned();
        // Whatever is missing is said before anything is started.
        let beside = match other.beside {
            Some(OtherSystem::Etcd) => Some(System::etcd(&dir, &other.etcd, args.nodes, etcd_flags)?),
            None => None,
        };
        self.systems.push(if global.endpoints_given {
            self.machine
                .warnings
                .push("the cluster was already running, so its hardware is unknown".to_owned());
            System::existing(&global.endpoints)
        } else {
            System::portcullis(&dir, args, actors)?
        });
        self.systems.extend(beside);
        for system in &mut self.systems {
            system.start().await?;
        }
        if let Some(system) = self.systems.iter().find(|system| system.kind == Kind::Etcd)
            && let Some(address) = system.addresses.values().next()
            && let Some(status) = etcd::status(address).await
        {
            self.machine.etcd = Some(format!("etcd {}", status.version));
        }
        Ok(())
    }

    /// Shows a bar of so many steps on standard error, if that is a terminal.
    pub(super) fn expect(&mut self, steps: u64) {
        self.bar = std::io::stderr().is_terminal().then(|| {
            let bar = ProgressBar::new(steps);
            bar.set_style(
                ProgressStyle::with_template("{bar:30} {pos}/{len}  {msg}")
                    .unwrap_or_else(|_| ProgressStyle::default_bar()),
            );
            bar.enable_steady_tick(Duration::from_millis(250));
            bar
        });
    }

    /// What is being done.
    pub(super) fn say(&self, what: &str) {
        if let Some(bar) = &self.bar {
            bar.set_message(what.to_owned());
        }
    }

    /// One step is done.
    pub(super) fn step(&self) {
        if let Some(bar) = &self.bar {
            bar.inc(1);
        }
    }

    /// Waits until no system has work left from the last turn, such as indexes, snapshots or compaction: it would take the
    /// machine from the next. After [`REST_WITHIN`] the turn begins all the same.
    pub(super) async fn rest(&self) {
        let deadline = Instant::now() + REST_WITHIN;
        let used = || self.systems.iter().filter_map(System::cpu).sum::<Duration>();
        loop {
            let before = used();
            sleep(REST_LOOK).await;
            if used().saturating_sub(before) < REST_LOOK.mul_f64(AT_REST) || Instant::now() > deadline {
                return;
            }
        }
    }

    /// The folder.
    pub(super) fn dir(&self) -> &Path {
        self.folder.path()
    }

    /// Ends every process and removes what is temporary.
    async fn end(mut self) {
        self.interrupt.0.cancel();
        self.threads.close();
        self.threads.wait().await;
        if let Some(bar) = self.bar.take() {
            bar.finish_and_clear();
        }
        for system in &mut self.systems {
            system.stop().await;
        }
        if let Folder::Temporary(dir) = self.folder
            && let Err(error) = dir.close()
        {
            eprintln!("portcullis: cannot remove the temporary directory: {error}");
        }
    }
}

impl Folder {
    fn path(&self) -> &Path {
        match self {
            Self::Temporary(dir) => dir.path(),
            Self::Given(dir) => dir,
        }
    }
}
