use portcullis_domain::manifest::GoodsItem;
use portcullis_domain::reading::Iq;
use proptest::prelude::*;

use super::statistic::MatchedFilter;
use super::train::EchoTrain;
use super::*;
use crate::test_noise::TestRng;
use portcullis_domain::visit::NqrStatus;

/// Parameters of a simulated NQR measurement.
#[derive(Clone, Copy)]
struct Scene {
    carrier_hz: u32,
    spacing_us: u32,
    echoes: u32,
    /// A resonance line: frequency in hertz, first-echo amplitude in picovolts, and decay time in seconds.
    line: Option<(f64, f64, f64)>,
    /// An interfering tone: frequency in hertz, amplitude in picovolts, and whether a noise reference records it too.
    tone: Option<(f64, f64, bool)>,
    /// Coil ringing: amplitude at the start of the window in picovolts, and decay time in seconds.
    ringing: Option<(f64, f64)>,
    /// Standard deviation of the noise in each of I and Q, in picovolts.
    noise_pv: f64,
    /// Autoregressive coefficient of the noise. Positive values concentrate the noise in the middle of the band.
    noise_correlation: f64,
    quality_factor: u32,
    kelvin: Option<f64>,
}

/// A scene with only noise, at the carrier frequency for the explosive RDX. It has 64 echoes, 500 us apart, and each
/// has 48 samples at 100 kHz.
const QUIET: Scene = Scene {
    carrier_hz: 3_410_000,
    spacing_us: 500,
    echoes: 64,
    line: None,
    tone: None,
    ringing: None,
    noise_pv: 1_000.0,
    noise_correlation: 0.0,
    quality_factor: 100,
    kelvin: Some(297.0),
};

const SAMPLES_PER_ECHO: usize = 48;

fn simulate(scene: &Scene, seed: u64) -> NqrWaveform {
    let mut rng = TestRng(seed.wrapping_mul(0x2545_f491_4f6c_dd1d).wrapping_add(1));
    let rate = 100_000.0;
    let spacing_s = f64::from(scene.spacing_us) * 1e-6;
    let start_s = spacing_s / 2.0 - 0.5 * SAMPLES_PER_ECHO as f64 / rate;
    let mut previous = (0.0, 0.0);
    let mut sample = |time: f64, extra: (f64, f64)| {
        let white_noise = (rng.normal() * scene.noise_pv, rng.normal() * scene.noise_pv);
        let value = (
            white_noise.0 + scene.noise_correlation * previous.0,
            white_noise.1 + scene.noise_correlation * previous.1,
        );
        previous = value;
        let tone = scene.tone.map_or((0.0, 0.0), |(hertz, picovolts, _)| {
            let phase = std::f64::consts::TAU * (hertz - f64::from(scene.carrier_hz)) * time + 0.7;
            (picovolts * phase.cos(), picovolts * phase.sin())
        });
        let count = |value: f64| (value / 0.25).round() as i32;
        Iq {
            i: count(value.0 + tone.0 + extra.0),
            q: count(value.1 + tone.1 + extra.1),
        }
    };
    let has_reference = scene.tone.is_none_or(|(_, _, has_reference)| has_reference);
    let reference = if has_reference {
        (0..1_024)
            .map(|number| sample(f64::from(number) / rate - 1.0, (0.0, 0.0)))
            .collect()
    } else {
        Vec::new()
    };
    let mut echo_train = Vec::new();
    for echo in 0..scene.echoes {
        for number in 0..SAMPLES_PER_ECHO {
            let since_pulse = start_s + number as f64 / rate;
            let t = since_pulse - spacing_s / 2.0;
            let pulse_time = f64::from(echo) * spacing_s;
            let mut extra = scene.line.map_or((0.0, 0.0), |(hertz, picovolts, decay)| {
                let phase = std::f64::consts::TAU * (hertz - f64::from(scene.carrier_hz)) * t + 2.1;
                let amplitude = picovolts * (-pulse_time / decay - std::f64::consts::PI * 300.0 * t.abs()).exp();
                (amplitude * phase.cos(), amplitude * phase.sin())
            });
            if let Some((picovolts, decay)) = scene.ringing {
                extra.0 += picovolts * (-(since_pulse - start_s) / decay).exp();
            }
            echo_train.push(sample(pulse_time + since_pulse, extra));
        }
    }
    NqrWaveform {
        carrier_hz: scene.carrier_hz,
        sample_rate_hz: 100_000,
        femtovolts_per_count: 250,
        echoes: scene.echoes,
        echo_spacing_us: scene.spacing_us,
        window_start_us: (start_s * 1e6) as u32,
        goods_temperature_mk: scene.kelvin.map(|kelvin| (kelvin * 1_000.0) as u32),
        quality_factor: scene.quality_factor,
        quality_factor_empty: 100,
        picovolts_per_mole: 50,
        echo_train,
        reference,
    }
}

