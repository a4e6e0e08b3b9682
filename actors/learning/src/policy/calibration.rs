//! Maps a container's highest score to a threat probability by isotonic regression (pool adjacent violators).

use portcullis_domain::policy::{CalibrationPoint, Tier};

use super::scoring::{Scored, highest_score};

/// Samples are split into this many equal-sized bins before pooling, so that each point is based on many samples.
const INITIAL_BINS: usize = 100;

#[derive(Debug, Clone, Copy, Default)]
struct Block {
    weight: f64,
    threats: f64,
    scores: f64,
}

impl Block {
    fn join(self, other: Self) -> Self {
        Self {
            weight: self.weight + other.weight,
            threats: self.threats + other.threats,
            scores: self.scores + other.scores,
        }
    }

    fn probability(&self) -> f64 {
        self.threats / self.weight
    }
}

/// Builds the calibration table from containers whose verdict depends only on scores. Containers held for other reasons
/// have incomplete evidence, so their scores are not comparable.
pub(super) fn table(scored: &[Scored]) -> Vec<CalibrationPoint> {
    let mut eligible: Vec<(i32, &Scored)> = scored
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
                threats: if sample.content.is_some() { sample.weight } else { 0.0 },
                scores: sample.weight * f64::from(*score),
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
            score: (block.scores / block.weight).round() as i32,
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
        let scored: Vec<Scored> = (0..10_000)
            .map(|i: i32| Scored {
                content: (i % 10 < i / 1_000).then_some(ThreatFamily::Weapons),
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
