//! `cluster replace-secrets`, against the secrets from a member's disk.

use ed25519_dalek::SigningKey;
use portcullis_domain::selection::draw::SecretKey;
use portcullis_proto::v1 as pb;
use serde_json::Value;
use tokio::io::{AsyncBufReadExt as _, AsyncReadExt as _, AsyncWriteExt as _, BufReader};
use tokio::process::Command;

use super::office::{ANA, BEN, DECLARED, Office, new_credentials, new_token, word};
use super::search::{base32, find};
use crate::accounts::totp_code;
use crate::support::eventually;
use crate::tls_cluster::assert_denied;

const REPLACE: &str = "cluster replace-secrets --reason theft";
const LATER: &str = "MSCU6639870";
/// An independent Standard Webhooks signature. Its arguments are the secret and the signed text.
const SIGNATURE_SCRIPT: &str = "import base64, hmac, sys
key = base64.b64decode(sys.argv[1].removeprefix('whsec_'))
print('v1,' + base64.b64encode(hmac.digest(key, sys.argv[2].encode(), 'sha256')).decode(), end='')";

fn task<'a>(result: &'a Value, secret: &str) -> &'a Value {
    let mut tasks = result["tasks"].as_array().unwrap().iter();
    tasks.find(|task| task["secret"] == secret).expect(secret)
}

/// Returns whether `text` has the public key, in any encoding.
fn has_key(text: &Value, key: [u8; 32]) -> bool {
    !find(&[("key", key.to_vec())], &[text.to_string().into_bytes()]).is_empty()
}

fn header<'a>(head: &'a str, name: &str) -> &'a str {
    head.lines().find_map(|line| line.strip_prefix(name)).unwrap()
}

/// Accepts a webhook's next request, and returns its head and body.
pub(super) async fn receive_request(office: &Office) -> (String, String) {
    let (mut stream, mut head) = (BufReader::new(office.receiver.accept().await.unwrap().0), String::new());
    while !head.ends_with("\r\n\r\n") {
        assert!(stream.read_line(&mut head).await.unwrap() > 0, "{head}");
    }
    let mut body = vec![0; header(&head, "content-length: ").parse().unwrap()];
    stream.read_exact(&mut body).await.unwrap();
    let response = b"HTTP/1.1 200 OK\r\nconnection: close\r\ncontent-length: 0\r\n\r\n";
    // The sender may have timed out while the request waited here.
    let _ = stream.write_all(response).await;
    (head, String::from_utf8(body).unwrap())
}

/// Returns the signatures of a test delivery, and the text that they sign.
async fn receive_delivery(office: &Office) -> (String, String) {
    let ((head, body), _) = tokio::join!(receive_request(office), office.run(ANA, "webhook test tos"));
    let (id, time) = (header(&head, "webhook-id: "), header(&head, "webhook-timestamp: "));
    (
        header(&head, "webhook-signature: ").to_owned(),
        format!("{id}.{time}.{body}"),
    )
}

async fn assert_receiver_can_change_its_secret(office: &Office, new: &str) {
    let old = portcullis_wire::webhook::Secret(office.marker("webhook secret"));
    let old = portcullis_wire::webhook::encode_secret(&old);
    assert_ne!(old, new);
    let (signatures, signed) = receive_delivery(office).await;
    for secret in [old.as_str(), new] {
        let arguments = ["-c", SIGNATURE_SCRIPT, secret, signed.as_str()];
        let expected = Command::new("python3").args(arguments).output().await.unwrap().stdout;
        assert!(signatures.split(' ').any(|signature| signature.as_bytes() == expected));
    }
}

async fn assert_only_new_draws_use_the_new_key(office: &Office, earlier_draw: &Value) {
    let stolen = SecretKey(office.marker("draw key").try_into().unwrap()).public();
    let draw = office.draw_of(DECLARED).await;
    for field in ["public_key", "input", "proof", "number", "tie_break"] {
        assert_eq!(draw[field], earlier_draw[field]);
    }
    assert!(has_key(earlier_draw, stolen));
    office
        .run("system-tos-1", &format!("announce --equipment {LATER} --goods tiles"))
        .await;
    assert!(!has_key(&office.draw_of(LATER).await, stolen));

    let acknowledge = "alarm ack draw:changed --reason theft";
    let own = office.try_run(ANA, acknowledge).await;
    assert!(own.stderr.contains("OWN_RULING"), "{own:?}");
    office.run(BEN, acknowledge).await;
}

