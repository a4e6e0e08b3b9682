//! Protobuf conversions for drift monitoring: policy settings, drift charts and chart resets.

use portcullis_domain::command::{ExternalBody, ExternalCommand};
use portcullis_domain::drift::{ActiveDriftAlarm, Chart, ChartKey, Trend};
use portcullis_domain::evidence::Modality;
use portcullis_domain::policy::{DriftBaseline, SENSOR_KINDS_MAX, Share, ShareBaseline, WeightBaseline};
use portcullis_ledger::Ledger;
use portcullis_proto::v1 as pb;

use crate::context::decode_context;
use crate::invalid::{self, InvalidField};
use crate::vocabulary::{decode_any_modality, decode_tier, encode_modality, encode_sensor_kind, encode_tier};

/// Decodes a request to reset a drift chart.
///
/// # Errors
/// Fails with the path of the first invalid field. The ledger checks whether the chart exists.
pub fn decode_reset_chart(request: pb::ResetChartRequest) -> Result<ExternalCommand, InvalidField> {
    let context = decode_context(request.context)?;
    Ok(context.command(ExternalBody::ResetChart {
        chart: invalid::parse("chart", &request.chart)?,
        reason: invalid::reason(request.reason)?,
    }))
}

/// Decodes a policy's drift baseline.
///
/// # Errors
/// Fails on the first malformed field. Semantic validation is left to the ledger.
pub(crate) fn decode_drift_baseline(baseline: pb::PolicyWatch) -> Result<DriftBaseline, InvalidField> {
    Ok(DriftBaseline {
        shift_permille: baseline.shift_permille,
        limit: baseline.limit_micro_nats,
        weights: invalid::bounded_list(
            "weights",
            baseline.weights,
            Modality::ALL.len() + SENSOR_KINDS_MAX,
            |entry| {
                Ok(WeightBaseline {
                    modality: decode_any_modality(entry.modality, &entry.sensor_kind)?,
                    low: entry.low_milli_decibans,
                    high: entry.high_milli_decibans,
                    mean: entry.mean_milli_decibans,
                    deviation: entry.deviation_milli_decibans,
                    // A drift chart is a cumulative sum (CUSUM). These two tolls are allowances that are subtracted for
                    // each observation.
                    rise_toll: entry.rise_toll_micro_nats,
                    fall_toll: entry.fall_toll_micro_nats,
                })
            },
        )?,
        // The expected fraction of containers in each monitored category, such as held or examined.
        shares: invalid::bounded_list("shares", baseline.shares, Share::ALL.len(), |entry| {
            Ok(ShareBaseline {
                share: decode_share("share", entry.share)?,
                ppm: entry.ppm,
                // A container in this category adds `hit` to the sum. Any other container subtracts `toll`.
                hit: entry.hit_micro_nats,
                toll: entry.toll_micro_nats,
            })
        })?,
        device_tier: decode_tier("device_tier", baseline.device_tier)?,
        port_tier: decode_tier("port_tier", baseline.port_tier)?,
    })
}

/// Encodes a policy's drift baseline.
pub(crate) fn encode_drift_baseline(baseline: &DriftBaseline) -> pb::PolicyWatch {
    let weight = |entry: &WeightBaseline| pb::PolicyWeightReference {
        modality: encode_modality(entry.modality).into(),
        sensor_kind: encode_sensor_kind(entry.modality),
        low_milli_decibans: entry.low,
        high_milli_decibans: entry.high,
        mean_milli_decibans: entry.mean,
        deviation_milli_decibans: entry.deviation,
        rise_toll_micro_nats: entry.rise_toll,
        fall_toll_micro_nats: entry.fall_toll,
    };
    let share = |entry: &ShareBaseline| pb::PolicyShareReference {
        share: encode_share(entry.share).into(),
        ppm: entry.ppm,
        hit_micro_nats: entry.hit,
        toll_micro_nats: entry.toll,
    };
    pb::PolicyWatch {
        shift_permille: baseline.shift_permille,
        limit_micro_nats: baseline.limit,
        weights: baseline.weights.iter().map(weight).collect(),
        shares: baseline.shares.iter().map(share).collect(),
        device_tier: encode_tier(baseline.device_tier).into(),
        port_tier: encode_tier(baseline.port_tier).into(),
    }
}

