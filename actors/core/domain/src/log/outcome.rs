//! The results of applying a command.

use crate::base::codec::canonical;
use crate::base::finding::Finding;
use crate::base::id::{CommandNo, EntryNo, Epoch, InspectionNo, NodeId, PassNo};
use crate::screening::inspection::Stage;

pub use crate::base::refusal::{Refusal, RefusalReason};

/// The result of a command, the same on every replica.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Outcome {
    /// The command took effect.
    Applied(Applied),
    /// The command was rejected and is guaranteed to have had no effect.
    Refused(Refusal),
}

canonical!(enum Outcome { 1 => Applied(applied), 2 => Refused(refusal) });

impl Outcome {
    /// Returns the refusal, or `None` if the command was applied.
    pub fn refusal(&self) -> Option<&Refusal> {
        match self {
            Self::Applied(_) => None,
            Self::Refused(refusal) => Some(refusal),
        }
    }
}

/// The result of a successfully applied command.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Applied {
    /// The number of the command.
    pub number: CommandNo,
    /// The log entry, if anything changed.
    pub entry: Option<EntryNo>,
    /// The response for the caller.
    pub answer: Answer,
}

canonical!(struct Applied { number, entry, answer });

/// The response to an applied command.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Answer {
    /// Success, with no data to return.
    Done,
    /// The inspection that the command opened or found.
    Inspection {
        /// Its number.
        inspection: InspectionNo,
        /// Whether the inspection already existed.
        known: bool,
    },
    /// An actor was assigned to a node.
    Placed {
        /// Its epoch.
        epoch: Epoch,
    },
    /// A lane started a pass: one attempt to scan a container.
    Pass {
        /// Its number.
        pass: PassNo,
    },
    /// A node was enrolled.
    Node {
        /// Its id.
        node: NodeId,
    },
    /// The inspection that an announcement opened or matched, with details for the sender.
    Announced {
        /// Its number.
        inspection: InspectionNo,
        /// Whether the inspection already existed.
        known: bool,
        /// The current stage.
        stage: Stage,
        /// The findings about this announcement.
        findings: Vec<Finding>,
        /// The fields that differ from the earlier announcement and were not updated.
        unchanged: Vec<AnnouncedField>,
    },
    /// The status of a container that left through a gate.
    Exit {
        /// Its inspection, if it had one.
        inspection: Option<InspectionNo>,
        /// Whether the container was cleared to leave.
        free: bool,
    },
    /// The ruling was stored, but needs another officer's ruling to take effect.
    AwaitsOfficer,
    /// A document added, replaced or removed a declaration of this inspection.
    Amended {
        /// Its number.
        inspection: InspectionNo,
        /// The current stage.
        stage: Stage,
        /// The findings about the change.
        findings: Vec<Finding>,
        /// The fields that differ from the earlier announcement and were not updated.
        unchanged: Vec<AnnouncedField>,
    },
    /// The container left through a gate under a permit to move. Its visit remains open.
    Moving {
        /// Its inspection.
        inspection: InspectionNo,
    },
    /// The hold is placed, and its container has an open inspection.
    OnHold {
        /// Its inspection.
        inspection: InspectionNo,
    },
    /// The result of a command that applies to multiple containers.
    Containers {
        /// The number of containers changed.
        changed: u64,
        /// The number of matching containers that could not be changed.
        unchanged: u64,
    },
}

canonical!(enum Answer {
    1 => Done, 2 => Inspection { inspection, known }, 3 => Placed { epoch }, 4 => Pass { pass }, 5 => Node { node },
    6 => Announced { inspection, known, stage, findings, unchanged }, 7 => Exit { inspection, free },
    8 => AwaitsOfficer, 19 => Amended { inspection, stage, findings, unchanged }, 20 => Moving { inspection },
    21 => OnHold { inspection }, 22 => Containers { changed, unchanged }
});

impl Answer {
    /// Returns the announced or amended inspection, and whether it already existed.
    pub fn announced(&self) -> Option<(InspectionNo, bool)> {
        match self {
            Self::Inspection { inspection, known } | Self::Announced { inspection, known, .. } => {
                Some((*inspection, *known))
            }
            Self::Amended { inspection, .. } => Some((*inspection, true)),
            _ => None,
        }
    }
}

/// A part of an announcement that may be changed later.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum AnnouncedField {
    /// The terminal.
    Terminal,
    /// The earliest time at which the container can be called to a lane.
    ReadyAt,
    /// The departure deadline.
    DueAt,
    /// The priority.
    Priority,
    /// The declared goods.
    Manifest,
}

canonical!(enum AnnouncedField { 1 => Terminal, 2 => ReadyAt, 3 => DueAt, 4 => Priority, 5 => Manifest });

impl AnnouncedField {
    /// Returns the field's name in the API.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Terminal => "terminal",
            Self::ReadyAt => "ready_at_ms",
            Self::DueAt => "due_at_ms",
            Self::Priority => "priority",
            Self::Manifest => "manifest",
        }
    }
}
