//! Former method names of the types in `operations`.

use crate::base::id::{InspectionNo, NodeId};
use crate::operations::replica_placement::Layout;

#[doc(hidden)]
impl Layout {
    pub fn only(self, keep: impl Fn(NodeId) -> bool) -> Self {
        self.filter_nodes(keep)
    }
    pub fn ranked(&self, inspection: InspectionNo) -> Vec<NodeId> {
        self.preference_list(inspection)
    }
}
