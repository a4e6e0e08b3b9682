//! Verifies that each record of an installed scanner is signed by its gateway, and that the logged container numbers,
//! alarms and files match the signed ones.

use std::collections::{BTreeMap, BTreeSet};

use ed25519_dalek::{Signature, VerifyingKey};
use portcullis_domain::codec::from_bytes;
use portcullis_domain::event::{Event, Leaf};
use portcullis_domain::finding::{Finding, FindingCode};
use portcullis_domain::id::{DeviceId, Digest, Timestamp};
use portcullis_domain::reading::{ReadingContent, SignedReading};
use portcullis_domain::scan::{Scan, placeholder_number};
use portcullis_wire::reading::decode_reading;
use portcullis_wire::scan::{SignedFields, SignedRecord};

use crate::attachment::{Attachment, AttachmentKind};
use crate::pack::{AttachmentContent, Pack};
use crate::report::Report;

/// How long after the replacement of a key a record signed with it may still be logged. A node checks the signature
/// first and then stores the files, so the key can be replaced before the record reaches the log.
const KEY_GRACE_PERIOD_MS: u64 = 10 * 60 * 1000;

struct RegisteredKey {
    key: Option<[u8; 32]>,
    replaced_at: Option<Timestamp>,
}

#[derive(Default)]
pub(crate) struct GatewaySignatures {
    /// The gateway keys registered for each scanner, oldest first.
    keys: BTreeMap<DeviceId, Vec<RegisteredKey>>,
    /// The salted digests of the records with a valid signature.
    verified: BTreeSet<Digest>,
    /// The digests of the records that could not be checked, by reason.
    unchecked: BTreeMap<&'static str, BTreeSet<Digest>>,
    signed_with_replaced_key: u64,
}

impl GatewaySignatures {
    /// Tracks the scanners' keys, and checks the record of an entry that is in scope.
    pub(crate) fn check_entry(&mut self, pack: &Pack, leaf: &Leaf, in_scope: bool) -> Result<(), String> {
        match &leaf.event {
            Event::ScannerDefined { spec } | Event::ScannerInstalled { spec, .. } => {
                let keys = self.keys.entry(spec.id.clone()).or_default();
                if let Some(last) = keys.last_mut() {
                    last.replaced_at = Some(leaf.at);
                }
                keys.push(RegisteredKey {
                    key: spec.public_key,
                    replaced_at: None,
                });
                Ok(())
            }
            Event::RecordReceived { scan, .. } | Event::ScanRecorded { scan, .. } if in_scope => {
                self.check_record(pack, leaf, scan)
            }
            _ => Ok(()),
        }
    }

    fn check_record(&mut self, pack: &Pack, leaf: &Leaf, scan: &Scan) -> Result<(), String> {
        // A notice only points to a record of another inspection, so it has no signature of its own to check.
        let Some(scanner) = scan.origin.scanner().filter(|_| !scan.is_notice()) else {
            return Ok(());
        };
        let mut skip = |reason: &'static str| -> Result<(), String> {
            self.unchecked
                .entry(reason)
                .or_default()
                .insert(scan.record.unwrap_or(scan.revision));
            Ok(())
        };
        let Some(digest) = scan.record.filter(|_| scan.origin.is_signed_by_gateway()) else {
            return skip("no gateway signed them");
        };
        let AttachmentContent::Present { bytes, .. } = pack.read_attachment(Attachment {
            kind: AttachmentKind::Personal,
            digest,
        })?
        else {
            return skip("their signatures are personal data that the pack lacks");
        };
        let Some(keys) = self.keys.get(scanner) else {
            return skip("the pack lacks their scanner's key");
        };
        let record_error = |problem: &str| format!("the record of {scanner} {problem}");
        let record = SignedRecord::decode(&bytes).ok_or_else(|| record_error("cannot be read"))?;
        let signer = keys
            .iter()
            .rfind(|registered| registered.key.is_some_and(|key| is_signed_with(&record, &key)));
        let signer = signer.ok_or_else(|| record_error("is not signed with the key of its gateway"))?;
        let is_replaced = signer
            .replaced_at
            .is_some_and(|at| leaf.at.millis_since(at) > KEY_GRACE_PERIOD_MS);
        // Require a current key only when the record is first received. The record can be logged again at any later
        // time, when it is matched or assigned to a container, or reanalysed.
        if is_replaced && matches!(leaf.event, Event::RecordReceived { .. }) {
            return Err(record_error("is signed with a key that had been replaced"));
        }
        let signed = record.fields().ok_or_else(|| record_error("cannot be read"))?;
        if !matches_signed_fields(scan, &signed) || !files_match_signed_digests(pack, scan, &signed)? {
            return Err(record_error("differs from what its gateway signed"));
        }
        if self.verified.insert(digest) && is_replaced {
            self.signed_with_replaced_key += 1;
        }
        Ok(())
    }

    pub(crate) fn finish(self, report: &mut Report) {
        report.signed_records = self.verified.len() as u64;
        for (reason, records) in self.unchecked {
            report.not_checked.push(format!(
                "The origin of scanner records, because {reason}: {}.",
                records.len()
            ));
        }
        if self.signed_with_replaced_key > 0 {
            report.notes.push(format!(
                "Scanner records whose key was replaced before their first entry in this period or case: {}.",
                self.signed_with_replaced_key
            ));
        }
    }
}

