//! Translates the English texts that the node puts into a report, with the catalogue `texts/de/reports.po`.

use std::sync::LazyLock;

use maud::{Markup, Render, html};
use portcullis_proto::v1 as pb;
use portcullis_proto::v1::report_cell::Content;

use crate::catalogue::Catalogue;
use crate::language::{Language, language};

const GERMAN: &str = include_str!("../../texts/de/reports.po");
/// The compliance report's placeholder for an empty value.
pub(super) const NOT_RECORDED: &str = "not recorded";

/// Sections whose row labels are proper names, which are not translated.
const SECTIONS_WITH_NAMED_ROWS: [&str; 11] = [
    "disagreements",
    "analyst_volume",
    "analyst_agreement",
    "analyst_outcomes",
    "sources",
    "sensors",
    "calls",
    "officers",
    "use",
    "data_collect",
    "data_access",
];
/// The table of changes has a kind and a subject in each row. If the kind starts with one of these prefixes, the
/// subject is a proper name, such as that of a policy, and is not translated.
const NAMED_CHANGE_PREFIXES: [&str; 5] = ["policy ", "rollout started", "rule ", "list ", "role "];
/// Ids of the rows and columns whose cells are semicolon-separated lists.
const LIST_CELL_IDS: [&str; 15] = [
    "activated_by",
    "approvals",
    "evaluation",
    "external_algorithms",
    "failure_drills_in_the_period",
    "incidents_in_the_period",
    "incidents_while_in_use",
    "inputs_and_their_weights",
    "managing_roles",
    "models",
    "required_before_a_policy_is_activated",
    "required_evidence",
    "rulings_that_need_two_officers",
    "shadow_and_canary_runs",
    "thresholds",
];

static CATALOGUE: LazyLock<Catalogue> = LazyLock::new(|| Catalogue::from_po(GERMAN));

/// Report text that is ready for display.
pub(super) struct LocalizedText {
    pub(super) plain: String,
    /// True if no translation was found, so the text is marked up as English.
    untranslated: bool,
}

impl LocalizedText {
    fn verbatim(text: impl Into<String>) -> Self {
        Self {
            plain: text.into(),
            untranslated: false,
        }
    }

    fn english(text: &str) -> Self {
        Self {
            plain: text.to_owned(),
            untranslated: true,
        }
    }
}

impl Render for LocalizedText {
    fn render(&self) -> Markup {
        html! { @if self.untranslated { span lang="en" { (self.plain) } } @else { (self.plain) } }
    }
}

/// Translates built-in text, such as a title, a definition or a note.
pub(super) fn localize(text: &str) -> LocalizedText {
    try_translate(text).map_or_else(|| LocalizedText::english(text), LocalizedText::verbatim)
}

/// Translates a row's label, unless it is a proper name.
pub(super) fn row_title(section: &pb::ReportSection, row: &pb::ReportRow) -> LocalizedText {
    let is_total = matches!(row.id.as_str(), "all officers" | "all analysts");
    match SECTIONS_WITH_NAMED_ROWS.contains(&section.id.trim_end_matches("_compared")) && !is_total {
        true => LocalizedText::verbatim(&row.title),
        false => localize(&row.title),
    }
}

/// Translates a cell's text. Names, reasons and commands are left unchanged.
pub(super) fn cell_text(row: &pb::ReportRow, column: &pb::ReportColumn, text: &str) -> LocalizedText {
    // Cells that hold user data are not translated. Such a cell may instead hold a fixed placeholder from the node,
    // such as "nobody", which is translated.
    let placeholder = match (column.id.as_str(), row.id.as_str()) {
        ("terminal" | "owner" | "reason" | "condition" | "command" | "log_event", _)
        | ("record", "cluster" | "training_data" | "zones") => NOT_RECORDED,
        ("devices", _) | ("record", "identity_provider" | "witnesses_of_the_log") => "none",
        ("by" | "added_by", _) => "the cluster",
        ("holders", _) => "nobody",
        ("terminals", _) => "all",
        ("record", "used_by") => "no policy",
        ("record", "inputs") => "features of the X-ray image, and the declaration",
        ("subject", _) if row.cells.get(1).is_some_and(is_named_change) => NOT_RECORDED,
        ("record", id) | (id, _) if LIST_CELL_IDS.contains(&id) => return localize_list(text),
        _ => return localize(text),
    };
    match text == placeholder || text == NOT_RECORDED {
        true => localize(text),
        false => LocalizedText::verbatim(text),
    }
}

fn is_named_change(cell: &pb::ReportCell) -> bool {
    matches!(&cell.content, Some(Content::Text(kind)) if NAMED_CHANGE_PREFIXES.iter().any(|start| kind.starts_with(start)))
}

fn localize_list(text: &str) -> LocalizedText {
    // In a list of log entries, every real item has an entry number. A piece without one is the rest of a user-entered
    // reason that contained a semicolon, so it is not translated.
    let is_entry = |text: &str| text.contains(" (entry ");
    let is_entry_list = is_entry(text);
    let items = text.split("; ").map(|item| match is_entry_list && !is_entry(item) {
        true => Some(item.to_owned()),
        false => try_translate(item),
    });
    let items: Option<Vec<String>> = items.collect();
    items.map_or_else(
        || LocalizedText::english(text),
        |items| LocalizedText::verbatim(items.join("; ")),
    )
}

