//! `bench month`: a soak test that checks whether a node's memory and disk use level off. A single real node processes
//! weeks of traffic in minutes on a simulated clock. Readings are placeholders at one thousandth of their simulated
//! size.

use std::collections::BTreeMap;
use std::path::Path;
use std::process::ExitCode;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use anyhow::{Context, ensure};
use bytes::Bytes;
use portcullis_command::failure::Exit;
use portcullis_command::global::{GlobalOptions, print_document};
use portcullis_command::layout::{Column, Layout};
use portcullis_consensus::{Consensus, Member, Settings, tcp_connector};
use portcullis_domain::command::{ClusterCommand, CommandBody, ExternalBody};
use portcullis_domain::equipment::EquipmentId;
use portcullis_domain::id::{ClusterId, LaneId, Timestamp};
use portcullis_domain::outcome::Outcome;
use portcullis_domain::policy::Policy;
use portcullis_domain::retention::Retention;
use portcullis_domain::version::Version;
use portcullis_driver::build::{self, NODE};
use portcullis_server::actor_ports::command_without_timestamp;
use portcullis_server::clock::unix_ms;
use portcullis_server::platform::Platform;
use portcullis_server::retention::Sweep;
use serde_json::{Value, json};
use tokio::time::sleep;

use super::visits::VisitGenerator;
use crate::args::MonthArgs;

/// Number of containers processed concurrently, one per lane.
const LANES: u32 = 64;
const DAY_MS: u64 = 24 * 3600 * 1000;
/// Size ratio of real readings to their placeholders.
const READING_SIZE_SCALE: u64 = 1000;
/// Never dialled, because the node has no peers.
const ADDRESS: &str = "127.0.0.1:1";
/// Maximum wait for a day's expired readings to be deleted.
const DELETION_TIMEOUT: Duration = Duration::from_secs(30);
/// Allowed ratio of peak usage in the last third of the run to that in the middle third.
const MAX_GROWTH_RATIO: f64 = 1.1;

/// Resource use at the end of a day, in bytes.
#[derive(Debug, Clone, Copy)]
struct DailyUsage {
    number: u32,
    memory: u64,
    /// The decision log and its index, which are never pruned.
    log: u64,
    /// Scaled up to the size of real readings.
    readings: u64,
    /// Raft log and snapshots.
    raft: u64,
}

pub(super) async fn run(global: &GlobalOptions, args: &MonthArgs) -> anyhow::Result<ExitCode> {
    ensure!(
        !global.endpoints_given,
        "bench month starts its own node: omit --endpoint"
    );
    let temporary;
    let dir = match &args.dir {
        Some(dir) => dir.as_path(),
        None => {
            temporary = tempfile::tempdir().context("creating a temporary directory")?;
            temporary.path()
        }
    };
    let mut simulation = Simulation::bootstrap(&dir.join("data"), args).await?;
    let mut days = Vec::new();
    for number in 1..=args.days {
        simulation.run_day().await?;
        let day = simulation.measure_usage(number, &dir.join("data"))?;
        eprintln!("{}", progress_line(&day));
        days.push(day);
    }
    simulation.consensus.shutdown().await;
    let violations = check_growth(&days, args.keep_days);
    print_document(
        global,
        || json!({ "days": days.iter().map(to_json).collect::<Vec<_>>(), "grows": violations }),
        |layout| render_table(&days, layout),
    )?;
    for violation in &violations {
        eprintln!("portcullis: {violation}");
    }
    Ok(if violations.is_empty() {
        Exit::Ok
    } else {
        Exit::VerificationFailed
    }
    .into())
}

struct Simulation {
    consensus: Consensus,
    visits: VisitGenerator,
    retention_sweep: Sweep,
    clock: Arc<AtomicU64>,
    per_day: u64,
    next_container: u64,
}

