//! Private watch list matching between two clusters, each under TLS with its own CA. The list's owner grants the port a
//! share, which is the right to query the list up to a daily quota.

use std::process::Command;

use serde_json::{Value, json};

use crate::support::eventually;
use crate::tls_cluster::{TestSeaport, assert_denied};
use crate::watchlists::announce_with_importer;

/// A senior officer in the list owner's cluster, and an analyst and officer in the port's cluster.
const BEN: &str = "person-ben";
const TERMINAL: &str = "system-tos-1";

const LISTED: &str = "CBHU6192031";
const CLEAN: &str = "MSKU1234565";
const LISTED_TRADER_CONTAINER: &str = "CSQU3054383";
const OVER_QUOTA: &str = "TEMU3412100";
/// On the list, and never announced.
const LISTED_UNANNOUNCED: &str = "FLDU0000504";
const LISTED_TRADER: &str = "DE123456789";
const CLEAN_TRADER: &str = "NL998877665";

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: privacy"]
async fn two_clusters_find_a_shared_container_and_neither_learns_the_rest() {
    let mut owner = TestSeaport::launch_with_short_timeouts().await;
    owner.grant("person/ben", "senior-officer", &[]).await;
    owner
        .issue_certificate(&owner.path("pki"), "system", "north-port")
        .await;
    import_watchlist(
        &owner,
        &format!("Container,EORI\n{LISTED},\n{LISTED_UNANNOUNCED},\n,{LISTED_TRADER}\n"),
    )
    .await;
    let key = grant_share(&owner, "north", "system/north-port", 100).await;
    let other_share_key = grant_share(&owner, "south", "system/south-port", 5).await;

    let (addresses, certificate) = (&owner.addresses, owner.path("system-north-port.pem"));
    let entry = format!("[[partners]]\nname = \"customs\"\naddresses = {addresses:?}\ncertificate = {certificate:?}\n");
    let port = TestSeaport::launch_with_config(&entry).await;
    for (name, role) in [
        ("person/ben", "analyst"),
        ("person/ben", "officer"),
        ("system/tos-1", "system"),
    ] {
        port.grant(name, role, &[]).await;
    }

    // Access to another agency's share is denied, even with that share's key. Selection still completes for the
    // container.
    add_partner(&port, "south", &other_share_key).await;
    announce_with_importer(&port, LISTED, CLEAN_TRADER).await;
    assert_eq!(wait_for_hits(&port, LISTED, &["customs"]).await, json!([]));
    wait_for_partner_problem(&port, "refuses access").await;
    add_partner(&port, "north", &other_share_key).await;
    wait_for_partner_problem(&port, "not the pinned one").await;

    // With the correct key, the container is checked without a new announcement.
    add_partner(&port, "north", &key).await;
    let hit = &wait_for_hits(&port, LISTED, &[]).await[0];
    assert_eq!(
        [&hit["field"], &hit["listed"]["list"]],
        ["container", "partner:customs"]
    );
    announce_with_importer(&port, CLEAN, CLEAN_TRADER).await;
    assert_eq!(wait_for_hits(&port, CLEAN, &[]).await, json!([]));
    announce_with_importer(&port, LISTED_TRADER_CONTAINER, "de 123 456 789").await;
    assert_eq!(
        wait_for_hits(&port, LISTED_TRADER_CONTAINER, &[]).await[0]["field"],
        "importer"
    );

    // Three containers and two traders have used up a quota of five. Restarting the owner's cluster does not reset the
    // quota.
    grant_share(&owner, "north", "system/north-port", 5).await;
    for node in &mut owner.nodes {
        node.kill().await.unwrap();
    }
    owner.start(true);
    announce_with_importer(&port, OVER_QUOTA, CLEAN_TRADER).await;
    wait_for_hits(&port, OVER_QUOTA, &["customs"]).await;
    wait_for_partner_problem(&port, "quota is spent").await;
    let shares = owner.run_as(BEN, &["sharing", "ls"]).await.ok_json();
    // Usage exceeds five only if a response was lost.
    assert!(shares["shares"][0]["used_today"].as_u64() >= Some(5), "{shares}");

    // Rotating the share does not change the key that the port has pinned. All containers are checked again, and known
    // hits are not reported twice.
    let rotate = ["sharing", "rotate", "north", "--reason", "test"];
    owner.run_as(BEN, &rotate).await.ok_json();
    assert_eq!(grant_share(&owner, "north", "system/north-port", 100).await, key);
    assert_eq!(wait_for_hits(&port, OVER_QUOTA, &[]).await, json!([]));
    assert_eq!(wait_for_hits(&port, LISTED, &[]).await.as_array().unwrap().len(), 1);
    wait_for_partner_problem(&port, "").await;

    assert_denied(&port.run_as(TERMINAL, &["sharing", "ls"]).await, "NOT_PERMITTED");
    let terminal_view = port.run_as(TERMINAL, &["inspection", "show", LISTED]).await.ok_json();
    assert!(!terminal_view.to_string().contains("partner"), "{terminal_view}");
    assert_denied(
        &owner.run_as("system-north-port", &["watchlist", "ls"]).await,
        "NOT_PERMITTED",
    );

    // The owner must not store the queried identifiers, and the port must not learn list entries that it did not query.
    // The first identifier in each array is the cluster's own, and shows that the file search works.
    let secrets = [
        LISTED_UNANNOUNCED,
        CLEAN,
        LISTED_TRADER_CONTAINER,
        OVER_QUOTA,
        CLEAN_TRADER,
    ];
    assert_eq!(
        secrets.map(|identifier| any_file_contains(&owner, identifier)),
        [true, false, false, false, false]
    );
    assert_eq!(
        [CLEAN, LISTED_UNANNOUNCED].map(|identifier| any_file_contains(&port, identifier)),
        [true, false]
    );
}

