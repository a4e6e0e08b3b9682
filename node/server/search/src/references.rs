//! Finds the inspections whose images an analyst can compare a scan with.

use portcullis_domain::appearance::{Appearance, main_heading};
use portcullis_domain::id::InspectionNo;
use portcullis_domain::inspection::Inspection;
use portcullis_domain::manifest::Manifest;
use portcullis_domain::search::{Disposition, Query};

use crate::error::Error;
use crate::images;
use crate::load_tree::{LoadTree, by_similarity};
use crate::read::Reader;

/// Maximum number of bills searched. A consolidated load can have hundreds.
const BILLS_MAX: usize = 8;
/// Maximum number of inspections read per search.
const ROWS_MAX: usize = 500;

/// Why an inspection is a reference for another.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Relation {
    /// Another visit of the container.
    SameContainer,
    /// Another container of a bill.
    SameBill,
    /// A cleared load with the same HS heading, or a cleared empty container of the same length.
    SameGoods,
    /// A cleared load of the same shipper.
    SameShipper,
    /// A cleared load of any goods, if none has the same goods.
    LooksAlike,
}

impl Relation {
    /// Returns the maximum number of references with this relation.
    pub fn limit(self) -> usize {
        if self == Self::SameBill { 8 } else { 4 }
    }
}

/// Collects references. Each inspection is listed once, under its first relation.
struct Collector<'a> {
    reader: &'a Reader<'a>,
    own: InspectionNo,
    is_visible: &'a dyn Fn(&Inspection) -> bool,
    found: Vec<(Relation, Inspection)>,
}

impl Reader<'_> {
    /// Returns the references for `case` that `is_visible` accepts and whose images are retained, grouped by relation.
    /// Cleared loads are ordered by similarity if `case` has a signature, and all others newest first.
    ///
    /// `shipper_visits` come from the personal data store, because this index knows no parties.
    ///
    /// # Errors
    /// Fails if the database cannot be read.
    #[doc(hidden)]
    pub fn references(
        &self,
        case: &Inspection,
        shipper_visits: &[InspectionNo],
        is_visible: &dyn Fn(&Inspection) -> bool,
    ) -> Result<Vec<(Relation, Inspection)>, Error> {
        let mut collector = Collector {
            reader: self,
            own: case.no,
            is_visible,
            found: Vec::new(),
        };
        collector.add_visits(Relation::SameContainer, self.imaged_visits(case)?.into_iter())?;
        for bill in case.routing().bills.iter().take(BILLS_MAX) {
            let query = Query {
                bill: Some(bill.number.clone()),
                ..Query::default()
            };
            collector.add_matches(Relation::SameBill, &query, |_| true)?;
        }
        let (appearance, heading) = (case.appearance(), main_heading(&case.manifest));
        if let Some(appearance) = appearance.filter(|_| heading.is_some()) {
            collector.add_most_similar(Relation::SameGoods, heading, &appearance)?;
        }
        // Loads without a signature fill the remaining places. The index cannot search for empty containers, so their
        // query matches all releases.
        if heading.is_some() || case.manifest.empty {
            let query = Query {
                hs_codes: Vec::from_iter(heading.map(|heading| format!("{heading:04}"))),
                dispositions: vec![Disposition::Released],
                ..Query::default()
            };
            let is_related =
                |other: &Inspection| other.is_reference_load() && is_comparable(&case.manifest, &other.manifest);
            collector.add_matches(Relation::SameGoods, &query, is_related)?;
        }
        if let Some(appearance) = appearance {
            let mut loads = Vec::new();
            for no in shipper_visits {
                let load = images::read(self.0, *no)?.and_then(|row| row.load);
                loads.extend(load.map(|(_, load)| (*no, load)));
            }
            collector.add_visits(Relation::SameShipper, by_similarity(&loads, &appearance))?;
            if collector.count(Relation::SameGoods) == 0 {
                collector.add_most_similar(Relation::LooksAlike, None, &appearance)?;
            }
        }
        Ok(collector.found)
    }

    /// Returns the container's visits that have an image, newest first.
    fn imaged_visits(&self, case: &Inspection) -> Result<Vec<InspectionNo>, Error> {
        let mut select = self
            .0
            .prepare("SELECT no FROM image WHERE equipment = ? ORDER BY no DESC")?;
        let rows = select.query_map([case.equipment.as_str()], |row| row.get::<_, i64>(0))?;
        let mut numbers = Vec::new();
        for no in rows.take(ROWS_MAX) {
            numbers.push(InspectionNo(no?.cast_unsigned()));
        }
        Ok(numbers)
    }
}

impl Collector<'_> {
    fn count(&self, relation: Relation) -> usize {
        self.found.iter().filter(|(known, _)| *known == relation).count()
    }

    fn is_full(&self, relation: Relation) -> bool {
        self.count(relation) >= relation.limit()
    }

    fn add(&mut self, relation: Relation, other: Inspection) -> Result<(), Error> {
        let is_new = other.no != self.own && self.found.iter().all(|(_, known)| known.no != other.no);
        if is_new
            && (self.is_visible)(&other)
            && images::read(self.reader.0, other.no)?.is_some_and(|row| row.is_retained)
        {
            self.found.push((relation, other));
        }
        Ok(())
    }

    fn add_visits(&mut self, relation: Relation, numbers: impl Iterator<Item = InspectionNo>) -> Result<(), Error> {
        for no in numbers.take(ROWS_MAX) {
            if self.is_full(relation) {
                break;
            }
            if let Some(other) = self.reader.inspection(no)? {
                self.add(relation, other)?;
            }
        }
        Ok(())
    }

    fn add_most_similar(&mut self, relation: Relation, heading: Option<u16>, wanted: &Appearance) -> Result<(), Error> {
        let loads = LoadTree::new(self.reader.0, heading).loads_near(wanted)?;
        self.add_visits(relation, by_similarity(&loads, wanted))
    }

    fn add_matches(
        &mut self,
        relation: Relation,
        query: &Query,
        is_related: impl Fn(&Inspection) -> bool,
    ) -> Result<(), Error> {
        let (reader, mut rows, mut result) = (self.reader, 0, Ok(()));
        if !self.is_full(relation) {
            reader.search_imaged(query, |other| {
                if is_related(&other) {
                    result = self.add(relation, other);
                }
                rows += 1;
                result.is_ok() && !self.is_full(relation) && rows < ROWS_MAX
            })?;
        }
        result
    }
}

/// An empty container is comparable only to empty containers of the same length. The length is ignored if either size
/// code is unknown.
fn is_comparable(own: &Manifest, other: &Manifest) -> bool {
    let mut codes = own.size_type.as_str().chars().zip(other.size_type.as_str().chars());
    !own.empty || (other.empty && codes.next().is_none_or(|(own, other)| own == other))
}
