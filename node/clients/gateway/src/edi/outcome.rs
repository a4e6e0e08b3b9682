//! The outcome of processing an inbox file, as EDIFACT acknowledgements for the partner and as text for the operator.

use portcullis_command::failure::sanitize_text;
use portcullis_edifact::{Acknowledgement, ContainerError, SyntaxFault, Verdict};
use portcullis_proto::v1;

pub(super) struct FileOutcome {
    /// Set if the whole interchange was rejected.
    pub(super) fault: Option<SyntaxFault>,
    /// One acknowledgement per message, or a single acknowledgement for a rejected interchange.
    pub(super) messages: Vec<Acknowledgement>,
    pub(super) counts: v1::DocumentCounts,
}

impl FileOutcome {
    pub(super) fn rejection(reference: &str, fault: SyntaxFault, reason: String) -> Self {
        let rejection = Acknowledgement {
            reference: reference.to_owned(),
            verdict: Verdict::Rejected,
            remarks: Vec::new(),
            errors: vec![ContainerError {
                container: String::new(),
                reason,
            }],
        };
        Self {
            fault: Some(fault),
            messages: vec![rejection],
            counts: v1::DocumentCounts::default(),
        }
    }

    /// Converts the cluster's response. Omits per-container findings, which could reveal other parties' declarations.
    pub(super) fn from_response(response: &v1::SubmitDocumentResponse) -> Self {
        let error = |container: &str, refusal: &v1::DocumentRefusal| ContainerError {
            container: container.to_owned(),
            reason: format!("{} {}", refusal.reason, refusal.detail).trim_end().to_owned(),
        };
        let acknowledge = |message: &v1::DocumentMessage| {
            let refused = message
                .containers
                .iter()
                .filter(|result| result.outcome() == v1::ContainerOutcome::Refused);
            let mut errors: Vec<ContainerError> = refused
                .map(|result| error(&result.equipment_id, &result.refusal.clone().unwrap_or_default()))
                .collect();
            let applied = message.containers.len() - errors.len();
            errors.extend(message.refusal.iter().map(|refusal| error("", refusal)));
            let findings = response.findings.iter().chain(&message.findings);
            let skipped = message
                .containers
                .iter()
                .filter(|result| result.outcome() == v1::ContainerOutcome::Skipped);
            let skipped = Some(skipped.count()).filter(|count| *count > 0);
            Acknowledgement {
                reference: message.document_number.clone(),
                verdict: match (errors.len(), applied) {
                    (0, _) => Verdict::Accepted,
                    (_, 0) => Verdict::Rejected,
                    _ => Verdict::Partly,
                },
                remarks: findings
                    .map(|finding| format!("{} {}: {}", finding.code, finding.field, finding.detail))
                    .chain(skipped.map(|count| format!("SKIPPED containers, such as those for other ports: {count}")))
                    .collect(),
                errors,
            }
        };
        Self {
            fault: None,
            messages: response.messages.iter().map(acknowledge).collect(),
            counts: response.counts.unwrap_or_default(),
        }
    }

    pub(super) fn verdict(&self) -> Verdict {
        let all_messages_are = |verdict| self.messages.iter().all(|message| message.verdict == verdict);
        [Verdict::Accepted, Verdict::Rejected]
            .into_iter()
            .find(|verdict| all_messages_are(*verdict))
            .unwrap_or(Verdict::Partly)
    }

    /// Returns one line per refusal.
    pub(super) fn reasons(&self) -> Vec<String> {
        let line = |error: &ContainerError| match error.container.as_str() {
            "" => error.reason.clone(),
            container => format!("{container}: {}", error.reason),
        };
        self.messages
            .iter()
            .flat_map(|message| &message.errors)
            .map(line)
            .collect()
    }

    /// Returns the plain-text receipt for a user who dropped the file into a shared folder.
    pub(super) fn receipt_text(&self, file: &str) -> String {
        let mut lines = vec![match self.verdict() {
            Verdict::Accepted => format!("{file} was accepted: {}.", self.summary()),
            Verdict::Rejected => format!("{file} was rejected."),
            _ => format!("{file} was accepted only in part: {}.", self.summary()),
        }];
        lines.extend(self.reasons());
        if lines.len() > 1 {
            lines.push("Correct the file, and put it into the folder again. A copy is beside this answer.".to_owned());
        }
        let remarks = self.messages.iter().flat_map(|message| &message.remarks);
        lines.extend(remarks.map(|remark| format!("Note: {remark}")));
        lines.iter().map(|line| sanitize_text(line) + "\r\n").collect()
    }

    /// Summarises the non-zero counts.
    pub(super) fn summary(&self) -> String {
        let counts = &self.counts;
        let labelled = [
            (counts.announced, "announced"),
            (counts.amended, "amended"),
            (counts.unchanged, "unchanged"),
            (counts.withdrawn, "withdrawn"),
            (counts.departed, "departed"),
            (counts.left_unreleased, "left unreleased"),
            (counts.moving, "moving under a permit"),
            (counts.skipped, "skipped"),
            (counts.duplicates, "sent before"),
            (counts.refused, "refused"),
        ];
        let parts: Vec<String> = labelled
            .iter()
            .filter(|(count, _)| *count > 0)
            .map(|(count, label)| format!("{count} {label}"))
            .collect();
        if parts.is_empty() {
            "no containers".to_owned()
        } else {
            parts.join(", ")
        }
    }
}
