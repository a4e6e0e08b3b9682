//! Former names, kept for compatibility with earlier releases. Do not use them in new code.

#[doc(hidden)]
pub use crate::read_external_xz as outside_xz;
