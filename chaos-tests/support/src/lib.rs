//! Support for the tests of every crate: visible skips, outside data, a concurrency budget and the reference pages.
//! A dev-dependency that uses only `std`.
//!
//! The environment variables here have no `PORTCULLIS_` prefix, because nodes inherit them and reject unknown variables
//! with that prefix.

mod budget;
mod outside_data;
mod reference;
mod skip;

pub use budget::{take_all_cluster_slots, take_cluster_slot};
pub use outside_data::outside_xz;
pub use reference::ReferencePage;
pub use skip::Missing;