fn decode_share(field: &str, value: i32) -> Result<Share, InvalidField> {
    invalid::known_enum(field, value, |variant| match variant {
        pb::DriftShare::Unspecified => None,
        pb::DriftShare::Held => Some(Share::Held),
        pb::DriftShare::Examined => Some(Share::Examined),
        // Required evidence was missing, inconclusive or stale.
        pb::DriftShare::Unseen => Some(Share::Unseen),
        // Like `Unseen`, and the remaining evidence indicates a threat.
        pb::DriftShare::Hiding => Some(Share::Hiding),
    })
}

fn encode_share(share: Share) -> pb::DriftShare {
    match share {
        Share::Held => pb::DriftShare::Held,
        Share::Examined => pb::DriftShare::Examined,
        Share::Unseen => pb::DriftShare::Unseen,
        Share::Hiding => pb::DriftShare::Hiding,
    }
}

/// Encodes the direction of a drift.
pub(crate) fn encode_trend(trend: Trend) -> pb::DriftTrend {
    match trend {
        Trend::Rises => pb::DriftTrend::Rises,
        Trend::Falls => pb::DriftTrend::Falls,
    }
}

/// Encodes the ledger's drift charts, ordered by name.
pub fn encode_charts(ledger: &Ledger) -> Vec<pb::DriftChart> {
    let baseline = ledger.policy().and_then(|(_, policy)| policy.watch.as_ref());
    let charts = ledger.drift_charts();
    charts
        .iter()
        .map(|(key, chart)| pb::DriftChart {
            lane: device_lane(ledger, key),
            ..encode_chart(baseline, key, chart, charts.active_alarm(key))
        })
        .collect()
}

/// Returns the lane of a chart's device. `Chart::lane` is not used, because it is the lane where the last container was
/// concluded. After a rescan, that need not be the device's lane.
fn device_lane(ledger: &Ledger, key: &ChartKey) -> Option<u32> {
    let ChartKey::Device(device) = key else { return None };
    let mut lanes = ledger.lanes();
    let found = lanes.find(|(_, lane)| lane.spec.device(device).is_some());
    let scanner_lane = || {
        ledger
            .scanners()
            .find(|scanner| scanner.devices().contains(device))?
            .lane()
    };
    found.map(|(id, _)| id).or_else(scanner_lane).map(|id| id.0)
}

fn encode_chart(
    baseline: Option<&DriftBaseline>,
    key: &ChartKey,
    chart: &Chart,
    active: Option<&ActiveDriftAlarm>,
) -> pb::DriftChart {
    pb::DriftChart {
        chart: key.to_string(),
        lane: chart.lane.map(|lane| lane.0),
        modality: chart.modality.map_or(0, |modality| encode_modality(modality).into()),
        sensor_kind: chart.modality.map(encode_sensor_kind).unwrap_or_default(),
        seen: chart.seen,
        rises_micro_nats: chart.rises.nats,
        falls_micro_nats: chart.falls.nats,
        alarm: active.map(|active| pb::DriftAlarm {
            trend: encode_trend(active.alarm.trend).into(),
            // The number of containers that the chart had counted when the alarm was raised.
            after: active.alarm.after,
            // The number of containers since the sum was last zero.
            run: active.alarm.run,
            since_ms: active.alarm.since.0,
            inspection: active.alarm.inspection.0,
            entry: active.entry.0,
            at_ms: active.at.0,
            tier: baseline.map_or(0, |baseline| encode_tier(baseline.min_tier_for(key)).into()),
        }),
    }
}

/// Returns the names of the charts with an active drift alarm.
pub fn encode_drifting_charts(ledger: &Ledger) -> Vec<String> {
    ledger
        .drift_charts()
        .drifting()
        .iter()
        .map(ToString::to_string)
        .collect()
}

#[cfg(test)]
mod tests {
    use portcullis_domain::drift::{Cusum, DriftAlarm};
    use portcullis_domain::id::{EntryNo, InspectionNo, LaneId, Timestamp};
    use portcullis_domain::policy::Tier;

