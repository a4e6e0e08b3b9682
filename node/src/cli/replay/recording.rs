//! What was recorded: the samples of a pass, the document they were read from, and a background.

use std::path::Path;

use portcullis_client::channel::chain;
use portcullis_detectors::n42::{Form, RadiationRecord, SampleClass, read};
use portcullis_domain::id::Digest;
use portcullis_domain::manifest::FINDINGS_MAX;
use portcullis_domain::reading::{DetectorCounts, RadiationSample, SourceDocument, Spectrum};
use portcullis_wire::reading::DETECTORS_MAX;

use crate::cli::failure::Failure;
use crate::cli::files;

/// The longest detector name that a reading may carry, in bytes.
const NAME_MAX: usize = 64;
/// The most calibration coefficients that a reading may carry.
const COEFFICIENTS_MAX: usize = 16;

/// A recorded pass.
#[derive(Debug)]
pub(super) struct Recording {
    pub(super) document: SourceDocument,
    /// In the order of the record.
    pub(super) samples: Vec<RadiationSample>,
    /// What the record itself says about the surroundings, summed.
    pub(super) background: Option<RadiationSample>,
}

impl Recording {
    /// Reads a pass.
    pub(super) fn pass(path: &Path) -> Result<Self, Failure> {
        let (document, record) = document(path)?;
        let of_pass = |class| matches!(class, SampleClass::Foreground | SampleClass::Unspecified);
        let samples = samples(&record, of_pass);
        if samples.is_empty() {
            let what = "the record has no measurement of a vehicle, only backgrounds or calibrations";
            return Err(files::failure(path, what).next("give a recorded scan; a background goes to --background"));
        }
        if let Some(many) = samples
            .iter()
            .map(|sample| sample.detectors.len())
            .find(|count| *count > DETECTORS_MAX)
        {
            let what = format!("a sample has {many} detectors; a reading can have {DETECTORS_MAX}");
            return Err(files::failure(path, what).next("split the record by detectors"));
        }
        let background = summed(samples_of(&record, SampleClass::Background));
        Ok(Self {
            document,
            samples,
            background,
        })
    }

    /// Reads a background: the background samples of a record, or all it has if it names none so.
    pub(super) fn background(path: &Path) -> Result<(SourceDocument, RadiationSample), Failure> {
        let (document, record) = document(path)?;
        let named = summed(samples_of(&record, SampleClass::Background));
        let any = || summed(samples(&record, |class| class != SampleClass::Calibration));
        let none = || files::failure(path, "the record has no counts that could be a background");
        let background = named.or_else(any).ok_or_else(none)?;
        Ok((document, background))
    }
}

fn document(path: &Path) -> Result<(SourceDocument, RadiationRecord), Failure> {
    let bytes = files::read(path)?;
    let record = read(&bytes)
        .map_err(|error| files::failure(path, chain(&error)).next("use an ANSI N42.42 record, form of 2006 or 2012"))?;
    let format = match record.form {
        Form::Form2006 => "n42-2006",
        Form::Form2012 => "n42-2012",
    };
    let mut findings = record.findings.clone();
    findings.truncate(FINDINGS_MAX);
    Ok((
        SourceDocument {
            digest: Digest::of(&bytes),
            format: format.to_owned(),
            findings,
        },
        record,
    ))
}

fn samples_of(record: &RadiationRecord, class: SampleClass) -> Vec<RadiationSample> {
    samples(record, |found| found == class)
}

fn samples(record: &RadiationRecord, wanted: impl Fn(SampleClass) -> bool) -> Vec<RadiationSample> {
    record
        .samples
        .iter()
        .filter(|sample| wanted(sample.class))
        .map(|sample| {
            let mut sample = RadiationSample::from(sample.clone());
            sample.detectors.iter_mut().for_each(fit);
            sample
        })
        .collect()
}

/// Cuts what a reading cannot carry: over-long names, and calibrations that nobody could use.
fn fit(detector: &mut DetectorCounts) {
    let end = (0..=NAME_MAX.min(detector.name.len()))
        .rev()
        .find(|at| detector.name.is_char_boundary(*at));
    detector.name.truncate(end.unwrap_or(0));
    if let Some(spectrum) = &mut detector.spectrum {
        let usable = spectrum.calibration_kev.len() <= COEFFICIENTS_MAX
            && spectrum
                .calibration_kev
                .iter()
                .all(|coefficient| coefficient.is_finite());
        if !usable {
            spectrum.calibration_kev.clear();
        }
    }
}

