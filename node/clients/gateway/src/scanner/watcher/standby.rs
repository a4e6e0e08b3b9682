//! Keeps the journal of a gateway that waits for the lease, so that a takeover resubmits only the last minutes.
//!
//! The holder's heartbeats say up to when it has delivered everything in the folder. A scan that this gateway had seen
//! well before then is therefore delivered, whatever the file server's clock shows.

use std::time::{Duration, Instant};

use portcullis_command::failure::Failure;

use super::Folder;
use crate::scanner::sender::Registration;

/// The holder may see a file this much later: file clients cache directories for up to a minute, and a file that was
/// overwritten in a large folder is found only by a sweep.
const VISIBILITY_DELAY: Duration = Duration::from_secs(120);

impl Folder {
    /// Journals the pending scans that the holder has delivered. `registration` was requested at `requested_at`.
    pub(super) fn adopt_deliveries(
        &mut self,
        registration: &Registration,
        requested_at: Instant,
    ) -> Result<(), Failure> {
        let Some((lag, last_scan_ms)) = registration.delivery_lag.zip(registration.last_scan_at_ms) else {
            return Ok(());
        };
        // A holder that watches another folder reports no lag either, but records none of this folder's scans.
        let delivered = self.pending.iter().filter(|(_, scan)| {
            requested_at.saturating_duration_since(scan.first_seen) >= lag + VISIBILITY_DELAY
                && scan.captured_at_ms <= last_scan_ms
        });
        for fingerprints in Vec::from_iter(delivered.map(|(fingerprints, _)| fingerprints.clone())) {
            self.mark_delivered(fingerprints, registration)?;
        }
        Ok(())
    }
}
