//! Findings: coded observations about a document, reading or container, stored with their subject so that they are not
//! overlooked.

use std::borrow::Cow;
use std::cmp::Ordering;
use std::fmt;
use std::hash::{Hash, Hasher};

use crate::base::codec::{Canonical, CodecError, Reader, canonical, to_bytes};
use crate::base::detail::{Detail, encoding, legacy};
use crate::base::text::truncate;
use crate::base::version::Version;

/// Declares `FindingCode` from a table of tag bytes, variants, text forms and descriptions.
macro_rules! finding_codes {
    ($($tag:literal $variant:ident $text:literal $doc:literal),* $(,)?) => {
        /// The kind of a finding. Its UPPER_SNAKE text form is stable.
        #[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
        pub enum FindingCode {
            $(#[doc = $doc] $variant,)*
        }

        canonical!(enum FindingCode { $($tag => $variant),* });

        impl FindingCode {
            /// All codes, ordered by tag byte.
            pub const ALL: &'static [Self] = &[$(Self::$variant),*];

            /// Returns the stable text form.
            pub fn as_str(self) -> &'static str {
                match self { $(Self::$variant => $text,)* }
            }

            /// Returns a one-sentence description.
            pub fn meaning(self) -> &'static str {
                match self { $(Self::$variant => $doc,)* }
            }
        }
    };
}