fn interpret_scene(scene: &Scene, seed: u64) -> Interpretation {
    NqrInterpreter::new().push(&simulate(scene, seed), &Manifest::default())
}

fn explosives_weight(result: &Interpretation) -> i32 {
    result.weights.for_family(ThreatFamily::Explosives)
}

fn detected_substance(result: &Interpretation) -> Option<&str> {
    let found = |finding: &&Finding| finding.code == FindingCode::NqrLineFound;
    result.findings.iter().find(found).map(|finding| finding.field.as_str())
}

fn has_finding(result: &Interpretation, code: FindingCode) -> bool {
    result.findings.iter().any(|finding| finding.code == code)
}

/// The amplitude of 2 kg of RDX with the calibration in [`simulate`]: 2 kg x 4.502 mol/kg x 50 pV/mol.
const TWO_KG_PV: f64 = 450.0;
const RDX: Scene = Scene {
    line: Some((3_410_200.0, TWO_KG_PV, 0.010)),
    ..QUIET
};

#[test]
fn reliably_detects_two_kg_of_rdx() {
    let results: Vec<_> = (0..40).map(|seed| interpret_scene(&RDX, seed)).collect();
    let found = results
        .iter()
        .filter(|result| detected_substance(result) == Some("RDX"))
        .count();
    assert!(found >= 36, "{found} of 40");
    let mut weights: Vec<i32> = results.iter().map(explosives_weight).collect();
    weights.sort_unstable();
    assert!(weights[4] > 10_000 && weights[20] == WEIGHT_CAP, "{weights:?}");
    assert!(
        results
            .iter()
            .all(|result| result.ability == DetectionCapability::Clear),
        "{:?}",
        results[0]
    );
}

#[test]
#[ignore = "slow: statistics"]
fn false_alarm_rate_is_within_the_stated_bound() {
    const TRIALS: u64 = 2_000;
    let mut alarms = 0;
    let mut sum = 0.0;
    for seed in 0..TRIALS {
        let result = interpret_scene(&QUIET, seed);
        alarms += u32::from(detected_substance(&result).is_some());
        // Without a threat, the likelihood ratio should average 1.
        sum += 10_f64.powf(f64::from(explosives_weight(&result)) / 10_000.0);
    }
    // At a rate of 1 in 1,000, eight or more alarms in 2,000 trials have a probability below 1 in 800.
    assert!(alarms <= 7, "{alarms}");
    let mean = sum / TRIALS as f64;
    assert!((0.7..1.5).contains(&mean), "{mean}");
}

#[test]
fn score_is_exponential_in_white_and_coloured_noise() {
    for noise_correlation in [0.0, 0.8] {
        let scene = Scene {
            noise_correlation,
            ..QUIET
        };
        let line = &LineTable::built_in().substances[0].lines[0];
        let trials = 2_000;
        let mut exceedances = [0; 2];
        for seed in 0..trials {
            let train = EchoTrain::new(&simulate(&scene, seed)).unwrap();
            let score = MatchedFilter::new(&train, line).fit(3_413_000.0).unwrap().score;
            exceedances[0] += u32::from(score > 10_f64.ln());
            exceedances[1] += u32::from(score > 1_000_f64.ln());
        }
        // Expect 10 % and 0.1 % of trials, within four binomial standard deviations.
        assert!((146..=254).contains(&exceedances[0]), "{exceedances:?}");
        assert!(exceedances[1] <= 8, "{exceedances:?}");
    }
}

