//! Derives the salts that make a scan's id and revision keyed hashes. See `docs/adr/scans.md`.
//!
//! The key is the secret of the random draw, which outlives restores. A scan that was logged before the key was
//! replaced keeps the id that the former key gave it.

use aws_lc_rs::hmac;
use portcullis_domain::detail;
use portcullis_domain::equipment::EquipmentId;
use portcullis_domain::id::{Digest, Timestamp};
use portcullis_domain::outcome::RefusalReason;
use portcullis_domain::scan::placeholder_number;
use portcullis_ledger::{Ledger, ScanTarget};
use portcullis_wire::scan::{ScanSalts, Submission};
use portcullis_wire::status;
use tonic::Status;

use super::Scans;
use super::intake::QUORUM;
use crate::closed::{load_events, logged_scans};
use crate::personal::{Lookup, read_error_to_write_error};
use crate::selector::{DRAW_KEY_BYTES, prepare_draw_key};
use crate::services::{READ_RETRY_DELAY, RpcContext, refusal_status};

const ID_CONTEXT: &[u8] = b"portcullis.scan-id.v1\0";
const REVISION_CONTEXT: &[u8] = b"portcullis.scan-revision.v1\0";

/// How much of a submission was logged without salts, before cluster version 7.
#[derive(Clone, Copy, PartialEq, Eq)]
enum LegacyMatch {
    None,
    OtherRevision,
    SameRevision,
}

impl Scans {
    /// Returns the salts for a submission. An id or revision that is already logged without a salt gets none, so that
    /// the ledger recognises it.
    pub(super) async fn salts_for(
        &self,
        rpc: &RpcContext,
        ledger: &Ledger,
        submission: &Submission,
        captured_at: Timestamp,
    ) -> Result<ScanSalts, Status> {
        let mut legacy = legacy_match_in_ledger(ledger, submission, captured_at);
        if legacy == LegacyMatch::None && ledger.may_have_evicted_scan(captured_at) {
            legacy = self.legacy_match_in_log(submission).await;
        }
        if legacy == LegacyMatch::SameRevision {
            return Ok(ScanSalts::default());
        }
        let salts_under = |key: &[u8]| ScanSalts {
            id: (legacy == LegacyMatch::None).then(|| derive_salt(key, ID_CONTEXT, &submission.id.0)),
            revision: Some(derive_salt(key, REVISION_CONTEXT, &submission.signed_bytes())),
        };
        let keys = self.load_keys(rpc, ledger).await?;
        let (current, former) = keys.split_at(DRAW_KEY_BYTES.min(keys.len()));
        for key in former.chunks(DRAW_KEY_BYTES) {
            let salts = salts_under(key);
            let id = salts.logged_id(submission.id);
            if is_known(ledger, id)
                || (ledger.may_have_evicted_scan(captured_at)
                    && !self
                        .logged_revisions(id, &container_numbers(submission, salts))
                        .await
                        .is_empty())
            {
                return Ok(salts);
            }
        }
        Ok(salts_under(current))
    }

    async fn legacy_match_in_log(&self, submission: &Submission) -> LegacyMatch {
        let revisions = self.logged_revisions(submission.id, &submission.containers).await;
        if revisions.contains(&submission.revision()) {
            LegacyMatch::SameRevision
        } else if revisions.is_empty() {
            LegacyMatch::None
        } else {
            LegacyMatch::OtherRevision
        }
    }

    /// Returns the scan's latest revision in each visit of its containers. Ignores read errors, which must not delay a
    /// record that may stop a container.
    async fn logged_revisions(&self, id: Digest, containers: &[EquipmentId]) -> Vec<Digest> {
        let mut revisions = Vec::new();
        for no in self.visits_of_record(id, containers).await.unwrap_or_default() {
            let events = load_events(&self.core.consensus, no).await.unwrap_or_default();
            let scans = logged_scans(&events);
            let latest = scans.iter().rfind(|(_, scan, _)| scan.id == id);
            revisions.extend(latest.map(|(_, scan, _)| scan.revision));
        }
        revisions
    }

