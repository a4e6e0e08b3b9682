//! Tests what an office does after a theft: it revokes root's role, and replaces the gateway's key.

use super::{Installation, stop};
use crate::support::eventually;

async fn is_administrator(member: &Installation) -> bool {
    let login = member.run("whoami").await;
    login["grants"].to_string().contains("administrator")
}

#[tokio::test]
#[ignore = "slow: setup"]
async fn root_stays_revoked_while_machines_join_and_restart_with_a_new_gateway_key() {
    let (mut first, mut second) = (Installation::new(), Installation::new());
    let setup = first.setup("--address 127.0.0.1").await;
    assert!(is_administrator(&first).await);
    first
        .run("access revoke system/root administrator --reason theft")
        .await;
    let registered_key =
        async |member: &Installation| member.run("scanner ls").await["scanners"][0]["definition"]["public_key"].take();
    let old_key = registered_key(&first).await;
    stop(setup).await;

    std::fs::write(first.path("site/config/gateway.key"), "5a".repeat(32)).unwrap();
    let first_setup = first.setup("").await;
    assert_ne!(registered_key(&first).await, old_key);
    first.scan().await;
    first.exchange().await;

    first.invite(&second, "").await;
    let second_setup = second.setup_without_port("--join member.token").await;
    assert_eq!(second.summary["node"], 2);
    eventually("the new node has applied its configuration", async || {
        std::fs::metadata(second.path("site/data/meta/administrator")).map_err(|error| error.to_string())
    })
    .await;
    assert!(!is_administrator(&second).await);
    assert_ne!(registered_key(&second).await, old_key);
    stop(second_setup).await;
    stop(first_setup).await;
}
