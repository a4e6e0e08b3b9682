//! Checks the simulated sensor responses against the ground truth.

use portcullis_detectors::radiation::PortalInterpreter;
use portcullis_domain::finding::FindingCode;
use portcullis_domain::id::SampleNo;
use portcullis_domain::reading::{RadiationKind, RadiationSample};
use portcullis_simulator::sensors::Portal;
use portcullis_simulator::truth::SourceGeometry;
use portcullis_simulator::{PortPlan, Sensors, Shielding, SourceKind, Visit};

use crate::common::plan;

const SEED: u64 = 7;

/// Returns the counts per second of live time, summed over all detectors of `kind`.
fn rate(sample: &RadiationSample, kind: RadiationKind) -> f64 {
    sample
        .detectors
        .iter()
        .filter(|detector| detector.kind == kind)
        .map(|detector| {
            let time = if detector.live_time_us == 0 {
                sample.real_time_us
            } else {
                detector.live_time_us
            };
            detector.counts as f64 / time as f64 * 1e6
        })
        .sum()
}

fn complete(sensors: Sensors, visit: &Visit) -> bool {
    sensors.radiation(visit, SampleNo(1)).unwrap().detectors.len() == 6
}

/// Returns the gamma rate relative to background at the middle of the container, averaged over the selected visits.
fn middle(plan: &PortPlan, chosen: impl Fn(&Visit) -> bool) -> f64 {
    let sensors = Sensors::new(SEED);
    let background = rate(&sensors.background(), RadiationKind::Gamma);
    let rates: Vec<f64> = plan
        .visits()
        .iter()
        .filter(|visit| chosen(visit) && complete(sensors, visit))
        .map(|visit| {
            let sample = SampleNo(visit.pass_samples() * 11 / 20);
            rate(&sensors.radiation(visit, sample).unwrap(), RadiationKind::Gamma) / background
        })
        .collect();
    assert!(rates.len() > 20, "only {} matching visits", rates.len());
    rates.iter().sum::<f64>() / rates.len() as f64
}

#[test]
fn the_background_is_five_minutes_of_an_empty_portal_and_always_the_same() {
    let background = Sensors::new(SEED).background();
    assert_eq!(background, Sensors::new(SEED).background());
    assert_ne!(background, Sensors::new(SEED + 1).background());
    assert_eq!(background.real_time_us, 300_000_000);
    assert_eq!(background.detectors.len(), 6);
    let gamma = rate(&background, RadiationKind::Gamma);
    let neutron = rate(&background, RadiationKind::Neutron);
    assert!((1_620.0..1_820.0).contains(&gamma), "{gamma}");
    assert!((3.5..4.5).contains(&neutron), "{neutron}");
    for detector in &background.detectors {
        assert!(detector.live_time_us <= background.real_time_us && detector.live_time_us > 299_000_000);
        assert!(detector.spectrum.is_none());
    }
}

#[test]
fn a_vehicle_shadows_the_background_and_a_heavy_one_more() {
    let plan = plan(SEED, 3_000);
    let quiet = |visit: &Visit| visit.truth.sources.is_empty();
    let light = middle(&plan, |visit| quiet(visit) && visit.truth.shadow_permille < 100);
    let heavy = middle(&plan, |visit| quiet(visit) && visit.truth.shadow_permille > 180);
    assert!((0.90..0.96).contains(&light), "{light}");
    assert!((0.75..0.83).contains(&heavy), "{heavy}");
}

#[test]
fn plastic_panels_count_in_windows_and_are_shadowed_by_20_to_50_percent() {
    let plan = plan(SEED, 300);
    let sensors = Sensors::new(SEED).with_portal(Portal::Plastic);
    let background = sensors.background();
    for panel in &background.detectors[..4] {
        assert_eq!(panel.windows.len(), 4);
        assert_eq!(
            panel.windows.iter().map(|window| window.counts).sum::<u64>(),
            panel.counts
        );
    }
    let quiet = plan
        .visits()
        .iter()
        .filter(|visit| visit.truth.sources.is_empty() && complete(sensors, visit));
    let mut shadows: Vec<f64> = quiet
        .map(|visit| {
            let samples = (1..=visit.pass_samples()).map(|sample| sensors.radiation(visit, SampleNo(sample)).unwrap());
            let lowest = samples
                .map(|sample| rate(&sample, RadiationKind::Gamma))
                .fold(f64::MAX, f64::min);
            1.0 - lowest / rate(&background, RadiationKind::Gamma)
        })
        .collect();
    shadows.sort_by(f64::total_cmp);
    let (low, high) = (shadows[shadows.len() / 20], shadows[shadows.len() * 19 / 20]);
    assert!(
        (0.2..0.32).contains(&low) && (0.42..0.52).contains(&high),
        "{low} {high}"
    );
}

