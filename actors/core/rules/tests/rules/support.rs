//! Inspections to evaluate rules on.

use portcullis_domain::equipment::EquipmentId;
use portcullis_domain::finding::{Finding, FindingCode};
use portcullis_domain::id::{CommandNo, Epoch, InspectionNo, PassNo, SourceId, TerminalId, Timestamp};
use portcullis_domain::inspection::{Inspection, Stage};
use portcullis_domain::manifest::{Amount, GoodsItem, Manifest};
use portcullis_domain::routing::{Bill, Direction, Routing, VesselCall};
use portcullis_domain::ruling::RulingState;
use portcullis_domain::selection::Targeting;

pub(crate) fn inspection(manifest: Manifest) -> Inspection {
    Inspection {
        no: InspectionNo(1),
        version: CommandNo(1),
        equipment: EquipmentId::new("MSKU1234565").unwrap(),
        terminal: TerminalId::new("north").unwrap(),
        source: SourceId::new("tos").unwrap(),
        other_sources: Vec::new(),
        announced_at: Timestamp(0),
        ready_at: Timestamp(0),
        due_at: None,
        priority: 0,
        manifest: manifest.into(),
        findings: vec![Finding::new(FindingCode::MassMissing, "goods", "")],
        stage: Stage::Announced,
        passes: PassNo(0),
        pass_epoch: Epoch::NONE,
        live_passes: Default::default(),
        pass_complete: false,
        evidence: Vec::new(),
        conclusion: None,
        adjudications: Vec::new(),
        departed_at: None,
        declarations: Vec::new(),
        // No officer has locked the case, and no ruling awaits a second officer.
        attention: RulingState::default(),
        // No rescan has been granted.
        second_look: None,
        rollout: Default::default(),
        targeting: Targeting::default(),
        visit: Default::default(),
        scans: Vec::new(),
        reports: Vec::new(),
        image_reviews: Vec::new(),
    }
}

/// Returns an inspection with every field set, except that the second goods item has only a commodity code.
pub(crate) fn battery_shipment() -> Inspection {
    let complete = GoodsItem {
        sequence: 1,
        commodity_code: "8507.60".into(),
        description: "Akkus FÜR Räder".into(),
        gross_mass_g: Some(9_900_999),
        net_mass_g: Some(9_000_000),
        packages: Some(40),
        origin: "cn".into(),
        amount: Some(Amount {
            hundredths: 1_234_599,
            currency: "EUR".into(),
        }),
        dangerous_goods: Some(3480),
    };
    let sparse = GoodsItem {
        commodity_code: "0901".into(),
        ..GoodsItem::default()
    };
    inspection(Manifest {
        goods: vec![complete, sparse],
        gross_mass_g: Some(12_000_000),
        tare_mass_g: Some(3_800_000),
        size_type: "45G1".into(),
        dispatch_country: "SG".into(),
        seals: vec!["SL1".into()],
        routing: Routing {
            direction: Some(Direction::Import),
            inbound: Some(VesselCall {
                vessel_id: "9000003".into(),
                vessel_name: "Nordic Star".into(),
                voyage: "042-w".into(),
                ..VesselCall::default()
            }),
            loading_port: "SGSIN".into(),
            discharge_port: "DEHAM".into(),
            bills: Vec::from([("MAEU123", false), ("H7", true)].map(|(number, house)| Bill {
                number: number.parse().unwrap(),
                house,
            })),
            ..Routing::default()
        },
        ..Manifest::default()
    })
}
