//! Tests energy windows on passes recorded by a four-window plastic scintillator portal: 25 without a source and 25
//! with a compact source. The log format is undocumented. Its windows are sums over the panels and are assumed to be in
//! ascending order.

use portcullis_detectors::Interpretation;
use portcullis_detectors::radiation::PortalInterpreter;
use portcullis_domain::finding::FindingCode;
use portcullis_domain::manifest::{GoodsItem, Manifest};
use portcullis_domain::reading::{
    DetectorCounts, DetectorDescription, DetectorMaterial, EnergyWindow, RadiationKind, RadiationSample,
};
use portcullis_test_support::read_external_xz;

const SAMPLE_S: f64 = 0.2;
/// Inferred from the log's background rates, which are multiples of 0.05 counts/s.
const BACKGROUND_S: f64 = 20.0;
/// The source's peak count rate, as a multiple of the background.
const SOURCE_PEAK: f64 = 5.0;

type Windows = [f64; 4];

#[derive(Clone, Default)]
struct Pass {
    /// Counts per second before the vehicle arrived.
    background: Windows,
    samples: Vec<Windows>,
}

fn load_passes(name: &str) -> Option<Vec<Pass>> {
    let text = read_external_xz(&format!("portal-rapiscan/{name}.csv.xz"))?;
    let (mut passes, mut pass) = (Vec::new(), Pass::default());
    for line in text.lines() {
        let mut cells = line.split(',');
        let kind = cells.next();
        let mut windows = || [0; 4].map(|_| cells.next().unwrap().parse::<f64>().unwrap());
        match kind {
            Some("AB1") if pass.samples.is_empty() => pass.background = windows(),
            Some("AS") => pass.samples.push(windows()),
            Some("GX") => {
                passes.push(pass.clone());
                pass.samples.clear();
            }
            _ => {}
        }
    }
    assert_eq!(passes.len(), 25, "{name}");
    Some(passes)
}

fn sample(windows: Windows, seconds: f64, use_windows: bool) -> RadiationSample {
    let (time_us, counts) = ((seconds * 1e6) as u64, windows.map(|counts| counts.round() as u64));
    let window = |counts| EnergyWindow {
        range_kev: None,
        counts,
    };
    let panels = DetectorCounts {
        name: "panels".to_owned(),
        kind: RadiationKind::Gamma,
        live_time_us: time_us,
        counts: counts.iter().sum(),
        spectrum: None,
        windows: counts.into_iter().filter(|_| use_windows).map(window).collect(),
        description: DetectorDescription {
            material: Some(DetectorMaterial::Pvt),
            ..DetectorDescription::default()
        },
    };
    RadiationSample {
        real_time_us: time_us,
        detectors: vec![panels],
    }
}

impl Pass {
    fn interpret(&self, manifest: &Manifest, use_windows: bool) -> Interpretation {
        let background = [sample(
            self.background.map(|cps| cps * BACKGROUND_S),
            BACKGROUND_S,
            use_windows,
        )];
        let samples = Vec::from_iter(self.samples.iter().map(|counts| sample(*counts, SAMPLE_S, use_windows)));
        let mut portal = PortalInterpreter::new(&samples[0], &background, manifest);
        for sample in &samples {
            portal.push(sample);
        }
        portal.finish()
    }

    /// Mixes the source from `other` into this quiet pass at `strength` times the background. Both passes are randomly
    /// thinned with complementary probabilities, so the result still has Poisson noise.
    fn with_source(&self, other: &Self, strength: f64, random: &mut impl FnMut() -> f64) -> Self {
        let share = strength / SOURCE_PEAK;
        let mut thinned = |counts: f64, share: f64| (0..counts as u64).filter(|_| random() < share).count() as f64;
        let mixed = self.samples.iter().zip(&other.samples).map(|(quiet, source)| {
            std::array::from_fn(|window| thinned(quiet[window], 1.0 - share) + thinned(source[window], share))
        });
        Self {
            samples: mixed.collect(),
            background: std::array::from_fn(|at| (1.0 - share) * self.background[at] + share * other.background[at]),
        }
    }
}

fn count_held(passes: &[Pass], manifest: &Manifest, use_windows: bool) -> usize {
    let unexplained = |pass: &&Pass| {
        let findings = pass.interpret(manifest, use_windows).findings;
        findings
            .iter()
            .any(|finding| finding.code == FindingCode::GammaUnexplained)
    };
    passes.iter().filter(unexplained).count()
}

#[test]
fn vehicle_shadowing_raises_no_alarm_but_compact_source_always_does() {
    let (Some(quiet), Some(source_passes)) = (load_passes("S2-C0-NONE"), load_passes("S2-C3-NORM2")) else {
        return;
    };
    let ore = Manifest {
        goods: vec![GoodsItem {
            commodity_code: "261510".into(),
            gross_mass_g: Some(22_000_000),
            ..GoodsItem::default()
        }],
        ..Manifest::default()
    };
    assert_eq!(count_held(&quiet, &Manifest::default(), true), 0);
    assert_eq!(count_held(&source_passes, &Manifest::default(), true), 25);
    assert_eq!(count_held(&source_passes, &ore, true), 25);
}

#[test]
#[allow(clippy::print_stdout, reason = "prints results for docs/measurements.md")]
fn energy_windows_detect_weak_source_more_often_than_gross_counts() {
    let (Some(quiet), Some(source)) = (load_passes("S2-C0-NONE"), load_passes("S2-C3-NORM2")) else {
        return;
    };
    let mut rng = crate::support::noise::TestRng(1);
    let (mut by_gross, mut by_windows) = (0, 0);
    for strength in [0.15, 0.25, 0.35, 0.5] {
        let pairs = quiet.iter().zip(&source);
        let mixed =
            Vec::from_iter(pairs.map(|(quiet, source)| quiet.with_source(source, strength, &mut || rng.uniform())));
        let [gross, windows] = [false, true].map(|use_windows| count_held(&mixed, &Manifest::default(), use_windows));
        println!("{strength} times the background, of 25: gross counts {gross}, windows {windows}");
        assert!(strength < 0.5 || windows == 25, "{windows}");
        (by_gross, by_windows) = (by_gross + gross, by_windows + windows);
    }
    assert!(by_windows > by_gross, "{by_windows} {by_gross}");
}
