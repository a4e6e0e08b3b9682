//! Splits records into pieces that fit in a gRPC message, and reassembles them.

use std::sync::Arc;

use bytes::Bytes;
use futures::{Stream, TryStreamExt as _};
use portcullis_domain::id::Digest;
use portcullis_personal::{CONTENT_MAX, Lookup, Record, SALT_BYTES};
use portcullis_proto::internal::v1::PersonalPiece;
use tonic::Status;

const PIECE_BYTES: usize = 1 << 20;

pub(super) fn split(record: Arc<Record>) -> impl Iterator<Item = PersonalPiece> + Send + 'static {
    (0..record.bytes().len()).step_by(PIECE_BYTES).map(move |start| {
        let bytes = record.bytes();
        let data = Bytes::copy_from_slice(&bytes[start..bytes.len().min(start + PIECE_BYTES)]);
        match start {
            0 => PersonalPiece {
                kind: record.kind().code().into(),
                length: bytes.len() as u32,
                data,
                ..tombstone(record.id())
            },
            _ => PersonalPiece {
                data,
                ..PersonalPiece::default()
            },
        }
    })
}

/// Returns a piece with only an id. Its kind is 0, which marks the record as erased.
pub(super) fn tombstone(id: Digest) -> PersonalPiece {
    PersonalPiece {
        id: Bytes::copy_from_slice(&id.0),
        ..PersonalPiece::default()
    }
}

pub(super) fn decode_id(id: &[u8]) -> Result<Digest, Status> {
    id.try_into()
        .map(Digest)
        .map_err(|_| Status::invalid_argument("a record id must be 32 bytes"))
}

/// Like [`next_record_or_tombstone`], for a stream that must have no tombstones.
pub(super) async fn next_record(
    pieces: &mut (impl Stream<Item = Result<PersonalPiece, Status>> + Unpin),
) -> Result<Option<Record>, Status> {
    let reject_tombstone = |(_, record): (_, Lookup<Record>)| {
        record
            .found()
            .ok_or_else(|| Status::invalid_argument("kind: only the log erases records"))
    };
    next_record_or_tombstone(pieces)
        .await?
        .map(reject_tombstone)
        .transpose()
}

/// The next record of a stream, verified against the hash that is its id.
pub(super) async fn next_record_or_tombstone(
    pieces: &mut (impl Stream<Item = Result<PersonalPiece, Status>> + Unpin),
) -> Result<Option<(Digest, Lookup<Record>)>, Status> {
    let Some(first) = pieces.try_next().await? else {
        return Ok(None);
    };
    let (id, length) = (decode_id(&first.id)?, first.length as usize);
    if first.kind == 0 {
        return Ok(Some((id, Lookup::Erased)));
    }
    if length > SALT_BYTES + CONTENT_MAX {
        return Err(Status::invalid_argument(format!(
            "record {id} has more than {CONTENT_MAX} bytes"
        )));
    }
    let mut bytes = first.data.to_vec();
    while bytes.len() < length {
        let piece = pieces.try_next().await?;
        bytes.extend_from_slice(
            &piece
                .ok_or_else(|| Status::data_loss(format!("record {id} is truncated")))?
                .data,
        );
    }
    let record = Record::verified(id, u8::try_from(first.kind).unwrap_or(0), bytes);
    let record = record.map_err(|error| Status::data_loss(error.to_string()))?;
    Ok(Some((id, Lookup::Found(record))))
}
