//! Checks the documentation for broken links, missing files and machine-specific paths, reporting page and line. Also
//! checks the manual's table of contents, word limits and mentions of earlier releases.

use std::path::Path;

/// A word with one of these extensions is treated as a reference to a repository file.
const FILE_EXTENSIONS: [&str; 5] = [".md", ".toml", ".proto", ".py", ".rs"];

/// Path prefixes that are specific to a developer's or build machine.
const LOCAL_PATH_PREFIXES: [&str; 3] = ["/home/", "/Users/", "C:\\"];

/// Reference pages that are generated from the code, and so have no word limit.
const GENERATED_PAGES: [&str; 8] = [
    "reference/alarms.md",
    "reference/commands.md",
    "reference/configuration.md",
    "reference/export-columns.md",
    "reference/findings.md",
    "reference/release-conditions.md",
    "reference/roles.md",
    "reference/rule-fields.md",
];

/// The only pages of the manual that may name earlier releases and cluster versions.
const HISTORY_PAGES: [&str; 3] = ["measurements.md", "reference/format-versions.md", "upgrading.md"];

/// Other programs whose version numbers look like ours.
const OTHER_PROGRAMS: [&str; 1] = ["aics-witness"];

/// Repository files: the path relative to the root and, for Markdown files, the content.
type Files = Vec<(String, Option<String>)>;

#[test]
fn links_and_file_references_resolve() {
    let mut files = Files::new();
    collect_files(&crate::root(), "", &mut files);
    let pages = files.iter().filter_map(|(path, text)| Some((path, text.as_deref()?)));
    let problems: Vec<String> = pages.flat_map(|(path, text)| check_page(path, text, &files)).collect();
    assert!(problems.is_empty(), "\n{}", problems.join("\n"));
}

/// Returns the user manual's pages as (path relative to `docs/`, content).
fn manual_pages() -> Vec<(String, String)> {
    let mut files = Files::new();
    collect_files(&crate::root().join("docs"), "", &mut files);
    files
        .into_iter()
        .filter(|(path, _)| !path.starts_with("adr/") && !path.starts_with("contributing/"))
        .filter_map(|(path, text)| Some((path, text?)))
        .collect()
}

fn read(path: &str) -> String {
    std::fs::read_to_string(crate::root().join(path)).unwrap()
}

#[test]
fn the_table_of_contents_has_every_page_of_the_manual() {
    let contents = read("docs/SUMMARY.md");
    for (path, _) in manual_pages() {
        let listed = path == "SUMMARY.md" || contents.contains(&format!("]({path})"));
        assert!(listed, "add {path} to docs/SUMMARY.md");
    }
}

#[test]
fn the_guides_have_at_most_40_000_words() {
    let guides = manual_pages()
        .into_iter()
        .filter(|(path, _)| !path.starts_with("reference/"));
    let others = ["README.md", "CHANGELOG.md", "deploy/README.md"].map(read);
    let pages = guides.map(|(_, text)| text).chain(others);
    let words: usize = pages.map(|text| text.split_whitespace().count()).sum();
    assert!(words <= 40_000, "{words} words; see Documentation in CONTRIBUTING.md");
}

#[test]
fn the_written_reference_has_at_most_48_000_words() {
    let pages = manual_pages()
        .into_iter()
        .filter(|(path, _)| path.starts_with("reference/") && !GENERATED_PAGES.contains(&path.as_str()));
    let words: usize = pages.map(|(_, text)| text.split_whitespace().count()).sum();
    assert!(words <= 48_000, "{words} words; see Documentation in CONTRIBUTING.md");
}

#[test]
fn only_the_upgrade_guide_has_notes_on_cluster_versions() {
    for (path, text) in manual_pages() {
        let text = text.to_lowercase().replace('\n', " ");
        let mut mentions = text.split("cluster version ").skip(1);
        let has_note = mentions.any(|rest| rest.starts_with(char::is_numeric));
        let is_allowed = path == "upgrading.md" || path.starts_with("reference/");
        assert!(
            is_allowed || !has_note,
            "move the version note of {path} to upgrading.md"
        );
    }
}

