//! Measures identification and hold rates on labelled third-party spectra of 5 s and 60 s.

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
const HELD: i32 = 5_700;

fn samples(path: &Path) -> Vec<RadiationSample> {
    let record = n42::read(&std::fs::read(path).unwrap()).unwrap();
    let classes = [
        n42::SampleClass::Background,
        n42::SampleClass::Foreground,
        n42::SampleClass::Unspecified,
    ];
    let all = classes.into_iter().flat_map(|class| record.of_class(class));
    all.cloned().map(RadiationSample::from).collect()
}

fn interpreted(samples: &[RadiationSample], background: &[RadiationSample]) -> Interpretation {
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
    let folder = PathBuf::from(std::env::var_os("PORTCULLIS_TEST_DATA").unwrap_or_default()).join("recorded");
    let Ok(labels) = std::fs::read_to_string(folder.join("labels.csv")) else {
        portcullis_test_support::Missing::OutsideData.skip("recorded/labels.csv");
        return;
    };
    let only = std::env::var("SPECTRA").unwrap_or_default();
    let mut backgrounds = BTreeMap::new();
    let mut rates: BTreeMap<(&str, &str, &str), (usize, usize)> = BTreeMap::new();
    for line in labels.lines().skip(1) {
        let cells: Vec<&str> = line.split(',').collect();
        let [
            file,
            "spectrum",
            set,
            _,
            background,
            seconds,
            class,
            nuclides,
            in_library,
            ..,
        ] = cells[..]
        else {
            continue;
        };
        let paired = folder.join(file.replace("-5s.", "-60s.")).exists();
        if class == "none" || !paired || !only.split(',').any(|part| file.contains(part)) {
            continue;
        }
        let background = backgrounds
            .entry(background)
            .or_insert_with(|| samples(&folder.join(background)));
        let found = interpreted(&samples(&folder.join(file)), background);
        let named = found.findings.iter().find(|one| one.code == FindingCode::NuclideFound);
        let mut names = named.iter().flat_map(|one| one.detail.split([' ', ',']));
        let identified = names.any(|name| nuclides.split('|').any(|right| right == name));
        let held = found.weights.of(ThreatFamily::Nuclear) >= HELD;
        let class = if matches!(class, "natural" | "medical") {
            "harmless"
        } else {
            class
        };
        let figures = [(class, held)]
            .into_iter()
            .chain((in_library == "1").then_some(("identified", identified)));
        for (figure, happened) in figures {
            for set in [set, "all"] {
                let (events, total) = rates.entry((set, figure, seconds)).or_default();
                (*events, *total) = (*events + usize::from(happened), *total + 1);
            }
        }
    }
    assert!(!rates.is_empty(), "no spectrum matches {only}");
    for ((set, figure, seconds), (events, total)) in rates {
        let held = if figure == "identified" { "" } else { " held" };
        println!("{set}, {seconds} s, {figure}{held}: {events} of {total}");
    }
}
