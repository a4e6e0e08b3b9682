//! Reader of container lists: CSV or xlsx with a row for each container, or for each goods item.
//!
//! Only the container column is required. Rows with the same container and reference are one manifest.

mod cells;
mod columns;
#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, BTreeSet};

use portcullis_domain::document::LIST_FORMAT;
use portcullis_domain::equipment::EquipmentId;
use portcullis_domain::finding::{Finding, FindingCode};
use portcullis_domain::id::Digest;
use portcullis_domain::manifest::{
    Document, FINDINGS_MAX, GOODS_ITEMS_MAX, GoodsItem, Manifest, PARTIES_MAX, Party, PartyRole, Personal, SEALS_MAX,
};
use thiserror::Error;

use self::cells::{Cells, Placed, split_unit};
use self::columns::Column;
use crate::declaration::DeclaredContainer;
use crate::file_type;
use crate::table::{Place, Table, TableError, shortened};

/// Maximum number of rows in a list.
pub const ROWS_MAX: usize = 250_000;

const PARTIES: [(Column, PartyRole); 3] = [
    (Column::Importer, PartyRole::Importer),
    (Column::Exporter, PartyRole::Exporter),
    (Column::Carrier, PartyRole::Carrier),
];

/// A parsed container list.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ContainerList {
    /// It is an Excel workbook.
    pub workbook: bool,
    /// One for each container and reference, in the order of their first rows.
    pub rows: Vec<Listed>,
    /// Every text that may name a party, also from columns that are not used.
    pub names: BTreeSet<String>,
    /// Columns and rows that are not used.
    pub findings: Vec<Finding>,
}

/// What a list says about one container.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Listed {
    /// Its first line, from 1.
    pub line: u64,
    /// The container, or the text in its cell if that is no container number.
    pub container: Result<DeclaredContainer, String>,
}

/// Why a list is rejected as a whole.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
pub enum ListError {
    /// The file is not a table with a container column.
    #[error(transparent)]
    Table(#[from] TableError),
    /// Two columns mean the same.
    #[error("the columns {0:?} and {1:?} mean the same; rename or remove one")]
    Twice(String, String),
    /// A number that can be read in two ways.
    #[error(
        "line {}, column {:?}: {:?} may have decimals or a thousands separator; write it without a thousands separator, \
         and with one or two decimals if any",
        .0.line, .0.column, .0.value
    )]
    Ambiguous(Place),
    /// Goods that belong to no container.
    #[error(
        "line {0} has goods or parties but no container number; repeat the number in each row, and unmerge merged cells"
    )]
    Orphan(u64),
    /// Nothing below the header.
    #[error("the list has a header but no container; add a row for each container")]
    Empty,
    /// A limit is exceeded.
    #[error("the list has more than {limit} {what}; split it")]
    Limit {
        /// What there is too much of.
        what: &'static str,
        /// The limit.
        limit: usize,
    },
}

/// Whether a file is a table, or at least not recognisably anything else.
pub fn may_be_list(bytes: &[u8]) -> bool {
    match file_type::name_of(bytes) {
        Some(name) => name == file_type::CSV_TABLE || name == file_type::EXCEL_WORKBOOK,
        // Passes over byte-order marks and the zeros of UTF-16.
        None => bytes
            .iter()
            .find(|byte| byte.is_ascii_graphic())
            .is_some_and(|first| *first != b'<'),
    }
}

