//! What a visit keeps of its called-up live passes, so that they get the same safeguards as scans (invariant P24).

use crate::base::codec::{Canonical, CodecError, Reader, put_tagged, take_tagged, to_bytes};
use crate::base::finding::FindingCode;
use crate::base::id::{Digest, InspectionNo, LaneId, PassNo, Timestamp};
use crate::freight::equipment::EquipmentId;
use crate::screening::inspection::Inspection;
use crate::screening::scans::{FIRST_SCAN_PASS, RecordedScan};
use crate::sensing::evidence::{Evidence, Modality};
use crate::sensing::scan::{CopyClues, Fingerprint, ImageSetup, ImageSketch, Origin, Scan, VehicleClues};

/// Both types below are encoded directly before a `bool`, which never starts with these bytes.
const TAG: u8 = 0x80;
const COUNTS_TAG: u8 = 0x81;
const SKETCH_TAG: u8 = 0x82;
const BACKGROUND_TAG: u8 = 0x83;

/// Identifies a called-up pass's image and portal counts, which are no copies. A copy is recorded as a scan instead.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct PassFingerprints {
    /// False for a pass from before cluster version 7.
    pub is_checked: bool,
    /// The fingerprint of the X-ray image.
    pub image: Option<Fingerprint>,
    /// The digest of the portal's counts.
    pub counts: Option<Digest>,
    /// The sketch of the image, for finding edited copies.
    pub sketch: Option<ImageSketch>,
    /// See [`Scan::background_rate`].
    pub background_rate: Option<u32>,
}

impl PassFingerprints {
    /// The fingerprints of a checked pass that had nothing to compare.
    pub const NONE: Self = Self {
        is_checked: true,
        image: None,
        counts: None,
        sketch: None,
        background_rate: None,
    };

    /// Returns the fingerprints of a scan.
    pub fn of(scan: &Scan) -> Self {
        Self {
            is_checked: true,
            image: scan.fingerprint,
            counts: scan.copy_clues.counts,
            sketch: scan.copy_clues.sketch.clone(),
            background_rate: scan.background_rate,
        }
    }

    /// Whether there is nothing to compare with other passes.
    pub fn is_empty(&self) -> bool {
        self.image.is_none() && self.counts.is_none() && self.background_rate.is_none()
    }

    /// Returns the record that the lane proposed for the pass.
    pub fn to_scan(&self, lane: LaneId, pass: (InspectionNo, PassNo), equipment: &EquipmentId) -> Scan {
        let mut scan = Scan::of_live_pass(lane, pass, equipment.clone(), self.image);
        scan.copy_clues.counts = self.counts;
        scan.copy_clues.sketch.clone_from(&self.sketch);
        scan.background_rate = self.background_rate;
        scan
    }
}

impl Canonical for PassFingerprints {
    fn put(&self, out: &mut Vec<u8>) {
        put_tagged(TAG, &self.is_checked.then_some(self.image), out);
        put_tagged(COUNTS_TAG, &self.counts, out);
        put_tagged(SKETCH_TAG, &self.sketch, out);
        put_tagged(BACKGROUND_TAG, &self.background_rate, out);
    }

    fn take(from: &mut Reader<'_>) -> Result<Self, CodecError> {
        let image: Option<Option<Fingerprint>> = take_tagged(TAG, "pass image", from)?;
        Ok(Self {
            is_checked: image.is_some(),
            image: image.flatten(),
            counts: take_tagged(COUNTS_TAG, "pass counts", from)?,
            sketch: take_tagged(SKETCH_TAG, "pass sketch", from)?,
            background_rate: take_tagged(BACKGROUND_TAG, "pass background", from)?,
        })
    }
}

/// The state of a visit's called-up passes. Passes from before cluster version 7 leave it empty.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct LivePasses {
    fingerprints: Vec<Fingerprint>,
    is_recorded: bool,
    /// Officers have released the container since its last called-up pass.
    is_cleared: bool,
}

impl Canonical for LivePasses {
    fn put(&self, out: &mut Vec<u8>) {
        let state = self.is_recorded.then(|| (self.fingerprints.clone(), self.is_cleared));
        put_tagged(TAG, &state, out);
    }

