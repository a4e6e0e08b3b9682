//! Writes the counts of a vehicle's pass through a radiation portal as an N42-2012 record. If this output changes, a
//! pass that is submitted again counts as a new revision of its record.

use std::fmt::Write as _;

use jiff::Timestamp;
use portcullis_domain::id::Digest;

pub(super) const SAMPLE_MS: u64 = 200;
/// A line of neutron counts in the portal's log covers one second, which is this many gamma samples. Its counts are
/// spread over those samples, because the interpreter expects gamma and neutron counts in each sample.
const SAMPLES_PER_NEUTRON_LINE: u32 = 5;
/// The time over which the portal averages a background, in seconds. Inferred from recorded files, whose unrounded
/// gamma rates are multiples of 0.05 counts/s, or one count in 20 s.
const BACKGROUND_S: u64 = 20;
const DETECTORS: usize = 4;

const INSTRUMENT: &str = "<RadInstrumentInformation id=\"portal\"><RadInstrumentManufacturerName>Unknown</RadInstrumentManufacturerName>\
    <RadInstrumentModelName>Unknown</RadInstrumentModelName><RadInstrumentClassCode>Portal Monitor</RadInstrumentClassCode>\
    <RadInstrumentVersion><RadInstrumentComponentName>Portcullis daily file reader</RadInstrumentComponentName>\
    <RadInstrumentComponentVersion>1</RadInstrumentComponentVersion></RadInstrumentVersion></RadInstrumentInformation>\n";

/// One value for each detector.
pub(super) type Counts = [u32; DETECTORS];

/// Backgrounds are in counts per second, and samples in counts.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(super) struct PassCounts {
    pub(super) gamma_background: Option<Counts>,
    pub(super) neutron_background: Option<Counts>,
    pub(super) gamma: Vec<Counts>,
    pub(super) neutron: Vec<Counts>,
}

/// The detectors of one kind.
struct DetectorBank<'a> {
    category: &'static str,
    material: &'static str,
    background: Option<Counts>,
    samples: &'a [Counts],
}

struct Measurement {
    class: &'static str,
    start_ms: u64,
    duration_ms: u64,
    category: &'static str,
    counts: [u64; DETECTORS],
}

impl DetectorBank<'_> {
    /// Converts background rates to counts. The portal rounds rates down. Against such an understated background, a
    /// normal few neutrons per second would look like a source, so this adds 0.5 counts/s for every active detector.
    fn background_counts(&self) -> Option<[u64; DETECTORS]> {
        let rates = self.background?;
        Some(std::array::from_fn(|detector| {
            let is_counting = rates[detector] > 0 || self.samples.iter().any(|counts| counts[detector] > 0);
            u64::from(rates[detector]) * BACKGROUND_S + u64::from(is_counting) * BACKGROUND_S / 2
        }))
    }

    /// Returns the background and the samples with evenly spaced start times. Line timestamps are not used because they
    /// are arrival times, and the first second of samples arrives in one burst.
    fn measurements(&self, start_ms: u64) -> impl Iterator<Item = Measurement> {
        let background = self.background_counts().map(|counts| Measurement {
            class: "Background",
            start_ms: start_ms.saturating_sub(BACKGROUND_S * 1000),
            duration_ms: BACKGROUND_S * 1000,
            category: self.category,
            counts,
        });
        let samples = (0_u64..).zip(self.samples).map(move |(index, counts)| Measurement {
            class: "Foreground",
            start_ms: start_ms + index * SAMPLE_MS,
            duration_ms: SAMPLE_MS,
            category: self.category,
            counts: counts.map(u64::from),
        });
        background.into_iter().chain(samples)
    }
}

impl Measurement {
    fn write(&self, index: usize, xml: &mut String) {
        let Self { class, category, .. } = self;
        let start = Timestamp::from_millisecond(self.start_ms.cast_signed()).unwrap_or_default();
        let duration = format!("PT{}S", self.duration_ms as f64 / 1000.0);
        let _ = write!(
            xml,
            "<RadMeasurement id=\"m{index}\"><MeasurementClassCode>{class}</MeasurementClassCode>\
             <StartDateTime>{start}</StartDateTime><RealTimeDuration>{duration}</RealTimeDuration>"
        );
        for (detector, counts) in (1..).zip(self.counts) {
            let _ = write!(
                xml,
                "<GrossCounts id=\"m{index}d{detector}\" radDetectorInformationReference=\"{category}{detector}\">\
                 <LiveTimeDuration>{duration}</LiveTimeDuration><CountData>{counts}</CountData></GrossCounts>"
            );
        }
        xml.push_str("</RadMeasurement>\n");
    }
}

impl PassCounts {
    pub(super) fn sample_count(&self) -> usize {
        self.gamma.len() + self.neutron.len()
    }

    pub(super) fn to_n42(&self, start_ms: u64) -> String {
        let count_in_sample = |count: u32, sample_index| {
            count / SAMPLES_PER_NEUTRON_LINE + u32::from(sample_index < count % SAMPLES_PER_NEUTRON_LINE)
        };
        let spread_over_samples = |line: Counts| {
            (0..SAMPLES_PER_NEUTRON_LINE)
                .map(move |sample_index| line.map(|count| count_in_sample(count, sample_index)))
        };
        let neutron = Vec::from_iter(self.neutron.iter().copied().flat_map(spread_over_samples));
        let banks = [
            DetectorBank {
                category: "Gamma",
                material: "PVT",
                background: self.gamma_background,
                samples: &self.gamma,
            },
            DetectorBank {
                category: "Neutron",
                material: "He3",
                background: self.neutron_background,
                samples: &neutron,
            },
        ];
        let (mut xml, mut measurements) = (INSTRUMENT.to_owned(), Vec::new());
        for bank in banks.iter().filter(|bank| !bank.samples.is_empty()) {
            let DetectorBank { category, material, .. } = bank;
            for detector in 1..=DETECTORS {
                let _ = writeln!(
                    xml,
                    "<RadDetectorInformation id=\"{category}{detector}\"><RadDetectorCategoryCode>{category}\
                     </RadDetectorCategoryCode><RadDetectorKindCode>{material}</RadDetectorKindCode></RadDetectorInformation>"
                );
            }
            measurements.extend(bank.measurements(start_ms));
        }
        measurements.sort_by_key(|measurement| measurement.start_ms);
        for (index, measurement) in measurements.iter().enumerate() {
            measurement.write(index + 1, &mut xml);
        }
        let hash = Digest::of(xml.as_bytes()).to_string();
        let uuid = [0..8, 8..12, 12..16, 16..20, 20..32]
            .map(|digits| &hash[digits])
            .join("-");
        format!(
            "<?xml version=\"1.0\" encoding=\"UTF-8\"?>\n\
             <RadInstrumentData xmlns=\"http://physics.nist.gov/N42/2011/N42\" n42DocUUID=\"{uuid}\">\n{xml}</RadInstrumentData>\n"
        )
    }
}
