//! Containers and their documents: equipment ids, manifests, declarations and exchange rates.

pub(crate) mod amendment;
pub mod bill_cargo;
pub(crate) mod bill_mass;
pub mod consignments;
pub mod declarations;
pub mod document;
pub mod equipment;
pub mod exchange;
pub mod goods_text;
pub mod house_bills;
pub mod manifest;
pub(crate) mod references;
mod routine_text;
pub mod routing;
pub mod shipment;
