//! Queries for traders, watch-list hits and expired records.

use std::collections::{BTreeMap, BTreeSet};

use portcullis_domain::id::{Digest, InspectionNo, Timestamp};
use portcullis_domain::manifest::PartyRole;
use portcullis_domain::selection::TraderHistory;
use rusqlite::types::ValueRef::{Blob, Integer};
use rusqlite::{Params, Row, params};

use crate::cells::SMALL_CELL_MAX_BYTES;
use crate::error::Error;
use crate::name::mentions;
use crate::postings::ID_PREFIX_BYTES;
use crate::record::{Kind, Record};
use crate::statements::Statements;
use crate::store::{Store, read, saturating_i64};
use crate::{documents, traders};

/// Streams the watch lists and the records of old owners and visits, with duplicates. It reads no other records.
const EXPIRY_CANDIDATES: &str = "
    SELECT no FROM record INDEXED BY record_by_kind CROSS JOIN standing ON standing.record = no
    WHERE trader IS NULL AND cell IS NOT NULL AND kind = ?3
    UNION ALL SELECT record FROM standing WHERE last_ms < ?1
    UNION ALL SELECT record FROM visit CROSS JOIN link USING (inspection)
    WHERE live = 1 AND last_ms < ?1 AND (last_ms < ?2 OR NOT (found OR seized))";
const RECORD_IF_EXPIRED: &str = "
    SELECT no, id, kind FROM record WHERE no = ?5 AND NOT EXISTS (
        SELECT 1 FROM link CROSS JOIN visit USING (inspection)
        WHERE record = ?5 AND last_ms >= iif(found OR seized, ?2, ?1)
    ) AND NOT EXISTS (SELECT 1 FROM standing WHERE record = ?5 AND last_ms >= iif(kind = ?3, ?4, ?1))";

/// The status of a match between a name and a watch-list entry.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum HitStatus {
    /// Neither logged for this inspection nor dismissed.
    New,
    /// Already logged for this inspection.
    Logged,
    /// Dismissed on this or any other inspection.
    Dismissed,
}

/// A trader, identified by its normalised name.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Trader {
    /// The name as spelled in the most recent visit.
    pub name: String,
    /// The trader's totals, excluding exercises and withdrawn announcements.
    pub history: TraderHistory,
    /// The trader's most recent inspections, newest first.
    pub visits: Vec<Visit>,
}

/// An inspection that names a trader.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Visit {
    /// The inspection.
    pub inspection: InspectionNo,
    /// The container number.
    pub container: String,
    /// When the log first linked a record to the inspection, normally at its announcement.
    pub at: Timestamp,
    /// The trader's roles in the inspection.
    pub roles: Vec<PartyRole>,
    /// Whether the latest examination found something, or `None` if there was no examination.
    pub found: Option<bool>,
}

/// A record that the log refers to.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct LinkedRecord {
    /// The hash that identifies the record.
    pub id: Digest,
    /// The record's kind, or `None` if this store has never had its content.
    pub kind: Option<Kind>,
    /// The inspections that the record is linked to, if any.
    pub inspections: Vec<InspectionNo>,
}

/// Retention cutoffs. A record of inspections expires if they were all closed before the cutoff. A record owned by a
/// rule, hold or watch list expires if its owner ended before the cutoff.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Cutoffs {
    /// For inspections, rules and holds.
    pub ordinary: Timestamp,
    /// For inspections with a find or a seizure.
    pub found: Timestamp,
    /// For watch lists.
    pub lists: Timestamp,
}

fn history_from_row(row: &Row<'_>) -> rusqlite::Result<TraderHistory> {
    Ok(TraderHistory {
        visits: row.get(0)?,
        examined: row.get(1)?,
        found: row.get(2)?,
    })
}

fn inspection_from_row(row: &Row<'_>) -> rusqlite::Result<InspectionNo> {
    row.get(0).map(|no: i64| InspectionNo(no as u64))
}

fn id_from_row(row: &Row<'_>) -> rusqlite::Result<Digest> {
    row.get(0).map(Digest)
}

/// Reads a record, treating a corrupt record as missing.
fn read_intact(sql: &mut Statements<'_>, id: Digest) -> Result<Option<Record>, Error> {
    match read(sql, id) {
        Err(Error::Mismatch(_)) => Ok(None),
        found => Ok(found?.found()),
    }
}

