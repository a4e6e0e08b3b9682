//! Fails on an import cycle between the top-level modules ("groups") of any crate in the workspace.
//!
//! A group is a file or directory directly under `src`, other than the crate roots `lib.rs` and `main.rs`. Imports in
//! test code are ignored.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::path::Path;

use crate::{members, root};

#[test]
fn top_level_modules_have_no_import_cycles() {
    let mut cycles = Vec::new();
    let mut any_import = false;
    for member in members() {
        let mut sources = Vec::new();
        read_sources(&root().join(&member).join("src"), "", &mut sources);
        let imports = imports(&sources);
        any_import |= imports.values().any(|imported| !imported.is_empty());
        cycles.extend(shortest_cycle(&imports).map(|cycle| format!("{member}/src: {cycle}")));
    }
    assert!(any_import, "the parser found no import in any crate");
    assert!(cycles.is_empty(), "import cycles:\n{}", cycles.join("\n"));
}

#[test]
fn detects_cycles_through_reexports_and_relative_paths() {
    let lib = "mod disk; mod log; mod state; pub use state::machine::{Machine, Other as Renamed}; pub use other::xml;";
    let disk = "fn open<'a>(c: char) -> &'a str { if c == '\"' { return r#\"\"{\"#; } crate::Renamed::new() }";
    let machine = "pub(crate) mod inner { use super::super::super::{log::{Entry, Log}, state}; }";
    let suite = "use crate::state; use crate::disk;";
    let cycle_with_log = |log| {
        let log = format!("#[cfg(test)] pub(crate) mod suite; {log}");
        let sources = [
            ("lib.rs", lib),
            ("disk.rs", disk),
            ("log/mod.rs", &log),
            ("state/machine.rs", machine),
            ("log/suite.rs", suite),
        ];
        shortest_cycle(&imports(
            &sources.map(|(path, text)| (path.to_owned(), text.to_owned())),
        ))
    };
    assert_eq!(
        cycle_with_log("use bytes::Bytes; use crate::disk;").unwrap(),
        "disk (disk.rs) -> state (state/machine.rs) -> log (log/mod.rs) -> disk"
    );
    for harmless in [
        "use crate::log::Entry; use disk::Disk;",
        "use crate::xml;",
        "// use crate::disk;\n/* /* */ crate::disk */ const WHAT: &str = \"crate::disk \\\" crate::disk\";",
        "#[cfg(test)]\n#[allow(unused)]\nmod tests { fn f() { crate::disk::open() } }",
        "#[cfg(test)] use crate::disk::{self, Disk}; struct Log;",
    ] {
        assert_eq!(cycle_with_log(harmless), None, "{harmless}");
    }
}

/// The import graph. `imports[a][b]` is the path of one file in group `a` that imports from group `b`.
type Imports = BTreeMap<String, BTreeMap<String, String>>;

/// Recursively collects the Rust files in `dir` as (relative path, content).
fn read_sources(dir: &Path, prefix: &str, sources: &mut Vec<(String, String)>) {
    for entry in std::fs::read_dir(dir).unwrap() {
        let path = entry.unwrap().path();
        let name = format!("{prefix}{}", path.file_name().unwrap().to_str().unwrap());
        if path.is_dir() {
            read_sources(&path, &format!("{name}/"), sources);
        } else if name.ends_with(".rs") {
            sources.push((name, std::fs::read_to_string(&path).unwrap()));
        }
    }
}

fn imports(sources: &[(String, String)]) -> Imports {
    let mut parsed = Vec::new();
    let mut test_modules = Vec::new();
    for (file, text) in sources {
        let (tokens, modules) = without_tests(&tokenize(text));
        let folder = match file.rsplit_once('/') {
            _ if is_crate_root(file) => String::new(),
            Some((folder, "mod.rs")) => format!("{folder}/"),
            _ => file.replace(".rs", "/"),
        };
        test_modules.extend(modules.iter().map(|module| format!("{folder}{module}")));
        parsed.push((file, tokens));
    }
    parsed.retain(|(file, _)| {
        let suffixes = test_modules.iter().filter_map(|test| file.strip_prefix(test.as_str()));
        !suffixes.into_iter().any(|rest| rest.starts_with(['.', '/']))
    });

    // Resolve `crate::Name` to the group from which the crate root re-exports it.
    let mut group_by_root_name = BTreeMap::new();
    for (_, tokens) in parsed.iter().filter(|(file, _)| is_crate_root(file)) {
        for pos in (0..tokens.len()).filter(|pos| tokens[*pos] == "use") {
            for path in parse_use_tree(tokens, &mut (pos + 1)) {
                let group = path.iter().find(|part| !is_relative(part)).cloned();
                group_by_root_name.insert(path.last().cloned(), group);
            }
        }
    }
    parsed.retain(|(file, _)| !is_crate_root(file));
    let group_of = |file: &str| file.split(['/', '.']).next().map(str::to_owned);
    group_by_root_name.extend(parsed.iter().map(|(file, _)| (group_of(file), group_of(file))));

    let mut imports = Imports::new();
    for (file, tokens) in &parsed {
        let group = group_of(file).unwrap();
        let imported = imports.entry(group.clone()).or_default();
        for name in names_at_root(file, tokens) {
            if let Some(Some(other)) = group_by_root_name
                .get(&Some(name))
                .filter(|other| **other != Some(group.clone()))
            {
                imported.entry(other.clone()).or_insert_with(|| (*file).clone());
            }
        }
    }
    imports
}

