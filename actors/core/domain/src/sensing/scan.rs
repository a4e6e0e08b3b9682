//! Standalone scan records, produced by an installed scanner or by a repeat pass through a lane.

mod legacy;

use crate::base::codec::{Canonical, CodecError, Reader, canonical, put_tagged, take_tagged};
use crate::base::detail::Value;
use crate::base::finding::{Finding, FindingCode};
use crate::base::id::{DeviceId, Digest, LaneId, TerminalId, Timestamp};
use crate::base::version::Version;
use crate::freight::equipment::EquipmentId;
use crate::sensing::evidence::{Evidence, Modality};
use crate::sensing::sketch::Likeness;
pub use crate::sensing::sketch::{ImageSketch, SketchRow};

/// The maximum number of files per record.
pub const FILES_MAX: usize = 64;
/// The maximum number of containers per record.
pub const CONTAINERS_MAX: usize = 8;
/// The maximum number of findings per record.
pub const FINDINGS_MAX: usize = 32;
/// The maximum number of licence plates and staff names per record.
pub const NAMES_MAX: usize = 32;
/// Fingerprints within this Hamming distance count as the same image. See `docs/adr/scans.md` for the measurement.
const MAX_DUPLICATE_DISTANCE: u32 = 128;
/// The limit for images whose sketches are unrelated. Blank areas give two images up to 192 equal bits. The other 320 come this
/// close by chance once in 10^12 times, but within [`MAX_DUPLICATE_DISTANCE`] once in 5,000.
const MAX_UNCONFIRMED_DISTANCE: u32 = 96;

/// The configuration of an installed scanner or portal, which delivers records but accepts no commands.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ScannerSpec {
    /// The scanner's name.
    pub id: DeviceId,
    /// The terminal assigned to unannounced containers scanned here.
    pub terminal: TerminalId,
    /// The Ed25519 key of its gateway. Without one, the caller's role is the only check.
    pub public_key: Option<[u8; 32]>,
    /// The idle time after which the scanner is considered down, in milliseconds; 0 disables the check.
    pub quiet_ms: u64,
}

canonical!(struct ScannerSpec { id, terminal, public_key, quiet_ms });

/// How a scanner's capture times relate to those of the other devices of its lane.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct PassTiming {
    /// The scanner's typical delay relative to the lane's other devices for the same truck, in milliseconds; negative
    /// if earlier.
    pub offset_ms: i64,
    /// A record without a container number may belong to any container that passed within this time before or after it,
    /// in milliseconds.
    pub window_ms: u64,
}

canonical!(struct PassTiming { offset_ms, window_ms });

impl PassTiming {
    /// The maximum offset and window. A larger difference indicates a wrong clock or time zone.
    pub const MAX_MS: u64 = 30 * 60 * 1000;

    /// Subtracts the offset from a capture time, to align it with the lane's other devices.
    pub fn lane_time(self, captured_at: Timestamp) -> Timestamp {
        Timestamp(captured_at.0.saturating_add_signed(self.offset_ms.saturating_neg()))
    }
}

impl Default for PassTiming {
    /// The window allows for 15 s of clock skew, plus a 15 s pass that devices may timestamp at either end.
    fn default() -> Self {
        Self {
            offset_ms: 0,
            window_ms: 30_000,
        }
    }
}

/// The sensors whose records an installed scanner can deliver.
pub const SCANNER_SENSORS: [Modality; 4] = [
    Modality::Radiography,
    Modality::Radiation,
    Modality::Weighbridge,
    Modality::Ocr,
];

/// Returns the device id for one sensor of a scanner. The sensor's readings and drift statistics are stored under this
/// id. Readings are looked up by device, so each sensor needs a distinct id.
pub fn sensor_device(scanner: &DeviceId, sensor: Modality) -> DeviceId {
    let suffix = match sensor {
        Modality::Radiation => "portal",
        Modality::Weighbridge => "scale",
        Modality::Ocr => "camera",
        _ => return scanner.clone(),
    };
    DeviceId::new(format!("{scanner}/{suffix}")).unwrap_or_else(|_| scanner.clone())
}

