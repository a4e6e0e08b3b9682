//! Benchmark fixtures: typical announcements from a terminal.

use portcullis_domain::command::{Command, CommandBody, ExternalBody, ExternalCommand};
use portcullis_domain::equipment::EquipmentId;
use portcullis_domain::id::{Principal, RequestId, SourceId, TerminalId, Timestamp};
use portcullis_domain::ledger::Ledger;
use portcullis_domain::manifest::{Announcement, GoodsItem, Manifest, Party, PartyRole, Personal};
use portcullis_driver::{LedgerDriver, Version};

/// 2026-01-01.
const START_MS: u64 = 1_767_225_600_000;

/// Builds the announcement of container `number`, with one goods item and one party.
pub(crate) fn announce_command(number: u64) -> Command {
    let body = ExternalBody::Announce(Announcement {
        equipment: EquipmentId::new(&format!("ABCU{number:07}")).unwrap(),
        terminal: TerminalId::new("T1").unwrap(),
        ready_at: None,
        due_at: None,
        priority: 0,
        manifest: Manifest {
            goods: vec![GoodsItem {
                sequence: 1,
                commodity_code: "180400".into(),
                description: "Cocoa butter, fat and oil".into(),
                gross_mass_g: Some(15_000_000),
                ..GoodsItem::default()
            }],
            parties: vec![Party {
                role: PartyRole::Importer,
                identity: Personal::Open {
                    salt: [1; 16],
                    value: "Example Trading Company".to_owned(),
                },
            }],
            gross_mass_g: Some(15_000_000),
            ..Manifest::default()
        }
        .into(),
        findings: Vec::new(),
    });
    command(CommandBody::External(ExternalCommand {
        source: SourceId::new("tos-1").unwrap(),
        request: RequestId::new(format!("0198c2d4-7a1b-7000-8000-{number:012x}")).unwrap(),
        principal: Principal::new("tos-1").unwrap(),
        body,
    }))
}

fn command(body: CommandBody) -> Command {
    Command {
        at: Timestamp(START_MS),
        traceparent: String::new(),
        body,
    }
}

/// Builds a bootstrapped ledger with `count` open inspections.
pub(crate) fn ledger_with_inspections(count: u64) -> Ledger {
    let mut ledger = LedgerDriver::at_version(Version::V1).ledger;
    for number in 0..count {
        ledger.apply(announce_command(number));
    }
    assert_eq!(ledger.inspection_count() as u64, count);
    ledger
}
