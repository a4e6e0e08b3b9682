//! Generates the pages of `docs/reference/` on commands, roles, release conditions, findings and rule fields.

use std::collections::BTreeSet;
use std::path::Path;

use clap::{Arg, Command, CommandFactory as _};
use portcullis_domain::access::Role;
use portcullis_domain::finding::FindingCode;
use portcullis_domain::gate::Blocker;
use portcullis_domain::targeting::VISIBLE_FINDINGS;
use portcullis_server::access::methods::{Callers, METHODS, certificate_names};
use portcullis_test_support::ReferencePage;

use super::Cli;
use super::help::GROUPS;
use super::shortcuts::TOP_LEVEL_SHORTCUTS;

/// Maps API terms to the terms used in the manual.
const MANUAL_TERMS: [(&str, &str); 4] = [
    ("an announcement", "a pre-arrival notice"),
    ("announcement", "pre-arrival notice"),
    ("conclusion", "recommendation"),
    ("ruling", "decision"),
];

/// Reads a repository file, or concatenates all files in a directory. Some pages quote comments and private tables,
/// which are available only as source text.
fn read_source(path: impl AsRef<Path>) -> String {
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("..").join(path);
    match std::fs::read_dir(&path) {
        Ok(files) => files.map(|file| read_source(file.unwrap().path())).collect(),
        Err(_) => std::fs::read_to_string(path).unwrap(),
    }
}

/// Splits `text` at the first `marker`. Panics if the marker is missing.
fn split_at_marker<'a>(text: &'a str, marker: &str) -> (&'a str, &'a str) {
    text.split_once(marker)
        .unwrap_or_else(|| panic!("the source lacks {marker:?}"))
}

/// Converts plain text to Markdown: substitutes the manual's terms, formats options as code and links to docs pages.
fn to_markdown(text: &str) -> String {
    let convert_word = |word: &str| {
        let (bare, punctuation) = word.split_at(word.trim_end_matches(['.', ',', ';', ':', ')', ']', '\n']).len());
        match bare.strip_prefix("docs/").filter(|page| page.ends_with(".md")) {
            Some(page) => format!("[{bare}](../{page}){punctuation}"),
            None if bare.starts_with("--") || bare.contains(['<', '*']) || bare.contains("://") => {
                format!("`{bare}`{punctuation}")
            }
            None => word.to_owned(),
        }
    };
    let parts = text
        .trim()
        .trim_end_matches('.')
        .split('`')
        .enumerate()
        .map(|(index, part)| {
            // Odd-numbered parts are inside backticks, and stay unchanged.
            if index % 2 == 1 {
                return part.to_owned();
            }
            let part = MANUAL_TERMS
                .iter()
                .fold(part.to_owned(), |part, &(api, manual)| part.replace(api, manual));
            Vec::from_iter(
                part.split(' ')
                    .map(|token| token.split_inclusive('\n').map(convert_word).collect::<String>()),
            )
            .join(" ")
        });
    format!("{}.", Vec::from_iter(parts).join("`"))
}

fn code_spans(names: impl IntoIterator<Item = impl std::fmt::Display>) -> String {
    Vec::from_iter(names.into_iter().map(|name| format!("`{name}`"))).join(", ")
}

fn option_row(option: &Arg) -> String {
    let name = option.to_string().replace(['<', '>'], "");
    let names = code_spans(
        option
            .get_short()
            .map(|short| format!("-{short}"))
            .into_iter()
            .chain([name]),
    );
    let help = option.get_long_help().or(option.get_help()).unwrap();
    let mut text = Vec::from_iter(option.is_required_set().then(|| "**Required.**".to_owned()));
    text.push(to_markdown(&help.to_string()).replace("\n\n", " "));
    if option.get_action().takes_values() {
        let names_its_values = option.get_value_names().is_some_and(|names| names[0] == "yes|no");
        let mut values = option.get_possible_values();
        values.retain(|value| !value.is_hide_set() && !names_its_values);
        if values.iter().all(|value| value.get_help().is_some()) {
            for value in &values {
                let help = value.get_help().unwrap().to_string();
                text.push(format!("`{}`: {}", value.get_name(), to_markdown(&help)));
            }
        } else {
            text.push(format!(
                "One of {}.",
                code_spans(values.iter().map(|value| value.get_name()))
            ));
        }
        let defaults = option.get_default_values().iter().map(|value| value.to_string_lossy());
        let default = code_spans(defaults.filter(|value| !value.is_empty() && !option.is_hide_default_value_set()));
        text.extend((!default.is_empty()).then(|| format!("Default: {default}.")));
    }
    text.extend(
        option
            .get_env()
            .map(|name| format!("Environment: `{}`.", name.to_string_lossy())),
    );
    format!(
        "| {} | {} |\n",
        names.replace('|', "\\|"),
        text.join(" ").replace('|', "\\|")
    )
}

