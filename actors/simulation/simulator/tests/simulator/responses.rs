//! Checks the simulated sensor responses against the ground truth.

use portcullis_detectors::radiation::PortalInterpreter;
use portcullis_domain::finding::FindingCode;
use portcullis_domain::id::SampleNo;
use portcullis_domain::reading::{RadiationKind, RadiationSample};
use portcullis_simulator::sensors::PortalType;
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

fn has_all_detectors(sensors: Sensors, visit: &Visit) -> bool {
    sensors.radiation(visit, SampleNo(1)).unwrap().detectors.len() == 6
}

/// Returns the gamma rate relative to background at the middle of the container, averaged over the selected visits.
fn mean_relative_gamma(plan: &PortPlan, predicate: impl Fn(&Visit) -> bool) -> f64 {
    let sensors = Sensors::new(SEED);
    let background = rate(&sensors.background(), RadiationKind::Gamma);
    let rates: Vec<f64> = plan
        .visits()
        .iter()
        .filter(|visit| predicate(visit) && has_all_detectors(sensors, visit))
        .map(|visit| {
            let sample = SampleNo(visit.pass_samples() * 11 / 20);
            rate(&sensors.radiation(visit, sample).unwrap(), RadiationKind::Gamma) / background
        })
        .collect();
    assert!(rates.len() > 20, "only {} matching visits", rates.len());
    rates.iter().sum::<f64>() / rates.len() as f64
}

