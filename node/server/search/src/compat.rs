//! Former names, kept for compatibility with earlier releases. Do not use them in new code.

use std::collections::BTreeSet;

use portcullis_domain::id::{InspectionNo, TerminalId};
use portcullis_domain::inspection::Inspection;
use portcullis_domain::search::Query;

use crate::{Error, Reader};

#[doc(hidden)]
impl Reader<'_> {
    pub fn entries(&self) -> Result<u64, Error> {
        self.entry_count()
    }
    pub fn search_at(
        &self,
        terminals: &BTreeSet<TerminalId>,
        query: &Query,
        visit: impl FnMut(Inspection) -> bool,
    ) -> Result<Option<InspectionNo>, Error> {
        self.search_at_terminals(terminals, query, visit)
    }
    pub fn examined(
        &self,
        query: &Query,
        visit: impl FnMut(Inspection) -> bool,
    ) -> Result<Option<InspectionNo>, Error> {
        self.search_examined(query, visit)
    }
    pub fn reviewed(
        &self,
        query: &Query,
        visit: impl FnMut(Inspection) -> bool,
    ) -> Result<Option<InspectionNo>, Error> {
        self.search_reviewed(query, visit)
    }
    pub fn imaged(&self, query: &Query, visit: impl FnMut(Inspection) -> bool) -> Result<Option<InspectionNo>, Error> {
        self.search_imaged(query, visit)
    }
}
