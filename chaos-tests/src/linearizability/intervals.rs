//! A greedy interval checker. It linearizes each change as early as possible and verifies that all operations still
//! fit.
//!
//! The register is a counter, so the order of the changes is known, and each read falls between two of them. The
//! counter's value is called its position. A change must take effect after the previous change, its own invocation, and
//! the invocation of every read of the previous position. The checker picks the earliest such time, because it leaves
//! the most room for later operations. Runs in linear time, apart from sorting.

use std::collections::BTreeMap;

use super::{Operation, RegisterAction};

/// The operations that wrote or read one register position.
#[derive(Default)]
struct Position<'a> {
    change: Option<&'a Operation>,
    reads: Vec<&'a Operation>,
}

/// Checks that the operations have an order consistent with real time.
///
/// # Errors
/// Describes the first operation that cannot be linearized.
pub fn check_intervals(operations: &[Operation]) -> Result<(), String> {
    let mut positions: BTreeMap<u64, Position<'_>> = BTreeMap::new();
    for operation in operations {
        match operation.act {
            RegisterAction::Change(to) => {
                let duplicate = positions.entry(to).or_default().change.replace(operation);
                if duplicate.is_some() || to == 0 {
                    return Err(format!("two changes, or none, lead to position {to}"));
                }
            }
            RegisterAction::Observe(index) => positions.entry(index).or_default().reads.push(operation),
        }
    }
    // The earliest time at which the current position can have been reached.
    let mut earliest = 0;
    let mut reached_position = 0;
    let mut last_read_invoked = 0;
    for (index, position) in positions {
        if index > 0 {
            let change = position.change.filter(|_| index == reached_position + 1);
            let change = change.ok_or_else(|| {
                format!("position {index} was seen or reached, but no sequence of changes leads to it")
            })?;
            earliest = earliest.max(change.invoked).max(last_read_invoked);
            if change.returned.is_some_and(|returned| returned <= earliest) {
                return Err(format!(
                    "the change to {index} returned before an operation that must precede it was invoked"
                ));
            }
            reached_position = index;
        }
        last_read_invoked = 0;
        for read in position.reads {
            if read.returned.is_some_and(|returned| returned <= earliest) {
                return Err(format!(
                    "a read that returned at {:?} saw position {index}, which cannot have been reached before {earliest}",
                    read.returned
                ));
            }
            last_read_invoked = last_read_invoked.max(read.invoked);
        }
    }
    Ok(())
}
