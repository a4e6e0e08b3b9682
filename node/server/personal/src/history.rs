//! Reads the earlier visits of traders, for many containers at once.

use std::collections::BTreeMap;

use portcullis_domain::id::{Digest, InspectionNo};
use portcullis_domain::selection::TraderHistory;
use rusqlite::types::ValueRef::Blob;

use crate::error::Error;
use crate::postings::ID_PREFIX_BYTES;
use crate::statements::Statements;
use crate::store::{Store, saturating_i64};

/// A history is the trader's totals minus the record's own inspection and later ones. To bound the cost, at most this
/// many are subtracted, because a vessel may bring thousands of one trader's containers at once.
const SUBTRACTED_VISITS_MAX: usize = 256;
/// One query serves a trader's inspections whose numbers are in the same span of this length. It reads all visits
/// between them.
const SPAN_LENGTH: i64 = 1024;

/// The past of the trader that a party record names.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct PartyHistory {
    /// Whether the store has the record or its tombstone. `None` if it has not heard of the record, and `Some(false)` if
    /// the log refers to it.
    pub is_stored: Option<bool>,
    /// The trader's totals before the record's inspection.
    pub totals: TraderHistory,
    /// The trader's inspections before the requested one, newest first, without exercises and withdrawn announcements.
    pub earlier_visits: Vec<InspectionNo>,
}

struct PartyRow {
    is_stored: bool,
    trader: Option<i64>,
    /// The latest inspection that the record is linked to.
    inspection: Option<i64>,
    /// The trader's current totals.
    totals: TraderHistory,
}

struct VisitRow {
    inspection: i64,
    counted: bool,
    examined: u32,
    found: u32,
}

impl Store {
    /// Returns the history for each party record, with up to `max_visits` inspections before the one given with it.
    pub fn histories(&self, parties: &[(Digest, InspectionNo)], max_visits: usize) -> Result<Vec<PartyHistory>, Error> {
        let sql = &mut self.statements();
        let rows = read_parties(sql, parties)?;
        let mut spans = BTreeMap::<(i64, i64), (i64, i64)>::new();
        for (id, before) in parties {
            let Some((row, trader)) = rows.get(id).and_then(|row| Some((row, row.trader?))) else {
                continue;
            };
            for no in row.inspection.into_iter().chain([saturating_i64(before.0)]) {
                let (first, last) = spans.entry((trader, no / SPAN_LENGTH)).or_insert((no, no));
                (*first, *last) = (no.min(*first), no.max(*last));
            }
        }
        let mut visits = BTreeMap::new();
        for (key @ (trader, _), span) in spans {
            visits.insert(key, read_visits(sql, trader, span, max_visits)?);
        }
        let histories = parties.iter().map(|(id, before)| {
            let Some(row) = rows.get(id) else {
                return PartyHistory::default();
            };
            let split_at = |no: i64| {
                let near = row
                    .trader
                    .map_or(&[][..], |trader| &visits[&(trader, no / SPAN_LENGTH)][..]);
                near.split_at(near.partition_point(|visit| visit.inspection < no))
            };
            let earlier = split_at(saturating_i64(before.0)).0.iter().rev().take(max_visits);
            PartyHistory {
                is_stored: Some(row.is_stored),
                totals: subtract(row.totals, row.inspection.map_or(&[][..], |no| split_at(no).1)),
                earlier_visits: Vec::from_iter(
                    earlier
                        .filter(|visit| visit.counted)
                        .map(|visit| InspectionNo(visit.inspection as u64)),
                ),
            }
        });
        Ok(histories.collect())
    }

    /// Returns the [`PartyHistory::totals`] of one party record.
    pub fn history(&self, party: Digest) -> Result<TraderHistory, Error> {
        Ok(self.histories(&[(party, InspectionNo(0))], 0)?.remove(0).totals)
    }

    /// Returns the [`PartyHistory::earlier_visits`] of one party record.
    pub fn earlier_visits(&self, party: Digest, before: InspectionNo, max: usize) -> Result<Vec<InspectionNo>, Error> {
        Ok(self.histories(&[(party, before)], max)?.remove(0).earlier_visits)
    }
}

fn read_parties(
    sql: &mut Statements<'_>,
    parties: &[(Digest, InspectionNo)],
) -> Result<BTreeMap<Digest, PartyRow>, Error> {
    let found = sql.all_for_rows(
        "SELECT id, by_id.cell IS NOT NULL OR erased, trader, (SELECT max(inspection) FROM link WHERE record = by_id.no),
             coalesce(visits, 0), coalesce(examinations, 0), coalesce(finds, 0)
         FROM ({rows}) CROSS JOIN by_id ON prefix = column1 AND id = column2
         LEFT JOIN trader_totals AS totals ON totals.no = trader",
        parties.iter().map(|(id, _)| [Blob(&id.0[..ID_PREFIX_BYTES]), Blob(&id.0)]),
        |row| {
            let party = PartyRow {
                is_stored: row.get(1)?,
                trader: row.get(2)?,
                inspection: row.get(3)?,
                totals: TraderHistory {
                    visits: row.get(4)?,
                    examined: row.get(5)?,
                    found: row.get(6)?,
                },
            };
            Ok((Digest(row.get(0)?), party))
        },
    )?;
    Ok(BTreeMap::from_iter(found))
}

/// Returns a trader's visits from `first` to `last`, `max_earlier` before them and some after them, in order.
fn read_visits(
    sql: &mut Statements<'_>,
    trader: i64,
    (first, last): (i64, i64),
    max_earlier: usize,
) -> Result<Vec<VisitRow>, Error> {
    let query = "
        SELECT inspection, counted, examined, found FROM (
            SELECT * FROM (
                SELECT inspection FROM appearance_by_trader WHERE trader = ?1 AND inspection < ?2
                ORDER BY inspection DESC LIMIT ?4
            )
            UNION ALL SELECT inspection FROM appearance_by_trader WHERE trader = ?1 AND inspection BETWEEN ?2 AND ?3
            UNION ALL SELECT * FROM (SELECT inspection FROM appearance_by_trader WHERE trader = ?1 AND inspection > ?3 LIMIT ?5)
        ) CROSS JOIN visit USING (inspection)";
    let limits = [max_earlier, SUBTRACTED_VISITS_MAX].map(|max| saturating_i64(max as u64));
    let mut visits = sql.all(query, [trader, first, last, limits[0], limits[1]], |row| {
        Ok(VisitRow {
            inspection: row.get(0)?,
            counted: row.get(1)?,
            examined: row.get(2)?,
            found: row.get(3)?,
        })
    })?;
    visits.sort_unstable_by_key(|visit| visit.inspection);
    Ok(visits)
}

fn subtract(totals: TraderHistory, later: &[VisitRow]) -> TraderHistory {
    let counted = later.iter().take(SUBTRACTED_VISITS_MAX).filter(|visit| visit.counted);
    counted.fold(totals, |totals, visit| TraderHistory {
        visits: totals.visits.saturating_sub(1),
        examined: totals.examined.saturating_sub(visit.examined),
        found: totals.found.saturating_sub(visit.found),
    })
}
