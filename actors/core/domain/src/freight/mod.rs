//! Containers and their documents: equipment ids, manifests, declarations and exchange rates.

pub(crate) mod amendment;
pub(crate) mod bill_cargo;
pub(crate) mod bill_mass;
pub(crate) mod consignments;
pub(crate) mod declarations;
pub mod document;
pub mod equipment;
pub mod exchange;
pub mod goods_text;
pub(crate) mod house_bills;
pub mod manifest;
pub(crate) mod references;
pub mod routing;
pub mod shipment;