#[test]
fn negative_evidence_scales_with_sensitivity() {
    let median = |scene: &Scene| {
        let mut weights: Vec<i32> = (0..21)
            .map(|seed| explosives_weight(&interpret_scene(scene, seed)))
            .collect();
        weights.sort_unstable();
        weights[10]
    };
    let clear = median(&QUIET);
    // RDX is a quarter of the explosives prior and 30 % of threats are undetectable, so the weight is limited to about
    // -0.8 decibans.
    assert!((-900..-300).contains(&clear), "{clear}");
    let noisy = median(&Scene {
        noise_pv: 2_500.0,
        ..QUIET
    });
    assert!((clear + 100..0).contains(&noisy), "{noisy}");
}

#[test]
fn steady_tone_at_line_frequency_does_not_alarm() {
    for (hertz, in_reference) in [
        (3_410_200.0, true),
        (3_410_200.0, false),
        // Tones that are exactly or nearly synchronous with the pulses.
        (3_410_000.0, false),
        (3_412_000.0, false),
        (3_410_003.0, false),
        (3_410_010.0, false),
        (3_410_030.0, false),
    ] {
        for picovolts in [100.0, 1_000.0, 30_000.0] {
            for seed in 0..8 {
                let scene = Scene {
                    tone: Some((hertz, picovolts, in_reference)),
                    ..QUIET
                };
                let result = interpret_scene(&scene, seed);
                assert_eq!(
                    detected_substance(&result),
                    None,
                    "{hertz} {picovolts} {in_reference} {seed}: {result:?}"
                );
                assert!(
                    explosives_weight(&result) < 8_000,
                    "{hertz} {picovolts} {in_reference} {seed}: {result:?}"
                );
            }
        }
    }
}

#[test]
fn strong_tone_is_reported_and_does_not_mask_distant_line() {
    let scene = Scene {
        tone: Some((3_425_000.0, 20_000.0, true)),
        ..RDX
    };
    assert_eq!(detected_substance(&interpret_scene(&scene, 3)), Some("RDX"));
    let near = Scene {
        tone: Some((3_411_000.0, 20_000.0, true)),
        ..QUIET
    };
    assert!(has_finding(&interpret_scene(&near, 3), FindingCode::NqrInterference));
}

#[test]
fn detects_temperature_shifted_line_with_or_without_thermometer() {
    for delta_k in [-20.0, 20.0] {
        let shifted_line = Scene {
            line: Some((3_410_200.0 - 60.0 * delta_k, 1.5 * TWO_KG_PV, 0.010)),
            ..QUIET
        };
        for kelvin in [None, Some(297.0 + delta_k)] {
            let scene = Scene { kelvin, ..shifted_line };
            let found = (0..20)
                .filter(|seed| detected_substance(&interpret_scene(&scene, *seed)) == Some("RDX"))
                .count();
            assert!(found >= 18, "{delta_k} K, {kelvin:?}: {found} of 20");
        }
    }
}

#[test]
fn detects_low_frequency_tnt_line() {
    let scene = Scene {
        carrier_hz: 850_000,
        spacing_us: 1_000,
        echoes: 128,
        line: Some((842_300.0, 600.0, 0.030)),
        ..QUIET
    };
    let found = (0..20)
        .filter(|seed| detected_substance(&interpret_scene(&scene, *seed)) == Some("TNT"))
        .count();
    assert!(found >= 18, "{found} of 20");
}

