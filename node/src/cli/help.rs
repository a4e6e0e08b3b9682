//! The top-level help, with the commands grouped by role.

use clap::Args as _;
use terminal_size::{Width, terminal_size};

use super::GlobalOptions;
use crate::layout::Layout;

/// A command's name and its summary of at most 26 characters.
type Entry = (&'static str, &'static str);

pub(super) const GROUPS: [(&str, &[Entry]); 7] = [
    (
        "Getting started",
        &[
            ("demo", "run a port on this machine"),
            ("setup", "install it for your office"),
            ("screen", "screen your own files"),
            ("status", "health of the cluster"),
            ("version", "version of this binary"),
            ("login", "start a session"),
            ("logout", "end the session"),
            ("whoami", "your name and roles"),
            ("completions", "tab completion for a shell"),
            ("errors", "explain a reason code"),
        ],
    ),
    (
        "Operators",
        &[
            ("lane", "plan, open and close lanes"),
            ("alarm", "list, acknowledge, shelve"),
            ("cluster", "nodes, backups, upgrades"),
            ("backup", "back up now, or see status"),
            ("drill", "rehearse failures"),
            ("doctor", "check this machine"),
            ("node", "run a node"),
            ("worker", "run backups and training"),
            ("config", "check a configuration"),
            ("debug", "collect diagnostics"),
            ("shell", "man pages and completions"),
        ],
    ),
    (
        "Officers",
        &[
            ("queue", "cases awaiting a decision"),
            ("ls", "list open inspections"),
            ("search", "find by number or word"),
            ("show", "one case, with its reasons"),
            ("release", "release a container"),
            ("inspection", "all commands for a case"),
            ("approvals", "act as second officer"),
            ("images", "the X-ray reading room"),
            ("hold", "place and lift holds"),
            ("vessel", "vessel calls"),
            ("bill", "bills of lading"),
            ("permit", "standing permits to move"),
            ("watchlist", "sanctions lists and hits"),
            ("exercise", "training containers"),
            ("recovery", "unfreeze after a restore"),
        ],
    ),
    (
        "Analysts",
        &[
            ("report", "KPIs, fairness, forecasts"),
            ("export", "Parquet tables"),
            ("rule", "targeting rules"),
            ("selection", "selections and scan budget"),
            ("policy", "decision policies"),
            ("risk", "manifest and image models"),
            ("commission", "train on a port's scans"),
            ("sharing", "other agencies' lists"),
        ],
    ),
    (
        "Auditors and administrators",
        &[
            ("audit", "export and verify evidence"),
            ("log", "decision log and proofs"),
            ("privacy", "personal data"),
            ("retention", "how long readings are kept"),
            ("user", "people's local accounts"),
            ("access", "roles and the access log"),
            ("pki", "certificates"),
        ],
    ),
    (
        "Integrators",
        &[
            ("announce", "announce containers"),
            ("events", "follow the decision log"),
            ("webhook", "deliver events over HTTPS"),
            ("edi", "exchange EDIFACT files"),
            ("scanner", "connect installed scanners"),
            ("algorithm", "scans for other algorithms"),
        ],
    ),
    (
        "Tools for development",
        &[
            ("device", "test a detector driver"),
            ("evaluate", "measure decision quality"),
            ("sample-site", "sample data for commission"),
            ("bench", "benchmarks"),
        ],
    ),
];

/// What each role runs on most days.
const DAILY_COMMANDS: [(&str, &[&str]); 5] = [
    ("Port operator", &["lane outlook", "lane close", "report shift"]),
    ("Officer", &["queue", "show", "release", "hold place", "approvals"]),
    ("Analyst", &["report", "rule add", "watchlist import"]),
    ("Terminal", &["announce", "events tail"]),
    ("SRE", &["status", "alarm ls", "drill run"]),
];

const SHORT_HELP_FOOTER: &str = "\
Options:
  --endpoint URL     nodes to connect to; by default the demo on this machine
  --identity FILE    client certificate or session file
  -o table|json|csv  by default a table on a terminal and JSON in a pipe
