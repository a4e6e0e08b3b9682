//! Handles a document's routine text: values that a manifest omits, such as the carrier of a stowage plan.
//!
//! Names and references are stored as parties, so that later watch lists and holds can match them. All other text is
//! screened only once, on submission.

use std::collections::{BTreeMap, BTreeSet};

use portcullis_domain::command::DocumentCommand;
use portcullis_domain::manifest::{PARTIES_MAX, Party, PartyDetails, PartyRole, Personal, TEXT_MAX};
use portcullis_domain::version::Rule;
use portcullis_edifact::Aside;
use tonic::Status;

use super::read::{Document, Item};
use crate::selector::{Lists, routine_text_hits};
use crate::services::Core;

pub(super) async fn screen(core: &Core, lists: &Lists, document: &mut Document) -> Result<(), Status> {
    let has_content = |item: &Item| {
        matches!(
            item.command,
            Some(DocumentCommand::Declare { .. } | DocumentCommand::Report(_))
        )
    };
    let mut asides = BTreeSet::new();
    for message in document.messages.iter().filter(|one| one.items.iter().any(has_content)) {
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
    let mut kept = Kept::default();
    if core.consensus.peek(|ledger| ledger.holds(Rule::ReportsAreReconciled)) {
        asides.retain(|aside| !kept.offer(aside));
    }
    if !asides.is_empty() {
        let versions = core
            .consensus
            .peek(|ledger| Vec::from_iter(ledger.watch_lists().map(|one| one.list.clone())));
        kept.listed = routine_text_hits(lists, &core.personal, &versions, &asides).await?;
    }
    for message in &mut document.messages {
        for item in &mut message.items {
            kept.add_to(item, &message.asides);
        }
    }
    let all = kept.listed.iter().chain(kept.parties.keys());
    document
        .names
        .extend(all.map(|aside| PartyDetails::of(&aside.value).name.to_owned()));
    Ok(())
}

/// The routine text of one document that is stored as parties.
#[derive(Default)]
struct Kept {
    /// One salt per text, so that all containers share one record, just as they share the original.
    parties: BTreeMap<Aside, Party>,
    /// Other text with a watch-list hit, retained so that officers can review and dismiss the hit.
    listed: BTreeSet<Aside>,
}

impl Kept {
    /// Retains `text` if it is a name or reference, regardless of watch lists. Returns whether it was retained.
    fn offer(&mut self, aside: &Aside) -> bool {
        let role = PartyRole::of_routine_text(aside.role, &aside.value);
        self.parties
            .extend(role.map(|role| (aside.clone(), party(role, aside))));
        role.is_some()
    }

    fn add_to(&self, item: &mut Item, of_message: &[Aside]) {
        let (manifest, findings) = match &mut item.command {
            Some(DocumentCommand::Declare { announcement, .. }) => {
                (&mut announcement.manifest, &mut announcement.findings)
            }
            Some(DocumentCommand::Report(command)) => (&mut command.report.content, &mut command.findings),
            _ => return,
        };
        let asides = BTreeSet::from_iter(item.asides.iter().chain(of_message));
        let listed = asides.iter().filter(|aside| self.listed.contains(aside));
        let listed = Vec::from_iter(listed.map(|aside| party(aside.role.unwrap_or(PartyRole::Other), aside)));
        let kept = Vec::from_iter(asides.into_iter().filter_map(|aside| self.parties.get_key_value(aside)));
        let others = match manifest.parties.len() + kept.len() > PARTIES_MAX {
            true => packed(kept.into_iter().map(|(aside, _)| aside)),
            false => Vec::from_iter(kept.into_iter().map(|(_, party)| party.clone())),
        };
        if !(listed.is_empty() && others.is_empty())
            && let Some(finding) = manifest.add_routine_text(listed, others)
        {
            findings.insert(0, finding);
        }
    }
}

/// Packs several numbers into each party, because a groupage container can have more phone and tax numbers than a
/// manifest's party limit.
fn packed<'a>(asides: impl Iterator<Item = &'a Aside>) -> Vec<Party> {
    let mut all: Vec<Aside> = Vec::new();
    let is_number = |aside: &Aside| {
        aside
            .value
            .chars()
            .filter(|c| c.is_alphabetic() || c.is_control())
            .count()
            <= 4
    };
    let (numbers, names): (Vec<_>, Vec<_>) = asides.partition(|aside| is_number(aside));
    for number in numbers {
        match all
            .last_mut()
            .filter(|last| last.value.len() + number.value.len() < TEXT_MAX / 2)
        {
            Some(last) => last.value.extend(["; ", &number.value]),
            None => all.push(number.clone()),
        }
    }
    all.iter()
        .chain(names)
        .map(|aside| party(PartyRole::Other, aside))
        .collect()
}

fn party(role: PartyRole, aside: &Aside) -> Party {
    let (salt, value) = (rand::random(), aside.value.clone());
    let identity = Personal::Open { salt, value };
    Party { role, identity }
}

#[cfg(test)]
mod tests {
    use portcullis_domain::command::ReportCommand;
    use portcullis_domain::report::{Report, ReportKind};

    use super::*;

    #[test]
    fn many_numbers_take_few_parties_and_none_is_lost() {
        let phones = Vec::from_iter((0..60).map(|at| Aside {
            role: None,
            value: format!("+3110555{at:04}"),
        }));
        let parties = packed(phones.iter());
        assert_eq!(parties.len(), 4);
        assert!(phones.iter().all(|one| format!("{parties:?}").contains(&one.value)));
    }

    #[test]
    fn the_containers_of_a_report_share_its_carrier_and_get_no_finding() {
        let (role, value) = (Some(PartyRole::Carrier), "EXAMPLE LINE".to_owned());
        let (header, mut kept) = ([Aside { role, value }], Kept::default());
        assert!(kept.offer(&header[0]));
        let [one, other] = ["ABCU1", "ABCU2"].map(|number| {
            let command = DocumentCommand::Report(Box::new(ReportCommand {
                equipment: number.parse().unwrap(),
                report: Report {
                    kind: ReportKind::Loading,
                    terminal: "T1".parse().unwrap(),
                    content: Default::default(),
                    remark: String::new(),
                },
                collector: Default::default(),
                findings: Vec::new(),
            }));
            let mut item = Item::new(&number.parse().unwrap(), 0, &[], Some(command));
            kept.add_to(&mut item, &header);
            let Some(DocumentCommand::Report(command)) = item.command else {
                panic!("expected a report command")
            };
            assert_eq!((command.report.content.parties.len(), command.findings.len()), (1, 0));
            command.report.content
        });
        assert_eq!(one, other);
    }
}
