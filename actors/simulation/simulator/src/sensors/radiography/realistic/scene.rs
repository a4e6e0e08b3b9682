//! Assembles the solids of one scan: container, goods, contraband and vehicle.
//!
//! Each part has its own per-visit RNG stream, so every pass and both views show the same scene.

use super::conditions::Conditions;
use super::container::Container;
use super::solid::{CrossSection, Solid, Span, set_mass};
use super::threats::{self, Concealment};
use super::{loads, vehicle};
use crate::goods::{CATALOGUE, CargoCategory};
use crate::noise::SeededRng;
use crate::plan::Visit;
use crate::sensors::radiography::View;
use crate::sensors::radiography::material::{Material, STEEL};
use crate::sensors::radiography::packing::{GoodsLot, heading_of};

/// Gap between two 20-foot containers on one chassis (ISO 668).
const TWIN_GAP_MM: f64 = 76.0;

pub(super) struct Scene {
    /// The announced container.
    pub(super) container: Container,
    /// A second container on the same chassis.
    pub(super) second_container: Option<Container>,
    /// The announced container's load, before `cavities` are subtracted.
    pub(super) goods: Vec<Solid>,
    pub(super) concealments: Vec<Concealment>,
    /// The material that makes up most of the load.
    pub(super) main_material: Material,
    /// The x range over which the beam is on.
    pub(super) scanned_span: Span,
    /// Volumes from which hidden objects displace the goods.
    cavities: Vec<Solid>,
    /// The container structures, the second container's load, and the vehicle.
    surroundings: Vec<Solid>,
}

impl Scene {
    pub(super) fn new(seed: u64, visit: &Visit, view: View, conditions: Conditions) -> Self {
        let rng_for = |aspect| SeededRng::for_visit(seed, aspect, u64::from(visit.index));
        let container = Container::new(visit, conditions.reefer);
        let mut surroundings = container.solids(&mut rng_for("container"));

        let mut rng = rng_for("load");
        let lots = GoodsLot::all_for_visit(&mut rng, visit);
        let clutter = f64::from(visit.truth.clutter_percent) / 100.0;
        let mut goods = loads::stow(&mut rng, &container, &lots, clutter);
        let concealments = threats::place_contraband(
            &mut rng_for("hiding places"),
            &visit.truth,
            &visit.truck,
            &container,
            &goods,
        );
        let cavities: Vec<Solid> = concealments.iter().flat_map(Concealment::cavities).copied().collect();
        if !cavities.is_empty() {
            // Displaced goods are still in the container, so restore the total mass.
            set_mass(&mut goods, &cavities, lots.iter().map(|lot| lot.kg).sum());
        }

        let second = conditions.two_containers.then(|| container.twin(TWIN_GAP_MM));
        if let Some(second) = &second {
            surroundings.extend(container_with_random_load(&mut rng_for("second container"), second));
        }
        let containers_span = second.map_or(container.x, |second| second.x.hull(container.x));
        let mut rng = rng_for("vehicle");
        let chassis = vehicle::chassis_extent(&mut rng, &visit.truck, containers_span);
        let mut scanned_span =
            Span::from(containers_span.from - rng.range(250.0, 800.0)..chassis.to.max(containers_span.to + 100.0));
        scanned_span.to = if rng.chance(300) {
            scanned_span.to
        } else {
            containers_span.to
        } + rng.range(250.0, 800.0);
        if view == View::Side {
            surroundings.extend(vehicle::running_gear(&mut rng, &visit.truck, chassis));
        }
        if conditions.cab {
            surroundings.extend(vehicle::cab(&mut rng_for("cab"), &visit.truck));
            scanned_span.from -= f64::from(visit.truck.box_from_mm);
        }

        let heaviest = lots.iter().max_by(|a, b| a.kg.total_cmp(&b.kg));
        Self {
            container,
            second_container: second,
            goods,
            concealments,
            main_material: heaviest.map_or(STEEL, |lot| lot.packing.material),
            scanned_span,
            cavities,
            surroundings,
        }
    }

    /// Adds parts of the vehicle.
    pub(super) fn add_surroundings(&mut self, solids: Vec<Solid>) {
        self.surroundings.extend(solids);
    }

    /// Returns the solids that cavities do not affect: everything except `goods`.
    pub(super) fn rigid_solids(&self) -> impl Iterator<Item = &Solid> {
        self.surroundings
            .iter()
            .chain(self.concealments.iter().flat_map(|hidden| &hidden.solids))
    }

    pub(super) fn solids(&self) -> impl Iterator<Item = &Solid> {
        self.goods.iter().chain(self.rigid_solids())
    }

    /// Overwrites `sections` with the cross-sections of the cavities at `x`.
    pub(super) fn cavities_at(&self, x: f64, sections: &mut Vec<CrossSection>) {
        sections.clear();
        sections.extend(
            self.cavities
                .iter()
                .filter(|cavity| cavity.x.contains(x))
                .map(|cavity| cavity.cross_section(x)),
        );
    }
}

/// Returns the solids of a container that is either empty or holds one random kind of dry goods.
fn container_with_random_load(rng: &mut SeededRng, container: &Container) -> Vec<Solid> {
    let mut solids = container.solids(rng);
    let goods = rng.pick(CATALOGUE, |goods| {
        goods.share * u32::from(goods.cargo == CargoCategory::Standard)
    });
    if let Some(heading) = goods
        .and_then(|goods| heading_of(goods.code))
        .filter(|_| rng.chance(750))
    {
        let kg = rng.range(3_000.0, 14_000.0);
        let lot = GoodsLot::random(rng, heading, kg, 1.0);
        solids.extend(loads::stow(rng, container, &[lot], 1.0));
    }
    solids
}

#[cfg(test)]
mod tests {
    use super::super::solid::{bounds, mass_kg};
    use super::*;
    use crate::plan::{PortOptions, PortPlan};

    #[test]
    fn goods_and_contraband_have_true_mass_and_fit_in_container() {
        let options = PortOptions {
            threat_permille: [150; 6],
            ..PortOptions::for_terminal("T").unwrap()
        };
        for visit in PortPlan::new(3, 500, options).visits() {
            let scene = Scene::new(3, visit, View::Side, Conditions::random(3, visit, View::Side, None));
            let hidden: Vec<Solid> = scene
                .concealments
                .iter()
                .flat_map(|hidden| hidden.solids.clone())
                .collect();
            let kg = mass_kg(&scene.goods, &scene.cavities) + mass_kg(&hidden, &[]);
            assert!(
                (kg - visit.truth.true_mass_g as f64 / 1e3).abs() < 2.0,
                "{}: {kg}",
                visit.index
            );
            let outline = bounds(&[scene.container.outline()]);
            for (content, limits) in bounds(&[scene.goods, hidden].concat()).into_iter().zip(outline) {
                // The bounding box of a sloped solid is slightly larger than the solid.
                let limits = limits.widened(if limits == outline[1] { 150.0 } else { 0.0 });
                assert_eq!(content.hull(limits), limits, "{}", visit.index);
            }
        }
    }
}
