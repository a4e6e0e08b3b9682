//! Parses UN/EDIFACT messages from carriers and terminals, and writes customs responses.
//!
//! All functions are pure. Start with [`read()`], which parses CUSCAR, COPRAR, BAPLIE, CODECO and COARRI. Irregular but
//! unambiguous input is accepted with a finding, and truncated input is rejected. [`cusres`], [`contrl`] and [`aperak`]
//! write the responses.

mod error;
mod format;
mod interchange;
mod layout;
mod limits;
mod read;
mod rejected;
mod syntax;
mod write;

#[doc(hidden)]
pub use self::ScreeningText as Aside;
pub use error::ReadError;
pub use format::Format;
pub use interchange::{
    Action, Address, DateTime, Envelope, Function, GateMove, Interchange, Item, Locode, Message, MessageType,
    ReadOptions, ScreeningText, SkipReason, Skipped,
};
pub use layout::{Layout, LayoutError};
pub use limits::{BYTES_MAX, CONTAINERS_MAX};
pub use read::{Receipt, StructuredError, envelope, is_interchange, is_test, read, read_structured, receipt};
pub use rejected::{GatewayFault, mark_rejected};
pub use write::{
    Acknowledgement, CodeTable, ContainerError, CusresProfile, Outgoing, Status, StatusCode, StatusReport, Syntax,
    SyntaxFault, Verdict, aperak, contrl, cusres, cusres_with_instructions,
};
