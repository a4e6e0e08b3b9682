//! Decodes a document using its byte-order mark, falling back to its declared encoding.

use std::borrow::Cow;

use encoding_rs::{DecoderResult, Encoding, UTF_8, UTF_16BE, UTF_16LE};
use portcullis_domain::text_file::{self, DetectedEncoding, UnicodeForm};

use super::parser::Parser;
use super::{Document, Limits, XmlError};

/// Decoded text, with any encoding problems.
#[derive(Debug)]
pub struct Source<'a> {
    pub(super) text: Cow<'a, str>,
    /// Bytes skipped before `text`. Added to offsets so that they are relative to the original input.
    pub(super) skipped_bytes: usize,
    pub(super) byte_order_mark: bool,
    /// The declared encoding, if it is wrong.
    pub(super) misdeclared_encoding: Option<String>,
    /// The offset of an incomplete character at the end of the input, if any.
    pub(super) truncated_at: Option<usize>,
}

impl<'a> Source<'a> {
    /// Detects UTF-8 and UTF-16 from the first bytes, and otherwise uses the declared encoding. Supports all encodings
    /// in the WHATWG Encoding Standard, and their Windows aliases.
    ///
    /// # Errors
    /// Fails with [`XmlError::TooLarge`] or [`XmlError::Encoding`].
    pub fn decode(bytes: &'a [u8], limits: &Limits) -> Result<Self, XmlError> {
        if bytes.len() > limits.bytes {
            return Err(XmlError::TooLarge {
                size: bytes.len(),
                limit: limits.bytes,
            });
        }
        let detected = DetectedEncoding::detect(bytes);
        if detected.form != UnicodeForm::Utf8 {
            return Self::utf16(bytes, detected);
        }
        // `mark` is the length of the byte-order mark.
        let skipped_bytes = detected.mark;
        let rest = bytes.get(skipped_bytes..).unwrap_or_default();
        let mut source = Self {
            text: Cow::Borrowed(""),
            skipped_bytes,
            byte_order_mark: skipped_bytes > 0,
            misdeclared_encoding: None,
            truncated_at: None,
        };
        // A byte-order mark overrides the declaration, which programs often copy from elsewhere.
        let declared = declared_encoding(rest).filter(|_| skipped_bytes == 0);
        match declared.as_deref().map(|label| (label, encoding_of(label))) {
            None | Some((_, Some(DeclaredEncoding::Utf8))) => {}
            // The XML declaration was readable as one byte per character, so the text cannot really be UTF-16.
            Some((label, Some(DeclaredEncoding::Utf16))) => source.misdeclared_encoding = Some(label.to_owned()),
            Some((label, Some(DeclaredEncoding::Legacy(encoding)))) => {
                let text = encoding.decode_without_bom_handling_and_without_replacement(rest);
                source.text = text.ok_or_else(|| XmlError::Encoding {
                    offset: first_malformed(encoding, rest),
                    detail: format!("it is not valid {label}, the declared encoding"),
                })?;
                return Ok(source);
            }
            Some((label, None)) => {
                let label: String = label.chars().take(40).collect();
                return Err(XmlError::Encoding {
                    offset: skipped_bytes,
                    detail: format!("the declared encoding {label:?} is not supported"),
                });
            }
        }
        match std::str::from_utf8(rest) {
            Ok(text) => source.text = Cow::Borrowed(text),
            // The last character is incomplete. Parse the valid prefix, so that the error can report the open element.
            Err(error) if error.error_len().is_none() => {
                let valid_prefix = rest.get(..error.valid_up_to()).unwrap_or_default();
                source.text = String::from_utf8_lossy(valid_prefix);
                source.truncated_at = Some(skipped_bytes + valid_prefix.len());
            }
            Err(error) => {
                return Err(XmlError::Encoding {
                    offset: skipped_bytes + error.valid_up_to(),
                    detail: match declared {
                        Some(label) => format!("it is not valid UTF-8, and {label:?} is declared"),
                        None => "it is not valid UTF-8, and no other encoding is declared".to_owned(),
                    },
                });
            }
        }
        Ok(source)
    }

    fn utf16(bytes: &'a [u8], detected: DetectedEncoding) -> Result<Self, XmlError> {
        let complete_units = bytes.get(..bytes.len() & !1).unwrap_or_default();
        let text = text_file::decode(complete_units).map_err(|error| XmlError::Encoding {
            offset: error.offset,
            detail: "it starts like UTF-16 but is not valid UTF-16".to_owned(),
        })?;
        Ok(Self {
            text,
            skipped_bytes: 0,
            byte_order_mark: detected.mark > 0,
            misdeclared_encoding: None,
            truncated_at: (complete_units.len() < bytes.len()).then_some(complete_units.len()),
        })
    }

