//! Short forms of commands, such as `status` and `release`, and the output formats that each command supports.

use clap::parser::ValueSource;
use clap::{ArgMatches, Args, FromArgMatches as _};

use super::officers::inspection_command::InspectionCommand;
use super::officers::ruling::Ruling;
use super::operators::shell::ShellCommand;
use super::{ClientCommand, ClusterCommand};
use crate::cli::common::request::RequestOptions;
use crate::output::{FileFormat, Format};

/// Subcommands that also work without their parent.
pub(super) const TOP_LEVEL_SHORTCUTS: [(&str, &str); 6] = [
    ("cluster", "status"),
    ("inspection", "queue"),
    ("inspection", "ls"),
    ("inspection", "search"),
    ("inspection", "show"),
    ("shell", "completions"),
];

/// Commands that support CSV output, identified by their last word or by their full path.
const CSV_COMMANDS: [&str; 15] = [
    "approvals",
    "errors",
    "hits",
    "list-backups",
    // The access log.
    "looks",
    "ls",
    "notes",
    "queue",
    "search",
    "sessions",
    "bill show",
    "policy drift",
    "privacy parties",
    "rule fields",
    "vessel show",
];

/// The output settings that follow from the command and `-o`.
#[derive(Debug, Clone, Copy)]
pub(crate) struct OutputMode {
    /// How to print a file, such as a checkpoint.
    pub(super) file_format: FileFormat,
    /// Whether the command supports CSV output.
    pub(super) supports_csv: bool,
}

impl OutputMode {
    /// Fails if `-o json` or `-o csv` is given for a command that does not support it.
    pub(super) fn from_matches(matches: &ArgMatches) -> Result<Self, clap::Error> {
        // Only an explicit `-o` counts: PORTCULLIS_OUTPUT is a general preference and must not change the format of
        // printed files.
        let is_explicit = matches.value_source("output") == Some(ValueSource::CommandLine);
        let format = matches.get_one::<Format>("output").filter(|_| is_explicit);
        let json = format == Some(&Format::Json);
        let (mut path, mut leaf_matches) = (Vec::new(), matches);
        while let Some((name, child)) = leaf_matches.subcommand() {
            path.push(name);
            leaf_matches = child;
        }
        let toml = path == ["lane", "show"] && leaf_matches.get_flag("toml");
        let no_json_reason = match path.as_slice() {
            ["completions"] | ["shell", "completions"] => Some("prints a shell script"),
            ["shell", "man-pages"] => Some("only writes files"),
            ["worker"] => Some("runs until it is stopped and prints no result"),
            ["debug", "tar"] => Some("prints a tar archive"),
            ["node", "run" | "join"] | ["cluster", "join"] => Some("runs a node and prints no result"),
            _ if toml => Some("prints TOML with --toml"),
            _ => None,
        };
        if let Some(reason) = no_json_reason.filter(|_| json) {
            let message = format!("`portcullis {}` {reason}; leave out -o json\n", path.join(" "));
            return Err(clap::Error::raw(clap::error::ErrorKind::ArgumentConflict, message));
        }
        let name = path.join(" ");
        let supports_csv = CSV_COMMANDS
            .iter()
            .any(|listed| *listed == name || path.last() == Some(listed))
            || (name == "report" && !leaf_matches.contains_id("to"));
        if format == Some(&Format::Csv) && !supports_csv {
            let message = format!(
                "-o csv is for listings, such as ls, queue and search; use -o table or -o json with `portcullis {name}`\n"
            );
            return Err(clap::Error::raw(clap::error::ErrorKind::ArgumentConflict, message));
        }
        Ok(Self {
            supports_csv,
            file_format: if json { FileFormat::Json } else { FileFormat::Auto },
        })
    }
}

/// Arguments of `inspection release` and `inspection seize`.
#[derive(Debug, Args)]
struct DecisionArgs {
    /// Inspection number, or container ID.
    #[arg(value_name = "ID|CONTAINER")]
    target: String,
    /// Reason, kept as an erasable note.
    #[arg(long)]
    reason: String,
    /// Emergency: decide without a second officer; see `inspection adjudicate --help`. Raises an alarm.
    #[arg(long)]
    alone: bool,
    #[command(flatten)]
    options: RequestOptions,
}

/// Adds the shortcuts to the derived commands.
pub(super) fn add(root: clap::Command) -> clap::Command {
    let top_level_copies: Vec<clap::Command> = TOP_LEVEL_SHORTCUTS
        .iter()
        .filter_map(|(parent, name)| root.find_subcommand(parent)?.find_subcommand(name).cloned())
        .collect();
    let decision_command =
        |name: &'static str, about: &'static str| DecisionArgs::augment_args(clap::Command::new(name)).about(about);
    let root = root
        .subcommands(top_level_copies)
        .subcommand(decision_command(
            "release",
            "Release a container; short for `inspection adjudicate ID release`",
        ))
        .subcommand(clap::Command::new("version").about("Print the version of this program"))
        .mut_subcommand("inspection", |inspection| {
            inspection
                .subcommand(decision_command(
                    "release",
                    "Release a container; short for `adjudicate ID release`",
                ))
                .subcommand(decision_command(
                    "seize",
                    "Seize a container; short for `adjudicate ID seize`",
                ))
        });
    with_aliases(root)
}

