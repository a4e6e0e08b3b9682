//! Collects the problems that validation finds, each with the value and origin of its key.

use std::collections::BTreeMap;

use portcullis_domain::id::InvalidId;

use crate::error::Problem;
use crate::origin::Setting;

pub(crate) struct Validator<'a> {
    settings: BTreeMap<&'a str, &'a Setting>,
    /// In the order in which they were found.
    pub(crate) problems: Vec<Problem>,
}

impl<'a> Validator<'a> {
    pub(crate) fn new(settings: &'a [Setting]) -> Self {
        Self {
            settings: settings.iter().map(|setting| (setting.key.as_str(), setting)).collect(),
            problems: Vec::new(),
        }
    }

    pub(crate) fn reject(&mut self, key: &str, message: impl Into<String>) {
        let setting = self.settings.get(key);
        self.problems.push(Problem {
            origin: setting.map(|setting| setting.origin.clone()),
            key: key.to_owned(),
            value: setting.map(|setting| setting.value.clone()),
            what: message.into(),
        });
    }

    /// Formats a key with its value and origin, for a message about another key.
    pub(crate) fn describe_setting(&self, key: &str) -> String {
        match self.settings.get(key) {
            Some(setting) => format!("{key} = {} ({})", setting.value, setting.origin),
            None => key.to_owned(),
        }
    }

    /// Returns the parsed value, or records the parse error under `key`.
    pub(crate) fn ok_or_reject<T>(&mut self, key: &str, parsed: Result<T, InvalidId>) -> Option<T> {
        parsed.map_err(|error| self.reject(key, error.why)).ok()
    }

    /// Rejects `key` unless `value` exceeds `factor` times `other_value`. The message assumes a `factor` of 1 or 2.
    pub(crate) fn require_above(&mut self, key: &str, value: u64, factor: u64, other_key: &str, other_value: u64) {
        if value <= other_value.saturating_mul(factor) {
            let factor_word = if factor == 1 { "" } else { "twice " };
            self.reject(
                key,
                format!("must be more than {factor_word}{}", self.describe_setting(other_key)),
            );
        }
    }

    pub(crate) fn reject_duplicate(&mut self, key: &str, first_key: &str) {
        self.reject(key, format!("duplicate of {}", self.describe_setting(first_key)));
    }
}
