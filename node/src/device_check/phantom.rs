//! Phantoms: test objects with known readings. Writes a phantom as a file for the driver to replay, and compares the
//! driver's readings with the expected values.

use std::path::{Path, PathBuf};

use anyhow::Context;
use portcullis_domain::evidence::Modality;
use portcullis_proto::v1 as pb;
use portcullis_proto::v1::reading_body::Content;

use super::CONTAINER;
use super::judge::{Check, Grade};
use super::picture::{self, Picture, Recognition};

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
fn counts(slice: usize) -> (u32, u32) {
    let wobble = (slice * 7 % 13) as u32;
    let more = if (10..20).contains(&slice) { 60 } else { 0 };
    (790 + wobble + more, 2 + (slice % 2) as u32)
}

impl Phantom {
    /// Returns `None` if the modality has no phantom. Its measurements are then checked only by the lane.
    pub(super) fn of(modality: Modality) -> Option<Self> {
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
                picture::ROWS.start,
                picture::ROWS.end,
            ),
            Self::Weighbridge => "  one weighing of a truck".to_owned(),
            Self::Ocr => "a recognised container number, with its confidence".to_owned(),
        }
    }

    /// Writes the file that the driver replays, and returns its path.
    pub(super) fn write(self, dir: &Path) -> anyhow::Result<PathBuf> {
        let (name, bytes) = match self {
            Self::Radiation => ("phantom.txt", self.lines().into_bytes()),
            Self::Radiography => ("phantom.pgm", Picture::phantom().pgm()),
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

    fn lines(self) -> String {
        let line = |(gamma, neutron): (u32, u32)| format!("{SLICE_S} {gamma} {neutron}\n");
        let background: String = (0..BACKGROUND_SLICES).map(|slice| line(counts(20 + slice))).collect();
        let pass: String = (0..PASS_SLICES).map(|slice| line(counts(slice))).collect();
        format!("{background}\n{pass}")
    }

    /// Compares the readings of a pass with this phantom's expected values.
    pub(super) fn compare(self, readings: &[pb::ReadingBody]) -> Vec<Check> {
        let contents = readings.iter().filter_map(|body| body.content.as_ref());
        match self {
            Self::Radiation => radiation(contents),
            Self::Radiography => radiography(contents),
            Self::Weighbridge => weighing(contents),
            Self::Ocr => recognition(contents),
        }
    }
}

fn nothing(what: &str) -> Vec<Check> {
    vec![Check::new(
        "phantom",
        Grade::Wrong,
        format!("the pass has no {what}"),
        format!("send each {what} with the inspection, the pass and a sample number from 1"),
    )]
}

/// Compares a value with the phantom's. `wrong_units` lists the scale factors and names of likely unit mistakes.
fn figure(field: &str, found: f64, expected: f64, unit: &str, others: &[(f64, &str)]) -> Check {
    let ratio = found / expected;
    let is = |factor: f64| (ratio / factor - 1.0).abs() <= TOLERANCE;
    let (grade, found) = match others.iter().find(|(factor, _)| is(*factor)) {
        _ if is(1.0) => (Grade::Good, format!("{found}")),
        Some((_, other)) => (
            Grade::Wrong,
            format!("{found}, which looks like {other}; expected {expected}"),
        ),
        None => (Grade::Wrong, format!("{found}; expected {expected}")),
    };
    let mend = match grade {
        Grade::Wrong => format!("send `{field}` in {unit}"),
        _ => String::new(),
    };
    Check::new(field.to_owned(), grade, found, mend)
}

fn radiation<'a>(contents: impl Iterator<Item = &'a Content>) -> Vec<Check> {
    let (mut samples, mut background) = (Vec::new(), false);
    for content in contents {
        match content {
            Content::Radiation(sample) => samples.push(sample),
            Content::RadiationBackground(_) => background = true,
            _ => {}
        }
    }
    if samples.is_empty() {
        return nothing("radiation sample");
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
    let expected = (0..slices).map(counts).fold((0.0, 0.0), |sum, (gamma, neutron)| {
        (sum.0 + f64::from(gamma), sum.1 + f64::from(neutron))
    });
    let time_us: u64 = samples.iter().map(|sample| sample.real_time_us).sum();
    let times = [(1e-6, "seconds"), (1e-3, "milliseconds"), (1e3, "nanoseconds")];
    let rate = [(1.0 / SLICE_S, "counts in a second instead of in the slice")];
    let mut checks = vec![figure(
        "real_time_us",
        time_us as f64 / samples.len() as f64,
        SLICE_S * 1e6,
        "microseconds",
        &times,
    )];
    if gamma < neutron {
        let found = format!("{gamma} gamma rays and {neutron} neutrons: they are mixed up");
        checks.push(Check::new(
            "kind",
            Grade::Wrong,
            found,
            "set each detector's `kind` to the radiation that it counts",
        ));
    } else {
        checks.push(figure(
            "counts (gamma)",
            gamma,
            expected.0,
            "counts of the slice",
            &rate,
        ));
        checks.push(figure(
            "counts (neutron)",
            neutron,
            expected.1,
            "counts of the slice",
            &rate,
        ));
    }
    checks.push(match background {
        true => Check::good("background", "received before the pass"),
        false => Check::new(
            "background",
            Grade::Advice,
            "none received",
            "send `radiation_background` while nothing is in the portal; without it weak sources are not seen",
        ),
    });
    checks
}

fn radiography<'a>(contents: impl Iterator<Item = &'a Content>) -> Vec<Check> {
    let strips: Vec<&pb::ImageStrip> = contents
        .filter_map(|content| match content {
            // The lane refuses strips that exceed the limits, which is reported separately.
            Content::ImageStrip(strip) if picture::is_within_limits(strip) => Some(strip),
            _ => None,
        })
        .collect();
    let Some(first) = strips.first() else {
        return nothing("image strip");
    };
    let mut checks = match Picture::judge(&strips) {
        Recognition::Phantom(mistakes, level) if mistakes.is_empty() => vec![
            Check::good("orientation", "front end first, top first, matching the phantom"),
            open_beam(f64::from(level) * picture::OPEN),
        ],
        Recognition::Phantom(mistakes, _) => mistakes
            .into_iter()
            .map(|mistake| {
                let (found, mend) = mistake.words();
                Check::new("orientation", Grade::Wrong, found, mend)
            })
            .collect(),
        Recognition::SomethingElse => vec![Check::new(
            "phantom",
            Grade::Wrong,
            "the image does not look like the phantom, whichever way it is read",
            "send all columns, each strip with its `first_column`; with another object use --no-phantom",
        )],
    };
    let columns = strips
        .iter()
        .map(|strip| strip.first_column.saturating_add(strip.width))
        .max()
        .unwrap_or(0);
    checks.push(extent("column_um", columns, first.column_um, picture::WIDTH));
    checks.push(extent("row_um", first.height, first.row_um, picture::HEIGHT));
    let endpoint = first.energies.first().map_or(0, |energy| energy.endpoint_kev);
    let energies = [(1e-3, "MeV"), (1e3, "eV")];
    checks.push(figure("endpoint_kev", f64::from(endpoint), 6_000.0, "keV", &energies));
    checks.push(match &first.container_rows {
        Some(rows) => Check::good("container_rows", format!("{} to {}", rows.first, rows.end)),
        None => Check::new(
            "container_rows",
            Grade::Advice,
            "not given",
            "specify which rows show the container; without them the view is degraded",
        ),
    });
    checks
}

