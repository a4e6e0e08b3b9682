//! Tracks the segment groups nested in a header, consignment or goods item. They decide what a place (LOC) or a mass
//! (MEA) refers to.

use super::SegmentGroup;
use crate::read::header::Header;
use crate::read::ports::LocalPorts;
use crate::read::segment::Segment;

#[derive(Debug, Default, Clone, Copy, PartialEq, Eq)]
pub(super) enum Subgroup {
    #[default]
    None,
    /// The transport (TDT) that the manifest is about.
    MainLeg,
    /// Any other transport.
    OtherLeg { stage: Carriage, by_water: bool },
    /// Terms of delivery, a government's requirements, charges, or a party.
    Terms,
    /// Some of the packages.
    Packages,
    /// The share of one means of transport (TPL).
    TransportShare,
    /// The share of one container (SGP).
    Placement,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Carriage {
    Pre,
    Main,
    On,
}

impl Subgroup {
    /// Returns the subgroup of `segment`, which follows a segment of `self` inside `group`.
    pub(super) fn next(self, segment: &Segment<'_>, group: SegmentGroup, header: &Header<'_>) -> Self {
        let is_forwarding = header.is_forwarding();
        match (segment.tag(), segment.peek(0, 0)) {
            ("CNI" | "GID" | "EQD", _) => Self::None,
            ("RFF", "BM" | "BH" | "MB") if !(is_forwarding && group == SegmentGroup::Goods) => Self::None,
            ("TDT", _) => Self::of_transport(segment, group, header),
            ("SGP", _) => Self::Placement,
            _ if matches!(group, SegmentGroup::Equipment(_)) => self,
            ("TOD" | "GOR" | "CPI" | "TCC" | "NAD", _) if is_forwarding => Self::Terms,
            ("TPL", _) => Self::TransportShare,
            ("PCI", _) if is_forwarding => Self::Packages,
            ("GEI" | "GIS", _) if group == SegmentGroup::Goods => Self::Packages,
            ("NAD", _) => Self::None,
            ("MEA" | "EQN" | "SEQ", _) => self,
            _ if self == Self::Placement => Self::None,
            _ => self,
        }
    }

    /// Classifies a TDT segment by its stage (code list 8051) and voyage.
    fn of_transport(tdt: &Segment<'_>, group: SegmentGroup, header: &Header<'_>) -> Self {
        let (code, voyage) = (tdt.peek(0, 0), tdt.peek(1, 0));
        let stage = match code {
            "10" => Carriage::Pre,
            "1" | "30" => Carriage::On,
            _ => Carriage::Main,
        };
        let is_manifested_voyage =
            header
                .vessel_call(false)
                .is_none_or(|call| match voyage.is_empty() || call.voyage.is_empty() {
                    true => code == "20",
                    false => call.voyage.eq_ignore_ascii_case(voyage),
                });
        if stage == Carriage::Main && (group == SegmentGroup::Header || is_manifested_voyage) {
            return Self::MainLeg;
        }
        // Only transport by land counts as personal data.
        Self::OtherLeg {
            stage,
            by_water: !tdt.is_personal,
        }
    }

    /// If `loc` is a place of loading or discharge that is not the sea leg's, returns the stage that it belongs to.
    pub(super) fn other_stage(self, loc: &Segment<'_>, ports: LocalPorts<'_>) -> Option<Carriage> {
        let is_discharge = match (loc.tag(), loc.peek(0, 0)) {
            ("LOC", "11" | "12") => true,
            ("LOC", "5" | "6" | "9") => false,
            _ => return None,
        };
        match self {
            Self::OtherLeg { stage, by_water } => {
                // A feeder's pre-carriage from here is an export, and its on-carriage to here an import.
                let is_outer_end = is_discharge != (stage == Carriage::Pre);
                (!(by_water && is_outer_end && ports.is_local(&loc.place()))).then_some(stage)
            }
            Self::Terms => Some(Carriage::Main),
            _ => None,
        }
    }
}
