//! Turns the messages of an EDIFACT interchange into commands.

use portcullis_detectors::declaration::DeclaredContainer;
use portcullis_domain::command::{DocumentCommand, ReportCommand, Revision};
use portcullis_domain::document::{MessageReference, check_format};
use portcullis_domain::equipment::EquipmentId;
use portcullis_domain::finding::{Finding, FindingCode};
use portcullis_domain::id::Timestamp;
use portcullis_domain::manifest::Manifest;
use portcullis_domain::report::{Report, ReportKind};
use portcullis_domain::version::Rule;
use portcullis_domain::visit::Collector;
use portcullis_edifact::{self as edifact, Action, Function, ReadOptions, SkipReason};
use portcullis_proto::v1 as pb;
use portcullis_proto::v1::ContainerOutcome::{Refused, Skipped};
use portcullis_wire::InvalidField;
use portcullis_wire::document::{Submission, add_findings};

use super::read::{Document, Item, Message, Port, declare, foremost, unreadable};
use super::refusals::{TEST_MESSAGE, bare_report};

const DAY_MS: u64 = 24 * 3600 * 1000;
/// A local time without an offset is at most this far behind UTC.
const BEHIND_UTC_MAX_MS: u64 = DAY_MS / 2;
/// An arrival that is further ahead is taken for a mistake.
const ARRIVAL_DAYS_MAX: u64 = 90;
/// Nodes of earlier versions know neither arrivals nor collectors.
const VISITS_VERSION: u32 = 4;

impl Port<'_> {
    pub(super) fn read_options(&self) -> ReadOptions {
        let ports = self.locodes.iter().filter_map(|code| code.parse().ok()).collect();
        ReadOptions { ports }
    }

    /// A time without an offset is the port's local time.
    fn instant(&self, at: edifact::DateTime) -> Timestamp {
        let in_zone = || {
            let written = jiff::Timestamp::from_millisecond(at.local_ms.try_into().ok()?).ok()?;
            let instant = self
                .time_zone
                .to_timestamp(jiff::tz::TimeZone::UTC.to_datetime(written));
            u64::try_from(instant.ok()?.as_millisecond()).ok()
        };
        Timestamp(at.utc_ms().or_else(in_zone).unwrap_or(at.local_ms))
    }

    /// None for a date without a time, and for a time that no time zone explains: neither tells which visit a move belongs to.
    fn time_of_move(&self, at: edifact::DateTime) -> Option<Timestamp> {
        Some(self.instant(at))
            .filter(|instant| !at.local_ms.is_multiple_of(DAY_MS) && instant.millis_since(self.now) <= DAY_MS)
    }
}

pub(super) fn read(submission: &Submission, port: &Port<'_>) -> Result<Document, InvalidField> {
    let read = edifact::read(&submission.content, &port.read_options(), rand::random).map_err(unreadable)?;
    document(submission, port, read)
}

