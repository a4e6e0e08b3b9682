//! Extracts workbook content other than cell values: merged ranges, hidden rows and columns, comments, text boxes,
//! pictures and page headers.

use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};
use std::io::{Cursor, Read as _};

use quick_xml::Reader;
use quick_xml::escape::unescape;
use quick_xml::events::{BytesStart, Event};
use zip::ZipArchive;

use super::TableError;
use super::picture::{Picture, ROW_EMU};
use super::workbook::{Budget, UNPACKED_BYTES_MAX, workbook_error};

/// The annotations of one sheet. Lines count from 1, columns from 0.
#[derive(Debug, Default)]
pub(crate) struct Annotations {
    /// Maps the first (column, line) of each multi-row merged range to its last line.
    pub(crate) merged_ranges: BTreeMap<(usize, u64), u64>,
    pub(crate) hidden_rows: BTreeSet<u64>,
    pub(crate) has_hidden_columns: bool,
    /// Cell comments by (line, column). An empty string marks a formula that was saved without its value.
    pub(crate) cell_notes: BTreeMap<(u64, usize), String>,
    /// Text boxes, page headers and page footers.
    pub(crate) floating_texts: Vec<String>,
    pub(crate) pictures: Vec<Picture>,
}

/// A workbook's ZIP archive of XML parts.
pub(super) struct Package<'b> {
    archive: ZipArchive<Cursor<&'b [u8]>>,
    /// Limits the total bytes read, since several sheets may refer to the same part.
    read_budget: Budget,
    /// Maps sheet names to part paths.
    sheets: BTreeMap<String, String>,
    /// The writer has calculated nothing, and saved 0 as each formula's value.
    is_uncalculated: bool,
}

