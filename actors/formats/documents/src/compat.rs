//! Former names, kept for compatibility with earlier releases. Do not use them in new code.

use std::collections::BTreeMap;

use portcullis_domain::equipment::EquipmentId;
use portcullis_domain::id::InspectionNo;
use portcullis_domain::rollout::RowProblem;

use crate::container_list::results::ListedResult;
use crate::declaration::Declaration;
use crate::table::{CellLocation, Row, Table, TableError};
use crate::unread::Relevance;
use crate::xml::{Document, Element, Limits, Source, XmlError};

#[doc(hidden)]
impl ListedResult {
    pub fn visit(&self, visits: &[(InspectionNo, u64)]) -> Result<InspectionNo, RowProblem> {
        self.select_visit(visits)
    }
}

#[doc(hidden)]
impl Declaration {
    pub fn assign(&mut self, id: &EquipmentId) -> Option<EquipmentId> {
        self.assign_to_container(id)
    }
}

#[doc(hidden)]
impl Table {
    pub fn places(&self) -> BTreeMap<String, usize> {
        self.column_indices()
    }
    pub fn learn_marks(&mut self, columns: impl Iterator<Item = usize> + Clone) -> Result<(), TableError> {
        self.infer_decimal_mark(columns)
    }
}

#[doc(hidden)]
impl<'t> Row<'t> {
    pub fn place(self, column: usize) -> CellLocation {
        self.cell_location(column)
    }
}

#[doc(hidden)]
impl Relevance {
    pub fn of_unknown(content: &str) -> Self {
        Self::of_unknown_field(content)
    }
}

#[doc(hidden)]
impl<'a> Element<'a> {
    pub fn at(&self, path: &[&str]) -> Option<&Element<'a>> {
        self.child_at_path(path)
    }
    pub fn trimmed(&self) -> &str {
        self.trimmed_text()
    }
    pub fn all(&self) -> impl Iterator<Item = &Element<'a>> {
        self.self_and_descendants()
    }
}

#[doc(hidden)]
impl Limits {
    pub const READING: Self = Self::DETECTOR_FILE;
}

#[doc(hidden)]
impl<'a> Source<'a> {
    pub fn parse_joined(&self, limits: &Limits) -> Result<Document<'_>, XmlError> {
        self.parse_concatenated(limits)
    }
}
