//! From a located load to weights and findings: rules, a learned model, and a vendor's report.

use portcullis_domain::evidence::{Ability, ThreatFamily, Weights};
use portcullis_domain::finding::{Finding, FindingCode};
use portcullis_domain::manifest::Manifest;

use super::anomaly::{self, Anomaly};
use super::body::Silhouette;
use super::goods::{Declared, Order};
use super::grid::Grid;
use super::load::Load;
use super::report::Opinion;
use super::{DARK_MAX, ImageWeighing, Look, RadiographyInterpreter, View, weigh};
use crate::interpretation::{Interpretation, WEIGHT_CAP, milli_decibans};

/// Anomalies that are described in a finding.
const DESCRIBED: usize = 3;

impl RadiographyInterpreter {
    /// What everything so far weighs, against what is declared.
    pub fn interpret(&self, manifest: &Manifest) -> Interpretation {
        let declared = Declared::of(manifest);
        let opinion = Opinion::of(&self.reports);
        let mut findings = opinion.findings.clone();
        let mut log_ratios = opinion.log_ratios;
        let load = self
            .grid
            .as_ref()
            .and_then(|grid| Some((grid, Load::find(grid, self.view, manifest, &declared)?)));
        let ability = match &load {
            Some((grid, load)) => {
                if self.passed {
                    self.note_quality(grid, load, &mut findings);
                }
                // With so little that got through, what is left to compare is edges.
                if load.dark_share <= DARK_MAX {
                    let outliers = anomaly::find(grid, load);
                    note_anomalies(&outliers.anomalies, declared.order, self.view, &mut findings);
                    // From above a body is not told from the goods around it.
                    let bodies = self.view == View::Side;
                    if bodies {
                        note_silhouettes(&outliers.silhouettes, declared.order, &mut findings);
                    }
                    let families = weigh::families(declared.order).iter();
                    for family in families.filter(|family| bodies || **family != ThreatFamily::People) {
                        let own = weigh::by_outliers(*family, &outliers, declared.order, load);
                        take(&mut log_ratios, *family, own);
                    }
                }
                let mut mass_findings = Vec::new();
                if let Some(mass) = weigh_mass(grid, load, manifest, &mut mass_findings) {
                    take(&mut log_ratios, ThreatFamily::Undeclared, mass);
                }
                // A part of a load is no ground for a finding about its mass.
                if self.passed {
                    findings.append(&mut mass_findings);
                }
                self.ability(grid, load).max(opinion.ability)
            }
            None => Ability::Shielded,
        };
        if self.passed && load.is_none() && !self.reports.is_empty() {
            findings.push(Finding::new(
                FindingCode::ImageUnusable,
                "image",
                "a report came about an image that did not",
            ));
        }
        if let Some(why) = &self.why_refused {
            let detail = format!("{} strips left out; the first: {why}", self.strips_refused);
            findings.push(Finding::new(FindingCode::ImageUnusable, "image_strip", detail));
        }
        // Could not see is not saw nothing: a shielded view speaks for a threat or not at all.
        let low = if self.passed && ability == Ability::Shielded {
            0
        } else {
            -WEIGHT_CAP
        };
        let mut weights = Weights::ZERO;
        for family in ThreatFamily::ALL {
            if let Some(ratio) = log_ratios[family.index()] {
                weights = weights.with(family, milli_decibans(ratio, low, WEIGHT_CAP));
            }
        }
        let seen = load.filter(|(grid, load)| self.saw_all(grid, load));
        if let (Some((grid, load)), ImageWeighing::Learned(model)) = (&seen, &self.weighing) {
            let look = Look::of(grid, load, manifest, &declared);
            for (family, weight, finding) in model.weigh(self.view, &look) {
                // Of two opinions about one image the greater counts, here as well.
                let reported = opinion.log_ratios[family.index()].map(|ratio| milli_decibans(ratio, low, WEIGHT_CAP));
                weights = weights.with(family, weight.max(low).max(reported.unwrap_or(i32::MIN)));
                findings.extend(finding);
            }
        }
        let ability = match self.weighing {
            ImageWeighing::Unreadable => {
                findings.push(Finding::new(
                    FindingCode::ModelUnreadable,
                    "image",
                    "rules weighed it instead; bring all nodes to one version, or train the model again",
                ));
                ability.max(Ability::Degraded)
            }
            ImageWeighing::Rules | ImageWeighing::Learned(_) => ability,
        };
        Interpretation {
            weights,
            ability,
            findings,
        }
    }

