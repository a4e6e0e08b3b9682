//! Parses layouts, which map paths in an XML or JSON document to bills, containers, goods and parties.

use std::collections::BTreeMap;
use std::sync::LazyLock;

use portcullis_documents::tree::{Path, glob_matches};
use portcullis_domain::manifest::PartyRole;
use portcullis_domain::text_file;
use serde::Deserialize;

use crate::syntax::{is_json, xml_root};

const BYTES_MAX: usize = 64 << 10;
/// The maximum number of paths, codes and patterns in a layout. Each of them makes documents slower to read.
const ENTRIES_MAX: usize = 500;
/// The maximum length of one path, code or pattern. Longer entries also make documents slower to read.
const ENTRY_BYTES_MAX: usize = 200;
const NAME_BYTES_MAX: usize = 32;

/// Layout keys that select parties. Allowed in the document, bill, container and goods sections.
pub(crate) const ROLES: [(&str, PartyRole); 12] = [
    ("importer", PartyRole::Importer),
    ("exporter", PartyRole::Exporter),
    ("declarant", PartyRole::Declarant),
    ("agent", PartyRole::Agent),
    ("carrier", PartyRole::Carrier),
    ("consignor", PartyRole::Consignor),
    ("consignee", PartyRole::Consignee),
    ("notify", PartyRole::Notify),
    ("manufacturer", PartyRole::Manufacturer),
    ("buyer", PartyRole::Buyer),
    ("seller", PartyRole::Seller),
    ("other_party", PartyRole::Other),
];
const DOCUMENT_KEYS: &str =
    "issuer vessel_name vessel_id voyage arrival_date arrival_time bill_count container_count goods_count mass";
const ROUTE_KEYS: &str = "master direction loading_port discharge_port destination dispatch";
const CARGO_KEYS: &str = "each description commodity_code un_number origin";
const QUANTITY_KEYS: &str = "bill mass net_mass packages amount currency";

static BUILT_IN: LazyLock<[Layout; 2]> = LazyLock::new(|| {
    [
        include_str!("layout/asycuda.toml"),
        include_str!("layout/asycuda-sad.toml"),
    ]
    .map(|text| Layout::parse(text.as_bytes()).expect("the built-in layouts are valid"))
});

/// Describes one kind of XML or JSON document.
#[derive(Debug, Clone)]
pub struct Layout(pub(crate) Box<Definition>);

/// An error from parsing or validating a layout.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("the layout cannot be used: {0}")]
pub struct LayoutError(String);

#[derive(Debug, Clone, Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub(crate) struct Definition {
    pub(crate) name: String,
    extends: Option<String>,
    kind: Option<Kind>,
    /// Patterns for the XML root element's name. Empty for JSON.
    pub(crate) roots: Vec<String>,
    /// Alternative ways to identify a document, each a list of paths. The first list whose paths all have values is
    /// used.
    pub(crate) key: Vec<Vec<Path>>,
    pub(crate) mass_unit: MassUnit,
    pub(crate) decimal_comma: bool,
    /// Names of elements whose content is not reported as unused. Their prose is checked against watch lists, and their
    /// identifiers are kept as references.
    pub(crate) routine: Vec<String>,
    codes: BTreeMap<CodeMeaning, Vec<String>>,
    pub(crate) document: Section,
    pub(crate) bill: Section,
    pub(crate) container: Section,
    pub(crate) goods: Section,
    pub(crate) commodity: Section,
    pub(crate) party: Section,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "snake_case")]
enum Kind {
    Manifest,
    Declaration,
}

#[derive(Debug, Clone, Copy, Default, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum MassUnit {
    #[default]
    Kg,
    T,
    Lb,
}

/// The meanings that a layout can give to a document's codes.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum CodeMeaning {
    Import,
    Export,
    Transhipment,
    OnBoard,
    Consolidated,
    Empty,
    Full,
}

/// The paths of each field, in order of preference.
#[derive(Debug, Clone, Default, Deserialize)]
#[serde(transparent)]
pub(crate) struct Section(BTreeMap<String, Paths>);

#[derive(Debug, Clone, Default, Deserialize)]
#[serde(try_from = "toml::Value")]
struct Paths(Vec<Path>);

impl TryFrom<toml::Value> for Paths {
    type Error = String;

    fn try_from(value: toml::Value) -> Result<Self, String> {
        let values = match value {
            toml::Value::Array(values) => values,
            value => vec![value],
        };
        let path = |value: toml::Value| match value {
            toml::Value::String(text) => Path::try_from(text),
            _ => Err("expected a path in quotes, or a list of them".to_owned()),
        };
        values.into_iter().map(path).collect::<Result<Vec<_>, _>>().map(Self)
    }
}

impl MassUnit {
    pub(crate) fn grams_per_unit(self) -> f64 {
        match self {
            Self::Kg => 1e3,
            Self::T => 1e6,
            Self::Lb => 453.592_37,
        }
    }
}

impl Section {
    pub(crate) fn paths(&self, key: &str) -> &[Path] {
        self.0.get(key).map(|paths| paths.0.as_slice()).unwrap_or_default()
    }

    pub(crate) fn has(&self, key: &str) -> bool {
        !self.paths(key).is_empty()
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }
}