    use super::*;
    use crate::context::encode_context;
    use crate::samples;

    fn sample_baseline() -> DriftBaseline {
        DriftBaseline {
            shift_permille: 250,
            limit: 14_150_000,
            weights: vec![WeightBaseline {
                modality: Modality::Radiation,
                low: -9_000,
                high: 3_000,
                mean: -2_000,
                deviation: 1_500,
                rise_toll: 31_250,
                fall_toll: 31_300,
            }],
            shares: Share::ALL
                .map(|share| ShareBaseline {
                    share,
                    ppm: 10_000,
                    hit: 405_465,
                    toll: 5_063,
                })
                .to_vec(),
            device_tier: Tier::Exam,
            port_tier: Tier::Release,
        }
    }

    #[test]
    fn drift_baseline_round_trips() {
        assert_eq!(
            decode_drift_baseline(encode_drift_baseline(&sample_baseline())),
            Ok(sample_baseline())
        );
    }

    #[test]
    fn invalid_baseline_is_reported_by_field_path() {
        type Mutation = fn(&mut pb::PolicyWatch);
        let field = |mutate: Mutation| {
            let mut baseline = encode_drift_baseline(&sample_baseline());
            mutate(&mut baseline);
            decode_drift_baseline(baseline).map_err(|invalid| invalid.field)
        };
        let cases: [(Mutation, &str); 5] = [
            (|w| w.weights[0].modality = 0, "weights[0].modality"),
            (|w| w.shares[1].share = 9, "shares[1].share"),
            (|w| w.shares.extend_from_within(..), "shares"),
            (|w| w.device_tier = 0, "device_tier"),
            (|w| w.port_tier = -1, "port_tier"),
        ];
        for (mutate, expected) in cases {
            assert_eq!(field(mutate), Err(expected.to_owned()));
        }
    }

    #[test]
    fn reset_requires_valid_chart_and_reason() {
        let request = |chart: &str, reason: &str| pb::ResetChartRequest {
            context: Some(encode_context(&samples::context())),
            chart: chart.to_owned(),
            reason: reason.to_owned(),
        };
        let command = decode_reset_chart(request("share:held", "a new trade lane")).unwrap();
        let expected = ExternalBody::ResetChart {
            chart: ChartKey::Share(Share::Held),
            reason: "a new trade lane".to_owned(),
        };
        assert_eq!(command.body, expected);
        let field = |chart: &str, reason: &str| decode_reset_chart(request(chart, reason)).unwrap_err().field;
        assert_eq!(field("held", "why not"), "chart");
        assert_eq!(field("declarations", " "), "reason");
        assert_eq!(field("declarations", &"x".repeat(513)), "reason");
    }

    #[test]
    fn encoded_chart_includes_sums_and_active_alarm() {
        let key = ChartKey::Device("portal".parse().unwrap());
        let chart = Chart {
            lane: Some(LaneId(3)),
            modality: Some(Modality::Radiation),
            seen: 77,
            rises: Cusum::default(),
            falls: Cusum {
                nats: 15_000_000,
                run: 40,
                since: Timestamp(5),
            },
        };
        let active = ActiveDriftAlarm {
            alarm: DriftAlarm {
                chart: key.clone(),
                trend: Trend::Falls,
                lane: chart.lane,
                modality: chart.modality,
                after: 77,
                run: 40,
                since: Timestamp(5),
                inspection: InspectionNo(9),
            },
            entry: EntryNo(100),
            at: Timestamp(6),
        };
        let encoded = encode_chart(Some(&sample_baseline()), &key, &chart, Some(&active));
        assert_eq!((encoded.chart.as_str(), encoded.lane), ("device:portal", Some(3)));
        assert_eq!((encoded.rises_micro_nats, encoded.falls_micro_nats), (0, 15_000_000));
        let alarm = encoded.alarm.unwrap();
        assert_eq!((alarm.trend(), alarm.tier()), (pb::DriftTrend::Falls, pb::Tier::Exam));
        assert_eq!((alarm.after, alarm.run, alarm.entry), (77, 40, 100));
        assert_eq!(encode_chart(None, &key, &chart, None).alarm, None);
    }
}