finding_codes! {
    // About equipment ids.
    1 EquipmentIdShape "EQUIPMENT_ID_SHAPE" "The container number is not in ISO 6346 format.",
    2 EquipmentCategory "EQUIPMENT_CATEGORY" "The category letter is not defined in ISO 6346 or EN 13044.",
    3 CheckDigitWrong "CHECK_DIGIT_WRONG" "The check digit does not match the ISO 6346 calculation.",
    4 CheckDigitMissing "CHECK_DIGIT_MISSING" "The container number has no check digit.",
    // About announcements.
    10 AnnouncedByAnother "ANNOUNCED_BY_ANOTHER" "Another source announced the same open container.",
    11 ManifestDiffers "MANIFEST_DIFFERS" "A later announcement of the open container has a different manifest.",
    12 GoodsDiffer "GOODS_DIFFER" "A declaration lists goods that differ from those on record for the container.",
    13 GoodsLate "GOODS_LATE" "Goods were declared while the container was in its lane or after it was assessed.",
    14 TerminalUnknown "TERMINAL_UNKNOWN" "The named terminal has no lane, so the container cannot be scanned there.",
    15 NoManifests "NO_MANIFESTS" "The office receives no manifests, so the container does not wait for one.",
    16 ManifestDue "MANIFEST_DUE" "The office now receives manifests, so the container waits for one.",
    // About documents in general.
    20 XmlDeclarationMissing "XML_DECLARATION_MISSING" "The document has no XML declaration.",
    21 ByteOrderMark "BYTE_ORDER_MARK" "The document starts with a byte-order mark.",
    22 LeadingWhitespace "LEADING_WHITESPACE" "The document starts with white space.",
    23 PrefixUndeclared "PREFIX_UNDECLARED" "A namespace prefix is used but not declared.",
    24 NamespaceUnexpected "NAMESPACE_UNEXPECTED" "The root element has no namespace or an unexpected one.",
    25 ValueUnreadable "VALUE_UNREADABLE" "A non-essential value could not be read and was ignored.",
    26 ElementMissing "ELEMENT_MISSING" "An element required by the standard is missing.",
    27 ElementMisplaced "ELEMENT_MISPLACED" "An element is not in the position that the standard specifies.",
    28 ValueSpelling "VALUE_SPELLING" "A value has a non-standard format and was read as intended.",
    29 ElementUnused "ELEMENT_UNUSED" "Part of the file was not used.",
    30 TextUnread "TEXT_UNREAD" "Text that may name a party or goods was not read, and so not screened.",
    31 CheckValueUnreadable "CHECK_VALUE_UNREADABLE" "A declared value that a check compares with could not be read.",
    // About declarations.
    40 CountDiffers "COUNT_DIFFERS" "A stated count does not match the actual count.",
    41 MassMissing "MASS_MISSING" "A goods item states no mass.",
    42 MassZero "MASS_ZERO" "A stated mass is zero.",
    43 MassInconsistent "MASS_INCONSISTENT" "A net mass is larger than its gross mass.",
    44 CommodityCodeOdd "COMMODITY_CODE_ODD" "A commodity code is missing or has an unexpected length.",
    45 CountryUnknown "COUNTRY_UNKNOWN" "A country code is missing or is not a valid two-letter code.",
    46 NotContainerised "NOT_CONTAINERISED" "The declaration says that the goods are not in a container.",
    47 EquipmentMissing "EQUIPMENT_MISSING" "The declaration names no container.",
    48 SharedManifest "SHARED_MANIFEST" "One declaration covers several containers, and its goods cannot be allocated to them.",
    49 DeclarationWeighed "DECLARATION_WEIGHED" "A trained model scored the declaration.",
    50 ModelUnreadable "MODEL_UNREADABLE" "This node cannot read the trained model named in the policy.",
    51 PriceNotWeighed "PRICE_NOT_WEIGHED" "The price was not scored: it is missing, or its currency has no exchange rate.",
    52 CurrencyConverted "CURRENCY_CONVERTED" "A price was converted with the exchange rates of the policy.",
    53 InputNotWeighed "INPUT_NOT_WEIGHED" "A model input is missing or outside the training data, and was not scored.",
    54 GoodsVague "GOODS_VAGUE" "A goods description is too vague to tell what the goods are.",
    55 CodeInText "CODE_IN_TEXT" "A commodity code or UN number was read from the goods description.",
    56 MassImpossible "MASS_IMPOSSIBLE" "The declared mass is more than a container can hold.",
    // About radiation data.
    60 AttributeSpelling "ATTRIBUTE_SPELLING" "An attribute is spelled as in another edition of the standard.",
    61 DocumentIdEmpty "DOCUMENT_ID_EMPTY" "The document id is empty or missing.",
    62 CountsFractional "COUNTS_FRACTIONAL" "Counts are not whole numbers, so the file was generated by software.",
    63 OccupancyUnusable "OCCUPANCY_UNUSABLE" "The occupancy flag never changes and cannot be used.",
    64 DetectorSilent "DETECTOR_SILENT" "A declared detector sent no data.",
    65 DetectorUndeclared "DETECTOR_UNDECLARED" "An undeclared detector sent data.",
    66 TimesMixed "TIMES_MIXED" "Timestamps with and without a time zone are mixed.",
    67 CalibrationOdd "CALIBRATION_ODD" "An energy calibration is missing or has an unexpected number of coefficients.",
    68 ChannelsDiffer "CHANNELS_DIFFER" "Spectra of one detector have different numbers of channels.",
    69 LiveTimeMissing "LIVE_TIME_MISSING" "Live time is missing or zero; real time was used.",
    70 LiveTimeImpossible "LIVE_TIME_IMPOSSIBLE" "Live time is longer than real time.",
    71 DeadTimeHigh "DEAD_TIME_HIGH" "Dead time exceeds 10%, which indicates a strong source or a fault.",
    72 NeutronsAbsent "NEUTRONS_ABSENT" "There is no neutron detector.",
    73 BackgroundFromPass "BACKGROUND_FROM_PASS" "No background was supplied; it was estimated from the quiet part of the pass.",
    74 BackgroundMissing "BACKGROUND_MISSING" "There is no usable background.",
    75 BackgroundSuppressed "BACKGROUND_SUPPRESSED" "The vehicle suppressed the background radiation.",
    76 SampleGap "SAMPLE_GAP" "Samples are missing or out of order.",
    77 NeutronAlarm "NEUTRON_ALARM" "Neutrons well above background.",
    78 GammaAlarm "GAMMA_ALARM" "Gamma counts well above background.",
    79 NaturalUnexplained "NATURAL_UNEXPLAINED" "Natural radioactivity was found that the declared goods do not explain.",
    80 NaturalExplained "NATURAL_EXPLAINED" "Natural radioactivity was found that the declared goods explain.",
    81 NuclideFound "NUCLIDE_FOUND" "A nuclide was recognised in the gamma spectrum.",
    82 SourceUnknown "SOURCE_UNKNOWN" "The gamma spectrum shows a source that no template explains.",
    83 SpectrumMissing "SPECTRUM_MISSING" "No gamma spectrum could be used.",
    84 CountedOnce "COUNTED_ONCE" "Duplicate counts were found and counted only once.",
    85 GammaUnexplained "GAMMA_UNEXPLAINED" "A gamma alarm is not explained by a harmless nuclide or by the declared goods.",
    86 GainCorrected "GAIN_CORRECTED" "The gain of a detector differs from its stated calibration, and was corrected.",
    87 DetectorAssumed "DETECTOR_ASSUMED" "The detector type is not declared, and was inferred from the data.",
    88 PortalAlarm "PORTAL_ALARM" "The radiation portal raised its own alarm, for neutrons or without naming the radiation.",
    89 PortalGammaAlarm "PORTAL_GAMMA_ALARM" "The radiation portal raised its own alarm, for gamma rays only.",
    // About weights and recognition.
    90 MassOverDeclared "MASS_OVER_DECLARED" "The measured mass is well above the declared mass.",
    91 MassUnderDeclared "MASS_UNDER_DECLARED" "The measured mass is well below the declared mass.",
    92 MassUnknown "MASS_UNKNOWN" "There is no declared mass to compare with.",
    93 WeighingImpossible "WEIGHING_IMPOSSIBLE" "The measured weight is outside the plausible range for a truck.",
    94 WeighingTooFast "WEIGHING_TOO_FAST" "The vehicle was too fast for a reliable weighing.",
    95 AxlesDiffer "AXLES_DIFFER" "The axle weights do not add up to the gross vehicle weight.",
    96 AxleSilent "AXLE_SILENT" "An axle on the road reports no weight, or all axles report the same weight.",
    97 AxleOverloaded "AXLE_OVERLOADED" "An axle, a group of axles or the whole vehicle is above its legal limit.",
    98 LoadUneven "LOAD_UNEVEN" "The load is unusually concentrated at one end of the container.",
    99 MassOverRating "MASS_OVER_RATING" "The gross mass exceeds the rating for this container type.",
    100 OcrMismatch "OCR_MISMATCH" "The container number read does not match the announced number.",
    101 OcrUncertain "OCR_UNCERTAIN" "The container number could be read only in part or with low confidence.",
    102 OcrUnreadable "OCR_UNREADABLE" "No container number could be read.",
    103 SealDiffers "SEAL_DIFFERS" "The seal number does not match any declared seal.",
    104 SealBroken "SEAL_BROKEN" "The seal is broken or open.",
    105 SealAbsent "SEAL_ABSENT" "A seal is declared, but there is none on the doors.",
    106 SealUnreadable "SEAL_UNREADABLE" "A seal was detected, but its number could not be read.",
    // About readings and devices.
    120 ReadingGap "READING_GAP" "The device's sequence numbers have a gap.",
    121 ReadingRefused "READING_REFUSED" "A reading was rejected and is not part of the evidence.",
    122 DeviceLost "DEVICE_LOST" "A lane device was unavailable for this pass.",
    123 ClockOff "CLOCK_OFF" "The capture time does not match the port's clock.",
    124 ReadingStray "READING_STRAY" "A duplicate reading, or one for another container or pass, was ignored.",
    125 DeviceFault "DEVICE_FAULT" "The device was not working properly, so its record cannot clear a container.",
    // About the inspection itself.
    140 EvidenceAfterConclusion "EVIDENCE_AFTER_CONCLUSION" "Evidence arrived after the conclusion.",
    141 PassesExhausted "PASSES_EXHAUSTED" "Too many passes were aborted.",
    142 DocumentUnverified "DOCUMENT_UNVERIFIED" "The announcement has no digest of its source document.",
    143 Simulated "SIMULATED" "This is an exercise; the container does not exist.",
    144 LeftUnreleased "LEFT_UNRELEASED" "The container left the port without being released.",
    145 HiddenInExercise "HIDDEN_IN_EXERCISE" "The true contents of an exercise, shown to officers after they decide.",
    146 DepartureUnreported "DEPARTURE_UNREPORTED" "The container arrived again, and the end of its earlier visit was never reported.",
    147 Unannounced "UNANNOUNCED" "A scanner saw the container, and no document has named it.",
    148 ScanUnreadable "SCAN_UNREADABLE" "A scanner's record, or one of its files, is missing or cannot be read.",
    149 NumberConflict "NUMBER_CONFLICT" "The lane's devices read different valid container numbers on one vehicle.",
    150 AnalystSuspicion "ANALYST_SUSPICION" "An analyst found an image suspicious that may show this container.",
    151 JoinUncertain "JOIN_UNCERTAIN" "The record may belong to another truck. It can stop this container, but not clear it.",
    155 RecordDamaged "RECORD_DAMAGED" "A scanner's record could be read only in part, so it may have lost an alarm.",
    156 NumberMentioned "NUMBER_MENTIONED" "The text or path of a record mentions this container number.",
    157 ScanUnassigned "SCAN_UNASSIGNED" "A suspicious or damaged scan without a valid number may be of this container.",
    158 ScanUploaded "SCAN_UPLOADED" "A person uploaded the scan, so no scanner or gateway vouches for it.",
    159 ReleaseInDoubt "RELEASE_IN_DOUBT" "A report or scan that is not part of this visit casts doubt on its release.",
    // About quadrupole resonance.
    160 NqrUnusable "NQR_UNUSABLE" "A quadrupole resonance (NQR) reading is unusable.",
    161 NqrMetalLoad "NQR_METAL_LOAD" "Metal in the coil lowered its quality factor, so goods may be shielded.",
    162 NqrRinging "NQR_RINGING" "Coil ringing overlapped the echo window; that part was discarded.",
    163 NqrInterference "NQR_INTERFERENCE" "Radio interference overlapped possible resonance lines; those frequencies were excluded.",
    164 NqrReferenceMissing "NQR_REFERENCE_MISSING" "There is no noise reference, so interference may go undetected.",
    165 NqrBlind "NQR_BLIND" "No known resonance line would be detectable in this reading.",
    166 NqrLineFound "NQR_LINE_FOUND" "A known resonance line was found.",
    167 NqrLineExplained "NQR_LINE_EXPLAINED" "A known resonance line was found that the declared goods explain.",
    // About magnetic profiles.
    170 MagneticUnusable "MAGNETIC_UNUSABLE" "A magnetic profile is unusable.",
    171 MagneticIncomplete "MAGNETIC_INCOMPLETE" "The magnetic profile does not cover the whole container, or has too few sensors.",
    172 MagneticBlind "MAGNETIC_BLIND" "The magnetic profile is too noisy to detect the target objects.",
    173 MagneticDipole "MAGNETIC_DIPOLE" "A magnetic object was found that the declared goods do not explain.",
    174 MagneticExplained "MAGNETIC_EXPLAINED" "A magnetic object was found that the declared goods explain.",
    // About stowage plans and discharge lists.
    180 PlanDiffers "PLAN_DIFFERS" "A stowage plan or discharge list contradicts the manifest.",
    // About differences between reports.
    181 SealChanged "SEAL_CHANGED" "A report has a seal that no earlier document had.",
    182 MassChanged "MASS_CHANGED" "A report has another mass than was known.",
    183 GoodsCorrected "GOODS_CORRECTED" "The subheading or the wording of the goods was corrected.",
    184 RouteChanged "ROUTE_CHANGED" "The container takes another way than was announced.",
    185 DocumentRefused "DOCUMENT_REFUSED" "A document that names the container was refused.",
    186 SameLoad "SAME_LOAD" "Several documents describe the same load, so their masses are not added.",
    187 InputAwaited "INPUT_AWAITED" "A document or answer is known to be missing, so the container waits for it.",
    188 InputReceived "INPUT_RECEIVED" "A document or answer that the container waited for is no longer missing.",
    189 ExitRetracted "EXIT_RETRACTED" "An officer retracted an exit that was recorded by mistake.",
    190 InputOverdue "INPUT_OVERDUE" "A document or answer that the container waits for is overdue, so an officer decides.",
    // About transmission images.
    200 ColumnsMissing "COLUMNS_MISSING" "The image is cut off or incomplete.",
    201 ColumnsDisordered "COLUMNS_DISORDERED" "Image strips arrived out of order.",
    202 ImageUnusable "IMAGE_UNUSABLE" "An image, or a strip of it, is unusable.",
    203 NotPenetrated "NOT_PENETRATED" "The beam did not penetrate parts of the container.",
    204 DensityAnomaly "DENSITY_ANOMALY" "A region of the image is denser or less dense than its surroundings.",
    205 BeamUnsteady "BEAM_UNSTEADY" "The beam varied too much during the pass to be corrected.",
    206 OutlineUnknown "OUTLINE_UNKNOWN" "The scanner does not report which rows show the container.",
    207 RecognitionAlarm "RECOGNITION_ALARM" "The vendor's threat recognition reports a threat in the image.",
    208 RecognitionIncomplete "RECOGNITION_INCOMPLETE" "The vendor's threat recognition was aborted or did not cover the whole image.",
    209 LoadInEmpty "LOAD_IN_EMPTY" "The image shows a load in a container that is declared empty.",
    210 ImageWeighed "IMAGE_WEIGHED" "A trained model scored the image.",
    211 ModelAbstained "MODEL_ABSTAINED" "The image is unlike the training data, so it was scored by physical rules instead of the model.",
    212 ContainerLocated "CONTAINER_LOCATED" "The container was located in the image.",
    213 EmptyVerified "EMPTY_VERIFIED" "The image confirms that the container is empty.",
    214 RowsDead "ROWS_DEAD" "Detector rows are dead, and were interpolated.",
    215 GoodsMismatch "GOODS_MISMATCH" "The load does not look like earlier scans of the declared goods.",
    216 LoadSignature "LOAD_SIGNATURE" "The appearance of the load was recorded, to find similar scans.",
    217 ImageCopied "IMAGE_COPIED" "The image or portal record is a copy of an earlier scan of another visit.",
    218 SharedImage "SHARED_IMAGE" "Several containers share the image.",
    219 AlarmNearby "ALARM_NEARBY" "A portal alarm without a container number was raised as this container passed the lane.",
    // About trace detection.
    220 CalibrantMissing "CALIBRANT_MISSING" "The calibrant ion, the reference for drift times, was not found.",
    221 BlankMissing "BLANK_MISSING" "No blank was analysed before the swab.",
    222 BlankContaminated "BLANK_CONTAMINATED" "The blank shows a substance, so the instrument is contaminated.",
    223 SpectrumSaturated "SPECTRUM_SATURATED" "Ion currents reached the limit of the instrument.",
    224 SubstanceFound "SUBSTANCE_FOUND" "The drift time of a peak matches a known substance.",
    225 TraceUnusable "TRACE_UNUSABLE" "A swab analysis is unusable.",
    226 TraceAlarm "TRACE_ALARM" "The trace detector raised its own alarm.",
    227 TraceUncalibrated "TRACE_UNCALIBRATED" "The trace detector is not calibrated for a substance, so its peaks have little weight.",
    // About container air.
    230 CarbonDioxideHigh "CARBON_DIOXIDE_HIGH" "The declared goods do not explain the carbon dioxide: people may be inside.",
    // About selection.
    240 SelectedForCheck "SELECTED_FOR_CHECK" "The container is selected for a document check.",
    241 SelectedForExamination "SELECTED_FOR_EXAMINATION" "The container is selected for a physical examination.",
    242 OnHold "ON_HOLD" "An officer has put the container on hold.",
    243 ReleaseBlocked "RELEASE_BLOCKED" "The scan found nothing, but something else is open before the release.",
    // About external algorithms.
    250 SensorScored "SENSOR_SCORED" "The sensor reported a score.",
    253 AlgorithmScored "ALGORITHM_SCORED" "An external algorithm scored the readings.",
    254 AlgorithmRegion "ALGORITHM_REGION" "An external algorithm marked a region of the image.",
    255 AlgorithmFailed "ALGORITHM_FAILED" "An external algorithm gave no usable result.",
}

