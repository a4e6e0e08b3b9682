//! Local accounts on three nodes with TLS, through the console's forms and the command line.

use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex};

use portcullis_client::identity::format_session_file;
use portcullis_config::policy_to_toml;
use portcullis_domain::policy::{Policy, SelectionPolicy};
use rustix::process::{Pid, Signal, kill_process};
use serde_json::Value;
use tokio::io::{AsyncBufReadExt as _, AsyncReadExt as _, AsyncWriteExt as _, BufReader};
use tokio::net::{TcpListener, TcpStream};
use tokio::process::Command;

use crate::python_client::python_with_modules;
use crate::security::{curl, has_program};
use crate::support::{CommandOutput, eventually};
use crate::tls_cluster::{TestSeaport, assert_denied, run};

const PASSWORD: &str = "gulls over the quay";
const NEW_PASSWORD: &str = "cranes in the fog";
const ADMINISTRATOR: &str = "person-ana";
const DISPUTED_CONTAINER: &str = "TGHU1234567";

/// A script that prints every row of a Parquet export, whose compressed files cannot be searched directly.
const PRINT_PARQUET_SCRIPT: &str = "import duckdb, glob, sys
for file in glob.glob(sys.argv[1] + '/*/*.parquet'): print(duckdb.read_parquet(file).fetchall())";

/// An independent TOTP implementation. Its arguments are the key and an offset in time steps.
const TOTP_SCRIPT: &str = "import base64, hmac, sys, time
step = int(time.time()) // 30 + int(sys.argv[2])
mac = hmac.digest(base64.b32decode(sys.argv[1]), step.to_bytes(8, 'big'), 'sha1')
print('%06d' % (int.from_bytes(mac[mac[19] & 15:][:4], 'big') % 2**31 % 10**6), end='')";

pub(crate) async fn totp_code(key: &str, offset: &str) -> String {
    let output = Command::new("python3")
        .args(["-c", TOTP_SCRIPT, key, offset])
        .output()
        .await;
    String::from_utf8(output.unwrap().stdout).unwrap()
}

fn extract_between(text: &str, start: &str, end: char) -> Vec<String> {
    text.split(start)
        .skip(1)
        .map(|rest| rest.split(end).next().unwrap().to_owned())
        .collect()
}

struct Credentials {
    key: String,
    recovery_codes: Vec<String>,
}

struct Office {
    port: TestSeaport,
    /// The index of the node whose console is used.
    console_node: usize,
    secrets: Vec<String>,
}

impl Office {
    async fn start(configuration: &str) -> Self {
        let office = Self {
            port: TestSeaport::launch_with_config(configuration).await,
            console_node: 0,
            secrets: vec![PASSWORD.to_owned(), NEW_PASSWORD.to_owned()],
        };
        office.port.grant("person/ana", "auditor", &[]).await;
        office.port.grant("system/tos-1", "system", &[]).await;
        // Nothing is scanned, so no lane is needed.
        let policy = Policy {
            selection: Some(SelectionPolicy::with_budget(0)),
            ..Policy::initial()
        };
        let file = office.port.path("selective.toml");
        std::fs::write(&file, policy_to_toml(&policy).unwrap()).unwrap();
        office
            .port
            .run_as(ADMINISTRATOR, &["policy", "activate", &file])
            .await
            .ok_json();
        office
    }

    /// The identity of the console's node, which is also the only member after a restore. Whoever holds a member's
    /// private key is called root, and can confirm an account when no officer can.
    fn root(&self) -> String {
        format!("node-{}", self.console_node + 1)
    }

    async fn kill_leader(&mut self) {
        let leader = self.run_as(ADMINISTRATOR, "cluster status").await.json()["leader"]
            .as_u64()
            .unwrap() as usize;
        self.port.nodes[leader - 1].kill().await.unwrap();
        self.console_node = leader % 3;
        self.retry_as(ADMINISTRATOR, "user ls").await;
    }

    async fn run_as(&self, identity: &str, line: &str) -> CommandOutput {
        self.port.run_as(identity, &Vec::from_iter(line.split(' '))).await
    }

