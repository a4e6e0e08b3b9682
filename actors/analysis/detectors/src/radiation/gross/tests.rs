//! Tests the gross-count alarms against a simulated radiation portal with plastic scintillator panels.

use portcullis_domain::evidence::{DetectionCapability, ThreatFamily};
use portcullis_domain::finding::FindingCode;
use portcullis_domain::manifest::{GoodsItem, Manifest};
use portcullis_domain::reading::DetectorMaterial;

use super::site::{BASE_SITE, CAESIUM, COBALT, POTASSIUM, PanelOutput, Pass, Site, Source, URANIUM_235};
use crate::radiation::{PortalInterpreter, UNEXPLAINED_WEIGHT, VERSION};
use crate::test_noise::TestRng;
use crate::{Interpretation, WEIGHT_CAP};

/// The approximate weight of evidence, in milli-decibans, at which the policy that ships with Portcullis holds a
/// container for inspection.
const HOLD_WEIGHT: i32 = 5_700;
const WITH_WINDOWS: Site = Site {
    output: PanelOutput::Windows,
    ..BASE_SITE
};
const ONE_HZ: Site = Site {
    sample_s: 1.0,
    ..WITH_WINDOWS
};
const NO_BACKGROUND: Site = Site {
    background_s: 0.0,
    ..BASE_SITE
};

fn manifest_with(code: &str, tonnes: f64) -> Manifest {
    Manifest {
        goods: vec![GoodsItem {
            commodity_code: code.into(),
            gross_mass_g: Some((tonnes * 1e6) as u64),
            ..GoodsItem::default()
        }],
        ..Manifest::default()
    }
}

fn fertiliser() -> Manifest {
    manifest_with("310420", 22.0)
}

fn interpret(pass: &Pass, manifest: &Manifest) -> Interpretation {
    let mut portal = PortalInterpreter::new(&pass.samples[0], &pass.background, manifest);
    for sample in &pass.samples {
        let so_far = portal.push(sample);
        let conclusions = [FindingCode::GammaUnexplained, FindingCode::NaturalExplained];
        assert!(
            conclusions.iter().all(|code| !has_finding(&so_far, *code)),
            "{so_far:?}"
        );
    }
    portal.finish()
}

fn has_finding(result: &Interpretation, code: FindingCode) -> bool {
    result.findings.iter().any(|finding| finding.code == code)
}

fn weight(result: &Interpretation) -> i32 {
    result.weights.for_family(ThreatFamily::Nuclear)
}

fn is_held(result: &Interpretation) -> bool {
    has_finding(result, FindingCode::GammaUnexplained)
        || has_finding(result, FindingCode::NeutronAlarm)
        || weight(result) >= HOLD_WEIGHT
}

/// Simulates `passes` passes and returns the number that are held.
fn count_held(site: Site, sources: &[Source], manifest: &Manifest, passes: u64) -> usize {
    (0..passes)
        .filter(|seed| is_held(&interpret(&site.simulate_pass(*seed, sources), manifest)))
        .count()
}

/// Asserts that a simulated pass raises an unexplained alarm, and returns that finding's detail.
fn unexplained_detail(site: Site, sources: &[Source], manifest: &Manifest) -> String {
    let result = interpret(&site.simulate_pass(1, sources), manifest);
    assert!(
        weight(&result) >= UNEXPLAINED_WEIGHT && !has_finding(&result, FindingCode::NaturalExplained),
        "{result:?}"
    );
    let unexplained = result
        .findings
        .iter()
        .find(|finding| finding.code == FindingCode::GammaUnexplained);
    unexplained.unwrap().detail.to_string()
}

#[test]
fn at_most_one_quiet_pass_in_five_hundred_is_held() {
    assert!(count_held(WITH_WINDOWS, &[], &Manifest::default(), 500) <= 1);
    for site in [
        BASE_SITE,
        NO_BACKGROUND,
        Site {
            sample_s: 0.1,
            ..BASE_SITE
        },
        ONE_HZ,
    ] {
        assert_eq!(count_held(site, &[], &Manifest::default(), 40), 0, "{site:?}");
    }
}