/// Loads the links of the record whose `no`, `id` and `kind` `query` selects.
fn load_links(
    sql: &mut Statements<'_>,
    query: &'static str,
    parameters: impl Params,
) -> Result<Option<LinkedRecord>, Error> {
    let record: Option<(i64, [u8; 32], Option<u8>)> = sql.first(query, parameters, |row| row.try_into())?;
    let Some((no, id, kind)) = record else { return Ok(None) };
    let links = "SELECT inspection FROM link WHERE record = ? ORDER BY inspection";
    Ok(Some(LinkedRecord {
        id: Digest(id),
        kind: kind.and_then(Kind::from_code),
        inspections: sql.all(links, [no], inspection_from_row)?,
    }))
}

impl Store {
    /// Reads many short records, such as names, in one query. Leaves out those that are long, erased, missing or
    /// corrupt, which need [`Self::get`].
    pub fn short_records(&self, ids: &BTreeSet<Digest>) -> Result<BTreeMap<Digest, Record>, Error> {
        let found: Vec<([u8; 32], u8, Vec<u8>)> = self.statements().all_for_rows(
            "SELECT id, kind, substr(data, 1, size) FROM ({rows}) CROSS JOIN by_id ON prefix = column1 AND id = column2
             CROSS JOIN cell ON cell.no = by_id.cell WHERE size <= column3 AND NOT erased",
            ids.iter().map(|id| {
                [
                    Blob(&id.0[..ID_PREFIX_BYTES]),
                    Blob(&id.0),
                    Integer(SMALL_CELL_MAX_BYTES as i64),
                ]
            }),
            |row| row.try_into(),
        )?;
        let records = found
            .into_iter()
            .flat_map(|(id, kind, bytes)| Record::verified(Digest(id), kind, bytes));
        Ok(records.map(|record| (record.id(), record)).collect())
    }

    /// Whether the log refers to a record that this store lacks.
    pub fn is_missing(&self, id: Digest) -> Result<bool, Error> {
        let query = "SELECT 1 FROM by_id WHERE prefix = substr(?1, 1, 4) AND id = ?1 AND cell IS NULL AND erased = 0";
        Ok(self.statements().first(query, [&id.0[..]], |_| Ok(()))?.is_some())
    }

    /// The stored party records of an inspection, including those that an amendment has replaced.
    pub fn parties_of(&self, no: InspectionNo) -> Result<Vec<Record>, Error> {
        let sql = &mut self.statements();
        let query =
            "SELECT id FROM link CROSS JOIN record ON record.no = link.record WHERE inspection = ? AND kind > 16";
        let ids = sql.all(query, [saturating_i64(no.0)], id_from_row)?;
        ids.into_iter()
            .filter_map(|id| read_intact(sql, id).transpose())
            .collect()
    }

    /// Returns the subset of `inspections` whose container is seized, whether or not it has left.
    pub fn seized_among(&self, inspections: &BTreeSet<InspectionNo>) -> Result<BTreeSet<InspectionNo>, Error> {
        let (sql, mut seized) = (&mut self.statements(), BTreeSet::new());
        let query = "SELECT inspection FROM visit WHERE inspection = ? AND seized";
        for no in inspections {
            seized.extend(sql.first(query, [saturating_i64(no.0)], inspection_from_row)?);
        }
        Ok(seized)
    }

    /// Returns the status of a match between the party or container `name` and the watch-list entry `entry`.
    pub fn hit_status(&self, name: &str, entry: &str, no: InspectionNo) -> Result<HitStatus, Error> {
        let sql = &mut self.statements();
        let Some(trader) = traders::find(sql, name)? else {
            return Ok(HitStatus::New);
        };
        // `kind < 16` (not a party record) is redundant, but lets SQLite use the partial index `hit_by_trader` of
        // database format 2.
        let hits = sql.all(
            "SELECT id, dismissed FROM record WHERE trader = ? AND kind < 16 AND kind = ?
             AND (dismissed OR EXISTS (SELECT 1 FROM link WHERE record = no AND inspection = ?)) ORDER BY dismissed DESC",
            params![trader, Kind::Hit.code(), saturating_i64(no.0)],
            |row| Ok((id_from_row(row)?, row.get(1)?)),
        )?;
        for (hit, dismissed) in hits {
            if read_intact(sql, hit)?.and_then(|hit| hit.list_entry()).as_deref() == Some(entry) {
                return Ok(if dismissed {
                    HitStatus::Dismissed
                } else {
                    HitStatus::Logged
                });
            }
        }
        Ok(HitStatus::New)
    }