/// Checks the physical length or height of the image, at any resolution.
fn extent(field: &str, pixels: u32, um: u32, expected: usize) -> Check {
    let others = [(1e-3, "millimetres"), (1e-4, "centimetres"), (1e3, "nanometres")];
    let expected = expected as f64 * f64::from(picture::PIXEL_UM);
    let unit = "micrometres at the middle of the container";
    let check = figure(field, f64::from(pixels) * f64::from(um), expected, unit, &others);
    let found = match check.grade {
        Grade::Good => format!("{pixels} pixels of {um}"),
        _ => format!("{pixels} pixels of {um} make {}", check.found),
    };
    Check { found, ..check }
}

/// Checks the pixel value of the open (unattenuated) beam.
fn open_beam(found: f64) -> Check {
    let is = |level: f64| (found / level - 1.0).abs() < 0.04;
    if is(picture::OPEN) {
        return Check::good("open beam", "60,000, or by references");
    }
    let known = [(65_535.0, "16 bits"), (4_095.0, "12 bits"), (255.0, "8 bits")];
    let looks = known.iter().find(|(level, _)| is(*level));
    let looks = looks.map_or(String::new(), |(_, bits)| {
        format!(", which looks like the maximum value of {bits}")
    });
    let mend = "scale corrected pixels so that open beam is 60,000, or send raw ones with `references`";
    Check::new("open beam", Grade::Wrong, format!("{found:.0}{looks}"), mend)
}

