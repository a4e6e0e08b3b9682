//! The search index for inspections, stored in SQLite. Each inspection, open or closed, has a row, full-text (FTS5)
//! terms for most searchable fields, and a compact fact row for reports. Start at `Index`.
//!
//! The index is a projection of the decision log. The rows and the cursor change in one transaction, so it always
//! reflects a prefix of the log. If it is deleted, corrupt or in another format, it is rebuilt from entry 0. All calls
//! block.
//!
//! | module | purpose |
//! |---|---|
//! | `index` | the database's life cycle: open, reset, connections |
//! | `write` | applies log entries |
//! | `read` | queries |
//! | `facts`, `source` | write and read the reporting tables |
//! | `images`, `load_tree` | list the X-ray images, and find similar loads |
//! | `references` | chooses the images to compare a scan with |
//! | `record` | serialises inspections |
//! | `status` | finds inspections by disposition and tier |
//! | `terms` | converts inspections and queries to full-text terms |

mod error;
mod facts;
mod images;
mod index;
mod load_tree;
mod read;
mod record;
mod references;
mod source;
mod status;
mod terms;
mod write;

pub use error::Error;
pub use index::Index;
pub use read::Reader;
pub use references::Relation;
pub use write::Cursor;
