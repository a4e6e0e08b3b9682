//! Runs the scripts in `tests/scenarios/` against the ledger, at every cluster version from the one that a script was
//! written for to [`Version::NEWEST`]. Each run ends with a replay of the decision log, which must produce the same
//! inspections, lanes and root hash.
//!
//! # Syntax
//!
//! ```text
//! # A comment.
//! COMMAND
//!     its result: the outcome and event, then the inspections and lanes that changed
//!   since RULE
//!     its whole result from `Rule::since()` on
//!   since RULE: COMMAND
//!     the result of a command that replaces it from `Rule::since()` on
//! since RULE: COMMAND
//!     the result of an extra command, which earlier versions skip
//! ```
//!
//! See `ScenarioRunner::dispatch` for the commands. A command that only later versions apply has no number of its own
//! in the script. It is written relative to the previous number: `c80+1` is the first extra command after `c80`.
//!
//! # Versions
//!
//! Without its `since` clauses a script is the *pinned transcript*. It starts at version 1, ends at the *pinned
//! version*, and is compared byte for byte, because old logs are applied again and must give the same results.
//!
//! To test a later version, the cluster is bootstrapped at that version. If the script performs an upgrade itself, the
//! upgrade targets the later version instead: `finish upgrade` starts from version 1, and `activate version` from the
//! preceding version. Results are translated back to the script's version and command numbers. Entry numbers and fusion
//! shards are not compared, and are written as `_`. Every other difference needs a `since` clause that names the
//! [`Rule`] causing it, and must begin at exactly that rule's version.
//!
//! # Changing a rule
//!
//! Add an empty `since RULE` clause under each command that the new rule affects. Then fill in the results with
//! `PORTCULLIS_BLESS=1 cargo test -p portcullis-domain scenarios`, and review the diff. This is called blessing. It
//! rewrites the pinned transcript, and fills each clause with the result at the version that introduced the clause's
//! rule. It never adds a clause, so a difference between versions that no rule explains still fails.
//!
//! [`Rule`]: portcullis_domain::version::Rule

use std::path::Path;

use portcullis_domain::version::Version;

use self::script::{Script, Step};
use crate::story::ScenarioRunner;
use crate::story::versions::{VersionTranslation, mask_positions};

mod script;

#[test]
fn every_scenario_matches_its_script_at_every_version() {
    let dir = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/scenarios");
    let bless = std::env::var_os("PORTCULLIS_BLESS").is_some();
    let mut paths: Vec<_> = std::fs::read_dir(&dir)
        .unwrap()
        .map(|entry| entry.unwrap().path())
        .filter(|path| path.extension().is_some_and(|extension| extension == "txt"))
        .collect();
    paths.sort();
    assert!(!paths.is_empty(), "there are no scripts in {dir:?}");

    let mut failures = Vec::new();
    for path in paths {
        let name = path.file_name().unwrap().to_string_lossy();
        let on_disk = std::fs::read_to_string(&path).unwrap().replace("\r\n", "\n");
        match check(&on_disk, bless) {
            Ok(actual) if actual == on_disk => {}
            Ok(actual) if bless => {
                std::fs::write(&path, actual).unwrap();
                eprintln!("{name}: rewritten");
            }
            Ok(_) => failures.push(format!("{name}: white space differs")),
            Err(failure) => failures.push(format!("{name}: {failure}")),
        }
    }
    assert!(
        failures.is_empty(),
        "{}\n\nIf a new rule causes this, add `since RULE` under the command and set PORTCULLIS_BLESS=1.",
        failures.join("\n\n")
    );
}

/// Runs a script at its pinned version and all later ones. Returns the script's text, with updated results if `bless`
/// is set.
fn check(text: &str, bless: bool) -> Result<String, String> {
    let mut script = Script::parse(text)?;
    let pinned_version = run_script(&mut script, Version::V1, VersionTranslation::identity(), bless)?;
    let mut variants = script.steps.iter().flat_map(|step| &step.variants);
    if let Some(redundant_clause) =
        variants.find(|variant| variant.rule.is_some() && variant.min_version() <= pinned_version)
    {
        return Err(format!(
            "line {}: the rule already holds at the pinned version",
            redundant_clause.line
        ));
    }
    for &version in Version::ALL.iter().filter(|version| **version > pinned_version) {
        let commands = script.steps.iter().filter_map(Step::pinned_command);
        let translation = VersionTranslation::new(commands, pinned_version, version);
        let context = |failure| format!("at version {}: {failure}", version.number());
        if run_script(&mut script, version, translation, bless).map_err(context)? != version {
            return Err(context("the cluster did not reach this version".to_owned()));
        }
    }
    Ok(script.to_string())
}

