//! Runs the commands from the manual's installation, certificate and backup pages, using the Debian package under
//! systemd.
//!
//! Each machine is a `systemd-nspawn` container with its own network namespace. A shared `/root` replaces copying files
//! between machines.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::time::{Duration, Instant};

use portcullis_test_support::{Missing, take_cluster_slot};

const INSTALLATION_PAGE: &str = include_str!("../../../docs/first-cluster.md");
const CERTIFICATES_PAGE: &str = include_str!("../../../docs/certificates.md");
const WITHOUT_SETUP_PAGE: &str = include_str!("../../../docs/reference/without-setup.md");
const RECOVERY_PAGE: &str = include_str!("../../../docs/recovery.md");

/// Machine names and the last octet of their IP addresses.
const MACHINES: [(&str, u8); 5] = [
    ("node-1", 1),
    ("node-2", 2),
    ("node-3", 3),
    ("node-4", 4),
    ("office", 10),
];
/// Possible mount points of the cgroup hierarchies that systemd needs.
const CGROUP_MOUNTS: &str = "/sys/fs/cgroup /sys/fs/cgroup/unified /sys/fs/cgroup/systemd";

/// Runs a command and returns its stdout. On failure, the error contains both stdout and stderr.
fn run(command: &mut Command) -> Result<String, String> {
    let output = command
        .stdin(Stdio::null())
        .output()
        .map_err(|error| error.to_string())?;
    let stdout = String::from_utf8_lossy(&output.stdout).into_owned();
    match output.status.success() {
        true => Ok(stdout),
        false => Err(format!("{stdout}{}", String::from_utf8_lossy(&output.stderr))),
    }
}

fn sh(script: &str) -> Result<String, String> {
    run(Command::new("sh").args(["-ec", script]))
}

fn eventually<T>(description: &str, mut probe: impl FnMut() -> Result<T, String>) -> T {
    let deadline = Instant::now() + Duration::from_secs(90);
    loop {
        match probe() {
            Ok(found) => return found,
            Err(error) => assert!(Instant::now() < deadline, "{description}: {error}"),
        }
        std::thread::sleep(Duration::from_millis(200));
    }
}

/// A set of machines on one network, torn down on drop.
struct Site {
    name: String,
    temp_dir: tempfile::TempDir,
    /// The `export` lines run so far on each machine, replayed in every new shell.
    exports: BTreeMap<String, String>,
    running: BTreeMap<String, Child>,
}

impl Site {
    /// Reports a skip and returns `None` if this host cannot run the containers. Each test needs its own `prefix`.
    fn start(prefix: &str) -> Option<Self> {
        let name = format!("{prefix}{}", std::process::id());
        if !rustix::process::geteuid().is_root() {
            Missing::Root.skip("systemd containers need root");
            return None;
        }
        for tool in ["mmdebstrap", "systemd-nspawn", "nsenter", "dh", "ip"] {
            if sh(&format!("command -v {tool}")).is_err() {
                Missing::Program(tool).skip("not installed");
                return None;
            }
        }
        if let Err(error) = sh(&format!("ip netns add {name}-net")) {
            Missing::Namespaces.skip(error);
            return None;
        }
        take_cluster_slot();
        let mut site = Self {
            name,
            temp_dir: tempfile::tempdir().unwrap(),
            exports: BTreeMap::new(),
            running: BTreeMap::new(),
        };
        let (name, dir) = (site.name.clone(), site.temp_dir.path().display().to_string());
        let program = Path::new(env!("CARGO_BIN_EXE_portcullis-chaos")).with_file_name("portcullis");
        let release = PathBuf::from(env!("CARGO_MANIFEST_DIR")).join("../deploy/release");
        sh(&format!(
            "DEB_COMPRESSION=-Znone {} {dir}/release {}; cd {dir}/release; sha256sum --check SHA256SUMS
             tar -xf portcullis-*.tar.gz --strip-components=1; bin/portcullis screen --image share/doc/portcullis/docs/samples/honest.png
             mkdir {dir}/shared; mv portcullis_*.deb {dir}/shared/portcullis.deb
             . /etc/os-release; mmdebstrap --quiet --variant=minbase --include=systemd,libnss-systemd $VERSION_CODENAME {dir}/root
             ip -n {name}-net link add bridge type bridge; ip -n {name}-net link set bridge up",
            release.display(),
            program.display()
        ))
        .unwrap();
        for (machine, octet) in MACHINES {
            let netns = format!("{name}-{machine}");
            sh(&format!(
                "ip netns add {netns}; ip -n {name}-net link add {machine} type veth peer name eth0 netns {netns}
                 ip -n {name}-net link set {machine} master bridge up; ip -n {netns} address add 10.0.0.{octet}/24 dev eth0
                 ip -n {netns} link set eth0 up; ip -n {netns} link set lo up"
            ))
            .unwrap();
            let boot = format!(
                "for h in {CGROUP_MOUNTS}; do if [ -f $h/cgroup.procs ]; then mkdir $h/{netns}; echo $$ > $h/{netns}/cgroup.procs; fi; done
                 exec systemd-nspawn --quiet --boot --register=no --keep-unit --console=passive --kill-signal=KILL --machine {netns} \
                 --directory {dir}/root --volatile=overlay --bind {dir}/shared:/root --network-namespace-path /run/netns/{netns}"
            );
            let booted = Command::new("sh")
                .args(["-ec", &boot])
                .stdin(Stdio::null())
                .stdout(Stdio::null())
                .stderr(Stdio::null())
                .spawn();
            site.running.insert(machine.to_owned(), booted.unwrap());
        }
        for (machine, _) in MACHINES {
            eventually(machine, || {
                site.run_on(machine, "systemctl is-active multi-user.target")
            });
        }
        Some(site)
    }

