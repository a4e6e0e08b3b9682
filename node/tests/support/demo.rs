//! Runs `portcullis demo` in the background until the test interrupts it.

use std::path::{Path, PathBuf};
use std::process::{ExitStatus, Stdio};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use rustix::process::{Pid, Signal, kill_process};
use tokio::io::{AsyncBufReadExt, AsyncReadExt, BufReader};
use tokio::process::Child;
use tokio::task::JoinHandle;
use tokio::time::timeout;

use super::{DEADLINE, Timeouts, eventually, portcullis_process};

/// A running demo process.
pub(crate) struct Demo {
    /// The nodes' URLs in ID order, starting with node 1.
    pub(crate) endpoints: Vec<String>,
    pub(crate) dir: PathBuf,
    child: Child,
    stderr_reader: JoinHandle<()>,
    stderr_lines: Arc<Mutex<Vec<String>>>,
}

impl Demo {
    /// Starts a demo on free ports and waits until it is ready. Its nodes use [`Timeouts::Long`].
    pub(crate) async fn start(dir: &Path, arguments: &[&str]) -> Self {
        Self::start_with_env(dir, arguments, &[]).await
    }

    /// Like `start`, with [`Timeouts::Short`].
    pub(crate) async fn start_with_short_timeouts(dir: &Path, arguments: &[&str]) -> Self {
        Self::launch(dir, arguments, Timeouts::Short, &[]).await
    }

    /// Like [`Demo::start`], with settings for its nodes in the environment.
    pub(crate) async fn start_with_env(dir: &Path, arguments: &[&str], settings: &[(&str, String)]) -> Self {
        Self::launch(dir, arguments, Timeouts::Long, settings).await
    }

    async fn launch(dir: &Path, arguments: &[&str], timeouts: Timeouts, settings: &[(&str, String)]) -> Self {
        // Unless the test overrides these options, start with an empty log and a faster clock than the interactive
        // default.
        let default_option = |option: [&'static str; 2]| {
            let is_overridden = arguments.contains(&option[0]) || arguments.contains(&"--until-done");
            option.into_iter().filter(move |_| !is_overridden)
        };
        let mut child = portcullis_process()
            .args(["demo", "--port", "0", "--dir"])
            .arg(dir)
            .args(arguments)
            .args(default_option(["--history", "0"]).chain(default_option(["--speed", "20"])))
            .envs(timeouts.environment())
            .envs(settings.iter().map(|(name, value)| (*name, value)))
            .stdout(Stdio::piped())
            .stderr(Stdio::piped())
            .spawn()
            .unwrap();
        let mut stderr_reader = BufReader::new(child.stderr.take().unwrap()).lines();
        let mut stderr_lines = Vec::new();
        // Allow extra time, because a demo with `--history` has to write and index that history before it is ready.
        let endpoints = timeout(3 * DEADLINE, async {
            loop {
                let line = stderr_reader
                    .next_line()
                    .await
                    .unwrap()
                    .unwrap_or_else(|| panic!("the demo ended: {stderr_lines:?}"));
                if line.starts_with("nodes ") {
                    return parse_endpoints(&line);
                }
                stderr_lines.push(line);
            }
        })
        .await
        .expect("the demo is ready in time");
        // Keep draining the pipe, or the demo would block.
        let stderr_lines = Arc::new(Mutex::new(stderr_lines));
        let shared_lines = Arc::clone(&stderr_lines);
        let stderr_reader = tokio::spawn(async move {
            while let Ok(Some(line)) = stderr_reader.next_line().await {
                shared_lines.lock().unwrap().push(line);
            }
        });
        Self {
            endpoints,
            dir: dir.to_owned(),
            child,
            stderr_reader,
            stderr_lines,
        }
    }

    /// Waits for a line on stderr that contains `text`, and returns it.
    pub(crate) async fn wait_for_line(&self, text: &str) -> String {
        eventually(text, async || {
            let lines = self.stderr_lines.lock().unwrap();
            let found = lines.iter().find(|line| line.contains(text));
            found.cloned().ok_or_else(|| format!("{lines:?}"))
        })
        .await
    }

    /// Sends SIGINT, and returns the demo's exit status and stdout.
    pub(crate) async fn interrupt(mut self) -> (ExitStatus, String) {
        let pid = self
            .child
            .id()
            .and_then(|id| i32::try_from(id).ok())
            .and_then(Pid::from_raw)
            .unwrap();
        kill_process(pid, Signal::INT).unwrap();
        let status = timeout(Duration::from_secs(20), self.child.wait())
            .await
            .expect("the demo exits")
            .unwrap();
        let mut printed = String::new();
        self.child
            .stdout
            .take()
            .unwrap()
            .read_to_string(&mut printed)
            .await
            .unwrap();
        self.stderr_reader.abort();
        (status, printed)
    }
}

/// The addresses in the line `nodes      node 1 http://127.0.0.1:1, node 2 ...`.
fn parse_endpoints(line: &str) -> Vec<String> {
    line.split([' ', ','])
        .filter(|word| word.starts_with("http://"))
        .map(str::to_owned)
        .collect()
}
