//! `InstallationService` on three nodes with mTLS, and after a restore.

use std::io::Read as _;
use std::path::Path;

use portcullis_client::call::call;
use portcullis_client::identity::{Credentials, connect_as};
use portcullis_proto::{Call, v1 as pb};
use portcullis_server::backup::read_installation;
use tonic::Status;

use crate::support::{CommandOutput, RpcRefusal, eventually, free_port, request_context};
use crate::tls_cluster::{COMMAND_TIMEOUT, TestSeaport, run};

const ROOT: &str = "system-root";
const ADMINISTRATOR: &str = "person-ana";
const MARKER: &[u8] = b"secret-of-office";
const CONTENT_BYTES_MAX: usize = 2 << 20;
/// More than the denied calls that raise a security alarm.
const REPEATED_CALLS: usize = 25;

/// Calls `node` with the certificate in `{caller}.pem`.
pub(crate) async fn call_as<R: Call>(
    port: &TestSeaport,
    caller: &str,
    node: usize,
    request: &R,
) -> Result<R::Answer, Status> {
    let file = port.path(&format!("{caller}.pem"));
    let Ok(Credentials::Certificate(identity)) = Credentials::read(Path::new(&file)) else {
        panic!("{caller} has no certificate");
    };
    let endpoint = portcullis_client::channel::endpoint(&port.addresses[node - 1]).unwrap();
    let channel = connect_as(&endpoint, identity).await;
    let channel = channel.map_err(|error| Status::unavailable(error.to_string()))?;
    call(&channel, request, COMMAND_TIMEOUT).await
}

async fn get(port: &TestSeaport, caller: &str, node: usize) -> pb::GetInstallationResponse {
    eventually("the node returns the installation", async || {
        let response = call_as(port, caller, node, &pb::GetInstallationRequest {}).await;
        response.map_err(|status| status.to_string())
    })
    .await
}

async fn refusal<R: Call>(port: &TestSeaport, caller: &str, request: &R) -> String {
    let Err(status) = call_as(port, caller, 1, request).await else {
        panic!("{caller} may call {}", R::METHOD);
    };
    RpcRefusal::from_status(&status).reason
}

fn put_request(request_id: &str, expected_version: u64, content: &[u8]) -> pb::PutInstallationRequest {
    pb::PutInstallationRequest {
        context: request_context(request_id),
        expected_version,
        content: content.to_vec().into(),
    }
}

fn key_request(request_id: &str, key_bytes: usize) -> pb::RequestCertificateRequest {
    pb::RequestCertificateRequest {
        context: request_context(request_id),
        public_key: vec![7; key_bytes].into(),
    }
}

async fn administer(port: &TestSeaport, args: &[&str]) -> CommandOutput {
    eventually(&args.join(" "), async || match port.run_as(ADMINISTRATOR, args).await {
        output if output.code == Some(0) => Ok(output),
        output => Err(output.stderr),
    })
    .await
}

fn contains(bytes: &[u8], part: &[u8]) -> bool {
    bytes.windows(part.len()).any(|window| window == part)
}

fn any_file_contains(path: &Path, part: &[u8]) -> bool {
    match path.is_dir() {
        true => path
            .read_dir()
            .unwrap()
            .any(|entry| any_file_contains(&entry.unwrap().path(), part)),
        false => contains(&std::fs::read(path).unwrap(), part),
    }
}

async fn assert_only_the_expected_version_is_replaced(port: &TestSeaport, content: &[u8]) {
    let empty = get(port, ROOT, 1).await;
    assert!(empty.version == 0 && empty.content.is_empty() && empty.writable && !empty.lost);
    // The last request is a retry through another node.
    for (node, request, version) in [
        (1, put_request("first", 0, b"first"), 1),
        (2, put_request("second", 1, content), 2),
        (3, put_request("second", 1, content), 2),
    ] {
        assert_eq!(call_as(port, ROOT, node, &request).await.unwrap().version, version);
    }
    for (request, reason) in [
        (put_request("stale", 1, b"stale"), "INSTALLATION_CHANGED"),
        (put_request("empty", 2, b""), "INVALID_ARGUMENT"),
        (
            put_request("large", 2, &vec![0; CONTENT_BYTES_MAX + 1]),
            "INVALID_ARGUMENT",
        ),
    ] {
        assert_eq!(refusal(port, ROOT, &request).await, reason);
    }
    for (caller, node) in [(ROOT, 1), ("node-1", 2), ("node-4", 3)] {
        let stored = get(port, caller, node).await;
        assert!(stored.version == 2 && stored.content[..] == *content && !stored.lost);
    }
}

async fn assert_access_is_by_certificate_name(port: &TestSeaport) {
    let read = pb::GetInstallationRequest {};
    assert_eq!(refusal(port, ADMINISTRATOR, &read).await, "NOT_PERMITTED");
    for caller in [ADMINISTRATOR, "node-2"] {
        assert_eq!(
            refusal(port, caller, &put_request("other", 2, b"other")).await,
            "NOT_PERMITTED"
        );
    }
    for (caller, key_bytes, reason) in [
        (ADMINISTRATOR, 44, "NOT_PERMITTED"),
        (ROOT, 44, "NOT_PERMITTED"),
        ("node-4", 44, "UNKNOWN_NODE"),
        ("node-2", 1025, "INVALID_ARGUMENT"),
    ] {
        assert_eq!(refusal(port, caller, &key_request(caller, key_bytes)).await, reason);
    }
}

