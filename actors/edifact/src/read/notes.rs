//! Findings, one for each kind of deviation however often it occurs.
//!
//! They go into the decision log, so they never quote names or free text.

use portcullis_documents::unread::{Account, Relevance};
use portcullis_domain::finding::{Finding, FindingCode};

use super::segment::Segment;
use super::unused;

/// The most kinds of findings. The first about unread text is kept beyond that.
const KINDS_MAX: usize = 64;

#[derive(Debug, Default)]
pub(super) struct Notes {
    kinds: Vec<(Finding, usize)>,
    /// By position and field.
    unread: Account<(usize, String)>,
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

    /// Registers what the readers have left of a segment. Every segment of a message ends here.
    pub(super) fn account(&mut self, segment: &Segment<'_>) {
        let relevance = unused::relevance(segment);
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
