//! Parses a document of any format into messages that hold a command or a final result for each container.

use portcullis_detectors::declaration::{self, DeclarationError, DeclaredContainer};
use portcullis_domain::command::{DocumentCommand, Revision};
use portcullis_domain::detail;
use portcullis_domain::detail::Detail;
use portcullis_domain::equipment::EquipmentId;
use portcullis_domain::finding::{Finding, FindingCode};
use portcullis_domain::id::Timestamp;
use portcullis_domain::manifest::{Announcement, FINDINGS_MAX, PartyDetails};
use portcullis_domain::packed::PackedManifest;
use portcullis_edifact::{Format, ScreeningText};
use portcullis_proto::v1 as pb;
use portcullis_wire::document::{CONTAINERS_MAX, Submission, add_findings, mark_declined_typed};

/// Maximum number of file-level and message-level findings copied to each inspection. Findings about text that the
/// parser did not read come first.
const SHARED_FINDINGS_MAX: usize = 5;
/// The maximum number of findings that parsing gives a container. It leaves room for four more: the exercise marker,
/// the finding about routine text, and two that the ledger adds. Without that room, the ledger would drop the last
/// findings.
const PARSED_FINDINGS_MAX: usize = FINDINGS_MAX - 4;

/// The port settings and state that parsing depends on.
pub(super) struct PortContext<'a> {
    pub(super) locodes: &'a [String],
    pub(super) now: Timestamp,
    /// Applies to times without a UTC offset.
    pub(super) time_zone: jiff::tz::TimeZone,
    pub(super) locale: portcullis_documents::table::Locale,
}

pub(super) struct Document {
    pub(super) format: pb::DocumentFormat,
    pub(super) findings: Vec<Finding>,
    pub(super) messages: Vec<Message>,
    /// Every text that may name a party.
    pub(super) names: Vec<String>,
}

pub(super) struct Message {
    /// The message's part of the response, without the container results.
    pub(super) header: pb::DocumentMessage,
    /// The reference of an earlier message. Its containers are cancelled unless this message lists them.
    pub(super) supersedes: Option<String>,
    pub(super) items: Vec<Item>,
    /// Text that the parser left out of the manifests, such as handling instructions. It is still checked against watch
    /// lists.
    pub(super) routine_texts: Vec<ScreeningText>,
}

/// One container of a message.
pub(super) struct Item {
    /// Final if there is no command. Otherwise filled in when the command is applied.
    pub(super) result: pb::ContainerResult,
    pub(super) command: Option<DocumentCommand>,
    /// `false` if the container appears only in an earlier message.
    pub(super) listed: bool,
    /// Whether the item had a command, so that its result comes from the cluster.
    pub(super) proposed: bool,
    /// The content that the command declared or reported, saved so that it can be recorded if the command is refused.
    pub(super) content: Option<PackedManifest>,
    pub(super) routine_texts: Vec<ScreeningText>,
}

impl Item {
    pub(super) fn new(
        equipment: &EquipmentId,
        position: u64,
        findings: &[Finding],
        command: Option<DocumentCommand>,
    ) -> Self {
        let mut result = pb::ContainerResult {
            equipment_id: equipment.to_string(),
            position: u32::try_from(position).unwrap_or(0),
            ..pb::ContainerResult::default()
        };
        add_findings(&mut result.findings, findings);
        if !equipment.is_for_bill() {
            add_findings(&mut result.findings, &equipment.findings());
        }
        Self {
            result,
            command,
            listed: true,
            proposed: false,
            content: None,
            routine_texts: Vec::new(),
        }
    }

    pub(super) fn declined(
        raw_number: String,
        position: u64,
        outcome: pb::ContainerOutcome,
        reason: &str,
        detail: Detail,
    ) -> Self {
        let mut result = pb::ContainerResult {
            equipment_id: EquipmentId::new(&raw_number).map_or(raw_number, |id| id.to_string()),
            position: u32::try_from(position).unwrap_or(0),
            ..pb::ContainerResult::default()
        };
        mark_declined_typed(&mut result, outcome, reason, detail);
        Self {
            result,
            command: None,
            listed: true,
            proposed: false,
            content: None,
            routine_texts: Vec::new(),
        }
    }
}

/// The reason why a whole document is refused, and the request field at fault.
#[derive(Debug)]
pub(super) struct DocumentError {
    pub(super) field: &'static str,
    pub(super) detail: Detail,
}

impl DocumentError {
    pub(super) fn content(detail: Detail) -> Self {
        Self {
            field: "content",
            detail,
        }
    }

    pub(super) fn verbatim(field: &'static str, text: impl Into<String>) -> Self {
        Self {
            field,
            detail: Detail::verbatim(text),
        }
    }
}