#[test]
fn chlorate_window_follows_temperature() {
    let scene = Scene {
        carrier_hz: 28_048_000,
        line: Some((28_096_600.0 - 49_000.0, 900.0, 0.006)),
        kelvin: Some(307.0),
        ..QUIET
    };
    let found =
        (0..20).filter(|seed| detected_substance(&interpret_scene(&scene, *seed)) == Some("potassium chlorate"));
    let found = found.count();
    assert!(found >= 17, "{found} of 20");
    // The line shifts by 49 kHz per 10 K, so at 297 K this frequency cannot be chlorate.
    let colder = Scene {
        kelvin: Some(297.0),
        ..scene
    };
    assert!((0..20).all(|seed| detected_substance(&interpret_scene(&colder, seed)).is_none()));
}

#[test]
fn metal_shielding_gives_no_evidence() {
    for line in [None, RDX.line] {
        let shielded = interpret_scene(
            &Scene {
                quality_factor: 39,
                line,
                ..QUIET
            },
            1,
        );
        assert_eq!(
            (shielded.ability, shielded.weights),
            (DetectionCapability::Shielded, Weights::ZERO)
        );
        assert!(has_finding(&shielded, FindingCode::NqrMetalLoad));
    }
    let degraded = interpret_scene(
        &Scene {
            quality_factor: 70,
            ..QUIET
        },
        1,
    );
    assert_eq!(degraded.ability, DetectionCapability::Degraded);
    assert!(has_finding(&degraded, FindingCode::NqrMetalLoad));
    let implausible = interpret_scene(
        &Scene {
            quality_factor: 126,
            ..QUIET
        },
        1,
    );
    // `Shielded` marks any inconclusive reading, even if metal is not the cause.
    assert_eq!(implausible.ability, DetectionCapability::Shielded);
    assert!(has_finding(&implausible, FindingCode::NqrUnusable));
}

#[test]
fn detects_line_after_trimming_ringing() {
    // Ringing decays with the time constant Q / (pi f), here 100 / (pi x 3.41 MHz) = 9.3 us.
    let scene = Scene {
        ringing: Some((3e6, 9.3e-6)),
        ..RDX
    };
    let found = (0..20)
        .filter(|seed| detected_substance(&interpret_scene(&scene, *seed)) == Some("RDX"))
        .count();
    assert!(found >= 15, "{found} of 20");
    let quiet = Scene { line: None, ..scene };
    assert!((0..40).all(|seed| detected_substance(&interpret_scene(&quiet, seed)).is_none()));
    // At 423 kHz the same coil rings eight times as long, which covers the whole 0.5 ms window.
    let low_frequency = interpret_scene(
        &Scene {
            carrier_hz: 423_500,
            ringing: Some((3e6, 75e-6)),
            ..QUIET
        },
        1,
    );
    assert_eq!(
        (low_frequency.ability, low_frequency.weights),
        (DetectionCapability::Shielded, Weights::ZERO)
    );
    assert!(has_finding(&low_frequency, FindingCode::NqrRinging));
}

#[test]
fn fertiliser_explains_ammonium_nitrate_and_nothing_else() {
    let scene = Scene {
        carrier_hz: 423_000,
        spacing_us: 5_000,
        echoes: 200,
        line: Some((423_600.0, 500.0, 0.3)),
        ..QUIET
    };
    let declared = |code: &str| Manifest {
        goods: vec![GoodsItem {
            commodity_code: code.into(),
            ..GoodsItem::default()
        }],
        ..Manifest::default()
    };
    let reading = simulate(&scene, 5);
    let unexplained = NqrInterpreter::new().push(&reading, &declared("080390"));
    assert_eq!(detected_substance(&unexplained), Some("ammonium nitrate"));
    assert!(explosives_weight(&unexplained) > 20_000, "{unexplained:?}");
    let explained = NqrInterpreter::new().push(&reading, &declared("310230"));
    assert_eq!(
        (detected_substance(&explained), explosives_weight(&explained)),
        (None, 0)
    );
    assert!(has_finding(&explained, FindingCode::NqrLineExplained));
}