/// The source of a scan and how it was authenticated.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Origin {
    /// An installed scanner. The device itself signs nothing. From cluster version 6, the ledger records it as [`Self::LaneScanner`].
    Scanner {
        /// The scanner's name.
        id: DeviceId,
        /// Its gateway signed the record.
        signed: bool,
    },
    /// A lane's repeat pass, whose devices signed their readings.
    Lane(LaneId),
    /// An installed scanner, with the lane that it belonged to when the scan was first recorded.
    LaneScanner {
        /// The scanner's name.
        id: DeviceId,
        /// Its gateway signed the record.
        signed: bool,
        /// The scanner's lane.
        lane: LaneId,
    },
}

canonical!(enum Origin { 1 => Scanner { id, signed }, 2 => Lane(lane), 3 => LaneScanner { id, signed, lane } });

impl Origin {
    /// Returns the installed scanner, or `None` for a lane's repeat pass.
    pub fn scanner(&self) -> Option<&DeviceId> {
        match self {
            Self::Scanner { id, .. } | Self::LaneScanner { id, .. } => Some(id),
            Self::Lane(_) => None,
        }
    }

    /// The lane on which the scan was made. An installed scanner's scans from before cluster version 6 have none.
    pub fn lane(&self) -> Option<LaneId> {
        match self {
            Self::Lane(lane) | Self::LaneScanner { lane, .. } => Some(*lane),
            Self::Scanner { .. } => None,
        }
    }

    /// Whether a gateway signed the record.
    pub fn is_signed_by_gateway(&self) -> bool {
        matches!(
            self,
            Self::Scanner { signed: true, .. } | Self::LaneScanner { signed: true, .. }
        )
    }
}

/// The content type of a file in a scan record.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum FileKind {
    /// A side-view X-ray image; the high-energy image of a dual-energy scan.
    Image,
    /// The same view at the low energy.
    LowEnergyImage,
    /// A portal's N42 record of the pass.
    Portal,
    /// An N42 record of the empty portal.
    Background,
    /// A proprietary format, stored without parsing.
    Raw,
    /// A camera photo.
    Photo,
    /// The scanner's record itself, or another text that may name people.
    Record,
    /// A weighbridge's masses, as JSON. Needs cluster version 6.
    Weighing,
    /// The markings that a camera has read, as JSON. Needs cluster version 6.
    Recognition,
}

canonical!(enum FileKind {
    1 => Image, 2 => LowEnergyImage, 3 => Portal, 4 => Background, 5 => Raw, 6 => Photo, 7 => Record,
    8 => Weighing, 9 => Recognition
});

impl FileKind {
    /// Returns whether such files go to the personal data store instead of the raw readings.
    pub fn is_personal(self) -> bool {
        matches!(self, Self::Photo | Self::Record)
    }

    /// Returns whether interpreters process such files.
    pub fn is_interpreted(self) -> bool {
        !self.is_personal() && self != Self::Raw
    }
}

/// An original file. Its name is stored separately, in the personal data store.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ScanFile {
    /// The content type.
    pub kind: FileKind,
    /// Its length in bytes.
    pub size: u64,
    /// The digest of the stored readings or personal record; `None` if the file was not transferred.
    pub stored: Option<Digest>,
}

canonical!(struct ScanFile { kind, size, stored });

/// The order of a record's containers in its image.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum Order {
    /// The order is unknown, so every part of the image is attributed to every container.
    #[default]
    Unknown,
    /// The first container is on the left.
    LeftToRight,
    /// The first container is on the right.
    RightToLeft,
}

canonical!(enum Order { 1 => Unknown, 2 => LeftToRight, 3 => RightToLeft });

/// Acquisition parameters that are not stored in the image file.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct ImageSetup {
    /// The order of the containers.
    pub order: Order,
    /// The column pitch, in micrometres.
    pub column_um: Option<u32>,
    /// The row pitch, in micrometres.
    pub row_um: Option<u32>,
    /// The beam's endpoint energy (the higher one if there are two), in keV.
    pub endpoint_kev: Option<u32>,
    /// The lower endpoint energy of a dual-energy scanner, in keV.
    pub low_endpoint_kev: Option<u32>,
}

canonical!(struct ImageSetup { order, column_um, row_um, endpoint_kev, low_endpoint_kev });

/// A perceptual hash of an image, which survives a change of format, compression or contrast.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Fingerprint(pub [u8; 64]);

canonical!(newtype Fingerprint);

