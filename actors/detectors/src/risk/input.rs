//! The inputs that a manifest gives a model, any of which may be missing.

use super::item::{DeclaredItem, Field};

/// One thing that a manifest may state about a goods item, or leave out.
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
    /// All of them.
    pub const ALL: [Self; 5] = [Self::Code, Self::Origin, Self::Departure, Self::Mass, Self::Price];

    /// The input that a field comes from; none for fields that only customs systems know.
    pub fn of(field: Field) -> Option<Self> {
        match field {
            Field::Hs6 | Field::Heading | Field::Chapter => Some(Self::Code),
            Field::Origin => Some(Self::Origin),
            Field::Departure => Some(Self::Departure),
            _ => None,
        }
    }

    /// Its name in findings.
    pub fn name(self) -> &'static str {
        match self {
            Self::Code => "commodity code",
            Self::Origin => "origin",
            Self::Departure => "country of dispatch",
            Self::Mass => "mass",
            Self::Price => "price",
        }
    }

    /// Whether an item leaves it out.
    pub fn is_missing(self, item: &DeclaredItem) -> bool {
        match self {
            Self::Code => item.hs6.is_empty(),
            Self::Origin => item.origin.is_empty(),
            Self::Departure => item.departure.is_empty(),
            Self::Mass => item.net_mass_g == 0,
            Self::Price => item.price == 0,
        }
    }

    /// Makes it missing.
    pub fn remove(self, item: &mut DeclaredItem) {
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
    /// Those that an item leaves out.
    pub fn missing_from(item: &DeclaredItem) -> Self {
        Input::ALL.into_iter().filter(|input| input.is_missing(item)).collect()
    }

    /// Whether it is among them.
    pub fn contains(self, input: Input) -> bool {
        self.0 & (1 << input as u8) != 0
    }

    /// Whether the two have any in common.
    pub fn intersects(self, other: Self) -> bool {
        self.0 & other.0 != 0
    }
}

impl FromIterator<Input> for Inputs {
    fn from_iter<I: IntoIterator<Item = Input>>(inputs: I) -> Self {
        Self(inputs.into_iter().fold(0, |bits, input| bits | (1 << input as u8)))
    }
}
