//! Stores original documents and looks them up by trader name.
//!
//! Each document has a companion record with its digest and the normalised names that it contains. Like the trader
//! index, the name index uses pseudonyms (short keyed hashes of the names), which can collide, so each candidate is
//! confirmed by reading the companion record.

use std::collections::BTreeSet;

use portcullis_domain::id::{Digest, InspectionNo};
use rusqlite::params;

use crate::error::Error;
use crate::key;
use crate::mentions::parse_document_names;
use crate::name::normalize;
use crate::record::{Kind, Record};
use crate::statements::Statements;
use crate::store::{Store, read, saturating_i64};

impl Record {
    /// Builds the record that lists the names in `document`, or returns `None` if there are no names. The salt is
    /// derived from the document, so a retry produces the same record. Someone who lacks the document also lacks the
    /// salt, and so cannot check guessed names against the record's hash.
    pub fn document_names<'a>(document: &Record, names: impl IntoIterator<Item = &'a str>) -> Option<Self> {
        let names: BTreeSet<String> = names.into_iter().map(normalize).collect();
        let mut content = document.id().0.to_vec();
        let digest_len = content.len();
        for name in names.iter().filter(|name| name.contains(char::is_alphanumeric)) {
            content.extend_from_slice(name.as_bytes());
            content.push(b'\n');
        }
        (content.len() > digest_len).then(|| {
            let secret = Digest::of(&[b"portcullis.names.v1\0", document.bytes()].concat());
            Self::new(Kind::DocumentNames, std::array::from_fn(|at| secret.0[at]), &content)
        })
    }
}

/// Returns the IDs of the documents that contain `name`, and of their companion records.
pub(crate) fn find_by_name(sql: &mut Statements<'_>, name: &str) -> Result<Vec<Digest>, Error> {
    let name = normalize(name).into_bytes();
    let pseudonym = key::pseudonym(&key::read(sql)?, &name);
    let query =
        "SELECT id FROM mention_by_pseudonym CROSS JOIN record ON no = record WHERE pseudonym = ? AND referenced";
    let mut found = Vec::new();
    for id in sql.all(query, [pseudonym], |row| row.get(0).map(Digest))? {
        if let Some(record) = read(sql, id)?.found()
            && let Some((document, mut names)) = parse_document_names(&record)
            && names.any(|candidate| candidate == name)
        {
            found.extend([document, id]);
        }
    }
    Ok(found)
}

impl Store {
    /// Returns the IDs and sizes of an inspection's stored original documents, in the order that this node received
    /// them.
    pub fn documents_of(&self, no: InspectionNo) -> Result<Vec<(Digest, u32)>, Error> {
        self.statements().all(
            "SELECT id, size FROM link CROSS JOIN record ON record.no = link.record
             WHERE inspection = ? AND kind = ? AND cell IS NOT NULL ORDER BY record.no",
            params![saturating_i64(no.0), Kind::Document.code()],
            |row| Ok((Digest(row.get(0)?), row.get(1)?)),
        )
    }
}

#[cfg(test)]
mod tests {
    use portcullis_domain::id::Timestamp;

    use super::*;
    use crate::{Change, Cursor, Cutoffs, Lookup};

    /// Stores a document and links it to `inspections`.
    fn store_document(store: &mut Store, text: &str, names: &[&str], inspections: std::ops::Range<u64>) -> [Digest; 2] {
        let document = Record::document(text.into());
        let names = Record::document_names(&document, names.iter().copied()).unwrap();
        store.put([&document, &names]).unwrap();
        let ids = [document.id(), names.id()];
        let changes = inspections.map(InspectionNo).flat_map(|no| {
            let (container, exercise) = (String::new(), false);
            [
                Change::Visit {
                    no,
                    container,
                    exercise,
                },
                Change::Linked(no, ids[0]),
                Change::Linked(no, ids[1]),
            ]
        });
        let changes: Vec<_> = changes.map(|change| (Timestamp(5), change)).collect();
        store.apply(&changes, Cursor::default()).unwrap();
        ids
    }

    #[test]
    fn document_is_found_only_by_the_names_it_contains() {
        let mut store = Store::in_memory([1; 32]).unwrap();
        let ids = store_document(&mut store, "short", &["Ana Núñez", "Nordlicht GmbH"], 1..3);
        store_document(&mut store, "another", &["Ana Núñez Ltd"], 1..2);
        assert_eq!(ids[0], Digest::of(b"short"));
        assert_eq!(store.get(ids[0]).unwrap().found().unwrap().into_content(), b"short");
        assert_eq!(store.documents_of(InspectionNo(2)).unwrap(), [(ids[0], 5)]);
        let records_about = |store: &Store, name| {
            BTreeSet::from_iter(store.records_about(name).unwrap().iter().map(|record| record.id))
        };
        assert_eq!(records_about(&store, "ANA NUNEZ"), ids.into());
        assert!(records_about(&store, "Ana").is_empty());

        store
            .apply(&ids.map(|id| (Timestamp(6), Change::Erased(id))), Cursor::default())
            .unwrap();
        store_document(&mut store, "short", &["Ana Núñez", "Nordlicht GmbH"], 3..4);
        assert_eq!(
            store.get(ids[0]).unwrap(),
            Lookup::Erased,
            "sending it again does not undo the erasure"
        );
        assert!(records_about(&store, "Nordlicht GmbH").is_empty());
    }

    #[test]
    fn shared_document_expires_once_with_its_last_inspection() {
        let mut store = Store::in_memory([1; 32]).unwrap();
        store_document(&mut store, "plan", &["Line"], 0..10_000);
        store
            .apply(
                &[(Timestamp(50), Change::Departed(InspectionNo(9_999)))],
                Cursor::default(),
            )
            .unwrap();
        let count_expired = |cutoff| {
            let (ordinary, found, lists) = (Timestamp(cutoff), Timestamp(cutoff), Timestamp(cutoff));
            store
                .expired(Cutoffs { ordinary, found, lists }, 100, |_| true)
                .unwrap()
                .len()
        };
        assert_eq!([count_expired(10), count_expired(60)], [0, 2]);
    }
}
