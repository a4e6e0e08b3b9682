//! The canonical byte format: one encoding for decision-log leaves, Raft command records and ledger snapshots.
//!
//! A value has the same encoding on every machine and in every later version. Integers are big-endian and fixed-width,
//! and lengths are `u32`. An option is a presence byte followed by the value, a struct is its fields in order, and an
//! enum is a tag byte followed by its fields. Maps are sorted lists of pairs. There are no floats and no padding.
//!
//! Decoding rejects trailing bytes, unknown tags and lengths that exceed the input, so arbitrary input never causes a
//! panic and allocation is bounded by the input size. Tags are never reused and fields are never reordered; golden
//! tests enforce this.

use thiserror::Error;

/// An error while decoding canonical bytes.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
pub enum CodecError {
    /// The input ended inside a value.
    #[error("unexpected end of input in {what}")]
    Truncated {
        /// The type that was being read.
        what: &'static str,
    },
    /// An enum tag that this version does not know.
    #[error("unknown tag {tag} for {what}")]
    UnknownTag {
        /// The type that was being read.
        what: &'static str,
        /// The tag byte found.
        tag: u8,
    },
    /// The decoded value is invalid for its type.
    #[error("invalid {what}: {why}")]
    Invalid {
        /// The type that was being read.
        what: &'static str,
        /// The reason.
        why: String,
    },
    /// Bytes were left over after the value.
    #[error("{count} trailing bytes after the value")]
    Trailing {
        /// The number of trailing bytes.
        count: usize,
    },
}

/// Reads canonical bytes from the front of a slice.
#[derive(Debug)]
pub struct Reader<'a> {
    rest: &'a [u8],
    max_text_len: usize,
    /// If set, typed details are decoded as their legacy sentences, and counted here.
    pub(crate) downgraded_details: Option<usize>,
    /// Whether a principal with an accented letter has been read.
    pub(crate) has_accented_name: bool,
}

impl<'a> Reader<'a> {
    /// Creates a reader over `bytes`.
    pub fn new(bytes: &'a [u8]) -> Self {
        Self {
            rest: bytes,
            max_text_len: 0,
            downgraded_details: None,
            has_accented_name: false,
        }
    }

    /// Takes exactly `count` bytes.
    pub fn take(&mut self, count: usize, type_name: &'static str) -> Result<&'a [u8], CodecError> {
        if self.rest.len() < count {
            return Err(CodecError::Truncated { what: type_name });
        }
        let (head, tail) = self.rest.split_at(count);
        self.rest = tail;
        Ok(head)
    }

    /// Takes a fixed-size array.
    pub fn array<const N: usize>(&mut self, type_name: &'static str) -> Result<[u8; N], CodecError> {
        let mut out = [0; N];
        out.copy_from_slice(self.take(N, type_name)?);
        Ok(out)
    }

    /// Reads a string without copying it.
    pub(crate) fn take_str(&mut self) -> Result<&'a str, CodecError> {
        let len = u32::take(self)? as usize;
        self.max_text_len = self.max_text_len.max(len);
        std::str::from_utf8(self.take(len, "text")?).map_err(|error| CodecError::Invalid {
            what: "text",
            why: error.to_string(),
        })
    }

    /// Returns the number of unread bytes.
    pub fn remaining(&self) -> usize {
        self.rest.len()
    }

    /// Returns the unread bytes.
    pub fn rest(&self) -> &'a [u8] {
        self.rest
    }

    /// Returns the length of the longest string read or skipped so far, in bytes.
    pub(crate) fn max_text_len(&self) -> usize {
        self.max_text_len
    }
}

