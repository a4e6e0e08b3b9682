//! Phantoms: test objects with known readings. Writes a phantom as a file for the driver to replay, and compares the
//! driver's readings with the expected values.

use std::path::{Path, PathBuf};

use anyhow::Context;
use portcullis_domain::evidence::Modality;
use portcullis_proto::v1 as pb;
use portcullis_proto::v1::reading_body::Content;

use super::CONTAINER;
use super::checks::{Check, Grade};
use super::picture::{self, PhantomMatch, Picture};

/// Duration of one time slice of the radiation phantom, in seconds.
const SLICE_S: f64 = 0.2;
const BACKGROUND_SLICES: usize = 50;
const PASS_SLICES: usize = 60;
/// Gross mass of the weighbridge phantom's truck.
const GROSS_KG: i64 = 32_480;
const VEHICLE_KG: i64 = 14_520;
const SPEED_MM_S: u32 = 1_400;
/// Confidence of the OCR phantom's container number.
const CONFIDENCE_PERMILLE: u32 = 970;
/// Maximum relative error between a reported value and the expected value.
const TOLERANCE: f64 = 0.1;

/// The test object for a modality.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Phantom {
    Radiation,
    Radiography,
    Weighbridge,
    Ocr,
}

/// Returns the manifest of the phantom's container.
pub(super) fn manifest() -> pb::Manifest {
    pb::Manifest {
        goods: vec![pb::GoodsItem {
            sequence: 1,
            commodity_code: "72142000".to_owned(),
            description: "steel bars".to_owned(),
            gross_mass_g: Some(15_700_000),
            origin: "SE".to_owned(),
            ..pb::GoodsItem::default()
        }],
        gross_mass_g: Some(15_700_000),
        tare_mass_g: Some(2_260_000),
        size_type: "22G1".to_owned(),
        ..pb::Manifest::default()
    }
}

/// Returns the gamma and neutron counts of a time slice. The front third of the container holds a weak source.
fn slice_counts(slice: usize) -> (u32, u32) {
    let noise = (slice * 7 % 13) as u32;
    let source_counts = if (10..20).contains(&slice) { 60 } else { 0 };
    (790 + noise + source_counts, 2 + (slice % 2) as u32)
}

impl Phantom {
    /// Returns `None` if the modality has no phantom. Its measurements are then checked only by the lane.
    pub(super) fn for_modality(modality: Modality) -> Option<Self> {
        match modality {
            Modality::Radiation => Some(Self::Radiation),
            Modality::Radiography => Some(Self::Radiography),
            Modality::Weighbridge => Some(Self::Weighbridge),
            Modality::Ocr => Some(Self::Ocr),
            Modality::Manifest
            | Modality::Custom(_)
            | Modality::Magnetometer
            | Modality::Nqr
            | Modality::Trace
            | Modality::RadiographyAbove => None,
        }
    }

    /// Describes the phantom for the driver's developer.
    pub(super) fn description(self) -> String {
        match self {
            Self::Radiation => format!(
                "  lines of seconds, gamma counts and neutron counts. Lines before the empty line were measured with\n  \
                 nothing in the portal ({BACKGROUND_SLICES} slices); the other {PASS_SLICES} are the pass"
            ),
            Self::Radiography => format!(
                "  an open steel box of 20 feet, {} x {} pixels of {} mm, 16-bit PGM, 60,000 is open beam, 6 MV. A wedge of five\n  \
                 steps stands on the floor at its front end, which passes the beam first; a bar hangs below the roof at the\n  \
                 rear end. Roof and floor are rows {} and {}",
                picture::WIDTH,
                picture::HEIGHT,
                picture::PIXEL_UM / 1000,
                picture::CONTAINER_ROWS.start,
                picture::CONTAINER_ROWS.end,
            ),
            Self::Weighbridge => "  one weighing of a truck".to_owned(),
            Self::Ocr => "a recognised container number, with its confidence".to_owned(),
        }
    }

