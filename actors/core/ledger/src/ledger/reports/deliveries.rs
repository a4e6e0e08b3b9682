//! Tracks the delivery of holds and revoked releases to terminals that have an EDI gateway.

use imbl::{OrdMap, Vector};
use portcullis_domain::alarm::AlarmKey;
use portcullis_domain::codec::canonical;
use portcullis_domain::detail::Detail;
use portcullis_domain::equipment::EquipmentId;
use portcullis_domain::event::Event;
use portcullis_domain::id::{EntryNo, TerminalId, Timestamp};
use portcullis_domain::outcome::{Answer, Refusal, RefusalReason};
use portcullis_domain::transitions::LogPosition;

use crate::ledger::validation::refuse;
use crate::ledger::{Decision, Ledger};

/// A hold must reach its terminal within 5 minutes.
const DELIVERY_TIMEOUT_MS: u64 = 5 * 60 * 1000;
/// Maximum number of pending holds per terminal. At the limit, a new hold replaces the most recent entry.
const PENDING_MAX: usize = 1000;
const TERMINALS_MAX: usize = 1000;

/// The undelivered holds, oldest first, of each terminal whose gateway has ever confirmed a delivery.
pub(super) type Deliveries = OrdMap<TerminalId, Vector<PendingDelivery>>;

#[derive(Debug, Clone, PartialEq)]
pub(super) struct PendingDelivery {
    entry: EntryNo,
    at: Timestamp,
    equipment: EquipmentId,
}

canonical!(struct PendingDelivery { entry, at, equipment });

impl Ledger {
    pub(in crate::ledger) fn terminals_with_gateway(&self) -> impl Iterator<Item = &TerminalId> {
        self.reconciliation.deliveries.keys()
    }

    /// Returns whether confirming delivery up to `log_size` would change the state, so that nodes can skip redundant
    /// proposals.
    pub fn awaits_delivery(&self, terminal: &TerminalId, log_size: u64) -> bool {
        let pending = self.reconciliation.deliveries.get(terminal);
        pending.is_none_or(|queue| queue.front().is_some_and(|first| first.entry.0 < log_size))
    }

    /// Confirms that the terminal has received the holds and revoked releases in the first `log_size` log entries.
    /// `None` retires the terminal's gateway, so that its deliveries are no longer tracked.
    pub(in crate::ledger) fn confirm_delivery(
        &self,
        terminal: TerminalId,
        log_size: Option<u64>,
    ) -> Result<Decision, Refusal> {
        let deliveries = &self.reconciliation.deliveries;
        match (log_size, deliveries.contains_key(&terminal)) {
            (None, false) => refuse(
                RefusalReason::InvalidArgument,
                "terminal",
                detail!("delivery-gateway-unknown", terminal),
            ),
            (Some(_), false) if deliveries.len() >= TERMINALS_MAX => refuse(
                RefusalReason::TooMany,
                "terminal",
                detail!("delivery-gateways-limit", max = TERMINALS_MAX),
            ),
            (Some(size), _) if !self.awaits_delivery(&terminal, size) => Decision::no_change(Answer::Done),
            _ => Decision::event(Event::DeliveryConfirmed { terminal, log_size }),
        }
    }

    pub(super) fn evolve_delivery(&mut self, terminal: TerminalId, log_size: Option<u64>) {
        let deliveries = &mut self.reconciliation.deliveries;
        match log_size {
            Some(size) => {
                let pending = deliveries.entry(terminal).or_default();
                while pending.front().is_some_and(|first| first.entry.0 < size) {
                    pending.pop_front();
                }
            }
            None => drop(deliveries.remove(&terminal)),
        }
    }

    pub(in crate::ledger) fn expect_delivery(
        &mut self,
        position: LogPosition,
        terminal: &TerminalId,
        equipment: EquipmentId,
    ) {
        if let Some(pending) = self.reconciliation.deliveries.get_mut(terminal) {
            if pending.len() >= PENDING_MAX {
                pending.pop_back();
            }
            pending.push_back(PendingDelivery {
                entry: position.entry,
                at: position.at,
                equipment,
            });
        }
    }

    /// Returns the alarms for holds whose delivery is overdue at `now`.
    pub(crate) fn delivery_alarms(&self, now: Timestamp) -> impl Iterator<Item = (AlarmKey, Detail)> {
        self.reconciliation
            .deliveries
            .iter()
            .filter_map(move |(terminal, pending)| {
                pending
                    .front()
                    .filter(|first| now.millis_since(first.at) > DELIVERY_TIMEOUT_MS)?;
                let oldest = pending.iter().take(5).map(|delivery| delivery.equipment.as_str());
                let oldest_containers = Vec::from_iter(oldest).join(", ");
                let detail = detail!(
                    "delivery-overdue",
                    terminal,
                    count = pending.len(),
                    containers = oldest_containers
                );
                Some((AlarmKey::Undelivered(terminal.clone()), detail))
            })
    }
}