    /// Returns up to `max` traders whose name contains `text` after both are normalised, each with up to `max_visits`
    /// inspections.
    pub fn search_traders(&self, text: &str, max: u32, max_visits: u32) -> Result<Vec<Trader>, Error> {
        let sql = &mut self.statements();
        let found = traders::search(sql, text, max)?;
        found.into_iter().map(|no| load_trader(sql, no, max_visits)).collect()
    }

    /// Returns the aliases that declarations give for the party `name`: its identification numbers, or its names if
    /// `name` is a number.
    pub fn aliases(&self, name: &str) -> Result<Vec<String>, Error> {
        let sql = &mut self.statements();
        let trader = traders::find(sql, name)?;
        let query = "SELECT partner.id FROM by_trader AS record CROSS JOIN pair ON pair.record = record.no
             CROSS JOIN record AS partner ON partner.no = other WHERE record.trader = ? GROUP BY partner.trader";
        let mut aliases = Vec::new();
        for partner in sql.all(query, [trader], id_from_row)? {
            aliases.extend(read_intact(sql, partner)?.and_then(|partner| partner.subject()));
        }
        Ok(aliases)
    }

    /// Returns the records that concern `name`, ordered by ID. These are its party records with their
    /// [aliases](Self::aliases) and hits; the notes, photos, scanner records and scanned plates of its inspections; and
    /// other notes and original documents that mention it.
    pub fn records_about(&self, name: &str) -> Result<Vec<LinkedRecord>, Error> {
        let sql = &mut self.statements();
        let (mut ids, aliases) = (BTreeSet::new(), self.aliases(name)?);
        if let Some(trader) = traders::find(sql, name)? {
            ids.extend(sql.all(
                "SELECT id FROM by_trader WHERE trader = ? AND referenced",
                [trader],
                id_from_row,
            )?);
            // Add the records paired with this trader's records, such as the identification number declared with its
            // name. Also add the watch-list hits on those paired records in the same inspection.
            ids.extend(sql.all(
                "SELECT related.id FROM by_trader AS record CROSS JOIN pair ON pair.record = record.no
                 CROSS JOIN record AS partner ON partner.no = other CROSS JOIN link ON link.record = partner.no
                 CROSS JOIN link AS beside USING (inspection) CROSS JOIN record AS related ON related.no = beside.record
                 WHERE record.trader = ? AND (related.no = partner.no OR related.trader = partner.trader)",
                [trader],
                id_from_row,
            )?);
            // Add the notes and photos of the trader's inspections, unless the trader is only the carrier or a contact
            // there. Those parties are named on every container of a vessel, so the examinations do not concern them.
            let [carrier, other] = [PartyRole::Carrier, PartyRole::Other].map(|role| Kind::Party(role).code());
            // Also add the number plates that a scanner read, which are paired with the scan's record. The plate given
            // for the truck that picks up the container has no such pairing, so it is excluded.
            let plate = Kind::Party(PartyRole::Vehicle).code();
            ids.extend(sql.all(
                "SELECT id FROM appearance_by_trader AS appearance
                 CROSS JOIN link USING (inspection) CROSS JOIN record ON record.no = link.record
                 WHERE appearance.trader = ? AND (kind IN (?, ?) OR kind = ? AND EXISTS (
                     SELECT 1 FROM pair CROSS JOIN record AS scan ON scan.no = pair.other
                     WHERE pair.record = link.record AND scan.kind IS NOT record.kind
                 )) AND (
                     SELECT min(party.kind IN (?, ?)) FROM link AS own CROSS JOIN record AS party ON party.no = own.record
                     WHERE own.inspection = appearance.inspection AND party.trader = appearance.trader AND party.kind != ?
                 ) IS NOT 1",
                params![trader, Kind::Note.code(), Kind::Photo.code(), plate, carrier, other, Kind::Hit.code()],
                id_from_row,
            )?);
        }
        for name in aliases.iter().map(String::as_str).chain([name]) {
            ids.extend(documents::find_by_name(sql, name)?);
        }
        let notes = "SELECT id FROM record INDEXED BY record_by_kind WHERE trader IS NULL AND cell IS NOT NULL AND kind = ? AND referenced";
        for note in sql.all(notes, [Kind::Note.code()], id_from_row)? {
            let mentions_name = |note: Record| {
                let text = String::from_utf8_lossy(note.content());
                aliases
                    .iter()
                    .map(String::as_str)
                    .chain([name])
                    .any(|name| !mentions(&text, name).is_empty())
            };
            if read_intact(sql, note)?.is_some_and(mentions_name) {
                ids.insert(note);
            }
        }
        let by_id = "SELECT no, id, kind FROM by_id WHERE prefix = substr(?1, 1, 4) AND id = ?1";
        let load = |id: Digest| {
            let (kind, inspections) = (None, Vec::new());
            Ok(load_links(sql, by_id, [&id.0[..]])?.unwrap_or(LinkedRecord { id, kind, inspections }))
        };
        ids.into_iter().map(load).collect()
    }

