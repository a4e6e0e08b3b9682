//! Applies changes from the decision log: links between records and inspections, inspection outcomes, dismissals and
//! erasures.

use portcullis_domain::id::{Digest, InspectionNo, Timestamp};
use rusqlite::params;

use super::{Store, erase_content, position};
use crate::error::Error;
use crate::statements::Statements;

/// - `visit` lists the inspections that have records. A visit's retention period starts at `last_ms`, and the visit is
///   `live` while any record links to it.
/// - `standing` lists the records owned by a watch list, a rule, a hold or the random draw. `owner` becomes null when
///   the owner ends.
/// - `pair` links the records of the same party, and each scan's record to its plates and staff. Both directions are
///   stored.
/// - `appearance` lists each trader's inspections. Triggers maintain the trader's totals, so reading a history needs no
///   table scan.
pub(crate) const SCHEMA: &str = "
    CREATE TABLE link (record INTEGER, inspection INTEGER, PRIMARY KEY (record, inspection)) WITHOUT ROWID;
    CREATE INDEX link_by_inspection ON link (inspection);
    CREATE TABLE visit (
        inspection INTEGER PRIMARY KEY, container TEXT NOT NULL, first_ms INTEGER NOT NULL, last_ms INTEGER NOT NULL,
        counted INTEGER NOT NULL, examined INTEGER NOT NULL DEFAULT 0, found INTEGER NOT NULL DEFAULT 0,
        seized INTEGER NOT NULL DEFAULT 0, live INTEGER NOT NULL DEFAULT 0
    );
    CREATE INDEX live_visit ON visit (last_ms) WHERE live = 1;
    CREATE TABLE standing (record INTEGER PRIMARY KEY, owner TEXT, last_ms INTEGER NOT NULL);
    CREATE INDEX standing_by_owner ON standing (owner);
    CREATE TABLE pair (record INTEGER, other INTEGER, PRIMARY KEY (record, other)) WITHOUT ROWID;
    CREATE TABLE appearance (trader INTEGER, inspection INTEGER, PRIMARY KEY (trader, inspection)) WITHOUT ROWID;
    CREATE INDEX appearance_by_inspection ON appearance (inspection);
    CREATE TRIGGER outcome AFTER UPDATE OF counted, examined, found ON visit BEGIN
        UPDATE trader SET visits = visits + NEW.counted - OLD.counted,
            examinations = examinations + NEW.counted * NEW.examined - OLD.counted * OLD.examined,
            finds = finds + NEW.counted * NEW.found - OLD.counted * OLD.found
        WHERE no IN (SELECT trader FROM appearance WHERE inspection = NEW.inspection);
    END;";

pub(crate) const APPEARANCE_DELETE_TRIGGER: &str = "
    CREATE TRIGGER disappeared AFTER DELETE ON appearance BEGIN
        UPDATE trader SET visits = visits - 1, examinations = examinations - examined, finds = finds - found
        FROM visit WHERE inspection = OLD.inspection AND counted AND no = OLD.trader;
    END;";

/// Adds each new `appearance` row to its trader's totals. Also replaces the equivalent trigger from release 0.3.0,
/// whose `UPDATE FROM` built a temporary table for each row.
pub(crate) const APPEARANCE_INSERT_TRIGGER: &str = "
    DROP TRIGGER IF EXISTS appeared;
    CREATE TRIGGER IF NOT EXISTS count_appearance AFTER INSERT ON appearance
    WHEN (SELECT counted FROM visit WHERE inspection = NEW.inspection) BEGIN
        UPDATE OR FAIL trader SET (visits, examinations, finds) = (
            SELECT visits + 1, examinations + examined, finds + found FROM visit WHERE inspection = NEW.inspection
        ) WHERE no = NEW.trader;
    END;";

/// Adds the `appearance` rows for a party record. Requires both the record and its link, which can arrive in either
/// order.
pub(crate) const INSERT_APPEARANCES: &str = "
    INSERT OR IGNORE INTO appearance (trader, inspection)
    SELECT trader, inspection FROM record JOIN link ON link.record = record.no
    WHERE no = ? AND kind > 16 AND trader IS NOT NULL";