    async fn retry_as(&self, identity: &str, line: &str) -> Value {
        eventually(line, async || {
            let output = self.run_as(identity, line).await;
            if output.code == Some(0) {
                Ok(output.json())
            } else {
                Err(output.stderr)
            }
        })
        .await
    }

    async fn fetch_page(&self, path: &str, fields: &[(&str, &str)]) -> String {
        let mut args = vec![format!("https://{}{path}", self.port.addresses[self.console_node])];
        for (name, value) in fields {
            args.extend(["--data-urlencode".to_owned(), format!("{name}={value}")]);
        }
        curl(&self.port, &Vec::from_iter(args.iter().map(String::as_str))).await
    }

    /// Submits a login form and saves the session for the CLI. Returns the response page, as `Err` if the login failed.
    async fn submit_login_form(&self, name: &str, path: &str, fields: &[(&str, &str)]) -> Result<String, String> {
        let page = self.fetch_page(path, &[fields, &[("name", name)]].concat()).await;
        let Some(secret) = extract_between(&page, "portcullis-session=", ';').pop() else {
            return Err(page);
        };
        let authorities = std::fs::read_to_string(self.port.path("authorities.pem")).unwrap();
        let mut file = tempfile::NamedTempFile::new_in(self.port.path("")).unwrap();
        std::io::Write::write_all(&mut file, format_session_file(&secret, &authorities).as_bytes()).unwrap();
        file.persist(self.port.path(&format!("{name}.pem"))).unwrap();
        self.retry_as(name, "access sessions").await;
        Ok(page)
    }

    async fn log_in(&self, name: &str, password: &str, code: &str) -> Result<String, String> {
        self.submit_login_form(name, "/login/password", &[("password", password), ("code", code)])
            .await
    }

    async fn invite(&mut self, inviter: &str, line: &str) -> String {
        let invited = self.run_as(inviter, line).await.ok_json();
        let (_, secret) = invited["url"]
            .as_str()
            .unwrap()
            .split_once("/enrol?invitation=")
            .unwrap();
        self.secrets.push(secret.to_owned());
        secret.to_owned()
    }

    /// Runs `user add NAME` or `user reset NAME`, and follows its link.
    async fn enrol(&mut self, inviter: &str, line: &str) -> Credentials {
        let invitation = self.invite(inviter, line).await;
        let page = self.fetch_page(&format!("/enrol?invitation={invitation}"), &[]).await;
        let key = extract_between(&page, "name=\"key\" value=\"", '"').pop().expect(&page);
        let code = totp_code(&key, "0").await;
        let fields = [
            ("invitation", invitation.as_str()),
            ("new-password", PASSWORD),
            ("repeated", PASSWORD),
            ("key", key.as_str()),
            ("new-code", code.as_str()),
        ];
        let page = self
            .submit_login_form(line.split(' ').nth(2).unwrap(), "/enrol", &fields)
            .await
            .unwrap();
        let recovery_codes = extract_between(&page, "<li><code>", '<');
        assert_eq!(recovery_codes.len(), 10, "{page}");
        self.secrets.push(key.clone());
        self.secrets.push(recovery_codes[0].clone());
        Credentials { key, recovery_codes }
    }

    /// Places a hold and asks both officers to lift it. Returns whether the cluster accepted them as two different
    /// people.
    async fn can_lift_hold(&self, first: &str, second: &str, container: &str) -> bool {
        self.run_as(first, &format!("hold place {container} --reason tip"))
            .await
            .ok_json();
        let lift = format!("hold lift {container} --reason checked");
        self.run_as(first, &lift).await.ok_json();
        let approval = self.run_as(second, &lift).await;
        let lifted = approval.code == Some(0);
        assert!(lifted || approval.stderr.contains("OWN_RULING"), "{approval:?}");
        lifted
    }

    async fn assert_cannot_confirm(&self, confirmer: &str, name: &str) {
        let output = self
            .run_as(confirmer, &format!("user confirm {name} --reason seen"))
            .await;
        assert!(output.stderr.contains("NOT_CONFIRMABLE"), "{output:?}");
    }