    /// Parses the text into an element tree.
    ///
    /// # Errors
    /// Fails with [`XmlError`] if the document is malformed, is truncated or exceeds a limit. Offsets are in bytes of
    /// the text as UTF-8.
    pub fn parse(&self, limits: &Limits) -> Result<Document<'_>, XmlError> {
        self.read(limits, false)
    }

    /// Parses a file of one or more concatenated documents. Some devices write one document per measurement interval.
    ///
    /// # Errors
    /// Fails like [`parse`](Self::parse), except that additional root elements are allowed.
    pub fn parse_concatenated(&self, limits: &Limits) -> Result<Document<'_>, XmlError> {
        self.read(limits, true)
    }

    fn read(&self, limits: &Limits, multi_document: bool) -> Result<Document<'_>, XmlError> {
        let mut parser = Parser::new(self, *limits, multi_document);
        parser.run()?;
        let (root, namespace) = parser.root.take().ok_or(XmlError::NoRoot)?;
        if let Some(offset) = self.truncated_at {
            let detail = "the last character is truncated".to_owned();
            return Err(XmlError::Encoding { offset, detail });
        }
        Ok(Document {
            root,
            further: std::mem::take(&mut parser.extra_roots),
            namespace,
            findings: parser.findings(),
        })
    }
}

/// Returns the lower-cased encoding label from a leading XML declaration.
fn declared_encoding(bytes: &[u8]) -> Option<String> {
    let start = bytes.iter().position(|byte| !byte.is_ascii_whitespace())?;
    let rest = bytes.get(start..)?;
    if !rest.starts_with(b"<?xml") {
        return None;
    }
    let head = rest.get(..rest.len().min(256))?;
    let end = head.windows(2).position(|pair| pair == b"?>")?;
    let head = std::str::from_utf8(head.get(..end)?).ok()?;
    let value = head
        .split_once("encoding")?
        .1
        .trim_start()
        .strip_prefix('=')?
        .trim_start();
    let quote = value.chars().next().filter(|c| matches!(c, '"' | '\''))?;
    let value = value.get(1..)?;
    Some(value.split(quote).next()?.trim().to_ascii_lowercase())
}

/// A resolved encoding label.
enum DeclaredEncoding {
    Utf8,
    Utf16,
    Legacy(&'static Encoding),
}

/// Resolves a lower-case encoding label. Returns `None` if it is unknown.
fn encoding_of(label: &str) -> Option<DeclaredEncoding> {
    let label = match label {
        // Bytes below 128 mean the same in ASCII and UTF-8, and a stray higher byte is an error in both.
        "us-ascii" | "ascii" | "utf8" => "utf-8",
        // Windows and Java aliases that the WHATWG standard omits.
        "cp932" | "windows-932" => "shift_jis",
        "cp936" | "windows-936" | "ms936" => "gbk",
        "cp949" | "ms949" | "uhc" => "euc-kr",
        "cp950" | "windows-950" | "ms950" => "big5",
        "latin-1" => "latin1",
        other => other,
    };
    let encoding = Encoding::for_label_no_replacement(label.as_bytes())?;
    Some(if encoding == UTF_8 {
        DeclaredEncoding::Utf8
    } else if encoding == UTF_16LE || encoding == UTF_16BE {
        DeclaredEncoding::Utf16
    } else {
        DeclaredEncoding::Legacy(encoding)
    })
}

/// Returns the offset of the first byte sequence that is invalid in `encoding`.
fn first_malformed(encoding: &'static Encoding, bytes: &[u8]) -> usize {
    let mut decoder = encoding.new_decoder_without_bom_handling();
    let mut text = String::with_capacity(4096);
    let mut offset = 0;
    loop {
        let rest = bytes.get(offset..).unwrap_or_default();
        let (result, bytes_read) = decoder.decode_to_string_without_replacement(rest, &mut text, true);
        offset += bytes_read;
        match result {
            DecoderResult::InputEmpty => return bytes.len(),
            DecoderResult::OutputFull => text.clear(),
            DecoderResult::Malformed(length, bytes_read_after) => {
                return offset.saturating_sub(usize::from(length + bytes_read_after));
            }
        }
    }
}
