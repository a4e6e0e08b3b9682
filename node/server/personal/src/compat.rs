//! Former names, kept for compatibility with earlier releases. Do not use them in new code.

use portcullis_domain::id::{Digest, InspectionNo};

use crate::{BackupParts, Error, HitStatus, Kind, LinkedRecord, Store, Trader};

#[doc(hidden)]
pub use crate::{BackupParts as Parts, HitStatus as KnownHit, LinkedRecord as Linked};

#[doc(hidden)]
impl BackupParts {
    pub fn is_name(name: &str) -> bool {
        Self::is_valid_name(name)
    }
}

#[doc(hidden)]
impl Store {
    pub fn is_wanted(&self, id: Digest) -> Result<bool, Error> {
        self.is_missing(id)
    }
    pub fn known_hit(&self, name: &str, entry: &str, no: InspectionNo) -> Result<HitStatus, Error> {
        self.hit_status(name, entry, no)
    }
    pub fn search(&self, text: &str, max: u32, max_visits: u32) -> Result<Vec<Trader>, Error> {
        self.search_traders(text, max, max_visits)
    }
    pub fn about(&self, name: &str) -> Result<Vec<LinkedRecord>, Error> {
        self.records_about(name)
    }

    pub fn forget_log(&mut self) -> Result<(), Error> {
        self.reset_log_state()
    }

    pub fn wanted(&self, after: i64, max: u32) -> Result<Vec<(i64, Digest)>, Error> {
        self.missing_records(after, max)
    }
    pub fn wanted_count(&self) -> Result<u64, Error> {
        self.missing_count()
    }
    pub fn wanted_through(&self, position: i64) -> Result<u64, Error> {
        self.missing_count_through(position)
    }
    pub fn lacking(&self, ids: &[Digest]) -> Result<Vec<Digest>, Error> {
        self.absent_among(ids)
    }
}

#[doc(hidden)]
impl Kind {
    pub fn of_code(code: u8) -> Option<Self> {
        Self::from_code(code)
    }
}
