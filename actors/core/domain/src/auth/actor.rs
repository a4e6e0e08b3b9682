//! The originator of an event: an external caller, an actor running on a node, or the cluster itself.

use std::fmt;

use crate::base::codec::canonical;
use crate::base::id::{Epoch, Principal, RequestId, SourceId};
use crate::cluster::placement::ActorKey;

/// The originator of an event.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Actor {
    /// An external caller.
    External {
        /// The system that sent the request.
        source: SourceId,
        /// The request id.
        request: RequestId,
        /// The person or system on whose behalf the request was sent.
        principal: Principal,
    },
    /// An actor running on a cluster node.
    Placed {
        /// The actor's key.
        key: ActorKey,
        /// The version of the actor's assignment to its node, which serves as a fencing token.
        epoch: Epoch,
    },
    /// The cluster itself.
    Cluster,
}

canonical!(enum Actor {
    1 => External { source, request, principal }, 2 => Placed { key, epoch }, 3 => Cluster
});

impl fmt::Display for Actor {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::External { source, principal, .. } => write!(f, "{principal} via {source}"),
            Self::Placed { key, epoch } => write!(f, "{key} {epoch}"),
            Self::Cluster => f.write_str("cluster"),
        }
    }
}

impl Actor {
    /// Returns the source to record for inspections that this actor opens, or `None` if it cannot open any.
    pub fn into_source_id(self) -> Option<SourceId> {
        match self {
            Self::External { source, .. } => Some(source),
            Self::Placed {
                key: ActorKey::Lane(lane),
                ..
            } => SourceId::new(format!("lane-{}", lane.0)).ok(),
            Self::Placed { .. } | Self::Cluster => None,
        }
    }
}
