//! Adapts an index snapshot as a data source for reports.

use portcullis_domain::codec::Canonical;
use portcullis_domain::event::Leaf;
use portcullis_domain::id::{Digest, EntryNo, Timestamp};
use portcullis_domain::policy::Tier;
use portcullis_reports::facts::Facts;
use portcullis_reports::period::Period;
use portcullis_reports::source::{self, Source};
use rusqlite::{Params, Row};

use crate::error::Error;
use crate::facts::{decode, saturating_i64};
use crate::read::Reader;

/// Number of rows that a report scans between cancellation checks.
const ROWS_PER_CHECK: u64 = 1024;

struct Snapshot<'a> {
    reader: &'a Reader<'a>,
    is_cancelled: &'a dyn Fn() -> bool,
}

fn decode_column<T: Canonical>(row: &Row<'_>, index: usize) -> Result<T, Error> {
    decode(
        row.get_ref(index)?
            .as_blob()
            .map_err(|error| Error::Damaged(error.to_string()))?,
    )
}

impl Reader<'_> {
    /// Runs `report` against the reporting tables.
    ///
    /// # Errors
    /// The outer result is an error if the database cannot be read or `is_cancelled` returns `true`. The inner result
    /// is an error if `report` rejects its request.
    pub fn report<T>(
        &self,
        is_cancelled: &dyn Fn() -> bool,
        report: impl FnOnce(&dyn Source) -> Result<T, source::Error>,
    ) -> Result<Result<T, source::Error>, Error> {
        let reader = self;
        match report(&Snapshot { reader, is_cancelled }) {
            Err(source::Error::Source(error)) => Err(error
                .downcast()
                .map_or_else(|other| Error::Storage(other.to_string()), |index_error| *index_error)),
            other => Ok(other),
        }
    }
}

impl Snapshot<'_> {
    fn scan(
        &self,
        select: &str,
        params: impl Params,
        mut visit: impl FnMut(&Row<'_>) -> Result<(), Error>,
    ) -> Result<(), Error> {
        let mut statement = self.reader.0.prepare(select)?;
        let mut rows = statement.query(params)?;
        let mut count: u64 = 0;
        while let Some(row) = rows.next()? {
            if count.is_multiple_of(ROWS_PER_CHECK) && (self.is_cancelled)() {
                return Err(Error::Cancelled);
            }
            count += 1;
            visit(row)?;
        }
        Ok(())
    }
}

impl From<Error> for source::Error {
    fn from(error: Error) -> Self {
        Self::Source(Box::new(error))
    }
}

impl Source for Snapshot<'_> {
    fn inspections(&self, period: Period, visit: &mut dyn FnMut(&Facts)) -> Result<(), source::Error> {
        let bounds = self.reader.inspection_range(Some(period.from), Some(period.until))?;
        Ok(self.scan(
            "SELECT record FROM fact WHERE no >= ? AND no < ? ORDER BY no",
            bounds,
            |row| {
                let facts: Facts = decode_column(row, 0)?;
                if period.contains(facts.announced_at) {
                    visit(&facts);
                }
                Ok(())
            },
        )?)
    }

    fn active_since(&self, since: Timestamp, visit: &mut dyn FnMut(&Facts)) -> Result<(), source::Error> {
        let select = "SELECT record FROM fact INDEXED BY active WHERE active_ms >= ?";
        Ok(self.scan(select, [saturating_i64(since.0)], |row| {
            visit(&decode_column(row, 0)?);
            Ok(())
        })?)
    }

    fn events(&self, until: Timestamp, visit: &mut dyn FnMut(EntryNo, &Leaf)) -> Result<(), source::Error> {
        Ok(self.scan("SELECT entry, record FROM event ORDER BY entry", [], |row| {
            let leaf: Leaf = decode_column(row, 1)?;
            if leaf.at < until {
                visit(EntryNo(row.get::<_, i64>(0)?.cast_unsigned()), &leaf);
            }
            Ok(())
        })?)
    }

    /// Visits each inspection that `policy` assessed in shadow mode (without effect), with the tier that it proposed.
    fn shadowed(&self, policy: Digest, visit: &mut dyn FnMut(&Facts, Tier)) -> Result<(), source::Error> {
        let select =
            "SELECT fact.record, shadow.record FROM shadow CROSS JOIN fact USING (no) WHERE policy = ? ORDER BY no";
        Ok(self.scan(select, [policy.0], |row| {
            visit(&decode_column(row, 0)?, decode_column(row, 1)?);
            Ok(())
        })?)
    }
}