impl FindingCode {
    /// Returns the cluster version that introduced this code.
    pub fn min_version(self) -> Version {
        match self {
            Self::ValueSpelling
            | Self::CountedOnce
            | Self::GoodsDiffer
            | Self::GoodsLate
            | Self::TerminalUnknown
            | Self::Simulated
            | Self::HiddenInExercise
            | Self::LeftUnreleased
            | Self::ImageWeighed => Version::V2,
            Self::ElementUnused
            | Self::PriceNotWeighed
            | Self::PlanDiffers
            | Self::CurrencyConverted
            | Self::InputNotWeighed
            | Self::GammaUnexplained
            | Self::GainCorrected
            | Self::DetectorAssumed
            | Self::ModelAbstained
            | Self::ContainerLocated
            | Self::EmptyVerified
            | Self::RowsDead
            | Self::GoodsMismatch
            | Self::LoadSignature
            | Self::SelectedForCheck
            | Self::SelectedForExamination
            | Self::SensorScored
            | Self::AlgorithmScored
            | Self::AlgorithmRegion
            | Self::AlgorithmFailed
            | Self::OnHold => Version::V3,
            Self::ReleaseBlocked | Self::TextUnread | Self::GoodsVague | Self::DepartureUnreported => Version::V4,
            Self::Unannounced | Self::ScanUnreadable | Self::ImageCopied | Self::SharedImage => Version::V5,
            Self::RecordDamaged | Self::NumberMentioned | Self::ScanUnassigned | Self::ScanUploaded => Version::V6,
            Self::SealChanged | Self::MassChanged | Self::GoodsCorrected | Self::RouteChanged => Version::V5,
            Self::DocumentRefused | Self::SameLoad => Version::V5,
            Self::TraceUncalibrated | Self::CarbonDioxideHigh => Version::V5,
            Self::ExitRetracted => Version::V8,
            Self::AlarmNearby => Version::V6,
            Self::CodeInText | Self::MassImpossible | Self::ReleaseInDoubt => Version::V7,
            Self::PortalAlarm | Self::PortalGammaAlarm | Self::DeviceFault | Self::CheckValueUnreadable => Version::V7,
            Self::NumberConflict | Self::AnalystSuspicion | Self::JoinUncertain => Version::V7,
            Self::NoManifests | Self::ManifestDue => Version::V8,
            Self::InputAwaited | Self::InputReceived | Self::InputOverdue => Version::V8,
            _ => Version::V1,
        }
    }

