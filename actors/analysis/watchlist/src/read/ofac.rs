//! Parses the lists of the US Office of Foreign Assets Control (OFAC): `sdn.csv` with `alt.csv`, and `sdn.xml`. The
//! consolidated non-SDN files have the same layouts.

use std::collections::{BTreeMap, BTreeSet};

use portcullis_documents::xml::Element;

use super::table::{self, Row};
use super::{DateOrder, FileContent, ParsedList, check_limit, identifiers, iso_date, quoted};
use crate::error::ListError;
use crate::list::{Entry, EntryKind, Format, MAX_ENTRIES, TRUNCATION_WARNING_SUFFIX, Watchlist};

const MAIN_COLUMNS: usize = 12;
const ALIAS_COLUMNS: usize = 5;
const ADDRESS_COLUMNS: usize = 6;
/// OFAC's notation for an empty cell.
const NULL: &str = "-0-";
const END_OF_FILE: char = '\u{1a}';
const MISSING_ALIASES_WARNING: &str =
    "the alias file is missing, so most aliases are not checked; pass alt.csv together with sdn.csv";

/// The XML elements that are parsed only once per parent.
pub(super) const SINGLETON_ELEMENTS: &str = "firstName lastName idNumber";
/// The remaining parsed elements, followed by those that are safe to ignore because they never name the listed party.
pub(super) const KNOWN_ELEMENTS: &str = "Publish_Date Record_Count uid sdnType category program callSign idType address1 address2 \
    address3 postalCode city stateOrProvince country vesselFlag \
    dateOfBirth expirationDate grossRegisteredTonnage idCountry issueDate mainEntry placeOfBirth remarks title tonnage type \
    vesselOwner vesselType";

/// A row of `alt.csv`.
pub(super) struct Alias {
    entry_id: String,
    name: String,
}

fn cell(row: &Row, column: usize) -> &str {
    Some(row.get(column)).filter(|cell| *cell != NULL).unwrap_or_default()
}

fn is_number(text: &str) -> bool {
    !text.is_empty() && text.bytes().all(|byte| byte.is_ascii_digit())
}

/// Parses `sdn.csv` or `alt.csv`, which have no header. Returns `None` if the text is neither.
pub(super) fn read_csv(text: &str, warnings: &mut Vec<String>) -> Result<Option<FileContent>, ListError> {
    let before_eof_marker = text.trim_end().strip_suffix(END_OF_FILE);
    let rows = || table::rows(before_eof_marker.unwrap_or(text), b',');
    let Some(first) = rows().next().and_then(Result::ok).filter(|row| is_number(row.get(0))) else {
        return Ok(None);
    };
    let content = if is_number(first.get(1)) && matches!(first.get(2), "aka" | "fka" | "nka") {
        let mut aliases = Vec::new();
        for row in table::require_width(rows(), ALIAS_COLUMNS) {
            let row = row?;
            aliases.push(Alias {
                entry_id: row.get(0).to_owned(),
                name: cell(&row, 3).to_owned(),
            });
            check_limit(aliases.len(), MAX_ENTRIES, "aliases")?;
        }
        FileContent::OfacAliases(aliases)
    } else if first.cells.len() == ADDRESS_COLUMNS && is_number(first.get(1)) {
        return Err(ListError::OtherFile {
            file: "OFAC's address file (add.csv), which is not needed",
            advice: "pass sdn.csv and alt.csv without it, or sdn.xml, which has the addresses too",
        });
    } else if first.cells.len() == MAIN_COLUMNS || first.cells.iter().any(|cell| cell.trim() == NULL) {
        let mut entries = Vec::new();
        for row in table::require_width(rows(), MAIN_COLUMNS) {
            entries.push(csv_entry(&row?)?);
            check_limit(entries.len(), MAX_ENTRIES, "entries")?;
        }
        warnings.push(MISSING_ALIASES_WARNING.to_owned());
        FileContent::list(ParsedList::new(Format::OfacCsv, None, entries))
    } else {
        return Ok(None);
    };
    if before_eof_marker.is_none() {
        if !text.ends_with(['\n', '\r']) {
            return Err(ListError::Truncated(
                "it ends without a line break or OFAC's end-of-file marker".to_owned(),
            ));
        }
        warnings.push(format!(
            "OFAC's end-of-file marker (byte 0x1A) is missing, so the file {TRUNCATION_WARNING_SUFFIX}"
        ));
    }
    Ok(Some(content))
}

fn csv_entry(row: &Row) -> Result<Entry, ListError> {
    if !is_number(row.get(0)) {
        return Err(row.error(format!(
            "{} is not an OFAC entry number; download the file again",
            quoted(row.get(0))
        )));
    }
    let mut entry = Entry::new(
        row.get(0),
        EntryKind::from_label(cell(row, 2)).unwrap_or(EntryKind::Organisation),
    );
    entry.add_name(cell(row, 1), false);
    for programme in cell(row, 3).split(['[', ']']) {
        entry.add_programme(programme);
    }
    identifiers::add_from_field(&mut entry, "call sign", cell(row, 5));
    entry.add_country(cell(row, 9));
    let remarks = cell(row, 11);
    for remark in remarks.strip_suffix('.').unwrap_or(remarks).split("; ") {
        add_remark(&mut entry, remark.strip_prefix("alt. ").unwrap_or(remark));
    }
    Ok(entry)
}

