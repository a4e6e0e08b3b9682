//! Checks, for the commands of every test, that no instruction changes in a way that its followers would miss.

use portcullis_domain::event::Leaf;
use portcullis_domain::id::{EntryNo, InspectionNo};
use portcullis_domain::inspection::Inspection;
use portcullis_domain::instruction::Instruction;
use portcullis_ledger::{InstructionContext, InstructionDependency, Ledger};

/// Bounds the cost for each command.
const CHECKED_VISITS: usize = 8;

type VisitState = (InstructionDependency, Option<Instruction>);

/// The instructions before a command.
pub(crate) struct InstructionCheck {
    context: InstructionContext,
    rule_change: Option<EntryNo>,
    visits: Vec<(InspectionNo, VisitState)>,
}

impl InstructionCheck {
    pub(crate) fn before(ledger: &Ledger) -> Self {
        let visits = ledger.inspections_from(InspectionNo(0)).take(CHECKED_VISITS);
        Self {
            context: ledger.instruction_context(),
            rule_change: ledger.last_instruction_rule_change(),
            visits: visits.map(|case| (case.no, state_of(ledger, case))).collect(),
        }
    }

    /// Panics if `leaves` changed a visit that they do not name, beyond its declared dependency.
    pub(crate) fn assert_after(self, ledger: &Ledger, leaves: &[Leaf]) {
        for (no, before) in self.visits {
            let after = ledger.inspection(no).map(|case| state_of(ledger, case));
            let is_explained = after == Some(before)
                || leaves
                    .iter()
                    .any(|leaf| leaf.event.subjects().inspections.contains(&no))
                || match before.0 {
                    InstructionDependency::Rules => self.rule_change != ledger.last_instruction_rule_change(),
                    InstructionDependency::Lanes => self.context != ledger.instruction_context(),
                    InstructionDependency::Anything => {
                        after.is_some_and(|state| state.0 != InstructionDependency::Rules)
                    }
                };
            assert!(
                is_explained,
                "{no} went from {before:?} to {after:?}; extend `instruction_dependency` for {leaves:?}"
            );
        }
    }
}

fn state_of(ledger: &Ledger, case: &Inspection) -> VisitState {
    (
        ledger.instruction_dependency(case),
        ledger.instruction(case, ledger.now()),
    )
}
