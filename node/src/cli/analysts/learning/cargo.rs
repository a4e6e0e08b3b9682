//! Command-line options for the contents of simulated X-ray images.

use clap::ValueEnum;
use portcullis_simulator as simulator;

use super::Sensors;

/// Cargo in simulated X-ray images.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, ValueEnum)]
pub enum Cargo {
    /// Cartons, bags, bales, bulk and coils on a truck, imaged by a variety of fan-beam scanners.
    #[default]
    Realistic,
    /// Flat rectangles in a parallel beam, for comparison and quick tests.
    Blocks,
}

/// A condition under which every container is scanned.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub enum Condition {
    /// No special condition.
    Plain,
    /// The cab is in the image.
    Cab,
    /// The container has a refrigeration unit.
    Reefer,
    /// A 20-foot container has a second one behind it.
    TwoBoxes,
    /// Some detector rows are dead, and the scanner does not report it.
    DeadRows,
    /// The image has a depth of 8 bits.
    EightBit,
}

impl Cargo {
    /// Returns the cargo selected by `--cargo`, or the default. Fails if the option is given but `sensors` has no X-ray
    /// scanner.
    pub(crate) fn resolve(option: Option<Self>, sensors: Sensors) -> Result<simulator::CargoModel, &'static str> {
        match (option, sensors) {
            (Some(_), Sensors::Basic) => Err("--sensors basic has no X-ray scanner; omit one of the two options"),
            _ => Ok(option.unwrap_or_default().into()),
        }
    }
}

impl From<Cargo> for simulator::CargoModel {
    fn from(cargo: Cargo) -> Self {
        match cargo {
            Cargo::Realistic => Self::Realistic,
            Cargo::Blocks => Self::Blocks,
        }
    }
}

impl From<Condition> for simulator::ScanCondition {
    fn from(condition: Condition) -> Self {
        match condition {
            Condition::Plain => Self::Plain,
            Condition::Cab => Self::Cab,
            Condition::Reefer => Self::Reefer,
            Condition::TwoBoxes => Self::TwoBoxes,
            Condition::DeadRows => Self::DeadRows,
            Condition::EightBit => Self::EightBit,
        }
    }
}
