//! Conversions for e-mail about urgent alarms.

use portcullis_domain::detail::Detail;
use portcullis_domain::mail::{Outbox, Recipient};
use portcullis_proto::v1 as pb;

use crate::detail::encode_detail;

/// Encodes the cause of a failed delivery.
pub fn encode_problem(cause: &Detail) -> pb::MailProblem {
    pb::MailProblem {
        detail: cause.to_string(),
        facts: Some(encode_detail(cause)),
    }
}

/// Encodes the delivery progress of each recipient.
pub fn encode_progress(outbox: &Outbox) -> Vec<pb::MailProgress> {
    let encode = |recipient: &Recipient| pb::MailProgress {
        pending_alarms: outbox.pending(recipient).iter().map(|(_, alarms)| alarms.count).sum(),
        sent_at_ms: recipient.sent_at.map(|at| at.0),
    };
    outbox.recipients.iter().map(encode).collect()
}

pub(crate) fn encode_event(recipients: &[u64]) -> pb::MailEvent {
    pb::MailEvent {
        recipients: recipients.len() as u32,
    }
}
