//! `portcullis setup`: turns one machine into a running installation, or updates one.
//!
//! Every step checks what exists before it acts, so an interrupted run can be repeated.

mod certificates;
mod commands;
mod configuration;
mod document_folder;
mod exchange;
pub(crate) mod foreground;
mod gateway_key;
mod join;
mod merge;
mod network;
mod newcomer;
mod node_keys;
mod provision;
mod questions;
mod recovery_key;
mod rejoin;
mod relocation;
mod renewal;
mod restore;
mod shared_files;
mod stored;
mod summary;
mod systemd;
pub(crate) mod token;

use std::fs::File;
use std::net::TcpListener;

use anyhow::{Context as _, bail, ensure};
use portcullis_client::signal::shutdown_signal;

use self::foreground::Children;
use crate::cli::{GlobalOptions, SetupArgs};
use crate::installation::{Installation, NODE_CONFIG, NODE_IDENTITY, Settings};
use crate::output::print_stderr;

pub(crate) async fn run(global: &GlobalOptions, args: &SetupArgs) -> anyhow::Result<()> {
    ensure!(
        !global.endpoints_given,
        "--endpoint: setup configures this machine; use --address and --port"
    );
    let installation = &match &args.dir {
        Some(dir) => {
            let dir = std::path::absolute(dir).context("--dir")?;
            let installation = Installation::in_directory(&dir);
            relocation::adapt(&installation, &dir)?;
            installation
        }
        None if rustix::process::geteuid().is_root() => Installation::system(),
        None => bail!("installing services needs root; use sudo, or keep everything in one directory with --dir DIR"),
    };
    if args.renew {
        return Box::pin(renewal::run(global, installation)).await;
    }
    if let Some(address) = &args.invite {
        return Box::pin(join::invite(global, installation, address, args.replace)).await;
    }

    let has_systemd = args.dir.is_none() && systemd::is_running();
    let use_systemd = has_systemd && !args.foreground;
    if has_systemd && args.foreground {
        systemd::check_stopped()?;
    }
    let lock_existing = || installation.config_dir.exists().then(|| lock(installation)).transpose();
    let early_locks = lock_existing()?;
    if use_systemd && (args.join.is_some() || args.restore.is_some()) {
        // The files that arrive next must be readable by the services.
        systemd::create_user()?;
    }
    let mut args = args.clone();
    Box::pin(obtain_installation(installation, &mut args)).await?;
    let (args, saved) = (&args, installation.load_settings()?);
    ensure!(
        !(saved.as_ref().is_some_and(|saved| saved.plain) && args.needs_full_member()),
        "this machine has no CA, so it cannot apply these options; use another member, or add --recovery-key FILE"
    );
    configuration::check_existing(installation, saved.as_ref(), args.rejoin.is_some())?;
    if args.rejoin.is_none() {
        exchange::ensure_member(installation)?;
    }
    let mut settings = questions::resolve(args, installation, saved.as_ref())?;
    let previous_folder = saved.as_ref().and_then(|saved| saved.document_folder.as_deref());
    document_folder::check(installation, &settings, previous_folder)?;
    certificates::check(installation, &settings, args)?;
    if use_systemd {
        systemd::prepare(installation, &settings, args)?;
    }
    configuration::create_directories(installation, &settings, saved.as_ref())?;
    if let Some(folder) = settings.document_folder.as_ref().filter(|_| !settings.plain) {
        document_folder::create(installation, folder, previous_folder)?;
    }
    let (_running, settings_lock) = early_locks.map_or_else(|| lock(installation), Ok)?;

    if use_systemd && previous_folder.is_some() && settings.document_folder.is_none() {
        systemd::disable_edi()?;
    }
    recovery_key::create_if_missing(installation, &mut settings)?;
    installation.save_settings(&settings)?;
    let _ = std::fs::remove_file(installation.config_path(exchange::RESTART_MARKER));
    certificates::install(installation, &settings, &args.allow, args.rejoin.is_some())?;
    gateway_key::install(installation)?;
    if let Some(members) = &args.rejoin {
        Box::pin(rejoin::begin(installation, &mut settings, members)).await?;
    }
    configuration::write(installation, &settings, use_systemd)?;
    document_folder::configure(installation, &settings)?;
    if use_systemd {
        systemd::install(installation, &settings)?;
    }
    let listen = settings.listen;
    drop(TcpListener::bind(listen).with_context(|| format!("cannot listen on {listen}; choose another --port"))?);

    print_stderr("Starting Portcullis...");
    if !use_systemd {
        return Box::pin(run_in_foreground(global, args, installation, settings, settings_lock)).await;
    }
    systemd::start_node()?;
    let provision_result = Box::pin(join_and_provision(installation, &mut settings)).await;
    // Start the services of an existing installation even if it currently has no quorum.
    if settings.provisioned && !settings.plain {
        systemd::start_clients(&settings)?;
    }
    provision_result.context("setup is incomplete; see `journalctl -u portcullis`, and run it again")?;
    let link = provision::invite_administrator(installation, &mut settings).await?;
    drop(settings_lock);
    let (is_stored, _) = renewal::run_in_child(installation, &settings).await;
    summary::print(global, args, installation, &settings, link.as_deref(), is_stored)
}

