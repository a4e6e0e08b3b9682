//! The instructions of all open visits, and the differences between two ledger states.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use portcullis_domain::equipment::EquipmentId;
use portcullis_domain::id::{EntryNo, InspectionNo, TerminalId, Timestamp};
use portcullis_ledger::{InstructionContext, InstructionDependency, Ledger};
use portcullis_proto::v1 as pb;
use portcullis_wire::terminal::{concerns_terminals, encode_absent_container, encode_container_instruction};

/// A subscriber's terminals, or `None` for all.
pub(super) struct Scope(pub(super) Option<BTreeSet<TerminalId>>);

/// One open visit.
#[derive(PartialEq)]
pub(super) struct Row {
    pub(super) equipment: EquipmentId,
    pub(super) terminal: TerminalId,
    pub(super) dependency: InstructionDependency,
    /// `None` while the visit is known only from a scan.
    instruction: Option<pb::ContainerInstruction>,
}

/// A visit whose instruction has changed. A missing row means that the visit is not open.
pub(super) struct Change {
    no: InspectionNo,
    before: Option<Arc<Row>>,
    after: Option<Arc<Row>>,
}

/// The instructions at one log size.
#[derive(Clone, Default)]
pub(super) struct Table {
    pub(super) rows: BTreeMap<InspectionNo, Arc<Row>>,
    /// The rows with [`InstructionDependency::Anything`].
    pub(super) volatile: BTreeSet<InspectionNo>,
    pub(super) log_size: u64,
    pub(super) last_rule_change: Option<EntryNo>,
    context: InstructionContext,
}

impl Scope {
    pub(super) fn covers(&self, terminal: &TerminalId) -> bool {
        self.0.as_ref().is_none_or(|own| own.contains(terminal))
    }
}

impl Row {
    pub(super) fn shown_in(&self, scope: &Scope) -> Option<&pb::ContainerInstruction> {
        self.instruction.as_ref().filter(|_| scope.covers(&self.terminal))
    }
}

impl Change {
    /// Returns the new instruction, or a removal if `scope` included only the old one.
    pub(super) fn shown_in(&self, scope: &Scope) -> Option<pb::ContainerInstruction> {
        if let Some(instruction) = self.after.as_ref().and_then(|row| row.shown_in(scope)) {
            return Some(instruction.clone());
        }
        let before = self.before.as_ref().filter(|row| row.shown_in(scope).is_some())?;
        Some(encode_absent_container(
            &before.equipment,
            self.after.is_none().then_some(self.no),
        ))
    }
}

impl Table {
    /// Returns the visits to recompute for `ledger`: `touched` if it is known and no port-wide input has changed, and
    /// otherwise all.
    pub(super) fn outdated(&self, ledger: &Ledger, touched: Option<BTreeSet<InspectionNo>>) -> BTreeSet<InspectionNo> {
        touched
            .filter(|_| self.context == ledger.instruction_context())
            .unwrap_or_else(|| {
                let open = ledger.inspections_from(InspectionNo(0)).map(|case| case.no);
                open.chain(self.rows.keys().copied()).collect()
            })
    }

    /// Recomputes `visits`. The changes are ordered by visit, so the end of a container's visit precedes its next one.
    pub(super) fn update(&mut self, ledger: &Ledger, now: Timestamp, visits: BTreeSet<InspectionNo>) -> Vec<Change> {
        self.log_size = ledger.log().size();
        self.last_rule_change = ledger.last_instruction_rule_change();
        self.context = ledger.instruction_context();
        Vec::from_iter(visits.into_iter().filter_map(|no| self.update_row(ledger, now, no)))
    }

    fn update_row(&mut self, ledger: &Ledger, now: Timestamp, no: InspectionNo) -> Option<Change> {
        let case = ledger.inspection(no).filter(|case| concerns_terminals(case));
        let row = case.map(|case| Row {
            equipment: case.equipment.clone(),
            terminal: case.terminal.clone(),
            dependency: ledger.instruction_dependency(case),
            instruction: encode_container_instruction(ledger, case, now),
        });
        if row.as_ref() == self.rows.get(&no).map(Arc::as_ref) {
            return None;
        }
        match &row {
            Some(row) if row.dependency == InstructionDependency::Anything => self.volatile.insert(no),
            _ => self.volatile.remove(&no),
        };
        let after = row.map(Arc::new);
        let before = match &after {
            Some(row) => self.rows.insert(no, Arc::clone(row)),
            None => self.rows.remove(&no),
        };
        let [old, new] = [&before, &after].map(|row| row.as_ref().and_then(|row| row.instruction.as_ref()));
        (old != new).then_some(Change { no, before, after })
    }
}

#[cfg(test)]
mod tests {
    use portcullis_domain::command::{AbortCause, ActorBody, ClusterCommand, PlanningStep};
    use portcullis_domain::evidence::{Modality, Weights};
    use portcullis_domain::id::LaneId;
    use portcullis_domain::placement::ActorKey;
    use portcullis_domain::schedule::CallUpWindow;
    use portcullis_domain::version::Version;
    use portcullis_driver::{LedgerDriver, build};

    use super::*;

    /// Returns what a watcher receives for the last log entry: the start of the window, and the missed call-ups.
    fn sent(table: &mut Table, port: &LedgerDriver) -> Vec<(Option<u64>, u32)> {
        let touched = port.leaves.last().unwrap().event.subjects().inspections;
        let changes = table.update(&port.ledger, port.now, touched.into_iter().collect());
        let instructions = changes.iter().filter_map(|change| change.shown_in(&Scope(None)));
        Vec::from_iter(
            instructions.map(|sent| (sent.call_up_window.map(|window| window.from_ms), sent.missed_call_ups)),
        )
    }

    #[test]
    fn a_watcher_learns_of_a_window_its_move_and_a_missed_call_up() {
        let (mut port, mut table, lane) = (LedgerDriver::at_version(Version::NEWEST), Table::default(), LaneId(1));
        let sensors = [Modality::Radiation, Modality::Weighbridge, Modality::Ocr];
        port.install_lanes([build::lane(lane, "T1", &sensors)]).unwrap();
        let announcement = build::announcement("MSKU1234565".parse().unwrap(), "T1", build::coffee());
        let inspection = port.announce(announcement).unwrap();
        port.record_manifest_weights(inspection, Weights::ZERO).unwrap();
        assert_eq!(sent(&mut table, &port), [(None, 0)]);

        for minutes in [30, 90] {
            let from = port.now.plus_millis(minutes * 60_000);
            let until = from.plus_millis(30 * 60_000);
            let window = Some(CallUpWindow { from, until });
            let step = PlanningStep::SetCallUpWindow { inspection, window };
            port.send_as_leader(ClusterCommand::Planning(step)).unwrap();
            assert_eq!(sent(&mut table, &port), [(Some(from.0), 0)]);
        }

        let (lane, cause) = (ActorKey::Lane(lane), AbortCause::TimedOut);
        port.send_as_actor(lane.clone(), ActorBody::Claim { inspection })
            .unwrap();
        assert_eq!(sent(&mut table, &port), [(None, 0)]);
        port.send_as_actor(lane, ActorBody::Abort { inspection, cause })
            .unwrap();
        assert_eq!(sent(&mut table, &port), [(None, 1)]);
    }
}
