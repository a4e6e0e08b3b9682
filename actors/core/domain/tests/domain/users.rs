//! Golden tests for the encoding of local-account commands and events.

use portcullis_domain::access::{Name, Role};
use portcullis_domain::command::{ExternalBody, NewSession, UserCommand};
use portcullis_domain::event::{Actor, Event, Leaf};
use portcullis_domain::id::{CommandNo, Digest, Timestamp};
use portcullis_domain::user::UserChange;

use crate::golden::assert_matches_golden;

#[test]
fn command_and_leaf_encodings_are_stable() {
    let name: Name = "person/ana".parse().unwrap();
    let (invitation, record, reason) = (Digest([1; 32]), Digest([2; 32]), || "staff list".to_owned());
    let changes = [
        UserChange::Invited {
            invitation,
            lasts_ms: 3,
            reset: true,
            reason: reason(),
        },
        UserChange::Enrolled {
            invitation,
            record,
            // The time step of the TOTP code.
            step: 4,
        },
        UserChange::CodeAttempted { step: 5 },
        UserChange::Authenticated {
            record,
            step: Some(6),
            recovery_code: Some(7),
            replacement: Some((Digest([8; 32]), Some(9))),
        },
        UserChange::Confirmed {
            revision: 10,
            by_root: true,
            reason: reason(),
        },
        UserChange::Removed { reason: reason() },
    ];
    let session = Some(NewSession {
        id: Digest([11; 32]),
        lasts_ms: 12,
        idle_ms: 13,
    });
    let command = UserCommand {
        name: name.clone(),
        change: changes[0].clone(),
        roles: vec![Role::Officer],
        terminal: None,
        session,
    };
    assert_matches_golden(
        "user-commands.hex",
        &[("user".to_owned(), ExternalBody::User(Box::new(command)))],
    );
    let leaves = changes.into_iter().enumerate().map(|(index, change)| {
        let event = Event::UserChanged {
            name: name.clone(),
            change,
        };
        let leaf = Leaf {
            number: CommandNo(1),
            at: Timestamp(2),
            actor: Actor::Cluster,
            event,
            salt: None,
        };
        (format!("user_changed_{index}"), leaf)
    });
    assert_matches_golden("user-leaves.hex", &Vec::from_iter(leaves));
}
