//! Reads a document of any format into messages, each with a command or a result for its containers.

use portcullis_detectors::container_list::may_be_list;
use portcullis_detectors::declaration::{self, DeclarationError, DeclaredContainer};
use portcullis_domain::command::{DocumentCommand, Revision};
use portcullis_domain::document::MessageReference;
use portcullis_domain::equipment::EquipmentId;
use portcullis_domain::finding::{Finding, FindingCode};
use portcullis_domain::id::Timestamp;
use portcullis_domain::manifest::{Announcement, FINDINGS_MAX, Manifest, PartyDetails};
use portcullis_domain::visit::Collector;
use portcullis_edifact::{self as edifact, Action, Aside, Function, ReadOptions, SkipReason};
use portcullis_proto::v1 as pb;
use portcullis_proto::v1::ContainerOutcome::{Refused, Skipped};
use portcullis_wire::InvalidField;
use portcullis_wire::document::{CONTAINERS_MAX, Submission, add_findings, decline};

/// A local time without an offset is at most this far behind UTC.
const BEHIND_UTC_MAX_MS: u64 = 12 * 3600 * 1000;
/// An arrival that is further ahead is taken for a mistake.
const ARRIVAL_DAYS_MAX: u64 = 90;
/// Nodes of earlier versions know neither arrivals nor collectors.
const VISITS_VERSION: u32 = 4;
/// So many findings about a file and its message are copied to each of its inspections, those about unread text first.
const SHARED_FINDINGS_MAX: usize = 5;
/// Leaves room for the mark of an exercise, for the finding about asides, and for two findings of the ledger, which drops the last to make room.
const OWN_FINDINGS_MAX: usize = FINDINGS_MAX - 4;

/// What reading depends on besides the request.
pub(super) struct Port<'a> {
    pub(super) locodes: &'a [String],
    pub(super) now: Timestamp,
    pub(super) cluster_version: u32,
}

pub(super) struct Document {
    pub(super) format: pb::DocumentFormat,
    pub(super) findings: Vec<Finding>,
    pub(super) messages: Vec<Message>,
    /// Every text that may name a party.
    pub(super) names: Vec<String>,
}

pub(super) struct Message {
    /// Without containers.
    pub(super) header: pb::DocumentMessage,
    /// The reference of the earlier message whose unlisted containers it cancels.
    pub(super) supersedes: Option<String>,
    pub(super) items: Vec<Item>,
    pub(super) asides: Vec<Aside>,
}

/// One container of a message.
pub(super) struct Item {
    /// Complete unless there is a command.
    pub(super) result: pb::ContainerResult,
    pub(super) command: Option<DocumentCommand>,
    /// The message names it. Otherwise only an earlier one did.
    pub(super) listed: bool,
    /// It had a command, so its result comes from the cluster.
    pub(super) proposed: bool,
    pub(super) asides: Vec<Aside>,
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
        add_findings(&mut result.findings, &equipment.findings());
        Self {
            result,
            command,
            listed: true,
            proposed: false,
            asides: Vec::new(),
        }
    }

    pub(super) fn declined(
        written: String,
        position: u64,
        outcome: pb::ContainerOutcome,
        reason: &str,
        detail: String,
    ) -> Self {
        let mut result = pb::ContainerResult {
            equipment_id: EquipmentId::new(&written).map_or(written, |id| id.to_string()),
            position: u32::try_from(position).unwrap_or(0),
            ..pb::ContainerResult::default()
        };
        decline(&mut result, outcome, reason, detail);
        Self {
            result,
            command: None,
            listed: true,
            proposed: false,
            asides: Vec::new(),
        }
    }
}

pub(super) fn unreadable(error: impl std::error::Error + Send + Sync + 'static) -> InvalidField {
    InvalidField::new("content", format!("{:#}", anyhow::Error::new(error)))
}

