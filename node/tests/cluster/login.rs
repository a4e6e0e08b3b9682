//! Authentication without client certificates: login links, an identity provider, sessions and the access log.

use std::ffi::OsString;
use std::path::{Path, PathBuf};
use std::process::{Output, Stdio};

use serde_json::Value;
use tokio::io::{AsyncBufReadExt as _, AsyncWriteExt as _, BufReader};
use tokio::process::{Child, Command};

use crate::certified::{Port, RUN, refused, run};
use crate::python_client::interpreter;
use crate::support::{eventually, free_port, program};

const SHOWS: &str = "events tail --from 0 --follow --timeout 3s";

/// Logs in with `link`, saves the session to `{file}.pem`, and returns the command's output.
async fn log_in(port: &Port, link: &str, file: &str) -> Output {
    let to = port.path(&format!("{file}.pem"));
    let mut logging_in = program()
        .args([
            "login",
            "--with-link",
            "--authority",
            &port.path("person-ana.pem"),
            "--to",
            &to,
        ])
        .args(["--endpoint", &port.addresses.join(","), "-o", "json"])
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .stderr(Stdio::piped())
        .spawn()
        .unwrap();
    let mut stdin = logging_in.stdin.take().unwrap();
    stdin.write_all(format!("{link}\n").as_bytes()).await.unwrap();
    drop(stdin);
    tokio::time::timeout(RUN, logging_in.wait_with_output())
        .await
        .unwrap()
        .unwrap()
}

