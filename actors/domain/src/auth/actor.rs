//! The originator of an event: an external caller, a placed actor, or the cluster itself.

use std::fmt;

use crate::base::codec::canonical;
use crate::base::id::{Epoch, Principal, RequestId, SourceId};
use crate::cluster::placement::ActorKey;

/// Who did it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Actor {
    /// Somebody outside, through a source's request.
    External {
        /// The system that sent it.
        source: SourceId,
        /// Its request.
        request: RequestId,
        /// Who acts.
        principal: Principal,
    },
    /// An actor of the cluster.
    Placed {
        /// Which.
        key: ActorKey,
        /// Under which placement.
        epoch: Epoch,
    },
    /// The cluster about itself.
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
    /// The source of an inspection that it opens; none if it cannot open one.
    pub(crate) fn into_announcer(self) -> Option<SourceId> {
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
