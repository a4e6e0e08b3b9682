//! Changes to the announcement of a container that is still waiting.

use crate::base::codec::canonical;
use crate::base::id::{TerminalId, Timestamp};

/// What may be announced otherwise as long as a container waits: only what is given changes.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Amendment {
    /// Where.
    pub terminal: Option<TerminalId>,
    /// From when on it can be called up.
    pub ready_at: Option<Timestamp>,
    /// When it must leave.
    pub due_at: Option<Timestamp>,
    /// How urgent it is.
    pub priority: Option<u8>,
}

canonical!(struct Amendment { terminal, ready_at, due_at, priority });
