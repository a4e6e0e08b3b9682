//! Translates English texts that the node has composed, by the patterns of a gettext catalogue.

use std::cmp::Reverse;
use std::collections::HashMap;
use std::sync::LazyLock;

use crate::language::{Language, language};

/// The most lookups for one text and its nested parts. The limit keeps the time linear in the text's length.
const LOOKUPS_MAX: u32 = 32;

pub(crate) struct Catalogue {
    exact: HashMap<String, String>,
    /// Entries with variable parts: first those with a fixed start, and of each kind the longest first.
    patterns: Vec<(String, String)>,
}

impl Catalogue {
    pub(crate) fn read(po: &str) -> Self {
        let (mut patterns, exact): (Vec<_>, Vec<_>) = entries(po).partition(|(source, _)| source.contains("{}"));
        patterns.sort_by_key(|(source, _)| (source.starts_with("{}"), Reverse(source.len())));
        Self {
            exact: exact.into_iter().collect(),
            patterns,
        }
    }

    pub(crate) fn get(&self, text: &str) -> Option<String> {
        let mut lookups = LOOKUPS_MAX;
        self.translate(text, &mut lookups)
    }

    fn translate(&self, text: &str, lookups: &mut u32) -> Option<String> {
        *lookups = lookups.checked_sub(1)?;
        if let Some(known) = self.exact.get(text).cloned().or_else(|| number(text)) {
            return Some(known);
        }
        // Codes, times and digests are the same in every language.
        if !text.contains(char::is_lowercase) || (text.len() >= 12 && text.bytes().all(|byte| byte.is_ascii_hexdigit()))
        {
            return Some(text.to_owned());
        }
        let mut patterns = self.patterns.iter();
        patterns.find_map(|(source, target)| self.fill(target, &variables(source, text)?, lookups))
    }

    /// Nothing if a variable is not of the kind that its placeholder names.
    fn fill(&self, target: &str, variables: &[&str], lookups: &mut u32) -> Option<String> {
        let mut pieces = target.split('{');
        let mut text = pieces.next()?.to_owned();
        for (piece, &variable) in pieces.zip(variables) {
            let (kind, after) = piece.split_once('}')?;
            let part = match kind {
                "n" => number(variable)?,
                "t" => self.translate(variable, lookups)?,
                "w" => self.translate(variable, lookups).unwrap_or_else(|| variable.to_owned()),
                _ => variable.to_owned(),
            };
            text.push_str(&part);
            text.push_str(after);
        }
        Some(text)
    }
}

/// Each `msgid` with its `msgstr`, without the header.
pub(crate) fn entries(po: &str) -> impl Iterator<Item = (String, String)> {
    let strings = move |keyword: &'static str| {
        let quoted = po
            .lines()
            .filter_map(move |line| line.strip_prefix(keyword)?.strip_suffix('"'));
        quoted.map(|text| text.replace("\\\"", "\""))
    };
    let pairs = strings("msgid \"").zip(strings("msgstr \""));
    pairs.filter(|(source, _)| !source.is_empty())
}

/// What a text has in place of each `{}` of a pattern. A part ends at the first occurrence of what follows it.
fn variables<'a>(pattern: &str, text: &'a str) -> Option<Vec<&'a str>> {
    let (start, pattern) = pattern.split_once("{}")?;
    let mut rest = text.strip_prefix(start)?;
    let mut separators: Vec<&str> = pattern.split("{}").collect();
    rest = rest.strip_suffix(separators.pop()?)?;
    let mut parts = Vec::new();
    for separator in separators {
        let (part, after) = rest.split_once(separator)?;
        parts.push(part);
        rest = after;
    }
    parts.push(rest);
    Some(parts)
}

/// A number or a percentage, with a decimal comma.
fn number(text: &str) -> Option<String> {
    let digits = text.trim_end_matches(['%', ' ']);
    let is_number = digits.ends_with(|last: char| last.is_ascii_digit()) && digits.parse::<f64>().is_ok();
    is_number.then(|| text.replace('.', ","))
}

/// The detail of a finding or an alarm in German, if that is the reader's language and the catalogue has it.
pub(crate) fn detail(text: &str) -> Option<String> {
    static GERMAN: LazyLock<Catalogue> = LazyLock::new(|| Catalogue::read(include_str!("../texts/de/details.po")));
    (language() == Language::German && text.contains(char::is_lowercase)).then(|| GERMAN.get(text))?
}

/// An alarm's English detail without the internal names of stages. The detail is replicated state, so it cannot change at its source.
pub(crate) fn plain_alarm(detail: &str) -> String {
    let stages = [
        ("announced", "not released"),
        ("profiled", "not released"),
        ("queued", "awaiting a scan"),
        ("assigned", "called to a lane"),
        ("in_pass", "being scanned"),
        ("under_review", "held for review"),
    ];
    stages.iter().fold(detail.to_owned(), |text, (stage, words)| {
        text.replace(&format!("left and is {stage}"), &format!("left while {words}"))
    })
}

/// The reason of a name match in German, if that is the reader's language and the catalogue has each of its parts.
pub(crate) fn match_reason(text: &str) -> Option<String> {
    static GERMAN: LazyLock<Catalogue> = LazyLock::new(|| Catalogue::read(include_str!("../texts/de/matches.po")));
    if language() != Language::German {
        return None;
    }
    let parts = text.split("; ").map(|part| {
        let (words, cost) = part.split_at(part.rfind(" (-").unwrap_or(part.len()));
        Some(GERMAN.get(words)? + cost)
    });
    Some(parts.collect::<Option<Vec<_>>>()?.join("; "))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::language::in_german;

    #[test]
    fn weighings_and_nuclides_are_german_with_their_figures() {
        for (english, german) in [
            (
                "measured 31590 kg, declared 24292 kg, sigma 459 kg",
                "gemessen 31590 kg, angemeldet 24292 kg, Sigma 459 kg",
            ),
            (
                "axle 2 carries 12100 kg; the limit is 11500 kg",
                "Achse 2 trägt 12100 kg; zulässig sind 11500 kg",
            ),
            (
                "the radiation portal detected Co-60 and neutrons in A1",
                "Das Strahlungsportal hat Co-60 und Neutronen in A1 erkannt",
            ),
        ] {
            assert_eq!(in_german(|| detail(english)).unwrap(), german);
            assert_eq!(detail(english), None);
        }
    }

    #[test]
    fn an_exit_alarm_has_no_internal_stage() {
        assert_eq!(
            plain_alarm("A1 left and is under_review; gate west"),
            "A1 left while held for review; gate west"
        );
    }

    #[test]
    fn the_reason_of_a_name_match_is_german_and_keeps_the_names() {
        let english = r#""zarvo" sounds like "sarvo" (-4); legal form none, listed "ooo" (-2); same country RU"#;
        let german = r#""zarvo" klingt wie "sarvo" (-4); Rechtsform: keine, gelistet: "ooo" (-2); gleiches Land RU"#;
        assert_eq!(in_german(|| match_reason(english)).unwrap(), german);
        assert_eq!(match_reason(english), None);
        assert_eq!(
            in_german(|| match_reason("different word order (-1); a new reason")),
            None
        );
    }
}
