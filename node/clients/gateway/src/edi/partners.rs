//! Parses and validates the partner file, which configures each partner's directories, addresses and EDIFACT dialect.

use std::collections::{BTreeMap, BTreeSet};
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use portcullis_command::failure::Failure;
use portcullis_command::files;
use portcullis_domain::id::{SourceId, TerminalId};
use portcullis_edifact::{Address, CodeTable, CusresProfile, Format, Layout, Status, Syntax};
use serde::Deserialize;

use crate::state::io_context;

/// The API's limit for a column mapping or a layout.
const MAPPING_BYTES_MAX: usize = 64 << 10;
const DAY: Duration = Duration::from_secs(86_400);

/// A validated partner file.
#[derive(Debug)]
pub(super) struct Settings {
    pub(super) state_dir: PathBuf,
    pub(super) metrics: Option<SocketAddr>,
    /// A file is read once it has not changed for this long.
    pub(super) settle_time: Duration,
    /// A truncated file is rejected once it has not changed for this long.
    pub(super) incomplete_timeout: Duration,
    pub(super) processed_retention: Duration,
    pub(super) rejected_retention: Duration,
    pub(super) partners: Vec<Partner>,
}

#[derive(Debug, Clone)]
pub(super) struct Partner {
    pub(super) name: String,
    /// The source ID under which the partner's documents are submitted.
    pub(super) source: String,
    /// This port's address in interchanges with the partner.
    pub(super) port_address: Address,
    /// Additional recipient IDs that identify this port.
    pub(super) other_port_ids: Vec<String>,
    pub(super) address: Address,
    pub(super) other_senders: Vec<String>,
    pub(super) terminal: String,
    pub(super) inbox: Option<PathBuf>,
    pub(super) outbox: PathBuf,
    /// Set if no outbox is configured. The partner then receives text receipts in its inbox instead of EDIFACT.
    pub(super) text_receipts: bool,
    column_mapping: Arc<[u8]>,
    /// The layouts that describe how to read the partner's custom document formats, each with the bytes of its file.
    layouts: Arc<[(Layout, Vec<u8>)]>,
    pub(super) status_scope: StatusScope,
    /// Whether status messages include instructions on where each container must go.
    pub(super) send_instructions: bool,
    /// Whether to send a CONTRL message (the EDIFACT syntax acknowledgement) even if the partner did not request one.
    pub(super) always_send_contrl: bool,
    /// Whether to send APERAK messages, which say whether each received message was accepted.
    pub(super) send_aperak: bool,
    pub(super) syntax: Syntax,
    pub(super) is_test: bool,
    pub(super) messages_per_file: usize,
    /// The partner's variant of CUSRES, the customs response message that carries holds and releases.
    pub(super) profile: CusresProfile,
    pub(super) codes: CodeTable,
}

impl Partner {
    /// Returns the column mapping or layout to submit with a file, or an empty slice if none applies.
    pub(super) fn mapping_for(&self, content: &[u8]) -> &[u8] {
        match Format::detect(content, &[]) {
            Format::Edifact => &[],
            Format::List => &self.column_mapping[..],
            _ => {
                let found = self.layouts.iter().find(|(layout, _)| layout.applies_to(content));
                found.map(|(_, bytes)| bytes.as_slice()).unwrap_or_default()
            }
        }
    }
}

