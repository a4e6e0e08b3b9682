//! Scan orders: an office's list of containers to scan.
//!
//! An order waits under its container number until that container's selection takes it over as [`Ground::Order`].

use imbl::{OrdMap, OrdSet};
use portcullis_domain::codec::canonical;
use portcullis_domain::equipment::EquipmentId;
use portcullis_domain::event::Event;
use portcullis_domain::id::{EntryNo, InspectionNo, Timestamp};
use portcullis_domain::inspection::{Inspection, Stage};
use portcullis_domain::outcome::{Answer, Refusal, RefusalReason};
use portcullis_domain::selection::Selection;

use super::refuse;
use crate::ledger::{Decision, Ledger};

const WAITING_ORDERS_MAX: usize = 100_000;
/// An order that no selection has taken over expires after 90 days.
const WAITING_ORDER_TTL_MS: u64 = 90 * 24 * 3600 * 1000;

#[derive(Debug, Clone, PartialEq, Default)]
pub(in crate::ledger) struct ScanOrders {
    waiting: OrdMap<EquipmentId, (EntryNo, Timestamp)>,
    /// The open visits of the latest order. Empty between commands.
    to_select: OrdSet<InspectionNo>,
}

canonical!(struct ScanOrders { waiting } besides { to_select });

/// What a scan order means for a container.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum OrderEffect {
    /// The container needs a scan.
    Scan,
    /// Its release on documents, or under a scan waiver, ends.
    RevokesRelease,
    /// The order applies once its goods are declared.
    AwaitsDocuments,
    /// None: this visit is scanned, seized, waived after an order, or has left without a release.
    Settled,
    /// A scan waiver has released it, and the order does not end that release.
    Waived,
    /// It has left within the last day. A confirmed order applies to its next visit.
    Left,
    /// The number is invalid and unknown, so the order must be confirmed.
    Mistyped,
}

impl Ledger {
    /// Returns the effect of a new or existing scan order on a container.
    pub fn order_effect(&self, equipment: &EquipmentId) -> OrderEffect {
        match self.open_inspection(equipment).filter(|case| !case.is_exercise()) {
            Some(case) if self.is_past_scan_order(case) && !self.order_overrides_waiver(case) => {
                case.waived_scan().map_or(OrderEffect::Settled, |_| OrderEffect::Waived)
            }
            Some(case) if case.stage == Stage::Released => OrderEffect::RevokesRelease,
            Some(case) if self.awaits_manifest(case) => OrderEffect::AwaitsDocuments,
            Some(_) => OrderEffect::Scan,
            None if self.waiting_order(equipment).is_some() => OrderEffect::AwaitsDocuments,
            None if self.recent_departure(equipment).is_some() => OrderEffect::Left,
            None if !equipment.findings().is_empty() => OrderEffect::Mistyped,
            None => OrderEffect::AwaitsDocuments,
        }
    }

    fn is_past_scan_order(&self, case: &Inspection) -> bool {
        let selection = case.targeting.selection.as_deref();
        let is_scanned = case.conclusion.is_some() && selection.is_none_or(|selection| selection.controls.scan);
        let is_waived = match selection {
            Some(selection) => selection.has_order() && !case.is_waiting() && case.stage.lane().is_none(),
            None => case.stage == Stage::Released,
        };
        is_scanned || is_waived || case.stage == Stage::Seized || self.is_outside_port(case.no)
    }

    pub(in crate::ledger) fn waiting_order(&self, equipment: &EquipmentId) -> Option<EntryNo> {
        let (entry, at) = self.scan_orders.waiting.get(equipment)?;
        (self.now.millis_since(*at) <= WAITING_ORDER_TTL_MS).then_some(*entry)
    }

    /// Returns the order that the visit's next selection must take over.
    pub(super) fn due_order(&self, case: &Inspection) -> Option<EntryNo> {
        self.waiting_order(&case.equipment)
            .filter(|_| !case.is_exercise() && !has_order(case) && !self.is_past_scan_order(case))
    }

    fn unexpired_orders(&self) -> impl Iterator<Item = (&EquipmentId, &(EntryNo, Timestamp))> {
        let orders = self.scan_orders.waiting.iter();
        orders.filter(|(_, (_, at))| self.now.millis_since(*at) <= WAITING_ORDER_TTL_MS)
    }

    pub(super) fn order_scans(&self, mut containers: Vec<EquipmentId>, confirmed: bool) -> Result<Decision, Refusal> {
        containers.retain(|equipment| match self.order_effect(equipment) {
            OrderEffect::Settled | OrderEffect::Waived => false,
            OrderEffect::Left | OrderEffect::Mistyped => confirmed,
            OrderEffect::Scan | OrderEffect::RevokesRelease | OrderEffect::AwaitsDocuments => self
                .open_inspection(equipment)
                .is_none_or(|case| !has_order(case) || self.order_overrides_waiver(case)),
        });
        let is_new = |equipment: &&EquipmentId| self.waiting_order(equipment).is_none();
        if containers.is_empty() {
            Decision::no_change(Answer::Done)
        } else if self.unexpired_orders().count() + containers.iter().filter(is_new).count() > WAITING_ORDERS_MAX {
            let detail = detail!("scan-orders-limit", max = WAITING_ORDERS_MAX);
            refuse(RefusalReason::TooMany, "content", detail)
        } else {
            Decision::event(Event::ScansOrdered { containers })
        }
    }

    pub(super) fn store_orders(&mut self, entry: EntryNo, containers: &[EquipmentId]) {
        let unexpired = self
            .unexpired_orders()
            .map(|(equipment, order)| (equipment.clone(), *order));
        self.scan_orders.waiting = unexpired.collect();
        for equipment in containers {
            // No selection would take such an order over, so it would wait for the container's next visit.
            let only_ends_waiver = self.open_inspection(equipment).is_some_and(|case| {
                self.order_overrides_waiver(case) && (has_order(case) || self.is_past_scan_order(case))
            });
            self.exclude_from_waivers(entry, equipment);
            if !only_ends_waiver {
                self.scan_orders.waiting.insert(equipment.clone(), (entry, self.now));
                let open = self.open_inspection(equipment).map(|case| case.no);
                self.scan_orders.to_select.extend(open);
            }
        }
    }

    pub(in crate::ledger) fn end_waiting_order(&mut self, equipment: &EquipmentId) {
        self.scan_orders.waiting.remove(equipment);
    }

    /// Selects an ordered container again within the order's command, so that its release cannot outlast the order.
    pub(in crate::ledger) fn next_ordered_selection(&mut self) -> Option<Event> {
        while let Some(no) = self.scan_orders.to_select.get_min().copied() {
            if let Some(case) = self.cases.get(no)
                && let Some(selection) = &case.targeting.selection
                && self.due_order(case).is_some()
                && !self.awaits_selection(case)
                && let Ok(due @ Some(_)) = self.selection_for(case, &selection.inputs())
            {
                return due;
            }
            self.scan_orders.to_select.remove(&no);
        }
        None
    }
}

fn has_order(case: &Inspection) -> bool {
    case.targeting.selection.as_deref().is_some_and(Selection::has_order)
}
