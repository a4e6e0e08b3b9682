//! Determines the settings from flags, the previous run, answers on a terminal and defaults, in that order.

use std::io::{BufRead, IsTerminal as _};
use std::net::{SocketAddr, TcpListener};
use std::path::{Path, PathBuf};

use anyhow::{Context as _, anyhow, bail, ensure};
use portcullis_config::NodeConfig;
use portcullis_identity::recovery_key::RecoveryKey;
use portcullis_ledger::Ledger;
use portcullis_wire::user::parse_user_name;
use url::Url;

use super::{network, recovery_key};
use crate::cli::SetupArgs;
use crate::installation::{Installation, Settings};
use crate::output::print_stderr;

const DEFAULT_PORT: u16 = 7401;

/// Reads interactive answers. If there is no input (`None`), every question gets its default.
struct Prompt(Option<Box<dyn BufRead>>);

impl Prompt {
    fn on_terminal() -> Self {
        match std::io::stdin().is_terminal() && std::io::stderr().is_terminal() {
            true => Self(Some(Box::new(std::io::stdin().lock()))),
            false => Self(None),
        }
    }

    /// Parses the value of a flag if there is one, and otherwise asks until the answer is valid.
    fn ask<T>(
        &mut self,
        (flag, flag_value): (&'static str, Option<&str>),
        question: &str,
        default: &str,
        parse: impl Fn(&str) -> anyhow::Result<T>,
    ) -> anyhow::Result<T> {
        let (None, Some(input)) = (flag_value, &mut self.0) else {
            return parse(flag_value.unwrap_or(default)).context(flag);
        };
        loop {
            eprint!("{question} [{default}]: ");
            let mut line = String::new();
            ensure!(
                input.read_line(&mut line)? > 0,
                "setup was cancelled; nothing has changed"
            );
            let answer = line.trim();
            match parse(if answer.is_empty() { default } else { answer }) {
                Ok(value) => return Ok(value),
                Err(error) => print_stderr(format!("  {error:#}")),
            }
        }
    }

    /// Asks a question whose default is no.
    fn confirm(&mut self, question: &str) -> anyhow::Result<bool> {
        self.ask(("--role", None), question, "no", parse_yes_or_no)
    }
}

/// Resolves and validates the settings without changing the system. Prompts only on the first run.
pub(super) fn resolve(
    args: &SetupArgs,
    installation: &Installation,
    saved: Option<&Settings>,
) -> anyhow::Result<Settings> {
    let mut prompt = saved.map_or_else(Prompt::on_terminal, |_| Prompt(None));
    if prompt.0.is_some() {
        print_stderr("Press Enter to accept a value in brackets.");
    }
    let (address, listen) = ask_address(&mut prompt, args, saved)?;
    let scanner_folder = prompt.ask(
        ("--scanner-folder", args.scanner_folder.as_deref()),
        "Folder in which the scanner saves its scans",
        &saved
            .map_or(&installation.default_scans, |saved| &saved.scanner_folder)
            .to_string_lossy(),
        parse_directory,
    )?;
    let document_folder = prompt.ask(
        ("--document-folder", args.document_folder.as_deref()),
        "Folder for incoming manifests and lists, such as /srv/documents",
        &saved
            .and_then(|saved| saved.document_folder.as_deref())
            .unwrap_or(Path::new("none"))
            .to_string_lossy(),
        |text| {
            (!text.eq_ignore_ascii_case("none"))
                .then(|| parse_directory(text))
                .transpose()
        },
    )?;
    let time_zone = prompt.ask(
        ("--time-zone", args.time_zone.as_deref()),
        "Time zone of the port",
        &saved.map_or_else(machine_time_zone, |saved| saved.time_zone.clone()),
        parse_time_zone,
    )?;
    let backup_to = prompt.ask(
        ("--backup-to", args.backup_to.as_deref()),
        "Directory or URL for backups, preferably on another machine",
        &saved.map_or_else(
            || installation.default_backups.display().to_string(),
            |saved| saved.backup_to.clone(),
        ),
        parse_backup_store,
    )?;
    let backups = backup_directory(&backup_to);
    for directory in backups.iter().chain([
        &installation.data_dir,
        &installation.gateway_state,
        &installation.config_dir,
    ]) {
        ensure!(
            !directory.starts_with(&scanner_folder),
            "--scanner-folder: it contains {}, whose files would be mistaken for scans; choose another folder",
            directory.display()
        );
    }
    let scans_listed = ask_scan_scope(&mut prompt, args, saved)?;
    let pending_manifests = ask_manifests(&mut prompt, args.manifests.as_deref())?;
    let admin = prompt.ask(
        ("--admin", args.admin.as_deref()),
        "User name of the administrator",
        saved.map_or("admin", |saved| saved.admin.as_str()),
        parse_user,
    )?;
    Ok(Settings {
        pending_roles: ask_roles(&mut prompt, args, saved.filter(|saved| saved.admin == admin))?,
        pending_office: prompt.ask(
            ("--office", args.office.as_deref()),
            "Name of the office, for printed slips",
            saved
                .and_then(|saved| saved.pending_office.as_deref())
                .unwrap_or_default(),
            |name| {
                (args.office.is_some() || !name.is_empty())
                    .then(|| parse_office(name.trim()))
                    .transpose()
            },
        )?,
        pending_manifests: pending_manifests.or(saved.and_then(|saved| saved.pending_manifests)),
        terminal: resolve_terminal(args, saved)?,
        certificate: match &args.certificate {
            Some(file) => Some((
                std::path::absolute(file)?,
                std::path::absolute(args.key.as_ref().unwrap_or(file))?,
            )),
            None => saved
                .filter(|_| !args.no_certificate)
                .and_then(|saved| saved.certificate.clone()),
        },
        peers: saved.map(|saved| saved.peers.clone()).unwrap_or_default(),
        replaces: saved.and_then(|saved| saved.replaces),
        program: std::env::current_exe().context("finding this program")?,
        provisioned: saved.is_some_and(|saved| saved.provisioned),
        joining: saved.is_some_and(|saved| saved.joining),
        plain: saved.is_some_and(|saved| saved.plain),
        recovery_key_shown: saved.is_some_and(|saved| saved.recovery_key_shown),
        address,
        listen,
        time_zone,
        scanner_folder,
        document_folder,
        scans_listed,
        backup_to,
        admin,
    })
}

pub(super) fn ask_own_address(args: &SetupArgs) -> anyhow::Result<(String, SocketAddr)> {
    ask_address(&mut Prompt::on_terminal(), args, None)
}

pub(super) fn ask_recovery_key() -> anyhow::Result<Option<RecoveryKey>> {
    let question = "Recovery key; only a backup that is not encrypted can be restored without it";
    Prompt::on_terminal().ask(("--recovery-key", None), question, "none", |text| {
        (text != "none").then(|| recovery_key::parse(text)).transpose()
    })
}

fn ask_address(
    prompt: &mut Prompt,
    args: &SetupArgs,
    saved: Option<&Settings>,
) -> anyhow::Result<(String, SocketAddr)> {
    if let Some(listen) = args.listen {
        ensure!(
            network::is_local(listen),
            "--listen: {listen} is not an address of this machine"
        );
    }
    let default = saved.map(|saved| saved.address.clone());
    let default = default.or_else(|| network::only_address().map(|address| address.to_string()));
    let (address, ip) = prompt.ask(
        ("--address", args.address.as_deref()),
        "IP address or host name at which browsers reach this machine (127.0.0.1 to try it here)",
        &default.unwrap_or_default(),
        |text| {
            ensure!(
                !text.is_empty(),
                "give a host name, or one of {:?}",
                network::local_addresses()
            );
            let host = network::parse_host(text)?;
            let previous = saved
                .filter(|saved| saved.address == host)
                .map(|saved| saved.listen.ip());
            let known = args.listen.or(previous.filter(|ip| network::is_local(*ip)));
            let ip = known.map_or_else(|| network::listen_address(&host), Ok)?;
            Ok((host, ip))
        },
    )?;
    let port = args.port.or(saved.map(|saved| saved.listen.port()));
    let listen = SocketAddr::new(ip, port.unwrap_or(DEFAULT_PORT));
    // Check the new port now, so that a port conflict is found before the running installation is stopped.
    if saved.is_some_and(|saved| saved.listen != listen) {
        TcpListener::bind(listen).with_context(|| format!("--port: cannot listen on {listen}"))?;
    }
    Ok((address, listen))
}

/// Returns the roles still to be granted to the administrator. `saved` holds the previous settings if they name the
/// same administrator.
fn ask_roles(prompt: &mut Prompt, args: &SetupArgs, saved: Option<&Settings>) -> anyhow::Result<Vec<String>> {
    let mut roles = Vec::from_iter(args.roles.iter().map(ToString::to_string));
    if roles.is_empty() {
        if prompt.confirm("Will the administrator also upload lists and report gate-outs?")? {
            roles.push("clerk".to_owned());
        }
        if prompt.confirm("Will the administrator also read scans and decide cases?")? {
            roles.extend(["image-analyst", "officer"].map(str::to_owned));
        }
    }
    match saved {
        Some(saved) if args.roles.is_empty() => roles.clone_from(&saved.pending_roles),
        _ => roles.push("administrator".to_owned()),
    }
    roles.sort_unstable();
    roles.dedup();
    Ok(roles)
}

/// Returns whether the office scans only listed containers.
fn ask_scan_scope(prompt: &mut Prompt, args: &SetupArgs, saved: Option<&Settings>) -> anyhow::Result<bool> {
    let previous = saved.is_some_and(|saved| saved.scans_listed);
    let scans_listed = prompt.ask(
        ("--scan", args.scan.as_deref()),
        "Do you scan all containers, or only listed ones? (all, listed)",
        if previous { "listed" } else { "all" },
        |answer| match answer.to_lowercase().as_str() {
            "all" => Ok(false),
            "listed" => Ok(true),
            _ => bail!("expected all or listed"),
        },
    )?;
    ensure!(
        scans_listed == previous || saved.is_none_or(|saved| !saved.provisioned),
        "--scan: the policy is already active; change it in the console, under Policies, Containers to scan"
    );
    Ok(scans_listed)
}

/// Returns whether the office receives manifests, or `None` to keep the cluster's setting.
fn ask_manifests(prompt: &mut Prompt, flag_value: Option<&str>) -> anyhow::Result<Option<bool>> {
    let question = "Do you receive manifests or lists that name the goods? Containers will wait for them (yes, no)";
    let received = prompt.ask(("--manifests", flag_value), question, "yes", parse_yes_or_no)?;
    Ok((flag_value.is_some() || !received).then_some(received))
}

fn parse_yes_or_no(answer: &str) -> anyhow::Result<bool> {
    match answer.to_lowercase().as_str() {
        "y" | "yes" => Ok(true),
        "n" | "no" => Ok(false),
        _ => bail!("answer yes or no"),
    }
}

fn resolve_terminal(args: &SetupArgs, saved: Option<&Settings>) -> anyhow::Result<String> {
    let previous = saved.map_or("T1", |saved| saved.terminal.as_str());
    let terminal = args
        .terminal
        .as_ref()
        .map_or_else(|| previous.to_owned(), ToString::to_string);
    ensure!(
        terminal == previous || saved.is_none_or(|saved| !saved.provisioned),
        "--terminal: the scanner was registered at {previous}; move it with `portcullis scanner add`"
    );
    Ok(terminal)
}

fn parse_office(name: &str) -> anyhow::Result<String> {
    let max = Ledger::OFFICE_NAME_CHARS_MAX;
    ensure!(
        Ledger::is_valid_office_name(name),
        "give one line of 1 to {max} characters"
    );
    Ok(name.to_owned())
}

fn parse_user(text: &str) -> anyhow::Result<String> {
    let name = parse_user_name(text).map_err(|error| anyhow!("{error}"))?;
    Ok(name.to_string())
}

fn parse_directory(text: &str) -> anyhow::Result<PathBuf> {
    ensure!(
        !text.is_empty() && !text.starts_with(['~', '\\']) && !text.contains("://") && !text.contains(char::is_control),
        "{text:?} is not a path on this machine; give a full path, and mount a network share first"
    );
    let path = std::fs::canonicalize(text).or_else(|_| std::path::absolute(text))?;
    ensure!(path.is_dir() || !path.exists(), "{text} is not a directory");
    Ok(path)
}

/// Returns the URL of a backup store.
fn parse_backup_store(text: &str) -> anyhow::Result<String> {
    let directory = match Url::parse(text) {
        Ok(url) if matches!(url.scheme(), "s3" | "az" | "gs") && url.has_host() => return Ok(url.to_string()),
        Ok(_) => backup_directory(text).context("expected a directory, or a file://, s3://, az:// or gs:// URL")?,
        Err(_) => PathBuf::from(text),
    };
    let url = Url::from_file_path(parse_directory(&directory.to_string_lossy())?);
    Ok(url.map_err(|()| anyhow!("{text} is not a directory"))?.to_string())
}

/// Returns the directory of a `file://` backup URL, or `None` for other URLs.
pub(super) fn backup_directory(store: &str) -> Option<PathBuf> {
    Url::parse(store)
        .ok()
        .filter(|url| url.scheme() == "file")?
        .to_file_path()
        .ok()
}

fn parse_time_zone(text: &str) -> anyhow::Result<String> {
    let keys = [
        "node.id=1".to_owned(),
        "node.data_dir=data".to_owned(),
        format!("clock.time_zone={text}"),
    ];
    let config = NodeConfig::load(None, std::iter::empty(), &keys).ok();
    let config =
        config.with_context(|| format!("{text:?} is not a time zone; expected a name such as Europe/Berlin"))?;
    Ok(config.time_zone)
}

fn machine_time_zone() -> String {
    let link = Path::new("/etc/localtime").read_link().unwrap_or_default();
    let name = link.to_str().and_then(|link| link.split_once("zoneinfo/"));
    name.and_then(|(_, name)| parse_time_zone(name).ok())
        .unwrap_or_else(|| "UTC".to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn invalid_answer_prompts_again_and_invalid_flag_fails() {
        let mut prompt = Prompt(Some(Box::new(&b"Berlin\n Europe/Berlin \n\n"[..])));
        let mut ask =
            |flag_value: Option<&str>| prompt.ask(("--time-zone", flag_value), "Zone", "UTC", parse_time_zone);
        assert_eq!(ask(Some("Mars")).unwrap_err().to_string(), "--time-zone");
        assert_eq!(ask(None).unwrap(), "Europe/Berlin");
        assert_eq!(ask(None).unwrap(), "UTC");
        assert!(ask(None).unwrap_err().to_string().contains("cancelled"));
    }

    #[test]
    fn only_a_flag_or_the_answer_no_changes_the_manifest_setting() {
        let mut prompt = Prompt(Some(Box::new(&b"no\n\n"[..])));
        assert_eq!(ask_manifests(&mut prompt, None).unwrap(), Some(false));
        assert_eq!(ask_manifests(&mut prompt, None).unwrap(), None);
        assert_eq!(ask_manifests(&mut Prompt(None), None).unwrap(), None);
        assert_eq!(ask_manifests(&mut Prompt(None), Some("yes")).unwrap(), Some(true));
        ask_manifests(&mut Prompt(None), Some("some")).unwrap_err();
    }

    #[test]
    fn backups_go_to_a_directory_or_an_object_store() {
        let store = parse_backup_store("/mnt/night backups").unwrap();
        assert_eq!(backup_directory(&store), Some(PathBuf::from("/mnt/night backups")));
        assert_eq!(parse_backup_store(&store).unwrap(), store);
        assert_eq!(backup_directory(&parse_backup_store("s3://bucket/port").unwrap()), None);
        for text in [
            "",
            "smb://nas/backups",
            "nas:/backups",
            r"\\nas\backups",
            "file:///a%0Ab",
        ] {
            assert!(parse_backup_store(text).is_err(), "{text}");
        }
    }
}
