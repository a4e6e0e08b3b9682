//! Collects the findings, references and screening-only text of a segment group. Screening-only text is checked against
//! watch lists but not stored in the manifest. Repeated findings are merged.
//!
//! Findings go into the decision log, so they never quote names or free text.

use std::collections::BTreeSet;

use portcullis_documents::unread::{self, Relevance, UsageTracker};
use portcullis_domain::air::gas_hazards_in;
use portcullis_domain::checks::DeclaredValue;
use portcullis_domain::detail;
use portcullis_domain::detail::Detail;
use portcullis_domain::finding::{Finding, FindingCode};
use portcullis_domain::manifest::{PartyDetails, PartyRole};

use super::long_text::{name_only, party_values};
use super::references::References;
use super::segment::{ComponentUsage, Segment};
use super::{fields, unused};
use crate::error::ReadError;
use crate::interchange::ScreeningText;
use crate::limits::{Budget, ENTRY_OVERHEAD_BYTES};

/// Maximum number of distinct findings. The first `TextUnread` finding is kept even beyond this limit, because it
/// blocks the release.
const DISTINCT_FINDINGS_MAX: usize = 64;
/// Maximum number of screening-only texts of a container or segment group.
const SCREENING_TEXTS_MAX: usize = 1_000;

#[derive(Debug, Default)]
pub(super) struct Notes {
    counted_findings: Vec<(Finding, usize)>,
    /// Unused content, keyed by segment position and field.
    unread: UsageTracker<(usize, String)>,
    screening_texts: BTreeSet<ScreeningText>,
    pub(super) references: References,
    /// References in the current segment that a party or screening text already covers.
    screened: References,
}

/// A segment group's finished notes, ready to be copied to each of its containers.
pub(super) struct GroupNotes {
    pub(super) screening_texts: Vec<ScreeningText>,
    pub(super) findings: Vec<Finding>,
    pub(super) references: References,
}

impl Notes {
    pub(super) fn add_finding(&mut self, code: FindingCode, field: &'static str, detail: Detail) {
        self.push(Finding::typed(code, field, detail));
    }

    pub(super) fn add_unreadable_status(&mut self, field: &'static str, original: &str) {
        let expected = detail!("document-expected-full-or-empty");
        let detail = DeclaredValue::Status.unreadable(original, detail!("layout-value-unreadable", expected));
        self.add_finding(FindingCode::CheckValueUnreadable, field, detail);
    }

    /// Adds a finding. Later findings with the same code and field only increment a count.
    pub(super) fn push(&mut self, finding: Finding) {
        let has_same_code = |known: &Finding| known.code == finding.code;
        let existing = self
            .counted_findings
            .iter()
            .position(|(known, _)| has_same_code(known) && known.field == finding.field);
        let is_first_unread = || {
            matches!(
                finding.code,
                FindingCode::TextUnread | FindingCode::CheckValueUnreadable
            ) && !self.counted_findings.iter().any(|(known, _)| has_same_code(known))
        };
        match existing {
            Some(index) => self.counted_findings[index].1 += 1,
            None if self.counted_findings.len() < DISTINCT_FINDINGS_MAX || is_first_unread() => {
                self.counted_findings.push((finding, 0))
            }
            None => {}
        }
    }

    pub(super) fn extend(&mut self, findings: impl IntoIterator<Item = Finding>) {
        findings.into_iter().for_each(|finding| self.push(finding));
    }

    /// Records a text for watch-list screening without adding it to the manifest.
    pub(super) fn add_for_screening(&mut self, role: Option<PartyRole>, party: PartyDetails<'_>, field: &str) {
        for (piece_role, value) in party_values(role.unwrap_or(PartyRole::Other), party, field, self) {
            self.mark_screened(&value);
            self.push_screening_text(ScreeningText {
                role: role.map(|_| piece_role),
                value,
            });
        }
    }

    /// Like `add_for_screening`, for text that is not known to be a party.
    pub(super) fn add_routine_text(&mut self, text: &str) {
        self.add_for_screening(None, name_only(text), "routine text");
    }

    /// Records that a value in the current segment is already covered by a party or screening text.
    pub(super) fn mark_screened(&mut self, value: &str) {
        self.screened.add(value, 0);
    }

