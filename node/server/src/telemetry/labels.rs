//! The `terminal`, `lane` and `device` labels of metrics. Their values are capped, because a terminal's name comes from
//! whoever announces a container.

use std::collections::{BTreeMap, BTreeSet};

use portcullis_domain::alarm::AlarmKey;
use portcullis_domain::id::{DeviceId, InspectionNo, LaneId, TerminalId};
use portcullis_ledger::Ledger;

const TERMINALS_MAX: usize = 50;
const LANES_MAX: usize = 200;
const DEVICES_MAX: usize = 2_000;
/// The label value of everything beyond a cap.
const OTHER: &str = "_other";

/// Label names and values.
pub(crate) type Labels = Vec<(&'static str, String)>;

/// The terminals, lanes and devices of one ledger that have series of their own.
pub(crate) struct SiteLabels<'a> {
    ledger: &'a Ledger,
    terminals: BTreeSet<&'a TerminalId>,
    lanes: BTreeSet<LaneId>,
    devices: BTreeSet<&'a DeviceId>,
}

impl<'a> SiteLabels<'a> {
    /// Picks the lanes with the lowest numbers, their devices, and first the terminals that have equipment.
    pub(crate) fn new(ledger: &'a Ledger) -> Self {
        let in_alarms = ledger.alarms().iter().filter_map(|(key, _)| match key {
            AlarmKey::Refused(terminal) | AlarmKey::Undelivered(terminal) => Some(terminal),
            _ => None,
        });
        let candidates = (ledger.lanes().map(|(_, lane)| &lane.spec.terminal))
            .chain(ledger.scanners().map(|scanner| &scanner.spec.terminal))
            .chain(in_alarms)
            .chain(ledger.inspections_from(InspectionNo(0)).map(|case| &case.terminal));
        let mut terminals = BTreeSet::new();
        for terminal in candidates {
            if terminals.insert(terminal) && terminals.len() == TERMINALS_MAX {
                break;
            }
        }
        let lanes = BTreeSet::from_iter(ledger.lanes().map(|(id, _)| id).take(LANES_MAX));
        let scanners = (ledger.scanners())
            .filter(|scanner| scanner.lane().is_none_or(|lane| lanes.contains(&lane)))
            .map(|scanner| &scanner.spec.id);
        let attachable = ledger.lanes().take(LANES_MAX).flat_map(|(_, lane)| &lane.spec.devices);
        let devices = scanners.chain(attachable.map(|device| &device.id));
        let devices = devices.take(DEVICES_MAX).collect();
        Self {
            ledger,
            terminals,
            lanes,
            devices,
        }
    }

    pub(super) fn terminal(&self, terminal: &TerminalId) -> Labels {
        vec![("terminal", capped(self.terminals.contains(terminal), terminal))]
    }

    /// Returns a lane's terminal and number. A removed lane has only its number.
    pub(super) fn lane(&self, id: LaneId) -> Labels {
        let Some(lane) = self.ledger.lane(id) else {
            return vec![("lane", id.0.to_string())];
        };
        let mut labels = self.terminal(&lane.spec.terminal);
        labels.push(("lane", capped(self.has_own_series(id), &id.0)));
        labels
    }

    pub(super) fn has_own_series(&self, lane: LaneId) -> bool {
        self.lanes.contains(&lane)
    }

    pub(super) fn device(&self, lane: LaneId, device: &DeviceId) -> Labels {
        let mut labels = self.lane(lane);
        labels.push(("device", capped(self.devices.contains(device), device)));
        labels
    }

    /// Returns an installed scanner's terminal, lane and name, as far as it has them.
    pub(super) fn scanner(&self, id: &DeviceId) -> Labels {
        let Some(scanner) = self.ledger.scanner(id) else {
            return vec![("device", id.to_string())];
        };
        let mut labels = match scanner.lane() {
            Some(lane) => self.lane(lane),
            None => self.terminal(&scanner.spec.terminal),
        };
        labels.push(("device", capped(self.devices.contains(id), id)));
        labels
    }

    /// Returns the labels of a check that `source` should have made on `lane`. The device may have been removed since.
    pub(super) fn check(&self, name: &str, lane: Option<LaneId>, source: Option<&DeviceId>) -> Labels {
        let is_named = lane.is_none_or(|lane| self.has_own_series(lane) || self.ledger.lane(lane).is_none());
        let mut labels = vec![("check", name.to_owned())];
        labels.extend(lane.map_or_else(|| vec![("lane", String::new())], |lane| self.lane(lane)));
        labels.push(("source", source.map(|id| capped(is_named, id)).unwrap_or_default()));
        labels
    }
}

fn capped(is_named: bool, value: &impl ToString) -> String {
    if is_named { value.to_string() } else { OTHER.to_owned() }
}

/// Adds up the values that have the same labels, as those beyond a cap do.
pub(super) fn summed(points: impl IntoIterator<Item = (Labels, u64)>) -> BTreeMap<Labels, f64> {
    let mut sums = BTreeMap::new();
    for (labels, value) in points {
        *sums.entry(labels).or_default() += value as f64;
    }
    sums
}
