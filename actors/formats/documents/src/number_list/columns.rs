//! Recognises the columns of a gate-out list, and the rows that report something other than an exit.

use std::collections::BTreeSet;

use csv::StringRecord;

use crate::container_list::columns::{Column, ColumnMeaning};
use crate::vocabulary::{self, is, is_any, mentions};

/// Bounds the work for each row.
const HEADER_COLUMNS_MAX: usize = 1_000;

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Role {
    Container,
    /// A bill, booking or seal, whose number may resemble a container's.
    Reference,
    /// Every exit says "out" here.
    InOrOut,
    /// May state the movement, or something else such as "import" or "full".
    Movement,
    ExitTime,
    /// `IN` is India here, and "yard" is where the container came from.
    Place,
    Other,
}

/// The role of each column. Empty for a list without a header.
#[derive(Default)]
pub(super) struct Columns(pub(super) Vec<Role>);

impl Role {
    fn from_header(name: &str) -> Self {
        match (
            vocabulary::find("gate", name),
            ColumnMeaning::from_header(name).map(|meaning| meaning.column),
        ) {
            (Some("in-out"), _) => Self::InOrOut,
            (Some("movement"), _) | (_, Some(Column::Status)) => Self::Movement,
            (Some("exit"), _) => Self::ExitTime,
            (Some("place"), _) => Self::Place,
            (_, Some(Column::Container)) => Self::Container,
            (_, Some(Column::Bill | Column::HouseBill | Column::Reference | Column::Seal)) => Self::Reference,
            _ => Self::Other,
        }
    }
}

impl Columns {
    /// Returns `None` unless the row names a container column.
    pub(super) fn from_header(row: &StringRecord) -> Option<Self> {
        let roles = Vec::from_iter(row.iter().take(HEADER_COLUMNS_MAX).map(Role::from_header));
        roles.contains(&Role::Container).then_some(Self(roles))
    }

    /// Requires "out" in each column that says so in one of `rows`. An unknown code beside it is then no exit.
    pub(super) fn infer_movements(&mut self, rows: &[(u64, StringRecord)]) {
        let cells = rows.iter().flat_map(|(_, row)| self.cells(row).enumerate());
        let exits = cells.filter(|(_, (role, cell))| *role == Role::Movement && says_out(cell));
        for index in BTreeSet::from_iter(exits.map(|(index, _)| index)) {
            self.0[index] = Role::InOrOut;
        }
    }

    /// Yields each cell with its role. Any cell without a header may hold a container.
    pub(super) fn cells<'r>(&self, row: &'r StringRecord) -> impl Iterator<Item = (Role, &'r str)> {
        self.0
            .iter()
            .copied()
            .chain(std::iter::repeat(Role::Container))
            .zip(row.iter().map(str::trim))
    }

    /// Returns whether the row is no exit. A column that states the movement overrides the list's title.
    pub(super) fn denies_exit(&self, row: &StringRecord, is_titled_in: bool) -> bool {
        let is_decisive = |role: &Role| matches!(role, Role::InOrOut | Role::ExitTime);
        let has_decisive_column = self.0.iter().any(is_decisive);
        (is_titled_in && !has_decisive_column)
            || self.0.iter().skip(row.len()).any(is_decisive)
            || self.cells(row).any(|(role, cell)| match role {
                Role::InOrOut => !says_out(cell) || says_in(cell),
                Role::ExitTime => {
                    !cell.contains(|c: char| c.is_alphanumeric() && c != '0')
                        || is_any(&["no", "placeholder", "move.in"], cell)
                        || mentions("negation", cell)
                }
                Role::Movement | Role::Container => says_in(cell),
                Role::Other => !has_decisive_column && is("move.in", cell),
                Role::Reference | Role::Place => false,
            })
    }
}

/// Returns whether a title such as "Gate in report" announces something other than exits, if it names any movement.
pub(super) fn title_says_in(title: &str) -> Option<bool> {
    (says_out(title) || says_in(title)).then(|| !says_out(title))
}

fn says_out(text: &str) -> bool {
    is_any(&["move.out", "out-letter"], text) || mentions("move.out", text)
}

fn says_in(text: &str) -> bool {
    is("move.in", text) || mentions("move.in", text) || (says_out(text) && mentions("negation", text))
}