    /// Writes the file that the driver replays, and returns its path.
    pub(super) fn write(self, dir: &Path) -> anyhow::Result<PathBuf> {
        let (name, bytes) = match self {
            Self::Radiation => ("phantom.txt", self.radiation_file_text().into_bytes()),
            Self::Radiography => ("phantom.pgm", Picture::phantom().to_pgm()),
            Self::Weighbridge => {
                let text = format!(
                    "gross_mass {GROSS_KG} kg\nvehicle_mass {VEHICLE_KG} kg\nspeed {} m/s\n",
                    f64::from(SPEED_MM_S) / 1000.0
                );
                ("phantom.txt", text.into_bytes())
            }
            Self::Ocr => {
                let text = format!("{CONTAINER} {} %\n", CONFIDENCE_PERMILLE / 10);
                ("phantom.txt", text.into_bytes())
            }
        };
        let file = dir.join(name);
        std::fs::write(&file, bytes).with_context(|| format!("writing {}", file.display()))?;
        Ok(file)
    }

    fn radiation_file_text(self) -> String {
        let line = |(gamma, neutron): (u32, u32)| format!("{SLICE_S} {gamma} {neutron}\n");
        let background: String = (0..BACKGROUND_SLICES)
            .map(|slice| line(slice_counts(20 + slice)))
            .collect();
        let pass: String = (0..PASS_SLICES).map(|slice| line(slice_counts(slice))).collect();
        format!("{background}\n{pass}")
    }

    /// Compares the readings of a pass with this phantom's expected values.
    pub(super) fn compare(self, readings: &[pb::ReadingBody]) -> Vec<Check> {
        let contents = readings.iter().filter_map(|body| body.content.as_ref());
        match self {
            Self::Radiation => check_radiation(contents),
            Self::Radiography => check_radiography(contents),
            Self::Weighbridge => check_weighing(contents),
            Self::Ocr => check_recognition(contents),
        }
    }
}

fn missing_readings(kind: &str) -> Vec<Check> {
    vec![Check::new(
        "phantom",
        Grade::Failed,
        format!("the pass has no {kind}"),
        format!("send each {kind} with the inspection, the pass and a sample number from 1"),
    )]
}

/// Compares a value with the phantom's. `wrong_units` lists the scale factors and names of likely unit mistakes.
fn check_value(field: &str, found: f64, expected: f64, unit: &str, wrong_units: &[(f64, &str)]) -> Check {
    let ratio = found / expected;
    let matches_factor = |factor: f64| (ratio / factor - 1.0).abs() <= TOLERANCE;
    let (grade, found) = match wrong_units.iter().find(|(factor, _)| matches_factor(*factor)) {
        _ if matches_factor(1.0) => (Grade::Passed, format!("{found}")),
        Some((_, wrong_unit)) => (
            Grade::Failed,
            format!("{found}, which looks like {wrong_unit}; expected {expected}"),
        ),
        None => (Grade::Failed, format!("{found}; expected {expected}")),
    };
    let fix = match grade {
        Grade::Failed => format!("send `{field}` in {unit}"),
        _ => String::new(),
    };
    Check::new(field.to_owned(), grade, found, fix)
}

fn check_radiation<'a>(contents: impl Iterator<Item = &'a Content>) -> Vec<Check> {
    let (mut samples, mut has_background) = (Vec::new(), false);
    for content in contents {
        match content {
            Content::Radiation(sample) => samples.push(sample),
            Content::RadiationBackground(_) => has_background = true,
            _ => {}
        }
    }
    if samples.is_empty() {
        return missing_readings("radiation sample");
    }
    let sum = |kind: pb::RadiationKind| -> f64 {
        let detectors = samples.iter().flat_map(|sample| &sample.detectors);
        let counts = detectors
            .filter(|detector| detector.kind() == kind)
            .map(|detector| detector.counts);
        counts.sum::<u64>() as f64
    };
    let (gamma, neutron) = (sum(pb::RadiationKind::Gamma), sum(pb::RadiationKind::Neutron));
    // The lane may have stopped the pass early.
    let slices = samples.len().min(PASS_SLICES);
    let expected = (0..slices).map(slice_counts).fold((0.0, 0.0), |sum, (gamma, neutron)| {
        (sum.0 + f64::from(gamma), sum.1 + f64::from(neutron))
    });
    let time_us: u64 = samples.iter().map(|sample| sample.real_time_us).sum();
    let wrong_time_units = [(1e-6, "seconds"), (1e-3, "milliseconds"), (1e3, "nanoseconds")];
    let wrong_count_units = [(1.0 / SLICE_S, "counts in a second instead of in the slice")];
    let mut checks = vec![check_value(
        "real_time_us",
        time_us as f64 / samples.len() as f64,
        SLICE_S * 1e6,
        "microseconds",
        &wrong_time_units,
    )];
    if gamma < neutron {
        let found = format!("{gamma} gamma rays and {neutron} neutrons: they are mixed up");
        checks.push(Check::new(
            "kind",
            Grade::Failed,
            found,
            "set each detector's `kind` to the radiation that it counts",
        ));
    } else {
        checks.push(check_value(
            "counts (gamma)",
            gamma,
            expected.0,
            "counts of the slice",
            &wrong_count_units,
        ));
        checks.push(check_value(
            "counts (neutron)",
            neutron,
            expected.1,
            "counts of the slice",
            &wrong_count_units,
        ));
    }
    checks.push(match has_background {
        true => Check::passed("background", "received before the pass"),
        false => Check::new(
            "background",
            Grade::Warning,
            "none received",
            "send `radiation_background` while nothing is in the portal; without it weak sources are not seen",
        ),
    });
    checks
}

