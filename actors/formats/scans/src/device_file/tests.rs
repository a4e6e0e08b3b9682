use portcullis_detectors::radiography::ImageScoring;
use portcullis_domain::evidence::ThreatFamily;
use portcullis_domain::id::{Digest, Timestamp};
use portcullis_domain::policy::Policy;
use portcullis_domain::scan::placeholder_number;

use super::*;

const SUBJECT_NUMBER: &str = "MSKU1234565";

/// Returns the finding codes and the evidence weight for undeclared goods. `tonnes` lists the declared cargo mass of
/// each 20-foot container, starting with the container being assessed.
fn assess(kind: FileKind, json: &str, number: &str, tonnes: &[Option<u64>]) -> (Vec<FindingCode>, i32) {
    let manifests = Vec::from_iter(tonnes.iter().map(|tonnes| {
        tonnes.map(|tonnes| Manifest {
            gross_mass_g: Some(tonnes * 1_000_000),
            empty: tonnes == 0,
            size_type: "22G1".into(),
            ..Manifest::default()
        })
    }));
    let [subject_id, neighbour_id] = [number, "CSQU3054383"].map(|text| EquipmentId::new(text).unwrap());
    let neighbour = manifests.get(1).and_then(Option::as_ref);
    let subject = ScanSubject {
        declared: DeclaredContainer {
            manifest: &manifests[0].clone().unwrap_or_default(),
            equipment: &subject_id,
        },
        neighbour: neighbour.map(|manifest| DeclaredContainer {
            manifest,
            equipment: &neighbour_id,
        }),
        position: 0,
        containers: tonnes.len() as u8,
        policy: &Policy::initial(),
        images: &ImageScoring::default(),
        at: Timestamp(1),
    };
    let evidence = read(kind, json.as_bytes()).unwrap().measure(&subject).unwrap().evidence;
    let codes = evidence.findings.iter().map(|item| item.finding.code).collect();
    (
        codes,
        evidence
            .final_step()
            .unwrap()
            .weights
            .for_family(ThreatFamily::Undeclared),
    )
}

fn weigh(gross_kg: u32, number: &str, tonnes: &[Option<u64>]) -> (Vec<FindingCode>, i32) {
    let json = format!(r#"{{"gross_kg": {gross_kg}, "vehicle_kg": 14000}}"#);
    assess(FileKind::Weighing, &json, number, tonnes)
}

#[test]
fn detects_nine_tonne_excess_with_or_without_vehicle_mass() {
    assert_eq!(weigh(28_300, SUBJECT_NUMBER, &[Some(12)]).0, []);
    assert_eq!(
        weigh(37_300, SUBJECT_NUMBER, &[Some(12)]).0,
        [FindingCode::MassOverDeclared]
    );
    for (json, is_over) in [(r#"{"gross_kg": 28300}"#, false), (r#"{"gross_kg": 37300}"#, true)] {
        let (codes, _) = assess(FileKind::Weighing, json, SUBJECT_NUMBER, &[Some(12)]);
        assert_eq!(codes.contains(&FindingCode::MassOverDeclared), is_over);
    }
}

#[test]
fn shared_weighing_is_checked_only_against_known_total_of_two_containers() {
    assert_eq!(weigh(50_600, SUBJECT_NUMBER, &[Some(12), Some(20)]).0, []);
    assert_eq!(weigh(38_600, SUBJECT_NUMBER, &[Some(0), Some(20)]).0, []);
    assert_eq!(
        weigh(59_600, SUBJECT_NUMBER, &[Some(12), Some(20)]).0,
        [FindingCode::MassOverDeclared]
    );
    for tonnes in [&[Some(12), None][..], &[None, Some(12)], &[Some(5); 3]] {
        assert_eq!(
            weigh(50_600, SUBJECT_NUMBER, tonnes),
            (vec![FindingCode::MassUnknown], 0)
        );
    }
}

#[test]
fn an_unidentified_truck_raises_no_suspicion() {
    let number = placeholder_number(Digest::of(b"scan"), 0);
    assert_eq!(
        weigh(55_000, number.as_str(), &[None]),
        (vec![FindingCode::MassUnknown], 0)
    );
    for json in [r#"{"numbers": []}"#, r#"{"numbers": ["MSKU1234565"]}"#] {
        let result = assess(FileKind::Recognition, json, number.as_str(), &[None]);
        assert_eq!(result, (vec![FindingCode::OcrUnreadable], 0));
    }
}

#[test]
fn different_number_is_mismatch_unless_it_may_belong_to_neighbour() {
    let codes = |numbers: &[&str], containers: usize| {
        let json = format!(r#"{{"numbers": {numbers:?}}}"#);
        assess(FileKind::Recognition, &json, SUBJECT_NUMBER, &vec![None; containers]).0
    };
    assert_eq!(codes(&["CSQU3054383", "msku 123456-5"], 2), []);
    assert_eq!(codes(&["CSQU3054383", "NOREAD"], 2), [FindingCode::OcrUnreadable]);
    assert_eq!(codes(&["CSQU3054383", "22G1"], 2), [FindingCode::OcrUnreadable]);
    for numbers in [&["CSQU3054383"][..], &["CSQU3054383", "22G1"], &["CSQU 305438 3 22G1"]] {
        assert_eq!(codes(numbers, 1), [FindingCode::OcrMismatch], "{numbers:?}");
    }
}

#[test]
fn parse_errors_do_not_quote_file_content() {
    for json in [
        "",
        "{}",
        r#"{"gross_kg": 24.500}"#,
        r#"{"gross_kg": "Ana"}"#,
        r#"{"gross_kg": 1, "Ana": 1}"#,
    ] {
        let error = read(FileKind::Weighing, json.as_bytes()).unwrap_err();
        assert!(error.contains("send JSON such as") && !error.contains("Ana"), "{error}");
    }
}

#[test]
fn second_container_explains_excess_mass_only_if_declared_total_matches() {
    let ticket: &[u8] = br#"{"gross_kg": 50600, "vehicle_kg": 14000}"#;
    let originals = crate::originals::Originals::read(&[(0, FileKind::Weighing, ticket)], Default::default());
    let manifest = |tonnes: Option<u64>| Manifest {
        gross_mass_g: tonnes.map(|tonnes| tonnes * 1_000_000),
        size_type: "22G1".into(),
        ..Manifest::default()
    };
    let equipment = &EquipmentId::new(SUBJECT_NUMBER).unwrap();
    let subject = ScanSubject {
        declared: DeclaredContainer {
            manifest: &manifest(Some(12)),
            equipment,
        },
        neighbour: None,
        position: 0,
        containers: 1,
        policy: &Policy::initial(),
        images: &ImageScoring::default(),
        at: Timestamp(1),
    };
    let (single_container_result, _) = originals.measure_with_derivations(&subject).remove(0);
    for (tonnes, is_explained) in [(Some(20), true), (Some(8), false), (None, false)] {
        let neighbour = DeclaredContainer {
            manifest: &manifest(tonnes),
            equipment,
        };
        assert_eq!(
            originals
                .explain_excess_mass(&single_container_result, &subject, neighbour)
                .is_some(),
            is_explained,
            "{tonnes:?}"
        );
    }
}