impl Fingerprint {
    /// Returns the Hamming distance, from 0 to 512.
    pub fn distance(&self, other: &Self) -> u32 {
        let words =
            |bytes: &[u8; 64]| -> [u64; 8] { std::array::from_fn(|at| u64::from_le_bytes(bytes.as_chunks().0[at])) };
        let pairs = words(&self.0).into_iter().zip(words(&other.0));
        pairs.map(|(one, other)| (one ^ other).count_ones()).sum()
    }

    /// Returns the fingerprint of the mirror image. Mirroring reverses and inverts each 32-bit row.
    fn mirrored(mut self) -> Self {
        for row in self.0.as_chunks_mut().0 {
            *row = (!u32::from_le_bytes(*row).reverse_bits()).to_le_bytes();
        }
        self
    }

    /// Returns whether both fingerprints identify the same image, possibly mirrored.
    pub fn matches(&self, other: &Self) -> bool {
        self.distance_either_way(other) <= MAX_DUPLICATE_DISTANCE
    }

    /// Like [`Self::matches`], but close enough that no sketch has to confirm it.
    pub fn matches_closely(&self, other: &Self) -> bool {
        self.distance_either_way(other) <= MAX_UNCONFIRMED_DISTANCE
    }

    fn distance_either_way(&self, other: &Self) -> u32 {
        self.distance(other).min(self.distance(&other.mirrored()))
    }
}

/// Returns whether two images are the same, possibly cropped, scaled or mirrored. If either has no sketch, as before
/// cluster version 7, the fingerprints decide alone.
pub fn is_same_image(one: (&Fingerprint, Option<&ImageSketch>), other: (&Fingerprint, Option<&ImageSketch>)) -> bool {
    match one.1.zip(other.1).map(|(left, right)| left.likeness(right)) {
        Some(Likeness::SameExposure) => true,
        Some(Likeness::SameObjects) | None => one.0.matches(other.0),
        Some(Likeness::Unrelated) => one.0.matches_closely(other.0),
    }
}

/// The interval around a record's capture time in which its vehicle was at the device: the duration of a portal pass,
/// or the minute of a time without seconds. Each side is at most [`PassTiming::MAX_MS`].
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct TimeSpan {
    /// Milliseconds before the capture time.
    pub before_ms: u32,
    /// Milliseconds after the capture time.
    pub after_ms: u32,
}
canonical!(struct TimeSpan { before_ms, after_ms });

/// What a record tells about its vehicle besides the container numbers. Empty before cluster version 7.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct VehicleClues {
    /// When the vehicle was at the device.
    pub span: TimeSpan,
    /// The weighed mass of its containers and their goods, without tractor and chassis.
    pub payload_kg: Option<u32>,
    /// Whether the vehicle was on a trial lane. Set by the ledger.
    pub trial: bool,
}
canonical!(struct VehicleClues { span, payload_kg, trial });

/// What the search for copies uses besides the fingerprint. Empty before cluster version 7. Files have only the sketch.
/// The other fields let a live pass, which is one record, be checked sensor by sensor.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct CopyClues {
    /// The sketch of the fingerprinted image, if it shows a container.
    pub sketch: Option<ImageSketch>,
    /// The digest of the portal's counts, if they are too many to recur by chance.
    pub counts: Option<Digest>,
    /// Whether another container had these counts. Set by the ledger.
    pub counts_are_copied: bool,
    /// Whether another visit had this image. Set by the ledger.
    pub image_is_copied: bool,
}
canonical!(struct CopyClues { sketch, counts, counts_are_copied, image_is_copied });