pub(super) fn document(
    submission: &Submission,
    port: &Port<'_>,
    read: edifact::Interchange,
) -> Result<Document, InvalidField> {
    for message in &read.messages {
        check_format(&message.format, port.cluster_version)
            .map_err(|refusal| InvalidField::new("content", refusal.detail))?;
    }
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

/// The ready time that a vessel's arrival gives; none if that has passed.
fn ready_time(at: Timestamp, due_at: Option<Timestamp>, now: Timestamp) -> Result<Option<Timestamp>, Finding> {
    let why = if at <= now {
        return Ok(None);
    } else if at > now.plus_millis(ARRIVAL_DAYS_MAX * DAY_MS) {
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
        .map_or(Ok(None), |arrival| {
            ready_time(port.instant(arrival), submission.due_at, port.now)
        })
        .unwrap_or_else(|finding| {
            message.findings.insert(0, finding);
            None
        });
    let kind = message.type_name();
    let issuer = match message.sender.as_str() {
        "" => format!("source {} {kind}", submission.context.source),
        sender => format!("{} {kind}", sender.to_uppercase()),
    };
    let reference = |numbers: &[&str]| MessageReference::write(numbers, &issuer, message.voyage.as_deref());
    let (earlier, own) = (
        reference(&[message.subject()]),
        reference(&[message.subject(), &message.document_number]),
    );
    let reconciles = port.cluster_version >= Rule::ReportsAreReconciled.since().number();
    let (function, revision) = match message.function {
        Function::Original => (pb::MessageFunction::Original, Revision::Original),
        Function::Replace => (pb::MessageFunction::Replacement, Revision::Replacement),
        Function::Change if reconciles => (pb::MessageFunction::Change, Revision::Change),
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
            "a recorded gate move cannot be cancelled; ask customs to put a container on hold that has not left, or withdraw one that has not come",
        ),
        edifact::MessageType::Coarri => Some(
            "a COARRI cannot be cancelled; ask customs to put a container on hold that was not loaded, or withdraw one that was not \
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
            moved,
            bills,
            findings,
            asides,
        } = item;
        let with = |command| Item::new(&equipment, segment as u64, &findings, Some(command));
        let declined = |outcome, reason, why: &str| {
            Item::declined(equipment.to_string(), segment as u64, outcome, reason, why.to_owned())
        };
        let completed = |manifest| {
            let mut manifest = with_reference(manifest, &own);
            manifest.routing.details.moved_at = moved.and_then(|at| port.time_of_move(at));
            if let Some((call, at)) = manifest.routing.inbound.as_mut().zip(arrival) {
                call.arrives_at = Some(port.instant(at));
            }
            manifest
        };
        let exit = |kind, gate: String, moved: edifact::GateMove| {
            let (equipment, empty, collector) = (equipment.clone(), moved.empty, moved.collector);
            if reconciles {
                let report = Report {
                    kind,
                    terminal: submission.terminal.clone(),
                    content: completed(*moved.plan.unwrap_or_default()).into(),
                    remark: gate,
                };
                let findings = foremost(&findings).chain(shared.iter().cloned()).collect();
                let command = ReportCommand {
                    equipment,
                    report,
                    collector,
                    findings,
                };
                return Item {
                    asides: asides.clone(),
                    ..with(DocumentCommand::Report(command.into()))
                };
            }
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
                manifest: completed(manifest),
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
            Action::StatusChanged(manifest) => {
                let mut command = bare_report(submission, equipment.clone(), ReportKind::Document, "");
                (command.report.content, command.findings) = (
                    completed(manifest).into(),
                    foremost(&findings).chain(shared.iter().cloned()).collect(),
                );
                let outcome = if reconciles { Skipped } else { Refused };
                Item {
                    command: reconciles.then_some(DocumentCommand::Report(command)),
                    asides: asides.clone(),
                    ..declined(outcome, "NO_MOVE", "the report is a change of status, not a gate move")
                }
            }
            Action::GateOut(moved) => exit(ReportKind::GateOut, submission.terminal.to_string(), moved),
            Action::Loaded(moved) => exit(ReportKind::Loading, vessel.clone(), moved),
            Action::Cancel => match irrevocable {
                Some(why) => declined(Refused, "WRONG_STAGE", why),
                None if reconciles && !bills.is_empty() => with(DocumentCommand::CancelBills {
                    equipment: equipment.clone(),
                    reference: earlier.as_str().into(),
                    bills,
                }),
                None => with(DocumentCommand::Cancel {
                    equipment: equipment.clone(),
                    reference: earlier.as_str().into(),
                }),
            },
        }
    };
    let skipped = message.skipped.into_iter().map(|one| {
        let (outcome, reason) = match one.reason {
            // It cannot be recorded, so its sender has to know.
            SkipReason::Elsewhere(_) if !reconciles => (Refused, "INVALID_ARGUMENT"),
            SkipReason::OtherPort(_) | SkipReason::Elsewhere(_) => (Skipped, "OTHER_PORT"),
            SkipReason::NotAContainer(_) => (Skipped, "NOT_A_CONTAINER"),
            SkipReason::Restow => (Skipped, "RESTOW"),
            SkipReason::Shortlanded => (Skipped, "SHORTLANDED"),
            SkipReason::Test => (Refused, TEST_MESSAGE),
            SkipReason::Invalid(_) => (Refused, "INVALID_ARGUMENT"),
        };
        let equipment = EquipmentId::new(&one.written).ok().filter(|_| !submission.simulated);
        let command = equipment.and_then(|equipment| {
            let (kind, remark) = match &one.reason {
                SkipReason::Restow => return has_visits.then_some(DocumentCommand::Restow(equipment)),
                SkipReason::Elsewhere(port) => (ReportKind::Elsewhere, port.as_str()),
                SkipReason::Shortlanded => (ReportKind::Shortlanded, ""),
                _ => return None,
            };
            reconciles.then(|| DocumentCommand::Report(bare_report(submission, equipment, kind, remark)))
        });
        Item {
            command,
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
    header.refusal = message.refusal.map(|detail| pb::DocumentRefusal {
        reason: "INVALID_ARGUMENT".to_owned(),
        detail,
    });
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
    fn a_time_without_an_offset_is_in_the_ports_time_zone() {
        let port = Port {
            locodes: &[],
            now: Timestamp(10 * DAY_MS),
            time_zone: jiff::tz::TimeZone::fixed(jiff::tz::offset(-3)),
            cluster_version: 5,
        };
        let hour_of = |hour: u64, offset_minutes| {
            let at = edifact::DateTime {
                local_ms: hour * 3_600_000,
                offset_minutes,
            };
            port.time_of_move(at).map(|at| at.0 / 3_600_000)
        };
        assert_eq!([hour_of(32, None), hour_of(32, Some(60))], [Some(35), Some(31)]);
        assert_eq!([hour_of(48, None), hour_of(1000, None)], [None, None]);
    }
}