/// Selects the containers for which a partner receives holds and releases.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "lowercase")]
pub(super) enum StatusScope {
    /// All containers at the partner's terminal.
    Terminal,
    /// Only containers announced in the partner's own files.
    Announced,
    None,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct RawSettings {
    #[serde(default)]
    id: String,
    #[serde(default)]
    qualifier: String,
    #[serde(default)]
    other_ids: Vec<String>,
    state_dir: PathBuf,
    metrics: Option<SocketAddr>,
    settle_ms: Option<u32>,
    incomplete_timeout_s: Option<u32>,
    keep_processed_days: Option<u16>,
    keep_rejected_days: Option<u16>,
    partners: BTreeMap<String, RawPartner>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct RawPartner {
    #[serde(default)]
    id: String,
    #[serde(default)]
    qualifier: String,
    #[serde(default)]
    other_senders: Vec<String>,
    terminal: String,
    inbox: Option<PathBuf>,
    outbox: Option<PathBuf>,
    statuses: Option<StatusScope>,
    column_mapping: Option<PathBuf>,
    #[serde(default)]
    layouts: Vec<PathBuf>,
    #[serde(default)]
    instructions: bool,
    contrl: Option<bool>,
    aperak: Option<bool>,
    syntax: Option<String>,
    #[serde(default)]
    test: bool,
    messages_per_file: Option<usize>,
    document_code: Option<String>,
    association_code: Option<String>,
    container_qualifier: Option<String>,
    #[serde(default)]
    codes: BTreeMap<String, String>,
}

impl Settings {
    pub(super) fn load(file: &Path) -> Result<Self, Failure> {
        let text = files::read_text(file)?;
        let base = file.parent().unwrap_or(Path::new(""));
        Self::parse(&text, base).map_err(|reason| {
            files::failure(file, reason).with_hint("correct the partner file; see docs/reference/edifact.md")
        })
    }

    /// Parses a partner file, resolving relative paths against `base`.
    pub(super) fn parse(text: &str, base: &Path) -> Result<Self, String> {
        let file: RawSettings = toml::from_str(text).map_err(|error| {
            let before = error.span().and_then(|span| text.get(..span.start)).unwrap_or_default();
            format!("line {}: {}", before.matches('\n').count() + 1, error.message())
        })?;
        let port_address = Address {
            id: file.id,
            qualifier: file.qualifier,
            routing: String::new(),
        };
        let state_dir = base.join(file.state_dir);
        let mut partners = Vec::new();
        for (name, raw) in file.partners {
            partners.push(
                raw.validate(&name, &port_address, &file.other_ids, base, &state_dir)
                    .map_err(|reason| format!("partners.{name}: {reason}"))?,
            );
        }
        if partners.is_empty() {
            return Err("partners: at least one partner is required".to_owned());
        }
        let mut directories = BTreeSet::from([&state_dir]);
        for directory in partners
            .iter()
            .flat_map(|partner| partner.inbox.iter().chain([&partner.outbox]))
        {
            if !directories.insert(directory) {
                return Err(format!(
                    "{} is used twice; every inbox and outbox needs its own directory",
                    directory.display()
                ));
            }
        }
        Ok(Self {
            settle_time: Duration::from_millis(file.settle_ms.unwrap_or(2_000).into()),
            incomplete_timeout: Duration::from_secs(file.incomplete_timeout_s.unwrap_or(300).into()),
            processed_retention: DAY * u32::from(file.keep_processed_days.unwrap_or(0)),
            rejected_retention: match file.keep_rejected_days.unwrap_or(14) {
                0 => return Err("keep_rejected_days must be at least 1".to_owned()),
                days => DAY * u32::from(days),
            },
            state_dir,
            metrics: file.metrics,
            partners,
        })
    }
}

fn read_mapping(key: &str, path: &Path) -> Result<Vec<u8>, String> {
    let bytes =
        io_context(path, "read the file", std::fs::read(path)).map_err(|failure| format!("{key}: {}", failure.what))?;
    match (1..=MAPPING_BYTES_MAX).contains(&bytes.len()) {
        true => Ok(bytes),
        false => Err(format!("{key}: {} is empty or larger than 64 KiB", path.display())),
    }
}

impl RawPartner {
    /// Returns the status scope. Rejects keys that would have no effect without an outbox.
    fn check_outbound(&self) -> Result<StatusScope, String> {
        if self.outbox.is_some() {
            return self
                .statuses
                .ok_or_else(|| "statuses is required with an outbox".to_owned());
        }
        let outbound = [
            (
                "statuses",
                self.statuses.is_some_and(|scope| scope != StatusScope::None),
            ),
            ("qualifier", !self.qualifier.is_empty()),
            ("contrl", self.contrl == Some(true)),
            ("aperak", self.aperak == Some(true)),
            ("syntax", self.syntax.is_some()),
            ("messages_per_file", self.messages_per_file.is_some()),
            ("document_code", self.document_code.is_some()),
            ("association_code", self.association_code.is_some()),
            ("container_qualifier", self.container_qualifier.is_some()),
            ("codes", !self.codes.is_empty()),
        ];
        match outbound.into_iter().find(|(_, is_set)| *is_set) {
            Some((key, _)) => Err(format!("{key} needs an outbox; add one, or remove this key")),
            None => Ok(StatusScope::None),
        }
    }

    fn validate(
        self,
        name: &str,
        port_address: &Address,
        other_ids: &[String],
        base: &Path,
        state_dir: &Path,
    ) -> Result<Partner, String> {
        let source = format!("edi-{name}");
        let has_valid_chars = name
            .bytes()
            .all(|c| c.is_ascii_alphanumeric() || matches!(c, b'-' | b'_'));
        if name.is_empty() || !has_valid_chars || SourceId::new(&source).is_err() {
            return Err("the name must have 1 to 60 letters, digits, dashes and underscores".to_owned());
        }
        TerminalId::new(&self.terminal).map_err(|error| format!("terminal: {error}"))?;
        let (status_scope, has_outbox) = (self.check_outbound()?, self.outbox.is_some());
        if self.inbox.is_none() && (self.column_mapping.is_some() || !self.layouts.is_empty()) {
            return Err("column_mapping and layouts need an inbox".to_owned());
        }
        let column_mapping = self
            .column_mapping
            .map(|path| read_mapping("column_mapping", &base.join(path)));
        let mut layouts = Vec::new();
        for path in &self.layouts {
            let bytes = read_mapping("layouts", &base.join(path))?;
            let layout = Layout::parse(&bytes).map_err(|error| format!("layouts: {}: {error}", path.display()))?;
            layouts.push((layout, bytes));
        }
        let syntax = self
            .syntax
            .as_deref()
            .map_or(Ok(Syntax::default()), str::parse::<Syntax>);
        let syntax = syntax.map_err(|reason| format!("syntax: {reason}"))?;
        let defaults = CusresProfile::default();
        let profile = CusresProfile {
            document_code: self.document_code.unwrap_or(defaults.document_code),
            association_code: self.association_code.unwrap_or(defaults.association_code),
            container_qualifier: self.container_qualifier.unwrap_or(defaults.container_qualifier),
        };
        for (key, value, lengths) in [
            ("this port's id", &port_address.id, usize::from(has_outbox)..=35),
            ("this port's qualifier", &port_address.qualifier, 0..=4),
            ("id", &self.id, usize::from(has_outbox)..=35),
            ("qualifier", &self.qualifier, 0..=4),
            ("document_code", &profile.document_code, 1..=3),
            ("association_code", &profile.association_code, 0..=6),
            ("container_qualifier", &profile.container_qualifier, 1..=3),
        ] {
            if !lengths.contains(&value.chars().count()) {
                return Err(format!(
                    "{key} must have {} to {} characters",
                    lengths.start(),
                    lengths.end()
                ));
            }
            if !syntax.permits(value) {
                return Err(format!(
                    "{key} {value:?} has characters that the partner's syntax lacks"
                ));
            }
        }
        let mut codes = BTreeMap::new();
        for (key, code) in &self.codes {
            let status = Status::ALL.into_iter().find(|status| status.as_str() == key);
            let status = status
                .ok_or_else(|| format!("codes.{key} is none of {}", Status::ALL.map(Status::as_str).join(", ")))?;
            codes.insert(status, code.parse().map_err(|reason| format!("codes.{key}: {reason}"))?);
        }
        let messages_per_file = self.messages_per_file.unwrap_or(500);
        if !(1..=9_999).contains(&messages_per_file) {
            return Err("messages_per_file must be from 1 to 9999".to_owned());
        }
        if self.inbox.is_none() && status_scope != StatusScope::Terminal {
            return Err("without an inbox, statuses must be \"terminal\"; otherwise nothing is exchanged".to_owned());
        }
        if self.instructions && status_scope == StatusScope::None {
            return Err("instructions: sent only with statuses; set statuses, or remove this key".to_owned());
        }
        Ok(Partner {
            name: name.to_owned(),
            source,
            port_address: port_address.clone(),
            other_port_ids: other_ids.to_vec(),
            address: Address {
                id: self.id,
                qualifier: self.qualifier,
                routing: String::new(),
            },
            other_senders: self.other_senders,
            terminal: self.terminal,
            inbox: self.inbox.map(|inbox| base.join(inbox)),
            // A partner without an outbox gets a private one in the state directory. Nothing is sent to it, but
            // recording which files were acknowledged uses the outbox's staging directory.
            outbox: self
                .outbox
                .map_or_else(|| state_dir.join(name).join("outbox"), |outbox| base.join(outbox)),
            text_receipts: !has_outbox,
            column_mapping: column_mapping.transpose()?.unwrap_or_default().into(),
            layouts: layouts.into(),
            status_scope,
            send_instructions: self.instructions,
            always_send_contrl: self.contrl.unwrap_or(false),
            send_aperak: self.aperak.unwrap_or(has_outbox),
            syntax,
            is_test: self.test,
            messages_per_file,
            profile,
            codes: CodeTable::new(codes).map_err(|reason| format!("codes: {reason}"))?,
        })
    }
}

#[cfg(test)]
pub(super) mod tests {
    use super::*;

    pub(in crate::edi) const PARTNERS_TOML: &str = r#"
id = "CUSTOMS"
state_dir = "state"
[partners.north]
id = "NORTH"
terminal = "T1"
inbox = "in"
outbox = "out"
statuses = "terminal"
"#;

    #[test]
    fn sample_loads_with_paths_relative_to_file() {
        let samples = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../../docs/samples");
        let settings = Settings::load(&samples.join("partners.toml")).unwrap();
        assert!(settings.partners[0].outbox.starts_with(&samples));
    }

    #[test]
    fn errors_include_key_or_line() {
        for (extra_lines, expected) in [
            ("outbocks = \"x\"", "line 10: unknown field `outbocks`"),
            ("syntax = \"UNOY\"", "partners.north: syntax:"),
            ("layouts = ['absent.toml']", "partners.north: layouts:"),
            ("messages_per_file = 0", "messages_per_file must be"),
            ("codes.freed = \"4\"", "codes.freed is none of pending, scan"),
            ("codes.scan = \"5'\"", "codes.scan: \"5'\" is not a code"),
            ("codes.detained = \"4\"", "detained and released have the same code"),
            (
                "syntax = \"UNOA\"\nqualifier = \"zz\"",
                "qualifier \"zz\" has characters",
            ),
        ] {
            let error = Settings::parse(&format!("{PARTNERS_TOML}{extra_lines}"), Path::new("")).unwrap_err();
            assert!(error.contains(expected), "{extra_lines}: {error}");
        }
        let no_outbox = Settings::parse(&PARTNERS_TOML.replace("outbox = \"out\"", ""), Path::new("")).unwrap_err();
        assert!(no_outbox.contains("statuses needs an outbox"), "{no_outbox}");
        let shared = Settings::parse(&PARTNERS_TOML.replace("\"out\"", "\"in\""), Path::new("")).unwrap_err();
        assert!(shared.contains("in is used twice"), "{shared}");
    }
}