/// A scan record for one of the containers that it covers.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Scan {
    /// The same for every container and revision of one record.
    pub id: Digest,
    /// Changes when the scanner rewrites the record.
    pub revision: Digest,
    /// Helps to match the record to a vehicle.
    pub clues: VehicleClues,
    /// Helps to recognise copies.
    pub copy_clues: CopyClues,
    /// The gamma background that a working portal measured at its most active detector, in counts/s. `None` before
    /// cluster version 8.
    pub background_rate: Option<u32>,
    /// The scanner or lane that made the scan.
    pub origin: Origin,
    /// The terminal to which the sender is restricted; `None` for the whole port. From cluster version 6, a lane that
    /// records a repeat pass sets this to its own terminal.
    pub limited_to: Option<TerminalId>,
    /// The capture time, on the scanner's clock.
    pub captured_at: Timestamp,
    /// The container number as the scanner read it, or a [`placeholder_number`].
    pub named: EquipmentId,
    /// The container's position in the record, from 0.
    pub position: u8,
    /// How many containers share the scan.
    pub containers: u8,
    /// The image's acquisition parameters.
    pub setup: ImageSetup,
    /// The fingerprint of the whole image, if there is an image.
    pub fingerprint: Option<Fingerprint>,
    /// The original files.
    pub files: Vec<ScanFile>,
    /// The commitment (salted hash) that refers to the record as it was submitted, with its signature.
    pub record: Option<Digest>,
    /// Commitments to its plates and staff names.
    pub names: Vec<Digest>,
    /// Findings about the record, such as results of the vendor's algorithms.
    pub findings: Vec<Finding>,
}

/// Later fields go between `revision` and `origin`, with tags from 0x80.
const CLUES_TAG: u8 = 0x80;
const COPY_CLUES_TAG: u8 = 0x81;
const BACKGROUND_TAG: u8 = 0x82;

impl Canonical for Scan {
    fn put(&self, out: &mut Vec<u8>) {
        self.id.put(out);
        self.revision.put(out);
        put_tagged(CLUES_TAG, &self.clues, out);
        put_tagged(COPY_CLUES_TAG, &self.copy_clues, out);
        put_tagged(BACKGROUND_TAG, &self.background_rate, out);
        self.origin.put(out);
        self.limited_to.put(out);
        self.captured_at.put(out);
        self.named.put(out);
        self.position.put(out);
        self.containers.put(out);
        self.setup.put(out);
        self.fingerprint.put(out);
        self.files.put(out);
        self.record.put(out);
        self.names.put(out);
        self.findings.put(out);
    }

    fn take(from: &mut Reader<'_>) -> Result<Self, CodecError> {
        Ok(Self {
            id: Canonical::take(from)?,
            revision: Canonical::take(from)?,
            clues: take_tagged(CLUES_TAG, "vehicle clues", from)?,
            copy_clues: take_tagged(COPY_CLUES_TAG, "copy clues", from)?,
            background_rate: take_tagged(BACKGROUND_TAG, "background rate", from)?,
            origin: Canonical::take(from)?,
            limited_to: Canonical::take(from)?,
            captured_at: Canonical::take(from)?,
            named: Canonical::take(from)?,
            position: Canonical::take(from)?,
            containers: Canonical::take(from)?,
            setup: Canonical::take(from)?,
            fingerprint: Canonical::take(from)?,
            files: Canonical::take(from)?,
            record: Canonical::take(from)?,
            names: Canonical::take(from)?,
            findings: Canonical::take(from)?,
        })
    }
}

impl Scan {
    /// Returns the digests of the files stored as raw readings.
    pub fn reading_digests(&self) -> impl Iterator<Item = Digest> {
        let files = self.files.iter().filter(|file| !file.kind.is_personal());
        files.filter_map(|file| file.stored)
    }

    /// Returns the digests of the scan's records in the personal data store.
    pub(crate) fn personal_data_digests(&self) -> impl Iterator<Item = Digest> {
        let files = self.files.iter().filter(|file| file.kind.is_personal());
        let files = files.filter_map(|file| file.stored);
        self.record.into_iter().chain(self.names.iter().copied()).chain(files)
    }

    /// Returns whether binaries older than 0.6.0 would fail to decode this scan.
    pub(crate) fn needs_version_6(&self) -> bool {
        matches!(self.origin, Origin::LaneScanner { .. })
            || self.has_file(FileKind::Weighing)
            || self.has_file(FileKind::Recognition)
            || self.is_damaged()
            || self.uploader().is_some()
            || self.has_finding(FindingCode::NumberMentioned)
    }

    /// Returns whether binaries older than 0.7.0 would fail to decode this scan.
    pub(crate) fn needs_version_7(&self) -> bool {
        self.clues != VehicleClues::default()
            || self.copy_clues != CopyClues::default()
            || self.findings.iter().any(|item| item.code.min_version() == Version::V7)
    }