#[test]
fn five_sigma_alarms_are_held_at_any_sample_rate() {
    for sample_s in [0.1, 0.2, 0.5, 1.0] {
        let passes =
            (0..60).map(|seed| Site { sample_s, ..BASE_SITE }.simulate_pass(seed, &[Source::point(0.5, COBALT)]));
        let alarms: Vec<Pass> = passes.filter(Pass::has_five_sigma_alarm).collect();
        assert!(alarms.len() > 20, "{}", alarms.len());
        for pass in alarms {
            let result = interpret(&pass, &Manifest::default());
            assert!(
                has_finding(&result, FindingCode::GammaAlarm) && has_finding(&result, FindingCode::GammaUnexplained),
                "{result:?}"
            );
            assert!(weight(&result) >= UNEXPLAINED_WEIGHT, "{result:?}");
        }
    }
}

#[test]
fn energy_windows_detect_sources_at_half_the_five_sigma_limit() {
    for output in [PanelOutput::Windows, PanelOutput::Spectra] {
        let held_count = count_held(
            Site { output, ..BASE_SITE },
            &[Source::point(0.25, URANIUM_235)],
            &Manifest::default(),
            30,
        );
        assert!(held_count >= 20, "{output:?}: {held_count}");
    }
}

#[test]
fn detects_single_panel_source_hidden_in_the_total() {
    let source = Source {
        panels: [0.0, 1.0, 0.0, 0.0],
        ..Source::point(0.25, COBALT)
    };
    assert!(count_held(BASE_SITE, &[source], &Manifest::default(), 20) >= 19);
    assert!(!BASE_SITE.simulate_pass(1, &[source]).has_five_sigma_alarm());
    assert!(unexplained_detail(BASE_SITE, &[source], &Manifest::default()).contains("panel G1"));
}

#[test]
fn isolated_spike_does_not_alarm() {
    let mut pass = BASE_SITE.simulate_pass(1, &[]);
    let middle = pass.samples.len() * 3 / 4;
    pass.samples[middle].detectors[1].counts += 300;
    assert!(!is_held(&interpret(&pass, &Manifest::default())));
}

#[test]
fn evaluates_very_short_pass() {
    for (strength, expected) in [(0.0, false), (1.5, true)] {
        let mut pass = BASE_SITE.simulate_pass(2, &[Source::load(strength, CAESIUM)]);
        pass.samples = pass.samples[pass.samples.len() / 2..][..3].to_vec();
        assert_eq!(is_held(&interpret(&pass, &Manifest::default())), expected);
    }
}

#[test]
fn fertiliser_explains_its_own_alarm_and_other_goods_do_not() {
    let load = [Source::load(1.5, POTASSIUM)];
    for site in [BASE_SITE, WITH_WINDOWS, ONE_HZ] {
        assert!(count_held(site, &load, &fertiliser(), 20) <= 2, "{site:?}");
    }
    let result = interpret(&WITH_WINDOWS.simulate_pass(1, &load), &fertiliser());
    assert!(
        has_finding(&result, FindingCode::GammaAlarm) && has_finding(&result, FindingCode::NaturalExplained),
        "{result:?}"
    );
    assert!(
        unexplained_detail(WITH_WINDOWS, &load, &manifest_with("610910", 22.0)).contains("none of the declared goods")
    );
}

#[test]
fn tiles_explain_their_alarm_with_the_code_in_the_description() {
    let (mut tiles, load) = (manifest_with("", 22.0), [Source::load(0.5, POTASSIUM)]);
    tiles.goods[0].description = "GLAZED PORCELAIN TILES HS CODE 69072100".into();
    assert_eq!(count_held(BASE_SITE, &load, &tiles, 3), 3);
    let mut tiles = tiles.into();
    portcullis_domain::goods_text::apply(&mut tiles, &mut Vec::new(), || [0; 16]);
    assert_eq!(count_held(BASE_SITE, &load, &tiles, 3), 0);
}

