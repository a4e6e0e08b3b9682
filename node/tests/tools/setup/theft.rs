//! Tests what a lost member's files are worth once it is replaced, and that a running office replaces its recovery key.

use std::time::Duration;

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use portcullis_identity::authority::{Authority, write_secret};
use serde_json::Value;

use super::restore::files_in;
use super::{CA_DIR, Installation, stop};
use crate::support::eventually;

impl Installation {
    fn store(&self) -> String {
        format!("file://{}", self.path("site/backups").display())
    }

    fn has_text(&self, text: &str) -> bool {
        let files = files_in(&self.path("site/config"));
        (files.iter()).any(|(_, content)| String::from_utf8_lossy(content).contains(text))
    }

    /// Makes a backup on this machine, after all that has happened so far.
    async fn back_up_now(&self) {
        let line = format!(
            "--identity site/config/worker.pem cluster backup --config site/config/node.toml --to {}",
            self.store()
        );
        self.wait_for(&line, |_| true).await;
    }

    /// Reads the newest backup of `office` with the keys of this machine's node.
    async fn read_backup_of(&self, office: &Self) -> Result<Value, String> {
        Box::pin(self.try_run(&format!("cluster check-backup --from {}", office.store()))).await
    }

    /// Calls the node of `member` with one of this machine's certificates.
    async fn call(&self, member: &Self, identity: &str) -> Result<Value, String> {
        // `whoami` needs no role, but fails for a node.
        let command = if identity.contains("node") { "lane ls" } else { "whoami" };
        let line = format!(
            "--identity {identity} {command} --timeout 3s --endpoint {}",
            member.endpoint()
        );
        Box::pin(self.try_run(&line)).await
    }

    /// Saves the certificate in `member.token` as `token.pem`, and returns all that the token holds.
    fn unpack_token(&self) -> String {
        let token = self.read("member.token");
        let content = URL_SAFE_NO_PAD.decode(token.trim().split_once('.').unwrap().1).unwrap();
        let content: Value = serde_json::from_slice(&content).unwrap();
        write_secret(&self.path("token.pem"), content["certificate"].as_str().unwrap()).unwrap();
        content.to_string()
    }

    /// Signs a certificate with this machine's copy of the CA, and tells nobody.
    fn forge(&self, name: &str) -> String {
        let authority = Authority::open(&self.path(CA_DIR)).unwrap();
        let issued = authority.issue(&name.parse().unwrap(), &[], Duration::from_secs(3600));
        let file = format!("forged-{}.pem", name.replace('/', "-"));
        write_secret(&self.path(&file), &issued.unwrap().pem).unwrap();
        file
    }
}

async fn wait_until_refused(holder: &Installation, member: &Installation, identity: &str) {
    Box::pin(eventually(identity, async || {
        let result = holder.call(member, identity).await;
        result.err().map(drop).ok_or_else(|| "it is accepted".to_owned())
    }))
    .await;
}

#[tokio::test]
#[ignore = "slow: setup"]
async fn a_replaced_members_files_open_neither_the_cluster_nor_its_next_backup() {
    let (mut first, mut lost, mut third) = (Installation::new(), Installation::new(), Installation::new());
    let first_setup = first.setup("--address 127.0.0.1").await;
    let key = first.summary["recovery_key"].as_str().unwrap().to_owned();
    std::fs::write(first.path("key.txt"), &key).unwrap();
    assert!(first.has_text(&key));
    first.run("cluster backup-key --recovery-key key.txt").await;
    assert!(!first.has_text(&key), "the confirmed key is deleted");

    first.invite(&lost, "").await;
    let token = lost.unpack_token();
    let lost_setup = lost.setup_without_port("--join member.token").await;
    let own_key = lost.read("site/config/node.pem").lines().nth(1).unwrap().to_owned();
    assert!(!token.contains(&key) && !token.contains(&own_key) && !lost.has_text(&key));
    for file in ["pki/authority.key", "node.pem", "root.pem", "member.key", "gateway.key"] {
        let content = first.read(&format!("site/config/{file}"));
        let mut lines = content.lines().skip_while(|line| !line.contains("PRIVATE KEY"));
        let secret = lines.nth(1).unwrap_or(content.trim());
        assert!(!token.contains(secret), "the token has the secret of {file}");
    }
    wait_until_refused(&lost, &first, "token.pem").await;

    lost.run(&format!("pki issue --dir {CA_DIR} system tos")).await;
    first.back_up_now().await;
    Box::pin(eventually("a member reads the backup", async || {
        lost.read_backup_of(&first).await
    }))
    .await;
    stop(lost_setup).await;
    let held = ["root", "gateway", "worker", "node"].map(|name| format!("site/config/{name}.pem"));
    let forged = ["system/root", "system/tos", "person/new", "node/1", "node/9"].map(|name| lost.forge(name));
    for identity in held.iter().chain(&forged[..4]) {
        lost.call(&first, identity).await.unwrap();
    }

    first.invite(&third, "--replace 2").await;
    let third_setup = third.setup_without_port("--join member.token").await;
    third.run(&format!("pki issue --dir {CA_DIR} person ben")).await;
    for member in [&first, &third] {
        for identity in held.iter().chain(&forged) {
            wait_until_refused(&lost, member, identity).await;
        }
        lost.call(member, "system-tos.pem").await.unwrap();
        first.call(member, "site/config/root.pem").await.unwrap();
        Box::pin(eventually("a new certificate works", async || {
            third.call(member, "person-ben.pem").await
        }))
        .await;
    }
    third.wait_for("status", |status| status["health"] == "healthy").await;
    first.scan().await;

    first.back_up_now().await;
    let refusal = lost.read_backup_of(&first).await.unwrap_err();
    assert!(refusal.contains("another recovery key"), "{refusal}");
    Box::pin(eventually("the new member reads the backup", async || {
        third.read_backup_of(&first).await
    }))
    .await;
    let check = format!("cluster check-backup --from {} --recovery-key key.txt", first.store());
    first.run(&check).await;
    stop(third_setup).await;
    stop(first_setup).await;
}

