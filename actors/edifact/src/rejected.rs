//! The form in which a gateway shows the cluster a file that it has rejected.

use portcullis_domain::text_file;

use crate::limits::BYTES_MAX;

/// `REJ` stands outside a message, so readers that do not know this mark refuse the file too.
const MARK: &str = "UNB+UNOC:3'REJ+";
const REASON_BYTES_MAX: usize = 300;

/// The file, cut to [`BYTES_MAX`], behind a line that makes [`read`](crate::read()) refuse it for this reason.
pub fn mark_rejected(bytes: &[u8], reason: &str) -> Vec<u8> {
    let text = text_file::decode(bytes);
    let content = text.as_ref().map_or(bytes, |text| text.as_bytes());
    let mut marked = format!("{MARK}{}'\n", printable(reason.as_bytes())).into_bytes();
    marked.extend_from_slice(content.get(..BYTES_MAX - marked.len()).unwrap_or(content));
    marked
}

/// The reason in a file that [`mark_rejected`] wrote.
pub(crate) fn reason(bytes: &[u8]) -> Option<String> {
    bytes
        .strip_prefix(MARK.as_bytes())?
        .split(|byte| *byte == b'\'')
        .next()
        .map(printable)
}

fn printable(reason: &[u8]) -> String {
    let kept = reason
        .iter()
        .filter(|byte| matches!(byte, b' '..=b'~') && !matches!(byte, b'\'' | b'?'));
    kept.take(REASON_BYTES_MAX).copied().map(char::from).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{ReadError, ReadOptions, is_interchange, is_test, read};

    #[test]
    fn a_marked_file_keeps_its_content_and_is_never_applied() {
        for file in ["UNH+1+COPRAR'EQD+CN+A1'UNT+3+1'", "Container\nA1\n", ""] {
            let marked = mark_rejected(file.as_bytes(), "the sender is O'X\n");
            assert!(marked.ends_with(file.as_bytes()) && is_interchange(&marked) && !is_test(&marked));
            assert_eq!(
                read(&marked, &ReadOptions::default(), || [0; 16]),
                Err(ReadError::Rejected("the sender is OX".to_owned()))
            );
        }
        assert_eq!(mark_rejected(&vec![b'A'; BYTES_MAX + 1], "too large").len(), BYTES_MAX);
    }
}
