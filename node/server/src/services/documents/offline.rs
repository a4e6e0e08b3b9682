//! Reads a document without a running node, for the mishap campaign. Not a stable API.

use portcullis_documents::table::Locale;
use portcullis_domain::command::DocumentCommand;
use portcullis_domain::id::Digest;
use portcullis_ledger::Ledger;
use portcullis_wire::document::Submission;

use super::omitted::cancel_omitted;
use super::read::{PortContext, read};
use super::refusals::Refusals;

/// Returns the commands for a document's containers, including the reports of those that cannot be read. Leaves out
/// routine text, and does not recognise a file that was sent before.
pub fn document_commands(submission: &Submission, locale: Locale, ledger: &Ledger) -> Vec<DocumentCommand> {
    let port = PortContext {
        locodes: &[],
        now: ledger.now(),
        time_zone: jiff::tz::TimeZone::UTC,
        locale,
    };
    let (refusals, mut messages) = match read(submission, &port) {
        Ok(document) => (
            Refusals::from_messages(submission, &document.messages),
            document.messages,
        ),
        Err(_) => (Refusals::from_unreadable(submission), Vec::new()),
    };
    cancel_omitted(&mut messages, Digest::of(&submission.content), ledger);
    let items = messages.into_iter().flat_map(|message| message.items);
    items.chain(refusals.items).filter_map(|item| item.command).collect()
}
