//! Checks that the CLI parser accepts every `portcullis` command in the documentation.

use std::path::{Path, PathBuf};

use clap::CommandFactory as _;
use clap::error::ErrorKind;
use portcullis::cli::Cli;

/// Finds Markdown files recursively, skipping `target` and hidden directories.
fn documents(folder: &Path) -> Vec<PathBuf> {
    let mut found = Vec::new();
    for entry in std::fs::read_dir(folder).unwrap() {
        let path = entry.unwrap().path();
        let name = path.file_name().unwrap().to_str().unwrap();
        if path.is_dir() && name != "target" && !name.starts_with('.') {
            found.extend(documents(&path));
        } else if name.ends_with(".md") {
            found.push(path);
        }
    }
    found
}

/// Extracts the `portcullis` commands from code blocks and inline code.
fn commands(text: &str) -> Vec<String> {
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
fn words(command: &str) -> Vec<String> {
    let (mut words, mut word, mut quote) = (Vec::new(), String::new(), None);
    for letter in command.replace(['[', ']'], "").chars() {
        match (letter, quote) {
            ('"' | '\'', None) => quote = Some(letter),
            (_, Some(open)) if letter == open => quote = None,
            ('#' | '|' | '<' | '>' | '&' | ';', None) if word.is_empty() => break,
            (' ', None) => words.extend((!word.is_empty()).then(|| std::mem::take(&mut word))),
            _ => word.push(letter),
        }
    }
    words.extend((!word.is_empty()).then_some(word));
    words
}

#[test]
#[ignore = "slow: screening"]
fn every_command_in_the_documents_is_understood() {
    let (mut wrong, mut seen) = (Vec::new(), 0);
    for file in documents(&Path::new(env!("CARGO_MANIFEST_DIR")).join("..")) {
        for command in commands(&std::fs::read_to_string(&file).unwrap()) {
            let words = words(&command);
            seen += 1;
            let Err(error) = Cli::command().try_get_matches_from(&words) else {
                continue;
            };
            // Tolerate placeholders such as NUMBER, and commands that are mentioned without their arguments.
            let is_sample =
                |word: &String| word.contains("...") || word.chars().filter(char::is_ascii_uppercase).count() > 1;
            let is_fine = match error.kind() {
                ErrorKind::InvalidValue | ErrorKind::ValueValidation => {
                    words.iter().any(is_sample) || words.last().is_some_and(|word| word.starts_with("--"))
                }
                ErrorKind::UnknownArgument | ErrorKind::InvalidSubcommand => words.iter().any(|word| word == "..."),
                kind => kind != ErrorKind::ArgumentConflict,
            };
            if !is_fine {
                wrong.push(format!("{}: {command}\n{error}", file.display()));
            }
        }
    }
    assert!(seen > 100, "only {seen} commands were found");
    assert!(wrong.is_empty(), "{}", wrong.join("\n"));
}
