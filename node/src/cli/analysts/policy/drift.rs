//! Lists and resets the drift charts of a running cluster. A drift chart is a statistical control chart. It sums the
//! evidence (in micro-nats) that a score or rate has risen or fallen since training, and raises an alarm when a sum
//! reaches the limit.

use portcullis_domain::drift::ChartKey;
use portcullis_proto::v1;
use serde_json::json;

use crate::cli::GlobalOptions;
use crate::cli::common::request::{RequestOptions, build_context, print_receipt, to_proto_context};
use crate::cli::common::words;
use crate::cli::json::to_json;
use crate::failure::{Exit, Failure};
use crate::layout::{Column, Layout, or_dash};
use crate::output::Output;

/// Prints the state of every drift chart.
pub(super) async fn ls(global: &GlobalOptions, output: &mut Output) -> Result<Exit, Failure> {
    let request = v1::ListChartsRequest {
        consistency: v1::Consistency::Quorum.into(),
    };
    let charts = global.cluster()?.call(&request).await?;
    output.print_document(
        || to_json("ListChartsResponse", &charts),
        |layout| render_charts(&charts, layout),
    )?;
    Ok(Exit::Ok)
}

/// Resets a drift chart and clears its alarm.
pub(super) async fn reset(
    global: &GlobalOptions,
    output: &mut Output,
    chart: &ChartKey,
    reason: &str,
    options: &RequestOptions,
) -> Result<Exit, Failure> {
    let cluster = global.cluster()?;
    let context = build_context(options, None)?;
    let request = v1::ResetChartRequest {
        context: to_proto_context(&context),
        chart: chart.to_string(),
        reason: reason.to_owned(),
    };
    let applied = cluster.call(&request).await?.applied;
    let extra_fields = json!({ "chart": chart.to_string() });
    print_receipt(
        output,
        applied,
        &context,
        extra_fields,
        &format!("Reset the chart {chart}"),
    )
}

fn render_charts(charts: &v1::ListChartsResponse, layout: Layout) -> String {
    const COLUMNS: [Column<'_>; 9] = [
        Column::key("CHART"),
        Column::key("STATE"),
        Column::main("RISING").numeric(),
        Column::main("FALLING").numeric(),
        Column::main("SINCE"),
        Column::main("AT LEAST"),
        Column::extra("OBSERVED").numeric(),
        Column::extra("LANE"),
        Column::extra("ENTRY").numeric(),
    ];
    if charts.limit_micro_nats == 0 {
        return "The active policy has no drift monitoring; policies trained on outcomes do.".to_owned();
    }
    let percent_of_limit = |sum: u64| format!("{} %", sum * 100 / u64::from(charts.limit_micro_nats));
    let rows = charts.charts.iter().map(|chart| {
        let alarm = chart.alarm.as_ref();
        vec![
            chart.chart.clone(),
            alarm.map_or_else(
                || if chart.seen == 0 { "no data" } else { "steady" }.to_owned(),
                |alarm| format!("{}: {}", words::drift_label(layout), words::trend(alarm.trend)),
            ),
            percent_of_limit(chart.rises_micro_nats),
            percent_of_limit(chart.falls_micro_nats),
            or_dash(alarm.map(|alarm| layout.format_time(alarm.since_ms))),
            or_dash(alarm.map(|alarm| words::tier(alarm.tier))),
            chart.seen.to_string(),
            or_dash(chart.lane.map(|lane| format!("lane-{lane}"))),
            or_dash(alarm.map(|alarm| alarm.entry)),
        ]
    });
    layout.table(&COLUMNS, rows.collect())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn charts_show_percentage_of_alarm_limit() {
        let charts = v1::ListChartsResponse {
            charts: vec![
                v1::DriftChart {
                    chart: "device:l1-radiation".to_owned(),
                    lane: Some(1),
                    modality: v1::Modality::Radiation.into(),
                    seen: 2_411,
                    falls_micro_nats: 14_100_000,
                    alarm: Some(v1::DriftAlarm {
                        trend: v1::DriftTrend::Falls.into(),
                        since_ms: 1_772_366_400_000,
                        entry: 90,
                        tier: v1::Tier::Review.into(),
                        ..Default::default()
                    }),
                    ..Default::default()
                },
                v1::DriftChart {
                    chart: "share:held".to_owned(),
                    seen: 5_000,
                    rises_micro_nats: 3_500_000,
                    ..Default::default()
                },
            ],
            limit_micro_nats: 14_000_000,
            read_point: None,
        };
        let expected = "\
CHART                STATE            RISING  FALLING  SINCE                 AT LEAST  OBSERVED  LANE    ENTRY
device:l1-radiation  DRIFTING: falls     0 %    100 %  2026-03-01 12:00:00Z  review        2411  lane-1     90
share:held           steady             25 %      0 %  -                     -             5000  -           -";
        assert_eq!(render_charts(&charts, Layout::unbounded()), expected);
        let unmonitored = render_charts(&v1::ListChartsResponse::default(), Layout::unbounded());
        assert!(unmonitored.contains("no drift monitoring"), "{unmonitored}");
    }
}