fn weighing<'a>(mut contents: impl Iterator<Item = &'a Content>) -> Vec<Check> {
    let weighing = contents.find_map(|content| match content {
        Content::Weighing(weighing) => Some(weighing),
        _ => None,
    });
    let Some(weighing) = weighing else {
        return nothing("weighing");
    };
    let masses = [
        (2.204_62, "pounds"),
        (1e-3, "tonnes"),
        (1e3, "grams"),
        (9.81, "newtons"),
    ];
    let speeds = [(3.6e-3, "km/h"), (1e-3, "m/s"), (0.1, "centimetres a second")];
    let mut checks = vec![figure(
        "gross_mass_kg",
        weighing.gross_mass_kg as f64,
        GROSS_KG as f64,
        "kilograms",
        &masses,
    )];
    if let Some(vehicle) = weighing.vehicle_mass_kg {
        checks.push(figure(
            "vehicle_mass_kg",
            vehicle as f64,
            VEHICLE_KG as f64,
            "kilograms",
            &masses,
        ));
    }
    // An integer speed in m/s or km/h may be rounded beyond `TOLERANCE`, so that case is detected separately.
    let speed = f64::from(weighing.speed_mm_s);
    let mut check = figure(
        "speed_mm_s",
        speed,
        f64::from(SPEED_MM_S),
        "millimetres a second",
        &speeds,
    );
    if check.grade == Grade::Wrong && speed <= 5.0 {
        check.found = format!("{speed}, which looks like m/s or km/h; expected {SPEED_MM_S}");
    }
    checks.push(check);
    checks
}

fn recognition<'a>(mut contents: impl Iterator<Item = &'a Content>) -> Vec<Check> {
    let best = contents.find_map(|content| match content {
        Content::Recognition(recognition) => Some(recognition.candidates.first()),
        _ => None,
    });
    let Some(best) = best else {
        return nothing("recognition");
    };
    let Some(best) = best else {
        let found = "there are no candidates, which means that nothing could be read";
        return vec![Check::new(
            "candidates",
            Grade::Wrong,
            found,
            "send the candidates, best first",
        )];
    };
    let text = match best.text == CONTAINER {
        true => Check::good("text", best.text.clone()),
        false => Check::new(
            "text",
            Grade::Wrong,
            format!("{:?}; expected {CONTAINER}", best.text),
            "send owner code, number and check digit without spaces, `?` for what could not be read",
        ),
    };
    let shares = [(0.1, "per cent")];
    let sure = f64::from(best.confidence_permille);
    let expected = f64::from(CONFIDENCE_PERMILLE);
    vec![
        text,
        figure("confidence_permille", sure, expected, "thousandths", &shares),
    ]
}

