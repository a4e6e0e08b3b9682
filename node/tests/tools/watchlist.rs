//! Tests `watchlist` and `evaluate names` against local files.

use std::time::Duration;

use crate::support::portcullis;

const WITHIN: Duration = Duration::from_secs(60);

#[tokio::test]
#[ignore = "slow: screening"]
async fn names_and_identifiers_are_checked_against_a_file_and_an_empty_list_is_refused() {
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
    let checked = portcullis(&check, WITHIN).await.good();
    let matched = |at: usize| checked["checks"][at]["hits"][0]["matched"].as_str();
    assert_eq!(
        [0, 1, 2].map(matched),
        [Some("OOO Zarvenko Shipping"), None, Some("FLDU0000504")]
    );
    let shown = portcullis(&["watchlist", "show", check[3]], WITHIN).await.good();
    assert_eq!(
        (&shown["lists"], &shown["lists"][0]["entries"]),
        (&checked["lists"], &2.into())
    );

    std::fs::write(&path, "Name;Container\n").unwrap();
    let refused = portcullis(&check, WITHIN).await;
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
    let report = portcullis(&["evaluate", "names", "--pairs", path.to_str().unwrap()], WITHIN)
        .await
        .good();
    assert_eq!([&report["precision"], &report["recall"]], [1.0, 0.5]);
    assert!((report["f1"].as_f64().unwrap() - 2.0 / 3.0).abs() < 1e-3, "{report}");
}

#[tokio::test]
#[ignore = "slow: screening"]
async fn a_list_and_declared_names_give_a_curve() {
    let directory = tempfile::tempdir().unwrap();
    let [list, names] = ["local.csv", "names.txt"].map(|file| directory.path().join(file).display().to_string());
    std::fs::write(&list, "Name\nZarvenko Oil\n").unwrap();
    std::fs::write(&names, "Sarwenko Oil\nHonest Cocoa\n").unwrap();
    let words = ["evaluate", "names", "--list", &list, "--names", &names];
    let report = portcullis(&words, WITHIN).await.good();
    assert_eq!(report["curve"][0]["hits_per_1000"], 500.0);
}
