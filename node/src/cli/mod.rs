//! The command-line interface: argument parsing, API calls to a running cluster, and output.
//!
//! The commands are in one module for each group of `portcullis --help`.
//!
//! [`Cli`] defines the arguments. `demo`, `bench` and `node run` start processes. All other commands go through
//! `run_client_command`, which uses the public API like any other client and has no privileged access. Results go to
//! stdout as tables or JSON, and all other messages go to stderr. [`Exit`] defines the exit codes.

mod analysts;
mod args;
mod auditors;
mod common;
mod getting_started;
mod help;
mod integrators;
mod officers;
mod operators;
#[cfg(test)]
mod reference;
mod root_defaults;
mod shortcuts;
mod synonyms;

use std::process::ExitCode;

use clap::parser::ValueSource;
use clap::{CommandFactory as _, FromArgMatches as _};
pub(crate) use officers::exercise::run as run_exercise;
pub(crate) use portcullis_command::global::print_document;
use portcullis_command::{files, json};

pub(crate) use analysts::commission::{CommissionArgs, SampleSiteArgs};
pub(crate) use analysts::export::ExportArgs;
pub(crate) use analysts::learning::{Cargo, Sensors};
pub(crate) use analysts::report::ReportArgs;
pub(crate) use analysts::rule::RuleCommand;
pub(crate) use analysts::selection::SelectionCommand;
pub(crate) use analysts::sharing::SharingCommand;
pub use args::Cli;
pub(crate) use args::{ClientCommand, Command};
pub(crate) use auditors::audit::AuditCommand;
use auditors::log::LogCommand;
pub(crate) use auditors::privacy::PrivacyCommand;
pub(crate) use auditors::user::UserCommand;
pub(crate) use getting_started::demo::DemoArgs;
pub(crate) use getting_started::fault_spec::{FaultKind, FaultSpec};
pub(crate) use getting_started::setup::SetupArgs;
pub(crate) use integrators::algorithm::AlgorithmCommand;
pub(crate) use integrators::device::{DeviceCheckArgs, DeviceCommand};
pub(crate) use integrators::edi::EdiCommand;
use integrators::events::EventsCommand;
pub(crate) use integrators::scanner::ScannerArgs;
pub(crate) use integrators::webhook::WebhookCommand;
pub(crate) use officers::approvals::ApprovalsArgs;
pub(crate) use officers::bill::BillCommand;
pub(crate) use officers::hold::HoldCommand;
pub(crate) use officers::images::ImagesArgs;
pub(crate) use officers::permit::PermitCommand;
pub(crate) use officers::recovery::RecoveryCommand;
pub(crate) use officers::vessel::VesselCommand;
pub(crate) use officers::watchlist::{EvaluateNamesArgs, WatchlistCommand};
pub(crate) use operators::backup::NEW_STORE_MARKER;
pub(crate) use operators::backup::jobs::BackupJobArgs;
pub(crate) use operators::backup::key::{parse_recovery_key, read_recovery_key};
pub(crate) use operators::cluster::ClusterCommand;
use operators::config::ConfigCommand;
pub(crate) use operators::drill::DrillCommand;
pub(crate) use operators::node::{NodeCommand, NodeJoinArgs, NodeRunArgs, NodeSetupArgs};
pub(crate) use operators::worker::WorkerArgs;
pub(crate) use portcullis_bench::args::BenchCommand;
pub(crate) use portcullis_command::global::GlobalOptions;

use self::analysts::{commission, export, learning, policy, report, risk, rule, selection, sharing};
use self::auditors::{access, audit, log, pki, privacy, proof, retention, user};
use self::getting_started::{login, reasons, screen, whoami};
use self::integrators::{algorithm, announce, edi, events, scanner, webhook};
use self::officers::{approvals, bill, hold, images, inspection_command, permit, recovery, vessel, watchlist};
use self::operators::{
    alarm, backup, cluster, config, debug, doctor, drill, import, lane, promote, restore, shell, wait, worker,
};
use self::shortcuts::OutputMode;
pub(crate) use crate::failure::Exit;
use crate::failure::Failure;
pub(crate) use crate::output::Format;
use crate::output::{Output, print_stderr};