/// Reads the whole document, so that nothing is applied of one that is refused.
pub(super) fn read(submission: &Submission, port: &Port<'_>) -> Result<Document, InvalidField> {
    let is_interchange = edifact::is_interchange(&submission.content);
    let is_list = !is_interchange && may_be_list(&submission.content);
    if !is_list && !submission.mapping.is_empty() {
        let why = "a column mapping applies only to a CSV or xlsx list; send this document without one";
        return Err(InvalidField::new("column_mapping", why));
    }
    let mut document = if is_interchange {
        interchange(submission, port)?
    } else if is_list {
        super::list::list(submission)?
    } else {
        wco(submission)?
    };
    let count = |document: &Document| {
        document
            .messages
            .iter()
            .map(|message| message.items.len())
            .sum::<usize>()
    };
    if count(&document).max(document.messages.len()) > CONTAINERS_MAX {
        let why = format!("the document has more than {CONTAINERS_MAX} containers or messages; split it");
        return Err(InvalidField::new("content", why));
    }
    if let Some(only) = &submission.only {
        for message in &mut document.messages {
            message.items.retain(|item| item.result.equipment_id == only.as_str());
            message.supersedes = None;
        }
        if count(&document) == 0 {
            return Err(InvalidField::new(
                "equipment_id",
                format!("the document does not name {only}"),
            ));
        }
    }
    let removes = |message: &Message| {
        let mut commands = message.items.iter().filter_map(|item| item.command.as_ref());
        message.header.function() == pb::MessageFunction::Cancellation
            || commands.any(|command| !matches!(command, DocumentCommand::Declare { .. }))
    };
    if submission.simulated {
        if document.messages.iter().any(removes) {
            let why = "an exercise can only announce containers, and this document cancels some or reports gate moves or loading";
            return Err(InvalidField::new("simulated", why));
        }
        document
            .messages
            .iter_mut()
            .for_each(|message| message.supersedes = None);
    }
    Ok(document)
}

/// The findings that are copied to each container.
fn foremost(shared: &[Finding]) -> impl Iterator<Item = Finding> {
    let of = |unread: bool| {
        shared
            .iter()
            .filter(move |one| (one.code == FindingCode::TextUnread) == unread)
    };
    of(true).chain(of(false)).take(SHARED_FINDINGS_MAX).cloned()
}

pub(super) fn declare(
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
    // The ledger checks every number itself.
    let of_number = equipment.findings();
    findings.retain(|finding| !of_number.contains(finding));
    findings.extend(foremost(shared));
    if findings.len() > OWN_FINDINGS_MAX {
        findings.sort_by_key(|finding| finding.code != FindingCode::TextUnread);
        findings.truncate(OWN_FINDINGS_MAX);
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

pub(super) fn only_message(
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
        asides: Vec::new(),
        items,
    }]
}

fn wco(submission: &Submission) -> Result<Document, InvalidField> {
    let bytes = &submission.content;
    let (read, revision, function) = match declaration::read(bytes) {
        Err(DeclarationError::Correction) => (
            declaration::read_amendment(bytes),
            Revision::Replacement,
            pb::MessageFunction::Change,
        ),
        Err(DeclarationError::FileType { found }) => {
            let why = format!("this is {found}; send a WCO declaration, an EDIFACT interchange, or a CSV or xlsx list");
            return Err(InvalidField::new("content", why));
        }
        read => (read, Revision::Original, pb::MessageFunction::Original),
    };
    let mut read = read.map_err(unreadable)?;
    if let Some(only) = &submission.only {
        read.assign(only);
    }
    let containers = read.containers(rand::random);
    if containers.is_empty() {
        let why = "the declaration has no valid container number in TransportEquipment; give it in equipment_id";
        return Err(InvalidField::new("content", why));
    }
    let items = containers
        .into_iter()
        .map(|one| declare(submission, one, 0, &[], revision));
    let parties = read
        .parties
        .iter()
        .chain(read.particulars.iter().flat_map(|one| &one.parties));
    let mut names = declaration::names(bytes);
    names.extend(parties.map(|(_, value)| PartyDetails::of(value).name.to_owned()));
    let number = read.local_reference.or(read.movement_reference).unwrap_or_default();
    Ok(Document {
        format: pb::DocumentFormat::Wco,
        findings: Vec::new(),
        messages: only_message("DECLARATION", number, function, items.collect()),
        names,
    })
}

fn interchange(submission: &Submission, port: &Port<'_>) -> Result<Document, InvalidField> {
    let ports = port.locodes.iter().filter_map(|code| code.parse().ok()).collect();
    let read = edifact::read(&submission.content, &ReadOptions { ports }, rand::random).map_err(unreadable)?;
    let messages = read
        .messages
        .into_iter()
        .map(|one| message(submission, port, one, &read.findings));
    Ok(Document {
        format: pb::DocumentFormat::Edifact,
        messages: messages.collect(),
        findings: read.findings,
        names: read.names.into_iter().collect(),
    })
}

