//! Generates labelled training and evaluation data from simulated lanes, by running each detector's raw readings
//! through the production interpreters.
//!
//! In the `world` module, each sensor's ability to separate threats from compliant containers is a parameter. Here it
//! emerges from the simulator's models of goods, concealment and detectors, so the results include the interpreters'
//! errors and their correlations. They omit any effect that the simulator does not model.

mod declarations;
mod pass;
mod scenario;

use portcullis_detectors::LearnedModels;
use portcullis_detectors::radiography::View;
use portcullis_domain::evidence::ThreatFamily;
use portcullis_domain::id::InvalidId;
use portcullis_domain::manifest::Manifest;
use portcullis_simulator::sensors::Package;
use portcullis_simulator::{Cargo, Condition, Outfit, PortOptions, PortPlan, ReadingSource, Visit};

use crate::images::Image;
use crate::parallel;
use crate::policy::Labelled;

pub use crate::hiding::Hiding;
pub use declarations::declarations;
pub use scenario::Scenario;

/// The simulated port's only terminal.
const TERMINAL: &str = "T1";
/// Threats per thousand containers for each family. High enough that a few hundred containers cover every family.
const OVER_SAMPLED: [u32; 6] = [70, 40, 40, 60, 60, 70];
/// The oversampled rate for narcotics-only runs. Some origins have four times this rate and must still yield compliant
/// containers.
const NARCOTICS_PERMILLE: u32 = 180;

/// Parameters for sampling containers from the simulated port.
#[derive(Debug, Clone, Copy)]
pub struct Drawing {
    /// Number of containers.
    pub containers: u32,
    /// The random seed.
    pub seed: u64,
    /// How unevenly the goods are packed, as a percentage of the default.
    pub clutter_percent: u32,
}

impl Drawing {
    /// Creates a specification with the default clutter.
    pub fn new(containers: u32, seed: u64) -> Self {
        Self {
            containers,
            seed,
            clutter_percent: 100,
        }
    }

    /// Returns a scenario that renders X-ray images with the given cargo model.
    pub fn with_cargo(self, cargo: Cargo) -> Scenario {
        Scenario::from(self).with_cargo(cargo)
    }

    /// Returns a scenario that scans every container under `condition`.
    pub fn with_condition(self, condition: Condition) -> Scenario {
        Scenario::from(self).with_condition(condition)
    }
}

/// Simulates labelled containers. Threats are oversampled and reweighted to their natural rates ([`PortOptions::new`]).
/// Each container takes at least 50 ms of CPU time.
///
/// `models` score the manifests and images. `progress` receives the number of completed containers and the total.
///
/// # Errors
/// Fails only if the simulated port's built-in names are invalid, which does not happen.
pub fn containers(
    outfit: Outfit,
    scenario: impl Into<Scenario>,
    models: &LearnedModels,
    progress: &dyn Fn(u64, u64),
) -> Result<Vec<Labelled>, InvalidId> {
    let scenario = scenario.into();
    let source = scenario.source(outfit);
    let label = |visit: &Visit, weight| labelled(&source, outfit, visit, models, weight);
    each(scenario, &label, progress)
}

/// Simulates containers with narcotics or no threat on a lane with every detector. Returns each with the package that
/// an examiner would unload.
pub(crate) fn narcotics(
    drawing: Drawing,
    models: &LearnedModels,
    progress: &dyn Fn(u64, u64),
) -> Result<Vec<(Labelled, Package)>, InvalidId> {
    let scenario = Scenario::from(drawing);
    let source = scenario.source(Outfit::Full);
    let port = PortOptions::for_terminal(TERMINAL)?;
    let only = |permille: u32| PortOptions {
        threat_permille: ThreatFamily::ALL.map(|family| permille * u32::from(family == ThreatFamily::Narcotics)),
        swapped_permille: 0,
        clutter_percent: drawing.clutter_percent,
        ..port.clone()
    };
    let (drawn, natural) = (
        only(NARCOTICS_PERMILLE),
        only(port.threat_permille[ThreatFamily::Narcotics.index()]),
    );
    let plan = PortPlan::new(drawing.seed, drawing.containers, drawn.clone());
    let label = |visit: &Visit| {
        let weight = visit.importance(&drawn, &natural);
        let container = labelled(&source, Outfit::Full, visit, models, weight);
        (container, Package::unloaded(drawing.seed, visit))
    };
    Ok(parallel::map(plan.visits(), &label, progress))
}

