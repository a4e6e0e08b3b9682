//! Checks the machine's free memory, open file limit and disk.

use std::io::Write as _;
use std::path::Path;
use std::time::{Duration, Instant};

use portcullis_ledger::health_alarms::is_disk_nearly_full;
use rustix::fs::{statfs, statvfs};
use rustix::process::{Resource, getrlimit};

use super::Finding;

/// A node with two lanes uses about half of this.
const MIN_FREE_MEMORY_BYTES: u64 = 512 << 20;
/// Enough for a node, its lanes and a few hundred clients.
const MIN_OPEN_FILES: u64 = 4096;
/// The disk benchmark stops after this many writes or after `BENCHMARK_TIME_LIMIT`, whichever comes first.
const BENCHMARK_WRITES: usize = 50;
const BENCHMARK_TIME_LIMIT: Duration = Duration::from_secs(2);
/// Database-grade disks sync faster than this. Every commit waits for a sync.
const MAX_SYNC_LATENCY: Duration = Duration::from_millis(10);

pub(super) fn check_memory() -> Finding {
    let subject = "memory";
    let info = std::fs::read_to_string("/proc/meminfo").unwrap_or_default();
    let available = info.lines().find_map(|line| {
        let kilobytes = line.strip_prefix("MemAvailable:")?.split_whitespace().next()?;
        kilobytes.parse::<u64>().ok()
    });
    match available.map(|kilobytes| kilobytes << 10) {
        None => Finding::ok(subject, "cannot determine how much memory is free"),
        Some(free) if free < MIN_FREE_MEMORY_BYTES => Finding::warning(
            subject,
            format!("{} MB are free", free / 1_000_000),
            "a node with two lanes needs 200 to 270 MB: add memory, or stop other processes",
        ),
        Some(free) => Finding::ok(subject, format!("{} MB are free", free / 1_000_000)),
    }
}

pub(super) fn check_open_files() -> Finding {
    let subject = "open files";
    match getrlimit(Resource::Nofile).maximum {
        Some(limit) if limit < MIN_OPEN_FILES => Finding::warning(
            subject,
            format!("the limit per process is {limit}"),
            "raise the hard limit to 4096 or more: LimitNOFILE= of the unit, or `ulimit -Hn`",
        ),
        Some(limit) => Finding::ok(subject, format!("the limit per process is {limit}")),
        None => Finding::ok(subject, "there is no limit per process"),
    }
}

/// Checks the disk that holds the data directory, or its nearest existing ancestor if the directory does not exist yet.
pub(super) fn check_data_dir(dir: &Path) -> Vec<Finding> {
    let subject = "data folder";
    let absolute = std::path::absolute(dir).unwrap_or_else(|_| dir.to_owned());
    let Some(existing) = absolute.ancestors().find(|dir| dir.exists()) else {
        return Vec::new();
    };
    let mut findings = Vec::new();
    match measure_sync_latencies(existing) {
        Ok(latencies) => {
            findings.push(match existing == absolute {
                true => Finding::ok(subject, format!("{} is writable", existing.display())),
                false => Finding::ok(subject, format!("{} can be created", absolute.display())),
            });
            findings.push(check_sync_latency(&latencies));
        }
        Err(error) => findings.push(Finding::error(
            subject,
            format!("{} is not writable: {error}", existing.display()),
            "make the node's user the owner of the directory, or set node.data_dir to another one",
        )),
    }
    if let Ok(fs_type) = statfs(existing).map(|disk| disk.f_type as u64) {
        findings.extend(check_file_system(fs_type));
    }
    if let Ok(disk) = statvfs(existing) {
        let (free, total) = (disk.f_bavail * disk.f_frsize, disk.f_blocks * disk.f_frsize);
        let free_gb = free / 1_000_000_000;
        findings.push(match is_disk_nearly_full(free, total) {
            true => Finding::error(
                "disk space",
                format!("{free_gb} GB are free"),
                "a node stops when its disk is full: free up space, or use a larger disk",
            ),
            false => Finding::ok("disk space", format!("{free_gb} GB are free")),
        });
    }
    findings
}

/// Flags file systems that are ephemeral or unreliable (tmpfs, overlayfs, NFS and SMB), identified by their `statfs`
/// magic number.
fn check_file_system(fs_type: u64) -> Option<Finding> {
    let subject = "data folder";
    let finding = match fs_type {
        0x0102_1994 => Finding::error(
            subject,
            "is in memory",
            "choose a directory on a disk: all data would be lost at the next reboot",
        ),
        0x794c_7630 => Finding::warning(
            subject,
            "is on a container's ephemeral file system",
            "mount a volume there",
        ),
        0x6969 | 0xff53_4d42 | 0xfe53_4d42 => Finding::warning(
            subject,
            "is on a network file system",
            "use a local disk: even a brief storage outage stops the node",
        ),
        _ => return None,
    };
    Some(finding)
}

/// Times small synced writes in `dir` and returns the latencies, sorted.
fn measure_sync_latencies(dir: &Path) -> std::io::Result<Vec<Duration>> {
    // An anonymous file, deleted on drop.
    let mut file = tempfile::tempfile_in(dir)?;
    let started = Instant::now();
    let mut latencies = Vec::new();
    while latencies.len() < BENCHMARK_WRITES && started.elapsed() < BENCHMARK_TIME_LIMIT {
        let write_started = Instant::now();
        file.write_all(&[0xa5; 4096])?;
        file.sync_data()?;
        latencies.push(write_started.elapsed());
    }
    latencies.sort_unstable();
    Ok(latencies)
}

fn check_sync_latency(latencies: &[Duration]) -> Finding {
    let subject = "disk speed";
    let percentile = |percent: usize| {
        latencies
            .get((latencies.len() * percent / 100).min(latencies.len().saturating_sub(1)))
            .copied()
    };
    let (p50, p95) = (percentile(50).unwrap_or_default(), percentile(95).unwrap_or_default());
    let ms = |time: Duration| time.as_secs_f64() * 1000.0;
    let message = format!(
        "a synced write takes {:.1} ms, and {:.1} ms at the 95th percentile",
        ms(p50),
        ms(p95)
    );
    match p95 > MAX_SYNC_LATENCY {
        true => Finding::warning(
            subject,
            message,
            "use a disk with a sync latency below 10 ms: every decision waits for it",
        ),
        false => Finding::ok(subject, message),
    }
}

#[cfg(test)]
mod tests {
    use super::super::Severity;
    use super::*;

    #[test]
    fn missing_data_dir_is_checked_without_creating_it() {
        let dir = tempfile::tempdir().unwrap();
        let findings = check_data_dir(&dir.path().join("north/data"));
        assert!(
            findings[0].message.ends_with("north/data can be created"),
            "{findings:?}"
        );
        assert_eq!(
            std::fs::read_dir(dir.path()).unwrap().count(),
            0,
            "no files left behind"
        );
        assert_eq!(check_file_system(0x0102_1994).unwrap().severity, Severity::Error);
    }

    #[test]
    fn slow_disk_warning_includes_latency() {
        let finding = check_sync_latency(&[Duration::from_millis(3), Duration::from_millis(30)]);
        assert_eq!(finding.severity, Severity::Warning);
        assert!(finding.message.contains("30.0 ms"), "{}", finding.message);
    }
}
