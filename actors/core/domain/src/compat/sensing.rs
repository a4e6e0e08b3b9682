//! Former method names of the types in `sensing`.

use crate::base::finding::Finding;
use crate::base::id::{Digest, EntryNo, Epoch, SampleNo};
use crate::base::version::Version;
use crate::sensing::barrier::{BarrierGuard, OrderRefusal};
use crate::sensing::custom::CustomName;
use crate::sensing::evidence::{Evidence, Modality, Step, ThreatFamily, Weights};
use crate::sensing::gas::Gas;
use crate::sensing::lane::{DeviceKind, LaneSpec};
use crate::sensing::reading::{ReadingContent, ReadingHeader, ReadingRejection, SendingDevice};
use crate::sensing::scan::Scan;

#[doc(hidden)]
impl BarrierGuard {
    pub fn judge(&mut self, epoch: Epoch, entry: EntryNo, is_at_barrier: bool) -> Result<(), OrderRefusal> {
        self.validate_order(epoch, entry, is_at_barrier)
    }
}

#[doc(hidden)]
impl ThreatFamily {
    pub fn custom(self) -> Option<CustomName> {
        self.custom_name()
    }
    pub fn named(name: CustomName) -> Self {
        Self::from_name(name)
    }
}

#[doc(hidden)]
impl Weights {
    pub fn of(self, family: ThreatFamily) -> i32 {
        self.for_family(family)
    }
    pub fn with(self, family: ThreatFamily, milli_decibans: i32) -> Self {
        self.with_weight(family, milli_decibans)
    }
}

#[doc(hidden)]
impl Evidence {
    pub fn total(&self) -> Option<&Step> {
        self.final_step()
    }
    pub fn at(&self, sample: SampleNo) -> Option<&Step> {
        self.step_at(sample)
    }
}

#[doc(hidden)]
impl Gas {
    pub fn has_minimum(self) -> bool {
        self.limit_is_minimum()
    }
}

#[doc(hidden)]
impl DeviceKind {
    pub const WORDS: [&'static str; Modality::ALL.len()] = Self::KEYWORDS;
}

#[doc(hidden)]
impl LaneSpec {
    pub fn measures_as(&self, other: &Self) -> bool {
        self.is_pass_compatible_with(other)
    }
}

#[doc(hidden)]
impl Modality {
    pub fn custom(self) -> Option<CustomName> {
        self.custom_name()
    }
    pub fn scans_the_length(self) -> bool {
        self.needs_full_pass()
    }
    pub fn since(self) -> Version {
        self.min_version()
    }
}

#[doc(hidden)]
impl ReadingContent {
    pub fn is_of(&self, modality: Modality) -> bool {
        self.is_valid_for(modality)
    }
}

#[doc(hidden)]
impl SendingDevice<'_> {
    pub fn check_new(&self, header: &ReadingHeader) -> Result<(), ReadingRejection> {
        self.check_not_replayed(header)
    }
}

#[doc(hidden)]
impl Scan {
    pub fn readings(&self) -> impl Iterator<Item = Digest> {
        self.reading_digests()
    }
    pub fn personal(&self) -> impl Iterator<Item = Digest> {
        self.personal_data_digests()
    }
    pub fn unreadable(&self) -> Option<&Finding> {
        self.unreadable_finding()
    }
}
