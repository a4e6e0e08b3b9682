//! Parses a port's own lists of parties, vessels and containers, with one entry per row of a CSV file or workbook.

use super::cell_names::{CommaMode, add_split_names};
use super::cell_numbers::extract_identifiers;
use super::table::{self, Header, Row, Table};
use super::unread::UnreadContent;
use super::workbook::{Sheet, UNREADABLE_CELL};
use super::{ParsedList, check_limit, quoted};
use crate::error::ListError;
use crate::list::{
    Entry, EntryKind, Format, IdentifierKind, MAX_ENTRIES, is_container_number, is_imo_number, normalize_identifier,
};
use portcullis_domain::equipment::EquipmentId;

#[derive(Clone, Copy, PartialEq, Eq)]
enum Column {
    Name(EntryKind),
    NamePart,
    Aliases {
        weak: bool,
    },
    Identifier(IdentifierKind),
    Kind,
    Reference,
    Programme,
    Address,
    Country,
    /// A column that is ignored because it contains no listed names.
    Remark,
}

impl Column {
    fn is_primary_name(self) -> bool {
        matches!(self, Self::Name(_) | Self::NamePart)
    }
}

/// The header of the name column in OpenSanctions exports. It is ambiguous, so it is used only if there is no other
/// name column.
const CAPTION_HEADER: &str = "caption";
/// A shorter identifier extracted from part of a cell would match unrelated numbers.
const MIN_EXTRACTED_IDENTIFIER_LEN: usize = 6;
/// The error values that spreadsheets write to exported files.
const SPREADSHEET_ERRORS: [&str; 12] = [
    "#N/A", "#REF!", "#NAME?", "#VALUE!", "#DIV/0!", "#NUM!", "#NULL!", "#SPILL!", "#ERROR!", "#NV", "#BEZUG!",
    "#WERT!",
];

/// Header synonyms, as lower-case letters and digits.
const COLUMNS: [(Column, &str); 20] = [
    (
        Column::Name(EntryKind::Party),
        "name names fullname party partyname entity entityname trader tradername importer importername exporter \
         exportername consignee consigneename consignor consignorname shipper shippername nom nombre naam",
    ),
    (
        Column::Name(EntryKind::Organisation),
        "company companyname organisation organisationname organization organizationname businessname firma \
         firmenname raisonsociale empresa razonsocial",
    ),
    (Column::Name(EntryKind::Person), "person personname individual"),
    (
        Column::Name(EntryKind::Vessel),
        "vessel vesselname ship shipname schiff navire buque",
    ),
    (
        Column::NamePart,
        "firstname givenname middlename lastname surname familyname vorname nachname prenom",
    ),
    (
        Column::Aliases { weak: false },
        "alias aliases aka alsoknownas othernames alternativenames formername formernames altname altnames akas fka \
         alternativename alternatename alternatenames othername previousname previousnames tradename tradenames tradingname \
         tradingas dba aliasname aliasnames aliasnamen",
    ),
    (Column::Aliases { weak: true }, "weakalias weakaliases"),
    (
        Column::Identifier(IdentifierKind::Imo),
        "imo imono imonr imonumber vesselimo",
    ),
    (
        Column::Identifier(IdentifierKind::Container),
        "container containers containerid containerno containernr containernumber containernummer equipmentid \
         equipmentnumber conteneur contenedor",
    ),
    (
        Column::Identifier(IdentifierKind::Registration),
        "registration registrationid registrationno registrationnumber regno companyno companynumber lei duns",
    ),
    (
        Column::Identifier(IdentifierKind::Tax),
        "tax taxid taxno taxnumber tin vat vatid vatno vatnumber",
    ),
    (
        Column::Identifier(IdentifierKind::Eori),
        "eori eorino eorinr eorinumber",
    ),
    (
        Column::Identifier(IdentifierKind::Passport),
        "passport passportno passportnumber",
    ),
    (
        Column::Identifier(IdentifierKind::Other),
        "identifier identifiers idnumber mmsi callsign seal seals sealno sealnumber mrn",
    ),
    (Column::Kind, "kind type entitytype partytype typ"),
    (Column::Reference, "id ref reference entryid"),
    (
        Column::Programme,
        "programme program programmes programs reason list regime grund motif motivo",
    ),
    (
        Column::Address,
        "address addresses addressline street city town postcode postalcode zip adresse anschrift strasse plz ort direccion",
    ),
    (
        Column::Country,
        "country countries countrycode nationality flag land pays pais",
    ),
    (
        Column::Remark,
        "comment comments note notes remark remarks bemerkung bemerkungen date added addedby listed listedon source status",
    ),
];

