//! Former method names of the types in `mutant`.

use crate::mutant::Mutant;

#[doc(hidden)]
impl Mutant {
    pub fn named(name: &str) -> Option<Self> {
        Self::from_name(name)
    }
}
