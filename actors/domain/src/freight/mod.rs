//! Containers and their documents: equipment ids, manifests, declarations and exchange rates.

pub(crate) mod amendment;
pub(crate) mod consignments;
pub(crate) mod declarations;
pub mod document;
pub mod equipment;
pub mod exchange;
pub(crate) mod house_bills;
pub mod manifest;
pub(crate) mod references;
pub mod routing;
pub mod shipment;
