//! A search-based checker: Wing and Gong's algorithm with Lowe's memoization, as implemented by `todc-utils`.

use todc_utils::linearizability::WGLChecker;
use todc_utils::linearizability::history::{Action, History};
use todc_utils::specifications::Specification;

use super::{Operation, RegisterAction};

/// The sequential specification of a counter.
struct Register;

impl Specification for Register {
    type State = u64;
    type Operation = RegisterAction;

    fn init() -> u64 {
        0
    }

    fn apply(action: &RegisterAction, state: &u64) -> (bool, u64) {
        match action {
            RegisterAction::Change(to) if *to == state + 1 => (true, *to),
            RegisterAction::Change(_) => (false, *state),
            RegisterAction::Observe(position) => (position == state, *state),
        }
    }
}

/// Searches for an order of the operations that is consistent with real time.
pub fn is_linearizable(operations: &[Operation]) -> bool {
    if operations.is_empty() {
        return true;
    }
    // A pending operation may take effect at any time, so treat it as returning last.
    let end = u64::MAX;
    let mut actions: Vec<(u64, bool, usize)> = Vec::with_capacity(operations.len() * 2);
    for (index, operation) in operations.iter().enumerate() {
        actions.push((operation.invoked, false, index));
        actions.push((operation.returned.unwrap_or(end), true, index));
    }
    // Unknown invocation times sort first, and unknown return times sort last.
    actions.sort_unstable();
    let actions = actions.into_iter().map(|(_, is_response, index)| {
        let act = operations[index].act;
        (
            index,
            if is_response {
                Action::Response(act)
            } else {
                Action::Call(act)
            },
        )
    });
    WGLChecker::<Register>::is_linearizable(History::from_actions(actions.collect()))
}
