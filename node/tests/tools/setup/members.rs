//! Tests what the members of an installation exchange: settings, revocations and certificates.

use std::process::Stdio;
use std::time::{Duration, SystemTime};

use portcullis_identity::web_certificate::WebCertificate;
use rustix::process::{Pid, Signal, kill_process};
use serde_json::Value;
use tokio::process::Child;

use super::{CA_DIR, Installation, stop};
use crate::support::eventually;

const GATEWAY_CONFIG: &str = "site/config/gateway.toml";
const DAY: Duration = Duration::from_secs(24 * 3600);

/// Two running full members that agree on the installation.
struct Pair {
    first: Installation,
    second: Installation,
    setups: [Child; 2],
}

impl Pair {
    async fn start() -> Self {
        let (mut first, mut second) = (Installation::new(), Installation::new());
        let first_setup = first.setup("--address 127.0.0.1").await;
        first.invite(&second, "").await;
        let second_setup = second.setup_without_port("--join member.token").await;
        assert_eq!(second.summary["node"], 2);
        assert_eq!(second.summary["authority_sha256"], first.summary["authority_sha256"]);
        assert_eq!(second.summary["recovery_key"], Value::Null);
        second.exchange().await;
        first.exchange().await;
        Self {
            first,
            second,
            setups: [second_setup, first_setup],
        }
    }

    async fn stop(self) {
        for setup in self.setups {
            stop(setup).await;
        }
    }

    /// Waits for a moment in which both members renew, and the log does not grow. Heartbeats and backups also write to it.
    async fn assert_idle(&self) {
        Box::pin(eventually("renewals add no log entry", async || {
            let before = self.log_sizes().await;
            self.first.exchange().await;
            self.second.exchange().await;
            let after = self.log_sizes().await;
            (before == after)
                .then_some(())
                .ok_or_else(|| format!("the log grew from {before:?} to {after:?}"))
        }))
        .await;
    }

    async fn log_sizes(&self) -> Vec<u64> {
        let mut sizes = Vec::new();
        for member in [&self.first, &self.second] {
            let head = member.run(&format!("log head --endpoint {}", member.endpoint())).await;
            sizes.push(head["size"].as_u64().unwrap());
        }
        sizes
    }
}

impl Installation {
    pub(super) fn endpoint(&self) -> String {
        format!("127.0.0.1:{}", self.port)
    }

    /// Puts a token for `machine` into its `member.token`.
    pub(super) async fn invite(&self, machine: &Self, options: &str) {
        let invite = format!("setup --dir site --invite {} {options}", machine.endpoint());
        let token = self.path(self.run(&invite).await["file"].as_str().unwrap());
        std::fs::rename(token, machine.path("member.token")).unwrap();
    }

    pub(super) fn read(&self, name: &str) -> String {
        std::fs::read_to_string(self.path(name)).unwrap()
    }

    fn append(&self, name: &str, line: &str) {
        std::fs::write(self.path(name), format!("{}\n{line}\n", self.read(name))).unwrap();
    }

    /// Waits until the node of `member` accepts this machine's root, and rejects the certificate in `identity`.
    async fn wait_until_rejected(&self, member: &Self, identity: &str) {
        let list = format!("lane ls --timeout 2s --endpoint {}", member.endpoint());
        Box::pin(eventually("the revoked certificate is rejected", async || {
            let result = Box::pin(self.try_run(&format!("--identity {identity} {list}"))).await;
            Box::pin(self.try_run(&list)).await?;
            result.err().map(drop).ok_or_else(|| format!("{identity} is accepted"))
        }))
        .await;
    }
}