/// The ready time that a vessel's arrival gives; none if that has passed. A time without an offset is read as UTC.
fn ready_time(
    arrival: edifact::DateTime,
    due_at: Option<Timestamp>,
    now: Timestamp,
) -> Result<Option<Timestamp>, Finding> {
    let at = Timestamp(arrival.utc_ms().unwrap_or(arrival.local_ms));
    let why = if at <= now {
        return Ok(None);
    } else if at > now.plus_millis(ARRIVAL_DAYS_MAX * 24 * 3600 * 1000) {
        format!("more than {ARRIVAL_DAYS_MAX} days ahead")
    } else if due_at.is_some_and(|due_at| due_at < at) {
        "after the due time".to_owned()
    } else {
        return Ok(Some(at));
    };
    let detail = format!("the vessel's arrival is {why} and was ignored; its containers can be called up at once");
    Err(Finding::new(FindingCode::ElementUnused, "DTM", detail))
}

fn message(submission: &Submission, port: &Port<'_>, mut message: edifact::Message, of_file: &[Finding]) -> Message {
    let arrival = message.items.iter().find_map(|item| item.arrival);
    let arrival = arrival.filter(|_| submission.ready_at.is_none());
    let arrives_at = arrival
        .map_or(Ok(None), |arrival| ready_time(arrival, submission.due_at, port.now))
        .unwrap_or_else(|finding| {
            message.findings.insert(0, finding);
            None
        });
    let kind = message.message_type.as_str();
    let issuer = match message.sender.as_str() {
        "" => format!("source {} {kind}", submission.context.source),
        sender => format!("{} {kind}", sender.to_uppercase()),
    };
    let reference = |numbers: &[&str]| MessageReference::write(numbers, &issuer, message.voyage.as_deref());
    let (earlier, own) = (
        reference(&[message.subject()]),
        reference(&[message.subject(), &message.document_number]),
    );
    let (function, revision) = match message.function {
        Function::Original => (pb::MessageFunction::Original, Revision::Original),
        Function::Replace => (pb::MessageFunction::Replacement, Revision::Replacement),
        Function::Change | Function::Delete => (pb::MessageFunction::Change, Revision::Replacement),
        Function::Add => (pb::MessageFunction::Change, Revision::Addition),
        Function::Cancel => (pb::MessageFunction::Cancellation, Revision::Replacement),
    };
    // An original that cites another document does not become a version of it.
    let own = if revision == Revision::Original {
        reference(&[&message.document_number])
    } else {
        own
    };
    let irrevocable = match message.message_type {
        edifact::MessageType::Codeco => Some(
            "a recorded gate move cannot be cancelled; announce a container again that has not left, or withdraw one that has not come",
        ),
        edifact::MessageType::Coarri => Some(
            "a COARRI cannot be cancelled; announce a container again that was not loaded, or withdraw one that was not \
             discharged",
        ),
        _ => None,
    };
    let vessel = format!("vessel {}", message.voyage.as_deref().unwrap_or("(not named)"));
    let shared = Vec::from_iter(foremost(&[&message.findings[..], of_file].concat()));
    let has_visits = port.cluster_version >= VISITS_VERSION;
    let item = |item: edifact::Item| {
        let edifact::Item {
            segment,
            equipment,
            action,
            arrival,
            findings,
            asides,
        } = item;
        let with = |command| Item::new(&equipment, segment as u64, &findings, Some(command));
        let declined = |outcome, reason, why: &str| {
            Item::declined(equipment.to_string(), segment as u64, outcome, reason, why.to_owned())
        };
        let exit = |gate: String, moved: edifact::GateMove| {
            let (equipment, empty, collector) = (equipment.clone(), moved.empty, moved.collector);
            let latest = moved
                .at
                .map(|at| Timestamp(at.utc_ms().unwrap_or(at.local_ms + BEHIND_UTC_MAX_MS)));
            let names_collector = collector != Collector::default();
            if names_collector && has_visits {
                return with(DocumentCommand::GateOut {
                    equipment,
                    gate,
                    empty,
                    latest,
                    collector,
                });
            }
            let mut item = with(DocumentCommand::Exit {
                equipment,
                gate,
                empty,
                latest,
            });
            if names_collector {
                let detail = format!(
                    "haulier, plate, driver and identity check were neither stored nor screened; they need cluster version {VISITS_VERSION}"
                );
                add_findings(
                    &mut item.result.findings,
                    &[Finding::new(FindingCode::ElementUnused, "collector", detail)],
                );
            }
            item
        };
        let announce = |manifest| {
            let container = DeclaredContainer {
                equipment: equipment.clone(),
                manifest: with_reference(manifest, &own),
                findings: findings.clone(),
            };
            let mut item = declare(submission, container, segment as u64, &shared, revision);
            item.asides.clone_from(&asides);
            if let Some(DocumentCommand::Declare { announcement, .. }) = &mut item.command {
                announcement.ready_at = announcement.ready_at.or(arrival.and(arrives_at));
            }
            item
        };
        match action {
            Action::Discharged(_) if !has_visits => {
                let why = format!("a discharge report needs cluster version {VISITS_VERSION}; finish the upgrade");
                declined(Refused, "VERSION_NOT_ACTIVE", &why)
            }
            Action::Declare(manifest) | Action::Plan(manifest) | Action::Discharged(manifest) => announce(manifest),
            Action::GateIn(edifact::GateMove { plan: Some(plan), .. }) if has_visits => announce(*plan),
            Action::GateIn(_) => declined(
                Skipped,
                "GATE_IN",
                &format!("gate-ins are recorded from cluster version {VISITS_VERSION} on"),
            ),
            Action::GateOut(moved) => exit(submission.terminal.to_string(), moved),
            Action::Loaded(moved) => exit(vessel.clone(), moved),
            Action::Cancel => match irrevocable {
                Some(why) => declined(Refused, "WRONG_STAGE", why),
                None => with(DocumentCommand::Cancel {
                    equipment: equipment.clone(),
                    reference: earlier.as_str().into(),
                }),
            },
        }
    };
    let skipped = message.skipped.into_iter().map(|one| {
        let (outcome, reason) = match one.reason {
            SkipReason::OtherPort(_) => (Skipped, "OTHER_PORT"),
            SkipReason::NotAContainer(_) => (Skipped, "NOT_A_CONTAINER"),
            SkipReason::Restow => (Skipped, "RESTOW"),
            SkipReason::Shortlanded => (Skipped, "SHORTLANDED"),
            SkipReason::Invalid(_) => (Refused, "INVALID_ARGUMENT"),
        };
        let is_checked = one.reason == SkipReason::Restow && has_visits && !submission.simulated;
        let restowed = EquipmentId::new(&one.written).ok().filter(|_| is_checked);
        Item {
            command: restowed.map(DocumentCommand::Restow),
            ..Item::declined(one.written, one.segment as u64, outcome, reason, one.reason.to_string())
        }
    });
    let mut items: Vec<Item> = message.items.into_iter().map(item).chain(skipped).collect();
    items.sort_by_key(|item| item.result.position);
    let mut header = pb::DocumentMessage {
        r#type: kind.to_owned(),
        message_reference: message.reference,
        document_number: message.document_number,
        function: function.into(),
        ..pb::DocumentMessage::default()
    };
    add_findings(&mut header.findings, &message.findings);
    if items.is_empty() && matches!(message.function, Function::Cancel | Function::Delete) {
        header.refusal = irrevocable.map(|why| pb::DocumentRefusal {
            reason: "WRONG_STAGE".to_owned(),
            detail: why.to_owned(),
        });
    }
    let whole = matches!(message.function, Function::Replace | Function::Cancel) && irrevocable.is_none();
    Message {
        header,
        supersedes: whole.then_some(earlier),
        asides: message.asides,
        items,
    }
}

fn with_reference(mut manifest: Manifest, reference: &str) -> Manifest {
    if let Some(document) = &mut manifest.document {
        document.reference = Some(reference.into());
    }
    manifest
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn unread_text_reaches_the_containers_behind_any_number_of_other_findings() {
        let mut shared = vec![Finding::new(FindingCode::CountDiffers, "UNT", ""); 3 * SHARED_FINDINGS_MAX];
        shared.push(Finding::new(FindingCode::TextUnread, "IMD", ""));
        let copied = Vec::from_iter(foremost(&shared));
        assert_eq!(
            (copied.len(), copied[0].code),
            (SHARED_FINDINGS_MAX, FindingCode::TextUnread)
        );
    }
}
