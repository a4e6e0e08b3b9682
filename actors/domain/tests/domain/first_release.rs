//! At cluster version 1, the ledger must match the first release byte for byte. Upgrades depend on this: old and new
//! binaries apply the same commands during a rolling upgrade, and a restarting node replays old commands.
//!
//! `tests/golden/first_release.commands` holds length-prefixed commands from the first release's Raft log, and
//! `first_release.results` holds the results that release produced. Never regenerate either file.

use portcullis_domain::codec::{Canonical, Reader, from_bytes, to_bytes};
use portcullis_domain::command::{Command, CommandBody, ExternalBody};
use portcullis_domain::id::Digest;
use portcullis_domain::ledger::Ledger;
use portcullis_domain::version::{Rule, Version};

const COMMANDS: &[u8] = include_bytes!("../golden/first_release.commands");
const RESULTS: &str = include_str!("../golden/first_release.results");

fn commands() -> Vec<Command> {
    let mut reader = Reader::new(COMMANDS);
    let mut commands = Vec::new();
    while reader.remaining() > 0 {
        let length = u32::take(&mut reader).expect("a length") as usize;
        let bytes = reader.take(length, "command").expect("a command");
        commands.push(from_bytes(bytes).expect("first-release commands should decode"));
    }
    commands
}

#[test]
fn every_command_of_the_first_release_has_the_outcome_and_the_leaves_that_it_had_there() {
    let mut ledger = Ledger::new();
    let mut results = RESULTS.lines();
    let mut policies_of_the_shelf = 0;
    for (number, command) in (1..).zip(commands()) {
        let shelf = matches!(
            &command.body,
            CommandBody::External(asked) if matches!(asked.body, ExternalBody::AddPolicy(_) | ExternalBody::ActivatePolicy { .. })
        );
        let application = ledger.apply(command.clone());
        policies_of_the_shelf += u32::from(shelf && application.entry.is_some());
        let mut bytes = to_bytes(&application.outcome);
        for entry in application.clone().into_entries() {
            bytes.extend(entry.bytes);
        }
        let digest = Digest::of(&bytes).to_string();
        assert_eq!(
            Some(&digest[..8]),
            results.next(),
            "command {number} diverges from the first release: {command:?} led to {:?}",
            application.outcome
        );
    }
    assert!(policies_of_the_shelf > 0, "legacy policy commands must still apply");
    assert_eq!(ledger.version(), Version::V1.number());
    assert!(!ledger.holds(Rule::VersionOnRecord));
    let end = [
        format!("{} leaves", ledger.log().size()),
        format!("root {}", ledger.log().root()),
        format!("snapshot {}", Digest::of(&to_bytes(&ledger))),
    ];
    assert!(results.eq(end.iter().map(String::as_str)), "{end:#?}");
}

#[test]
fn the_log_of_the_first_release_re_derives_under_its_own_rules() {
    let mut ledger = Ledger::new();
    let entries = commands()
        .into_iter()
        .flat_map(|command| ledger.apply(command).into_entries());
    let leaves: Vec<_> = entries.map(|entry| entry.leaf()).collect();
    assert_eq!(crate::replay::rederive(&leaves), Ok(()));
}
