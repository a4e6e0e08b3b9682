//! Tests that a visitor of the demo starts on the lanes, and can kill a node and watch its lanes move.

use portcullis_test_support::Missing;
use tokio::process::Command;

use crate::support::{Demo, eventually};

/// The visitor has logged in to an office on another port of this host, and browsers send its cookie to every port.
const FOREIGN_SESSION: &str = "portcullis-session=c2Vzc2lvbi1vZi1hbm90aGVyLWNsdXN0ZXItMDAwMDA";

/// Requests a page from node 1, as a form submission if `form` is not empty. Returns the status code and the body.
async fn request(demo: &Demo, path: &str, form: &str) -> (String, String) {
    let origin = &demo.endpoints[0];
    let mut curl = Command::new("curl");
    curl.args(["--silent", "--max-time", "20", "--write-out", "\n%{http_code}"]);
    curl.args(["--cookie", FOREIGN_SESSION]);
    if form.is_empty() {
        curl.arg("--location");
    } else {
        curl.args(["--data", form, "--header"]).arg(format!("Origin: {origin}"));
    }
    let output = curl.arg(format!("{origin}{path}")).output().await.unwrap();
    let output = String::from_utf8(output.stdout).unwrap();
    let (body, code) = output.rsplit_once('\n').unwrap();
    (code.to_owned(), body.to_owned())
}

async fn wait_for_board(demo: &Demo, description: &str, is_reached: impl Fn(&str) -> bool) {
    eventually(description, async || {
        let (_, board) = request(demo, "/live/lanes", "").await;
        if is_reached(&board) { Ok(()) } else { Err(board) }
    })
    .await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: demo"]
async fn lanes_leave_a_node_that_a_visitor_kills_and_the_node_returns() {
    if Command::new("curl").arg("--version").output().await.is_err() {
        return Missing::Program("curl").skip("the test submits a form with it");
    }
    let dir = tempfile::tempdir().unwrap();
    let demo = Demo::start(dir.path(), &["--lanes", "6", "--sensors", "basic"]).await;
    wait_for_board(&demo, "node 2 runs a lane", |board| {
        board.contains("T1, node 2") && board.contains("/cluster/2/kill") && board.contains("Checks not made: none")
    })
    .await;
    let (_, first_page) = request(&demo, "/", "").await;
    assert!(
        first_page.contains("<title>Lanes") && first_page.contains(">Kill a node</a>"),
        "{first_page}"
    );
    assert_eq!(request(&demo, "/cluster/1/kill", "request=own").await.0, "404");

    let (code, body) = request(&demo, "/cluster/2/kill", "request=other").await;
    assert_eq!(code, "303", "{body}");
    wait_for_board(&demo, "the lanes have left node 2", |board| {
        board.contains("Not responding") && !board.contains("T1, node 2") && !board.contains("Offline")
    })
    .await;
    demo.wait_for_line("fault over: node 2 is back").await;
    demo.wait_for_line("drill passed").await;
    wait_for_board(&demo, "node 2 works again", |board| board.contains("/cluster/2/kill")).await;
    assert!(demo.interrupt().await.0.success());
}