#[tokio::test]
#[ignore = "slow: setup"]
async fn a_valid_setting_reaches_the_other_member_and_an_invalid_one_holds_up_no_revocation() {
    let pair = Box::pin(Pair::start()).await;
    let (first, second) = (&pair.first, &pair.second);
    let mapping = "time_zone = \"Africa/Accra\"\n";
    std::fs::write(first.path("site/config/north.toml"), mapping).unwrap();
    // The scanner's table is the last one in the file.
    first.append(GATEWAY_CONFIG, "mapping = \"north.toml\"");
    first.exchange().await;
    second.exchange().await;
    assert_eq!(second.read("site/config/north.toml"), mapping);
    let received = second.read(GATEWAY_CONFIG);
    assert!(received.contains("mapping = \"north.toml\""), "{received}");
    let first_dir = first.dir.path().to_str().unwrap();
    assert!(!received.contains(first_dir), "{received}");
    pair.assert_idle().await;

    first.run(&format!("pki issue --dir {CA_DIR} system tos-1")).await;
    first.run("access grant system/tos-1 operator --reason test").await;
    let list = format!("--identity system-tos-1.pem lane ls --endpoint {}", second.endpoint());
    first.wait_for(&list, |_| true).await;
    let valid = first.read(GATEWAY_CONFIG);
    first.append(GATEWAY_CONFIG, "unknown_key = 1");
    let renewal = first.command("setup --dir site --renew").output().await.unwrap();
    let warning = String::from_utf8_lossy(&renewal.stderr);
    assert!(warning.contains("unknown_key"), "{warning}");
    first.append(GATEWAY_CONFIG, "unclosed = \"");
    first.run(&format!("pki revoke --dir {CA_DIR} system/tos-1")).await;
    second.exchange().await;
    first.wait_until_rejected(second, "system-tos-1.pem").await;
    assert_eq!(second.read(GATEWAY_CONFIG), received);
    assert!(first.read(GATEWAY_CONFIG).contains("unknown_key"));

    let has_alarm = |listed: &Value| listed.to_string().contains("settings:1");
    second.wait_for("alarm ls", has_alarm).await;
    second.run("alarm ack settings:1 --reason correcting").await;
    std::fs::write(first.path(GATEWAY_CONFIG), valid).unwrap();
    first.exchange().await;
    second.wait_for("alarm ls", |listed| !has_alarm(listed)).await;
    Box::pin(pair.stop()).await;
}

#[tokio::test]
#[ignore = "slow: setup"]
async fn both_members_get_a_new_certificate_when_root_is_revoked_on_one() {
    let pair = Box::pin(Pair::start()).await;
    let members = [&pair.first, &pair.second];
    for member in members {
        std::fs::copy(member.path("site/config/root.pem"), member.path("former-root.pem")).unwrap();
        member.run("--identity former-root.pem lane ls").await;
    }
    pair.first.run(&format!("pki revoke --dir {CA_DIR} system/root")).await;
    for member in members {
        member.exchange().await;
    }
    for member in members {
        assert_ne!(member.read("site/config/root.pem"), member.read("former-root.pem"));
        for node in members {
            member.wait_until_rejected(node, "former-root.pem").await;
        }
    }
    pair.assert_idle().await;
    Box::pin(pair.stop()).await;
}

#[tokio::test]
#[ignore = "slow: setup"]
async fn an_added_node_becomes_a_plain_member_that_is_renewed_and_then_a_full_one() {
    let (mut first, mut added) = (Installation::new(), Installation::new());
    let first_setup = first.setup("--address 127.0.0.1 --time-zone Africa/Accra").await;
    let invite = format!("pki invite --dir {CA_DIR} --join {}", first.endpoint());
    first
        .run(&format!("{invite} 2 --address {} --days 10", added.endpoint()))
        .await;
    std::fs::rename(first.path("node-2.token"), added.path("node-2.token")).unwrap();
    added
        .run("node setup node-2.token --config-dir site/config --data-dir site/data")
        .await;
    let mut node = added.command("node run --config site/config/node.toml");
    let node = node.stderr(Stdio::null()).spawn().unwrap();
    first.run("cluster wait --node 2 --timeout 1m").await;
    stop(node).await;
    first.exchange().await;

    let certificate = added.path("site/config/node.pem");
    let is_due = || {
        let leaf = WebCertificate::read(&certificate, &certificate).unwrap();
        leaf.validity().ends < SystemTime::now() + DAY * 30
    };
    assert!(is_due());
    std::fs::copy(&certificate, first.path("from-token.pem")).unwrap();
    first.run("--identity from-token.pem lane ls").await;
    let setup = added.setup_without_port("").await;
    assert_eq!(added.summary["node"], 2);
    assert!(!added.path(CA_DIR).exists() && !added.path("site/config/recovery.key").exists());
    Box::pin(eventually("the certificate is renewed", async || {
        first.exchange().await;
        added.exchange().await;
        (!is_due()).then_some(()).ok_or_else(|| "it is still due".to_owned())
    }))
    .await;
    // The first node encrypts the log's key, and this one can sign with it all the same.
    assert_eq!(first.log_key().await, added.log_key().await);
    // The renewed certificate must also get the node back into the cluster.
    stop(setup).await;
    let refusal = added.try_run("setup --dir site --time-zone UTC").await.unwrap_err();
    assert!(refusal.contains("--recovery-key"), "{refusal}");
    let setup = added.setup_without_port("").await;
    first.wait_for("status", |status| status["health"] == "healthy").await;
    added.exchange().await;
    first.exchange().await;
    first.wait_until_rejected(&first, "from-token.pem").await;
    stop(setup).await;
    first.exchange().await;

    std::fs::write(added.path("key.txt"), first.summary["recovery_key"].as_str().unwrap()).unwrap();
    let setup = added.setup_without_port("--recovery-key key.txt").await;
    assert_eq!(added.summary["node"], 2);
    assert_eq!(added.summary["authority_sha256"], first.summary["authority_sha256"]);
    assert!(added.read(GATEWAY_CONFIG).contains("Africa/Accra"));
    added.run(&format!("pki issue --dir {CA_DIR} person ben")).await;
    added.run("access grant person/ben operator --reason test").await;
    let list = format!("--identity person-ben.pem lane ls --endpoint {}", first.endpoint());
    added.wait_for(&list, |_| true).await;
    added.exchange().await;
    first.exchange().await;
    let issued = first.run(&format!("pki ls --dir {CA_DIR}")).await;
    assert!(issued.to_string().contains("person/ben"), "{issued}");
    stop(setup).await;
    stop(first_setup).await;
}

