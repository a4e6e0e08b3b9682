//! Authentication without client certificates: login links, an identity provider, sessions and the access log.

use std::ffi::OsString;
use std::path::{Path, PathBuf};
use std::process::{Output, Stdio};

use serde_json::Value;
use tokio::io::{AsyncBufReadExt as _, AsyncWriteExt as _, BufReader};
use tokio::process::{Child, Command};

use crate::python_client::python_with_modules;
use crate::support::{eventually, free_port, portcullis_process};
use crate::tls_cluster::{COMMAND_TIMEOUT, TestSeaport, assert_denied, run};

const TAIL_COMMAND: &str = "events tail --from 0 --follow --timeout 3s";

/// Logs in with `link`, saves the session to `{file}.pem`, and returns the command's output.
async fn log_in(port: &TestSeaport, link: &str, file: &str) -> Output {
    let session_path = port.path(&format!("{file}.pem"));
    let mut login = portcullis_process()
        .args([
            "login",
            "--with-link",
            "--authority",
            &port.path("person-ana.pem"),
            "--to",
            &session_path,
        ])
        .args(["--endpoint", &port.addresses.join(","), "-o", "json"])
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .stderr(Stdio::piped())
        .spawn()
        .unwrap();
    let mut stdin = login.stdin.take().unwrap();
    stdin.write_all(format!("{link}\n").as_bytes()).await.unwrap();
    drop(stdin);
    tokio::time::timeout(COMMAND_TIMEOUT, login.wait_with_output())
        .await
        .unwrap()
        .unwrap()
}

