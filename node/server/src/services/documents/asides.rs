//! Sends a container to an officer if routine text that its manifest leaves out, such as a plan's carrier, names a listed party.

use std::collections::BTreeSet;

use portcullis_domain::command::DocumentCommand;
use portcullis_domain::finding::{Finding, FindingCode};
use portcullis_domain::manifest::{Manifest, PARTIES_MAX, Party, PartyDetails, PartyRole, Personal};
use portcullis_edifact::Aside;
use tonic::Status;

use super::read::{Document, Item};
use crate::selector::{Lists, routine_text_hits};
use crate::services::Core;

pub(super) async fn screen(core: &Core, lists: &Lists, document: &mut Document) -> Result<(), Status> {
    let declares = |item: &Item| matches!(item.command, Some(DocumentCommand::Declare { .. }));
    let mut asides = BTreeSet::new();
    for message in document.messages.iter().filter(|one| one.items.iter().any(declares)) {
        asides.extend(
            message
                .items
                .iter()
                .flat_map(|item| &item.asides)
                .chain(&message.asides),
        );
    }
    if asides.is_empty() {
        return Ok(());
    }
    let versions = core
        .consensus
        .peek(|ledger| Vec::from_iter(ledger.watch_lists().map(|one| one.list.clone())));
    let listed = routine_text_hits(lists, &core.personal, &versions, &asides).await?;
    for message in &mut document.messages {
        message.asides.retain(|aside| listed.contains(aside));
        for item in &mut message.items {
            item.asides.retain(|aside| listed.contains(aside));
            keep(item, &message.asides);
        }
    }
    document.names.extend(
        listed
            .iter()
            .map(|aside| PartyDetails::of(&aside.value).name.to_owned()),
    );
    Ok(())
}

/// As parties they get hits that officers can judge and dismiss. The finding remains if the plan is replaced or not stored.
fn keep(item: &mut Item, of_message: &[Aside]) {
    let asides = BTreeSet::from_iter(item.asides.iter().chain(of_message));
    let Some(DocumentCommand::Declare { announcement, .. }) = item.command.as_mut().filter(|_| !asides.is_empty())
    else {
        return;
    };
    let mut manifest = Manifest::clone(&announcement.manifest);
    manifest.parties.extend(asides.into_iter().map(|aside| Party {
        role: aside.role.unwrap_or(PartyRole::Other),
        identity: Personal::Open {
            salt: rand::random(),
            value: aside.value.clone(),
        },
    }));
    manifest.parties.truncate(PARTIES_MAX);
    announcement.manifest = manifest.into();
    // The sender can read it, so it does not mention the lists.
    let detail = "check the carriers, terminals, contacts, instructions and labels in the original";
    announcement
        .findings
        .insert(0, Finding::new(FindingCode::TextUnread, "routine text", detail));
}