fn column_for_header(name: &str) -> Option<Column> {
    let find = |name: &str| {
        let mut columns = COLUMNS.iter();
        let found = columns.find(|(_, names)| names.split(' ').any(|synonym| synonym == name));
        found.map(|(column, _)| *column)
    };
    // "Alias 2" is another alias, but "Name 2" may be the second line of a name.
    let numbered = || find(name.trim_end_matches(|c: char| c.is_ascii_digit()));
    let is_repeatable =
        |column: &Column| matches!(column, Column::Aliases { .. } | Column::Identifier(_) | Column::Address);
    find(name).or_else(|| numbered().filter(is_repeatable))
}

/// Returns whether a cell with this text indicates the header row. Words that also occur in title rows are excluded.
pub(super) fn is_header_cell(name: &str) -> bool {
    column_for_header(name).is_some_and(|column| !matches!(column, Column::Address | Column::Country | Column::Remark))
}

pub(super) fn read_csv(table: &Table<'_>, warnings: &mut Vec<String>) -> Result<ParsedList, ListError> {
    let columns = classify_columns(&table.header, "", warnings)?;
    let known = Vec::from_iter(columns.iter().map(Option::is_some));
    let (mut entries, mut unread) = (Vec::new(), UnreadContent::default());
    table
        .rows_above_header()
        .for_each(|row| record_title_row(&mut unread, "", &row));
    let (mut rows, mut has_names) = (table.rows().peekable(), false);
    while let Some(row) = rows.next() {
        let row = row?;
        // People omit trailing empty cells, so a short row counts as truncation only if it is the last row and has no
        // line break.
        let is_truncated =
            rows.peek().is_none() && !table.text.ends_with(['\n', '\r']) && row.cells.len() < columns.len();
        if is_truncated || table::has_extra_values(&row, columns.len()) {
            return Err(table::width_error(&row, columns.len(), is_truncated));
        }
        unread.record_row("", &table.header, &known, &row);
        has_names |= has_name(&row, &columns);
        record_unreadable_cell(&mut unread, "", &table.header, &columns, &row);
        entries.extend(parse_entry(&row, &columns, &format!("line {}", row.line), warnings));
        check_limit(entries.len(), MAX_ENTRIES, "entries")?;
    }
    record_suspected_name_column(&mut unread, has_names, &entries);
    Ok(ParsedList {
        unread,
        ..ParsedList::new(Format::PlainCsv, None, entries)
    })
}

fn has_name(row: &Row, columns: &[Option<Column>]) -> bool {
    let mut columns = columns.iter().enumerate();
    columns.any(|(index, column)| {
        column.is_some_and(Column::is_primary_name) && row.get(index).contains(char::is_alphanumeric)
    })
}

/// If the table has no primary names, records the first unrecognised text column as the one that probably holds them.
/// Tables that list only containers are exempt.
fn record_suspected_name_column(unread: &mut UnreadContent, has_names: bool, entries: &[Entry]) {
    let is_container = |entry: &Entry| {
        entry.names.is_empty()
            && entry
                .identifiers
                .iter()
                .all(|identifier| identifier.kind == IdentifierKind::Container)
    };
    if let Some(column) = unread
        .text_column
        .take()
        .filter(|_| !has_names && !entries.iter().all(is_container))
    {
        unread.suspected_name_column.get_or_insert(column);
    }
}

fn is_unreadable_cell(cell: &str) -> bool {
    cell == UNREADABLE_CELL || SPREADSHEET_ERRORS.contains(&cell)
}