    /// Creates a disputed case: after an examination finds undeclared goods, `eva` rules to release and `kim` to seize.
    async fn create_dispute(&self, container: &str) {
        self.retry_as(
            "system-tos-1",
            &format!("announce --equipment {container} --goods tiles"),
        )
        .await;
        self.retry_as("eva", &format!("inspection refer {container} --reason tip"))
            .await;
        let examine = format!("inspection examine {container} --method full --found undeclared --goods cigars");
        self.retry_as("eva", &examine).await;
        for (officer, ruling) in [("eva", "release"), ("kim", "seize")] {
            let line = format!("inspection adjudicate {container} {ruling} --reason examined");
            assert_eq!(self.run_as(officer, &line).await.ok_json()["awaits_officer"], true);
        }
    }

    async fn resolve_dispute(&self, container: &str) {
        let seize = format!("inspection adjudicate {container} seize --reason agreed");
        let repeated = self.run_as("kim", &seize).await;
        assert!(repeated.stderr.contains("OWN_RULING"), "{repeated:?}");
        assert_eq!(self.run_as("eva", &seize).await.ok_json()["awaits_officer"], false);
    }

    /// Asserts that the accounts that the administrator controls count as one person. They cannot give each other a
    /// second approval, or confirm that another account belongs to a separate person.
    async fn assert_admin_accounts_count_as_one(&self, container: &str) {
        let link = self
            .run_as(ADMINISTRATOR, "access link person/ghost --reason test")
            .await
            .ok_json();
        self.submit_login_form("ghost", "/login", &[("link", link["link"].as_str().unwrap())])
            .await
            .unwrap();
        for confirmer in ["ghost", "it2", "spare", "x"] {
            self.assert_cannot_confirm(confirmer, "x").await;
        }
        assert!(!self.can_lift_hold("x", "spare", container).await);
    }

    async fn stop(&mut self) {
        for mut node in std::mem::take(&mut self.port.nodes) {
            if let Some(id) = node.id() {
                kill_process(Pid::from_raw(id as i32).unwrap(), Signal::TERM).unwrap();
            }
            node.wait().await.unwrap();
        }
    }
}

/// Stores the bodies of the OTLP/HTTP requests on one connection.
async fn collect_otlp_requests(stream: TcpStream, received: Arc<Mutex<Vec<u8>>>) -> std::io::Result<()> {
    let (mut stream, mut line, mut length) = (BufReader::new(stream), String::new(), 0_usize);
    while stream.read_line(&mut line).await? > 0 {
        if let Some(value) = line.to_ascii_lowercase().strip_prefix("content-length:") {
            length = value.trim().parse().unwrap();
        } else if line == "\r\n" {
            let mut body = vec![0_u8; length];
            stream.read_exact(&mut body).await?;
            received.lock().unwrap().extend(body);
            stream
                .write_all(b"HTTP/1.1 200 OK\r\ncontent-length: 0\r\n\r\n")
                .await?;
        }
        line.clear();
    }
    Ok(())
}

pub(crate) fn files_under(path: &Path) -> Vec<PathBuf> {
    match std::fs::read_dir(path) {
        Ok(entries) => entries.flat_map(|entry| files_under(&entry.unwrap().path())).collect(),
        Err(_) => Vec::from_iter(path.is_file().then(|| path.to_owned())),
    }
}

/// Returns the file as hex, so that binary content can be searched as text. Omits preallocated space at the end.
fn read_as_hex(file: &Path) -> String {
    let bytes = std::fs::read(file).unwrap();
    let used = bytes
        .chunks(4096)
        .rposition(|chunk| chunk != [0_u8; 4096])
        .map_or(0, |last| (last + 1) * 4096);
    hex::encode(&bytes[..used.min(bytes.len())])
}