#[test]
fn evidence_accumulates_over_carriers_and_ignores_blind_ones() {
    let mut interpreter = NqrInterpreter::new();
    let first = interpreter.push(&simulate(&QUIET, 1), &Manifest::default());
    let blind = interpreter.push(
        &simulate(
            &Scene {
                carrier_hz: 2_000_000,
                ..QUIET
            },
            1,
        ),
        &Manifest::default(),
    );
    assert!(has_finding(&blind, FindingCode::NqrBlind));
    assert_eq!(
        (blind.weights, blind.ability),
        (first.weights, DetectionCapability::Degraded)
    );
    let tnt = Scene {
        carrier_hz: 850_000,
        spacing_us: 1_000,
        echoes: 128,
        ..QUIET
    };
    let combined = interpreter.push(&simulate(&tnt, 2), &Manifest::default());
    assert!(
        explosives_weight(&combined) < explosives_weight(&first),
        "{combined:?} {first:?}"
    );
}

#[test]
fn short_train_or_weak_coil_is_reported_as_blind() {
    let short = interpret_scene(
        &Scene {
            carrier_hz: 423_000,
            echoes: 16,
            ..QUIET
        },
        1,
    );
    let mut weak = simulate(&QUIET, 1);
    weak.picovolts_per_mole = 5;
    for result in [short, NqrInterpreter::new().push(&weak, &Manifest::default())] {
        assert_eq!(
            (result.ability, result.weights),
            (DetectionCapability::Shielded, Weights::ZERO)
        );
        assert!(has_finding(&result, FindingCode::NqrBlind), "{result:?}");
    }
}

#[test]
fn missing_noise_reference_degrades_the_reading() {
    let mut reading = simulate(&QUIET, 1);
    reading.reference.clear();
    let result = NqrInterpreter::new().push(&reading, &Manifest::default());
    assert_eq!(result.ability, DetectionCapability::Degraded);
    assert!(has_finding(&result, FindingCode::NqrReferenceMissing));
}

#[test]
fn dead_receiver_gives_no_evidence() {
    for value in [
        Iq::default(),
        Iq { i: 7, q: -7 },
        Iq {
            i: i32::MAX,
            q: i32::MIN,
        },
    ] {
        let mut reading = simulate(&QUIET, 1);
        reading.echo_train.fill(value);
        reading.reference.fill(value);
        let result = NqrInterpreter::new().push(&reading, &Manifest::default());
        assert_eq!(
            (result.ability, result.weights),
            (DetectionCapability::Shielded, Weights::ZERO),
            "{value:?}"
        );
    }
}

/// Two kilograms of cocaine base.
const COCAINE: Scene = Scene {
    carrier_hz: 3_817_000,
    spacing_us: 1_000,
    echoes: 256,
    line: Some((3_817_000.0, 330.0, 0.081)),
    ..QUIET
};

fn check(table: &LineTable, scenes: &[Scene]) -> PackageCheck {
    let readings: Vec<NqrWaveform> = scenes.iter().map(|scene| simulate(scene, 1)).collect();
    PackageCheck::from_readings(&readings, table, &Manifest::default())
}

fn detection<'a>(check: &'a PackageCheck, name: &str) -> &'a Detection {
    &check
        .substances
        .iter()
        .find(|result| result.name == name)
        .unwrap()
        .detection
}

#[test]
fn a_cocaine_line_counts_for_narcotics_and_not_for_explosives() {
    for seed in 0..10 {
        let result = interpret_scene(&COCAINE, seed);
        assert_eq!(detected_substance(&result), Some("cocaine base"), "{result:?}");
        assert!(
            result.weights.for_family(ThreatFamily::Narcotics) > 10_000,
            "{result:?}"
        );
        assert_eq!(explosives_weight(&result), 0);
    }
    assert_eq!(interpret_scene(&RDX, 1).weights.for_family(ThreatFamily::Narcotics), 0);
}

