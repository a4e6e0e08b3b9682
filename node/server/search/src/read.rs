//! Queries the index. Rows are streamed to a visitor, so memory use does not grow with the page size.

use std::collections::BTreeSet;
use std::ops::Range;

use portcullis_domain::id::{InspectionNo, TerminalId, Timestamp};
use portcullis_domain::inspection::Inspection;
use portcullis_domain::search::Query;
use rusqlite::types::Value;
use rusqlite::{Connection, OptionalExtension as _, Params, params_from_iter};

use crate::error::Error;
use crate::facts::saturating_i64;
use crate::status::StatusFilter;
use crate::write::{self, HOUR_MS};
use crate::{record, terms};

/// Limits the rows that [`Reader::last_concluded`] scans per requested result, in case most of them are exercises.
const MAX_ROWS_PER_RESULT: usize = 10;

/// A consistent snapshot of the index.
#[derive(Debug)]
pub struct Reader<'a>(pub(crate) &'a Connection);

impl Reader<'_> {
    /// Returns the number of decision log entries that the snapshot reflects.
    ///
    /// # Errors
    /// Fails if the database cannot be read.
    pub fn entry_count(&self) -> Result<u64, Error> {
        Ok(write::cursor(self.0)?.map_or(0, |cursor| cursor.entry + 1))
    }

    /// Visits matches, newest first, until `visit` returns `false`. If more matches remain, returns the last visited
    /// inspection as a pagination cursor.
    ///
    /// # Errors
    /// Fails if the database cannot be read.
    pub fn search(&self, query: &Query, visit: impl FnMut(Inspection) -> bool) -> Result<Option<InspectionNo>, Error> {
        self.visit_matches(terms::expression(query), query, visit)
    }

    /// Like [`Self::search`], but limited to inspections at `terminals`.
    ///
    /// # Errors
    /// Fails if the database cannot be read.
    pub fn search_at_terminals(
        &self,
        terminals: &BTreeSet<TerminalId>,
        query: &Query,
        visit: impl FnMut(Inspection) -> bool,
    ) -> Result<Option<InspectionNo>, Error> {
        match terms::expression_for_terminals(query, terminals) {
            Some(expression) => self.visit_matches(Some(expression), query, visit),
            None => Ok(None),
        }
    }

    /// Like [`Self::search`], but limited to inspections with an examination record.
    ///
    /// # Errors
    /// Fails if the database cannot be read.
    pub fn search_examined(
        &self,
        query: &Query,
        visit: impl FnMut(Inspection) -> bool,
    ) -> Result<Option<InspectionNo>, Error> {
        self.visit_matches(Some(terms::expression_with_flag(terms::EXAMINED, query)), query, visit)
    }

    /// Like [`Self::search`], but limited to inspections with an image review that has an outcome.
    ///
    /// # Errors
    /// Fails if the database cannot be read.
    pub fn search_reviewed(
        &self,
        query: &Query,
        visit: impl FnMut(Inspection) -> bool,
    ) -> Result<Option<InspectionNo>, Error> {
        self.visit_matches(Some(terms::expression_with_flag(terms::REVIEWED, query)), query, visit)
    }

    /// Like [`Self::search`], but limited to inspections with an X-ray image.
    ///
    /// # Errors
    /// Fails if the database cannot be read.
    pub(crate) fn search_imaged(
        &self,
        query: &Query,
        visit: impl FnMut(Inspection) -> bool,
    ) -> Result<Option<InspectionNo>, Error> {
        self.visit_matches(Some(terms::expression_with_flag(terms::IMAGED, query)), query, visit)
    }

    /// Returns a half-open range of inspection numbers that covers a period. Log time can move back after a clock
    /// error, so the range may include other inspections, and callers must also filter by each row's timestamp.
    pub(crate) fn inspection_range(
        &self,
        since: Option<Timestamp>,
        until: Option<Timestamp>,
    ) -> Result<(i64, i64), Error> {
        let bounds = "SELECT ifnull(min(first), 0), ifnull(max(last) + 1, 0) FROM hour WHERE hour BETWEEN ? AND ?";
        let hours =
            [since.map_or(0, |at| at.0), until.map_or(u64::MAX, |at| at.0)].map(|ms| saturating_i64(ms) / HOUR_MS);
        Ok(self.0.query_row(bounds, hours, |row| row.try_into())?)
    }

    /// Visits the matches of a full-text expression that have the status, period and page of `query`.
    fn visit_matches(
        &self,
        expression: Option<String>,
        query: &Query,
        mut visit: impl FnMut(Inspection) -> bool,
    ) -> Result<Option<InspectionNo>, Error> {
        let (from, end) = self.inspection_range(query.since, query.until)?;
        let end = end.min(query.before.map_or(i64::MAX, |before| saturating_i64(before.0)));
        let (since, until) = (
            query.since.map_or(0, |at| saturating_i64(at.0)),
            query.until.map_or(i64::MAX, |at| saturating_i64(at.0)),
        );
        let mut select = self
            .0
            .prepare("SELECT record FROM inspection WHERE no = ? AND announced_ms >= ? AND announced_ms < ?")?;
        let (mut last_of_page, mut has_more) = (None, false);
        // Once `visit` has ended the page, find one more row to learn whether there is a next page.
        self.visit_numbers(expression, StatusFilter::new(self.0, query)?, from..end, |no| {
            let found = select.query_row((no, since, until), |row| row.get::<_, Vec<u8>>(0));
            let Some(bytes) = found.optional()? else {
                return Ok(true);
            };
            has_more = last_of_page.is_some();
            if !has_more {
                let case = record::decode(&bytes)?;
                let no = case.no;
                last_of_page = (!visit(case)).then_some(no);
            }
            Ok(!has_more)
        })?;
        Ok(last_of_page.filter(|_| has_more))
    }

    /// Visits the inspection numbers in `range` that match both conditions, newest first, until `visit` returns false.
    fn visit_numbers(
        &self,
        expression: Option<String>,
        mut status: Option<StatusFilter<'_>>,
        range: Range<i64>,
        mut visit: impl FnMut(i64) -> Result<bool, Error>,
    ) -> Result<(), Error> {
        let select = match (&expression, &mut status) {
            (Some(_), _) => {
                "SELECT rowid FROM terms WHERE rowid >= ? AND rowid < ? AND terms MATCH ? ORDER BY rowid DESC"
            }
            (None, None) => "SELECT no FROM inspection WHERE no >= ? AND no < ? ORDER BY no DESC",
            (None, Some(status)) => {
                let mut end = range.end;
                while let Some(no) = status.newest_below(end)?
                    && no >= range.start
                    && visit(no)?
                {
                    end = no;
                }
                return Ok(());
            }
        };
        let bounds = [range.start, range.end].map(Value::from);
        let mut statement = self.0.prepare(select)?;
        let mut rows = statement.query(params_from_iter(bounds.into_iter().chain(expression.map(Value::from))))?;
        while let Some(row) = rows.next()? {
            let no: i64 = row.get(0)?;
            let newest_match = match &mut status {
                Some(status) => status.newest_below(no + 1)?,
                None => Some(no),
            };
            if newest_match.is_none() || (newest_match == Some(no) && !visit(no)?) {
                break;
            }
        }
        Ok(())
    }

    /// Visits the last `limit` inspections that have a conclusion, newest first. Exercises are visited but do not count
    /// towards `limit`.
    ///
    /// # Errors
    /// Fails if the database cannot be read.
    pub fn last_concluded(&self, limit: usize, mut visit: impl FnMut(Inspection)) -> Result<(), Error> {
        let max_rows = saturating_i64(limit.saturating_mul(MAX_ROWS_PER_RESULT) as u64);
        let mut count = 0;
        let select = "SELECT record FROM inspection INDEXED BY concluded WHERE concluded ORDER BY no DESC LIMIT ?";
        self.visit_rows(select, [max_rows], |case| {
            count += usize::from(!case.is_exercise());
            visit(case);
            count < limit
        })
    }

    pub(crate) fn inspection(&self, no: InspectionNo) -> Result<Option<Inspection>, Error> {
        let (select, mut found) = ("SELECT record FROM inspection WHERE no = ?", None);
        self.visit_rows(select, [saturating_i64(no.0)], |case| {
            found = Some(case);
            false
        })?;
        Ok(found)
    }

    /// Visits the selected records until `visit` returns false.
    fn visit_rows(
        &self,
        select: &str,
        params: impl Params,
        mut visit: impl FnMut(Inspection) -> bool,
    ) -> Result<(), Error> {
        let mut statement = self.0.prepare(select)?;
        let mut rows = statement.query(params)?;
        while let Some(row) = rows.next()? {
            if !visit(record::decode(&row.get::<_, Vec<u8>>(0)?)?) {
                break;
            }
        }
        Ok(())
    }
}