/// Reads a weak alias (`a.k.a. 'NAME'`) or an identifier (`Tax ID No. 123456 (Country)`) from one remark.
fn add_remark(entry: &mut Entry, remark: &str) {
    if let Some(alias) = ["a.k.a. '", "f.k.a. '", "n.k.a. '"]
        .iter()
        .find_map(|prefix| remark.strip_prefix(prefix))
    {
        // An alias without its closing quote was cut by OFAC's limit of 1,000 characters.
        entry.add_name(alias.strip_suffix('\'').unwrap_or_default(), true);
        return;
    }
    let words: Vec<&str> = remark.split_whitespace().collect();
    let has_digit = |word: &str| word.contains(|c: char| c.is_ascii_digit());
    let is_code = |word: &str| !word.contains(char::is_lowercase) && !word.starts_with('(');
    let first_digit = words.iter().position(|word| has_digit(word));
    let Some(mut start) = first_digit.or((words.first() == Some(&"SWIFT/BIC")).then_some(1)) else {
        return;
    };
    // A short upper-case prefix belongs to the value, as in "Registration ID HE 123456".
    let is_prefix = |word: &str| word.len() <= 3 && word != "ID" && word.bytes().all(|byte| byte.is_ascii_uppercase());
    while start > 1 && is_prefix(words[start - 1]) {
        start -= 1;
    }
    let (label, rest) = words.split_at(start);
    let label = label.join(" ");
    if identifiers::kind_of(&label).is_some() {
        let value = rest.iter().copied().take_while(|word| has_digit(word) || is_code(word));
        identifiers::add_from_field(entry, &label, &Vec::from_iter(value).join(" "));
    }
}

/// Returns whether most aliases refer to entries of `list`.
pub(super) fn aliases_belong_to(list: &Watchlist, aliases: &[Alias]) -> bool {
    let ids: BTreeSet<&str> = list.entries.iter().map(|entry| entry.id.as_str()).collect();
    2 * aliases
        .iter()
        .filter(|alias| ids.contains(alias.entry_id.as_str()))
        .count()
        > aliases.len()
}

pub(super) fn merge_aliases(list: &mut Watchlist, aliases: &[Alias]) {
    let mut entries: BTreeMap<String, &mut Entry> =
        list.entries.iter_mut().map(|entry| (entry.id.clone(), entry)).collect();
    let mut orphans = 0;
    for alias in aliases {
        match entries.get_mut(&alias.entry_id) {
            Some(entry) => entry.add_name(&alias.name, false),
            None => orphans += 1,
        }
    }
    list.warnings.retain(|warning| warning != MISSING_ALIASES_WARNING);
    if orphans > 0 {
        list.warnings.push(format!(
            "aliases without an entry: {orphans}; the main file is of another date than the alias file, or {TRUNCATION_WARNING_SUFFIX}"
        ));
    }
}

pub(super) fn read_xml(root: &Element<'_>) -> Result<ParsedList, ListError> {
    let entries: Vec<Entry> = root.children("sdnEntry").map(xml_entry).collect();
    // The misspelling is OFAC's.
    let publish_info = |name| root.text_at(&["publshInformation", name]);
    let declared = publish_info("Record_Count").and_then(|count| count.parse::<usize>().ok());
    if let Some(declared) = declared.filter(|declared| *declared > entries.len()) {
        return Err(ListError::Truncated(format!(
            "it declares {declared} entries and contains {}",
            entries.len()
        )));
    }
    Ok(ParsedList::new(
        Format::OfacXml,
        publish_info("Publish_Date").and_then(|date| iso_date(date, DateOrder::MonthFirst)),
        entries,
    ))
}

fn child_text<'e>(element: &'e Element<'_>, name: &str) -> &'e str {
    element.text_at(&[name]).unwrap_or_default()
}

fn xml_entry(element: &Element<'_>) -> Entry {
    let name = |element: &Element<'_>| {
        format!(
            "{} {}",
            child_text(element, "firstName"),
            child_text(element, "lastName")
        )
    };
    let kind = EntryKind::from_label(child_text(element, "sdnType")).unwrap_or(EntryKind::Party);
    let mut entry = Entry::new(child_text(element, "uid"), kind);
    entry.add_name(&name(element), false);
    for item in element.self_and_descendants() {
        match item.name {
            "aka" => entry.add_name(&name(item), child_text(item, "category") == "weak"),
            "program" => entry.add_programme(item.trimmed_text()),
            "address" => {
                let parts = [
                    "address1",
                    "address2",
                    "address3",
                    "postalCode",
                    "city",
                    "stateOrProvince",
                ];
                entry.add_address(parts.map(|part| child_text(item, part)));
            }
            "country" | "vesselFlag" => entry.add_country(item.trimmed_text()),
            "callSign" => identifiers::add_from_field(&mut entry, "call sign", item.trimmed_text()),
            "id" if !identifiers::is_non_identifier_label(child_text(item, "idType")) => {
                identifiers::add_from_field(&mut entry, child_text(item, "idType"), child_text(item, "idNumber"));
            }
            _ => {}
        }
    }
    entry
}
