//! Determines which container move a CODECO (gate report) or COARRI (discharge or loading report) describes, and
//! whether it took place at this port.

use super::equipment::Equipment;
use super::header::Header;
use super::ports::LocalPorts;
use super::segment::Segment;
use crate::error::ReadError;
use crate::interchange::{MessageType, SkipReason};

/// The kind of event in a CODECO or COARRI.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum MoveReportKind {
    GateIn,
    GateOut,
    Discharge,
    Loading,
    StatusChange,
}

/// A move's location according to one kind of LOC segment. Later variants take precedence, so conflicts resolve to
/// `Here`.
#[derive(Debug, Default, Clone, PartialEq, Eq, PartialOrd, Ord)]
enum MoveLocation {
    #[default]
    Unstated,
    Elsewhere(String),
    Here,
}

/// The candidate locations of a move, for a message or a container.
#[derive(Debug, Default, Clone)]
pub(super) struct MoveLocations {
    activity: MoveLocation,
    loading: MoveLocation,
    discharge: MoveLocation,
}

impl MoveLocations {
    /// Processes a LOC segment (qualifiers from code list 3227).
    pub(super) fn process_loc(&mut self, loc: &Segment<'_>, ports: LocalPorts<'_>) {
        let current = match loc.qualifier() {
            "165" | "175" => &mut self.activity,
            "9" => &mut self.loading,
            "11" => &mut self.discharge,
            _ => return,
        };
        // The code of a terminal may look like that of a port.
        let is_terminal = matches!(
            (loc.peek(1, 1), loc.peek(1, 2)),
            ("TER" | "TERMINALS" | "72", _) | ("", "ZZZ")
        );
        let location = match loc.place() {
            place if ports.is_local(&place) => MoveLocation::Here,
            place if ports.is_elsewhere(&place) && !is_terminal => MoveLocation::Elsewhere(place),
            _ => MoveLocation::Unstated,
        };
        *current = std::mem::take(current).max(location);
    }
}

impl MoveReportKind {
    /// Looks up the document name code (list 1001), including the alternative codes in SMDG's guides.
    pub(super) fn from_document_name(header: &Header<'_>) -> Option<Self> {
        match (header.message.message_type, header.document_name.as_ref()?.1.as_str()) {
            (MessageType::Codeco, "34" | "109") => Some(Self::GateIn),
            (MessageType::Codeco, "36" | "111") => Some(Self::GateOut),
            (MessageType::Codeco, "999") => Some(Self::StatusChange),
            (MessageType::Coarri, "44" | "98" | "119") => Some(Self::Discharge),
            (MessageType::Coarri, "46" | "122" | "270") => Some(Self::Loading),
            _ => None,
        }
    }

    /// Determines and validates the kind of report. Returns `None` if the message is not a report or retracts a move.
    pub(super) fn from_header(header: &Header<'_>) -> Result<Option<Self>, ReadError> {
        let code = header.document_name.as_ref().map_or("", |(_, code)| code);
        let reason = match (
            header.message.message_type,
            Self::from_document_name(header),
            header.service_code.as_str(),
        ) {
            (_, report, _) if header.retracts() => return Ok(report.filter(|kind| *kind == Self::StatusChange)),
            (MessageType::Codeco, None, _) => format!(
                "a CODECO needs BGM with 34 or 109 (gate-in), 36 or 111 (gate-out) or 999 (change of status), not {code:?}"
            ),
            (MessageType::Coarri, None, _) => {
                format!("a COARRI needs BGM with 44, 98 or 119 (discharge) or 46, 122 or 270 (loading), not {code:?}")
            }
            (_, Some(Self::Discharge), "L") | (_, Some(Self::Loading), "D") => {
                format!("BGM {code} and FTX+OSI disagree on whether the COARRI reports discharge or loading")
            }
            (_, report, _) => return Ok(report),
        };
        Err(header.ambiguity_error(reason))
    }

    /// Checks that the container made this move at this port. The most specific location takes precedence.
    pub(super) fn check_moved_here(self, equipment: &Equipment, header: &Header<'_>) -> Result<(), SkipReason> {
        let is_loaded_for_this_port = self == Self::Loading && header.ports.is_local(equipment.route.discharge_port());
        let vessel_location = match self {
            Self::GateIn | Self::GateOut | Self::StatusChange => None,
            Self::Discharge => Some(&header.move_locations.discharge),
            Self::Loading => Some(&header.move_locations.loading),
        };
        // A transhipped container may state its original port of loading rather than where this move happened. The
        // container's own port of loading is therefore used only if it is being loaded for discharge at this port.
        let container_location = is_loaded_for_this_port.then_some(&equipment.move_locations.loading);
        let mut locations = [&equipment.move_locations.activity, &header.move_locations.activity]
            .into_iter()
            .chain(vessel_location)
            .chain(container_location);
        if let Some(MoveLocation::Elsewhere(port)) = locations.find(|location| **location != MoveLocation::Unstated) {
            return Err(SkipReason::Elsewhere(port.clone()));
        }
        // Equipment status (code list 8249): 4 remain on board, 5 shifter, 14 reloader, 7 shortlanded.
        match equipment.status.as_str() {
            _ if is_loaded_for_this_port => {
                let reason =
                    "it is loaded for discharge at this port; correct LOC+11, or name the port of loading in LOC+9";
                Err(SkipReason::Invalid(reason.to_owned()))
            }
            "4" | "5" | "14" if vessel_location.is_some() => Err(SkipReason::Restow),
            "7" if vessel_location.is_some() => Err(SkipReason::Shortlanded),
            _ => Ok(()),
        }
    }
}
