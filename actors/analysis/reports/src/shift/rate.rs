//! Counts each lane's passes, and measures its rate while it is busy.

use std::collections::BTreeMap;

use portcullis_domain::id::{LaneId, Timestamp};

use crate::facts::{Facts, Pass};
use crate::kpi::lanes::Interruption;
use crate::period::{HOUR_MS, Period};

/// A cycle longer than this multiple of the median is a pause, which says nothing about the rate.
const PAUSE_FACTOR: u64 = 10;

/// The passes of each lane, each with the time since which its container had waited.
#[derive(Debug, Default)]
pub(super) struct LanePasses(BTreeMap<LaneId, Vec<(Pass, Option<Timestamp>)>>);

/// One lane's work in a period.
#[derive(Debug, Default)]
pub(super) struct LaneWork {
    pub(super) scans: u64,
    pub(super) passes_without_reading: u64,
    /// The number of busy cycles from which `per_hour` is measured.
    pub(super) cycles: u64,
    pub(super) per_hour: f64,
}

impl LanePasses {
    pub(super) fn add(&mut self, pass: &Pass, row: &Facts, period: Period) {
        let is_running = row.running_pass() == Some(pass) && pass.scanned_at.is_none();
        if let Some(lane) = pass.lane
            && period.contains(pass.scanned_at.unwrap_or(pass.at))
            && !is_running
        {
            let passes = self.0.entry(lane).or_default();
            passes.push((*pass, row.lane_use.waiting_since(pass)));
        }
    }

    /// A busy lane calls up a container when the one before starts its pass. The time between two starts is therefore
    /// the time between two call-ups, and installed scanners have it too.
    pub(super) fn work(&self, lane: LaneId, interruptions: &[Interruption]) -> LaneWork {
        let mut passes = self.0.get(&lane).cloned().unwrap_or_default();
        passes.sort_by_key(|(pass, _)| pass.at);
        let mut cycles_ms = Vec::new();
        for ((pass, _), (next, waiting_since)) in passes.iter().zip(passes.iter().skip(1)) {
            let overlaps = |gap: &Interruption| gap.from < next.at && gap.until.is_none_or(|until| pass.at < until);
            // The containers of one truck share a pass.
            if pass.at < next.at
                && waiting_since.is_some_and(|since| since <= pass.at)
                && !interruptions.iter().any(overlaps)
            {
                cycles_ms.push(next.at.millis_since(pass.at));
            }
        }
        cycles_ms.sort_unstable();
        let longest_ms = cycles_ms.get(cycles_ms.len() / 2).map_or(0, |ms| ms * PAUSE_FACTOR);
        cycles_ms.retain(|ms| *ms <= longest_ms);
        let scans = passes.iter().filter(|(pass, _)| pass.scanned_at.is_some()).count() as u64;
        let cycles = cycles_ms.len() as u64;
        LaneWork {
            scans,
            passes_without_reading: passes.len() as u64 - scans,
            cycles,
            per_hour: (cycles * HOUR_MS) as f64 / cycles_ms.iter().sum::<u64>().max(1) as f64,
        }
    }
}
