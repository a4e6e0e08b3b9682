//! Conditions that make a scan harder to read than the baseline: a single dry container and a fault-free 16-bit
//! scanner.

use crate::noise::SeededRng;
use crate::plan::Visit;
use crate::sensors::radiography::View;

/// Two containers shorter than this can share a 40-foot chassis.
const SHORT_CONTAINER_LIMIT_MM: u32 = 6_100;

/// A condition to force on every scan instead of the usual random mix, so that its effect can be measured.
///
/// Forcing one condition disables the others, except that a declared reefer always has its cooling unit. The load,
/// threats and scanner are the same under every condition, as far as space allows.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum ScanCondition {
    /// No adverse condition.
    Plain,
    /// The tractor's cab is in view.
    Cab,
    /// The container has a reefer unit, regardless of its declared type.
    Reefer,
    /// A second, compliant container is carried behind a 20-foot container. No effect on longer containers.
    TwoBoxes,
    /// Some detector rows are dead, and the scanner does not report them.
    DeadRows,
    /// The scanner sends corrected pixels with 256 grey levels.
    EightBit,
}

impl ScanCondition {
    /// All conditions.
    pub const ALL: [Self; 6] = [
        Self::Plain,
        Self::Cab,
        Self::Reefer,
        Self::TwoBoxes,
        Self::DeadRows,
        Self::EightBit,
    ];
}

/// The conditions of one scan.
#[derive(Debug, Clone, Copy)]
pub(super) struct Conditions {
    pub(super) cab: bool,
    pub(super) reefer: bool,
    pub(super) two_containers: bool,
    pub(super) dead_rows: bool,
    pub(super) eight_bit: bool,
}

impl Conditions {
    pub(super) fn random(seed: u64, visit: &Visit, view: View, forced: Option<ScanCondition>) -> Self {
        let index = u64::from(visit.index);
        // Both views share the vehicle, but each has its own scanner.
        let mut vehicle_rng = SeededRng::for_visit(seed, "vehicle conditions", index);
        let mut scanner_rng = SeededRng::for_visit(seed, &format!("{} conditions", view.reference_rng_label()), index);
        let applies = |rng: &mut SeededRng, condition, permille| {
            forced.map_or_else(|| rng.chance(permille), |forced| forced == condition)
        };
        let declared_reefer = visit.announcement.manifest.size_type.chars().nth(2) == Some('R');
        let short = visit.truck.box_to_mm - visit.truck.box_from_mm < SHORT_CONTAINER_LIMIT_MM;
        Self {
            cab: applies(&mut scanner_rng, ScanCondition::Cab, 200),
            reefer: declared_reefer || forced == Some(ScanCondition::Reefer),
            two_containers: short && applies(&mut vehicle_rng, ScanCondition::TwoBoxes, 100),
            dead_rows: applies(&mut scanner_rng, ScanCondition::DeadRows, 100),
            eight_bit: applies(&mut scanner_rng, ScanCondition::EightBit, 150),
        }
    }
}
