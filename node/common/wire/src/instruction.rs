//! Encodes the instruction that directs a container to its next step.

use portcullis_domain::instruction::Instruction;
use portcullis_proto::v1 as pb;
use portcullis_proto::v1::instruction::Action;

/// Encodes an instruction.
pub fn encode_instruction(instruction: Instruction) -> pb::Instruction {
    let (action, lane) = match instruction {
        Instruction::GoToLane(lane) => (Action::GoToLane, lane),
        Instruction::Wait => (Action::Wait, None),
        Instruction::ScanAgain(lane) => (Action::ScanAgain, lane),
        Instruction::GoToExamination => (Action::GoToExamination, None),
        Instruction::Leave => (Action::Leave, None),
    };
    pb::Instruction {
        action: action.into(),
        lane: lane.map(|lane| lane.0),
    }
}

/// Returns the instruction as English text, such as `go to lane 3`. Terminals parse these strings from CUSRES messages,
/// so they must not change.
pub fn instruction_text(instruction: pb::Instruction) -> String {
    match (instruction.action(), instruction.lane) {
        (Action::GoToLane, Some(lane)) => format!("go to lane {lane}"),
        (Action::GoToLane, None) => "go to any lane".to_owned(),
        (Action::ScanAgain, Some(lane)) => format!("scan again at lane {lane}"),
        (Action::ScanAgain, None) => "scan again".to_owned(),
        (Action::GoToExamination, _) => "go to examination".to_owned(),
        (Action::Leave, _) => "leave".to_owned(),
        (Action::Wait | Action::Unspecified, _) => "wait".to_owned(),
    }
}
