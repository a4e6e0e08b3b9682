//! Tests `watchlist` and `evaluate names` against local files.

use std::time::Duration;

use crate::support::portcullis;

const TIMEOUT: Duration = Duration::from_secs(60);

#[tokio::test]
#[ignore = "slow: screening"]
async fn check_matches_names_and_ids_and_rejects_an_empty_list() {
    let directory = tempfile::tempdir().unwrap();
    let path = directory.path().join("local.csv");
    let check = [
        "watchlist",
        "check",
        "--list",
        path.to_str().unwrap(),
        "Zarvenko Shipping LLC",
        "Brellik Oil",
        "--id",
        "fldu 000050-4",
    ];
    std::fs::write(&path, "Name;Container\nOOO Zarvenko Shipping;\n;FLDU0000504\n").unwrap();
    let checked = portcullis(&check, TIMEOUT).await.ok_json();
    let matched = |index: usize| checked["checks"][index]["hits"][0]["matched"].as_str();
    assert_eq!(
        [0, 1, 2].map(matched),
        [Some("OOO Zarvenko Shipping"), None, Some("FLDU0000504")]
    );
    let shown = portcullis(&["watchlist", "show", check[3]], TIMEOUT).await.ok_json();
    assert_eq!(
        (&shown["lists"], &shown["lists"][0]["entries"]),
        (&checked["lists"], &2.into())
    );

    std::fs::write(&path, "Name;Container\n").unwrap();
    let refused = portcullis(&check, TIMEOUT).await;
    assert!(
        refused.code == Some(1) && refused.stderr.contains("local.csv"),
        "{refused:?}"
    );
}

#[tokio::test]
#[ignore = "slow: screening"]
async fn labelled_pairs_give_precision_recall_and_f1() {
    let directory = tempfile::tempdir().unwrap();
    let path = directory.path().join("pairs.csv");
    let pairs =
        "name1,name2,is_match\nZarvenko Oil,ZARVENKO OIL,true\nZarvenko Oil,Brellik Gas,true\nQuillon,Brellik,false\n";
    std::fs::write(&path, pairs).unwrap();
    let report = portcullis(&["evaluate", "names", "--pairs", path.to_str().unwrap()], TIMEOUT)
        .await
        .ok_json();
    assert_eq!([&report["precision"], &report["recall"]], [1.0, 0.5]);
    assert!((report["f1"].as_f64().unwrap() - 2.0 / 3.0).abs() < 1e-3, "{report}");
}

#[tokio::test]
#[ignore = "slow: screening"]
async fn evaluating_names_against_a_list_reports_a_hit_rate_curve() {
    let directory = tempfile::tempdir().unwrap();
    let [list, names] = ["local.csv", "names.txt"].map(|file| directory.path().join(file).display().to_string());
    std::fs::write(&list, "Name\nZarvenko Oil\n").unwrap();
    std::fs::write(&names, "Sarwenko Oil\nHonest Cocoa\n").unwrap();
    let args = ["evaluate", "names", "--list", &list, "--names", &names];
    let report = portcullis(&args, TIMEOUT).await.ok_json();
    assert_eq!(report["curve"][0]["hits_per_1000"], 500.0);
}
