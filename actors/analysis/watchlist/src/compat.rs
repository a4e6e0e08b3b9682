//! Former names, kept for compatibility with earlier releases. Do not use them in new code.

use crate::{Entry, Field, Identifier};

#[doc(hidden)]
pub use crate::MIN_LOCAL_ID_DIGITS as LOCAL_DIGITS;

#[doc(hidden)]
impl Field {
    pub fn can_hold(self, value: &str, listed: &Identifier, is_local: bool) -> bool {
        self.can_match_identifier(value, listed, is_local)
    }
}

#[doc(hidden)]
impl Entry {
    pub fn caption(&self) -> &str {
        self.display_name()
    }
}