async fn assert_a_removed_node_is_refused_without_an_alarm(port: &TestSeaport) {
    eventually("all nodes are in the roster", async || {
        let members = get(port, ROOT, 1).await.members;
        (members.len() == 3).then_some(()).ok_or(format!("{members:?}"))
    })
    .await;
    for (caller, request_id) in [("node-2", "key-2"), ("node-3", "key-3")] {
        call_as(port, caller, 1, &key_request(request_id, 44)).await.unwrap();
    }
    assert_eq!(get(port, ROOT, 2).await.requests.len(), 2);
    administer(port, &["cluster", "remove", "3"]).await;
    let stored = get(port, ROOT, 1).await;
    assert_eq!(Vec::from_iter(stored.requests.iter().map(|request| request.node)), [2]);
    assert_eq!(
        Vec::from_iter(stored.members.iter().map(|member| member.removed)),
        [false, false, true]
    );
    for _ in 0..REPEATED_CALLS {
        assert_eq!(
            refusal(port, "node-3", &pb::GetInstallationRequest {}).await,
            "NODE_REMOVED"
        );
    }
    assert_eq!(refusal(port, "node-3", &key_request("late", 44)).await, "NODE_REMOVED");
}

async fn assert_exports_lack_the_content(port: &TestSeaport) {
    let (pack, bundle) = (port.path("pack"), port.path("debug.tar.gz"));
    administer(port, &["audit", "export", "--to", &pack]).await;
    run(&["audit", "verify", &pack]).await.ok_json();
    assert!(any_file_contains(Path::new(&pack), b"system/root"));
    assert!(!any_file_contains(Path::new(&pack), MARKER));

    administer(port, &["debug", "bundle", "--to", &bundle]).await;
    let mut archive = Vec::new();
    let mut decoder = flate2::read::GzDecoder::new(std::fs::File::open(&bundle).unwrap());
    decoder.read_to_end(&mut archive).unwrap();
    assert!(contains(&archive, b"about.json") && !contains(&archive, MARKER));
}

async fn assert_a_restore_keeps_the_content(port: &mut TestSeaport, content: &[u8]) {
    let (data, backup, restored) = (port.path("data-1"), port.path("backup"), port.path("data-4"));
    administer(port, &["cluster", "backup", "--data-dir", &data, "--to", &backup]).await;
    for node in &mut port.nodes {
        // The removed node has stopped by itself.
        let _ = node.kill().await;
    }
    for entry in Path::new(&data).read_dir().unwrap() {
        let path = entry.unwrap().path();
        assert_eq!(any_file_contains(&path, MARKER), path.ends_with("personal"), "{path:?}");
    }
    let address = free_port().unwrap().to_string();
    let target = ["--data-dir", &restored, "--node-id", "4", "--address", &address];
    administer(
        port,
        &[&["cluster", "restore", "--from", &backup][..], &target[..]].concat(),
    )
    .await;
    assert!(read_installation(Path::new(&restored)).unwrap().as_deref() == Some(content));

    port.addresses.push(address);
    let node = port.spawn_node(4, true);
    port.nodes.push(node);
    eventually("the frozen cluster has only its own node", async || {
        let stored = get(port, ROOT, 4).await;
        assert!(stored.version == 2 && stored.content[..] == *content);
        let members = Vec::from_iter(stored.members.iter().map(|member| member.id));
        (members == [4] && stored.requests.is_empty())
            .then_some(())
            .ok_or(format!("{members:?}"))
    })
    .await;
    call_as(port, "node-4", 4, &key_request("key-4", 44)).await.unwrap();
    let replaced = call_as(port, ROOT, 4, &put_request("third", 2, b"third")).await;
    assert_eq!(replaced.unwrap().version, 3);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: access"]
async fn root_stores_the_installation_for_nodes_and_backups_only() {
    let mut port = TestSeaport::launch().await;
    for (kind, id) in [("system", "root"), ("node", "4")] {
        port.issue_certificate(&port.path("pki"), kind, id).await;
    }
    for role in ["operator", "auditor"] {
        port.grant("person/ana", role, &[]).await;
    }
    let content = MARKER.repeat(CONTENT_BYTES_MAX / MARKER.len());
    Box::pin(assert_only_the_expected_version_is_replaced(&port, &content)).await;
    Box::pin(assert_access_is_by_certificate_name(&port)).await;
    Box::pin(assert_a_removed_node_is_refused_without_an_alarm(&port)).await;
    Box::pin(assert_exports_lack_the_content(&port)).await;
    let alarms = port.run_as(ADMINISTRATOR, &["alarm", "ls"]).await.json().to_string();
    assert!(!alarms.contains("security:"), "{alarms}");
    Box::pin(assert_a_restore_keeps_the_content(&mut port, &content)).await;
}
