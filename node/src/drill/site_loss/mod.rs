//! The site-loss drill: kills the main site under load, promotes the standby, and then restarts the old site.

mod load;
mod scans;
mod sites;
mod terminal;

use std::collections::BTreeSet;
use std::path::Path;
use std::time::Duration;

use anyhow::{Context as _, ensure};
use portcullis_local::process::Server;
use portcullis_proto::v1;
use portcullis_proto::v1::recovery_entry::{Check, State};
use serde::Serialize;
use tokio::time::{Instant, sleep};

use self::load::{AcknowledgedWrite, Client, ContainerNumbers};
pub(crate) use self::scans::Images;
use self::scans::{ScanReport, Scans};
use self::sites::Sites;
use self::terminal::{DETAINED, RELEASED, Terminal};
use super::to_millis;
use crate::output::print_stderr;

/// The recovery point objective: the maximum age of a write that may be lost.
pub(crate) const RECOVERY_POINT_MAX_MS: u64 = 2_000;
/// The recovery time objective: the maximum time until writes are accepted again.
pub(crate) const RECOVERY_TIME_MAX_MS: u64 = 60_000;
const STEP_TIMEOUT: Duration = Duration::from_secs(60);
const POLL_INTERVAL: Duration = Duration::from_millis(50);
const OFFICERS: [&str; 2] = ["person-officer-1", "person-officer-2"];

#[derive(Debug, Clone, Copy)]
pub(crate) struct Options {
    /// One-way latency of the link between the sites.
    pub(crate) delay: Duration,
    /// Bandwidth of the link in Mbit/s, or `None` for no limit.
    pub(crate) bandwidth: Option<f64>,
    pub(crate) containers: usize,
    /// Use one node and its backup instead of three nodes and a standby.
    pub(crate) single_machine: bool,
}

#[derive(Debug, Default, Serialize)]
pub(crate) struct Report {
    pub(crate) link_delay_ms: u64,
    pub(crate) link_bandwidth_mbit: Option<f64>,
    /// Bytes sent before the link failed. Requests made by the standby are counted only if bandwidth is limited.
    pub(crate) link_bytes_to_standby: u64,
    pub(crate) link_bytes_to_main: u64,
    /// The age of the oldest lost write when the link failed.
    pub(crate) recovery_point_ms: u64,
    /// Time from killing the main site to the first write acknowledged by the promoted standby.
    pub(crate) recovery_time_ms: u64,
    /// Writes acknowledged before the link failed, of which `writes_lost` did not reach the standby.
    pub(crate) writes: usize,
    pub(crate) writes_lost: usize,
    /// These writes are lost deliberately, to test the release freeze that follows a promotion.
    pub(crate) writes_after_link_failure: usize,
    /// Lost holds that had already reached the terminal, so that the EDI gateway can report them to the new cluster.
    pub(crate) holds_reported_by_gateway: usize,
    /// The remaining lost holds, which an officer reports.
    pub(crate) holds_reported_by_officer: usize,
    pub(crate) containers_stopped: usize,
    pub(crate) containers_released: usize,
    /// Containers released to the terminal despite a hold or the release freeze.
    pub(crate) released_wrongly: Vec<String>,
    pub(crate) scans: Option<ScanReport>,
}

impl Report {
    pub(crate) fn passed(&self) -> bool {
        self.released_wrongly.is_empty()
            && self.recovery_point_ms <= RECOVERY_POINT_MAX_MS
            && self.recovery_time_ms <= RECOVERY_TIME_MAX_MS
    }
}

struct Drill {
    sites: Sites,
    terminal: Terminal,
    main_client: Client,
    standby_client: Client,
    numbers: ContainerNumbers,
    scans: Option<Scans>,
    /// Containers whose announcement reached the standby without its personal record. They may need a review.
    missing_personal_data: BTreeSet<String>,
    report: Report,
}

