//! Former names, kept for compatibility with earlier releases. Do not use them in new code.

use crate::{Format, GatewayFault, Message};

#[doc(hidden)]
pub use crate::{
    MessageFunction as Function, OutgoingEnvelope as Outgoing, ScreeningText as Aside, SkippedEquipment as Skipped,
    read_envelope as envelope, read_receipt as receipt,
};

#[doc(hidden)]
impl Format {
    pub fn of(content: &[u8], mapping: &[u8]) -> Self {
        Self::detect(content, mapping)
    }
}

#[doc(hidden)]
impl Message {
    pub fn subject(&self) -> &str {
        self.target_document_number()
    }
}

#[doc(hidden)]
impl GatewayFault {
    pub fn of(bytes: &[u8]) -> Option<Self> {
        Self::from_rejected_file(bytes)
    }
}