impl Layout {
    /// Reads a layout in TOML.
    ///
    /// # Errors
    /// Fails if the layout is invalid. The error reports the unknown, missing or invalid key.
    pub fn parse(bytes: &[u8]) -> Result<Self, LayoutError> {
        if bytes.len() > BYTES_MAX {
            return Err(LayoutError(format!("it has more than {} KiB", BYTES_MAX >> 10)));
        }
        let text = text_file::decode(bytes).map_err(|_| LayoutError("it is not text; save it as UTF-8".to_owned()))?;
        let mut definition: Definition = toml::from_str(&text).map_err(|error| {
            let start = error.span().map_or(0, |span| span.start);
            let line = 1 + text.bytes().take(start).filter(|byte| *byte == b'\n').count();
            LayoutError(format!("line {line} of its TOML: {}", error.message()))
        })?;
        if let Some(name) = definition.extends.take() {
            let base = BUILT_IN.iter().find(|layout| layout.0.name == name);
            let base = base.ok_or_else(|| LayoutError("extends must be \"asycuda\" or \"asycuda-sad\"".to_owned()))?;
            definition.inherit(Definition::clone(&base.0));
        }
        definition.check().map_err(LayoutError)?;
        Ok(Self(Box::new(definition)))
    }

    /// Returns whether `content` is XML with a matching root element. A layout without roots applies to JSON instead.
    pub fn applies_to(&self, content: &[u8]) -> bool {
        match xml_root(content) {
            Some(root) => self.has_root(&root),
            None => self.0.roots.is_empty() && is_json(content),
        }
    }

    pub(crate) fn built_in(root: &str) -> Option<&'static Self> {
        BUILT_IN.iter().find(|layout| layout.has_root(root))
    }

    fn has_root(&self, root: &str) -> bool {
        self.0.roots.iter().any(|pattern| glob_matches(pattern, root))
    }
}

impl Definition {
    pub(crate) fn is_declaration(&self) -> bool {
        self.kind == Some(Kind::Declaration)
    }

    pub(crate) fn matches_code(&self, text: &str, code: CodeMeaning) -> bool {
        self.codes
            .get(&code)
            .is_some_and(|codes| codes.iter().any(|pattern| glob_matches(pattern, text)))
    }

    /// Returns whether a status means empty, or `None` if it is neither a code for empty nor one for full.
    pub(crate) fn is_empty_status(&self, text: &str) -> Option<bool> {
        const USUAL_FULL_CODES: [&str; 13] = [
            "F", "FULL", "FCL*", "LCL*", "PRT", "LADEN", "LOADED", "1/1", "5", "N", "NO", "false", "0",
        ];
        let is_empty = self.matches_code(text, CodeMeaning::Empty);
        let is_full =
            self.matches_code(text, CodeMeaning::Full) || USUAL_FULL_CODES.iter().any(|code| glob_matches(code, text));
        (is_empty || is_full).then_some(is_empty)
    }

    /// Merges `base` into this layout. This layout's paths take precedence, and its key and code lists replace the
    /// base's.
    fn inherit(&mut self, base: Self) {
        self.kind = self.kind.or(base.kind);
        self.roots.extend(base.roots);
        self.routine.extend(base.routine);
        if self.key.is_empty() {
            self.key = base.key;
        }
        for (meaning, codes) in base.codes {
            self.codes.entry(meaning).or_insert(codes);
        }
        for (section, inherited) in [
            (&mut self.document, base.document),
            (&mut self.bill, base.bill),
            (&mut self.container, base.container),
            (&mut self.goods, base.goods),
            (&mut self.commodity, base.commodity),
            (&mut self.party, base.party),
        ] {
            for (key, paths) in inherited.0 {
                section.0.entry(key).or_default().0.extend(paths.0);
            }
        }
    }

    fn check(&self) -> Result<(), String> {
        let party_keys = format!("remarks {}", ROLES.map(|(key, _)| key).join(" "));
        let cargo_keys = format!("{CARGO_KEYS} {QUANTITY_KEYS} {party_keys}");
        let mut entries = Vec::from_iter(self.key.iter().flatten().map(|path| &path.text));
        entries.extend(self.codes.values().flatten().chain(&self.routine).chain(&self.roots));
        for (name, section, keys) in [
            (
                "document",
                &self.document,
                format!("{DOCUMENT_KEYS} {ROUTE_KEYS} {party_keys}"),
            ),
            (
                "bill",
                &self.bill,
                format!("each number type container_count amount currency {ROUTE_KEYS} {party_keys}"),
            ),
            (
                "container",
                &self.container,
                format!("number size_type status seals tare gross_mass item {cargo_keys}"),
            ),
            (
                "goods",
                &self.goods,
                format!("container tariff_text code_suffix {cargo_keys}"),
            ),
            ("commodity", &self.commodity, format!("container {CARGO_KEYS}")),
            ("party", &self.party, "name code address country".to_owned()),
        ] {
            for (key, paths) in &section.0 {
                if !keys.split(' ').any(|known| known == key.as_str()) {
                    return Err(format!("[{name}] has no key {key:?}; use {}", keys.replace(' ', ", ")));
                }
                entries.extend(paths.0.iter().map(|path| &path.text));
            }
        }
        let has_valid_chars = self
            .name
            .bytes()
            .all(|byte| byte.is_ascii_alphanumeric() || byte == b'-');
        if !(has_valid_chars && (1..=NAME_BYTES_MAX).contains(&self.name.len())) {
            Err(format!(
                "give it a name of up to {NAME_BYTES_MAX} letters, digits and hyphens"
            ))
        } else if entries.len() > ENTRIES_MAX || entries.iter().any(|entry| entry.len() > ENTRY_BYTES_MAX) {
            Err(format!(
                "it may have {ENTRIES_MAX} paths, codes and names of up to {ENTRY_BYTES_MAX} bytes each"
            ))
        } else if self.key.is_empty() || self.key.iter().any(Vec::is_empty) {
            Err("key must list the paths that identify a document, such as [[\"office\", \"voyage\"]]".to_owned())
        } else if !(self.is_declaration() || (self.container.has("number") && self.bill.has("number"))) {
            Err("a manifest needs the key number in both [bill] and [container]".to_owned())
        } else {
            Ok(())
        }
    }
}
