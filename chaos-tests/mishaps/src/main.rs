//! The command line of the mishap campaign.

use std::io::{Write as _, stdout};
use std::num::NonZeroUsize;
use std::process::ExitCode;

use anyhow::{Context as _, Result};
use clap::Parser;
use portcullis_domain::version::Version;
use portcullis_mishaps::{Campaign, WorkloadRow, compare_transports, measure_workload};

/// The exit code for a violation, as in the simulation.
const VIOLATED: u8 = 12;

/// Search for mishaps that let a threat leave.
#[derive(Debug, Parser)]
struct Args {
    /// The first seed.
    #[arg(long, default_value_t = 0)]
    first_seed: u64,
    /// The number of seeds.
    #[arg(long, default_value_t = 200)]
    seeds: u64,
    /// The number of threads that play the seeds.
    #[arg(long, default_value = "1", conflicts_with_all = ["workload", "transports", "explain"])]
    jobs: NonZeroUsize,
    /// Print the smallest story of these seeds, with timelines and cases.
    #[arg(long, value_name = "SEED", num_args = 1.., conflicts_with = "workload")]
    explain: Vec<u64>,
    /// Count the officers' actions, rescans, waits and stopped neighbours in ordinary traffic.
    #[arg(long)]
    workload: bool,
    /// Compare each seed's outcome with files, with streaming devices and with both.
    #[arg(long, conflicts_with_all = ["workload", "explain"])]
    transports: bool,
    /// Play only each seed's story with varied documents.
    #[arg(long, conflicts_with_all = ["workload", "transports"])]
    documents: bool,
    /// Play only each seed's story with a changed load or way out.
    #[arg(long, conflicts_with_all = ["workload", "transports", "documents"])]
    changes: bool,
    /// Play only the stories with this number of mishaps.
    #[arg(long, value_name = "COUNT", conflicts_with_all = ["workload", "transports", "explain"])]
    mishaps: Option<usize>,
    /// The cluster version whose rules apply, from 7.
    #[arg(long, default_value_t = Version::NEWEST.number(), value_parser = clap::value_parser!(u32).range(7..))]
    cluster_version: u32,
    /// Activate this deliberate bug.
    #[cfg(feature = "mutants")]
    #[arg(long, value_name = "NAME")]
    mutant: Option<String>,
}

fn main() -> Result<ExitCode> {
    let args = Args::parse();
    let version = Version::from_number(args.cluster_version).context("--cluster-version: unknown version")?;
    #[cfg(feature = "mutants")]
    if let Some(name) = &args.mutant {
        use portcullis_domain::mutant::{Mutant, activate};
        activate(Mutant::from_name(name).context("--mutant: unknown name; see actors/core/domain/src/mutant.rs")?);
    }
    let seeds = args.first_seed..args.first_seed.saturating_add(args.seeds);
    let mut campaign = Campaign::new(version)?;
    campaign.mishap_count = args.mishaps;
    if args.documents {
        campaign.keep_only_paperwork();
    } else if args.changes {
        campaign.keep_only_changes();
    }
    let has_passed = if args.workload {
        let rows = measure_workload(version, args.first_seed)?;
        rows.iter().try_for_each(|row| write!(stdout(), "{row}"))?;
        rows.iter().all(WorkloadRow::is_within_limit)
    } else if args.transports {
        let differences = compare_transports(version, seeds)?;
        differences.iter().try_for_each(|text| writeln!(stdout(), "{text}"))?;
        writeln!(stdout(), "{} differences in {} seeds", differences.len(), args.seeds)?;
        differences.is_empty()
    } else if args.explain.is_empty() {
        let report = campaign.run_in_parallel(seeds, args.jobs.get())?;
        write!(stdout(), "{report}")?;
        report.is_clean()
    } else {
        for &seed in &args.explain {
            writeln!(stdout(), "{}", campaign.explain(seed)?)?;
        }
        !args.explain.iter().any(|&seed| campaign.violates(seed))
    };
    Ok(if has_passed {
        ExitCode::SUCCESS
    } else {
        ExitCode::from(VIOLATED)
    })
}