#[tokio::test]
#[ignore = "slow: setup"]
async fn a_running_office_replaces_a_lost_recovery_key_and_a_restore_locks_out_the_former_machine() {
    let (mut office, mut rebuilt) = (Installation::new(), Installation::new());
    let setup = office.setup("--address 127.0.0.1").await;
    let lost_key = office.summary["recovery_key"].as_str().unwrap().to_owned();
    office.run(&format!("pki issue --dir {CA_DIR} system tos")).await;
    office.back_up_now().await;
    // An unused token is withdrawn by replacing its node.
    office.invite(&rebuilt, "").await;
    rebuilt.unpack_token();
    rebuilt.call(&office, "token.pem").await.unwrap();
    office.invite(&rebuilt, "--replace 2").await;
    wait_until_refused(&rebuilt, &office, "token.pem").await;

    let replaced = office.run("cluster backup-key --replace").await;
    let key = replaced["recovery_key"].as_str().unwrap();
    assert!(!office.has_text(&lost_key) && !office.has_text(key));
    office.back_up_now().await;
    stop(setup).await;

    let restore = format!(
        "--address 127.0.0.1 --restore {} --recovery-key key.txt",
        office.store()
    );
    std::fs::write(rebuilt.path("key.txt"), &lost_key).unwrap();
    let line = format!("setup --dir site --port {} {restore}", rebuilt.port);
    let refusal = rebuilt.try_run(&line).await.unwrap_err();
    assert!(refusal.contains("another recovery key"), "{refusal}");

    std::fs::write(rebuilt.path("key.txt"), key).unwrap();
    let setup = rebuilt.setup(&restore).await;
    assert_eq!(rebuilt.summary["authority_sha256"], office.summary["authority_sha256"]);
    assert!(!rebuilt.has_text(key));
    for identity in [
        "site/config/root.pem",
        "site/config/node.pem",
        &office.forge("system/root"),
    ] {
        wait_until_refused(&office, &rebuilt, identity).await;
    }
    office.call(&rebuilt, "system-tos.pem").await.unwrap();
    rebuilt.read_backup_of(&office).await.unwrap();
    stop(setup).await;
}

#[tokio::test]
#[ignore = "slow: setup"]
async fn an_office_freezes_when_it_meets_its_successor_under_a_new_node_id() {
    let (mut first, mut second, mut rebuilt) = (Installation::new(), Installation::new(), Installation::new());
    let first_setup = first.setup("--address 127.0.0.1").await;
    std::fs::write(rebuilt.path("key.txt"), first.summary["recovery_key"].as_str().unwrap()).unwrap();
    first.invite(&second, "").await;
    let second_setup = second.setup_without_port("--join member.token").await;
    first.back_up_now().await;
    stop(second_setup).await;
    stop(first_setup).await;

    rebuilt.port = second.port;
    let restore = format!("--address 127.0.0.1 --restore {} --recovery-key key.txt", first.store());
    let rebuilt_setup = rebuilt.setup(&restore).await;
    assert_eq!(rebuilt.summary["node"], 3);
    let first_setup = first.setup("").await;
    let has_met = |listed: &Value| {
        ["split:1", "recovery:frozen"]
            .iter()
            .all(|name| listed.to_string().contains(name))
    };
    first
        .wait_for(&format!("alarm ls --endpoint {}", first.endpoint()), has_met)
        .await;
    stop(first_setup).await;
    stop(rebuilt_setup).await;
}
