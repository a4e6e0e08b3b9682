//! Remembers each radiation portal's recent backgrounds, so that any node can tell whether the next one has risen.

use imbl::OrdMap;
use portcullis_domain::codec::canonical;
use portcullis_domain::id::{DeviceId, LaneId, Timestamp};
use portcullis_domain::scan::{Origin, Scan};

use crate::ledger::Ledger;

/// A portal's background is sampled at most this often, so that dense traffic does not make a rise usual sooner.
const SAMPLE_INTERVAL_MS: u64 = 15 * 60 * 1000;
/// A new level becomes the median of this many samples with its fifth, after at least an hour.
const SAMPLES_MAX: usize = 9;

/// An installed scanner, or the streaming portals of a lane.
type PortalKey = (Option<DeviceId>, Option<LaneId>);

#[derive(Debug, Clone, PartialEq, Eq)]
struct Samples {
    latest_at: Timestamp,
    /// In counts/s, oldest first. Never empty.
    rates: Vec<u32>,
}

canonical!(struct Samples { latest_at, rates });

/// The recent backgrounds of all portals. Empty before cluster version 8, whose records are the first to have them.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub(in crate::ledger) struct PortalBackgrounds {
    portals: OrdMap<PortalKey, Samples>,
}

canonical!(struct PortalBackgrounds { portals });

impl PortalBackgrounds {
    /// Samples the background of a record that arrived at `now`, if it has one and a sample is due.
    pub(super) fn record(&mut self, scan: &Scan, now: Timestamp) {
        let Some(rate) = scan.background_rate else { return };
        let key = portal_key(&scan.origin);
        let mut rates = match self.portals.get(&key) {
            Some(known) if known.latest_at.0.abs_diff(now.0) < SAMPLE_INTERVAL_MS => return,
            Some(known) => known.rates[known.rates.len().saturating_sub(SAMPLES_MAX - 1)..].to_vec(),
            None => Vec::new(),
        };
        rates.push(rate);
        self.portals.insert(key, Samples { latest_at: now, rates });
    }

    pub(super) fn remove_scanner(&mut self, id: &DeviceId) {
        self.portals.remove(&(Some(id.clone()), None));
    }
}

impl Ledger {
    /// Returns the median of the recent values of [`Scan::background_rate`] from `origin`, or `None` before the first.
    pub fn usual_background_rate(&self, origin: &Origin) -> Option<u32> {
        let mut rates = self.scans.backgrounds.portals.get(&portal_key(origin))?.rates.clone();
        rates.sort_unstable();
        rates.get(rates.len().saturating_sub(1) / 2).copied()
    }
}

fn portal_key(origin: &Origin) -> PortalKey {
    match origin.scanner() {
        Some(id) => (Some(id.clone()), None),
        None => (None, origin.lane()),
    }
}
