//! Reads the spreadsheets of vessels and arrivals that a port file names.

use std::fs::File;
use std::io::Read as _;
use std::path::Path;

use portcullis_documents::table::devices::to_iso_time;
use portcullis_documents::table::{Locale, Row, Table};

use super::read::{VESSELS_MAX, find_terminal};
use super::schema::{PER_HOUR_MAX, PortShape, VESSEL_CONTAINERS_MAX};
use super::{ListedArrival, PortFile, PortTime, PortVessel};
use crate::error::Problem;
use crate::origin::Origin;
use crate::validator::Validator;

const SHEET_BYTES_MAX: u64 = 16 << 20;
const ARRIVALS_MAX: usize = 200_000;
const TIME_COLUMNS: [&str; 3] = ["arrives", "ready", "due"];

/// The layout of one kind of spreadsheet.
struct SheetKind<Item> {
    /// The key of the port file that names it.
    key: &'static str,
    required_columns: &'static [&'static str],
    rows_max: usize,
    convert: fn(&PortFile, &Cells<'_>) -> Result<Item, CellError>,
}

/// A row whose cells are found by the names of their columns.
struct Cells<'a> {
    table: &'a Table,
    row: Row<'a>,
    /// Whether the sheet's dates start with the day, if any of them shows it.
    day_first: Option<bool>,
}

/// The name of a column, and what is wrong with its cell.
type CellError = (&'static str, String);

/// Adds the rows of the spreadsheets to `port`. Each reports only its first invalid cell.
pub(super) fn add_to(port: &mut PortFile, shape: &PortShape, folder: &Path, validator: &mut Validator<'_>) {
    if let Some(name) = &shape.vessels_file {
        let kind = SheetKind {
            key: "vessels_file",
            required_columns: &["terminal", "arrives", "containers", "per_hour"],
            rows_max: VESSELS_MAX - port.vessels.len(),
            convert: vessel,
        };
        let vessels = kind.read(&folder.join(name), port, validator);
        port.vessels.extend(vessels);
    }
    if let Some(name) = &shape.arrivals_file {
        let kind = SheetKind {
            key: "arrivals_file",
            required_columns: &["terminal", "ready"],
            rows_max: ARRIVALS_MAX,
            convert: arrival,
        };
        port.arrivals = kind.read(&folder.join(name), port, validator);
    }
}

impl<Item> SheetKind<Item> {
    fn read(&self, path: &Path, port: &PortFile, validator: &mut Validator<'_>) -> Vec<Item> {
        let mut items = Vec::new();
        let table = match self.read_table(path) {
            Ok(table) => table,
            Err(message) => {
                validator.reject(self.key, message);
                return items;
            }
        };
        let day_first = date_order(&table);
        for row in table.rows() {
            let cells = Cells {
                table: &table,
                row,
                day_first,
            };
            match (self.convert)(port, &cells) {
                Ok(item) => items.push(item),
                Err(error) => {
                    validator.problems.push(cells.problem(path, error));
                    break;
                }
            }
        }
        items
    }

    fn read_table(&self, path: &Path) -> Result<Table, String> {
        let mut bytes = Vec::new();
        File::open(path)
            .and_then(|file| file.take(SHEET_BYTES_MAX + 1).read_to_end(&mut bytes))
            .map_err(|error| format!("cannot read {}: {error}", path.display()))?;
        if bytes.len() as u64 > SHEET_BYTES_MAX {
            return Err("the spreadsheet exceeds the limit of 16 MiB".to_owned());
        }
        let columns = self.required_columns.join(", ");
        let table = Table::read(&bytes, self.required_columns)
            .map_err(|error| format!("{error}. The first row must name the columns {columns}"))?;
        match table.rows().count() {
            rows if rows > self.rows_max => Err(format!("it has {rows} rows, but only {} fit", self.rows_max)),
            _ => Ok(table),
        }
    }
}

/// Returns whether the dates of a sheet start with the day, if some can be read in only that order.
fn date_order(table: &Table) -> Option<bool> {
    let columns = Vec::from_iter(TIME_COLUMNS.into_iter().filter_map(|name| table.column(name)));
    let mut proven = Vec::new();
    for row in table.rows() {
        let texts = columns.iter().map(|column| row.text(*column));
        for text in texts.filter(|text| text.parse::<PortTime>().is_err()) {
            let [day_first, month_first] = [true, false].map(|order| to_iso_time(text, order).is_some());
            proven.extend((day_first != month_first).then_some(day_first));
        }
    }
    Locale::default().day_first(proven)
}

/// Parses a time in a port file's forms, or in those of a spreadsheet program.
fn parse_time(text: &str, day_first: Option<bool>) -> Result<PortTime, String> {
    text.parse().or_else(|forms: &str| {
        let [first, second] = [true, false].map(|order| to_iso_time(text, day_first.unwrap_or(order)));
        if first != second {
            return Err("the sheet does not show whether the day or the month is first; write 2027-03-01 06:00, or save it as .xlsx".to_owned());
        }
        first.and_then(|iso| iso.parse().ok()).ok_or_else(|| forms.to_owned())
    })
}

impl Cells<'_> {
    /// Parses a cell. That of a missing column is empty.
    fn parse<T>(&self, name: &'static str, parse: impl FnOnce(&str) -> Result<T, String>) -> Result<T, CellError> {
        let text = self.table.column(name).map(|column| self.row.code(column));
        parse(&text.unwrap_or_default()).map_err(|message| (name, message))
    }

    fn time(&self, name: &'static str) -> Result<PortTime, CellError> {
        self.parse(name, |text| parse_time(text, self.day_first))
    }

    fn count(&self, name: &'static str, max: u32) -> Result<u32, CellError> {
        // `Row::code` would read the thousands in `3.000` as 3.
        let text = self.table.column(name).map_or("", |column| self.row.text(column));
        let digits = text.replace(char::is_whitespace, "");
        let count = digits.parse().ok().filter(|count| (1..=max).contains(count));
        count.ok_or_else(|| (name, format!("expected an integer from 1 to {max}, in digits only")))
    }

    fn problem(&self, path: &Path, (name, what): CellError) -> Problem {
        let column = self.table.column(name).unwrap_or(0);
        Problem {
            origin: Some(Origin::File {
                path: path.into(),
                line: self.row.line as usize,
                column: column + 1,
            }),
            key: name.to_owned(),
            value: Some(format!("{:?}", self.row.cell_location(column).value)),
            what,
        }
    }
}