#[test]
fn the_manual_describes_only_the_current_release() {
    // Release 0.N.0 brings cluster version N.
    let newest: u32 = env!("CARGO_PKG_VERSION_MINOR").parse().unwrap();
    let mut problems = Vec::new();
    for (path, text) in manual_pages() {
        if !HISTORY_PAGES.contains(&path.as_str()) {
            for mention in earlier_versions(&text, newest) {
                problems.push(format!("docs/{path} names {mention}"));
            }
        }
    }
    assert!(
        problems.is_empty(),
        "move these notes to upgrading.md or reference/format-versions.md:\n{}",
        problems.join("\n")
    );
}

#[test]
fn earlier_versions_are_told_from_other_numbers() {
    let text = "Since 0.7.0, release 0.6 and Cluster\nversion 7. Not 0.8.0, cluster version 8, 0.5 s, 10.0.0.1, \
        TOML version 1 or aics-witness 0.1.0. See `--runs 0.3.1`.";
    let expected = ["0.7.0", "0.6", "cluster version 7", "0.3.1"];
    assert_eq!(earlier_versions(text, 8), expected);
}

/// Returns the releases and cluster versions before `newest` that `text` names.
fn earlier_versions(text: &str, newest: u32) -> Vec<String> {
    let text = text.to_lowercase();
    let words: Vec<&str> = text
        .split_whitespace()
        .map(|word| word.trim_matches(|ch: char| !ch.is_alphanumeric()))
        .collect();
    let is_earlier = |number: &str| number.parse::<u32>().is_ok_and(|number| (1..newest).contains(&number));
    let mut mentions = Vec::new();
    for (index, &word) in words.iter().enumerate() {
        let parts: Vec<&str> = word.split('.').collect();
        match (&words[..index], parts.as_slice()) {
            ([.., program], _) if OTHER_PROGRAMS.contains(program) => {}
            (_, ["0", minor, _]) | ([.., "release"], ["0", minor]) if is_earlier(minor) => {
                mentions.push(word.to_owned());
            }
            ([.., "cluster", "version" | "versions"], [number]) if is_earlier(number) => {
                mentions.push(format!("cluster version {number}"));
            }
            _ => {}
        }
    }
    mentions
}

#[test]
fn broken_references_are_reported_with_page_and_line() {
    let files = [("docs/a.md", "# One way\n"), ("docs/sub/b.md", ""), ("src/lib.rs", "")];
    let files: Files = files
        .map(|(path, text)| (path.to_owned(), Some(text.to_owned())))
        .into();
    let page = "[a](../a.md#one-way) [folder](..) [web](https://example.org/x.md) `lib.rs` `src/lib.rs` `/etc/node.toml`\n\
        [a](../a.md#another) [gone](c.md)\n\
        `src/gone.rs`, `gone.toml` and a command over\n\
        two `lines --with\n\
        src/gone.py`\n\
        ```\n\
        cat yours.toml src/lost.toml\n\
        cd /home/me\n\
        ```\n\
        `lost.md` `src/lost/` `src/3` `their/own`\n";
    let problems = check_page("docs/sub/b.md", page, &files);
    let expected = [
        "docs/sub/b.md:2: ../a.md has no heading #another",
        "docs/sub/b.md:2: there is no c.md",
        "docs/sub/b.md:3: there is no src/gone.rs",
        "docs/sub/b.md:3: there is no gone.toml",
        "docs/sub/b.md:5: there is no src/gone.py",
        "docs/sub/b.md:7: there is no src/lost.toml",
        "docs/sub/b.md:8: /home/ is a machine-specific path",
        "docs/sub/b.md:10: there is no lost.md",
        "docs/sub/b.md:10: there is no src/lost",
    ];
    assert_eq!(problems, expected);
}

fn collect_files(folder: &Path, prefix: &str, files: &mut Files) {
    for entry in std::fs::read_dir(folder).unwrap() {
        let entry = entry.unwrap();
        let name = entry.file_name().into_string().unwrap();
        let path = format!("{prefix}{name}");
        if entry.file_type().unwrap().is_dir() {
            // Skip build output and hidden tool directories.
            if name != "target" && !name.starts_with('.') {
                collect_files(&entry.path(), &format!("{path}/"), files);
            }
        } else {
            let text = name
                .ends_with(".md")
                .then(|| std::fs::read_to_string(entry.path()).unwrap());
            files.push((path, text));
        }
    }
}