    /// Reads the key, followed by the former keys, from this node's store or a peer's. Creates it on first use.
    async fn load_keys(&self, rpc: &RpcContext, ledger: &Ledger) -> Result<Vec<u8>, Status> {
        let core = &self.core;
        let mut record = ledger.draw_key().map(|key| key.secret);
        if record.is_none() {
            // Another request may win the race, so use whichever key the ledger has afterwards.
            core.try_propose(prepare_draw_key(&core.personal, None).await?).await;
            let view = core.read_ledger(QUORUM, rpc).await?.view;
            record = view.ledger.draw_key().map(|key| key.secret);
        }
        let not_created = || {
            status::not_applied(
                "NO_QUORUM",
                "the key for scan ids is not logged yet; retry",
                READ_RETRY_DELAY,
            )
        };
        match core.personal.get(record.ok_or_else(not_created)?).await {
            Ok(Lookup::Found(key)) => Ok(key),
            Err(status) if core.personal.fault().is_some() => Err(read_error_to_write_error(status)),
            // After other errors, gateways retry without the images, which would send the cargo to review.
            _ => {
                let detail = detail!("scan-id-key-pending");
                Err(refusal_status(RefusalReason::LaneBusy, "", detail))
            }
        }
    }
}

/// Returns whether the ledger has any revision of the scan, recorded or in an inbox.
pub(super) fn is_known(ledger: &Ledger, id: Digest) -> bool {
    ledger.is_in_inbox(id) || ledger.inspections_with_scan(id).next().is_some()
}

/// Returns the container numbers to log: those of the record, or one placeholder.
pub(super) fn container_numbers(submission: &Submission, salts: ScanSalts) -> Vec<EquipmentId> {
    if submission.containers.is_empty() {
        return vec![placeholder_number(salts.logged_id(submission.id), 0)];
    }
    salts.logged_containers(submission.id, &submission.containers)
}

fn legacy_match_in_ledger(ledger: &Ledger, submission: &Submission, captured_at: Timestamp) -> LegacyMatch {
    if !is_known(ledger, submission.id) {
        return LegacyMatch::None;
    }
    let hashes = (submission.id, submission.revision());
    // One part suffices: the upgrade may have come between the parts of a record.
    let is_recorded = (0..)
        .zip(container_numbers(submission, ScanSalts::default()))
        .map(|(position, number)| ledger.scan_target(hashes, position, &number, captured_at))
        .any(|target| matches!(target, ScanTarget::Recorded(..)));
    if is_recorded {
        LegacyMatch::SameRevision
    } else {
        LegacyMatch::OtherRevision
    }
}

fn derive_salt(key: &[u8], context: &[u8], message: &[u8]) -> Digest {
    let tag = hmac::sign(&hmac::Key::new(hmac::HMAC_SHA256, key), &[context, message].concat());
    Digest(std::array::from_fn(|index| tag.as_ref()[index]))
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The expected values come from Python's `hmac` and `hashlib`.
    #[test]
    fn keyed_id_and_revision_match_golden_values() {
        let signed = Digest([7; 32]);
        let [id, revision] =
            [ID_CONTEXT, REVISION_CONTEXT].map(|context| Some(derive_salt(&[1; 32], context, &signed.0)));
        let salts = ScanSalts { id, revision };
        assert_eq!(
            salts.logged_id(signed).to_string(),
            "53d9c6057cccf6c5921e39deb0d205552741ea4b6670ef50ea603677b34eac40"
        );
        assert_eq!(
            salts.logged_revision(signed).to_string(),
            "78ce2fc1167eac5ed1c525a1cf8b45fef217f99ccbf5493c85a11a82ac6d76e1"
        );
    }
}
