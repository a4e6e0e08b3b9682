//! Checks the machine's free memory, open file limit and disk.

use std::io::Write as _;
use std::path::Path;
use std::time::{Duration, Instant};

use portcullis_domain::health_alarms::is_running_full;
use rustix::fs::{statfs, statvfs};
use rustix::process::{Resource, getrlimit};

use super::Finding;

/// A node with two lanes uses about half of this.
const MEMORY: u64 = 512 << 20;
/// Enough for a node, its lanes and a few hundred clients.
const FILES: u64 = 4096;
/// The disk benchmark stops after this many writes or after `BENCHMARK_TIME_LIMIT`, whichever comes first.
const WRITES: usize = 50;
const TIMING: Duration = Duration::from_secs(2);
/// Database-grade disks sync faster than this. Every commit waits for a sync.
const SLOW: Duration = Duration::from_millis(10);

pub(super) fn memory() -> Finding {
    let about = "memory";
    let info = std::fs::read_to_string("/proc/meminfo").unwrap_or_default();
    let available = info.lines().find_map(|line| {
        let kilobytes = line.strip_prefix("MemAvailable:")?.split_whitespace().next()?;
        kilobytes.parse::<u64>().ok()
    });
    match available.map(|kilobytes| kilobytes << 10) {
        None => Finding::good(about, "cannot determine how much memory is free"),
        Some(free) if free < MEMORY => Finding::doubtful(
            about,
            format!("{} MB are free", free / 1_000_000),
            "a node with two lanes needs 200 to 270 MB: add memory, or stop other processes",
        ),
        Some(free) => Finding::good(about, format!("{} MB are free", free / 1_000_000)),
    }
}

pub(super) fn files() -> Finding {
    let about = "open files";
    match getrlimit(Resource::Nofile).maximum {
        Some(most) if most < FILES => Finding::doubtful(
            about,
            format!("the limit per process is {most}"),
            "raise the hard limit to 4096 or more: LimitNOFILE= of the unit, or `ulimit -Hn`",
        ),
        Some(most) => Finding::good(about, format!("the limit per process is {most}")),
        None => Finding::good(about, "there is no limit per process"),
    }
}

/// Checks the disk that holds the data directory, or its nearest existing ancestor if the directory does not exist yet.
pub(super) fn folder(folder: &Path) -> Vec<Finding> {
    let about = "data folder";
    let absolute = std::path::absolute(folder).unwrap_or_else(|_| folder.to_owned());
    let Some(there) = absolute.ancestors().find(|folder| folder.exists()) else {
        return Vec::new();
    };
    let mut found = Vec::new();
    match times(there) {
        Ok(took) => {
            found.push(match there == absolute {
                true => Finding::good(about, format!("{} is writable", there.display())),
                false => Finding::good(about, format!("{} can be created", absolute.display())),
            });
            found.push(speed(&took));
        }
        Err(error) => found.push(Finding::bad(
            about,
            format!("{} is not writable: {error}", there.display()),
            "make the node's user the owner of the directory, or set node.data_dir to another one",
        )),
    }
    if let Ok(kind) = statfs(there).map(|disk| disk.f_type as u64) {
        found.extend(passing(kind));
    }
    if let Ok(disk) = statvfs(there) {
        let (free, total) = (disk.f_bavail * disk.f_frsize, disk.f_blocks * disk.f_frsize);
        let free_gb = free / 1_000_000_000;
        found.push(match is_running_full(free, total) {
            true => Finding::bad(
                "disk space",
                format!("{free_gb} GB are free"),
                "a node stops when its disk is full: free up space, or use a larger disk",
            ),
            false => Finding::good("disk space", format!("{free_gb} GB are free")),
        });
    }
    found
}

/// Flags file systems that are ephemeral or unreliable (tmpfs, overlayfs, NFS and SMB), identified by their `statfs`
/// magic number.
fn passing(kind: u64) -> Option<Finding> {
    let about = "data folder";
    let finding = match kind {
        0x0102_1994 => Finding::bad(
            about,
            "is in memory",
            "choose a directory on a disk: all data would be lost at the next reboot",
        ),
        0x794c_7630 => Finding::doubtful(
            about,
            "is on a container's ephemeral file system",
            "mount a volume there",
        ),
        0x6969 | 0xff53_4d42 | 0xfe53_4d42 => Finding::doubtful(
            about,
            "is on a network file system",
            "use a local disk: even a brief storage outage stops the node",
        ),
        _ => return None,
    };
    Some(finding)
}

/// Times small synced writes in `dir` and returns the latencies, sorted.
fn times(folder: &Path) -> std::io::Result<Vec<Duration>> {
    // An anonymous file, deleted on drop.
    let mut file = tempfile::tempfile_in(folder)?;
    let began = Instant::now();
    let mut times = Vec::new();
    while times.len() < WRITES && began.elapsed() < TIMING {
        let each = Instant::now();
        file.write_all(&[0xa5; 4096])?;
        file.sync_data()?;
        times.push(each.elapsed());
    }
    times.sort_unstable();
    Ok(times)
}

fn speed(times: &[Duration]) -> Finding {
    let about = "disk speed";
    let at = |share: usize| {
        times
            .get((times.len() * share / 100).min(times.len().saturating_sub(1)))
            .copied()
    };
    let (half, most) = (at(50).unwrap_or_default(), at(95).unwrap_or_default());
    let ms = |time: Duration| time.as_secs_f64() * 1000.0;
    let what = format!(
        "a synced write takes {:.1} ms, and {:.1} ms at the 95th percentile",
        ms(half),
        ms(most)
    );
    match most > SLOW {
        true => Finding::doubtful(
            about,
            what,
            "use a disk with a sync latency below 10 ms: every decision waits for it",
        ),
        false => Finding::good(about, what),
    }
}

#[cfg(test)]
mod tests {
    use super::super::State;
    use super::*;

    #[test]
    fn a_folder_is_judged_before_it_exists() {
        let dir = tempfile::tempdir().unwrap();
        let found = folder(&dir.path().join("north/data"));
        assert!(found[0].what.ends_with("north/data can be created"), "{found:?}");
        assert_eq!(std::fs::read_dir(dir.path()).unwrap().count(), 0, "no files left behind");
        assert_eq!(passing(0x0102_1994).unwrap().state, State::Bad);
    }

    #[test]
    fn a_slow_disk_is_told_with_its_time() {
        let finding = speed(&[Duration::from_millis(3), Duration::from_millis(30)]);
        assert_eq!(finding.state, State::Doubtful);
        assert!(finding.what.contains("30.0 ms"), "{}", finding.what);
    }
}
