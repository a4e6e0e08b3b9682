//! Former method names of the types in `base`.

use crate::base::finding::{Exercise, Finding, FindingCode};
use crate::base::text_file::DetectedEncoding;
use crate::base::version::Version;

#[doc(hidden)]
impl FindingCode {
    pub fn since(self) -> Version {
        self.min_version()
    }
    pub fn is_left_out_of(self, version: Version) -> bool {
        self.is_omitted_at(version)
    }
    pub fn in_words_of(self, version: Version) -> Self {
        self.downgrade_to(version)
    }
}

#[doc(hidden)]
impl Exercise {
    pub fn of(findings: &[Finding]) -> Option<Self> {
        Self::from_findings(findings)
    }
}

#[doc(hidden)]
impl DetectedEncoding {
    pub fn of(bytes: &[u8]) -> Self {
        Self::detect(bytes)
    }
}

#[doc(hidden)]
impl Version {
    pub fn of(number: u32) -> Option<Self> {
        Self::from_number(number)
    }
}
