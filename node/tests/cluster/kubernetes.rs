//! The procedures of `docs/kubernetes.md`, on processes that get their configuration from the manifests.

use portcullis_test_support::{Missing, take_all_cluster_slots};
use tokio::process::Command;

use crate::python_client::interpreter;
use crate::support::PROGRAM;
use crate::upgrade::unpack_release;

/// `unshare` flags: the script gets a loopback-only network, and all its processes die when it exits.
const NAMESPACES: [&str; 5] = ["--net", "--mount", "--pid", "--mount-proc", "--kill-child"];

#[tokio::test]
#[ignore = "slow: deployment"]
async fn pods_are_upgraded_replaced_added_backed_up_and_restored() {
    let probe = Command::new("unshare")
        .args(NAMESPACES)
        .args(["ip", "link", "set", "lo", "up"])
        .output()
        .await;
    if !probe.is_ok_and(|probe| probe.status.success()) {
        Missing::Namespaces.skip("pods need root, unshare and ip");
        return;
    }
    let Some(python) = interpreter("yaml").await else {
        return;
    };
    let Some(s3) = std::env::var_os("PORTCULLIS_TEST_S3") else {
        Missing::S3.skip("set PORTCULLIS_TEST_S3, as .ci/run does");
        return;
    };
    let released = unpack_release("upgrading pods", "0.3.0/portcullis.xz").await;
    // The pods use the default election timeouts, which would expire if other test clusters shared the CPU.
    take_all_cluster_slots();
    let work = tempfile::tempdir().unwrap();
    let output = Command::new("unshare")
        .args(NAMESPACES)
        .arg(python)
        .args([
            "-B",
            concat!(env!("CARGO_MANIFEST_DIR"), "/tests/support/kubernetes_procedures.py"),
            PROGRAM,
        ])
        .arg(s3)
        .arg(work.path())
        .args(released.as_ref().map(|released| &released.program))
        .kill_on_drop(true)
        .output()
        .await
        .unwrap();
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
}
