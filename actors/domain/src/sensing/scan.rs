//! Scans as records of their own: what an installed scanner, or a lane's repeat pass, reports about one container.

use crate::base::codec::canonical;
use crate::base::finding::{Finding, FindingCode};
use crate::base::id::{DeviceId, Digest, LaneId, TerminalId, Timestamp};
use crate::freight::equipment::EquipmentId;
use crate::sensing::evidence::{Evidence, Modality};

/// The most files of one record.
pub const FILES_MAX: usize = 64;
/// The most containers of one record.
pub const CONTAINERS_MAX: usize = 8;
/// The most findings about one record.
pub const FINDINGS_MAX: usize = 32;
/// The most plates and staff names of one record.
pub const NAMES_MAX: usize = 32;
/// Two fingerprints that differ in at most this many bits are of one image. `docs/adr/scans.md` has the measurement.
const COPY_BITS_MAX: u32 = 128;

/// An installed scanner or portal, which delivers records and takes no orders.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ScannerSpec {
    /// Its name.
    pub id: DeviceId,
    /// Where an unannounced container that it scans is taken to be.
    pub terminal: TerminalId,
    /// The Ed25519 key of its gateway. Without one, the caller's role is the only check.
    pub public_key: Option<[u8; 32]>,
    /// It counts as down after this long without a scan, in milliseconds; 0 for never.
    pub quiet_ms: u64,
}

canonical!(struct ScannerSpec { id, terminal, public_key, quiet_ms });

/// How a scanner's capture times relate to those of the other devices of its lane.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct PassTiming {
    /// How much later than the lane's other devices it usually records the same truck, in milliseconds; negative if earlier.
    pub offset_ms: i64,
    /// A record without a number may belong to any container that passed within this time before or after it, in milliseconds.
    pub window_ms: u64,
}

canonical!(struct PassTiming { offset_ms, window_ms });

impl PassTiming {
    /// The limit of both values. A larger difference is a wrong clock or time zone.
    pub const MAX_MS: u64 = 30 * 60 * 1000;

    /// A capture time of this scanner, as the lane's other devices would have it.
    pub fn lane_time(self, captured_at: Timestamp) -> Timestamp {
        Timestamp(captured_at.0.saturating_add_signed(self.offset_ms.saturating_neg()))
    }
}

impl Default for PassTiming {
    /// The window allows for clocks that differ by 15 s, and for a pass of 15 s that one device dates by its start and another by its end.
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

/// The device name under which the readings and the drift chart of a scanner's sensor are kept. Readings are looked up by device, so a
/// scanner's other sensors need names of their own.
pub fn sensor_device(scanner: &DeviceId, sensor: Modality) -> DeviceId {
    let suffix = match sensor {
        Modality::Radiation => "portal",
        Modality::Weighbridge => "scale",
        Modality::Ocr => "camera",
        _ => return scanner.clone(),
    };
    DeviceId::new(format!("{scanner}/{suffix}")).unwrap_or_else(|_| scanner.clone())
}

/// Who made a scan, and who vouches for it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Origin {
    /// An installed scanner. The device itself signs nothing. From cluster version 6, the ledger records it as [`Self::LaneScanner`].
    Scanner {
        /// Its name.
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
    /// The installed scanner, unless it is a lane.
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

/// What a file of a record holds.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum FileKind {
    /// An X-ray image from the side; that of the high energy, if there are two.
    Image,
    /// The same view at the low energy.
    LowEnergyImage,
    /// A portal's N42 record of the pass.
    Portal,
    /// An N42 record of the empty portal.
    Background,
    /// A vendor's own format, which is kept unread.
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
    /// Whether it is kept in the personal data store, and not among the raw readings.
    pub fn is_personal(self) -> bool {
        matches!(self, Self::Photo | Self::Record)
    }

    /// Whether the interpreters read it.
    pub fn is_interpreted(self) -> bool {
        !self.is_personal() && self != Self::Raw
    }
}

/// An original file. Its name is in the scan's personal record.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ScanFile {
    /// What it holds.
    pub kind: FileKind,
    /// Its length in bytes.
    pub size: u64,
    /// Its raw readings or its personal record; none if it stayed at the scanner.
    pub stored: Option<Digest>,
}

canonical!(struct ScanFile { kind, size, stored });

/// How the containers of a record lie in its image.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum Order {
    /// Each container answers for every part.
    #[default]
    Unknown,
    /// The first is on the left.
    LeftToRight,
    /// The first is on the right.
    RightToLeft,
}

canonical!(enum Order { 1 => Unknown, 2 => LeftToRight, 3 => RightToLeft });

/// What an image file does not say about itself.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct Setup {
    /// The order of the containers.
    pub order: Order,
    /// The distance of two columns, in micrometres.
    pub column_um: Option<u32>,
    /// The distance of two rows, in micrometres.
    pub row_um: Option<u32>,
    /// The endpoint of the beam, or of the high one, in keV.
    pub endpoint_kev: Option<u32>,
    /// The endpoint of the low beam, in keV, if the scanner has two.
    pub low_endpoint_kev: Option<u32>,
}