/// Asserts that credentials appear only in the personal data store. Searches a node's data directory, output and
/// telemetry, an audit pack and the exports.
fn assert_no_secrets(office: &Office) {
    let node = office.console_node + 1;
    let store = PathBuf::from(office.port.path(&format!("data-{node}"))).join(portcullis_personal::DIRECTORY);
    let mut needles = Vec::from_iter(office.secrets.iter().map(hex::encode));
    for file in files_under(&store) {
        let text = String::from_utf8_lossy(&std::fs::read(file).unwrap()).into_owned();
        assert!(!text.contains(PASSWORD));
        for list in [
            extract_between(&text, "\"hash\":[", ']'),
            extract_between(&text, "\"totp_key\":[", ']'),
        ]
        .concat()
        {
            if let Ok(bytes) = serde_json::from_str::<Vec<u8>>(&format!("[{list}]")) {
                needles.extend([
                    hex::encode(&list),
                    hex::encode(&bytes),
                    hex::encode(hex::encode(&bytes)),
                ]);
            }
        }
    }
    assert!(needles.len() > office.secrets.len(), "the store has no credentials");
    needles.sort_unstable();
    needles.dedup();
    for location in [
        format!("data-{node}").as_str(),
        format!("log-{node}").as_str(),
        "pack",
        "lake",
        "lake-rows",
        "events",
        "telemetry",
    ] {
        let files = files_under(Path::new(&office.port.path(location)));
        assert!(!files.is_empty(), "{location}");
        for file in files.iter().filter(|file| !file.starts_with(&store)) {
            let content = read_as_hex(file);
            assert!(
                !needles.iter().any(|needle| content.contains(needle.as_str())),
                "{} has a secret",
                file.display()
            );
        }
    }
}

