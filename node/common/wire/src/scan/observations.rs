//! A gateway's observations about a record's device.
//!
//! They depend on when and by which release the record was read, so they are not part of its revision. They have their
//! own signature, which lets a node that does not know them still verify the record.

use portcullis_domain::codec::to_bytes;
use portcullis_domain::finding::{Finding, FindingCode};
use portcullis_domain::scan::{PassTiming, TimeSpan};
use portcullis_proto::v1 as pb;
use prost::bytes::Bytes;

use super::{REMARKS_MAX, Submission};
use crate::invalid::{self, InvalidField};
use crate::vocabulary::decode_finding;

const SIGNING_CONTEXT: &[u8] = b"portcullis.scan-observations.v1\0";

/// Validated observations.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Observations {
    pub(super) clock_offset_ms: i64,
    pub(super) span: TimeSpan,
    pub(super) findings: Vec<Finding>,
    /// The gateway's signature of [`Submission::signed_observations`].
    pub signature: Bytes,
}

impl Observations {
    pub(super) fn decode(observed: pb::ScanObservations) -> Result<Self, InvalidField> {
        let findings = invalid::bounded_list("findings", observed.findings, REMARKS_MAX, |finding| {
            let finding = decode_finding(finding)?;
            match finding.code {
                FindingCode::DeviceFault | FindingCode::ValueUnreadable | FindingCode::ElementUnused => Ok(finding),
                _ => Err(InvalidField::new(
                    "code",
                    "use DEVICE_FAULT, VALUE_UNREADABLE or ELEMENT_UNUSED",
                )),
            }
        })?;
        let [before_ms, after_ms] = [observed.before_ms, observed.after_ms].map(|ms| ms.min(PassTiming::MAX_MS as u32));
        Ok(Self {
            clock_offset_ms: observed.clock_offset_ms,
            span: TimeSpan { before_ms, after_ms },
            findings,
            signature: observed.signature,
        })
    }
}

impl Submission {
    /// Returns the bytes that a gateway signs to vouch for its observations, or `None` if there are none.
    pub fn signed_observations(&self) -> Option<Vec<u8>> {
        let observed = &self.observations;
        (*observed != Observations::default()).then(|| {
            let fields = to_bytes(&((observed.clock_offset_ms, observed.span), observed.findings.clone()));
            [SIGNING_CONTEXT, &fields, &self.signed_bytes()].concat()
        })
    }
}
