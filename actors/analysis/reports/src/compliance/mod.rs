//! Generates documentation for a third-party audit, structured by Annex IV of the EU AI Act and ISO/IEC 38505-1.
//!
//! The report draws on the decision log, the ledger and the configuration, and marks anything else as "not recorded".
//! It makes no claim of conformity.

mod annex;
mod data;
mod history;
mod policies;
mod table;
#[cfg(test)]
mod tests;

use std::collections::BTreeMap;

use portcullis_domain::detail;
use portcullis_domain::detail::Detail;
use portcullis_domain::id::Digest;
use portcullis_ledger::Ledger;

use self::history::History;
use self::table::not_recorded;
use crate::document::Document;
use crate::period::{Period, format_time};
use crate::source::{Error, Source};

/// Deployment details that are not in the log or the ledger. Must not contain secrets.
#[derive(Debug, Clone, Default)]
pub struct Deployment {
    /// The cluster's display name.
    pub name: String,
    /// The version of the binary.
    pub version: String,
    /// The responding node's security settings, as `(label, value)` pairs.
    pub security: Vec<(String, String)>,
    /// Configured data recipients, as `(name, data received)` pairs.
    pub recipients: Vec<(String, String)>,
    /// Further security settings, in a form that can be translated.
    pub typed_security: Vec<(Detail, Detail)>,
    /// Further data recipients, in a form that can be translated.
    pub typed_recipients: Vec<(Detail, Detail)>,
    /// Model metadata by model digest.
    pub models: BTreeMap<Digest, ModelCard>,
}

/// Metadata read from a model file.
#[derive(Debug, Clone, Default)]
pub struct ModelCard {
    /// The model's purpose and algorithm.
    pub kind: String,
    /// The typed form of `kind`, which takes precedence.
    pub kind_facts: Option<Detail>,
    /// The author's description of the training data.
    pub training_data: String,
    /// The model's inputs.
    pub inputs: String,
    /// The typed form of `inputs`, which takes precedence.
    pub inputs_facts: Option<Detail>,
    /// Whether the model stores the range of its training data, so that it can detect out-of-range inputs.
    pub records_range: bool,
}

/// Builds the compliance report. `ledger` supplies the current settings, and `source` supplies the history up to the
/// end of the period.
///
/// # Errors
/// Fails with [`Error::Source`] if the data cannot be read.
pub fn report(
    source: &dyn Source,
    period: Period,
    ledger: &Ledger,
    deployment: &Deployment,
) -> Result<Document, Error> {
    let history = History::read(source, period)?;
    let mut sections = annex::sections(&history, ledger, deployment);
    sections.extend(data::sections(&history, ledger, deployment));
    let notes = vec![
        detail!("report-compliance-purpose-note"),
        detail!("report-not-recorded-note", placeholder = not_recorded()),
        detail!(
            "report-compliance-scope-note",
            time = format_time(ledger.now()),
            entries = ledger.log().size()
        ),
        detail!("report-confidential-note"),
    ];
    Ok(Document::typed(
        detail!("report-compliance-documentation"),
        Period {
            from: period.from.max(history.bootstrapped_at()),
            ..period
        },
        notes,
        sections,
    ))
}