/// Returns the table rows for a command's visible arguments, positional arguments first.
fn option_rows(command: &Command, include: impl Fn(&Arg) -> bool) -> Vec<String> {
    let mut options = Vec::from_iter(command.get_arguments());
    options.retain(|option| include(option) && !option.is_hide_set() && option.get_long() != Some("help"));
    options.sort_by_key(|option| !option.is_positional());
    options.into_iter().map(option_row).collect()
}

fn option_table(rows: &[String]) -> String {
    format!("| Argument | Meaning |\n|---|---|\n{}", rows.concat())
}

fn link(path: &str) -> String {
    format!("[`{path}`](#{})", path.replace(' ', "-"))
}

/// Appends the sections for a command and its subcommands. `request_rows` are the options shared by all write commands,
/// which are documented only once.
fn append_command_sections(command: &Command, path: &str, request_rows: &[String], text: &mut Vec<String>) {
    text.push(format!("{} {path}", if path.contains(' ') { "###" } else { "##" }));
    if let Some((parent, _)) = TOP_LEVEL_SHORTCUTS.iter().find(|(_, name)| *name == path) {
        text.push(format!("Short for {}.", link(&format!("{parent} {path}"))));
        return;
    }
    text.push(to_markdown(
        &command.get_long_about().or(command.get_about()).unwrap().to_string(),
    ));
    let aliases = code_spans(command.get_visible_aliases());
    text.extend((!aliases.is_empty()).then(|| format!("Alias: {aliases}.")));
    let usage = (!command.is_subcommand_required_set()).then(|| command.clone().render_usage().to_string());
    let examples = command.get_after_long_help().or(command.get_after_help());
    let block = Vec::from_iter(usage.into_iter().chain(examples.map(ToString::to_string))).join("\n\n");
    text.extend((!block.is_empty()).then(|| format!("```text\n{block}\n```")));
    let mut rows = option_rows(command, |option| !option.is_global_set());
    let is_write = request_rows.iter().all(|row| rows.contains(row));
    rows.retain(|row| !(is_write && request_rows.contains(row)));
    text.extend((!rows.is_empty()).then(|| option_table(&rows).trim_end().to_owned()));
    text.extend(is_write.then(|| "It takes the [request options](#request-options).".to_owned()));
    let subcommands = command
        .get_subcommands()
        .filter(|subcommand| !subcommand.is_hide_set() && subcommand.get_name() != "help");
    let subcommands =
        Vec::from_iter(subcommands.map(|subcommand| (subcommand, format!("{path} {}", subcommand.get_name()))));
    let links = Vec::from_iter(subcommands.iter().map(|(_, path)| format!("- {}", link(path))));
    text.extend((links.len() > 1).then(|| links.join("\n")));
    for (subcommand, path) in subcommands {
        append_command_sections(subcommand, &path, request_rows, text);
    }
}

#[test]
fn every_command_is_listed_with_its_help() {
    let mut root = Cli::command();
    root.build();
    let mut page = ReferencePage::open("commands.md");
    for (title, entries) in GROUPS {
        let rows = entries.iter().map(|&(name, summary)| [link(name), summary.to_owned()]);
        page.table(title, ["Command", "Purpose"], rows);
    }
    page.fill("global options", &option_table(&option_rows(&root, |_| true)));
    // `logout` takes only the request options.
    let request_rows = option_rows(root.find_subcommand("logout").unwrap(), |option| {
        !option.is_global_set()
    });
    page.fill("request options", &option_table(&request_rows));
    let mut text = Vec::new();
    for name in BTreeSet::from_iter(
        root.get_subcommands()
            .map(Command::get_name)
            .filter(|name| *name != "help"),
    ) {
        append_command_sections(root.find_subcommand(name).unwrap(), name, &request_rows, &mut text);
    }
    page.fill("commands", &text.join("\n\n"));
    page.check();
}

/// Renders `(heading, row)` pairs as one table per heading. Rows with the same heading must be consecutive.
fn tables_by_heading(header: &str, rows: impl Iterator<Item = (String, String)>) -> String {
    let separator_row = "|---".repeat(header.split('|').count());
    let (mut text, mut previous_heading) = (String::new(), String::new());
    for (heading, row) in rows {
        if heading != previous_heading {
            text.push_str(&format!("\n{heading}\n\n| {header} |\n{separator_row}|\n"));
            previous_heading = heading;
        }
        text.push_str(&format!("| {row} |\n"));
    }
    text
}

