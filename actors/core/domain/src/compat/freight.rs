//! Former method names of the types in `freight`.

use crate::base::version::Version;
use crate::freight::document::{DocumentKind, MessageReference};
use crate::freight::equipment::Iso6346;
use crate::freight::manifest::{PartyDetails, PartyRole};
use crate::freight::routing::BillNo;

#[doc(hidden)]
impl DocumentKind {
    pub fn of_format(format: &str) -> Self {
        Self::from_format(format)
    }
}

#[doc(hidden)]
impl<'a> MessageReference<'a> {
    pub fn write(numbers: &[&str], issuer: &str, voyage: Option<&str>) -> String {
        Self::format(numbers, issuer, voyage)
    }
    pub fn read(reference: &'a str) -> Option<Self> {
        Self::parse(reference)
    }
}

#[doc(hidden)]
impl Iso6346 {
    pub fn of(id: &str) -> Self {
        Self::parse(id)
    }
}

#[doc(hidden)]
impl PartyRole {
    pub fn in_words_of(self, version: Version) -> Self {
        self.for_version(version)
    }
}

#[doc(hidden)]
impl<'a> PartyDetails<'a> {
    pub fn of(value: &'a str) -> Self {
        Self::parse(value)
    }
}

#[doc(hidden)]
impl BillNo {
    pub fn may_be(&self, other: &Self) -> bool {
        self.is_compatible_with(other)
    }
}
