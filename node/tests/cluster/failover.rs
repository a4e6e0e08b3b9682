//! The scanner gateway and the worker move to another member, and a drill rehearses that. The EDI gateway's test is in
//! `gateway_recovery/failover.rs`.

use std::fs::{self, File};
use std::path::PathBuf;
use std::time::{Duration, Instant, SystemTime};

use portcullis_client::nodes::FailoverClient;
use portcullis_proto::v1 as pb;
use rustix::process::{Pid, Signal, kill_process};
use serde_json::Value;
use tempfile::TempDir;
use tokio::process::Child;

use crate::drills::{wait_until_drill_can_start, write_custom_drill};
use crate::support::{Cluster, CommandOutput, DEADLINE, eventually, portcullis, portcullis_process};

const IMAGE: &[u8] = include_bytes!("../../../docs/samples/honest.png");
const COMMAND_TIMEOUT: Duration = Duration::from_secs(180);

/// Three members with a shared directory.
struct Office {
    cluster: Cluster,
    dir: TempDir,
}

pub(crate) fn signal(child: &Child, signal: Signal) {
    let pid = i32::try_from(child.id().unwrap()).unwrap();
    kill_process(Pid::from_raw(pid).unwrap(), signal).unwrap();
}

/// Checks the output of `cluster status` for the holder of the only service, and its number of claimants.
pub(crate) fn check_lease(status: &CommandOutput, holder: u64, claimants: usize) -> Result<(), String> {
    let json = serde_json::from_str::<Value>(&status.stdout).unwrap_or_default();
    let lease = &json["services"][0];
    match lease["holder"] == holder && lease["claimants"].as_array().map(Vec::len) == Some(claimants) {
        true => Ok(()),
        false => Err(format!("{lease} {}", status.stderr)),
    }
}

impl Office {
    async fn start() -> Self {
        let office = Self {
            cluster: Cluster::start_with_short_timeouts(3, Vec::new()).await,
            dir: TempDir::new().unwrap(),
        };
        for directory in ["scans", "store", "unmounted"] {
            fs::create_dir(office.path(directory)).unwrap();
        }
        office
    }

    fn path(&self, name: &str) -> PathBuf {
        self.dir.path().join(name)
    }

    /// Runs a command on node 3, which no test stops.
    async fn run(&self, line: &str) -> CommandOutput {
        let line = format!("{line} --endpoint {}", self.cluster.endpoint(3));
        portcullis(&Vec::from_iter(line.split(' ')), COMMAND_TIMEOUT).await
    }

    /// Starts a member's service, whose output is appended to `results`.
    fn spawn(&self, member: u64, line: &str) -> Child {
        let results = File::options().create(true).append(true).open(self.path("results"));
        portcullis_process()
            .args(line.split(' '))
            .args(["--endpoint", &self.cluster.endpoint(member)])
            .env("FAILOVER_MEMBER", member.to_string())
            .current_dir(self.dir.path())
            .stdout(results.unwrap())
            .spawn()
            .unwrap()
    }

    /// Starts a scanner gateway that would by itself skip every file from before its first start.
    fn start_gateway(&self, member: u64, folder: &str) -> Child {
        let settings =
            format!("state_dir = 'state-{member}'\nbackfill_hours = 0\n[scanners.north]\nfolder = '{folder}'");
        let config = self.path(&format!("gateway-{member}.toml"));
        fs::write(&config, settings).unwrap();
        self.spawn(member, &format!("scanner run --config {}", config.display()))
    }

    fn start_worker(&self, member: u64, store: &str) -> Child {
        let data_dir = self.cluster.nodes[&member].data_dir();
        let options = format!("--work-dir work-{member} --backup-to {store} --backup-at never");
        self.spawn(member, &format!("worker --data-dir {} {options}", data_dir.display()))
    }

    async fn add_scanner(&self) {
        self.run("scanner add north --terminal T1 --kind radiography")
            .await
            .ok_json();
    }

