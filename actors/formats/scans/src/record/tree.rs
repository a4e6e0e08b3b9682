//! Reads an XML or JSON record into a tree.

use portcullis_documents::tree::Node;
use portcullis_documents::xml::Limits;
use portcullis_domain::text_file;

use super::{RECORD_BYTES_MAX, RecordError, container_numbers_in};

/// For comparison, a real record has 9 kB and 250 elements.
pub(super) const LIMITS: Limits = Limits {
    bytes: RECORD_BYTES_MAX,
    depth: 48,
    elements: 50_000,
    ..Limits::DECLARATION
};

pub(super) fn read(bytes: &[u8]) -> Result<Node, RecordError> {
    if bytes.len() > RECORD_BYTES_MAX {
        return Err(RecordError::TooLarge);
    }
    let text = text_file::decode(bytes).ok();
    let root = match text.filter(|text| text.trim_start().starts_with('{')) {
        Some(json) => Node::from_json(&json, RECORD_BYTES_MAX).map_err(|error| error.to_string()),
        None => Node::from_xml(bytes, &LIMITS).map_err(|error| error.to_string()),
    };
    root.map_err(RecordError::Malformed)
}

/// Collects the container numbers in the text of `node` and all its descendants.
pub(super) fn container_numbers(node: &Node) -> Vec<String> {
    let mut found = container_numbers_in(&node.text);
    found.extend(node.children.iter().flat_map(container_numbers));
    found
}
