//! Converts between stored reading blobs and protobuf messages. A blob holds all readings from one source in one pass
//! and is addressed by its SHA-256 digest.

use portcullis_domain::codec::{Canonical as _, CodecError, Reader};
use portcullis_proto::v1 as pb;
use prost::bytes::Bytes;

/// Splits a stored blob into its signed readings without copying.
///
/// # Errors
/// Fails if the blob is truncated or has trailing bytes.
pub fn encode_kept(kept: &Bytes) -> Result<Vec<pb::SignedReading>, CodecError> {
    let from = &mut Reader::new(kept);
    let part = |from: &mut Reader<'_>| {
        let length = u32::take(from)? as usize;
        Ok::<_, CodecError>(kept.slice_ref(from.take(length, "reading")?))
    };
    let count = u32::take(from)?;
    let mut readings = Vec::new();
    for _ in 0..count {
        let (body, signature) = (part(from)?, part(from)?);
        readings.push(pb::SignedReading { body, signature });
    }
    match from.remaining() {
        0 => Ok(readings),
        count => Err(CodecError::Trailing { count }),
    }
}

/// Rebuilds the stored blob from its readings. The digest in the decision log covers exactly these bytes.
pub fn decode_kept(readings: &[pb::SignedReading]) -> Vec<u8> {
    let length = |bytes: &Bytes| u32::try_from(bytes.len()).unwrap_or(u32::MAX);
    let mut kept = Vec::new();
    u32::try_from(readings.len()).unwrap_or(u32::MAX).put(&mut kept);
    for reading in readings {
        for part in [&reading.body, &reading.signature] {
            length(part).put(&mut kept);
            kept.extend_from_slice(part);
        }
    }
    kept
}

#[cfg(test)]
mod tests {
    use portcullis_domain::codec::to_bytes;
    use portcullis_domain::reading::SignedReading;

    use super::*;

    #[test]
    fn what_a_lane_keeps_comes_back_as_messages_and_gives_the_same_bytes_again() {
        let signed = |byte: u8| SignedReading {
            body: vec![byte; 300],
            signature: vec![byte + 1; 64],
        };
        let kept = Bytes::from(to_bytes(&vec![signed(1), signed(5)]));
        let readings = encode_kept(&kept).unwrap();
        let bodies: Vec<&[u8]> = readings.iter().map(|reading| &reading.body[..]).collect();
        assert_eq!(bodies, [&[1; 300], &[5; 300]]);
        assert_eq!(readings[1].signature[..], [6; 64]);
        assert_eq!(decode_kept(&readings), kept);
        for cut in [0, 3, 40, kept.len() - 1] {
            assert!(encode_kept(&kept.slice(..cut)).is_err(), "{cut}");
        }
        assert!(encode_kept(&Bytes::from([&kept[..], &[0]].concat())).is_err());
    }
}
