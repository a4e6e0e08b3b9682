//! Tests source detection with energy windows (gamma counts split into energy ranges). The data are vehicle passes
//! recorded by a four-window plastic scintillator portal: 25 without a source and 25 with a compact source.
//!
//! The log format is undocumented. Each window's count is summed over the portal's panels, and the windows are assumed
//! to be in ascending order of energy.

use portcullis_detectors::Interpretation;
use portcullis_detectors::radiation::PortalInterpreter;
use portcullis_domain::finding::FindingCode;
use portcullis_domain::manifest::{GoodsItem, Manifest};
use portcullis_domain::reading::{
    DetectorCounts, DetectorDescription, DetectorMaterial, EnergyWindow, RadiationKind, RadiationSample,
};
use portcullis_test_support::read_external_xz;

const SAMPLE_S: f64 = 0.2;
/// Duration of the background measurement. Inferred from the log's background rates, which are multiples of 0.05
/// counts/s, or one count in 20 s.
const BACKGROUND_S: f64 = 20.0;
/// The source's peak count rate, as a multiple of the background.
const SOURCE_PEAK: f64 = 5.0;

type WindowCounts = [f64; 4];

#[derive(Clone, Default)]
struct Pass {
    /// Counts per second before the vehicle arrived.
    background: WindowCounts,
    samples: Vec<WindowCounts>,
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

fn sample(windows: WindowCounts, seconds: f64, use_windows: bool) -> RadiationSample {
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

    /// Adds the source from `source_pass` to this source-free pass, weakened so that it peaks at `strength` times the
    /// background. Each count of `source_pass` is kept with a probability p, and each count of this pass with 1 - p, so
    /// the result still has Poisson noise.
    fn with_source(&self, source_pass: &Self, strength: f64, random: &mut impl FnMut() -> f64) -> Self {
        let source_fraction = strength / SOURCE_PEAK;
        let mut thinned =
            |counts: f64, probability: f64| (0..counts as u64).filter(|_| random() < probability).count() as f64;
        let mixed = self.samples.iter().zip(&source_pass.samples).map(|(quiet, source)| {
            std::array::from_fn(|window| {
                thinned(quiet[window], 1.0 - source_fraction) + thinned(source[window], source_fraction)
            })
        });
        Self {
            samples: mixed.collect(),
            background: std::array::from_fn(|window| {
                (1.0 - source_fraction) * self.background[window] + source_fraction * source_pass.background[window]
            }),
        }
    }
}

fn count_unexplained_alarms(passes: &[Pass], manifest: &Manifest, use_windows: bool) -> usize {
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
    assert_eq!(count_unexplained_alarms(&quiet, &Manifest::default(), true), 0);
    assert_eq!(count_unexplained_alarms(&source_passes, &Manifest::default(), true), 25);
    assert_eq!(count_unexplained_alarms(&source_passes, &ore, true), 25);
}

#[test]
#[allow(clippy::print_stdout, reason = "prints results for docs/measurements.md")]
fn energy_windows_detect_weak_source_more_often_than_gross_counts() {
    let (Some(quiet), Some(source)) = (load_passes("S2-C0-NONE"), load_passes("S2-C3-NORM2")) else {
        return;
    };
    let mut rng = crate::support::noise::TestRng(1);
    let (mut gross_alarms, mut window_alarms) = (0, 0);
    for strength in [0.15, 0.25, 0.35, 0.5] {
        let pairs = quiet.iter().zip(&source);
        let mixed =
            Vec::from_iter(pairs.map(|(quiet, source)| quiet.with_source(source, strength, &mut || rng.uniform())));
        let [gross, windows] =
            [false, true].map(|use_windows| count_unexplained_alarms(&mixed, &Manifest::default(), use_windows));
        println!("{strength} times the background, of 25: gross counts {gross}, windows {windows}");
        assert!(strength < 0.5 || windows == 25, "{windows}");
        (gross_alarms, window_alarms) = (gross_alarms + gross, window_alarms + windows);
    }
    assert!(window_alarms > gross_alarms, "{window_alarms} {gross_alarms}");
}
