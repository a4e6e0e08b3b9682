//! Generates the pages of `docs/reference/` on commands, roles, release conditions, findings and rule fields.

use std::collections::BTreeSet;
use std::path::Path;

use clap::{Arg, Command, CommandFactory as _};
use portcullis_domain::access::Role;
use portcullis_domain::finding::FindingCode;
use portcullis_domain::gate::Blocker;
use portcullis_domain::targeting::VISIBLE_FINDINGS;
use portcullis_server::access::methods::{METHODS, Who};
use portcullis_test_support::ReferencePage;

use super::Cli;
use super::help::GROUPS;
use super::shortcuts::TOP_LEVEL;

/// Maps API terms to the terms used in the manual.
const WORDS: [(&str, &str); 4] = [
    ("an announcement", "a pre-arrival notice"),
    ("announcement", "pre-arrival notice"),
    ("conclusion", "recommendation"),
    ("ruling", "decision"),
];

/// Reads a repository file, or concatenates all files in a directory. Comments and private tables are available only as
/// source text.
fn source(path: impl AsRef<Path>) -> String {
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("..").join(path);
    match std::fs::read_dir(&path) {
        Ok(files) => files.map(|file| source(file.unwrap().path())).collect(),
        Err(_) => std::fs::read_to_string(path).unwrap(),
    }
}

/// Splits `text` at the first `marker`. Panics if the marker is missing.
fn around<'a>(text: &'a str, marker: &str) -> (&'a str, &'a str) {
    text.split_once(marker)
        .unwrap_or_else(|| panic!("the source lacks {marker:?}"))
}

/// Converts plain text to Markdown: substitutes the manual's terms, formats options as code and links to docs pages.
fn prose(text: &str) -> String {
    let word = |word: &str| {
        let (bare, end) = word.split_at(word.trim_end_matches(['.', ',', ';', ':', ')', ']', '\n']).len());
        match bare.strip_prefix("docs/").filter(|page| page.ends_with(".md")) {
            Some(page) => format!("[{bare}](../{page}){end}"),
            None if bare.starts_with("--") || bare.contains(['<', '*']) || bare.contains("://") => {
                format!("`{bare}`{end}")
            }
            None => word.to_owned(),
        }
    };
    let parts = text
        .trim()
        .trim_end_matches('.')
        .split('`')
        .enumerate()
        .map(|(at, part)| {
            if at % 2 == 1 {
                return part.to_owned();
            }
            let part = WORDS
                .iter()
                .fold(part.to_owned(), |part, &(api, manual)| part.replace(api, manual));
            Vec::from_iter(
                part.split(' ')
                    .map(|one| one.split_inclusive('\n').map(word).collect::<String>()),
            )
            .join(" ")
        });
    format!("{}.", Vec::from_iter(parts).join("`"))
}

fn codes(names: impl IntoIterator<Item = impl std::fmt::Display>) -> String {
    Vec::from_iter(names.into_iter().map(|name| format!("`{name}`"))).join(", ")
}