#[test]
fn detected_line_counts_even_far_below_candidate_masses() {
    let mut reading = simulate(&COCAINE, 1);
    reading.picovolts_per_mole *= 100;
    let result = NqrInterpreter::new().push(&reading, &Manifest::default());
    assert_eq!(detected_substance(&result), Some("cocaine base"));
    assert!(
        result.weights.for_family(ThreatFamily::Narcotics) > 10_000,
        "{result:?}"
    );
}

#[test]
fn weak_coil_still_detects_large_mass() {
    let mut reading = simulate(&COCAINE, 1);
    reading.picovolts_per_mole = 1;
    let result = NqrInterpreter::new().push(&reading, &Manifest::default());
    assert_eq!(
        (detected_substance(&result), result.ability),
        (Some("cocaine base"), DetectionCapability::Degraded)
    );
}

#[test]
fn ammonium_nitrate_is_found_at_its_upper_line_in_cold_and_in_warm_goods() {
    for delta_k in [-20.0, 20.0] {
        let scene = Scene {
            carrier_hz: 497_000,
            spacing_us: 5_000,
            echoes: 200,
            line: Some((497_000.0 - 460.0 * delta_k, 500.0, 0.3)),
            kelvin: Some(297.0 + delta_k),
            ..QUIET
        };
        assert_eq!(
            detected_substance(&interpret_scene(&scene, 1)),
            Some("ammonium nitrate"),
            "{delta_k}"
        );
    }
}

#[test]
fn lane_interpreter_clamps_negative_weights_to_zero() {
    use portcullis_domain::evidence::Modality;
    use portcullis_domain::reading::ReadingContent;

    let (manifest, equipment) = (Manifest::default(), "MSKU1234565".parse().unwrap());
    let lane_weights = |scene: &Scene| {
        let declared = crate::DeclaredContainer {
            manifest: &manifest,
            equipment: &equipment,
        };
        let reading = ReadingContent::Nqr(simulate(scene, 1));
        let result = crate::Interpreter::new(Modality::Nqr).push(&reading, declared);
        result.unwrap().weights
    };
    for scene in [QUIET, Scene { line: None, ..COCAINE }] {
        assert!(interpret_scene(&scene, 1).weights.0.iter().any(|weight| *weight < 0));
        assert_eq!(lane_weights(&scene), Weights::ZERO);
    }
    assert_eq!(lane_weights(&COCAINE), interpret_scene(&COCAINE, 1).weights);
}

#[test]
fn masking_by_strong_benign_line_is_inconclusive() {
    let benign_medicine = Scene {
        line: Some((3_827_000.0, 100_000.0, 0.010)),
        ..COCAINE
    };
    let result = interpret_scene(&benign_medicine, 1);
    assert_eq!((detected_substance(&result), result.weights), (None, Weights::ZERO));
    assert!(has_finding(&result, FindingCode::NqrInterference));
    let checked = check(LineTable::built_in(), &[benign_medicine]);
    assert!(matches!(detection(&checked, "carbamazepine"), Detection::Found { .. }));
    let by = "carbamazepine".to_owned();
    assert_eq!(*detection(&checked, "cocaine base"), Detection::Masked { by });
    assert_eq!(checked.verdict(), NqrStatus::Inconclusive);
    // The second line of cocaine base is not masked.
    let other_line = Scene {
        carrier_hz: 3_718_000,
        line: Some((3_718_000.0, 330.0, 0.075)),
        ..COCAINE
    };
    for scenes in [[benign_medicine, other_line], [other_line, benign_medicine]] {
        let both = check(LineTable::built_in(), &scenes);
        let alarms: Vec<_> = both.alarms().map(|alarm| (alarm.name.as_str(), alarm.family)).collect();
        assert_eq!(alarms, [("cocaine base", Some(ThreatFamily::Narcotics))]);
        assert_eq!(both.verdict(), NqrStatus::Alarm);
    }
}