async fn link_for(port: &TestSeaport, issuer: &str, name: &str) -> Value {
    let args = ["access", "link", name, "--reason", "first day"];
    port.run_as(issuer, &args).await.ok_json()["link"].clone()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: access"]
async fn login_link_is_single_use_and_revocation_ends_the_session_on_all_nodes() {
    let port = TestSeaport::launch().await;
    port.grant("person/ben", "officer", &[]).await;
    port.grant("person/ana", "system", &[]).await;
    let link = link_for(&port, "person-ana", "person/ben").await;
    let link = link.as_str().unwrap();
    let output = log_in(&port, link, "ben").await;
    assert!(
        output.status.success() && String::from_utf8_lossy(&output.stdout).contains("person/ben"),
        "{output:?}"
    );
    let reused_link = log_in(&port, link, "eve").await;
    assert!(
        String::from_utf8_lossy(&reused_link.stderr).contains("UNKNOWN_LINK"),
        "{reused_link:?}"
    );

    // A session authenticates like a certificate, and the access log records its owner.
    let announce = ["announce", "--equipment", "MSKU1234565", "--goods", "steel"];
    let announced = port.run_as("person-ana", &announce).await.ok_json();
    let inspection = announced["announced"][0]["inspection"].to_string();
    port.run_as("ben", &["inspection", "show", &inspection]).await.ok_json();
    assert_denied(&port.run_as("ben", &announce).await, "NOT_PERMITTED");
    let sessions = port.run_as("ben", &["access", "sessions"]).await.ok_json();
    assert_eq!(sessions["sessions"][0]["own"], true, "{sessions}");
    let access_log = port.access_log("person-ana", &["--inspection", &inspection]).await;
    assert_eq!(access_log["looks"][0]["name"], "person/ben", "{access_log}");
    assert_eq!(access_log["looks"][0]["detail"], "MSKU1234565", "{access_log}");
    assert_denied(&port.run_as("ben", &["access", "looks"]).await, "NOT_PERMITTED");

    let mut tail = portcullis_process()
        .args(TAIL_COMMAND.split(' '))
        .args(["--identity", &port.path("ben.pem"), "--endpoint", &port.addresses[0]])
        .stdout(Stdio::piped())
        .stderr(Stdio::piped())
        .spawn()
        .unwrap();
    let mut events = BufReader::new(tail.stdout.take().unwrap());
    assert!(events.read_line(&mut String::new()).await.unwrap() > 0);
    let mut stderr = BufReader::new(tail.stderr.take().unwrap());

    let revoke = ["access", "revoke", "person/ben", "--reason", "has left"];
    port.run_as("person-ana", &revoke).await.ok_json();
    for address in &port.addresses {
        let identity = port.path("ben.pem");
        let args = ["lane", "ls", "--identity", &identity, "--endpoint", address];
        eventually(&format!("{address} rejects the revoked session"), async || {
            let result = run(&args).await;
            (result.code == Some(4)).then_some(()).ok_or(result.stderr)
        })
        .await;
        assert_denied(&run(&args).await, "SESSION_ENDED");
    }
    let mut error_line = String::new();
    let read = stderr.read_line(&mut error_line);
    tokio::time::timeout(COMMAND_TIMEOUT, read)
        .await
        .expect("the stream is closed")
        .unwrap();
    assert!(error_line.contains("session has ended"), "{error_line}");
    tail.kill().await.unwrap();
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: access"]
async fn node_identity_issues_only_admin_links_and_isolated_node_serves_only_status() {
    let mut port = TestSeaport::launch().await;
    let for_ben = ["access", "link", "person/ben", "--reason", "night"];
    assert_denied(&port.run_as("node-1", &for_ben).await, "NOT_PERMITTED");
    let link = link_for(&port, "node-1", "person/ana").await;
    let output = log_in(&port, link.as_str().unwrap(), "ana").await;
    assert!(output.status.success(), "{output:?}");
    port.run_as("ana", &["access", "ls"]).await.ok_json();
    // Logging out deletes the session file.
    let logout = port.run_as("ana", &["logout"]).await;
    assert!(
        logout.code == Some(0) && !Path::new(&port.path("ana.pem")).exists(),
        "{logout:?}"
    );

    for node in &mut port.nodes[1..] {
        node.kill().await.unwrap();
    }
    let identity = port.path("person-ana.pem");
    let run_on_survivor = async |args: &[&str]| {
        run(&[
            args,
            &[
                "--identity",
                &identity,
                "--timeout",
                "1s",
                "--endpoint",
                &port.addresses[0],
            ],
        ]
        .concat())
        .await
    };
    eventually("the node detects the loss of quorum", async || {
        let refused = run_on_survivor(&["inspection", "ls"]).await;
        if refused.stderr.contains("cut off") {
            Ok(())
        } else {
            Err(format!("{refused:?}"))
        }
    })
    .await;
    let status = run_on_survivor(&["cluster", "status"]).await;
    assert!(
        status.code == Some(10) && status.json()["nodes"].is_array(),
        "{status:?}"
    );
}

/// A local identity provider, with a scripted browser user.
struct Provider {
    python: OsString,
    issuer: String,
    _server: Child,
}

impl Provider {
    async fn start(python: &OsString, redirects: &[String]) -> Self {
        let port = free_port().unwrap().port().to_string();
        let mut server = script(python, "serve")
            .arg(&port)
            .args(redirects)
            .stdout(Stdio::piped())
            .spawn()
            .unwrap();
        let mut lines = BufReader::new(server.stdout.take().unwrap()).lines();
        let ready = tokio::time::timeout(COMMAND_TIMEOUT, lines.next_line())
            .await
            .expect("the provider starts")
            .unwrap();
        assert_eq!(ready.as_deref(), Some("ready"));
        Self {
            python: python.clone(),
            issuer: format!("http://127.0.0.1:{port}"),
            _server: server,
        }
    }

    /// Runs a scripted browser action and returns the last page that the user sees.
    async fn simulate_user(&self, action: &str, args: &[&str]) -> String {
        let output = script(&self.python, action).args(args).arg(&self.issuer).output();
        let output = tokio::time::timeout(COMMAND_TIMEOUT, output).await.unwrap().unwrap();
        assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
        String::from_utf8(output.stdout).unwrap()
    }
}

fn script(python: &OsString, action: &str) -> Command {
    let path = PathBuf::from(env!("CARGO_MANIFEST_DIR")).join("tests/support/provider.py");
    let mut script = Command::new(python);
    script.arg(path).arg(action).stderr(Stdio::piped()).kill_on_drop(true);
    script
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: access"]
async fn identity_provider_login_works_in_browser_and_cli() {
    let Some(python) = python_with_modules("oauth2_provider, jwcrypto").await else {
        return;
    };
    // The provider needs the nodes' redirect URIs, and the nodes need the provider's URL.
    let mut port = TestSeaport::prepare().await;
    let redirect_uri = |address: &String| format!("http://{address}/login/done");
    let provider = Provider::start(&python, &port.addresses.iter().map(redirect_uri).collect::<Vec<_>>()).await;
    let login_config = |client: &str| {
        let issuer = &provider.issuer;
        format!(
            "[login]\nissuer = {issuer:?}\nclient = {client:?}\ndevice_endpoint = \"{issuer}/device-authorization/\"\n"
        )
    };
    port.extra_config = login_config("browsers");
    port.start(true);
    port.init(&["--identity", &port.path("person-ana.pem")]).await;
    port.wait_for_administrator().await;
    let node_url = format!("http://{}", port.addresses[1]);
    // The provider's account is called ana, like the administrator. The matching name must not be enough to log in: the
    // account has to be bound to the person first.
    let page = provider.simulate_user("browse", &[&node_url]).await;
    assert!(
        page.contains("bound to no person") && !page.contains("Log out"),
        "{page}"
    );
    assert!(page.contains("access bind") && page.contains("--subject="), "{page}");
    port.run_as(
        "person-ana",
        &[
            "access",
            "bind",
            "person/ana",
            "--subject",
            "1",
            "--reason",
            "it is her",
        ],
    )
    .await
    .ok_json();
    let page = provider.simulate_user("browse", &[&node_url]).await;
    assert!(page.contains(">ana</a>") && page.contains("Log out"), "{page}");

    // The CLI uses a separate OAuth client.
    port.extra_config = login_config("commands");
    for mut node in std::mem::take(&mut port.nodes) {
        node.kill().await.unwrap();
    }
    port.start(true);
    port.wait_for_administrator().await;
    let file = port.path("session.pem");
    let mut login_process = portcullis_process()
        .args([
            "login",
            "--authority",
            &port.path("person-ben.pem"),
            "--to",
            &file,
            "-o",
            "json",
        ])
        .args(["--endpoint", &port.addresses.join(",")])
        .stdout(Stdio::piped())
        .stderr(Stdio::piped())
        .spawn()
        .unwrap();
    let mut prompt = String::new();
    let mut stderr = BufReader::new(login_process.stderr.take().unwrap());
    stderr.read_line(&mut prompt).await.unwrap();
    let words: Vec<&str> = prompt.split_whitespace().collect();
    let ["Open", url, .., code] = words[..] else {
        panic!("{prompt}")
    };
    provider.simulate_user("approve", &[url, code]).await;
    let output = tokio::time::timeout(COMMAND_TIMEOUT, login_process.wait_with_output())
        .await
        .unwrap()
        .unwrap();
    assert!(output.status.success(), "{output:?}");
    port.run_as("session", &["access", "ls"]).await.ok_json();
}

#[test]
fn the_shipped_proxy_accepts_the_largest_documented_upload() {
    let site = include_str!("../../../deploy/nginx/portcullis.conf");
    let (_, setting) = site.split_once("client_max_body_size ").unwrap();
    let proxy_mib: u32 = setting.split_once("m;").unwrap().0.parse().unwrap();
    let words = Vec::from_iter(include_str!("../../../docs/reference/uploads.md").split_whitespace());
    let limits = words.windows(2).filter(|pair| pair[1].starts_with("MiB"));
    let largest_mib = limits.filter_map(|pair| pair[0].parse::<u32>().ok()).max().unwrap();
    // The form's other fields need room too.
    assert!(
        proxy_mib > largest_mib,
        "{proxy_mib} MiB for uploads of {largest_mib} MiB"
    );
}
