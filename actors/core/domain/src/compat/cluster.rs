//! Former method names of the types in `cluster`.

use crate::base::id::Timestamp;
use crate::base::version::Version;
use crate::cluster::alarm::{AlarmKey, Alarms};
use crate::cluster::drill::{Approval, Drills};
use crate::cluster::store_fault::StoreKind;

#[doc(hidden)]
impl AlarmKey {
    pub fn since(&self) -> Version {
        self.min_version()
    }
}

#[doc(hidden)]
impl Alarms {
    pub fn stands(&self, key: &AlarmKey) -> bool {
        self.is_raised(key)
    }
}

#[doc(hidden)]
impl Drills {
    pub fn approvals(&self, now: Timestamp) -> impl Iterator<Item = &Approval> {
        self.unexpired_approvals(now)
    }
}

#[doc(hidden)]
impl StoreKind {
    pub fn of_directory(name: &str) -> Option<Self> {
        Self::from_directory(name)
    }
}
