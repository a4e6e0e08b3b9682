//! `portcullis config check`: shows a node's effective settings and the origin of each.

use std::path::{Path, PathBuf};

use clap::Subcommand;
use portcullis_client::channel::error_chain;
use portcullis_config::{ConfigError, LoadedConfig, environment};
use serde_json::{Value, json};

use crate::failure::{Exit, Failure};
use crate::layout::Column;
use crate::output::Output;

/// `portcullis config`.
#[derive(Debug, Clone, Subcommand)]
pub enum ConfigCommand {
    /// Check a configuration file, and show every setting with its origin.
    Check {
        /// Configuration file (TOML).
        #[arg(short, long, value_name = "FILE")]
        config: PathBuf,
        /// Override a configuration key, such as raft.heartbeat_ms=100. Repeatable.
        #[arg(long, value_name = "KEY=VALUE")]
        set: Vec<String>,
    },
}

pub(crate) fn check(output: &mut Output, file: &Path, overrides: &[String]) -> Result<Exit, Failure> {
    let loaded = LoadedConfig::load(Some(file), environment(), overrides).map_err(|error| to_failure(&error, file))?;
    output.print_document(
        || {
            let settings: Vec<Value> = loaded
                .settings
                .iter()
                .map(|setting| {
                    json!({ "key": setting.key, "value": setting.value, "origin": setting.origin.to_string() })
                })
                .collect();
            json!({ "valid": true, "settings": settings })
        },
        |layout| {
            const COLUMNS: [Column<'_>; 3] = [
                Column::key("KEY"),
                Column::key("VALUE").wrapping(),
                Column::main("SET BY"),
            ];
            let rows = loaded
                .settings
                .iter()
                .map(|setting| vec![setting.key.clone(), setting.value.clone(), setting.origin.to_string()])
                .collect();
            layout.table(&COLUMNS, rows)
        },
    )?;
    Ok(Exit::Ok)
}

pub(crate) fn to_failure(error: &ConfigError, file: &Path) -> Failure {
    match error.problems() {
        [] => Failure::new(Exit::Error, error_chain(error)).with_field(file.display().to_string()),
        [single] => Failure::new(Exit::Error, single.what.clone()).with_field(location(single, file)),
        problems => {
            let mut failure = Failure::new(
                Exit::Error,
                format!("the configuration has {} problems", problems.len()),
            );
            failure.field = Some(file.display().to_string());
            let next_steps = problems.iter().map(|problem| format!("correct {problem}"));
            failure.next = next_steps.collect();
            failure
        }
    }
}

fn location(problem: &portcullis_config::Problem, file: &Path) -> String {
    let origin = problem
        .origin
        .as_ref()
        .map_or_else(|| file.display().to_string(), ToString::to_string);
    match (problem.key.as_str(), &problem.value) {
        ("", _) => origin,
        (key, None) => format!("{origin}: {key}"),
        (key, Some(value)) => format!("{origin}: {key} = {value}"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn unknown_key_error_has_location_and_suggestion() {
        let file = tempfile::NamedTempFile::new().unwrap();
        std::fs::write(file.path(), "[raft]\nheartbeat_sm = 100\n").unwrap();
        let error = LoadedConfig::load(Some(file.path()), std::iter::empty(), &[]).unwrap_err();
        let text = to_failure(&error, file.path()).to_string();
        assert!(text.contains(":2:1") && text.contains("heartbeat_ms"), "{text}");
    }

    #[test]
    fn missing_file_error_names_the_file() {
        let file = Path::new("no-such.toml");
        let error = LoadedConfig::load(Some(file), std::iter::empty(), &[]).unwrap_err();
        let failure = to_failure(&error, file);
        assert_eq!(
            (failure.exit, failure.field.as_deref()),
            (Exit::Error, Some("no-such.toml"))
        );
    }
}
