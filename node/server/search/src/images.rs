//! Maintains the table of inspections with an X-ray image, and the search trees of the cleared loads among them.

use portcullis_domain::appearance::{Appearance, main_heading};
use portcullis_domain::evidence::Modality;
use portcullis_domain::id::InspectionNo;
use portcullis_domain::inspection::Inspection;
use rusqlite::{Connection, OptionalExtension as _};

use crate::error::Error;
use crate::facts::{decode, encode};
use crate::load_tree::LoadTree;

/// A row of the table `image`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct ImageRow {
    /// False once the retention rules have deleted the images without archiving them.
    pub(crate) is_retained: bool,
    /// The HS heading and appearance under which the load is in the search trees.
    pub(crate) load: Option<(Option<u16>, Appearance)>,
}

pub(crate) fn has_image(case: &Inspection) -> bool {
    let mut evidence = case.evidence.iter();
    evidence.any(|record| record.evidence.modality == Modality::Radiography)
}

pub(crate) fn read(db: &Connection, no: InspectionNo) -> Result<Option<ImageRow>, Error> {
    let mut select = db.prepare_cached("SELECT record FROM image WHERE no = ?")?;
    let record: Option<Vec<u8>> = select.query_row([no.0.cast_signed()], |row| row.get(0)).optional()?;
    let Some(record) = record else { return Ok(None) };
    let (is_retained, load) = decode(&record)?;
    Ok(Some(ImageRow { is_retained, load }))
}

/// Updates the row and the trees for a changed inspection. `is_deleted` is true if the change deleted its images.
pub(crate) fn store(db: &Connection, case: &Inspection, is_deleted: bool) -> Result<(), Error> {
    if !has_image(case) {
        return Ok(());
    }
    let earlier = read(db, case.no)?;
    let is_retained = !is_deleted && earlier.is_none_or(|row| row.is_retained);
    let appearance = (is_retained && case.is_reference_load()).then(|| case.appearance());
    let load = appearance
        .flatten()
        .map(|appearance| (main_heading(&case.manifest), appearance));
    if earlier == Some(ImageRow { is_retained, load }) {
        return Ok(());
    }
    if let Some((heading, appearance)) = earlier.and_then(|row| row.load) {
        trees(db, heading).try_for_each(|tree| tree.remove((case.no, appearance)))?;
    }
    if let Some((heading, appearance)) = load {
        trees(db, heading).try_for_each(|tree| tree.insert((case.no, appearance)))?;
    }
    let mut upsert = db.prepare_cached(
        "INSERT INTO image (no, equipment, record) VALUES (?1, ?2, ?3) ON CONFLICT DO UPDATE SET equipment = ?2, record = ?3",
    )?;
    let record = encode(&(is_retained, load));
    upsert.execute((case.no.0.cast_signed(), case.equipment.as_str(), record))?;
    Ok(())
}

/// Returns the tree of all goods, and that of `heading`.
fn trees(db: &Connection, heading: Option<u16>) -> impl Iterator<Item = LoadTree<'_>> {
    let headings = std::iter::once(None).chain(heading.map(Some));
    headings.map(move |heading| LoadTree::new(db, heading))
}
