//! P15: no single person can deselect a container, repeat its random draw or lift its hold. The domain's audit checks
//! this from the leaves.

use portcullis_domain::audit::Promise;

use super::{Record, Violations};

pub(super) fn check(record: &Record) -> Violations {
    Violations::by_audit("P15", record, Promise::SelectionStands)
}

#[cfg(test)]
mod tests {
    use portcullis_domain::event::Event;
    use portcullis_domain::id::Digest;

    use super::super::sample;
    use super::*;

    #[test]
    fn the_release_and_the_departure_of_a_container_on_hold_are_found() {
        let mut run = sample::run();
        assert_eq!(sample::messages(check(&Record::of(&run))), [""; 0]);
        let hold = Event::HoldPlaced {
            inspection: None,
            equipment: run.history.orders[0].equipment.clone(),
            note: Digest([1; 32]),
        };
        sample::insert(&mut run, sample::first_announcement(), hold);
        let found = sample::messages(check(&Record::of(&run)));
        assert_eq!(found.len(), 2, "{found:?}");
        assert!(
            found.iter().all(|what| what.ends_with("while it is on hold")),
            "{found:?}"
        );
    }
}