    /// Returns up to `max` records that are past all of their retention periods and that `may_expire` accepts.
    pub fn expired(
        &self,
        cutoffs: Cutoffs,
        max: usize,
        may_expire: impl Fn(&LinkedRecord) -> bool,
    ) -> Result<Vec<LinkedRecord>, Error> {
        let [ordinary, found, lists] = [cutoffs.ordinary, cutoffs.found, cutoffs.lists].map(|at| saturating_i64(at.0));
        let list_kind = Kind::WatchList.code().into();
        let mut candidates = self.db.prepare_cached(EXPIRY_CANDIDATES)?;
        let (sql, mut seen, mut expired) = (&mut self.statements(), BTreeSet::new(), BTreeMap::new());
        for candidate in candidates.query_map([ordinary, found, list_kind], |row| row.get::<_, i64>(0))? {
            if expired.len() == max {
                break;
            }
            let no = candidate?;
            if seen.insert(no)
                && let Some(record) = load_links(sql, RECORD_IF_EXPIRED, [ordinary, found, list_kind, lists, no])?
            {
                expired.extend(may_expire(&record).then_some((no, record)));
            }
        }
        Ok(expired.into_values().collect())
    }
}

fn load_trader(sql: &mut Statements<'_>, trader_no: i64, max_visits: u32) -> Result<Trader, Error> {
    let mut visits = sql.all(
        "SELECT inspection, container, first_ms, iif(examined, found, NULL) FROM visit WHERE inspection IN (
             SELECT inspection FROM appearance_by_trader WHERE trader = ? ORDER BY inspection DESC LIMIT ?
         ) ORDER BY inspection DESC",
        params![trader_no, max_visits],
        |row| {
            Ok(Visit {
                inspection: inspection_from_row(row)?,
                container: row.get(1)?,
                at: Timestamp(row.get::<_, i64>(2)? as u64),
                roles: Vec::new(),
                found: row.get(3)?,
            })
        },
    )?;
    let mut name = None;
    for visit in &mut visits {
        let parties = sql.all(
            "SELECT id FROM link CROSS JOIN record ON record.no = link.record WHERE inspection = ? AND trader = ? ORDER BY kind",
            [saturating_i64(visit.inspection.0), trader_no],
            id_from_row,
        )?;
        for party in parties {
            if let Some(party) = read_intact(sql, party)?
                && let Kind::Party(role) = party.kind()
            {
                visit.roles.push(role);
                name = name.or_else(|| party.subject());
            }
        }
        visit.roles.dedup();
    }
    let totals = sql.first(
        "SELECT visits, examinations, finds FROM trader_totals WHERE no = ?",
        [trader_no],
        history_from_row,
    )?;
    Ok(Trader {
        name: name.unwrap_or_default(),
        history: totals.unwrap_or_default(),
        visits,
    })
}

#[cfg(test)]
mod tests {
    use rusqlite::StatementStatus;

    use super::*;
    use crate::{Change, Cursor};

    fn party(no: u64) -> Record {
        Record::new(
            Kind::Party(PartyRole::Importer),
            u128::from(no).to_le_bytes(),
            b"Nordlicht",
        )
    }

    /// Adds visits of one trader in one batch, each at the time of its number.
    fn add_visits(store: &mut Store, numbers: std::ops::Range<u64>) {
        store.put(&Vec::from_iter(numbers.clone().map(party))).unwrap();
        let changes = numbers.flat_map(|at| {
            let (no, container, exercise) = (InspectionNo(at), String::new(), false);
            [
                Change::Visit {
                    no,
                    container,
                    exercise,
                },
                Change::Linked(no, party(at).id()),
            ]
            .map(|change| (Timestamp(at), change))
        });
        store.apply(&Vec::from_iter(changes), Cursor::default()).unwrap();
    }

