//! Checks whether a node has enough free memory for a watch list.

use std::fmt;
use std::path::Path;
use std::sync::{Mutex, PoisonError};
use std::time::Duration;

use portcullis_wire::heartbeat::NodeLoad;
use tokio::time::Instant;

/// The share of the memory limit that must remain free after an import.
pub(crate) const IMPORT_RESERVE_PERCENT: u64 = 25;
/// The share of the memory limit that must remain free after loading a list that was already imported. Smaller than the
/// import reserve, so that an accepted list also loads.
pub(crate) const LOAD_RESERVE_PERCENT: u64 = 10;
/// The memory limit can change at run time, so it is only cached briefly.
const LIMIT_CACHE_TTL: Duration = Duration::from_secs(5);
/// Requests up to this size may use the reserve. Refusing them would disable screening and save little memory.
const ALWAYS_ALLOWED_BYTES: u64 = 8 << 20;

/// A failed memory check. Sizes are in bytes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct InsufficientMemory {
    needed: u64,
    available: u64,
}

impl fmt::Display for InsufficientMemory {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (needed, available) = (self.needed.div_ceil(1 << 20), self.available >> 20);
        write!(
            f,
            "it needs about {needed} MiB more memory, and the node has {available} MiB to spare"
        )
    }
}

/// Checks that allocating `needed` bytes leaves `reserve_percent` of the limit free. Succeeds if the limit is unknown.
pub(crate) fn check_available(needed: u64, reserve_percent: u64) -> Result<(), InsufficientMemory> {
    check_fits(needed, available_bytes(read_kernel_file, reserve_percent))
}

/// Checks that a peer has memory for an import, using the load in its heartbeat.
pub(crate) fn check_peer(needed: u64, load: &NodeLoad) -> Result<(), InsufficientMemory> {
    let limit = Some(load.memory_limit_bytes).filter(|limit| *limit > 0);
    check_fits(
        needed,
        limit.map(|limit| headroom(limit, IMPORT_RESERVE_PERCENT, load.memory_bytes)),
    )
}

/// Returns this node's memory limit in bytes for its heartbeats, or 0 if unknown.
pub(crate) fn own_limit() -> u64 {
    static CACHE: Mutex<Option<(Instant, u64)>> = Mutex::new(None);
    let mut cached = CACHE.lock().unwrap_or_else(PoisonError::into_inner);
    cached.take_if(|(at, _)| at.elapsed() > LIMIT_CACHE_TTL);
    cached
        .get_or_insert_with(|| (Instant::now(), limit(&read_kernel_file).unwrap_or(0)))
        .1
}

fn check_fits(needed: u64, available: Option<u64>) -> Result<(), InsufficientMemory> {
    match available {
        Some(available) if needed > available.max(ALWAYS_ALLOWED_BYTES) => {
            Err(InsufficientMemory { needed, available })
        }
        _ => Ok(()),
    }
}

fn headroom(limit: u64, reserve_percent: u64, resident: u64) -> u64 {
    (limit - limit / 100 * reserve_percent).saturating_sub(resident)
}

#[allow(
    clippy::disallowed_methods,
    reason = "reads kernel memory limits, which simulated lists never approach"
)]
fn read_kernel_file(path: &Path) -> Option<String> {
    std::fs::read_to_string(path).ok()
}

/// Parses a line such as `MemTotal: 16384000 kB` and returns the value in bytes.
fn read_proc_bytes(read: &impl Fn(&Path) -> Option<String>, file: &str, key: &str) -> Option<u64> {
    let text = read(Path::new(file))?;
    let value = text.lines().find_map(|line| line.strip_prefix(key))?;
    Some(value.split_whitespace().next()?.parse::<u64>().ok()? << 10)
}

/// Sums the given fields over all NUMA nodes, in bytes. Unlike `/proc/meminfo`, these files remain visible under
/// systemd's `ProcSubset=pid`.
fn read_numa_bytes(read: &impl Fn(&Path) -> Option<String>, keys: &[&str]) -> Option<u64> {
    // A list of ranges, such as `0-1,4`.
    let nodes = read(Path::new("/sys/devices/system/node/has_memory"))?;
    let last_node: u16 = nodes.trim().rsplit([',', '-']).next()?.parse().ok()?;
    (0..=last_node)
        .flat_map(|node| keys.iter().map(move |key| (node, key)))
        .filter_map(|(node, key)| {
            let file = format!("/sys/devices/system/node/node{node}/meminfo");
            read_proc_bytes(read, &file, &format!("Node {node} {key}"))
        })
        .reduce(u64::saturating_add)
}