fn vessel(port: &PortFile, cells: &Cells<'_>) -> Result<PortVessel, CellError> {
    let terminal = cells.parse("terminal", |name| find_terminal(&port.terminals, name))?;
    let vessel = PortVessel {
        name: cells.parse("name", |name| Ok(name.to_owned()))?,
        terminal: terminal.id.clone(),
        arrives: cells.time("arrives")?,
        containers: cells.count("containers", VESSEL_CONTAINERS_MAX)?,
        per_hour: cells.count("per_hour", PER_HOUR_MAX)?,
    };
    vessel.check_duration().map_err(|why| ("per_hour", why.to_owned()))?;
    Ok(vessel)
}

fn arrival(port: &PortFile, cells: &Cells<'_>) -> Result<ListedArrival, CellError> {
    let terminal = cells.parse("terminal", |name| find_terminal(&port.terminals, name))?;
    let cargo = cells.parse("cargo", |name| find_cargo(port, name))?;
    if let Some(index) = cargo {
        let checked = port.check_sensors(terminal, Some(&port.cargo[index]));
        checked.map_err(|lack| ("cargo", format!("{lack}; add one to [[lanes]]")))?;
    }
    Ok(ListedArrival {
        terminal: terminal.id.clone(),
        ready: cells.time("ready")?,
        cargo,
        due: cells.parse("due", |text| parse_deadline(text, cells.day_first))?,
        is_selected: cells.parse("selected", |text| match text.to_lowercase().as_str() {
            "" => Ok(false),
            "yes" => Ok(true),
            _ => Err("expected yes, or an empty cell".to_owned()),
        })?,
    })
}

fn parse_deadline(text: &str, day_first: Option<bool>) -> Result<Option<PortTime>, String> {
    match (!text.is_empty()).then(|| parse_time(text, day_first)).transpose()? {
        Some(time) if time.date().is_none() => Err("expected a time with its date, or an empty cell".to_owned()),
        time => Ok(time),
    }
}

fn find_cargo(port: &PortFile, name: &str) -> Result<Option<usize>, String> {
    match port.cargo.iter().position(|kind| kind.name == name) {
        None if !name.is_empty() => Err("expected the name of a [[cargo]], or an empty cell".to_owned()),
        index => Ok(index),
    }
}