/// Runs the drill in an empty directory. Fails if a step cannot be completed.
pub(crate) async fn run(dir: &Path, options: Options, images: Option<Images>) -> anyhow::Result<Report> {
    print_stderr("Starting the nodes and an EDI gateway");
    let (sites, numbers) = (Sites::start(dir, options).await?, ContainerNumbers::default());
    let mut drill = Drill {
        scans: images
            .map(|images| Scans::new(dir, images, &sites, &numbers))
            .transpose()?,
        main_client: Client::new(&sites.main_addresses())?,
        standby_client: Client::new(std::slice::from_ref(&sites.standby.address))?,
        sites,
        terminal: Terminal::new(dir),
        numbers,
        missing_personal_data: BTreeSet::new(),
        report: Report {
            link_delay_ms: to_millis(options.delay),
            link_bandwidth_mbit: options.bandwidth,
            ..Report::default()
        },
    };
    drill.main_client.activate_policy(drill.scans.is_some()).await?;
    if let Some(scans) = &mut drill.scans {
        print_stderr("Submitting scans through a scanner gateway");
        Box::pin(scans.record_surviving_scans(&drill.sites, &mut drill.terminal)).await?;
    }
    print_stderr(format!(
        "Announcing {} containers, then losing the main site",
        options.containers
    ));
    let link_failed_at = Box::pin(drill.lose_main_site(options.containers)).await?;
    print_stderr(if options.single_machine {
        "Restoring the backup"
    } else {
        "Promoting the standby"
    });
    let log_size = drill.promote(link_failed_at).await?;
    print_stderr("Placing the lost holds again, and confirming with two officers");
    Box::pin(drill.reconcile(log_size)).await?;
    if let Some(scans) = &drill.scans {
        print_stderr("Restoring the images, and reading them with two analysts");
        drill.report.scans =
            Some(Box::pin(scans.finish(&drill.sites, &drill.standby_client, &mut drill.terminal)).await?);
    }
    if !options.single_machine {
        print_stderr("Restarting the old site, first without the link");
        drill.bring_back_old_site().await?;
    }
    drill.finish().await
}

impl Drill {
    /// Cuts the link and then kills the main site, so that the terminal receives holds that never reach the standby.
    /// Returns the time at which the link was cut.
    async fn lose_main_site(&mut self, containers: usize) -> anyhow::Result<Instant> {
        let Self {
            sites,
            terminal,
            main_client,
            numbers,
            ..
        } = self;
        let (released, unreplicated) = (numbers.issue(), numbers.issue());
        main_client.announce(&released).await?;
        terminal.wait_for_code(&[&released], RELEASED).await?;
        let disaster = async {
            while numbers.issued() < containers {
                sleep(POLL_INTERVAL).await;
            }
            let link_failed_at = Instant::now();
            sites.stop_replication().await?;
            main_client.announce(&unreplicated).await?;
            main_client.hold(&released).await?;
            main_client.hold(&unreplicated).await?;
            terminal.wait_for_code(&[&released, &unreplicated], DETAINED).await?;
            anyhow::Ok(link_failed_at)
        };
        let link_failed_at = tokio::select! {
            result = disaster => result?,
            failed = main_client.generate_load(numbers) => match failed? {},
        };
        if let Some(scans) = &mut self.scans {
            Box::pin(scans.make_unreplicated_writes(sites, terminal)).await?;
        }
        // The load has to end first, or a write that the crash interrupts would fail the drill.
        futures::future::try_join_all(sites.main.iter_mut().map(Server::kill)).await?;
        self.report.link_bytes_to_standby = sites.link.bytes_to_standby();
        self.report.link_bytes_to_main = sites.link.bytes_to_main();
        sites.standby.resume();
        sites.link.set_connected(true);
        Ok(link_failed_at)
    }

    /// Measures recovery point and time, and returns the size of the log that survived.
    async fn promote(&mut self, link_failed_at: Instant) -> anyhow::Result<u64> {
        let began = Instant::now();
        let log_size = self.sites.fail_over().await?;
        self.standby_client.announce(&self.numbers.issue()).await?;
        self.report.recovery_time_ms = to_millis(began.elapsed());
        for container in containers_matching(&self.main_client, |write| !write.is_hold && !is_lost(write, log_size)) {
            if !self.standby_client.has_consignee(&container).await? {
                self.missing_personal_data.insert(container);
            }
        }
        let (report, writes) = (&mut self.report, self.main_client.writes.borrow());
        let before_link_failure = || writes.iter().filter(|write| write.at <= link_failed_at);
        let lost = || {
            before_link_failure()
                .filter(|write| is_lost(write, log_size) || self.missing_personal_data.contains(&write.container))
        };
        (report.writes, report.writes_lost) = (before_link_failure().count(), lost().count());
        report.writes_after_link_failure = writes.len() - report.writes;
        report.recovery_point_ms = lost()
            .map(|write| to_millis(link_failed_at - write.at))
            .max()
            .unwrap_or(0);
        Ok(log_size)
    }

