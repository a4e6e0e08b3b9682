//! JSON over HTTP and server-sent events, through curl, a generated Connect client and schemathesis.

use std::path::Path;
use std::process::Stdio;
use std::time::Duration;

use portcullis_test_support::Missing;
use serde_json::{Value, json};
use tokio::io::{AsyncBufReadExt as _, BufReader, Lines};
use tokio::process::{Child, ChildStdout, Command};
use tokio::time::timeout;

use crate::python_client::python_with_modules;
use crate::support::{Cluster, DEADLINE, announce_request, eventually, portal_only_lane};
use crate::tls_cluster::TestSeaport;

const MANUAL: &str = concat!(
    include_str!("../../../docs/reference/api.md"),
    include_str!("../../../docs/integrating.md")
);
const ROOT: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/..");

/// Returns the manual's curl commands, rewritten to call `address`.
fn documented_commands(address: &str) -> Vec<String> {
    let blocks = MANUAL
        .split("```sh\n")
        .skip(1)
        .filter_map(|rest| rest.split("```").next());
    let commands = blocks.flat_map(|block| block.split("\n\n"));
    let commands = commands.filter(|command| command.contains("curl ") && command.contains("127.0.0.1:7401"));
    commands
        .map(|command| command.trim().replace("127.0.0.1:7401", address))
        .collect()
}

async fn has_curl() -> bool {
    let found = Command::new("curl").args(["--json", "{}", "--version"]).output().await;
    let found = found.is_ok_and(|output| output.status.success());
    if !found {
        Missing::Program("curl").skip("needs curl 7.82 or later");
    }
    found
}

fn shell(directory: impl AsRef<Path>, line: &str) -> Command {
    let mut command = Command::new("sh");
    command.args(["-c", line]).current_dir(directory).kill_on_drop(true);
    command.stdin(Stdio::null());
    command
}

/// Runs a shell command that ends in a curl call, and returns the HTTP status and JSON body.
async fn call(directory: impl AsRef<Path>, line: &str) -> (u16, Value) {
    let line = format!("{line} -sS --max-time 60 --write-out '%{{http_code}}'");
    let output = shell(directory, &line).output().await.unwrap();
    let text = String::from_utf8_lossy(&output.stdout);
    let (body, status) = text.split_at(text.len().saturating_sub(3));
    let body = serde_json::from_str(body).unwrap_or_else(|_| panic!("{line}: {output:?}"));
    (status.parse().unwrap(), body)
}

/// Like `call`, but retries on 429 and 5xx responses, as a client would.
async fn call_with_retry(directory: impl AsRef<Path>, line: &str) -> (u16, Value) {
    eventually(line, async || match call(&directory, line).await {
        (429 | 500.., body) => Err(body.to_string()),
        response => Ok(response),
    })
    .await
}

/// A curl process that reads server-sent events.
struct EventStream(
    Lines<BufReader<ChildStdout>>,
    #[expect(dead_code, reason = "killed on drop")] Child,
);

impl EventStream {
    fn open(directory: impl AsRef<Path>, line: &str) -> Self {
        let mut command = shell(directory, &format!("exec {line} -sS"));
        let mut child = command.stdout(Stdio::piped()).spawn().unwrap();
        Self(BufReader::new(child.stdout.take().unwrap()).lines(), child)
    }

