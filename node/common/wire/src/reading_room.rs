//! Conversions for the reading room, where analysts review images: verdicts, assigned images and backlog.

use portcullis_domain::casework::NOTE_BYTES_MAX;
use portcullis_domain::id::{Principal, Timestamp};
use portcullis_domain::image_review::{ImageReport, ImageVerdict, MARKS_MAX};
use portcullis_domain::inspection::{Inspection, RecordedEvidence};
use portcullis_ledger::Ledger;
use portcullis_proto::v1 as pb;
use portcullis_proto::v1::get_reading_room_response::{Analyst, Dispute};

use crate::announcement::encode_manifest;
use crate::casework::decode_mark;
use crate::inspection::encode_evidence;
use crate::inspection::image_reviews::encode_reading;
use crate::invalid::{self, InvalidField, Within as _};
use crate::scan::encode_scan;
use crate::vocabulary::encode_finding;

/// An analyst's remark and the comments on each image mark are stored as one note, in that order, separated by this
/// form feed. The note is plain text, so that the erasure of personal data can search it and auditors can read it in an
/// exported audit pack.
const SEPARATOR: &str = "\u{c}";
const DISPUTES_MAX: usize = 100;

/// Decodes a verdict, and the text of its note if it has one. The caller stores that text and sets
/// [`ImageReport::note`].
///
/// # Errors
/// Returns the first invalid field.
pub fn decode_image_report(report: Option<pb::ImageReport>) -> Result<(ImageReport, Option<String>), InvalidField> {
    decode_report(invalid::required("report", report)?).within("report")
}

fn decode_report(report: pb::ImageReport) -> Result<(ImageReport, Option<String>), InvalidField> {
    let text = |field: &str, text: &str| {
        invalid::bounded_text::<String>(field, text.trim().replace(SEPARATOR, "\n"), NOTE_BYTES_MAX)
    };
    let verdict = invalid::known_enum("verdict", report.verdict, |verdict| match verdict {
        pb::ImageVerdict::Unspecified => None,
        pb::ImageVerdict::Clear => Some(ImageVerdict::Clear),
        pb::ImageVerdict::Suspicious => Some(ImageVerdict::Suspicious),
        pb::ImageVerdict::Unreadable => Some(ImageVerdict::Unreadable),
    })?;
    let mut texts = vec![text("remark", &report.remark)?];
    let marks = invalid::bounded_list("marks", report.marks, MARKS_MAX, |entry| {
        texts.push(text("comment", &entry.comment)?);
        decode_mark(&invalid::required("mark", entry.mark)?)
    })?;
    let note = texts.iter().any(|text| !text.is_empty()).then(|| texts.join(SEPARATOR));
    let report = ImageReport {
        verdict,
        marks,
        note: None,
        viewing_ms: report.viewing_ms,
    };
    Ok((report, note))
}

/// Fills in the remark and comments of a reading from its note.
pub fn fill_texts_from_note(reading: &mut pb::ImageReading, note: &str) {
    let comments = reading.marks.iter_mut().map(|mark| &mut mark.comment);
    let fields = std::iter::once(&mut reading.remark).chain(comments);
    for (field, text) in fields.zip(note.split(SEPARATOR)) {
        text.clone_into(field);
    }
}

/// Decodes the name of an analyst.
///
/// # Errors
/// Fails if the name is missing or invalid.
pub fn decode_analyst(field: &str, name: &str) -> Result<Principal, InvalidField> {
    invalid::parse(field, name.trim())
}

/// Encodes an image analyst's view of an inspection: the declared goods, `images` and any finding that the load looks
/// unlike its shipment, but no stage, verdict or selection.
pub fn encode_analyst_view(case: &Inspection, images: &[&RecordedEvidence]) -> pb::Inspection {
    let scans = case
        .scans
        .iter()
        .filter(|recorded| images.iter().any(|image| image.pass == recorded.pass));
    let odd_load_findings = case.findings.iter().filter(|finding| finding.marks_odd_load());
    pb::Inspection {
        number: case.no.0,
        equipment_id: case.equipment.to_string(),
        terminal: case.terminal.to_string(),
        announced_at_ms: case.announced_at.0,
        manifest: Some(encode_manifest(&case.manifest, false)),
        findings: Vec::from_iter(odd_load_findings.map(encode_finding)),
        evidence: Vec::from_iter(
            images
                .iter()
                .map(|recorded| encode_evidence(&recorded.evidence, recorded.entry, recorded.pass, recorded.at)),
        ),
        scans: Vec::from_iter(scans.map(|recorded| pb::Scan {
            pass: recorded.pass.0,
            ..encode_scan(&recorded.scan)
        })),
        ..pb::Inspection::default()
    }
}

