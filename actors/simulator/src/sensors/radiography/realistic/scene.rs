//! Assembles the solids of one scan: container, goods, contraband and vehicle.
//!
//! Each part has its own per-visit RNG stream, so every pass and both views show the same scene.

use super::conditions::Conditions;
use super::container::Container;
use super::solid::{Cut, Solid, Span, set_mass};
use super::threats::{self, Hidden};
use super::{loads, vehicle};
use crate::goods::{CATALOGUE, Cargo};
use crate::noise::Noise;
use crate::plan::Visit;
use crate::sensors::radiography::View;
use crate::sensors::radiography::matter::{Matter, STEEL};
use crate::sensors::radiography::packing::{Kind, heading_of};

/// Gap between two 20-foot containers on one chassis (ISO 668).
const TWIN_GAP_MM: f64 = 76.0;

pub(super) struct Scene {
    /// The announced container.
    pub(super) container: Container,
    /// A second container on the same chassis.
    pub(super) second: Option<Container>,
    /// The announced container's load, before `cavities` are subtracted.
    pub(super) goods: Vec<Solid>,
    pub(super) hidden: Vec<Hidden>,
    /// The material that makes up most of the load.
    pub(super) main_matter: Matter,
    /// The x range over which the beam is on.
    pub(super) scanned: Span,
    /// Volumes from which hidden objects displace the goods.
    cavities: Vec<Solid>,
    /// The container structures, the second container's load, and the vehicle.
    surroundings: Vec<Solid>,
}

impl Scene {
    pub(super) fn of(seed: u64, visit: &Visit, view: View, conditions: Conditions) -> Self {
        let stream = |aspect| Noise::of_visit(seed, aspect, u64::from(visit.index));
        let container = Container::of(visit, conditions.reefer);
        let mut surroundings = container.solids(&mut stream("container"));

        let mut noise = stream("load");
        let kinds = Kind::all_in(&mut noise, visit);
        let clutter = f64::from(visit.truth.clutter_percent) / 100.0;
        let mut goods = loads::stow(&mut noise, &container, &kinds, clutter);
        let hidden = threats::hide(
            &mut stream("hiding places"),
            &visit.truth,
            &visit.truck,
            &container,
            &goods,
        );
        let cavities: Vec<Solid> = hidden.iter().flat_map(Hidden::cavities).copied().collect();
        if !cavities.is_empty() {
            // Displaced goods are still in the container, so restore the total mass.
            set_mass(&mut goods, &cavities, kinds.iter().map(|kind| kind.kg).sum());
        }

        let second = conditions.two_boxes.then(|| container.twin(TWIN_GAP_MM));
        if let Some(second) = &second {
            surroundings.extend(with_any_load(&mut stream("second container"), second));
        }
        let carried = second.map_or(container.x, |second| second.x.hull(container.x));
        let mut noise = stream("vehicle");
        let chassis = vehicle::chassis_under(&mut noise, &visit.truck, carried);
        let mut scanned = Span::from(carried.from - noise.range(250.0, 800.0)..chassis.to.max(carried.to + 100.0));
        scanned.to = if noise.chance(300) { scanned.to } else { carried.to } + noise.range(250.0, 800.0);
        if view == View::Side {
            surroundings.extend(vehicle::running_gear(&mut noise, &visit.truck, chassis));
        }
        if conditions.cab {
            surroundings.extend(vehicle::cab(&mut stream("cab"), &visit.truck));
            scanned.from -= f64::from(visit.truck.box_from_mm);
        }

        let heaviest = kinds.iter().max_by(|one, other| one.kg.total_cmp(&other.kg));
        Self {
            container,
            second,
            goods,
            hidden,
            main_matter: heaviest.map_or(STEEL, |kind| kind.packing.matter),
            scanned,
            cavities,
            surroundings,
        }
    }

    /// Adds parts of the vehicle.
    pub(super) fn surround(&mut self, solids: Vec<Solid>) {
        self.surroundings.extend(solids);
    }

    /// Returns the solids that cavities do not affect: everything except `goods`.
    pub(super) fn rigid(&self) -> impl Iterator<Item = &Solid> {
        self.surroundings
            .iter()
            .chain(self.hidden.iter().flat_map(|hidden| &hidden.solids))
    }

    pub(super) fn solids(&self) -> impl Iterator<Item = &Solid> {
        self.goods.iter().chain(self.rigid())
    }

    /// Overwrites `sections` with the cross-sections of the cavities at `x`.
    pub(super) fn cavities_at(&self, x: f64, cuts: &mut Vec<Cut>) {
        cuts.clear();
        cuts.extend(
            self.cavities
                .iter()
                .filter(|cavity| cavity.x.contains(x))
                .map(|cavity| cavity.cut(x)),
        );
    }
}

/// Returns the solids of a container that is either empty or holds one random kind of dry goods.
fn with_any_load(noise: &mut Noise, container: &Container) -> Vec<Solid> {
    let mut solids = container.solids(noise);
    let goods = noise.pick(CATALOGUE, |goods| {
        goods.share * u32::from(goods.cargo == Cargo::Standard)
    });
    if let Some(heading) = goods
        .and_then(|goods| heading_of(goods.code))
        .filter(|_| noise.chance(750))
    {
        let kg = noise.range(3_000.0, 14_000.0);
        let kind = Kind::of(noise, heading, kg, 1.0);
        solids.extend(loads::stow(noise, container, &[kind], 1.0));
    }
    solids
}

#[cfg(test)]
mod tests {
    use super::super::solid::{bounds, mass_kg};
    use super::*;
    use crate::plan::{PortOptions, PortPlan};

    #[test]
    fn goods_and_what_is_hidden_have_the_true_mass_and_stay_inside_the_container() {
        let options = PortOptions {
            threat_permille: [150; 6],
            ..PortOptions::for_terminal("T").unwrap()
        };
        for visit in PortPlan::new(3, 500, options).visits() {
            let scene = Scene::of(3, visit, View::Side, Conditions::draw(3, visit, View::Side, None));
            let hidden: Vec<Solid> = scene.hidden.iter().flat_map(|hidden| hidden.solids.clone()).collect();
            let kg = mass_kg(&scene.goods, &scene.cavities) + mass_kg(&hidden, &[]);
            assert!(
                (kg - visit.truth.true_mass_g as f64 / 1e3).abs() < 2.0,
                "{}: {kg}",
                visit.index
            );
            let outline = bounds(&[scene.container.outline()]);
            for (content, room) in bounds(&[scene.goods, hidden].concat()).into_iter().zip(outline) {
                // The bounding box of a sloped solid is slightly larger than the solid.
                let room = room.widened(if room == outline[1] { 150.0 } else { 0.0 });
                assert_eq!(content.hull(room), room, "{}", visit.index);
            }
        }
    }
}
