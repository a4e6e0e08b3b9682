//! `portcullis shell`: generates the shell completions and man pages that packages ship with the binary.

use std::path::{Path, PathBuf};

use clap::builder::PossibleValuesParser;
use clap::{CommandFactory as _, Subcommand};
use clap_complete::Shell;
use portcullis_domain::lane::DeviceKind;
use portcullis_proto::{EVENT_KINDS, v1};
use portcullis_wire::audience::CLEARANCE_CHANGED;

use crate::cli::Cli;
use crate::cli::common::words;
use crate::failure::{Exit, Failure};
use crate::output::Output;

/// Wraps the generated Bash function to also complete the container IDs of open inspections.
const BASH_CONTAINER_COMPLETION: &str = r#"
_portcullis_with_containers() {
    _portcullis "$@"
    [[ $COMP_CWORD -ge 3 && $2 != -* ]] || return 0
    case "${COMP_WORDS[COMP_CWORD-2]} $3" in
        "inspection ls" | "inspection list" | "inspection queue" | "inspection help" | "inspection -"*) ;;
        "inspection "* | "watchlist hits" | "watchlist dismiss" | "selection show" | "hold place" | "hold lift")
            COMPREPLY=($("$1" inspection ls --equipment "$2" --timeout 1s -o json 2>/dev/null |
                grep -o '"equipment_id":"[A-Z0-9]*"' | cut -d '"' -f 4 | sort -u))
            ;;
    esac
}
complete -F _portcullis_with_containers -o bashdefault -o default portcullis
"#;

/// Write completions or man pages.
#[derive(Debug, Clone, Subcommand)]
pub enum ShellCommand {
    /// Print completions for a shell.
    #[command(after_help = "\
Example:
  portcullis shell completions bash > /etc/bash_completion.d/portcullis")]
    Completions {
        /// Shell to generate completions for.
        shell: Shell,
    },
    /// Write a man page for each command.
    ManPages {
        /// Output directory.
        #[arg(value_name = "DIR")]
        dir: PathBuf,
    },
}

pub(crate) fn run(output: &mut Output, command: &ShellCommand) -> Result<Exit, Failure> {
    match command {
        ShellCommand::Completions { shell } => output.print_verbatim(&completions(*shell))?,
        ShellCommand::ManPages { dir } => write_man_pages(dir)?,
    }
    Ok(Exit::Ok)
}

fn completions(shell: Shell) -> String {
    let mut script = Vec::new();
    clap_complete::generate(
        shell,
        &mut with_completion_values(Cli::command()),
        "portcullis",
        &mut script,
    );
    let containers = if shell == Shell::Bash {
        BASH_CONTAINER_COMPLETION
    } else {
        ""
    };
    format!("{}{containers}", String::from_utf8_lossy(&script))
}

/// Adds the possible values of `--stage` and `--kind`. Used only for completion, because the real parsers accept more
/// spellings.
fn with_completion_values(command: clap::Command) -> clap::Command {
    let is_set_device = command.get_name() == "set-device";
    let command = command.mut_args(|arg| {
        let values: Vec<&'static str> = match arg.get_long() {
            // Leak the names, because clap requires `&'static str`.
            Some("stage") => (1..=v1::Stage::Closed as i32)
                .map(|stage| &*words::stage(stage).leak())
                .collect(),
            Some("kind") if is_set_device => DeviceKind::KEYWORDS.to_vec(),
            Some("kind") if arg.get_possible_values().is_empty() => {
                EVENT_KINDS.iter().copied().chain([CLEARANCE_CHANGED]).collect()
            }
            _ => return arg,
        };
        arg.value_parser(PossibleValuesParser::new(values))
    });
    command.mut_subcommands(with_completion_values)
}

fn write_man_pages(dir: &Path) -> Result<(), Failure> {
    // Drop the command overview, because man pages list the subcommands themselves.
    let command = Cli::command().before_help(None::<&str>).before_long_help(None::<&str>);
    let written = std::fs::create_dir_all(dir).and_then(|()| clap_mangen::generate_to(command, dir));
    written.map_err(|error| {
        Failure::new(Exit::Error, format!("cannot write the man pages: {error}")).with_field(dir.display().to_string())
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn scanner_kinds_are_not_completed_with_event_kinds() {
        let kinds = |root: clap::Command| {
            let add = root.find_subcommand("scanner").unwrap().find_subcommand("add").unwrap();
            let kind = add.get_arguments().find(|arg| arg.get_long() == Some("kind")).unwrap();
            kind.get_possible_values()
        };
        let accepted = kinds(Cli::command());
        assert!(!accepted.is_empty());
        assert_eq!(kinds(with_completion_values(Cli::command())), accepted);
    }

    #[test]
    fn stages_and_kinds_are_completed() {
        let script = completions(Shell::Bash);
        let offers = |value: &str| {
            script
                .lines()
                .any(|line| line.contains("compgen -W") && line.contains(value))
        };
        for value in ["under_review", "concluded", "clearance_changed", "controller"] {
            assert!(offers(value), "{value}");
        }
    }
}
