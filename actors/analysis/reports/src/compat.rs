//! Former names, kept for compatibility with earlier releases. Do not use them in new code.

use portcullis_domain::event::Leaf;
use portcullis_domain::id::Timestamp;

use crate::facts::{ExaminationReason, Facts};
use crate::forecast::evaluation::Accuracy;
use crate::period::{Date, Period};
use crate::source::{Error, MemorySource};

#[doc(hidden)]
impl Facts {
    pub fn active_at(&self) -> Timestamp {
        self.last_active_at()
    }
    pub fn found(&self) -> Option<bool> {
        self.examination_had_find()
    }
    pub fn outcome(&self) -> Option<bool> {
        self.had_threat()
    }
    pub fn due_for_examination(&self) -> Option<ExaminationReason> {
        self.examination_reason()
    }
    pub fn release_ms(&self) -> Option<u64> {
        self.time_to_release_ms()
    }
}

#[doc(hidden)]
impl Accuracy {
    pub fn width(&self) -> f64 {
        self.relative_interval_width()
    }
}

#[doc(hidden)]
impl Period {
    pub fn parts(self, count: u64) -> impl Iterator<Item = Self> {
        self.split_evenly(count)
    }
}

#[doc(hidden)]
impl Date {
    pub fn of(at: Timestamp) -> Self {
        Self::from_timestamp(at)
    }
    pub fn of_month_number(number: u64) -> Self {
        Self::from_month_number(number)
    }
}

#[doc(hidden)]
impl Error {
    pub fn request(field: &'static str, reason: impl Into<String>) -> Self {
        Self::invalid_request(field, reason)
    }
}

#[doc(hidden)]
impl MemorySource {
    pub fn of_log(leaves: impl IntoIterator<Item = Leaf>) -> Self {
        Self::from_log(leaves)
    }
}