    /// Returns the closest code of cluster version 1, or the code itself if it has no substitute. Request digests
    /// depend on the result, so it must never change.
    fn downgrade_to_v1(self) -> Self {
        match self {
            Self::TextUnread => Self::ValueUnreadable,
            Self::GoodsVague => Self::ValueUnreadable,
            Self::CodeInText => Self::ElementMisplaced,
            Self::MassImpossible => Self::ValueUnreadable,
            Self::ValueSpelling => Self::AttributeSpelling,
            Self::CountedOnce => Self::ElementMisplaced,
            Self::ImageWeighed => Self::DensityAnomaly,
            Self::ElementUnused => Self::ValueUnreadable,
            Self::PlanDiffers => Self::ManifestDiffers,
            Self::PriceNotWeighed | Self::InputNotWeighed | Self::DetectorAssumed => Self::ElementMissing,
            Self::CurrencyConverted => Self::ElementMisplaced,
            Self::GammaUnexplained => Self::SourceUnknown,
            Self::GainCorrected => Self::CalibrationOdd,
            Self::ModelAbstained => Self::ModelUnreadable,
            Self::ContainerLocated | Self::LoadSignature => Self::OutlineUnknown,
            Self::GoodsMismatch => Self::DensityAnomaly,
            Self::EmptyVerified => Self::MassUnknown,
            Self::RowsDead => Self::ColumnsMissing,
            Self::TraceUncalibrated => Self::ElementMissing,
            Self::CarbonDioxideHigh => Self::SubstanceFound,
            Self::PortalAlarm | Self::PortalGammaAlarm => Self::RecognitionAlarm,
            Self::DeviceFault => Self::RecognitionIncomplete,
            Self::CheckValueUnreadable => Self::ValueUnreadable,
            other => other,
        }
    }