fn is_signed_with(record: &SignedRecord, key: &[u8; 32]) -> bool {
    let verify = |key: VerifyingKey| key.verify_strict(&record.message, &Signature::from_slice(&record.signature)?);
    VerifyingKey::from_bytes(key).and_then(verify).is_ok()
}

/// Compares a logged scan with the signed fields. The capture time is excluded, because the log stores it in port time
/// and retains the earliest value across revisions.
fn matches_signed_fields(scan: &Scan, signed: &SignedFields) -> bool {
    let fallback = placeholder_number(scan.id, scan.position);
    let container = signed.containers.get(usize::from(scan.position)).unwrap_or(&fallback);
    let mut alarms = signed
        .findings
        .iter()
        .filter(|finding| finding.code == FindingCode::RecognitionAlarm);
    let files = scan
        .files
        .iter()
        .map(|file| (file.kind, file.size, file.stored.is_some()));
    // A portal's alarm is logged with a more specific code than its gateway signs.
    let is_logged = |alarm: &Finding| {
        scan.findings.iter().any(|logged| {
            logged.code.is_vendor_alarm()
                && *logged
                    == Finding {
                        code: logged.code,
                        ..alarm.clone()
                    }
        })
    };
    let logged_container = &scan.named;
    // A joined scan had no container number. It was matched to a container by time and order on its lane.
    (scan.id, scan.revision) == (signed.id, signed.revision)
        && (logged_container == container || scan.is_joined())
        && alarms.all(is_logged)
        && files.eq(signed
            .files
            .iter()
            .map(|(kind, size, digest)| (*kind, *size, digest.is_some())))
}

/// Compares the files in the pack with their signed digests. Absent files are counted as omitted in the report.
fn files_match_signed_digests(pack: &Pack, scan: &Scan, signed: &SignedFields) -> Result<bool, String> {
    for (file, (.., expected)) in scan.files.iter().zip(&signed.files) {
        let Some(digest) = file.stored else { continue };
        let kind = if file.kind.is_personal() {
            AttachmentKind::Personal
        } else {
            AttachmentKind::Readings
        };
        if let AttachmentContent::Present { bytes, .. } = pack.read_attachment(Attachment { kind, digest })? {
            let content = if kind == AttachmentKind::Personal {
                Some(bytes)
            } else {
                unpack_file(&bytes)
            };
            if content.map(|content| Digest::of(&content)) != *expected {
                return Ok(false);
            }
        }
    }
    Ok(true)
}

/// Reassembles an original file from the opaque readings that store it.
fn unpack_file(stored: &[u8]) -> Option<Vec<u8>> {
    let mut content = Vec::new();
    for reading in from_bytes::<Vec<SignedReading>>(stored).ok()? {
        let ReadingContent::Opaque(chunk) = decode_reading(&reading.body).ok()?.content else {
            return None;
        };
        content.extend(chunk);
    }
    Some(content)
}
