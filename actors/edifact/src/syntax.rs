//! Tells JSON and XML by their first bytes.

use portcullis_documents::file_type;

/// The root element must begin within so many bytes.
const HEAD_BYTES: usize = 16 << 10;

pub(crate) fn is_json(content: &[u8]) -> bool {
    file_type::name_of(content) == Some("JSON")
}

/// The local name of the first element, even of a document that is damaged further on.
pub(crate) fn xml_root(content: &[u8]) -> Option<String> {
    // Without its zeros, the markup of UTF-16 reads as ASCII.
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