/// Reads a list. `salt` must give random bytes, for the names of parties.
///
/// # Errors
/// [`ListError`] names the line or column and what to do.
pub fn read(bytes: &[u8], mut salt: impl FnMut() -> [u8; 16]) -> Result<ContainerList, ListError> {
    let limit = |what, limit| ListError::Limit { what, limit };
    let workbook = file_type::name_of(bytes) == Some(file_type::EXCEL_WORKBOOK);
    let breaks = |end: u8| bytes.iter().filter(|byte| **byte == end).count();
    // Before the rows take memory. Empty lines and titles count here, so the margin is wide.
    if !workbook && breaks(b'\n').max(breaks(b'\r')) > 5 * ROWS_MAX {
        return Err(limit("rows", ROWS_MAX));
    }
    let mut table = Table::read_folded(bytes, &["Container"], columns::fold)?;
    if table.rows().count() > ROWS_MAX {
        return Err(limit("rows", ROWS_MAX));
    }
    let (columns, unused) = place(table.header())?;
    let numeric = columns.iter().filter(|(column, ..)| column.is_mass());
    table.learn_marks_in(numeric.map(|(_, at, _)| *at), |text| split_unit(text).0)?;
    let unused_column = |at: &usize| {
        let name = shortened(&table.header()[*at]);
        Finding::new(FindingCode::ElementUnused, name, "the column is not used")
    };
    let mut list = ContainerList {
        workbook,
        rows: Vec::new(),
        names: BTreeSet::new(),
        findings: unused.iter().take(FINDINGS_MAX / 2).map(unused_column).collect(),
    };
    let document = Document {
        digest: Digest::of(bytes),
        format: format!("{LIST_FORMAT}{}", if workbook { "xlsx" } else { "csv" }).into(),
        reference: None,
    };
    let mut positions = BTreeMap::new();
    for row in table.rows() {
        let mut cells = Cells {
            row,
            columns: &columns,
            findings: Vec::new(),
        };
        let others = unused.iter().map(|at| row.text(*at).to_owned());
        list.names
            .extend(others.filter(|text| text.contains(char::is_alphabetic)));
        list.names
            .extend(PARTIES.iter().flat_map(|(column, _)| cells.codes(*column)));
        let written = cells.codes(Column::Container).pop().unwrap_or_default();
        if written.is_empty() || is_label(&written) {
            let mut stated = [
                Column::Goods,
                Column::HsCode,
                Column::UnNumber,
                Column::Importer,
                Column::Exporter,
            ]
            .into_iter();
            if written.is_empty() && stated.any(|column| cells.codes(column).iter().any(|text| !is_label(text))) {
                return Err(ListError::Orphan(row.line));
            }
            if list.findings.len() < FINDINGS_MAX {
                let line = format!("line {}", row.line);
                list.findings.push(Finding::new(
                    FindingCode::ElementUnused,
                    line,
                    "the row names no container",
                ));
            }
            continue;
        }
        let Some(equipment) = EquipmentId::new(&written).ok().filter(is_plausible) else {
            let (line, container) = (row.line, Err(shortened(&written)));
            list.rows.push(Listed { line, container });
            continue;
        };
        let reference = cells.codes(Column::Reference).pop();
        let at = *positions
            .entry((equipment.clone(), reference.clone()))
            .or_insert_with(|| {
                let reference = reference.map(Into::into);
                let manifest = Manifest {
                    document: Some(Document {
                        reference,
                        ..document.clone()
                    }),
                    ..Manifest::default()
                };
                let findings = Vec::new();
                let container = Ok(DeclaredContainer {
                    equipment,
                    manifest,
                    findings,
                });
                list.rows.push(Listed {
                    line: row.line,
                    container,
                });
                list.rows.len() - 1
            });
        if let Ok(container) = &mut list.rows[at].container {
            add_row(&mut container.manifest, &mut cells, &mut salt)?;
            let Manifest {
                goods, seals, parties, ..
            } = &container.manifest;
            if goods.len() > GOODS_ITEMS_MAX {
                return Err(limit("goods items for one container", GOODS_ITEMS_MAX));
            } else if seals.len() > SEALS_MAX || parties.len() > PARTIES_MAX {
                return Err(limit("seals or parties for one container", SEALS_MAX));
            }
            extend_new(&mut container.findings, cells.findings);
            container.findings.truncate(FINDINGS_MAX);
        }
    }
    match list.rows.is_empty() {
        true => Err(ListError::Empty),
        false => Ok(list),
    }
}

/// The known columns, and the positions of the others.
fn place(header: &[String]) -> Result<(Vec<Placed>, Vec<usize>), ListError> {
    let (mut columns, mut unused) = (Vec::<Placed>::new(), Vec::new());
    for (at, name) in header.iter().enumerate() {
        let Some((column, grams)) = Column::named(name) else {
            unused.extend((!name.is_empty()).then_some(at));
            continue;
        };
        let mut earlier = columns.iter().filter(|(known, ..)| *known == column);
        if let Some((_, first, _)) = earlier.nth(if column.may_repeat() { 9 } else { 0 }) {
            return Err(ListError::Twice(shortened(&header[*first]), shortened(name)));
        }
        columns.push((column, at, grams));
    }
    Ok((columns, unused))
}

