//! The document model shared by all reports. A report consists of sections, each with notes, a table and an optional
//! chart of that table.
//!
//! Console, HTML, CSV and JSON output are all rendered from this model, which keeps them consistent.
//!
//! Texts are in English. The `*_facts` fields have their typed form, for translation. Names and user input have none.

use portcullis_domain::detail::Detail;
use portcullis_domain::id::Timestamp;

/// A report.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct Document {
    /// The report title.
    pub title: String,
    /// The typed form of `title`.
    pub title_facts: Option<Detail>,
    /// Start of the reporting period, inclusive.
    pub from: Timestamp,
    /// End of the reporting period, exclusive.
    pub until: Timestamp,
    /// Introductory paragraphs on scope, exclusions and caveats.
    pub notes: Vec<String>,
    /// The typed form of each note, or empty.
    pub note_facts: Vec<Detail>,
    /// The sections, in display order.
    pub sections: Vec<Section>,
}

/// A heading with notes and a table. A section without columns contains only text.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct Section {
    /// A stable name in snake case, unique in the report.
    pub id: String,
    /// The section heading.
    pub title: String,
    /// The typed form of `title`.
    pub title_facts: Option<Detail>,
    /// Paragraphs of plain text.
    pub notes: Vec<String>,
    /// The typed form of each note, or empty.
    pub note_facts: Vec<Detail>,
    /// The data columns, which follow the row label column.
    pub columns: Vec<Column>,
    /// Heading of the row label column.
    pub label: String,
    /// The typed form of `label`.
    pub label_facts: Option<Detail>,
    /// The rows.
    pub rows: Vec<Row>,
    /// An optional chart of the table.
    pub chart: Option<Chart>,
}

/// A column of a table.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct Column {
    /// A stable name in snake case, unique in the section.
    pub id: String,
    /// The column heading.
    pub title: String,
    /// The typed form of `title`.
    pub title_facts: Option<Detail>,
    /// Explanation of the column's values. Empty if the heading or the rows already explain them.
    pub definition: String,
    /// The typed form of `definition`.
    pub definition_facts: Option<Detail>,
}

/// A row of a table.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct Row {
    /// A stable machine-readable name, unique in the section: a metric in snake case, a code or a date.
    pub id: String,
    /// The human-readable label.
    pub title: String,
    /// The typed form of `title`.
    pub title_facts: Option<Detail>,
    /// Explanation of the row's values. Empty if the columns already explain them.
    pub definition: String,
    /// The typed form of `definition`.
    pub definition_facts: Option<Detail>,
    /// One cell for each column.
    pub cells: Vec<Cell>,
    /// The typed form of each cell, or empty. Only text cells have one.
    pub cell_facts: Vec<Option<Detail>>,
}

/// A cell of a table.
#[derive(Debug, Clone, PartialEq)]
pub enum Cell {
    /// Not applicable.
    Empty,
    /// Plain text.
    Text(String),
    /// An exact count.
    Count(u64),
    /// A measured or estimated quantity.
    Measure(Measure),
    /// Too few observations for an estimate.
    TooFew {
        /// Number of observations available.
        have: u64,
        /// Number of observations required.
        need: u64,
    },
    /// Withheld because the group is small.
    Suppressed,
}

/// A finite value with its optional confidence interval and underlying counts.
#[derive(Debug, Clone, Copy, PartialEq)]
pub struct Measure {
    /// The point estimate.
    pub value: f64,
    /// The unit of `value`.
    pub unit: Unit,
    /// Lower and upper bounds of the 95 % interval.
    pub interval: Option<(f64, f64)>,
    /// For a rate, the number of observed events.
    pub events: Option<u64>,
    /// The number of observations.
    pub total: Option<u64>,
}

/// The unit of a measure.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Unit {
    /// A plain number or a ratio.
    Number,
    /// A fraction, where 1 is 100 %. Displayed as a percentage.
    Share,
    /// A duration in seconds.
    Seconds,
    /// An amount in the port's currency, which is stated in the row or column.
    Money,
}

/// A chart of selected columns against the row labels. The columns must share a unit.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Chart {
    /// The chart type.
    pub kind: ChartKind,
    /// The ids of the columns to draw.
    pub columns: Vec<String>,
}

/// The type of a chart.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ChartKind {
    /// Horizontal bars with their intervals, for groups.
    Bars,
    /// Lines with their intervals, for rows in time order.
    Lines,
}

impl Document {
    /// Looks up a cell by section, row and column ID.
    pub fn cell(&self, section: &str, row: &str, column: &str) -> Option<&Cell> {
        let section = self.sections.iter().find(|item| item.id == section)?;
        let column_index = section.columns.iter().position(|item| item.id == column)?;
        section.rows.iter().find(|item| item.id == row)?.cells.get(column_index)
    }
}

impl Column {
    /// Creates a column.
    pub fn new(id: impl Into<String>, title: impl Into<String>, definition: impl Into<String>) -> Self {
        Self {
            id: id.into(),
            title: title.into(),
            definition: definition.into(),
            ..Self::default()
        }
    }
}

impl Row {
    /// Creates a row with an empty definition.
    pub fn new(id: impl Into<String>, title: impl Into<String>, cells: Vec<Cell>) -> Self {
        Self {
            id: id.into(),
            title: title.into(),
            cells,
            ..Self::default()
        }
    }
}

impl Measure {
    /// Creates a measure without an interval or counts.
    pub fn new(value: f64, unit: Unit) -> Self {
        Self {
            value,
            unit,
            interval: None,
            events: None,
            total: None,
        }
    }
}
