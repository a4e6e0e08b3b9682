//! A port operator plans lanes from the command line, and tries changes first. The lanes follow the plan.

use std::time::Duration;

use serde_json::Value;

use crate::monitoring::http_get;
use crate::support::{Cluster, CommandOutput, eventually, full_lane, portcullis};

const COMMAND_TIMEOUT: Duration = Duration::from_secs(40);

/// Runs commands against all nodes.
struct Operator {
    endpoints: String,
}

impl Operator {
    async fn run(&self, args: &[&str]) -> CommandOutput {
        portcullis(&[args, &["--endpoint", &self.endpoints]].concat(), COMMAND_TIMEOUT).await
    }

    async fn line(&self, line: &str) -> CommandOutput {
        self.run(&Vec::from_iter(line.split(' '))).await
    }

    /// Repeats a command until its text output contains `expected`, and returns that output.
    async fn wait_for(&self, line: &str, expected: &str) -> String {
        eventually(&format!("`{line}` prints {expected:?}"), async || {
            let output = self.line(&format!("{line} -o table")).await;
            match output.stdout.contains(expected) {
                true => Ok(output.stdout),
                false => Err(format!("{output:?}")),
            }
        })
        .await
    }
}

fn section<'a>(report: &'a Value, id: &str) -> &'a Value {
    let sections = report["sections"].as_array().unwrap();
    sections.iter().find(|section| section["id"] == id).unwrap()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: membership"]
async fn a_planned_closure_starts_and_ends_by_itself_across_the_death_of_the_leader() {
    let mut cluster = Cluster::start_with_short_timeouts(3, vec![full_lane()]).await;
    let endpoints = Vec::from_iter(cluster.ids().into_iter().map(|id| cluster.endpoint(id))).join(",");
    let operator = Operator { endpoints };

    operator.line("lane standard T1 2h").await.ok_json();
    operator.wait_for("lane standard T1", "is 2 h").await;
    operator
        .line("lane close 1 --from +2d --until +3d --reason survey")
        .await
        .ok_json();
    operator.wait_for("lane ls", "lane-1 closes").await;
    operator.line("lane cancel 1 --until +4d").await.ok_json();
    for (line, code, message) in [
        ("lane close 1 --from +2h --until +1h", 2, "is not after --from"),
        ("lane close 1 --from +2h", 2, "--until"),
        ("lane cancel 1", 2, "--until"),
        ("lane hours 1 sometimes", 2, "sometimes"),
        ("lane hours 9", 5, "lane-9 does not exist"),
        ("lane outlook --terminal T9", 5, "T9"),
    ] {
        let refused = operator.line(line).await;
        assert!(
            refused.code == Some(code) && refused.stderr.contains(message),
            "{line}: {refused:?}"
        );
    }

    let leader = cluster.leader().await;
    operator
        .line("lane close 1 --from +4s --until +16s --reason maintenance")
        .await
        .ok_json();
    cluster.node(leader).kill().await;
    // The log shows both changes, however slowly this test polls.
    let closure = eventually("the closure has started and ended", async || {
        let output = operator.line("report shift --since 1h").await;
        let report = (output.code == Some(0)).then(|| output.json()).ok_or(output.stderr)?;
        let cells = &section(&report, "closures")["rows"][0]["cells"];
        let has_ended = cells["until"]["value"]
            .as_str()
            .is_some_and(|until| until != "not ended");
        has_ended.then(|| cells.clone()).ok_or(cells.to_string())
    })
    .await;
    assert_eq!(
        [&closure["by"]["value"], &closure["reason"]["value"]],
        ["calendar", "maintenance"]
    );
    let calendar = operator.line("lane hours 1").await.ok_json();
    assert_eq!(calendar["open"], true, "{calendar}");
    assert!(!calendar.to_string().contains("survey"), "{calendar}");

    operator
        .line("lane close 1 --until +5h --reason repair")
        .await
        .ok_json();
    operator
        .wait_for("lane ls", "lane-1 is closed (repair), and opens")
        .await;
    operator
        .line("announce --equipment MSKU1234565 --terminal T1 --goods pipes --due +1h")
        .await
        .ok_json();
    let outlook = operator
        .wait_for("lane outlook", "Deadlines that will be missed: 1")
        .await;
    assert!(outlook.contains("MSKU1234565"), "{outlook}");
    let remedy = outlook.lines().find_map(|line| line.trim().strip_prefix("portcullis "));
    operator.line(remedy.expect(&outlook)).await.ok_json();
    operator.wait_for("lane hours 1", "  open until").await;

    operator
        .run(&["lane", "hours", "1", "Mo-Fr 06:00-22:00"])
        .await
        .ok_json();
    operator.wait_for("lane hours 1", "Mo-Fr 06:00-22:00 in UTC").await;
}

/// Returns the likely number of missed deadlines in each column of a comparison.
fn missed_deadlines(comparison: &Value) -> Vec<u64> {
    let results = comparison["results"].as_array().unwrap().iter();
    Vec::from_iter(results.map(|result| result["missed_deadlines"]["likely"].as_u64().unwrap()))
}