#[test]
fn goods_explain_an_alarm_only_if_intensity_extent_and_energy_fit() {
    let load = Source::load(1.5, POTASSIUM);
    let one_side = Source {
        panels: [0.48, 0.48, 0.02, 0.02],
        ..load
    };
    let with_neutrons = Source {
        neutron_cps: 30.0,
        ..load
    };
    for (source, manifest, reason) in [
        (Source::load(6.0, POTASSIUM), fertiliser(), "too intense"),
        (load, manifest_with("310420", 0.05), "too intense"),
        (load, manifest_with("080390", 22.0), "too intense"),
        (Source::point(1.5, POTASSIUM), fertiliser(), "too localised"),
        (one_side, fertiliser(), "across the panels"),
        (Source::load(1.5, CAESIUM), fertiliser(), "wrong energy"),
        (with_neutrons, fertiliser(), "neutrons"),
    ] {
        let detail = unexplained_detail(WITH_WINDOWS, &[source], &manifest);
        assert!(detail.contains(reason), "{reason}: {detail}");
    }
}

#[test]
fn goods_cannot_explain_an_alarm_without_a_background() {
    let detail = unexplained_detail(NO_BACKGROUND, &[Source::load(2.5, POTASSIUM)], &fertiliser());
    assert!(detail.contains("without a background"), "{detail}");
}

#[test]
fn a_point_source_inside_fertiliser_is_held() {
    let load = Source::load(1.0, POTASSIUM);
    for (site, point) in [
        (BASE_SITE, Source::point(1.0, COBALT)),
        (WITH_WINDOWS, Source::point(0.5, URANIUM_235)),
    ] {
        let held_count = count_held(site, &[load, point], &fertiliser(), 20);
        assert!(held_count >= 19, "{site:?}: {held_count}");
    }
}

#[test]
fn pass_without_empty_lane_gives_no_negative_weight() {
    let complete_pass = interpret(&NO_BACKGROUND.simulate_pass(3, &[]), &Manifest::default());
    assert!(
        weight(&complete_pass) < 0 && complete_pass.ability == DetectionCapability::Clear,
        "{complete_pass:?}"
    );
    // Keep only samples taken while the radioactive load was in view.
    let mut pass = NO_BACKGROUND.simulate_pass(3, &[Source::load(3.0, CAESIUM)]);
    let count = pass.samples.len();
    pass.samples = pass.samples[count / 2..count * 3 / 4].to_vec();
    let result = interpret(&pass, &Manifest::default());
    assert!(
        weight(&result) >= 0 && result.ability == DetectionCapability::Degraded,
        "{result:?}"
    );
    assert!(has_finding(&result, FindingCode::BackgroundMissing), "{result:?}");
}

#[test]
fn a_dead_panel_is_reported_and_hides_no_source() {
    let mut pass = BASE_SITE.simulate_pass(4, &[Source::load(0.7, COBALT)]);
    pass.samples
        .iter_mut()
        .for_each(|sample| sample.detectors[1].counts = 0);
    let result = interpret(&pass, &Manifest::default());
    assert!(
        is_held(&result) && has_finding(&result, FindingCode::DetectorSilent),
        "{result:?}"
    );
    assert_eq!(result.ability, DetectionCapability::Degraded);
}

#[test]
fn plastic_spectra_are_never_fitted_with_nuclide_templates() {
    let site = Site {
        output: PanelOutput::Spectra,
        ..BASE_SITE
    };
    let mut pass = site.simulate_pass(5, &[Source::point(2.0, CAESIUM)]);
    assert_eq!(
        PortalInterpreter::new(&pass.samples[0], &[], &Manifest::default()).version(),
        VERSION
    );
    // Add a NaI crystal that is too small to detect the source.
    let quiet = site.simulate_pass(5, &[]);
    let quiet_samples = quiet.background.iter().chain(&quiet.samples);
    for (sample, quiet) in pass.background.iter_mut().chain(&mut pass.samples).zip(quiet_samples) {
        let mut crystal = quiet.detectors[1].clone();
        (crystal.name, crystal.description.material) = ("crystal".to_owned(), Some(DetectorMaterial::NaI));
        sample.detectors.push(crystal);
    }
    let result = interpret(&pass, &Manifest::default());
    assert!(
        has_finding(&result, FindingCode::GammaUnexplained) && !has_finding(&result, FindingCode::NuclideFound),
        "{result:?}"
    );
}

