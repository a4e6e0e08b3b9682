//! Exports the decision log to a data lake of Parquet tables. `docs/reference/export-columns.md` describes the schema.
//!
//! [`export`] reads a [`Log`] and updates a [`Lake`]. Start with `rows.rs` for the columns, and `export.rs` for the procedure.

mod cursor;
mod error;
mod export;
mod format;
mod log;
mod rows;
mod store;
mod table;
#[cfg(test)]
mod tests;

pub use self::error::{ExportError, LakeError};
pub use self::export::{Options, Summary, export};
pub use self::log::Log;
pub use self::store::Lake;