    /// Collects a segment's potential identifiers as references, or as screening-only text if they may be personal
    /// data.
    pub(super) fn collect_identifiers(&mut self, segment: &Segment<'_>) {
        let tag = segment.tag();
        fields::vessels(segment).for_each(|vessel| self.references.add_vessel(vessel));
        for (element, component, name, usage) in segment.components() {
            let position = (element, component);
            let party = name_only(name);
            // Handling labels and short remarks such as "PH3" (phosphine) would otherwise be lost.
            let is_label = tag == "HAN" || (tag == "FTX" && element == 3 && !unread::is_prose(name));
            if is_label && !gas_hazards_in(name).is_empty() {
                self.add_for_screening(None, party, tag);
            }
            if fields::may_be_identifier(segment, position, name, usage) {
                // A carrier's name is party data, so it must not become a reference.
                if !segment.is_personal && (tag, position) != ("TDT", (4, 3)) {
                    self.references.add(name, segment.position);
                } else if !self.screened.covers(name) {
                    self.add_for_screening(Some(PartyRole::Other), party, tag);
                }
            } else if usage != ComponentUsage::Text && tag != "LOC" {
                // Vehicle names, placeholders for dates and apparent code list names may produce no finding, so check
                // them against watch lists.
                let is_unreported = matches!((tag, position), ("TDT", (7, 0 | 3)) | ("DTM", _))
                    || (fields::is_code_word(segment, position, name) && !fields::is_smdg_code(segment, element));
                if is_unreported && unread::is_prose(name) {
                    self.add_for_screening(None, party, tag);
                }
            }
        }
        // A reference number may be split across two lines, so also search the joined text.
        if tag == "FTX" && !segment.is_personal && segment.lines(3).nth(1).is_some() {
            self.references.add(&segment.peek_free_text(), segment.position);
        }
        self.screened = References::default();
    }

    /// Copies a group's findings and screening texts.
    pub(super) fn merge_texts(&mut self, shared: &GroupNotes, budget: &mut Budget) -> Result<(), ReadError> {
        for text in &shared.screening_texts {
            budget.manifest_bytes.add(ENTRY_OVERHEAD_BYTES + text.value.len())?;
            self.push_screening_text(text.clone());
        }
        self.extend(shared.findings.iter().cloned());
        budget.manifest_bytes.add(shared.findings.len() * ENTRY_OVERHEAD_BYTES)
    }

    /// Copies a group's references.
    pub(super) fn merge_references(&mut self, references: &References, budget: &mut Budget) -> Result<(), ReadError> {
        self.references.extend(references);
        budget.manifest_bytes.add(references.budget_bytes())
    }

    /// Copies all of a group's notes.
    pub(super) fn merge(&mut self, shared: &GroupNotes, budget: &mut Budget) -> Result<(), ReadError> {
        self.merge_references(&shared.references, budget)?;
        self.merge_texts(shared, budget)
    }

    pub(super) fn push_screening_text(&mut self, text: ScreeningText) {
        if self.screening_texts.len() < SCREENING_TEXTS_MAX || self.screening_texts.contains(&text) {
            self.screening_texts.insert(text);
        } else {
            let detail = detail!("edifact-too-many-labels", limit = SCREENING_TEXTS_MAX);
            self.add_finding(FindingCode::TextUnread, "labels", detail);
        }
    }

    pub(super) fn take_screening_texts(&mut self) -> Vec<ScreeningText> {
        Vec::from_iter(std::mem::take(&mut self.screening_texts))
    }

    pub(super) fn take_group_notes(&mut self) -> GroupNotes {
        GroupNotes {
            screening_texts: self.take_screening_texts(),
            references: std::mem::take(&mut self.references),
            findings: std::mem::take(self).finish(),
        }
    }

    /// Records the parts of a segment that the parsers did not use. Must be called last for every segment of a message.
    pub(super) fn record_unused(&mut self, segment: &Segment<'_>) {
        self.collect_identifiers(segment);
        let relevance = unused::relevance(segment);
        // This segment will only be reported as an unused value, which does not block the release. Any phrases in it
        // must therefore still be checked against watch lists.
        if relevance == Relevance::Value && segment.tag() != "LOC" {
            for (_, _, name, usage) in segment.components() {
                if usage != ComponentUsage::Text && unread::is_phrase(name) {
                    self.add_routine_text(name);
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
        let with_repeat_count = |(finding, repeats): (Finding, usize)| match repeats {
            0 => finding,
            _ => Finding::typed(
                finding.code,
                &finding.field,
                detail!("document-finding-repeated", finding = finding.to_detail(), repeats),
            ),
        };
        let unread = self.unread.typed_findings(|(position, field)| {
            (field.clone(), detail!("edifact-position-segment", segment = position))
        });
        self.counted_findings
            .into_iter()
            .map(with_repeat_count)
            .chain(unread)
            .collect()
    }
}