/// A type with a canonical encoding.
pub trait Canonical: Sized {
    /// Appends the encoding of `self` to `out`.
    fn put(&self, out: &mut Vec<u8>);
    /// Decodes the next value.
    fn take(from: &mut Reader<'_>) -> Result<Self, CodecError>;
    /// Skips the next value, without constructing it where possible. Rejects the same inputs as [`take`](Self::take).
    fn skip(from: &mut Reader<'_>) -> Result<(), CodecError> {
        Self::take(from).map(drop)
    }
}

/// Skips a list and returns its number of elements.
pub(crate) fn skip_list<T: Canonical>(from: &mut Reader<'_>) -> Result<usize, CodecError> {
    let len = u32::take(from)? as usize;
    if len > from.remaining() {
        return Err(CodecError::Truncated { what: "list" });
    }
    (0..len).try_for_each(|_| T::skip(from))?;
    Ok(len)
}

/// Skips a struct field. The accessor is used only to infer the field's type.
pub fn skip_field<S, T: Canonical>(from: &mut Reader<'_>, _: fn(&S) -> &T) -> Result<(), CodecError> {
    T::skip(from)
}

/// Returns the canonical encoding of `value`.
pub fn to_bytes<T: Canonical>(value: &T) -> Vec<u8> {
    // Enough for most leaves and commands. Reallocating would cost more than the encoding itself.
    let mut out = Vec::with_capacity(512);
    value.put(&mut out);
    out
}

/// Reads a value that must fill `bytes` exactly.
pub fn from_bytes<T: Canonical>(bytes: &[u8]) -> Result<T, CodecError> {
    let mut reader = Reader::new(bytes);
    let value = T::take(&mut reader)?;
    match reader.remaining() {
        0 => Ok(value),
        count => Err(CodecError::Trailing { count }),
    }
}

macro_rules! canonical_int {
    ($($int:ty),*) => {$(
        impl Canonical for $int {
            fn put(&self, out: &mut Vec<u8>) {
                out.extend_from_slice(&self.to_be_bytes());
            }
            fn take(from: &mut Reader<'_>) -> Result<Self, CodecError> {
                Ok(Self::from_be_bytes(from.array(stringify!($int))?))
            }
        }
    )*};
}
canonical_int!(u8, u16, u32, u64, i32, i64);

impl Canonical for bool {
    fn put(&self, out: &mut Vec<u8>) {
        out.push(u8::from(*self));
    }
    fn take(from: &mut Reader<'_>) -> Result<Self, CodecError> {
        match u8::take(from)? {
            0 => Ok(false),
            1 => Ok(true),
            tag => Err(CodecError::UnknownTag { what: "bool", tag }),
        }
    }
}

impl<const N: usize> Canonical for [u8; N] {
    fn put(&self, out: &mut Vec<u8>) {
        out.extend_from_slice(self);
    }
    fn take(from: &mut Reader<'_>) -> Result<Self, CodecError> {
        from.array("byte array")
    }
}

impl<const N: usize> Canonical for [i32; N] {
    fn put(&self, out: &mut Vec<u8>) {
        for value in self {
            value.put(out);
        }
    }
    fn take(from: &mut Reader<'_>) -> Result<Self, CodecError> {
        let mut out = [0; N];
        for value in &mut out {
            *value = i32::take(from)?;
        }
        Ok(out)
    }
}

/// Writes the length of a list or text.
pub fn put_len(len: usize, out: &mut Vec<u8>) {
    let len = u32::try_from(len).expect("a canonical value is far below 4 GiB: every input has a size limit");
    len.put(out);
}

pub(crate) fn put_text(text: &str, out: &mut Vec<u8>) {
    put_len(text.len(), out);
    out.extend_from_slice(text.as_bytes());
}

impl Canonical for String {
    fn put(&self, out: &mut Vec<u8>) {
        put_text(self, out);
    }
    fn take(from: &mut Reader<'_>) -> Result<Self, CodecError> {
        from.take_str().map(str::to_owned)
    }
}

impl<T: Canonical> Canonical for Option<T> {
    fn put(&self, out: &mut Vec<u8>) {
        match self {
            None => out.push(0),
            Some(value) => {
                out.push(1);
                value.put(out);
            }
        }
    }
    fn skip(from: &mut Reader<'_>) -> Result<(), CodecError> {
        match u8::take(from)? {
            0 => Ok(()),
            1 => T::skip(from),
            tag => Err(CodecError::UnknownTag { what: "option", tag }),
        }
    }
    fn take(from: &mut Reader<'_>) -> Result<Self, CodecError> {
        match u8::take(from)? {
            0 => Ok(None),
            1 => Ok(Some(T::take(from)?)),
            tag => Err(CodecError::UnknownTag { what: "option", tag }),
        }
    }
}

impl<T: Canonical> Canonical for Vec<T> {
    fn put(&self, out: &mut Vec<u8>) {
        put_len(self.len(), out);
        for value in self {
            value.put(out);
        }
    }
    fn skip(from: &mut Reader<'_>) -> Result<(), CodecError> {
        skip_list::<T>(from).map(drop)
    }
    fn take(from: &mut Reader<'_>) -> Result<Self, CodecError> {
        let len = u32::take(from)? as usize;
        // Every element takes at least one byte, so a larger length is corrupt. Reject it before allocating.
        if len > from.remaining() {
            return Err(CodecError::Truncated { what: "list" });
        }
        let mut out = Vec::with_capacity(len.min(4096));
        for _ in 0..len {
            out.push(T::take(from)?);
        }
        Ok(out)
    }
}

impl<T: Canonical> Canonical for std::sync::Arc<T> {
    fn put(&self, out: &mut Vec<u8>) {
        (**self).put(out);
    }
    fn take(from: &mut Reader<'_>) -> Result<Self, CodecError> {
        Ok(Self::new(T::take(from)?))
    }
}

impl<T: Canonical> Canonical for Box<T> {
    fn put(&self, out: &mut Vec<u8>) {
        (**self).put(out);
    }
    fn take(from: &mut Reader<'_>) -> Result<Self, CodecError> {
        Ok(Self::new(T::take(from)?))
    }
}

/// Encoded in the same way as a `Vec`.
impl<T: Canonical> Canonical for std::sync::Arc<[T]> {
    fn put(&self, out: &mut Vec<u8>) {
        put_len(self.len(), out);
        for value in self.iter() {
            value.put(out);
        }
    }

