//! Injects a new fraud pattern into the second half of the evaluation period. The goods that the pattern uses are
//! chosen from the declarations of the initial training period.

use std::collections::BTreeMap;

use crate::noise::SeededRng;
use crate::risk::Record;

/// The random number stream that selects the declarations to modify.
const INJECTION_RNG_STREAM: u64 = 2;
/// Sets the size of both patterns. The fraud ring makes this share of the declarations. An HS chapter counts as common
/// if it has at least this share of the declarations.
const PATTERN_SHARE: f64 = 0.02;
/// Number of front companies in the fraud ring.
const RING_IMPORTERS: usize = 5;

/// A synthetic fraud pattern.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Pattern {
    /// A few new importers declare one rare commodity, with one route, in 2 % of all declarations.
    Ring,
    /// All declarations in one HS chapter become fraudulent, regardless of importer. Uses the common chapter with the
    /// lowest fraud rate.
    Chapter,
}

/// The evaluation records after injecting a pattern.
pub(super) struct Injection {
    pub(super) records: Vec<Record>,
    /// Indices of the modified records, in ascending order.
    pub(super) injected: Vec<usize>,
    pub(super) description: String,
}

impl Pattern {
    pub(super) fn inject(self, initial: &[Record], evaluation_records: &[Record], seed: u64) -> Injection {
        let (mut records, mut injected) = (evaluation_records.to_vec(), Vec::new());
        let second_half = records.iter_mut().enumerate().skip(evaluation_records.len() / 2);
        let summary = match self {
            Self::Ring => {
                let mut rng = SeededRng::new(seed, INJECTION_RNG_STREAM);
                let cover_goods = pick_rare_goods(initial, rng.unit()).map(|record| record.item.clone());
                let cover_goods = cover_goods.unwrap_or_default();
                for (index, record) in second_half.filter(|_| rng.chance(PATTERN_SHARE)) {
                    record.item.hs6.clone_from(&cover_goods.hs6);
                    record.item.origin.clone_from(&cover_goods.origin);
                    record.item.departure.clone_from(&cover_goods.departure);
                    record.item.importer = format!("injected importer {}", injected.len() % RING_IMPORTERS);
                    injected.push(index);
                }
                format!(
                    "{RING_IMPORTERS} new importers of HS {} from {}",
                    cover_goods.hs6, cover_goods.origin
                )
            }
            Self::Chapter => {
                let target_chapter = lowest_fraud_chapter(initial);
                injected.extend(
                    second_half
                        .filter(|(_, row)| chapter(row) == target_chapter)
                        .map(|(index, _)| index),
                );
                format!("all goods of HS chapter {target_chapter}")
            }
        };
        injected.iter().for_each(|index| records[*index].fraud = true);
        let start_date = evaluation_records
            .get(evaluation_records.len() / 2)
            .map_or("", |record| &record.date);
        Injection {
            records,
            injected,
            description: format!("{summary}, from {start_date} on"),
        }
    }
}

/// Picks a compliant declaration with one of the rarest HS codes, using the random number `uniform` in [0, 1).
fn pick_rare_goods(initial: &[Record], uniform: f64) -> Option<&Record> {
    let mut counts: BTreeMap<&str, usize> = BTreeMap::new();
    for record in initial {
        *counts.entry(&record.item.hs6).or_default() += 1;
    }
    let count = |record: &Record| counts[record.item.hs6.as_str()];
    let compliant = || initial.iter().filter(|record| !record.fraud);
    let min_count = compliant().map(count).min()?;
    let rare: Vec<&Record> = compliant().filter(|record| count(record) == min_count).collect();
    rare.get((uniform * rare.len() as f64) as usize).copied()
}

fn chapter(record: &Record) -> &str {
    record.item.hs6.get(..2).unwrap_or_default()
}

/// Returns the HS chapter with the lowest fraud rate, preferring common chapters.
fn lowest_fraud_chapter(initial: &[Record]) -> &str {
    let mut chapters: BTreeMap<&str, (usize, usize)> = BTreeMap::new();
    for record in initial {
        let (total, frauds) = chapters.entry(chapter(record)).or_default();
        *total += 1;
        *frauds += usize::from(record.fraud);
    }
    let is_rare = |total: usize| (total as f64) < PATTERN_SHARE * initial.len() as f64;
    let cleanest = chapters
        .into_iter()
        .min_by_key(|(_, (total, frauds))| (is_rare(*total), frauds * 1_000_000 / total));
    cleanest.map_or("", |(chapter, _)| chapter)
}
