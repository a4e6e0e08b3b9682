//! A watch list and its entries, independent of the file format.

use std::fmt;

use serde::Serialize;

/// The maximum size of a file or an uncompressed workbook, in bytes.
pub const MAX_FILE_BYTES: usize = 128 << 20;
/// The maximum number of files in one list stored in a cluster.
pub const MAX_FILES: usize = 16;
/// The maximum total size of one list's files, in bytes. Leaves room for the file names within a 128 MiB record.
pub const MAX_IMPORT_BYTES: usize = 127 << 20;
/// The maximum number of entries in one list.
pub const MAX_ENTRIES: usize = 500_000;
/// The maximum length of a name or query, in characters.
pub const MAX_NAME_CHARS: usize = 1_000;
/// A new list version is suspicious if it loses more than this percentage of its entries, names or identifiers.
pub const MAX_SHRINK_PERCENT: usize = 10;
/// The maximum number of addresses stored per entry. The same limit applies to countries.
const MAX_DETAILS: usize = 10;
/// The suffix by which [`Watchlist::truncation_warning`] recognises a truncation warning.
pub(crate) const TRUNCATION_WARNING_SUFFIX: &str = "may be truncated";

/// One version of a watch list.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct Watchlist {
    /// The detected file format.
    pub format: Format,
    /// SHA-256 of the file's bytes, in lower-case hexadecimal.
    pub sha256: String,
    /// SHA-256 of the OFAC alias file that was merged into this list.
    pub aliases_sha256: Option<String>,
    /// Publication date as `YYYY-MM-DD`, if the format has one.
    pub published: Option<String>,
    /// The entries in file order; never empty.
    pub entries: Vec<Entry>,
    /// Problems that did not prevent reading. Show them to the user.
    pub warnings: Vec<String>,
}

impl Watchlist {
    /// Returns the number of names, including aliases.
    pub fn name_count(&self) -> usize {
        self.entries.iter().map(|entry| entry.names.len()).sum()
    }

    /// Returns the number of identifiers.
    pub fn identifier_count(&self) -> usize {
        self.entries.iter().map(|entry| entry.identifiers.len()).sum()
    }

    /// Returns the warning, if any, that a successfully parsed file may be truncated.
    pub fn truncation_warning(&self) -> Option<&str> {
        let mut warnings = self.warnings.iter().map(String::as_str);
        warnings.find(|warning| warning.ends_with(TRUNCATION_WARNING_SUFFIX))
    }
}

/// A supported file format.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum Format {
    /// OFAC `sdn.csv`.
    OfacCsv,
    /// OFAC `sdn.xml` or `consolidated.xml`.
    OfacXml,
    /// The UN Security Council consolidated list.
    UnXml,
    /// The EU financial sanctions file as XML.
    EuXml,
    /// The EU financial sanctions file as CSV.
    EuCsv,
    /// OpenSanctions `targets.simple.csv`.
    OpenSanctionsCsv,
    /// The UK Sanctions List as CSV.
    UkCsv,
    /// The UK Sanctions List as XML.
    UkXml,
    /// The US Consolidated Screening List as CSV.
    UsScreeningCsv,
    /// A local list (one that the port maintains itself) as CSV.
    PlainCsv,
    /// A local list as an Excel workbook.
    PlainXlsx,
}

impl fmt::Display for Format {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(match self {
            Self::OfacCsv => "OFAC CSV",
            Self::OfacXml => "OFAC XML",
            Self::UnXml => "UN XML",
            Self::EuXml => "EU XML",
            Self::EuCsv => "EU CSV",
            Self::OpenSanctionsCsv => "OpenSanctions CSV",
            Self::UkCsv => "UK CSV",
            Self::UkXml => "UK XML",
            Self::UsScreeningCsv => "US Consolidated Screening List CSV",
            Self::PlainCsv => "plain CSV",
            Self::PlainXlsx => "plain xlsx",
        })
    }
}

/// A listed party, vessel, aircraft or container. It has at least one name or identifier.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct Entry {
    /// The publisher's reference, or the line number in a plain list without references.
    pub id: String,
    /// The kind of entry.
    pub kind: EntryKind,
    /// The primary name, then the aliases.
    pub names: Vec<ListedName>,
    /// Registration numbers and other identifiers.
    pub identifiers: Vec<Identifier>,
    /// Sanctions programmes, or the reason for listing.
    pub programmes: Vec<String>,
    /// Up to 10 addresses, for the reviewing officer. They are not matched.
    pub addresses: Vec<String>,
    /// Up to 10 countries from the entry's addresses, nationalities or flags, as spelt in the list.
    pub countries: Vec<String>,
}

impl Entry {
    /// Returns the primary name, or the first identifier if the entry has no name.
    pub fn display_name(&self) -> &str {
        let name = self.names.first().map(|name| &name.text);
        name.or(self.identifiers.first().map(|id| &id.value))
            .unwrap_or(&self.id)
    }

