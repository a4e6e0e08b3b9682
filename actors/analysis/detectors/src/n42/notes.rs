//! Collects a document's findings, merging repeats of the same deviation from the standard into one finding.

use std::collections::BTreeMap;

use portcullis_domain::detail;
use portcullis_domain::detail::Detail;
use portcullis_domain::finding::{Finding, FindingCode};

/// Maximum distinct findings per document. A piece of evidence holds a limited number of findings, and this limit
/// leaves room for those of the XML parser.
const FINDINGS_MAX: usize = 48;

/// Collects one finding per code and field, with an occurrence count.
pub(super) struct FindingCollector {
    xml_findings: Vec<Finding>,
    /// Maps a code and field to the detail text of the first occurrence and the number of occurrences.
    occurrences: BTreeMap<(FindingCode, String), (Detail, usize)>,
}

impl FindingCollector {
    pub(super) fn new(xml_findings: Vec<Finding>) -> Self {
        Self {
            xml_findings,
            occurrences: BTreeMap::new(),
        }
    }

    /// Records a deviation. `detail` is called only for the first occurrence of each code and field.
    pub(super) fn add(&mut self, code: FindingCode, field: &str, detail: impl FnOnce() -> Detail) {
        if let Some((_, count)) = self.occurrences.get_mut(&(code, field.to_owned())) {
            *count += 1;
        } else if self.occurrences.len() < FINDINGS_MAX {
            self.occurrences.insert((code, field.to_owned()), (detail(), 1));
        }
    }

    pub(super) fn finish(self) -> Vec<Finding> {
        let mut findings = self.xml_findings;
        findings.extend(self.occurrences.into_iter().map(|((code, field), (detail, count))| {
            let detail = if count == 1 {
                detail
            } else {
                detail!("n42-repeated", count, first = detail)
            };
            Finding::typed(code, field, detail)
        }));
        findings
    }
}

/// Escapes quotes and control characters in a string, for a sentence that puts it in double quotes.
pub(super) fn escaped(text: &impl AsRef<str>) -> String {
    let quoted = format!("{:?}", text.as_ref());
    quoted[1..quoted.len() - 1].to_owned()
}
