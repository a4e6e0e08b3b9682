//! Builders for common requests, and a parser for gRPC error details.

use portcullis_proto::v1 as pb;
use tonic::{Code, Status};
use tonic_types::StatusExt as _;

/// Returns the request context for a write.
pub(crate) fn request_context(request_id: &str) -> Option<pb::RequestContext> {
    Some(pb::RequestContext {
        source: "tos-1".to_owned(),
        request_id: request_id.to_owned(),
        principal: "gate-clerk".to_owned(),
    })
}

/// A manifest with one kind of goods.
pub(crate) fn manifest() -> pb::Manifest {
    pb::Manifest {
        goods: vec![pb::GoodsItem {
            sequence: 1,
            commodity_code: "180400".to_owned(),
            description: "Cocoa butter".to_owned(),
            gross_mass_g: Some(15_000_000),
            ..pb::GoodsItem::default()
        }],
        gross_mass_g: Some(15_000_000),
        ..pb::Manifest::default()
    }
}

/// Builds a request that announces a container at `terminal`.
pub(crate) fn announce_request(request_id: &str, equipment_id: &str, terminal: &str) -> pb::AnnounceRequest {
    pb::AnnounceRequest {
        context: request_context(request_id),
        announcement: Some(pb::Announcement {
            equipment_id: equipment_id.to_owned(),
            terminal: terminal.to_owned(),
            manifest: Some(manifest()),
            ..pb::Announcement::default()
        }),
    }
}

/// The code, reason and field of a gRPC error, for comparison in assertions.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct RpcRefusal {
    pub(crate) code: Code,
    pub(crate) reason: String,
    pub(crate) field: String,
}

impl RpcRefusal {
    pub(crate) fn new(code: Code, reason: &str, field: &str) -> Self {
        Self {
            code,
            reason: reason.to_owned(),
            field: field.to_owned(),
        }
    }

    /// Parses `status`. Panics unless it has a Portcullis `ErrorInfo` whose reason and field also appear in the
    /// message.
    pub(crate) fn from_status(status: &Status) -> Self {
        let details = status.get_error_details();
        let info = details
            .error_info()
            .unwrap_or_else(|| panic!("no ErrorInfo: {status:?}"));
        assert_eq!(info.domain, "portcullis", "{status:?}");
        let field = info.metadata.get("field").cloned().unwrap_or_default();
        assert!(status.message().contains(&info.reason), "{status:?}");
        assert!(status.message().contains(&field), "{status:?}");
        Self {
            code: status.code(),
            reason: info.reason.clone(),
            field,
        }
    }
}