    async fn wait_for_lease(&self, holder: u64, claimants: usize) {
        eventually(&format!("node-{holder} holds the lease"), async || {
            check_lease(&self.run("cluster status").await, holder, claimants)
        })
        .await;
    }

    fn save_scan(&self, container: &str) {
        fs::write(self.path(&format!("scans/{container}.png")), IMAGE).unwrap();
    }

    fn times_recorded(&self, container: &str) -> usize {
        let results = fs::read_to_string(self.path("results")).unwrap();
        let lines = results.lines();
        lines
            .filter(|line| line.contains(container) && line.contains("\"recorded\""))
            .count()
    }

    async fn wait_until_recorded(&self, container: &str) {
        eventually(container, async || match self.times_recorded(container) {
            0 => Err("no gateway has recorded it".to_owned()),
            _ => Ok(()),
        })
        .await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: jobs"]
async fn every_scan_is_recorded_once_while_the_gateway_moves_between_members() {
    let containers = ["MSKU1234565", "CSQU3054383", "CBHU6192031", "ZLXU8782101"];
    let mut office = Office::start().await;
    office.add_scanner().await;
    let mut first = office.start_gateway(1, "scans");
    office.wait_for_lease(1, 1).await;
    office.save_scan(containers[0]);
    office.wait_until_recorded(containers[0]).await;
    let mut second = office.start_gateway(2, "scans");
    office.wait_for_lease(1, 2).await;
    let status = office.run("cluster status --output table").await.stdout;
    assert!(status.contains("scanner gateway on node-1, node-2 waits"), "{status}");

    first.kill().await.unwrap();
    office.cluster.node(1).kill().await;
    let lost_at = Instant::now();
    office.save_scan(containers[1]);
    office.wait_until_recorded(containers[1]).await;
    println!("scans flowed again after {:?}", lost_at.elapsed());

    // A member with an empty journal finds a scan that was saved while no gateway ran.
    signal(&second, Signal::TERM);
    assert!(second.wait().await.unwrap().success());
    office.save_scan(containers[2]);
    let _third = office.start_gateway(3, "scans");
    office.wait_until_recorded(containers[2]).await;

    // The first member returns with a stale journal, and takes over when the holder's folder is gone.
    office.cluster.node(1).start();
    fs::rename(office.path("scans"), office.path("moved")).unwrap();
    let _first = office.start_gateway(1, "moved");
    fs::write(office.path(&format!("moved/{}.png", containers[3])), IMAGE).unwrap();
    office.wait_until_recorded(containers[3]).await;
    office.wait_for_lease(1, 2).await;
    assert_eq!(containers.map(|container| office.times_recorded(container)), [1; 4]);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: jobs"]
async fn a_waiting_gateway_delivers_what_only_its_own_folder_has() {
    let office = Office::start().await;
    office.add_scanner().await;
    let _first = office.start_gateway(1, "scans");
    office.wait_for_lease(1, 1).await;
    office.save_scan("MSKU1234565");
    office.wait_until_recorded("MSKU1234565").await;
    fs::create_dir(office.path("local")).unwrap();
    let _second = office.start_gateway(2, "local");
    office.wait_for_lease(1, 2).await;

    fs::write(office.path("local/CSQU3054383.png"), IMAGE).unwrap();
    // The holder's later scan says nothing about the other folder.
    office.save_scan("CBHU6192031");
    for container in ["CSQU3054383", "CBHU6192031"] {
        office.wait_until_recorded(container).await;
    }
    office.wait_for_lease(1, 2).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: jobs"]
async fn gateways_that_date_a_file_differently_record_it_once() {
    let office = Office::start().await;
    office.add_scanner().await;
    let _first = office.start_gateway(1, "scans");
    office.wait_for_lease(1, 1).await;
    let _second = office.start_gateway(2, "scans");
    office.wait_for_lease(1, 2).await;

    // A file from a clock that is ahead is dated by when each gateway finds it.
    let staged = office.path("MSKU1234565.png");
    fs::write(&staged, IMAGE).unwrap();
    let written_at = SystemTime::now() + Duration::from_secs(3600);
    File::open(&staged).unwrap().set_modified(written_at).unwrap();
    fs::rename(staged, office.path("scans/MSKU1234565.png")).unwrap();
    eventually("both gateways have submitted the scan", async || {
        let results = fs::read_to_string(office.path("results")).unwrap();
        (results.lines().count() == 2).then_some(()).ok_or(results)
    })
    .await;
    assert_eq!(office.times_recorded("MSKU1234565"), 1);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: jobs"]
async fn a_worker_that_reaches_the_store_resumes_the_job_of_a_lost_one() {
    let mut office = Office::start().await;
    let mut first = office.start_worker(1, "store");
    office.wait_for_lease(1, 1).await;
    office.run("backup").await.ok_json();
    let (second, _third) = (office.start_worker(2, "store"), office.start_worker(3, "unmounted"));
    office.wait_for_lease(1, 3).await;

    // Leave a job behind as the first worker would, if it died right after its claim.
    first.kill().await.unwrap();
    let client = FailoverClient::new([office.cluster.endpoint(3).as_str()], DEADLINE).unwrap();
    let context = |request_id: &str| {
        Some(pb::RequestContext {
            source: "worker".to_owned(),
            request_id: request_id.to_owned(),
            principal: "system/worker".to_owned(),
        })
    };
    let request = pb::RequestBackupRequest {
        context: context("request"),
        test_restore: false,
    };
    let job = client.call(&request).await.unwrap().applied.unwrap().entry.unwrap();
    let claim = pb::UpdateJobRequest {
        context: context("claim"),
        job,
        update: Some(pb::update_job_request::Update::Claim(true)),
    };
    client.call(&claim).await.unwrap();
    office.cluster.node(1).kill().await;

    office.wait_for_lease(2, 2).await;
    eventually("the job is resumed", async || {
        let status = office.run("backup status").await.ok_json();
        (status["last_good_backup"]["id"] == job)
            .then_some(())
            .ok_or(status.to_string())
    })
    .await;
    let store = url::Url::from_file_path(office.path("store")).unwrap();
    let listed = office
        .run(&format!("cluster list-backups --from {store}"))
        .await
        .ok_json();
    let nodes = listed["backups"]
        .as_array()
        .unwrap()
        .iter()
        .map(|backup| &backup["node"]);
    assert_eq!(Vec::from_iter(nodes.filter_map(Value::as_u64)), [1, 2]);
    office.run("backup test").await.ok_json();

    // If no member reaches the store, one still runs, and fails instead of beginning another.
    signal(&second, Signal::TERM);
    office.wait_for_lease(3, 1).await;
    let failed = office.run("backup").await;
    assert!(failed.stderr.contains("mount its disk"), "{failed:?}");
    assert_eq!(fs::read_dir(office.path("unmounted")).unwrap().count(), 0);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: jobs"]
async fn a_member_with_a_directory_of_its_own_keeps_backups_when_the_holders_machine_is_lost() {
    let mut office = Office::start().await;
    let mut first = office.start_worker(1, "store");
    office.wait_for_lease(1, 1).await;
    office.run("backup").await.ok_json();
    // `setup` marks the directory of a joining member in this way.
    fs::create_dir(office.path("own")).unwrap();
    fs::write(office.path("own/portcullis-new-store"), "").unwrap();
    let _waiting = [office.start_worker(2, "store"), office.start_worker(3, "own")];
    office.wait_for_lease(1, 3).await;
    let url = |store| url::Url::from_file_path(office.path(store)).unwrap();
    let (shared, own) = (url("store"), url("own"));
    for _ in 0..2 {
        let job = office.run("backup").await.ok_json()["id"].as_u64().unwrap();
        eventually("node 3 has repeated the backup", async || {
            let listed = office.run(&format!("cluster list-backups --from {own}")).await;
            let json = serde_json::from_str::<Value>(&listed.stdout).unwrap_or_default();
            let newest = json["backups"].as_array().and_then(|backups| backups.last());
            let is_repeated =
                newest.is_some_and(|backup| backup["node"] == 3 && backup["log_size"].as_u64() > Some(job));
            is_repeated.then_some(()).ok_or(listed.stdout)
        })
        .await;
    }
    let listed = office
        .run(&format!("cluster list-backups --from {shared}"))
        .await
        .ok_json();
    let mut backups = listed["backups"].as_array().unwrap().iter();
    assert!(
        backups.all(|backup| backup["node"] == 1),
        "node 2 shares the store: {listed}"
    );
    assert!(!office.run("alarm ls").await.stdout.contains("backup:"));

    first.kill().await.unwrap();
    office.cluster.node(1).kill().await;
    fs::remove_dir_all(office.path("store")).unwrap();
    office
        .run(&format!("cluster check-backup --from {own}"))
        .await
        .ok_json();
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: jobs"]
async fn a_single_machine_has_an_alarm_until_a_backup_reaches_another_device() {
    let office = Office {
        cluster: Cluster::start_with_short_timeouts(1, Vec::new()).await,
        dir: TempDir::new().unwrap(),
    };
    let run = async |line: &str| {
        let line = format!("{line} --endpoint {}", office.cluster.endpoint(1));
        portcullis(&Vec::from_iter(line.split(' ')), COMMAND_TIMEOUT)
            .await
            .ok_json()
    };
    let wait_for_alarm = async |is_expected: bool| {
        eventually("the alarm follows the backups", async || {
            let listed = run("alarm ls").await;
            let mut alarms = listed["alarms"].as_array().into_iter().flatten();
            let is_active = alarms.any(|alarm| alarm["name"] == "backup:device:1" && alarm["returned_at_ms"].is_null());
            (is_active == is_expected).then_some(()).ok_or(listed.to_string())
        })
        .await;
    };
    let data_dir = office.cluster.nodes[&1].data_dir();
    let beside = data_dir.with_extension("store");
    fs::create_dir(&beside).unwrap();
    let _worker = office.start_worker(1, beside.to_str().unwrap());
    run("backup").await;
    wait_for_alarm(true).await;

    let in_memory = TempDir::new_in("/dev/shm").unwrap();
    let (data_dir, store) = (data_dir.display(), in_memory.path().display());
    run(&format!("cluster backup --data-dir {data_dir} --to file://{store}")).await;
    wait_for_alarm(false).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: jobs"]
async fn a_drill_takes_away_the_gateways_machine_only_if_another_can_take_over() {
    let office = Office::start().await;
    office.add_scanner().await;
    // An archived scan shows the folder, and raises no alarm that would block the drill.
    office.save_scan("MSKU1234565");
    let archived = File::open(office.path("scans/MSKU1234565.png")).unwrap();
    archived
        .set_modified(SystemTime::now() - Duration::from_secs(30 * 86_400))
        .unwrap();
    let _first = office.start_gateway(1, "scans");
    office.wait_for_lease(1, 1).await;
    let _third = office.start_gateway(3, "unmounted");
    office.wait_for_lease(1, 2).await;
    let refused = office.run("drill plan gateway-machine-lost").await;
    assert!(
        refused.code == Some(16) && refused.stdout.contains("no other member"),
        "{refused:?}"
    );

    let _second = office.start_gateway(2, "scans");
    let fault = "[[faults]]\ndoes = \"cut-off\"\non = \"gateway-host\"\nlasts_s = 45";
    let drill = write_custom_drill(office.dir.path(), fault);
    wait_until_drill_can_start(&[&drill, "--endpoint", &office.cluster.endpoint(3)]).await;
    let report = office.run(&format!("drill run {drill}")).await.ok_json();
    assert_eq!(report["verdict"], "passed", "{report}");
    assert!(report.to_string().contains("node-2 had the lease after"), "{report}");
    office.wait_for_lease(2, 3).await;
}
