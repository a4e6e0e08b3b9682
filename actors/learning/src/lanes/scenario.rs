//! Which containers are drawn, and how their X-ray images are taken.

use std::borrow::Cow;

use portcullis_simulator::{Cargo, Condition, Outfit, ReadingSource, Visit};

use super::Drawing;

/// A [`Drawing`] with the way its containers are scanned. A drawing alone stands for realistic cargo under mixed conditions.
#[derive(Debug, Clone, Copy)]
pub struct Scenario {
    drawing: Drawing,
    cargo: Cargo,
    condition: Option<Condition>,
}

impl From<Drawing> for Scenario {
    fn from(drawing: Drawing) -> Self {
        Self {
            drawing,
            cargo: Cargo::default(),
            condition: None,
        }
    }
}

impl Scenario {
    /// The same with cargo drawn in this way in X-ray images.
    #[must_use]
    pub fn with_cargo(self, cargo: Cargo) -> Self {
        Self { cargo, ..self }
    }

    /// The same with every container scanned under this condition. Under [`Condition::Reefer`] every container is also
    /// declared as a reefer.
    #[must_use]
    pub fn with_condition(self, condition: Condition) -> Self {
        Self {
            condition: Some(condition),
            ..self
        }
    }

    /// Which containers are drawn.
    pub fn drawing(self) -> Drawing {
        self.drawing
    }

    /// The devices that read them.
    pub fn source(self, outfit: Outfit) -> ReadingSource {
        let source = ReadingSource::new(self.drawing.seed, outfit).with_cargo(self.cargo);
        self.condition
            .map_or(source, |condition| source.with_condition(condition))
    }

    /// The visit with a size and type code that fits what its image shows.
    pub(super) fn declared(self, visit: &Visit) -> Cow<'_, Visit> {
        let mut visit = Cow::Borrowed(visit);
        if (self.cargo, self.condition) == (Cargo::Realistic, Some(Condition::Reefer)) {
            let manifest = &mut visit.to_mut().announcement.manifest;
            let size: String = manifest.size_type.chars().take(2).collect();
            manifest.size_type = format!("{size}R1").into();
        }
        visit
    }
}

#[cfg(test)]
mod tests {
    use portcullis_simulator::{PortOptions, PortPlan};

    use super::*;

    #[test]
    fn a_forced_reefer_unit_is_in_the_image_and_in_the_declaration() {
        let drawing = Drawing::new(10, 3);
        let reefers = drawing.with_condition(Condition::Reefer);
        for visit in PortPlan::new(3, 10, PortOptions::for_terminal("T1").unwrap()).visits() {
            let truth = reefers.source(Outfit::Full).sensors().scan_truth(visit).unwrap();
            assert!(truth.reefer_unit.is_some());
            assert!(reefers.declared(visit).announcement.manifest.size_type.ends_with("R1"));
            assert_eq!(*drawing.with_condition(Condition::Cab).declared(visit), *visit);
        }
    }
}