/// Encodes an analyst's duty status. `tasks` are the reviews assigned to the analyst.
pub fn encode_analyst_work(
    ledger: &Ledger,
    now: Timestamp,
    analyst: &Principal,
    tasks: Vec<pb::ImageTask>,
) -> pb::ImageWork {
    let (duty, backlog) = (ledger.duty(analyst), ledger.review_backlog());
    let timeout_ms = u64::from(ledger.image_review_policy().timeout_s) * 1000;
    let duty_with_assigned_images = duty.filter(|duty| !duty.held.is_empty());
    pb::ImageWork {
        analyst: analyst.to_string(),
        on_duty: duty.is_some(),
        tasks,
        expires_at_ms: duty_with_assigned_images.map(|duty| duty.current_since.plus_millis(timeout_ms).0),
        // Images that await a first or second reading, plus those already assigned to an analyst.
        waiting: saturating_u32(backlog.first + backlog.second + backlog.allocated),
        port_time_ms: now.0,
    }
}

/// Encodes the state of the reading room. The caller fills in `read_point`.
pub fn encode_reading_room(ledger: &Ledger, now: Timestamp, with_disputes: bool) -> pb::GetReadingRoomResponse {
    let backlog = ledger.review_backlog();
    let analysts = ledger.analysts_on_duty().map(|(name, duty)| Analyst {
        name: name.to_string(),
        since_ms: duty.since.0,
        terminals: duty.terminals.iter().map(ToString::to_string).collect(),
        allocated: saturating_u32(duty.held.len()),
    });
    let disputes = ledger
        .disputed_reviews()
        .take(if with_disputes { DISPUTES_MAX } else { 0 });
    let disputes = disputes.map(|open| Dispute {
        review: open.review.id.0,
        inspection: open.inspection.0,
        equipment_id: open.equipment.to_string(),
        opened_at_ms: open.review.opened_at.0,
        readings: open.review.all_readings().map(encode_reading).collect(),
    });
    pb::GetReadingRoomResponse {
        enabled: ledger.policy().is_some_and(|(_, policy)| policy.image_review.is_some()),
        waiting: saturating_u32(backlog.first + backlog.second + backlog.allocated),
        disputed: saturating_u32(backlog.disputed),
        oldest_at_ms: backlog.oldest.map(|at| at.0),
        analysts: analysts.collect(),
        disputes: disputes.collect(),
        port_time_ms: now.0,
        read_point: None,
    }
}

fn saturating_u32(count: usize) -> u32 {
    u32::try_from(count).unwrap_or(u32::MAX)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn report(remark: &str, comments: &[&str]) -> pb::ImageReport {
        let mark = |comment: &&str| pb::ReadingMark {
            mark: Some(pb::ImageMark {
                view: pb::Modality::Radiography.into(),
                right: 9,
                bottom: 9,
                ..Default::default()
            }),
            comment: (*comment).to_owned(),
        };
        pb::ImageReport {
            verdict: pb::ImageVerdict::Suspicious.into(),
            marks: comments.iter().map(mark).collect(),
            remark: remark.to_owned(),
            viewing_ms: 0,
        }
    }

    #[test]
    fn comments_stay_with_their_marks_despite_separators_in_the_text() {
        let (_, note) = decode_image_report(Some(report("a\u{c}b", &["", "Stirnwand\n<b>", ""]))).unwrap();
        let mut reading = pb::ImageReading {
            marks: report("", &[""; 3]).marks,
            ..Default::default()
        };
        fill_texts_from_note(&mut reading, &note.unwrap());
        assert_eq!(reading.remark, "a\nb");
        assert_eq!(reading.marks, report("", &["", "Stirnwand\n<b>", ""]).marks);
        assert_eq!(decode_image_report(Some(report(" ", &[""]))).unwrap().1, None);
    }

    #[test]
    fn errors_report_the_field_path() {
        let long = "x".repeat(NOTE_BYTES_MAX + 1);
        for (report, field) in [
            (None, "report"),
            (Some(pb::ImageReport::default()), "report.verdict"),
            (Some(report(&long, &[])), "report.remark"),
            (Some(report("", &["", &long])), "report.marks[1].comment"),
            (Some(report("", &[""; MARKS_MAX + 1])), "report.marks"),
        ] {
            assert_eq!(decode_image_report(report).unwrap_err().field, field);
        }
    }
}