impl Cli {
    /// Parses the process's arguments. Exits the process after printing help, the version or a usage error.
    pub(crate) fn read() -> (Self, OutputMode) {
        let command = Self::command();
        let args = synonyms::resolve(&command, std::env::args_os().collect());
        if let Some(error) = synonyms::ambiguous_command_error(&args) {
            error.exit();
        }
        let matches = command.get_matches_from(args);
        let mode = OutputMode::from_matches(&matches).unwrap_or_else(|error| error.exit());
        if matches.subcommand_name() == Some("version") {
            std::process::exit(print_version(mode) as i32);
        }
        (Self::from_matches(matches).unwrap_or_else(|error| error.exit()), mode)
    }

    fn from_matches(matches: clap::ArgMatches) -> Result<Self, clap::Error> {
        let endpoints_given = matches.value_source("endpoints") == Some(ValueSource::CommandLine);
        let mut cli = match shortcuts::expand(&matches)? {
            Some(command) => Self {
                global: GlobalOptions::from_arg_matches(&matches)?,
                command: Command::Client(command),
            },
            None => Self::from_arg_matches(&matches)?,
        };
        cli.global.endpoints_given = endpoints_given;
        root_defaults::apply(&matches, &mut cli.global);
        Ok(cli)
    }
}

fn print_version(mode: OutputMode) -> Exit {
    let version = env!("CARGO_PKG_VERSION");
    let mut output = Output::stdout(None).with_file_format(mode.file_format);
    let printed = output.print_file(
        || serde_json::json!({ "version": version }),
        &format!("portcullis {version}"),
    );
    printed.map_or_else(report_failure, |()| Exit::Ok)
}

fn report_failure(failure: Failure) -> Exit {
    if !failure.what.is_empty() {
        print_stderr(failure.to_string());
    }
    failure.exit
}

/// Runs a client command, that is, one that starts no node or demo. Prints any error to stderr.
pub(crate) fn run_client_command(global: &GlobalOptions, command: ClientCommand, mode: OutputMode) -> ExitCode {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
    let result = runtime
        .map_err(|error| Failure::new(Exit::Error, format!("cannot start: {error}")))
        .and_then(|runtime| runtime.block_on(Box::pin(run(global, command, mode))));
    result.unwrap_or_else(report_failure).into()
}