impl Simulation {
    async fn bootstrap(dir: &Path, args: &MonthArgs) -> anyhow::Result<Self> {
        let clock = Arc::new(AtomicU64::new(unix_ms()));
        let cluster = ClusterId(rand::random());
        let shared_clock = Arc::clone(&clock);
        let now = Arc::new(move || Some(Timestamp(shared_clock.load(Ordering::Relaxed))));
        let mut settings = Settings::new(dir, cluster, NODE.0, now);
        // Scale the limit down: here a Raft entry holds commands for all lanes, while in production it holds one or
        // two.
        settings.keep_entries /= u64::from(LANES);
        let consensus = Consensus::open(settings, tcp_connector()).await?;
        let members = BTreeMap::from([(NODE.0, Member::new(ADDRESS))]);
        consensus
            .initialize(members)
            .await
            .context("bootstrapping the cluster")?;
        while !consensus.is_leader() {
            sleep(Duration::from_millis(10)).await;
        }
        let mut simulation = Self {
            retention_sweep: Sweep::new(consensus.clone(), None, None),
            consensus,
            visits: VisitGenerator::new(placeholder_readings)?,
            clock,
            per_day: args.per_day,
            next_container: 0,
        };
        let version = Version::NEWEST;
        let retention_days = Some(args.keep_days);
        let rules = Retention {
            released: retention_days,
            held: retention_days,
            ..Retention::default()
        };
        let mut commands = Vec::from(build::bootstrap(cluster, Policy::initial()).map(CommandBody::Cluster));
        commands.extend([
            CommandBody::Cluster(ClusterCommand::Enrol {
                node: NODE,
                incarnation: simulation.consensus.incarnation(),
                address: ADDRESS.to_owned(),
            }),
            simulation
                .visits
                .external_command(ExternalBody::FinishUpgrade { version })?,
            simulation.visits.external_command(ExternalBody::SetRetention {
                rules,
                replaces: None,
                reason: "a month".to_owned(),
            })?,
        ]);
        commands.extend(simulation.visits.setup_commands(LANES)?);
        for command in commands {
            simulation.propose(vec![command]).await?;
        }
        Ok(simulation)
    }

    /// Simulates one day of traffic.
    async fn run_day(&mut self) -> anyhow::Result<()> {
        let mut remaining = self.per_day;
        while remaining > 0 {
            let count = remaining.min(LANES.into());
            self.run_batch(count).await?;
            remaining -= count;
            self.clock.fetch_add(count * DAY_MS / self.per_day, Ordering::Relaxed);
            self.retention_sweep.expire_by_age().await;
        }
        // Logged deletions are applied to the disk asynchronously, so wait for them. `deleted` in the status is the log
        // size up to which they have been applied.
        let log_size = self.consensus.with_ledger(|ledger| ledger.log().size());
        let deleted = async {
            while self.consensus.reading_replication_status().deleted < log_size {
                sleep(Duration::from_millis(50)).await;
            }
        };
        let deleted = tokio::time::timeout(DELETION_TIMEOUT, deleted).await;
        deleted.context("timed out waiting for expired readings to be deleted")?;
        Ok(())
    }

    /// Runs `count` concurrent visits to completion, one per lane.
    async fn run_batch(&mut self, count: u64) -> anyhow::Result<()> {
        let mut in_port: Vec<(EquipmentId, LaneId)> = Vec::new();
        let mut commands = Vec::new();
        for lane in (1..=LANES).map(LaneId).take(usize::try_from(count)?) {
            let equipment = self.visits.container(self.next_container)?;
            self.next_container += 1;
            commands.push(self.visits.announce(equipment.clone())?);
            in_port.push((equipment, lane));
        }
        while !in_port.is_empty() {
            self.propose(commands).await?;
            commands = Vec::new();
            let view = self.consensus.with_ledger(Clone::clone);
            in_port.retain(|(equipment, _)| view.open_inspection(equipment).is_some());
            for (equipment, lane) in &in_port {
                let Some(case) = view.open_inspection(equipment) else {
                    continue;
                };
                let (command, readings) = self.visits.next_command(&view, case, *lane, view.now())?;
                self.consensus.store_readings(case.no, readings).await?;
                commands.push(command);
            }
        }
        Ok(())
    }

    async fn propose(&self, commands: Vec<CommandBody>) -> anyhow::Result<()> {
        let commands = commands
            .into_iter()
            .map(|body| command_without_timestamp(body, String::new()))
            .collect();
        for outcome in self.consensus.propose(commands).await {
            if let Outcome::Refused(refusal) = outcome? {
                anyhow::bail!("the ledger refused a step: {refusal}");
            }
        }
        Ok(())
    }

