//! A port operator plans lanes from the command line, and the lanes follow the plan across the loss of the leader.

use std::time::Duration;

use serde_json::Value;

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