    /// Returns the files with their raw-reading digests zeroed, because each visit's copy has a different digest.
    pub fn normalised_files(&self) -> impl Iterator<Item = ScanFile> {
        self.files.iter().map(|file| ScanFile {
            stored: file.stored.map(|digest| {
                if file.kind.is_personal() {
                    digest
                } else {
                    Digest([0; 32])
                }
            }),
            ..*file
        })
    }

    /// Returns whether both scans have the same image.
    pub fn has_same_image_as(&self, other: &Self) -> bool {
        let images = self.image_identity().zip(other.image_identity());
        images.is_some_and(|(own, other)| is_same_image(own, other))
    }

    /// Returns the fingerprint and the sketch, for [`is_same_image`].
    pub fn image_identity(&self) -> Option<(&Fingerprint, Option<&ImageSketch>)> {
        Some((self.fingerprint.as_ref()?, self.copy_clues.sketch.as_ref()))
    }

    /// Returns whether this is a notice: a stand-in for a portal alarm or scan that had no valid container number and
    /// may belong to this container. The original record and its files belong to another inspection, and `revision`
    /// holds the original's id.
    pub fn is_notice(&self) -> bool {
        self.has_finding(FindingCode::AlarmNearby) || self.is_candidate_notice()
    }

    /// Returns whether this is a notice of anything but a portal alarm on the lane that this container passed.
    pub fn is_candidate_notice(&self) -> bool {
        self.has_finding(FindingCode::ScanUnassigned)
    }

    /// Returns whether this is a notice of a suspicious image or weighing from when this container passed.
    pub fn is_notice_by_time(&self) -> bool {
        self.findings
            .iter()
            .filter_map(|item| item.facts.as_ref())
            .any(|facts| facts.id() == "record-nearby")
    }

    /// Returns whether this is a notice of a scan that calls for an examination.
    pub fn is_notice_for_examination(&self) -> bool {
        let mut facts = self.findings.iter().filter_map(|item| item.facts.as_ref());
        facts.any(|facts| facts.get("examine") == Some(&Value::Flag(true)))
    }

    /// Returns whether the record lists an X-ray image that was not delivered. Always false for scans from before
    /// cluster version 6.
    pub(crate) fn lacks_view(&self) -> bool {
        !self.is_legacy_scanner_record()
            && self
                .files
                .iter()
                .any(|file| file.kind == FileKind::Image && file.stored.is_none())
    }

    /// Returns the person who uploaded the scan, or `None` if a gateway or lane delivered it.
    pub fn uploader(&self) -> Option<&str> {
        let upload_finding = self
            .findings
            .iter()
            .find(|finding| finding.code == FindingCode::ScanUploaded)?;
        upload_finding.only_argument("uploader")
    }

    /// Marks the scan as uploaded by `name`. The finding is inserted first, so truncation never drops it.
    pub fn set_uploader(&mut self, name: &str) {
        self.findings
            .retain(|finding| finding.code != FindingCode::ScanUploaded);
        self.findings.insert(
            0,
            Finding::typed(
                FindingCode::ScanUploaded,
                "record",
                detail!("scan-uploaded-by", uploader = name),
            ),
        );
        self.findings.truncate(FINDINGS_MAX);
    }

    /// Whether the record was damaged.
    pub fn is_damaged(&self) -> bool {
        self.has_finding(FindingCode::RecordDamaged)
    }

    /// Whether the record has a finding with this code.
    pub fn has_finding(&self, code: FindingCode) -> bool {
        self.findings.iter().any(|finding| finding.code == code)
    }

    /// Returns the container numbers found in the record's free text or path.
    pub fn mentioned_numbers(&self) -> impl Iterator<Item = EquipmentId> {
        let mentions = self
            .findings
            .iter()
            .filter(|finding| finding.code == FindingCode::NumberMentioned);
        mentions.filter_map(|finding| EquipmentId::new(finding.only_argument("container")?).ok())
    }

    /// Returns the smallest edit distance from `other` to the scanned number or any mentioned number. A mentioned
    /// number with a valid check digit is ignored unless it equals `other`.
    pub fn edit_distance_to(&self, other: &EquipmentId) -> usize {
        self.mentioned_numbers()
            .filter(|number| number == other || !number.findings().is_empty())
            .map(|number| edit_distance(&number, other))
            .fold(edit_distance(&self.named, other), usize::min)
    }

