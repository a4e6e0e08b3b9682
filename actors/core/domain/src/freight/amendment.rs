//! Changes to the announcement of a container that is still waiting.

use crate::base::codec::canonical;
use crate::base::id::{TerminalId, Timestamp};

/// A partial update to a waiting container's announcement. Fields that are `None` stay unchanged.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Amendment {
    /// The new terminal.
    pub terminal: Option<TerminalId>,
    /// The earliest time at which the container can be called up.
    pub ready_at: Option<Timestamp>,
    /// The time by which the container must leave.
    pub due_at: Option<Timestamp>,
    /// The new scheduling priority.
    pub priority: Option<u8>,
}

canonical!(struct Amendment { terminal, ready_at, due_at, priority });
