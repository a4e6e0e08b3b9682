//! Findings, one for each kind of deviation however often it occurs.
//!
//! They go into the decision log, so they never quote names or free text.

use std::collections::BTreeSet;

use portcullis_documents::unread::{self, Account, Relevance};
use portcullis_domain::finding::{Finding, FindingCode};
use portcullis_domain::manifest::{PARTIES_MAX, PartyDetails, PartyRole};

use super::segment::{Segment, Use};
use super::unused;
use crate::interchange::Aside;

/// The most kinds of findings. The first about unread text is kept beyond that.
const KINDS_MAX: usize = 64;

#[derive(Debug, Default)]
pub(super) struct Notes {
    kinds: Vec<(Finding, usize)>,
    /// By position and field.
    unread: Account<(usize, String)>,
    asides: BTreeSet<Aside>,
}

/// The finished notes of a group of segments, for each container in it.
pub(super) struct Shared {
    pub(super) asides: Vec<Aside>,
    pub(super) findings: Vec<Finding>,
}

impl Notes {
    pub(super) fn add(&mut self, code: FindingCode, field: &'static str, detail: impl Into<String>) {
        self.push(Finding::new(code, field, detail));
    }

    /// Keeps the detail of the first finding with this code and field, and counts the others.
    pub(super) fn push(&mut self, finding: Finding) {
        let of_code = |known: &Finding| known.code == finding.code;
        let same = self
            .kinds
            .iter()
            .position(|(known, _)| of_code(known) && known.field == finding.field);
        let is_first_unread =
            || finding.code == FindingCode::TextUnread && !self.kinds.iter().any(|(known, _)| of_code(known));
        match same {
            Some(at) => self.kinds[at].1 += 1,
            None if self.kinds.len() < KINDS_MAX || is_first_unread() => self.kinds.push((finding, 0)),
            None => {}
        }
    }

    pub(super) fn extend(&mut self, findings: impl IntoIterator<Item = Finding>) {
        findings.into_iter().for_each(|finding| self.push(finding));
    }

    /// Keeps a text for screening only.
    pub(super) fn set_aside(&mut self, role: Option<PartyRole>, party: PartyDetails<'_>, field: &str) {
        let (value, whole) = unread::party_value(party);
        self.extend((!whole).then(|| unread::cut_off(field)));
        self.add_aside(Aside { role, value });
    }

    pub(super) fn add_aside(&mut self, aside: Aside) {
        if self.asides.len() < PARTIES_MAX || self.asides.contains(&aside) {
            self.asides.insert(aside);
        } else {
            let detail =
                format!("only {PARTIES_MAX} labels, instructions and routine parties were screened; read the original");
            self.add(FindingCode::TextUnread, "labels", detail);
        }
    }

    pub(super) fn take_asides(&mut self) -> Vec<Aside> {
        Vec::from_iter(std::mem::take(&mut self.asides))
    }

    pub(super) fn take_shared(&mut self) -> Shared {
        Shared {
            asides: self.take_asides(),
            findings: std::mem::take(self).finish(),
        }
    }

    /// Registers what the readers have left of a segment. Every segment of a message ends here.
    pub(super) fn account(&mut self, segment: &Segment<'_>) {
        let relevance = unused::relevance(segment);
        // Its finding stops nothing, so words in it have to be screened.
        if relevance == Relevance::Value && segment.tag() != "LOC" {
            for (_, _, name, how) in segment.components() {
                if how != Use::Text && unread::is_phrase(name) {
                    self.set_aside(
                        None,
                        PartyDetails {
                            name,
                            ..PartyDetails::default()
                        },
                        segment.tag(),
                    );
                }
            }
        }
        if relevance != Relevance::Irrelevant {
            let field = match segment.peek(0, 0) {
                qualifier if (1..=3).contains(&qualifier.len()) => format!("{}+{qualifier}", segment.tag()),
                _ => segment.tag().to_owned(),
            };
            self.unread.register((segment.position, field), relevance);
        }
    }

    pub(super) fn finish(self) -> Vec<Finding> {
        let counted = |(finding, more): (Finding, usize)| match more {
            0 => finding,
            _ => Finding::new(
                finding.code,
                finding.field,
                format!("{} (and {more} more)", finding.detail),
            ),
        };
        let unread = self
            .unread
            .findings(|(position, field)| (field.clone(), format!("content of segment {position}")));
        self.kinds.into_iter().map(counted).chain(unread).collect()
    }
}
