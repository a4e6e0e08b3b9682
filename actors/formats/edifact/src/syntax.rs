//! Detects JSON and XML from the first bytes of a file.

use portcullis_documents::file_type;

/// The root element must start within this many bytes.
const HEAD_BYTES: usize = 16 << 10;

pub(crate) fn is_json(content: &[u8]) -> bool {
    file_type::detect(content) == Some("JSON")
}

/// Returns the local name of the root element, even if the rest of the document is malformed.
pub(crate) fn xml_root(content: &[u8]) -> Option<String> {
    // Dropping NUL bytes turns UTF-16 markup into ASCII.
    let head = Vec::from_iter(content.iter().copied().take(HEAD_BYTES).filter(|byte| *byte != 0));
    let head = String::from_utf8_lossy(&head);
    let mut rest = head.trim_start_matches(['\u{feff}', char::REPLACEMENT_CHARACTER]);
    loop {
        rest = rest.trim_start().strip_prefix('<')?;
        if !rest.starts_with(['?', '!']) {
            let name = rest
                .split(|c: char| c.is_whitespace() || matches!(c, '>' | '/'))
                .next()?;
            return name.rsplit(':').next().map(str::to_owned);
        }
        rest = rest.split_once(if rest.starts_with("!--") { "-->" } else { ">" })?.1;
    }
}
