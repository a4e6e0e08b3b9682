//! Former names, kept for compatibility with earlier releases. Do not use them in new code.

#[doc(hidden)]
pub use crate::{ScreeningReport as Report, resolvable_by as closed_by, router as pages};