fn check_radiography<'a>(contents: impl Iterator<Item = &'a Content>) -> Vec<Check> {
    let strips: Vec<&pb::ImageStrip> = contents
        .filter_map(|content| match content {
            // The lane refuses strips that exceed the limits, which is reported separately.
            Content::ImageStrip(strip) if picture::is_within_limits(strip) => Some(strip),
            _ => None,
        })
        .collect();
    let Some(first) = strips.first() else {
        return missing_readings("image strip");
    };
    let mut checks = match Picture::match_phantom(&strips) {
        PhantomMatch::Recognised(mistakes, level) if mistakes.is_empty() => vec![
            Check::passed("orientation", "front end first, top first, matching the phantom"),
            check_open_beam(f64::from(level) * picture::OPEN_BEAM),
        ],
        PhantomMatch::Recognised(mistakes, _) => mistakes
            .into_iter()
            .map(|mistake| {
                let (found, fix) = mistake.description_and_fix();
                Check::new("orientation", Grade::Failed, found, fix)
            })
            .collect(),
        PhantomMatch::Unrecognised => vec![Check::new(
            "phantom",
            Grade::Failed,
            "the image does not look like the phantom, whichever way it is read",
            "send all columns, each strip with its `first_column`; with another object use --no-phantom",
        )],
    };
    let columns = strips
        .iter()
        .map(|strip| strip.first_column.saturating_add(strip.width))
        .max()
        .unwrap_or(0);
    checks.push(check_extent("column_um", columns, first.column_um, picture::WIDTH));
    checks.push(check_extent("row_um", first.height, first.row_um, picture::HEIGHT));
    let endpoint = first.energies.first().map_or(0, |energy| energy.endpoint_kev);
    let wrong_energy_units = [(1e-3, "MeV"), (1e3, "eV")];
    checks.push(check_value(
        "endpoint_kev",
        f64::from(endpoint),
        6_000.0,
        "keV",
        &wrong_energy_units,
    ));
    checks.push(match &first.container_rows {
        Some(rows) => Check::passed("container_rows", format!("{} to {}", rows.first, rows.end)),
        None => Check::new(
            "container_rows",
            Grade::Warning,
            "not given",
            "specify which rows show the container; without them the view is degraded",
        ),
    });
    checks
}

/// Checks the physical length or height of the image, at any resolution.
fn check_extent(field: &str, pixels: u32, pixel_um: u32, expected: usize) -> Check {
    let wrong_units = [(1e-3, "millimetres"), (1e-4, "centimetres"), (1e3, "nanometres")];
    let expected = expected as f64 * f64::from(picture::PIXEL_UM);
    let unit = "micrometres at the middle of the container";
    let check = check_value(
        field,
        f64::from(pixels) * f64::from(pixel_um),
        expected,
        unit,
        &wrong_units,
    );
    let found = match check.grade {
        Grade::Passed => format!("{pixels} pixels of {pixel_um}"),
        _ => format!("{pixels} pixels of {pixel_um} make {}", check.found),
    };
    Check { found, ..check }
}

