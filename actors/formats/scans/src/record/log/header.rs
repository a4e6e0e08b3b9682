//! Finds the header of a device's table, and names each row's cells after it so that a mapping's paths can select them.

use portcullis_documents::table::devices::{column_meaning, separators_in, split_row};
use portcullis_documents::tree::{Node, Path, glob_matches};

use crate::record::Mapping;
use crate::record::measurement::MassUnit;

#[derive(Debug, Clone)]
pub(super) struct Header {
    pub(super) text: String,
    pub(super) separator: char,
    pub(super) names: Vec<String>,
}

impl Header {
    /// Parses a header line. Returns `None` unless it has the mapping's columns, so that a misspelt column name cannot
    /// silently drop a value. A column that is missing by name may be present in another language.
    fn parse(text: &str, separator: char, mapping: &Mapping) -> Option<Self> {
        let mut names = split_row(text, separator)?;
        while names.pop_if(|name| name.is_empty()).is_some() {}
        let row = Node::from_row(&names, &names);
        let scalar_paths = [
            &mapping.time,
            &mapping.date,
            &mapping.id,
            &mapping.gross_mass,
            &mapping.vehicle_mass,
        ];
        let required = scalar_paths
            .into_iter()
            .flatten()
            .chain(&mapping.containers)
            .chain(&mapping.alarms)
            .chain(&mapping.voided);
        let is_missing = |path: &&Path| path.without_value_predicates().first_text(&row).is_none();
        for path in required.filter(is_missing) {
            rename_translation(&mut names, path, mapping)?;
        }
        for path in mapping.plates.iter().filter(is_missing) {
            // The plate is optional. In a header that needs no translation, its absence is reported as an unmatched path.
            if names.iter().ne(row.children.iter().map(|cell| &cell.name)) {
                rename_translation(&mut names, path, mapping);
            }
        }
        (names.len() > 1).then(|| Self {
            text: text.to_owned(),
            separator,
            names,
        })
    }

    pub(super) fn find(text: &str, mapping: &Mapping) -> Option<Self> {
        separators_in(text)
            .filter_map(|separator| Self::parse(text, separator, mapping))
            .max_by_key(|header| header.names.len())
    }

    pub(super) fn matches_column_count(&self, cells: &[String]) -> bool {
        cells
            .get(self.names.len()..)
            .is_some_and(|surplus| surplus.iter().all(String::is_empty))
    }

    pub(super) fn row(&self, cells: Option<&[String]>) -> Result<Node, String> {
        match cells {
            Some(cells) if self.matches_column_count(cells) => Ok(Node::from_row(&self.names, cells)),
            Some(cells) => Err(format!(
                "the row has {} values and the header has {}; check its quotes and separators",
                cells.len(),
                self.names.len()
            )),
            None => Err("the row ends within quotes; add the closing quote".to_owned()),
        }
    }
}

/// Gives the mapping's name to the column that means the same. Returns `None` unless there is exactly one such column,
/// and the mapping has no other use for it.
fn rename_translation(names: &mut [String], path: &Path, mapping: &Mapping) -> Option<()> {
    // Every line is tried as a header, so values are ruled out before the slower lookup.
    let meaning = |name: &str| match name.contains(char::is_numeric) {
        true => None,
        false => column_meaning(name, mapping.mass_unit.map(MassUnit::symbol)),
    };
    let is_translation = |name: &&mut String| meaning(name).is_some_and(|found| meaning(&path.text) == Some(found));
    let mut translations = names.iter_mut().filter(is_translation);
    let name = translations.next().filter(|_| translations.next().is_none())?;
    let is_free = mapping.keyed_paths().all(|(_, other)| !glob_matches(&other.text, name));
    is_free.then(|| name.clone_from(&path.text))
}
