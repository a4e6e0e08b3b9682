//! Tests the scanner gateway on a real Samba share. rclone mounts the share through FUSE, so no kernel SMB client is
//! needed. The mount caches listings and never updates a directory's mtime.

use std::fs::{self, File};
use std::os::unix::process::CommandExt as _;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};

use portcullis_test_support::Missing;
use rustix::process::{Pid, Signal, geteuid, kill_process_group};

use crate::scanner_lanes::{port_with_scanner, wait_for_alarm, wait_for_scanner_state};
use crate::scanners::wait_for_case;
use crate::support::{eventually, free_port};

/// A process and its children, which are killed on drop.
struct ProcessGroup(Child);

struct Mount {
    point: PathBuf,
    _client: ProcessGroup,
}

impl ProcessGroup {
    fn start(command: &mut Command) -> Self {
        Self(command.process_group(0).stdin(Stdio::null()).spawn().unwrap())
    }

    fn signal(&self, signal: Signal) {
        let _ = kill_process_group(Pid::from_child(&self.0), signal);
    }
}

impl Drop for ProcessGroup {
    fn drop(&mut self) {
        self.signal(Signal::KILL);
        let _ = self.0.wait();
    }
}

impl Drop for Mount {
    fn drop(&mut self) {
        let _ = Command::new("fusermount3").arg("-uz").arg(&self.point).status();
    }
}

fn missing_prerequisite() -> Option<Missing<'static>> {
    if !geteuid().is_root() {
        return Some(Missing::Root);
    }
    if File::options().read(true).write(true).open("/dev/fuse").is_err() {
        return Some(Missing::Fuse);
    }
    let mut programs = ["smbd", "rclone", "fusermount3"].into_iter();
    programs
        .find(|name| Command::new(name).arg("--version").output().is_err())
        .map(Missing::Program)
}

/// Shares `dir/export` on loopback, read-only.
async fn start_samba(dir: &Path, port: u16) -> ProcessGroup {
    let (runtime_dir, config) = (dir.join("run"), dir.join("smb.conf"));
    fs::create_dir(&runtime_dir).unwrap();
    let directory_settings = [
        "private dir",
        "lock directory",
        "state directory",
        "cache directory",
        "pid directory",
        "ncalrpc dir",
    ];
    let text = format!(
        "[global]\ninterfaces = 127.0.0.1\nbind interfaces only = yes\nsmb ports = {port}\nmap to guest = bad user\n\
         guest account = root\nload printers = no\n{}[scans]\npath = {}/export\nguest ok = yes\n",
        directory_settings
            .map(|key| format!("{key} = {}\n", runtime_dir.display()))
            .concat(),
        dir.display()
    );
    fs::write(&config, text).unwrap();
    let server = ProcessGroup::start(
        Command::new("smbd")
            .args(["-F", "--no-process-group", "-s"])
            .arg(config)
            .arg("-l")
            .arg(runtime_dir),
    );
    eventually("Samba listens", async || {
        std::net::TcpStream::connect(("127.0.0.1", port)).map_err(|error| error.to_string())
    })
    .await;
    server
}

async fn mount(port: u16, point: &Path) -> Mount {
    let options = format!(
        "--smb-host 127.0.0.1 --smb-port {port} --smb-user scanner --config /dev/null --dir-cache-time 1s --read-only"
    );
    let mount = Mount {
        point: point.to_owned(),
        _client: ProcessGroup::start(
            Command::new("rclone")
                .args(["mount", ":smb:scans"])
                .arg(point)
                .args(options.split(' ')),
        ),
    };
    eventually("the share is mounted", async || {
        point.join("archive").metadata().map_err(|error| error.to_string())
    })
    .await;
    mount
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: outages"]
async fn a_share_that_hangs_or_is_unmounted_raises_an_alarm_and_loses_no_scan() {
    if let Some(missing) = missing_prerequisite() {
        return missing.skip("cannot mount a Samba share");
    }
    let (port, site) = port_with_scanner().await;
    let (dir, smb_port) = (tempfile::tempdir().unwrap(), free_port().unwrap().port());
    let export = dir.path().join("export");
    fs::create_dir_all(export.join("archive")).unwrap();
    let add_scan = |sample: &str, name: &str| {
        fs::copy(
            format!("{}/../docs/samples/{sample}", env!("CARGO_MANIFEST_DIR")),
            export.join(name),
        )
        .unwrap();
    };
    let server = start_samba(dir.path(), smb_port).await;
    let mounted = mount(smb_port, &site.folder).await;
    let mut gateway = site.start_gateway(&port, &port.addresses);
    add_scan("honest.png", "MSKU1234565.png");
    site.wait_for_metrics(&[("submissions_total", 1), ("failing", 0)]).await;

    server.signal(Signal::STOP);
    site.wait_for_metrics(&[("failing", 1)]).await;
    wait_for_scanner_state(&port, "folder_unreadable").await;
    server.signal(Signal::CONT);
    site.wait_for_metrics(&[("failing", 0)]).await;
    wait_for_scanner_state(&port, "ok").await;

    gateway.kill().await.unwrap();
    drop(mounted);
    let _gateway = site.start_gateway(&port, &port.addresses);
    site.wait_for_metrics(&[("failing", 1), ("last_listing_timestamp_seconds", 0)])
        .await;
    wait_for_scanner_state(&port, "folder_unreadable").await;
    wait_for_alarm(&port, "scanner:north", Some("check the mount")).await;
    fs::rename(export.join("MSKU1234565.png"), export.join("archive/MSKU1234565.png")).unwrap();
    let _mounted = mount(smb_port, &site.folder).await;
    site.wait_for_metrics(&[("failing", 0)]).await;
    add_scan("hidden.png", "TSTU1000019.png");
    wait_for_case(&port, "TSTU1000019", |case| case["scans"][0].is_object()).await;
    wait_for_alarm(&port, "scanner:north", None).await;
    site.wait_for_metrics(&[("submissions_total", 1), ("pending_scans", 0)])
        .await;
}