    fn take(from: &mut Reader<'_>) -> Result<Self, CodecError> {
        let state: Option<(Vec<Fingerprint>, bool)> = take_tagged(TAG, "live passes", from)?;
        let is_recorded = state.is_some();
        let (fingerprints, is_cleared) = state.unwrap_or_default();
        Ok(Self {
            fingerprints,
            is_recorded,
            is_cleared,
        })
    }
}

impl LivePasses {
    pub(crate) fn record(&mut self, pass: PassFingerprints) {
        (self.is_recorded, self.is_cleared) = (pass.is_checked, false);
        self.fingerprints.extend(pass.image);
    }

    pub(crate) fn clear_suspicion(&mut self) {
        self.is_cleared = self.is_recorded;
    }

    pub(crate) fn is_recorded(&self) -> bool {
        self.is_recorded
    }

    /// Returns whether `scan` repeats the image of a pass. A real rescan shows the same load, so only an equal
    /// fingerprint counts.
    pub(crate) fn has_image_of(&self, scan: &Scan) -> bool {
        scan.fingerprint.is_some_and(|image| self.fingerprints.contains(&image))
    }
}

impl Inspection {
    /// Returns whether a called-up pass left a suspicion that no officer has cleared. The verdict on such a pass is the
    /// conclusion, because a canary policy or the policy's rescan may take part in it.
    pub(crate) fn has_suspicious_pass(&self) -> bool {
        self.live_passes.is_recorded && !self.live_passes.is_cleared && self.has_suspicious_conclusion()
    }
}

impl RecordedScan {
    /// Returns whether the evidence of `sensor` is void because of a copy. A scanner's record is void as a whole.
    pub(crate) fn is_copied(&self, sensor: Modality) -> bool {
        self.copy_of.is_some()
            && match sensor {
                _ if self.scan.origin.scanner().is_some() => true,
                Modality::Radiation => self.scan.copy_clues.counts_are_copied,
                // An external algorithm may have scored the image.
                Modality::Radiography | Modality::RadiographyAbove | Modality::Custom(_) => {
                    self.scan.copy_clues.image_is_copied
                }
                _ => false,
            }
    }
}

impl Scan {
    /// Returns the record that a lane proposes for a live pass. The ledger reads its id, which names the pass, its
    /// fingerprints and its background, and derives the other fields itself.
    pub fn of_live_pass(
        lane: LaneId,
        (inspection, pass): (InspectionNo, PassNo),
        equipment: EquipmentId,
        fingerprint: Option<Fingerprint>,
    ) -> Self {
        let id = live_pass_id(inspection, pass);
        Self {
            id,
            revision: id,
            clues: VehicleClues::default(),
            copy_clues: CopyClues::default(),
            background_rate: None,
            origin: Origin::Lane(lane),
            limited_to: None,
            captured_at: Timestamp::ZERO,
            named: equipment,
            position: 0,
            containers: 1,
            setup: ImageSetup::default(),
            fingerprint,
            files: Vec::new(),
            record: None,
            names: Vec::new(),
            findings: Vec::new(),
        }
    }
}

/// Returns the id under which a pass is proposed. Repeat passes share one, because the ledger numbers them.
pub fn live_pass_id(inspection: InspectionNo, pass: PassNo) -> Digest {
    Digest::of(&to_bytes(&(inspection, pass.min(FIRST_SCAN_PASS))))
}

/// Returns the alarm that a live portal reported in its `SourceDocument`, unless it is for gamma rays that the declared
/// goods explain.
pub(super) fn streamed_portal_alarm(evidence: &Evidence) -> Option<FindingCode> {
    use FindingCode::{DeviceFault, GammaUnexplained, NaturalExplained, PortalAlarm, PortalGammaAlarm};
    let has = |code| evidence.findings.iter().any(|item| item.finding.code == code);
    let is_explained = || has(NaturalExplained) && !has(GammaUnexplained) && !has(DeviceFault);
    let code = [PortalAlarm, PortalGammaAlarm].into_iter().find(|code| has(*code))?;
    (evidence.modality == Modality::Radiation && (code == PortalAlarm || !is_explained())).then_some(code)
}