async fn run(global: &GlobalOptions, command: ClientCommand, mode: OutputMode) -> Result<Exit, Failure> {
    let output = &mut Output::stdout(global.output).with_file_format(mode.file_format);
    if mode.supports_csv {
        output.allow_csv(portcullis_console::csv_field);
    }
    // These commands work offline or create their own client, so dispatch them before an invalid endpoint can cause an
    // error.
    match &command {
        ClientCommand::Config(ConfigCommand::Check { config, set }) => return config::check(output, config, set),
        // Needs the cluster only if the node is running, or to fetch readings that the node lacks.
        ClientCommand::Cluster(ClusterCommand::Backup(args)) => {
            return Box::pin(backup::create(global, output, args)).await;
        }
        ClientCommand::Cluster(ClusterCommand::ListBackups { from }) => return backup::list(output, from).await,
        ClientCommand::Cluster(ClusterCommand::CheckBackup(args)) => return backup::check(global, output, args).await,
        ClientCommand::Cluster(ClusterCommand::TestRestore(args)) => {
            return backup::test_restore(global, output, args).await;
        }
        ClientCommand::Cluster(ClusterCommand::BackupKey(args)) => return backup::key::run(global, output, args),
        ClientCommand::Cluster(ClusterCommand::ImportReadings { from, key }) => {
            return import::import(&global.cluster()?, output, from, key.load(global, None)?).await;
        }
        ClientCommand::Cluster(ClusterCommand::Restore(args)) => return restore::restore(output, args).await,
        ClientCommand::Cluster(ClusterCommand::Recover(args)) => return restore::recover(output, args).await,
        ClientCommand::Cluster(ClusterCommand::Promote(args)) => {
            return Box::pin(promote::run(global, output, args)).await;
        }
        ClientCommand::Drill(DrillCommand::SiteLoss(_)) if global.endpoints_given => {
            return Err(Failure::usage(
                "--endpoint",
                "this drill starts its own cluster; omit the option",
            ));
        }
        ClientCommand::Cluster(ClusterCommand::Wait(args)) => return wait::wait(global, output, args).await,
        ClientCommand::Pki(command) => return pki::run(output, command.clone()),
        ClientCommand::Login(args) => return login::log_in(global, output, args.clone()).await,
        ClientCommand::Logout { options } => return login::log_out(global, output, options).await,
        ClientCommand::Log(LogCommand::Verify(args)) => return proof::verify(output, args),
        ClientCommand::Doctor(args) => return doctor::run(output, args).await,
        ClientCommand::Shell(command) => return shell::run(output, command),
        ClientCommand::Errors(args) => return reasons::list(output, args.code.as_deref()),
        ClientCommand::Lane(lane::LaneCommand::Outlook(args)) if args.has_files() => return args.play_files(output),
        ClientCommand::Screen(args) => return screen::run(output, args),
        ClientCommand::Algorithm(command) => return Box::pin(algorithm::run(global, output, command)).await,
        ClientCommand::Commission(args) => return Box::pin(commission::run(global, output, args)).await,
        ClientCommand::SampleSite(args) => return commission::sample_site(output, args),
        ClientCommand::Backup(args) => return Box::pin(backup::jobs::run(global, output, args)).await,
        ClientCommand::Worker(args) => return Box::pin(worker::run(global, args)).await,
        ClientCommand::Evaluate(command) => return learning::evaluate(output, command),
        // Contacts the cluster only for data that is not given as a file.
        ClientCommand::Policy(command) => return Box::pin(policy::run(global, output, command)).await,
        ClientCommand::Sharing(command) => return Box::pin(sharing::run(global, output, command)).await,
        ClientCommand::Audit(command) => return Box::pin(audit::run(global, output, command)).await,
        ClientCommand::Watchlist(command) => return Box::pin(watchlist::run(global, output, command)).await,
        ClientCommand::Edi(command) => return Box::pin(edi::run(global, output, command)).await,
        ClientCommand::Scanner(args) => return Box::pin(scanner::run(global, output, args)).await,
        ClientCommand::Risk(command) => return Box::pin(risk::run(global, output, command)).await,
        _ => {}
    }
    let cluster = &global.cluster()?;
    match command {
        ClientCommand::Cluster(command) => cluster::run(cluster, output, command).await,
        ClientCommand::Lane(command) => lane::run(cluster, output, command).await,
        ClientCommand::Inspection(command) => inspection_command::run(cluster, output, command).await,
        ClientCommand::Approvals(args) => Box::pin(approvals::run(cluster, output, args)).await,
        ClientCommand::Whoami => whoami::run(cluster, output).await,
        ClientCommand::Alarm(command) => alarm::run(cluster, output, command).await,
        ClientCommand::Rule(command) => rule::run(cluster, output, command).await,
        ClientCommand::Export(args) => Box::pin(export::run(cluster, output, args)).await,
        ClientCommand::Report(args) => Box::pin(report::run(cluster, output, args)).await,
        ClientCommand::Images(args) => Box::pin(images::run(cluster, output, args)).await,
        ClientCommand::Hold(command) => Box::pin(hold::run(cluster, output, command)).await,
        ClientCommand::Vessel(command) => Box::pin(vessel::run(cluster, output, command)).await,
        ClientCommand::Permit(command) => Box::pin(permit::run(cluster, output, command)).await,
        ClientCommand::Recovery(command) => Box::pin(recovery::run(cluster, output, command)).await,
        ClientCommand::Bill(command) => Box::pin(bill::run(cluster, output, command)).await,
        ClientCommand::Webhook(command) => Box::pin(webhook::run(cluster, output, command)).await,
        ClientCommand::Selection(command) => selection::run(cluster, output, command).await,
        ClientCommand::Privacy(command) => privacy::run(cluster, output, command).await,
        ClientCommand::Retention(command) => retention::run(cluster, output, command).await,
        ClientCommand::Events(EventsCommand::Tail(args)) => events::tail(cluster, output, args).await,
        ClientCommand::Log(command) => Box::pin(log::run(cluster, output, command)).await,
        ClientCommand::Announce(args) => announce::announce(cluster, output, args).await,
        ClientCommand::Access(command) => access::run(cluster, output, command).await,
        ClientCommand::User(command) => Box::pin(user::run(cluster, output, command)).await,
        ClientCommand::Debug(command) => debug::run(cluster, output, command).await,
        ClientCommand::Drill(command) => Box::pin(drill::run(cluster, output, command)).await,
        ClientCommand::Config(_)
        | ClientCommand::Login(_)
        | ClientCommand::Logout { .. }
        | ClientCommand::Pki(_)
        | ClientCommand::Doctor(_)
        | ClientCommand::Edi(_)
        | ClientCommand::Scanner(_)
        | ClientCommand::Shell(_)
        | ClientCommand::Errors(_)
        | ClientCommand::Screen(_)
        | ClientCommand::Algorithm(_)
        | ClientCommand::Commission(_)
        | ClientCommand::SampleSite(_)
        | ClientCommand::Backup(_)
        | ClientCommand::Worker(_)
        | ClientCommand::Sharing(_)
        | ClientCommand::Audit(_)
        | ClientCommand::Watchlist(_)
        | ClientCommand::Evaluate(_)
        | ClientCommand::Policy(_)
        | ClientCommand::Risk(_) => Ok(Exit::Ok),
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    fn parse(line: &str) -> Result<Cli, clap::Error> {
        Cli::from_matches(Cli::command().try_get_matches_from(line.split(' '))?)
    }

    #[test]
    fn the_command_line_is_consistent() {
        Cli::command().debug_assert();
    }

    /// Returns `root` and all of its visible subcommands, recursively.
    fn visible_commands(root: &clap::Command) -> Vec<clap::Command> {
        let subcommands = root.get_subcommands().filter(|command| !command.is_hide_set());
        subcommands.flat_map(visible_commands).chain([root.clone()]).collect()
    }

    #[test]
    fn every_command_and_option_has_help() {
        for command in visible_commands(&Cli::command()) {
            assert!(command.get_about().is_some(), "{}", command.get_name());
            for argument in command.get_arguments().filter(|argument| !argument.is_hide_set()) {
                assert!(argument.get_help().is_some(), "{} {argument}", command.get_name());
            }
        }
    }

    #[test]
    fn every_help_example_parses() {
        let mut seen = 0;
        for command in visible_commands(&Cli::command()) {
            let help = command.get_after_help().map(ToString::to_string).unwrap_or_default();
            for line in help.lines().filter_map(|line| line.trim().strip_prefix("portcullis ")) {
                // Strip any trailing description, pipe or redirection.
                let example = line.split("  ").next().unwrap_or_default();
                let example = example.split(['|', '>']).next().unwrap_or_default().trim();
                let args = example
                    .split('"')
                    .enumerate()
                    .flat_map(|(index, part)| match index % 2 {
                        0 => part.split_whitespace().collect(),
                        _ => vec![part],
                    });
                let words = std::iter::once("portcullis").chain(args);
                if let Err(error) = Cli::command().try_get_matches_from(words) {
                    panic!("{line}: {error}");
                }
                seen += 1;
            }
        }
        assert!(seen > 20, "{seen}");
    }

    #[test]
    fn demo_parses_defaults_and_faults() {
        let Command::Demo(demo) = parse("portcullis demo").unwrap().command else {
            panic!("expected the demo command")
        };
        assert_eq!(
            (demo.nodes, demo.lanes, demo.containers, demo.seed, demo.port),
            (3, None, None, 7, 7401)
        );
        let line = "portcullis demo --lanes 8 --containers 500 --seed 7 --until-done -o json --fault kill-leader@40 \
                    --fault pause-lane-host@60";
        let cli = parse(line).unwrap();
        assert_eq!(cli.global.output, Some(Format::Json));
        let Command::Demo(demo) = cli.command else {
            panic!("expected the demo command")
        };
        assert_eq!(demo.containers, Some(500));
        assert_eq!(
            demo.faults,
            [
                FaultSpec {
                    kind: FaultKind::KillLeader,
                    at_percent: 40
                },
                FaultSpec {
                    kind: FaultKind::PauseLaneHost,
                    at_percent: 60
                }
            ]
        );
    }

    #[test]
    fn invalid_arguments_are_usage_errors() {
        for line in [
            "portcullis demo --until-done",
            "portcullis demo --fault kill-everybody@40",
            "portcullis demo port.toml --lanes 2",
            "portcullis demo port.toml --containers 20",
            "portcullis demo port.toml --sensors basic",
            "portcullis demo --first-day We",
            "portcullis demo --speed 0",
            "portcullis demo --lanes 0",
            "portcullis node run",
            "portcullis inspection adjudicate 7 maybe --reason x",
            "portcullis inspection adjudicate 7 hold",
            "portcullis inspection permit 7 --to T2 --within 4 --reason x",
            "portcullis inspection exit A1 --identity-check maybe",
            "portcullis hold place --reason x",
            "portcullis hold lift A1 --bill B1 --reason x",
            "portcullis hold place A1 --agency navy --reason x",
            "portcullis announce",
            "portcullis announce --declaration a.xml --goods cocoa",
            "portcullis events tail --max 0",
            "portcullis log entry x",
            "portcullis lane open lane-x",
            "portcullis cluster status --timeout never",
            "portcullis cluster remove",
            "portcullis cluster replace 3",
            "portcullis cluster init --members 1",
            "portcullis cluster join",
            "portcullis nothing",
        ] {
            let error = parse(line).expect_err(line);
            assert_eq!(error.exit_code(), 2, "{line}");
        }
    }

    #[test]
    fn global_options_follow_subcommands_and_endpoints_accumulate() {
        let cli =
            parse("portcullis cluster status --endpoint a:1,b:2 --endpoint c:3 --timeout 500ms -o table").unwrap();
        assert_eq!(cli.global.endpoints, ["a:1", "b:2", "c:3"]);
        assert_eq!(cli.global.timeout, Duration::from_millis(500));
        assert_eq!(cli.global.format(), Format::Table);
    }

    #[test]
    fn endpoints_given_is_set_only_by_explicit_option() {
        for (line, given) in [
            ("portcullis bench commit --endpoint a:1", true),
            ("portcullis --endpoint a:1 bench commit", true),
            ("portcullis bench commit", false),
        ] {
            assert_eq!(parse(line).unwrap().global.endpoints_given, given, "{line}");
        }
    }

    #[test]
    fn endpoints_default_to_local_demo() {
        // The environment variable would override the default.
        if std::env::var_os("PORTCULLIS_ENDPOINT").is_none() {
            let cli = parse("portcullis cluster status").unwrap();
            assert_eq!(
                cli.global.endpoints,
                [
                    "http://127.0.0.1:7401",
                    "http://127.0.0.1:7402",
                    "http://127.0.0.1:7403"
                ]
            );
        }
    }

    #[test]
    fn follow_false_and_no_follow_both_disable_following() {
        let follow = |line: &str| {
            let Command::Client(ClientCommand::Events(EventsCommand::Tail(args))) = parse(line).unwrap().command else {
                panic!("expected events tail")
            };
            args.follow && !args.no_follow
        };
        assert!(follow("portcullis events tail"));
        assert!(follow("portcullis events tail --follow"));
        assert!(!follow("portcullis events tail --follow=false"));
        assert!(!follow("portcullis events tail --no-follow"));
    }
}
