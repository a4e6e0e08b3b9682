//! Stores original scan files and derived readings as blobs in the raw reading store.
//!
//! Each blob includes its inspection number. Containers that share a scan therefore have separate copies with
//! independent retention.

mod derived;

use bytes::Bytes;
use portcullis_actors::block_in_place;
use portcullis_domain::id::{DeviceId, Digest, InspectionNo, SampleNo, Timestamp};
use portcullis_domain::reading::{Reading, ReadingContent, ReadingHeader};
use portcullis_domain::scan::{FileKind, Scan};
use portcullis_proto::v1 as pb;
use portcullis_scans::with_sample_numbers;
use portcullis_wire::reading::{READING_BODY_MAX, decode_reading, encode_reading};
use portcullis_wire::reading_blob::{readings_from_blob, readings_to_blob};
use portcullis_wire::status;
use tonic::Status;

use super::Scans;
use crate::services::READ_RETRY_DELAY;

/// Leaves space for the reading header.
const CHUNK_BYTES: usize = READING_BODY_MAX - 1024;

/// The device, inspection and capture time written into the headers of a blob's readings.
pub(super) struct ReadingOrigin<'a> {
    pub(super) device: &'a DeviceId,
    pub(super) inspection: InspectionNo,
    pub(super) captured_at: Timestamp,
}

/// A file's position in its record, its kind and its bytes.
pub(super) type OriginalFile = (usize, FileKind, Bytes);

impl ReadingOrigin<'_> {
    /// Encodes readings in the format that lanes store, but without signatures.
    pub(super) fn pack(&self, contents: &[ReadingContent]) -> (Digest, Bytes) {
        let reading = |(sequence, (sample, content)): (u64, (SampleNo, &ReadingContent))| {
            let header = ReadingHeader {
                device: self.device.clone(),
                boot: 1,
                sequence,
                captured_at: self.captured_at,
                inspection: Some(self.inspection),
                pass: None,
                equipment: None,
                sample,
            };
            let content = content.clone();
            pb::SignedReading {
                body: encode_reading(&Reading { header, content }).into(),
                signature: Bytes::new(),
            }
        };
        let bytes = readings_to_blob(&Vec::from_iter((1..).zip(with_sample_numbers(contents)).map(reading)));
        (Digest::of(&bytes), bytes.into())
    }

    /// Encodes a file as a sequence of opaque readings.
    pub(super) fn pack_file(&self, content: &[u8]) -> (Digest, Bytes) {
        let chunks = content.chunks(CHUNK_BYTES);
        self.pack(&Vec::from_iter(
            chunks.map(|chunk| ReadingContent::Opaque(chunk.to_vec())),
        ))
    }
}

/// Points `scan.files` at the inspection's own copies of the files. Returns the new copies, which the caller must
/// store.
pub(super) fn copy_files(scan: &mut Scan, inspection: InspectionNo, files: &[OriginalFile]) -> Vec<(Digest, Bytes)> {
    let Some(device) = scan.origin.scanner() else {
        return Vec::new();
    };
    let origin = ReadingOrigin {
        device,
        inspection,
        captured_at: scan.captured_at,
    };
    let copies = files.iter().filter_map(|(position, _, content)| {
        let (digest, bytes) = block_in_place(|| origin.pack_file(content));
        (scan.files[*position].stored.replace(digest) != Some(digest)).then_some((digest, bytes))
    });
    copies.collect()
}

/// The inverse of [`ReadingOrigin::pack_file`].
fn unpack_file(digest: Digest, blob: &Bytes) -> Result<Bytes, Status> {
    let damaged = || status::internal(&format!("readings {digest} are not a file"));
    let mut content = Vec::new();
    for signed in readings_from_blob(blob).map_err(|_| damaged())? {
        match decode_reading(&signed.body).map(|reading| reading.content) {
            Ok(ReadingContent::Opaque(chunk)) => content.extend(chunk),
            _ => return Err(damaged()),
        }
    }
    Ok(content.into())
}

impl Scans {
    /// Stores files and readings so that they survive the loss of a node.
    pub(super) async fn store_blobs(
        &self,
        inspection: InspectionNo,
        mut blobs: Vec<(Digest, Bytes)>,
    ) -> Result<(), Status> {
        blobs.sort_by_key(|(digest, _)| *digest);
        blobs.dedup_by_key(|(digest, _)| *digest);
        let stored = self.core.consensus.store_readings(inspection, blobs).await;
        stored.map_err(|error| status::not_applied("READING_AWAY", &error.to_string(), READ_RETRY_DELAY))
    }

    /// Loads an original file from the raw reading store. Returns `None` if it is not found.
    pub(super) async fn load_original(&self, digest: Digest) -> Result<Option<Bytes>, Status> {
        let blob = self.readings.load_blob(digest).await?;
        blob.map(|blob| unpack_file(digest, &blob)).transpose()
    }

    /// Loads the scan's stored files whose kind passes `include`. Returns `None` if any of them is lost.
    pub(super) async fn load_originals(
        &self,
        scan: &Scan,
        include: fn(FileKind) -> bool,
    ) -> Result<Option<Vec<OriginalFile>>, Status> {
        let mut found = Vec::new();
        for (position, file) in scan.files.iter().enumerate() {
            let Some(digest) = file.stored.filter(|_| include(file.kind)) else {
                continue;
            };
            match self.load_original(digest).await? {
                Some(content) => found.push((position, file.kind, content)),
                None => return Ok(None),
            }
        }
        Ok(Some(found))
    }
}
