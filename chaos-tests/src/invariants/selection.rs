//! Invariant P15: no single person can cancel a container's selection for a customs control, repeat the random draw
//! that may select it, or lift its hold. The audit in `portcullis_domain` checks this from the log entries.

use portcullis_ledger::audit::AuditInvariant;

use super::{DecodedLog, Violations};

pub(super) fn check(log: &DecodedLog) -> Violations {
    Violations::from_audit("P15", log, AuditInvariant::SelectionStands)
}

#[cfg(test)]
mod tests {
    use portcullis_domain::event::Event;
    use portcullis_domain::id::Digest;

    use super::super::fixture;
    use super::*;

    #[test]
    fn detects_release_and_departure_while_on_hold() {
        let mut run = fixture::clean_run();
        assert_eq!(fixture::messages(check(&DecodedLog::from_evidence(&run))), [""; 0]);
        let hold = Event::HoldPlaced {
            inspection: None,
            equipment: run.history.orders[0].equipment.clone(),
            note: Digest([1; 32]),
        };
        fixture::insert_event(&mut run, fixture::first_announcement_entry(), hold);
        let violations = fixture::messages(check(&DecodedLog::from_evidence(&run)));
        assert_eq!(violations.len(), 2, "{violations:?}");
        assert!(
            violations
                .iter()
                .all(|message| message.ends_with("while it is on hold")),
            "{violations:?}"
        );
    }
}