/// Whether a cell belongs to a totals row or a repeated header.
fn is_label(text: &str) -> bool {
    let text = text.to_lowercase();
    let first = text.split(|c: char| !c.is_alphanumeric()).next().unwrap_or_default();
    ["total", "totals", "subtotal", "grand", "sum"].contains(&first) || Column::named(&text).is_some()
}

/// Any 17 letters and digits are a valid id, but a footnote is no container.
fn is_plausible(id: &EquipmentId) -> bool {
    let id = id.as_str();
    id.len() <= 12 && id.bytes().filter(u8::is_ascii_digit).count() >= 4
}

fn extend_new<T: PartialEq>(known: &mut Vec<T>, more: impl IntoIterator<Item = T>) {
    for one in more {
        if !known.contains(&one) {
            known.push(one);
        }
    }
}

/// Goods and their masses add up over the rows; of what belongs to the container, the first value counts.
fn add_row(
    manifest: &mut Manifest,
    cells: &mut Cells<'_>,
    salt: &mut impl FnMut() -> [u8; 16],
) -> Result<(), ListError> {
    let item = GoodsItem {
        sequence: u32::try_from(manifest.goods.len() + 1).unwrap_or(u32::MAX),
        commodity_code: cells.hs_code().into(),
        description: cells.description().into(),
        gross_mass_g: cells.grams(Column::Gross)?,
        net_mass_g: cells.grams(Column::Net)?,
        packages: cells.packages(),
        origin: cells.country(Column::Origin).into(),
        amount: None,
        dangerous_goods: cells.un_number(),
    };
    manifest.empty |= cells.is_empty();
    manifest.tare_mass_g = manifest.tare_mass_g.or(cells.grams(Column::Tare)?);
    let mut cargo = None;
    if let Some(total) = cells.grams(Column::Vgm)?.filter(|_| item.gross_mass_g.is_none()) {
        cargo = manifest.tare_mass_g.and_then(|tare| total.checked_sub(tare));
        if let Some((_, at, _)) = cells.filled(Column::Vgm).next().filter(|_| cargo.is_none()) {
            cells.note(
                FindingCode::ElementUnused,
                at,
                "ignored: it includes the tare, which is missing or larger",
            );
        }
    }
    let says_empty = item.description.eq_ignore_ascii_case("empty") && item.commodity_code.is_empty();
    manifest.empty |= says_empty;
    if !says_empty
        && (!item.description.is_empty() || !item.commodity_code.is_empty() || item.dangerous_goods.is_some())
    {
        manifest.goods.push(item);
    } else {
        cargo = item.gross_mass_g.or(cargo);
    }
    manifest.gross_mass_g = manifest.gross_mass_g.or(cargo).filter(|_| !manifest.empty);
    let (size_type, dispatch) = (cells.size_type(), cells.country(Column::Dispatch));
    if manifest.size_type.is_empty() {
        manifest.size_type = size_type.into();
    }
    if manifest.dispatch_country.is_empty() {
        manifest.dispatch_country = dispatch.into();
    }
    let seals = cells.codes(Column::Seal);
    let seals = seals
        .iter()
        .flat_map(|cell| cell.split([',', ';', '\n']))
        .map(str::trim);
    extend_new(
        &mut manifest.seals,
        seals.filter(|seal| !seal.is_empty()).map(Into::into),
    );
    for (column, role) in PARTIES {
        for name in cells.codes(column) {
            let same = |party: &Party| {
                party.role == role && matches!(&party.identity, Personal::Open { value, .. } if *value == name)
            };
            if !manifest.parties.iter().any(same) {
                let identity = Personal::Open {
                    salt: salt(),
                    value: name,
                };
                manifest.parties.push(Party { role, identity });
            }
        }
    }
    Ok(())
}
