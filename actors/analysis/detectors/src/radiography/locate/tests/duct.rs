//! Tests the air duct search on a synthetic reefer unit.

use portcullis_domain::evidence::ThreatFamily;
use portcullis_domain::explanation::{Appearance, ImageRegion};

use super::*;

/// Draws a plenum (air chamber), fan motor, evaporator, condenser, compressor, and a bulkhead 47 cm behind the front.
fn reefer() -> Drawing {
    Drawing::truck()
        .with_rect(FRONT + 8..FRONT + 47, CEILING..FLOOR, 0.75)
        .with_rect(FRONT + 22..FRONT + 33, CEILING + 45..CEILING + 60, 0.1)
        .with_rect(FRONT + 8..FRONT + 46, CEILING + 70..CEILING + 120, 0.5)
        .with_rect(FRONT + 8..FRONT + 32, CEILING + 120..FLOOR, 0.45)
        .with_rect(FRONT + 10..FRONT + 39, FLOOR - 50..FLOOR - 15, 0.05)
        .with_rect(FRONT + 46..FRONT + 48, CEILING..FLOOR, 0.4)
}

#[test]
fn only_ducts_with_slabs_are_marked_in_every_configuration() {
    let laden = reefer().with_rect(FRONT + 48..DOORS - 20, CEILING + 35..FLOOR, 0.03);
    for (drawing, mirrored, size_type) in [
        (reefer(), false, "22R1"),
        (reefer(), true, "22G1"),
        (laden.clone(), true, "22R1"),
        (laden, false, ""),
    ] {
        let without_slab = Drawing { mirrored, ..drawing };
        let assess = |drawing: &Drawing| {
            let pass = FinishedPass::new(&drawing.strips(None), size_type);
            let weights = pass.interpreter.interpret(&pass.manifest).weights;
            (
                weights.for_family(ThreatFamily::Narcotics) > 12_000,
                pass.finding_detail(FindingCode::DensityAnomaly),
            )
        };
        assert_eq!(assess(&without_slab), (false, None), "{size_type}, {mirrored}");
        // A thin slab, and a slab that fills the gap between machinery and bulkhead.
        for (from_front_cm, height_cm) in [(40, 60), (32, 118)] {
            let (is_suspicious, mark) = assess(&without_slab.clone().with_rect(
                FRONT + from_front_cm..FRONT + 46,
                FLOOR - height_cm..FLOOR,
                0.2,
            ));
            assert!(is_suspicious, "{size_type}, {mirrored}, {from_front_cm}: {mark:?}");
            let region = ImageRegion::parse(&mark.unwrap()).unwrap();
            assert_eq!(region.appearance, Appearance::InReeferUnit);
            assert!(
                region.from_front_mm.abs_diff(10 * from_front_cm) <= 60
                    && region.height_mm.abs_diff(10 * height_cm) <= 150,
                "{region:?}"
            );
        }
    }
}

#[test]
fn declared_reefer_without_visible_duct_is_reported() {
    let skipped_search_detail = |drawing: Drawing| {
        FinishedPass::new(&drawing.strips(None), "22R1").finding_detail(FindingCode::InputNotWeighed)
    };
    assert!(
        skipped_search_detail(Drawing::truck().with_goods(0.1))
            .unwrap()
            .contains("not searched")
    );
    assert_eq!(skipped_search_detail(reefer()), None);
}
