//! Every entry of an actor stands under the placement that the log knows for it at that point.

use std::collections::BTreeMap;

use super::Coverage;
use crate::base::id::{Epoch, NodeId};
use crate::cluster::placement::ActorKey;
use crate::log::event::{Actor, Event, Leaf};

/// Where an actor is.
#[derive(Debug)]
struct Home {
    epoch: Epoch,
    node: NodeId,
    live: bool,
}

#[derive(Debug, Default)]
pub(super) struct Homes(BTreeMap<ActorKey, Home>);

impl Homes {
    pub(super) fn follow(&mut self, leaf: &Leaf, seen: Coverage, found: &mut impl FnMut(String)) {
        if let Actor::Placed { key, epoch } = &leaf.actor {
            let kind = leaf.event.kind();
            match (self.0.get(key), seen) {
                (Some(home), _) if home.live && home.epoch == *epoch => {}
                (Some(home), _) => found(format!(
                    "{kind} is of {key} under {epoch}, whose placement is {} and {}",
                    home.epoch,
                    if home.live { "live" } else { "over" }
                )),
                (None, Coverage::Since(first)) if epoch.0 < first.0 => {}
                (None, _) => found(format!("{kind} is of {key}, which has no home")),
            }
        }
        match &leaf.event {
            Event::Placed { key, epoch, node, .. } => {
                let home = Home {
                    epoch: *epoch,
                    node: *node,
                    live: true,
                };
                let before = self.0.insert(key.clone(), home).map(|home| home.epoch);
                if epoch.0 != leaf.number.0 || before.is_some_and(|before| before >= *epoch) {
                    found(format!("it places {key} under {epoch}, after {before:?}"));
                }
            }
            Event::NodeUp { node, .. } | Event::NodeDown { node, .. } => {
                for home in self.0.values_mut().filter(|home| home.node == *node) {
                    home.live = false;
                }
            }
            _ => {}
        }
    }
}
