//! Validates submitted scan records, and derives their ids and the bytes that a gateway signs.

use portcullis_domain::codec::{Canonical as _, to_bytes};
use portcullis_domain::detail;
use portcullis_domain::detail::legacy;
use portcullis_domain::equipment::{EQUIPMENT_ID_MAX, EquipmentId};
use portcullis_domain::finding::{Finding, FindingCode};
use portcullis_domain::id::{DeviceId, Digest};
use portcullis_domain::manifest::PartyRole;
use portcullis_domain::scan::{
    CONTAINERS_MAX, FILES_MAX, FINDINGS_MAX, FileKind, ImageSetup, NAMES_MAX, Order, placeholder_number,
};
use portcullis_proto::v1 as pb;
use prost::bytes::Bytes;

use super::{KINDS, Observations, decode_scanner_name};
use crate::invalid::{self, InvalidField};

/// The maximum size of a request.
pub const REQUEST_BYTES_MAX: usize = 64 << 20;
/// The maximum size of a file.
pub const FILE_BYTES_MAX: usize = 30 << 20;
/// The maximum number of files of one kind per record. Applies only to kinds whose content is analysed, such as images.
pub const INTERPRETED_FILES_MAX: usize = 4;

/// The maximum number of entries in each of a record's three lists: alarms, failures and problems.
pub const REMARKS_MAX: usize = 8;
/// The maximum length of a licence plate, staff name or remark.
pub const NAME_BYTES_MAX: usize = 256;
const FILE_NAME_MAX: usize = 512;
pub(super) const SIGNING_CONTEXT: &[u8] = b"portcullis.scan.v1\0";

/// A validated scan record.
#[derive(Debug, Clone)]
pub struct Submission {
    /// The scanner that produced the record.
    pub scanner: DeviceId,
    /// The id as a gateway signs it. [`ScanSalts`](super::ScanSalts) converts it to the logged id.
    pub id: Digest,
    /// The capture time, in milliseconds since 1970.
    pub captured_at_ms: u64,
    /// The distinct container numbers. A number with no letters or digits is replaced with a placeholder.
    pub containers: Vec<EquipmentId>,
    /// Licence plates, followed by staff names.
    pub names: Vec<(PartyRole, String)>,
    /// The files, in the order submitted.
    pub files: Vec<SubmittedFile>,
    /// The settings needed to interpret the images.
    pub setup: ImageSetup,
    /// The vendor's results, and any problems in reading the record.
    pub findings: Vec<Finding>,
    /// The gateway's observations, which affect neither the revision nor [`Self::signed_bytes`].
    pub observations: Observations,
}

/// A file of a record.
#[derive(Debug, Clone)]
pub struct SubmittedFile {
    /// The file name.
    pub name: String,
    /// The kind of content.
    pub kind: FileKind,
    /// The size in bytes.
    pub size: u64,
    /// The content and its SHA-256 digest, or `None` if the file was not uploaded from the scanner.
    pub content: Option<(Bytes, Digest)>,
}

/// Decodes and validates a scan record.
///
/// # Errors
/// Fails if a field is missing or exceeds its limit.
pub fn decode_record(record: pb::ScanRecord) -> Result<Submission, InvalidField> {
    let scanner = decode_scanner_name("scanner", &record.scanner)?;
    if record.record_id.is_empty() {
        return Err(InvalidField::missing("record_id"));
    }
    let record_id: String = invalid::bounded_text("record_id", record.record_id, FILE_NAME_MAX)?;
    let id = Digest::of(&to_bytes(&(scanner.clone(), record_id)));
    let decode_texts = |field, texts, max| {
        invalid::bounded_list(field, texts, max, |text| {
            invalid::bounded_text::<String>("", text, NAME_BYTES_MAX)
        })
    };

    let mut containers = Vec::new();
    for text in decode_texts("containers", record.containers, CONTAINERS_MAX)? {
        // OCR systems mark uncertain characters, as in MSKU12?4565.
        let legible: String = text
            .chars()
            .filter(char::is_ascii_alphanumeric)
            .take(EQUIPMENT_ID_MAX)
            .collect();
        let number = EquipmentId::new(&text).or_else(|_| EquipmentId::new(&legible)).ok();
        // Drop a repeated number only if it is valid. A repeated marker such as NOREAD may stand for two containers on
        // one trailer.
        match number {
            Some(number) if !containers.contains(&number) => containers.push(number),
            Some(number) if number.findings().is_empty() => {}
            _ => containers.push(placeholder_number(id, containers.len() as u8)),
        }
    }
    let plates = decode_texts("plates", record.plates, NAMES_MAX)?;
    let staff = decode_texts("staff", record.staff, NAMES_MAX - plates.len())?;
    let plates = plates.into_iter().map(|plate| (PartyRole::Vehicle, plate));
    let names = plates.chain(staff.into_iter().map(|name| (PartyRole::Other, name)));

    let mut findings = Vec::new();
    for (field, remarks, code) in [
        ("alarms", record.alarms, FindingCode::RecognitionAlarm),
        ("failures", record.failures, FindingCode::RecognitionIncomplete),
        ("problems", record.problems, FindingCode::ScanUnreadable),
    ] {
        let remarks = decode_texts(field, remarks, REMARKS_MAX)?.into_iter();
        findings.extend(remarks.map(|remark| Finding::new(code, "record", remark)));
    }
    let advice = detail!("scan-record-damaged");
    findings.extend(
        record
            .damaged
            .then(|| Finding::typed(FindingCode::RecordDamaged, "record", advice)),
    );
    let mentioned = invalid::bounded_list(
        "mentioned_containers",
        record.mentioned_containers,
        CONTAINERS_MAX,
        |text| {
            let number: EquipmentId = invalid::parse("", &text)?;
            Ok(Finding::new(FindingCode::NumberMentioned, "record", number.as_str()))
        },
    )?;
    findings.extend(mentioned);
    let files = invalid::bounded_list("files", record.files, FILES_MAX, decode_file)?;
    for (kind, _) in KINDS.into_iter().filter(|(kind, _)| kind.is_interpreted()) {
        if files.iter().filter(|file| file.kind == kind).count() > INTERPRETED_FILES_MAX {
            let reason = format!(
                "at most {INTERPRETED_FILES_MAX} files of one kind are interpreted; send the others as KIND_RAW"
            );
            return Err(InvalidField::new("files", reason));
        }
    }
    Ok(Submission {
        scanner,
        id,
        captured_at_ms: invalid::timestamp(
            "captured_at_ms",
            invalid::positive("captured_at_ms", record.captured_at_ms)?,
        )?
        .0,
        containers,
        names: names.filter(|(_, name)| !name.trim().is_empty()).collect(),
        files,
        setup: decode_setup(record.setup.unwrap_or_default()).map_err(|invalid| invalid.within("setup"))?,
        findings,
        observations: Observations::decode(record.observations.unwrap_or_default())
            .map_err(|invalid| invalid.within("observations"))?,
    })
}

