//! The volume and the downtime of each installed scanner.

use portcullis_domain::detail;
use portcullis_domain::id::Timestamp;
use portcullis_ledger::{Ledger, Scanner};

use crate::document::{Cell, Column, Measure, Row, Section, Unit};
use crate::period::Period;

/// Builds the section on installed scanners. Returns `None` if the port has no scanners.
pub fn scanner_section(ledger: &Ledger, period: Period, now: Timestamp) -> Option<Section> {
    let row = |scanner: &Scanner| {
        let gaps = scanner.downtime(period.from, period.until, now);
        let down_ms: u64 = gaps.iter().map(|gap| gap.until.millis_since(gap.from)).sum();
        // `quiet_ms` is how long a scanner may go without a scan before it counts as down. Zero disables the check.
        let if_monitored = |cell| if scanner.spec.quiet_ms > 0 { cell } else { Cell::Empty };
        let cells = vec![
            Cell::Count(scanner.scan_count(period.from, period.until)),
            if_monitored(Cell::Count(gaps.len() as u64)),
            if_monitored(Cell::Measure(Measure::new(down_ms as f64 / 1000.0, Unit::Seconds))),
        ];
        Row::new(scanner.spec.id.as_str(), scanner.spec.id.as_str(), cells)
    };
    let rows = Vec::from_iter(ledger.scanners().map(row));
    (!rows.is_empty()).then(|| Section {
        columns: vec![
            Column::typed("scans", detail!("report-scans"), detail!("report-kpi-scans-definition")),
            Column::typed(
                "outages",
                detail!("report-outages"),
                detail!("report-kpi-outages-definition"),
            ),
            Column::typed(
                "downtime",
                detail!("report-downtime"),
                detail!("report-kpi-downtime-definition"),
            ),
        ],
        rows,
        ..Section::typed(
            "scanners",
            detail!("report-installed-scanners"),
            detail!("report-scanner"),
            [detail!("report-scanners-note")],
        )
    })
}