    /// Returns whether the record had no container number and its lane matched it to a container, by licence plate or
    /// by time and order.
    pub fn is_joined(&self) -> bool {
        !self.is_legacy_scanner_record()
            && self.named.is_placeholder()
            && self.named == joined_placeholder_number(self.id, self.position)
    }

    /// Whether the record has a file of this kind.
    pub fn has_file(&self, kind: FileKind) -> bool {
        self.files.iter().any(|file| file.kind == kind)
    }

    /// Returns the finding that explains why the record or a file was unreadable, if any.
    pub fn unreadable_finding(&self) -> Option<&Finding> {
        self.findings
            .iter()
            .find(|finding| finding.code == FindingCode::ScanUnreadable)
    }
}

/// The interpreters' output for a scan.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Analysis {
    /// One item per sensor and external algorithm; empty if nothing was readable.
    pub evidence: Vec<Evidence>,
    /// The digest of the declarations that the readings were compared with.
    pub manifest: Digest,
}

canonical!(struct Analysis { evidence, manifest });

/// Returns a placeholder number for a container that the scanner did not identify.
pub fn placeholder_number(scan: Digest, position: u8) -> EquipmentId {
    let text = format!("NOID{:.12}{:X}", scan.to_string(), position & 0xf);
    EquipmentId::new(&text).expect("17 letters and digits")
}

/// Returns the [`Scan::named`] value for a record that had no container number and that its lane matched to a
/// container. It is a placeholder with a position that no submitted record can have, so [`Scan::is_joined`] can
/// recognise it.
pub fn joined_placeholder_number(scan: Digest, position: u8) -> EquipmentId {
    placeholder_number(scan, position.wrapping_add(CONTAINERS_MAX as u8))
}

/// Returns whether `text` is a [`joined_placeholder_number`].
pub fn is_joined_placeholder(text: &EquipmentId) -> bool {
    let position = text.as_str().chars().next_back().and_then(|digit| digit.to_digit(16));
    text.is_placeholder() && position.is_some_and(|position| position as usize >= CONTAINERS_MAX)
}

/// Returns whether `text` has the shape of a container number. Ignores the check digit, because a number with a wrong
/// one may be real and announced later.
pub fn is_container_number(text: &EquipmentId) -> bool {
    text.findings()
        .iter()
        .all(|flaw| flaw.code != FindingCode::EquipmentIdShape)
}

/// A number is a likely misreading of another if at most this many characters differ.
pub const MISREAD_CHARS_MAX: usize = 2;

/// Returns the Levenshtein distance between two container numbers.
pub fn edit_distance(left: &EquipmentId, right: &EquipmentId) -> usize {
    text_distance(left.as_str(), right.as_str())
}

/// Like [`edit_distance`], for a camera's read, in which `?` stands for any one character.
pub(crate) fn text_distance(left: &str, right: &str) -> usize {
    let right = right.as_bytes();
    let mut row: Vec<usize> = (0..=right.len()).collect();
    for (count, left_byte) in left.bytes().enumerate() {
        let mut diagonal = std::mem::replace(&mut row[0], count + 1);
        for (column, right_byte) in right.iter().enumerate() {
            let is_wrong = left_byte != *right_byte && left_byte != b'?';
            let cost = (diagonal + usize::from(is_wrong)).min(row[column].min(row[column + 1]) + 1);
            diagonal = std::mem::replace(&mut row[column + 1], cost);
        }
    }
    row[right.len()]
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn substitution_deletion_and_insertion_each_cost_one() {
        let distance = |other: &str| edit_distance(&"MSKU1234565".parse().unwrap(), &other.parse().unwrap());
        let others = [
            "MSKU1234565",
            "MSKU1284565",
            "MSKU123456",
            "XMSKU1234565",
            "SKU1234S65",
            "A",
        ];
        assert_eq!(others.map(distance), [0, 1, 1, 1, 2, 11]);
    }

    #[test]
    fn placeholders_are_distinct_and_not_valid_numbers() {
        let [first, second] = [0, 1].map(|position| placeholder_number(Digest::of(b"scan"), position));
        assert_ne!(first, second);
        assert_eq!(first.findings()[0].code, FindingCode::EquipmentIdShape);
    }
}