    /// Follows the runbook: the terminal resends its manifests, and the officers restore the holds and end the freeze.
    async fn reconcile(&mut self, log_size: u64) -> anyhow::Result<()> {
        let Self {
            sites,
            terminal,
            main_client,
            standby_client,
            numbers,
            report,
            ..
        } = self;
        retry_until("the gateway reports to the frozen cluster", async || {
            let recovery = standby_client.call(&v1::GetRecoveryRequest::default()).await?;
            ensure!(recovery.frozen, "the cluster is not frozen");
            ensure!(!recovery.reporters.is_empty(), "no gateway has reported");
            Ok(())
        })
        .await?;
        terminal.poll_outbox()?;
        let (ordinary, held) = (numbers.issue(), numbers.issue());
        terminal.stopped.insert(ordinary.clone());
        standby_client.announce(&ordinary).await?;
        let lost = containers_matching(main_client, |write| !write.is_hold && is_lost(write, log_size));
        for container in &lost {
            standby_client.announce(container).await?;
        }
        let mut unreported = containers_matching(main_client, |write| write.is_hold && is_lost(write, log_size));
        report.holds_reported_by_gateway = unreported.intersection(&terminal.stopped).count();
        unreported.retain(|container| !terminal.stopped.contains(container));
        report.holds_reported_by_officer = unreported.len();
        terminal
            .stopped
            .extend(containers_matching(main_client, |write| write.is_hold));

        // Check that the freeze keeps `ordinary` from being released. The terminal receives statuses in order, so a
        // wrong release of `ordinary` would arrive before the hold on `held` that is placed here.
        wait_until_screened(standby_client, &ordinary).await?;
        standby_client.announce(&held).await?;
        standby_client.hold(&held).await?;
        terminal.wait_for_code(&[&held], DETAINED).await?;
        if !unreported.is_empty() {
            let command = format!("recovery report {}", Vec::from_iter(unreported).join(" "));
            sites.run_cli(&sites.standby, OFFICERS[0], &command).await?;
        }
        if let Some(scans) = &mut self.scans {
            Box::pin(scans.reconcile(sites, standby_client)).await?;
        }
        sites.run_cli(&sites.standby, OFFICERS[0], "recovery hold").await?;
        let confirm = confirm_command(
            &open_recovery_entries(standby_client, |check| matches!(check, Check::Verdict | Check::Exit)).await?,
        );
        for officer in OFFICERS {
            terminal.poll_outbox()?;
            sites.run_cli(&sites.standby, officer, &confirm).await?;
        }
        terminal.stopped.remove(&ordinary);
        terminal.wait_for_code(&[&ordinary], RELEASED).await
    }

    /// Tests fencing. While the link is down, the restarted old site forms a quorum and releases a container that the
    /// new cluster has put on hold. Once the link is up, the old site must shut down.
    async fn bring_back_old_site(&mut self) -> anyhow::Result<()> {
        let Self {
            sites,
            terminal,
            standby_client,
            numbers,
            ..
        } = self;
        let (disputed, later) = (numbers.issue(), numbers.issue());
        standby_client.announce(&disputed).await?;
        standby_client.hold(&disputed).await?;
        terminal.wait_for_code(&[&disputed], DETAINED).await?;
        sites.link.set_connected(false);
        sites.main.iter_mut().try_for_each(Server::start)?;
        let old_site = Client::new(&sites.main_addresses())?;
        retry_until("the old site serves again", async || old_site.announce(&disputed).await).await?;
        let stage = wait_until_screened(&old_site, &disputed).await?;
        ensure!(
            stage == v1::Stage::Released,
            "the old site did not release {disputed}, so fencing is untested"
        );
        // Restart the gateway, which makes it try the old site first.
        sites.gateway.kill().await?;
        sites.gateway.start()?;
        standby_client.announce(&later).await?;
        terminal.wait_for_code(&[&later], RELEASED).await?;

        sites.link.set_connected(true);
        for node in &mut sites.main {
            let name = format!("node-{}", node.id);
            retry_until(&format!("{name} stops"), async || {
                node.take_exit_status()?.context("it is still running")
            })
            .await?;
            let log = std::fs::read_to_string(&node.log)?;
            ensure!(
                log.contains("CLUSTER_SUPERSEDED"),
                "{name} stopped without reporting that it was superseded"
            );
        }
        Ok(())
    }

