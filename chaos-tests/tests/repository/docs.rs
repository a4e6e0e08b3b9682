//! Checks the documentation for broken links, missing files and machine-specific paths, reporting page and line. Also
//! checks the manual's table of contents and word limit.

use std::path::Path;

/// A word with one of these extensions is treated as a reference to a repository file.
const ENDINGS: [&str; 5] = [".md", ".toml", ".proto", ".py", ".rs"];

/// Path prefixes that are specific to a developer's or build machine.
const MACHINES: [&str; 3] = ["/home/", "/Users/", "C:\\"];

/// Repository files: the path relative to the root and, for Markdown files, the content.
type Files = Vec<(String, Option<String>)>;

#[test]
fn documents_name_only_what_is_there() {
    let mut files = Files::new();
    collect(&crate::root(), "", &mut files);
    let pages = files.iter().filter_map(|(path, text)| Some((path, text.as_deref()?)));
    let faults: Vec<String> = pages.flat_map(|(path, text)| faults(path, text, &files)).collect();
    assert!(faults.is_empty(), "\n{}", faults.join("\n"));
}

/// Returns the user manual's pages as (path relative to `docs/`, content).
fn manual() -> Vec<(String, String)> {
    let mut files = Files::new();
    collect(&crate::root().join("docs"), "", &mut files);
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
    for (path, _) in manual() {
        let listed = path == "SUMMARY.md" || contents.contains(&format!("]({path})"));
        assert!(listed, "add {path} to docs/SUMMARY.md");
    }
}

#[test]
fn the_guides_have_at_most_45_000_words() {
    let guides = manual().into_iter().filter(|(path, _)| !path.starts_with("reference/"));
    let others = ["README.md", "CHANGELOG.md", "deploy/README.md"].map(read);
    let pages = guides.map(|(_, text)| text).chain(others);
    let words: usize = pages.map(|text| text.split_whitespace().count()).sum();
    assert!(words <= 45_000, "{words} words; see Documentation in CONTRIBUTING.md");
}

#[test]
fn only_the_upgrade_guide_has_notes_on_cluster_versions() {
    for (path, text) in manual() {
        let text = text.to_lowercase().replace('\n', " ");
        let mut mentions = text.split("cluster version ").skip(1);
        let has_note = mentions.any(|rest| rest.starts_with(char::is_numeric));
        let may = path == "upgrading.md" || path.starts_with("reference/");
        assert!(may || !has_note, "move the version note of {path} to upgrading.md");
    }
}

#[test]
fn what_is_not_there_is_told_with_page_and_line() {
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
    let told = faults("docs/sub/b.md", page, &files);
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
    assert_eq!(told, expected);
}

fn collect(folder: &Path, prefix: &str, files: &mut Files) {
    for entry in std::fs::read_dir(folder).unwrap() {
        let entry = entry.unwrap();
        let name = entry.file_name().into_string().unwrap();
        let path = format!("{prefix}{name}");
        if entry.file_type().unwrap().is_dir() {
            // Skip build output and hidden tool directories.
            if name != "target" && !name.starts_with('.') {
                collect(&entry.path(), &format!("{path}/"), files);
            }
        } else {
            let text = name
                .ends_with(".md")
                .then(|| std::fs::read_to_string(entry.path()).unwrap());
            files.push((path, text));
        }
    }
}

fn faults(page: &str, text: &str, files: &Files) -> Vec<String> {
    let mut found = Vec::new();
    // Inline code may span lines, but not paragraphs.
    let (mut block, mut code) = (false, false);
    for (number, line) in text.lines().enumerate() {
        let mut tell = |what: String| found.push(format!("{page}:{}: {what}", number + 1));
        for machine in MACHINES.iter().filter(|machine| line.contains(**machine)) {
            tell(format!("{machine} is a machine-specific path"));
        }
        if line.trim_start().starts_with("```") {
            (block, code) = (!block, false);
        } else if block {
            missing(line, false, files).for_each(&mut tell);
        } else {
            code &= !line.trim().is_empty();
            for (at, part) in line.split('`').enumerate() {
                code ^= at > 0;
                if code {
                    missing(part, !part.contains(' '), files).for_each(&mut tell);
                } else {
                    let links = part.split("](").skip(1).filter_map(|rest| rest.split(')').next());
                    links.filter_map(|link| broken(page, link, files)).for_each(&mut tell);
                }
            }
        }
    }
    found
}

/// Returns an error for each nonexistent path mentioned in `code`. A bare file name may refer to the user's own file,
/// so it is checked only if it is the entire code span.
fn missing<'a>(code: &'a str, alone: bool, files: &'a Files) -> impl Iterator<Item = String> + 'a {
    code.split_whitespace()
        .map(|word| word.trim_end_matches('/'))
        .filter(move |word| {
            let (first, rest) = word.split_once('/').unwrap_or(("", ""));
            let file = ENDINGS.iter().any(|ending| word.ends_with(ending)) && (alone || !rest.is_empty());
            // A numeric suffix indicates an identifier, such as an actor's name, rather than a path.
            let below = !first.is_empty() && rest.parse::<u64>().is_err() && is_there(first, files);
            (file || below) && !word.starts_with(['/', '.'])
        })
        .filter(|word| {
            let end = format!("/{word}");
            !is_there(word, files) && !files.iter().any(|(path, _)| path.ends_with(&end))
        })
        .map(|word| format!("there is no {word}"))
}

/// Returns true if `path`, relative to the root, is a file or directory.
fn is_there(path: &str, files: &Files) -> bool {
    let folder = format!("{path}/");
    files
        .iter()
        .any(|(known, _)| known == path || known.starts_with(&folder))
}

/// Returns an error message if a link within the repository is broken.
fn broken(page: &str, link: &str, files: &Files) -> Option<String> {
    if link.contains("://") {
        return None;
    }
    let (target, heading) = link.split_once('#').unwrap_or((link, ""));
    let mut way: Vec<&str> = page.split('/').collect();
    if !target.is_empty() {
        way.pop();
    }
    for step in target.split('/').filter(|step| !step.is_empty()) {
        match step {
            ".." => drop(way.pop()),
            step => way.push(step),
        }
    }
    let path = way.join("/");
    if !is_there(&path, files) {
        return Some(format!("there is no {target}"));
    }
    let text = files
        .iter()
        .find(|(known, _)| *known == path)
        .and_then(|(_, text)| text.as_deref());
    let mut headings = text.unwrap_or_default().lines().filter(|line| line.starts_with('#'));
    let known = heading.is_empty() || headings.any(|line| anchor(line) == heading);
    (!known).then(|| format!("{target} has no heading #{heading}"))
}

/// Converts a heading to its link anchor.
fn anchor(heading: &str) -> String {
    let name = heading.trim_start_matches('#').trim().to_lowercase();
    name.chars()
        .filter(|sign| sign.is_alphanumeric() || matches!(sign, ' ' | '-' | '_'))
        .map(|sign| if sign == ' ' { '-' } else { sign })
        .collect()
}