    /// Returns whether the code records the start, expiry or end of a wait for missing input.
    pub fn records_wait(self) -> bool {
        matches!(self, Self::InputAwaited | Self::InputOverdue | Self::InputReceived)
    }

    /// Returns whether the code reports an alarm that a scanner or portal raised by itself.
    pub fn is_vendor_alarm(self) -> bool {
        matches!(
            self,
            Self::RecognitionAlarm | Self::PortalAlarm | Self::PortalGammaAlarm
        )
    }

    /// Returns whether the code concerns the container, its goods or its truck, as opposed to data, devices or
    /// documents.
    pub fn is_about_the_container(self) -> bool {
        matches!(
            self,
            Self::DeclarationWeighed
                | Self::NeutronAlarm
                | Self::GammaAlarm
                | Self::GammaUnexplained
                | Self::EmptyVerified
                | Self::NaturalUnexplained
                | Self::NaturalExplained
                | Self::NuclideFound
                | Self::SourceUnknown
                | Self::MassOverDeclared
                | Self::MassUnderDeclared
                | Self::AxleOverloaded
                | Self::LoadUneven
                | Self::MassOverRating
                | Self::OcrMismatch
                | Self::SealDiffers
                | Self::SealBroken
                | Self::SealAbsent
                | Self::NqrLineFound
                | Self::NqrLineExplained
                | Self::MagneticDipole
                | Self::MagneticExplained
                | Self::DensityAnomaly
                | Self::ImageWeighed
                | Self::RecognitionAlarm
                | Self::AlarmNearby
                | Self::PortalAlarm
                | Self::PortalGammaAlarm
                | Self::NumberConflict
                | Self::AnalystSuspicion
                | Self::ScanUnassigned
                | Self::ImageCopied
                | Self::SharedImage
                | Self::LoadInEmpty
                | Self::GoodsMismatch
                | Self::SubstanceFound
                | Self::TraceAlarm
                | Self::CarbonDioxideHigh
                | Self::SensorScored
                | Self::AlgorithmScored
                | Self::AlgorithmRegion
        )
    }
}

