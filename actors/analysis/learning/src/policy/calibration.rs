//! Maps a container's highest score to a threat probability by isotonic regression (pool adjacent violators).

use portcullis_domain::policy::{CalibrationPoint, Tier};

use super::scoring::{ScoredSample, highest_score};

/// Samples are split into this many equal-sized bins before pooling, so that each point is based on many samples.
const INITIAL_BINS: usize = 100;

/// A group of samples with neighbouring scores, which becomes one point of the table.
#[derive(Debug, Clone, Copy, Default)]
struct Block {
    weight: f64,
    threat_weight: f64,
    weighted_score_sum: f64,
}

impl Block {
    fn join(self, other: Self) -> Self {
        Self {
            weight: self.weight + other.weight,
            threat_weight: self.threat_weight + other.threat_weight,
            weighted_score_sum: self.weighted_score_sum + other.weighted_score_sum,
        }
    }

    fn probability(&self) -> f64 {
        self.threat_weight / self.weight
    }
}

/// Builds the calibration table from containers whose verdict depends only on scores. Containers held for other reasons
/// have incomplete evidence, so their scores are not comparable.
pub(super) fn table(scored: &[ScoredSample]) -> Vec<CalibrationPoint> {
    let mut eligible: Vec<(i32, &ScoredSample)> = scored
        .iter()
        .filter(|sample| sample.min_tier == Tier::Release)
        .map(|sample| (highest_score(&sample.scores), sample))
        .collect();
    eligible.sort_by_key(|(score, _)| *score);
    let mut blocks: Vec<Block> = Vec::new();
    for group in eligible.chunks(eligible.len().div_ceil(INITIAL_BINS).max(1)) {
        let mut block = group.iter().fold(Block::default(), |block, (score, sample)| {
            block.join(Block {
                weight: sample.weight,
                threat_weight: if sample.threat.is_some() { sample.weight } else { 0.0 },
                weighted_score_sum: sample.weight * f64::from(*score),
            })
        });
        while let Some(last) = blocks.pop_if(|last| last.probability() >= block.probability()) {
            block = last.join(block);
        }
        blocks.push(block);
    }
    let mut points: Vec<CalibrationPoint> = Vec::new();
    for block in blocks {
        let point = CalibrationPoint {
            score: (block.weighted_score_sum / block.weight).round() as i32,
            ppm: (1_000_000.0 * block.probability()).round() as u32,
        };
        if points
            .last()
            .is_none_or(|last| last.score < point.score && last.ppm <= point.ppm)
        {
            points.push(point);
        }
    }
    points
}

#[cfg(test)]
mod tests {
    use super::*;
    use portcullis_domain::evidence::{ThreatFamily, Weights};

    #[test]
    fn table_is_monotonic_and_matches_threat_frequency() {
        let scored: Vec<ScoredSample> = (0..10_000)
            .map(|i: i32| ScoredSample {
                threat: (i % 10 < i / 1_000).then_some(ThreatFamily::Weapons),
                weight: 1.0,
                scores: Weights([i; 6]),
                min_tier: Tier::Release,
            })
            .collect();
        let points = table(&scored);
        assert!(points.is_sorted_by(|a, b| a.score < b.score && a.ppm <= b.ppm));
        for (point, expected) in points
            .iter()
            .filter(|point| point.score % 1_000 > 100)
            .zip([0, 100_000])
        {
            assert!(point.ppm.abs_diff(expected) < 2_000, "{point:?}");
        }
        assert_eq!(points.last().map(|point| point.ppm), Some(900_000));
    }
}
