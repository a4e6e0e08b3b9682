//! A command that stops a container enters the log with or without its free text, depending on the store at that moment. So a
//! retry can differ from the first attempt, and has to be compared in both forms.

use portcullis_domain::command::{ExternalBody, ExternalCommand, TargetingCommand};
use portcullis_domain::examination::Examination;

use super::WITHHELD;
use super::sealing::stop_of;

/// The free texts of an examination record that enter the log.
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

fn texts_of_stop(body: &mut ExternalBody) -> Vec<&mut String> {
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
        other => Vec::from_iter(stop_of(other).map(|(_, reason)| reason)),
    };
    texts.retain(|text| !text.trim().is_empty());
    texts
}

/// The form that an earlier attempt of a command may have had.
pub(crate) enum OtherForm {
    /// This one, without its texts.
    Withheld(Box<ExternalCommand>),
    /// One with its texts, which this attempt lacks.
    Unknown,
}

impl OtherForm {
    /// None for a command whose texts are never withheld. The command stays unchanged.
    pub(crate) fn of(command: &mut ExternalCommand) -> Option<Self> {
        if texts_of_stop(&mut command.body).first()?.as_str() == WITHHELD {
            return Some(Self::Unknown);
        }
        let mut other = Box::new(command.clone());
        for text in texts_of_stop(&mut other.body) {
            WITHHELD.clone_into(text);
        }
        Some(Self::Withheld(other))
    }
}