    /// The image in figures, for models to be learned from; none unless a whole load was seen.
    pub fn look(&self, manifest: &Manifest) -> Option<Look> {
        let declared = Declared::of(manifest);
        let grid = self.grid.as_ref()?;
        let load = Load::find(grid, self.view, manifest, &declared)?;
        self.saw_all(grid, &load)
            .then(|| Look::of(grid, &load, manifest, &declared))
    }
}

/// Of two opinions about one image the greater counts.
fn take(log_ratios: &mut [Option<f64>; 6], family: ThreatFamily, ratio: f64) {
    let slot = &mut log_ratios[family.index()];
    *slot = Some(slot.map_or(ratio, |known| known.max(ratio)));
}

fn weigh_mass(grid: &Grid, load: &Load, manifest: &Manifest, findings: &mut Vec<Finding>) -> Option<f64> {
    if !grid.outlined() {
        return None;
    }
    let declared_kg = manifest.declared_mass_g().map(|grams| grams as f64 / 1_000.0);
    let declared_kg = if manifest.empty {
        Some(0.0)
    } else {
        declared_kg.filter(|kg| *kg > 0.0)
    };
    let Some(declared_kg) = declared_kg else {
        findings.push(Finding::new(
            FindingCode::MassUnknown,
            "gross_mass_g",
            "the manifest declares no mass, so that of the image proves nothing",
        ));
        return None;
    };
    let mass = weigh::by_mass(load, declared_kg);
    let excess = mass.excess_kg;
    let tolerance = (3.0 * mass.sigma_kg).max(0.05 * mass.declared_kg);
    let code = match () {
        () if excess > tolerance && manifest.empty => Some(FindingCode::LoadInEmpty),
        () if excess > tolerance => Some(FindingCode::MassOverDeclared),
        () if excess < -tolerance => Some(FindingCode::MassUnderDeclared),
        () => None,
    };
    if let Some(code) = code {
        let detail = format!(
            "{:.0} kg in the image, {:.0} kg declared of what was seen, sigma {:.0} kg",
            load.goods_kg, mass.declared_kg, mass.sigma_kg
        );
        findings.push(Finding::new(code, "image", detail));
    }
    Some(mass.log_ratio)
}

fn note_anomalies(anomalies: &[Anomaly], order: Order, view: View, findings: &mut Vec<Finding>) {
    if order == Order::Mixed {
        // Groupage is full of them.
        return;
    }
    for anomaly in anomalies.iter().take(DESCRIBED) {
        let [left, top, width, height] = anomaly.bounds_mm.map(|mm| mm / 1_000.0);
        let what = if anomaly.is_dense() {
            "dense"
        } else if anomaly.excess_kg < 0.0 {
            "lighter"
        } else {
            "denser"
        };
        let detail = format!(
            "{what}: {:+.0} kg, {:+.1} g/cm2 over {:.1}, {width:.2} x {height:.2} m at {left:.2} m from the front, {top:.2} m {}",
            anomaly.excess_kg,
            anomaly.contrast(),
            anomaly.around,
            view.rows_from()
        );
        // Named by its place, so that it stays the same finding while the image grows.
        let place = format!("image.{:.0}m", left + width / 2.0);
        findings.push(Finding::new(FindingCode::DensityAnomaly, place, detail));
    }
}

fn note_silhouettes(silhouettes: &[Silhouette], order: Order, findings: &mut Vec<Finding>) {
    if order == Order::Mixed {
        return;
    }
    for silhouette in silhouettes.iter().take(DESCRIBED) {
        let [left, top, width, height] = silhouette.bounds_mm.map(|mm| mm / 1_000.0);
        let detail = format!(
            "like a body: {:.0} kg, {:.1} g/cm2, {width:.2} x {height:.2} m at {left:.2} m from the front, {top:.2} m below the \
             roof",
            silhouette.mass_kg(),
            silhouette.areal,
        );
        let place = format!("image.body.{:.0}m", left + width / 2.0);
        findings.push(Finding::new(FindingCode::DensityAnomaly, place, detail));
    }
}
