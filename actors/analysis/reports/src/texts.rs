//! Builds the parts of a report from details, and renders their English from the catalogue in `texts/en`.

use std::sync::LazyLock;

use portcullis_domain::detail::{Catalogue, Detail, Value};

use crate::document::{Cell, Column, Document, Row, Section};
use crate::period::Period;

static ENGLISH: LazyLock<Catalogue> = LazyLock::new(|| Catalogue::new(&[include_str!("../texts/en/reports.ftl")]));

/// Renders a report text in English. `Detail`'s `Display` cannot, because it only knows the domain's catalogue.
pub(crate) fn render(detail: &Detail) -> String {
    // A direct argument may be the detail of an alarm, which is in the domain's catalogue.
    let arguments = detail.arguments().iter().map(|(name, value)| match value {
        Value::Detail(nested) if !ENGLISH.contains(nested.id()) => {
            (name.clone(), Value::Text(nested.to_string().into()))
        }
        _ => (name.clone(), value.clone()),
    });
    let resolved = Detail::from_parts(detail.id(), arguments.collect());
    ENGLISH.render(resolved.as_ref().unwrap_or(detail))
}

/// Wraps a name or user input, which is never translated.
pub(crate) fn verbatim(text: impl ToString) -> Detail {
    Detail::verbatim(text.to_string())
}

/// Returns the message for a keyword of the domain, such as a role. A keyword without a message is shown as it is.
pub(crate) fn keyword(word: impl ToString) -> Detail {
    let word = word.to_string();
    keyword_message(&word.replace(' ', "-")).unwrap_or_else(|| verbatim(word))
}

/// Like [`keyword`], but capitalized.
pub(crate) fn keyword_heading(word: &str) -> Detail {
    keyword_message(&format!("{word}-heading")).unwrap_or_else(|| verbatim(word[..1].to_uppercase() + &word[1..]))
}

fn keyword_message(name: &str) -> Option<Detail> {
    Detail::from_parts(&format!("report-keyword-{name}"), Vec::new()).filter(|detail| ENGLISH.contains(detail.id()))
}

/// Returns the values of a text field and its `*_facts` field.
fn fields(detail: impl Into<Option<Detail>>) -> (String, Option<Detail>) {
    let detail: Option<Detail> = detail.into();
    let text = detail.as_ref().map(render).unwrap_or_default();
    (text, detail.filter(|detail| detail.as_verbatim().is_none()))
}

/// A cell, with the typed form of its text.
pub(crate) struct TypedCell(Cell, Option<Detail>);

impl From<Cell> for TypedCell {
    fn from(cell: Cell) -> Self {
        Self(cell, None)
    }
}

impl From<Detail> for TypedCell {
    fn from(detail: Detail) -> Self {
        let (text, facts) = fields(detail);
        Self(Cell::Text(text), facts)
    }
}

impl Document {
    pub(crate) fn typed(title: Detail, period: Period, notes: impl Into<Vec<Detail>>, sections: Vec<Section>) -> Self {
        let (title, title_facts) = fields(title);
        let note_facts: Vec<Detail> = notes.into();
        Self {
            title,
            title_facts,
            from: period.from,
            until: period.until,
            notes: note_facts.iter().map(render).collect(),
            note_facts,
            sections,
        }
    }
}

impl Section {
    pub(crate) fn typed(
        id: impl Into<String>,
        title: Detail,
        label: impl Into<Option<Detail>>,
        notes: impl IntoIterator<Item = Detail>,
    ) -> Self {
        let mut section = Self::default().with_notes(notes);
        section.id = id.into();
        section.set_title(title);
        (section.label, section.label_facts) = fields(label);
        section
    }

    pub(crate) fn set_title(&mut self, title: Detail) {
        (self.title, self.title_facts) = fields(title);
    }

    pub(crate) fn push_note(&mut self, note: Detail) {
        self.notes.push(render(&note));
        self.note_facts.push(note);
    }

    pub(crate) fn with_notes(mut self, notes: impl IntoIterator<Item = Detail>) -> Self {
        notes.into_iter().for_each(|note| self.push_note(note));
        self
    }
}

impl Column {
    pub(crate) fn typed(id: impl Into<String>, title: Detail, definition: impl Into<Option<Detail>>) -> Self {
        let mut column = Self::new(id, "", "");
        (column.title, column.title_facts) = fields(title);
        column.with_definition(definition)
    }

    pub(crate) fn with_definition(mut self, definition: impl Into<Option<Detail>>) -> Self {
        (self.definition, self.definition_facts) = fields(definition);
        self
    }
}

impl Row {
    pub(crate) fn typed(id: impl Into<String>, title: Detail, cells: Vec<impl Into<TypedCell>>) -> Self {
        let mut row = Self::new(id, "", Vec::new());
        (row.title, row.title_facts) = fields(title);
        for cell in cells {
            let TypedCell(cell, facts) = cell.into();
            row.cells.push(cell);
            row.cell_facts.push(facts);
        }
        row
    }

    pub(crate) fn with_definition(mut self, definition: Detail) -> Self {
        (self.definition, self.definition_facts) = fields(definition);
        self
    }
}
