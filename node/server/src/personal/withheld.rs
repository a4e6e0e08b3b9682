//! Deduplicates retries of commands whose free text can be withheld.
//!
//! A command that stops a container is logged with a placeholder instead of its text if the personal data store is
//! unavailable, because names in the text cannot be redacted then. A retry can therefore differ from the first attempt,
//! and must be compared both with and without the text.

use portcullis_domain::command::{ExternalBody, ExternalCommand, TargetingCommand};
use portcullis_domain::examination::Examination;

use super::WITHHELD_PLACEHOLDER;
use super::sealing::stop_reason_mut;

/// Returns the free-text fields of an examination that are written to the log.
pub(crate) fn examination_texts<'a>(
    examination: &'a mut Examination,
    correction: Option<&'a mut String>,
) -> Vec<&'a mut String> {
    let mut texts = vec![&mut examination.new_seal];
    texts.extend(correction);
    for find in &mut examination.finds {
        texts.extend([&mut find.goods, &mut find.hiding_place]);
        texts.extend(find.quantity.as_mut().map(|quantity| &mut quantity.unit));
    }
    texts
}

fn withholdable_texts(body: &mut ExternalBody) -> Vec<&mut String> {
    let mut texts = match body {
        ExternalBody::Targeting(
            TargetingCommand::Refer { reason, .. } | TargetingCommand::SetLegalHold { held: true, reason, .. },
        ) => vec![reason],
        ExternalBody::Targeting(TargetingCommand::RecordExamination {
            examination,
            correction,
            ..
        }) => match examination.finds.is_empty() {
            true => Vec::new(),
            false => examination_texts(examination, correction.as_mut()),
        },
        other => Vec::from_iter(stop_reason_mut(other).map(|(_, reason)| reason)),
    };
    texts.retain(|text| !text.trim().is_empty());
    texts
}

/// The form that an earlier attempt of a command may have had.
pub(crate) enum AlternateCommandForm {
    /// The same command with its texts withheld.
    Withheld(Box<ExternalCommand>),
    /// This attempt's texts were withheld, so the form with texts cannot be reconstructed.
    Unknown,
}

impl AlternateCommandForm {
    /// Returns `None` if the command's texts are never withheld. Does not modify `command`.
    pub(crate) fn for_command(command: &mut ExternalCommand) -> Option<Self> {
        if withholdable_texts(&mut command.body).first()?.as_str() == WITHHELD_PLACEHOLDER {
            return Some(Self::Unknown);
        }
        let mut other = Box::new(command.clone());
        for text in withholdable_texts(&mut other.body) {
            WITHHELD_PLACEHOLDER.clone_into(text);
        }
        Some(Self::Withheld(other))
    }
}