#[cfg(test)]
mod tests {
    use super::picture::Mistake;
    use super::picture::tests::sent;
    use super::*;

    fn body(content: Content) -> pb::ReadingBody {
        pb::ReadingBody {
            content: Some(content),
            ..pb::ReadingBody::default()
        }
    }

    fn wrong(phantom: Phantom, contents: Vec<Content>) -> Vec<String> {
        let readings: Vec<_> = contents.into_iter().map(body).collect();
        let checks = phantom.compare(&readings).into_iter();
        let wrong = checks.filter(|check| check.grade == Grade::Wrong);
        wrong.map(|check| format!("{}: {}", check.name, check.found)).collect()
    }

    fn slice(number: usize, spoil: impl Fn(&mut pb::RadiationSample)) -> Content {
        let (gamma, neutron) = counts(number);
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
        spoil(&mut sample);
        Content::Radiation(sample)
    }

    #[test]
    fn counts_in_wrong_units_are_told_from_right_ones() {
        let pass = |spoil: fn(&mut pb::RadiationSample)| {
            wrong(
                Phantom::Radiation,
                (0..PASS_SLICES).map(|number| slice(number, spoil)).collect(),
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
        assert_eq!(wrong(Phantom::Radiation, Vec::new()).len(), 1);
    }

    #[test]
    fn an_image_is_judged_by_its_orientation_its_units_and_its_open_beam() {
        let image = |mistakes: &[Mistake], spoil: fn(&mut pb::ImageStrip)| {
            let strips = sent(mistakes).into_iter().map(|mut strip| {
                spoil(&mut strip);
                Content::ImageStrip(strip)
            });
            wrong(Phantom::Radiography, strips.collect())
        };
        assert_eq!(image(&[], |_| {}), [""; 0]);
        let turned = image(&[Mistake::Mirrored, Mistake::UpsideDown], |_| {});
        assert!(
            turned[0].contains("mirrored") && turned[1].contains("upside down"),
            "{turned:?}"
        );
        assert!(image(&[], |strip| strip.column_um = 10)[0].contains("millimetres"));
        assert!(image(&[], |strip| strip.energies[0].endpoint_kev = 6)[0].contains("MeV"));
        let narrow = image(&[], |strip| {
            let pixels = strip.energies[0].pixels.as_chunks::<2>().0.iter();
            let narrow = pixels.flat_map(|word| (u16::from_be_bytes(*word) / 235).to_be_bytes());
            strip.energies[0].pixels = narrow.collect::<Vec<u8>>().into();
        });
        assert!(narrow[0].contains("8 bits"), "{narrow:?}");
    }

    #[test]
    fn weights_and_numbers_in_wrong_units_are_told_from_right_ones() {
        let weighed = |gross_mass_kg, speed_mm_s| {
            let weighing = pb::Weighing {
                gross_mass_kg,
                speed_mm_s,
                ..pb::Weighing::default()
            };
            wrong(Phantom::Weighbridge, vec![Content::Weighing(weighing)])
        };
        assert_eq!(weighed(GROSS_KG, SPEED_MM_S), [""; 0]);
        assert!(weighed(71_606, SPEED_MM_S)[0].contains("pounds"));
        assert!(weighed(GROSS_KG, 1)[0].contains("m/s"));
        let read = |text: &str, confidence_permille| {
            let candidate = pb::recognition::Candidate {
                text: text.to_owned(),
                confidence_permille,
            };
            let recognition = pb::Recognition {
                candidates: vec![candidate],
                seal: None,
            };
            wrong(Phantom::Ocr, vec![Content::Recognition(recognition)])
        };
        assert_eq!(read(CONTAINER, 970), [""; 0]);
        assert!(read(CONTAINER, 97)[0].contains("per cent"));
        assert!(read("MSKU 123456 5", 970)[0].contains("expected"));
    }
}
