//! Splits a growing file into decoded lines.

use encoding_rs::{Encoding, UTF_8, UTF_16BE, UTF_16LE, WINDOWS_1252};
use portcullis_domain::text_file::{DetectedEncoding, UnicodeForm};

/// A longer line is split, which bounds the memory for a damaged file.
const LINE_BYTES_MAX: usize = 64 << 10;

/// An incremental line splitter. Lines end with LF, CR or CRLF. Blank lines are counted but not emitted.
#[derive(Debug, Clone)]
pub(super) struct Lines {
    form: UnicodeForm,
    /// The fallback encoding for lines that are not valid UTF-8.
    fallback_encoding: &'static Encoding,
    partial_line: Vec<u8>,
    completed_lines: u64,
    follows_cr: bool,
    has_text: bool,
    /// Whether zeros have followed text since the last emitted line.
    has_gap: bool,
}

impl Lines {
    pub(super) fn new(head: &[u8], legacy_encoding: Option<&'static Encoding>) -> Self {
        Self {
            form: DetectedEncoding::detect(head).form,
            fallback_encoding: legacy_encoding.unwrap_or(WINDOWS_1252),
            partial_line: Vec::new(),
            completed_lines: 0,
            follows_cr: false,
            has_text: false,
            has_gap: false,
        }
    }

    /// Calls `emit` with the number and text of each line that these bytes complete, and whether data before or
    /// in that line was replaced by zeros.
    pub(super) fn push(&mut self, bytes: &[u8], mut emit: impl FnMut(u64, &str, bool)) {
        for &byte in bytes {
            self.partial_line.push(byte);
            let code_unit = match (self.form, self.partial_line.as_chunks::<2>()) {
                (UnicodeForm::Utf8, _) => u16::from(byte),
                (UnicodeForm::Utf16Little, ([.., pair], [])) => u16::from_le_bytes(*pair),
                (UnicodeForm::Utf16Big, ([.., pair], [])) => u16::from_be_bytes(*pair),
                _ => continue,
            };
            let (is_cr, is_lf) = (code_unit == u16::from(b'\r'), code_unit == u16::from(b'\n'));
            if std::mem::replace(&mut self.follows_cr, is_cr) && is_lf {
                self.partial_line.clear();
            } else if is_cr || is_lf || self.partial_line.len() >= LINE_BYTES_MAX {
                self.flush(&mut emit);
                self.completed_lines += u64::from(is_cr || is_lf);
            }
        }
    }

    /// Emits the buffered line, even if it is incomplete.
    pub(super) fn flush(&mut self, mut emit: impl FnMut(u64, &str, bool)) {
        let encoding = match self.form {
            UnicodeForm::Utf16Little => UTF_16LE,
            UnicodeForm::Utf16Big => UTF_16BE,
            UnicodeForm::Utf8 if std::str::from_utf8(&self.partial_line).is_ok() => UTF_8,
            UnicodeForm::Utf8 => self.fallback_encoding,
        };
        let (text, _) = encoding.decode_without_bom_handling(&self.partial_line);
        // Zeros at the start of a file are left by log rotation, and replace nothing.
        let content = if self.has_text {
            &text
        } else {
            text.trim_start_matches('\0')
        };
        self.has_gap |= content.contains("\0\0\0\0");
        // A power cut leaves zeros, and DOS programs end a file with Ctrl-Z.
        let text = text.trim_matches(['\r', '\n', '\u{feff}', '\0', '\u{1a}']);
        if !text.trim().is_empty() {
            self.has_text = true;
            emit(self.completed_lines + 1, text, std::mem::take(&mut self.has_gap));
        }
        self.partial_line.clear();
    }
}
