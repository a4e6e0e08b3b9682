//! Routine text that a manifest leaves out, such as a plan's carrier. Names and references become parties, so that later lists
//! and holds see them. The rest is screened once, here.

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

/// The routine text of one document that becomes parties.
#[derive(Default)]
struct Kept {
    /// Each has one salt, so that all containers share one record, as they share the original.
    parties: BTreeMap<Aside, Party>,
    /// Other text with a hit, which officers can then judge and dismiss.
    listed: BTreeSet<Aside>,
}

impl Kept {
    /// Returns whether the text is kept whatever the lists say.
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

/// Several texts in each party: groupage has more phone and tax numbers than a manifest has room for.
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
                panic!("the command is gone")
            };
            assert_eq!((command.report.content.parties.len(), command.findings.len()), (1, 0));
            command.report.content
        });
        assert_eq!(one, other);
    }
}
