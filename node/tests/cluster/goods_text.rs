//! Tests what a cluster stores of a goods description, and what an erasure reaches.

use crate::tls_cluster::TestSeaport;

const OFFICER: &str = "person-ben";
const SYSTEM: &str = "system-tos-1";

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: privacy"]
async fn codes_are_stored_and_contacts_can_be_erased() {
    let port = TestSeaport::launch_with_config("").await;
    port.grant("system/tos-1", "system", &["--terminal", "T1"]).await;
    port.grant("person/ben", "officer", &[]).await;
    port.grant("person/ben", "privacy-officer", &[]).await;
    let text = format!(
        "{}HS CODE 6907.21 ATTN IVO TOLVANE TEL 0105550100",
        "GLAZED TILES ".repeat(160)
    );
    let file = port.path("list.csv");
    std::fs::write(&file, format!("Container,Goods\nMSKU1234565,{text}\n")).unwrap();
    port.run_as(SYSTEM, &["announce", "--declaration", &file])
        .await
        .ok_json();
    port.run_as(SYSTEM, &["announce", "--equipment", "CSQU3054383", "--goods", &text])
        .await
        .ok_json();
    for container in ["MSKU1234565", "CSQU3054383"] {
        let case = port.run_as(OFFICER, &["inspection", "show", container]).await.ok_json()["inspection"].take();
        let item = &case["manifest"]["goods"][0];
        assert_eq!(item["commodity_code"], "690721", "{case}");
        assert!(
            item["description"]
                .as_str()
                .unwrap()
                .ends_with("ATTN [contact] TEL [contact]")
        );
        let case = case.to_string();
        assert!(
            case.contains("CODE_IN_TEXT") && !case.contains("TEXT_UNREAD") && !case.contains("5550100"),
            "{case}"
        );
    }
    let erase = ["privacy", "erase", "Ivo Tolvane", "--force", "--reason", "request 7"];
    let erased = port.run_as(OFFICER, &erase).await.ok_json();
    assert_eq!(erased["erased"]["documents"], 1, "{erased}");
}
