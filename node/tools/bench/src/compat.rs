//! Former names, kept for compatibility with earlier releases. Do not use them in new code.

use crate::args::{ComparisonArgs, ReadConsistency};

#[doc(hidden)]
impl ComparisonArgs {
    pub fn systems(&self) -> u64 {
        self.system_count()
    }
}

#[doc(hidden)]
impl ReadConsistency {
    pub fn word(self) -> &'static str {
        self.as_str()
    }
}
