//! Reads a container list into one message.

use portcullis_detectors::container_list::{self, ListedUrgency, Mapping};
use portcullis_detectors::declaration::DeclaredContainer;
use portcullis_domain::command::{DocumentCommand, Revision};
use portcullis_domain::detail;
use portcullis_domain::finding::{Finding, FindingCode};
use portcullis_proto::v1 as pb;
use portcullis_proto::v1::ContainerOutcome::Refused;
use portcullis_wire::document::Submission;

use super::read::{Document, DocumentError, Item, PortContext, declaration_item, single_message};

/// Parses a CSV or XLSX container list. Each row replaces an earlier list's data for its container, because users
/// correct a sheet and resubmit it.
pub(super) fn read_container_list(submission: &Submission, port: &PortContext<'_>) -> Result<Document, DocumentError> {
    let locale = port.locale;
    let mapping = match submission.mapping.is_empty() {
        true => Mapping::default(),
        false => Mapping::read_in(&submission.mapping, locale)
            .map_err(|error| DocumentError::verbatim("column_mapping", error.to_string()))?,
    };
    let list = container_list::read_with_mapping(&submission.content, &mapping.with_locale(locale), rand::random)
        .map_err(|error| DocumentError::content(error.detail()))?;
    let items = list.rows.into_iter().map(|row| match row.container {
        Ok(container) => row_item(submission, port, container, row.line, row.urgency),
        Err(raw_number) => {
            let detail = detail!("document-line-without-container", line = row.line);
            Item::declined(raw_number, row.line, Refused, "INVALID_ARGUMENT", detail)
        }
    });
    Ok(Document {
        format: if list.workbook {
            pb::DocumentFormat::Xlsx
        } else {
            pb::DocumentFormat::Csv
        },
        findings: list.findings,
        messages: single_message("LIST", String::new(), pb::MessageFunction::Change, items.collect()),
        names: list.names.into_iter().collect(),
    })
}

/// Returns the item for a row. The row's own priority and deadline take precedence over those of the submission.
fn row_item(
    submission: &Submission,
    port: &PortContext<'_>,
    mut container: DeclaredContainer,
    line: u64,
    urgency: ListedUrgency,
) -> Item {
    let mut due_at = urgency.due_at(&port.time_zone);
    if due_at
        .take_if(|at| *at < submission.ready_at.unwrap_or(port.now))
        .is_some()
    {
        let problem = detail!("list-deadline-before-ready");
        container
            .findings
            .push(Finding::typed(FindingCode::ElementUnused, "deadline", problem));
    }
    let mut item = declaration_item(submission, container, line, &[], Revision::Replacement);
    if let Some(DocumentCommand::Declare { announcement, .. }) = &mut item.command {
        announcement.priority = urgency.priority.unwrap_or(submission.priority);
        announcement.due_at = due_at.or(submission.due_at);
    }
    item
}
