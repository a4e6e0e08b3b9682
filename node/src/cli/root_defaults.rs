//! Supplies the default endpoint and identity when root runs a command on a machine configured by `portcullis setup`.

use std::path::Path;

use clap::ArgMatches;
use clap::parser::ValueSource;

use super::GlobalOptions;
use crate::installation::{INSTALLED_BINARY, Installation, NODE_IDENTITY};

/// Commands that get no defaults, because they start their own nodes or have their own identity.
const INDEPENDENT_COMMANDS: [&str; 11] = [
    "bench",
    "demo",
    "device",
    "doctor",
    "login",
    "logout",
    "node",
    "pki",
    "setup",
    "site-loss",
    "worker",
];

/// Fills in the options that were not set by a flag or an environment variable.
pub(super) fn apply(matches: &ArgMatches, global: &mut GlobalOptions) {
    if !rustix::process::geteuid().is_root() {
        return;
    }
    let installation = Installation::system();
    let (Ok(Some(settings)), Ok(current_exe)) = (installation.load_settings(), std::env::current_exe()) else {
        return;
    };
    // `user confirm` requires the node's own key; no role allows root to confirm an account.
    let is_user_confirm =
        matches!(matches.subcommand(), Some(("user", user)) if user.subcommand_name() == Some("confirm"));
    let default_identity = if is_user_confirm {
        NODE_IDENTITY
    } else {
        settings.root_identity()
    };
    // Only the installed binary gets the defaults, so that a test build cannot reach the production cluster by
    // accident.
    if current_exe == settings.program || current_exe == Path::new(INSTALLED_BINARY) {
        fill_defaults(
            matches,
            global,
            &settings.command_endpoints(),
            &installation.config_path(default_identity.file),
        );
    }
}

fn fill_defaults(matches: &ArgMatches, global: &mut GlobalOptions, endpoints: &[String], identity: &Path) {
    if is_independent(matches) {
        return;
    }
    if matches.value_source("endpoints") == Some(ValueSource::DefaultValue) {
        global.endpoints = endpoints.to_vec();
    }
    let is_own_endpoint = |given: &String| {
        endpoints
            .iter()
            .any(|ours| ours == given.trim_start_matches("https://"))
    };
    if global.identity.is_none() && global.endpoints.iter().any(is_own_endpoint) {
        global.identity = Some(identity.to_owned());
    }
}

fn is_independent(matches: &ArgMatches) -> bool {
    let Some((command, mut innermost_matches)) = matches.subcommand() else {
        return true;
    };
    let command = innermost_matches
        .subcommand_name()
        .filter(|_| command == "drill")
        .unwrap_or(command);
    while let Some((_, child)) = innermost_matches.subcommand() {
        innermost_matches = child;
    }
    // A node's `--config` supplies both the endpoint and the identity; a gateway's does not.
    let has_node_config =
        innermost_matches.try_contains_id("config").unwrap_or(false) && !matches!(command, "scanner" | "edi");
    has_node_config || INDEPENDENT_COMMANDS.contains(&command)
}

#[cfg(test)]
mod tests {
    use clap::{CommandFactory as _, FromArgMatches as _};

    use super::*;
    use crate::cli::Cli;

    #[test]
    fn flags_override_defaults_and_identity_is_limited_to_own_cluster() {
        let (ours, demo) = ("10.0.0.1:7401", "http://127.0.0.1:7401");
        for (line, endpoint, identity) in [
            ("status", ours, Some("root.pem")),
            ("status --identity ana.pem", ours, Some("ana.pem")),
            ("status --endpoint 10.0.0.1:7401", ours, Some("root.pem")),
            ("status --endpoint 127.0.0.1:7402", "127.0.0.1:7402", None),
            ("cluster wait", ours, Some("root.pem")),
            ("cluster wait --config node.toml", demo, None),
            ("demo", demo, None),
            ("bench commit", demo, None),
        ] {
            let command = Cli::command().mut_args(|arg| arg.env(None::<&str>));
            let matches = command
                .try_get_matches_from(format!("portcullis {line}").split(' '))
                .unwrap();
            let mut global = GlobalOptions::from_arg_matches(&matches).unwrap();
            fill_defaults(&matches, &mut global, &[ours.to_owned()], Path::new("root.pem"));
            assert_eq!(global.endpoints[0], endpoint, "{line}");
            assert_eq!(global.identity.as_deref(), identity.map(Path::new), "{line}");
        }
    }
}