impl fmt::Display for FindingCode {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.as_str())
    }
}

impl std::str::FromStr for FindingCode {
    type Err = crate::base::id::InvalidId;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        Self::ALL
            .iter()
            .copied()
            .find(|code| code.as_str() == text)
            .ok_or_else(|| crate::base::id::InvalidId::new("finding code", text, "no such code"))
    }
}

/// Maximum length of a finding's detail, in bytes. Findings are short notes, so longer text is truncated.
pub const DETAIL_MAX: usize = 256;
/// Maximum encoded size of a finding's typed detail, in bytes. A larger one is stored as truncated text.
const FACTS_MAX_BYTES: usize = 1024;

/// An automatic observation about a document, reading or container.
///
/// A finding stored before cluster version 7 equals its typed form, so an upgrade does not make known findings new.
#[derive(Debug, Clone)]
pub struct Finding {
    /// The kind of finding.
    pub code: FindingCode,
    /// The element or field concerned.
    pub field: String,
    /// A human-readable description, for display only.
    pub detail: String,
    /// The typed form of `detail`, which is stored in its place. `None` before cluster version 7, and for a sender's
    /// own words.
    pub facts: Option<Detail>,
}

impl Canonical for Finding {
    fn put(&self, out: &mut Vec<u8>) {
        self.code.put(out);
        self.field.put(out);
        encoding::put_fields(&self.detail, &self.facts, out);
    }