async fn import_watchlist(owner: &TestSeaport, csv: &str) {
    let file = owner.path("tips.csv");
    std::fs::write(&file, csv).unwrap();
    owner
        .run_as(BEN, &["watchlist", "import", "tips", &file])
        .await
        .ok_json();
    std::fs::remove_file(file).unwrap();
}

/// Lets `grantee` query the list, and returns the public key that the grantee must pin.
async fn grant_share(owner: &TestSeaport, share: &str, grantee: &str, quota: u32) -> String {
    let line = format!("sharing grant {share} --list tips --to {grantee} --quota {quota} --reason test");
    let granted = owner.run_as(BEN, &Vec::from_iter(line.split(' '))).await.ok_json();
    granted["key"].as_str().unwrap().to_owned()
}

async fn add_partner(port: &TestSeaport, share: &str, key: &str) {
    let line = format!("sharing add-partner customs --share {share} --key {key} --reason test");
    port.run_as(BEN, &Vec::from_iter(line.split(' '))).await.ok_json();
}

/// Waits until selection has completed and exactly the partners in `not_checked` are outstanding. Returns the
/// container's hits.
async fn wait_for_hits(port: &TestSeaport, container: &str, not_checked: &[&str]) -> Value {
    eventually(
        &format!("{container} lacks the checks of {not_checked:?}"),
        async || {
            let listed = port.run_as(BEN, &["watchlist", "hits", container]).await;
            let json = serde_json::from_str::<Value>(&listed.stdout).map_err(|_| listed.stderr)?;
            let done = json["pending"] == false && json["not_checked"] == json!(not_checked);
            done.then(|| json["hits"].clone()).ok_or(listed.stdout)
        },
    )
    .await
}

/// Waits until the partner's problem contains `cause` or, if `cause` is empty, until the problem has cleared.
async fn wait_for_partner_problem(port: &TestSeaport, cause: &str) {
    eventually(&format!("the partner's problem is {cause:?}"), async || {
        let listed = port.run_as(BEN, &["sharing", "ls"]).await;
        let json = serde_json::from_str::<Value>(&listed.stdout).map_err(|_| listed.stderr)?;
        let problem = json["partners"][0]["problem"].as_str().unwrap();
        let is_expected = problem.contains(cause) && problem.is_empty() == cause.is_empty();
        is_expected.then_some(()).ok_or(listed.stdout)
    })
    .await;
}

/// Returns whether any node's data directory or process log contains `text`.
fn any_file_contains(cluster: &TestSeaport, text: &str) -> bool {
    let mut grep = Command::new("grep");
    let grep = grep.env("LC_ALL", "C").args(["-rlsF", text, &cluster.path("")]);
    !grep.output().unwrap().stdout.is_empty()
}