    fn measure_usage(&self, number: u32, data: &Path) -> anyhow::Result<DailyUsage> {
        let memory = (Platform::real().memory)();
        ensure!(memory > 0, "this system does not report the memory use of a process");
        let size = |subdir: &str| super::restart::dir_size(&data.join(subdir));
        Ok(DailyUsage {
            number,
            memory,
            log: size("tlog")? + size("sled")?,
            readings: size("blobs")? * READING_SIZE_SCALE,
            raft: size("raft")? + size("snap")?,
        })
    }
}

/// Returns a placeholder for one sensor's readings: 100 to 500 bytes, unique to `number`.
fn placeholder_readings(number: u64) -> Bytes {
    let length = 100 + number.wrapping_mul(0x9e37_79b9_7f4a_7c15) % 400;
    number.to_le_bytes().into_iter().cycle().take(length as usize).collect()
}

type UsageMetric = fn(&DailyUsage) -> u64;

/// Returns a message for each resource whose peak grew too much from the middle third of the run to the last third. The
/// first third must cover the retention period, so that deletion has started.
fn check_growth(days: &[DailyUsage], keep_days: u32) -> Vec<String> {
    let third = days.len() / 3;
    if third == 0 || third < keep_days as usize {
        return vec![format!(
            "{} days are too few to tell: readings are kept for {keep_days}, so {} are needed",
            days.len(),
            keep_days * 3
        )];
    }
    let (middle_third, last_third) = days[third..].split_at(days.len() - 2 * third);
    let metrics: [(&str, UsageMetric); 3] = [
        ("memory", |day| day.memory),
        ("readings", |day| day.readings),
        ("Raft log and snapshots", |day| day.raft),
    ];
    let grown = metrics.into_iter().filter_map(|(name, metric)| {
        let peak = |days: &[DailyUsage]| days.iter().map(metric).max().unwrap_or(0);
        let (middle_peak, last_peak) = (peak(middle_third), peak(last_third));
        let text = || {
            format!(
                "{name}: at most {} MB, then {} MB",
                megabytes(middle_peak),
                megabytes(last_peak)
            )
        };
        (last_peak as f64 > middle_peak as f64 * MAX_GROWTH_RATIO).then(text)
    });
    grown.collect()
}

fn megabytes(bytes: u64) -> u64 {
    bytes / 1_000_000
}

fn progress_line(day: &DailyUsage) -> String {
    format!("day {}: {} MB of memory", day.number, megabytes(day.memory))
}

fn to_json(day: &DailyUsage) -> Value {
    json!({
        "day": day.number, "memory_mb": megabytes(day.memory), "decision_log_mb": megabytes(day.log),
        "readings_mb": megabytes(day.readings), "rest_mb": megabytes(day.raft),
    })
}

fn render_table(days: &[DailyUsage], layout: Layout) -> String {
    const COLUMNS: [Column<'_>; 5] = [
        Column::key("DAY").numeric(),
        Column::main("MEMORY").numeric(),
        Column::main("READINGS").numeric(),
        Column::main("DECISION LOG").numeric(),
        Column::main("REST").numeric(),
    ];
    let rows = days.iter().map(|day| {
        let sizes = [day.memory, day.readings, day.log, day.raft].map(|bytes| format!("{} MB", megabytes(bytes)));
        std::iter::once(day.number.to_string()).chain(sizes).collect()
    });
    layout.table(&COLUMNS, rows.collect())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn days(memory: fn(u32) -> u64, readings: fn(u32) -> u64) -> Vec<DailyUsage> {
        let day = |number| DailyUsage {
            number,
            memory: memory(number) * 1_000_000,
            log: u64::from(number),
            readings: readings(number) * 1_000_000,
            raft: 50,
        };
        (1..=20).map(day).collect()
    }

    #[test]
    fn reports_only_usage_that_keeps_growing() {
        let plateau = |number: u32| u64::from(number.min(4)) * 10;
        let growing = |number: u32| u64::from(number) * 10;
        assert_eq!(check_growth(&days(plateau, plateau), 4), [""; 0]);
        let violations = check_growth(&days(growing, plateau), 4);
        assert!(
            violations.len() == 1 && violations[0].starts_with("memory"),
            "{violations:?}"
        );
        assert!(check_growth(&days(plateau, growing), 4)[0].starts_with("readings"));
        assert!(check_growth(&days(plateau, plateau)[..3], 4)[0].contains("too few"));
    }
}