canonical!(struct Setup { order, column_um, row_um, endpoint_kev, low_endpoint_kev });

/// A perceptual hash of an image, which survives a change of format, compression or contrast.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Fingerprint(pub [u8; 64]);

canonical!(newtype Fingerprint);

impl Fingerprint {
    /// The Hamming distance, of 512 bits.
    pub fn distance(&self, other: &Self) -> u32 {
        let words =
            |bytes: &[u8; 64]| -> [u64; 8] { std::array::from_fn(|at| u64::from_le_bytes(bytes.as_chunks().0[at])) };
        let pairs = words(&self.0).into_iter().zip(words(&other.0));
        pairs.map(|(one, other)| (one ^ other).count_ones()).sum()
    }

    /// That of the mirror image. Each row has 32 bits, and mirroring reverses their order and their signs.
    fn mirrored(mut self) -> Self {
        for row in self.0.as_chunks_mut().0 {
            *row = (!u32::from_le_bytes(*row).reverse_bits()).to_le_bytes();
        }
        self
    }

    /// Whether both are of one image, which may be mirrored.
    pub fn matches(&self, other: &Self) -> bool {
        self.distance(other).min(self.distance(&other.mirrored())) <= COPY_BITS_MAX
    }
}

/// One container's part in a scan.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Scan {
    /// The same for every container and revision of one record.
    pub id: Digest,
    /// Changes when the scanner rewrites the record.
    pub revision: Digest,
    /// Who made it.
    pub origin: Origin,
    /// The only terminal that its sender serves; none for the whole port. From cluster version 6, a live pass has that of its lane.
    pub limited_to: Option<TerminalId>,
    /// When, by the scanner's clock.
    pub captured_at: Timestamp,
    /// The number as the scanner read it, or a [`placeholder`].
    pub named: EquipmentId,
    /// The container's position in the record, from 0.
    pub position: u8,
    /// How many containers share the scan.
    pub containers: u8,
    /// How to read the image.
    pub setup: Setup,
    /// That of the whole image, if there is one.
    pub fingerprint: Option<Fingerprint>,
    /// The originals.
    pub files: Vec<ScanFile>,
    /// The commitment to the record as it was submitted, with its signature.
    pub record: Option<Digest>,
    /// Commitments to its plates and staff names.
    pub names: Vec<Digest>,
    /// About the record, such as what the vendor's algorithms report.
    pub findings: Vec<Finding>,
}

canonical!(struct Scan {
    id, revision, origin, limited_to, captured_at, named, position, containers, setup, fingerprint, files, record, names,
    findings
});

impl Scan {
    /// Its originals among the raw readings.
    pub fn readings(&self) -> impl Iterator<Item = Digest> {
        let files = self.files.iter().filter(|file| !file.kind.is_personal());
        files.filter_map(|file| file.stored)
    }

    /// Its records in the personal data store.
    pub fn personal(&self) -> impl Iterator<Item = Digest> {
        let files = self.files.iter().filter(|file| file.kind.is_personal());
        let files = files.filter_map(|file| file.stored);
        self.record.into_iter().chain(self.names.iter().copied()).chain(files)
    }

    /// Whether programs before 0.6.0 could not decode it.
    pub(crate) fn needs_version_6(&self) -> bool {
        matches!(self.origin, Origin::LaneScanner { .. })
            || self.has_file(FileKind::Weighing)
            || self.has_file(FileKind::Recognition)
            || self.is_damaged()
            || self.uploader().is_some()
            || self.has_finding(FindingCode::NumberMentioned)
    }

    /// False only for a live repeat pass from before cluster version 6, which could revoke a release but not earn one.
    pub(crate) fn can_satisfy_selection(&self) -> bool {
        self.origin.scanner().is_some() || self.limited_to.is_some()
    }