#[test]
fn detection_limit_is_accurate_and_absent_for_unchecked_substances() {
    let empty = Scene { line: None, ..COCAINE };
    let checked = check(LineTable::built_in(), &[empty]);
    assert_eq!(checked.verdict(), NqrStatus::NoAlarm);
    assert_eq!(*detection(&checked, "RDX"), Detection::NotChecked);
    let Detection::NotFound { limit_kg } = *detection(&checked, "cocaine base") else {
        panic!("{checked:?}");
    };
    let detection_count = |kg: f64| {
        let line = Some((3_817_000.0, kg * 3.297 * 50.0, 0.081));
        let is_detected =
            |seed: &u64| detected_substance(&interpret_scene(&Scene { line, ..COCAINE }, *seed)).is_some();
        (0..60).filter(is_detected).count()
    };
    assert!(
        detection_count(limit_kg) >= 46 && detection_count(limit_kg / 2.0) <= 30,
        "{limit_kg}"
    );

    let in_steel = check(
        LineTable::built_in(),
        &[Scene {
            quality_factor: 10,
            ..COCAINE
        }],
    );
    assert!(
        in_steel
            .substances
            .iter()
            .all(|result| result.detection == Detection::NotChecked)
    );
    assert_eq!(in_steel.findings[0].code, FindingCode::NqrMetalLoad);
}

#[test]
fn custom_substance_is_detected_only_with_extended_table() {
    let rows = "substance,family,khz,khz_tolerance,hz_per_k,hz_per_k_tolerance,width_hz,decay_ms,moles_per_kg,source
HMX,explosives,3737,1,-20,50,1380,125,6.75,NRL table";
    let table = LineTable::built_in_extended_with(rows.as_bytes()).unwrap();
    let scene = Scene {
        carrier_hz: 3_770_000,
        line: Some((3_737_000.0, 700.0, 0.125)),
        ..COCAINE
    };
    assert_eq!(check(LineTable::built_in(), &[scene]).alarms().count(), 0);
    let checked = check(&table, &[scene]);
    assert_eq!(
        Vec::from_iter(checked.alarms().map(|alarm| alarm.name.as_str())),
        ["HMX"]
    );
}

fn iq() -> impl Strategy<Value = Iq> {
    prop_oneof![
        (any::<i32>(), any::<i32>()).prop_map(|(i, q)| Iq { i, q }),
        (-2_i32..2, -2_i32..2).prop_map(|(i, q)| Iq { i, q }),
    ]
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(200))]

    #[test]
    fn arbitrary_readings_never_panic_and_inconclusive_ones_have_zero_weight(
        numbers in prop::array::uniform9(prop_oneof![any::<u32>(), 0_u32..2_000, Just(0), Just(u32::MAX)]),
        valid_header in any::<bool>(),
        kelvin in prop::option::of(any::<u32>()),
        echo_train in prop::collection::vec(iq(), 0..1_200),
        reference in prop::collection::vec(iq(), 0..300),
    ) {
        let mut reading = NqrWaveform {
            carrier_hz: numbers[0],
            sample_rate_hz: numbers[1],
            femtovolts_per_count: numbers[2],
            echoes: numbers[3],
            echo_spacing_us: numbers[4],
            window_start_us: numbers[5],
            goods_temperature_mk: kelvin,
            quality_factor: numbers[6],
            quality_factor_empty: numbers[7],
            picovolts_per_mole: numbers[8],
            echo_train,
            reference,
        };
        if valid_header {
            // Use valid parameters so that the samples are actually processed.
            let good = simulate(&Scene { echoes: 16, ..QUIET }, 1);
            let echo_train = reading.echo_train.iter().copied().cycle();
            let echo_train = echo_train.take(good.echo_train.len()).collect();
            reading = NqrWaveform { echo_train, reference: reading.reference, ..good };
        }
        let result = NqrInterpreter::new().push(&reading, &Manifest::default());
        prop_assert!(explosives_weight(&result).abs() <= WEIGHT_CAP);
        if result.ability == DetectionCapability::Shielded {
            prop_assert_eq!(result.weights, Weights::ZERO);
        }
    }
}
