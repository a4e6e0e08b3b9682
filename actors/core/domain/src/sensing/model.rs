//! Trained models, which interpreters use to compute evidence. The ledger stores them by digest as opaque bytes.

use std::fmt;
use std::sync::Arc;

use crate::base::codec::{Canonical, CodecError, Reader};
use crate::base::id::{Digest, InvalidId};

/// The maximum model size, in bytes. A model is replicated in a single command and held in every replica's memory.
pub const MODEL_BYTES_MAX: usize = 2 << 20;
/// The maximum number of models per cluster.
pub const MODELS_MAX: usize = 64;
/// The byte offset of a model's name, which follows its kind and algorithm.
const NAME_OFFSET: usize = 8;
/// Training includes one of these substrings in a model's name if the data came from the simulator.
const SIMULATED_NAME_MARKERS: [&str; 3] = [
    " declarations from simulation to simulation,",
    " images of simulated lanes,",
    " simulated exports",
];

/// Whether a model of this name was trained on simulated data.
pub fn is_simulated_name(name: &str) -> bool {
    SIMULATED_NAME_MARKERS.iter().any(|part| name.contains(part))
}

/// An immutable trained model, identified by the SHA-256 of its bytes. Cloning is O(1).
#[derive(Clone, PartialEq, Eq)]
pub struct Model(Arc<[u8]>);

impl Model {
    /// Creates a model from its serialised bytes.
    ///
    /// # Errors
    /// Fails if `bytes` is empty or longer than [`MODEL_BYTES_MAX`].
    pub fn new(bytes: impl Into<Arc<[u8]>>) -> Result<Self, InvalidId> {
        let bytes = bytes.into();
        if bytes.is_empty() || bytes.len() > MODEL_BYTES_MAX {
            let size = bytes.len().to_string();
            let reason = format!("it has {size} bytes; 1 to {MODEL_BYTES_MAX} are allowed");
            return Err(InvalidId::new("model", &size, reason));
        }
        Ok(Self(bytes))
    }

    /// Returns the serialised model.
    pub fn bytes(&self) -> &[u8] {
        &self.0
    }

    /// Returns whether the model was trained on simulated data. Decodes only the name.
    pub fn is_simulated(&self) -> bool {
        let mut reader = Reader::new(self.0.get(NAME_OFFSET..).unwrap_or_default());
        String::take(&mut reader).is_ok_and(|name| is_simulated_name(&name))
    }

    /// Returns the digest by which policies refer to the model.
    pub fn digest(&self) -> Digest {
        Digest::of(&self.0)
    }
}

impl fmt::Debug for Model {
    /// Prints the digest and size instead of the raw bytes.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Model({}, {} bytes)", self.digest(), self.0.len())
    }
}

impl Canonical for Model {
    fn put(&self, out: &mut Vec<u8>) {
        // The length always fits, because `new` enforces `MODEL_BYTES_MAX`.
        u32::try_from(self.0.len()).unwrap_or(u32::MAX).put(out);
        out.extend_from_slice(&self.0);
    }

    fn take(from: &mut Reader<'_>) -> Result<Self, CodecError> {
        const ERROR_CONTEXT: &str = "model";
        let length = u32::take(from)? as usize;
        Self::new(from.take(length, ERROR_CONTEXT)?).map_err(|error| CodecError::Invalid {
            what: ERROR_CONTEXT,
            why: error.to_string(),
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::base::codec::{from_bytes, to_bytes};

    #[test]
    fn round_trip_preserves_digest() {
        let model = Model::new([1, 2, 3].as_slice()).unwrap();
        assert_eq!(to_bytes(&model), [0, 0, 0, 3, 1, 2, 3]);
        let decoded: Model = from_bytes(&to_bytes(&model)).unwrap();
        assert_eq!(
            (decoded.digest(), decoded.bytes()),
            (Digest::of(&[1, 2, 3]), model.bytes())
        );
    }

    #[test]
    fn rejects_empty_and_oversized_models() {
        let error = Model::new([].as_slice()).unwrap_err().to_string();
        assert!(error.contains("it has 0 bytes; 1 to 2097152 are allowed"), "{error}");
        assert!(Model::new(vec![0; MODEL_BYTES_MAX + 1]).is_err());
        assert!(Model::new(vec![0; MODEL_BYTES_MAX]).is_ok());
        assert!(from_bytes::<Model>(&[0, 0, 0, 0]).is_err());
        assert!(from_bytes::<Model>(&[255, 255, 255, 255, 1]).is_err());
    }
}
