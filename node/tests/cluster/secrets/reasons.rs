//! A name that officers and a terminal type into reasons: everybody reads it as before, until it is erased.

use std::collections::BTreeSet;

use portcullis_domain::sealed_reason::PREFIX;
use serde_json::json;

use super::office::{ANA, BEN, DECLARED, Office, word};
use super::replacement::receive_request;
use super::search::{Marker, find};
use super::{back_up, read};
use crate::support::eventually;

const CLEO: &str = "person-cleo";
const SYSTEM: &str = "system-tos-1";
const DISPUTED: &str = "MSCU6639870";
const WITHDRAWN: &str = "MAEU1234567";
const HELD: &str = "TGHU9876540";
/// Each reason starts with one of these words, and goes on with the name.
const REASONS: [&str; 7] = ["referral", "first", "second", "withdrawal", "lift", "legal", "list"];

fn name() -> String {
    word("private person")
}

fn reason(label: &str) -> String {
    format!("{label}:{}", name())
}

async fn start_office() -> Office {
    let office = Box::pin(Office::start()).await;
    let port = &office.port;
    port.issue_certificate(&port.path("pki"), "person", "cleo").await;
    port.grant("person/cleo", "officer", &[]).await;
    port.grant("person/ana", "privacy-officer", &[]).await;
    let url = format!("http://{}/bookings", office.receiver.local_addr().unwrap());
    let add = format!("webhook add bookings {url} --subscriber system/tos-1 --kind withdrawn");
    office.run(ANA, &add).await;
    for container in [DISPUTED, WITHDRAWN] {
        let announce = format!("announce --equipment {container} --goods tiles");
        office.run(SYSTEM, &announce).await;
        office.draw_of(container).await;
    }
    office
}

/// Erases a name, and waits until every node has purged its store.
async fn erase(office: &Office, name: &str) {
    Box::pin(eventually("every node confirms the erasure", async || {
        let erased = office
            .run(ANA, &format!("privacy erase {name} --force --reason request"))
            .await;
        let is_confirmed = erased["unconfirmed_nodes"] == json!([]);
        is_confirmed.then_some(()).ok_or_else(|| erased.to_string())
    }))
    .await;
}

/// Returns the log entry of the referral.
async fn type_reasons(office: &Office) -> String {
    let run = async |identity: &str, command: String, label: &str| {
        let line = format!("{command} --reason {}", reason(label));
        office.run(identity, &line).await
    };
    let refer = format!("inspection refer {DISPUTED} --request-id once");
    let referred = run(BEN, refer.clone(), "referral").await;
    assert_eq!(run(BEN, refer, "referral").await, referred, "a retry");

    let examine = format!("inspection examine {DISPUTED} --method full --found undeclared --goods cigars");
    office.run(BEN, &examine).await;
    let first = run(BEN, format!("inspection adjudicate {DISPUTED} release"), "first").await;
    assert_eq!(first["awaits_officer"], true, "{first}");
    // No log entry refers to the first officer's reason yet. It must survive the purge that follows an erasure.
    erase(office, &word("scanner staff")).await;
    run(CLEO, format!("inspection adjudicate {DISPUTED} seize"), "second").await;

    run(SYSTEM, format!("inspection withdraw {WITHDRAWN}"), "withdrawal").await;
    office.run(BEN, &format!("hold place {HELD} --reason tip")).await;
    run(BEN, format!("hold lift {HELD}"), "lift").await;
    run(BEN, format!("privacy hold {DECLARED}"), "legal").await;
    office.run(BEN, "watchlist import spare DIR/tips.csv").await;
    run(BEN, "watchlist remove spare".to_owned(), "list").await;
    referred["entry"].to_string()
}

/// Waits until a command shows each of `texts`, and returns its output, which must have no reference.
async fn shown(office: &Office, identity: &str, line: &str, texts: &[String]) -> String {
    let output = Box::pin(eventually(line, async || {
        let output = office.try_run(identity, line).await;
        match texts.iter().all(|text| output.stdout.contains(text)) {
            true => Ok(output.stdout),
            false => Err(format!("{output:?}")),
        }
    }))
    .await;
    assert!(!output.contains(PREFIX), "{line}: {output}");
    output
}

/// Exports and verifies the evidence pack of the disputed case, and returns its summary.
async fn summary_of_pack(office: &Office, pack: &str) -> String {
    let export = format!("audit export --case {DISPUTED} --to DIR/{pack}");
    office.run(ANA, &export).await;
    let verify = format!("audit verify DIR/{pack} --summary DIR/{pack}.html");
    assert_eq!(office.run(ANA, &verify).await["verified"], true);
    let summary = std::fs::read_to_string(office.port.path(&format!("{pack}.html"))).unwrap();
    assert!(!summary.contains(PREFIX), "{summary}");
    summary
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: privacy"]
async fn a_name_in_reasons_is_shown_until_its_erasure_and_is_then_nowhere() {
    let office = start_office().await;
    let referral_entry = Box::pin(type_reasons(&office)).await;
    let (all, rulings) = (REASONS.map(reason), ["first", "second"].map(reason));
    let (show, events) = (
        format!("inspection show {DISPUTED}"),
        "events tail --from 0 --no-follow",
    );
    shown(&office, CLEO, &show, &rulings).await;
    shown(&office, ANA, events, &all).await;
    shown(&office, ANA, &format!("log entry {referral_entry}"), &all[..1]).await;
    shown(&office, ANA, &format!("privacy export {}", name()), &all).await;
    let for_terminal = shown(&office, SYSTEM, events, &[reason("withdrawal")]).await;
    assert!(!for_terminal.contains(&reason("referral")), "{for_terminal}");
    let delivery = Box::pin(eventually("the withdrawal is delivered", async || {
        let (head, body) = receive_request(&office).await;
        head.contains("/bookings").then_some(body).ok_or(head)
    }))
    .await;
    assert!(delivery.contains(&reason("withdrawal")), "{delivery}");
    let summary = summary_of_pack(&office, "before").await;
    for label in ["referral", "second"] {
        assert!(summary.contains(&reason(label)), "{label}");
    }

    let markers: [Marker; 1] = [("name", name().into_bytes())];
    assert_eq!(find(&markers, &office.decision_log().await), BTreeSet::new());
    back_up(&office, "earlier").await;
    for place in ["earlier", "before", "data-2"] {
        assert_eq!(find(&markers, &read(&office, place)).len(), 1, "{place}");
    }

    // A legal hold protects its own reason until it is lifted.
    erase(&office, &name()).await;
    shown(&office, BEN, events, &[reason("legal")]).await;
    let lift = format!("privacy hold {DECLARED} --lift --reason over");
    office.run(BEN, &lift).await;
    erase(&office, &name()).await;
    for line in [show.as_str(), events] {
        let output = shown(&office, BEN, line, &["(erased)".to_owned()]).await;
        assert!(!output.contains(&name()), "{output}");
    }
    assert!(summary_of_pack(&office, "after").await.contains("erased on request"));
    office.run(ANA, "audit export --to DIR/period").await;
    assert_eq!(office.run(ANA, "audit verify DIR/period").await["verified"], true);
    office.run(ANA, "export --to DIR/lake").await;
    back_up(&office, "later").await;
    let nodes = ["data-1", "data-2", "data-3", "log-1", "log-2", "log-3"];
    for place in nodes.into_iter().chain(["after", "period", "lake", "later"]) {
        assert_eq!(find(&markers, &read(&office, place)), BTreeSet::new(), "{place}");
    }
}