    fn take(from: &mut Reader<'_>) -> Result<Self, CodecError> {
        let (code, field) = Canonical::take(from)?;
        let (mut detail, facts) = encoding::take_with_text_limit(from, DETAIL_MAX)?.into_fields();
        if facts.is_some() {
            detail = truncate(detail, DETAIL_MAX);
        }
        Ok(Self {
            code,
            field,
            detail,
            facts,
        })
    }
}

impl Ord for Finding {
    fn cmp(&self, other: &Self) -> Ordering {
        let by_subject = (self.code, &self.field).cmp(&(other.code, &other.field));
        // Equal facts have equal sentences, so they need no rendering.
        if by_subject.is_ne() || (self.facts.is_some() && self.facts == other.facts) {
            return by_subject;
        }
        self.legacy_text().cmp(&other.legacy_text())
    }
}

impl PartialOrd for Finding {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl PartialEq for Finding {
    fn eq(&self, other: &Self) -> bool {
        self.cmp(other).is_eq()
    }
}

impl Eq for Finding {}

impl Hash for Finding {
    fn hash<H: Hasher>(&self, state: &mut H) {
        (self.code, &self.field, self.legacy_text()).hash(state);
    }
}

impl Finding {
    /// Creates a finding with a verbatim text, truncating overlong text at a character boundary.
    pub fn new(code: FindingCode, field: impl Into<String>, detail: impl Into<String>) -> Self {
        Self::typed(code, field, Detail::verbatim(detail))
    }

