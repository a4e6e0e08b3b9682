use portcullis_domain::id::SampleNo;
use portcullis_domain::reading::{SealReading, SealState};
use proptest::prelude::*;

use super::*;
use crate::Trajectory;

fn candidate(text: &str, confidence_permille: u32) -> OcrCandidate {
    OcrCandidate {
        text: text.to_owned(),
        confidence_permille,
    }
}

fn recognition(candidates: &[(&str, u32)]) -> Recognition {
    Recognition {
        candidates: candidates
            .iter()
            .map(|(text, confidence)| candidate(text, *confidence))
            .collect(),
        seal: None,
    }
}

/// Returns the weight of evidence for undeclared goods, the detection capability (`Shielded` if inconclusive) and the
/// finding codes.
fn interpret_reads(reads: &[Recognition], announced: &str) -> (i32, DetectionCapability, Vec<FindingCode>) {
    let result = interpret(reads, &EquipmentId::new(announced).unwrap(), &Manifest::default());
    (
        result.weights.for_family(ThreatFamily::Undeclared),
        result.ability,
        result.findings.iter().map(|finding| finding.code).collect(),
    )
}

fn interpret_text(text: &str, confidence: u32, announced: &str) -> (i32, DetectionCapability, Vec<FindingCode>) {
    interpret_reads(&[recognition(&[(text, confidence)])], announced)
}

#[test]
fn matching_number_is_weak_negative_evidence() {
    // Half of undeclared goods are assumed to arrive in a swapped container, so a match halves the odds. Confidence
    // does not matter, because no other container has this exact number.
    for confidence in [500, 1_000] {
        assert_eq!(
            interpret_text("CBHU 619203-1", confidence, "CBHU6192031"),
            (-3_010, DetectionCapability::Clear, vec![])
        );
    }
}

#[test]
fn check_digit_zero_from_remainder_ten_is_valid() {
    assert_eq!(interpret_text("FSCU8710190", 1_000, "FSCU8710190").2, []);
    let (weight, ability, codes) = interpret_text("FSCU8710190", 1_000, "CBHU6192031");
    assert_eq!(
        (ability, codes),
        (DetectionCapability::Clear, vec![FindingCode::OcrMismatch])
    );
    assert!((15_000..25_000).contains(&weight), "{weight}");
}

#[test]
fn single_wrong_character_is_a_misread_even_with_valid_check_digit() {
    // Reading S as I leaves the check digit valid, but a swapped container is very unlikely to differ by just one
    // letter.
    for read in ["MIKU1234565", "M5KU1234565", "MSKU1234S65", "MSKU1234665"] {
        let (weight, ability, codes) = interpret_text(read, 950, "MSKU1234565");
        assert!((-3_011..-2_000).contains(&weight), "{read}: {weight}");
        assert_eq!(ability, DetectionCapability::Degraded);
        assert_eq!(codes.last(), Some(&FindingCode::OcrUncertain));
    }
}

#[test]
fn same_owner_number_with_valid_check_digit_is_a_mismatch() {
    let Iso6346::Number { expected, .. } = Iso6346::parse("CBHU619757") else {
        panic!("expected an ISO 6346 number")
    };
    let (weight, _, codes) = interpret_text(&format!("CBHU619757{expected}"), 980, "CBHU6192031");
    assert!(weight > 10_000, "{weight}");
    assert_eq!(codes, [FindingCode::OcrMismatch]);
}

#[test]
fn invalid_check_digit_weakens_a_mismatch() {
    let (_, ability, codes) = interpret_text("CBHU6192081", 1_000, "CBHU6192031");
    assert_eq!(ability, DetectionCapability::Degraded);
    assert_eq!(codes, [FindingCode::CheckDigitWrong, FindingCode::OcrUncertain]);
    let (invalid, _, codes) = interpret_text("TTNU4873280", 1_000, "CBHU6192031");
    assert_eq!(codes, [FindingCode::CheckDigitWrong, FindingCode::OcrMismatch]);
    let (valid, ..) = interpret_text("TTNU4873285", 1_000, "CBHU6192031");
    assert!(invalid > 5_000 && invalid + 5_000 < valid, "{invalid} {valid}");
}

#[test]
fn invalid_check_digit_matches_if_announced_identically() {
    assert_eq!(interpret_text("CONU1234567", 1_000, "CONU1234567").2, []);
    assert_eq!(interpret_text("MSTI6415664", 1_000, "MSTI6415664").2, []);
}

#[test]
fn transposition_is_treated_as_a_typo() {
    let (weight, ability, codes) = interpret_text("CBHU6129031", 980, "CBHU6192031");
    assert!(weight < -1_000, "{weight}");
    assert_eq!(ability, DetectionCapability::Degraded);
    assert_eq!(codes.last(), Some(&FindingCode::OcrUncertain));
}