fn record_unreadable_cell(
    unread: &mut UnreadContent,
    sheet_prefix: &str,
    header: &Header,
    columns: &[Option<Column>],
    row: &Row,
) {
    let is_screened =
        |column: Column| column.is_primary_name() || matches!(column, Column::Aliases { .. } | Column::Identifier(_));
    if let Some(index) =
        (0..columns.len()).find(|index| columns[*index].is_some_and(is_screened) && is_unreadable_cell(row.get(*index)))
    {
        unread.cell_error.get_or_insert_with(|| {
            row.error(format!(
                "{sheet_prefix}column {} has an error, a date or a formula without a result; enter the value as text, or clear the cell",
                quoted(header.row.get(index))
            ))
        });
    }
}

/// Records a row above the header as unread. Such a row is usually a title, but may be an entry.
fn record_title_row(unread: &mut UnreadContent, sheet_prefix: &str, row: &Row) {
    unread.record(
        format!("{sheet_prefix}line {}, above the header", row.line),
        row.cells.as_slice(),
    );
}

/// Reads every sheet that has a header.
pub(super) fn read_workbook(sheets: &[Sheet], warnings: &mut Vec<String>) -> Result<ParsedList, ListError> {
    let (mut entries, mut unread) = (Vec::new(), UnreadContent::default());
    let mut only_unknown_sheets = None;
    for sheet in sheets.iter().filter(|sheet| !sheet.rows.is_empty()) {
        let sheet_prefix = format!("sheet {}, ", quoted(&sheet.name));
        let header = Header::find(sheet.rows.iter().cloned(), is_header_cell);
        let layout = header.and_then(|header| Some((classify_columns(&header, &sheet_prefix, warnings).ok()?, header)));
        *only_unknown_sheets.get_or_insert(true) &= layout.is_none();
        let Some((columns, header)) = layout else {
            warnings.push(format!(
                "sheet {} was skipped: it has no name or identifier column",
                quoted(&sheet.name)
            ));
            continue;
        };
        let known = Vec::from_iter(columns.iter().map(Option::is_some));
        let rows_above_header = sheet.rows.iter().take_while(|row| row.line < header.row.line);
        rows_above_header.for_each(|row| record_title_row(&mut unread, &sheet_prefix, row));
        let (first_entry, mut has_names) = (entries.len(), false);
        for row in sheet.rows.iter().filter(|row| row.line > header.row.line) {
            unread.record_row(&sheet_prefix, &header, &known, row);
            has_names |= has_name(row, &columns);
            record_unreadable_cell(&mut unread, &sheet_prefix, &header, &columns, row);
            entries.extend(parse_entry(
                row,
                &columns,
                &format!("{sheet_prefix}row {}", row.line),
                warnings,
            ));
            check_limit(entries.len(), MAX_ENTRIES, "entries")?;
        }
        record_suspected_name_column(&mut unread, has_names, &entries[first_entry..]);
    }
    if only_unknown_sheets == Some(true) {
        return Err(ListError::Unsupported(
            "no sheet has a name or identifier column".to_owned(),
        ));
    }
    Ok(ParsedList {
        unread,
        ..ParsedList::new(Format::PlainXlsx, None, entries)
    })
}

fn classify_columns(
    header: &Header,
    sheet_prefix: &str,
    warnings: &mut Vec<String>,
) -> Result<Vec<Option<Column>>, ListError> {
    let mut columns: Vec<Option<Column>> = header.names.iter().map(|name| column_for_header(name)).collect();
    if let Some(index) = header.position(&[CAPTION_HEADER])
        && !columns.iter().flatten().any(|column| column.is_primary_name())
    {
        columns[index] = Some(Column::Name(EntryKind::Party));
    }
    let matchable = |column: &Column| matches!(column, Column::Name(_) | Column::NamePart | Column::Identifier(_));
    if !columns.iter().flatten().any(matchable) {
        return Err(ListError::Unsupported(
            "its header has no name or identifier column".to_owned(),
        ));
    }
    let ignored = header
        .row
        .cells
        .iter()
        .zip(&columns)
        .filter(|(name, column)| column.is_none() && !name.is_empty());
    let ignored = Vec::from_iter(ignored.map(|(name, _)| quoted(name)));
    if !ignored.is_empty() {
        warnings.push(format!("{sheet_prefix}ignored columns: {}", ignored.join(", ")));
    }
    Ok(columns)
}