/// A node that joins refuses or misjudges requests until it has caught up, so provisioning waits for that.
async fn join_and_provision(installation: &Installation, settings: &mut Settings) -> anyhow::Result<()> {
    Box::pin(rejoin::finish(installation, settings)).await?;
    Box::pin(provision::run(installation, settings)).await
}

/// Returns a lock that excludes another setup, and one that keeps renewals from changing the settings.
fn lock(installation: &Installation) -> anyhow::Result<(File, File)> {
    let running = File::open(&installation.config_dir)?;
    ensure!(
        running.try_lock().is_ok(),
        "setup is already running for {}; stop it first",
        installation.config_dir.display()
    );
    Ok((running, installation.lock_settings()?))
}

/// Takes the installation from a backup or from the cluster, if the options or the machine call for that.
async fn obtain_installation(installation: &Installation, args: &mut SetupArgs) -> anyhow::Result<()> {
    if let Some(source) = args.restore.clone() {
        return Box::pin(restore::restore(installation, args, &source))
            .await
            .context("--restore");
    }
    if let Some(token) = &args.join {
        return Box::pin(join::join(installation, args, token)).await.context("--join");
    }
    if installation.load_settings()?.is_none() {
        restore::check_not_interrupted(installation)?;
    }
    let key = args.recovery_key.as_deref().map(recovery_key::read).transpose()?;
    if configuration::has_foreign_node(installation) {
        let config = installation.config_path(NODE_CONFIG);
        return Box::pin(join::adopt(installation, key.as_ref()))
            .await
            .with_context(|| {
                format!(
                    "{} was not written by setup; edit it by hand, or move it away first. Setup can take it over only \
                     in the running cluster of an installation",
                    config.display()
                )
            });
    }
    if key.is_some() {
        ensure!(
            installation.load_settings()?.is_some(),
            "--recovery-key: this machine is not set up yet; add --restore URL or --join FILE"
        );
        Box::pin(join::adopt(installation, key.as_ref()))
            .await
            .context("--recovery-key")?;
    }
    Ok(())
}

async fn run_in_foreground(
    global: &GlobalOptions,
    args: &SetupArgs,
    installation: &Installation,
    mut settings: Settings,
    settings_lock: File,
) -> anyhow::Result<()> {
    let stop = shutdown_signal();
    let mut children = Children::default();
    let mut is_complete = settings.provisioned && !settings.is_joining();
    let serve = async {
        children.start(installation, &settings, NODE_IDENTITY);
        let provisioning = Box::pin(join_and_provision(installation, &mut settings));
        let provisioned = children.failing.run_until_cancelled(provisioning).await;
        let link = match provisioned.context("the node keeps stopping; follow its advice above, and run setup again")? {
            Ok(()) => {
                is_complete = true;
                children.start_clients(installation, &settings);
                let link = provision::invite_administrator(installation, &mut settings).await;
                link.context("The administrator's account could not be set up")
            }
            // Keep running despite the error. The other nodes may still be down, and they will need this node to form a
            // quorum.
            Err(error) if settings.provisioned => {
                children.start_clients(installation, &settings);
                Err(error.context("The cluster could not be checked"))
            }
            Err(error) => return Err(error.context("setup is incomplete; run it again")),
        };
        drop(settings_lock);
        let (is_stored, _) = renewal::run_in_child(installation, &settings).await;
        match link {
            Ok(link) => summary::print(global, args, installation, &settings, link.as_deref(), is_stored)?,
            Err(error) => print_stderr(format!("{error:#}")),
        }
        print_stderr("Running in the foreground. Ctrl-C stops Portcullis, and the same command starts it again.");
        renewal::run_forever(installation, settings, &mut children).await;
        anyhow::Ok(())
    };
    let result = tokio::select! {
        result = Box::pin(serve) => result,
        () = stop => Ok(()),
    };
    children.stop().await;
    result?;
    ensure!(
        is_complete,
        "setup was interrupted before it was complete; run the same command again"
    );
    Ok(())
}
