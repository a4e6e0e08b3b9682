//! Former names, kept for compatibility with earlier releases. Do not use them in new code.

use std::time::Duration;

use portcullis_domain::calls::CallContainer;
use portcullis_domain::command::DocumentCommand;
use portcullis_domain::event::Event;
use portcullis_domain::id::{Digest, EntryNo, InspectionNo, TerminalId};
use portcullis_domain::inspection::Inspection;

use crate::calls::CallPage;
use crate::document::Submission;
use crate::reader::{Reader, Whereabouts};
use crate::status::WriteFailure;
use crate::token::FilterHash;
use crate::watch::{ListQuery, WatchFilter};

#[doc(hidden)]
pub use crate::reading_blob as kept;

#[doc(hidden)]
impl CallPage {
    pub fn next(&self, listed: &[(CallContainer, &Inspection)]) -> Option<InspectionNo> {
        self.next_cursor(listed)
    }
}

#[doc(hidden)]
impl Submission {
    pub fn begin(&self, document: Digest) -> DocumentCommand {
        self.begin_command(document)
    }
}

#[doc(hidden)]
impl Reader {
    pub fn covers(&self, terminal: &TerminalId) -> bool {
        self.covers_terminal(terminal)
    }
}

#[doc(hidden)]
impl Whereabouts {
    pub fn announced(event: &Event) -> Option<Self> {
        Self::from_announcement(event)
    }
    pub fn follow(&mut self, entry: EntryNo, event: &Event) {
        self.apply(entry, event)
    }
}

#[doc(hidden)]
impl WriteFailure {
    pub fn again_after(&self) -> Option<Duration> {
        self.retry_delay()
    }
}

#[doc(hidden)]
impl WatchFilter {
    pub fn of_kinds(kinds: &[String]) -> Self {
        Self::for_kinds(kinds)
    }
    pub fn conditions(&self) -> FilterHash {
        self.filter_hash()
    }
    pub fn follows_clearance(&self) -> bool {
        self.includes_clearance_changes()
    }
}

#[doc(hidden)]
impl ListQuery {
    pub fn conditions(&self) -> FilterHash {
        self.filter_hash()
    }
}