/// The store's position in the decision log.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct Cursor {
    /// The next entry to apply.
    pub next: u64,
    /// Whether the log has reached the cluster version that stores personal data as records. Only from then on does a
    /// hash in the log refer to a record that can be linked.
    pub linking: bool,
}

/// A change derived from a decision log entry.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Change {
    /// Registers an inspection. Must precede all other changes to that inspection. Duplicates are ignored.
    Visit {
        /// The inspection.
        no: InspectionNo,
        /// The container number.
        container: String,
        /// Whether this is an exercise. Exercises are excluded from trader histories.
        exercise: bool,
    },
    /// A record belongs to an inspection.
    Linked(InspectionNo, Digest),
    /// Two linked records belong together, such as the identification number and the name of one party.
    Paired(Digest, Digest),
    /// A record belongs to an owner other than an inspection, such as a watch list, a rule or a hold. It supersedes
    /// that owner's earlier record.
    Standing {
        /// The record.
        id: Digest,
        /// A key that identifies the owner.
        owner: String,
        /// The owner's expiry time, if any.
        until: Option<Timestamp>,
    },
    /// The owner of a [`Change::Standing`] record has ended.
    Ended(String),
    /// A container has left.
    Departed(InspectionNo),
    /// An announcement was withdrawn, which excludes it from trader histories.
    Withdrawn(InspectionNo),
    /// An examination was recorded. The flag is whether the inspection's latest examination found anything.
    Examined(InspectionNo, bool),
    /// Whether a container is seized.
    Seized(InspectionNo, bool),
    /// A watch-list hit was dismissed.
    Dismissed(Digest),
    /// A record is erased and leaves a tombstone.
    Erased(Digest),
}

/// Converts to SQLite's signed integer type, saturating on overflow.
pub(crate) fn saturating_i64(value: u64) -> i64 {
    i64::try_from(value).unwrap_or(i64::MAX)
}

impl Store {
    /// Returns the position at which to resume reading the decision log.
    pub fn cursor(&self) -> Result<Cursor, Error> {
        let (next, linking): (i64, bool) = self.db.query_row("SELECT next_entry, linking FROM state", [], |row| {
            Ok((row.get(0)?, row.get(1)?))
        })?;
        let next = next as u64;
        Ok(Cursor { next, linking })
    }

    /// Applies `changes`, each with its log entry's timestamp, and advances the cursor.
    pub fn apply(&mut self, changes: &[(Timestamp, Change)], cursor: Cursor) -> Result<(), Error> {
        // No sync is needed: a power loss rolls back the cursor together with the changes, so they are applied again.
        self.write(false, |sql| {
            for (at, change) in changes {
                apply(sql, saturating_i64(at.0), change)?;
            }
            sql.run(
                "UPDATE state SET next_entry = ?, linking = ?",
                params![saturating_i64(cursor.next), cursor.linking],
            )
        })
    }

    /// Clears all state derived from the decision log, except tombstones, so that a different log can be replayed from
    /// the start.
    pub fn reset_log_state(&mut self) -> Result<(), Error> {
        self.write(true, |sql| {
            [
                "DELETE FROM appearance",
                "DELETE FROM link",
                "DELETE FROM pair",
                "DELETE FROM visit",
                "DELETE FROM standing",
                "DELETE FROM record WHERE cell IS NULL AND erased = 0",
                "UPDATE record SET referenced = 0, dismissed = 0",
                "UPDATE state SET next_entry = 0, linking = 0",
            ]
            .into_iter()
            .try_for_each(|statement| sql.run(statement, []))
        })?;
        self.checkpoint().map(drop)
    }
}