async fn assert_packs_verify(office: &Office, old_key: &Value, new_key: &Value) {
    let stolen = SigningKey::from_bytes(&office.marker("log key").try_into().unwrap());
    let stolen = stolen.verifying_key().to_bytes();
    assert!(has_key(old_key, stolen) && !has_key(new_key, stolen));
    office.run(ANA, "audit export --to DIR/period").await;
    for (pack, container) in [("earlier", DECLARED), ("later", LATER)] {
        let export = format!("audit export --case {container} --to DIR/{pack}");
        office.run(ANA, &export).await;
    }
    let verify = |pack: &str, key: &Value| format!("audit verify DIR/{pack} --key {}", key.as_str().unwrap());
    for (pack, key) in [
        ("before", old_key),
        ("period", new_key),
        ("earlier", new_key),
        ("later", new_key),
    ] {
        let report = office.run(ANA, &verify(pack, key)).await;
        assert!(report["verified"] == true && report["trusted"] == true, "{report}");
    }
    let signed_with_stolen_key = office.try_run(ANA, &verify("before", new_key)).await;
    assert_eq!(signed_with_stolen_key.code, Some(12));
}

/// The owner can still log in, and does what the command asks.
async fn assert_owner_can_void_the_stolen_totp_key(office: &Office) {
    let log_in = |password: &str, code| pb::AuthenticateUserRequest {
        name: word("account name"),
        password: password.to_owned(),
        code,
        secret: new_token(),
        ..Default::default()
    };
    let (password, key) = ("cranes in the fog", [7_u8; 20]);
    let stolen_code = async || totp_code(&base32(&office.marker("TOTP key")), "1").await;
    let mut change = log_in(&word("long passphrase"), stolen_code().await);
    change.replacement = Some(new_credentials(password, &key).await);
    office.call(&change).await.unwrap();
    let refused = office.call(&log_in(password, stolen_code().await)).await.unwrap_err();
    assert!(refused.message().contains("LOGIN_REFUSED"), "{refused}");
    let code = totp_code(&base32(&key), "1").await;
    office.call(&log_in(password, code)).await.unwrap();
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: accounts"]
async fn stolen_secrets_become_useless_and_earlier_draws_and_scans_stay_valid() {
    let mut office = Box::pin(Office::start()).await;
    let (draw, scan) = (office.draw_of(DECLARED).await, office.submit(&office.scan).await);
    let old_log_key = office.run(ANA, "log key -o json").await["key"].take();
    office.run(ANA, "audit export --to DIR/before").await;
    assert_denied(&office.try_run(BEN, REPLACE).await, "NOT_PERMITTED");

    office.port.nodes[2].kill().await.unwrap();
    eventually("node 3 counts as down", async || {
        let status = office.try_run(ANA, "cluster status").await.json();
        let is_down = status["nodes"][2]["up"] == false && status["nodes"][1]["up"] == true;
        is_down.then_some(()).ok_or(status.to_string())
    })
    .await;
    let refused = office.try_run(ANA, REPLACE).await;
    assert!(refused.stderr.contains("node 3 is down"), "{refused:?}");
    office.port.nodes[2] = office.port.spawn_node(3, true);
    office.run(ANA, "cluster wait --timeout 35s").await;

    let first = office.run(ANA, REPLACE).await;
    let second = office.run(ANA, REPLACE).await;
    assert_eq!(
        task(&first, "account")["who"],
        format!("person/{}", word("account name"))
    );
    assert!(task(&first, "mail")["what"].to_string().contains(&word("mail user")));
    assert!(task(&first, "share")["what"].to_string().contains("sharing revoke"));
    assert!(task(&second, "webhook")["value"].is_null(), "{second}");

    let webhook_secret = task(&first, "webhook")["value"].as_str().unwrap();
    Box::pin(assert_receiver_can_change_its_secret(&office, webhook_secret)).await;
    Box::pin(assert_only_new_draws_use_the_new_key(&office, &draw)).await;
    Box::pin(assert_packs_verify(
        &office,
        &old_log_key,
        &task(&second, "log")["value"],
    ))
    .await;
    Box::pin(assert_owner_can_void_the_stolen_totp_key(&office)).await;

    let repeated = office.submit(&office.scan).await;
    assert!(repeated.scan == scan.scan && repeated.parts[0].known, "{repeated:?}");
    let mut revised = office.scan.clone();
    revised.plates = vec!["ZZZ0Z08".to_owned()];
    assert_eq!(office.submit(&revised).await.scan, scan.scan);
}