    fn store_with_visits(count: u64) -> Store {
        let mut store = Store::in_memory([1; 32]).unwrap();
        store.upgrade().unwrap();
        add_visits(&mut store, 0..count);
        store
    }

    #[test]
    fn large_batch_writes_each_row_once() {
        // Cell, record, its flag, visit, link, appearance and three postings.
        assert_eq!(store_with_visits(1000).db.total_changes() / 1000, 9);
    }

    #[test]
    fn history_omits_own_find_despite_many_later_visits() {
        let mut store = store_with_visits(1);
        add_visits(&mut store, 1..400);
        store
            .apply(
                &[(Timestamp(400), Change::Examined(InspectionNo(0), true))],
                Cursor::default(),
            )
            .unwrap();
        assert_eq!([0, 399].map(|no| store.history(party(no).id()).unwrap().found), [0, 1]);
    }

    #[test]
    fn a_batch_gives_each_container_the_history_before_it() {
        let mut store = store_with_visits(100);
        add_visits(&mut store, 1000..1100);
        let changes = [
            Change::Examined(InspectionNo(50), true),
            Change::Withdrawn(InspectionNo(1022)),
        ];
        store
            .apply(&changes.map(|change| (Timestamp(1100), change)), Cursor::default())
            .unwrap();
        let counted = Vec::from_iter((0..100).chain(1000..1100).filter(|no| *no != 1022));
        let numbers = Vec::from_iter((0..100).step_by(7).chain([50, 51]).chain(1020..1100));
        let mut batch = Vec::from_iter(numbers.iter().map(|no| (party(*no).id(), InspectionNo(*no))));
        batch.push((party(500).id(), InspectionNo(500)));
        let mut histories = store.histories(&batch, 5).unwrap();
        assert_eq!(histories.pop(), Some(crate::PartyHistory::default()));
        for ((no, request), history) in numbers.into_iter().zip(batch).zip(histories) {
            let earlier = &counted[..counted.partition_point(|other| *other < no)];
            let totals = (history.totals.visits as usize, history.totals.found);
            assert_eq!(totals, (earlier.len(), u32::from(no > 50)), "{no}");
            assert_eq!(history.earlier_visits.first().map(|no| no.0), earlier.last().copied());
            assert_eq!(store.histories(&[request], 5).unwrap(), [history]);
        }
    }

    #[test]
    fn short_records_omit_long_erased_unknown_and_corrupt_ones() {
        let mut store = store_with_visits(100);
        let long = Record::new(Kind::Party(PartyRole::Other), [1; 16], &[b'x'; SMALL_CELL_MAX_BYTES]);
        store.put([&long]).unwrap();
        store
            .apply(&[(Timestamp(100), Change::Erased(party(0).id()))], Cursor::default())
            .unwrap();
        let corrupt = "UPDATE cell SET data = zeroblob(64) WHERE no = (SELECT cell FROM record WHERE id = ?)";
        store.db.execute(corrupt, [&party(1).id().0[..]]).unwrap();
        let ids = (0..=100).map(|no| party(no).id()).chain([long.id()]).collect();
        let expected = BTreeMap::from_iter((2..100).map(|no| (party(no).id(), party(no))));
        assert_eq!(store.short_records(&ids).unwrap(), expected);
    }

    #[test]
    fn expiry_reads_no_more_in_a_longer_history() {
        let steps = |count, cutoff, expected| {
            let mut store = store_with_visits(count);
            let owned = (0..count).map(|at| {
                let (id, owner, until) = (party(count + at).id(), format!("report/{at}"), None);
                (Timestamp(at), Change::Standing { id, owner, until })
            });
            store.apply(&Vec::from_iter(owned), Cursor::default()).unwrap();
            let [ordinary, found, lists] = [cutoff, cutoff, u64::MAX].map(Timestamp);
            let expired = store.expired(Cutoffs { ordinary, found, lists }, 20, |_| true).unwrap();
            assert_eq!(expired.len(), expected);
            [EXPIRY_CANDIDATES, RECORD_IF_EXPIRED].map(|query| {
                store
                    .db
                    .prepare_cached(query)
                    .unwrap()
                    .get_status(StatementStatus::VmStep)
            })
        };
        assert_eq!(steps(50, 5, 10), steps(500, 5, 10));
        assert_eq!(
            steps(50, u64::MAX, 20),
            steps(500, u64::MAX, 20),
            "a backlog is read one batch at a time"
        );
    }
}
