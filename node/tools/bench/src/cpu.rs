//! Reads the CPU time, memory use and disk writes of processes from `/proc`.

use std::time::Duration;

/// Returns the user and system CPU time of all threads of a process. The resolution is one kernel tick, usually 10 ms.
pub(super) fn process_time(pid: u32) -> Option<Duration> {
    let stat = std::fs::read_to_string(format!("/proc/{pid}/stat")).ok()?;
    // Skip the parenthesized command name, which may contain any character. Then read fields 14 and 15 of
    // proc_pid_stat(5).
    let (_, numbers) = stat.rsplit_once(')')?;
    let mut numbers = numbers.split_ascii_whitespace().skip(11);
    let ticks: u64 = numbers.next()?.parse::<u64>().ok()? + numbers.next()?.parse::<u64>().ok()?;
    let ticks_per_second = rustix::param::clock_ticks_per_second();
    Some(Duration::from_secs_f64(ticks as f64 / ticks_per_second as f64))
}

/// Returns the CPU time of this process.
pub(super) fn current_process_time() -> Option<Duration> {
    process_time(std::process::id())
}

/// Returns the peak resident memory of a process, in MB (10^6 bytes).
pub(super) fn peak_resident_mb(pid: u32) -> Option<f64> {
    memory_mb(pid, "VmHWM:")
}

/// Returns the current resident memory of a process, in MB (10^6 bytes).
pub(super) fn resident_mb(pid: u32) -> Option<f64> {
    memory_mb(pid, "VmRSS:")
}

/// Returns the part of a process's resident memory that maps files, such as its code, in MB (10^6 bytes).
pub(super) fn mapped_files_mb(pid: u32) -> Option<f64> {
    memory_mb(pid, "RssFile:")
}

/// Returns the number of bytes that a process and its finished children have written to storage, excluding in-memory
/// file systems.
pub(super) fn written_bytes(pid: u32) -> Option<f64> {
    read_proc_field(pid, "io", "write_bytes:")
}

fn memory_mb(pid: u32, name: &str) -> Option<f64> {
    Some((read_proc_field(pid, "status", name)? * 1024.0 / 1e5).round() / 10.0)
}

fn read_proc_field(pid: u32, file: &str, name: &str) -> Option<f64> {
    let text = std::fs::read_to_string(format!("/proc/{pid}/{file}")).ok()?;
    let line = text.lines().find_map(|line| line.strip_prefix(name))?;
    line.split_ascii_whitespace().next()?.parse().ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn cpu_time_increases_during_busy_loop() {
        let before = current_process_time().unwrap();
        let deadline = std::time::Instant::now() + Duration::from_secs(20);
        while current_process_time().unwrap() <= before {
            assert!(std::time::Instant::now() < deadline, "CPU time did not increase");
        }
    }
}