/// The machine's memory or the lowest limit of the process's cgroups, version 1 or 2.
fn limit(read: &impl Fn(&Path) -> Option<String>) -> Option<u64> {
    let mut limit =
        read_proc_bytes(read, "/proc/meminfo", "MemTotal:").or_else(|| read_numa_bytes(read, &["MemTotal:"]));
    for line in read(Path::new("/proc/self/cgroup")).unwrap_or_default().lines() {
        let (root, file, group) = match Vec::from_iter(line.splitn(3, ':'))[..] {
            [_, "", group] => ("/sys/fs/cgroup", "memory.max", group),
            [_, "memory", group] => ("/sys/fs/cgroup/memory", "memory.limit_in_bytes", group),
            _ => continue,
        };
        let groups = Path::new(group.trim_start_matches('/')).ancestors();
        let limits = groups.filter_map(|group| {
            read(&Path::new(root).join(group).join(file))?
                .trim()
                .parse::<u64>()
                .ok()
        });
        limit = limits.chain(limit).min();
    }
    limit
}

fn available_bytes(read: impl Fn(&Path) -> Option<String>, reserve_percent: u64) -> Option<u64> {
    let process_headroom = headroom(
        limit(&read)?,
        reserve_percent,
        read_proc_bytes(&read, "/proc/self/status", "VmRSS:")?,
    );
    let machine_available = read_proc_bytes(&read, "/proc/meminfo", "MemAvailable:").or_else(|| {
        read_numa_bytes(
            &read,
            &["MemFree:", "Active(file):", "Inactive(file):", "SReclaimable:"],
        )
    });
    Some(process_headroom.min(machine_available.unwrap_or(u64::MAX)))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn available_mib(files: &[(&str, &str)]) -> Option<u64> {
        let machine = [
            ("/proc/meminfo", "MemTotal: 16384000 kB\nMemAvailable: 8192000 kB\n"),
            ("/proc/self/status", "Name: portcullis\nVmRSS:\t  512000 kB\n"),
        ];
        let read = |path: &Path| {
            let found = files.iter().chain(&machine).find(|(name, _)| Path::new(name) == path);
            found.map(|(_, text)| (*text).to_owned())
        };
        available_bytes(read, IMPORT_RESERVE_PERCENT).map(|bytes| bytes >> 20)
    }

    #[test]
    fn peer_check_applies_the_reserve_unless_the_limit_is_unknown() {
        let load = |limit_mib: u64| NodeLoad {
            memory_bytes: 250 << 20,
            memory_limit_bytes: limit_mib << 20,
            ..NodeLoad::default()
        };
        assert_eq!(check_peer(500 << 20, &load(1000)), Ok(()));
        assert_eq!(
            check_peer(501 << 20, &load(1000)),
            Err(InsufficientMemory {
                needed: 501 << 20,
                available: 500 << 20
            })
        );
        assert_eq!(check_peer(501 << 20, &load(0)), Ok(()));
    }

    #[test]
    fn available_memory_is_the_lowest_limit_minus_reserve_and_usage() {
        assert_eq!(available_mib(&[]), Some(8000));
        let nested = [
            ("/proc/self/cgroup", "0::/pod/node\n"),
            ("/sys/fs/cgroup/pod/node/memory.max", "max\n"),
            ("/sys/fs/cgroup/pod/memory.max", "2097152000\n"),
        ];
        assert_eq!(available_mib(&nested), Some(1000));
        let container = [
            ("/proc/self/cgroup", "5:cpu:/other\n4:memory:/docker/1\n"),
            ("/sys/fs/cgroup/memory/memory.limit_in_bytes", "524288000\n"),
        ];
        assert_eq!(available_mib(&container), Some(0));
        assert_eq!(available_bytes(|_| None, IMPORT_RESERVE_PERCENT), None);
    }

    #[test]
    fn limits_apply_without_proc_meminfo() {
        let hidden = ("/proc/meminfo", "");
        let cgroup = [
            hidden,
            ("/proc/self/cgroup", "0::/node\n"),
            ("/sys/fs/cgroup/node/memory.max", "2097152000\n"),
        ];
        assert_eq!(available_mib(&cgroup), Some(1000));

        let with_second_node = |meminfo: &'static str| {
            available_mib(&[
                hidden,
                ("/sys/devices/system/node/has_memory", "0,2\n"),
                (
                    "/sys/devices/system/node/node0/meminfo",
                    "Node 0 MemTotal: 2048000 kB\nNode 0 MemFree: 1024000 kB\n",
                ),
                ("/sys/devices/system/node/node2/meminfo", meminfo),
            ])
        };
        let idle = "Node 2 MemTotal: 2048000 kB\nNode 2 MemFree: 2048000 kB\n";
        assert_eq!(with_second_node(idle), Some(2500));
        let busy = "Node 2 MemTotal: 2048000 kB\nNode 2 MemFree: 0 kB\nNode 2 Inactive(file): 204800 kB\n";
        assert_eq!(with_second_node(busy), Some(1200));
    }
}