`portcullis COMMAND --help` explains a command.
`portcullis --help` adds each role's daily commands, all options and exit codes.";

/// Replaces clap's flat list of commands with a list grouped by role. clap itself cannot group commands.
pub(super) fn with_grouped_commands(root: clap::Command) -> clap::Command {
    let long = long_help(&root);
    root.help_template("{about-with-newline}\n{usage-heading} {usage}\n\n{before-help}")
        .before_help(short_help())
        .before_long_help(long)
}

/// Renders the `-h` text with two commands per line, within 80 columns.
fn short_help() -> String {
    let mut lines = Vec::new();
    for (title, entries) in GROUPS {
        lines.push(format!("{title}:"));
        for pair in entries.chunks(2) {
            let cells: Vec<String> = pair
                .iter()
                .map(|(name, summary)| format!("  {name:12}{summary:26}"))
                .collect();
            lines.push(cells.concat().trim_end().to_owned());
        }
    }
    lines.push(String::new());
    lines.push(SHORT_HELP_FOOTER.to_owned());
    lines.join("\n")
}

/// Renders the `--help` text with one command per line under `Commands:`, where scripts that parse clap's help expect
/// them.
fn long_help(root: &clap::Command) -> String {
    let width = terminal_size().map_or(100, |(Width(width), _)| width.min(100));
    let layout = Layout::terminal(width.saturating_sub(2));
    let about = |name: &str| {
        let about = root.find_subcommand(name).and_then(clap::Command::get_about);
        about.map(ToString::to_string).unwrap_or_default()
    };
    let mut lines = vec!["Every day:".to_owned()];
    lines.extend(DAILY_COMMANDS.map(|(role, commands)| format!(" {role:15}{}", commands.join(", "))));
    lines.push("\nCommands:".to_owned());
    for (title, entries) in GROUPS {
        lines.push(format!(" {title}"));
        let rows: Vec<_> = entries.iter().map(|(name, _)| (*name, about(name))).collect();
        lines.extend(layout.key_values(&rows).lines().map(|line| format!("  {line}")));
        lines.push(String::new());
    }
    let options = GlobalOptions::augment_args(clap::Command::new("portcullis"))
        .version(env!("CARGO_PKG_VERSION"))
        .help_template("Options:\n{options}")
        .render_long_help();
    lines.push(options.to_string());
    lines.extend(root.get_after_help().map(ToString::to_string));
    lines.join("\n")
}

#[cfg(test)]
mod tests {
    use clap::CommandFactory as _;

    use super::*;
    use crate::cli::Cli;

    #[test]
    fn every_command_is_in_exactly_one_group() {
        let root = Cli::command();
        let mut commands: Vec<&str> = root.get_subcommands().map(clap::Command::get_name).collect();
        let entries = GROUPS.iter().flat_map(|(_, entries)| entries.iter());
        let mut listed: Vec<&str> = entries.map(|(name, _)| *name).collect();
        commands.sort_unstable();
        listed.sort_unstable();
        assert_eq!(listed, commands);
    }

    #[test]
    fn every_daily_command_exists() {
        for command in DAILY_COMMANDS.iter().flat_map(|(_, commands)| commands.iter()) {
            let line = format!("portcullis {command} --help");
            let result = Cli::command().try_get_matches_from(line.split(' '));
            assert_eq!(
                result.unwrap_err().kind(),
                clap::error::ErrorKind::DisplayHelp,
                "{line}"
            );
        }
    }

    #[test]
    fn the_short_help_fits_one_screen() {
        let help = Cli::command().term_width(100).render_help().to_string();
        assert!(help.lines().count() <= 50, "{help}");
        assert!(short_help().lines().all(|line| line.len() <= 80), "{help}");
    }

    #[test]
    fn the_long_help_has_commands_options_and_exit_codes() {
        let help = Cli::command().term_width(100).render_long_help().to_string();
        for part in [
            "\nCommands:\n",
            "\n  inspection ",
            "\n      --server-name",
            "\n  -V, --version",
            "\nExit codes:",
        ] {
            assert!(help.contains(part), "{part:?} in {help}");
        }
    }
}
