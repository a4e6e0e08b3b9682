//! Advances the wall clock of the binary under test with the traffic, through libfaketime.
//!
//! `clock.speed` cannot do this: at a fixed speed, the visits per day would depend on the machine, and the port's
//! deadlines would pass while a message is processed.

use std::ffi::OsString;
use std::path::{Path, PathBuf};

use anyhow::Context;

const DAY_S: u64 = 24 * 3600;

pub(super) struct Calendar {
    visits_per_day: u32,
    library: PathBuf,
    /// Holds the clock's offset from real time.
    offset_file: PathBuf,
}

impl Calendar {
    /// Creates a calendar that starts at the real time, and has its file in `dir`.
    pub(super) fn new(visits_per_day: u32, dir: &Path) -> anyhow::Result<Self> {
        let library_dirs = std::fs::read_dir("/usr/lib").into_iter().flatten().flatten();
        let library = library_dirs
            .map(|entry| entry.path())
            .chain(["/usr/lib", "/usr/lib64", "/usr/local/lib"].map(PathBuf::from))
            .map(|dir| dir.join("faketime/libfaketimeMT.so.1"))
            .find(|file| file.is_file())
            .context("--per-day needs libfaketime (Debian, Ubuntu: apt-get install libfaketime)")?;
        let calendar = Self {
            visits_per_day,
            library,
            offset_file: dir.join("clock-offset"),
        };
        calendar.set(0)?;
        Ok(calendar)
    }

    /// Sets the clock ahead of real time by the period in which `arrivals` containers arrive, and returns that offset in
    /// milliseconds. A running process follows within a second.
    pub(super) fn set(&self, arrivals: u32) -> anyhow::Result<u64> {
        let offset_s = u64::from(arrivals) * DAY_S / u64::from(self.visits_per_day);
        // Replace the file atomically, so that the node never reads a partial offset.
        let temporary = self.offset_file.with_extension("new");
        std::fs::write(&temporary, format!("+{offset_s}\n"))
            .and_then(|()| std::fs::rename(&temporary, &self.offset_file))
            .with_context(|| format!("writing {}", self.offset_file.display()))?;
        Ok(offset_s * 1000)
    }

    /// Returns the arguments with which env(1) runs a program on this calendar. Timers keep real time.
    pub(super) fn env_arguments(&self) -> Vec<OsString> {
        vec![
            format!("LD_PRELOAD={}", self.library.display()).into(),
            format!("FAKETIME_TIMESTAMP_FILE={}", self.offset_file.display()).into(),
            "FAKETIME_CACHE_DURATION=0".into(),
            "FAKETIME_DONT_FAKE_MONOTONIC=1".into(),
            "NO_FAKE_STAT=1".into(),
        ]
    }
}