/// All samples as one long one: times, counts and spectra of each detector together.
fn summed(samples: Vec<RadiationSample>) -> Option<RadiationSample> {
    let mut sum = RadiationSample::default();
    for sample in samples {
        sum.real_time_us = sum.real_time_us.saturating_add(sample.real_time_us);
        for one in sample.detectors {
            if let Some(known) = sum.detectors.iter_mut().find(|known| adds_up(known, &one)) {
                add(known, &one);
            } else if sum.detectors.len() < DETECTORS_MAX {
                sum.detectors.push(one);
            }
        }
    }
    (!sum.detectors.is_empty()).then_some(sum)
}

/// Whether two counts are of the same detector, with the same channels.
fn adds_up(known: &DetectorCounts, one: &DetectorCounts) -> bool {
    let channels = |spectrum: &Spectrum| (spectrum.calibration_kev.clone(), spectrum.counts.len());
    (&known.name, known.kind) == (&one.name, one.kind)
        && known.spectrum.as_ref().map(channels) == one.spectrum.as_ref().map(channels)
}

fn add(sum: &mut DetectorCounts, one: &DetectorCounts) {
    sum.live_time_us = sum.live_time_us.saturating_add(one.live_time_us);
    sum.counts = sum.counts.saturating_add(one.counts);
    if let (Some(sum), Some(one)) = (&mut sum.spectrum, &one.spectrum) {
        for (sum, counts) in sum.counts.iter_mut().zip(&one.counts) {
            *sum = sum.saturating_add(*counts);
        }
    }
}

#[cfg(test)]
mod tests {
    use std::io::Write as _;
    use std::path::PathBuf;

    use portcullis_detectors::radiation::PortalInterpreter;
    use portcullis_domain::evidence::ThreatFamily;
    use portcullis_domain::finding::FindingCode;
    use portcullis_domain::manifest::Manifest;
    use portcullis_domain::reading::RadiationKind;

    use super::*;

    fn data(name: &str) -> Option<PathBuf> {
        let path = std::env::var_os("PORTCULLIS_TEST_DATA").map(|folder| Path::new(&folder).join("n42").join(name));
        let found = path.filter(|path| path.exists());
        if found.is_none() {
            eprintln!("skipped: {name} is not there; PORTCULLIS_TEST_DATA names the folder of public input files");
        }
        found
    }

    #[test]
    fn the_recorded_portal_pass_has_its_samples_timing_and_findings() {
        let Some(path) = data("passthrough.n42") else { return };
        let recording = Recording::pass(&path).unwrap();
        assert_eq!(recording.samples.len(), 133);
        assert!(recording.samples.iter().all(|sample| sample.real_time_us == 250_000));
        assert_eq!(recording.document.format, "n42-2006");
        assert!(!recording.document.findings.is_empty());
    }

    #[test]
    fn a_background_is_one_long_sample() {
        let Some(path) = data("background_20100317.n42") else {
            return;
        };
        let (_, background) = Recording::background(&path).unwrap();
        assert!(background.real_time_us >= 500_000_000, "{}", background.real_time_us);
        assert!(
            background
                .detectors
                .iter()
                .all(|detector| detector.counts > 0 && detector.live_time_us > 0)
        );
    }

    #[test]
    fn a_record_may_bring_its_own_background() {
        let Some(path) = data("U235_Unshielded_6000.n42") else {
            return;
        };
        let recording = Recording::pass(&path).unwrap();
        assert!(!recording.samples.is_empty() && recording.background.is_some());
    }

    #[test]
    fn a_file_that_is_no_record_is_refused_with_its_name() {
        let failure = Recording::pass(Path::new("no-such-file.n42")).unwrap_err();
        assert_eq!(failure.field.as_deref(), Some("no-such-file.n42"));
        let file = tempfile::NamedTempFile::new().unwrap();
        std::fs::write(file.path(), "<N42InstrumentData><Measurement>").unwrap();
        let failure = Recording::pass(file.path()).unwrap_err();
        assert!(failure.what.contains("Measurement"), "{failure}");
    }

