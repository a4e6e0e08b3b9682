//! Runs the scenarios of `support/systemd_test.py`, which test `portcullis setup` and its units under a real systemd.

use std::path::Path;
use std::process::{Command, Stdio};

use portcullis_test_support::{Missing, take_cluster_slot};

use crate::support::BINARY_PATH;

fn succeeds(script: &str) -> bool {
    let output = Command::new("sh").args(["-ec", script]).output();
    output.is_ok_and(|output| output.status.success())
}

fn run_scenario(scenario: &str) {
    if !rustix::process::geteuid().is_root() {
        Missing::Root.skip("systemd containers need root");
        return;
    }
    for program in ["ip", "mmdebstrap", "nsenter", "python3", "systemd-nspawn", "unshare"] {
        if !succeeds(&format!("command -v {program}")) {
            Missing::Program(program).skip("not installed");
            return;
        }
    }
    if !succeeds("unshare --net --mount --pid --fork --mount-proc true") {
        Missing::Namespaces.skip("systemd containers need their own namespaces");
        return;
    }
    take_cluster_slot();
    let script = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/support/systemd_test.py");
    let output = Command::new("python3")
        .arg("-B")
        .arg(script)
        .args([BINARY_PATH, scenario])
        .stdin(Stdio::null())
        .output()
        .unwrap();
    assert!(
        output.status.success(),
        "{}{}",
        String::from_utf8_lossy(&output.stdout),
        String::from_utf8_lossy(&output.stderr)
    );
}

#[test]
#[ignore = "slow: systemd"]
fn services_follow_a_replaced_share_respect_the_memory_limit_and_cannot_read_the_ca_key() {
    run_scenario("one-machine");
}

#[test]
#[ignore = "slow: systemd"]
fn a_second_machine_joins_and_its_renewal_service_applies_settings_and_revocations() {
    run_scenario("two-machines");
}
