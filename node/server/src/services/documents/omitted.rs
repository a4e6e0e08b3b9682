//! Finds the containers that a replacement or cancellation affects without listing them. The ledger revalidates each
//! resulting cancellation.

use std::collections::{BTreeMap, BTreeSet};

use portcullis_domain::command::DocumentCommand;
use portcullis_domain::document::{DocumentKind, MessageReference};
use portcullis_domain::equipment::EquipmentId;
use portcullis_domain::id::{Digest, InspectionNo};
use portcullis_domain::manifest::Manifest;
use portcullis_ledger::Ledger;
use portcullis_proto::v1 as pb;

use super::read::{Item, Message};

/// The containers of earlier messages, by document number and then by reference.
#[derive(Default)]
struct AnnouncedContainers(BTreeMap<String, BTreeMap<String, BTreeSet<EquipmentId>>>);

impl AnnouncedContainers {
    fn add(&mut self, equipment: &EquipmentId, manifest: &Manifest) {
        let raw_reference = manifest
            .document
            .as_ref()
            .and_then(|document| document.reference.as_deref());
        let raw_reference = raw_reference.filter(|_| DocumentKind::of(manifest) != DocumentKind::Declaration);
        let Some(raw_reference) = raw_reference else { return };
        for number in MessageReference::parse(raw_reference)
            .into_iter()
            .flat_map(MessageReference::numbers)
        {
            let by_reference = self.0.entry(number.to_owned()).or_default();
            by_reference
                .entry(raw_reference.to_owned())
                .or_default()
                .insert(equipment.clone());
        }
    }

    /// Removes and returns the containers of a message.
    fn take(&mut self, target: MessageReference<'_>) -> BTreeSet<EquipmentId> {
        let mut found = BTreeSet::new();
        for number in target.numbers() {
            for (raw_reference, containers) in self.0.get_mut(number).into_iter().flatten() {
                if MessageReference::parse(raw_reference).is_some_and(|known| known.matches(target)) {
                    found.append(containers);
                }
            }
        }
        found
    }
}

/// Appends a cancellation for each container that a superseding message omits. `document` is the digest of the file
/// that contains the messages.
pub(super) fn cancel_omitted(messages: &mut [Message], document: Digest, ledger: &Ledger) {
    if messages.iter().all(|message| message.supersedes.is_none()) {
        return;
    }
    let mut announced = AnnouncedContainers::default();
    let declarations = ledger.inspections_from(InspectionNo(0)).flat_map(|case| {
        let own = case
            .individual_declarations()
            .iter()
            .filter(|manifest| manifest.joined_bill().is_none());
        own.map(move |manifest| (&case.equipment, manifest))
    });
    for (equipment, manifest) in
        declarations.chain(ledger.bill_cargo().map(|cargo| (&cargo.equipment, &cargo.manifest)))
    {
        // Skip declarations from an interrupted attempt at this document. They are added below, in message order.
        if manifest
            .document
            .as_ref()
            .is_some_and(|source| source.digest != document)
        {
            announced.add(equipment, manifest);
        }
    }
    // A long replacement may span several messages, which must not cancel each other's containers.
    let mut still_listed: BTreeSet<(String, String)> = BTreeSet::new();
    for message in messages.iter().filter(|message| is_replacement(message)) {
        let listed = message.items.iter().filter(|item| is_for_this_port(item));
        still_listed.extend(listed.filter_map(|item| Some((message.supersedes.clone()?, equipment_of(item)))));
    }
    for message in messages {
        let Some(superseded_reference) = message.supersedes.clone() else {
            add_declared(&mut announced, message);
            continue;
        };
        let with_command = message.items.iter().filter(|item| item.command.is_some());
        let listed: BTreeSet<String> = with_command.map(equipment_of).collect();
        for equipment in MessageReference::parse(&superseded_reference)
            .map(|target| announced.take(target))
            .unwrap_or_default()
        {
            let is_still_listed = is_replacement(message)
                && still_listed.contains(&(superseded_reference.clone(), equipment.to_string()));
            if !is_still_listed && !listed.contains(equipment.as_str()) {
                let (reference, id) = (superseded_reference.as_str().into(), equipment.clone());
                let cancel = DocumentCommand::Cancel { equipment, reference };
                message.items.push(Item {
                    listed: false,
                    ..Item::new(&id, 0, &[], Some(cancel))
                });
            }
        }
        add_declared(&mut announced, message);
    }
}

/// Returns the container number, or a bill's placeholder, which the result does not show.
fn equipment_of(item: &Item) -> String {
    match &item.command {
        Some(DocumentCommand::Declare { announcement, .. }) => announcement.equipment.to_string(),
        _ => item.result.equipment_id.clone(),
    }
}

fn is_replacement(message: &Message) -> bool {
    message.header.function() == pb::MessageFunction::Replacement
}

/// Also true for refused items: a container is still expected even if its new data is invalid.
fn is_for_this_port(item: &Item) -> bool {
    item.result.outcome() != pb::ContainerOutcome::Skipped
}

fn add_declared(announced: &mut AnnouncedContainers, message: &Message) {
    for item in &message.items {
        if let Some(DocumentCommand::Declare { announcement, .. }) = &item.command {
            announced.add(&announcement.equipment, &announcement.manifest);
        }
    }
}