/// Submits a form of the console with its fields as rendered, and returns the HTTP status.
async fn submit_unchanged(address: &str, path: &str, form: &str) -> String {
    let mut curl = tokio::process::Command::new("curl");
    curl.args([
        "-s",
        "--noproxy",
        "*",
        "-m30",
        "-w%{http_code}",
        "-HSec-Fetch-Site:same-origin",
    ]);
    for tag in form.split('<') {
        let attribute = |name: &str| tag.split_once(&format!(" {name}=\""))?.1.split('"').next();
        if let (Some(name), Some(value)) = (attribute("name"), attribute("value")) {
            curl.args(["--data-urlencode", &format!("{name}={value}")]);
        }
    }
    let output = curl.arg(format!("http://{address}{path}")).output().await.unwrap();
    String::from_utf8_lossy(&output.stdout).into_owned()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: membership"]
async fn an_operator_tries_changes_applies_them_and_saves_the_port() {
    let cluster = Cluster::start(1, vec![full_lane()]).await;
    let (endpoints, address) = (cluster.endpoint(1), cluster.nodes[&1].address.to_string());
    let operator = Operator { endpoints };
    operator.line("lane close 1").await.ok_json();
    for container in ["MSKU1234565", "CSQU3054383"] {
        let line = format!("announce --equipment {container} --terminal T1 --goods pipes --ready +2h --due +3h");
        operator.line(&line).await.ok_json();
    }
    let both_missed = "Deadlines that will be missed: 2";
    operator.wait_for("lane outlook", both_missed).await;

    for (options, expected) in [
        ("--open 1", 0),
        ("--open 1=+4h..+5h", 2),
        ("--add-lane 1", 0),
        ("--scanned 50", 1),
    ] {
        let tried = operator.line(&format!("lane outlook {options}")).await.ok_json();
        assert_eq!(missed_deadlines(&tried), [2, expected], "{options}");
    }
    for (options, message) in [
        ("--close 9", "its lanes are 1"),
        ("--close 1=+2d..+3d", "not within the next 24 hours"),
        ("--close 1=+2h..+1h", "is not after the start"),
        ("--hours 1=24/7", "until further notice"),
        ("--add-lane 1 --to port.toml", "without files and changes"),
        (["--add-lane 1"; 21].join(" ").as_str(), "at most 20"),
    ] {
        let refused = operator.line(&format!("lane outlook {options}")).await;
        assert!(
            refused.code != Some(0) && refused.stderr.contains(message),
            "{options}: {refused:?}"
        );
    }

    // The saved port has the same problem, and the same cure.
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("port.toml");
    let file = file.to_str().unwrap();
    assert_eq!(
        operator.run(&["lane", "outlook", "--to", file]).await.ok_json()["containers"],
        2
    );
    let again = operator.run(&["lane", "outlook", "--to", file]).await;
    assert!(again.stderr.contains("already exists"), "{again:?}");
    let played = portcullis(&["lane", "outlook", file, "--open", "1"], COMMAND_TIMEOUT).await;
    assert_eq!(missed_deadlines(&played.ok_json()), [2, 0]);

    // Trying has changed nothing, and the printed command does what was tried.
    let tried = operator.line("lane outlook --open 1=+1h..+5h").await.ok_json();
    assert_eq!(missed_deadlines(&tried), [2, 0]);
    let command = tried["commands"][0].as_str().unwrap();
    operator.line(command.trim_start_matches("portcullis ")).await.ok_json();
    operator.wait_for("lane outlook", "No deadline will be missed").await;

    // The console's form suggests the next four hours. Live updates leave it alone.
    let (_, lanes) = http_get(&address, "/lanes").await.unwrap();
    assert!(!http_get(&address, "/live/lanes").await.unwrap().1.contains("what-if"));
    let [from, until] = ["from", "until"].map(|name| {
        let (_, rest) = lanes.split_once(&format!("name=\"{name}\" value=\"")).expect(&lanes);
        rest.split('"').next().unwrap()
    });
    let query = format!("/lanes/what-if?change=close&lane=1&from={from}&until={until}");
    let (_, page) = http_get(&address, &query).await.unwrap();
    assert!(page.contains("Costs 2 deadlines"), "{page}");
    let form = page
        .split_once("id=\"apply\"")
        .and_then(|(_, rest)| rest.split("</form>").next());
    assert_eq!(
        submit_unchanged(&address, "/lanes/1/calendar", form.expect(&page)).await,
        "303"
    );
    operator.wait_for("lane outlook", both_missed).await;
    operator.wait_for("lane hours 1", "Tried in the outlook").await;
    let (status, page) = http_get(&address, "/lanes/what-if?change=hours&lane=1&hours=%3Cb%3E")
        .await
        .unwrap();
    assert!(
        status == 422 && page.contains("value=\"&lt;b&gt;\""),
        "{status}: {page}"
    );
}
