//! Checks that an actor writes no log entries after it has lost its placement (its assignment to a node). Each
//! placement has an epoch, which serves as a fencing token. An actor's entry must carry the epoch of the placement that
//! is live at that point in the log.

use std::collections::BTreeMap;

use portcullis_domain::event::{Actor, Event, Leaf};
use portcullis_domain::id::{Epoch, NodeId};
use portcullis_domain::placement::ActorKey;
use portcullis_domain::recovery::EPOCHS_PER_GENERATION;

use super::Coverage;

/// An actor's latest placement.
#[derive(Debug)]
struct Placement {
    epoch: Epoch,
    node: NodeId,
    live: bool,
}

#[derive(Debug, Default)]
pub(super) struct FencingAudit(BTreeMap<ActorKey, Placement>);

impl FencingAudit {
    pub(super) fn apply(&mut self, leaf: &Leaf, coverage: Coverage, report_violation: &mut impl FnMut(String)) {
        if let Actor::Placed { key, epoch } = &leaf.actor {
            let kind = leaf.event.kind();
            match (self.0.get(key), coverage) {
                (Some(placement), _) if placement.live && placement.epoch == *epoch => {}
                (Some(placement), _) => report_violation(format!(
                    "{kind} is of {key} under {epoch}, whose placement is {} and {}",
                    placement.epoch,
                    if placement.live { "live" } else { "over" }
                )),
                // The remainder is the number of the command that placed the actor, which here predates the audit.
                (None, Coverage::Since(first_command)) if epoch.0 % EPOCHS_PER_GENERATION < first_command.0 => {}
                (None, _) => report_violation(format!("{kind} is of {key}, which has no home")),
            }
        }
        match &leaf.event {
            Event::Placed { key, epoch, node, .. } => {
                let placement = Placement {
                    epoch: *epoch,
                    node: *node,
                    live: true,
                };
                let previous_epoch = self.0.insert(key.clone(), placement).map(|placement| placement.epoch);
                if epoch.0 % EPOCHS_PER_GENERATION != leaf.number.0 % EPOCHS_PER_GENERATION
                    || previous_epoch.is_some_and(|previous_epoch| previous_epoch >= *epoch)
                {
                    report_violation(format!("it places {key} under {epoch}, after {previous_epoch:?}"));
                }
            }
            Event::NodeUp { node, .. } | Event::NodeDown { node, .. } => {
                for placement in self.0.values_mut().filter(|placement| placement.node == *node) {
                    placement.live = false;
                }
            }
            _ => {}
        }
    }
}
