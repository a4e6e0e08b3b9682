//! Manually uploaded scans. Anybody could upload a clean image, so a second person must review it and decide the case.
//! One person alone must not be able to bypass a control (invariant P15).

use std::sync::Arc;

use portcullis_domain::codec::canonical;
use portcullis_domain::id::{Digest, EntryNo, Principal, Timestamp};
use portcullis_domain::image_review::ImageSource;
use portcullis_domain::inspection::Inspection;
use portcullis_domain::outcome::{Refusal, RefusalReason};
use portcullis_domain::policy::Tier;
use portcullis_domain::scan::Scan;

use crate::ledger::Ledger;

/// How long an [`Upload`] is retained: 90 days, which is longer than an image review stays open after its visit has
/// ended. For an open visit, the scan itself records the uploader permanently.
const UPLOAD_RETENTION_MS: u64 = 90 * 24 * 3600 * 1000;

/// The uploader's origins (the identities that could have acted under their name) at upload time. Stored here because a
/// login's origins expire within a day or two.
#[derive(Debug, Clone, PartialEq)]
pub(super) struct Upload {
    at: Timestamp,
    origins: Vec<String>,
}

canonical!(struct Upload { at, origins });

/// If `scan` is an upload, sets its uploader to the command's principal.
pub(super) fn with_uploader(mut scan: Arc<Scan>, by: &Principal) -> Arc<Scan> {
    if scan.uploader().is_some() {
        Arc::make_mut(&mut scan).set_uploader(by.as_str());
    }
    scan
}

impl Ledger {
    pub(super) fn record_upload(&mut self, scan: &Scan, at: Timestamp) {
        let origins = self.uploader_origins(scan.id, Some(scan));
        let uploads = &mut self.scans.traffic.inbox.uploads;
        let expired = uploads
            .iter()
            .filter(|(_, upload)| at.millis_since(upload.at) > UPLOAD_RETENTION_MS);
        for id in Vec::from_iter(expired.map(|(id, _)| *id)) {
            uploads.remove(&id);
        }
        uploads.insert(scan.id, Upload { at, origins });
    }

    /// Whether a scan is an upload that still needs a decision, because no officer has released the container since
    /// this revision was recorded.
    pub(super) fn is_undecided_upload(&self, case: &Inspection, scan: &Scan) -> bool {
        scan.uploader().is_some()
            && case
                .scan(scan.id)
                .is_none_or(|known| known.suspicion > Tier::Release || known.scan.revision != scan.revision)
    }

    /// Refuses a release by anyone who could have uploaded one of the container's scans, even in an emergency.
    pub(in crate::ledger) fn check_not_uploader(&self, by: &Principal, case: &Inspection) -> Result<(), Refusal> {
        let recorded = case.scans.iter().map(|attached| &*attached.scan);
        for scan in recorded.chain(self.scans.traffic.inbox.records_of(case.no)) {
            if self.may_have_uploaded(by, scan.id, Some(scan)) {
                let detail = detail!("release-own-upload", principal = by, inspection = case.no);
                return Err(Refusal::typed(RefusalReason::OwnRuling, "context.principal", detail));
            }
        }
        Ok(())
    }

    /// Whether `by` could have uploaded the image of an open review.
    pub(in crate::ledger) fn is_own_upload(&self, by: &Principal, review: EntryNo) -> bool {
        self.open_review(review)
            .is_some_and(|open| match open.review.task.source {
                ImageSource::Scan(id) => {
                    let recorded = self.cases.get(open.inspection).and_then(|case| case.scan(id));
                    self.may_have_uploaded(by, id, recorded.map(|attached| &*attached.scan))
                }
                ImageSource::Pass(_) => false,
            })
    }

    fn may_have_uploaded(&self, by: &Principal, id: Digest, scan: Option<&Scan>) -> bool {
        let origins = self.uploader_origins(id, scan);
        !origins.is_empty() && self.origins_of(by).iter().any(|origin| origins.contains(origin))
    }

    /// Returns the uploader's origins, both at upload time and now. Empty unless the scan was uploaded. `scan` is
    /// `None` once its visit has ended.
    fn uploader_origins(&self, id: Digest, scan: Option<&Scan>) -> Vec<String> {
        let uploader = scan.and_then(|scan| scan.uploader()?.parse::<Principal>().ok());
        let mut origins = uploader.map(|name| self.origins_of(&name)).unwrap_or_default();
        if let Some(upload) = self.scans.traffic.inbox.uploads.get(&id) {
            origins.extend_from_slice(&upload.origins);
        }
        origins.sort_unstable();
        origins.dedup();
        origins
    }
}
