//! Tests for a second officer's rejection of a four-eyes request.

use portcullis_domain::approval::RequestKey;
use portcullis_domain::command::TargetingCommand;
use portcullis_domain::targeting::{Action, ListVersion};
use portcullis_domain::visit::Cause;
use portcullis_driver::from_v5;

use super::recovery::{confirm, restored};
use super::*;

fn request(port: &mut Port, by: &str, key: &RequestKey) -> Done {
    match key.clone() {
        RequestKey::Action(action) => port.approve(by, &action),
        RequestKey::LiftStop(key) => lift(port, by, &key),
        RequestKey::Withdrawal(cause) => visit(
            port,
            by,
            VisitCommand::WithdrawCause {
                cause,
                reason: "mistake".to_owned(),
            },
        ),
        RequestKey::Recovery => confirm(port, by, &[]),
    }
}

#[apply(from_v5!)]
fn a_rejected_request_of_any_kind_takes_two_officers_again(version: Version) {
    let mut port = restored(version);
    let list = ListVersion {
        name: "un".parse().unwrap(),
        version: NOTE,
        record: NOTE,
        entries: 1,
        max_age_days: 7,
    };
    port.targeting("ana", TargetingCommand::ImportList(list.clone()))
        .unwrap();
    port.refer(BOX, Channel::Examination).unwrap();
    port.hold(BOX).unwrap();
    place(&mut port, "eva", &stop(Agency::Police, "B-9")).unwrap();
    let (mut leaves, mut commands) = (Vec::new(), Vec::new());
    for key in [
        RequestKey::Action(Action::Waive {
            inspection: port.case(BOX).no,
        }),
        RequestKey::Action(Action::LiftHold { equipment: id(BOX) }),
        RequestKey::LiftStop(stop(Agency::Police, "B-9")),
        RequestKey::Withdrawal(Cause::List(list.name)),
        RequestKey::Recovery,
    ] {
        let reject = TargetingCommand::Reject {
            request: key.clone(),
            reason: "no grounds".to_owned(),
        };
        assert_eq!(request(&mut port, "ana", &key), Ok(Answer::AwaitsOfficer));
        port.targeting("ben", reject.clone()).unwrap();
        leaves.push((key.kind().to_owned(), port.leaves.last().unwrap().clone()));
        commands.push((key.kind().to_owned(), port.commands.last().unwrap().clone()));
        assert_eq!(request(&mut port, "cem", &key), Ok(Answer::AwaitsOfficer), "{key}");
        request(&mut port, "ana", &key).unwrap();
        assert_eq!(port.targeting("ben", reject), Err(RefusalReason::WrongStage), "{key}");
    }
    port.check();
    port.compare_golden(Version::V5, "rejection-leaves.hex", &leaves);
    port.compare_golden(Version::V5, "rejection-commands.hex", &commands);
}
