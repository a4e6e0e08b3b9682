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
enum State {
    Good,
    Doubtful,
    Bad,
}

/// The result of one check.
#[derive(Debug, Clone, PartialEq, Eq)]
struct Finding {
    state: State,
    about: &'static str,
    what: String,
    /// The suggested fix. Empty if the check passed.
    next: String,
}

impl Finding {
    fn good(about: &'static str, what: impl Into<String>) -> Self {
        Self {
            state: State::Good,
            about,
            what: what.into(),
            next: String::new(),
        }
    }

    fn doubtful(about: &'static str, what: impl Into<String>, next: impl Into<String>) -> Self {
        Self {
            state: State::Doubtful,
            about,
            what: what.into(),
            next: next.into(),
        }
    }

    fn bad(about: &'static str, what: impl Into<String>, next: impl Into<String>) -> Self {
        Self {
            state: State::Bad,
            ..Self::doubtful(about, what, next)
        }
    }
}

pub(super) async fn run(output: &mut Output, args: &DoctorArgs) -> Result<Exit, Failure> {
    let mut found = vec![machine::memory(), machine::files()];
    match NodeConfig::load(Some(&args.config), environment(), &args.set) {
        Ok(mut config) => {
            found.insert(0, Finding::good("configuration", "is readable and valid"));
            found.extend(machine::folder(&config.node.data_dir));
            if config.tls.is_some() {
                found.push(network::certificate(&mut config, &args.config));
            }
            found.extend(network::look(&config).await);
            found.push(off_site::look(&config).await);
            found.extend(telemetry::look(&config).await);
            found.extend(model_servers::look(&config).await);
        }
        Err(error) => {
            let failure = config::failure(&error, &args.config).to_string().replace('\n', " ");
            found.insert(
                0,
                Finding::bad(
                    "configuration",
                    failure,
                    "fix the configuration; the remaining checks were skipped",
                ),
            );
        }
    }
    let worst = found.iter().map(|finding| finding.state).max();
    output.document(
        || {
            let found: Vec<_> = found
                .iter()
                .map(|finding| {
                    json!({
                        "state": word(finding.state), "about": finding.about, "what": finding.what, "next": finding.next,
                    })
                })
                .collect();
            json!({ "findings": found })
        },
        |layout| {
            const COLUMNS: [Column<'_>; 3] = [Column::key("STATE"), Column::key("ABOUT"), Column::main("WHAT").prose()];
            let row = |finding: &Finding| {
                let told = match finding.next.as_str() {
                    "" => finding.what.clone(),
                    next => format!("{}. Next: {next}", finding.what),
                };
                vec![word(finding.state).to_owned(), finding.about.to_owned(), told]
            };
            layout.table(&COLUMNS, found.iter().map(row).collect())
        },
    )?;
    Ok(match worst {
        Some(State::Bad) => Exit::Precondition,
        _ => Exit::Ok,
    })
}

fn word(state: State) -> &'static str {
    match state {
        State::Good => "good",
        State::Doubtful => "doubtful",
        State::Bad => "bad",
    }
}