/// Checks the pixel value of the open (unattenuated) beam.
fn check_open_beam(found: f64) -> Check {
    let is_near = |level: f64| (found / level - 1.0).abs() < 0.04;
    if is_near(picture::OPEN_BEAM) {
        return Check::passed("open beam", "60,000, or by references");
    }
    let bit_depths = [(65_535.0, "16 bits"), (4_095.0, "12 bits"), (255.0, "8 bits")];
    let hint = bit_depths.iter().find(|(level, _)| is_near(*level));
    let hint = hint.map_or(String::new(), |(_, bits)| {
        format!(", which looks like the maximum value of {bits}")
    });
    let fix = "scale corrected pixels so that open beam is 60,000, or send raw ones with `references`";
    Check::new("open beam", Grade::Failed, format!("{found:.0}{hint}"), fix)
}

fn check_weighing<'a>(mut contents: impl Iterator<Item = &'a Content>) -> Vec<Check> {
    let weighing = contents.find_map(|content| match content {
        Content::Weighing(weighing) => Some(weighing),
        _ => None,
    });
    let Some(weighing) = weighing else {
        return missing_readings("weighing");
    };
    let wrong_mass_units = [
        (2.204_62, "pounds"),
        (1e-3, "tonnes"),
        (1e3, "grams"),
        (9.81, "newtons"),
    ];
    let wrong_speed_units = [(3.6e-3, "km/h"), (1e-3, "m/s"), (0.1, "centimetres a second")];
    let mut checks = vec![check_value(
        "gross_mass_kg",
        weighing.gross_mass_kg as f64,
        GROSS_KG as f64,
        "kilograms",
        &wrong_mass_units,
    )];
    if let Some(vehicle) = weighing.vehicle_mass_kg {
        checks.push(check_value(
            "vehicle_mass_kg",
            vehicle as f64,
            VEHICLE_KG as f64,
            "kilograms",
            &wrong_mass_units,
        ));
    }
    // A speed wrongly sent in m/s or km/h is a small integer. Its rounding error can exceed `TOLERANCE`, so that
    // `check_value` does not recognise the unit. That mistake is detected separately below.
    let speed = f64::from(weighing.speed_mm_s);
    let mut check = check_value(
        "speed_mm_s",
        speed,
        f64::from(SPEED_MM_S),
        "millimetres a second",
        &wrong_speed_units,
    );
    if check.grade == Grade::Failed && speed <= 5.0 {
        check.found = format!("{speed}, which looks like m/s or km/h; expected {SPEED_MM_S}");
    }
    checks.push(check);
    checks
}

fn check_recognition<'a>(mut contents: impl Iterator<Item = &'a Content>) -> Vec<Check> {
    let best = contents.find_map(|content| match content {
        Content::Recognition(recognition) => Some(recognition.candidates.first()),
        _ => None,
    });
    let Some(best) = best else {
        return missing_readings("recognition");
    };
    let Some(best) = best else {
        let found = "there are no candidates, which means that nothing could be read";
        return vec![Check::new(
            "candidates",
            Grade::Failed,
            found,
            "send the candidates, best first",
        )];
    };
    let text = match best.text == CONTAINER {
        true => Check::passed("text", best.text.clone()),
        false => Check::new(
            "text",
            Grade::Failed,
            format!("{:?}; expected {CONTAINER}", best.text),
            "send owner code, number and check digit without spaces, `?` for what could not be read",
        ),
    };
    let wrong_units = [(0.1, "per cent")];
    let confidence = f64::from(best.confidence_permille);
    let expected = f64::from(CONFIDENCE_PERMILLE);
    vec![
        text,
        check_value("confidence_permille", confidence, expected, "thousandths", &wrong_units),
    ]
}

#[cfg(test)]
mod tests {
    use super::picture::EncodingMistake;
    use super::picture::tests::phantom_strips;
    use super::*;

    fn body(content: Content) -> pb::ReadingBody {
        pb::ReadingBody {
            content: Some(content),
            ..pb::ReadingBody::default()
        }
    }

    fn failures(phantom: Phantom, contents: Vec<Content>) -> Vec<String> {
        let readings: Vec<_> = contents.into_iter().map(body).collect();
        let checks = phantom.compare(&readings).into_iter();
        let failed = checks.filter(|check| check.grade == Grade::Failed);
        failed.map(|check| format!("{}: {}", check.name, check.found)).collect()
    }