fn try_translate(text: &str) -> Option<String> {
    match language() {
        Language::German => CATALOGUE.get(text),
        Language::English => Some(text.to_owned()),
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;
    use std::path::Path;

    use super::*;
    use crate::catalogue::entries;
    use crate::language::{in_german, internal_term};

    /// Returns the string literals in the report code under `path`, with each format argument replaced by `{}`.
    fn literals(path: &Path) -> Vec<String> {
        let name = path.file_stem().unwrap().to_str().unwrap();
        if ["today", "tests", "simulation", "evaluation", "alarm"].contains(&name) {
            return Vec::new();
        }
        if let Ok(files) = std::fs::read_dir(path) {
            return files.flat_map(|file| literals(&file.unwrap().path())).collect();
        }
        let source = std::fs::read_to_string(path).unwrap();
        let lines = source.split("#[cfg(test)]\nmod tests {").next().unwrap().lines();
        let lines: Vec<_> = lines
            .map(str::trim_start)
            .filter(|line| !line.starts_with("//"))
            .collect();
        let code = lines.join("\n").replace("\\\n", "").replace("\\\"", "\0");
        let pattern = |literal: &str| {
            let pieces = literal
                .split('{')
                .map(|piece| piece.split_once('}').map_or(piece, |(_, after)| after));
            pieces.collect::<Vec<_>>().join("{}").replace('\0', "\"")
        };
        code.split('"').skip(1).step_by(2).map(pattern).collect()
    }

    #[test]
    fn catalogue_has_no_missing_or_stale_entries() {
        // Literals with these prefixes need no catalogue entry. They are error messages, a command, or fragments of
        // longer texts that the catalogue lists under "Composed at run time".
        const EXEMPT: &[&str] = &[
            " These are the latest",
            "With {}: ",
            "Without: ",
            "give at most",
            "it must divide",
            "no lane {}",
            "no other lane",
            "portcullis rule add",
            "the history must",
            "{} did not exist",
            "{} disparities in",
            "{} is in both",
            "{} overlaps",
        ];
        let root = Path::new(env!("CARGO_MANIFEST_DIR")).join("../..");
        let paths = ["actors/reports/src", "node/server/src/services/compliance.rs"];
        let source_literals: BTreeSet<_> = paths.iter().flat_map(|path| literals(&root.join(path))).collect();
        let (literal_entries, _) = GERMAN.split_once("# Composed at run time").unwrap();
        let stale: Vec<_> = entries(literal_entries)
            .filter(|(source, _)| !source_literals.contains(source))
            .collect();
        assert!(stale.is_empty(), "no longer in the sources: {stale:#?}");
        let known: BTreeSet<_> = entries(GERMAN).map(|(source, _)| source).collect();
        let is_word = |word: &&str| !word.is_empty() && word.bytes().all(|byte| byte.is_ascii_lowercase());
        let is_sentence = |text: &str| {
            matches!(text.as_bytes(), [b'A'..=b'Z', b'a'..=b'z', ..]) || text.split(' ').filter(is_word).count() >= 3
        };
        let missing: Vec<_> = source_literals
            .difference(&known)
            .filter(|text| is_sentence(text.as_str()) && !EXEMPT.iter().any(|start| text.starts_with(start)))
            .collect();
        assert!(missing.is_empty(), "not in reports.po: {missing:#?}");
    }

    #[test]
    fn report_texts_have_no_internal_terms() {
        for (source, _) in entries(GERMAN) {
            assert_eq!(internal_term(&source), None, "see docs/glossary.md: {source}");
        }
    }

    #[test]
    fn entries_are_unique_and_keep_their_placeholders() {
        let mut seen = BTreeSet::new();
        for (source, target) in entries(GERMAN) {
            assert_eq!(source.matches("{}").count(), target.matches('{').count(), "{source}");
            assert!(seen.insert(source), "{target}");
        }
    }

    #[test]
    fn localizes_placeholder_values_where_appropriate() {
        for (english, expected) in [
            ("Candidate policy Total 1.5", "Richtlinienkandidat Total 1.5"),
            ("Time held, median", "Anhaltedauer, Median"),
            ("By day (lanes 1, 2)", "Nach Tag (Spuren 1, 2)"),
            ("origin CN (false holds)", "Ursprung CN (unnötig angehalten)"),
            ("4.5 for each scanned container.", "4,5 je durchleuchteten Container."),
        ] {
            assert_eq!(in_german(|| localize(english)).render().into_string(), expected);
            assert_eq!(localize(english).render().into_string(), english);
        }
    }

    #[test]
    fn a_text_without_a_translation_is_marked_as_english() {
        let rendered = in_german(|| localize("A <new> note")).render().into_string();
        assert_eq!(rendered, r#"<span lang="en">A &lt;new&gt; note</span>"#);
        assert!(in_german(|| localize(&"in a: ".repeat(10_000))).untranslated);
    }

    #[test]
    fn names_and_reasons_are_not_translated() {
        let mut section = crate::reports::sample_report("Total").sections.remove(0);
        let title = |section: &pb::ReportSection| in_german(|| row_title(section, &section.rows[0]).plain);
        assert_eq!(title(&section), "Summe");
        section.id = "calls_compared".to_owned();
        assert_eq!(title(&section), "Total");
        let cell = |row: &str, column: &str, text: &str| {
            let row = pb::ReportRow {
                id: row.to_owned(),
                ..Default::default()
            };
            let column = pb::ReportColumn {
                id: column.to_owned(),
                ..Default::default()
            };
            in_german(|| cell_text(&row, &column, text).plain)
        };
        assert_eq!(cell("7", "reason", "none"), "none");
        assert_eq!(cell("7", "reason", NOT_RECORDED), "nicht erfasst");
        assert_eq!(
            cell("approvals", "record", "ana on 2026-01-05 06:00 (entry 7): 1.5; none"),
            "ana am 2026-01-05 06:00 (Eintrag 7): 1.5; none"
        );
    }
}