fn with_aliases(command: clap::Command) -> clap::Command {
    let command = match command.get_name() {
        "ls" => command.visible_alias("list"),
        "completions" => command.visible_alias("completion"),
        _ => command,
    };
    command.mut_subcommands(with_aliases)
}

/// Expands a shortcut to its full command. Returns `None` if the command is not a shortcut.
pub(super) fn expand(matches: &ArgMatches) -> Result<Option<ClientCommand>, clap::Error> {
    let to_adjudicate = |ruling, matches: &ArgMatches| {
        DecisionArgs::from_arg_matches(matches).map(|args| InspectionCommand::Adjudicate {
            target: args.target,
            ruling,
            reason: args.reason,
            alone: args.alone,
            options: args.options,
        })
    };
    Ok(Some(match matches.subcommand() {
        Some(("status", _)) => ClientCommand::Cluster(ClusterCommand::from_arg_matches(matches)?),
        Some(("release", args)) => ClientCommand::Inspection(to_adjudicate(Ruling::Release, args)?),
        Some(("queue" | "ls" | "search" | "show", _)) => {
            ClientCommand::Inspection(InspectionCommand::from_arg_matches(matches)?)
        }
        Some(("completions", _)) => ClientCommand::Shell(ShellCommand::from_arg_matches(matches)?),
        Some(("inspection", inspection)) => ClientCommand::Inspection(match inspection.subcommand() {
            Some(("release", args)) => to_adjudicate(Ruling::Release, args)?,
            Some(("seize", args)) => to_adjudicate(Ruling::Seize, args)?,
            _ => return Ok(None),
        }),
        _ => return Ok(None),
    }))
}

#[cfg(test)]
mod tests {
    use clap::CommandFactory as _;

    use super::*;
    use crate::cli::Cli;

    fn matches(line: &str) -> ArgMatches {
        let words = std::iter::once("portcullis").chain(line.split(' '));
        Cli::command().try_get_matches_from(words).unwrap()
    }

    #[test]
    fn shortcuts_parse_like_their_full_commands() {
        let parse = |line| format!("{:?}", Cli::from_matches(matches(line)).unwrap());
        for (short, long) in [
            ("status --endpoint a:1", "cluster status --endpoint a:1"),
            ("-o json queue --limit 5", "inspection queue --limit 5 -o json"),
            ("list --stage held", "inspection ls --stage held"),
            ("show 7 --full", "inspection show 7 --full"),
            ("search bananas", "inspection search bananas"),
            ("release 7 --reason x", "inspection adjudicate 7 release --reason x"),
            ("hold add A1 --reason x", "hold place A1 --reason x"),
            ("alarm list", "alarm ls"),
            ("completion bash", "shell completions bash"),
            (
                "inspection release 7 --reason x",
                "inspection adjudicate 7 release --reason x",
            ),
            (
                "inspection seize 7 --alone --reason x",
                "inspection adjudicate 7 seize --alone --reason x",
            ),
        ] {
            assert_eq!(parse(short), parse(long));
        }
    }

    #[test]
    fn json_is_rejected_for_commands_without_json_output() {
        for line in [
            "completions bash",
            "shell completions zsh",
            "shell man-pages man",
            "debug tar backup",
            "node run --config node.toml",
            "lane show --toml",
        ] {
            assert!(OutputMode::from_matches(&matches(line)).is_ok(), "{line}");
            let error = OutputMode::from_matches(&matches(&format!("{line} -o json"))).unwrap_err();
            assert_eq!(error.exit_code(), 2, "{line}");
        }
    }

    #[test]
    fn csv_is_for_listings_only() {
        let mode = |line| OutputMode::from_matches(&matches(&format!("{line} -o csv")));
        for line in ["ls", "queue", "hold list", "access log", "bill show B1", "report kpi"] {
            assert!(mode(line).unwrap().supports_csv, "{line}");
        }
        for line in [
            "release 7 --reason x",
            "demo",
            "show 7",
            "events tail",
            "report kpi --to a.html",
        ] {
            assert_eq!(mode(line).unwrap_err().exit_code(), 2, "{line}");
        }
    }

    #[test]
    fn a_file_is_printed_as_json_only_on_request() {
        for (line, format) in [
            ("log checkpoint", FileFormat::Auto),
            ("log checkpoint -o table", FileFormat::Auto),
            ("-o json log checkpoint", FileFormat::Json),
        ] {
            assert_eq!(
                OutputMode::from_matches(&matches(line)).unwrap().file_format,
                format,
                "{line}"
            );
        }
    }
}