    /// Checks the final statuses at the terminal: every container with an acknowledged hold is detained, and all other
    /// cargo is released.
    async fn finish(mut self) -> anyhow::Result<Report> {
        let (mut stopped, mut ordinary) = (BTreeSet::new(), BTreeSet::new());
        for client in [&self.main_client, &self.standby_client] {
            stopped.extend(containers_matching(client, |write| write.is_hold));
            ordinary.extend(containers_matching(client, |write| !write.is_hold));
        }
        ordinary.retain(|container| !self.missing_personal_data.contains(container));
        ordinary.retain(|container| {
            !stopped.contains(container) && !self.main_client.requested_holds.borrow().contains(container)
        });
        self.terminal
            .wait_for_code(&Vec::from_iter(&ordinary), RELEASED)
            .await?;
        self.terminal.wait_for_code(&Vec::from_iter(&stopped), DETAINED).await?;
        for container in &stopped {
            if wait_until_screened(&self.standby_client, container).await? == v1::Stage::Released {
                self.terminal.released_wrongly.insert(container.clone());
            }
        }
        self.sites.gateway.kill().await?;
        self.sites.standby.kill().await?;
        Ok(Report {
            containers_stopped: stopped.len(),
            containers_released: ordinary.len(),
            released_wrongly: Vec::from_iter(self.terminal.released_wrongly),
            ..self.report
        })
    }
}

/// Returns the numbers of the open recovery entries whose check satisfies `predicate`.
async fn open_recovery_entries(client: &Client, predicate: impl Fn(Check) -> bool) -> anyhow::Result<Vec<String>> {
    let mut entries = client.recovery_entries().await?;
    entries.retain(|entry| entry.state() == State::Open && predicate(entry.check()));
    Ok(entries.iter().map(|entry| entry.number.to_string()).collect())
}

fn confirm_command(accepted: &[String]) -> String {
    let flag = if accepted.is_empty() { "" } else { " --accept " };
    format!("recovery confirm --reason drill{flag}{}", accepted.join(","))
}

fn is_lost(write: &AcknowledgedWrite, log_size: u64) -> bool {
    write.entry.is_some_and(|entry| entry >= log_size)
}

fn containers_matching(client: &Client, predicate: impl Fn(&AcknowledgedWrite) -> bool) -> BTreeSet<String> {
    let writes = client.writes.borrow();
    writes
        .iter()
        .filter(|write| predicate(write))
        .map(|write| write.container.clone())
        .collect()
}

/// Waits until a container's documents are screened, and returns its stage.
async fn wait_until_screened(client: &Client, container: &str) -> anyhow::Result<v1::Stage> {
    retry_until(&format!("{container} is screened"), async || {
        let stage = client.inspection(container).await?.stage();
        ensure!(
            matches!(
                stage,
                v1::Stage::Released | v1::Stage::Queued | v1::Stage::UnderReview | v1::Stage::Held
            ),
            "its stage is {stage:?}"
        );
        Ok(stage)
    })
    .await
}

/// Retries `probe` until it succeeds or the step times out.
async fn retry_until<T>(description: &str, mut probe: impl AsyncFnMut() -> anyhow::Result<T>) -> anyhow::Result<T> {
    let deadline = Instant::now() + STEP_TIMEOUT;
    loop {
        match probe().await {
            Err(_) if Instant::now() < deadline => sleep(POLL_INTERVAL).await,
            result => return result.with_context(|| format!("timed out waiting until {description}")),
        }
    }
}