/// Interprets the first `limit` matching visits. Returns the numbers of gamma alarms, unexplained gamma alarms and
/// visits.
fn alarms(plan: &PortPlan, portal: Portal, most: usize, chosen: impl Fn(&Visit) -> bool) -> [usize; 3] {
    let sensors = Sensors::new(SEED).with_portal(portal);
    let background = [sensors.background()];
    let mut counts = [0; 3];
    for visit in plan.visits().iter().filter(|visit| chosen(visit)).take(most) {
        let sample = |number| sensors.radiation(visit, SampleNo(number)).unwrap();
        let mut interpreter = PortalInterpreter::new(&sample(1), &background, &visit.announcement.manifest);
        (1..=visit.pass_samples()).for_each(|number| _ = interpreter.push(&sample(number)));
        let findings = interpreter.finish().findings;
        let has = |code| usize::from(findings.iter().any(|finding| finding.code == code));
        counts[0] += has(FindingCode::GammaAlarm);
        counts[1] += has(FindingCode::GammaUnexplained);
        counts[2] += 1;
    }
    counts
}

#[test]
fn portals_without_spectra_release_quiet_containers_and_most_with_natural_radioactivity() {
    let plan = plan(SEED, 6_000);
    let natural = |visit: &Visit| matches!(visit.truth.sources[..], [source] if source.kind == SourceKind::NaturalGoods && source.gamma_cps > 100);
    for portal in [Portal::Counting, Portal::Plastic] {
        let quiet = alarms(&plan, portal, 500, |visit| visit.truth.sources.is_empty());
        let [alarmed, held, all] = alarms(&plan, portal, 200, natural);
        eprintln!("{portal:?}: quiet {quiet:?}; natural {all}, of which {alarmed} alarm and {held} are held");
        assert!(quiet[0] <= 1, "{portal:?}: {quiet:?}");
        assert!(
            held < alarmed && held * 8 < all,
            "{portal:?}: {alarmed} alarms, {held} held, of {all}"
        );
    }
}

#[test]
fn counts_scatter_like_poisson_counts() {
    let plan = plan(SEED, 1_500);
    let sensors = Sensors::new(SEED);
    let background = rate(&sensors.background(), RadiationKind::Gamma);
    // In the first sample, the vehicle barely suppresses the background.
    let (mut sum, mut squares, mut n) = (0.0, 0.0, 0.0);
    for visit in plan.visits().iter().filter(|visit| visit.truth.sources.is_empty()) {
        let sample = sensors.radiation(visit, SampleNo(1)).unwrap();
        if sample.detectors.len() == 6 && visit.pass_samples() > 20 {
            let off = rate(&sample, RadiationKind::Gamma) - background;
            sum += off;
            squares += off * off;
            n += 1.0;
        }
    }
    assert!(n > 100.0, "{n}");
    let mean: f64 = sum / n;
    let sigma = (squares / n - mean * mean).sqrt() / background.sqrt();
    assert!(mean.abs() < 30.0, "{mean}");
    assert!((0.85..1.2).contains(&sigma), "{sigma} times Poisson");
}

#[test]
fn natural_radioactivity_stretches_over_the_load_and_a_point_source_peaks() {
    let plan = plan(SEED, 4_000);
    let sensors = Sensors::new(SEED);
    let natural = middle(&plan, |visit| {
        visit
            .truth
            .sources
            .iter()
            .any(|s| s.kind == SourceKind::NaturalGoods && s.gamma_cps > 300)
    });
    assert!(natural > 1.05, "{natural}");
    let mut peaks = 0;
    for visit in plan.visits() {
        let [source] = visit.truth.sources[..] else {
            continue;
        };
        let SourceGeometry::Point { behind_front_mm, .. } = source.place else {
            continue;
        };
        if source.gamma_cps < 5_000 || source.shielding != Shielding::None || !complete(sensors, visit) {
            continue;
        }
        let rates: Vec<f64> = (1..=visit.pass_samples())
            .map(|s| rate(&sensors.radiation(visit, SampleNo(s)).unwrap(), RadiationKind::Gamma))
            .collect();
        let peak = (0..rates.len()).max_by(|a, b| rates[*a].total_cmp(&rates[*b])).unwrap();
        let at_mm = f64::from(visit.truck.speed_mm_s) * (peak as f64 + 0.5) - 2_500.0;
        let off_mm = (at_mm - f64::from(behind_front_mm)).abs();
        assert!(
            off_mm <= f64::from(visit.truck.speed_mm_s),
            "peak is off by {off_mm} mm"
        );
        assert!(rates[peak] > 2.0 * rates[0].min(rates[rates.len() - 1]), "{rates:?}");
        peaks += 1;
    }
    assert!(peaks >= 5, "{peaks}");
}

