//! Applies changes from the decision log: links between records and inspections, inspection outcomes, dismissals and
//! erasures.

use portcullis_domain::id::{Digest, InspectionNo, Timestamp};
use rusqlite::params;
use rusqlite::types::ValueRef::Integer;

use super::visits::{NewVisit, PendingVisits};
use super::{Store, appearances, erase, insert, position, rows};
use crate::error::Error;
use crate::postings::{self, Space};
use crate::statements::Statements;

/// - `visit` lists the inspections that have records. A visit's retention period starts at `last_ms`, and the visit is
///   `live` while any record links to it.
/// - `standing` lists the records owned by a watch list, a rule, a hold or the random draw. `owner` becomes null when
///   the owner ends.
/// - `pair` links the records of the same party, and each scan's record to its plates and staff. Both directions are
///   stored.
/// - `appearance` lists each trader's inspections. The trader's totals follow it, so reading a history needs no table
///   scan.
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
    CREATE INDEX appearance_by_inspection ON appearance (inspection);";

/// Never runs. Release 0.7.0 cannot migrate a store of format 1 that lacks this trigger.
pub(crate) const APPEARANCE_DELETE_TRIGGER: &str = "
    CREATE TRIGGER disappeared AFTER DELETE ON appearance BEGIN
        UPDATE trader SET visits = visits - 1, examinations = examinations - examined, finds = finds - found
        FROM visit WHERE inspection = OLD.inspection AND counted AND no = OLD.trader;
    END;";

/// Finds expired owners.
pub(crate) const EXPIRY_INDEX: &str = "CREATE INDEX IF NOT EXISTS standing_by_age ON standing (last_ms)";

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
    /// A record belongs to the latest visit of this container, if it has one. That visit is kept no longer for it.
    LinkedToLatestVisit(String, Digest),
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
            // Changes are grouped by table, but never moved past an erasure.
            let erased_id = |(_, change): &(Timestamp, Change)| match change {
                Change::Erased(id) => Some(*id),
                _ => None,
            };
            for run in changes.chunk_by(|first, next| erased_id(first).is_some() == erased_id(next).is_some()) {
                erase::leave_tombstones(sql, &Vec::from_iter(run.iter().filter_map(erased_id)))?;
                apply_to_visits(sql, run)?;
                link(sql, run)?;
                for (at, change) in run {
                    apply_to_record(sql, saturating_i64(at.0), change)?;
                }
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
            let missing = "SELECT id, no FROM record WHERE cell IS NULL AND erased = 0";
            let missing = sql.all(missing, [], |row| Ok((Digest(row.get(0)?), row.get(1)?)))?;
            erase::delete_rows(sql, &missing)?;
            if postings::are_in_use(sql)? {
                let clear_index = "DELETE FROM posting WHERE level IN (SELECT no FROM level) AND space = ?";
                sql.run(clear_index, [Space::InspectionByTrader as u8])?;
                sql.run("DELETE FROM visit_buffer", [])?;
            }
            [
                "DELETE FROM appearance",
                "DELETE FROM link",
                "DELETE FROM pair",
                "DELETE FROM visit",
                "DELETE FROM standing",
                "UPDATE OR FAIL trader SET visits = 0, examinations = 0, finds = 0 WHERE visits OR examinations OR finds",
                "UPDATE OR FAIL record SET referenced = 0, dismissed = 0 WHERE referenced OR dismissed",
                "UPDATE state SET next_entry = 0, linking = 0",
            ]
            .into_iter()
            .try_for_each(|statement| sql.run(statement, []))
        })?;
        self.checkpoint().map(drop)
    }
}

/// Applies the changes to the `visit` table.
fn apply_to_visits(sql: &mut Statements<'_>, changes: &[(Timestamp, Change)]) -> Result<(), Error> {
    let mut pending = PendingVisits::default();
    for (at, change) in changes {
        let at_ms = saturating_i64(at.0);
        let mut update = |assignment, no: &InspectionNo, value: i64| {
            pending.flush(sql)?;
            let traders = appearances::find(sql, &[saturating_i64(no.0)].into())?;
            appearances::add_to_totals(sql, &traders, -1)?;
            sql.run(assignment, [value, saturating_i64(no.0)])?;
            appearances::add_to_totals(sql, &traders, 1)
        };
        match change {
            Change::Visit {
                no,
                container,
                exercise,
            } => {
                let visit = NewVisit {
                    container,
                    first_ms: at_ms,
                    counted: !exercise,
                };
                pending.register(sql, saturating_i64(no.0), visit)?;
            }
            Change::Linked(no, _) => pending.touch(saturating_i64(no.0), at_ms, true),
            Change::Departed(no) => pending.touch(saturating_i64(no.0), at_ms, false),
            Change::Withdrawn(no) => update(
                "UPDATE visit SET last_ms = ?, counted = 0 WHERE inspection = ?",
                no,
                at_ms,
            )?,
            Change::Examined(no, found) => update(
                "UPDATE visit SET examined = 1, found = ? WHERE inspection = ?",
                no,
                (*found).into(),
            )?,
            Change::Seized(no, seized) => {
                pending.flush(sql)?;
                let set_seized = "UPDATE visit SET seized = ? WHERE inspection = ?";
                sql.run(set_seized, params![seized, saturating_i64(no.0)])?;
            }
            _ => {}
        }
    }
    pending.flush(sql)
}