    pub(crate) fn new(id: &str, kind: EntryKind) -> Self {
        Self {
            id: single_line(id),
            kind,
            names: Vec::new(),
            identifiers: Vec::new(),
            programmes: Vec::new(),
            addresses: Vec::new(),
            countries: Vec::new(),
        }
    }

    pub(crate) fn add_name(&mut self, text: &str, weak: bool) {
        if text.chars().any(char::is_alphanumeric) {
            let text = single_line(text);
            let plain = without_editors_words(&text);
            let spellings = [text].into_iter().chain(plain);
            self.names.extend(spellings.map(|text| ListedName { text, weak }));
        }
    }

    pub(crate) fn add_identifier(&mut self, kind: IdentifierKind, text: &str) {
        let value = normalize_identifier(text);
        if !value.is_empty() {
            self.identifiers.push(Identifier { kind, value });
        }
    }

    pub(crate) fn add_programme(&mut self, text: &str) {
        if !text.trim().is_empty() {
            self.programmes.push(single_line(text));
        }
    }

    /// Frees spare capacity, which is most of a small entry's memory.
    pub(crate) fn shrink_to_fit(&mut self) {
        fn reallocate_exact<T>(items: &mut Vec<T>) {
            // Reallocate, because shrinking in place may not release any memory.
            if items.capacity() > items.len() {
                let mut moved = Vec::with_capacity(items.len());
                moved.append(items);
                *items = moved;
            }
        }
        reallocate_exact(&mut self.names);
        reallocate_exact(&mut self.identifiers);
        for texts in [&mut self.programmes, &mut self.addresses, &mut self.countries] {
            reallocate_exact(texts);
        }
    }

    pub(crate) fn add_address<'t>(&mut self, parts: impl IntoIterator<Item = &'t str>) {
        let parts = parts.into_iter().map(str::trim).filter(|part| !part.is_empty());
        add_detail(&mut self.addresses, &Vec::from_iter(parts).join(", "));
    }

    pub(crate) fn add_country(&mut self, text: &str) {
        add_detail(&mut self.countries, text);
    }
}

/// Returns a name without the words by which a list's editor disowns it, or `None` if it has none.
fn without_editors_words(name: &str) -> Option<String> {
    const STEMS: [&str; 7] = [
        "socalled",
        "selfproclaimed",
        "selfstyled",
        "soidisant",
        "sogenannt",
        "autoproclam",
        "autodenominad",
    ];
    let words = Vec::from_iter(name.split(' '));
    let is_editors = |part: &[&str]| {
        let letters = part
            .iter()
            .flat_map(|word| word.bytes())
            .filter(u8::is_ascii_alphabetic);
        let letters = Vec::from_iter(letters.map(|letter| letter.to_ascii_lowercase()));
        let is_word = |stem: &&str| letters.starts_with(stem.as_bytes()) && letters.len() <= stem.len() + 3;
        STEMS.iter().any(is_word)
    };
    let mut parts = (1..=2).flat_map(|length| (length..=words.len()).map(move |end| end - length..end));
    let found = parts.find(|part| is_editors(&words[part.clone()]))?;
    let rest = [&words[..found.start], &words[found.end..]].concat().join(" ");
    rest.contains(char::is_alphanumeric).then_some(rest)
}

fn add_detail(details: &mut Vec<String>, text: &str) {
    if details.len() < MAX_DETAILS && text.contains(char::is_alphanumeric) && !text.eq_ignore_ascii_case("unknown") {
        let text = single_line(&String::from_iter(text.chars().take(MAX_NAME_CHARS)));
        if !details.contains(&text) {
            details.push(text);
        }
    }
}

/// Collapses white space and removes control characters, so that list content is safe to print on a terminal.
pub(crate) fn single_line(text: &str) -> String {
    let words = text.split(|c: char| c.is_whitespace() || c.is_control());
    Vec::from_iter(words.filter(|word| !word.is_empty())).join(" ")
}

/// The kind of a listed entry.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum EntryKind {
    /// A natural person.
    Person,
    /// A company or other organisation.
    Organisation,
    /// A person or organisation, when the list does not distinguish them.
    Party,
    /// A ship.
    Vessel,
    /// An aircraft.
    Aircraft,
    /// A freight container.
    Container,
}

impl EntryKind {
    /// Interprets the type labels of all supported formats.
    pub(crate) fn from_label(label: &str) -> Option<Self> {
        Some(match label.trim().to_lowercase().as_str() {
            "person" | "individual" | "natural person" | "p" => Self::Person,
            "organisation" | "organization" | "company" | "entity" | "enterprise" | "publicbody" | "e" => {
                Self::Organisation
            }
            "party" | "legalentity" | "trader" | "importer" | "exporter" | "consignee" | "consignor" | "shipper" => {
                Self::Party
            }
            "vessel" | "ship" => Self::Vessel,
            "aircraft" | "airplane" => Self::Aircraft,
            "container" => Self::Container,
            _ => return None,
        })
    }
}