/// Parses the whole document up front, so that an invalid document is never partly applied.
pub(super) fn read(submission: &Submission, port: &PortContext<'_>) -> Result<Document, DocumentError> {
    let format = Format::detect(&submission.content, &submission.mapping);
    if !(format.accepts_mapping() || submission.mapping.is_empty()) {
        let detail = detail!("upload-mapping-not-applicable");
        return Err(DocumentError {
            field: "column_mapping",
            detail,
        });
    }
    let mut document = match format {
        Format::Edifact => super::interchange::read(submission, port)?,
        Format::List => super::list::read_container_list(submission, port)?,
        Format::Structured => super::structured::read(submission, port)?,
        _ => read_wco(submission)?,
    };
    let container_count = |document: &Document| {
        document
            .messages
            .iter()
            .map(|message| message.items.len())
            .sum::<usize>()
    };
    if container_count(&document).max(document.messages.len()) > CONTAINERS_MAX {
        let detail = detail!("upload-document-too-long", max = CONTAINERS_MAX);
        return Err(DocumentError::content(detail));
    }
    if let Some(requested_container) = &submission.only {
        for message in &mut document.messages {
            message
                .items
                .retain(|item| item.result.equipment_id == requested_container.as_str());
            message.supersedes = None;
        }
        if container_count(&document) == 0 {
            return Err(DocumentError::verbatim(
                "equipment_id",
                format!("the document does not name {requested_container}"),
            ));
        }
    }
    for item in document.messages.iter_mut().flat_map(|message| &mut message.items) {
        super::bills::prepare(item, submission.simulated);
    }
    let does_more_than_announce = |message: &Message| {
        let mut commands = message.items.iter().filter_map(|item| item.command.as_ref());
        message.header.function() == pb::MessageFunction::Cancellation
            || commands.any(|command| !matches!(command, DocumentCommand::Declare { .. }))
    };
    if submission.simulated {
        if document.messages.iter().any(does_more_than_announce) {
            let detail = "an exercise can only announce containers, and this document cancels some or reports gate moves or loading";
            return Err(DocumentError::verbatim("simulated", detail));
        }
        document
            .messages
            .iter_mut()
            .for_each(|message| message.supersedes = None);
    }
    Ok(document)
}

/// Returns the highest-priority findings, to be copied to each container.
pub(super) fn top_findings(shared: &[Finding]) -> impl Iterator<Item = Finding> {
    let select = |unread: bool| {
        shared
            .iter()
            .filter(move |finding| (finding.code == FindingCode::TextUnread) == unread)
    };
    select(true).chain(select(false)).take(SHARED_FINDINGS_MAX).cloned()
}

pub(super) fn declaration_item(
    submission: &Submission,
    container: DeclaredContainer,
    position: u64,
    shared: &[Finding],
    revision: Revision,
) -> Item {
    let DeclaredContainer {
        equipment,
        manifest,
        mut findings,
    } = container;
    let mut item = Item::new(&equipment, position, &findings, None);
    item.result.goods = u32::try_from(manifest.goods.len()).unwrap_or(u32::MAX);
    // The ledger validates the container number itself and would add these findings again.
    let number_findings = equipment.findings();
    findings.retain(|finding| !number_findings.contains(finding));
    findings.extend(top_findings(shared));
    if findings.len() > PARSED_FINDINGS_MAX {
        findings.sort_by_key(|finding| finding.code != FindingCode::TextUnread);
        findings.truncate(PARSED_FINDINGS_MAX);
    }
    findings.extend(submission.simulated.then(Finding::exercise));
    let announcement = Announcement {
        equipment,
        terminal: submission.terminal.clone(),
        ready_at: submission.ready_at,
        due_at: submission.due_at,
        priority: submission.priority,
        manifest: manifest.into(),
        findings,
    };
    item.command = Some(DocumentCommand::Declare { announcement, revision });
    item
}

pub(super) fn single_message(
    kind: &str,
    number: String,
    function: pb::MessageFunction,
    items: Vec<Item>,
) -> Vec<Message> {
    let header = pb::DocumentMessage {
        r#type: kind.to_owned(),
        document_number: number,
        function: function.into(),
        ..pb::DocumentMessage::default()
    };
    vec![Message {
        header,
        supersedes: None,
        routine_texts: Vec::new(),
        items,
    }]
}

fn read_wco(submission: &Submission) -> Result<Document, DocumentError> {
    let bytes = &submission.content;
    let (parsed, revision, function) = match declaration::read(bytes) {
        Err(DeclarationError::Correction) => (
            declaration::read_amendment(bytes),
            Revision::Replacement,
            pb::MessageFunction::Change,
        ),
        Err(DeclarationError::FileType { found }) => {
            let detail = detail!("upload-file-type", found = Detail::from_phrase(found));
            return Err(DocumentError::content(detail));
        }
        Err(error @ DeclarationError::Root { .. }) => {
            let detail = detail!("document-unknown-xml", cause = error.detail());
            return Err(DocumentError::content(detail));
        }
        parsed => (parsed, Revision::Original, pb::MessageFunction::Original),
    };
    let mut parsed = parsed.map_err(|error| DocumentError::content(error.detail()))?;
    if let Some(requested_container) = &submission.only {
        parsed.assign_to_container(requested_container);
    } else {
        parsed.assign_to_bills();
    }
    let containers = parsed.containers(rand::random);
    if containers.is_empty() {
        let detail = detail!("declaration-lacks-container-number");
        return Err(DocumentError::content(detail));
    }
    let items = containers
        .into_iter()
        .map(|entry| declaration_item(submission, entry, 0, &[], revision));
    // `particulars` holds the data that applies to only some of the containers.
    let parties = parsed
        .parties
        .iter()
        .chain(parsed.particulars.iter().flat_map(|entry| &entry.parties));
    let mut names = declaration::names_and_ids(bytes);
    names.extend(parties.map(|(_, value)| PartyDetails::parse(value).name.to_owned()));
    let number = parsed.local_reference.or(parsed.movement_reference).unwrap_or_default();
    Ok(Document {
        format: pb::DocumentFormat::Wco,
        findings: Vec::new(),
        messages: single_message("DECLARATION", number, function, items.collect()),
        names,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn unread_text_findings_survive_truncation() {
        let mut shared = vec![Finding::new(FindingCode::CountDiffers, "UNT", ""); 3 * SHARED_FINDINGS_MAX];
        shared.push(Finding::new(FindingCode::TextUnread, "IMD", ""));
        let copied = Vec::from_iter(top_findings(&shared));
        assert_eq!(
            (copied.len(), copied[0].code),
            (SHARED_FINDINGS_MAX, FindingCode::TextUnread)
        );
    }
}
