//! `portcullis pki ls`: lists the certificates that a CA has issued, with their expiry dates.

use std::collections::BTreeSet;
use std::path::Path;
use std::time::{SystemTime, UNIX_EPOCH};

use portcullis_identity::Validity;
use portcullis_identity::authority::{Authority, IssuanceRecord};
use serde_json::json;

use crate::failure::Failure;
use crate::layout::{Column, or_dash};
use crate::output::Output;

const COLUMNS: [Column<'_>; 5] = [
    Column::key("NAME"),
    Column::key("STATE"),
    Column::key("EXPIRES"),
    Column::main("ADDRESSES"),
    Column::extra("SERIAL"),
];

pub(super) fn list(output: &mut Output, dir: &Path, all: bool) -> Result<(), Failure> {
    let mut records = Authority::open(dir)?.records()?;
    records.reverse();
    let mut seen = BTreeSet::new();
    records.retain(|record| seen.insert(record.name.clone()) || all);
    records.sort_by_key(|record| (record.revoked, record.ends));
    let expires_at_ms =
        |record: &IssuanceRecord| Some(record.ends?.duration_since(UNIX_EPOCH).ok()?.as_millis() as u64);
    output.print_document(
        || {
            let record_json = |record: &IssuanceRecord| {
                json!({ "name": record.name, "state": state(record), "ends_at_ms": expires_at_ms(record), "addresses": record.hosts, "serial": record.serial })
            };
            json!({ "certificates": records.iter().map(record_json).collect::<Vec<_>>() })
        },
        |layout| {
            let row = |record: &IssuanceRecord| {
                let expiry = or_dash(expires_at_ms(record).map(|ms| layout.format_time(ms)));
                vec![record.name.clone(), state(record).to_owned(), expiry, record.hosts.join(", "), record.serial.clone()]
            };
            layout.table(&COLUMNS, records.iter().map(row).collect())
        },
    )
}

fn state(record: &IssuanceRecord) -> &'static str {
    let period = |ends: SystemTime| Validity {
        starts: ends.checked_sub(record.lifetime).unwrap_or(UNIX_EPOCH),
        ends,
        authority: None,
    };
    match record.ends.map(period) {
        _ if record.revoked => "revoked",
        // Version 0.2.0 did not record the expiry date; `pki show` reads it from the certificate file.
        None => "unknown",
        Some(period) if period.is_expired() => "expired",
        Some(period) if period.expires_soon().is_some() => "expiring",
        Some(_) => "valid",
    }
}
