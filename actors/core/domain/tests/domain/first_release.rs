//! At cluster version 1, the ledger must match the first release byte for byte. Upgrades depend on this: old and new
//! binaries apply the same commands during a rolling upgrade, and a restarting node replays old commands.
//!
//! `tests/golden/first_release.commands` holds length-prefixed commands from the first release's Raft log, and
//! `first_release.results` holds the results that release produced. Never regenerate either file.

use portcullis_domain::codec::{Canonical, Reader, from_bytes, to_bytes};
use portcullis_domain::command::{Command, CommandBody, ExternalBody};
use portcullis_domain::id::Digest;
use portcullis_domain::version::{Rule, Version};
use portcullis_ledger::Ledger;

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
fn first_release_commands_produce_identical_outcomes_and_leaves() {
    let mut ledger = Ledger::new();
    let mut results = RESULTS.lines();
    let mut legacy_policy_commands = 0;
    for (number, command) in (1..).zip(commands()) {
        let is_legacy_policy_command = matches!(
            &command.body,
            CommandBody::External(request) if matches!(request.body, ExternalBody::AddPolicy(_) | ExternalBody::ActivatePolicy { .. })
        );
        let application = ledger.apply(command.clone());
        legacy_policy_commands += u32::from(is_legacy_policy_command && application.entry.is_some());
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
    assert!(legacy_policy_commands > 0, "legacy policy commands must still apply");
    assert_eq!(ledger.version(), Version::V1.number());
    assert!(!ledger.is_rule_active(Rule::VersionOnRecord));
    let final_state = [
        format!("{} leaves", ledger.log().size()),
        format!("root {}", ledger.log().root()),
        format!("snapshot {}", Digest::of(&to_bytes(&ledger))),
    ];
    assert!(results.eq(final_state.iter().map(String::as_str)), "{final_state:#?}");
}

#[test]
fn first_release_log_passes_replay_verification() {
    let mut ledger = Ledger::new();
    let entries = commands()
        .into_iter()
        .flat_map(|command| ledger.apply(command).into_entries());
    let leaves: Vec<_> = entries.map(|entry| entry.leaf()).collect();
    assert_eq!(crate::replay::verify_by_replay(&leaves), Ok(()));
}