fn parse_entry(row: &Row, columns: &[Option<Column>], location: &str, warnings: &mut Vec<String>) -> Option<Entry> {
    let cells = columns
        .iter()
        .enumerate()
        .filter_map(|(index, column)| Some(((*column)?, row.get(index))));
    let cells: Vec<(Column, &str)> = cells
        .filter(|(_, cell)| !cell.is_empty() && !is_unreadable_cell(cell))
        .collect();
    let cells_of = |wanted: Column| {
        cells
            .iter()
            .filter(move |(column, _)| *column == wanted)
            .map(|(_, cell)| *cell)
    };
    let mut entry = Entry::new(cells_of(Column::Reference).next().unwrap_or(location), EntryKind::Party);
    let mut kind = cells_of(Column::Kind).find_map(EntryKind::from_label);
    entry.add_name(&Vec::from_iter(cells_of(Column::NamePart)).join(" "), false);
    if !entry.names.is_empty() {
        kind.get_or_insert(EntryKind::Person);
    }
    for &(column, cell) in &cells {
        match column {
            Column::Name(_)
                if kind == Some(EntryKind::Container) && is_container_number(&normalize_identifier(cell)) =>
            {
                entry.add_identifier(IdentifierKind::Container, cell);
            }
            Column::Name(implied_kind) => {
                if cell.contains('\n') {
                    warnings.push(format!("{location}: the name spans several lines; check the quotes"));
                }
                if cell.contains('\u{1b}') {
                    warnings.push(format!("{location}: the name has terminal colour codes; remove them"));
                }
                if ["total", "totals", "grandtotal", "sum", "summe", "gesamt"]
                    .contains(&table::normalize_header(cell).as_str())
                {
                    warnings.push(format!("{location} was read as an entry; remove it if it is a total"));
                }
                kind.get_or_insert(implied_kind);
                entry.add_name(cell, false);
                split_names_with_warning(&mut entry, cell, false, CommaMode::Unknown, location, warnings);
            }
            Column::Identifier(identifier) => add_identifiers(&mut entry, identifier, cell, location, warnings),
            Column::Programme => entry.add_programme(cell),
            Column::Country => entry.add_country(cell),
            _ => {}
        }
    }
    entry.add_address(cells_of(Column::Address));
    for weak in [false, true] {
        for alias in cells_of(Column::Aliases { weak }).flat_map(|cell| cell.split([';', '|', '\n'])) {
            entry.add_name(alias, weak);
            // "Tolvane, Mirko" is one name.
            let is_list = kind != Some(EntryKind::Person) || alias.split(',').all(|part| part.trim().contains(' '));
            let commas = if is_list {
                CommaMode::Separator
            } else {
                CommaMode::Unknown
            };
            split_names_with_warning(&mut entry, alias, weak, commas, location, warnings);
        }
    }
    entry.kind = match (kind, entry.identifiers.first().map(|identifier| identifier.kind)) {
        (None | Some(EntryKind::Party), Some(IdentifierKind::Imo)) => EntryKind::Vessel,
        (None, Some(IdentifierKind::Container)) => EntryKind::Container,
        (kind, _) => kind.unwrap_or(EntryKind::Party),
    };
    if entry.names.is_empty() && entry.identifiers.is_empty() {
        warnings.push(format!("{location} was skipped: it has no name and no identifier"));
        return None;
    }
    entry.shrink_to_fit();
    Some(entry)
}

fn split_names_with_warning(
    entry: &mut Entry,
    cell: &str,
    weak: bool,
    commas: CommaMode,
    location: &str,
    warnings: &mut Vec<String>,
) {
    let count_before = entry.names.len();
    if add_split_names(entry, cell, weak, commas) > 0 {
        let names = Vec::from_iter(
            entry.names[count_before..]
                .iter()
                .take(5)
                .map(|name| quoted(&name.text)),
        )
        .join(", ");
        warnings.push(format!(
            "{location}: a cell seems to hold more than one name, and was also read as {names}"
        ));
    }
}

