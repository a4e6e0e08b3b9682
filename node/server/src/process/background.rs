//! The supervised tasks that start last, once the node answers requests.

use portcullis_config::NodeConfig;
use portcullis_domain::readiness::NotReady;
use tokio::sync::watch;
use tonic_health::server::HealthReporter;

use super::certificate::{reload_loop, watch_revocation_lists};
use super::identity::seed_addresses;
use super::serving::report_health;
use super::startup::{Peers, Startup};
use super::state_log;
use crate::access::grant_first_administrator;
use crate::personal::PersonalData;
use crate::tasks::{Tasks, supervise};
use crate::{alarms, backup, losses, members, migration, overdue, retention};

/// Starts the tasks and returns the node's readiness. Keep the order of the tasks: a simulation seed reproduces a run
/// only if they are spawned in the same order.
pub(super) fn start(
    startup: &Startup,
    peers: &Peers,
    personal: &PersonalData,
    configs: &watch::Receiver<NodeConfig>,
    health: &HealthReporter,
) -> watch::Receiver<Result<(), NotReady>> {
    let (heartbeats, stop) = (&peers.heartbeats, &startup.stop);
    let tasks = heartbeats.tasks();
    start_registration(startup, peers, configs);
    start_credentials(startup, tasks);
    start_maintenance(startup, peers, personal);
    let (ready, readiness) = watch::channel(Err(NotReady::Starting));
    supervise!(
        tasks,
        "readiness",
        stop,
        [heartbeats, ready, health],
        report_health(heartbeats, ready, health, stop)
    );
    let (consensus, platform, data_dir) = (&startup.consensus, &startup.platform, &startup.config.node.data_dir);
    supervise!(
        tasks,
        "state-log",
        stop,
        [consensus, platform, data_dir],
        state_log::run(consensus, platform, data_dir, stop)
    );
    supervise!(
        tasks,
        "split-alarm",
        stop,
        [consensus, heartbeats],
        alarms::watch_own(consensus, stop, move |ledger| heartbeats.other_cluster_command(ledger))
    );
    readiness
}

/// Registers the cluster, the configured lanes and this node in the ledger, and finds members that have moved.
fn start_registration(startup: &Startup, peers: &Peers, configs: &watch::Receiver<NodeConfig>) {
    let Startup {
        config,
        platform,
        address,
        consensus,
        stop,
        ..
    } = startup;
    let (cluster, node, addresses) = (startup.cluster, config.node.id, seed_addresses(config));
    let (heartbeats, connector) = (&peers.heartbeats, &platform.connector);
    let tasks = heartbeats.tasks();
    supervise!(
        tasks,
        "bootstrap",
        stop,
        [consensus, heartbeats],
        members::run_bootstrap(cluster, consensus, heartbeats, stop)
    );
    let serving = &startup.serving;
    supervise!(tasks, "migration", stop, [consensus, serving], async move {
        stop.run_until_cancelled(migration::run(consensus, serving)).await;
    });
    // After a restore, this file lists the changes that were lost.
    let losses_path = &losses::path(&config.node.data_dir);
    if platform.disk.exists(losses_path) {
        supervise!(
            tasks,
            "losses",
            stop,
            [losses_path, platform, consensus],
            losses::report(losses_path, platform, consensus, stop)
        );
    }
    supervise!(
        tasks,
        "configured-lanes",
        stop,
        [configs, consensus, platform],
        members::apply_configured_lanes(configs, consensus, platform, stop)
    );
    supervise!(
        tasks,
        "discovery",
        stop,
        [addresses, consensus, heartbeats, connector],
        members::discover_peers(cluster, addresses, consensus, heartbeats, connector, stop)
    );
    supervise!(
        tasks,
        "enrolment",
        stop,
        [address, consensus, connector],
        members::enrol(node, cluster, address, consensus, connector, stop)
    );
}

/// Grants the first administrator's role, and reloads the node's certificate.
fn start_credentials(startup: &Startup, tasks: &Tasks) {
    let Startup {
        config,
        platform,
        identity,
        consensus,
        stop,
        ..
    } = startup;
    let (node, data_dir) = (config.node.id, &config.node.data_dir);
    if let Some(name) = &config.administrator {
        supervise!(
            tasks,
            "first-administrator",
            stop,
            [name, data_dir, consensus, platform],
            grant_first_administrator(name, node, data_dir, consensus, platform, stop)
        );
    }
    if let Some(identity) = identity {
        supervise!(
            tasks,
            "certificate-reload",
            stop,
            [identity, data_dir],
            reload_loop(identity, data_dir, stop)
        );
        supervise!(
            tasks,
            "revocation-alarm",
            stop,
            [identity, consensus],
            watch_revocation_lists(identity, node, consensus, stop)
        );
        supervise!(
            tasks,
            "certificate-alarm",
            stop,
            [identity, consensus],
            super::certificate_alarm::watch(identity, node, consensus, stop)
        );
    }
    if let Some(certificate) = config.tls.as_ref().map(|tls| &tls.certificate) {
        supervise!(
            tasks,
            "settings-alarm",
            stop,
            [certificate, consensus],
            super::settings_alarm::watch(certificate, node, consensus, stop)
        );
    }
}

/// Reconciles drill faults, alarms, stored readings, the Raft group and this node's zone with the ledger.
fn start_maintenance(startup: &Startup, peers: &Peers, personal: &PersonalData) {
    let Startup {
        config,
        platform,
        consensus,
        stop,
        ..
    } = startup;
    let Peers {
        heartbeats, archive, ..
    } = peers;
    let (tasks, node, zone) = (heartbeats.tasks(), config.node.id, &config.node.zone);
    let faults = &platform.faults;
    supervise!(
        tasks,
        "drill-faults",
        stop,
        [faults, consensus],
        faults.clear_finished_drills(consensus, stop)
    );
    supervise!(
        tasks,
        "alarms",
        stop,
        [consensus, heartbeats],
        alarms::watch(consensus, heartbeats, stop)
    );
    let (data_dir, needs_key) = (&config.node.data_dir, config.tls.is_some());
    supervise!(
        tasks,
        "backup-alarms",
        stop,
        [data_dir, platform, consensus],
        backup::alarms::watch(data_dir, needs_key, platform, consensus, stop)
    );
    let (port_time, deadlines) = (&startup.port_time, config.visits.deadlines());
    supervise!(
        tasks,
        "overdue-visits",
        stop,
        [consensus, port_time],
        overdue::watch(consensus, port_time, deadlines, stop)
    );
    supervise!(
        tasks,
        "retention",
        stop,
        [consensus, heartbeats, archive],
        retention::run_sweeps(consensus, heartbeats, archive, stop)
    );
    supervise!(
        tasks,
        "membership",
        stop,
        [consensus, heartbeats, personal],
        members::reconcile(node, consensus, heartbeats, personal, stop)
    );
    supervise!(
        tasks,
        "zone",
        stop,
        [zone, consensus],
        members::report_zone(node, zone, consensus, stop)
    );
    supervise!(
        tasks,
        "standby-lag",
        stop,
        [consensus, heartbeats, personal],
        members::measure_lag(consensus, heartbeats, personal, stop)
    );
}