fn check_page(page: &str, text: &str, files: &Files) -> Vec<String> {
    let mut problems = Vec::new();
    // Inline code may span lines, but not paragraphs.
    let (mut in_fenced_block, mut in_inline_code) = (false, false);
    for (number, line) in text.lines().enumerate() {
        let mut report = |message: String| problems.push(format!("{page}:{}: {message}", number + 1));
        for prefix in LOCAL_PATH_PREFIXES.iter().filter(|prefix| line.contains(**prefix)) {
            report(format!("{prefix} is a machine-specific path"));
        }
        if line.trim_start().starts_with("```") {
            (in_fenced_block, in_inline_code) = (!in_fenced_block, false);
        } else if in_fenced_block {
            missing_paths(line, false, files).for_each(&mut report);
        } else {
            in_inline_code &= !line.trim().is_empty();
            for (index, part) in line.split('`').enumerate() {
                in_inline_code ^= index > 0;
                if in_inline_code {
                    missing_paths(part, !part.contains(' '), files).for_each(&mut report);
                } else {
                    let links = part.split("](").skip(1).filter_map(|rest| rest.split(')').next());
                    links
                        .filter_map(|link| check_link(page, link, files))
                        .for_each(&mut report);
                }
            }
        }
    }
    problems
}

/// Returns an error for each nonexistent path mentioned in `code`. A bare file name may refer to the user's own file,
/// so it is checked only if it is the entire code span.
fn missing_paths<'a>(code: &'a str, is_whole_span: bool, files: &'a Files) -> impl Iterator<Item = String> + 'a {
    code.split_whitespace()
        .map(|word| word.trim_end_matches('/'))
        .filter(move |word| {
            let (first, rest) = word.split_once('/').unwrap_or(("", ""));
            let is_file = FILE_EXTENSIONS.iter().any(|extension| word.ends_with(extension))
                && (is_whole_span || !rest.is_empty());
            // A numeric suffix, or its placeholder, indicates an identifier, such as an actor's name, rather than a path.
            let is_identifier = rest == "N" || rest.parse::<u64>().is_ok();
            let is_in_repo_dir = !first.is_empty() && !is_identifier && exists(first, files);
            (is_file || is_in_repo_dir) && !word.starts_with(['/', '.'])
        })
        .filter(|word| {
            let path_suffix = format!("/{word}");
            !exists(word, files) && !files.iter().any(|(path, _)| path.ends_with(&path_suffix))
        })
        .map(|word| format!("there is no {word}"))
}

/// Returns true if `path`, relative to the root, is a file or directory.
fn exists(path: &str, files: &Files) -> bool {
    let folder = format!("{path}/");
    files
        .iter()
        .any(|(file_path, _)| file_path == path || file_path.starts_with(&folder))
}

/// Returns an error message if a link within the repository is broken.
fn check_link(page: &str, link: &str, files: &Files) -> Option<String> {
    if link.contains("://") {
        return None;
    }
    let (target, heading) = link.split_once('#').unwrap_or((link, ""));
    let mut segments: Vec<&str> = page.split('/').collect();
    if !target.is_empty() {
        segments.pop();
    }
    for segment in target.split('/').filter(|segment| !segment.is_empty()) {
        match segment {
            ".." => drop(segments.pop()),
            segment => segments.push(segment),
        }
    }
    let path = segments.join("/");
    if !exists(&path, files) {
        return Some(format!("there is no {target}"));
    }
    let text = files
        .iter()
        .find(|(file_path, _)| *file_path == path)
        .and_then(|(_, text)| text.as_deref());
    let mut headings = text.unwrap_or_default().lines().filter(|line| line.starts_with('#'));
    let heading_exists = heading.is_empty() || headings.any(|line| anchor(line) == heading);
    (!heading_exists).then(|| format!("{target} has no heading #{heading}"))
}

/// Converts a heading to its link anchor.
fn anchor(heading: &str) -> String {
    let name = heading.trim_start_matches('#').trim().to_lowercase();
    name.chars()
        .filter(|ch| ch.is_alphanumeric() || matches!(ch, ' ' | '-' | '_'))
        .map(|ch| if ch == ' ' { '-' } else { ch })
        .collect()
}
