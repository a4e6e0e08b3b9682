//! The meanings that clerks have chosen for the headers of container lists.
//!
//! Headers are identified by their digest, because a header may name a person.

use portcullis_domain::event::Event;
use portcullis_domain::id::Digest;
use portcullis_domain::outcome::{Answer, Refusal, RefusalReason};

use super::{Decision, Ledger};

const CHOICES_MAX: usize = 10_000;

impl Ledger {
    /// Returns the meaning that is remembered for a header, as written in a column mapping.
    pub fn column_choice(&self, header: &Digest) -> Option<&str> {
        self.column_choices.get(header).map(String::as_str)
    }

    pub(super) fn remember_columns(&self, mut choices: Vec<(Digest, Option<String>)>) -> Result<Decision, Refusal> {
        choices.retain(|(header, meaning)| self.column_choice(header) != meaning.as_deref());
        let added = choices
            .iter()
            .filter(|(header, _)| self.column_choice(header).is_none());
        if self.column_choices.len() + added.count() > CHOICES_MAX {
            let detail = detail!("column-choices-limit", max = CHOICES_MAX);
            return Err(Refusal::typed(RefusalReason::TooMany, "choices", detail));
        }
        match choices.is_empty() {
            true => Decision::no_change(Answer::Done),
            false => Decision::event(Event::ColumnsRemembered { choices }),
        }
    }

    pub(super) fn evolve_column_choices(&mut self, choices: Vec<(Digest, Option<String>)>) {
        for (header, meaning) in choices {
            match meaning {
                Some(meaning) => self.column_choices.insert(header, meaning),
                None => self.column_choices.remove(&header),
            };
        }
    }
}
