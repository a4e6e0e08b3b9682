//! Golden test that pins the digests of one small port, to detect any change in the simulation.

use portcullis_domain::codec::to_bytes;
use portcullis_domain::detail::legacy;
use portcullis_domain::id::Digest;
use portcullis_domain::reading::{RadiationSample, ReadingContent};
use portcullis_simulator::{PortPlan, ReadingSource, SensorSet};

use crate::common::plan;

fn put_u64(out: &mut Vec<u8>, number: u64) {
    out.extend_from_slice(&number.to_be_bytes());
}

fn put_text(out: &mut Vec<u8>, text: &str) {
    put_u64(out, text.len() as u64);
    out.extend_from_slice(text.as_bytes());
}

fn put_radiation(out: &mut Vec<u8>, sample: &RadiationSample) {
    put_u64(out, sample.real_time_us);
    for detector in &sample.detectors {
        put_text(out, &detector.name);
        put_u64(out, detector.live_time_us);
        put_u64(out, detector.counts);
        assert!(detector.spectrum.is_none());
    }
}

fn put_content(out: &mut Vec<u8>, content: &ReadingContent) {
    match content {
        ReadingContent::Radiation(sample) | ReadingContent::RadiationBackground(sample) => {
            put_radiation(out, sample);
        }
        ReadingContent::Weighing(weighing) => {
            put_u64(out, weighing.gross_mass_kg as u64);
            put_u64(out, weighing.vehicle_mass_kg.unwrap_or(-1) as u64);
            put_u64(out, u64::from(weighing.sigma_kg.unwrap_or(0)));
            put_u64(out, u64::from(weighing.speed_mm_s));
            for axle in &weighing.axles_kg {
                put_u64(out, u64::from(*axle));
            }
        }
        ReadingContent::Recognition(recognition) => {
            for candidate in &recognition.candidates {
                put_text(out, &candidate.text);
                put_u64(out, u64::from(candidate.confidence_permille));
            }
            if let Some(seal) = &recognition.seal {
                put_u64(out, seal.state as u64);
                for candidate in &seal.candidates {
                    put_text(out, &candidate.text);
                    put_u64(out, u64::from(candidate.confidence_permille));
                }
            }
        }
        ReadingContent::SourceDocument(_)
        | ReadingContent::Nqr(_)
        | ReadingContent::MagneticProfile(_)
        | ReadingContent::ImageStrip(_)
        | ReadingContent::ThreatReport(_)
        | ReadingContent::Score(_)
        | ReadingContent::Opaque(_)
        | ReadingContent::Gases(_)
        | ReadingContent::IonMobility(_) => {
            unreachable!("no device in the basic sensor set sends this reading type")
        }
    }
}

fn announcements_digest(plan: &PortPlan) -> Digest {
    let mut out = Vec::new();
    for visit in plan.visits() {
        put_u64(&mut out, visit.ready_after_ms);
        out.extend_from_slice(&to_bytes(&legacy::downgraded(&visit.announcement)));
    }
    Digest::of(&out)
}

fn truth_and_readings_digest(plan: &PortPlan) -> Digest {
    let source = ReadingSource::new(plan.seed(), SensorSet::Basic);
    let mut out = Vec::new();
    for visit in plan.visits() {
        put_text(&mut out, visit.equipment.as_str());
        put_text(&mut out, visit.truth.painted.as_str());
        put_text(&mut out, &visit.truth.summary());
        put_u64(&mut out, visit.truth.true_mass_g);
        put_u64(&mut out, visit.truth.tare_mass_g);
        put_u64(&mut out, u64::from(visit.truth.shadow_permille));
        put_u64(&mut out, visit.travel_ms());
        for modality in SensorSet::Basic.modalities().iter().copied() {
            for (sample, content) in source.readings(modality, visit) {
                put_u64(&mut out, u64::from(sample.0));
                put_content(&mut out, &content);
            }
        }
    }
    Digest::of(&out)
}

#[test]
fn seeded_port_matches_golden_digests() {
    let plan = plan(7, 40);
    assert_eq!(
        announcements_digest(&plan).to_string(),
        "ceafbf310a40776472e8e9ae666cfd19d4f4c6e067f32976b2a5b3e34f740468",
        "the announcements or the canonical encoding of a manifest changed"
    );
    assert_eq!(
        truth_and_readings_digest(&plan).to_string(),
        "c5e3cb04a3a22c270118dee482a27a6e1571f9b07ba154ae0e57be7d24dfe298",
        "truth or readings changed"
    );
}