/// Asserts that the administrator cannot pose as two officers by using new accounts, a second administrator account or
/// a promoted spare account.
async fn assert_takeovers_fail(office: &mut Office) -> [(&'static str, Credentials); 3] {
    let second_admin = office
        .enrol(ADMINISTRATOR, "user add it2 --role administrator --role officer")
        .await;
    let puppet_officer = office.enrol("it2", "user add x --role officer").await;
    let spare = office.enrol(ADMINISTRATOR, "user add spare --role viewer").await;
    office.run_as("eva", "user confirm spare --reason seen").await.ok_json();
    office.port.grant("person/spare", "officer", &[]).await;
    office.retry_as("spare", "user ls").await;
    office.port.grant("person/ghost", "officer", &[]).await;
    office.assert_admin_accounts_count_as_one("CSQU3054383").await;
    let page = office.fetch_page("/targeting", &[]).await;
    assert!(
        page.contains("count as one person") && !page.contains(">Approve<"),
        "{page}"
    );
    assert_denied(
        &office.run_as(ADMINISTRATOR, "user confirm x --reason seen").await,
        "NOT_PERMITTED",
    );
    [("it2", second_admin), ("x", puppet_officer), ("spare", spare)]
}

/// Failed logins must not lock the officer out, even if they come from the officer's own IP address.
async fn assert_failed_logins_do_not_lock_out(office: &Office, eva: &Credentials) {
    eventually("the stranger is delayed", async || {
        let page = office.log_in("eva", "not her password", "000000").await.unwrap_err();
        page.contains("many failed logins").then_some(()).ok_or(page)
    })
    .await;
    office.log_in("eva", PASSWORD, &eva.recovery_codes[3]).await.unwrap();
}

async fn assert_used_codes_invalid_after_failover(office: &mut Office, eva: &Credentials, kim: &Credentials) {
    let code = totp_code(&eva.key, "1").await;
    office.log_in("eva", PASSWORD, &code).await.unwrap();
    office.log_in("eva", PASSWORD, &eva.recovery_codes[0]).await.unwrap();
    office.kill_leader().await;

    let mut errors = Vec::new();
    for (name, password, code) in [
        ("eva", PASSWORD, &code),
        ("eva", PASSWORD, &eva.recovery_codes[0]),
        ("eva", "not her password", &code),
        ("nobody", PASSWORD, &code),
    ] {
        let page = office.log_in(name, password, code).await.unwrap_err();
        errors.push(extract_between(&page, "role=\"alert\">", '<').concat());
    }
    assert!(
        errors[0].contains("is wrong") && errors.iter().all(|error| *error == errors[0]),
        "{errors:?}"
    );

    let code = totp_code(&kim.key, "1").await;
    let fields = [
        ("recovery", kim.recovery_codes[0].as_str()),
        ("code", code.as_str()),
        ("new-password", NEW_PASSWORD),
        ("repeated", NEW_PASSWORD),
    ];
    office
        .submit_login_form("kim", "/me/password", &fields[1..])
        .await
        .unwrap_err();
    let page = office
        .submit_login_form("kim", "/login/forgotten-password", &fields)
        .await
        .unwrap();
    let codes = extract_between(&page, "<li><code>", '<');
    office.log_in("kim", PASSWORD, &codes[0]).await.unwrap_err();
    office.log_in("kim", NEW_PASSWORD, &codes[0]).await.unwrap();
    assert!(office.can_lift_hold("eva", "kim", "MSKU1234565").await);
    office.assert_admin_accounts_count_as_one("TSTU2044032").await;
}

async fn restore_and_confirm_with_two_officers(office: &mut Office, eva: &Credentials, invitation: &str) {
    let node = office.console_node + 1;
    let [data, config, backup] =
        [format!("data-{node}"), format!("node-{node}.toml"), "backup".to_owned()].map(|name| office.port.path(&name));
    run(&["cluster", "backup", "--data-dir", &data, "--to", &backup])
        .await
        .ok_json();
    std::fs::remove_dir_all(&data).unwrap();
    run(&[
        "cluster",
        "restore",
        "--rehearsal",
        "--config",
        &config,
        "--from",
        &backup,
    ])
    .await
    .ok_json();
    office.port.nodes = vec![office.port.spawn_node(node, true)];
    let listed = eventually("the freeze lists the accounts", async || {
        let output = office.run_as(ADMINISTRATOR, "recovery show").await;
        if output.stdout.contains("account person/eva") {
            Ok(output.json())
        } else {
            Err(format!("{output:?}"))
        }
    })
    .await;
    assert_denied(&office.run_as("eva", "user ls").await, "SESSION_ENDED");
    let page = office.fetch_page(&format!("/enrol?invitation={invitation}"), &[]).await;
    assert!(page.contains("has expired"), "{page}");
    office.log_in("eva", PASSWORD, &eva.recovery_codes[1]).await.unwrap();

    // Eva, who is also an administrator, resets Kim's credentials and so could control both accounts. Neither officer
    // may then confirm Kim's account, which leaves only root.
    office.enrol("eva", "user reset kim").await;
    office.assert_cannot_confirm("eva", "kim").await;
    office.assert_cannot_confirm("kim", "kim").await;
    let entries = Vec::from_iter((1..=listed["entries"].as_array().unwrap().len()).map(|number| number.to_string()));
    let confirm = format!("recovery confirm --reason checked --accept {}", entries.join(","));
    office.run_as("eva", &confirm).await.ok_json();
    assert!(office.run_as("kim", &confirm).await.stderr.contains("OWN_RULING"));
    office
        .run_as(&office.root(), "user confirm kim --reason seen")
        .await
        .ok_json();
    assert_denied(
        &office
            .run_as(&office.root(), "alarm ack recovery:frozen --reason seen")
            .await,
        "NOT_PERMITTED",
    );
    assert_eq!(office.run_as("kim", &confirm).await.ok_json()["frozen"], false);
    office
        .run_as(&office.root(), "alarm ack account:kim --reason seen")
        .await
        .ok_json();
    office.create_dispute("TEST0000001").await;
    office.resolve_dispute("TEST0000001").await;
}

async fn assert_takeovers_fail_after_restore(
    office: &mut Office,
    eva: &Credentials,
    admin_controlled_accounts: &[(&str, Credentials)],
) {
    for (name, person) in admin_controlled_accounts {
        office.log_in(name, PASSWORD, &person.recovery_codes[0]).await.unwrap();
    }
    office.assert_admin_accounts_count_as_one("TEST0000002").await;

    assert_denied(&office.run_as(&office.root(), "user reset kim").await, "NOT_PERMITTED");
    office.enrol(&office.root(), "user reset it2").await;
    for name in ["eva", "kim"] {
        office
            .run_as("it2", &format!("user remove {name} --reason left"))
            .await
            .ok_json();
    }
    office
        .log_in("eva", PASSWORD, &eva.recovery_codes[2])
        .await
        .unwrap_err();
    office.enrol("it2", "user add eva --role officer").await;
    office.enrol("it2", "user add y --role officer").await;
    assert!(!office.can_lift_hold("eva", "y", "MSKU1234565").await);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: accounts"]
async fn four_eyes_approval_and_secrecy_survive_failover_and_restore() {
    if !has_program("curl").await || !has_program("python3").await {
        return;
    }
    let Some(python) = python_with_modules("duckdb").await else {
        return;
    };
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let telemetry = format!(
        "[telemetry]\ncollector = \"http://{}\"\nprotocol = \"http/protobuf\"\nreleases_percent = 100\n",
        listener.local_addr().unwrap()
    );
    let received = Arc::new(Mutex::new(Vec::<u8>::new()));
    let sink = Arc::clone(&received);
    tokio::spawn(async move {
        while let Ok((stream, _)) = listener.accept().await {
            tokio::spawn(collect_otlp_requests(stream, Arc::clone(&sink)));
        }
    });
    let office = &mut Office::start(&telemetry).await;
    let eva = office
        .enrol(ADMINISTRATOR, "user add eva --role officer --role administrator")
        .await;
    let kim = office.enrol(ADMINISTRATOR, "user add kim --role officer").await;
    let admin_controlled_accounts = Box::pin(assert_takeovers_fail(office)).await;
    office.create_dispute(DISPUTED_CONTAINER).await;
    Box::pin(assert_used_codes_invalid_after_failover(office, &eva, &kim)).await;
    office.resolve_dispute(DISPUTED_CONTAINER).await;
    Box::pin(assert_failed_logins_do_not_lock_out(office, &eva)).await;
    let invitation = office.invite(ADMINISTRATOR, "user add late --role officer").await;

    let (pack, lake) = (office.port.path("pack"), office.port.path("lake"));
    office
        .port
        .run_as(ADMINISTRATOR, &["audit", "export", "--to", &pack])
        .await
        .ok_json();
    run(&["audit", "verify", &pack]).await.ok_json();
    office
        .port
        .run_as(ADMINISTRATOR, &["export", "--to", &lake])
        .await
        .ok_json();
    let rows = Command::new(python)
        .args(["-c", PRINT_PARQUET_SCRIPT, &lake])
        .output()
        .await
        .unwrap();
    assert!(
        rows.status.success() && String::from_utf8_lossy(&rows.stdout).contains(DISPUTED_CONTAINER),
        "{rows:?}"
    );
    std::fs::write(office.port.path("lake-rows"), rows.stdout).unwrap();
    let events = office.run_as(ADMINISTRATOR, "events tail --no-follow").await.stdout;
    assert!(events.contains("credentials_replaced"), "{events}");
    std::fs::write(office.port.path("events"), events).unwrap();
    eventually("the ruling's span arrives", async || {
        let arrived = String::from_utf8_lossy(received.lock().unwrap().as_slice()).contains("portcullis.ruling");
        arrived.then_some(()).ok_or_else(String::new)
    })
    .await;
    office.stop().await;
    std::fs::write(office.port.path("telemetry"), received.lock().unwrap().as_slice()).unwrap();
    assert_no_secrets(office);

    Box::pin(restore_and_confirm_with_two_officers(office, &eva, &invitation)).await;
    Box::pin(assert_takeovers_fail_after_restore(
        office,
        &eva,
        &admin_controlled_accounts,
    ))
    .await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: accounts"]
async fn resetting_or_replacing_an_officer_gives_no_second_approval_after_a_failover() {
    if !has_program("curl").await || !has_program("python3").await {
        return;
    }
    let office = &mut Office::start("").await;
    office
        .enrol(ADMINISTRATOR, "user add eva --role officer --role administrator")
        .await;
    office.enrol(ADMINISTRATOR, "user add kim --role officer").await;
    office.enrol("eva", "user reset kim").await;
    office.kill_leader().await;

    office.assert_cannot_confirm("eva", "kim").await;
    assert!(!office.can_lift_hold("eva", "kim", "CSQU3054383").await);
    office
        .run_as(&office.root(), "user confirm kim --reason seen")
        .await
        .ok_json();
    assert!(office.can_lift_hold("eva", "kim", "MSKU1234565").await);

    for name in ["eva", "kim"] {
        office
            .run_as(ADMINISTRATOR, &format!("user remove {name} --reason left"))
            .await
            .ok_json();
    }
    office.enrol(ADMINISTRATOR, "user add eva --role officer").await;
    office.enrol(ADMINISTRATOR, "user add y --role officer").await;
    assert!(!office.can_lift_hold("eva", "y", "TSTU2044032").await);
}