    /// Returns the ID and data of the next event named `wanted`. Decision log events have an empty name.
    async fn next_event(&mut self, wanted: &str) -> (String, Value) {
        let (mut name, mut id) = (String::new(), String::new());
        let search = async {
            loop {
                let line = self.0.next_line().await.unwrap().expect("the stream is open");
                match line.split_once(": ") {
                    Some(("event", value)) => value.clone_into(&mut name),
                    Some(("id", value)) => value.clone_into(&mut id),
                    Some(("data", value)) if name == wanted => break (id, serde_json::from_str(value).unwrap()),
                    _ => name.clear(),
                }
            }
        };
        timeout(DEADLINE, search).await.unwrap()
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: integrations"]
async fn documented_curl_commands_work() {
    if !has_curl().await {
        return;
    }
    let cluster = Cluster::start(1, vec![portal_only_lane()]).await;
    let commands = documented_commands(&cluster.nodes[&1].address.to_string());
    let [announce, query, follow, ..] = &commands[..] else {
        panic!("{commands:?}")
    };
    let (status, announced) = call_with_retry(ROOT, announce).await;
    assert_eq!(status, 200, "{announced}");
    assert_eq!(
        call_with_retry(ROOT, announce).await.1,
        announced,
        "a retry has the same response"
    );
    let (status, reused) = call_with_retry(ROOT, &announce.replace("cocoa", "shea")).await;
    assert_eq!((status, &reused["outcome"]), (409, &json!("refused")), "{reused}");
    assert_eq!(reused["details"][0]["debug"]["reason"], "REQUEST_ID_REUSED");
    let (_, wrong_type) = call_with_retry(ROOT, &announce.replace("\"T1\"", "1")).await;
    assert_eq!(wrong_type["field"], "announcement.terminal", "{wrong_type}");
    let (_, found) = call_with_retry(ROOT, query).await;
    assert_eq!(found["inspection"]["number"], announced["inspection"], "{found}");

    let mut events = EventStream::open(ROOT, follow);
    let (id, first) = events.next_event("").await;
    assert_eq!(
        (&first["kind"], &first["entry"]),
        (&json!("announced"), &announced["applied"]["entry"])
    );
    let mut resumed = EventStream::open(ROOT, &format!("{follow} -H 'Last-Event-ID: {id}'"));
    assert_eq!(resumed.next_event("").await, events.next_event("").await);

    let document = commands
        .iter()
        .find(|command| command.contains("SubmitDocument"))
        .unwrap();
    let (status, submitted) = call_with_retry(ROOT, document).await;
    assert_eq!(
        (status, &submitted["format"]),
        (200, &json!("DOCUMENT_FORMAT_WCO")),
        "{submitted}"
    );

    for line in [query, follow] {
        let (status, body) = call(ROOT, &format!("{line} -H 'Host: other.example'")).await;
        assert_eq!((status, &body["reason"]), (403, &json!("CROSS_ORIGIN")));
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: integrations"]
async fn roles_are_enforced_and_streams_end_on_revocation_but_not_on_timeout() {
    if !has_curl().await {
        return;
    }
    let port = TestSeaport::launch_with_config("[limits]\ncall_ms = 4000\n").await;
    let (directory, address) = (port.path(""), &port.addresses[1]);
    let commands = documented_commands(address);
    let query = commands.iter().find(|command| command.contains("https://")).unwrap();
    let status_and_reason = async |line: &str| {
        let (status, body) = call_with_retry(&directory, line).await;
        (status, body["reason"].as_str().unwrap_or_default().to_owned())
    };
    assert_eq!(status_and_reason(query).await, (403, "NOT_PERMITTED".to_owned()));
    port.grant("system/tos-1", "system", &[]).await;
    eventually("the node has applied the grant", async || {
        match status_and_reason(query).await {
            (200, _) => Ok(()),
            other => Err(format!("{other:?}")),
        }
    })
    .await;
    let anonymous = query.replace("--cert system-tos-1.pem", "");
    for line in [&anonymous, &anonymous.replace("https:", "http:")] {
        assert_eq!(status_and_reason(line).await, (401, "NO_CERTIFICATE".to_owned()));
    }
    for version in ["--http1.1", "--http2"] {
        let same_origin = format!("{query} {version} -H 'Origin: https://{address}'");
        assert_eq!(status_and_reason(&same_origin).await.0, 200);
        let cross_origin = format!("{query} {version} -H 'Origin: https://other.example'");
        assert_eq!(status_and_reason(&cross_origin).await, (403, "CROSS_ORIGIN".to_owned()));
    }

    let curl = format!("curl -N --cert system-tos-1.pem --cacert pki/authority.pem https://{address}");
    let mut events = EventStream::open(&directory, &format!("{curl}/events?kinds=announced"));
    // Keep-alives (`bookmark` events) are five seconds apart, so receiving two shows that the stream outlives the
    // four-second call timeout.
    events.next_event("bookmark").await;
    events.next_event("bookmark").await;
    let announcement = commands[0].replace(&format!("curl http://{address}"), &curl);
    assert_eq!(status_and_reason(&announcement).await.0, 200);
    let (_, event) = events.next_event("").await;
    assert!(event["actor"].to_string().contains("system/tos-1"), "{event}");
    if let Some(python) = python_with_modules("connectrpc, grpc_tools").await {
        let mut client = Command::new(python);
        client.arg(format!("{ROOT}/node/tests/support/connect_client.py"));
        client.args([
            format!("https://{address}"),
            port.path("system-tos-1.pem"),
            port.path("pki/authority.pem"),
        ]);
        let output = timeout(Duration::from_secs(300), client.kill_on_drop(true).output())
            .await
            .unwrap()
            .unwrap();
        assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    }
    let revoke = ["access", "revoke", "system/tos-1", "system", "--reason", "left"];
    port.run_as("person-ana", &revoke).await.ok_json();
    assert_eq!(events.next_event("error").await.1["code"], "permission_denied");
    assert_eq!(
        timeout(DEADLINE, events.0.next_line())
            .await
            .unwrap()
            .unwrap()
            .as_deref(),
        Some("")
    );
    assert_eq!(timeout(DEADLINE, events.0.next_line()).await.unwrap().unwrap(), None);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: integrations"]
async fn schemathesis_finds_no_server_errors_or_schema_violations() {
    let Some(python) = python_with_modules("schemathesis, openapi_spec_validator").await else {
        return;
    };
    let cluster = Cluster::start(1, vec![portal_only_lane()]).await;
    cluster.announce(&announce_request("req-1", "MSKU1234565", "T1")).await;
    let mut command = Command::new(python);
    command
        .arg(format!("{ROOT}/node/tests/support/api_fuzz.py"))
        .arg(cluster.endpoint(1));
    command.args("--seed 46 --phases fuzzing --mode positive --max-examples 3 --no-shrink".split(' '));
    let output = timeout(Duration::from_secs(600), command.kill_on_drop(true).output()).await;
    let output = output.unwrap().unwrap();
    let combined_output = [output.stdout, output.stderr].concat();
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&combined_output));
}