fn is_crate_root(file: &str) -> bool {
    ["lib.rs", "main.rs"].contains(&file)
}

fn is_relative(part: &str) -> bool {
    ["crate", "self", "super"].contains(&part)
}

/// Returns the crate-root names that a file refers to, through `crate::` or a chain of `super::`.
fn names_at_root(file: &str, tokens: &[String]) -> Vec<String> {
    let module = file.trim_end_matches(".rs").trim_end_matches("/mod");
    let depth = module.split('/').count();
    let mut names = Vec::new();
    // One entry per open brace: true if it opens an inline module.
    let mut open_braces = Vec::new();
    let mut pos = 0;
    while pos < tokens.len() {
        let starts_path = pos == 0 || tokens[pos - 1] != "::";
        match tokens[pos].as_str() {
            "{" => open_braces.push(pos >= 2 && tokens[pos - 2] == "mod"),
            "}" => drop(open_braces.pop()),
            "crate" | "super" | "self" if starts_path && tokens.get(pos + 1).is_some_and(|next| next == "::") => {
                let depth = depth + open_braces.iter().filter(|module| **module).count();
                for path in parse_use_tree(tokens, &mut pos) {
                    let super_count = path.iter().filter(|part| *part == "super").count();
                    if path[0] == "crate" || super_count >= depth {
                        names.extend(path.into_iter().find(|part| !is_relative(part)));
                    }
                }
                continue;
            }
            _ => {}
        }
        pos += 1;
    }
    names
}

/// Expands the use tree at `pos`, such as `a::{b, c::d as e}`, into full paths. An alias is appended as the last
/// segment.
fn parse_use_tree(tokens: &[String], pos: &mut usize) -> Vec<Vec<String>> {
    let mut path: Vec<String> = Vec::new();
    while let Some(token) = tokens.get(*pos) {
        if token == "{" {
            let mut paths = Vec::new();
            while tokens.get(*pos).is_some_and(|token| token != "}") {
                *pos += 1;
                let suffixes = parse_use_tree(tokens, pos).into_iter().filter(|rest| !rest.is_empty());
                paths.extend(suffixes.map(|rest| [&path[..], &rest].concat()));
            }
            *pos += 1;
            return paths;
        }
        if !is_identifier(token) && token != "*" {
            break;
        }
        path.push(token.clone());
        *pos += 1;
        match tokens.get(*pos).map(String::as_str) {
            Some("::") => *pos += 1,
            Some("as") => {
                path.extend(tokens.get(*pos + 1).cloned());
                *pos += 2;
                break;
            }
            _ => break,
        }
    }
    vec![path]
}

/// Removes `#[cfg(test)]` items. Also returns the names of the removed `mod name;` declarations.
fn without_tests(tokens: &[String]) -> (Vec<String>, Vec<String>) {
    const CFG_TEST: [&str; 7] = ["#", "[", "cfg", "(", "test", ")", "]"];
    let (mut kept, mut modules) = (Vec::new(), Vec::new());
    let mut pos = 0;
    while pos < tokens.len() {
        if !tokens[pos..].iter().take(CFG_TEST.len()).eq(CFG_TEST.iter()) {
            kept.push(tokens[pos].clone());
            pos += 1;
            continue;
        }
        pos += CFG_TEST.len();
        let begin = pos;
        let (mut depth, mut may_contain_commas) = (0, false);
        while let Some(token) = tokens.get(pos) {
            match token.as_str() {
                "{" | "(" | "[" => depth += 1,
                "}" | ")" | "]" => depth -= 1,
                "enum" | "fn" | "impl" | "struct" | "trait" => may_contain_commas = true,
                _ => {}
            }
            if depth < 0 {
                break;
            }
            pos += 1;
            let ends_item = match token.as_str() {
                ";" => true,
                // A comma ends a field or an argument.
                "," => !may_contain_commas,
                // In `use a::{b};`, the item continues after the brace.
                "}" => tokens.get(pos).is_none_or(|next| next != ";"),
                _ => false,
            };
            if depth == 0 && ends_item {
                break;
            }
        }
        if let [.., keyword, name, end] = &tokens[begin..pos]
            && keyword == "mod"
            && end == ";"
        {
            modules.push(name.clone());
        }
    }
    (kept, modules)
}