#[test]
fn every_role_and_method_is_listed() {
    let mut page = ReferencePage::open("roles.md");
    page.table(
        "roles",
        ["Role"],
        BTreeSet::from_iter(Role::ALL.iter().map(|role| [code_spans([role])])),
    );
    let api = read_source("proto/portcullis/v1");
    let rows = METHODS.iter().map(|(path, callers)| {
        let (service, method) = split_at_marker(path, "/");
        let before = split_at_marker(
            split_at_marker(&api, &format!("\nservice {service} ")).1,
            &format!("\n  rpc {method}("),
        )
        .0;
        let mut comment = Vec::from_iter(before.lines().rev().map_while(|line| line.trim().strip_prefix("//")));
        comment.reverse();
        let purpose = to_markdown(comment.concat().split(". ").next().unwrap());
        let callers = match callers {
            Callers::Anybody => "anyone, without authentication".to_owned(),
            Callers::Everybody => "any authenticated caller".to_owned(),
            Callers::Devices => "`device`, or a device's own certificate".to_owned(),
            Callers::Roles(roles) => code_spans(BTreeSet::from_iter(roles.iter().map(|role| role.as_str()))),
        };
        let callers = certificate_names(path).map_or(callers, |names| {
            format!("no role: only the certificate of `{}`", names.join("` or `"))
        });
        (format!("### {service}"), format!("`{method}` | {purpose} | {callers}"))
    });
    page.fill("methods", &tables_by_heading("Method | Purpose | Roles", rows));
    page.check();
}

#[test]
fn release_conditions_are_grouped_by_effect_of_a_release() {
    let (gate, texts) = (
        read_source("actors/core/domain/src/screening/gate.rs"),
        read_source("node/server/console/texts/en"),
    );
    let rest_of_line = |text: &str, start: String| split_at_marker(split_at_marker(text, &start).1, "\n").0.to_owned();
    // Each release condition (`Blocker`) has a line in `gate.rs` with its variant, its API name and the party that
    // resolves it. The rest of that line is the effect that a release has on the condition.
    let release_effect = |blocker: &Blocker| {
        rest_of_line(
            &gate,
            format!("{blocker:?} {:?} {:?} ", blocker.as_str(), blocker.closed_by()),
        )
    };
    let mut page = ReferencePage::open("release-conditions.md");
    for effect in BTreeSet::from_iter(Blocker::ALL.iter().map(release_effect)) {
        let rows = Blocker::ALL
            .iter()
            .filter(|blocker| release_effect(blocker) == effect)
            .map(|blocker| {
                let title = rest_of_line(&texts, format!("\ngate-{} = ", blocker.as_str()));
                [
                    code_spans([blocker.as_str()]),
                    format!("**{title}.** {}", to_markdown(blocker.description())),
                    rest_of_line(&texts, format!("\ngate-by-{} = ", blocker.closed_by().as_str())),
                    to_markdown(blocker.next_step()),
                ]
            });
        page.table(&effect, ["API name", "Condition", "Who", "What to do"], rows);
    }
    page.check();
}

#[test]
fn every_finding_is_listed_under_its_topic() {
    let table = read_source("actors/core/domain/src/base/finding.rs");
    let rows = FindingCode::ALL.iter().map(|code| {
        let before = split_at_marker(&table, &format!("\"{code}\"")).0;
        let topic = split_at_marker(before.rsplit_once("// About ").unwrap().1, "\n").0;
        let heading = format!("## About {}", to_markdown(topic).trim_end_matches('.'));
        (heading, format!("`{code}` | {}", to_markdown(code.meaning())))
    });
    let mut page = ReferencePage::open("findings.md");
    page.fill("findings", &tables_by_heading("Code | Meaning", rows));
    page.check();
}

#[test]
fn every_field_and_finding_that_rules_can_read_is_listed() {
    let mut page = ReferencePage::open("rule-fields.md");
    let fields = portcullis_rules::fields().into_iter().map(|field| {
        let optional = if field.optional { "yes" } else { "no" };
        [
            code_spans([field.name]),
            field.type_name.to_owned(),
            optional.to_owned(),
            to_markdown(field.description),
        ]
    });
    page.table("fields", ["Field", "Type", "Can be missing", "Meaning"], fields);
    let findings = VISIBLE_FINDINGS
        .iter()
        .map(|code| [code_spans([code]), to_markdown(code.meaning())]);
    page.table("findings", ["Code", "Meaning"], BTreeSet::from_iter(findings));
    page.check();
}