impl fmt::Display for EntryKind {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(match self {
            Self::Person => "person",
            Self::Organisation => "organisation",
            Self::Party => "party",
            Self::Vessel => "vessel",
            Self::Aircraft => "aircraft",
            Self::Container => "container",
        })
    }
}

/// A name or alias as published.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct ListedName {
    /// The name.
    pub text: String,
    /// The publisher marks this alias as weak or of low quality.
    pub weak: bool,
}

/// An identifier of an entry.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct Identifier {
    /// The kind of identifier.
    pub kind: IdentifierKind,
    /// The value after [`normalize_identifier`].
    pub value: String,
}

impl fmt::Display for Identifier {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} {}", self.kind, self.value)
    }
}

/// The kind of an identifier.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum IdentifierKind {
    /// IMO number of a ship or shipping company.
    Imo,
    /// ISO 6346 container number.
    Container,
    /// Company registration number.
    Registration,
    /// Tax or VAT number.
    Tax,
    /// EORI number.
    Eori,
    /// Passport number.
    Passport,
    /// Any other identifier.
    Other,
}

impl fmt::Display for IdentifierKind {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(match self {
            Self::Imo => "IMO number",
            Self::Container => "container number",
            Self::Registration => "registration number",
            Self::Tax => "tax number",
            Self::Eori => "EORI number",
            Self::Passport => "passport number",
            Self::Other => "identifier",
        })
    }
}

/// Reduces an identifier to upper-case ASCII letters and digits, and removes the `IMO` prefix of an IMO number.
pub fn normalize_identifier(text: &str) -> String {
    let ascii = text
        .chars()
        .filter(|c| c.is_alphanumeric())
        .map(any_ascii::any_ascii_char);
    let mut value: String = ascii.flat_map(str::chars).filter(char::is_ascii_alphanumeric).collect();
    value.make_ascii_uppercase();
    match value.strip_prefix("IMO") {
        Some(number) if is_imo_number(number) => number.to_owned(),
        _ => value,
    }
}

/// Returns whether a normalised value has the format of an IMO number.
pub(crate) fn is_imo_number(value: &str) -> bool {
    value.len() == 7 && value.bytes().all(|byte| byte.is_ascii_digit())
}

/// Returns whether a normalised value has the format of a container number.
pub(crate) fn is_container_number(value: &str) -> bool {
    let parts = value.split_at_checked(4);
    // The part after the owner code has seven digits, which is also the format of an IMO number.
    parts.is_some_and(|(owner, serial)| owner.bytes().all(|byte| byte.is_ascii_uppercase()) && is_imo_number(serial))
}

/// A suspicious decrease in size between two versions of a list.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
pub struct Shrinkage {
    /// The counted item: `entries`, `names` or `identifiers`.
    pub what: &'static str,
    /// The count in the old version.
    pub old: usize,
    /// The count in the new version.
    pub new: usize,
}

impl Shrinkage {
    /// Returns `Some` if the count dropped by more than [`MAX_SHRINK_PERCENT`] %.
    pub fn between(what: &'static str, old: usize, new: usize) -> Option<Self> {
        (old.saturating_sub(new) * 100 > old * MAX_SHRINK_PERCENT).then_some(Self { what, old, new })
    }
}

impl fmt::Display for Shrinkage {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { what, old, new } = self;
        write!(
            f,
            "the new version has {new} {what} and the old one has {old}; check that the new file is complete"
        )
    }
}

/// Reports a new version that has over [`MAX_SHRINK_PERCENT`] % fewer entries, names or identifiers than the old one.
///
/// This catches problems that a parser cannot detect: a CSV file truncated at a row boundary, a missing alias file, or
/// a renamed column. A version may consist of several files. Each format present in both versions is also compared
/// separately, so that a large file does not mask losses in a small one.
pub fn suspicious_shrinkage(old: &[Watchlist], new: &[Watchlist]) -> Option<Shrinkage> {
    let shared_formats = new.iter().map(|list| list.format);
    let shared_formats = shared_formats.filter(|format| old.iter().any(|list| list.format == *format));
    std::iter::once(None)
        .chain(shared_formats.map(Some))
        .find_map(|format| {
            let compare = |what, count: fn(&Watchlist) -> usize| {
                let [old, new] = [old, new].map(|lists| {
                    let lists = lists
                        .iter()
                        .filter(|list| format.is_none_or(|format| list.format == format));
                    lists.map(count).sum()
                });
                Shrinkage::between(what, old, new)
            };
            compare("entries", |list| list.entries.len())
                .or_else(|| compare("names", Watchlist::name_count))
                .or_else(|| compare("identifiers", Watchlist::identifier_count))
        })
}
