//! The indexed column `status`, which holds an inspection's disposition and tier. They change during every visit, and
//! as full-text terms, each change would delete and reinsert all of the inspection's terms.

use portcullis_domain::inspection::Inspection;
use portcullis_domain::policy::Tier;
use portcullis_domain::search::{Disposition, Query};
use rusqlite::{Connection, OptionalExtension as _, Statement};

use crate::error::Error;

const DISPOSITION_COUNT: i64 = 7;
/// Includes the absence of a tier.
const TIER_COUNT: i64 = 4;

fn disposition_code(disposition: Disposition) -> i64 {
    match disposition {
        Disposition::Pending => 0,
        Disposition::Held => 1,
        Disposition::Released => 2,
        Disposition::Seized => 3,
        Disposition::Withdrawn => 4,
        Disposition::Observed => 5,
        Disposition::Closed => DISPOSITION_COUNT - 1,
    }
}

fn tier_code(tier: Option<Tier>) -> i64 {
    match tier {
        None => 0,
        Some(Tier::Release) => 1,
        Some(Tier::Review) => 2,
        Some(Tier::Exam) => TIER_COUNT - 1,
    }
}

/// Returns the value of the column.
pub(crate) fn of(case: &Inspection) -> i64 {
    disposition_code(Disposition::of(case)) * TIER_COUNT + tier_code(case.proposed_tier())
}

/// Finds the inspections with one of a query's dispositions and tiers, newest first. It seeks in the column's index, and
/// so reads no other rows.
pub(crate) struct StatusFilter<'a> {
    seek: Statement<'a>,
    /// Each wanted status with the inspection that its last seek found. A status is removed when it has no more.
    positions: Vec<(i64, i64)>,
}

impl<'a> StatusFilter<'a> {
    /// Returns `None` if the query accepts every status.
    pub(crate) fn new(db: &'a Connection, query: &Query) -> Result<Option<Self>, Error> {
        if query.dispositions.is_empty() && query.tiers.is_empty() {
            return Ok(None);
        }
        let dispositions = Vec::from_iter(query.dispositions.iter().copied().map(disposition_code));
        let tiers = Vec::from_iter(query.tiers.iter().copied().map(Some).map(tier_code));
        let accepts = |codes: &[i64], code| codes.is_empty() || codes.contains(&code);
        let wanted = (0..DISPOSITION_COUNT * TIER_COUNT)
            .filter(|status| accepts(&dispositions, status / TIER_COUNT) && accepts(&tiers, status % TIER_COUNT));
        Ok(Some(Self {
            seek: db.prepare(
                "SELECT no FROM inspection INDEXED BY status WHERE status = ? AND no < ? ORDER BY no DESC LIMIT 1",
            )?,
            positions: wanted.map(|status| (status, i64::MAX)).collect(),
        }))
    }

    /// Returns the newest match below `end`. `end` must not rise from one call to the next.
    pub(crate) fn newest_below(&mut self, end: i64) -> Result<Option<i64>, Error> {
        while let Some(at) = self.positions.iter().position(|(_, no)| *no >= end) {
            let (status, _) = self.positions.swap_remove(at);
            let found = self.seek.query_row((status, end), |row| row.get(0)).optional()?;
            self.positions.extend(found.map(|no: i64| (status, no)));
        }
        Ok(self.positions.iter().map(|(_, no)| *no).max())
    }
}
