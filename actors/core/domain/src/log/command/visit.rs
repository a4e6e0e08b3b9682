//! Commands about a container's movements, agency holds and the end of its visit.

use super::table::external_commands;
use std::sync::Arc;

use crate::base::codec::{Canonical, canonical};
use crate::base::id::{Digest, InspectionNo, TerminalId};
use crate::freight::equipment::EquipmentId;
use crate::freight::routing::{ArrivalMode, VesselCall};
use crate::screening::air::AirCheck;
use crate::screening::visit::{Cause, Collector, NqrStatus, StopKey};

external_commands! {
    /// A command about a visit.
    VisitCommand {
        /// An announced container has reached a terminal or scanner site.
        1 => RecordArrival since V4 via "VisitService/RecordArrival" {
            /// The container.
            equipment: EquipmentId,
            /// The place of arrival.
            terminal: TerminalId,
            /// The mode of arrival.
            mode: ArrivalMode,
        },
        /// Records a gate exit and who picked the container up.
        2 => RecordExit since V4 via "TerminalService/ReportExit" {
            /// The container.
            equipment: EquipmentId,
            /// The gate; may be empty.
            gate: String,
            /// The haulier, driver and vehicle.
            collector: Collector,
        },
        /// Lets a container move to another terminal or a scanner site without a release.
        3 => PermitMove since V4 via "VisitService/PermitMove" erasable [reason] {
            /// The inspection.
            inspection: InspectionNo,
            /// The destination.
            destination: TerminalId,
            /// The allowed transit time, in milliseconds.
            within_ms: u64,
            /// Whether the permit also covers the return trip.
            returns: bool,
            /// The stated reason.
            reason: String,
        },
        /// Cancels a permit that has not been used.
        4 => CancelPermit since V4 via "VisitService/CancelPermit" erasable [reason] {
            /// The inspection.
            inspection: InspectionNo,
            /// The stated reason.
            reason: String,
        },
        /// Places an agency hold (a "stop"): another agency's hold, or a hold on a bill of lading.
        5 => PlaceStop since V4 via { key.agency.roles() } {
            /// Its target and agency.
            key: StopKey,
            /// A salted hash (commitment) of the reason, whose text is in the personal data store.
            note: Digest,
        },
        /// Requests that an agency hold be lifted, or approves a colleague's request.
        6 => LiftStop since V4 via { key.agency.roles() } erasable [reason] {
            /// Its target and agency.
            key: StopKey,
            /// The stated reason.
            reason: String,
        },
        /// Closes a visit whose departure will not be reported. Does not release the container.
        7 => Close since V4 via "VisitService/CloseVisit" erasable [reason] {
            /// The inspection.
            inspection: InspectionNo,
            /// The stated reason.
            reason: String,
        },
        /// Orders a nuclear quadrupole resonance (NQR) check of unloaded goods, or reports the result for one package.
        /// An order or an alarm also refers the container for examination.
        8 => ReportNqr since V4 via "ExaminationService/ReportNqr" {
            /// The inspection.
            inspection: InspectionNo,
            /// The order or the result.
            status: NqrStatus,
        },
        /// Moves or cancels a vessel call.
        9 => ChangeCall
            since V5
            via { if change.to.is_some() { "VisitService/MoveVesselCall" } else { "VisitService/CancelVesselCall" } }
            erasable [change]
        (change: CallChange),
        /// Issues or cancels a standing permit: a permit to move that covers a route between two terminals instead of
        /// one container.
        10 => SetStandingPermit
            since V5
            via { if within_ms.is_some() { "VisitService/AddStandingPermit" } else { "VisitService/CancelStandingPermit" } }
        {
            /// The terminal of origin.
            from: TerminalId,
            /// The destination.
            to: TerminalId,
            /// The allowed transit time in milliseconds, or `None` to cancel the permit.
            within_ms: Option<u64>,
            /// The stated reason.
            reason: String,
        },
        /// Requests that a mistaken find or seizure, or a faulty watch list, be withdrawn, so that it no longer blocks
        /// containers, or approves a colleague's request.
        11 => WithdrawCause since V5 via "TargetingService/WithdrawCause" erasable [reason] {
            /// The find or watch list to withdraw.
            cause: Cause,
            /// The stated reason.
            reason: String,
        },
        /// Records that a terminal's gateway has delivered the clearance statuses of that terminal's containers.
        12 => ConfirmDelivery
            since V5
            via { if log_size.is_some() { "VisitService/ConfirmDelivery" } else { "VisitService/RetireGateway" } }
        {
            /// The terminal.
            terminal: TerminalId,
            /// The number of log entries that the statuses reflect, or `None` to retire the gateway.
            log_size: Option<u64>,
        },
        /// Records an officer's air measurement. A carbon dioxide level that suggests people inside also refers the
        /// container for examination.
        13 => RecordAir since V5 via "ExaminationService/RecordAir" {
            /// The inspection.
            inspection: InspectionNo,
            /// The measurement.
            check: Arc<AirCheck>,
        },
        /// Retracts an exit that was recorded by mistake, and opens a new visit.
        14 => RetractExit since V8 via "VisitService/RetractExit" erasable [reason] {
            /// The inspection that the exit ended.
            inspection: InspectionNo,
            /// The stated reason.
            reason: String,
        },
    }
}

/// The move or cancellation of a vessel call.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct CallChange {
    /// The vessel and voyage.
    pub call: VesselCall,
    /// The terminal at which the vessel was expected.
    pub terminal: TerminalId,
    /// The new terminal, or `None` if the vessel skips the port.
    pub to: Option<TerminalId>,
    /// The stated reason.
    pub reason: String,
}

canonical!(struct CallChange { call, terminal, to, reason });

impl VisitCommand {
    /// Encodes the command without the fields that can differ between retries: salted commitments and values that the
    /// node looked up.
    pub fn encode_for_deduplication(&self, out: &mut Vec<u8>) {
        let mut normalized = self.clone();
        match &mut normalized {
            Self::RecordExit { collector, .. } => {
                *collector = Collector {
                    identity_check: collector.identity_check,
                    ..Collector::default()
                };
            }
            Self::PlaceStop { note, .. } => *note = Digest([0; 32]),
            _ => {}
        }
        normalized.put(out);
    }
}