    fn take(from: &mut Reader<'_>) -> Result<Self, CodecError> {
        Vec::<T>::take(from).map(Self::from)
    }
}

impl<A: Canonical, B: Canonical> Canonical for (A, B) {
    fn put(&self, out: &mut Vec<u8>) {
        self.0.put(out);
        self.1.put(out);
    }
    fn take(from: &mut Reader<'_>) -> Result<Self, CodecError> {
        Ok((A::take(from)?, B::take(from)?))
    }
}

impl Canonical for () {
    fn put(&self, _: &mut Vec<u8>) {}
    fn take(_: &mut Reader<'_>) -> Result<Self, CodecError> {
        Ok(())
    }
}

/// Encoded as a list of pairs sorted by key. Decoding rejects unsorted keys, so each map has exactly one encoding.
impl<K, V> Canonical for imbl::OrdMap<K, V>
where
    K: Canonical + Ord + Clone,
    V: Canonical + Clone,
{
    fn put(&self, out: &mut Vec<u8>) {
        put_len(self.len(), out);
        for (key, value) in self {
            key.put(out);
            value.put(out);
        }
    }
    fn take(from: &mut Reader<'_>) -> Result<Self, CodecError> {
        let len = u32::take(from)? as usize;
        let mut out = Self::new();
        let mut last: Option<K> = None;
        for _ in 0..len {
            let key = K::take(from)?;
            if last.as_ref().is_some_and(|last| *last >= key) {
                return Err(CodecError::Invalid {
                    what: "map",
                    why: "keys are not in order".to_owned(),
                });
            }
            let value = V::take(from)?;
            last = Some(key.clone());
            out.insert(key, value);
        }
        Ok(out)
    }
}

/// Encoded in the same way as a `Vec`.
impl<T: Canonical + Clone> Canonical for imbl::Vector<T> {
    fn put(&self, out: &mut Vec<u8>) {
        put_len(self.len(), out);
        for value in self {
            value.put(out);
        }
    }
    fn take(from: &mut Reader<'_>) -> Result<Self, CodecError> {
        let len = u32::take(from)?;
        (0..len).map(|_| T::take(from)).collect()
    }
}

/// Implements [`Canonical`] for a struct (fields in the order given), a tuple struct of one field, or an enum (tag and
/// fields). `text & facts` encodes a sentence and its optional typed form as one [`Detail`](crate::detail::Detail).
#[macro_export]
macro_rules! canonical {
    (@put $out:ident $field:ident) => { $crate::codec::Canonical::put($field, $out) };
    (@put $out:ident $text:ident $facts:ident) => { $crate::detail::encoding::put_fields($text, $facts, $out) };
    (@take $from:ident $field:ident) => { let $field = $crate::codec::Canonical::take($from)?; };
    (@take $from:ident $text:ident $facts:ident) => {
        let ($text, $facts) = <$crate::detail::Detail as $crate::codec::Canonical>::take($from)?.into_fields();
    };
    (struct $name:ident { $($field:ident),* $(,)? }) => {
        impl $crate::codec::Canonical for $name {
            fn put(&self, out: &mut Vec<u8>) {
                let Self { $($field),* } = self;
                $($crate::codec::Canonical::put($field, out);)*
            }
            fn take(from: &mut $crate::codec::Reader<'_>) -> Result<Self, $crate::codec::CodecError> {
                $(let $field = $crate::codec::Canonical::take(from)?;)*
                Ok(Self { $($field),* })
            }
            fn skip(from: &mut $crate::codec::Reader<'_>) -> Result<(), $crate::codec::CodecError> {
                $($crate::codec::skip_field(from, |this: &Self| &this.$field)?;)*
                Ok(())
            }
        }
    };
    (struct $name:ident { $($field:ident $(& $facts:ident)?),* $(,)? }) => {
        impl $crate::codec::Canonical for $name {
            fn put(&self, out: &mut Vec<u8>) {
                let Self { $($field $(, $facts)?),* } = self;
                $($crate::codec::canonical!(@put out $field $($facts)?);)*
            }
            fn take(from: &mut $crate::codec::Reader<'_>) -> Result<Self, $crate::codec::CodecError> {
                $($crate::codec::canonical!(@take from $field $($facts)?);)*
                Ok(Self { $($field $(, $facts)?),* })
            }
        }
    };
    // Fields listed after `besides` are not encoded and decode to their defaults. They must be persisted separately if
    // needed.
    (struct $name:ident { $($field:ident),* $(,)? } besides { $($unencoded:ident),* $(,)? }) => {
        impl $crate::codec::Canonical for $name {
            fn put(&self, out: &mut Vec<u8>) {
                let Self { $($field,)* $($unencoded: _),* } = self;
                $($crate::codec::Canonical::put($field, out);)*
            }
            fn take(from: &mut $crate::codec::Reader<'_>) -> Result<Self, $crate::codec::CodecError> {
                $(let $field = $crate::codec::Canonical::take(from)?;)*
                Ok(Self { $($field,)* $($unencoded: Default::default()),* })
            }
        }
    };
    (newtype $name:ident) => {
        impl $crate::codec::Canonical for $name {
            fn put(&self, out: &mut Vec<u8>) {
                $crate::codec::Canonical::put(&self.0, out);
            }
            fn take(from: &mut $crate::codec::Reader<'_>) -> Result<Self, $crate::codec::CodecError> {
                Ok(Self($crate::codec::Canonical::take(from)?))
            }
        }
    };
    (enum $name:ident { $($tag:literal => $variant:ident $({ $($field:ident $(& $facts:ident)?),* $(,)? })? $(( $inner:ident ))?),* $(,)? }) => {
        impl $crate::codec::Canonical for $name {
            fn put(&self, out: &mut Vec<u8>) {
                match self {
                    $(Self::$variant $({ $($field $(, $facts)?),* })? $(( $inner ))? => {
                        out.push($tag);
                        $($($crate::codec::canonical!(@put out $field $($facts)?);)*)?
                        $($crate::codec::Canonical::put($inner, out);)?
                    })*
                }
            }
            fn take(from: &mut $crate::codec::Reader<'_>) -> Result<Self, $crate::codec::CodecError> {
                match <u8 as $crate::codec::Canonical>::take(from)? {
                    $($tag => {
                        $($($crate::codec::canonical!(@take from $field $($facts)?);)*)?
                        $(let $inner = $crate::codec::Canonical::take(from)?;)?
                        Ok(Self::$variant $({ $($field $(, $facts)?),* })? $(( $inner ))?)
                    })*
                    tag => Err($crate::codec::CodecError::UnknownTag { what: stringify!($name), tag }),
                }
            }
        }
    };
}
pub use canonical;

/// Writes a field that was added in a later version, as `tag` followed by the value. Writes nothing if the field has
/// its default value. The decoder detects the field by its tag, so the next field must never begin with that byte.
pub fn put_tagged<T: Canonical + Default + PartialEq>(tag: u8, value: &T, out: &mut Vec<u8>) {
    if *value != T::default() {
        out.push(tag);
        value.put(out);
    }
}

/// Reads a field written by [`put_tagged`].
pub fn take_tagged<T: Canonical + Default + PartialEq>(
    tag: u8,
    type_name: &'static str,
    from: &mut Reader<'_>,
) -> Result<T, CodecError> {
    if from.rest().first() != Some(&tag) {
        return Ok(T::default());
    }
    u8::skip(from)?;
    let value = Some(T::take(from)?).filter(|value| *value != T::default());
    value.ok_or_else(|| CodecError::Invalid {
        what: type_name,
        why: "an empty one is left out".to_owned(),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rejects_oversized_list_length_before_allocating() {
        let bytes = [0xff, 0xff, 0xff, 0xff, 1];
        assert_eq!(
            from_bytes::<Vec<u64>>(&bytes),
            Err(CodecError::Truncated { what: "list" })
        );
    }

    #[test]
    fn rejects_trailing_bytes() {
        assert_eq!(from_bytes::<u8>(&[1, 2]), Err(CodecError::Trailing { count: 1 }));
    }

    #[test]
    fn rejects_unsorted_map_keys() {
        let mut bytes = to_bytes(&2_u32);
        for key in [2_u8, 1] {
            bytes.extend([key, 0]);
        }
        assert!(from_bytes::<imbl::OrdMap<u8, u8>>(&bytes).is_err());
    }
}
