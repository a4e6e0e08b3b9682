//! Collects the findings, references and screening-only text of a segment group. Repeated findings are merged.
//!
//! Findings go into the decision log, so they never quote names or free text.

use std::collections::BTreeSet;

use portcullis_documents::unread::{self, Account, Relevance};
use portcullis_domain::air::gas_hazards_in;
use portcullis_domain::finding::{Finding, FindingCode};
use portcullis_domain::manifest::{PARTIES_MAX, PartyDetails, PartyRole};

use super::references::References;
use super::segment::{Segment, Use};
use super::{fields, unused};
use crate::error::ReadError;
use crate::interchange::Aside;
use crate::limits::{Budget, ENTRY_BYTES};

/// Maximum number of distinct findings. The first unread-text finding is exempt.
const KINDS_MAX: usize = 64;

#[derive(Debug, Default)]
pub(super) struct Notes {
    kinds: Vec<(Finding, usize)>,
    /// Unused content, keyed by segment position and field.
    unread: Account<(usize, String)>,
    asides: BTreeSet<Aside>,
    pub(super) references: References,
    /// References in the current segment that a party or screening text already covers.
    kept: References,
}

/// A segment group's finished notes, ready to be copied to each of its containers.
pub(super) struct Shared {
    pub(super) asides: Vec<Aside>,
    pub(super) findings: Vec<Finding>,
    pub(super) references: References,
}

impl Notes {
    pub(super) fn add(&mut self, code: FindingCode, field: &'static str, detail: impl Into<String>) {
        self.push(Finding::new(code, field, detail));
    }

    /// Adds a finding. Later findings with the same code and field only increment a count.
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

    /// Records a text for watch-list screening without adding it to the manifest.
    pub(super) fn set_aside(&mut self, role: Option<PartyRole>, party: PartyDetails<'_>, field: &str) {
        let (value, whole) = unread::party_value(party);
        self.extend((!whole).then(|| unread::cut_off(field)));
        self.mark_kept(&value);
        self.add_aside(Aside { role, value });
    }

    /// Records that a value in the current segment is already covered by a party or screening text.
    pub(super) fn mark_kept(&mut self, value: &str) {
        self.kept.add(value, 0);
    }

    /// Collects a segment's potential identifiers as references, or as screening-only text if they may be personal
    /// data.
    pub(super) fn collect(&mut self, segment: &Segment<'_>) {
        let tag = segment.tag();
        fields::vessels(segment).for_each(|vessel| self.references.add_vessel(vessel));
        for (element, component, name, how) in segment.components() {
            let place = (element, component);
            let party = PartyDetails {
                name,
                ..PartyDetails::default()
            };
            // Handling labels and short remarks such as "PH3" (phosphine) would otherwise be lost.
            let is_label = tag == "HAN" || (tag == "FTX" && element == 3 && !unread::is_prose(name));
            if is_label && !gas_hazards_in(name).is_empty() {
                self.set_aside(None, party, tag);
            }
            if fields::may_identify(segment, place, name, how) {
                // A carrier's name is party data, so it must not become a reference.
                if !segment.personal && (tag, place) != ("TDT", (4, 3)) {
                    self.references.add(name, segment.position);
                } else if !self.kept.covers(name) {
                    self.set_aside(Some(PartyRole::Other), party, tag);
                }
            } else if how != Use::Text && tag != "LOC" {
                // Screen the words that produce no finding: vehicle names, date placeholders and apparent code list
                // names.
                let is_unreported = matches!((tag, place), ("TDT", (7, 0 | 3)) | ("DTM", _))
                    || (fields::is_code_word(segment, place, name) && !fields::is_smdg_code(segment, element));
                if is_unreported && unread::is_prose(name) {
                    self.set_aside(None, party, tag);
                }
            }
        }
        // A number may continue on the next line.
        if tag == "FTX" && !segment.personal && segment.lines(3).nth(1).is_some() {
            self.references.add(&segment.joined_text(), segment.position);
        }
        self.kept = References::default();
    }

    /// Copies a group's findings and screening texts.
    pub(super) fn share_texts(&mut self, shared: &Shared, budget: &mut Budget) -> Result<(), ReadError> {
        for aside in &shared.asides {
            budget.manifest_bytes.add(ENTRY_BYTES + aside.value.len())?;
            self.add_aside(aside.clone());
        }
        self.extend(shared.findings.iter().cloned());
        budget.manifest_bytes.add(shared.findings.len() * ENTRY_BYTES)
    }

    /// Copies a group's references.
    pub(super) fn share_references(&mut self, references: &References, budget: &mut Budget) -> Result<(), ReadError> {
        self.references.extend(references);
        budget.manifest_bytes.add(references.bytes())
    }

    /// Copies all of a group's notes.
    pub(super) fn share(&mut self, shared: &Shared, budget: &mut Budget) -> Result<(), ReadError> {
        self.share_references(&shared.references, budget)?;
        self.share_texts(shared, budget)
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
            references: std::mem::take(&mut self.references),
            findings: std::mem::take(self).finish(),
        }
    }

    /// Records the parts of a segment that the parsers did not use. Must be called last for every segment of a message.
    pub(super) fn account(&mut self, segment: &Segment<'_>) {
        self.collect(segment);
        let relevance = unused::relevance(segment);
        // An unused-value finding does not block release, so any phrases still have to be screened.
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