/// Applies the changes that link records to inspections and to each other.
fn link(sql: &mut Statements<'_>, changes: &[(Timestamp, Change)]) -> Result<(), Error> {
    let (mut links, mut pairs, mut owned) = (Vec::new(), Vec::new(), Vec::new());
    for (at, change) in changes {
        match change {
            Change::Linked(no, id) => links.push((*id, saturating_i64(no.0))),
            Change::LinkedToLatestVisit(container, id) => {
                let latest = "SELECT inspection FROM visit WHERE container = ? AND first_ms <= ?
                    ORDER BY inspection DESC LIMIT 1";
                let visit = sql.first(latest, params![container, saturating_i64(at.0)], |row| {
                    row.get::<_, i64>(0)
                })?;
                links.extend(visit.map(|no| (*id, no)));
            }
            Change::Paired(one, other) => pairs.extend([(*one, *other), (*other, *one)]),
            Change::Standing { id, .. } => owned.push(*id),
            _ => {}
        }
    }
    // A pair needs both rows, also for records that have an owner instead of a visit and have not arrived yet.
    let referenced_ids = || links.iter().map(|(id, _)| *id).chain(owned.iter().copied());
    let ids = referenced_ids().chain(pairs.iter().map(|(id, _)| *id));
    let mut records = rows::find_for_linking(sql, ids.collect())?;
    insert::add_missing(sql, referenced_ids(), &mut records)?;

    let mut links = Vec::from_iter(links.iter().map(|(id, inspection)| (&records[id], *inspection)));
    links.sort_unstable_by_key(|(record, inspection)| (record.no, *inspection));
    let unreferenced = Vec::from_iter(
        links
            .iter()
            .filter_map(|(record, _)| (!record.referenced).then_some(record.no)),
    );
    for adjacent in unreferenced.chunk_by(|no, next| next - no <= 1) {
        let range = [adjacent[0], adjacent[adjacent.len() - 1]];
        sql.run(
            "UPDATE OR FAIL record SET referenced = 1 WHERE no BETWEEN ? AND ?",
            range,
        )?;
    }
    links.retain(|(record, _)| !record.erased);
    let link_rows = links
        .iter()
        .map(|(record, inspection)| [Integer(record.no), Integer(*inspection)]);
    sql.run_for_rows("INSERT OR IGNORE INTO link {rows}", link_rows)?;
    let number = |id: &Digest| records.get(id).map(|record| Integer(record.no));
    let pair_rows = pairs
        .iter()
        .filter_map(|(one, other)| Some([number(one)?, number(other)?]));
    sql.run_for_rows("INSERT OR IGNORE INTO pair {rows}", pair_rows)?;
    let parties = links
        .iter()
        .filter_map(|(record, inspection)| Some((*inspection, record.party?)));
    appearances::add(sql, parties.collect())
}

/// Applies a change of ownership or a dismissal. Ignores other changes.
fn apply_to_record(sql: &mut Statements<'_>, at_ms: i64, change: &Change) -> Result<(), Error> {
    const END_OWNERSHIP: &str = "UPDATE standing SET owner = NULL, last_ms = ? WHERE owner = ?";
    match change {
        Change::Standing { id, owner, until } => {
            let mut known = rows::find(sql, &[*id].into())?;
            insert::add_missing(sql, std::iter::once(*id), &mut known)?;
            let record = known[id].no;
            sql.run("UPDATE record SET referenced = 1 WHERE no = ?", [record])?;
            sql.run(END_OWNERSHIP, params![at_ms, owner])?;
            sql.run(
                "INSERT OR REPLACE INTO standing SELECT no, ?, ? FROM record WHERE no = ? AND erased = 0",
                params![owner, until.map_or(at_ms, |until| saturating_i64(until.0)), record],
            )
        }
        Change::Ended(owner) => sql.run(END_OWNERSHIP, params![at_ms, owner]),
        Change::Dismissed(id) => {
            let record = position(sql, *id)?;
            sql.run("UPDATE record SET dismissed = 1 WHERE no = ?", [record])
        }
        _ => Ok(()),
    }
}