    /// Runs commands in a shell on a machine.
    fn run_on(&self, machine: &str, script: &str) -> Result<String, String> {
        let nspawn = self.running[machine].id();
        let children = std::fs::read_to_string(format!("/proc/{nspawn}/task/{nspawn}/children")).unwrap_or_default();
        let init = children.split_whitespace().next().ok_or("the machine has not booted")?;
        // Until the process has become systemd, its root directory is still the host's.
        if !std::fs::read_to_string(format!("/proc/{init}/comm")).is_ok_and(|name| name == "systemd\n") {
            return Err("the machine has not booted".to_owned());
        }
        let exports = self.exports.get(machine).map_or("", String::as_str);
        run(Command::new("timeout")
            .args([
                "180",
                "nsenter",
                "--all",
                "--target",
                init,
                "env",
                "-i",
                "PATH=/usr/sbin:/usr/bin:/sbin:/bin",
                "USER=root",
                "HOME=/root",
            ])
            .args(["sh", "-exc", &format!("cd /root\n{exports}{script}")]))
    }

    /// Runs and returns the page's code blocks marked `sh MACHINE`, or those marked `sh MACHINE TAG` if `tag` is given.
    fn run_page(&mut self, page: &'static str, tag: Option<&str>) -> Vec<&'static str> {
        let mut executed_blocks = Vec::new();
        for (fence_info, block) in page
            .split("```")
            .skip(1)
            .step_by(2)
            .filter_map(|part| part.split_once('\n'))
        {
            let words: Vec<&str> = fence_info.split(' ').collect();
            let machines = match words[..] {
                ["sh", ..] if words.get(2).copied() != tag => continue,
                ["sh", "nodes", ..] => vec!["node-1", "node-2", "node-3"],
                ["sh", machine, ..] => vec![machine],
                _ => continue,
            };
            for machine in machines {
                if let Err(output) = self.run_on(machine, block) {
                    panic!(
                        "on {machine}:\n{output}\n{:?}",
                        self.run_on(machine, "journalctl --no-pager --lines 30")
                    );
                }
                let exports = block
                    .lines()
                    .filter(|line| line.starts_with("export "))
                    .map(|line| format!("{line}\n"));
                self.exports.entry(machine.to_owned()).or_default().extend(exports);
            }
            executed_blocks.push(block);
        }
        executed_blocks
    }

    /// Simulates a power failure.
    fn power_off(&mut self, machine: &str) {
        if let Some(mut nspawn) = self.running.remove(machine) {
            // `systemd-nspawn` forwards this signal to the container as SIGKILL.
            let _ = sh(&format!("kill -TERM {}", nspawn.id()));
            let _ = nspawn.wait();
        }
    }
}

impl Drop for Site {
    fn drop(&mut self) {
        for (machine, _) in MACHINES {
            self.power_off(machine);
        }
        for machine in MACHINES.map(|(machine, _)| machine).into_iter().chain(["net"]) {
            let netns = format!("{}-{machine}", self.name);
            let _ = sh(&format!(
                "ip netns delete {netns}; for h in {CGROUP_MOUNTS}; do find $h/{netns} -depth -type d -delete || true; done"
            ));
        }
    }
}

#[test]
#[ignore = "slow: deployment"]
fn documented_install_revocation_backup_and_recovery_work() {
    let Some(mut site) = Site::start("pc") else {
        return;
    };
    // Create a dynamic `portcullis` user, as on a machine that runs 0.2.0.
    let start_old_service = "printf '[Service]\\nDynamicUser=yes\\nUser=portcullis\\nExecStart=sleep infinity\\n' > /run/systemd/system/old.service
                   systemctl start old; until getent passwd portcullis; do sleep 0.1; done";
    site.run_on("office", start_old_service).unwrap();
    let executed_blocks = site.run_page(INSTALLATION_PAGE, None);
    for (machine, command) in [
        (
            "office",
            "portcullis pki invite --dir pki 4 --address 10.0.0.4 --zone a --join 10.0.0.1:7401,10.0.0.2:7401",
        ),
        (
            "node-4",
            "PORTCULLIS_TOKEN=$PWD/node-4.token apt install --yes ./portcullis.deb",
        ),
        (
            "office",
            "portcullis cluster wait --node 4; portcullis cluster remove 4 --timeout 1m",
        ),
    ] {
        site.run_on(machine, command).unwrap();
    }
    site.run_on("office", "grep ^portcullis: /etc/passwd").unwrap();
    let repeated_setup = site.run_on(
        "office",
        "portcullis node setup node-1.token --config-dir /tmp/again --data-dir /tmp/again/data",
    );
    assert!(repeated_setup.unwrap_err().contains("would start a second cluster"));
    let commands: Vec<&str> = executed_blocks
        .iter()
        .flat_map(|block| block.lines())
        .filter(|line| !line.starts_with("export "))
        .collect();
    assert!(commands.iter().position(|line| line.contains("lane replay")).unwrap() < 10);

    let version = site.run_on("node-1", "portcullis --version").unwrap();
    assert_eq!(version.trim(), format!("portcullis {}", env!("CARGO_PKG_VERSION")));
    let check_packaged_files = "test -e /usr/share/man/man1/portcullis-cluster-status.1.gz; test -e /usr/share/bash-completion/completions/portcullis
                   portcullis config check --config /etc/portcullis/node.toml";
    site.run_on("office", check_packaged_files).unwrap();

    site.run_page(CERTIFICATES_PAGE, None);
    for node in 1..=3 {
        eventually("the revoked certificate is refused", || {
            let result = site.run_on(
                "office",
                &format!("portcullis --identity system-tos-1.pem --endpoint 10.0.0.{node}:7401 cluster status"),
            );
            result
                .err()
                .filter(|output| output.contains("CERTIFICATE_REFUSED"))
                .ok_or("the certificate is still accepted".to_owned())
        });
    }
    assert_eq!(site.run_page(WITHOUT_SETUP_PAGE, None).len(), 2);
    site.run_on(
        "node-3",
        "systemctl is-enabled portcullis-backup.timer; ! find /var/lib/portcullis-backup -perm /077 | grep .",
    )
    .unwrap();

    // Write after the backup, so that the entry can only be recovered from the surviving node.
    site.run_on(
        "office",
        "portcullis access revoke person/ben --reason gone; portcullis cluster wait",
    )
    .unwrap();
    let log_size = |site: &Site| {
        let head_json = site
            .run_on("office", "portcullis log head --endpoint 10.0.0.3:7401")
            .unwrap();
        serde_json::from_str::<serde_json::Value>(&head_json).unwrap()["size"]
            .as_u64()
            .unwrap()
    };
    let print_last_hash = format!(
        "portcullis log entry {} --endpoint 10.0.0.3:7401 | grep -o '\"leaf_hash\":\"[^\"]*\"'",
        log_size(&site) - 1
    );
    let last_hash = site.run_on("office", &print_last_hash).unwrap();
    site.power_off("node-1");
    site.power_off("node-2");
    assert_eq!(site.run_page(RECOVERY_PAGE, Some("survivor")).len(), 1);
    assert_eq!(site.run_on("office", &print_last_hash).unwrap(), last_hash);
    let use_recovered_cluster = "export PORTCULLIS_ENDPOINT=10.0.0.3:7401; portcullis cluster wait; portcullis announce --equipment TCLU1234568 --goods tea --terminal T1; portcullis access ls";
    assert!(
        !site
            .run_on("office", use_recovered_cluster)
            .unwrap()
            .contains("person/ben")
    );

    // Check that the manual's examples are installed, and that every link in the manual and in the systemd units points
    // to an existing file.
    let check_manual = r#"cd /usr/share/doc/portcullis; cat examples/selective.toml examples/partners.toml examples/webhook_receiver.py >/dev/null
        for page in $(find . -name '*.md'); do
            for link in $(grep -oE ']\([^):#]+[)#]' $page | tr -d ']()#'); do test -e ${page%/*}/$link || echo $page: $link; done
        done
        for page in $(sed -n 's,^Documentation=file://,,p' deploy/systemd/*); do test -e $page || echo $page; done"#;
    assert_eq!(site.run_on("node-3", check_manual).unwrap().trim(), "");

    // Reinstalling preserves data and configuration, and restores the systemd units.
    let reinstall_and_purge = "apt remove --yes portcullis; apt install --yes ./portcullis.deb; systemctl is-active portcullis portcullis-backup.timer
                 grep -q 'Permission is hereby granted' /usr/share/doc/portcullis/copyright; grep -q '^== openraft' /usr/share/doc/portcullis/copyright
                 portcullis cluster wait --config /etc/portcullis/node.toml
                 apt purge --yes portcullis; test ! -e /usr/bin/portcullis; test -d /var/lib/portcullis/data/tlog; ! test -e /etc/portcullis/node.pem";
    site.run_on("node-3", reinstall_and_purge).unwrap();
}

#[test]
#[ignore = "slow: deployment"]
fn setup_runs_under_systemd_from_the_package_and_from_the_bare_binary() {
    let Some(mut site) = Site::start("ps") else {
        return;
    };
    site.run_page(INSTALLATION_PAGE, Some("setup"));
    let setup_bare_binary = "dpkg-deb -x portcullis.deb /opt/unpacked; cp /opt/unpacked/usr/bin/portcullis /tmp/download; umask 077
                /tmp/download setup --port 443 --backup-to '/mnt/night backups' --document-folder /srv/in | grep 'https://10.0.0.4:443/'
                printf 'Container,Goods\\nCSQU3054383,Tiles\\n' >/tmp/list.csv; chmod 644 /tmp/list.csv; mv /tmp/list.csv /srv/in
                cp /opt/unpacked/usr/share/doc/portcullis/docs/samples/hidden.png /tmp/scan.png
                chmod 644 /tmp/scan.png; mv /tmp/scan.png /srv/scans/MSKU1234565.png";
    site.run_on("node-4", setup_bare_binary).unwrap();
    eventually("the container list is acknowledged", || {
        site.run_on(
            "node-4",
            "grep 'was accepted:' /srv/in/answers/*list.csv.txt; test ! -e /srv/in/list.csv",
        )
    });
    for (machine, store) in [
        ("node-1", "/var/lib/portcullis-backup"),
        ("node-4", "/mnt/night%20backups"),
    ] {
        eventually("the scan arrives", || {
            site.run_on(machine, "portcullis scanner ls | grep '\"scans_last_day\":1'")
        });
        eventually("the worker makes a backup", || {
            site.run_on(machine, "portcullis backup")
        });
        eventually("the backup is intact", || {
            site.run_on(
                machine,
                &format!("portcullis cluster check-backup --from file://{store}"),
            )
        });
        let check_permissions =
            "for file in root.pem pki/authority.key; do runuser -u portcullis -- test ! -r /etc/portcullis/$file; done
                       ! runuser -u nobody -- portcullis scanner ls --timeout 1s";
        site.run_on(machine, check_permissions).unwrap();
        // Simulate a long outage, after which the certificate is about to expire.
        let check_renewal = "systemctl is-active portcullis-renew.timer; systemctl stop portcullis
                       cp /etc/portcullis/node.pem /tmp/old.pem; portcullis pki renew --dir /etc/portcullis/pki /tmp/old.pem --days 1
                       cp /tmp/old.pem /etc/portcullis/node.pem; systemctl start portcullis; portcullis cluster wait --timeout 1m
                       ! cmp /etc/portcullis/node.pem /tmp/old.pem";
        site.run_on(machine, check_renewal).unwrap();
    }
    site.run_page(INSTALLATION_PAGE, Some("grow"));
    eventually("the first machine learns of the new members", || {
        site.run_on(
            "node-1",
            "systemctl start portcullis-renew; grep 10.0.0.3:7401 /etc/portcullis/gateway.environment",
        )
    });
    let check_full_member = "systemctl is-enabled portcullis-scanner portcullis-worker portcullis-renew.timer
                       for file in member.key pki/authority.key; do test -s /etc/portcullis/$file; runuser -u portcullis -- test ! -r /etc/portcullis/$file; done
                       portcullis cluster wait --node 1 --node 2 --node 3 --timeout 1m";
    for machine in ["node-2", "node-3"] {
        site.run_on(machine, check_full_member).unwrap();
    }
}
