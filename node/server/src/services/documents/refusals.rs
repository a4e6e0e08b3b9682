//! Reports fully or partly refused documents to customs, so that no submitted information is dropped unnoticed
//! (invariant P22).

use std::collections::BTreeSet;

use portcullis_domain::command::{DocumentCommand, ReportCommand};
use portcullis_domain::equipment::EquipmentId;
use portcullis_domain::finding::{Finding, FindingCode};
use portcullis_domain::id::InspectionNo;
use portcullis_domain::packed::PackedManifest;
use portcullis_domain::report::{Report, ReportKind};
use portcullis_domain::visit::Collector;
use portcullis_edifact::GatewayFault;
use portcullis_ledger::Ledger;
use portcullis_proto::v1 as pb;
use portcullis_wire::document::Submission;

use super::read::{Item, Message};

/// The refusal reason for containers in a test message. Test messages have no effect.
pub(super) const TEST_MESSAGE: &str = "TEST_MESSAGE";
/// Maximum number of containers listed in the alarm text.
const MAX_LISTED_CONTAINERS: usize = 5;

/// The supported EDIFACT messages that declare goods.
const EDIFACT_MANIFESTS: [&str; 3] = ["CUSCAR", "IFCSUM", "IFTMCS"];

/// The refused containers of a document.
#[derive(Default)]
pub(super) struct Refusals {
    /// One report per refused container that has a valid number.
    pub(super) items: Vec<Item>,
    reasons: BTreeSet<String>,
    /// The alarm text if the file is only a fault report from the EDI gateway. In that case no container is marked as
    /// refused.
    gateway_fault: Option<String>,
}

impl Refusals {
    /// Collects the refusals from an applied document. Ignores test messages and cancellations of unknown containers,
    /// which lose no data.
    pub(super) fn from_messages(submission: &Submission, messages: &[Message]) -> Self {
        let is_reportable =
            |refusal: &&pb::DocumentRefusal| ![TEST_MESSAGE, "UNKNOWN_CONTAINER"].contains(&refusal.reason.as_str());
        let mut refusals = Self::default();
        for message in messages {
            refusals.reasons.extend(
                message
                    .header
                    .refusal
                    .iter()
                    .filter(is_reportable)
                    .map(|refusal| refusal.reason.clone()),
            );
            let refused = message
                .items
                .iter()
                .filter(|item| item.result.outcome() == pb::ContainerOutcome::Refused);
            for item in refused {
                let Some(refusal) = item.result.refusal.as_ref().filter(is_reportable) else {
                    continue;
                };
                // An unlisted item is a cancellation that a replacement message implies. It may be refused just because
                // the container has since moved to another terminal, so report it only if the container's stage was the
                // cause.
                if !item.listed && refusal.reason != "WRONG_STAGE" {
                    continue;
                }
                refusals.reasons.insert(refusal.reason.clone());
                if let Ok(equipment) = EquipmentId::new(&item.result.equipment_id) {
                    let format = edifact_format(submission, message.header.r#type.as_bytes());
                    refusals.add(submission, &equipment, &refusal.reason, format, item.content.clone());
                }
            }
        }
        refusals
    }

    /// Collects the refusals for an unreadable file by scanning it for anything that looks like a container number.
    pub(super) fn from_unreadable(submission: &Submission) -> Self {
        let mut refusals = Self::default();
        if let Some(fault) = GatewayFault::from_rejected_file(&submission.content) {
            refusals.gateway_fault = Some(describe_fault(fault, &submission.content));
        } else if !portcullis_edifact::is_test(&submission.content) {
            let format = edifact_format(submission, &submission.content);
            for equipment in portcullis_documents::container_numbers(&submission.content) {
                refusals.add(submission, &equipment, "UNREADABLE", format, None);
            }
            refusals.reasons.insert("UNREADABLE".to_owned());
        }
        refusals
    }

    /// Adds a container's report. `format` tells the ledger which correction to wait for if there is no `content`.
    fn add(
        &mut self,
        submission: &Submission,
        equipment: &EquipmentId,
        reason: &str,
        format: Option<&str>,
        content: Option<PackedManifest>,
    ) {
        let mut command = empty_report(submission, equipment.clone(), ReportKind::Refused, reason);
        let finding = format.map(|format| Finding::new(FindingCode::DocumentRefused, format, reason));
        command.findings.extend(finding);
        command.report.content = content
            .filter(|packed| portcullis_domain::manifest::Manifest::check(packed).is_ok())
            .unwrap_or_default();
        self.items
            .push(Item::new(equipment, 0, &[], Some(DocumentCommand::Report(command))));
    }

    /// Returns the alarm text, or `None` if nothing was refused.
    pub(super) fn summary(&self) -> Option<String> {
        let reasons = Vec::from_iter(self.reasons.iter().map(String::as_str)).join(", ");
        let containers = Vec::from_iter(self.items.iter().map(|item| item.result.equipment_id.as_str()));
        let refused = self.reasons.first().map(|_| format_summary(&reasons, &containers));
        refused.or_else(|| self.gateway_fault.clone())
    }
}

/// Returns a format of the kind of an EDIFACT submission's messages: a manifest if `text` names one, and otherwise a plan.
/// No container waits for a plan, or for a message that Portcullis cannot read at all.
fn edifact_format(submission: &Submission, text: &[u8]) -> Option<&'static str> {
    // Without its zero bytes, UTF-16 reads as ASCII.
    let text = Vec::from_iter(text.iter().filter(|byte| **byte != 0).map(u8::to_ascii_uppercase));
    let occurs = |name: &str| text.windows(name.len()).any(|window| window == name.as_bytes());
    portcullis_edifact::is_interchange(&submission.content).then(|| match EDIFACT_MANIFESTS.into_iter().any(occurs) {
        true => "edifact/cuscar/",
        false => "edifact/baplie/",
    })
}

