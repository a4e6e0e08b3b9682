//! Texts of manifests and labels: codes of a few letters for the most part.

use crate::base::codec::{Canonical, CodecError, Reader, put_text};

/// A text that does not change. Up to 23 bytes are kept in place, longer ones are shared between clones.
pub use smol_str::SmolStr as Text;

impl Canonical for Text {
    fn put(&self, out: &mut Vec<u8>) {
        put_text(self, out);
    }
    fn take(from: &mut Reader<'_>) -> Result<Self, CodecError> {
        from.text().map(Self::new)
    }
    fn skip(from: &mut Reader<'_>) -> Result<(), CodecError> {
        from.text().map(drop)
    }
}
