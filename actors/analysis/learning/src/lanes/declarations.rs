//! Generates labelled declarations from the simulated port, for training the risk models of simulated lanes.

use portcullis_detectors::manifest::declared_item;
use portcullis_domain::evidence::ThreatFamily;
use portcullis_domain::id::InvalidId;
use portcullis_simulator::{PortOptions, PortPlan, Visit};

use super::TERMINAL;
use crate::risk::Record;

/// Returns the goods items of `containers` simulated containers, each labelled with whether its container carried a
/// threat of `family`. Items have only the fields available to a lane: those of a manifest in the decision log.
///
/// Threats occur at their natural rate. They need no oversampling, because no scans are simulated and a large sample is
/// therefore cheap. All prices are in [`SIMULATED_CURRENCY`](portcullis_detectors::risk::SIMULATED_CURRENCY).
///
/// # Errors
/// Fails only if the simulated port's built-in names are invalid, which does not happen.
pub fn declarations(family: ThreatFamily, containers: u32, seed: u64) -> Result<Vec<Record>, InvalidId> {
    let plan = PortPlan::new(seed, containers, PortOptions::for_terminal(TERMINAL)?);
    Ok(plan.visits().iter().flat_map(|visit| records(visit, family)).collect())
}

fn records(visit: &Visit, family: ThreatFamily) -> impl Iterator<Item = Record> {
    let manifest = &visit.announcement.manifest;
    let fraud = visit.truth.families.contains(&family);
    manifest.goods.iter().map(move |item| Record {
        id: format!("{}/{}", visit.equipment, item.sequence),
        // The simulation has no seasonality, so the date is a placeholder.
        date: "simulation".to_owned(),
        item: declared_item(manifest, item),
        fraud,
        critical: false,
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::risk::{TrainOptions, train};

    /// Origins with an elevated narcotics rate in the simulator.
    const HIGH_RISK_ORIGINS: [&str; 5] = ["EC", "CO", "CR", "PA", "BR"];

    #[test]
    fn declarations_are_deterministic_and_have_the_natural_threat_rate() {
        let generated = declarations(ThreatFamily::Undeclared, 2_000, 3).unwrap();
        assert_eq!(generated, declarations(ThreatFamily::Undeclared, 2_000, 3).unwrap());
        let share = generated.iter().filter(|record| record.fraud).count() as f64 / generated.len() as f64;
        // 30 containers per thousand carry undeclared goods, and containers swapped for another one also count. The
        // range allows for three standard deviations.
        assert!((0.02..0.045).contains(&share), "{share}");
        // Records must contain exactly the fields that lanes use for scoring.
        let first = &generated[0].item;
        assert!(
            first.hs6.len() == 6 && first.origin.len() == 2 && first.importer.is_empty(),
            "{first:?}"
        );
        assert_eq!(*first, first.manifest_fields_only());
    }

    #[test]
    #[ignore = "slow: statistics"]
    fn model_learns_high_risk_narcotics_origins() {
        let records = declarations(ThreatFamily::Narcotics, 40_000, 5).unwrap();
        let model = train(&records, &TrainOptions::default(), &|_, _| ()).unwrap();
        let held_out = declarations(ThreatFamily::Narcotics, 3_000, 6).unwrap();
        let mean = |high_risk: bool| {
            let in_group = |record: &&Record| HIGH_RISK_ORIGINS.contains(&record.item.origin.as_str()) == high_risk;
            let scores: Vec<i32> = held_out
                .iter()
                .filter(in_group)
                .map(|row| model.score(&row.item).total)
                .collect();
            scores.iter().map(|score| i64::from(*score)).sum::<i64>() / scores.len() as i64
        };
        // The narcotics rates of high-risk and other origins are in the ratio 4,000 : 700, which is 7.7 dB in odds.
        let difference = mean(true) - mean(false);
        assert!((6_000..9_500).contains(&difference), "{difference}");
        let features = model.feature_names();
        assert!(
            !features.iter().any(|name| name.contains("importer")),
            "simulated declarations have no importer: {features:?}"
        );
    }
}