/// Links a record to an inspection. This runs for every party of every announcement, so it looks up `id` only once.
fn link(sql: &mut Statements<'_>, at_ms: i64, inspection: i64, id: Digest) -> Result<(), Error> {
    let known: Option<(i64, bool, bool, Option<i64>)> = sql.first(
        "SELECT no, referenced, erased, iif(kind > 16, trader, NULL) FROM by_id WHERE prefix = substr(?1, 1, 4) AND id = ?1",
        [&id.0[..]],
        |row| row.try_into(),
    )?;
    let (record, referenced, erased, trader) = match known {
        Some(known) => known,
        None => {
            let insert_placeholder = "INSERT OR FAIL INTO record (id, referenced) VALUES (?, 1)";
            (sql.insert(insert_placeholder, [&id.0[..]])?, true, false, None)
        }
    };
    if !referenced {
        sql.run("UPDATE OR FAIL record SET referenced = 1 WHERE no = ?", [record])?;
    }
    if !erased {
        sql.run("INSERT OR IGNORE INTO link VALUES (?, ?)", [record, inspection])?;
    }
    sql.run(
        "UPDATE OR FAIL visit SET last_ms = ?1, live = 1 WHERE inspection = ?2 AND NOT (live AND last_ms = ?1)",
        [at_ms, inspection],
    )?;
    trader.map_or(Ok(()), |trader| {
        sql.run(
            "INSERT OR IGNORE INTO appearance (trader, inspection) VALUES (?, ?)",
            [trader, inspection],
        )
    })
}

/// Returns a record's row number, inserting the row if the record is unknown.
fn find_or_add(sql: &mut Statements<'_>, id: Digest) -> Result<i64, Error> {
    match position(sql, id)? {
        Some(no) => Ok(no),
        None => sql.insert("INSERT OR FAIL INTO record (id) VALUES (?)", [&id.0[..]]),
    }
}

fn apply(sql: &mut Statements<'_>, at_ms: i64, change: &Change) -> Result<(), Error> {
    const END_OWNERSHIP: &str = "UPDATE standing SET owner = NULL, last_ms = ? WHERE owner = ?";
    match change {
        Change::Visit { no, container, exercise } => sql.run(
            "INSERT OR IGNORE INTO visit (inspection, container, first_ms, last_ms, counted) VALUES (?1, ?2, ?3, ?3, ?4)",
            params![saturating_i64(no.0), container, at_ms, !exercise],
        ),
        Change::Linked(no, id) => link(sql, at_ms, saturating_i64(no.0), *id),
        Change::Paired(one, other) => match position(sql, *one)?.zip(position(sql, *other)?) {
            Some(pair) => sql.run("INSERT OR IGNORE INTO pair VALUES (?1, ?2), (?2, ?1)", pair),
            None => Ok(()),
        },
        Change::Standing { id, owner, until } => {
            let record = find_or_add(sql, *id)?;
            sql.run("UPDATE record SET referenced = 1 WHERE no = ?", [record])?;
            sql.run(END_OWNERSHIP, params![at_ms, owner])?;
            sql.run(
                "INSERT OR REPLACE INTO standing SELECT no, ?, ? FROM record WHERE no = ? AND erased = 0",
                params![owner, until.map_or(at_ms, |until| saturating_i64(until.0)), record],
            )
        }
        Change::Ended(owner) => sql.run(END_OWNERSHIP, params![at_ms, owner]),
        Change::Departed(no) => {
            sql.run("UPDATE visit SET last_ms = ? WHERE inspection = ?", [at_ms, saturating_i64(no.0)])
        }
        Change::Withdrawn(no) => {
            let withdraw = "UPDATE visit SET last_ms = ?, counted = 0 WHERE inspection = ?";
            sql.run(withdraw, [at_ms, saturating_i64(no.0)])
        }
        Change::Examined(no, found) => {
            sql.run("UPDATE visit SET examined = 1, found = ? WHERE inspection = ?", params![found, saturating_i64(no.0)])
        }
        Change::Seized(no, seized) => {
            sql.run("UPDATE visit SET seized = ? WHERE inspection = ?", params![seized, saturating_i64(no.0)])
        }
        Change::Dismissed(id) => {
            let record = position(sql, *id)?;
            sql.run("UPDATE record SET dismissed = 1 WHERE no = ?", [record])
        }
        Change::Erased(id) => {
            erase_content(sql, *id)?;
            let record = find_or_add(sql, *id)?;
            [
                "UPDATE record SET erased = 1 WHERE no = ?",
                "UPDATE visit SET live = 0 FROM link WHERE link.record = ? AND visit.inspection = link.inspection
                 AND NOT EXISTS (SELECT 1 FROM link AS other WHERE other.inspection = link.inspection AND other.record != link.record)",
                "DELETE FROM link WHERE record = ?",
                "DELETE FROM standing WHERE record = ?",
            ]
            .into_iter()
            .try_for_each(|statement| sql.run(statement, [record]))
        }
    }
}