/// Returns a report for each container of a repeated file that now waits for such a document, with the number of its
/// wait. A file is applied only once, but its repetition may replace a copy that was cut off.
pub(super) fn repeated_corrections(
    submission: &Submission,
    messages: &[Message],
    ledger: &Ledger,
) -> Vec<(usize, Item)> {
    let correction = |item: &Item| {
        let content = item.content.as_ref().filter(|_| item.result.duplicate)?;
        let case = ledger.inspection(InspectionNo(item.result.inspection?))?;
        let wait = case.wait_ended_by(content)?;
        let mut command = empty_report(submission, case.equipment.clone(), ReportKind::Document, "");
        command.report.content = content.clone();
        Some((
            wait,
            Item::new(&case.equipment, 0, &[], Some(DocumentCommand::Report(command))),
        ))
    };
    let items = || messages.iter().flat_map(|message| &message.items);
    // A file does not correct its own refused messages.
    let refused = items().filter(|item| item.result.refusal.is_some());
    let refused = BTreeSet::from_iter(refused.map(|item| &item.result.equipment_id));
    items()
        .filter(|item| !refused.contains(&item.result.equipment_id))
        .filter_map(correction)
        .collect()
}

fn format_summary(reasons: &str, containers: &[&str]) -> String {
    let named = containers[..containers.len().min(MAX_LISTED_CONTAINERS)].join(", ");
    match containers.len() {
        0 => format!("{reasons}, without a valid container number"),
        1..=MAX_LISTED_CONTAINERS => format!("{reasons} for {named}"),
        total => format!("{reasons} for {named} and {} more", total - MAX_LISTED_CONTAINERS),
    }
}

fn describe_fault(fault: GatewayFault, content: &[u8]) -> String {
    let code = fault.code();
    if fault == GatewayFault::InboxBlocked {
        return format!(
            "{code}. The EDI gateway cannot open or remove a file in an inbox, so later files wait; see its output"
        );
    }
    let containers = portcullis_documents::container_numbers(content);
    let summary = format_summary(code, &Vec::from_iter(containers.iter().map(EquipmentId::as_str)));
    format!(
        "{summary}. The partner's APERAK or CONTRL rejects a message, so a hold may not have arrived; call the partner"
    )
}

/// Builds a report without cargo data.
pub(super) fn empty_report(
    submission: &Submission,
    equipment: EquipmentId,
    kind: ReportKind,
    remark: &str,
) -> Box<ReportCommand> {
    let report = Report {
        kind,
        terminal: submission.terminal.clone(),
        content: PackedManifest::default(),
        remark: remark.to_owned(),
    };
    Box::new(ReportCommand {
        equipment,
        report,
        collector: Collector::default(),
        findings: Vec::new(),
    })
}