fn add_identifiers(entry: &mut Entry, kind: IdentifierKind, cell: &str, location: &str, warnings: &mut Vec<String>) {
    let parts = cell
        .split([';', '|', '\n'])
        .flat_map(|part| match integer_digits(part) {
            Some(digits) => vec![digits],
            None => part
                .split(',')
                .flat_map(|item| item.split(" / "))
                .map(|item| integer_digits(item).unwrap_or_else(|| item.to_owned()))
                .collect(),
        });
    for text in &Vec::from_iter(parts) {
        if text.to_ascii_uppercase().contains("E+") {
            let problem = "was rounded by a spreadsheet and matches nothing; format the column as text";
            warnings.push(format!("{location}: the {kind} {} {problem}", quoted(text)));
        }
        let value = normalize_identifier(text);
        let container = EquipmentId::new(&value).ok();
        let container = container.filter(|_| kind == IdentifierKind::Container);
        let completed = container.as_ref().and_then(EquipmentId::completed);
        let corrections = container.as_ref().map_or_else(Vec::new, EquipmentId::corrections);
        if !corrections.is_empty() {
            warnings.push(format!(
                "{location}: the {kind} {} is not valid; it also matches the valid numbers that differ in one character",
                quoted(text)
            ));
        }
        let expected_format = match kind {
            _ if matches!(value.as_str(), "" | "NA" | "NONE" | "UNKNOWN") => continue,
            IdentifierKind::Imo if !is_imo_number(&value) => Some("7 digits"),
            _ if completed.is_some() || !corrections.is_empty() => None,
            IdentifierKind::Container if !is_container_number(&value) => Some("4 letters and 7 digits"),
            _ => None,
        };
        let mut extracted = extract_identifiers(text);
        extracted.retain(|number| {
            let number = normalize_identifier(number);
            number != value
                && match kind {
                    IdentifierKind::Imo => is_imo_number(&number),
                    IdentifierKind::Container => is_container_number(&number),
                    _ => number.len() >= MIN_EXTRACTED_IDENTIFIER_LEN,
                }
        });
        if let Some(expected_format) = expected_format {
            let effect = match extracted.is_empty() {
                true => "it matches only as written".to_owned(),
                false => format!("it was also read as {}", quoted(&extracted.join(", "))),
            };
            warnings.push(format!(
                "{location}: the {kind} {} should have {expected_format}; {effect}",
                quoted(text)
            ));
        }
        entry.add_identifier(kind, text);
        extracted.extend(completed.iter().chain(&corrections).map(ToString::to_string));
        extracted.iter().for_each(|number| entry.add_identifier(kind, number));
    }
}

/// Recovers the digits of an integer that was exported with number formatting: "9000003.0", "9,000,003" or
/// "9.000003E+06".
fn integer_digits(text: &str) -> Option<String> {
    let is_digits = |text: &str| !text.is_empty() && text.bytes().all(|byte| byte.is_ascii_digit());
    let text = text.trim();
    if let Some((mantissa, exponent)) = text.split_once(['E', 'e']) {
        let (first, rest) = mantissa.split_once(['.', ','])?;
        let (exact, zeros) = rest.split_at_checked(exponent.strip_prefix('+')?.parse().ok()?)?;
        let digits = [first, exact].concat();
        return (is_digits(&digits) && zeros.bytes().all(|byte| byte == b'0')).then_some(digits);
    }
    let whole = [".0", ",0", ".00", ",00"].iter().find_map(|end| text.strip_suffix(end));
    let groups = Vec::from_iter(whole.unwrap_or(text).split(','));
    let grouped = groups[0].len() <= 3 && groups[1..].iter().all(|group| group.len() == 3);
    let digits = groups.concat();
    (is_digits(&digits) && (groups.len() == 1 || grouped)).then_some(digits)
}