#[test]
fn unreadable_number_is_inconclusive_not_clear() {
    for (text, confidence) in [("CBHU6192031", 299), ("", 1_000), ("????", 1_000), ("Ω", 1_000)] {
        assert_eq!(
            interpret_text(text, confidence, "CBHU6192031"),
            (0, DetectionCapability::Shielded, vec![FindingCode::OcrUnreadable])
        );
    }
    assert_eq!(interpret_reads(&[], "CBHU6192031").1, DetectionCapability::Shielded);
}

#[test]
fn partial_number_can_lower_but_never_raise_the_weight() {
    for text in ["CBHU61", "CBHU61?2031", "6192031"] {
        let (weight, ability, codes) = interpret_text(text, 900, "CBHU6192031");
        assert!(weight < -2_000, "{text}: {weight}");
        assert_eq!(
            (ability, codes),
            (DetectionCapability::Degraded, vec![FindingCode::OcrUncertain])
        );
    }
    for text in ["TTNU48", "TTNU48?32?5", "MAERSK"] {
        let (weight, ability, codes) = interpret_text(text, 1_000, "CBHU6192031");
        assert_eq!(
            (weight, ability, codes),
            (0, DetectionCapability::Degraded, vec![FindingCode::OcrUncertain]),
            "{text}"
        );
    }
    assert_eq!(interpret_text("CBHU6192031", 900, "CBHU619203").2, []);
}

#[test]
fn mismatch_with_non_iso_id_has_no_weight() {
    let (weight, ability, codes) = interpret_text("CBHU6192031", 1_000, "DM1234");
    assert_eq!(
        (weight, ability, codes),
        (0, DetectionCapability::Degraded, vec![FindingCode::OcrMismatch])
    );
    assert_eq!(
        interpret_text("DM1234", 1_000, "DM1234"),
        (-3_010, DetectionCapability::Clear, vec![])
    );
}

#[test]
fn mismatch_weight_grows_with_confidence() {
    let weights =
        [400, 600, 800, 950, 1_000].map(|confidence| interpret_text("TTNU4873285", confidence, "CBHU6192031").0);
    assert!(weights.is_sorted_by(|a, b| a < b), "{weights:?}");
    assert!(weights[0] > 0 && weights[4] > 15_000, "{weights:?}");
}

#[test]
fn candidates_of_one_read_are_mutually_exclusive() {
    // The announced number matches even if another candidate has higher confidence.
    let two_candidates = recognition(&[("TTNU4873285", 600), ("CBHU6192031", 380)]);
    assert_eq!(
        interpret_reads(&[two_candidates], "CBHU6192031"),
        (-3_010, DetectionCapability::Clear, vec![])
    );
    // If it matches only with low confidence, the result is degraded.
    let low_confidence = recognition(&[("TTNU4873285", 900), ("CBHU6192031", 60)]);
    assert_eq!(
        interpret_reads(&[low_confidence], "CBHU6192031").1,
        DetectionCapability::Degraded
    );
    // A repeated candidate is not independent evidence.
    let once = interpret_text("TTNU4873285", 900, "CBHU6192031").0;
    let twice = recognition(&[("TTNU4873285", 450), ("TTNU 487328-5", 450)]);
    assert!((interpret_reads(&[twice], "CBHU6192031").0 - once).abs() <= 1);
}

#[test]
fn repeated_reads_are_discounted_for_correlation() {
    let read = recognition(&[("TTNU4873285", 700)]);
    let weights: Vec<i32> = (1..=3)
        .map(|count| interpret_reads(&vec![read.clone(); count], "CBHU6192031").0)
        .collect();
    assert!(weights.is_sorted_by(|a, b| a < b), "{weights:?}");
    assert!(weights[1] < 2 * weights[0], "{weights:?}");
}

#[test]
fn conflicting_reads_produce_a_finding() {
    let reads = [
        recognition(&[("CBHU6192031", 980)]),
        recognition(&[("TTNU4873285", 980)]),
    ];
    let (_, ability, codes) = interpret_reads(&reads, "CBHU6192031");
    assert_eq!(
        (ability, codes),
        (DetectionCapability::Degraded, vec![FindingCode::OcrUncertain])
    );
    let unclear = [recognition(&[("CBHU6192031", 980)]), recognition(&[("CBHU??", 400)])];
    assert_eq!(interpret_reads(&unclear, "CBHU6192031").1, DetectionCapability::Clear);
}

/// Returns the reads that the findings of a pass quote in the message `id`.
fn quoted_reads(pass: &[&[&str]], id: &str) -> Vec<String> {
    let (announced, mut reads) = (EquipmentId::new("CBHU6192031").unwrap(), Vec::new());
    let mut trajectory = Trajectory::default();
    for (sample, texts) in (1..).zip(pass) {
        reads.push(recognition(&Vec::from_iter(texts.iter().map(|text| (*text, 950)))));
        let result = interpret(&reads, &announced, &Manifest::default());
        trajectory.record(SampleNo(sample), result, DetectionCapability::Clear);
    }
    let findings = trajectory.findings().iter().map(|item| &item.finding);
    let quoted = findings.filter_map(|item| item.facts.as_ref()?.find(id)?.get("read")?.as_text());
    let mut quoted = Vec::from_iter(quoted.map(str::to_owned));
    quoted.sort_unstable();
    quoted
}

