//! Tests on sample files with edge cases. A test is skipped if its file is missing from `PORTCULLIS_TEST_DATA`.

use portcullis_domain::finding::FindingCode;
use portcullis_domain::manifest::Manifest;

use crate::declaration::{self, DeclarationError, DeclaredContainer};
use crate::test_data;

fn manifest(name: &str) -> Option<Manifest> {
    let parsed = declaration::read_amendment(&test_data::load(name)?).unwrap_or_else(|error| panic!("{name}: {error}"));
    Some(parsed.containers(|| [0; 16]).remove(0).manifest)
}

fn edge_case_manifest(name: &str) -> Option<Manifest> {
    manifest(&format!("faults-0.2/{name}.xml"))
}

#[test]
fn parses_unusual_goods_item_fields() {
    let item = |name| edge_case_manifest(name).map(|mut manifest| manifest.goods.remove(0));
    let Some(priced) = item("17-priced") else { return };
    assert_eq!(item("17-no-invoice-line").unwrap(), priced);
    assert_eq!(item("21-code-in-two-parts").unwrap().commodity_code, "09012100");
    assert!(item("21-then-pistols").unwrap().commodity_code.starts_with("93"));
    assert_eq!(item("24-pounds").unwrap().gross_mass_g, Some(9_071_847));
    assert_eq!(
        item("25-cyrillic-description").unwrap().description.chars().count(),
        336
    );
}

#[test]
fn reference_differs_by_declarant_and_survives_correction() {
    let reference = |name| edge_case_manifest(name).map(|manifest| manifest.document.unwrap().reference.unwrap());
    let Some(first) = reference("22-first-declarant") else {
        return;
    };
    assert_ne!(reference("22-second-declarant").unwrap(), first);
    assert_eq!(reference("23-correction").unwrap(), reference("23-original").unwrap());
    assert_eq!(
        edge_case_manifest("23-correction").unwrap().declared_mass_g(),
        Some(12_000_000)
    );
}

#[test]
fn errors_identify_cancellations_and_wrong_file_types() {
    for (name, expected) in [
        ("23-cancellation.xml", "this is a cancellation"),
        ("26-table.xlsx", "this is an Excel workbook"),
        ("26-containers.csv", "this is a CSV table"),
        ("26-spectrum.spe", "this is an SPE spectrum"),
        ("26-image.tif", "this is a TIFF image"),
    ] {
        let Some(bytes) = test_data::load(&format!("faults-0.2/{name}")) else {
            continue;
        };
        let error: DeclarationError = declaration::read(&bytes).unwrap_err();
        assert!(error.to_string().starts_with(expected), "{name}: {error}");
    }
}

fn containers(name: &str) -> Option<Vec<DeclaredContainer>> {
    let parsed = declaration::read(&test_data::load(&format!("faults/{name}"))?)
        .unwrap_or_else(|error| panic!("{name}: {error}"));
    Some(parsed.containers(|| [0; 16]))
}

#[test]
fn accepts_unusual_spaces_envelopes_and_swap_bodies() {
    for (name, id, codes) in [
        ("10-space-inside-number.xml", "NBSU1000022", &[][..]),
        (
            "11-submission-envelope.xml",
            "ENVU1000037",
            &[FindingCode::ElementMisplaced],
        ),
        ("12-swap-body.xml", "HGKA1234566", &[]),
    ] {
        let Some(containers) = containers(name) else { continue };
        assert_eq!(containers.len(), 1, "{name}");
        assert_eq!(containers[0].equipment.as_str(), id);
        let found: Vec<FindingCode> = containers[0].findings.iter().map(|finding| finding.code).collect();
        assert_eq!(found, codes, "{name}: {:?}", containers[0].findings);
        assert_eq!(containers[0].manifest.declared_mass_g(), Some(1_300_000), "{name}");
    }
}
