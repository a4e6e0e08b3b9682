//! `portcullis doctor`: checks that a machine and its configuration are suitable for a node, whether or not the node is
//! running.

mod machine;
mod model_servers;
mod network;
mod off_site;
mod telemetry;

use std::path::PathBuf;

use portcullis_config::{NodeConfig, environment};
use serde_json::json;

use super::config;
use crate::failure::{Exit, Failure};
use crate::layout::Column;
use crate::output::Output;

/// `portcullis doctor`.
#[derive(Debug, Clone, clap::Args)]
pub struct DoctorArgs {
    /// Configuration file of the node (TOML).
    #[arg(short, long, value_name = "FILE")]
    config: PathBuf,
    /// Override a configuration key, as with `node run`. Repeatable.
    #[arg(long, value_name = "KEY=VALUE")]
    set: Vec<String>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Severity {
    Ok,
    Warning,
    Error,
}

/// The result of one check.
#[derive(Debug, Clone, PartialEq, Eq)]
struct Finding {
    severity: Severity,
    subject: &'static str,
    message: String,
    /// The suggested fix. Empty if the check passed.
    next_step: String,
}

impl Finding {
    fn ok(subject: &'static str, message: impl Into<String>) -> Self {
        Self {
            severity: Severity::Ok,
            subject,
            message: message.into(),
            next_step: String::new(),
        }
    }

    fn warning(subject: &'static str, message: impl Into<String>, next_step: impl Into<String>) -> Self {
        Self {
            severity: Severity::Warning,
            subject,
            message: message.into(),
            next_step: next_step.into(),
        }
    }

    fn error(subject: &'static str, message: impl Into<String>, next_step: impl Into<String>) -> Self {
        Self {
            severity: Severity::Error,
            ..Self::warning(subject, message, next_step)
        }
    }
}

pub(crate) async fn run(output: &mut Output, args: &DoctorArgs) -> Result<Exit, Failure> {
    let mut findings = vec![machine::check_memory(), machine::check_open_files()];
    match NodeConfig::load(Some(&args.config), environment(), &args.set) {
        Ok(mut config) => {
            findings.insert(0, Finding::ok("configuration", "is readable and valid"));
            findings.extend(machine::check_data_dir(&config.node.data_dir));
            if config.tls.is_some() {
                findings.push(network::check_certificate(&mut config, &args.config));
            }
            findings.extend(network::check(&config).await);
            findings.push(off_site::check(&config).await);
            findings.extend(telemetry::check(&config).await);
            findings.extend(model_servers::check(&config).await);
        }
        Err(error) => {
            let failure = config::to_failure(&error, &args.config).to_string().replace('\n', " ");
            findings.insert(
                0,
                Finding::error(
                    "configuration",
                    failure,
                    "fix the configuration; the remaining checks were skipped",
                ),
            );
        }
    }
    let worst = findings.iter().map(|finding| finding.severity).max();
    output.print_document(
        || {
            let findings: Vec<_> = findings
                .iter()
                .map(|finding| {
                    json!({
                        "state": severity_label(finding.severity), "about": finding.subject, "what": finding.message, "next": finding.next_step,
                    })
                })
                .collect();
            json!({ "findings": findings })
        },
        |layout| {
            const COLUMNS: [Column<'_>; 3] = [Column::key("STATE"), Column::key("ABOUT"), Column::main("WHAT").wrapping()];
            let row = |finding: &Finding| {
                let text = match finding.next_step.as_str() {
                    "" => finding.message.clone(),
                    next => format!("{}. Next: {next}", finding.message),
                };
                vec![severity_label(finding.severity).to_owned(), finding.subject.to_owned(), text]
            };
            layout.table(&COLUMNS, findings.iter().map(row).collect())
        },
    )?;
    Ok(match worst {
        Some(Severity::Error) => Exit::Precondition,
        _ => Exit::Ok,
    })
}

fn severity_label(severity: Severity) -> &'static str {
    match severity {
        Severity::Ok => "good",
        Severity::Warning => "doubtful",
        Severity::Error => "bad",
    }
}
