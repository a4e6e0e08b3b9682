//! Reports a test that cannot run on this machine.

use std::fmt::Display;
use std::fs::File;
use std::io::{self, Write as _};
use std::path::Path;

/// The environment variable that names the file to which skips are appended. `.ci/run` reads that file.
const SKIP_LOG: &str = "TEST_SKIP_LOG";

/// A prerequisite of a test that this machine lacks.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Missing<'a> {
    /// External test data, in the `PORTCULLIS_TEST_DATA` directory.
    OutsideData,
    /// Binaries of earlier releases, in the `baseline` directory next to the test data.
    ReleasedBinaries,
    /// Root privileges.
    Root,
    /// Access to `/dev/fuse`.
    Fuse,
    /// Permission to mount a tmpfs.
    Mount,
    /// Permission to create network, mount and PID namespaces.
    Namespaces,
    /// Permission to trace a process.
    Ptrace,
    /// A running Docker daemon.
    Docker,
    /// A Python interpreter with the modules that the test imports.
    Python,
    /// An S3 server binary, named by `PORTCULLIS_TEST_S3`.
    S3,
    /// An executable of this name.
    Program(&'a str),
}

impl Missing<'_> {
    /// Reports that the current test, or a part of it, is skipped. The caller then returns.
    ///
    /// Writes `skipped [KEY] TEST: DETAIL` to standard error and appends it to the file that `TEST_SKIP_LOG` names.
    ///
    /// # Panics
    /// If that file cannot be written: an unrecorded skip would look like a pass.
    pub fn skip(self, detail: impl Display) {
        let thread = std::thread::current();
        let line = self.line(thread.name().unwrap_or("unnamed"), &detail.to_string());
        // libtest captures `eprintln!`, but not a direct write.
        let _ = io::stderr().write_all(line.as_bytes());
        if let Some(log) = std::env::var_os(SKIP_LOG)
            && let Err(error) = append(Path::new(&log), &line)
        {
            panic!(
                "cannot append to {}: {error}; correct or unset {SKIP_LOG}",
                log.display()
            );
        }
    }

    /// The key by which `.ci/run` decides whether a skip is expected.
    fn key(&self) -> &str {
        match self {
            Self::OutsideData => "outside-data",
            Self::ReleasedBinaries => "released-binaries",
            Self::Root => "root",
            Self::Fuse => "fuse",
            Self::Mount => "mount",
            Self::Namespaces => "namespaces",
            Self::Ptrace => "ptrace",
            Self::Docker => "docker",
            Self::Python => "python",
            Self::S3 => "s3",
            Self::Program(name) => name,
        }
    }

    fn line(self, test: &str, detail: &str) -> String {
        let detail = detail.trim().replace('\n', " ");
        let hint = match self {
            Self::OutsideData => " not found in PORTCULLIS_TEST_DATA",
            _ => "",
        };
        format!("skipped [{}] {test}: {detail}{hint}\n", self.key())
    }
}

/// Appends with a single write, so that lines of concurrent tests do not interleave.
fn append(log: &Path, line: &str) -> io::Result<()> {
    File::options()
        .create(true)
        .append(true)
        .open(log)?
        .write_all(line.as_bytes())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_skip_is_one_line_with_key_test_and_detail() {
        assert_eq!(
            Missing::Program("etcd").line("bench::etcd", "not\ninstalled\n"),
            "skipped [etcd] bench::etcd: not installed\n"
        );
        assert_eq!(
            Missing::OutsideData.line("reads", "n42/a.n42"),
            "skipped [outside-data] reads: n42/a.n42 not found in PORTCULLIS_TEST_DATA\n"
        );
    }
}
