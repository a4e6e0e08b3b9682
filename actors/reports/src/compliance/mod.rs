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

use portcullis_domain::id::Digest;
use portcullis_domain::ledger::Ledger;

use self::history::History;
use self::table::NOT_RECORDED;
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
    /// Model metadata by model digest.
    pub models: BTreeMap<Digest, ModelCard>,
}

/// Metadata read from a model file.
#[derive(Debug, Clone, Default)]
pub struct ModelCard {
    /// The model's purpose and algorithm.
    pub kind: String,
    /// The author's description of the training data.
    pub training_data: String,
    /// The model's inputs.
    pub inputs: String,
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
        "This documentation is generated for a third-party audit. It follows the outline of Annex IV of the EU AI Act (Regulation \
         2024/1689) and the data accountability map of ISO/IEC 38505-1. It is not a declaration of conformity with either, and does \
         not decide whether they apply."
            .to_owned(),
        format!(
            "\"{NOT_RECORDED}\" means that the system holds no record; the port must supply it. Names, reasons, evaluations and \
             descriptions of training data are as people submitted them, and were not verified."
        ),
        format!(
            "Policies and models are listed from the start of the log to the end of the period. Counts, changes and incidents cover \
             the period, without exercises. Tables marked \"current\" show the state at {} UTC, with {} log entries. Times are in UTC.",
            format_time(ledger.now()),
            ledger.log().size()
        ),
        "It names rules, lists and people's roles: handle it as confidential.".to_owned(),
    ];
    Ok(Document {
        title: "Compliance documentation".to_owned(),
        from: period.from.max(history.bootstrapped_at()),
        until: period.until,
        notes,
        sections,
    })
}
