//! Collects a document's findings, merging repeats of the same deviation into one finding.

use std::collections::BTreeMap;

use portcullis_domain::finding::{Finding, FindingCode};

/// Maximum distinct findings per document. Leaves room for the XML parser's findings in the same piece of evidence.
const FINDINGS_MAX: usize = 48;

/// Collects one finding per code and field, with an occurrence count.
pub(super) struct FindingCollector {
    xml_findings: Vec<Finding>,
    notes: BTreeMap<(FindingCode, String), (String, usize)>,
}

impl FindingCollector {
    pub(super) fn new(xml_findings: Vec<Finding>) -> Self {
        Self {
            xml_findings,
            notes: BTreeMap::new(),
        }
    }

    /// Records a deviation. `detail` is called only for the first occurrence of each code and field.
    pub(super) fn add(&mut self, code: FindingCode, field: &str, detail: impl FnOnce() -> String) {
        if let Some((_, count)) = self.notes.get_mut(&(code, field.to_owned())) {
            *count += 1;
        } else if self.notes.len() < FINDINGS_MAX {
            self.notes.insert((code, field.to_owned()), (detail(), 1));
        }
    }

    pub(super) fn finish(self) -> Vec<Finding> {
        let mut findings = self.xml_findings;
        findings.extend(self.notes.into_iter().map(|((code, field), (detail, count))| {
            let detail = if count == 1 {
                detail
            } else {
                format!("{count} times; first: {detail}")
            };
            Finding::new(code, field, detail)
        }));
        findings
    }
}
