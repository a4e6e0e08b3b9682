//! The string type for manifests and labels, most of which are short codes.

use crate::base::codec::{Canonical, CodecError, Reader, put_text};

/// An immutable string. Up to 23 bytes are stored inline, and longer strings are shared between clones.
pub use smol_str::SmolStr as Text;

impl Canonical for Text {
    fn put(&self, out: &mut Vec<u8>) {
        put_text(self, out);
    }
    fn take(from: &mut Reader<'_>) -> Result<Self, CodecError> {
        from.take_str().map(Self::new)
    }
    fn skip(from: &mut Reader<'_>) -> Result<(), CodecError> {
        from.take_str().map(drop)
    }
}

/// Cuts `text` to at most `max` bytes, at a character boundary.
pub(crate) fn truncate(mut text: String, max: usize) -> String {
    let end = (0..=max.min(text.len())).rev().find(|at| text.is_char_boundary(*at));
    text.truncate(end.unwrap_or(0));
    text.shrink_to(max);
    text
}
