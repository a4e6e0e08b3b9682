//! `portcullis setup`: turns one machine into a running installation, or updates one.
//!
//! Every step checks what exists before it acts, so an interrupted run can be repeated.

mod certificates;
mod commands;
mod configuration;
mod document_folder;
pub(crate) mod foreground;
mod network;
mod provision;
mod questions;
mod rejoin;
mod relocation;
mod summary;
mod systemd;
pub(crate) mod token;

use std::fs::File;
use std::net::TcpListener;

use anyhow::{Context as _, bail, ensure};
use portcullis_client::signal::shutdown_signal;
use serde_json::json;

use self::foreground::Children;
use crate::cli::{GlobalOptions, SetupArgs, print_document};
use crate::installation::{
    DOCUMENTS_IDENTITY, GATEWAY_IDENTITY, Installation, NODE_IDENTITY, Settings, WORKER_IDENTITY,
};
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
    let saved = installation.load_settings()?;
    if args.renew {
        let settings = saved.context("there is nothing to renew; run `portcullis setup` first")?;
        let renewed = certificates::renew(installation, &settings).await?;
        let count = renewed.len();
        return print_document(
            global,
            || json!({ "renewed": renewed }),
            |_| format!("Certificates renewed: {count}"),
        );
    }

    let has_systemd = args.dir.is_none() && systemd::is_running();
    let use_systemd = has_systemd && !args.foreground;
    if has_systemd && args.foreground {
        systemd::check_stopped()?;
    }
    configuration::check_existing(installation, saved.as_ref(), args.rejoin.is_some())?;
    let mut settings = questions::resolve(args, installation, saved.as_ref())?;
    let previous_folder = saved.as_ref().and_then(|saved| saved.document_folder.as_deref());
    document_folder::check(installation, &settings, previous_folder)?;
    certificates::check(installation, &settings, args)?;
    if use_systemd {
        systemd::prepare(installation, &settings, args)?;
    }
    configuration::create_directories(installation, &settings, saved.as_ref())?;
    if let Some(folder) = &settings.document_folder {
        document_folder::create(installation, folder, previous_folder)?;
    }
    let lock = File::open(&installation.config_dir)?;
    ensure!(
        lock.try_lock().is_ok(),
        "setup is already running for {}; stop it first",
        installation.config_dir.display()
    );

    if use_systemd && previous_folder.is_some() && settings.document_folder.is_none() {
        systemd::disable_edi()?;
    }
    installation.save_settings(&settings)?;
    certificates::install(installation, &settings, &args.allow)?;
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
        return Box::pin(run_in_foreground(global, args, installation, settings)).await;
    }
    systemd::start_node()?;
    let provision_result = provision::run(installation, &mut settings).await;
    // Start the services of an existing installation even if it currently has no quorum.
    if settings.provisioned {
        systemd::start_clients(&settings)?;
    }
    provision_result.context("setup is incomplete; see `journalctl -u portcullis`, and run it again")?;
    Box::pin(rejoin::finish(installation, &mut settings)).await?;
    let link = provision::invite_administrator(installation, &mut settings).await?;
    summary::print(global, args, installation, &settings, link.as_deref())
}

async fn run_in_foreground(
    global: &GlobalOptions,
    args: &SetupArgs,
    installation: &Installation,
    mut settings: Settings,
) -> anyhow::Result<()> {
    let stop = shutdown_signal();
    let mut children = Children::default();
    let serve = async {
        children.start(installation, &settings, NODE_IDENTITY);
        match provision::run(installation, &mut settings).await {
            // Keep running despite the error. The other nodes may still be down, and they will need this node to form a
            // quorum.
            Err(error) if settings.provisioned => print_stderr(format!("The cluster could not be checked: {error:#}")),
            result => result.context("setup is incomplete; run it again")?,
        }
        children.start(installation, &settings, GATEWAY_IDENTITY);
        children.start(installation, &settings, WORKER_IDENTITY);
        if settings.document_folder.is_some() {
            children.start(installation, &settings, DOCUMENTS_IDENTITY);
        }
        if let Err(error) = Box::pin(rejoin::finish(installation, &mut settings)).await {
            print_stderr(format!("Warning: {error:#}"));
        }
        match provision::invite_administrator(installation, &mut settings).await {
            Ok(link) => summary::print(global, args, installation, &settings, link.as_deref())?,
            Err(error) => print_stderr(format!("The administrator's account could not be set up: {error:#}")),
        }
        print_stderr("Running in the foreground. Ctrl-C stops Portcullis, and the same command starts it again.");
        certificates::renew_forever(installation, &settings).await;
        anyhow::Ok(())
    };
    let result = tokio::select! {
        result = Box::pin(serve) => result,
        () = stop => Ok(()),
    };
    children.stop().await;
    result
}
