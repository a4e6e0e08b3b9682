//! Runs a job's command as a child process, and reads its progress and errors from stderr.

use std::collections::VecDeque;
use std::process::Stdio;
use std::time::Duration;

use portcullis_domain::manifest::TEXT_MAX;
use portcullis_proto::v1::update_job_request::Progress;
use tokio::io::{AsyncBufReadExt as _, BufReader};
use tokio::process::Command;
use tokio::sync::watch;

use crate::failure::{Exit, Failure};
use crate::output::print_stderr;

const MAX_STDERR_LINES: usize = 30;
const ERROR_PREFIX: &str = "error: ";
/// Maximum wait for more output after the process has printed an error. A process blocked on a hung mount may never
/// exit.
const EXIT_TIMEOUT: Duration = Duration::from_secs(30);

pub(super) async fn run(mut command: Command, progress: &watch::Sender<Progress>) -> Result<(), Failure> {
    let to_failure =
        |error: std::io::Error| Failure::new(Exit::Error, format!("cannot run the job's process: {error}"));
    command
        .stdin(Stdio::null())
        .stdout(Stdio::null())
        .stderr(Stdio::piped());
    let mut child = command.kill_on_drop(true).spawn().map_err(to_failure)?;
    let mut messages = VecDeque::<String>::new();
    if let Some(stderr) = child.stderr.take() {
        let mut lines = BufReader::new(stderr).lines();
        loop {
            let has_failed = messages.front().is_some_and(|first| first.starts_with(ERROR_PREFIX));
            let line = match tokio::time::timeout(EXIT_TIMEOUT, lines.next_line()).await {
                Ok(line) => line.map_err(to_failure)?,
                Err(_) if has_failed => {
                    return Err(Failure::new(
                        Exit::Error,
                        summarize_error(&Vec::from(messages).join("\n")),
                    ));
                }
                Err(_) => continue,
            };
            let Some(line) = line else { break };
            print_stderr(&line);
            if let Some(step) = parse_progress(&line) {
                progress.send_replace(step);
                continue;
            }
            if line.starts_with(ERROR_PREFIX) {
                messages.clear();
            } else if messages.len() == MAX_STDERR_LINES {
                messages.pop_front();
            }
            messages.push_back(line);
        }
    }
    let status = child.wait().await.map_err(to_failure)?;
    if status.success() {
        return Ok(());
    }
    if status.code().is_none() || messages.is_empty() {
        messages.push_front(format!(
            "its process ended with {status}; check the machine's free memory"
        ));
    }
    Err(Failure::new(
        Exit::Error,
        summarize_error(&Vec::from(messages).join("\n")),
    ))
}

/// Parses a line such as `Copying readings: 12 of 40`, which `commission` prints when stderr is not a terminal.
fn parse_progress(line: &str) -> Option<Progress> {
    let (step, counts) = line.split_once(": ")?;
    let (done, total) = counts.split_once(" of ")?;
    let (done, total) = (done.parse::<u64>().ok()?, total.parse::<u64>().ok()?);
    Some(Progress {
        step: step.to_owned(),
        percent: (done.saturating_mul(100) / total.max(1)).min(100) as u32,
    })
}

/// Shortens an error message to a single line within the ledger's length limit. Keeps the first line and as many
/// trailing lines as fit, because the first line gives the cause and the last lines suggest a fix.
pub(super) fn summarize_error(message: &str) -> String {
    let lines = message.trim_start_matches(ERROR_PREFIX).lines().map(str::trim);
    let mut lines =
        Vec::from_iter(lines.filter_map(|line| reword_without_flags(line.trim_start_matches("next:").trim_start())));
    while lines.len() > 2 && lines.join("; ").len() > TEXT_MAX {
        lines.remove(1);
    }
    let mut cause = lines.join("; ");
    while cause.len() > TEXT_MAX {
        cause.pop();
    }
    cause
}

/// Rewords or drops a line that mentions a command-line flag, because users request jobs through the web console.
fn reword_without_flags(line: &str) -> Option<String> {
    if line.is_empty() || line.starts_with("where: --") || line.ends_with("--release-unseen") {
        return None;
    }
    Some(match line.split_once("--hold-rate ") {
        Some((advice, rate)) if advice.ends_with(": ") => format!("{advice}train for {rate} %"),
        Some((advice, rate)) => format!("{advice}{rate} %"),
        None => line.to_owned(),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn parse_progress_requires_a_step_and_two_counts() {
        let progress = parse_progress("Copying readings: 12 of 40").unwrap();
        assert_eq!((progress.step.as_str(), progress.percent), ("Copying readings", 30));
        assert_eq!(parse_progress("Training: 0 of 0").unwrap().percent, 0);
        assert_eq!(parse_progress("Damage: 3 of 4 packs are missing."), None);
    }

    #[test]
    fn hold_rate_advice_omits_flags() {
        let failure = Failure::new(Exit::Error, "rate missed")
            .with_hint("to release them: --release-unseen")
            .with_hint("to accept this rate: --hold-rate 14");
        assert_eq!(
            summarize_error(&failure.to_string()),
            "rate missed; to accept this rate: train for 14 %"
        );
        assert_eq!(
            summarize_error("ask for at least --hold-rate 2.5"),
            "ask for at least 2.5 %"
        );
    }

    #[test]
    fn a_long_error_keeps_its_cause_and_its_advice() {
        let long = "ä".repeat(TEXT_MAX);
        let failure = Failure::new(Exit::Error, "rate missed")
            .with_field("--hold-rate")
            .with_hint(long.clone())
            .with_hint("ask for 12");
        assert_eq!(summarize_error(&failure.to_string()), "rate missed; ask for 12");
        assert_eq!(summarize_error(&long).len(), TEXT_MAX);
    }
}