fn decode_file(file: pb::ScanFile) -> Result<SubmittedFile, InvalidField> {
    let kind = KINDS.into_iter().find(|(_, encoded)| *encoded == file.kind());
    let (kind, _) = kind.ok_or_else(|| InvalidField::missing("kind"))?;
    let length = file.content.len() as u64;
    if length > FILE_BYTES_MAX as u64 {
        let reason = format!("it has more than {} MiB; send only its size", FILE_BYTES_MAX >> 20);
        return Err(InvalidField::new("content", reason));
    }
    if length > 0 && file.size > 0 && file.size != length {
        return Err(InvalidField::new("size", format!("the content has {length} bytes")));
    }
    let digest = Digest::of(&file.content);
    Ok(SubmittedFile {
        name: invalid::bounded_text("name", file.name, FILE_NAME_MAX)?,
        kind,
        size: length.max(file.size),
        content: (length > 0).then_some((file.content, digest)),
    })
}

fn decode_setup(setup: pb::ScanSetup) -> Result<ImageSetup, InvalidField> {
    let order = match pb::scan_setup::Order::try_from(setup.order) {
        Ok(pb::scan_setup::Order::Unspecified) => Order::Unknown,
        Ok(pb::scan_setup::Order::LeftToRight) => Order::LeftToRight,
        Ok(pb::scan_setup::Order::RightToLeft) => Order::RightToLeft,
        Err(_) => {
            return Err(InvalidField::new(
                "order",
                format!("{} is not a known order", setup.order),
            ));
        }
    };
    if setup
        .low_endpoint_kev
        .is_some_and(|low| low == 0 || Some(low) >= setup.endpoint_kev)
    {
        return Err(InvalidField::new(
            "low_endpoint_kev",
            "must be above 0 and below endpoint_kev, which must also be set",
        ));
    }
    Ok(ImageSetup {
        order,
        column_um: setup.column_um,
        row_um: setup.row_um,
        endpoint_kev: setup.endpoint_kev,
        low_endpoint_kev: setup.low_endpoint_kev,
    })
}

pub(super) fn revision_of(public_fields: &[u8], names_digest: Digest) -> Digest {
    Digest::of(&[public_fields, &names_digest.0[..2]].concat())
}

impl Submission {
    /// Returns the canonical encoding of the public fields, and a digest of the plates, staff names and file names.
    fn public_bytes_and_names_digest(&self) -> (Vec<u8>, Digest) {
        let (mut public_fields, mut names) = (Vec::new(), to_bytes(&self.names));
        self.id.put(&mut public_fields);
        self.captured_at_ms.put(&mut public_fields);
        self.containers.put(&mut public_fields);
        self.setup.put(&mut public_fields);
        legacy::downgraded(&self.findings).put(&mut public_fields);
        for file in &self.files {
            file.kind.put(&mut public_fields);
            file.size.put(&mut public_fields);
            file.content.as_ref().map(|(_, digest)| *digest).put(&mut public_fields);
            file.name.put(&mut names);
        }
        (public_fields, Digest::of(&names))
    }

