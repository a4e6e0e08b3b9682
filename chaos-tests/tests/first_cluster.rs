//! The commands of `docs/first-cluster.md`, each on the machine that the page says: network namespaces on one bridge. Needs root and
//! `ip`.

#![allow(clippy::unwrap_used, reason = "a test")]

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Output, Stdio};
use std::time::{Duration, Instant};

const PAGE: &str = include_str!("../../docs/first-cluster.md");
/// Machines of the page and the ends of their addresses.
const MACHINES: [(&str, u8); 6] = [
    ("node-1", 1),
    ("node-2", 2),
    ("node-3", 3),
    ("office", 10),
    ("terminal", 11),
    ("lane", 12),
];

/// Machines on one network, as long as it lives.
struct Network {
    name: String,
    folder: tempfile::TempDir,
    /// What each machine's shell was told to keep.
    exports: BTreeMap<String, String>,
    nodes: Vec<Child>,
}

fn ip(words: &str) -> Output {
    Command::new("ip").args(words.split(' ')).output().unwrap()
}

impl Network {
    /// `None` where namespaces cannot be made.
    fn make() -> Option<Self> {
        let name = format!("pc{}", std::process::id());
        let made = Command::new("ip")
            .args(["netns", "add", &format!("{name}-net")])
            .output()
            .ok()?;
        if !made.status.success() {
            return None;
        }
        let network = Self {
            name,
            folder: tempfile::tempdir().unwrap(),
            exports: BTreeMap::new(),
            nodes: Vec::new(),
        };
        let name = &network.name;
        let net = format!("-n {name}-net");
        let mut all = vec![
            format!("{net} link add bridge type bridge"),
            format!("{net} link set bridge up"),
        ];
        for (machine, end) in MACHINES {
            all.extend([
                format!("netns add {name}-{machine}"),
                format!("{net} link add {machine} type veth peer name eth0 netns {name}-{machine}"),
                format!("{net} link set {machine} master bridge up"),
                format!("-n {name}-{machine} address add 10.0.0.{end}/24 dev eth0"),
                format!("-n {name}-{machine} link set eth0 up"),
                format!("-n {name}-{machine} link set lo up"),
            ]);
            std::fs::create_dir(network.folder.path().join(machine)).unwrap();
        }
        for words in all {
            let done = ip(&words);
            assert!(done.status.success(), "ip {words}: {done:?}");
        }
        Some(network)
    }

    fn at(&self, machine: &str) -> PathBuf {
        self.folder.path().join(machine)
    }

    fn command(&self, machine: &str) -> Command {
        let program = Path::new(env!("CARGO_BIN_EXE_portcullis-chaos")).parent().unwrap();
        let path = format!("{}:{}", program.display(), std::env::var("PATH").unwrap());
        let mut command = Command::new("ip");
        command
            .args(["netns", "exec", &format!("{}-{machine}", self.name), "env", "-i"])
            .args([format!("PATH={path}"), "HOME=/".to_owned(), "USER=test".to_owned()])
            .current_dir(self.at(machine));
        command
    }

    /// Runs a block of the page in a shell on a machine, until it succeeds or the time is over.
    fn run(&mut self, machine: &str, block: &str) {
        self.carry();
        let exports = self.exports.entry(machine.to_owned()).or_default();
        for line in block.lines().filter(|line| line.starts_with("export ")) {
            exports.push_str(line);
            exports.push('\n');
        }
        let script = format!("set -ex\n{exports}{block}");
        let done = self.command(machine).args(["sh", "-c", &script]).output().unwrap();
        let said = String::from_utf8_lossy(&done.stderr);
        assert!(done.status.success(), "on {machine}:\n{said}");
    }

    /// What the page says to bring from one machine to another.
    fn carry(&self) {
        for (from, to, file) in [
            ("office/pki", "node-1", "revoked.pem"),
            ("office/pki", "node-2", "revoked.pem"),
            ("office/pki", "node-3", "revoked.pem"),
            ("office", "node-1", "node-1.pem"),
            ("office", "node-2", "node-2.pem"),
            ("office", "node-3", "node-3.pem"),
            ("office", "terminal", "system-tos-1.pem"),
            ("office", "lane", "system-lane-1.pem"),
            ("lane", "office", "l1-radiation.pub.pem"),
        ] {
            let file_there = self.at(from).join(file);
            if file_there.exists() {
                std::fs::copy(file_there, self.at(to).join(file)).unwrap();
            }
        }
    }

    fn start_nodes(&mut self, file: &str, command: &str) {
        self.carry();
        for node in 1..=3 {
            let machine = format!("node-{node}");
            let own = file
                .replace("id = 1", &format!("id = {node}"))
                .replace("10.0.0.1", &format!("10.0.0.{node}"))
                .replace("node-1.pem", &format!("node-{node}.pem"));
            std::fs::write(self.at(&machine).join("node.toml"), own).unwrap();
            let log = std::fs::File::create(self.at(&machine).join("log")).unwrap();
            let mut running = self.command(&machine);
            running.args(["sh", "-c", &format!("exec {command}")]);
            self.nodes
                .push(running.stdin(Stdio::null()).stderr(log).spawn().unwrap());
        }
        let end = Instant::now() + Duration::from_secs(30);
        let listens = |node: u8| {
            let port = ip(&format!("netns exec {}-node-{node} ss -ltnH", self.name));
            String::from_utf8_lossy(&port.stdout).contains(":7401")
        };
        while !(1..=3).all(listens) {
            assert!(Instant::now() < end, "the nodes do not listen");
            std::thread::sleep(Duration::from_millis(100));
        }
    }
}

impl Drop for Network {
    fn drop(&mut self) {
        for node in &mut self.nodes {
            let _ = node.kill();
            let _ = node.wait();
        }
        for machine in MACHINES.map(|(machine, _)| machine).into_iter().chain(["net"]) {
            ip(&format!("netns delete {}-{machine}", self.name));
        }
    }
}

/// The blocks of the page: what they are for, and their text.
fn blocks() -> Vec<(&'static str, &'static str)> {
    let parts = PAGE.split("```").skip(1).step_by(2);
    parts.filter_map(|part| part.split_once('\n')).collect()
}

#[test]
fn the_page_builds_a_cluster_of_three_machines_that_screens_a_container() {
    let scan = PathBuf::from(env!("CARGO_MANIFEST_DIR")).join("../docs/samples/quiet.n42");
    let Some(mut network) = Network::make() else {
        eprintln!("skipped: network namespaces cannot be made here; run as root, with `ip`");
        return;
    };
    std::fs::copy(scan, network.at("lane").join("quiet.n42")).unwrap();
    let mut node_file = "";
    let mut ran = 0;
    for (kind, text) in blocks() {
        match kind.split_once(' ') {
            Some(("toml", "node")) => node_file = text,
            Some(("toml", "lane")) => std::fs::write(network.at("office").join("lane.toml"), text).unwrap(),
            Some(("sh", "node")) => network.start_nodes(node_file, text.trim()),
            Some(("sh", machine)) => {
                network.run(machine, text);
                ran += 1;
            }
            _ => {}
        }
    }
    assert!(ran >= 8, "{ran} blocks of commands");
}