/// Runs the variants that apply at `version`; version 1 selects the pinned transcript. Returns the final cluster
/// version.
fn run_script(
    script: &mut Script,
    version: Version,
    translation: VersionTranslation,
    bless: bool,
) -> Result<Version, String> {
    let comparable = |lines: &[String]| match version {
        Version::V1 => lines.to_vec(),
        _ => lines.iter().map(|line| mask_positions(line)).collect(),
    };
    let mut runner = ScenarioRunner::new(translation);
    let mut failures = Vec::new();
    for step in &mut script.steps {
        let Some((index, command)) = step.variant_at(version) else {
            continue;
        };
        let variant = &step.variants[index];
        let heading = format!("line {}: {command}", variant.line);
        let actual = match runner.run_line(command, step.pinned_command().is_none()) {
            Ok(lines) => comparable(&lines),
            Err(failure) => {
                failures.push(format!("{heading}: {failure}"));
                return Err(failures.join("\n"));
            }
        };
        let expected = comparable(&variant.result);
        let starts_at_this_version = variant.min_version() == version;
        let previous = step.variants[..index].last().filter(|_| variant.command.is_none());
        if starts_at_this_version && previous.is_some_and(|previous| comparable(&previous.result) == actual) {
            failures.push(format!("{heading}: the rule does not change the result"));
        } else if bless && starts_at_this_version {
            step.variants[index].result = actual;
        } else if expected != actual {
            failures.push(format!("{heading}\n{}", difference(&expected, &actual)));
        }
    }
    failures.extend(runner.check_replay().err());
    match failures.is_empty() {
        true => runner.version(),
        false => Err(failures.join("\n")),
    }
}

/// Lists the lines that are only expected (`-`) and those that are only in the actual result (`+`).
fn difference(expected: &[String], actual: &[String]) -> String {
    let missing = expected.iter().filter(|line| !actual.contains(line));
    let added = actual.iter().filter(|line| !expected.contains(line));
    let mut lines: Vec<_> = missing.map(|line| format!("  - {line}")).collect();
    lines.extend(added.map(|line| format!("  + {line}")));
    match lines.is_empty() {
        true => "  the order or number of lines differs".to_owned(),
        false => lines.join("\n"),
    }
}

/// A script whose last command is refused from version 2 on.
const ADD_POLICY: &str = "\
found
    applied c1, entry 0: founded by cluster: policy first
add policy strict
    applied c2, entry 1: policy_added by customs via customs: strict
";

#[test]
fn an_unknown_command_is_reported_with_its_line_number() {
    let failure = check("# comment\nfound\nteleport MSKU1234565\n", true).unwrap_err();
    assert!(failure.starts_with("line 3:"), "{failure}");
}

#[test]
fn a_mismatch_shows_the_command_and_both_results() {
    assert_eq!(
        check("found\n    refused\n", false).unwrap_err(),
        "line 1: found\n  - refused\n  + applied c1, entry 0: founded by cluster: policy first"
    );
}

#[test]
fn blessing_fills_in_a_clause() {
    let empty = format!("{ADD_POLICY}  since PoliciesAreAdopted\n");
    assert!(check(&empty, false).is_err());
    let blessed = check(&empty, true).unwrap();
    assert!(blessed.starts_with(&format!("{empty}    refused ")), "{blessed}");
    assert_eq!(check(&blessed, false), Ok(blessed));
}

#[test]
fn blessing_rejects_unexplained_differences_and_wrong_clauses() {
    for (clauses, expected) in [
        ("", "at version 2: line 3: add policy strict\n  - applied"),
        ("  since ReleasesAreGated\n", "at version 2: line 3:"),
        ("  since NoSuchRule\n", "is not the name of a `Rule`"),
        (
            "  since PoliciesAreAdopted\n  since ReleasesAreGated\n",
            "does not change",
        ),
        (
            "  since ReleasesAreGated\n  since PoliciesAreAdopted\n",
            "ascending order",
        ),
        ("  since PoliciesAreAdopted\nfinish upgrade\n", "already holds"),
    ] {
        let failure = check(&format!("{ADD_POLICY}{clauses}"), true).unwrap_err();
        assert!(failure.contains(expected), "{clauses:?}: {failure}");
    }
}