    /// Creates a finding whose text comes from the catalogue.
    pub fn typed(code: FindingCode, field: impl Into<String>, mut detail: Detail) -> Self {
        detail.shorten_texts(DETAIL_MAX);
        if to_bytes(&detail).len() > FACTS_MAX_BYTES {
            detail = Detail::verbatim(legacy::text(&detail));
        }
        let (detail, facts) = detail.into_fields();
        Self {
            code,
            field: truncate(field.into(), DETAIL_MAX),
            detail: truncate(detail, DETAIL_MAX),
            facts,
        }
    }

    /// Returns the detail, for use as an argument of another one. An overlong detail is returned as truncated text.
    pub fn to_detail(&self) -> Detail {
        let fits = |facts: &&Detail| legacy::text(facts).len() <= DETAIL_MAX;
        Detail::from_fields(&self.legacy_text(), self.facts.as_ref().filter(fits))
    }

    /// Returns the form of the detail that is the same in every cluster version and for every English wording.
    fn legacy_text(&self) -> Cow<'_, str> {
        match &self.facts {
            Some(facts) => truncate(legacy::text(facts), DETAIL_MAX).into(),
            None => self.detail.as_str().into(),
        }
    }

    /// Returns the finding that marks an announcement as an exercise.
    pub fn exercise() -> Self {
        Self::typed(
            FindingCode::Simulated,
            "simulated",
            crate::detail!("exercise-announced"),
        )
    }
}

/// Returns whether the findings mark their announcement or inspection as an exercise.
pub fn is_exercise(findings: &[Finding]) -> bool {
    findings.iter().any(|finding| finding.code == FindingCode::Simulated)
}

/// The details of an exercise (a simulated container), as given in its announcement.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Exercise {
    /// The exercise is indistinguishable from a real case until officers have decided it.
    pub unmarked: bool,
    /// Whether the container hides a threat for officers to find, or `None` if unspecified.
    pub threat: Option<bool>,
    /// A human-readable description of the true contents.
    pub truth: String,
}

const UNMARKED_FIELD: &str = "unmarked";
const THREAT_FIELD: &str = "threat";

impl Exercise {
    /// Extracts the details from the findings of an announcement or inspection. Returns `None` if it is not an
    /// exercise.
    pub fn from_findings(findings: &[Finding]) -> Option<Self> {
        let with_code = |code| findings.iter().find(|finding| finding.code == code);
        let truth = with_code(FindingCode::HiddenInExercise);
        Some(Self {
            unmarked: with_code(FindingCode::Simulated)?.field == UNMARKED_FIELD,
            threat: truth.map(|truth| truth.field == THREAT_FIELD),
            truth: truth.map(|truth| truth.detail.clone()).unwrap_or_default(),
        })
    }

    /// Encodes the exercise as findings.
    pub fn findings(&self) -> Vec<Finding> {
        let mut marker = Finding::exercise();
        if self.unmarked {
            UNMARKED_FIELD.clone_into(&mut marker.field);
        }
        let truth = self.threat.map(|threat| {
            let field = if threat { THREAT_FIELD } else { "nothing" };
            Finding::new(FindingCode::HiddenInExercise, field, &self.truth)
        });
        std::iter::once(marker).chain(truth).collect()
    }
}

/// Downgrades findings to the codes and texts of cluster version 1.
#[expect(clippy::owned_cow, reason = "`Canonical` is implemented for `Vec`, not for slices")]
pub(crate) fn downgrade_to_v1(findings: &Vec<Finding>) -> Cow<'_, Vec<Finding>> {
    let mut findings = Cow::Borrowed(findings);
    if findings.iter().any(|finding| finding.facts.is_some()) {
        legacy::downgrade(findings.to_mut());
    }
    if findings.iter().any(|finding| finding.code.min_version() > Version::V1) {
        // Drop `GoodsVague` instead of downgrading it. It does not come from the sender: the node adds it from its own
        // word list, and only since cluster version 4.
        findings
            .to_mut()
            .retain(|finding| finding.code != FindingCode::GoodsVague);
        for finding in findings.to_mut() {
            finding.code = finding.code.downgrade_to_v1();
        }
    }
    findings
}

impl fmt::Display for Finding {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} {}: {}", self.code, self.field, self.detail)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn codes_round_trip_through_text_and_bytes() {
        for code in FindingCode::ALL {
            assert_eq!(code.as_str().parse(), Ok(*code));
            let bytes = crate::base::codec::to_bytes(code);
            assert_eq!(crate::base::codec::from_bytes(&bytes), Ok(*code));
        }
    }
}