#[test]
fn extreme_counts_times_and_windows_give_bounded_weights() {
    let valid = ONE_HZ.simulate_pass(6, &[Source::load(1.5, POTASSIUM)]);
    let mut rng = TestRng(1);
    for _ in 0..200 {
        let mut pass = Pass {
            background: valid.background.clone(),
            samples: valid.samples[..=rng.below(valid.samples.len())].to_vec(),
        };
        let (extreme, field) = ([0, 1, u64::MAX][rng.below(3)], rng.below(6));
        let corruption_rate = rng.uniform() * 1.5;
        for sample in pass.background.iter_mut().chain(&mut pass.samples) {
            if rng.uniform() > corruption_rate {
                continue;
            }
            let panel = &mut sample.detectors[1 + rng.below(4)];
            match field {
                0 => sample.real_time_us = extreme,
                1 => panel.live_time_us = extreme,
                2 => panel.counts = extreme,
                3 => panel.windows[0].counts = extreme,
                4 => panel.windows.truncate(rng.below(4)),
                _ => sample.detectors.truncate(rng.below(4)),
            }
        }
        let result = interpret(&pass, &fertiliser());
        assert!(weight(&result).abs() <= WEIGHT_CAP, "{result:?}");
        assert!(
            result.findings.iter().all(|finding| !finding.detail.contains("NaN")),
            "{result:?}"
        );
    }
}

/// Returns the percentage of `passes` seeds that satisfy `predicate`. The seeds differ from those in the tests above.
fn percent(passes: u64, predicate: impl Fn(u64) -> bool) -> f64 {
    const FIRST_SEED: u64 = 1_000_000;
    100.0
        * (FIRST_SEED..FIRST_SEED + passes)
            .filter(|seed| predicate(*seed))
            .count() as f64
        / passes as f64
}

fn percent_held(site: Site, sources: &[Source], manifest: &Manifest, passes: u64) -> f64 {
    percent(passes, |seed| {
        is_held(&interpret(&site.simulate_pass(seed, sources), manifest))
    })
}

#[test]
#[ignore = "manual: prints measurements; takes a minute or two"]
fn measure_alarms() {
    const STRENGTHS: [f64; 6] = [0.15, 0.25, 0.35, 0.5, 0.7, 1.0];
    let five_sigma_percent = STRENGTHS.map(|strength| {
        percent(100, |seed| {
            BASE_SITE
                .simulate_pass(seed, &[Source::point(strength, COBALT)])
                .has_five_sigma_alarm()
        })
    });
    println!("sources of {STRENGTHS:?} times the background\nfive-sigma rule: {five_sigma_percent:?}");
    let no_goods = Manifest::default();
    for site in [BASE_SITE, WITH_WINDOWS, NO_BACKGROUND, ONE_HZ] {
        println!("{site:?}\n  quiet: {:.2}", percent_held(site, &[], &no_goods, 2_000));
        for (name, energies) in [("Co-60", COBALT), ("Cs-137", CAESIUM), ("U-235", URANIUM_235)] {
            if site.output != PanelOutput::Gross || energies == COBALT {
                let held_percent =
                    STRENGTHS.map(|strength| percent_held(site, &[Source::point(strength, energies)], &no_goods, 100));
                println!("  {name}: {held_percent:?}");
            }
        }
    }
}

#[test]
#[ignore = "manual: prints measurements"]
fn measure_fertiliser() {
    const POINT_STRENGTHS: [f64; 4] = [0.0, 0.5, 1.0, 2.0];
    println!("declared fertiliser with Cs-137 of {POINT_STRENGTHS:?} times the background in it");
    for site in [BASE_SITE, WITH_WINDOWS, ONE_HZ] {
        println!("{site:?}");
        for strength in [0.0, 0.6, 1.0, 2.5] {
            let sources = |point| [Source::load(strength, POTASSIUM), Source::point(point, CAESIUM)];
            let held_percent = POINT_STRENGTHS.map(|point| percent_held(site, &sources(point), &fertiliser(), 50));
            println!("  load of {strength}: {held_percent:?}");
        }
    }
}
