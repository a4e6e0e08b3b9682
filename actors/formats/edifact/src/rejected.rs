//! The format in which a gateway reports a rejected file to the cluster: a marker line followed by the original
//! content.

use portcullis_domain::text_file;

use crate::limits::BYTES_MAX;

/// The `REJ` segment is outside any message, so readers that predate this marker also reject the file.
const REJECTION_MARKER: &str = "UNB+UNOC:3'REJ+";
const REASON_BYTES_MAX: usize = 300;

/// A fault that only the gateway can detect. The gateway submits it in the format of a rejected file, so that nodes
/// still running version 0.5.0 also raise an alarm.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub enum GatewayFault {
    /// A partner's APERAK or CONTRL reports an error.
    PartnerRejected,
    /// An inbox, or a file in it, cannot be read.
    InboxBlocked,
}

impl GatewayFault {
    /// Returns the alarm's reason code, which must stay stable across gateway and node releases.
    pub fn code(self) -> &'static str {
        match self {
            Self::PartnerRejected => "PARTNER_REJECTED",
            Self::InboxBlocked => "INBOX_BLOCKED",
        }
    }

    /// Builds the file that reports this fault to the cluster. The cluster raises one alarm for each distinct
    /// `occurrence` number, and lists in it the containers found in `content`.
    pub fn to_rejected_file(self, occurrence: u64, content: &[u8]) -> Vec<u8> {
        mark_rejected(content, &format!("{}: #{occurrence}", self.code()))
    }

    /// Parses the fault from a file built by [`Self::to_rejected_file`].
    pub fn from_rejected_file(bytes: &[u8]) -> Option<Self> {
        let reason = reason(bytes)?;
        let (code, _) = reason.split_once(':')?;
        [Self::PartnerRejected, Self::InboxBlocked]
            .into_iter()
            .find(|fault| fault.code() == code)
    }
}

/// Prepends a marker line that makes [`read`](crate::read()) reject the file with `reason`. Truncates the result to
/// [`BYTES_MAX`].
pub fn mark_rejected(bytes: &[u8], reason: &str) -> Vec<u8> {
    let text = text_file::decode(bytes);
    let content = text.as_ref().map_or(bytes, |text| text.as_bytes());
    let mut marked = format!("{REJECTION_MARKER}{}'\n", sanitise_reason(reason.as_bytes())).into_bytes();
    marked.extend_from_slice(content.get(..BYTES_MAX - marked.len()).unwrap_or(content));
    marked
}

/// Extracts the reason from a file built by [`mark_rejected`].
pub(crate) fn reason(bytes: &[u8]) -> Option<String> {
    bytes
        .strip_prefix(REJECTION_MARKER.as_bytes())?
        .split(|byte| *byte == b'\'')
        .next()
        .map(sanitise_reason)
}

fn sanitise_reason(reason: &[u8]) -> String {
    let kept = reason
        .iter()
        .filter(|byte| matches!(byte, b' '..=b'~') && !matches!(byte, b'\'' | b'?'));
    kept.take(REASON_BYTES_MAX).copied().map(char::from).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{ReadError, ReadOptions, is_interchange, is_test, read};

    #[test]
    fn gateway_fault_round_trips_without_adding_container_numbers() {
        for fault in [GatewayFault::PartnerRejected, GatewayFault::InboxBlocked] {
            let marked = fault.to_rejected_file(1_234_567, b"RFF+EQ:MSKU1234565'");
            assert_eq!(GatewayFault::from_rejected_file(&marked), Some(fault));
            assert_eq!(
                portcullis_documents::container_numbers(&marked),
                ["MSKU1234565".parse().unwrap()]
            );
            // A partner cannot spoof a fault: the gateway prepends its own marker to a file that already has one.
            assert_eq!(
                GatewayFault::from_rejected_file(&mark_rejected(&marked, "rejected: no")),
                None
            );
        }
    }

    #[test]
    fn a_marked_file_keeps_its_content_and_is_never_applied() {
        for file in ["UNH+1+COPRAR'EQD+CN+A1'UNT+3+1'", "Container\nA1\n", ""] {
            let marked = mark_rejected(file.as_bytes(), "the sender is O'X\n");
            assert!(marked.ends_with(file.as_bytes()) && is_interchange(&marked) && !is_test(&marked));
            assert_eq!(
                read(&marked, &ReadOptions::default(), || [0; 16]),
                Err(ReadError::Rejected("the sender is OX".to_owned()))
            );
        }
        assert_eq!(mark_rejected(&vec![b'A'; BYTES_MAX + 1], "too large").len(), BYTES_MAX);
    }
}
