//! What makes a scan harder to read than one of a lone dry container by a sound 16-bit scanner.

use crate::noise::Noise;
use crate::plan::Visit;
use crate::sensors::radiography::View;

/// A container shorter than this shares a 40-foot chassis with another one, millimetres.
const SHORT_MM: u32 = 6_100;

/// One condition for every scan, in the place of the usual mix, so that its effect can be measured.
///
/// Each excludes the others, except that a container declared as a reefer always has its unit. Load, threats and scanner
/// stay the same under all of them, as far as they fit.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Condition {
    /// None of the others.
    Plain,
    /// The tractor's cab is in view.
    Cab,
    /// The container has a reefer unit, whatever is declared.
    Reefer,
    /// Behind a 20-foot container stands a second, honest one. Longer containers stay alone.
    TwoBoxes,
    /// Some detector rows are dead, and the scanner does not say so.
    DeadRows,
    /// The scanner sends corrected pixels of 256 grey levels.
    EightBit,
}

impl Condition {
    /// All of them.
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
    pub(super) two_boxes: bool,
    pub(super) dead_rows: bool,
    pub(super) eight_bit: bool,
}

impl Conditions {
    pub(super) fn draw(seed: u64, visit: &Visit, view: View, forced: Option<Condition>) -> Self {
        let index = u64::from(visit.index);
        // The vehicle is the same in both views; the scanner is another.
        let mut vehicle = Noise::of_visit(seed, "vehicle conditions", index);
        let mut scanner = Noise::of_visit(seed, &format!("{} conditions", view.detectors()), index);
        let holds = |noise: &mut Noise, condition, permille| {
            forced.map_or_else(|| noise.chance(permille), |forced| forced == condition)
        };
        let declared_reefer = visit.announcement.manifest.size_type.chars().nth(2) == Some('R');
        let short = visit.truck.box_to_mm - visit.truck.box_from_mm < SHORT_MM;
        Self {
            cab: holds(&mut scanner, Condition::Cab, 200),
            reefer: declared_reefer || forced == Some(Condition::Reefer),
            two_boxes: short && holds(&mut vehicle, Condition::TwoBoxes, 100),
            dead_rows: holds(&mut scanner, Condition::DeadRows, 100),
            eight_bit: holds(&mut scanner, Condition::EightBit, 150),
        }
    }
}
