//! Combines a batch's changes to the `visit` table, so that most rows are written once.

use std::collections::BTreeMap;

use rusqlite::params;
use rusqlite::types::ValueRef::Integer;

use crate::error::Error;
use crate::statements::Statements;

/// The columns that are set when a visit is registered.
pub(super) struct NewVisit<'a> {
    pub(super) container: &'a str,
    pub(super) first_ms: i64,
    pub(super) counted: bool,
}

/// Unwritten changes, by inspection.
#[derive(Default)]
pub(super) struct PendingVisits<'a> {
    registered: BTreeMap<i64, NewVisit<'a>>,
    /// The new `last_ms`, and whether the visit becomes `live`.
    touched: BTreeMap<i64, (i64, bool)>,
}

impl<'a> PendingVisits<'a> {
    /// Adds a visit, unless it exists.
    pub(super) fn register(&mut self, sql: &mut Statements<'_>, no: i64, visit: NewVisit<'a>) -> Result<(), Error> {
        // An earlier change applies only if the row exists already.
        if self.touched.contains_key(&no) && !self.registered.contains_key(&no) {
            self.flush(sql)?;
        }
        self.registered.entry(no).or_insert(visit);
        Ok(())
    }

    /// Restarts a visit's retention period. `linked` also makes the visit live.
    pub(super) fn touch(&mut self, no: i64, at_ms: i64, linked: bool) {
        let (last_ms, live) = self.touched.entry(no).or_default();
        (*last_ms, *live) = (at_ms, *live || linked);
    }

    pub(super) fn flush(&mut self, sql: &mut Statements<'_>) -> Result<(), Error> {
        let newest: Option<Option<i64>> = sql.first("SELECT max(inspection) FROM visit", [], |row| row.get(0))?;
        let rows = std::mem::take(&mut self.registered).into_iter().map(|(no, visit)| {
            // An older inspection may have a row already, and then needs the update below.
            let touched = (Some(no) > newest.flatten()).then(|| self.touched.remove(&no));
            let (last_ms, live) = touched.flatten().unwrap_or((visit.first_ms, false));
            let [no, first_ms, last_ms, counted, live] =
                [no, visit.first_ms, last_ms, visit.counted.into(), live.into()].map(Integer);
            [no, visit.container.into(), first_ms, last_ms, counted, live]
        });
        let insert = "INSERT OR IGNORE INTO visit (inspection, container, first_ms, last_ms, counted, live) {rows}";
        sql.run_for_rows(insert, rows)?;
        for (no, (last_ms, live)) in std::mem::take(&mut self.touched) {
            let update = "UPDATE OR FAIL visit SET last_ms = ?, live = live OR ? WHERE inspection = ?";
            sql.run(update, params![last_ms, live, no])?;
        }
        Ok(())
    }
}
