//! The `[watch]` section of a policy file, which holds the drift baseline. In its keys, `toll` is the allowance of a
//! CUSUM chart, and `hit` is the increment for a container in the monitored category.

use std::collections::BTreeMap;

use portcullis_domain::policy::{DriftBaseline, SensorKind, Share, ShareBaseline, WeightBaseline};
use serde::{Deserialize, Serialize};

use super::{PolicyFileError, parse_any_modality, parse_tier, unknown_value};

#[derive(Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct DriftBaselineEntry {
    shift_permille: u32,
    /// The alarm threshold of the charts, in micro-nats.
    limit: u32,
    /// The minimum tier of a conclusion that uses a drifting device.
    device_tier: String,
    /// The minimum tier of every conclusion while a port-wide chart drifts.
    port_tier: String,
    #[serde(default)]
    weights: BTreeMap<String, WeightEntry>,
    /// The expected fraction of containers with each monitored outcome, such as `held`.
    #[serde(default)]
    shares: BTreeMap<String, ShareEntry>,
}

#[derive(Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
struct WeightEntry {
    low: i32,
    high: i32,
    mean: i32,
    deviation: u32,
    rise_toll: u32,
    fall_toll: u32,
}

#[derive(Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
struct ShareEntry {
    ppm: u32,
    hit: u32,
    toll: u32,
}

impl DriftBaselineEntry {
    pub(super) fn read(&self, kinds: &[SensorKind]) -> Result<DriftBaseline, PolicyFileError> {
        for key in self.shares.keys() {
            if !Share::ALL.iter().any(|share| share.as_str() == key) {
                return Err(unknown_value(
                    &format!("watch.shares.{key}"),
                    key,
                    Share::ALL.map(Share::as_str),
                ));
            }
        }
        let weights = self.weights.iter().map(|(key, entry)| {
            Ok(WeightBaseline {
                modality: parse_any_modality(&format!("watch.weights.{key}"), key, kinds)?,
                low: entry.low,
                high: entry.high,
                mean: entry.mean,
                deviation: entry.deviation,
                rise_toll: entry.rise_toll,
                fall_toll: entry.fall_toll,
            })
        });
        let shares = Share::ALL.into_iter().filter_map(|share| {
            let ShareEntry { ppm, hit, toll } = *self.shares.get(share.as_str())?;
            Some(ShareBaseline { share, ppm, hit, toll })
        });
        Ok(DriftBaseline {
            shift_permille: self.shift_permille,
            limit: self.limit,
            weights: weights.collect::<Result<_, _>>()?,
            shares: shares.collect(),
            device_tier: parse_tier("watch.device_tier", &self.device_tier)?,
            port_tier: parse_tier("watch.port_tier", &self.port_tier)?,
        })
    }
}

impl From<&DriftBaseline> for DriftBaselineEntry {
    fn from(baseline: &DriftBaseline) -> Self {
        let weight_entry = |reference: &WeightBaseline| {
            let entry = WeightEntry {
                low: reference.low,
                high: reference.high,
                mean: reference.mean,
                deviation: reference.deviation,
                rise_toll: reference.rise_toll,
                fall_toll: reference.fall_toll,
            };
            (reference.modality.to_string(), entry)
        };
        let share_entry = |reference: &ShareBaseline| {
            let ShareBaseline { share, ppm, hit, toll } = *reference;
            (share.to_string(), ShareEntry { ppm, hit, toll })
        };
        Self {
            shift_permille: baseline.shift_permille,
            limit: baseline.limit,
            device_tier: baseline.device_tier.to_string(),
            port_tier: baseline.port_tier.to_string(),
            weights: baseline.weights.iter().map(weight_entry).collect(),
            shares: baseline.shares.iter().map(share_entry).collect(),
        }
    }
}

#[cfg(test)]
mod tests {
    use portcullis_domain::evidence::Modality;
    use portcullis_domain::policy::{Policy, Tier};

    use super::super::{policy_from_toml, policy_to_toml};
    use super::*;

    fn policy() -> Policy {
        let mut policy = Policy::initial();
        policy.watch = Some(DriftBaseline {
            shift_permille: 250,
            limit: 14_150_000,
            weights: vec![WeightBaseline {
                modality: Modality::Radiation,
                low: -9_000,
                high: 3_000,
                mean: -3_000,
                deviation: 1_500,
                rise_toll: 31_250,
                fall_toll: 31_300,
            }],
            shares: vec![ShareBaseline {
                share: Share::Unseen,
                ppm: 10_000,
                hit: 405_465,
                toll: 5_063,
            }],
            device_tier: Tier::Review,
            port_tier: Tier::Release,
        });
        policy
    }

    #[test]
    fn section_round_trips_with_the_same_digest() {
        let text = policy_to_toml(&policy()).unwrap();
        assert!(text.contains("[watch.weights.radiation]"), "{text}");
        let parsed = policy_from_toml(&text).unwrap();
        assert_eq!((parsed.digest(), parsed), (policy().digest(), policy()));
        let without = policy_to_toml(&Policy::initial()).unwrap();
        assert!(!without.contains("watch"), "{without}");
    }

    #[test]
    fn errors_report_the_invalid_key() {
        let text = policy_to_toml(&policy()).unwrap();
        for (from, to, expected) in [
            (
                "device_tier = \"review\"",
                "device_tier = \"maybe\"",
                "watch.device_tier",
            ),
            (
                "device_tier = \"review\"",
                "device_tier = \"release\"",
                "watch.device_tier",
            ),
            ("weights.radiation", "weights.radar", "watch.weights.radar"),
            ("shares.unseen", "shares.unheard", "held, examined, unseen, hiding"),
            ("deviation = 1500", "deviation = 0", "watch.weights.radiation.deviation"),
            ("deviation = 1500", "spread = 1500", "unknown field `spread`"),
        ] {
            assert!(text.contains(from), "{text}");
            let error = policy_from_toml(&text.replacen(from, to, 1)).unwrap_err().to_string();
            assert!(error.contains(expected), "{from} -> {to}: {error}");
        }
    }
}
