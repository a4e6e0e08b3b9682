//! Former method names of the types in `log`.

use crate::base::id::{InspectionNo, Timestamp};
use crate::base::version::Version;
use crate::log::command::{Command, CommandBody};
use crate::log::event::Event;

#[doc(hidden)]
impl Command {
    pub fn stamp(bytes: &mut [u8], at: Timestamp) {
        Self::set_encoded_timestamp(bytes, at)
    }
}

#[doc(hidden)]
impl CommandBody {
    pub fn needs(&self) -> Version {
        self.required_version()
    }
    pub fn word_findings_for(&mut self, version: Version) {
        self.downgrade_to(version)
    }
}

#[doc(hidden)]
impl Event {
    pub fn clearance(&self) -> Option<bool> {
        self.clearance_change()
    }
    pub fn closes(&self) -> Option<InspectionNo> {
        self.closed_inspection()
    }
}