    #[test]
    fn spectra_of_the_same_detector_add_up_and_others_stay_apart() {
        let sample = |name: &str, counts: [u32; 2]| RadiationSample {
            real_time_us: 10,
            detectors: vec![DetectorCounts {
                name: name.to_owned(),
                kind: RadiationKind::Gamma,
                live_time_us: 9,
                counts: counts.iter().copied().map(u64::from).sum(),
                spectrum: Some(Spectrum {
                    calibration_kev: vec![0.0, 3.0],
                    counts: counts.to_vec(),
                }),
                windows: Vec::new(),
                description: Default::default(),
            }],
        };
        let background = summed(vec![sample("a", [1, 2]), sample("b", [9, 9]), sample("a", [3, 4])]).unwrap();
        let [a, b] = background.detectors.as_slice() else {
            panic!("{background:?}")
        };
        assert_eq!((background.real_time_us, a.live_time_us, a.counts), (30, 18, 10));
        assert_eq!(a.spectrum.as_ref().unwrap().counts, [4, 6]);
        assert_eq!(b, &sample("b", [9, 9]).detectors[0]);
        assert_eq!(summed(Vec::new()), None);
    }

    /// A record of so many seconds: a quiet place, with so many counts a second of Cs-137 and of neutrons on top.
    fn measurement(class: &str, seconds: u32, caesium: f64, neutrons: u32) -> String {
        let channel = |at: u32| {
            let kev = 24.0 * f64::from(at);
            let quiet = if at < 2 { 0.0 } else { 60.0 * (-kev / 300.0).exp() };
            let peak = caesium * (-0.5 * ((kev - 661.7) / 24.0).powi(2)).exp() / 2.5;
            (f64::from(seconds) * (quiet + peak)).round().to_string()
        };
        let channels: Vec<String> = (0..128).map(channel).collect();
        let live = format!("<LiveTimeDuration>PT{seconds}S</LiveTimeDuration>");
        format!(
            "<RadMeasurement id=\"m{class}\"><MeasurementClassCode>{class}</MeasurementClassCode>\
             <RealTimeDuration>PT{seconds}S</RealTimeDuration>\
             <Spectrum id=\"s{class}\" radDetectorInformationReference=\"g\" energyCalibrationReference=\"c\">{live}\
             <ChannelData>{}</ChannelData></Spectrum>\
             <GrossCounts id=\"n{class}\" radDetectorInformationReference=\"n\">{live}\
             <CountData>{}</CountData></GrossCounts></RadMeasurement>",
            channels.join(" "),
            neutrons * seconds
        )
    }

    fn record(measurements: &[String]) -> tempfile::NamedTempFile {
        let mut file = tempfile::NamedTempFile::new().unwrap();
        write!(
            file,
            "<RadInstrumentData xmlns=\"http://physics.nist.gov/N42/2011/N42\">\
             <RadDetectorInformation id=\"g\"><RadDetectorCategoryCode>Gamma</RadDetectorCategoryCode>\
             </RadDetectorInformation>\
             <RadDetectorInformation id=\"n\"><RadDetectorCategoryCode>Neutron</RadDetectorCategoryCode>\
             </RadDetectorInformation>\
             <EnergyCalibration id=\"c\"><CoefficientValues>0 24 0</CoefficientValues></EnergyCalibration>{}\
             </RadInstrumentData>",
            measurements.concat()
        )
        .unwrap();
        file
    }

    #[test]
    fn gamma_rays_and_neutrons_are_judged_against_a_background_of_the_record_or_of_another() {
        let background = measurement("Background", 300, 0.0, 1);
        let scan = measurement("Foreground", 60, 400.0, 20);
        let together = Recording::pass(record(&[background.clone(), scan.clone()]).path()).unwrap();
        let (_, other) = Recording::background(record(&[background]).path()).unwrap();
        let alone = Recording::pass(record(&[scan]).path()).unwrap();
        for (recording, background) in [(&together, together.background.clone()), (&alone, Some(other))] {
            let backgrounds = Vec::from_iter(background);
            let mut portal = PortalInterpreter::new(&recording.samples[0], &backgrounds, &Manifest::default());
            for sample in &recording.samples {
                portal.push(sample);
            }
            let result = portal.finish();
            let found: Vec<FindingCode> = result.findings.iter().map(|finding| finding.code).collect();
            assert!(!found.contains(&FindingCode::BackgroundMissing), "{found:?}");
            assert!(found.contains(&FindingCode::NuclideFound), "{:?}", result.findings);
            assert!(found.contains(&FindingCode::NeutronAlarm), "{:?}", result.findings);
            assert!(result.weights.of(ThreatFamily::Nuclear) > 10_000, "{result:?}");
        }
    }
}