#[test]
fn neutrons_show_plutonium_unless_polyethylene_is_around_it() {
    let plan = plan(SEED, 8_000);
    let sensors = Sensors::new(SEED);
    let highest = |visit: &Visit| {
        (1..=visit.pass_samples())
            .map(|s| rate(&sensors.radiation(visit, SampleNo(s)).unwrap(), RadiationKind::Neutron))
            .fold(0.0, f64::max)
    };
    let (mut open, mut hidden) = (vec![], vec![]);
    for visit in plan.visits().iter().filter(|visit| complete(sensors, visit)) {
        for source in visit
            .truth
            .sources
            .iter()
            .filter(|source| source.neutron_milli_cps > 20_000)
        {
            match source.shielding {
                Shielding::LeadAndPolyethylene => hidden.push(highest(visit)),
                _ => open.push(highest(visit)),
            }
        }
    }
    assert!(
        open.len() > 5 && !hidden.is_empty(),
        "{} exposed, {} shielded",
        open.len(),
        hidden.len()
    );
    let mean = |rates: &[f64]| rates.iter().sum::<f64>() / rates.len() as f64;
    assert!(mean(&open) > 25.0, "{open:?}");
    assert!(mean(&hidden) < 18.0, "{hidden:?}");
}

#[test]
fn about_one_pass_in_a_hundred_has_a_portal_with_a_fault() {
    let plan = plan(SEED, 6_000);
    let sensors = Sensors::new(SEED);
    let faulty = plan
        .visits()
        .iter()
        .filter(|visit| {
            let sample = sensors.radiation(visit, SampleNo(1)).unwrap();
            sample.detectors.len() < 6 || sample.detectors.iter().any(|d| d.live_time_us == 0)
        })
        .count();
    // This check misses count bursts, which are a quarter of all faults.
    assert!((25..70).contains(&faulty), "{faulty}");
}

#[test]
fn the_scale_is_within_its_stated_uncertainty() {
    let plan = plan(SEED, 4_000);
    let sensors = Sensors::new(SEED);
    let (mut within_two, mut n, mut fast, mut unknown, mut dead) = (0, 0, 0, 0, 0);
    for visit in plan.visits() {
        let weighing = sensors.weighing(visit);
        let truth = &visit.truth;
        let gross_kg = ((truth.true_mass_g + truth.tare_mass_g + visit.truck.mass_g) / 1_000) as i64;
        fast += u32::from(weighing.speed_mm_s >= 5_000);
        unknown += u32::from(weighing.vehicle_mass_kg.is_none());
        if let Some(sigma) = weighing.sigma_kg {
            n += 1;
            within_two += u32::from((weighing.gross_mass_kg - gross_kg).abs() <= 2 * i64::from(sigma) + 10);
        }
        if let Some(vehicle) = weighing.vehicle_mass_kg {
            assert!((vehicle - (visit.truck.mass_g / 1_000) as i64).abs() < 500);
        }
        assert_eq!(weighing.axles_kg.len(), 5);
        let axles: i64 = weighing.axles_kg.iter().map(|kg| i64::from(*kg)).sum();
        if weighing.axles_kg.contains(&0) {
            dead += 1;
        } else {
            assert!((axles - weighing.gross_mass_kg).abs() < weighing.gross_mass_kg / 20);
        }
    }
    let share = f64::from(within_two) / f64::from(n);
    assert!((0.93..0.985).contains(&share), "{share}");
    assert!((15..70).contains(&fast), "{fast}");
    assert!((1..25).contains(&dead), "{dead}");
    assert!((200..360).contains(&unknown), "{unknown}");
}

#[test]
fn the_camera_is_right_ninety_seven_times_in_a_hundred_and_blind_once() {
    let plan = plan(SEED, 10_000);
    let sensors = Sensors::new(SEED);
    let (mut right, mut blind, mut second) = (0, 0, 0);
    for visit in plan.visits() {
        let candidates = sensors.recognition(visit).candidates;
        assert!(candidates.is_sorted_by(|a, b| a.confidence_permille >= b.confidence_permille));
        assert!(
            candidates
                .iter()
                .all(|candidate| candidate.confidence_permille <= 1_000)
        );
        let painted = visit.truth.painted.as_str();
        match candidates.as_slice() {
            [] => blind += 1,
            [best, ..] if best.text == painted => right += 1,
            [_, next, ..] if next.text == painted => second += 1,
            _ => {}
        }
    }
    assert!((9_600..9_800).contains(&right), "{right}");
    assert!((70..130).contains(&blind), "{blind}");
    assert!(second > 80, "{second}");
}
