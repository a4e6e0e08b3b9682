//! Writes a pass through a plastic radiation portal, as lines of a daily log or as an N42 file.

use portcullis_command::time::format_rfc3339;
use portcullis_scans::noise::SeededRng;

use crate::mishap::{DeviceFault, Field, FieldFault};
use crate::story::Cargo;
use crate::traffic::Record;

const SAMPLE_MS: u64 = 200;
/// Background rates of each of the four detectors, in counts per second.
const GAMMA_RATE: f64 = 400.0;
const NEUTRON_RATE: f64 = 1.0;

/// A line of the log. `docs/reference/device-files.md` lists the tags.
struct Line {
    tag: &'static str,
    at_ms: u64,
    counts: [u64; 4],
    field: Field,
}

fn measure(record: &Record) -> Vec<Line> {
    let (mut rng, start_ms) = (SeededRng::new(record.serial as u64, 2), record.stated_ms());
    let (is_stuck, is_faulty) = (
        record.device_is(DeviceFault::Stuck),
        record.device_is(DeviceFault::Faulty),
    );
    let is_blind = is_stuck || is_faulty || record.fault(Field::Counts) == Some(FieldFault::Wrong);
    let cargo = if is_blind { Cargo::Coffee } else { record.truck.cargo };
    let mut count = |mean: f64| [(); 4].map(|()| if is_stuck { mean } else { rng.poisson(mean) } as u64);
    let gamma_rate = if is_faulty { GAMMA_RATE / 4.0 } else { GAMMA_RATE };
    let error = if record.fault(Field::Background) == Some(FieldFault::Wrong) {
        6
    } else {
        1
    };
    let backgrounds = [
        ("NB", [error; 4]),
        (
            if is_faulty { "GL" } else { "GB" },
            count(gamma_rate * 20.0).map(|sum| sum * error / 20),
        ),
    ];
    let mut lines = Vec::from(backgrounds.map(|(tag, counts)| Line {
        tag,
        at_ms: start_ms - 1000,
        counts,
        field: Field::Background,
    }));
    let samples = record.duration_ms / SAMPLE_MS;
    for sample in 0..samples {
        let at_ms = start_ms + sample * SAMPLE_MS;
        let mut push = |tag, counts| {
            lines.push(Line {
                tag,
                at_ms,
                counts,
                field: Field::Counts,
            })
        };
        let inside = ((sample.min(samples - 1 - sample) as f64 - 4.0) / 4.0).clamp(0.0, 1.0);
        // The source is near the rear, so the first half of a record does not show it.
        let nearness = (-(sample.abs_diff(samples - 11) as f64 / 3.0).powi(2)).exp();
        // A truck shields 17 % of the background.
        let level = match cargo {
            _ if is_stuck => 1.0,
            Cargo::GammaSource => 1.0 - 0.17 * inside + 4.0 * nearness,
            Cargo::Tiles => 1.0 + 0.5 * inside,
            _ => 1.0 - 0.17 * inside,
        };
        let has_alarm = level > 1.25 || (cargo == Cargo::WeakGammaSource && nearness > 0.8);
        push(if has_alarm { "GA" } else { "GS" }, count(gamma_rate * level / 5.0));
        match cargo {
            _ if sample % 5 != 4 => {}
            Cargo::NeutronSource if nearness > 0.8 => push("NA", count(40.0)),
            Cargo::WeakNeutronSource if nearness > 0.8 => push("NA", [3, 4, 3, 3]),
            _ => push("NS", count(NEUTRON_RATE)),
        }
    }
    lines.retain(|line| line.field == Field::Counts || record.fault(line.field) != Some(FieldFault::Missing));
    lines
}

fn count_text(count: u64, fault: Option<FieldFault>) -> String {
    match fault {
        Some(FieldFault::Missing) => String::new(),
        Some(FieldFault::Unreadable) => "######".to_owned(),
        Some(FieldFault::Coarse) if count > 10 => ((count + 5) / 10 * 10).to_string(),
        _ => count.to_string(),
    }
}

pub(crate) fn log_lines(record: &Record) -> String {
    let end = Line {
        tag: "GX",
        at_ms: record.stated_ms() + record.duration_ms,
        counts: [record.serial as u64, 1, 0, 0],
        field: Field::Counts,
    };
    let render = |line: Line| {
        let exact = format_rfc3339(line.at_ms);
        let time = match record.fault(Field::Time) {
            Some(FieldFault::Missing) => String::new(),
            Some(FieldFault::Unreadable) => "##-##-##".to_owned(),
            Some(FieldFault::Coarse) => format!("{} {}.000 +00", &exact[..10], &exact[11..19]),
            _ => format!("{} {} +00", &exact[..10], &exact[11..23]),
        };
        let fault = record.fault(line.field);
        let [a, b, c, d] = line.counts.map(|count| count_text(count, fault));
        format!("{},{a},{b},{c},{d},{time}\r\n", line.tag)
    };
    measure(record).into_iter().chain([end]).map(render).collect()
}

/// Returns an N42-2012 file with one measurement per second, summed over the detectors of each kind.
pub(crate) fn n42_file(record: &Record) -> String {
    let mut xml = format!(
        "<?xml version=\"1.0\"?>\n<RadInstrumentData xmlns=\"http://physics.nist.gov/N42/2011/N42\" \
         n42DocUUID=\"5a1d6c0e-3b7f-4c21-9e54-{:012}\"><RadInstrumentInformation id=\"portal\">\
         <RadInstrumentClassCode>Portal Monitor</RadInstrumentClassCode></RadInstrumentInformation>\n",
        record.serial
    );
    for (category, kind) in [("Gamma", "PVT"), ("Neutron", "He3")] {
        xml += &format!(
            "<RadDetectorInformation id=\"{category}\"><RadDetectorCategoryCode>{category}</RadDetectorCategoryCode>\
             <RadDetectorKindCode>{kind}</RadDetectorKindCode></RadDetectorInformation>\n"
        );
    }
    let lines = measure(record);
    for (index, second) in lines
        .chunk_by(|one, next| one.at_ms / 1000 == next.at_ms / 1000)
        .enumerate()
    {
        let Line { field, at_ms, .. } = second[0];
        let (class, seconds) = if field == Field::Background {
            ("Background", 20)
        } else {
            ("Foreground", 1)
        };
        let exact = format_rfc3339(at_ms - (seconds - 1) * 1000);
        let time = match record.fault(Field::Time) {
            Some(FieldFault::Missing) => "",
            Some(FieldFault::Unreadable) => "####",
            Some(FieldFault::Coarse) => &exact[..19],
            _ => &exact,
        };
        xml += &format!(
            "<RadMeasurement id=\"m{index}\"><MeasurementClassCode>{class}</MeasurementClassCode>\
             <StartDateTime>{time}</StartDateTime><RealTimeDuration>PT{seconds}S</RealTimeDuration>"
        );
        for category in ["Gamma", "Neutron"] {
            let counts = second
                .iter()
                .filter(|line| line.tag[..1] == category[..1])
                .flat_map(|line| line.counts);
            let count = if record.device_is(DeviceFault::Faulty) {
                0
            } else {
                counts.sum::<u64>() * seconds
            };
            xml += &format!(
                "<GrossCounts id=\"{category}{index}\" radDetectorInformationReference=\"{category}\">\
                 <LiveTimeDuration>PT{seconds}S</LiveTimeDuration><CountData>{}</CountData></GrossCounts>",
                count_text(count, record.fault(field))
            );
        }
        xml += "</RadMeasurement>\n";
    }
    xml + "</RadInstrumentData>\n"
}
