//! Tests that an office survives the loss of any machine. `support/machines_test.py` has the story.

use portcullis_test_support::{Missing, take_all_cluster_slots};
use tokio::process::Command;

use crate::python_client::python_with_modules;
use crate::support::BINARY_PATH;

#[tokio::test]
#[ignore = "slow: machines"]
async fn an_office_outlives_each_of_its_machines_and_three_years() {
    let probe = Command::new("unshare")
        .args("--net --mount --pid --mount-proc --kill-child ip link add name office type bridge".split(' '))
        .output()
        .await;
    if !probe.is_ok_and(|probe| probe.status.success()) {
        return Missing::Namespaces.skip("the machines need root, unshare, ip and a bridge");
    }
    let mut library_dirs = std::fs::read_dir("/usr/lib").unwrap().flatten();
    if !library_dirs.any(|dir| dir.path().join("faketime").is_dir()) {
        return Missing::Program("faketime").skip("libfaketime is not installed");
    }
    let Some(python) = python_with_modules("ssl").await else {
        return;
    };
    // Up to four machines run at once, and the test times their failover.
    take_all_cluster_slots();
    let script = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/support/machines_test.py");
    let mut command = Command::new(python);
    command.args(["-B", script, BINARY_PATH]).kill_on_drop(true);
    assert!(command.status().await.unwrap().success());
}
