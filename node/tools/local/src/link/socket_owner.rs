//! Identifies the process that opened a connection. On loopback, the IP address cannot distinguish processes.

use std::path::PathBuf;
use std::{fs, io};

/// Returns whether process `pid` owns the IPv4 connection between the given ports, or `false` if it is not running.
pub(super) fn has_connection(pid: u32, local_port: u16, remote_port: u16) -> io::Result<bool> {
    let Ok(descriptors) = fs::read_dir(format!("/proc/{pid}/fd")) else {
        return Ok(false);
    };
    let open_files = Vec::from_iter(
        descriptors
            .flatten()
            .filter_map(|entry| fs::read_link(entry.path()).ok()),
    );
    let (local, remote) = (format!(":{local_port:04X}"), format!(":{remote_port:04X}"));
    let table = fs::read_to_string("/proc/net/tcp")?;
    Ok(table.lines().filter(|line| line.contains(&local)).any(|line| {
        let columns = Vec::from_iter(line.split_whitespace());
        let [_, from, to, _, _, _, _, _, _, inode, ..] = columns[..] else {
            return false;
        };
        from.ends_with(&local)
            && to.ends_with(&remote)
            && open_files.contains(&PathBuf::from(format!("socket:[{inode}]")))
    }))
}