#[tokio::test]
#[ignore = "slow: setup"]
async fn an_interrupted_join_fails_and_the_office_carries_on_with_its_first_link() {
    let (mut first, abandoned, mut second) = (Installation::new(), Installation::new(), Installation::new());
    let first_setup = first.setup("--address 127.0.0.1").await;
    first.invite(&abandoned, "").await;
    let mut join = abandoned.command("setup --dir site --join member.token");
    let join = join.stderr(Stdio::piped()).spawn().unwrap();
    // While setup is paused, its node becomes a member, but setup cannot complete.
    let has_node = async || super::service_pids(&join).first().map(drop).ok_or_else(String::new);
    eventually("setup has started the node", has_node).await;
    let signal = |signal| kill_process(Pid::from_raw(join.id().unwrap() as i32).unwrap(), signal).unwrap();
    signal(Signal::STOP);
    first.run("cluster wait --node 2 --timeout 1m").await;
    signal(Signal::INT);
    signal(Signal::CONT);
    let interrupted = join.wait_with_output().await.unwrap();
    let message = String::from_utf8_lossy(&interrupted.stderr);
    assert!(
        !interrupted.status.success() && message.contains("interrupted"),
        "{message}"
    );
    drop(abandoned);

    first.run(&format!("pki issue --dir {CA_DIR} person ben")).await;
    first.run("access grant person/ben officer --reason test").await;
    first
        .run("--identity person-ben.pem hold place CSQU3054383 --reason tip")
        .await;
    first.scan().await;

    first.invite(&second, "--replace 2").await;
    let second_setup = second.setup_without_port("--join member.token").await;
    assert_eq!(
        (&second.summary["node"], &second.summary["url"]),
        (&3.into(), &Value::Null)
    );
    let status = second.wait_for("status", |status| status["health"] == "healthy").await;
    assert!(status["failover_warning"].is_string(), "{status}");
    let (console, link) = (
        first.summary["console"].as_str().unwrap(),
        first.summary["url"].as_str().unwrap(),
    );
    let page = first
        .browse(CA_DIR, "127.0.0.1", link.strip_prefix(console).unwrap())
        .await
        .unwrap();
    assert!(page.starts_with("HTTP/1.1 200"), "{page}");
    stop(second_setup).await;
    stop(first_setup).await;
}

#[tokio::test]
#[ignore = "slow: setup"]
async fn a_member_with_a_damaged_raft_log_prints_no_summary_and_rejoins() {
    let Pair {
        first,
        mut second,
        setups: [second_setup, first_setup],
    } = Box::pin(Pair::start()).await;
    stop(second_setup).await;
    for file in second.path("site/data/raft").read_dir().unwrap() {
        std::fs::write(file.unwrap().path(), [0xAA; 4096]).unwrap();
    }
    let failed = second.command("setup --dir site").output().await.unwrap();
    let message = String::from_utf8_lossy(&failed.stderr);
    assert!(!failed.status.success() && failed.stdout.is_empty(), "{failed:?}");
    assert!(message.contains("the node keeps stopping"), "{message}");

    std::fs::remove_dir_all(second.path("site/data")).unwrap();
    let second_setup = second.setup_without_port("--rejoin").await;
    assert_eq!(second.summary["node"], 3);
    first.wait_for("status", |status| status["health"] == "healthy").await;
    stop(second_setup).await;
    stop(first_setup).await;
}