#[test]
fn a_pass_keeps_each_mismatching_text_once() {
    let (near, far) = ("CBHU6192638", "TTNU4873285");
    for pass in [&[&[near][..], &[far], &[far]][..], &[&[far], &[near]], &[&[near, far]]] {
        assert_eq!(quoted_reads(pass, "ocr-number-differs"), [near, far], "{pass:?}");
    }
}

#[test]
fn a_partial_read_does_not_hide_that_both_numbers_of_a_trailer_were_read() {
    let pass = [&["TTNU48"][..], &["TTNU4873285"], &["CBHU6192031"]];
    assert_eq!(quoted_reads(&pass, "ocr-reads-disagree"), ["TTNU4873285"]);
}

#[test]
fn the_final_weight_tells_a_trailer_from_a_number_that_only_starts_alike() {
    let weight = |texts: &[&str]| {
        let reads = Vec::from_iter(texts.iter().map(|text| recognition(&[(text, 950)])));
        interpret_reads(&reads, "CBHU6192031")
    };
    assert!(weight(&["TTNU4873285", "CBHU6192031"]).0 <= 0);
    assert!(weight(&["TTNU4873285", "TTNU4873285", "CBHU6192031"]).0 <= 0);
    let (weight, _, codes) = weight(&[&["CBHU619????"][..], &["CBHU6198750"; 6]].concat());
    assert!(
        weight > 0 && codes.contains(&FindingCode::OcrMismatch),
        "{weight} {codes:?}"
    );
}

#[test]
fn a_size_code_after_a_valid_number_changes_nothing() {
    for number in ["CBHU6192031", "TTNU4873285"] {
        for marking in [" 22G1", "45R1"] {
            assert_eq!(
                interpret_text(&format!("{number}{marking}"), 950, "CBHU6192031"),
                interpret_text(number, 950, "CBHU6192031"),
            );
        }
    }
}

#[test]
fn other_markings_on_the_door_are_no_mismatch() {
    for text in [
        "CBHU619208122G1",
        "619203122G1",
        "TTNU4873285 CBHU6192031",
        "CBHU????03122G1",
        "MAX GROSS 30480 KG",
        "TARE 2200 KG",
        "HH-AB 1234",
    ] {
        let (.., codes) = interpret_text(text, 980, "CBHU6192031");
        assert!(!codes.contains(&FindingCode::OcrMismatch), "{text}");
    }
}

#[test]
fn the_seal_adds_its_weight_and_its_finding() {
    let manifest = Manifest {
        seals: vec!["SL0012345".into()],
        ..Manifest::default()
    };
    let mut read = recognition(&[("CBHU6192031", 980)]);
    read.seal = Some(SealReading {
        state: SealState::Broken,
        candidates: Vec::new(),
    });
    let result = interpret(&[read], &EquipmentId::new("CBHU6192031").unwrap(), &manifest);
    assert_eq!(result.weights.for_family(ThreatFamily::Narcotics), 9_031);
    assert_eq!(result.weights.for_family(ThreatFamily::Undeclared), 7_782 - 3_010);
    assert_eq!(result.findings[0].code, FindingCode::SealBroken);
}

fn any_text() -> impl Strategy<Value = String> {
    prop_oneof![
        "[A-Z]{3}U[0-9]{7}",
        "[A-Z0-9?]{0,14}",
        Just("CBHU6192031".to_owned()),
        Just("CBHU6192O31".to_owned()),
        ".{0,70}",
    ]
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(64))]

    #[test]
    fn weights_are_bounded_and_independent_of_input_order(
        reads in prop::collection::vec(prop::collection::vec((any_text(), 0..=2_000_u32), 0..4), 0..4),
        announced in "[A-Z0-9]{1,17}|CBHU6192031",
    ) {
        let reads: Vec<Recognition> = reads
            .iter()
            .map(|candidates| Recognition {
                candidates: candidates.iter().map(|(text, confidence)| candidate(text, *confidence)).collect(),
                seal: None,
            })
            .collect();
        let announced = EquipmentId::new(&announced).unwrap();
        let result = interpret(&reads, &announced, &Manifest::default());
        let weight = result.weights.for_family(ThreatFamily::Undeclared);
        prop_assert!((-3_011..=WEIGHT_CAP).contains(&weight), "{weight}");
        let mut reversed = reads;
        reversed.reverse();
        for read in &mut reversed {
            read.candidates.reverse();
        }
        prop_assert_eq!(result, interpret(&reversed, &announced, &Manifest::default()));
    }
}
