//! Describes the environment of a benchmark, which is needed to interpret its results.

use std::fs;
use std::path::Path;

use serde::Serialize;

use super::disk::SyncLatency;

/// The hardware, binary and data directory used for a benchmark.
#[derive(Debug, Clone, Serialize)]
pub(super) struct Machine {
    cpu: String,
    cores: usize,
    memory_mb: u64,
    kernel: String,
    /// The file system of the data directory, such as "ext4 on /dev/vda".
    file_system: String,
    directory: String,
    /// Latency of a 4 KiB write with fdatasync to a preallocated file in `directory`, in microseconds.
    fdatasync_p50_us: u64,
    fdatasync_p99_us: u64,
    program: String,
    rustc: &'static str,
    /// The binary of the nodes, if it is not this one.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) nodes_program: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) etcd: Option<String>,
    /// The one-minute load average at the start, which reveals competing work.
    load_average: f64,
    /// Conditions that make the results less reliable.
    pub(super) warnings: Vec<String>,
}

impl Machine {
    /// Collects the details of this machine and measures the disk that holds `dir`.
    pub(super) fn detect(dir: &Path) -> anyhow::Result<Self> {
        let latency = SyncLatency::measure(dir)?;
        let file_system = file_system(dir);
        let load_average = read_or_empty("/proc/loadavg")
            .split(' ')
            .next()
            .and_then(|value| value.parse().ok())
            .unwrap_or(0.0);
        let cores = std::thread::available_parallelism().map_or(1, usize::from);
        let mut warnings = Vec::new();
        if cfg!(debug_assertions) {
            warnings.push("this is a development build; build with --release to measure".to_owned());
        }
        if file_system.starts_with("tmpfs") || file_system.starts_with("ramfs") {
            warnings
                .push("the directory is in memory, so writes were not durable; choose a disk with --dir".to_owned());
        }
        if load_average > 0.5 {
            warnings.push(format!(
                "the machine was busy: the load average was {load_average} at the start"
            ));
        }
        Ok(Self {
            cpu: read_field("/proc/cpuinfo", "model name").unwrap_or_else(|| std::env::consts::ARCH.to_owned()),
            cores,
            memory_mb: read_field("/proc/meminfo", "MemTotal")
                .and_then(|total| total.split(' ').next()?.parse::<u64>().ok())
                .unwrap_or(0)
                / 1024,
            kernel: read_or_empty("/proc/sys/kernel/osrelease").trim().to_owned(),
            file_system,
            directory: dir.display().to_string(),
            fdatasync_p50_us: latency.p50_us,
            fdatasync_p99_us: latency.p99_us,
            program: format!(
                "portcullis {} ({})",
                env!("CARGO_PKG_VERSION"),
                if cfg!(debug_assertions) {
                    "development build"
                } else {
                    "release build"
                }
            ),
            rustc: env!("BUILT_WITH"),
            nodes_program: None,
            etcd: None,
            load_average,
            warnings,
        })
    }

    /// Returns labelled lines for text output.
    pub(super) fn summary_lines(&self) -> Vec<(&'static str, String)> {
        vec![
            (
                "machine",
                format!(
                    "{}, {} cores, {} MB, Linux {}",
                    self.cpu, self.cores, self.memory_mb, self.kernel
                ),
            ),
            (
                "disk",
                format!(
                    "{}, {}; writing 4 KiB with fdatasync takes {} us (p50), {} us (p99)",
                    self.directory, self.file_system, self.fdatasync_p50_us, self.fdatasync_p99_us
                ),
            ),
            ("program", format!("{}, {}", self.program, self.rustc)),
            ("nodes' binary", self.nodes_program.clone().unwrap_or_default()),
            ("compared with", self.etcd.clone().unwrap_or_default()),
            ("warning", self.warnings.join("; ")),
        ]
    }
}

fn read_or_empty(path: &str) -> String {
    fs::read_to_string(path).unwrap_or_default()
}

/// Returns the value from the first `name : value` line of a file.
fn read_field(path: &str, name: &str) -> Option<String> {
    read_or_empty(path)
        .lines()
        .find_map(|line| line.split_once(':').filter(|(key, _)| key.trim() == name))
        .map(|(_, value)| value.trim().to_owned())
}

/// Returns the type and device of the file system that holds `dir`, using the longest matching mount point.
fn file_system(dir: &Path) -> String {
    let dir = fs::canonicalize(dir).unwrap_or_else(|_| dir.to_owned());
    read_or_empty("/proc/self/mountinfo")
        .lines()
        .filter_map(|line| {
            let (mount, source) = line.split_once(" - ")?;
            let mount_point = mount.split(' ').nth(4)?.to_owned();
            let mut source = source.split(' ');
            let (kind, device) = (source.next()?, source.next()?);
            dir.starts_with(&mount_point)
                .then(|| (mount_point.len(), format!("{kind} on {device}")))
        })
        // Ties go to the last mount, which shadows earlier mounts at the same path.
        .max_by_key(|(length, _)| *length)
        .map_or_else(|| "unknown".to_owned(), |(_, name)| name)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn detects_cpu_memory_and_disk() {
        let dir = tempfile::tempdir().unwrap();
        let machine = Machine::detect(dir.path()).unwrap();
        assert!(
            machine.cores > 0 && machine.memory_mb > 0 && !machine.cpu.is_empty(),
            "{machine:?}"
        );
        assert!(machine.file_system.contains(" on "), "{machine:?}");
        assert!(
            machine.fdatasync_p50_us > 0 && machine.fdatasync_p99_us >= machine.fdatasync_p50_us,
            "{machine:?}"
        );
        assert!(machine.rustc.starts_with("rustc "), "{machine:?}");
        assert_eq!(fs::read_dir(dir.path()).unwrap().count(), 0, "no files may remain");
    }
}