async fn link_for(port: &Port, by: &str, name: &str) -> Value {
    let words = ["access", "link", name, "--reason", "first day"];
    port.by(by, &words).await.good()["link"].clone()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: access"]
async fn a_person_logs_in_once_with_a_link_and_is_out_everywhere_within_a_second_of_a_revocation() {
    let port = Port::found().await;
    port.grant("person/ben", "officer", &[]).await;
    port.grant("person/ana", "system", &[]).await;
    let link = link_for(&port, "person-ana", "person/ben").await;
    let link = link.as_str().unwrap();
    let said = log_in(&port, link, "ben").await;
    assert!(
        said.status.success() && String::from_utf8_lossy(&said.stdout).contains("person/ben"),
        "{said:?}"
    );
    let again = log_in(&port, link, "eve").await;
    assert!(
        String::from_utf8_lossy(&again.stderr).contains("UNKNOWN_LINK"),
        "{again:?}"
    );

    // A session authenticates like a certificate, and the access log records its owner.
    let announce = ["announce", "--equipment", "MSKU1234565", "--goods", "steel"];
    let announced = port.by("person-ana", &announce).await.good();
    let inspection = announced["announced"][0]["inspection"].to_string();
    port.by("ben", &["inspection", "show", &inspection]).await.good();
    refused(&port.by("ben", &announce).await, "NOT_PERMITTED");
    let sessions = port.by("ben", &["access", "sessions"]).await.good();
    assert_eq!(sessions["sessions"][0]["own"], true, "{sessions}");
    let looks = port
        .by("person-ana", &["access", "looks", "--inspection", &inspection])
        .await
        .good();
    assert_eq!(looks["looks"][0]["name"], "person/ben", "{looks}");
    assert_eq!(looks["looks"][0]["detail"], "MSKU1234565", "{looks}");
    refused(&port.by("ben", &["access", "looks"]).await, "NOT_PERMITTED");

    let mut following = program()
        .args(SHOWS.split(' '))
        .args(["--identity", &port.path("ben.pem"), "--endpoint", &port.addresses[0]])
        .stdout(Stdio::piped())
        .stderr(Stdio::piped())
        .spawn()
        .unwrap();
    let mut events = BufReader::new(following.stdout.take().unwrap());
    assert!(events.read_line(&mut String::new()).await.unwrap() > 0);
    let mut remarks = BufReader::new(following.stderr.take().unwrap());

    let revoke = ["access", "revoke", "person/ben", "--reason", "has left"];
    port.by("person-ana", &revoke).await.good();
    for address in &port.addresses {
        let identity = port.path("ben.pem");
        let asked = ["lane", "ls", "--identity", &identity, "--endpoint", address];
        eventually(&format!("{address} rejects the revoked session"), async || {
            let ended = run(&asked).await;
            (ended.code == Some(4)).then_some(()).ok_or(ended.stderr)
        })
        .await;
        refused(&run(&asked).await, "SESSION_ENDED");
    }
    let mut remark = String::new();
    let cut = remarks.read_line(&mut remark);
    tokio::time::timeout(RUN, cut).await.expect("the stream is closed").unwrap();
    assert!(remark.contains("session has ended"), "{remark}");
    following.kill().await.unwrap();
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: access"]
async fn whoever_has_a_nodes_machine_lets_its_administrator_in_and_a_node_that_is_cut_off_shows_people_its_status_alone()
 {
    let mut port = Port::found_with_short_timeouts().await;
    let for_ben = ["access", "link", "person/ben", "--reason", "night"];
    refused(&port.by("node-1", &for_ben).await, "NOT_PERMITTED");
    let link = link_for(&port, "node-1", "person/ana").await;
    let said = log_in(&port, link.as_str().unwrap(), "ana").await;
    assert!(said.status.success(), "{said:?}");
    port.by("ana", &["access", "ls"]).await.good();
    // Logging out deletes the session file.
    let left = port.by("ana", &["logout"]).await;
    assert!(
        left.code == Some(0) && !Path::new(&port.path("ana.pem")).exists(),
        "{left:?}"
    );

    for node in &mut port.nodes[1..] {
        node.kill().await.unwrap();
    }
    let identity = port.path("person-ana.pem");
    let ask = async |words: &[&str]| {
        run(&[
            words,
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
        let refused = ask(&["inspection", "ls"]).await;
        if refused.stderr.contains("cut off") {
            Ok(())
        } else {
            Err(format!("{refused:?}"))
        }
    })
    .await;
    let status = ask(&["cluster", "status"]).await;
    assert!(
        status.code == Some(10) && status.json()["nodes"].is_array(),
        "{status:?}"
    );
}

/// A local identity provider, with a scripted browser user.
struct Provider {
    python: OsString,
    issuer: String,
    _serving: Child,
}

impl Provider {
    async fn start(python: &OsString, redirects: &[String]) -> Self {
        let port = free_port().unwrap().port().to_string();
        let mut serving = script(python, "serve")
            .arg(&port)
            .args(redirects)
            .stdout(Stdio::piped())
            .spawn()
            .unwrap();
        let mut lines = BufReader::new(serving.stdout.take().unwrap()).lines();
        let ready = tokio::time::timeout(RUN, lines.next_line())
            .await
            .expect("the provider starts")
            .unwrap();
        assert_eq!(ready.as_deref(), Some("ready"));
        Self {
            python: python.clone(),
            issuer: format!("http://127.0.0.1:{port}"),
            _serving: serving,
        }
    }

    /// Runs a scripted browser action and returns the last page that the user sees.
    async fn person(&self, what: &str, with: &[&str]) -> String {
        let seen = script(&self.python, what).args(with).arg(&self.issuer).output();
        let seen = tokio::time::timeout(RUN, seen).await.unwrap().unwrap();
        assert!(seen.status.success(), "{}", String::from_utf8_lossy(&seen.stderr));
        String::from_utf8(seen.stdout).unwrap()
    }
}

fn script(python: &OsString, what: &str) -> Command {
    let path = PathBuf::from(env!("CARGO_MANIFEST_DIR")).join("tests/support/provider.py");
    let mut script = Command::new(python);
    script.arg(path).arg(what).stderr(Stdio::piped()).kill_on_drop(true);
    script
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: access"]
async fn people_log_in_through_the_ports_identity_provider_in_a_browser_and_on_the_command_line() {
    let Some(python) = interpreter("oauth2_provider, jwcrypto").await else {
        return;
    };
    // The provider needs the nodes' redirect URIs, and the nodes need the provider's URL.
    let mut port = Port::prepare_with_short_timeouts().await;
    let back = |address: &String| format!("http://{address}/login/done");
    let provider = Provider::start(&python, &port.addresses.iter().map(back).collect::<Vec<_>>()).await;
    let login = |client: &str| {
        let issuer = &provider.issuer;
        format!(
            "[login]\nissuer = {issuer:?}\nclient = {client:?}\ndevice_endpoint = \"{issuer}/device-authorization/\"\n"
        )
    };
    port.more = login("browsers");
    port.start(true);
    port.init(&["--identity", &port.path("person-ana.pem")]).await;
    port.administered().await;
    let node = format!("http://{}", port.addresses[1]);
    // The account is called ana, like the administrator's certificate.
    let seen = provider.person("browse", &[&node]).await;
    assert!(
        seen.contains("bound to no person") && !seen.contains("Log out"),
        "{seen}"
    );
    assert!(seen.contains("access bind") && seen.contains("--subject="), "{seen}");
    port.by(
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
    .good();
    let seen = provider.person("browse", &[&node]).await;
    assert!(seen.contains(">ana</a>") && seen.contains("Log out"), "{seen}");

    // The CLI uses a separate OAuth client.
    port.more = login("commands");
    for mut node in std::mem::take(&mut port.nodes) {
        node.kill().await.unwrap();
    }
    port.start(true);
    port.administered().await;
    let file = port.path("session.pem");
    let mut logging_in = program()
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
    let mut told = String::new();
    let mut remarks = BufReader::new(logging_in.stderr.take().unwrap());
    remarks.read_line(&mut told).await.unwrap();
    let words: Vec<&str> = told.split_whitespace().collect();
    let ["Open", url, .., code] = words[..] else {
        panic!("{told}")
    };
    provider.person("approve", &[url, code]).await;
    let ended = tokio::time::timeout(RUN, logging_in.wait_with_output())
        .await
        .unwrap()
        .unwrap();
    assert!(ended.status.success(), "{ended:?}");
    port.by("session", &["access", "ls"]).await.good();
}
