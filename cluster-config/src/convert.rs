//! Infallible conversions between a value as written in the file and the field that holds it.

use std::path::PathBuf;
use std::time::Duration;

use portcullis_domain::id::NodeId;

/// A mapping between a field of type `T` and its representation in the file.
pub(crate) trait Convert<T> {
    /// The type that serde reads and writes.
    type Written;

    fn read(written: &Self::Written) -> T;

    /// Converts a value for serialisation, approximating it if TOML cannot represent it.
    fn write(value: &T) -> Self::Written;
}

/// The conversion of a key without a unit.
pub(crate) struct Plain;

/// A duration as an integer number of milliseconds.
pub(crate) struct Millis;

/// A duration as an integer number of seconds.
pub(crate) struct Seconds;

macro_rules! conversions {
    ($($converter:ty: $type:ty as $written:ty = $read:expr, $write:expr;)*) => {$(
        impl Convert<$type> for $converter {
            type Written = $written;

            fn read(written: &$written) -> $type {
                let read: fn(&$written) -> $type = $read;
                read(written)
            }

            fn write(value: &$type) -> $written {
                let write: fn(&$type) -> $written = $write;
                write(value)
            }
        }
    )*};
}

conversions! {
    Plain: bool as bool = Clone::clone, Clone::clone;
    Plain: u8 as u8 = Clone::clone, Clone::clone;
    Plain: u32 as u32 = Clone::clone, Clone::clone;
    Plain: usize as usize = Clone::clone, Clone::clone;
    Plain: String as String = Clone::clone, Clone::clone;
    Plain: u64 as u64 = Clone::clone, |number| clamp_integer(*number);
    Plain: NodeId as u64 = |id| NodeId(*id), |id| clamp_integer(id.0);
    Plain: PathBuf as String = |text| text.into(), |path| path.to_string_lossy().into_owned();
    Millis: Duration as u64 =
        |millis| Duration::from_millis(*millis),
        |duration| clamp_integer(u64::try_from(duration.as_millis()).unwrap_or(u64::MAX));
    Seconds: Duration as u64 = |seconds| Duration::from_secs(*seconds), |duration| clamp_integer(duration.as_secs());
}

impl<T, C: Convert<T>> Convert<Option<T>> for C {
    type Written = Option<<C as Convert<T>>::Written>;

    fn read(written: &Self::Written) -> Option<T> {
        written.as_ref().map(<C as Convert<T>>::read)
    }

    fn write(value: &Option<T>) -> Self::Written {
        value.as_ref().map(<C as Convert<T>>::write)
    }
}

impl<T, C: Convert<T>> Convert<Vec<T>> for C {
    type Written = Vec<<C as Convert<T>>::Written>;

    fn read(written: &Self::Written) -> Vec<T> {
        written.iter().map(<C as Convert<T>>::read).collect()
    }

    fn write(value: &Vec<T>) -> Self::Written {
        value.iter().map(<C as Convert<T>>::write).collect()
    }
}

/// Clamps to the range of TOML's integers, which are signed.
pub(crate) fn clamp_integer(number: u64) -> u64 {
    number.min(i64::MAX.unsigned_abs())
}
