//! Checks that the CLI parser accepts every `portcullis` command in the documentation.

use std::path::{Path, PathBuf};

use clap::CommandFactory as _;
use clap::error::ErrorKind;
use portcullis::cli::Cli;

/// Finds Markdown files recursively, skipping `target` and hidden directories.
fn markdown_files(folder: &Path) -> Vec<PathBuf> {
    let mut found = Vec::new();
    for entry in std::fs::read_dir(folder).unwrap() {
        let path = entry.unwrap().path();
        let name = path.file_name().unwrap().to_str().unwrap();
        if path.is_dir() && name != "target" && !name.starts_with('.') {
            found.extend(markdown_files(&path));
        } else if name.ends_with(".md") {
            found.push(path);
        }
    }
    found
}

/// Extracts the `portcullis` commands from code blocks and inline code.
fn extract_commands(text: &str) -> Vec<String> {
    let mut found = Vec::new();
    let mut in_block = false;
    for line in text.replace("\\\n", " ").lines() {
        if line.starts_with("```") {
            in_block = !in_block;
        } else if in_block {
            found.push(line.trim_start_matches("$ ").to_owned());
        } else {
            found.extend(line.split('`').skip(1).step_by(2).map(str::to_owned));
        }
    }
    found.retain(|command| command.starts_with("portcullis ") || command.starts_with("target/debug/portcullis "));
    found
}

/// Splits a command into arguments as a shell would, stopping at a comment, redirection or command separator.
fn shell_split(command: &str) -> Vec<String> {
    let (mut words, mut word, mut quote) = (Vec::new(), String::new(), None);
    for character in command.replace(['[', ']'], "").chars() {
        match (character, quote) {
            ('"' | '\'', None) => quote = Some(character),
            (_, Some(open)) if character == open => quote = None,
            ('#' | '|' | '<' | '>' | '&' | ';', None) if word.is_empty() => break,
            (' ', None) => words.extend((!word.is_empty()).then(|| std::mem::take(&mut word))),
            _ => word.push(character),
        }
    }
    words.extend((!word.is_empty()).then_some(word));
    words
}

#[test]
#[ignore = "slow: screening"]
fn every_documented_command_parses() {
    let (mut failures, mut count) = (Vec::new(), 0);
    for file in markdown_files(&Path::new(env!("CARGO_MANIFEST_DIR")).join("..")) {
        for command in extract_commands(&std::fs::read_to_string(&file).unwrap()) {
            let words = shell_split(&command);
            count += 1;
            let Err(error) = Cli::command().try_get_matches_from(&words) else {
                continue;
            };
            // Tolerate placeholders such as NUMBER, and commands that are mentioned without their arguments.
            let is_placeholder =
                |word: &String| word.contains("...") || word.chars().filter(char::is_ascii_uppercase).count() > 1;
            let is_tolerated = match error.kind() {
                ErrorKind::InvalidValue | ErrorKind::ValueValidation => {
                    words.iter().any(is_placeholder) || words.last().is_some_and(|word| word.starts_with("--"))
                }
                ErrorKind::UnknownArgument | ErrorKind::InvalidSubcommand => words.iter().any(|word| word == "..."),
                kind => kind != ErrorKind::ArgumentConflict,
            };
            if !is_tolerated {
                failures.push(format!("{}: {command}\n{error}", file.display()));
            }
        }
    }
    assert!(count > 100, "only {count} commands were found");
    assert!(failures.is_empty(), "{}", failures.join("\n"));
}
