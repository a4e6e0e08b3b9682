//! Invariant P15: no single person can deselect a container, repeat its random draw or lift its hold. The domain's
//! audit checks this from the leaves.

use portcullis_domain::audit::AuditInvariant;

use super::{DecodedLog, Violations};

pub(super) fn check(record: &DecodedLog) -> Violations {
    Violations::from_audit("P15", record, AuditInvariant::SelectionStands)
}

#[cfg(test)]
mod tests {
    use portcullis_domain::event::Event;
    use portcullis_domain::id::Digest;

    use super::super::sample;
    use super::*;

    #[test]
    fn detects_release_and_departure_while_on_hold() {
        let mut run = sample::run();
        assert_eq!(sample::messages(check(&DecodedLog::of(&run))), [""; 0]);
        let hold = Event::HoldPlaced {
            inspection: None,
            equipment: run.history.orders[0].equipment.clone(),
            note: Digest([1; 32]),
        };
        sample::insert_event(&mut run, sample::first_announcement(), hold);
        let violations = sample::messages(check(&DecodedLog::of(&run)));
        assert_eq!(violations.len(), 2, "{violations:?}");
        assert!(
            violations
                .iter()
                .all(|message| message.ends_with("while it is on hold")),
            "{violations:?}"
        );
    }
}
