//! Runs the reports through the CLI, with mTLS and roles, on a log with several weeks of deliberately biased
//! history.

use std::collections::BTreeMap;
use std::path::Path;
use std::sync::Arc;

use portcullis_consensus::{HistoryWriter, Member, Settings};
use portcullis_domain::id::{ClusterId, Timestamp};
use portcullis_reports::period::{DAY_MS, Period, month_number};
use portcullis_reports::simulation::{Bias, GroundTruth, Scenario, write_log};
use portcullis_server::clock::unix_ms;
use serde_json::Value;

use crate::support::eventually;
use crate::tls_cluster::{TestSeaport, assert_denied};

const CONTAINERS: u64 = 9000;

/// Writes a synthetic history into the data directory of node 1, and returns its ground truth.
fn write_history(port: &TestSeaport, period: Period) -> GroundTruth {
    let (cluster, folder) = (ClusterId(rand::random()), port.path("data-1"));
    let settings = Settings::new(Path::new(&folder), cluster, 1, Arc::new(|| Some(Timestamp(unix_ms()))));
    let mut writer = HistoryWriter::create(&settings).unwrap();
    let scenario = Scenario {
        period,
        containers: CONTAINERS,
        bias: Some(Bias::Delay),
        ..Scenario::month(1)
    };
    let history = write_log(scenario, cluster, &mut |leaf| Ok(writer.push(leaf.into())?)).unwrap();
    writer
        .finish(
            &history.ledger,
            BTreeMap::from([(1, Member::new(port.addresses[0].clone()))]),
        )
        .unwrap();
    history.truth
}

/// Runs a report, retrying while the index is being built.
pub(crate) async fn report(port: &TestSeaport, user: &str, line: &str) -> Value {
    eventually("the report is ready", async || {
        let output = port
            .run_as(user, &Vec::from_iter(["report"].into_iter().chain(line.split(' '))))
            .await;
        match output.code {
            Some(0) => Ok(output.json()),
            _ => Err(output.stderr),
        }
    })
    .await
}

/// Returns the cells of a row, or null if the row does not exist.
fn cells<'a>(report: &'a Value, section: &str, row: &str) -> &'a Value {
    let find_by_id = |list: &'a Value, id: &str| list.as_array()?.iter().find(|item| item["id"] == id);
    let row = find_by_id(&report["sections"], section).and_then(|section| find_by_id(&section["rows"], row));
    row.map_or(&Value::Null, |row| &row["cells"])
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: screening"]
async fn each_role_reads_its_reports_and_a_lasting_disparity_raises_the_alarm() {
    let mut port = TestSeaport::prepare_with_short_timeouts().await;
    port.addresses.truncate(1);
    port.extra_config = "[costs]\ncurrency = \"EUR\"\nscan = 12\n".to_owned();
    let period = Period::last_days(28, Timestamp(unix_ms() - DAY_MS));
    let truth = write_history(&port, period);
    port.nodes = vec![port.spawn_node(1, true)];
    port.wait_for_administrator().await;
    let (ana, ben, terminal_system) = ("person-ana", "person-ben", "system-tos-1");
    port.grant("system/tos-1", "system", &[]).await;
    port.grant("person/ben", "analyst", &[]).await;

    let kpi = report(&port, ben, "kpi").await;
    assert_eq!(cells(&kpi, "counts", "containers")["value"]["value"], CONTAINERS);
    assert_eq!(cells(&kpi, "counts", "found")["value"]["value"], truth.hits.events);
    assert_eq!(
        cells(&kpi, "costs", "total")["value"]["value"],
        12.0 * truth.scanned.events as f64
    );
    let comparison = report(&port, ben, "kpi --compare-sensors quantum").await;
    let scanned = ["value", "compared"].map(|column| {
        cells(&comparison, "counts", "scanned")[column]["value"]
            .as_u64()
            .unwrap()
    });
    assert_eq!(scanned[0] + scanned[1], truth.scanned.events);
    let unknown = port.run_as(ben, &["report", "kpi", "--lanes", "9"]).await;
    assert!(unknown.stderr.contains("lane-9 did not exist"), "{unknown:?}");

    let fairness = report(&port, ben, "fairness").await;
    assert_eq!(
        cells(&fairness, "disparities", "origin:XD:delayed")["lasting"]["value"],
        "yes"
    );
    assert!(!fairness.to_string().contains("officer-1"));
    eventually("the alarm names the origin", async || {
        let alarms = port.run_as(ben, &["alarm", "ls"]).await.stdout;
        alarms.contains("origin XD (delayed)").then_some(()).ok_or(alarms)
    })
    .await;
    let alarms = port.run_as(terminal_system, &["alarm", "ls"]).await.stdout;
    assert!(
        alarms.contains("fairness:disparity") && !alarms.contains("XD"),
        "{alarms}"
    );

    assert_denied(&port.run_as(ben, &["report", "compliance"]).await, "NOT_PERMITTED");
    port.grant("person/ben", "auditor", &[]).await;
    assert!(report(&port, ben, "compliance").await.to_string().contains("simulated"));
    assert!(
        report(&port, ben, "forecast").await["sections"][0]["rows"]
            .as_array()
            .is_some_and(|rows| !rows.is_empty())
    );
    let transparency = report(&port, ana, "transparency").await;
    // Only completed months are reported. Late in a month, the whole history may fall within the current month.
    let has_completed_month = month_number(period.from) < month_number(Timestamp(unix_ms()));
    assert_eq!(
        cells(&transparency, "counts", "total").is_object(),
        has_completed_month,
        "{transparency}"
    );

    assert_denied(
        &port.run_as(terminal_system, &["report", "transparency"]).await,
        "NOT_PERMITTED",
    );
    assert_denied(&port.run_as(ana, &["report", "shift"]).await, "NOT_PERMITTED");
    port.grant("person/ana", "operator", &[]).await;
    let shift = report(&port, ana, "shift --since 30d").await;
    assert_eq!(
        cells(&shift, "terminals", "terminal:T1")["scans"]["value"],
        truth.scanned.events
    );
    for name in ["kpi", "fairness", "compliance", "forecast"] {
        assert_denied(&port.run_as(ana, &["report", name]).await, "NOT_PERMITTED");
    }
    port.grant("person/ana", "senior-officer", &[]).await;
    assert!(cells(&report(&port, ana, "fairness").await, "officers", "officer-1").is_object());
}