    /// The files, without the digests that differ between the copies of two visits.
    pub(crate) fn files_without_copies(&self) -> impl Iterator<Item = ScanFile> {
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

    /// Whether both have one image, or copies of it.
    pub(crate) fn has_image_of(&self, other: &Self) -> bool {
        self.fingerprint
            .zip(other.fingerprint)
            .is_some_and(|(own, other)| own.matches(&other))
    }

    /// Whether it is a notice: it only stands for a portal alarm or scan without a valid number, which another inspection has with its
    /// files. Its `revision` is then the id of that record.
    pub fn is_nearby_alarm(&self) -> bool {
        self.has_finding(FindingCode::AlarmNearby) || self.is_candidate_notice()
    }

    /// Whether it is a notice that was matched by number, not by time.
    pub(crate) fn is_candidate_notice(&self) -> bool {
        self.has_finding(FindingCode::ScanUnassigned)
    }

    /// Whether its record names an X-ray image that was not delivered. Always false for a scan from before cluster version 6.
    pub(crate) fn lacks_view(&self) -> bool {
        self.origin.lane().is_some()
            && self
                .files
                .iter()
                .any(|file| file.kind == FileKind::Image && file.stored.is_none())
    }

    /// The person who uploaded it; none if a gateway or lane delivered it.
    pub fn uploader(&self) -> Option<&str> {
        let mark = self.findings.iter().find(|one| one.code == FindingCode::ScanUploaded)?;
        Some(&mark.detail)
    }

    /// Marks it as uploaded. The mark is the first finding, so that the limit never cuts it.
    pub fn set_uploader(&mut self, name: &str) {
        self.findings.retain(|one| one.code != FindingCode::ScanUploaded);
        self.findings
            .insert(0, Finding::new(FindingCode::ScanUploaded, "record", name));
        self.findings.truncate(FINDINGS_MAX);
    }

    pub(crate) fn is_damaged(&self) -> bool {
        self.has_finding(FindingCode::RecordDamaged)
    }

    pub(crate) fn has_finding(&self, code: FindingCode) -> bool {
        self.findings.iter().any(|one| one.code == code)
    }

    /// The numbers in the free text or the path of its record.
    pub(crate) fn mentioned(&self) -> impl Iterator<Item = EquipmentId> {
        let mentions = self
            .findings
            .iter()
            .filter(|one| one.code == FindingCode::NumberMentioned);
        mentions.filter_map(|one| EquipmentId::new(&one.detail).ok())
    }

    /// The least edit distance of a number from the one that was read and those that are mentioned. A mention with a correct check
    /// digit stands only for itself.
    pub(crate) fn distance_to(&self, other: &EquipmentId) -> usize {
        self.mentioned()
            .filter(|number| number == other || !number.findings().is_empty())
            .map(|number| differences(&number, other))
            .fold(differences(&self.named, other), usize::min)
    }

    /// Whether it had no container number, and its lane joined it to a container by time and order.
    pub fn is_joined(&self) -> bool {
        self.origin.lane().is_some() && self.named == joined_name(self.id, self.position)
    }

    pub(crate) fn has_file(&self, kind: FileKind) -> bool {
        self.files.iter().any(|file| file.kind == kind)
    }

    /// Why its record or a file could not be read.
    pub fn unreadable(&self) -> Option<&Finding> {
        self.findings.iter().find(|one| one.code == FindingCode::ScanUnreadable)
    }
}

/// What the interpreters make of a scan.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Analysis {
    /// One piece for each sensor and external algorithm; none if nothing could be read.
    pub evidence: Vec<Evidence>,
    /// The digest of the declarations that the readings were compared with.
    pub manifest: Digest,
}

canonical!(struct Analysis { evidence, manifest });

/// The number under which a container is kept that the scanner did not identify.
pub fn placeholder(scan: Digest, position: u8) -> EquipmentId {
    let text = format!("NOID{:.12}{:X}", scan.to_string(), position & 0xf);
    EquipmentId::new(&text).expect("17 letters and digits")
}

/// The [`Scan::named`] of a joined record: a placeholder beyond the positions that a submitted record can have.
pub(crate) fn joined_name(scan: Digest, position: u8) -> EquipmentId {
    placeholder(scan, position.wrapping_add(CONTAINERS_MAX as u8))
}

/// Whether a text has the shape of a container number. One with a wrong check digit may be real, and be announced later.
pub(crate) fn is_number(text: &EquipmentId) -> bool {
    text.findings()
        .iter()
        .all(|flaw| flaw.code != FindingCode::EquipmentIdShape)
}

/// The edit distance of two numbers.
pub(crate) fn differences(one: &EquipmentId, other: &EquipmentId) -> usize {
    let other = other.as_str().as_bytes();
    let mut row: Vec<usize> = (0..=other.len()).collect();
    for (count, letter) in one.as_str().bytes().enumerate() {
        let mut diagonal = std::mem::replace(&mut row[0], count + 1);
        for (at, theirs) in other.iter().enumerate() {
            let cost = (diagonal + usize::from(letter != *theirs)).min(row[at].min(row[at + 1]) + 1);
            diagonal = std::mem::replace(&mut row[at + 1], cost);
        }
    }
    row[other.len()]
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_wrong_a_missing_and_an_added_character_each_count_once() {
        let from = |other: &str| differences(&"MSKU1234565".parse().unwrap(), &other.parse().unwrap());
        let others = [
            "MSKU1234565",
            "MSKU1284565",
            "MSKU123456",
            "XMSKU1234565",
            "SKU1234S65",
            "A",
        ];
        assert_eq!(others.map(from), [0, 1, 1, 1, 2, 11]);
    }

    #[test]
    fn a_placeholder_is_no_container_number_and_differs_by_position() {
        let [first, second] = [0, 1].map(|position| placeholder(Digest::of(b"scan"), position));
        assert_ne!(first, second);
        assert_eq!(first.findings()[0].code, FindingCode::EquipmentIdShape);
    }
}