fn option_row(option: &Arg) -> String {
    let name = option.to_string().replace(['<', '>'], "");
    let names = codes(
        option
            .get_short()
            .map(|short| format!("-{short}"))
            .into_iter()
            .chain([name]),
    );
    let help = option.get_long_help().or(option.get_help()).unwrap();
    let mut text = Vec::from_iter(option.is_required_set().then(|| "**Required.**".to_owned()));
    text.push(prose(&help.to_string()).replace("\n\n", " "));
    if option.get_action().takes_values() {
        let mut values = option.get_possible_values();
        values.retain(|value| !value.is_hide_set());
        if values.iter().all(|value| value.get_help().is_some()) {
            for value in &values {
                let help = value.get_help().unwrap().to_string();
                text.push(format!("`{}`: {}", value.get_name(), prose(&help)));
            }
        } else {
            text.push(format!(
                "One of {}.",
                codes(values.iter().map(|value| value.get_name()))
            ));
        }
        let defaults = option.get_default_values().iter().map(|value| value.to_string_lossy());
        let default = codes(defaults.filter(|value| !value.is_empty() && !option.is_hide_default_value_set()));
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
fn option_rows(command: &Command, wanted: impl Fn(&Arg) -> bool) -> Vec<String> {
    let mut options = Vec::from_iter(command.get_arguments());
    options.retain(|option| wanted(option) && !option.is_hide_set() && option.get_long() != Some("help"));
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
fn describe(command: &Command, path: &str, request: &[String], text: &mut Vec<String>) {
    text.push(format!("{} {path}", if path.contains(' ') { "###" } else { "##" }));
    if let Some((parent, _)) = TOP_LEVEL.iter().find(|(_, name)| *name == path) {
        text.push(format!("Short for {}.", link(&format!("{parent} {path}"))));
        return;
    }
    text.push(prose(
        &command.get_long_about().or(command.get_about()).unwrap().to_string(),
    ));
    let aliases = codes(command.get_visible_aliases());
    text.extend((!aliases.is_empty()).then(|| format!("Alias: {aliases}.")));
    let usage = (!command.is_subcommand_required_set()).then(|| command.clone().render_usage().to_string());
    let examples = command.get_after_long_help().or(command.get_after_help());
    let block = Vec::from_iter(usage.into_iter().chain(examples.map(ToString::to_string))).join("\n\n");
    text.extend((!block.is_empty()).then(|| format!("```text\n{block}\n```")));
    let mut rows = option_rows(command, |option| !option.is_global_set());
    let writes = request.iter().all(|row| rows.contains(row));
    rows.retain(|row| !(writes && request.contains(row)));
    text.extend((!rows.is_empty()).then(|| option_table(&rows).trim_end().to_owned()));
    text.extend(writes.then(|| "It takes the [request options](#request-options).".to_owned()));
    let below = command
        .get_subcommands()
        .filter(|one| !one.is_hide_set() && one.get_name() != "help");
    let below = Vec::from_iter(below.map(|one| (one, format!("{path} {}", one.get_name()))));
    let links = Vec::from_iter(below.iter().map(|(_, path)| format!("- {}", link(path))));
    text.extend((links.len() > 1).then(|| links.join("\n")));
    for (one, path) in below {
        describe(one, &path, request, text);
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
    let request = option_rows(root.find_subcommand("logout").unwrap(), |option| {
        !option.is_global_set()
    });
    page.fill("request options", &option_table(&request));
    let mut text = Vec::new();
    for name in BTreeSet::from_iter(
        root.get_subcommands()
            .map(Command::get_name)
            .filter(|name| *name != "help"),
    ) {
        describe(root.find_subcommand(name).unwrap(), name, &request, &mut text);
    }
    page.fill("commands", &text.join("\n\n"));
    page.check();
}

/// Renders `(heading, row)` pairs as one table per heading. Rows with the same heading must be consecutive.
fn tables(header: &str, rows: impl Iterator<Item = (String, String)>) -> String {
    let rule = "|---".repeat(header.split('|').count());
    let (mut text, mut last) = (String::new(), String::new());
    for (heading, row) in rows {
        if heading != last {
            text.push_str(&format!("\n{heading}\n\n| {header} |\n{rule}|\n"));
            last = heading;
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
        BTreeSet::from_iter(Role::ALL.iter().map(|role| [codes([role])])),
    );
    let api = source("proto/portcullis/v1");
    let rows = METHODS.iter().map(|(path, who)| {
        let (service, method) = around(path, "/");
        let before = around(
            around(&api, &format!("\nservice {service} ")).1,
            &format!("\n  rpc {method}("),
        )
        .0;
        let mut comment = Vec::from_iter(before.lines().rev().map_while(|line| line.trim().strip_prefix("//")));
        comment.reverse();
        let purpose = prose(comment.concat().split(". ").next().unwrap());
        let who = match who {
            Who::Anybody => "anyone, without authentication".to_owned(),
            Who::Everybody => "any authenticated caller".to_owned(),
            Who::Devices => "`device`, or a device's own certificate".to_owned(),
            Who::Roles(roles) => codes(BTreeSet::from_iter(roles.iter().map(|role| role.as_str()))),
        };
        (format!("### {service}"), format!("`{method}` | {purpose} | {who}"))
    });
    page.fill("methods", &tables("Method | Purpose | Roles", rows));
    page.check();
}

#[test]
fn every_release_condition_is_listed_by_what_a_release_does_with_it() {
    let (gate, texts) = (
        source("actors/domain/src/screening/gate.rs"),
        source("node/console/texts/en"),
    );
    let rest_of_line = |text: &str, start: String| around(around(text, &start).1, "\n").0.to_owned();
    let on_release = |one: &Blocker| rest_of_line(&gate, format!("{one:?} {:?} {:?} ", one.as_str(), one.closed_by()));
    let mut page = ReferencePage::open("release-conditions.md");
    for effect in BTreeSet::from_iter(Blocker::ALL.iter().map(on_release)) {
        let rows = Blocker::ALL.iter().filter(|one| on_release(one) == effect).map(|one| {
            let title = rest_of_line(&texts, format!("\ngate-{} = ", one.as_str()));
            [
                codes([one.as_str()]),
                format!("**{title}.** {}", prose(one.description())),
                rest_of_line(&texts, format!("\ngate-by-{} = ", one.closed_by().as_str())),
                prose(one.next_step()),
            ]
        });
        page.table(&effect, ["API name", "Condition", "Who", "What to do"], rows);
    }
    page.check();
}

#[test]
fn every_finding_is_listed_under_its_topic() {
    let table = source("actors/domain/src/base/finding.rs");
    let rows = FindingCode::ALL.iter().map(|code| {
        let before = around(&table, &format!("\"{code}\"")).0;
        let topic = around(before.rsplit_once("// About ").unwrap().1, "\n").0;
        let heading = format!("## About {}", prose(topic).trim_end_matches('.'));
        (heading, format!("`{code}` | {}", prose(code.meaning())))
    });
    let mut page = ReferencePage::open("findings.md");
    page.fill("findings", &tables("Code | Meaning", rows));
    page.check();
}

#[test]
fn every_field_and_finding_that_rules_can_read_is_listed() {
    let mut page = ReferencePage::open("rule-fields.md");
    let fields = portcullis_rules::fields().into_iter().map(|field| {
        let optional = if field.optional { "yes" } else { "no" };
        [
            codes([field.name]),
            field.type_name.to_owned(),
            optional.to_owned(),
            prose(field.description),
        ]
    });
    page.table("fields", ["Field", "Type", "Can be missing", "Meaning"], fields);
    let findings = VISIBLE_FINDINGS
        .iter()
        .map(|code| [codes([code]), prose(code.meaning())]);
    page.table("findings", ["Code", "Meaning"], BTreeSet::from_iter(findings));
    page.check();
}
