//! What customs learns of a document that is refused in whole or in part (P22).

use std::collections::BTreeSet;

use portcullis_domain::command::{DocumentCommand, ReportCommand};
use portcullis_domain::equipment::EquipmentId;
use portcullis_domain::packed::PackedManifest;
use portcullis_domain::report::{Report, ReportKind};
use portcullis_domain::visit::Collector;
use portcullis_edifact::GatewayFault;
use portcullis_proto::v1 as pb;
use portcullis_wire::document::Submission;

use super::read::{Item, Message};

/// The reason for the containers of a test message, which changes nothing.
pub(super) const TEST_MESSAGE: &str = "TEST_MESSAGE";
/// The alarm names so many containers.
const NAMED_MAX: usize = 5;

/// The refused containers of a document.
#[derive(Default)]
pub(super) struct Refusals {
    /// A report for each one with a valid number.
    pub(super) items: Vec<Item>,
    reasons: BTreeSet<String>,
    /// The text of the alarm if the file only reports a fault of the EDI gateway. No container has a refused document then.
    gateway_fault: Option<String>,
}

impl Refusals {
    /// Those of a document that was applied. To cancel what is not there loses nothing.
    pub(super) fn among(submission: &Submission, messages: &[Message]) -> Self {
        let counts =
            |refusal: &&pb::DocumentRefusal| ![TEST_MESSAGE, "UNKNOWN_CONTAINER"].contains(&refusal.reason.as_str());
        let mut all = Self::default();
        for message in messages {
            all.reasons.extend(
                message
                    .header
                    .refusal
                    .iter()
                    .filter(counts)
                    .map(|one| one.reason.clone()),
            );
            let refused = message
                .items
                .iter()
                .filter(|item| item.result.outcome() == pb::ContainerOutcome::Refused);
            for item in refused {
                let Some(refusal) = item.result.refusal.as_ref().filter(counts) else {
                    continue;
                };
                // A replacement also finds containers that have moved on to another terminal.
                if !item.listed && refusal.reason != "WRONG_STAGE" {
                    continue;
                }
                all.reasons.insert(refusal.reason.clone());
                if let Ok(equipment) = EquipmentId::new(&item.result.equipment_id) {
                    all.add(submission, &equipment, &refusal.reason, item.content.clone());
                }
            }
        }
        all
    }

    /// Those of a file that cannot be read: whatever looks like a container number in it.
    pub(super) fn of_unreadable(submission: &Submission) -> Self {
        let mut all = Self::default();
        if let Some(fault) = GatewayFault::of(&submission.content) {
            all.gateway_fault = Some(describe_fault(fault, &submission.content));
        } else if !portcullis_edifact::is_test(&submission.content) {
            for equipment in portcullis_documents::container_numbers(&submission.content) {
                all.add(submission, &equipment, "UNREADABLE", None);
            }
            all.reasons.insert("UNREADABLE".to_owned());
        }
        all
    }

    fn add(&mut self, submission: &Submission, equipment: &EquipmentId, reason: &str, content: Option<PackedManifest>) {
        let mut command = bare_report(submission, equipment.clone(), ReportKind::Refused, reason);
        command.report.content = content
            .filter(|one| portcullis_domain::manifest::Manifest::check(one).is_ok())
            .unwrap_or_default();
        self.items
            .push(Item::new(equipment, 0, &[], Some(DocumentCommand::Report(command))));
    }

    /// The text for the alarm; none if nothing was refused.
    pub(super) fn summary(&self) -> Option<String> {
        let reasons = Vec::from_iter(self.reasons.iter().map(String::as_str)).join(", ");
        let containers = Vec::from_iter(self.items.iter().map(|item| item.result.equipment_id.as_str()));
        let refused = self.reasons.first().map(|_| with_containers(&reasons, &containers));
        refused.or_else(|| self.gateway_fault.clone())
    }
}

fn with_containers(reasons: &str, containers: &[&str]) -> String {
    let named = containers[..containers.len().min(NAMED_MAX)].join(", ");
    match containers.len() {
        0 => format!("{reasons}, without a valid container number"),
        1..=NAMED_MAX => format!("{reasons} for {named}"),
        all => format!("{reasons} for {named} and {} more", all - NAMED_MAX),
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
    let what = with_containers(code, &Vec::from_iter(containers.iter().map(EquipmentId::as_str)));
    format!(
        "{what}. The partner's APERAK or CONTRL rejects a message, so a hold may not have arrived; call the partner"
    )
}

/// A report that says nothing about the load.
pub(super) fn bare_report(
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
