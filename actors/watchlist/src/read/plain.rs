//! Local lists of parties, vessels and containers: one entry per row of a CSV file or workbook.

use super::table::{self, Header, Row, Table};
use super::workbook::Sheet;
use super::{Parsed, check_limit, quoted};
use crate::error::ListError;
use crate::list::{
    Entry, EntryKind, Format, IdentifierKind, MAX_ENTRIES, is_container_number, is_imo_number, normalize_identifier,
};

#[derive(Clone, Copy, PartialEq, Eq)]
enum Column {
    Name(EntryKind),
    NamePart,
    Aliases { weak: bool },
    Identifier(IdentifierKind),
    Kind,
    Reference,
    Programme,
}

/// Header synonyms, as lower-case letters and digits.
const COLUMNS: [(Column, &str); 17] = [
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
        "alias aliases aka alsoknownas othernames alternativenames formername formernames",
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
];

fn column(name: &str) -> Option<Column> {
    let found = COLUMNS
        .iter()
        .find(|(_, names)| names.split(' ').any(|synonym| synonym == name));
    found.map(|(column, _)| *column)
}

pub(super) fn is_column(name: &str) -> bool {
    column(name).is_some()
}

pub(super) fn read_csv(table: &Table<'_>, warnings: &mut Vec<String>) -> Result<Parsed, ListError> {
    let columns = columns(&table.header, "", warnings)?;
    let mut entries = Vec::new();
    let mut rows = table.rows().peekable();
    while let Some(row) = rows.next() {
        let row = row?;
        // People omit trailing empty cells, so a short row counts as truncation only if the text ends inside it.
        let cut = rows.peek().is_none() && !table.text.ends_with(['\n', '\r']) && row.cells.len() < columns.len();
        if cut || table::has_surplus(&row, columns.len()) {
            return Err(table::width_error(&row, columns.len(), cut));
        }
        entries.extend(entry(&row, &columns, &format!("line {}", row.line), warnings));
        check_limit(entries.len(), MAX_ENTRIES, "entries")?;
    }
    Ok(Parsed {
        format: Format::PlainCsv,
        published: None,
        entries,
    })
}

/// Reads every sheet that has a header.
pub(super) fn read_workbook(sheets: &[Sheet], warnings: &mut Vec<String>) -> Result<Parsed, ListError> {
    let mut entries = Vec::new();
    let mut only_unknown_sheets = None;
    for sheet in sheets.iter().filter(|sheet| !sheet.rows.is_empty()) {
        let prefix = format!("sheet {}, ", quoted(&sheet.name));
        let header = Header::find(sheet.rows.iter().cloned(), is_column);
        let found = header.and_then(|header| Some((columns(&header, &prefix, warnings).ok()?, header.row.line)));
        *only_unknown_sheets.get_or_insert(true) &= found.is_none();
        let Some((columns, header_line)) = found else {
            warnings.push(format!(
                "sheet {} was skipped: it has no name or identifier column",
                quoted(&sheet.name)
            ));
            continue;
        };
        for row in sheet.rows.iter().filter(|row| row.line > header_line) {
            entries.extend(entry(row, &columns, &format!("{prefix}row {}", row.line), warnings));
            check_limit(entries.len(), MAX_ENTRIES, "entries")?;
        }
    }
    if only_unknown_sheets == Some(true) {
        return Err(ListError::Unsupported(
            "no sheet has a name or identifier column".to_owned(),
        ));
    }
    Ok(Parsed {
        format: Format::PlainXlsx,
        published: None,
        entries,
    })
}

fn columns(header: &Header, prefix: &str, warnings: &mut Vec<String>) -> Result<Vec<Option<Column>>, ListError> {
    let columns: Vec<Option<Column>> = header.names.iter().map(|name| column(name)).collect();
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
        warnings.push(format!("{prefix}ignored columns: {}", ignored.join(", ")));
    }
    Ok(columns)
}

fn entry(row: &Row, columns: &[Option<Column>], place: &str, warnings: &mut Vec<String>) -> Option<Entry> {
    let cells = columns
        .iter()
        .enumerate()
        .filter_map(|(at, column)| Some(((*column)?, row.get(at))));
    let cells: Vec<(Column, &str)> = cells.filter(|(_, cell)| !cell.is_empty()).collect();
    let of = |wanted: Column| {
        cells
            .iter()
            .filter(move |(column, _)| *column == wanted)
            .map(|(_, cell)| *cell)
    };
    let mut entry = Entry::new(of(Column::Reference).next().unwrap_or(place), EntryKind::Party);
    let mut kind = of(Column::Kind).find_map(EntryKind::from_label);
    entry.add_name(&Vec::from_iter(of(Column::NamePart)).join(" "), false);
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
            Column::Name(implied) => {
                if cell.contains('\n') {
                    warnings.push(format!("{place}: the name spans several lines; check the quotes"));
                }
                kind.get_or_insert(implied);
                entry.add_name(cell, false);
            }
            Column::Identifier(identifier) => add_identifiers(&mut entry, identifier, cell, place, warnings),
            Column::Programme => entry.add_programme(cell),
            _ => {}
        }
    }
    for weak in [false, true] {
        for alias in of(Column::Aliases { weak }).flat_map(|cell| cell.split([';', '|', '\n'])) {
            entry.add_name(alias, weak);
        }
    }
    entry.kind = match (kind, entry.identifiers.first().map(|identifier| identifier.kind)) {
        (None | Some(EntryKind::Party), Some(IdentifierKind::Imo)) => EntryKind::Vessel,
        (None, Some(IdentifierKind::Container)) => EntryKind::Container,
        (kind, _) => kind.unwrap_or(EntryKind::Party),
    };
    if entry.names.is_empty() && entry.identifiers.is_empty() {
        warnings.push(format!("{place} was skipped: it has no name and no identifier"));
        return None;
    }
    Some(entry)
}

fn add_identifiers(entry: &mut Entry, kind: IdentifierKind, cell: &str, place: &str, warnings: &mut Vec<String>) {
    for text in cell.split([';', '|', ',', '\n']) {
        let value = normalize_identifier(text);
        let expected = match kind {
            _ if matches!(value.as_str(), "" | "NA" | "NONE" | "UNKNOWN") => continue,
            IdentifierKind::Imo if !is_imo_number(&value) => Some("7 digits"),
            IdentifierKind::Container if !is_container_number(&value) => Some("4 letters and 7 digits"),
            _ => None,
        };
        if let Some(expected) = expected {
            warnings.push(format!(
                "{place}: the {kind} {} should have {expected}; it matches only as written",
                quoted(text)
            ));
        }
        entry.add_identifier(kind, text);
    }
}