    /// Returns a digest that changes when the record does. Before cluster version 7 it was logged without a salt, which
    /// is why it depends on only 16 bits of the names' digest.
    pub fn revision(&self) -> Digest {
        let (public_fields, names) = self.public_bytes_and_names_digest();
        revision_of(&public_fields, names)
    }

    /// Combines the record's findings with `content_findings` and findings about missing files. The vendor's alarms
    /// come first, so truncation never drops them.
    pub fn all_findings(&self, content_findings: &[Finding]) -> Vec<Finding> {
        let mut findings = [&self.findings[..], content_findings].concat();
        let absent = self.files.iter().filter(|file| file.content.is_none());
        let (missing_interpreted, missing_others): (Vec<_>, Vec<_>) =
            absent.partition(|file| file.kind.is_interpreted());
        let has_unreadable_finding = findings
            .iter()
            .any(|finding| finding.code == FindingCode::ScanUnreadable);
        let mut add_finding = |code, detail| findings.push(Finding::typed(code, "files", detail));
        if !missing_interpreted.is_empty() {
            add_finding(
                FindingCode::ScanUnreadable,
                detail!("scan-record-lacks-files", count = missing_interpreted.len()),
            );
        } else if !has_unreadable_finding && !self.files.iter().any(|file| file.kind.is_interpreted()) {
            add_finding(FindingCode::ScanUnreadable, detail!("scan-record-without-data"));
        }
        if !missing_others.is_empty() {
            add_finding(
                FindingCode::ElementUnused,
                detail!("scan-record-lacks-other-files", count = missing_others.len()),
            );
        }
        findings.truncate(FINDINGS_MAX);
        findings
    }

    /// Returns the bytes that a gateway signs.
    pub fn signed_bytes(&self) -> Vec<u8> {
        let (public_fields, names) = self.public_bytes_and_names_digest();
        [SIGNING_CONTEXT, &names.0, &public_fields].concat()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn record() -> pb::ScanRecord {
        pb::ScanRecord {
            scanner: "north".to_owned(),
            record_id: "7".to_owned(),
            captured_at_ms: 1_772_366_400_000,
            files: vec![pb::ScanFile {
                kind: pb::scan_file::Kind::Image.into(),
                content: Bytes::from_static(b"pixels"),
                ..Default::default()
            }],
            ..Default::default()
        }
    }

    #[test]
    fn edits_change_revision_and_signed_bytes_but_not_id() {
        let first = decode_record(record()).unwrap();
        let changes: [fn(&mut pb::ScanRecord); 5] = [
            |record| record.plates.push("HH-A 1".to_owned()),
            |record| record.containers.push("MSKU1234565".to_owned()),
            |record| record.alarms.push("gun".to_owned()),
            |record| record.files[0].content = Bytes::from_static(b"pixelz"),
            |record| record.captured_at_ms += 1,
        ];
        for change in changes {
            let mut changed = record();
            change(&mut changed);
            let changed = decode_record(changed).unwrap();
            assert_eq!(changed.id, first.id);
            assert!(changed.revision() != first.revision() && changed.signed_bytes() != first.signed_bytes());
        }
    }

    #[test]
    fn retains_illegible_numbers_and_deduplicates_valid_numbers() {
        let numbers = ["msku 123456-5", "MSKU1234565", "MSKU12?4565", "NOREAD", "NOREAD", "???"];
        let containers = numbers.map(str::to_owned).into();
        let decoded = decode_record(pb::ScanRecord { containers, ..record() })
            .unwrap()
            .containers;
        let decoded = Vec::from_iter(
            decoded
                .iter()
                .map(|number| &number.as_str()[..number.as_str().len().min(11)]),
        );
        assert_eq!(decoded[..3], ["MSKU1234565", "MSKU124565", "NOREAD"]);
        assert!(decoded.len() == 5 && decoded[3..].iter().all(|number| number.starts_with("NOID")));
    }

    #[test]
    fn limit_errors_report_the_field() {
        let rejected_field = |change: fn(&mut pb::ScanRecord)| {
            let mut changed = record();
            change(&mut changed);
            decode_record(changed).unwrap_err().field
        };
        assert_eq!(
            rejected_field(|input| input.files[0].content = vec![0; FILE_BYTES_MAX + 1].into()),
            "files[0].content"
        );
        assert_eq!(
            rejected_field(|input| input.files = vec![input.files[0].clone(); INTERPRETED_FILES_MAX + 1]),
            "files"
        );
        assert_eq!(
            rejected_field(|input| input.containers = vec![String::new(); CONTAINERS_MAX + 1]),
            "containers"
        );
        assert_eq!(rejected_field(|input| input.captured_at_ms /= 1000), "captured_at_ms");
    }

    #[test]
    fn typed_finding_is_signed_as_its_legacy_text() {
        let typed = decode_record(pb::ScanRecord {
            damaged: true,
            ..record()
        })
        .unwrap();
        let text = "export the record again, or scan the container again";
        let untyped = Submission {
            findings: vec![Finding::new(FindingCode::RecordDamaged, "record", text)],
            ..typed.clone()
        };
        assert_eq!(typed.signed_bytes(), untyped.signed_bytes());
    }
}