enum Node<'a> {
    Open(&'a str, &'a BytesStart<'a>),
    Close(&'a str),
    Text(&'a str),
}

fn is_set(tag: &BytesStart<'_>, flag: &str) -> bool {
    matches!(&*attribute(tag, flag), "1" | "true")
}

impl<'b> Package<'b> {
    pub(super) fn open(bytes: &'b [u8]) -> Result<Self, TableError> {
        let mut package = Self {
            archive: ZipArchive::new(Cursor::new(bytes)).map_err(workbook_error)?,
            read_budget: Budget::new(UNPACKED_BYTES_MAX, "bytes when unpacked"),
            sheets: BTreeMap::new(),
            is_uncalculated: false,
        };
        let mut roots = package.relationships("")?.into_values();
        let main = roots.find(|(kind, _)| kind == "officeDocument");
        let main = main.map_or_else(|| "xl/workbook.xml".to_owned(), |(_, part)| part);
        let (parts, mut sheets) = (package.relationships(&main)?, BTreeMap::new());
        let mut is_uncalculated = false;
        package.scan(&main, |node| match node {
            Node::Open("sheet", tag) => {
                let part = parts.get(&*attribute(tag, "id"));
                sheets.extend(part.map(|(_, part)| (attribute(tag, "name").into_owned(), part.clone())));
            }
            Node::Open("calcPr", tag) => is_uncalculated = is_set(tag, "fullCalcOnLoad"),
            _ => {}
        })?;
        Ok(Self {
            sheets,
            is_uncalculated,
            ..package
        })
    }

    pub(super) fn annotations(&mut self, sheet: &str) -> Result<Annotations, TableError> {
        let missing_sheet_error = || workbook_error("a sheet is missing");
        let part = self.sheets.get(sheet).cloned().ok_or_else(missing_sheet_error)?;
        let mut annotations = Annotations::default();
        let (mut position, mut in_value, mut is_string_formula, mut formula_lacks_value) =
            ((0_u64, 0), false, false, false);
        let mut header_footer: Option<String> = None;
        let is_uncalculated = self.is_uncalculated;
        let part_exists = self.scan(&part, |node| match node {
            Node::Open("row", tag) => {
                position = (attribute(tag, "r").parse().unwrap_or(position.0.saturating_add(1)), 0);
                annotations
                    .hidden_rows
                    .extend(is_set(tag, "hidden").then_some(position.0));
            }
            Node::Open("col", tag) => annotations.has_hidden_columns |= is_set(tag, "hidden"),
            Node::Open("c", tag) => {
                position = parse_cell_ref(&attribute(tag, "r")).unwrap_or(position);
                let cell_type = attribute(tag, "t");
                is_string_formula = cell_type == "str";
                // Excel stores a picture inside a cell as an error value (`t="e"`) with value metadata (`vm`).
                if cell_type == "e" && !attribute(tag, "vm").is_empty() {
                    annotations.pictures.push(Picture {
                        first_line: position.0,
                        ..Picture::default()
                    });
                }
            }
            Node::Open("oleObject", _) => annotations.pictures.push(Picture::default()),
            Node::Open("f", _) => formula_lacks_value = true,
            Node::Open("v" | "is", _) => {
                (in_value, formula_lacks_value) = (true, formula_lacks_value && !is_string_formula)
            }
            Node::Text(value) if in_value => formula_lacks_value &= is_uncalculated && value == "0",
            Node::Close("v" | "is") => in_value = false,
            Node::Close("c") => {
                annotations
                    .cell_notes
                    .extend(std::mem::take(&mut formula_lacks_value).then(|| (position, String::new())));
                position.1 += 1;
            }
            Node::Open("mergeCell", tag) => {
                let range = attribute(tag, "ref");
                if let Some((first, last)) = range
                    .split_once(':')
                    .and_then(|(a, b)| parse_cell_ref(a).zip(parse_cell_ref(b)))
                    && first.0 < last.0
                {
                    annotations.merged_ranges.insert((first.1, first.0), last.0);
                }
            }
            Node::Open("headerFooter", _) => header_footer = Some(String::new()),
            Node::Text(text) => header_footer.iter_mut().for_each(|buffer| buffer.push_str(text)),
            Node::Close("headerFooter") => annotations
                .floating_texts
                .extend(header_footer.take().as_deref().map(strip_format_codes)),
            _ => {}
        })?;
        if !part_exists {
            return Err(missing_sheet_error());
        }
        for (kind, part) in self.relationships(&part)?.into_values() {
            let (mut text, mut in_text) = (String::new(), false);
            let (mut anchor, mut in_row) = (Picture::default(), false);
            let attribute_in_rows =
                |tag: &BytesStart<'_>, name| attribute(tag, name).parse::<u64>().unwrap_or(0) / ROW_EMU;
            if kind == "comments" || kind == "drawing" {
                self.scan(&part, |node| match node {
                    Node::Open("comment", tag) => position = parse_cell_ref(&attribute(tag, "ref")).unwrap_or_default(),
                    Node::Open("twoCellAnchor" | "oneCellAnchor" | "absoluteAnchor", _) => anchor = Picture::default(),
                    Node::Open("row", _) => in_row = true,
                    Node::Close("row") => in_row = false,
                    Node::Text(row) if in_row => {
                        let line = row.trim().parse::<u32>().map_or(0, |row| u64::from(row) + 1);
                        match anchor.first_line {
                            0 => anchor.first_line = line,
                            _ => anchor.last_line = Some(line),
                        }
                    }
                    Node::Open("pos", tag) => anchor.first_line = attribute_in_rows(tag, "y") + 1,
                    Node::Open("ext", tag) => anchor.height_rows = anchor.height_rows.max(attribute_in_rows(tag, "cy")),
                    Node::Close("pic" | "blipFill") => annotations.pictures.push(anchor),
                    Node::Open("t", _) => in_text = true,
                    Node::Close("t") => in_text = false,
                    Node::Text(fragment) if in_text => text.push_str(fragment),
                    Node::Close("p") => text.push(' '),
                    Node::Close("comment") => drop(annotations.cell_notes.insert(position, std::mem::take(&mut text))),
                    Node::Close("txBody") => annotations.floating_texts.push(std::mem::take(&mut text)),
                    _ => {}
                })?;
            }
        }
        Ok(annotations)
    }

    /// Returns the relationships of `part`, as a map from id to (type, target path).
    fn relationships(&mut self, part: &str) -> Result<BTreeMap<String, (String, String)>, TableError> {
        let (folder, name) = part.rsplit_once('/').unwrap_or(("", part));
        let mut related = BTreeMap::new();
        self.scan(&resolve_path(folder, &format!("_rels/{name}.rels")), |node| {
            if let Node::Open("Relationship", tag) = node {
                let kind = attribute(tag, "Type").rsplit('/').next().unwrap_or_default().to_owned();
                related.insert(
                    attribute(tag, "Id").into_owned(),
                    (kind, resolve_path(folder, &attribute(tag, "Target"))),
                );
            }
        })?;
        Ok(related)
    }

    /// Visits the XML nodes of `part`. Returns false if the part does not exist.
    fn scan(&mut self, part: &str, mut visit: impl FnMut(Node<'_>)) -> Result<bool, TableError> {
        let Ok(member) = self.archive.by_name(part) else {
            return Ok(false);
        };
        let mut bytes = Vec::new();
        member
            .take(UNPACKED_BYTES_MAX + 1)
            .read_to_end(&mut bytes)
            .map_err(workbook_error)?;
        self.read_budget.spend(bytes.len() as u64)?;
        let text = String::from_utf8_lossy(&bytes);
        let mut reader = Reader::from_str(&text);
        reader.config_mut().expand_empty_elements = true;
        loop {
            match reader.read_event().map_err(workbook_error)? {
                Event::Start(tag) => visit(Node::Open(local_name(tag.name().0), &tag)),
                Event::End(tag) => visit(Node::Close(local_name(tag.name().0))),
                Event::Text(text) => visit(Node::Text(&text)),
                Event::CData(text) => visit(Node::Text(&text)),
                Event::GeneralRef(name) => visit(Node::Text(&unescape(&format!("&{};", &*name)).unwrap_or_default())),
                Event::Eof => return Ok(true),
                _ => {}
            }
        }
    }
}

fn local_name(name: &str) -> &str {
    let prefix_end = name.bytes().rposition(|byte| byte == b':');
    &name[prefix_end.map_or(0, |colon| colon + 1)..]
}

fn attribute<'t>(tag: &'t BytesStart<'_>, name: &str) -> Cow<'t, str> {
    let mut attributes = tag.attributes();
    let found = attributes
        .with_checks(false)
        .map_while(Result::ok)
        .find(|attr| local_name(attr.key.0) == name);
    match found.map(|attr| attr.value).unwrap_or_default() {
        value if !value.contains('&') => value,
        value => unescape(&value).unwrap_or_default().into_owned().into(),
    }
}

fn resolve_path(folder: &str, target: &str) -> String {
    let mut components = Vec::new();
    let folder = if target.starts_with('/') { "" } else { folder };
    for component in folder.split('/').chain(target.split('/')) {
        match component {
            "" | "." => {}
            ".." => drop(components.pop()),
            component => components.push(component),
        }
    }
    components.join("/")
}

/// Parses a cell reference such as `B7` into (line, column).
fn parse_cell_ref(reference: &str) -> Option<(u64, usize)> {
    let (letters, line) = reference.split_at(reference.find(|c: char| !c.is_ascii_uppercase())?);
    let letters = Some(letters).filter(|letters| (1..=3).contains(&letters.len()))?;
    let column = letters
        .bytes()
        .fold(0, |sum, letter| sum * 26 + usize::from(letter - b'@'));
    Some((line.parse().ok()?, column - 1))
}

/// Strips formatting codes such as `&C`, `&12`, `&KFF0000` and `&"Arial,Bold"` from a page header.
fn strip_format_codes(text: &str) -> String {
    let mut parts = text.split('&');
    let first = parts.next();
    let rest = parts.map(|part| match part.chars().next() {
        Some('"') => part[1..].split_once('"').map_or(part, |(_, text)| text),
        Some('K') => part.get(7..).unwrap_or_default(),
        Some('A'..='Z') => &part[1..],
        _ => part.trim_start_matches(|c: char| c.is_ascii_digit()),
    });
    Vec::from_iter(first.into_iter().chain(rest)).join(" ")
}
