//! Measures how often the nuclide is identified, and how often the container would be held for inspection. Uses
//! labelled third-party spectra with measurement times of 5 s and 60 s.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use portcullis_detectors::Interpretation;
use portcullis_detectors::n42;
use portcullis_detectors::radiation::PortalInterpreter;
use portcullis_domain::evidence::ThreatFamily;
use portcullis_domain::finding::FindingCode;
use portcullis_domain::manifest::Manifest;
use portcullis_domain::reading::RadiationSample;

/// The shipped policy's hold threshold, in milli-decibans.
const HOLD_THRESHOLD: i32 = 5_700;

fn samples(path: &Path) -> Vec<RadiationSample> {
    let record = n42::read(&std::fs::read(path).unwrap()).unwrap();
    let classes = [
        n42::SampleClass::Background,
        n42::SampleClass::Foreground,
        n42::SampleClass::Unspecified,
    ];
    let all = classes.into_iter().flat_map(|class| record.samples_of_class(class));
    all.cloned().map(RadiationSample::from).collect()
}

fn interpret_pass(samples: &[RadiationSample], background: &[RadiationSample]) -> Interpretation {
    let mut portal = PortalInterpreter::new(&samples[0], background, &Manifest::default());
    for sample in samples {
        portal.push(sample);
    }
    portal.finish()
}

/// Counts only sources measured at both durations, so that the rates are comparable. Set `SPECTRA` to comma-separated
/// path fragments to filter the files.
#[test]
#[ignore = "manual: prints rates by detector; takes minutes"]
#[allow(clippy::print_stdout, reason = "prints the measured rates")]
fn measure_labelled_spectra() {
    let dir = PathBuf::from(std::env::var_os("PORTCULLIS_TEST_DATA").unwrap_or_default()).join("recorded");
    let Ok(labels) = std::fs::read_to_string(dir.join("labels.csv")) else {
        portcullis_test_support::Missing::OutsideData.skip("recorded/labels.csv");
        return;
    };
    let path_filter = std::env::var("SPECTRA").unwrap_or_default();
    let mut backgrounds = BTreeMap::new();
    let mut rates: BTreeMap<(&str, &str, &str), (usize, usize)> = BTreeMap::new();
    for line in labels.lines().skip(1) {
        let fields: Vec<&str> = line.split(',').collect();
        let [
            file,
            "spectrum",
            data_set,
            _,
            background,
            seconds,
            class,
            nuclides,
            in_library,
            ..,
        ] = fields[..]
        else {
            continue;
        };
        let has_both_durations = dir.join(file.replace("-5s.", "-60s.")).exists();
        if class == "none" || !has_both_durations || !path_filter.split(',').any(|part| file.contains(part)) {
            continue;
        }
        let background = backgrounds
            .entry(background)
            .or_insert_with(|| samples(&dir.join(background)));
        let result = interpret_pass(&samples(&dir.join(file)), background);
        let identification = result
            .findings
            .iter()
            .find(|finding| finding.code == FindingCode::NuclideFound);
        let mut names = identification
            .iter()
            .flat_map(|finding| finding.detail.split([' ', ',']));
        let identified = names.any(|name| nuclides.split('|').any(|expected| expected == name));
        let held = result.weights.for_family(ThreatFamily::Nuclear) >= HOLD_THRESHOLD;
        let class = if matches!(class, "natural" | "medical") {
            "harmless"
        } else {
            class
        };
        let metrics = [(class, held)]
            .into_iter()
            .chain((in_library == "1").then_some(("identified", identified)));
        for (metric, happened) in metrics {
            for data_set in [data_set, "all"] {
                let (events, total) = rates.entry((data_set, metric, seconds)).or_default();
                (*events, *total) = (*events + usize::from(happened), *total + 1);
            }
        }
    }
    assert!(!rates.is_empty(), "no spectrum matches {path_filter}");
    for ((data_set, metric, seconds), (events, total)) in rates {
        let suffix = if metric == "identified" { "" } else { " held" };
        println!("{data_set}, {seconds} s, {metric}{suffix}: {events} of {total}");
    }
}
