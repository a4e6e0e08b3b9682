//! Renders a case's scans from installed scanners and repeat passes.

use portcullis_proto::v1;

use super::describe_reason;
use crate::layout::Layout;

/// Renders each scan. `records` holds the scans' personal data, or is empty if it was not requested.
pub(crate) fn render(case: &v1::Inspection, records: &[v1::ScanRecord], layout: Layout) -> String {
    let render_scan = |(index, scan): (usize, &v1::Scan)| {
        let (record, verdict) = (
            records.get(index).cloned().unwrap_or_default(),
            scan.verdict.clone().unwrap_or_default(),
        );
        let source = match (scan.lane, scan.signed_by_gateway) {
            _ if !scan.uploaded_by.is_empty() => format!("{}, uploaded by {}", scan.scanner, scan.uploaded_by),
            (Some(lane), _) => format!("lane-{lane}"),
            (None, true) => format!("{}, signed by its gateway", scan.scanner),
            (None, false) => format!("{}, unsigned", scan.scanner),
        };
        let source = match scan.scanner_lane {
            Some(lane) => format!("{source}, on lane-{lane}"),
            None => source,
        };
        let result = match (scan.flaw.as_str(), verdict.tier()) {
            ("unreadable", v1::Tier::Release) => String::new(),
            _ if scan.inconclusive => "inconclusive: it does not show the whole load".to_owned(),
            (_, v1::Tier::Release) => "nothing suspicious".to_owned(),
            _ => Vec::from_iter(verdict.reasons.iter().map(describe_reason)).join("; "),
        };
        let flaw = match scan.flaw.as_str() {
            "detached" => "it was assigned to another container".to_owned(),
            "copy" => format!(
                "its image or portal record is a copy of one of insp-{}",
                scan.copy_of.unwrap_or_default()
            ),
            "unreadable" => "it has no readable image or portal record, or lacks a view".to_owned(),
            "trial" => "it was made on a trial lane".to_owned(),
            "too_old" => "it was captured before this visit".to_owned(),
            "future" => "its capture time is in the future".to_owned(),
            "other_terminal" => "its sender may submit scans only for another terminal".to_owned(),
            "before_referral" => "an officer has since requested a new scan".to_owned(),
            "candidate" => "it has no valid number, so it may be of another container".to_owned(),
            "damaged" => "its record is damaged, and may have lost an alarm".to_owned(),
            "nearby" => "it was matched by time alone, so it may be of another container".to_owned(),
            other => other.to_owned(),
        };
        let scanned_number = &scan.named;
        let findings = scan
            .findings
            .iter()
            .map(|item| format!("{} ({})", item.code, item.detail));
        let files = record
            .files
            .iter()
            .filter(|file| file.stored)
            .map(|file| file.name.as_str());
        layout.key_values(&[
            (
                &format!("scan {}", index + 1),
                format!("{} by {source}", layout.format_time(scan.captured_at_ms)),
            ),
            (
                "read as",
                if *scanned_number == case.equipment_id {
                    String::new()
                } else if scan.joined {
                    "no number; joined by time and order".to_owned()
                } else {
                    scanned_number.clone()
                },
            ),
            (
                "shared by",
                if scan.containers > 1 {
                    format!("{} containers", scan.containers)
                } else {
                    String::new()
                },
            ),
            ("result", result),
            (
                if matches!(scan.flaw.as_str(), "nearby" | "candidate") {
                    "attribution"
                } else {
                    "does not count"
                },
                flaw,
            ),
            ("findings", Vec::from_iter(findings).join("; ")),
            ("plates", record.plates.join(", ")),
            ("staff", record.staff.join(", ")),
            ("files", Vec::from_iter(files).join(", ")),
        ])
    };
    Vec::from_iter(case.scans.iter().enumerate().map(render_scan)).join("\n")
}
