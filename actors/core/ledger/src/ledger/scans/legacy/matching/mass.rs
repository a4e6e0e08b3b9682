//! Tries every assignment of weighings to vehicles, to find the vehicles that may be overloaded.
//!
//! This only chooses the vehicles. The weighbridge's interpreter then compares the weighing with their documents.

use std::ops::RangeInclusive;

use portcullis_domain::manifest::Manifest;

/// The tare of a container whose documents state none: from a 20-foot box to a 45-foot reefer.
const TARE_KG: RangeInclusive<u64> = 2_000..=5_000;
/// Allows for an assumed vehicle mass and a rough declaration.
const TOLERANCE_KG: u64 = 2_000;

/// The payloads that agree with the documents of a vehicle's containers.
#[derive(Debug, Clone)]
pub(crate) struct ExpectedMass {
    kg: RangeInclusive<u64>,
    /// The documents give no mass, or only a bill's total as a bound.
    is_unknown: bool,
}

impl ExpectedMass {
    pub(crate) fn is_exceeded_by(&self, payload_kg: u64) -> bool {
        payload_kg > *self.kg.end()
    }

    pub(crate) fn admits(&self, payload_kg: u64) -> bool {
        self.kg.contains(&payload_kg)
    }

    pub(crate) fn is_unknown(&self) -> bool {
        self.is_unknown
    }

    /// `None` stands for a container whose documents are unknown. Such a vehicle may have any mass.
    pub(crate) fn of<'a>(mut containers: impl Iterator<Item = Option<&'a Manifest>>) -> Self {
        let mut has_bound = false;
        let sum = containers.try_fold((0_u64, 0_u64), |(least, most), manifest| {
            let manifest = manifest?;
            let declared_g = manifest.declared_mass_g().filter(|grams| *grams > 0);
            let own_g = declared_g.or(manifest.empty.then_some(0));
            let most_g = own_g.or_else(|| manifest.mass_bound_g())?;
            has_bound |= own_g.is_none();
            let tare_kg = manifest
                .tare_mass_g
                .map(|grams| grams / 1000)
                .filter(|kg| TARE_KG.contains(kg));
            Some((
                least + own_g.unwrap_or(0) / 1000 + tare_kg.unwrap_or(*TARE_KG.start()),
                most + most_g / 1000 + tare_kg.unwrap_or(*TARE_KG.end()),
            ))
        });
        Self {
            is_unknown: has_bound || sum.is_none(),
            kg: sum.map_or(0..=u64::MAX, |(least, most)| {
                least.saturating_sub(TOLERANCE_KG)..=most + TOLERANCE_KG
            }),
        }
    }
}

/// Returns the vehicles that `payloads_kg[weighing]` is too heavy for, and that may have no other weighing. Returns
/// none if a vehicle that it fits needs it. `may_belong` takes the indices of a weighing and a vehicle.
pub(crate) fn overloaded_vehicles(
    payloads_kg: &[u64],
    weighing: usize,
    vehicles: &[ExpectedMass],
    may_belong: impl Fn(usize, usize) -> bool,
) -> Vec<usize> {
    // The largest number of vehicles that can each get a weighing that fits.
    let explained_without = |left_out: &dyn Fn(usize, usize) -> bool| {
        let fits = |weighing: usize, vehicle: usize| {
            !left_out(weighing, vehicle)
                && vehicles[vehicle].admits(payloads_kg[weighing])
                && may_belong(weighing, vehicle)
        };
        let mut assigned = vec![None; vehicles.len()];
        (0..payloads_kg.len())
            .filter(|next| assign(*next, &fits, &mut assigned, &mut vec![false; vehicles.len()]))
            .count()
    };
    let explained = explained_without(&|_, _| false);
    if explained_without(&|other, _| other == weighing) < explained {
        return Vec::new();
    }
    let too_light = (0..vehicles.len())
        .filter(|vehicle| may_belong(weighing, *vehicle) && vehicles[*vehicle].is_exceeded_by(payloads_kg[weighing]));
    too_light
        .filter(|vehicle| explained_without(&|_, other| other == *vehicle) == explained)
        .collect()
}

/// Finds a vehicle for `weighing`, moving other weighings if necessary (an augmenting path of a bipartite matching).
fn assign(
    weighing: usize,
    fits: &dyn Fn(usize, usize) -> bool,
    assigned: &mut [Option<usize>],
    tried: &mut [bool],
) -> bool {
    for vehicle in 0..assigned.len() {
        if fits(weighing, vehicle)
            && !std::mem::replace(&mut tried[vehicle], true)
            && assigned[vehicle].is_none_or(|other| assign(other, fits, assigned, tried))
        {
            assigned[vehicle] = Some(weighing);
            return true;
        }
    }
    false
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_vehicle_is_overloaded_unless_some_assignment_explains_the_weighing() {
        // Weighings, of which the first is examined; expected masses; overloaded vehicles. Masses are in tonnes.
        let cases: [(&[u64], &[u64], &[usize]); 6] = [
            (&[25, 10], &[10, 25], &[]),
            (&[25], &[10, 25], &[]),
            (&[25, 10], &[10], &[]),
            (&[19, 19], &[10], &[0]),
            (&[19, 10], &[10, 10], &[0, 1]),
            (&[19, 20], &[10, 20], &[0]),
        ];
        for (weighings, expected, overloaded) in cases {
            let vehicles = Vec::from_iter(expected.iter().map(|mass| ExpectedMass {
                kg: mass - 2..=mass + 2,
                is_unknown: false,
            }));
            assert_eq!(
                overloaded_vehicles(weighings, 0, &vehicles, |_, _| true),
                overloaded,
                "{weighings:?} {expected:?}"
            );
        }
    }
}