#[test]
fn background_is_a_deterministic_five_minute_measurement() {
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
fn heavier_vehicles_suppress_more_background() {
    let plan = plan(SEED, 3_000);
    let source_free = |visit: &Visit| visit.truth.sources.is_empty();
    let light = mean_relative_gamma(&plan, |visit| source_free(visit) && visit.truth.shadow_permille < 100);
    let heavy = mean_relative_gamma(&plan, |visit| source_free(visit) && visit.truth.shadow_permille > 180);
    assert!((0.90..0.96).contains(&light), "{light}");
    assert!((0.75..0.83).contains(&heavy), "{heavy}");
}

#[test]
fn plastic_panels_count_in_windows_and_are_shadowed_by_20_to_50_percent() {
    let plan = plan(SEED, 300);
    let sensors = Sensors::new(SEED).with_portal(PortalType::Plastic);
    let background = sensors.background();
    for panel in &background.detectors[..4] {
        assert_eq!(panel.windows.len(), 4);
        assert_eq!(
            panel.windows.iter().map(|window| window.counts).sum::<u64>(),
            panel.counts
        );
    }
    let source_free = plan
        .visits()
        .iter()
        .filter(|visit| visit.truth.sources.is_empty() && has_all_detectors(sensors, visit));
    let mut background_suppressions: Vec<f64> = source_free
        .map(|visit| {
            let samples = (1..=visit.pass_samples()).map(|sample| sensors.radiation(visit, SampleNo(sample)).unwrap());
            let lowest = samples
                .map(|sample| rate(&sample, RadiationKind::Gamma))
                .fold(f64::MAX, f64::min);
            1.0 - lowest / rate(&background, RadiationKind::Gamma)
        })
        .collect();
    background_suppressions.sort_by(f64::total_cmp);
    let (low, high) = (
        background_suppressions[background_suppressions.len() / 20],
        background_suppressions[background_suppressions.len() * 19 / 20],
    );
    assert!(
        (0.2..0.32).contains(&low) && (0.42..0.52).contains(&high),
        "{low} {high}"
    );
}

/// Interprets the first `limit` matching visits. Returns the numbers of gamma alarms, unexplained gamma alarms and
/// visits.
fn count_alarms(plan: &PortPlan, portal: PortalType, limit: usize, predicate: impl Fn(&Visit) -> bool) -> [usize; 3] {
    let sensors = Sensors::new(SEED).with_portal(portal);
    let background = [sensors.background()];
    let mut counts = [0; 3];
    for visit in plan.visits().iter().filter(|visit| predicate(visit)).take(limit) {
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
fn portals_without_spectra_rarely_hold_inert_or_naturally_radioactive_loads() {
    let plan = plan(SEED, 6_000);
    let natural = |visit: &Visit| matches!(visit.truth.sources[..], [source] if source.kind == SourceKind::NaturalGoods && source.gamma_cps > 100);
    for portal in [PortalType::Counting, PortalType::Plastic] {
        let source_free = count_alarms(&plan, portal, 500, |visit| visit.truth.sources.is_empty());
        let [alarmed, held, total] = count_alarms(&plan, portal, 200, natural);
        eprintln!("{portal:?}: quiet {source_free:?}; natural {total}, of which {alarmed} alarm and {held} are held");
        assert!(source_free[0] <= 1, "{portal:?}: {source_free:?}");
        assert!(
            held < alarmed && held * 8 < total,
            "{portal:?}: {alarmed} alarms, {held} held, of {total}"
        );
    }
}

#[test]
fn counts_have_poisson_variance() {
    let plan = plan(SEED, 1_500);
    let sensors = Sensors::new(SEED);
    let background = rate(&sensors.background(), RadiationKind::Gamma);
    // In the first sample, the vehicle barely suppresses the background.
    let (mut sum, mut squares, mut n) = (0.0, 0.0, 0.0);
    for visit in plan.visits().iter().filter(|visit| visit.truth.sources.is_empty()) {
        let sample = sensors.radiation(visit, SampleNo(1)).unwrap();
        if sample.detectors.len() == 6 && visit.pass_samples() > 20 {
            let deviation = rate(&sample, RadiationKind::Gamma) - background;
            sum += deviation;
            squares += deviation * deviation;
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
fn natural_sources_raise_mid_load_rate_and_point_sources_peak_at_their_position() {
    let plan = plan(SEED, 4_000);
    let sensors = Sensors::new(SEED);
    let natural = mean_relative_gamma(&plan, |visit| {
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
        if source.gamma_cps < 5_000 || source.shielding != Shielding::None || !has_all_detectors(sensors, visit) {
            continue;
        }
        let rates: Vec<f64> = (1..=visit.pass_samples())
            .map(|s| rate(&sensors.radiation(visit, SampleNo(s)).unwrap(), RadiationKind::Gamma))
            .collect();
        let peak = (0..rates.len()).max_by(|a, b| rates[*a].total_cmp(&rates[*b])).unwrap();
        let peak_mm = f64::from(visit.truck.speed_mm_s) * (peak as f64 + 0.5) - 2_500.0;
        let error_mm = (peak_mm - f64::from(behind_front_mm)).abs();
        assert!(
            error_mm <= f64::from(visit.truck.speed_mm_s),
            "peak is off by {error_mm} mm"
        );
        assert!(rates[peak] > 2.0 * rates[0].min(rates[rates.len() - 1]), "{rates:?}");
        peaks += 1;
    }
    assert!(peaks >= 5, "{peaks}");
}

#[test]
fn neutrons_reveal_plutonium_unless_shielded_by_polyethylene() {
    let plan = plan(SEED, 8_000);
    let sensors = Sensors::new(SEED);
    let peak_rate = |visit: &Visit| {
        (1..=visit.pass_samples())
            .map(|s| rate(&sensors.radiation(visit, SampleNo(s)).unwrap(), RadiationKind::Neutron))
            .fold(0.0, f64::max)
    };
    let (mut exposed, mut shielded) = (vec![], vec![]);
    for visit in plan.visits().iter().filter(|visit| has_all_detectors(sensors, visit)) {
        for source in visit
            .truth
            .sources
            .iter()
            .filter(|source| source.neutron_milli_cps > 20_000)
        {
            match source.shielding {
                Shielding::LeadAndPolyethylene => shielded.push(peak_rate(visit)),
                _ => exposed.push(peak_rate(visit)),
            }
        }
    }
    assert!(
        exposed.len() > 5 && !shielded.is_empty(),
        "{} exposed, {} shielded",
        exposed.len(),
        shielded.len()
    );
    let mean = |rates: &[f64]| rates.iter().sum::<f64>() / rates.len() as f64;
    assert!(mean(&exposed) > 25.0, "{exposed:?}");
    assert!(mean(&shielded) < 18.0, "{shielded:?}");
}

#[test]
fn about_one_percent_of_passes_have_a_portal_fault() {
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
fn weighbridge_error_is_within_reported_uncertainty() {
    let plan = plan(SEED, 4_000);
    let sensors = Sensors::new(SEED);
    let (mut within_two_sigma, mut with_stated_sigma, mut speeding_trucks, mut unknown_vehicles, mut dead_axles) =
        (0, 0, 0, 0, 0);
    for visit in plan.visits() {
        let weighing = sensors.weighing(visit);
        let truth = &visit.truth;
        let gross_kg = ((truth.true_mass_g + truth.tare_mass_g + visit.truck.mass_g) / 1_000) as i64;
        speeding_trucks += u32::from(weighing.speed_mm_s >= 5_000);
        unknown_vehicles += u32::from(weighing.vehicle_mass_kg.is_none());
        if let Some(sigma) = weighing.sigma_kg {
            with_stated_sigma += 1;
            within_two_sigma += u32::from((weighing.gross_mass_kg - gross_kg).abs() <= 2 * i64::from(sigma) + 10);
        }
        if let Some(vehicle) = weighing.vehicle_mass_kg {
            assert!((vehicle - (visit.truck.mass_g / 1_000) as i64).abs() < 500);
        }
        assert_eq!(weighing.axles_kg.len(), 5);
        let axles: i64 = weighing.axles_kg.iter().map(|kg| i64::from(*kg)).sum();
        if weighing.axles_kg.contains(&0) {
            dead_axles += 1;
        } else {
            assert!((axles - weighing.gross_mass_kg).abs() < weighing.gross_mass_kg / 20);
        }
    }
    let share = f64::from(within_two_sigma) / f64::from(with_stated_sigma);
    assert!((0.93..0.985).contains(&share), "{share}");
    assert!((15..70).contains(&speeding_trucks), "{speeding_trucks}");
    assert!((1..25).contains(&dead_axles), "{dead_axles}");
    assert!((200..360).contains(&unknown_vehicles), "{unknown_vehicles}");
}

#[test]
fn ocr_is_97_percent_correct_and_1_percent_unreadable() {
    let plan = plan(SEED, 10_000);
    let sensors = Sensors::new(SEED);
    let (mut correct, mut unreadable, mut runner_up_correct) = (0, 0, 0);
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
            [] => unreadable += 1,
            [best, ..] if best.text == painted => correct += 1,
            [_, next, ..] if next.text == painted => runner_up_correct += 1,
            _ => {}
        }
    }
    assert!((9_600..9_800).contains(&correct), "{correct}");
    assert!((70..130).contains(&unreadable), "{unreadable}");
    assert!(runner_up_correct > 80, "{runner_up_correct}");
}
