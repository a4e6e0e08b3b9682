//! Looks up the methods of the public API in the protobuf descriptors.

use prost_reflect::MethodDescriptor;

use crate::json::DESCRIPTOR_POOL;

/// The path prefix of all public methods. It excludes the node-to-node package `portcullis.internal.v1`.
pub(crate) const PREFIX: &str = "/portcullis.v1.";

/// Returns all public methods, including streaming ones.
pub(crate) fn all() -> Vec<MethodDescriptor> {
    let services = DESCRIPTOR_POOL
        .services()
        .filter(|service| service.package_name() == "portcullis.v1");
    services
        .flat_map(|service| service.methods().collect::<Vec<_>>())
        .collect()
}

/// Returns the public method with the given path.
pub(crate) fn find_by_path(path: &str) -> Option<MethodDescriptor> {
    let (service, name) = path.strip_prefix(PREFIX)?.split_once('/')?;
    let service = DESCRIPTOR_POOL.get_service_by_name(&format!("portcullis.v1.{service}"))?;
    service.methods().find(|method| method.name() == name)
}

pub(crate) fn path(method: &MethodDescriptor) -> String {
    format!("/{}/{}", method.parent_service().full_name(), method.name())
}

pub(crate) fn is_unary(method: &MethodDescriptor) -> bool {
    !method.is_client_streaming() && !method.is_server_streaming()
}

/// Returns whether the method is a write. Writes have a `context` field, which holds the idempotency key.
pub(crate) fn is_write(method: &MethodDescriptor) -> bool {
    method.input().get_field_by_name("context").is_some()
}