    fn slice(number: usize, mutate: impl Fn(&mut pb::RadiationSample)) -> Content {
        let (gamma, neutron) = slice_counts(number);
        let detector = |name: &str, kind: pb::RadiationKind, counts: u32| pb::DetectorCounts {
            name: name.to_owned(),
            kind: kind.into(),
            live_time_us: 200_000,
            counts: counts.into(),
            spectrum: None,
            ..Default::default()
        };
        let mut sample = pb::RadiationSample {
            real_time_us: 200_000,
            detectors: vec![
                detector("gamma", pb::RadiationKind::Gamma, gamma),
                detector("neutron", pb::RadiationKind::Neutron, neutron),
            ],
        };
        mutate(&mut sample);
        Content::Radiation(sample)
    }

    #[test]
    fn detects_wrong_radiation_units() {
        let pass = |mutate: fn(&mut pb::RadiationSample)| {
            failures(
                Phantom::Radiation,
                (0..PASS_SLICES).map(|number| slice(number, mutate)).collect(),
            )
        };
        assert_eq!(pass(|_| {}), [""; 0]);
        assert!(pass(|sample| sample.real_time_us /= 1000)[0].contains("milliseconds"));
        assert!(pass(|sample| sample.detectors[0].counts *= 5)[0].contains("counts in a second"));
        let swapped = pass(|sample| {
            let (gamma, neutron) = (sample.detectors[0].counts, sample.detectors[1].counts);
            (sample.detectors[0].counts, sample.detectors[1].counts) = (neutron, gamma);
        });
        assert!(swapped[0].contains("mixed up"), "{swapped:?}");
        assert_eq!(failures(Phantom::Radiation, Vec::new()).len(), 1);
    }

    #[test]
    fn checks_image_orientation_units_and_open_beam() {
        let image = |mistakes: &[EncodingMistake], mutate: fn(&mut pb::ImageStrip)| {
            let strips = phantom_strips(mistakes).into_iter().map(|mut strip| {
                mutate(&mut strip);
                Content::ImageStrip(strip)
            });
            failures(Phantom::Radiography, strips.collect())
        };
        assert_eq!(image(&[], |_| {}), [""; 0]);
        let flipped = image(&[EncodingMistake::Mirrored, EncodingMistake::UpsideDown], |_| {});
        assert!(
            flipped[0].contains("mirrored") && flipped[1].contains("upside down"),
            "{flipped:?}"
        );
        assert!(image(&[], |strip| strip.column_um = 10)[0].contains("millimetres"));
        assert!(image(&[], |strip| strip.energies[0].endpoint_kev = 6)[0].contains("MeV"));
        let eight_bit = image(&[], |strip| {
            let pixels = strip.energies[0].pixels.as_chunks::<2>().0.iter();
            let eight_bit = pixels.flat_map(|word| (u16::from_be_bytes(*word) / 235).to_be_bytes());
            strip.energies[0].pixels = eight_bit.collect::<Vec<u8>>().into();
        });
        assert!(eight_bit[0].contains("8 bits"), "{eight_bit:?}");
    }

    #[test]
    fn detects_wrong_weighbridge_and_ocr_values() {
        let weighing_failures = |gross_mass_kg, speed_mm_s| {
            let weighing = pb::Weighing {
                gross_mass_kg,
                speed_mm_s,
                ..pb::Weighing::default()
            };
            failures(Phantom::Weighbridge, vec![Content::Weighing(weighing)])
        };
        assert_eq!(weighing_failures(GROSS_KG, SPEED_MM_S), [""; 0]);
        assert!(weighing_failures(71_606, SPEED_MM_S)[0].contains("pounds"));
        assert!(weighing_failures(GROSS_KG, 1)[0].contains("m/s"));
        let ocr_failures = |text: &str, confidence_permille| {
            let candidate = pb::recognition::Candidate {
                text: text.to_owned(),
                confidence_permille,
            };
            let recognition = pb::Recognition {
                candidates: vec![candidate],
                seal: None,
            };
            failures(Phantom::Ocr, vec![Content::Recognition(recognition)])
        };
        assert_eq!(ocr_failures(CONTAINER, 970), [""; 0]);
        assert!(ocr_failures(CONTAINER, 97)[0].contains("per cent"));
        assert!(ocr_failures("MSKU 123456 5", 970)[0].contains("expected"));
    }
}
