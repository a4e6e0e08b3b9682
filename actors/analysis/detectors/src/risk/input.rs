//! The risk model's inputs from a manifest, any of which may be missing.

use super::item::{DeclaredItem, Field};

/// An optional attribute of a goods item in a manifest.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Input {
    /// The commodity code.
    Code,
    /// The country of origin.
    Origin,
    /// The country of dispatch.
    Departure,
    /// The mass.
    Mass,
    /// The price.
    Price,
}

impl Input {
    /// All inputs.
    pub const ALL: [Self; 5] = [Self::Code, Self::Origin, Self::Departure, Self::Mass, Self::Price];

    /// Returns the input that a field is derived from, or `None` for fields available only in customs systems.
    pub fn for_field(field: Field) -> Option<Self> {
        match field {
            Field::Hs6 | Field::Heading | Field::Chapter => Some(Self::Code),
            Field::Origin => Some(Self::Origin),
            Field::Departure => Some(Self::Departure),
            _ => None,
        }
    }

    /// Returns the name used in findings.
    pub fn name(self) -> &'static str {
        match self {
            Self::Code => "commodity code",
            Self::Origin => "origin",
            Self::Departure => "country of dispatch",
            Self::Mass => "mass",
            Self::Price => "price",
        }
    }

    /// Returns whether `item` lacks this input.
    pub fn is_missing(self, item: &DeclaredItem) -> bool {
        match self {
            Self::Code => item.hs6.is_empty(),
            Self::Origin => item.origin.is_empty(),
            Self::Departure => item.departure.is_empty(),
            Self::Mass => item.net_mass_g == 0,
            Self::Price => item.price == 0,
        }
    }

    /// Clears this input in `item`.
    pub fn remove_from(self, item: &mut DeclaredItem) {
        match self {
            Self::Code => item.hs6.clear(),
            Self::Origin => item.origin.clear(),
            Self::Departure => item.departure.clear(),
            Self::Mass => item.net_mass_g = 0,
            Self::Price => item.price = 0,
        }
    }
}

/// A set of inputs.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct Inputs(u8);

impl Inputs {
    /// Returns the inputs that `item` lacks.
    pub fn missing_from(item: &DeclaredItem) -> Self {
        Input::ALL.into_iter().filter(|input| input.is_missing(item)).collect()
    }

    /// Returns whether the set contains `input`.
    pub fn contains(self, input: Input) -> bool {
        self.0 & (1 << input as u8) != 0
    }

    /// Returns whether the two sets share an input.
    pub fn intersects(self, other: Self) -> bool {
        self.0 & other.0 != 0
    }
}

impl FromIterator<Input> for Inputs {
    fn from_iter<I: IntoIterator<Item = Input>>(inputs: I) -> Self {
        Self(inputs.into_iter().fold(0, |bits, input| bits | (1 << input as u8)))
    }
}