fn is_identifier(token: &str) -> bool {
    token.starts_with(|first: char| first == '_' || first.is_alphabetic())
}

/// Splits source into identifiers, `::` and single punctuation characters. Skips comments, and string and character
/// literals.
fn tokenize(text: &str) -> Vec<String> {
    let mut tokens = Vec::new();
    let mut rest = text;
    while let Some(first) = rest.chars().next() {
        let word_len = rest
            .find(|ch: char| ch != '_' && !ch.is_alphanumeric())
            .unwrap_or(rest.len());
        let length = if rest.starts_with("//") {
            rest.find('\n').unwrap_or(rest.len())
        } else if rest.starts_with("/*") {
            block_comment_len(rest)
        } else if let Some(length) = raw_string_len(rest) {
            length
        } else if first == '"' {
            quoted_len(rest, '"')
        } else if first == '\'' {
            // Either a character literal or a lifetime.
            let is_character = rest[1..].starts_with('\\') || rest.chars().nth(2) == Some('\'');
            if is_character { quoted_len(rest, '\'') } else { 1 }
        } else if word_len > 0 {
            tokens.push(rest[..word_len].to_owned());
            word_len
        } else {
            let length = if rest.starts_with("::") { 2 } else { first.len_utf8() };
            tokens.extend((!first.is_whitespace()).then(|| rest[..length].to_owned()));
            length
        };
        rest = &rest[length..];
    }
    tokens
}

/// Returns the length of the possibly nested block comment at the start of `text`.
fn block_comment_len(text: &str) -> usize {
    let (mut pos, mut depth) = (0, 0);
    while let Some(ch) = text[pos..].chars().next() {
        let (begins, ends) = (text[pos..].starts_with("/*"), text[pos..].starts_with("*/"));
        depth += i32::from(begins) - i32::from(ends);
        pos += if begins || ends { 2 } else { ch.len_utf8() };
        if depth == 0 {
            break;
        }
    }
    pos
}

/// Returns the length of the raw string literal at the start of `text`, if there is one.
fn raw_string_len(text: &str) -> Option<usize> {
    let after_prefix = text.strip_prefix("br").or_else(|| text.strip_prefix('r'))?;
    let content = after_prefix.trim_start_matches('#');
    let end = format!("\"{}", &after_prefix[..after_prefix.len() - content.len()]);
    let content = content.strip_prefix('"')?;
    let length = content.find(&end)? + end.len();
    Some(text.len() - content.len() + length)
}

/// Returns the length of the literal at the start of `text`, including its quotes.
fn quoted_len(text: &str, quote: char) -> usize {
    let mut escaped = false;
    for (pos, ch) in text.char_indices().skip(1) {
        if ch == quote && !escaped {
            return pos + 1;
        }
        escaped = ch == '\\' && !escaped;
    }
    text.len()
}

/// Formats the shortest import cycle, if there is one.
fn shortest_cycle(imports: &Imports) -> Option<String> {
    let cycles = imports.keys().filter_map(|group| cycle_through(imports, group));
    let cycle = cycles.min_by_key(Vec::len)?;
    let next = cycle.iter().cycle().skip(1);
    let steps = cycle.iter().zip(next).map(|(group, next)| {
        let file = &imports[*group][*next];
        format!("{group} ({file}) -> ")
    });
    Some(steps.collect::<String>() + cycle[0])
}

/// Finds the shortest cycle through `start` by breadth-first search.
fn cycle_through<'a>(imports: &'a Imports, start: &'a String) -> Option<Vec<&'a String>> {
    let mut queue = VecDeque::from([vec![start]]);
    let mut seen = BTreeSet::new();
    while let Some(path) = queue.pop_front() {
        // If the crate root re-exports a name from another crate, that crate can appear as an imported group. It is not
        // a key of `imports`, so the search ends there.
        for next in imports.get(path[path.len() - 1]).into_iter().flat_map(BTreeMap::keys) {
            if next == start {
                return Some(path);
            }
            if seen.insert(next) {
                queue.push_back([&path[..], &[next]].concat());
            }
        }
    }
    None
}
