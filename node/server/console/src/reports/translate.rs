//! Translates the texts of a report from their typed form, with each language's `report-texts.ftl`.

use maud::{Markup, Render, html};
use portcullis_proto::v1 as pb;

use crate::language::untranslated_tag;

/// Report text that is ready for display.
pub(super) struct LocalizedText {
    pub(super) plain: String,
    /// True if no translation was found, so the text is marked up as English.
    untranslated: bool,
}

impl Render for LocalizedText {
    fn render(&self) -> Markup {
        html! { @if self.untranslated { span lang="en" { (self.plain) } } @else { (self.plain) } }
    }
}

/// Translates a text, given its `*_facts` field. A text without facts is user data, and is shown as it is.
pub(super) fn localize<'a>(text: &str, facts: impl Into<Option<&'a pb::Detail>>) -> LocalizedText {
    let facts: Option<&pb::Detail> = facts.into();
    let translated = facts.and_then(crate::detail::translate);
    LocalizedText {
        untranslated: facts.is_some() && translated.is_none() && untranslated_tag().is_some(),
        plain: translated.unwrap_or_else(|| text.to_owned()),
    }
}

/// Translates the notes of a report or section.
pub(super) fn notes(texts: &[String], facts: &[pb::Detail]) -> impl Iterator<Item = LocalizedText> {
    let texts = texts.iter().enumerate();
    texts.map(move |(index, text)| localize(text, facts.get(index)))
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;
    use crate::language::{in_german, internal_term};
    use crate::reports::sample_facts;

    const ENGLISH: &str = include_str!("../../../../../actors/analysis/reports/texts/en/reports.ftl");
    const GERMAN: &str = include_str!("../../texts/de/report-texts.ftl");

    /// Returns the id and the argument names of each message.
    fn signatures(catalogue: &str) -> BTreeSet<(&str, BTreeSet<&str>)> {
        let messages = catalogue.lines().filter_map(|line| line.split_once(" = "));
        BTreeSet::from_iter(messages.map(|(id, text)| {
            let names = text.split('$').skip(1).filter_map(|rest| rest.split(' ').next());
            (id.trim_start_matches("detail-"), names.collect())
        }))
    }

    #[test]
    fn every_message_has_german_with_the_same_arguments() {
        let (english, german) = (signatures(ENGLISH), signatures(GERMAN));
        let mismatches = Vec::from_iter(english.symmetric_difference(&german));
        assert!(mismatches.is_empty(), "{mismatches:#?}");
    }

    #[test]
    fn report_texts_have_no_internal_terms() {
        for (id, text) in ENGLISH.lines().filter_map(|line| line.split_once(" = ")) {
            assert_eq!(internal_term(text), None, "see docs/glossary.md: {id}");
        }
    }

    #[test]
    fn only_typed_texts_are_translated_or_marked_as_english() {
        for (facts, german) in [
            (sample_facts("report-total"), "Summe"),
            (
                sample_facts("report-from-a-newer-release"),
                r#"<span lang="en">Total</span>"#,
            ),
            (None, "Total"),
        ] {
            assert_eq!(in_german(|| localize("Total", &facts)).render().into_string(), german);
            assert_eq!(localize("Total", &facts).render().into_string(), "Total");
        }
    }
}
