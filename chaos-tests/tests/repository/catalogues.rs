//! Checks the uses of `detail!` against the catalogues, which the compiler cannot do.

use std::collections::{BTreeMap, BTreeSet};

use crate::{root, sources};

/// The argument names that each message uses, by id.
type Messages = BTreeMap<String, BTreeSet<String>>;

fn catalogue(directories: &[&str]) -> Messages {
    let mut messages = Messages::new();
    for file in directories
        .iter()
        .flat_map(|directory| std::fs::read_dir(root().join(directory)).unwrap())
    {
        let text = std::fs::read_to_string(file.unwrap().path()).unwrap();
        for line in text.lines().filter(|line| !line.is_empty() && !line.starts_with('#')) {
            let (id, pattern) = line
                .split_once(" = ")
                .unwrap_or_else(|| panic!("not `id = text`: {line}"));
            assert_eq!(pattern, pattern.trim(), "write an outer space of {id} as {{\" \"}}");
            let names = pattern
                .split("{ $")
                .skip(1)
                .map(|rest| rest.split_once(" }").unwrap().0.to_owned());
            assert!(
                messages.insert(id.to_owned(), names.collect()).is_none(),
                "{id} is defined twice"
            );
        }
    }
    messages
}

/// Returns the id and the argument names of a call, given the source after its opening parenthesis.
fn parse_call(source: &str) -> Option<(String, BTreeSet<String>)> {
    let (id, rest) = source.trim_start().strip_prefix('"')?.split_once('"')?;
    let (mut names, mut depth, mut in_string) = (BTreeSet::new(), 0, false);
    let mut letters = rest.char_indices();
    while let Some((at, letter)) = letters.next() {
        match letter {
            '\\' => drop(letters.next()),
            '"' => in_string = !in_string,
            _ if in_string => {}
            '\'' if rest[at..].chars().nth(2) == Some('\'') => drop(letters.nth(1)),
            ')' if depth == 0 => break,
            '(' | '[' | '{' => depth += 1,
            ')' | ']' | '}' => depth -= 1,
            ',' if depth == 0 => {
                let name = rest[at + 1..].trim_start().chars();
                names.insert(name.take_while(|c| c.is_alphanumeric() || *c == '_').collect());
            }
            _ => {}
        }
    }
    Some((id.to_owned(), names))
}

fn calls() -> Vec<(String, BTreeSet<String>)> {
    let mut calls = Vec::new();
    for path in ["actors", "node"]
        .iter()
        .flat_map(|folder| sources(&root().join(folder)))
    {
        // These tests use ids that no catalogue has.
        if path.ends_with("detail/tests.rs") {
            continue;
        }
        let text = std::fs::read_to_string(path).unwrap();
        let code: String = text
            .lines()
            .filter(|line| !line.trim_start().starts_with("//"))
            .collect();
        let starts = code.match_indices("detail!(");
        calls.extend(starts.filter_map(|(at, start)| parse_call(&code[at + start.len()..])));
    }
    calls
}

#[test]
fn every_detail_has_a_sentence_and_supplies_its_arguments() {
    let english = catalogue(&["actors/core/domain/texts/en", "actors/analysis/reports/texts/en"]);
    let legacy = catalogue(&["actors/core/domain/texts/legacy"]);
    let calls = calls();
    let mut problems = BTreeSet::new();
    for (id, supplied) in &calls {
        if !english.contains_key(id) {
            problems.insert(format!("{id} has no English sentence"));
        }
        for needed in english.get(id).into_iter().chain(legacy.get(id)) {
            problems.extend(
                needed
                    .difference(supplied)
                    .map(|name| format!("a use of {id} lacks `{name}`")),
            );
        }
    }
    let used = BTreeSet::from_iter(calls.iter().map(|(id, _)| id));
    // Logs may contain a message that the code has stopped using.
    let unused = english
        .keys()
        .filter(|id| !legacy.contains_key(*id))
        .filter(|id| !used.contains(id));
    // Reports look up keywords at run time.
    let unused = unused.filter(|id| !id.starts_with("report-keyword-") && !id.starts_with("commission-word-"));
    // `Detail::from_phrase` finds a phrase by its text, so a reader must contain that text.
    let readers = ["formats/documents", "formats/edifact", "analysis/watchlist"]
        .map(|name| sources(&root().join("actors").join(name).join("src")));
    let readers = String::from_iter(
        readers
            .into_iter()
            .flatten()
            .map(|path| std::fs::read_to_string(path).unwrap()),
    );
    let phrases = std::fs::read_to_string(root().join("actors/core/domain/texts/en/problems.ftl")).unwrap();
    let phrases = phrases.lines().filter_map(|line| line.split_once(" = "));
    let phrases =
        phrases.filter(|(id, text)| id.starts_with("reader-phrase-") && readers.contains(&format!("{text:?}")));
    let phrases = BTreeSet::from_iter(phrases.map(|(id, _)| id));
    let unused = unused.filter(|id| !phrases.contains(id.as_str()));
    problems.extend(unused.map(|id| format!("{id} is never used")));
    assert!(problems.is_empty(), "{problems:#?}");
}
