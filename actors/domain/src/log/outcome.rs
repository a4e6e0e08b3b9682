//! What applying a command results in.

use crate::base::codec::canonical;
use crate::base::finding::Finding;
use crate::base::id::{CommandNo, EntryNo, Epoch, InspectionNo, NodeId, PassNo};
use crate::screening::inspection::Stage;

pub use crate::base::refusal::{Refusal, RefusalReason};

/// The result of a command, the same on every replica.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Outcome {
    /// It took effect.
    Applied(Applied),
    /// It certainly had no effect.
    Refused(Refusal),
}

canonical!(enum Outcome { 1 => Applied(applied), 2 => Refused(refusal) });

impl Outcome {
    /// The refusal, if it is one.
    pub fn refusal(&self) -> Option<&Refusal> {
        match self {
            Self::Applied(_) => None,
            Self::Refused(refusal) => Some(refusal),
        }
    }
}

/// An effect.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Applied {
    /// The number of the command.
    pub number: CommandNo,
    /// The log entry, if anything changed.
    pub entry: Option<EntryNo>,
    /// What the caller asked to know.
    pub answer: Answer,
}

canonical!(struct Applied { number, entry, answer });

/// What a caller is told.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Answer {
    /// It is done.
    Done,
    /// This is the inspection.
    Inspection {
        /// Its number.
        inspection: InspectionNo,
        /// It was there before.
        known: bool,
    },
    /// This is the placement.
    Placed {
        /// Its epoch.
        epoch: Epoch,
    },
    /// This is the pass.
    Pass {
        /// Its number.
        pass: PassNo,
    },
    /// This is the node.
    Node {
        /// Its id.
        node: NodeId,
    },
    /// This is the inspection that an announcement opened or met, and there is something to say about it.
    Announced {
        /// Its number.
        inspection: InspectionNo,
        /// It was there before.
        known: bool,
        /// Where it stands.
        stage: Stage,
        /// What the port finds odd about this announcement.
        findings: Vec<Finding>,
        /// What was announced otherwise before, and stays as it was.
        unchanged: Vec<AnnouncedField>,
    },
    /// This is what is known about a container that went through a gate.
    Exit {
        /// Its inspection, if it had one.
        inspection: Option<InspectionNo>,
        /// It was free to leave.
        free: bool,
    },
    /// The ruling is kept, and takes effect once another officer has decided, too.
    AwaitsOfficer,
    /// A document added, replaced or removed a declaration of this inspection.
    Amended {
        /// Its number.
        inspection: InspectionNo,
        /// Where it stands.
        stage: Stage,
        /// What the port finds odd about the change.
        findings: Vec<Finding>,
        /// What was announced otherwise before, and stays as it was.
        unchanged: Vec<AnnouncedField>,
    },
    /// The container went through a gate under a permit to move, and its visit goes on.
    Moving {
        /// Its inspection.
        inspection: InspectionNo,
    },
    /// The hold is placed, and its container has an open inspection.
    OnHold {
        /// Its inspection.
        inspection: InspectionNo,
    },
    /// It was applied to many containers.
    Containers {
        /// Those that it changed.
        changed: u64,
        /// Those that it concerns and had to leave as they are.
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
    /// The inspection that an announcement or a change to one is about, and whether it was there before.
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
    /// Where.
    Terminal,
    /// From when on it can be called up.
    ReadyAt,
    /// When it must leave.
    DueAt,
    /// How urgent it is.
    Priority,
    /// What is declared.
    Manifest,
}

canonical!(enum AnnouncedField { 1 => Terminal, 2 => ReadyAt, 3 => DueAt, 4 => Priority, 5 => Manifest });

impl AnnouncedField {
    /// Its name in the contract.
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