fn labelled(source: &ReadingSource, outfit: Outfit, visit: &Visit, models: &LearnedModels, weight: f64) -> Labelled {
    Labelled {
        manifest: Manifest::clone(&visit.announcement.manifest),
        evidence: pass::evidence(source, outfit, visit, models),
        again: match outfit {
            Outfit::Full => pass::again(source, visit, models),
            Outfit::Basic | Outfit::Above => Vec::new(),
        },
        content: Hiding::of(visit).map(Hiding::family),
        hiding: Hiding::of(visit),
        weight,
        at: pass::ends_at(visit),
    }
}

/// Returns labelled X-ray image features for containers sampled as in [`containers`].
///
/// # Errors
/// Fails only if the simulated port's built-in names are invalid, which does not happen.
pub fn images(scenario: impl Into<Scenario>, progress: &dyn Fn(u64, u64)) -> Result<Vec<Image>, InvalidId> {
    let scenario = scenario.into();
    let source = scenario.source(Outfit::Full);
    let seen = |visit: &Visit, weight| {
        Some(Image {
            side: pass::look(&source, visit, View::Side)?,
            above: pass::look(&source, visit, View::Above),
            hiding: Hiding::of(visit),
            weight,
        })
    };
    Ok(each(scenario, &seen, progress)?.into_iter().flatten().collect())
}

/// Samples the scenario's visits and applies `transform` to each visit and its sample weight, in parallel. Preserves
/// order.
fn each<T: Send>(
    scenario: Scenario,
    make: &(dyn Fn(&Visit, f64) -> T + Sync),
    progress: &dyn Fn(u64, u64),
) -> Result<Vec<T>, InvalidId> {
    let drawing = scenario.drawing();
    let natural = PortOptions {
        clutter_percent: drawing.clutter_percent,
        ..PortOptions::for_terminal(TERMINAL)?
    };
    let drawn = PortOptions {
        threat_permille: OVER_SAMPLED,
        ..natural.clone()
    };
    let plan = PortPlan::new(drawing.seed, drawing.containers, drawn.clone());
    let label = |visit: &Visit| make(&scenario.declared(visit), visit.importance(&drawn, &natural));
    Ok(parallel::map(plan.visits(), &label, progress))
}

#[cfg(test)]
mod tests {
    use portcullis_domain::evidence::Modality;

    use super::*;

    #[test]
    #[ignore = "slow: statistics"]
    fn every_detector_gives_evidence_of_every_container_and_weights_make_up_for_over_sampling() {
        let blocks = Drawing::new(6, 3).with_cargo(Cargo::Blocks);
        let drawn = containers(Outfit::Full, blocks, &LearnedModels::none(), &|_, _| ()).unwrap();
        for one in &drawn {
            let seen: Vec<Modality> = one.evidence.iter().map(|evidence| evidence.modality).collect();
            let first_look = Modality::ALL
                .into_iter()
                .filter(|one| *one != Modality::RadiographyAbove);
            assert_eq!(seen, first_look.collect::<Vec<_>>(), "{:?}", one.manifest.goods);
            assert_eq!(one.again.len(), 1);
            for evidence in &one.evidence {
                evidence.check().unwrap();
            }
        }
        // Results must not depend on thread scheduling.
        let again = containers(Outfit::Full, blocks, &LearnedModels::none(), &|_, _| ()).unwrap();
        for (one, other) in drawn.iter().zip(&again) {
            assert_eq!(one.evidence, other.evidence);
        }
        let many = containers(
            Outfit::Basic,
            Drawing::new(3_000, 5),
            &LearnedModels::none(),
            &|_, _| (),
        )
        .unwrap();
        let weight = |threats: bool| -> f64 {
            let of = many.iter().filter(|one| one.content.is_some() == threats);
            of.map(|one| one.weight).sum()
        };
        let share = weight(true) / (weight(true) + weight(false));
        // The natural threat rate is about 6 %; the unweighted rate in this sample is a third.
        assert!((0.045..0.08).contains(&share), "{share}");
    }
}
